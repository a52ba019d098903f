// A peer notices that its data directory is a copy, however that was made, and a restored cluster has its own id.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { diskCluster, historyOf } from '../lib/disk.mjs';
import { call } from '../lib/http.mjs';
import { story } from '../lib/peers.mjs';

const shell = (script, { dir }) => execFileSync('sh', ['-ec', script], { env: { ...process.env, dir } });
const publish = (peer, data) => call(peer, 'publish', { channel: 'a', data });
const dataOf = async (peer) => [...(await historyOf(peer, 'a')).messages.values()];
const idOf = async (peer) => (await peer.status()).cluster.id;

const PUT_BACK = {
  'in place of the directory': 'rm -r "$dir"; mv "$dir.copy" "$dir"',
  'over the files': 'cp -a "$dir.copy"/. "$dir"',
  'as only the log and its head': 'rm "$dir"/head "$dir"/log-*; cp "$dir.copy"/head "$dir.copy"/log-* "$dir"',
};

for (const [how, script] of Object.entries(PUT_BACK))
  for (const running of [false, true])
    story(`a copy of a ${running ? 'running' : 'stopped'} single voter, put back ${how}, changes the epoch`, async () => {
      const [peer] = (await (await diskCluster({ peers: 1 })).start()).peers;
      const { epoch } = await publish(peer, 'copied');
      await peer.terminate();
      if (running) await peer.start().ready();
      shell('cp -a "$dir" "$dir.copy"', peer);
      if (!running) await peer.start().ready();
      assert.deepEqual(await publish(peer, 'lost'), { epoch, offset: 2 });
      const id = await idOf(peer);
      await peer.terminate();
      shell(script, peer);
      await peer.start().ready();
      await peer.logged(/disk_incomplete .*the files are a copy/);
      const next = await publish(peer, 'new');
      assert.notEqual(next.epoch, epoch);
      assert.notEqual(await idOf(peer), id);
      await peer.kill();
      await peer.start().ready();
      assert.deepEqual([await dataOf(peer), (await publish(peer, 'last')).epoch], [['copied', 'new'], next.epoch]);
    });

story('new permissions, times and paths make no copy', async () => {
  const [peer] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const { epoch } = await publish(peer, 1);
  await peer.terminate();
  shell('chmod -R g+rw "$dir"; touch "$dir"/*; mv "$dir" "$dir.old"; mkdir "$dir"; mv "$dir.old"/* "$dir"', peer);
  await peer.start().ready();
  assert.deepEqual(await publish(peer, 2), { epoch, offset: 2 });
});

story('the voters move their directories one at a time, and keep their epochs', async () => {
  const { peers } = await (await diskCluster()).start();
  const { epoch } = await publish(peers[0], 0);
  const id = await idOf(peers[0]);
  for (const [i, peer] of peers.entries()) {
    await peer.terminate();
    shell('cp -a "$dir" "$dir.new"; rm -r "$dir"; mv "$dir.new" "$dir"', peer);
    await peer.start().ready();
    assert.deepEqual(await publish(peer, i + 1), { epoch, offset: i + 2 });
  }
  assert.deepEqual([await dataOf(peers[0]), await idOf(peers[0])], [[0, 1, 2, 3], id]);
});
