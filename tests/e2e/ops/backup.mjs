// Turning the data directory on and off, and restoring a cluster from a backup.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { diskCluster, historyOf, powerCut, useDirectory } from '../lib/disk.mjs';
import { call } from '../lib/http.mjs';
import { story } from '../lib/peers.mjs';

const publish = (peer, data) => call(peer, 'publish', { channel: 'a', data });
const dataOf = async (peer) => [...(await historyOf(peer, 'a')).messages.values()];

story('a rolling restart turns the directory on and off, and a backup restores a cluster', async () => {
  const cluster = await (await diskCluster({ sync: false })).start();
  const [n1, n2] = cluster.peers;
  const roll = async (sync) => {
    for (const peer of cluster.peers) {
      await peer.terminate();
      useDirectory(peer, sync);
      await peer.start().ready();
    }
  };
  const { epoch } = await publish(n1, 1);
  await roll('always');
  await powerCut(cluster);
  await cluster.start();
  assert.deepEqual(await publish(n1, 2), { offset: 2, epoch });

  // The commands of docs/data-directory.md.
  const backup = `${n1.dir}.tar`;
  await n1.terminate();
  execFileSync('tar', ['-C', n1.dir, '-cf', backup, '.']);
  await n1.start().ready();
  await publish(n1, 3);
  await roll(undefined);
  assert.deepEqual(await publish(n1, 4), { offset: 4, epoch });
  await cluster.killAll();
  for (const peer of cluster.peers) {
    fs.rmSync(peer.dir, { recursive: true });
    useDirectory(peer, 'always');
  }
  execFileSync('tar', ['-C', n2.dir, '-xf', backup]);
  n2.extra.push('--restored');
  n2.log.length = 0;
  await n2.start().logged(/ unready /, 20_000);
  await n2.terminate();
  n2.extra.pop();
  await cluster.start();
  for (const peer of cluster.peers) assert.deepEqual(await dataOf(peer), [1, 2]);
  assert.notEqual((await historyOf(n1, 'a')).epoch, epoch);
});
