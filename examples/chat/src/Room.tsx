// One room: who is there, its messages, and the field for a new one.
import { useRef } from 'react';
import { post, type Message, type RoomInfo } from './api';
import { Composer } from './Composer';
import { useMessages, useOnline, useTyping } from './hooks';
import { Avatar, Form } from './parts';

const timeFormat = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit' });

export function Room({ room: { id, name }, user, onClose }: { room: RoomInfo; user: string; onClose: () => void }) {
  const { feed, status, loadEarlier } = useMessages(id);
  const online = useOnline(id);
  const { typists, setTyping } = useTyping(id);
  const others = typists.filter((typist) => typist !== user);
  const scroller = useRef<HTMLDivElement>(null);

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
        <Form className="invite" action={(fields) => post(`/rooms/${id}/invite`, { name: fields.name.toLowerCase() })}>
          <input name="name" required pattern="\w{2,20}" title="2 to 20 letters, digits or underscores" placeholder="Name"
            aria-label="Name to invite" autoComplete="off" autoCapitalize="none" />
          <button>Invite</button>
        </Form>
        <Form className="leave" action={() => post(`/rooms/${id}/leave`)}><button>Leave</button></Form>
      </header>
      <div className="feed" ref={scroller}>
        <ol aria-live="polite">
          {feed?.messages.map((message) => <Bubble key={message.id} message={message} own={message.user === user} />)}
        </ol>
        {feed?.more && <Form className="earlier" action={loadEarlier}><button>Show earlier messages</button></Form>}
      </div>
      <p className="typing">{others.length > 0 && `${others.join(', ')} ${others.length > 1 ? 'are' : 'is'} typing…`}</p>
      {/* The feed's direction is reversed, so its position 0 shows the newest message. */}
      <Composer room={id} setTyping={setTyping} onSend={() => scroller.current?.scrollTo(0, 0)} />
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
