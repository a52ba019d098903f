// Many real edges join by one DNS name, and each voter is killed again and again: no client of an edge
// is disconnected, misses a message or gets one twice, and no publish fails. With DUN_TEST_FULL=1 there are
// 100 edges, and in a soak ten rounds; DUN_EDGES and DUN_ROUNDS choose other sizes.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { dunlin, pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { enter, NET4, startNameServer } from '../lib/lan.mjs';
import { Listeners } from '../lib/listeners.mjs';
import { strictCheck } from '../lib/open_faults.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { cpuMs, openFiles, residentMb } from '../lib/usage.mjs';
import { sleep, spread, until } from '../lib/wait.mjs';

const EDGES = Number(process.env.DUN_EDGES ?? pick(4, 12, 100));
const ROUNDS = Number(process.env.DUN_ROUNDS ?? pick(1, 1, 2, 10));
const CLIENTS_EACH = 5;
const EVERY_MS = 100; // between the messages of a channel
const FILES_RESERVED = 256;
const SHARED = ['all', 'plain:all']; // with and without history
const dir = enter(import.meta.url);
const config = `
client: {insecure: true}
workers: 1
cluster: {key_file: ${dir}/key}
namespaces: [{name: "", history_size: 1000, history_ttl: 10m, force_recovery: true, presence: true}, {name: plain}]
`;

/** The voters share a gossip port, so that a name can stand for them. */
async function plan() {
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
  execFileSync('ip', ['addr', 'add', `${NET4}.1/32`, 'dev', 'lo']);
  execFileSync(dunlin, ['keygen', '--out', `${dir}/key`], { stdio: 'ignore' });
  const names = await startNameServer(dir);
  const cluster = await new Cluster({ edges: EDGES, config }).plan();
  cluster.peers.forEach((voter, i) => {
    voter.gossipAddr = `127.0.0.${11 + i}:7946`;
  });
  names.publish(...cluster.peers.map((voter) => `${voter.gossipAddr.split(':')[0]} voters.test`));
  for (const edge of cluster.edges) {
    const args = edge.args();
    args[args.indexOf('--join') + 1] = 'voters.test:7946';
    edge.args = () => args;
  }
  return { cluster, names };
}

const edgesAt = async (voter) => (await voter.status()).edges;

async function measureIdle(t, { peers, edges }) {
  const all = [...peers, ...edges];
  const [before, begun] = [all.map(cpuMs), performance.now()];
  await sleep(pick(1000, 1000, 10_000));
  const percent = all.map((peer, i) => (100 * (cpuMs(peer) - before[i])) / (performance.now() - begun));
  t.diagnostic(`idle, % of a core: voters ${spread(percent.slice(0, 3), 2)}; edges ${spread(percent.slice(3), 2)}`);
  t.diagnostic(`open files: voters ${spread(peers.map(openFiles))}; edges ${spread(edges.map(openFiles))}`);
  t.diagnostic(`resident MB of an edge: ${spread(edges.map(residentMb))}`);
  for (const peer of all) assert.ok(openFiles(peer) < FILES_RESERVED, `${peer.name}: ${openFiles(peer)} files`);
}

story(`clients of ${EDGES} edges stay while each voter is killed ${ROUNDS} times`, async (t) => {
  const { cluster, names } = await plan();
  const { peers, edges } = cluster;
  t.after(() => names.stop());
  await Promise.all(peers.map((voter) => voter.start().ready()));
  const joinMs = [];
  for (const edge of edges) {
    const begun = performance.now();
    await edge.start().ready(60_000);
    joinMs.push(performance.now() - begun);
  }
  t.diagnostic(`an edge is ready after, ms: ${spread(joinMs)}`);
  await until('a voter has the report of every edge', 60_000, async () => {
    const { others } = await peers[0].status();
    return others.filter(({ report }) => report?.role === 'edge' && report.ready).length === EDGES;
  }, { every: 500 });
  await sleep(pick(0, 0, 10_000)); // gossip about the joins is no part of the idle cost
  await measureIdle(t, cluster);

  const clients = await new Listeners().start(
    edges.flatMap((edge) => Array.from({ length: CLIENTS_EACH }, () => ({ peers: [edge], channels: SHARED }))),
  );
  t.after(() => clients.stop());
  const stop = clients.keepPublishing(edges, SHARED, EVERY_MS);
  const pauses = [];
  for (let kill = 0; kill < ROUNDS * peers.length; kill++) {
    const voter = peers[kill % peers.length];
    await until(`${voter.name} has edges`, 120_000, async () => (await edgesAt(voter)) >= Math.floor(EDGES / 8), { every: 200 });
    await clients.pauses();
    await voter.kill();
    await until('the others have all edges', 60_000, async () => {
      const counts = await Promise.all(peers.filter((peer) => peer !== voter).map(edgesAt));
      return counts[0] + counts[1] >= EDGES;
    }, { every: 200 });
    await clients.caughtUp();
    pauses.push(...(await clients.pauses()));
    await voter.start().ready(60_000);
  }
  await stop();
  const { closes, closeCodes, deliveries, pings } = await clients.check();
  await clients.dialNoMore();
  assert.equal(closes, 0, `${closes} were closed, with codes such as ${closeCodes}`);
  t.diagnostic(`${deliveries} deliveries; ${pings} pings; ${clients.retries} publishes repeated; load average ${loadavg()[0].toFixed(1)}`);
  t.diagnostic(`longest ms between two messages around a kill, with one every ${EVERY_MS / 2}: ${spread(pauses)}`);

  const stats = await until('presence is complete', 30_000, async () => {
    const result = await call(edges[0], 'presence_stats', { channel: 'all' });
    return !result.partial && result;
  });
  assert.equal(stats.num_clients, EDGES * CLIENTS_EACH);
  assert.equal((await call(edges.at(-1), 'info', {})).nodes.length, EDGES + peers.length);
  const { errors } = clients;
  strictCheck('e2e/edge_hundred/publishes', () =>
    assert.equal(errors.length, 0, `${errors.length} publishes failed: ${[...new Set(errors)].slice(0, 10)}`),
  );
});
