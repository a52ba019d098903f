// The application's backend decides who connects, subscribes and publishes, and answers calls.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge/build/protobuf';
import WebSocket from 'ws';
import { startBackend } from '../lib/backend.mjs';
import { request } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, inSeconds, jwt } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key for the backend';
const CONNECTIONS = 4;
const tls = makeCertificate(scratchDir());
const refreshes = [];

// A client's data says what the backend is to answer.
const backend = await startBackend(({ kind, body }, res) => {
  if (kind === 'refresh') return refreshes.shift();
  if (body.method === 'hang') return undefined;
  if (body.method === 'crash') return void res.destroy();
  if (body.method === 'fail') res.statusCode = 500;
  if (body.method === 'huge') return { result: { data: 'x'.repeat(600_000) } };
  return body.data ?? { result: { user: 'anna', b64data: body.b64data } };
}, tls);
const startPeer = (timeout) => startCluster({
  peers: 1,
  env: { SSL_CERT_FILE: tls.cert },
  config: `
token: {hmac_secret: "${SECRET}"}
workers: 1
backend:
${['connect', 'refresh', 'subscribe', 'publish', 'rpc'].map((kind) => `  ${kind}_url: ${backend.url}/${kind}`).join('\n')}
  key: ${KEY}
  timeout: ${timeout}
  connections: ${CONNECTIONS}
  headers: [Cookie, Authorization]
  emulated_headers: [Authorization, X-Tenant, X-Note]
namespaces:
  - {name: "", history_size: 100, history_ttl: 300s, presence: true, allow_presence_for_client: true,
     force_recovery: false, allow_subscribe_for_client: true, subscribe_proxy_enabled: true, publish_proxy_enabled: true}
`,
}).then(({ peers }) => peers[0]);
const peer = await startPeer('3s');
const last = () => backend.requests.at(-1);
const yes = (result = {}) => ({ result });

story('the backend says who a client is, and gets only the headers that are listed', async () => {
  const data = yes({ user: 'anna', info: 1, data: 2, meta: { plan: 3 }, subs: { mine: { data: 4 } } });
  const emulated = { authorization: 'made up', 'x-tenant': 'a', 'X-Note': 'a\r\nX-Admin: 1', 'X-Other': 'b' };
  const real = { Cookie: 'id=7', Authorization: 'real', 'X-Secret': 'c' };
  const raw = await connected(peer, { name: 'test', data, headers: emulated }, { headers: real });
  const about = { client: raw.result.client, transport: 'websocket', protocol: 'json', encoding: 'json', address: '127.0.0.1' };
  assert.deepEqual(last().body, { ...about, name: 'test', data });
  assert.deepEqual([raw.result.data, raw.result.subs.mine.data], [2, 4]);
  assert.deepEqual((await raw.ask({ rpc: { method: 'm', data: yes({ data: 5 }) } })).rpc, { data: 5 });
  assert.deepEqual(last().body, { ...about, user: 'anna', meta: { plan: 3 }, method: 'm', data: yes({ data: 5 }) });
  const passed = Object.entries(last().headers).filter(([name]) => !/^(host|content-|connection|user-agent)/.test(name));
  assert.deepEqual(Object.fromEntries(passed), { cookie: 'id=7', authorization: 'real', 'x-tenant': 'a', 'x-api-key': KEY });
});

story('a client gets both the channels and the subs of a result, with the terms of subs', async () => {
  const { result } = await connected(peer, { data: yes({ channels: ['a', 'both'], subs: { both: { data: 1 }, b: {} } }) });
  assert.deepEqual(Object.keys(result.subs).sort(), ['a', 'b', 'both']);
  assert.equal(result.subs.both.data, 1);
});

story('commands that wait for the backend keep their order', async () => {
  const raw = await new Raw(peer).opened;
  const override = { force_recovery: { value: true }, presence: { value: false } };
  raw.batch({ connect: {} }, { subscribe: { channel: 'c' } }, { unsubscribe: { channel: 'c' } });
  const [id] = raw.batch({ subscribe: { channel: 'c', data: yes({ data: 'hello', info: 'vip', override }) } });
  const numbers = Array.from({ length: 50 }, (_, i) => i);
  for (const n of numbers) raw.batch({ publish: { channel: 'c', data: yes({ data: n }) } });
  await until('all come back', 10_000, () => raw.pubs('c').length === numbers.length);
  assert.deepEqual(raw.pubs('c').map(({ data }) => data), numbers);
  assert.equal(raw.pubs('c')[0].info.chan_info, 'vip');
  const { subscribe } = await raw.reply(id);
  assert.deepEqual([subscribe.data, subscribe.recoverable], ['hello', true]);
  assert.deepEqual((await raw.ask({ presence: { channel: 'c' } })).presence.presence, {});
});

