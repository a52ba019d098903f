// One room: who is there, its messages, and the field for a new one.
import { useRef } from 'react';
import { post, type Message, type RoomInfo } from './api';
import { useMessages, useOnline, useTyping } from './hooks';
import { Avatar, Form } from './parts';

const timeFormat = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit' });

export function Room({ room: { id, name }, user, onClose }: { room: RoomInfo; user: string; onClose: () => void }) {
  const { feed, status, loadEarlier } = useMessages(id);
  const online = useOnline(id);
  const { typists, setTyping } = useTyping(id);
  const others = typists.filter((typist) => typist !== user);
  const unconfirmed = useRef<{ text: string; key: string }>(undefined);

  async function send({ text }: Record<string, string>) {
    // Sending the same text again after a failure reuses the key, in case the backend has saved it after all.
    if (unconfirmed.current?.text !== text) unconfirmed.current = { text, key: crypto.randomUUID() };
    setTyping(false);
    await post(`/rooms/${id}/messages`, unconfirmed.current);
    unconfirmed.current = undefined;
  }

  return (
    <main>
      <header>
        <button className="back" onClick={onClose} aria-label="Back to the rooms">‹</button>
        <div>
          <h2>{name}</h2>
          {status.state === 'subscribed'
            ? <p className="online">{online.join(', ')}</p>
            : <p role="status">{status.error?.message ?? 'connecting…'}</p>}
        </div>
        <Form className="invite" action={(fields) => post(`/rooms/${id}/invite`, fields)}>
          <input name="name" required placeholder="Name" aria-label="Name to invite" autoComplete="off" autoCapitalize="none" />
          <button>Invite</button>
        </Form>
        <Form className="leave" action={() => post(`/rooms/${id}/leave`)}><button>Leave</button></Form>
      </header>
      <div className="feed">
        <ol aria-live="polite">
          {feed?.messages.map((message) => <Bubble key={message.id} message={message} own={message.user === user} />)}
        </ol>
        {feed?.more && <Form className="earlier" action={loadEarlier}><button>Show earlier messages</button></Form>}
      </div>
      <p className="typing">{others.length > 0 && `${others.join(', ')} ${others.length > 1 ? 'are' : 'is'} typing…`}</p>
      <Form className="composer" action={send}>
        <input name="text" required maxLength={2000} placeholder="Write a message" aria-label="Message" autoComplete="off"
          autoFocus onChange={(event) => setTyping(event.target.value !== '')} />
        <button className="primary">Send</button>
      </Form>
    </main>
  );
}

function Bubble({ message: { user, text, time }, own }: { message: Message; own: boolean }) {
  return (
    <li className={own ? 'own' : undefined}>
      <Avatar user={user} />
      <div>
        <small><b>{user}</b> {timeFormat.format(time * 1000)}</small>
        <p>{text}</p>
      </div>
    </li>
  );
}
