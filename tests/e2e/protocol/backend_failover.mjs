// The backend libraries for Node and Python: each call takes effect once, or its error says what is known.
import assert from 'node:assert/strict';
import { KEY, eachLibrary, faultyProxy, setAddresses } from '../lib/backend_libraries.mjs';
import { full } from '../lib/env.mjs';
import { freePort, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const cluster = await startCluster({ config: `api: {key: ${KEY}}\nnamespaces: [{name: "", history_size: 10000, history_ttl: 1h}]\n` });
const { peers } = cluster;

const publish = (channel, data) => ({ publish: { channel, data } });
const stored = async (api, channel) => (await api('history', [channel], { limit: -1 })).publications.map(({ data }) => data);
const failureOf = (call) => call.then(() => assert.fail('the call succeeded'), (error) => error);
const refusal = (code) => ({ error: { code, message: 'injected' } });
const withStatus = (statusCode, reply) => ({ res }) => Object.assign(res, { statusCode }) && reply;
const loseReply = ({ forward, res }) => forward().then(() => void res.destroy());

async function refuseFirstItem({ body, forward }) {
  if (body.halt) {
    const isHalted = ({ publish: { channel } }) => channel === body.commands[0].publish.channel;
    const { replies } = await forward({ ...body, commands: body.commands.filter((command) => !isHalted(command)) });
    return { halt: true, replies: body.commands.map((command, index) => (isHalted(command) ? refusal(index ? 1001 : 111) : replies.shift())) };
  }
  const list = body.commands ? 'commands' : 'channels';
  const reply = await forward({ ...body, [list]: body[list].slice(1) });
  (reply.replies ?? reply.result.responses).unshift(refusal(111));
  return reply;
}

/** Each case gets a client with its own proxy, and two unused channels. */
const CASES = {
  async lostReplies(api, proxy, a, b) {
    const calls = [['publish', [a, 1], { idempotency_key: '' }], ['broadcast', [[a, b], 2]], ['batch', [[publish(a, 3), publish(b, 3)]]]];
    for (const call of calls) {
      proxy.faults.push(loseReply, withStatus(503, refusal(100)), withStatus(200, 'a page'), () => refusal(1000));
      await api(...call);
    }
    assert.deepEqual([await stored(api, a), await stored(api, b)], [[1, 2, 3], [2, 3]]);
  },
  async temporaryErrorsOfItems(api, proxy, a, b) {
    proxy.faults.push(refuseFirstItem);
    await api('broadcast', [[a, b], 1]);
    assert.deepEqual(proxy.requests.at(-1).body.channels, [a]);
    proxy.faults.push(refuseFirstItem);
    const { replies } = await api('batch', [[publish(a, 2), publish(b, 2), publish(a, 3)]], { pipeline: true });
    assert.deepEqual(replies.map((reply) => reply.publish.offset), [2, 2, 3]);
    assert.deepEqual(await stored(api, a), [1, 2, 3]);
  },
  async removalBeforePublish(api, proxy, a) {
    proxy.faults.push(({ forward }) => forward(), loseReply);
    await api('batch', [[{ history_remove: { channel: a } }, publish(a, 1)]]);
    assert.deepEqual(await stored(api, a), [1]);
    proxy.faults.push(loseReply);
    const { outcome, failures } = await failureOf(api('batch', [[{ history_remove: { channel: a } }, publish(a, 2)]]));
    assert.deepEqual([outcome, ...failures.map((failure) => failure.outcome)], ['unknown', 'unknown', 'refused']);
    assert.deepEqual(await stored(api, a), []);
  },
  async rpcRunsOnce(api, proxy) {
    for (const fault of [loseReply, withStatus(503, `a proxy's page with ${KEY}`), () => refusal(100)]) {
      proxy.faults.push(withStatus(503, refusal(100)), fault);
      const error = await failureOf(api('rpc', ['charge', {}]));
      assert.deepEqual([error.outcome, proxy.requests.splice(0).length, error.message.includes(KEY)], ['unknown', 2, false]);
    }
  },
  async unknownStaysUnknown(api, proxy, a) {
    proxy.faults.push(loseReply, () => refusal(102));
    const { outcome, code, idempotencyKey } = await failureOf(api('publish', [a, 1]));
    assert.deepEqual([outcome, code], ['unknown', 102]);
    await api('publish', [a, 1], { idempotency_key: idempotencyKey });
    assert.deepEqual(await stored(api, a), [1]);
  },
  async blackHoleIsRemembered(api, proxy, a) {
    proxy.faults.push(({ forward, silence }) => forward().then(silence));
    for (let n = 1; n <= 10; n++) assert.equal((await api('publish', [a, n])).offset, n);
    assert.equal(proxy.requests.filter(({ index }) => index === proxy.requests[0].index).length, 1);
    assert.ok(proxy.connections < 10, 'connections are reused');
  },
  async slowPeerIsKept(api, proxy, a) {
    proxy.faults.push(({ forward }) => until('three probes', 20_000, () => proxy.probes >= 3).then(() => forward()));
    await api('batch', [[1, 2, 3, 4, 5, 6, 7, 8].map((n) => publish(a + n, 'x'.repeat(60_000)))]);
    assert.equal(proxy.requests.length, 1);
  },
  async partialResults(api, proxy) {
    const partial = () => ({ result: { num_clients: 0, partial: true } });
    proxy.faults.push(partial, partial);
    assert.equal((await api('connections')).partial, true);
    assert.deepEqual(await api('disconnect', [], { user: 42 }), { num_clients: 0 });
  },
  ...(full && {
    async stuckBehindBalancer(api, proxy, a) {
      proxy.faults.push(() => undefined);
      assert.equal((await api('publish', [a, 1])).offset, 1);
    },
  }),
};

story('faults between a library and its peers', () =>
  eachLibrary(({ name, create }) => Promise.all(Object.entries(CASES).map(async ([title, check]) => {
    const proxy = await faultyProxy(peers);
    await check(await create(proxy.urls), proxy, `${name}-${title}-a`, `${name}-${title}-b`);
  }))));

story('a call ends at its deadline, and is unknown only if it was sent', () =>
  eachLibrary(async ({ create }) => {
    const closed = await create(`http://127.0.0.1:${await freePort()}`, { timeout: 200 });
    await assert.rejects(closed('publish', ['late', 1]), { outcome: 'refused' });
    const proxy = await faultyProxy([peers[0]]);
    proxy.faults.push(({ silence }) => silence());
    const silent = await create(proxy.urls, { timeout: 300 });
    const { outcome } = await until('a request arrives before its deadline', 20_000, async () => {
      const error = await failureOf(silent('publish', ['late', 1]));
      return proxy.requests.some(({ body }) => body.idempotency_key === error.idempotencyKey) && error;
    });
    assert.equal(outcome, 'unknown');
    await assert.rejects(silent('rpc', ['charge', {}]), { outcome: 'refused' });
  }));

story('the error of a peer that is not ready says where to look', () =>
  eachLibrary(async ({ create }) => {
    const proxy = await faultyProxy([peers[0]]);
    const api = await create(proxy.urls, { timeout: 300 });
    await until('the error names /readyz', 20_000, async () => {
      proxy.faults = Array(100).fill(withStatus(503, refusal(100)));
      return /the peer is not ready.*majority.*\/readyz/.test((await failureOf(api('info'))).message);
    });
  }));

story("a partial result explains a failure better than a dead peer's silence", () =>
  eachLibrary(async ({ create }) => {
    const proxy = await faultyProxy([peers[0]]);
    const api = await create(proxy.urls, { timeout: 500 });
    await until('the error names the partial result', 20_000, async () => {
      proxy.faults = [() => ({ result: { num_clients: 1, partial: true } }), ...Array(20).fill(({ res }) => void res.destroy())];
      const { message } = await failureOf(api('disconnect', [], { user: 42 }));
      return proxy.faults.length < 20 && /may have clients/.test(message);
    });
  }));

/** All libraries begin at @victim, because only its name has an address at first. They publish while @fault happens. */
async function publishThrough(title, victim, fault) {
  await setAddresses(`${title}.test`, []);
  const urls = peers.map((peer) => (peer === victim ? peer.url : `http://${title}.test:${peer.ports.client}`));
  const busy = new Set();
  let over = false;
  const publishing = eachLibrary(async ({ name, create }) => {
    const api = await create(urls);
    const [a, b] = [`${title}-${name}-a`, `${title}-${name}-b`];
    const sent = [];
    let longest = 0;
    for (let n = 0, after = 0; after < 3; n += 4, after += over ? 1 : 0) {
      const began = performance.now();
      await api('publish', [a, n]);
      await api('broadcast', [[a, b], n + 1]);
      await api('batch', [[publish(a, n + 2), publish(b, n + 2), publish(a, n + 3), publish(b, n + 3)]]);
      longest = Math.max(longest, performance.now() - began);
      sent.push(n, n + 1, n + 2, n + 3);
      busy.add(name);
    }
    assert.deepEqual([await stored(api, a), await stored(api, b)], [sent, sent.filter((n) => n % 4 > 0)]);
    console.log(`${name}, ${title}: the slowest three calls took ${Math.round(longest)} ms`);
  });
  const disturb = async () => {
    await until('all libraries publish', 30_000, () => busy.size === 3);
    await setAddresses(`${title}.test`, ['127.0.0.1']);
    await fault();
  };
  await Promise.all([publishing, disturb().finally(() => (over = true))]);
}

const allReady = () => Promise.all(peers.map((peer) => peer.ready(60_000)));

story('a peer is frozen', async () => {
  await publishThrough('frozen', peers[0], () => peers[0].pause());
  peers[0].resume();
  await allReady();
});

if (full)
  story('a peer is drained and stopped', async () => {
    const [api] = await eachLibrary(({ create }) => create(peers[0].url));
    await publishThrough('drained', peers[1], () => api('call', ['drain'], { peer: peers[1].name, force: true }));
    await publishThrough('stopped', peers[1], () => peers[1].terminate());
    peers[1].start();
    await allReady();
  });

story('a peer is killed', () => publishThrough('killed', peers[2], () => peers[2].kill()));
