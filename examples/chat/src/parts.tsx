// Small components that several screens use.
import { useState, type FormEvent, type ReactNode } from 'react';

/** A form that shows why its action has failed, and clears its fields if it has succeeded. */
export function Form({ className, action, children }: {
  className: string;
  action: (fields: Record<string, string>) => Promise<unknown>;
  children: ReactNode;
}) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState('');

  async function submit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault();
    if (busy) return;
    const form = event.currentTarget;
    const read = () => Object.fromEntries(new FormData(form, (event.nativeEvent as SubmitEvent).submitter));
    const fields = read() as Record<string, string>;
    setBusy(true);
    setError('');
    try {
      await action(fields);
      // What the user has typed in the meantime stays.
      if (JSON.stringify(read()) === JSON.stringify(fields)) form.reset();
    } catch (failure) {
      setError((failure as Error).message);
    }
    setBusy(false);
  }

  return (
    <form className={className} onSubmit={submit} aria-busy={busy}>
      {children}
      {error && <p role="alert">{error}</p>}
    </form>
  );
}

export function Avatar({ user }: { user: string }) {
  const hue = [...user].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 0);
  return <span className="avatar" style={{ background: `hsl(${hue} 45% 40%)` }} aria-hidden>{user[0]}</span>;
}
