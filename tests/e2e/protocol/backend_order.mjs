// The backend libraries' queue: a channel's publishes take effect once, in the order of the calls. DUN_SEED repeats a run.
import assert from 'node:assert/strict';
import { KEY, eachLibrary, faultyProxy } from '../lib/backend_libraries.mjs';
import { pick } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { sleep, until } from '../lib/wait.mjs';

const PUBLISH_KEY = 'a-key-that-may-only-publish';
const BROADCAST_KEY = 'a-key-that-may-only-broadcast';
const config = `
api: {key: ${KEY}, keys: {sender: ${PUBLISH_KEY}, caster: ${BROADCAST_KEY}}, scopes: {sender: publish, caster: broadcast}}
namespaces:
  - {name: "", history_size: 100000, history_ttl: 1h}
  - {name: other, history_size: 100, history_ttl: 1h}
`;
const { peers } = await startCluster({ config });

const range = (count) => [...Array(count).keys()];
const refusal = (code) => ({ error: { code, message: 'injected' } });
const publish = (channel, data, fields) => ({ publish: { channel, data, ...fields } });
async function post(method, body) {
  const options = { method: 'POST', headers: { 'x-api-key': KEY }, body: JSON.stringify(body) };
  return (await request(`${peers[0].url}/api/${method}`, options)).json();
}
const stored = async (channel) => (await post('history', { channel, limit: -1 })).result.publications.map(({ data }) => data);

story('a batch with halt stops a channel at its first failure', async () => {
  for (const [index, [pipeline, keyed]] of [[false, false], [true, false], [true, true]].entries()) {
    const [a, b] = [`halt-a${index}`, `halt-b${index}`];
    const to = (channel, data, fields) => publish(channel, data, { idempotency_key: keyed ? `key${data}` : '', ...fields });
    const tooLarge = to(a, 4, { data: 'x'.repeat(70_000) });
    // An outdated version is no failure.
    const commands = [to(b, 0, { version: 5 }), to(a, 1), to(b, 2, { version: 4 }), to(b, 3), tooLarge, to(b, 5), to(a, 6)];
    const { replies, halt } = await post('batch', { pipeline, halt: true, commands });
    assert.deepEqual(replies.map((reply) => reply.error?.code ?? reply.publish.offset), [1, 1, 1, 2, 107, 3, 1001]);
    assert.deepEqual([halt, await stored(a), await stored(b)], [true, [1], [0, 3, 5]]);
  }
  const { replies } = await post('batch', { halt: true, commands: [publish('halt', 1, { skip_history: 'yes' }), publish('halt', 2)] });
  assert.deepEqual(replies.map((reply) => reply.error?.code), [107, 1001]);
  assert.match((await post('batch', { halt: true, commands: [{ info: {} }] })).error.detail, /only publishes/);
});

const burst = (api, channel, count) => Promise.all(range(count).map((n) => api.start('publish', [channel, n])));
const channelsOf = (body) => (body.commands ?? [{ publish: body }]).map((command) => command.publish?.channel);
const always = (proxy, fault) => proxy.faults.push(...range(2000).map(() => fault));

