// Whether patterns cost more in a large tree, or among many others.
// Usage: DUN_BIN=build/release node tests/bench/patterns.mjs [publish|resume] [SCALE]
//
// publish: the cost of a publish beside 100,000 open patterns that do not match it, against 100.
// resume:  the cost of resuming a narrow pattern in a tree of a million channels, against 10,000.
//
// The small and the large case each have a peer of their own, and take turns in every round, so that both see the
// same machine. A cost is the peer's processor time, and the result is the median of the rounds' ratios. SCALE (1)
// multiplies the sizes. The exit status is 1 if a ratio misses its target.
import assert from 'node:assert/strict';
import { call } from '../e2e/lib/http.mjs';
import { PatternCrowd, range } from '../e2e/lib/pattern_crowd.mjs';
import { startCluster } from '../e2e/lib/peers.mjs';
import { cpuMs } from '../e2e/lib/usage.mjs';
import { quantile, until } from '../e2e/lib/wait.mjs';
import { publishAll } from '../e2e/lib/watcher.mjs';

const ROUNDS = 7;
// With one worker, both cases wake equally many threads. Channels with a last value are never dropped, so the large
// tree keeps its million although its group is nearly full.
const config = `
client: {insecure: true}
workers: 1
store: {max_memory: 2GiB, state_memory: 1GiB}
namespaces:
  - {name: "@live", new_channels_per_minute: 100000000}
  - {name: "@state", last_value: true}
`;

const words = process.argv.slice(2);
const scale = Number(words.find((word) => Number(word) > 0) ?? 1);
const scaled = (count) => Math.ceil(count * scale);
const metric = async (peer, name) => Number(new RegExp(`^dunlin_${name} (\\S+)$`, 'm').exec(await peer.metrics())[1]);

/** Microseconds of the peer's processor time for each of the @count steps that @body takes. */
async function cost(peer, count, body) {
  const before = cpuMs(peer);
  await body();
  return ((cpuMs(peer) - before) * 1000) / count;
}

/** Returns a round of publishes. Most patterns differ from some channel only in their last level. */
async function preparePublish(peer, patterns) {
  const forms = [(n) => `devices/${n}/+/alarm`, (n) => `devices/${n}/commands/#`, (n) => `+/${n}/state/alarm`];
  const crowd = await new PatternCrowd(range(patterns).map((i) => `@live:${forms[i % 3](Math.floor(i / 3))}`)).subscribe([peer]);
  await until('all patterns are open', 10_000, async () => (await metric(peer, 'patterns_subscribed')) === patterns);
  const messages = range(scaled(100_000)).map((i) => [`@live:devices/${(i * 7919) % 10_000}/state/temp`, i]);
  return async () => {
    const us = await cost(peer, messages.length, () => publishAll(peer, messages));
    assert.deepEqual([crowd.messages, crowd.connections], [0, crowd.sockets.length]);
    return us;
  };
}

/** Returns a round of resumes. Every channel has news, so that only its name lets a walk skip it. */
async function prepareResume(peer, channels) {
  const PER_DEVICE = 10;
  const devices = Math.ceil(channels / PER_DEVICE);
  const position = await call(peer, 'publish', { channel: '@state:start', data: 0 });
  for (let first = 0; first < devices * PER_DEVICE; first += 1000) {
    const numbers = range(Math.min(1000, devices * PER_DEVICE - first)).map((i) => first + i);
    await call(peer, 'broadcast', { channels: numbers.map((n) => `@state:devices/${n % devices}/${Math.floor(n / devices)}`), data: 1 });
  }
  await until('the tree has all channels', 10_000, async () => (await metric(peer, 'store_tree_channels')) > channels);
  const count = scaled(1000);
  const stride = Math.floor(devices / count);
  let turn = 0;
  return async () => {
    const offset = turn++ % stride;
    const crowd = new PatternCrowd(range(count).map((i) => `@state:devices/${i * stride + offset}/+`), position);
    const us = await cost(peer, count, () => crowd.subscribe([peer], PER_DEVICE));
    assert.ok(crowd.subs.every(({ reply, got }) => reply.recovered && got.length === PER_DEVICE));
    crowd.close();
    await until('the patterns are closed', 10_000, async () => (await metric(peer, 'patterns_subscribed')) === 0, { every: 100 });
    return us;
  };
}

const BENCHMARKS = {
  publish: { prepare: preparePublish, sizes: [100, Math.max(100, scaled(100_000))], unit: 'open patterns', target: 1.5 },
  resume: { prepare: prepareResume, sizes: [10 * scaled(1000), 1000 * scaled(1000)], unit: 'channels', target: 3 },
};

async function measure(name, { prepare, sizes, unit, target }) {
  const clusters = await Promise.all(sizes.map(() => startCluster({ peers: 1, config })));
  const rounds = [];
  for (const [i, size] of sizes.entries()) rounds.push(await prepare(clusters[i].peers[0], size));
  for (const round of rounds) await round(); // the first one creates channels and buffers
  const results = [];
  while (results.length < ROUNDS) results.push([await rounds[0](), await rounds[1]()]);
  const ratios = results.map(([small, large]) => large / small);
  const ratio = quantile(ratios, 0.5);
  const costs = sizes.map((size, i) => `${quantile(results.map((result) => result[i]), 0.5).toFixed(2)} µs with ${size} ${unit}`);
  console.log(`${name}: ${costs.join(', ')}`);
  console.log(`  ratio ${ratio.toFixed(2)} (rounds: ${ratios.map((r) => r.toFixed(2)).join(' ')}); target at most ${target}, ${ratio <= target ? 'met' : 'missed'}`);
  for (const cluster of clusters) await cluster.killAll();
  return ratio <= target;
}

if (!words.every((word) => word in BENCHMARKS || Number(word) > 0) || scale > 1) {
  console.error('usage: node tests/bench/patterns.mjs [publish|resume] [SCALE, at most 1]');
  process.exit(64);
}
const named = words.filter((word) => word in BENCHMARKS);
let met = true;
for (const name of named.length > 0 ? named : Object.keys(BENCHMARKS)) met = (await measure(name, BENCHMARKS[name])) && met;
process.exit(met ? 0 : 1);
