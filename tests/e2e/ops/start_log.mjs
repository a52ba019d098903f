// A healthy start or restart logs no alarm, and trouble that lasts still does.
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, scratchDir, startCluster, story } from '../lib/peers.mjs';

const ALARM = / (warning|error) (?!insecure |link_unsealed )/;

story('a start and a restart raise no alarm', async () => {
  const config = () => `store: {dir: ${mkdtempSync(join(scratchDir(), 'data-'))}, max_memory: 64MiB}\n`;
  const cluster = await startCluster({ dev: true, config });
  const n2 = cluster.peers[1];
  await n2.terminate();
  await n2.start().ready();
  for (const peer of cluster.peers)
    assert.deepEqual(peer.log.filter((line) => ALARM.test(line) && !line.includes('causes=left')), []);
});

story('a peer that stays alone warns after its first seconds', async () => {
  const cluster = new Cluster({ dev: true });
  await cluster.plan();
  const n1 = cluster.peers[0].start();
  await n1.logged(/ info unready name=n1 code=no_majority .* why="this peer has just started"/, 10_000);
  await n1.logged(/ warning unready name=n1 code=no_majority missing=n2,n3 .*If they are lost/, 10_000);
});
