// TLS tickets over days, which pass at once for a peer with a false clock. Clients stay connected for hours before
// they need their ticket, and browsers use each one only once.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import tls from 'node:tls';
import { LIBRARY, setClock } from '../../chaos/skew.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const HOUR_S = 3600;
const KEY_NAME_BYTES = 16; // with which a ticket begins

const clock = join(scratchDir(), 'clock');
setClock(clock, 0);
const env = { LD_PRELOAD: LIBRARY, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_NO_CACHE: '1', FAKETIME_DONT_FAKE_MONOTONIC: '0' };
const { peers: [peer] } = await startCluster({ peers: 1, tls: makeCertificate(scratchDir()), env });

/** One request: whether @session was resumed, the next session, and the name of its key. */
async function visit(session, ciphers) {
  const socket = tls.connect({ port: peer.ports.client, host: '127.0.0.1', session, ciphers });
  const seen = {};
  socket.on('session', (next) => (seen.session = next));
  socket.write('GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n');
  await within('an answer', 5000, once(socket, 'data'));
  seen.resumed = socket.isSessionReused();
  seen.key = socket.getTLSTicket()?.toString('hex', 0, KEY_NAME_BYTES);
  socket.destroy();
  return seen;
}

const visitUntil = (what, wanted, session) =>
  until(what, 20_000, () => visit(session).then((seen) => wanted(seen) && seen), { every: 100 });

story('a ticket outlasts the next key, and each visit brings a new ticket', async () => {
  const first = await visitUntil('tickets are made', ({ session }) => session !== undefined);
  let last = await visit(first.session);
  assert.ok(last.resumed && last.session !== undefined, 'no new ticket');
  let hours = 11;
  setClock(clock, hours * HOUR_S);
  await visitUntil('the ticket is good after 11 hours', ({ resumed }) => resumed, first.session);
  const keys = new Set([first.key]);
  await until('tickets were made with three keys', 60_000, async () => {
    setClock(clock, (hours += 3) * HOUR_S);
    last = await visitUntil('it answers', () => true, last.session);
    return !last.resumed || keys.add(last.key).size === 3;
  }, { every: 300 });
  assert.ok(last.resumed, `refused after ${hours} hours`);
  assert.equal((await visitUntil('it answers', () => true, first.session)).resumed, false);
});
