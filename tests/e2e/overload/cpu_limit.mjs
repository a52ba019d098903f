// Three voters and two edges get a fifth of a core each, and a reconnect storm. Everything gets slower,
// but no peer is called dead and no client is sent away.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { throttle } from '../lib/cpu_limit.mjs';
import { dunlinBench } from '../lib/env.mjs';
import { CONFIG, idlers, total } from '../lib/idlers.mjs';
import { print } from '../lib/overload.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const SHARE = 0.2;
const STORM = { load: 15_000, behind: 100, watched: 100, rate: 20, channels: 50, seconds: 3, rounds: 2 };

async function storm(peers) {
  const words = Object.entries(STORM).flatMap(([name, value]) => [`--${name}`, `${value}`]);
  words.push('--server', peers.map((peer) => peer.url).join(), '--pid', peers.map((peer) => peer.process.pid).join());
  const tool = run(dunlinBench, ['overload', 'reconnect', ...words, '--json']);
  await within('the storm ends', 250_000, tool.exited);
  assert.equal(tool.stderr, '');
  const figures = JSON.parse(tool.stdout);
  const returns = figures.load.filter(({ command }) => command === 'open').slice(1).map(({ result }) => result);
  print(figures, STORM.load);
  console.log(`${STORM.load} back at ${peers.map((peer) => peer.name)}, in ms: ${returns.map(({ ms }) => ms).join(' ')}`);
  assert.equal(returns.length, STORM.rounds);
  for (const result of returns) {
    assert.equal(result.recovered, STORM.load);
    assert.equal(result.messages, STORM.load * STORM.behind);
    assert.deepEqual(result.closes, {});
  }
  assert.equal(figures.wrong + figures.unanswered, 0);
  assert.deepEqual(figures.errors, {});
}

if (process.getuid() !== 0) {
  console.log('skipped: only root may give peers a CPU limit');
  process.exit(77);
}

async function staysAlive(targets) {
  const cluster = await startCluster({ config: CONFIG, edges: 2 });
  const allStayed = await idlers(cluster.all, 20);
  const groups = cluster.all.map((peer) => throttle(peer.process.pid, SHARE));
  try {
    const views = await total(cluster.peers, 'dunlin_view_changes_total');
    await storm(cluster[targets]);
    await allStayed();
    const lines = cluster.all.flatMap((peer) => peer.log);
    assert.deepEqual(lines.filter((line) => /state=dead|clients_sent_away|it does not answer/.test(line)), []);
    console.log(`view changes: ${(await total(cluster.peers, 'dunlin_view_changes_total')) - views}`);
  } finally {
    await cluster.killAll();
    for (const dir of groups) rmdirSync(dir);
  }
}

story('peers with a fifth of a core stay alive through a reconnect storm at the edges', () => staysAlive('edges'));
story('and through one at the voters', () => staysAlive('peers'));

story('a worker with a crowd yields to the other threads, but only while the peer starves', async () => {
  const cluster = await startCluster({ peers: 1, config: CONFIG });
  const [peer] = cluster.peers;
  const tasks = `/proc/${peer.process.pid}/task`;
  const yielding = () =>
    readdirSync(tasks).filter((id) => getPriority(Number(id)) > getPriority()).map((id) => readFileSync(`${tasks}/${id}/comm`, 'utf8'));
  const crowd = run(dunlinBench, ['fanout', '--server', peer.url, '--subscribers', '8000', '--messages', '1000000']);
  await until('the crowd gets messages', 60_000, async () => (await total([peer], 'dunlin_published_total')) > 2000);
  assert.deepEqual(yielding(), []);
  const group = throttle(peer.process.pid, 0.05);
  try {
    await until('a thread yields', 60_000, () => peer.log.some((line) => line.includes(' worker_yields ')));
    assert.deepEqual(yielding(), ['dunlin-worker\n']);
    const [lowered] = readdirSync(tasks).filter((id) => getPriority(Number(id)) > getPriority());
    writeFileSync(`${group}/../cgroup.procs`, `${peer.process.pid}`);
    await until('the thread with the low priority ends', 60_000, () => !readdirSync(tasks).includes(lowered));
    const published = await total([peer], 'dunlin_published_total');
    await until('the crowd gets more messages', 60_000, async () => (await total([peer], 'dunlin_published_total')) > published + 200);
    assert.deepEqual(yielding(), []);
    assert.equal(crowd.status, undefined, crowd.stderr);
    crowd.child.kill();
    await cluster.stop();
  } finally {
    crowd.child.kill();
    await cluster.killAll();
    rmdirSync(group);
  }
});
