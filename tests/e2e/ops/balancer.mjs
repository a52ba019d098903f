// deploy/haproxy.cfg in front of a peer, and of a server that drops one connection request, as a busy
// host or network does. Nobody else may notice: a peer that is taken for dead loses all its clients.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { call, eventStream, request } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

// Answers at once, but /events goes on and on. Its listen queue holds two connections.
const SERVER = `
const [port] = process.argv.slice(1);
require('node:http').createServer((req, res) => {
  if (req.url === '/events') setInterval(() => res.write('here'), 20);
  else res.end();
}).listen({ port, host: '127.0.0.1', backlog: 1 });`;

/** The file as it is deployed, but with one server, on free ports, and without TLS. */
function configure(front, port, checked) {
  const deployed = readFileSync(new URL('../../../deploy/haproxy.cfg', import.meta.url), 'utf8');
  const server = `    server node1 127.0.0.1:${port} port ${checked}\n`;
  const text = deployed
    .slice(deployed.indexOf('\ndefaults\n'))
    .replace(/^ +bind :80$/m, `    bind 127.0.0.1:${front}`)
    .replace(/^ +(bind :|server ).*\n/gm, '');
  const file = join(scratchDir(), 'haproxy.cfg');
  writeFileSync(file, text + server);
  return file;
}

/** Does the system still wait for an answer of @port to a connection request? */
function unanswered(port) {
  const to = `:${port.toString(16).toUpperCase().padStart(4, '0')} 02 `; // 02: SYN_SENT
  return readFileSync('/proc/net/tcp', 'latin1').includes(to);
}

async function fillQueue(port) {
  const sockets = [];
  await until('the queue is full', 10_000, () => {
    if (unanswered(port)) return true;
    sockets.push(connect(port, '127.0.0.1').on('error', () => {}));
    return false;
  });
  sockets.pop().destroy(); // it would try again
  await until('it is gone', 10_000, () => !unanswered(port));
}

story('a lost connection request disconnects no other client', async () => {
  const [front, port, checked] = [await freePort(), await freePort(), await freePort()];
  const checks = http.createServer((req, res) => res.end()).listen(checked, '127.0.0.1');
  const server = run(process.execPath, ['-e', SERVER, port]);
  const haproxy = run('/usr/sbin/haproxy', ['-db', '-f', configure(front, port, checked)]);
  const url = `http://127.0.0.1:${front}`;
  await until('HAProxy serves', 10_000, async () => {
    if (haproxy.status !== undefined) throw new Error(haproxy.stderr);
    return (await request(url, { agent: false })).status === 200;
  });
  const client = connect(front, '127.0.0.1').on('error', () => {});
  client.write('GET /events HTTP/1.1\r\nHost: a\r\n\r\n');
  let received = 0;
  client.on('data', (part) => (received += part.length));
  await until('its event stream begins', 10_000, () => received > 0);

  server.child.kill('SIGSTOP');
  await fillQueue(port);
  const late = request(url, { agent: false });
  await until('HAProxy has asked for a connection', 10_000, () => unanswered(port));
  server.child.kill('SIGCONT');
  assert.equal((await late).status, 200);
  const before = received;
  await until('the event stream goes on', 10_000, () => received > before + 100);

  client.destroy();
  checks.close();
  haproxy.child.kill();
  server.child.kill();
  await Promise.all([haproxy.exited, server.exited]);
});

story('a stream that its client has closed leaves presence before the next ping', async (t) => {
  const { peers: [peer] } = await startCluster({ peers: 1, extra: ['--set', 'client.ping_interval=120s'] });
  const front = await freePort();
  const haproxy = run('/usr/sbin/haproxy', ['-db', '-f', configure(front, peer.ports.client, peer.ports.client)]);
  t.after(() => haproxy.child.kill());
  const url = `http://127.0.0.1:${front}`;
  await until('HAProxy serves', 10_000, async () => (await request(`${url}/readyz`, { agent: false })).status === 200);
  const present = async () => (await call(peer, 'presence_stats', { channel: 'room' })).num_clients;
  const connect = encodeURIComponent(JSON.stringify({ subs: { room: {} } }));
  const stream = await eventStream(`${url}/connection/uni_sse?cf_connect=${connect}`).opened;
  await until('it is present', 10_000, async () => (await present()) === 1 && stream.text !== '');
  stream.close();
  await until('it has left', 20_000, async () => (await present()) === 0);
});
