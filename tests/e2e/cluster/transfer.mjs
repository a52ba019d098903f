// State transfer beside one large, busy channel: a peer that restarts or pauses catches up while the
// load goes on, and the others keep their clients.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { delayed } from '../lib/delay.mjs';
import { full, pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { Cluster, freePort, story } from '../lib/peers.mjs';
import { Pump } from '../lib/pump.mjs';
import { until } from '../lib/wait.mjs';

const RATE = pick(300, 1500, 4000);
const QUIET_CHANNELS = 8; // of several groups, so of every primary

const rssOf = (peer) =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${peer.process.pid}/status`, 'utf8'))[1]);

async function snapshots(peer, direction) {
  return Number(new RegExp(`^dunlin_snapshots_${direction}_total (\\d+)`, 'm').exec(await peer.metrics())[1]);
}

async function startLoaded({ megabytes, size, roundTripMs }) {
  const count = Math.round((megabytes * 1e6) / size);
  const config =
    'client: {insecure: true}\nstore: {max_memory: 4GiB}\nnamespaces:\n' +
    `  - {name: "", history_size: 10, history_ttl: 1h}\n  - {name: big, history_size: ${count}, history_ttl: 1h}\n`;
  const cluster = await new Cluster({ config }).plan();
  const [n1, n2, n3] = cluster.peers;
  for (const peer of roundTripMs === undefined ? [] : cluster.peers) {
    const port = await freePort();
    await delayed(port, peer.ports.replication, roundTripMs / 2);
    peer.extra = ['--set', `replication.advertise=127.0.0.1:${port}`];
  }
  await cluster.start();
  for (const peer of cluster.peers) peer.log.length = 0;
  const busy = await new Pump('big:one', size).open(n1);
  await busy.burst(count, 600_000);
  const quiet = await Promise.all(
    Array.from({ length: QUIET_CHANNELS }, (_, i) => new Pump(`quiet-${i}`, 10).open(i % 2 ? n1 : n2)),
  );
  busy.refused = 0; // the burst was as fast as the cluster let it be
  busy.start(RATE);
  for (const pump of quiet) pump.start(50);
  return { healthy: [n1, n2], away: n3, busy, quiet, count };
}

async function publishMore(pump, count) {
  const offset = pump.offset;
  await until('publishing goes on', 60_000, () => pump.offset > offset + count);
}

/** Stops the load. The healthy peers closed no client and refused no publish, and @away has their history. */
async function checkWhole({ healthy, away, busy, quiet, count }) {
  for (const pump of [busy, ...quiet]) assert.equal(pump.closed, undefined, pump.channel);
  await Promise.all([busy, ...quiet].map((pump) => pump.stop()));
  for (const pump of [busy, ...quiet]) assert.equal(pump.refused, 0, `publishes to ${pump.channel} failed`);
  for (const reverse of [false, true]) {
    const query = { channel: busy.channel, limit: 50, reverse };
    const theirs = await call(healthy[0], 'history', query);
    assert.deepEqual(await call(away, 'history', query), theirs);
    assert.equal(theirs.publications[0].offset, reverse ? theirs.offset : theirs.offset - count + 1);
  }
  for (const peer of healthy) assert.doesNotMatch(peer.log.join('\n'), /voters forget/);
}

async function restart(options) {
  const load = await startLoaded(options);
  const { healthy, away, busy, quiet } = load;
  await away.kill();
  await publishMore(busy, RATE);
  const before = healthy.map(rssOf);
  const most = [...before];
  const watch = setInterval(() => healthy.forEach((peer, i) => (most[i] = Math.max(most[i], rssOf(peer)))), 20);
  for (const pump of quiet) pump.waitMaxMs = 0;
  const begun = performance.now();
  const offset = busy.offset;
  await away.start().ready(120_000).finally(() => clearInterval(watch));
  const seconds = (performance.now() - begun) / 1000;
  const growth = Math.max(...most.map((rss, i) => (100 * rss) / before[i] - 100));
  console.log(
    `${JSON.stringify(options)}: ready after ${seconds.toFixed(2)} s at ` +
      `${((busy.offset - offset) / seconds).toFixed(0)} publishes a second; other channels waited up to ` +
      `${Math.max(...quiet.map((pump) => pump.waitMaxMs)).toFixed(0)} ms; the donors grew by ${growth.toFixed(1)} %`,
  );
  await until('it reports the snapshot', 10_000, async () => (await snapshots(away, 'in')) >= 1);
  await checkWhole(load);
}

story('a peer restarts beside a large, busy channel, over a long link', () =>
  restart({ megabytes: pick(6, 20, 400), size: 1000, roundTripMs: pick(10, 10, 40) }));

story('a peer that was stopped for seconds catches up from the log', async () => {
  const load = await startLoaded({ megabytes: 2, size: 1000 });
  const { away, busy } = load;
  await away.pause();
  await publishMore(busy, 4 * RATE);
  away.resume();
  const offset = busy.offset;
  await until('it has caught up', 30_000, async () => (await call(away, 'history', { channel: busy.channel })).offset >= offset);
  await away.ready();
  await checkWhole(load);
  assert.equal(await snapshots(away, 'in'), 0);
});

if (full) {
  story('a peer restarts beside 7 MB', () => restart({ megabytes: 7, size: 1000 }));
  story('a peer restarts beside 400 MB', () => restart({ megabytes: 400, size: 1000 }));
  story('a peer restarts beside 2 GB', () => restart({ megabytes: 2000, size: 4000 }));
}
