// Peers tell their cluster from another one with the same names, and the remedies that they print work.
// tests/sim/identity has the same stories with many more timings.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { diskCluster, historyOf } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const dataOf = async (peer) => [...(await historyOf(peer, 'a')).messages.values()];
const idOf = async (peer) => (await peer.status()).cluster.id;
const tool = (...words) => run(dunlin, words).exited;
const unready = (peer, code) => until(`${peer.name} says ${code}`, 30_000, async () => (await peer.readyz()).json().code === code);

story('a peer of another installation at a stopped voter\'s address disturbs neither', async () => {
  const [live, test] = await Promise.all([new Cluster().start(), new Cluster().start()]);
  await call(live.peers[0], 'publish', { channel: 'a', data: 'live' });
  await call(test.peers[0], 'publish', { channel: 'a', data: 'test' });
  const [gone, moved] = [live.peers[2], test.peers[2]];
  await Promise.all([gone.terminate(), moved.terminate()]);
  Object.assign(moved, { gossipAddr: gone.gossipAddr, replicationAddr: gone.replicationAddr });
  await moved.start().ready();
  for (const peer of [live.peers[0], moved]) await peer.logged(/ other_cluster .*why="this peer is in cluster \w{32}, \d+ min old/, 30_000);
  assert.deepEqual(await gauge([moved], 'dunlin_other_cluster'), [1]);
  for (const peer of live.peers.slice(0, 2)) assert.deepEqual(await dataOf(peer), ['live']);
  for (const peer of test.peers) assert.deepEqual(await dataOf(peer), ['test']);
  assert.notEqual(await idOf(moved), await idOf(live.peers[0]));
});

story('a peer with another cluster.name stays out, and one without a name gets in', async () => {
  const cluster = await new Cluster({ edges: 2 }).plan();
  const [wrong, nameless] = cluster.edges;
  for (const peer of cluster.peers) peer.extra = ['--set', 'cluster.name=shop'];
  wrong.extra = ['--set', 'cluster.name=blog'];
  await Promise.all(cluster.all.map((peer) => peer.start()).filter((peer) => peer !== wrong).map((peer) => peer.ready()));
  await unready(wrong, 'other_cluster');
  assert.match((await tool('status', '--server', wrong.admin)).stdout, /other_cluster: e1: .*named blog.*named shop/);
  assert.deepEqual((await cluster.peers[0].status()).others.map(({ name }) => name), [nameless.name]);
});

story('with cluster.existing, voters that remember nothing wait for one that does', async () => {
  const cluster = await (await diskCluster()).start();
  const [n1, n2, n3] = cluster.peers;
  await call(n1, 'publish', { channel: 'a', data: 'old' });
  const id = await idOf(n1);
  // The two others may be the majority that has synced the message, and their files are about to go.
  await until('n1 has it', 5000, async () => (await dataOf(n1)).length === 1);
  await n1.terminate();
  await cluster.killAll();
  fs.renameSync(n1.dir, `${n1.dir}.volume`);
  for (const { dir } of cluster.peers) {
    fs.rmSync(dir, { recursive: true, force: true });
    fs.mkdirSync(dir);
  }
  cluster.extra.push('--set', 'cluster.existing=true');
  for (const peer of cluster.peers) peer.start();
  await until('all are in contact, and found nothing', 20_000, async () => {
    const { voters } = await n2.status();
    return voters.length === 3 && voters.every(({ report }) => report?.uptime_s >= 3 && /cluster\.existing/.test(report.reason));
  });
  await n1.terminate();
  fs.rmSync(n1.dir, { recursive: true });
  fs.renameSync(`${n1.dir}.volume`, n1.dir);
  await n1.start().ready(60_000);
  await n3.ready();
  assert.deepEqual([await dataOf(n3), await idOf(n3)], [['old'], id]);
});

for (const [sync, keeps] of [['always', 'its own'], ['background', 'their']])
  story(`${sync}: a voter meets a cluster that began without its volume, and the operator keeps ${keeps} history`, async () => {
    const cluster = await (await diskCluster({ sync })).start();
    const [n1, n2, n3] = cluster.peers;
    await call(n1, 'publish', { channel: 'a', data: 'precious' });
    await until('n1 has it', 5000, async () => (await dataOf(n1)).length === 1);
    await Promise.all(cluster.peers.map((peer) => peer.terminate()));
    fs.renameSync(n1.dir, `${n1.dir}.volume`);
    for (const { dir } of cluster.peers) {
      fs.rmSync(dir, { recursive: true, force: true });
      fs.mkdirSync(dir);
    }
    await cluster.start();
    await call(n2, 'publish', { channel: 'a', data: 'meanwhile' });
    await n1.terminate();
    fs.rmSync(n1.dir, { recursive: true });
    fs.renameSync(`${n1.dir}.volume`, n1.dir);
    await unready(n1.start(), 'other_cluster');
    await n1.logged(/ error other_cluster .*holds 1 messages; n\d at .*holds 1 messages" remedy=".*dunlin store reset/);
    const status = await tool('status', '--server', n1.admin);
    assert.match(status.stdout, /two_clusters: n1: this peer is in cluster [^]*dunlin store reset/);

    const losers = keeps === 'their' ? [n1] : [n2, n3];
    assert.equal((await tool('store', 'reset', losers[0].dir)).status, 71, 'it runs');
    await Promise.all(losers.map((peer) => peer.terminate()));
    for (const peer of losers) {
      const [set] = (await tool('store', 'reset', peer.dir)).stdout.match(/\S+-reset/);
      assert.match((await tool('store', 'salvage', set)).stdout, keeps === 'their' ? /precious/ : /meanwhile/);
    }
    for (const peer of losers) peer.start();
    for (const peer of cluster.peers) {
      await peer.ready(60_000);
      assert.deepEqual(await dataOf(peer), [keeps === 'their' ? 'meanwhile' : 'precious']);
    }
  });