/** Each case gets a client with its own proxy, and two unused channels. */
const CASES = {
  async burstSharesRequests(api, proxy, a) {
    let release;
    proxy.faults.push(({ forward }) => new Promise((resolve) => (release = resolve)).then(() => forward()));
    const results = burst(api, a, 500);
    await until('the first request arrives', 20_000, () => release);
    await api.start('info');
    release();
    assert.deepEqual((await results).map(({ offset }) => offset - 1), range(500));
    assert.ok(proxy.requests.length < 60, `${proxy.requests.length} requests`);
  },
  async broadcastsAndBatchesShareRequests(api, proxy, a, b) {
    const channels = [a, b, ...range(20).map((n) => `${b}${n}`)];
    const calls = range(300).map((n) => (n % 2 ? ['broadcast', [channels, n]] : ['batch', [[publish(a, n)]]]));
    await Promise.all(calls.map((call) => api.start(...call)));
    assert.deepEqual([await stored(a), await stored(b)], [range(300), range(300).filter((n) => n % 2)]);
    assert.ok(proxy.requests.length < 150, `${proxy.requests.length} requests`);
  },
  async proxyTakesOnlySmallBodies(api, proxy, a) {
    always(proxy, ({ body, forward, res }) => (JSON.stringify(body).length > 4000 ? Object.assign(res, { statusCode: 413 }) && 'a page' : forward()));
    await burst(api, a, 300);
    assert.deepEqual(await stored(a), range(300));
    assert.ok(proxy.requests.length < 150, `${proxy.requests.length} requests`);
  },
  async longBurstOverlapsAtOlderPeer(api, proxy, a) {
    let refused;
    always(proxy, async ({ body: { commands }, forward }) => {
      if (!commands) return forward();
      if (refused || commands.length === 1) return { replies: (await forward({ commands })).replies };
      refused = commands[0].publish;
      return { replies: [refusal(111), ...(await forward({ commands: commands.slice(1) })).replies] };
    });
    const outcomes = await Promise.all(range(300).map((n) => api.start('publish', [a, n]).then(() => 'done', ({ outcome }) => outcome)));
    assert.deepEqual(outcomes, range(300).map((n) => (n === refused.data ? 'refused' : 'done')));
    assert.deepEqual(await stored(a), range(300).filter((n) => n !== refused.data));
    assert.ok(proxy.requests.length < 150, `${proxy.requests.length} requests`);
  },
  async eachCallHasItsOwnError(api, proxy, a) {
    const calls = range(30).map((n) => api.start('publish', [a, n % 3 === 1 ? 'x'.repeat(70_000) : n]).then(() => 0, ({ code }) => code));
    assert.deepEqual(await Promise.all(calls), range(30).map((n) => (n % 3 === 1 ? 107 : 0)));
    assert.deepEqual(await stored(a), range(30).filter((n) => n % 3 !== 1));
  },
  async repliesAreLost(api, proxy, a, b) {
    let count = 0;
    always(proxy, ({ forward, res }) => forward().then((reply) => (++count % 3 === 0 ? void res.destroy() : reply)));
    await Promise.all([burst(api, a, 100), burst(api, b, 100)]);
    assert.deepEqual([await stored(a), await stored(b)], [range(100), range(100)]);
  },
  async olderPeerGoesOnAfterRefusal(api, proxy, a, b) {
    let count = 0;
    always(proxy, async ({ body: { commands }, forward }) => {
      if (!commands) return forward();
      const refuses = ++count % 5 === 1;
      const { replies } = await forward({ commands: commands.slice(refuses ? 1 : 0) });
      return { replies: refuses ? [refusal(111), ...replies] : replies };
    });
    await Promise.all([burst(api, a, 20), burst(api, b, 20)]);
    assert.deepEqual([await stored(a), await stored(b)], [range(20), range(20)]);
  },
  ...Object.fromEntries([403, 404, 502].map((statusCode) => [`proxyPassesOnlyPublish${statusCode}`, async (api, proxy, a, b) => {
    always(proxy, ({ body, forward, res }) => (body.commands ? Object.assign(res, { statusCode }) && 'a page' : forward()));
    await Promise.all([burst(api, a, 20), burst(api, b, 20)]);
    assert.deepEqual([await stored(a), await stored(b)], [range(20), range(20)]);
  }])),
  async refusedChannelDelaysNoOther(api, proxy, a, b) {
    let refuses = true;
    always(proxy, async ({ body, forward }) => {
      if (!refuses || !channelsOf(body).includes(a)) return forward();
      if (!body.commands) return refusal(111);
      const reply = await forward({ ...body, commands: body.commands.filter(({ publish: { channel } }) => channel !== a) });
      return { ...reply, replies: channelsOf(body).map((channel) => (channel === a ? refusal(111) : reply.replies.shift())) };
    });
    const waiting = Promise.all([burst(api, a, 20), api.start('broadcast', [[a, b], 20])]);
    await burst(api, b, 20);
    refuses = false;
    await waiting;
    assert.deepEqual([await stored(a), await stored(b)], [range(21), [20, ...range(20)]]);
  },
  async stalledChannelDelaysNoOther(api, proxy, a, b) {
    let release;
    const released = new Promise((resolve) => (release = resolve));
    const stalls = (body) => channelsOf(body).some((channel) => channel === a || channel.startsWith('other:'));
    always(proxy, ({ body, forward }) => (stalls(body) ? released.then(() => forward()) : forward()));
    const waiting = [burst(api, a, 5)];
    await until('the request arrives', 20_000, () => proxy.requests.length > 0);
    waiting.push(burst(api, `other:${a}`, 5));
    await burst(api, b, 20);
    release();
    await Promise.all(waiting);
    assert.deepEqual(await stored(a), range(5));
  },
};

story('calls that nobody awaits', () =>
  eachLibrary(({ name, create }) => name === 'python' ? Promise.resolve() : Promise.all(Object.entries(CASES).map(async ([title, check]) => {
    const proxy = await faultyProxy(peers);
    await check(await create(proxy.urls), proxy, `${name}-${title}-a`, `${name}-${title}-b`);
  }))));

story('keys that may only publish or broadcast, and calls whose time runs out in the queue', () =>
  eachLibrary(async ({ name, create }) => {
    await burst(await create(peers[0].url, { apiKey: PUBLISH_KEY }), `${name}-scoped`, 50);
    const caster = await create(peers[0].url, { apiKey: BROADCAST_KEY });
    await Promise.all(range(50).map((n) => caster.start('broadcast', [[`${name}-scoped`], n])));
    assert.equal((await stored(`${name}-scoped`)).length, 100);
    const proxy = await faultyProxy([peers[0]]);
    always(proxy, () => refusal(111));
    const api = await create(proxy.urls, { timeout: 300 });
    const errors = await Promise.all(range(20).map((n) => api.start('publish', ['late', n]).catch((error) => error)));
    assert.ok(errors.every(({ outcome }) => outcome === 'refused' || outcome === 'unknown'));
    assert.equal(new Set(errors.map(({ idempotencyKey }) => idempotencyKey)).size, 20);
  }));

