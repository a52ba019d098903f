// The list of rooms and invitations, beside the open room.
import { useState } from 'react';
import { post } from './api';
import { useRooms } from './hooks';
import { Avatar, Form } from './parts';
import { Room } from './Room';

export function Chat({ user, onLogout }: { user: string; onLogout: () => void }) {
  const { rooms, status } = useRooms(user);
  const [openId, setOpenId] = useState<number>();
  const joined = rooms?.filter((room) => !room.invited_by);
  const invitations = rooms?.filter((room) => room.invited_by);
  const open = joined?.find(({ id }) => id === openId);

  async function answer(id: number, route: string) {
    await post(`/rooms/${id}/${route}`);
    if (route === 'join') setOpenId(id);
  }

  return (
    <div className="chat">
      <nav>
        <h1>Flock</h1>
        <div className="rooms">
          {joined?.map(({ id, name }) => (
            <button key={id} aria-current={id === openId} onClick={() => setOpenId(id)}>{name}</button>
          ))}
          {invitations?.map(({ id, name, invited_by }) => (
            <Form key={id} className="invitation" action={({ route }) => answer(id, route)}>
              <p>{invited_by} invites you to <b>{name}</b></p>
              <button name="route" value="join" className="primary">Join</button>
              <button name="route" value="leave">Decline</button>
            </Form>
          ))}
        </div>
        <Form className="new-room" action={({ name }) => post<number>('/rooms', { name }).then(setOpenId)}>
          <input name="name" required maxLength={40} placeholder="New room" aria-label="New room" autoComplete="off" />
          <button>Add</button>
        </Form>
        <Form className="account" action={() => post('/logout').then(onLogout)}>
          <Avatar user={user} />
          <span>{user}<small>{status.state === 'subscribed' ? 'online' : (status.error?.message ?? 'connecting…')}</small></span>
          <button>Log out</button>
        </Form>
      </nav>
      {/* The key gives each room a fresh state. */}
      {open && <Room key={open.id} room={open} user={user} onClose={() => setOpenId(undefined)} />}
      {!open && <p className="empty">Open a room, or add one and invite somebody.</p>}
    </div>
  );
}
