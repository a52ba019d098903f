// What a channel for each user costs at the edges and at three voters, if each user gets a message every 10 s.
// Usage: node tests/bench/edge_users.mjs [--users 10000,100000] [--edges 1,4] [--connections 5000] [--seconds 3]
// Messages cost less in batches, so only rows with equal rates can be compared. Each number of users therefore also runs
// at the rates of the smaller ones, and last as fast as it can. Users share connections, but successive messages go to
// different ones, so a delivery is a write of its own. Times are medians of three samples, and include idle use.
// A worker does the core's work while the core thread is idle. So that thread's time is a lower bound of the work that
// cannot be spread over threads, and the time of the whole voter is an upper bound.
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { table } from '../chaos/table.mjs';
import { dunlin } from '../e2e/lib/env.mjs';
import { Cluster, run, scratchDir } from '../e2e/lib/peers.mjs';
import { cpuMs, residentMb, threadCpuMs } from '../e2e/lib/usage.mjs';
import { quantile, sleep, until } from '../e2e/lib/wait.mjs';
import { channelsOf, Client, inLanes, wholeNumber } from './edge_client.mjs';

const PERIOD_S = 10;
const SAMPLES = 3;
const DATA = 'x'.repeat(100);
const PUBLISHERS = 12;
const WINDOW = 4000; // messages that are published and not yet delivered

const option = (value) => ({ type: 'string', default: value });
const { values } = parseArgs({
  options: { users: option('10000,100000'), edges: option('1,4'), connections: option('5000'), seconds: option('3') },
});
const numbers = (name) => values[name].split(',').map((text) => wholeNumber(name, text));
const [userCounts, edgeCounts, [connections], [seconds]] = ['users', 'edges', 'connections', 'seconds'].map(numbers);
const key = join(scratchDir(), 'cluster.key');
await run(dunlin, ['keygen', '--out', key]).exited;
const config = `
client: {insecure: true, ping_interval: 1h, channel_limit: 10000, new_channels_per_minute: 1000000}
workers: 1
store: {max_memory: 2GiB}
cluster: {key_file: ${key}}
namespaces: [{name: "", history_size: 10, history_ttl: 10m, force_recovery: true, new_channels_per_minute: 1000000}]
`;
const sum = (list) => list.reduce((a, b) => a + b, 0);

/** Publishes to the users in turn, through all voters. */
class Load {
  sent = 0;
  delivered = 0;
  refused = 0;
  turn = 0;

  constructor(publishers, users) {
    Object.assign(this, { publishers, users });
  }

  /** Publishes @rate messages a second, for @ms or up to @count. Resolves when all are delivered. */
  async run(rate, { ms = Infinity, count = Infinity }) {
    const [begun, first] = [performance.now(), this.sent];
    while (performance.now() < begun + ms && this.sent < first + count) {
      await sleep(1);
      const due = first + Math.min(count, Math.floor((rate * (performance.now() - begun)) / 1000));
      const end = Math.min(due, this.delivered + this.refused + WINDOW);
      while (this.sent < end) this.#publish(Math.min(end - this.sent, 128));
    }
    await until('every message is delivered', 30_000, () => this.delivered + this.refused >= this.sent, { every: 2 });
  }

  #publish(length) {
    const commands = Array.from({ length }, () => ({ publish: { channel: `user-${this.sent++ % this.users}`, data: DATA } }));
    this.publishers[this.turn++ % PUBLISHERS].send(commands, ({ error }) => (this.refused += Number(error !== undefined)));
  }
}

/** The rate that was reached, and the microseconds for each message. */
async function sample({ peers, edges }, load, rate) {
  const read = () => [edges.map(cpuMs), peers.map(cpuMs), peers.map((peer) => threadCpuMs(peer, 'dunlin-core'))];
  const [before, begun, first] = [read(), performance.now(), load.delivered];
  await load.run(rate, { ms: 1000 * seconds });
  const count = load.delivered - first;
  const [edge, voter, core] = read().map((list, k) => list.map((ms, i) => (1000 * (ms - before[k][i])) / count));
  const reached = (1000 * count) / (performance.now() - begun);
  return { reached, edge: sum(edge), voters: sum(voter), voter: Math.max(...voter), core: Math.max(...core) };
}

