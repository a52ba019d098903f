// Behind a trusted proxy, a client has the address that the proxy names, and none that it made up.
// The proxies connect from 127.0.0.1; clients use other addresses of loopback.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { startBackend } from '../lib/backend.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const KEY = { 'X-API-Key': 'this is not guessed' };
const backend = await startBackend(({ body }) => ({ result: { user: body.name } }));
const MADE_UP = { 'X-Forwarded-For': '198.51.100.1', Forwarded: 'for=198.51.100.2' };
const from = (address) => ({ 'X-Forwarded-For': address });
let users = 0;

async function startPeer(client = {}) {
  const config = JSON.stringify({
    client: { max_per_address: 2, trusted_addresses: ['127.0.0.1', '10.0.0.0/8'], ...client },
    api: { key: KEY['X-API-Key'] },
    backend: { connect_url: `${backend.url}/connect` },
  });
  return (await startCluster({ peers: 1, config })).peers[0];
}

/** Connects through @front. Resolves to the address that both `connections` and the backend have. */
async function addressOf(peer, options, front = peer) {
  const name = `user${users++}`;
  const raw = await connected(front, { name }, options);
  const { connections } = await call(peer, 'connections', { user: name }, { headers: KEY });
  raw.close();
  await raw.closed;
  const { address } = backend.requests.find(({ body }) => body.name === name).body;
  assert.deepEqual(Object.values(connections).map(({ state }) => state.address), [address]);
  return address;
}

const deployed = (name) => readFileSync(new URL(`../../../deploy/${name}`, import.meta.url), 'utf8');

