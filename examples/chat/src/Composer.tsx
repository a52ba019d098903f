// The field for a new message. It is emptied at once, so the user can go on typing while messages are sent in order.
import { useRef, useState, type FormEvent } from 'react';
import { post } from './api';

export function Composer({ room, setTyping, onSend }: {
  room: number;
  setTyping: (typing: boolean) => void;
  onSend: () => void;
}) {
  const [draft, setDraft] = useState('');
  const [error, setError] = useState('');
  const sending = useRef(Promise.resolve());
  const unconfirmed = useRef<{ text: string; key: string }>(undefined);

  async function send(text: string) {
    // Sending the same text again after a failure reuses the key, in case the backend has saved it after all.
    if (unconfirmed.current?.text !== text) unconfirmed.current = { text, key: crypto.randomUUID() };
    try {
      await post(`/rooms/${room}/messages`, unconfirmed.current);
      unconfirmed.current = undefined;
    } catch (failure) {
      setError((failure as Error).message);
      setDraft((typed) => `${typed} ${text}`.trim());
    }
  }

  function submit(event: FormEvent) {
    event.preventDefault();
    const text = draft.trim();
    if (!text) return;
    setDraft('');
    setError('');
    setTyping(false);
    onSend();
    sending.current = sending.current.then(() => send(text));
  }

  function edit(text: string) {
    setDraft(text);
    setTyping(text !== '');
  }

  return (
    <form className="composer" onSubmit={submit}>
      <input value={draft} maxLength={2000} placeholder="Write a message" aria-label="Message" autoComplete="off"
        autoFocus onChange={(event) => edit(event.target.value)} />
      <button className="primary">Send</button>
      {error && <p role="alert">{error}</p>}
    </form>
  );
}
