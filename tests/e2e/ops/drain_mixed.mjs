// `dunlin drain` and `dunlin rebalance` work across two releases. With sticky sessions, a rebalance ends and says why.
import assert from 'node:assert/strict';
import { Listeners } from '../lib/listeners.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { CONFIG, startAll, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

async function refused(server, pattern, ...args) {
  const it = await tool([server], ...args);
  assert.match(it.stderr, pattern);
  assert.equal(it.status, 1);
}

function listen(t, peers) {
  const listeners = new Listeners();
  t.after(() => listeners.stop());
  return listeners.start(Array.from({ length: 90 }, () => ({ peers, channels: ['news'] })));
}

story('a peer of the previous release takes clients, and gives them up', async (t) => {
  const { peers: [n1, n2, n3] } = await new Cluster({ config: CONFIG }).plan();
  n3.program = release().dunlind;
  await startAll([n3, n1, n2]);
  const sticky = await listen(t, [n1]);
  await refused(n2, /do not reach the peers that have too few/, 'rebalance');
  sticky.stop();

  const listeners = await listen(t, [n1, n3]);
  assert.equal((await tool([n2], 'drain', 'n1')).status, 0);
  await listeners.allLive();
  assert.match(await n3.metrics(), /^dunlin_clients 90$/m);
  await until('the old peer finds the cluster whole', 10_000, async () => (await n3.status()).whole);
  assert.equal((await tool([n3], 'drain', 'n1', '--undo')).status, 0);
  assert.equal((await tool([n2], 'drain', 'n3')).status, 0);
  await listeners.allLive();
  assert.match(await n1.metrics(), /^dunlin_clients 90$/m);
  await listeners.dialNoMore();
});
