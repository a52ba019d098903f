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
  - {name: last, last_value: true}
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

/** Holds the next request, until the function that this returns is called. */
function holdNext(proxy) {
  let release;
  const released = new Promise((resolve) => (release = resolve));
  proxy.faults.push(({ forward }) => released.then(() => forward()));
  return release;
}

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
  async plainBatchesShareRequests(api, proxy, a, b) {
    const release = holdNext(proxy);
    const calls = range(200).map((n) => api.start('batch', [[publish(a, 2 * n), publish(b, n), publish(a, 2 * n + 1)]]));
    await until('the first request arrives', 20_000, () => proxy.requests.length > 0);
    await api.start('info');
    release();
    await Promise.all(calls);
    assert.deepEqual([await stored(a), await stored(b)], [range(400), range(200)]);
    assert.ok(proxy.requests.length < 60, `${proxy.requests.length} requests`);
  },
  async removalsKeepTheirPlace(api, proxy, a, b) {
    const release = holdNext(proxy);
    const calls = [api.start('broadcast', [[a, `last:${b}`], 1])];
    await until('the first request arrives', 20_000, () => proxy.requests.length > 0);
    calls.push(api.start('history_remove', [a]), api.start('publish', [a, 2]), api.start('values_remove', [], { channel: `last:${b}` }));
    await api.start('info');
    release();
    await Promise.all(calls);
    assert.deepEqual([await stored(a), (await post('values', { channel: `last:${b}` })).result.values ?? []], [[2], []]);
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
  ...Object.fromEntries([403, 404, 502].map((statusCode) => [`proxyPassesOnlyPublish${statusCode}`, async (api, proxy, a, b) => {
    always(proxy, ({ body, forward, res }) => (body.commands ? Object.assign(res, { statusCode }) && 'a page' : forward()));
    await Promise.all([burst(api, a, 20), burst(api, b, 20)]);
    assert.deepEqual([await stored(a), await stored(b)], [range(20), range(20)]);
  }])),
  async batchesResumeAfterOutage(api, proxy, a) {
    let failures = peers.length;
    // At one publish for each round trip, the burst would outlast its timeout.
    always(proxy, ({ body, forward, res }) => (body.commands && failures-- > 0 ? Object.assign(res, { statusCode: 502 }) && 'a page' : sleep(100).then(() => forward())));
    await burst(api, a, 300);
    assert.deepEqual(await stored(a), range(300));
  },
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

/** A broadcast of this to five busy channels is too large to share requests. */
const wide = (n) => ({ n, pad: 'x'.repeat(14_000) });
const outcomeOf = (call) => call.then(() => 'done', (error) => error.outcome ?? Promise.reject(error));

/** The channel has the calls that are done and none that is refused, in their order. @outcomes maps their data. */
async function checkOrder(channel, outcomes, note = '') {
  const got = (await stored(channel)).map((data) => data.n ?? data);
  const expected = [...outcomes].filter(([n, outcome]) => outcome === 'done' || (outcome === 'unknown' && got.includes(n)));
  assert.deepEqual(got, expected.map(([n]) => n), `${channel}${note}`);
}

story('a burst that needs a request for each call keeps its order, and the calls that find no time are refused', async () => {
  const KINDS = {
    publish: (a, n) => ['publish', [a, n]],
    broadcast: (a, n) => ['broadcast', [[a, ...range(4).map((index) => `other:${a}${index}`)], wide(n)]],
  };
  await eachLibrary(({ name, create }) => name === 'python' ? Promise.resolve() : Promise.all(Object.entries(KINDS).map(async ([kind, callOf]) => {
    const [proxy, a] = [await faultyProxy(peers), `${name}-distant-${kind}`];
    const delayed = (forward) => sleep(50 + (proxy.requests.length % 3) * 50).then(() => forward()); // This is the link's round trip.
    always(proxy, ({ body, forward, res }) => (body.halt ? Object.assign(res, { statusCode: 404 }) && 'a page' : delayed(forward)));
    const api = await create(proxy.urls, { timeout: 3000 });
    const outcomes = await Promise.all(range(150).map((n) => outcomeOf(api.start(...callOf(a, n)))));
    assert.ok(outcomes.includes('refused'));
    // The channels of a broadcast run out of time one by one.
    await checkOrder(a, outcomes.map((outcome, n) => [n, outcome === 'partial' ? 'unknown' : outcome]));
  })));
});

story('a call that has ended as unknown takes no effect after a later one', () =>
  eachLibrary(async ({ name, create }) => {
    const [proxy, a] = [await faultyProxy([peers[0]]), `${name}-stray`];
    const api = await create(proxy.urls, { timeout: 500 });
    const strays = [];
    always(proxy, (request) => void strays.push(request));
    const outcomes = new Map();
    const publishNext = async () => {
      const outcome = await outcomeOf(api('publish', [a, outcomes.size]));
      return outcomes.set(outcomes.size, outcome) && outcome;
    };
    await until('a request is held beyond its call', 20_000, async () => (await publishNext()) === 'unknown' && strays.length > 0);
    assert.equal(await publishNext(), 'refused');
    proxy.faults.length = 0;
    for (const { res } of strays) res.destroy();
    await until('the channel goes on', 20_000, async () => (await publishNext()) === 'done');
    for (const { forward } of strays) await forward();
    await checkOrder(a, outcomes);
  }));

story('the calls of threads keep the order in which they began', () =>
  eachLibrary(async ({ name, create }) => {
    if (name !== 'python') return;
    const proxy = await faultyProxy(peers);
    const api = await create(proxy.urls);
    const release = holdNext(proxy);
    const send = (n) => api.start('batch', [[publish('threads-a', n), publish('threads-b', n), publish(`threads-${n}`, n)]]);
    const calls = [send(0)];
    await until('the first request arrives', 20_000, () => proxy.requests.length > 0);
    calls.push(send(1));
    await until('the second call has reached its idle channel', 20_000, async () => (await stored('threads-1')).length > 0);
    release();
    await Promise.all(calls);
    assert.deepEqual([await stored('threads-a'), await stored('threads-b')], [range(2), range(2)]);
  }));

function randomOf(seed) {
  let state = seed;
  return (count) => Math.floor(((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32) * count);
}

/** A link that delays, loses, refuses and holds requests. Its `kind` may also lack batches. */
function badLink(kind, random, strays) {
  return async ({ body, forward, res }) => {
    if (kind === 'no-batches' && body.halt) return Object.assign(res, { statusCode: 404 }) && 'a page';
    const pass = () => forward();
    const fault = random(12);
    await sleep(random(15));
    if (random(4) === 0) await strays.shift()?.();
    if (fault === 0) return pass().then(() => void res.destroy());
    if (fault === 1) return strays.push(pass) && void res.destroy();
    if (fault === 2) return strays.push(pass) && sleep(700).then(() => void res.destroy()); // This outlasts a call.
    return fault === 3 ? refusal(111) : pass();
  };
}

story('the order holds for random calls over bad links', () =>
  eachLibrary(({ name, create }) => Promise.all(['plain', 'no-batches'].map(async (kind, index) => {
    const seed = Number(process.env.DUN_SEED ?? 1);
    const [random, strays, proxy] = [randomOf(3 * seed + index), [], await faultyProxy(peers)];
    always(proxy, badLink(kind, randomOf(seed), strays));
    const api = await create(proxy.urls, { timeout: 600 });
    const channels = range(6).map((n) => `${name}-random-${kind}-${n}`);
    const outcomes = new Map(channels.map((channel) => [channel, new Map()]));
    const calls = [];
    for (let n = 0; calls.length < pick(20, 20, 100) * (name === 'python' ? 1 : 8); n += 3) {
      const items = range(3).map((offset) => [channels[random(3)], n + offset]);
      const [method, args, fields, parts] = [
        ['publish', items[0], {}, [items[0]]],
        ['batch', [items.map((item) => publish(...item))], { pipeline: random(2) === 0 }, items],
        ['broadcast', [channels, random(2) ? n : wide(n)], {}, channels.map((channel) => [channel, n])],
      ][random(3)];
      for (const [channel, data] of parts) outcomes.get(channel).set(data, 'done');
      calls.push(api.start(method, args, fields).catch((error) => {
        assert.ok(error.outcome, error);
        for (const { index: at, outcome } of method === 'publish' ? [{ index: 0, outcome: error.outcome }] : error.failures)
          outcomes.get(parts[at][0]).set(parts[at][1], outcome);
      }));
      await (name === 'python' ? calls.at(-1) : sleep(random(30)));
    }
    await Promise.all(calls);
    proxy.faults.length = 0;
    await until('all channels go on', 20_000, async () => (await outcomeOf(api('broadcast', [channels, -1], { skip_history: true }))) === 'done');
    for (const forward of strays) await forward();
    for (const [channel, ofChannel] of outcomes) await checkOrder(channel, ofChannel, `, with DUN_SEED=${seed}`);
  }))));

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
