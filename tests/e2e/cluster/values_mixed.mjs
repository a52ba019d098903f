// Until a cluster is upgraded, the methods for last values say what is missing, and delete nothing.
import assert from 'node:assert/strict';
import { dunlind } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { RELEASE_0_3, release } from '../lib/previous.mjs';
import { replace, whole } from '../lib/upgrade.mjs';
import { succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const old = release(RELEASE_0_3);

story('a list needs a new voter, and a removal needs the upgrade', async () => {
  const config = 'client: {insecure: true}\nnamespaces: [{name: p, last_value: true}, {name: "@t", last_value: true}]\n';
  const cluster = await new Cluster({ config, edges: 1 }).plan();
  const { peers, edges: [e1] } = cluster;
  const detailOf = async (peer, method, body) => (await api(peer, method, body)).json().error?.detail;
  for (const peer of peers) peer.program = old.dunlind;
  await cluster.start(60_000);
  await call(e1, 'broadcast', { channels: ['p:a', '@t:a'], data: 1 });
  for (const body of [{ channel: 'p:a' }, { prefix: 'p:' }, { prefix: '@t:' }, { pattern: '@t:#' }])
    assert.match(await detailOf(e1, 'values', body), /older release/);
  for (const peer of peers) {
    await replace(peer, dunlind);
    await whole(peers);
  }
  for (const peer of [peers[0], e1]) {
    assert.equal((await until('it lists', 30_000, () => call(peer, 'values', { channel: 'p:a' }))).values.length, 1);
    assert.match(await detailOf(peer, 'values_remove', { channel: 'p:a' }), /dunlin cluster upgrade/);
  }
  await succeeds(peers, 'cluster', 'upgrade');
  assert.deepEqual(await until('it removes', 30_000, () => call(e1, 'values_remove', { channel: 'p:a' })), { channels: ['p:a'] });
});
