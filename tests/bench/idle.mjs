// What an idle peer costs: its share of a processor and its wake-ups, over all its threads.
// Usage: DUN_BIN=build/release node tests/bench/idle.mjs [SECONDS]
// Starts three peers with a cluster key and no clients, and prints a line for each.
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { dunlin } from '../e2e/lib/env.mjs';
import { Cluster, run, scratchDir } from '../e2e/lib/peers.mjs';

const SETTLE_MS = 5000; // the groups move to their primaries, and gossip about the start ends
const seconds = Number(process.argv[2] ?? 20);

/** For each thread: its time on a processor, and how often it went to sleep. */
function sample(pid) {
  return readdirSync(`/proc/${pid}/task`).map((id) => {
    const read = (name) => readFileSync(`/proc/${pid}/task/${id}/${name}`, 'utf8');
    return {
      id,
      name: read('comm').trim(),
      ns: Number(read('schedstat').split(' ')[0]),
      sleeps: Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(read('status'))[1]),
    };
  });
}

function report(name, before, after, spanS) {
  const byThread = {};
  let ns = 0;
  for (const thread of after) {
    const was = before.find((t) => t.id === thread.id) ?? { ns: 0, sleeps: 0 };
    ns += thread.ns - was.ns;
    byThread[thread.name] = (byThread[thread.name] ?? 0) + (thread.sleeps - was.sleeps) / spanS;
  }
  const total = Object.values(byThread).reduce((sum, n) => sum + n);
  const parts = Object.entries(byThread).map(([thread, n]) => `${thread} ${n.toFixed(0)}`);
  const percent = (ns / 1e7 / spanS).toFixed(2);
  console.log(`${name}: ${percent} % of a core, ${total.toFixed(0)} wake-ups a second (${parts.join(', ')})`);
}

const key = join(scratchDir(), 'cluster.key');
await run(dunlin, ['keygen', '--out', key]).exited;
const cluster = await new Cluster({ extra: ['--set', `cluster.key_file=${key}`] }).start();
await sleep(SETTLE_MS);
const start = performance.now();
const before = cluster.peers.map((peer) => sample(peer.process.pid));
await sleep(seconds * 1000);
const spanS = (performance.now() - start) / 1000;
cluster.peers.forEach((peer, i) => report(peer.name, before[i], sample(peer.process.pid), spanS));
await cluster.killAll();
