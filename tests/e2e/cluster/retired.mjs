// Removed voters that begin an era of their own give way to the present ones, and so does their edge.
import assert from 'node:assert/strict';
import { diskCluster, historyOf } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

async function tool(...words) {
  const { status, stderr } = await run(dunlin, words).exited;
  assert.equal(status, 0, stderr);
}

story('after a power cut, the removed voters boot before the present ones', async () => {
  const cluster = await diskCluster({ peers: 6, edges: 1 });
  cluster.voters = ['n1', 'n2', 'n3'];
  await cluster.start();
  const [retired, present] = [cluster.peers.slice(0, 3), cluster.peers.slice(3)];
  const [edge] = cluster.edges;
  await retired[2].kill();
  await tool('voters', 'set', 'n4,n5,n6', '--server', retired[0].admin);
  await call(present[0], 'publish', { channel: 'a', data: 'precious' });
  const before = await historyOf(present[0], 'a');
  await cluster.killAll();

  for (const peer of retired.slice(0, 2)) await tool('store', 'reset', peer.dir);
  await Promise.all([...retired, edge].map((peer) => peer.start().ready()));
  await call(edge, 'publish', { channel: 'a', data: 'apart' });
  assert.notEqual((await historyOf(edge, 'a')).epoch, before.epoch);
  await Promise.all(present.map((peer) => peer.start().ready()));
  for (const peer of retired)
    await until(`${peer.name} stops`, 20_000, async () => (await peer.readyz()).json().code === 'two_clusters');
  for (const peer of [...present, edge]) {
    await until(`${peer.name} serves the present history`, 20_000, async () => {
      assert.deepEqual(await historyOf(peer, 'a'), before);
      return true;
    });
  }
});