story('a burst that needs a request for each publish gives up its order only when it falls far behind', async () => {
  const warnings = [];
  process.on('warning', ({ name }) => warnings.push(name));
  const KINDS = {
    publish: (a, n) => ['publish', [a, n]],
    batch: (a, n) => ['batch', [[publish(a, n), publish(`${a}-b`, n)]]],
  };
  await eachLibrary(({ name, create }) => name === 'python' ? Promise.resolve() : Promise.all(Object.entries(KINDS).map(async ([kind, callOf]) => {
    const [proxy, a] = [await faultyProxy(peers), `${name}-distant-${kind}`];
    const delayed = (forward) => sleep(200).then(() => forward()); // This is the link's round trip.
    always(proxy, ({ body, forward, res }) => (body.halt ? Object.assign(res, { statusCode: 404 }) && 'a page' : delayed(forward)));
    const api = await create(proxy.urls, { timeout: 20_000 });
    await Promise.all(range(150).map((n) => api.start(...callOf(a, n))));
    const got = await stored(a);
    assert.deepEqual([got.slice(0, 5), got.sort((x, y) => x - y)], [range(5), range(150)]);
    await Promise.all(range(10).map((n) => api.start(...callOf(a, n))));
    assert.deepEqual((await stored(a)).slice(150), range(10));
  })));
  assert.deepEqual(warnings, ['DunlinWarning', 'DunlinWarning']);
});

story('threads do not wait for each other if they can share no batch', () =>
  eachLibrary(async ({ name, create }) => {
    if (name !== 'python') return;
    const proxy = await faultyProxy(peers);
    const api = await create(proxy.urls);
    const held = [];
    always(proxy, ({ forward }) => new Promise((resolve) => held.push(resolve)).then(() => forward()));
    const calls = range(3).map((n) => api.start('batch', [[publish('threads-a', n), publish('threads-b', n)]]));
    await until('all three are under way', 5000, () => held.length >= 3);
    proxy.faults.length = 0;
    for (const release of held) release();
    await Promise.all(calls);
    assert.deepEqual((await stored('threads-a')).sort(), range(3));
  }));

function randomOf(seed) {
  let state = seed;
  return (count) => Math.floor(((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32) * count);
}

story('the order holds through kills and freezes', async () => {
  const seed = Number(process.env.DUN_SEED ?? 1);
  const done = {};
  let over = false;
  const publishing = eachLibrary(async ({ name, create }) => {
    const random = randomOf(seed);
    const api = await create(peers.map(({ url }) => url));
    const sent = Object.fromEntries(range(4).map((index) => [`${name}-faults-${index}`, []]));
    const running = new Set();
    let failure;
    done[name] = 0;
    for (let n = 0; !over && !failure; n++) {
      const [a, b] = [random(2), 2 + random(2)].map((index) => Object.keys(sent)[index]);
      const kind = random(20);
      const channels = kind < 2 ? [a, b] : [kind % 2 ? a : b];
      const call = kind === 0 ? ['broadcast', [channels, n]] : kind === 1 ? ['batch', [[publish(a, n), publish(b, n)]]] : ['publish', [channels[0], n]];
      // The calls of different threads have no order, so a blocking caller waits for the earlier ones to its channels.
      if (name === 'python') await Promise.all([...running].filter((it) => it.channels.some((each) => channels.includes(each))));
      for (const channel of channels) sent[channel].push(n);
      const it = Object.assign(api.start(...call).then(() => done[name]++, (error) => (failure = error)), { channels });
      running.add(it);
      it.then(() => running.delete(it));
      if (running.size >= 300) await Promise.race(running);
      if (random(5) === 0) await sleep(random(30));
    }
    await Promise.all(running);
    assert.ifError(failure);
    return sent;
  });
  const goOn = () => {
    const before = { ...done };
    return Promise.race([publishing, until('all libraries go on', 60_000, () => Object.keys(done).length === 3 &&
      Object.keys(done).every((name) => done[name] > (before[name] ?? 0) + 100))]);
  };
  const random = randomOf(seed);
  const first = random(peers.length);
  try {
    // A library stays with one peer, so three faults in a row meet each library.
    for (const round of range(pick(3, 3, 30, 300))) {
      const victim = peers[(first + round) % peers.length];
      const freezes = (first + round) % 2 === random(2) || round === 0;
      await goOn();
      await (freezes ? victim.pause() : victim.kill());
      await goOn();
      await (freezes ? victim.resume() : victim.start());
      for (const peer of peers) await peer.ready(60_000);
    }
  } finally {
    over = true;
  }
  for (const [channel, sent] of (await publishing).flatMap(Object.entries))
    assert.deepEqual(await stored(channel), sent.slice(-100_000), `${channel}, with DUN_SEED=${seed}`);
});
