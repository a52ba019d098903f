// What users of Centrifugo bring along: the older form of its server API, and its client options.
// tests/e2e/centrifugo compares the answers with those of Centrifugo itself.
import assert from 'node:assert/strict';
import { EventSource } from 'eventsource';
import { events } from '../../../clients/js/index.js';
import { startBackend } from '../lib/backend.mjs';
import { disconnectAll, sdkClient } from '../lib/client.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, jwt, Raw } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'a secret for the tokens';
const headers = { 'X-API-Key': 'a-key-for-the-server-api' };
const READER_KEY = 'a-key-that-only-reads';
const config = (client) => `
workers: 2
client: ${JSON.stringify(client)}
api: {key: ${headers['X-API-Key']}, keys: {reader: ${READER_KEY}}, scopes: {reader: history}}
token: {hmac_secret: ${SECRET}}
namespaces:
  - {name: feed, history_size: 10, history_ttl: 5m, allow_subscribe_for_client: true, allow_subscribe_for_anonymous: true}
  - {name: state, history_size: 2000, history_ttl: 5m, force_recovery: true, force_recovery_mode: cache,
     allow_tags_filter: true, allow_subscribe_for_client: true, allow_history_for_client: true}
  - {name: members, allow_subscribe_for_client: true}
`;
const startPeer = async (client) => (await startCluster({ peers: 1, config: config(client) })).peers[0];
const as = (user) => ({ token: jwt(SECRET, { sub: user }) });

/** A browser gives an event without an id that of the event before. */
class BrowserLikeEventSource extends EventSource {
  #id = '';

