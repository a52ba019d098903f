// Shows the login or the chat. Each login gets its own connection to Dunlin.
import { Centrifuge, disconnectedCodes, type DisconnectedContext } from 'centrifuge';
import { createClient } from 'dunlin-client';
import { DunlinProvider } from 'dunlin-client/react';
import { StrictMode, useEffect, useMemo, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { get, load, type Session } from './api';
import { Chat } from './Chat';
import { Login } from './Login';

const DISCONNECTED_BY_BACKEND = 3503;

function App() {
  const [session, setSession] = useState<Session | 'unknown' | 'none'>('unknown');
  useEffect(() => {
    if (session === 'unknown') return load<Session>('/session', setSession, () => setSession('none'));
  }, [session]);

  if (session === 'unknown') return null;
  if (session === 'none') return <Login onLogin={() => setSession('unknown')} />;
  return <Connection {...session} onLogout={() => setSession('none')} />;
}

function Connection({ user, peers, onLogout }: Session & { onLogout: () => void }) {
  const client = useMemo(() => createClient(Centrifuge, peers, { getToken: () => get<string>('/token') }), [peers]);

  useEffect(() => {
    function onDisconnected({ code }: DisconnectedContext) {
      if (code === DISCONNECTED_BY_BACKEND || code === disconnectedCodes.unauthorized) onLogout();
    }
    client.on('disconnected', onDisconnected);
    return () => void client.off('disconnected', onDisconnected);
  }, [client, onLogout]);

  return (
    <DunlinProvider client={client}>
      <Chat user={user} onLogout={onLogout} />
    </DunlinProvider>
  );
}

createRoot(document.getElementById('root')!).render(<StrictMode><App /></StrictMode>);
