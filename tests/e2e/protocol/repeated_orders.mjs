// A repeated control command spares what was issued after its call, and reaches everything else.
import assert from 'node:assert/strict';
import { startBackend } from '../lib/backend.mjs';
import { KEY, eachLibrary, faultyProxy } from '../lib/backend_libraries.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { channelOf, mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { story } from '../lib/peers.mjs';
import { connected, inSeconds, jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens, which is long enough';
const headers = { 'X-API-Key': KEY };
const slowReplies = [];
const backend = await startBackend(async ({ body: { data } }) => {
  if (data?.slow) await new Promise((reply) => slowReplies.push(reply));
  return { result: { user: data?.username } };
});
const { peers } = await startMqtt({
  tree: { allow_subscribe_for_client: true },
  config: {
    api: { key: KEY },
    token: { hmac_secret: SECRET },
    backend: { connect_url: `${backend.url}/connect`, subscribe_url: `${backend.url}/subscribe`, timeout: '20s' },
    namespaces: [{ name: '', allow_subscribe_for_client: true }, { name: 'asked', subscribe_proxy_enabled: true }],
  },
});
const [n1, n2] = peers;

/** Waits until a second after the present one has passed in full. */
const laterSecond = (now = inSeconds(0)) => until('a later second', 5000, () => inSeconds(0) > now + 1);
/** A request that is slow on a busy machine would make the peer date the call later, and spare less. */
const despiteDelay = (body) => ({ ...body, called: { ...body.called, ago_ms: body.called.ago_ms + 60_000 } });
const token = (sub, iat, claims) => jwt(SECRET, { sub, iat, ...claims });
const logIn = (...claims) => connected(n2, { token: token(...claims) });

/** Returns the number of clients that a command affects, if it was called at @atMs. */
async function repeat(method, fields, atMs, skewMs = 0) {
  const called = { at_ms: atMs + skewMs, ago_ms: Date.now() - atMs };
  return (await call(n1, method, { ...fields, called }, { headers })).num_clients;
}

async function clientsOf(user) {
  return Object.keys((await call(n1, 'connections', { user }, { headers })).connections).sort();
}

story('only a login with a later token is spared', async () => {
  const atMs = Date.now() - 60_000;
  const second = Math.floor(atMs / 1000);
  const commands = [['subscribe', { channel: 'a' }], ['refresh', { expire_at: inSeconds(600) }], ['refresh', { expired: true }], ['disconnect', {}]];
  for (const [index, [method, fields]] of commands.entries()) {
    const user = `user${index}`;
    const doubtful = [second - 1, second, undefined, 'text', inSeconds(30), Date.now()];
    const [renewed] = await Promise.all(doubtful.map((iat) => logIn(user, iat, { exp: inSeconds(300) })));
    assert.ok((await renewed.ask({ refresh: { token: token(user, inSeconds(0)) } })).refresh);
    const later = await Promise.all([second + 30, inSeconds(0) + 0.5].map((iat) => logIn(user, iat)));
    assert.equal(await repeat(method, { user, ...fields }, atMs), doubtful.length, method);
    for (const client of later) assert.ok((await client.ask({ subscribe: { channel: 'a' } })).subscribe, method);
  }
  assert.deepEqual(await call(n1, 'disconnect', { user: 'user3' }, { headers }), { num_clients: 2 });
});

story('neither clock alone can spare a token', async () => {
  for (const [user, agoMs, skewMs] of [['behind', 0, -60_000], ['ahead', 60_000, 60_000]]) {
    await logIn(user, inSeconds(-30));
    assert.equal(await repeat('disconnect', { user }, Date.now() - agoMs, skewMs), 1, user);
  }
});

story('event streams and MQTT clients are spared likewise', async () => {
  for (const [user, method] of [['closed', 'disconnect'], ['unsubscribed', 'unsubscribe']]) {
    const [old, later] = await Promise.all([-90, 0].map(async (age) => {
      const password = token(user, inSeconds(age));
      const stream = eventStream(`${n2.url}/events?channel=${encodeURIComponent(channelOf('a'))}&token=${password}`);
      const device = await mqttClient(n2, { username: user, password });
      await Promise.all([stream.opened, device.subscribe('a')]);
      return { stream, device };
    }));
    assert.equal(await repeat(method, { user, channel: channelOf('a') }, Date.now() - 60_000), 2, method);
    await within('the old stream ends', 5000, old.stream.closed);
    await until('the old device is closed', 5000, () => old.device.isClosed);
    assert.equal(later.device.isClosed, false);
  }
});

story('a login by the backend counts from the request to it', async () => {
  const data = { username: 'asked' };
  const early = connected(n2, { data: { ...data, slow: true } });
  await until('the backend is asked', 5000, () => slowReplies.length > 0);
  const atMs = Date.now();
  await laterSecond();
  slowReplies.pop()();
  const [old, later, device] = await Promise.all([early, connected(n2, { data }), mqttClient(n2, { ...data, password: 'right' })]);
  const logout = despiteDelay({ user: 'asked', called: { at_ms: atMs, ago_ms: 0 } });
  assert.deepEqual(await call(n1, 'disconnect', logout, { headers }), { num_clients: 1 });
  assert.equal((await old.end()).code, 3503);
  assert.ok((await clientsOf('asked')).includes(later.result.client) && !device.isClosed);
});

story('an unsubscribe goes by the grant of the subscription', async () => {
  const atMs = Date.now() - 60_000;
  for (const [user, loginAge] of [['old', -90], ['new', 0]]) {
    const client = await logIn(user, inSeconds(loginAge));
    const tokens = { $old: inSeconds(-90), $undated: undefined, $new: inSeconds(0) };
    for (const [channel, iat] of Object.entries(tokens))
      assert.ok((await client.ask({ subscribe: { channel, token: token(user, iat, { channel }) } })).subscribe);
    for (const channel of ['open', 'asked:a']) assert.ok((await client.ask({ subscribe: { channel } })).subscribe);
    await call(n1, 'subscribe', { user, channel: 'invited' }, { headers });
    const wanted = { $old: 1, $undated: 1, $new: 0, open: user === 'old' ? 1 : 0, 'asked:a': 0, invited: 0 };
    for (const [channel, count] of Object.entries(wanted))
      assert.equal(await repeat('unsubscribe', { user, channel }, atMs), count, `${user} ${channel}`);
  }
  // The commands of one batch have the same time, however late they run.
  for (const method of ['subscribe', 'unsubscribe']) assert.equal(await repeat(method, { user: 'old', channel: 'batch' }, atMs), 1);
});

story('the libraries repeat a logout for a moved token, and not for the next login', () =>
  eachLibrary(async ({ name: user, create, sign }) => {
    const proxy = await faultyProxy(peers);
    const oldToken = await sign(SECRET, { sub: user });
    let moved, next;
    proxy.faults.push(async () => {
      await laterSecond();
      moved = await connected(n2, { token: oldToken });
      next = await connected(n2, { token: await sign(SECRET, { sub: user }) });
      return { result: { num_clients: 0, partial: true } };
    }, ({ body, forward }) => forward(despiteDelay(body)));
    const library = await create(proxy.urls);
    assert.deepEqual(await library('disconnect', [], { user }), { num_clients: 1 });
    assert.equal((await moved.end()).code, 3503);
    const [first, second] = proxy.requests.map(({ body }) => body.called);
    assert.ok(second.at_ms === first.at_ms && second.ago_ms > first.ago_ms);
    const longest = { user, info: 'x'.repeat(4096 - JSON.stringify({ user, info: '' }).length) };
    assert.deepEqual(await library('refresh', [], longest), { num_clients: 1 });
    await library('batch', [[{ disconnect: { user: 'nobody' } }, { disconnect: { user } }]]);
    assert.ok(proxy.requests.at(-1).body.commands.every(({ disconnect }) => disconnect.called.at_ms > 0));
    assert.equal((await next.end()).code, 3503);
    await assert.rejects(library('disconnect'), { code: 107 });
  }));

story("a caller's mistake gets HTTP 400", async () => {
  const options = { headers: { ...headers, 'X-Centrifugo-Error-Mode': 'transport' } };
  const late = await api(n1, 'subscribe', { user: 'a', channel: 'a', expire_at: 1 }, options);
  assert.deepEqual([late.status, late.json().code], [400, 110]);
  for (const method of ['subscribe', 'unsubscribe', 'refresh', 'disconnect'])
    for (const called of [1, { at_ms: 1 }, { at_ms: 1, ago_ms: -1 }]) {
      const { status, text } = await api(n1, method, { user: 'a', channel: 'a', called }, { headers });
      assert.ok(status === 400 && text.includes('called must be'), `${method}: ${text}`);
    }
});
