// What may and may not end a cluster's run: strangers do not stop it, and a total loss shows.
import assert from 'node:assert/strict';
import { call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { Cluster, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

story('peers with another list found nothing beside a cluster, and do not count for its majority', async () => {
  const cluster = await new Cluster({ peers: 5 }).plan();
  const [n1, n2, n3, n4, n5] = cluster.peers;
  for (const peer of [n1, n2, n3]) peer.voters = ['n1', 'n2', 'n3'];
  for (const peer of [n1, n2, n4, n5]) peer.start();
  await n4.logged(/cluster_mismatch peer=n1/, 20_000);
  await until('a stranger says why it waits', 20_000, async () => (await n4.readyz()).json().code === 'cluster_mismatch');
  n3.start();
  for (const peer of cluster.peers) await peer.ready();
  assert.deepEqual((await n4.status()).cluster.names, ['n1', 'n2', 'n3']);
  for (const peer of [n3, n4, n5]) await peer.kill();
  await n1.logged(/=n3 .*state=dead/, 20_000);
  for (const peer of [n1, n2]) await until('a publish is taken', 20_000, () => call(peer, 'publish', { channel: 'a', data: 1 }));
});

story('the start of the era survives a rolling restart, and not a total loss', async () => {
  const cluster = await startCluster();
  const era = () =>
    until('all peers name one era', 10_000, async () => {
      const all = await gauge(cluster.peers, 'dunlin_era_start_time_seconds');
      return all.every((one) => one === all[0]) && all[0];
    });
  const first = await era();
  assert.ok(Math.abs(first - Date.now() / 1000) < 100, `${first}`);
  for (const peer of cluster.peers) {
    await peer.kill();
    await peer.start().ready();
  }
  assert.equal(await era(), first);
  await cluster.killAll();
  await cluster.start();
  assert.ok((await era()) > first);
});
