// The dashboard's lists of channels and clients, at voters and at an edge. DUN_TEST_FULL adds a million channels.
import assert from 'node:assert/strict';
import { full } from '../lib/env.mjs';
import { call, eventStream, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';
const headers = { 'X-API-Key': KEY };
const config = `
api: {key: ${KEY}, keys: {a: the key for channels, b: the key for connections}, scopes: {a: channels, b: connections}}
token: {hmac_secret: "${SECRET}"}
workers: 2
store: {max_memory: 1GiB}
namespaces: [{name: "", history_size: 5, history_ttl: 1h, allow_subscribe_for_client: true, allow_subscribe_for_anonymous: true}]
`;

const post = (peer, name, key = KEY) =>
  request(`${peer.admin}/dashboard/api/${name}`, { method: 'POST', headers: { 'X-API-Key': key }, body: '{}' });

/** Waits for a whole list that is `wanted`: a peer keeps each list for a second. */
const listed = (peer, name, wanted) =>
  until(`${name} at ${peer.name}`, 15_000, async () => {
    const res = await post(peer, name);
    const { result } = res.json();
    if (result.partial || !wanted(result)) throw new Error(res.text.slice(-500));
    return result;
  }, { every: 200 });

const size = (object) => Object.keys(object).length;

async function publishTo(peer, count) {
  for (let first = 0; first < count; first += 1000) {
    const channels = Array.from({ length: 1000 }, (_, i) => `user${first + i}`);
    await call(peer, 'broadcast', { channels, data: 1 }, { headers, timeoutMs: 60_000 });
  }
}

story('every peer lists the channels and clients of the whole cluster, and says when it cuts a list', async () => {
  const { peers: [n1, n2, n3], edges: [e1] } = await startCluster({ config, edges: 1 });
  for (const channel of ['news', 'news', 'unread']) await call(n1, 'publish', { channel, data: 1 }, { headers });
  const stream = eventStream(`${n2.url}/events/news`, { headers: { Authorization: `Bearer ${jwt(SECRET, { sub: '' })}` } });
  const ann = await connected(e1, { token: jwt(SECRET, { sub: 'ann' }) });
  for (const channel of ['news', 'quiet']) await ann.ask({ subscribe: { channel } });

  for (const peer of [n1, n3, e1]) {
    const { channels, cut } = await listed(peer, 'some_channels', (r) => r.channels.news?.num_clients === 2 && r.channels.unread);
    const rows = Object.entries(channels).map(([name, row]) => [name, row.num_clients, row.history?.messages]);
    assert.deepEqual(rows, [['news', 2, 2], ['quiet', 1, undefined], ['unread', 0, 1]]);
    assert.ok(Math.abs(channels.news.history.time - Date.now()) < 120_000);
    assert.equal(cut, undefined);
    const { connections, omitted } = await listed(peer, 'some_clients', (r) => size(r.connections) === 2);
    assert.deepEqual(Object.values(connections).map(({ user, state }) => [user, state.node]).sort(), [['', 'n2'], ['ann', 'e1']]);
    assert.equal(omitted, undefined);
  }
  assert.deepEqual(await call(n1, 'channels', {}, { headers }), { channels: { news: { num_clients: 2 }, quiet: { num_clients: 1 } } });

  for (const [name, own, other] of [['some_channels', 'channels', 'connections'], ['some_clients', 'connections', 'channels']]) {
    assert.ok((await post(n1, name, `the key for ${own}`)).json().result);
    assert.equal((await post(n1, name, `the key for ${other}`)).json().error.code, 103);
    assert.equal((await post(n1, name, '')).status, 401);
    assert.equal((await request(`${n1.url}/api/${name}`, { method: 'POST', headers, body: '{}' })).status, 404);
  }

  await publishTo(n1, 1000);
  for (let i = 0; i < 200; i++) {
    const client = await connected(e1, { token: jwt(SECRET, { sub: `user${i}` }) });
    client.batch(...Array.from({ length: 10 }, (_, k) => ({ subscribe: { channel: `room${i}-${k}` } })));
  }
  await call(n1, 'publish', { channel: 'latest', data: 1 }, { headers });
  for (const peer of [n3, e1]) {
    const { channels } = await listed(peer, 'some_channels', (r) => r.cut && r.channels.latest);
    assert.equal(Object.values(channels).filter(({ history }) => history).length, 100);
    assert.ok(size(channels) > 100 && size(channels) <= 400);
    const { connections, omitted } = await listed(peer, 'some_clients', (r) => size(r.connections) + r.omitted === 202);
    assert.ok(omitted > 100);
    assert.ok(Object.values(connections).every(({ state }) => state.channels.length <= 8));
  }
  stream.close();
});

if (full)
  story('a million channels make a list no longer', async () => {
    const [peer] = (await startCluster({ config, peers: 1 })).peers;
    await publishTo(peer, 1_000_000);
    const start = performance.now();
    const res = await post(peer, 'some_channels');
    console.log(`the list has ${res.body.length} bytes, and took ${(performance.now() - start).toFixed(1)} ms`);
    assert.equal(size(res.json().result.channels), 100);
    assert.ok(res.json().result.cut);
  });