/** The files as they are deployed, but with one server, on a free port, without TLS and privileges. */
const PROXIES = {
  haproxy(file, front, port) {
    const text = deployed('haproxy.cfg')
      .replace(/^[^]*\n(?=defaults\n)/, '')
      .replace(/^ +bind :80$/m, `    bind 127.0.0.1:${front}`)
      .replace(/^ +(bind :|server ).*\n/gm, '');
    writeFileSync(file, `${text}    server node1 127.0.0.1:${port}\n`);
    return run('/usr/sbin/haproxy', ['-db', '-f', file]);
  },
  nginx(file, front, port) {
    const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((it) => `${it}_temp_path ${file}.tmp;`);
    const text = deployed('nginx.conf')
      .replace(/^[^]*\nhttp \{/, `pid ${file}.pid; daemon off; master_process off; events {} http { ${folders.join(' ')}`)
      .replace('listen 80;', `listen 127.0.0.1:${front};`)
      .replace('192.168.56.11:8000', `127.0.0.1:${port}`)
      .replace(/^ +(listen 443|listen \[|ssl_|server 192).*\n/gm, '');
    writeFileSync(file, text);
    return run('/usr/sbin/nginx', ['-e', 'stderr', '-c', file]);
  },
};

for (const [name, start] of Object.entries(PROXIES))
  story(`behind ${name}, each client has its own address and limits`, async (t) => {
    const peer = await startPeer();
    const port = await freePort();
    const proxy = start(join(scratchDir(), `${name}.conf`), port, peer.ports.client);
    t.after(() => proxy.child.kill());
    const front = { url: `http://127.0.0.1:${port}`, ws: `ws://127.0.0.1:${port}/connection/websocket` };
    const ask = async (localAddress, headers) => (await request(`${front.url}/readyz`, { agent: false, localAddress, headers })).status;
    await until(`${name} serves`, 10_000, async () => {
      if (proxy.status !== undefined) throw new Error(proxy.stderr);
      return (await ask()) === 200;
    });
    assert.equal(await addressOf(peer, { localAddress: '127.0.0.3', headers: MADE_UP }, front), '127.0.0.3');

    const held = [];
    for (const user of ['a', 'b']) held.push(await connected(front, { name: user }, { localAddress: '127.0.0.4' }));
    for (const headers of [{}, MADE_UP, from('10.0.0.1')]) assert.equal(await ask('127.0.0.4', headers), 429);
    await peer.logged(/connection_refused from=127\.0\.0\.4 .*client\.max_per_address/);
    assert.equal(await ask('127.0.0.5'), 200, 'the peer stays in service');
    for (const raw of held) raw.close();
    await until('there is room again', 10_000, async () => (await ask('127.0.0.4')) === 200);

    const guess = { agent: false, localAddress: '127.0.0.6', headers: { ...MADE_UP, 'X-API-Key': 'guessed' } };
    assert.equal((await api(front, 'info', {}, guess)).status, 401);
    await peer.logged(/secrets_refused .*last_from=127\.0\.0\.6 /);
  });

story("HAProxy's default check, OPTIONS without Host, follows readiness on every port", async (t) => {
  const proxied = await freePort();
  const peer = await startPeer({ proxy_protocol: `127.0.0.1:${proxied}` });
  const ports = { client: peer.ports.client, admin: peer.ports.admin, proxied: `${proxied} send-proxy check-send-proxy` };
  const servers = Object.entries(ports).map(([name, port]) => `  server ${name} 127.0.0.1:${port} check inter 100ms\n`);
  const backends = ['readyz', 'healthz'].map((path) => `backend ${path}\n  option httpchk /${path}\n${servers.join('')}`);
  const [file, stats] = [join(scratchDir(), 'checks.conf'), await freePort()];
  writeFileSync(
    file,
    'defaults\n  mode http\n  timeout connect 5s\n  timeout client 5s\n  timeout server 5s\n  timeout check 5s\n' +
      `listen stats\n  bind 127.0.0.1:${stats}\n  stats uri /\n${backends.join('')}`,
  );
  const proxy = run('/usr/sbin/haproxy', ['-db', '-f', file]);
  t.after(() => proxy.child.kill());
  const checksGet = (path, result) =>
    until(`HAProxy's checks of /${path} get ${result}`, 20_000, async () => {
      const { text } = await request(`http://127.0.0.1:${stats}/;csv`, { agent: false });
      return text.split('\n').filter((row) => row.startsWith(`${path},`) && row.includes(result)).length === servers.length;
    });
  await checksGet('readyz', 'L7OK,200');
  await call(peer, 'drain', { peer: peer.name, force: true }, { headers: KEY });
  await checksGet('readyz', 'L7STS,503');
  await checksGet('healthz', 'L7OK,200');

  const options = async (url, headers) => (await request(url, { method: 'OPTIONS', headers })).status;
  assert.equal(await options(`${peer.url}/readyz`, { Origin: peer.url, 'Access-Control-Request-Method': 'GET' }), 204);
  assert.equal(await options(`${peer.admin}/status`), 405);
});

story('only a proxy is believed, and only in the header that it writes', async () => {
  const peer = await startPeer();
  assert.equal(await addressOf(peer, { localAddress: '127.0.0.2', headers: from('192.0.2.1') }), '127.0.0.2');
  assert.equal(await addressOf(peer, { headers: from(['198.51.100.1', '192.0.2.1:1, 10.0.0.1']) }), '192.0.2.1');
  assert.equal(await addressOf(peer, { headers: { Forwarded: 'for="[2001:db8::1]:1"' } }), '2001:db8::1');
  const held = [];
  for (const name of ['c', 'd']) held.push(await connected(peer, { name }, { headers: MADE_UP }));
  assert.equal(backend.requests.at(-1).body.address, '127.0.0.1');
  assert.equal((await request(`${peer.url}/readyz`, { headers: MADE_UP })).status, 429, 'a conflict lifts no limit');
  await peer.logged(/connection_refused from=127\.0\.0\.1 .*client\.forwarded_header/);
  const stream = await eventStream(`${peer.url}/events/a`, { headers: MADE_UP }).opened;
  await stream.closed;
  assert.match(`${stream.status} ${stream.text}`, /^200 retry: ?\d+/);
  assert.equal((await request(`${peer.url}/readyz`)).status, 200);
  for (const raw of held) raw.close();

  for (const [header, address] of [['x-forwarded-for', '198.51.100.1'], ['forwarded', '198.51.100.2'], ['none', '127.0.0.1']])
    assert.equal(await addressOf(await startPeer({ forwarded_header: header }), { headers: MADE_UP }), address);
  const exempt = await startPeer({ trusted_addresses: ['0.0.0.0/0', '::/0'] });
  assert.equal(await addressOf(exempt, { headers: from('192.0.2.1') }), '127.0.0.1');
});

story('one connection carries the requests of many clients', async () => {
  const peer = await startPeer({ max_per_address: 1, connects_per_address: 1 });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const ask = async (headers) => (await request(`${peer.url}/readyz`, { agent, headers })).status;
  for (let i = 0; i < 30; i++) await call(peer, 'channels', {}, { agent, headers: { ...KEY, ...from('192.0.2.1') } });
  const socketOf = () => Object.values(agent.freeSockets).flat()[0];
  const socket = await until('the connection is kept', 5000, socketOf);
  await until('it connects too often', 20_000, async () => (await ask(from('192.0.2.1'))) === 429, { every: 1 });
  await peer.logged(/connection_refused from=192\.0\.2\.1 .*client\.connects_per_address/);
  assert.equal(await ask(from('192.0.2.2')), 200);
  assert.equal(await until('the connection is still kept', 5000, socketOf), socket);
  assert.equal(await addressOf(peer, { agent }), '127.0.0.1');
});

story('after a PROXY header, the headers count only if it names a proxy', async () => {
  const port = await freePort();
  const peer = await startPeer({ proxy_protocol: `127.0.0.1:${port}` });
  for (const [line, address] of [
    ['TCP4 192.0.2.9 10.0.0.1 1 1', '192.0.2.9'],
    ['TCP4 10.0.0.9 10.0.0.1 1 1', '192.0.2.1'],
    ['UNKNOWN', '127.0.0.1'],
  ]) {
    const createConnection = () => {
      const socket = connect(port, '127.0.0.1');
      socket.write(`PROXY ${line}\r\n`);
      return socket;
    };
    assert.equal(await addressOf(peer, { createConnection, headers: from('192.0.2.1') }), address);
  }
});

story('a request through a local proxy has no right of loopback', async () => {
  const [peer] = (await startCluster({ peers: 1, extra: ['--set', 'client.metrics=trusted'] })).peers;
  const post = async (path, headers) => (await request(peer.admin + path, { method: 'POST', body: '{}', headers })).status;
  for (const headers of [from('192.0.2.1'), from('127.0.0.1'), { Forwarded: 'for=unknown' }, { 'X-Real-IP': '::1' }]) {
    assert.equal(await post('/dashboard/api/busiest', headers), 403);
    assert.equal(await post('/can-stop?reserve=0', headers), 403);
    assert.equal((await request(`${peer.url}/metrics`, { headers })).status, 404);
  }
  assert.equal(await post('/dashboard/api/busiest'), 200);
  assert.equal(await post('/can-stop?reserve=0'), 400);
});