/** What @work adds for each of @users, at all edges and at all voters. */
async function costOf({ peers, edges }, users, work) {
  const read = () => [edges, peers].flatMap((group) => [1e3 * sum(group.map(cpuMs)), 1.024e6 * sum(group.map(residentMb))]);
  const before = read();
  await work();
  const [edgeUs, edgeBytes, votersUs, votersBytes] = read().map((value, i) => (value - before[i]) / users);
  return { edgeUs, edgeBytes, votersUs, votersBytes };
}

async function measure(users, edges) {
  const cluster = await new Cluster({ edges, config }).plan();
  // The voters start first, or all edges would begin at the one that is ready first.
  for (const group of [cluster.peers, cluster.edges]) await Promise.all(group.map((peer) => peer.start().ready()));
  const load = new Load(await inLanes(PUBLISHERS, (i) => Client.connect(cluster.peers[i % 3])), users);
  const count = Math.min(connections, users);
  const clients = await inLanes(count, (i) => Client.connect(cluster.edges[i % edges], () => load.delivered++));
  const open = await costOf(cluster, users, () => inLanes(count, (i) => clients[i].subscribe(channelsOf(i, count, users))));
  const first = await costOf(cluster, users, () => load.run(users / 5, { count: users, ms: 120_000 }));
  const messages = [];
  for (const rate of [...userCounts.filter((n) => n <= users).map((n) => n / PERIOD_S), Infinity]) {
    const [samples, refused] = [[], load.refused];
    while (samples.length < SAMPLES) samples.push(await sample(cluster, load, rate));
    const medians = Object.keys(samples[0]).map((name) => [name, quantile(samples.map((one) => one[name]), 0.5)]);
    messages.push({ users, edges, rate, refused: load.refused - refused, ...Object.fromEntries(medians) });
  }
  await cluster.killAll();
  console.error(`measured ${users} users at ${edges} edges`);
  return { users, edges, open, first, messages };
}

const whole = (value) => Math.round(value).toLocaleString('en-US');
const SIZE = [['users', (r) => whole(r.users)], ['edges', (r) => r.edges]];
const MESSAGE = [
  ...SIZE,
  ['messages a second', (r) => `${whole(r.reached)}${r.rate === Infinity ? ', unpaced' : ''}`],
  ['its edge', (r) => r.edge.toFixed(1)],
  ['three voters', (r) => r.voters.toFixed(1)],
  ['busiest voter', (r) => r.voter.toFixed(1)],
  ['busiest core thread', (r) => r.core.toFixed(1)],
  ['refused', (r) => r.refused],
];
const CHANNEL = [
  ...SIZE,
  ['opening at its edge, µs', (r) => r.open.edgeUs.toFixed(1)],
  ['at the voters, µs', (r) => r.open.votersUs.toFixed(1)],
  ['open at its edge, bytes', (r) => whole(r.open.edgeBytes)],
  ['at the voters, bytes', (r) => whole(r.open.votersBytes)],
  ['first message at its edge, bytes', (r) => whole(r.first.edgeBytes)],
  ['at each voter, bytes', (r) => whole(r.first.votersBytes / 3)],
];
const LIMIT = [...SIZE, ['at least', (r) => whole(1e6 / r.voter)], ['at most', (r) => whole(1e6 / r.core)]];

const results = [];
for (const users of userCounts) for (const edges of edgeCounts) results.push(await measure(users, edges));
const messages = results.flatMap((r) => r.messages);
console.log(`Processor time for a message of ${DATA.length} bytes, in µs:\n\n${table(MESSAGE, messages)}\n`);
console.log(`Processor time and resident memory for a channel, from one sample:\n\n${table(CHANNEL, results)}\n`);
console.log('Messages a second at which a core thread is full, calculated from the unpaced rows:\n');
console.log(`${table(LIMIT, messages.filter((r) => r.rate === Infinity))}\n\nload average ${loadavg()[0].toFixed(1)}`);
process.exit(0);
