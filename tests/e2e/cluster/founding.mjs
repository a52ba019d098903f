// Candidates with data directories wait for `dunlin cluster init`, and so never found a cluster beside one that is down.
// tests/sim/identity/quorums.c has the splits.
import assert from 'node:assert/strict';
import { historyOf, useDirectory } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const config = 'voters: 3\nreplace_after: 2s\nclient: {insecure: true}\nnamespaces: [{name: "", history_size: 10, history_ttl: 5m}]\n';
const init = (peer, ...more) => run(dunlin, ['cluster', 'init', '--server', peer.admin, ...more]).exited;

const waitTogether = (peers) =>
  until('the candidates have long seen each other, and wait', 30_000, async () => {
    for (const peer of peers) {
      const { others } = await peer.status();
      const { code, reason } = (await peer.readyz()).json();
      assert.match(`${code}: ${reason}`, /^no_voters: .*run dunlin cluster init$/);
      assert.ok(others.length === peers.length && others.find(({ name }) => name === peer.name).report.uptime_s >= 4);
    }
    return true;
  }, { every: 200 });

story('new machines wait until the old ones are back, and only the first start takes a command', async () => {
  const { edges: all } = await new Cluster({ peers: 0, edges: 5, config }).plan();
  const join = all.map(({ gossipAddr }) => gossipAddr).join();
  for (const peer of all) {
    useDirectory(peer, 'always');
    peer.extra.push('--join', join);
  }
  const [old, others] = [all.slice(0, 3), all.slice(3)];
  await waitTogether(old.slice(0, 2).map((peer) => peer.start()));
  const refused = await init(old[0]);
  assert.equal(refused.status, 1);
  assert.match(refused.stderr, /too_few_candidates: e1 sees 2 of the 3 candidates/);

  old[2].start();
  assert.equal((await init(old[0], '--dry-run')).stdout, 'Would found the cluster.\n');
  await waitTogether(old);
  assert.equal((await init(old[1])).stdout, 'Founding the cluster.\nThe voters are e1,e2,e3.\n');
  const { epoch } = await call(old[1], 'publish', { channel: 'a', data: 'old' });
  await Promise.all(old.map((peer) => peer.ready()));
  assert.equal((await init(old[2])).stdout, 'The cluster exists already.\n');

  await Promise.all(old.map((peer) => peer.kill()));
  const [lost] = old.splice(2);
  lost.dir = undefined;
  lost.name = 'e6';
  useDirectory(lost, 'always');
  lost.extra.push('--join', join);
  await waitTogether([lost, ...others].map((peer) => peer.start()));
  await Promise.all(old.map((peer) => peer.start().ready()));
  for (const peer of all) {
    await peer.ready(60_000);
    const history = await historyOf(peer, 'a');
    assert.deepEqual([history.epoch, ...history.messages.values()], [epoch, 'old']);
  }
});
