// What edges cost and add: processor time with 1, 2, 4 and 8 of them, traffic with a channel for each
// user, and latency.
// Usage: DUN_BIN=build/release node tests/bench/edges.mjs [CLIENTS_OF_EACH [MESSAGES [EDGES]]]
// Processor times are net of what the same peers use while idle.
import assert from 'node:assert/strict';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { dunlin, dunlinBench } from '../e2e/lib/env.mjs';
import { gauge } from '../e2e/lib/idlers.mjs';
import { Listeners } from '../e2e/lib/listeners.mjs';
import { Cluster, run, scratchDir, startCluster } from '../e2e/lib/peers.mjs';
import { connected } from '../e2e/lib/raw.mjs';
import { cpuMs } from '../e2e/lib/usage.mjs';
import { quantile, sleep, until } from '../e2e/lib/wait.mjs';

const CLIENTS = Number(process.argv[2] ?? 500);
const MESSAGES = Number(process.argv[3] ?? 100);
const EDGES = Number(process.argv[4] ?? 8);
const PADDING = 'x'.repeat(100);
const IDLE_MS = 2000;
const key = join(scratchDir(), 'cluster.key');
await run(dunlin, ['keygen', '--out', key]).exited;
const config = `
client: {insecure: true}
workers: 1
cluster: {key_file: ${key}}
namespaces: [{name: "", history_size: 256, history_ttl: 10m, force_recovery: true}]
`;
const sum = (values) => values.reduce((a, b) => a + b, 0);
const each = (peers, count, channelOf) =>
  peers.flatMap((peer) => Array.from({ length: count }, (_, i) => ({ peers: [peer], channels: [channelOf(peer, i)] })));

/** The microseconds that each of the @groups of peers spends on @work. */
async function spend(groups, work) {
  const sample = () => ({ at: performance.now(), ms: groups.map((peers) => sum(peers.map(cpuMs))) });
  const first = sample();
  await sleep(IDLE_MS);
  const begin = sample();
  await work();
  const end = sample();
  const idle = (i) => ((begin.ms[i] - first.ms[i]) * (end.at - begin.at)) / (begin.at - first.at);
  return groups.map((_, i) => 1000 * (end.ms[i] - begin.ms[i] - idle(i)));
}

let runs = 0;

/** One message at a time, so that each delivery is a write of its own. */
async function fanOut({ peers: voters }, servers, count, messages) {
  const channel = `fan${++runs}`;
  const clients = await new Listeners().start(each(servers, count, () => channel));
  const [serversUs, votersUs] = await spend([servers, voters], async () => {
    for (let n = 0; n < messages; n++) {
      await clients.publish(voters, channel, PADDING);
      await clients.caughtUp();
    }
  });
  await clients.check();
  clients.stop();
  return { delivery: serversUs / (messages * count * servers.length), message: votersUs / messages };
}

async function growth(cluster) {
  const lone = await startCluster({ peers: 1, config });
  console.log(`edges  µs a delivery  a lone peer  ratio  voters' µs a message, with ${CLIENTS} clients each  with 1`);
  for (let count = 1; count <= EDGES; count *= 2) {
    const edges = cluster.edges.slice(0, count);
    const alone = await fanOut(lone, lone.peers, CLIENTS, MESSAGES); // each time, since the machine's speed varies
    const many = await fanOut(cluster, edges, CLIENTS, MESSAGES);
    const few = await fanOut(cluster, edges, 1, 5 * MESSAGES);
    const cells = [many.delivery, alone.delivery, many.delivery / alone.delivery].map((n) => n.toFixed(2));
    console.log([count, ...cells, many.message.toFixed(0), few.message.toFixed(0)].join('\t'));
  }
  await lone.killAll();
}

async function channelForEachUser({ peers, edges }) {
  const users = Math.min(CLIENTS, 500);
  const plans = each(edges, users, (edge, i) => `user-${edge.name}-${i}`);
  const clients = await new Listeners().start(plans);
  const padding = 'x'.repeat(1000);
  const received = () => gauge(edges, 'dunlin_link_received_bytes_total');
  let before;
  const [edgesUs, votersUs] = await spend([edges, peers], async () => {
    before = await received();
    const lanes = Array.from({ length: 64 }, async (_, lane) => {
      for (let i = lane; i < plans.length; i += 64) await clients.publish(peers, plans[i].channels[0], padding);
    });
    await Promise.all(lanes);
    await clients.check();
  });
  const stale = await received(); // heartbeats add bytes, so a higher figure was taken after the load
  await until('the metrics are new', 10_000, async () => (await received()).every((bytes, i) => bytes > stale[i]));
  const shares = (await received()).map((bytes, i) => (bytes - before[i]) / (plans.length * padding.length));
  console.log(
    `a channel for each of ${plans.length} users, at ${EDGES} edges: an edge receives at most ` +
      `${(100 * Math.max(...shares)).toFixed(1)} % of the published bytes; a message costs the voters ` +
      `${(votersUs / plans.length).toFixed(0)} µs together, and its edge ${(edgesUs / plans.length).toFixed(0)} µs`,
  );
  assert.ok(Math.max(...shares) < 2 / edges.length, 'an edge receives messages of other users');
  clients.stop();
}

/** The µs from each publish at @from to its delivery at @to. */
async function timeMessages(from, to, channel) {
  const [publisher, subscriber] = [await connected(from), await connected(to)];
  const times = [];
  await subscriber.ask({ subscribe: { channel } });
  while (times.length < 2 * MESSAGES) {
    const begun = performance.now();
    const delivered = new Promise((resolve) => subscriber.socket.once('message', resolve));
    publisher.batch({ publish: { channel, data: PADDING } });
    await delivered;
    times.push(1000 * (performance.now() - begun));
  }
  for (const raw of [publisher, subscriber]) raw.close();
  return times;
}

async function latency(cluster) {
  const [edge] = cluster.edges;
  const voter = cluster.get((await edge.status()).edge.voter);
  const times = [[], [], []];
  const ways = [[voter, voter], [voter, edge], [edge, edge]];
  // Channels have different primaries, so all ways use the same ones. The edge comes last, because
  // it goes on receiving a channel for a while.
  for (let i = 0; i < 6; i++)
    for (const [way, [from, to]] of ways.entries()) times[way].push(...(await timeMessages(from, to, `ping${i}`)));
  const raw = await run(dunlinBench, ['publish', '--server', voter.url, '--count', '1000', '--json']).exited;
  const rtt = JSON.parse(raw.stdout).raw_rtt_us;
  const [base, down, both] = times.map((values) => quantile(values, 0.5));
  const added = (us) => `${(us - base).toFixed(0)} µs, or ${((us - base) / rtt).toFixed(1)} round trips`;
  console.log(`publish to delivery at a voter: ${base.toFixed(0)} µs at the median; a raw round trip: ${rtt} µs`);
  console.log(`an edge adds for its subscriber ${added(down)}; with the publisher there too ${added(both)}`);
}

const cluster = await new Cluster({ edges: EDGES, config }).plan();
// The voters first, or all edges would begin at the one that is ready first.
for (const group of [cluster.peers, cluster.edges]) await Promise.all(group.map((peer) => peer.start().ready()));
await latency(cluster);
await growth(cluster);
await channelForEachUser(cluster);
console.log(`load average ${loadavg()[0].toFixed(1)}`);
await cluster.killAll();
process.exit(0);