  addEventListener(type, listener, options) {
    const withId = ({ data, lastEventId }) => listener({ data, lastEventId: (this.#id = lastEventId || this.#id) });
    super.addEventListener(type, withId, options);
  }
}

story('POST /api runs one command a line', async () => {
  const peer = await startPeer({});
  const post = (body, key = headers) => request(`${peer.url}/api`, { method: 'POST', headers: key, body });
  const replies = async (...args) => (await post(...args)).text.split('\n').map((line) => JSON.parse(line));
  const publish = (data) => ({ method: 'publish', params: { channel: 'feed:a', data } });
  const history = JSON.stringify({ id: 3, method: 'HISTORY', params: { channel: 'feed:a', limit: -1 } }, null, 2);
  const unknown = '{"id":9,"method":"publish","params":{"channel":"none:a","data":1}}';
  const got = await replies(`${JSON.stringify(publish('}"{\\'))}\r\n${unknown}${JSON.stringify(publish(2))}\n${history}\n`);
  assert.deepEqual(got.map((r) => [r.id, r.result?.offset, r.error?.code]), [
    [undefined, 1, undefined],
    [9, undefined, 102],
    [undefined, 2, undefined],
    [3, 2, undefined],
  ]);
  assert.deepEqual(got[3].result.publications.map((p) => p.data), ['}"{\\', 2]);

  const good = JSON.stringify(publish(3));
  for (const bad of ['', `${good}\n{`, `${good}\n[]`, `${good}{"method":"publsh"}`, `${good}${'{}'.repeat(16384)}`])
    assert.equal((await post(bad)).status, 400, bad.slice(0, 99));
  assert.equal((await post(good, {})).status, 401);
  const [denied, read] = await replies(`${good}\n${history}`, { 'X-API-Key': READER_KEY });
  assert.equal(denied.error.code, 103);
  assert.equal(read.result.offset, 2, 'no refused request has published anything');
});

story('the API takes what other libraries write', async () => {
  const peer = await startPeer({});
  const key = headers['X-API-Key'];
  for (const [query, own] of [[`?api_key=${key}`, { Authorization: 'Basic YTpi' }], ['', { 'X-API-Key': '', Authorization: `apikey  ${key}` }]])
    assert.equal((await api(peer, `info${query}`, 'null', { headers: own })).status, 200);
  const commands = [{ id: 1, broadcast: null, publish: { Channel: 'feed:a', Data: 1 }, history: null }, {}];
  const { replies } = (await api(peer, 'batch', { commands }, { headers })).json();
  assert.deepEqual([replies[0].publish.offset, replies[1].error.code], [1, 104]);
  const client = await connected(peer, as('ann'));
  await call(peer, 'disconnect', { user: 'ann', Disconnect: { code: 4000, reason: 'why' } }, { headers });
  assert.deepEqual(await client.end(), { code: 4000, reason: 'why' });
});

story('a history that is cut says so, and cache recovery applies the filter', async () => {
  const peer = await startPeer({});
  const fill = async (channel, count, message) => {
    const commands = Array.from({ length: count }, (_, i) => ({ publish: { channel, ...message(i + 1) } }));
    while (commands.length > 0) await api(peer, 'batch', { commands: commands.splice(0, 15) }, { headers });
  };
  const summary = ({ publications, more }) => [publications.length, more];
  await fill('state:large', 150, () => ({ data: 'x'.repeat(60_000) }));
  for (const reverse of [false, true]) {
    const query = { channel: 'state:large', limit: -1, reverse };
    const first = await call(peer, 'history', query, { headers });
    assert.deepEqual(summary(first), [139, true]);
    const since = { epoch: first.epoch, offset: first.publications.at(-1).offset };
    assert.deepEqual(summary(await call(peer, 'history', { ...query, since }, { headers })), [11, undefined]);
  }

  const channel = 'state:small';
  await fill(channel, 301, (n) => ({ data: n, tags: { kind: n === 100 || n === 200 ? 'rare' : 'usual' } }));
  const client = await connected(peer, as('ann'));
  const read = async (query) => summary((await client.ask({ history: { channel, ...query } })).history);
  assert.deepEqual(await read({ limit: -1 }), [300, true]);
  assert.deepEqual(await read({ limit: 300 }), [300, undefined]);
  assert.deepEqual(await read({ limit: -1, since: { offset: 1 } }), [300, undefined]);
  assert.deepEqual(await read({ channel: 'state:large', limit: 20 }), [17, true]);

  const { epoch } = await call(peer, 'history', { channel }, { headers });
  for (const [from, want] of [[{}, [200]], [{ epoch: 'abc', offset: 7 }, [200]], [{ epoch, offset: 99 }, [200]], [{ epoch, offset: 200 }, []]]) {
    const { subscribe } = await client.ask({ subscribe: { channel, recover: true, ...from, tf: { key: 'kind', cmp: 'eq', val: 'rare' } } });
    assert.deepEqual([subscribe.recovered, (subscribe.publications ?? []).map((p) => p.data)], [true, want]);
    await client.ask({ unsubscribe: { channel } });
  }
  assert.deepEqual(client.pushes, []);
});

story('version and skip_history, from the API and from the backend', async () => {
  const backend = await startBackend(({ body }) => ({ result: body.data }));
  const { peers } = await startCluster({
    config: `${config({})}  - {name: doc, history_size: 10, history_ttl: 5m, force_recovery: true, allowed_delta_types: fossil,
     allow_subscribe_for_client: true, publish_proxy_enabled: true}
backend: {publish_url: "${backend.url}", timeout: 10s}`,
  });
  const channel = 'doc:a';
  const { token } = as('ann');
  const publish = async (data, more) => (await call(peers[0], 'publish', { channel, data, ...more }, { headers })).offset;
  const raw = await connected(peers[1], { token });
  const { epoch } = (await raw.ask({ subscribe: { channel } })).subscribe;

  // The SDK applies deltas, so a skipped message must not spoil the base of the next one.
  const [bySdk, byEvents, gaps] = [[], [], []];
  const sdk = sdkClient([peers[2]], { token });
  const subscription = sdk.newSubscription(channel, { delta: 'fossil' });
  subscription.on('publication', ({ data, offset }) => bySdk.push([data.n, offset])).subscribe();
  sdk.connect();
  await subscription.ready(10_000);
  const stream = events([peers[2].url], channel, { message: ({ data, offset }) => byEvents.push([data.n, offset]), gap: (gap) => gaps.push(gap) },
    { token, eventsource: BrowserLikeEventSource });
  await until('the stream has its position', 10_000, () => stream.lastEventId);

  const state = (n) => ({ n, text: `${n % 2} is the same text again and again, `.repeat(9) });
  const skip = { skip_history: true, idempotency_key: 'once' };
  const steps = [[1, { version: 5 }], [2, skip], [2, skip], [0, { version: 5 }], [3, { version: 6 }], [5, { version: 1, version_epoch: 'new' }]];
  const offsets = [];
  for (const [n, more] of steps) offsets.push(await publish(state(n), more));
  assert.deepEqual(offsets, [1, undefined, undefined, 1, 2, 3]);
  const tagged = { data: state(6), tags: { a: 'b' }, idempotency_key: 'twice' };
  for (const data of [tagged, tagged, { data: state(0), version: 1 }, { data: state(7), skip_history: true }, { data: state(8), tags: 1 }])
    assert.deepEqual((await raw.ask({ publish: { channel, data } })).publish, {});

  const want = [[1, 1], [2, undefined], [3, 2], [5, 3], [6, 4], [7, undefined], [8, 5]];
  await until('all have the last message', 10_000, () => [bySdk, byEvents].every((got) => got.at(-1)?.[0] === 8));
  assert.deepEqual([raw.pubs(channel).map(({ data, offset }) => [data.n, offset]), bySdk, byEvents, gaps], [want, want, want, []]);
  assert.deepEqual(raw.pubs(channel)[4].tags, { a: 'b' });
  assert.match(await peers[1].metrics(), /^dunlin_publish_options_ignored_total 1$/m);
  stream.close();
  disconnectAll();

  await peers[0].kill();
  await peers[0].start().ready();
  assert.equal(await publish(0, { version: 1 }), 5, 'the restarted peer knows the version');
  const { subscribe } = await (await connected(peers[0], { token })).ask({ subscribe: { channel, recover: true, epoch, offset: 0 } });
  assert.deepEqual([subscribe.recovered, subscribe.publications.map(({ data }) => data.n)], [true, [1, 3, 5, 6, 8]]);
});

story('anonymous clients, origins with wildcards, a path prefix and the time', async () => {
  const peer = await startPeer({
    allow_anonymous_connect_without_token: true,
    disallow_anonymous_connection_tokens: true,
    connect_include_server_time: true,
    allowed_origins: ['https://*.example.com', 'http://localhost:*', '*.example.org'],
    path_prefix: '/api/live',
  });
  const prefixed = { url: `${peer.url}/api/live`, ws: peer.ws.replace('/connection', '/api/live/connection') };
  const before = Date.now();
  const anonymous = await connected(prefixed);
  assert.ok(anonymous.result.time >= before - 1000 && anonymous.result.time <= Date.now());
  assert.ok((await anonymous.ask({ subscribe: { channel: 'feed:a' } })).subscribe);
  assert.equal((await anonymous.ask({ subscribe: { channel: 'members:a' } })).error.code, 103);
  assert.equal((await anonymous.ask({ publish: { channel: 'feed:a', data: 1 } })).error.code, 103);
  assert.equal((await request(`${peer.url}/api/info`, { method: 'POST' })).status, 401);
  assert.equal((await request(`${prefixed.url}/events/members:a`)).status, 403);
  assert.equal((await request(`${prefixed.url}/poll/feed:a`)).status, 200);
  assert.equal((await request(`${prefixed.url}/healthz`)).status, 200);
  assert.equal((await request(`${prefixed.url}ly/healthz`)).status, 404);
  for (const at of [prefixed, peer]) await call(at, 'publish', { channel: 'feed:a', data: 1 }, { headers });
  await until('both messages arrive', 5000, () => anonymous.pubs('feed:a').length === 2);

  const nameless = await new Raw(peer).opened;
  nameless.batch({ connect: as('') });
  assert.equal((await nameless.end()).code, 3507);
  assert.equal((await request(`${peer.url}/poll/feed:a?token=${as('').token}`)).status, 401);

  for (const origin of ['https://a.example.com', 'https://a.b.Example.com', 'http://localhost:3000', 'http://a.example.org'])
    (await connected(peer, {}, { origin })).close();
  for (const origin of ['https://example.com', 'https://aexample.com', 'https://a.example.com.other.test',
    'http://a.example.com', 'https://a.example.com:8443', 'http://localhost.other.test:80', 'null'])
    await assert.rejects(new Raw(peer, { origin }).opened, /HTTP 403/, origin);
});

story('the limits on connections and on channels', async () => {
  const peer = await startPeer({ connection_limit: 5, channel_limit: 300 });
  const clients = [];
  while (clients.length < 5) clients.push(await connected(peer, as('ann')));
  await assert.rejects(new Raw(peer).opened, /HTTP 503/);
  assert.equal((await call(peer, 'info', {}, { headers })).nodes.find(({ name }) => name === peer.name).num_clients, 5);
  assert.match(await peer.metrics(), /^dunlin_clients_max 5$/m);
  clients.pop().close();
  const last = await until('there is room again', 5000, () => connected(peer, as('ann')));
  assert.equal(last.result.time, undefined);

  const ids = last.batch(...Array.from({ length: 301 }, (_, i) => ({ subscribe: { channel: `feed:${i}` } })));
  assert.equal((await last.reply(ids.at(-1))).error.code, 106);
  await Promise.all(ids.map((id) => last.reply(id))); // at an edge, a refusal comes sooner than a grant
  assert.equal(last.replies.filter((r) => r.subscribe).length, 300);
  await call(peer, 'publish', { channel: 'feed:299', data: 1 }, { headers });
  await until('the last channel delivers', 5000, () => last.pubs('feed:299').length === 1);
});

story('one connection a user, at all peers', async () => {
  const { peers } = await startCluster({
    config: config({
      allow_anonymous_connect_without_token: true,
      subscribe_to_user_personal_channel: { enabled: true, single_connection: true },
    }),
  });
  const bystanders = [await connected(peers[0], as('bob')), await connected(peers[0]), await connected(peers[1])];
  let current = await connected(peers[0], as('ann'));
  for (const peer of [peers[0], peers[1], peers[2], peers[2]]) {
    const next = await connected(peer, as('ann'));
    assert.deepEqual(await current.end(), { code: 3504, reason: 'connection limit' });
    current = next;
  }
  const stream = eventStream(`${peers[1].url}/events/feed:a?token=${as('ann').token}`);
  assert.equal((await current.end()).code, 3504);
  stream.close();

  // Announcements cross. One of each user's connections has to stay.
  const users = Array.from({ length: 10 }, (_, i) => `user${i}`);
  const rivals = await Promise.all(users.map(() => Promise.all(peers.map((peer) => new Raw(peer).opened))));
  rivals.forEach((own, i) => own.forEach((raw) => raw.batch({ connect: as(users[i]) })));
  const open = (own) => own.filter((raw) => raw.socket.readyState === raw.socket.OPEN);
  await until('the rivals are closed', 10_000, () => rivals.every((own) => open(own).length <= 1));
  for (const raw of [...rivals.map((own) => open(own)[0]), ...bystanders])
    assert.ok((await raw.ask({ subscribe: { channel: 'feed:b' } })).subscribe);
});
