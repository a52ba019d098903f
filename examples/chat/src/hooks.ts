// Everything that the page receives from Dunlin.
import { useClient, usePresence, useSubscription } from 'dunlin-client/react';
import { useEffect, useRef, useState } from 'react';
import { get, load, type Latest, type Message, type Page, type RoomInfo } from './api';

const TYPING_REPEAT_MS = 2000;
const TYPING_SHOWN_MS = 3500;

/** The user's rooms and invitations. */
export function useRooms(user: string) {
  const [rooms, setRooms] = useState<RoomInfo[]>();
  const [changes, setChanges] = useState(0);
  const reload = () => setChanges((count) => count + 1);
  const status = useSubscription(`user:#${user}`, { onMessage: reload, onGap: reload });
  // Loading again once the subscription has begun catches a change that came just before it.
  useEffect(() => load('/rooms', setRooms), [changes, status.state]);
  return { rooms, status };
}

/** A room's messages from the database, followed by the live ones. */
export function useMessages(room: number) {
  const [feed, setFeed] = useState<Latest>();
  const loading = !feed;
  useEffect(() => {
    if (loading) return load<Latest>(`/rooms/${room}/latest`, setFeed);
  }, [room, loading]);

  const status = useSubscription<Message>(feed && `room:${room}`, {
    getToken: () => get(`/rooms/${room}/token/room`),
    since: feed?.position,
    onMessage: ({ data }) => setFeed((old) => old && append(old, data)),
    onGap: () => setFeed(undefined), // Dunlin no longer has all that we missed, so begin again.
  });

  async function loadEarlier() {
    const before = feed?.messages[0].id;
    const { messages, more } = await get<Page>(`/rooms/${room}/messages?before=${before}`);
    // After a gap in the meantime, these messages no longer adjoin the first one.
    setFeed((old) => (old && old.messages[0]?.id === before ? { ...old, more, messages: [...messages, ...old.messages] } : old));
  }

  return { feed, status, loadEarlier };
}

/** Messages arrive in the order of their ids, but the database may have supplied them already. */
function append(feed: Latest, message: Message): Latest {
  const isNew = message.id > (feed.messages.at(-1)?.id ?? 0);
  return isNew ? { ...feed, messages: [...feed.messages, message] } : feed;
}

const activityOptions = (room: number) => ({ getToken: () => get<string>(`/rooms/${room}/token/activity`) });

/** The users who have the room open. */
export function useOnline(room: number) {
  return usePresence(`activity:${room}`, activityOptions(room)).users.map(({ user }) => user);
}

/** The users who are typing, and a function that says whether we are. */
export function useTyping(room: number) {
  const client = useClient();
  const [typists, setTypists] = useState<{ user: string; until: number }[]>([]);
  const sentAt = useRef(0);

  const { state } = useSubscription<unknown>(`activity:${room}`, {
    ...activityOptions(room),
    // Members can publish any data here, but the peer takes `info` from their token.
    onMessage({ data, info }) {
      if (!info) return;
      const added = data === true ? [{ user: info.user, until: Date.now() + TYPING_SHOWN_MS }] : [];
      setTypists((old) => [...old.filter(({ user }) => user !== info.user), ...added]);
    },
  });

  useEffect(() => {
    if (typists.length === 0) return;
    const timer = setTimeout(() => setTypists((old) => old.filter((entry) => entry !== typists[0])), typists[0].until - Date.now());
    return () => clearTimeout(timer);
  }, [typists]);

  function setTyping(typing: boolean) {
    if (state !== 'subscribed' || (typing && Date.now() - sentAt.current < TYPING_REPEAT_MS)) return;
    sentAt.current = typing ? Date.now() : 0;
    client?.publish(`activity:${room}`, typing).catch(() => {}); // Losing this hint does no harm.
  }

  return { typists: typists.map(({ user }) => user).sort(), setTyping };
}