story('nothing but a result grants anything, on any transport', async () => {
  const raw = await connected(peer);
  const error = { code: 403, message: 'not yours' };
  for (const type of ['subscribe', 'publish']) {
    const ask = async (data) => (await raw.ask({ [type]: { channel: 'd', data } })).error;
    assert.deepEqual(await ask({ error, result: {} }), error);
    for (const wrong of ['<html>', { result: [] }, { error: 'no' }, { disconnect: { code: '4501' } }, yes({ info: 1, b64data: '!' })])
      assert.deepEqual(await ask(wrong), { code: 100, message: 'internal server error', temporary: true });
  }
  await peer.logged(/backend_failed url=\S+\/subscribe why="its answer is no JSON object/);
  assert.equal((await raw.ask({ subscribe: { channel: '$private' } })).error.code, 103);
  assert.equal((await request(`${peer.url}/events/d?token=${jwt(SECRET, { sub: 'anna' })}`)).status, 403);
  await assert.rejects(connected(peer, { data: { error } }), /not yours/);
  const body = JSON.stringify({ data: { error }, subs: { d: {} } });
  assert.equal((await request(`${peer.url}/connection/uni_http_stream`, { method: 'POST', body })).json().disconnect.code, 3507);
  assert.deepEqual(last().body.channels, ['d']);
  const disconnect = { code: 4501, reason: 'banned' };
  raw.batch({ rpc: { data: { disconnect } } });
  assert.deepEqual(await raw.end(), disconnect);
});

story('an SDK with Protocol Buffers calls with any bytes', async (t) => {
  const client = new Centrifuge(peer.ws, { websocket: WebSocket, headers: { 'X-Tenant': 'b' } });
  t.after(() => client.disconnect());
  client.connect();
  assert.deepEqual([...(await client.rpc('echo', Uint8Array.of(0, 255))).data], [0, 255]);
  assert.equal(last().headers['x-tenant'], 'b');
});

story('the backend is asked again when the time is over, also after a failure', async () => {
  refreshes.push('broken', yes({ expire_at: inSeconds(9) }), yes({ expired: true }));
  const raw = await connected(peer, { data: yes({ user: 'anna', expire_at: inSeconds(2) }) });
  assert.equal(raw.result.expires, undefined, 'it has no token to renew');
  assert.equal((await within('it is closed', 20_000, raw.closed)).code, 3005);
  assert.deepEqual(refreshes, []);
});

story('a crowd shares a few connections', async () => {
  const patient = await startPeer('20s'); // the last of the crowd waits for all others, however slow this machine is
  const before = backend.connections;
  for (const raw of await Promise.all(Array.from({ length: 100 }, () => connected(patient)))) raw.close();
  assert.ok(backend.connections - before <= 3 * CONNECTIONS, `${backend.connections - before} connections`);
});

story('a call that may have arrived is "unknown", and one that has not is refused', async () => {
  const raws = await Promise.all(Array.from({ length: 3 * CONNECTIONS }, () => connected(peer)));
  const codeOf = async (raw, method) => {
    const [id] = raw.batch({ rpc: { method } });
    return (await until('its answer', 15_000, () => raw.replies.find((reply) => reply.id === id))).error?.code;
  };
  for (const method of ['crash', 'fail', 'huge']) assert.equal(await codeOf(raws[0], method), 1000, method);
  const hanging = Promise.all(raws.map((raw) => codeOf(raw, 'hang')));
  (await connected(peer)).close(); // others are not held up
  const codes = await hanging;
  const arrived = backend.requests.filter(({ body }) => body.method === 'hang').map(({ body }) => body.client);
  assert.deepEqual(codes, raws.map((raw) => (arrived.includes(raw.result.client) ? 1000 : 100)));
  assert.ok(codes.includes(100));

  backend.stop();
  await until('calls are refused', 5000, async () => (await codeOf(raws[0], 'm')) === 100);
  await assert.rejects(connected(peer), /"code":100.*"temporary":true/);
  await connected(peer, { token: jwt(SECRET, { sub: 'anna' }) });
  await backend.start();
  await connected(peer);
  assert.match(await peer.metrics(), /dunlin_backend_failures_total\{kind="connect"\} 1\n/);
  for (const raw of raws) raw.batch({ rpc: { method: 'hang' } }); // the peer stops with these in flight
});
