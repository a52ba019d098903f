// Turning the data directory on and off, and restoring a cluster from a backup.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { checkStore, diskCluster, filesOf, historyOf, markSynced, powerCut, useDirectory } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { run, story } from '../lib/peers.mjs';

const publish = (peer, data) => call(peer, 'publish', { channel: 'a', data });
const dataOf = async (peer) => [...(await historyOf(peer, 'a')).messages.values()];

story('a rolling restart turns the directory on and off, and --restored starts a copy of the files', async () => {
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

const store = (...words) => run(dunlin, ['store', ...words]).exited;

async function succeeds(...words) {
  const { status, stderr } = await store(...words);
  assert.equal(status, 0, stderr);
}

story('a backup that is taken under load restores the cluster, and one under other names', async () => {
  const extra = ['--set', 'store.max_memory=8MiB', '--set', 'namespaces.none.history_size=0'];
  const cluster = await (await diskCluster({ extra })).start();
  const [n1, n2] = cluster.peers;
  const file = `${n1.dir}.backup`;
  let acknowledged = 0;
  let running = true;
  const { epoch } = await publish(n1, acknowledged++);
  // The large messages make the peer replace snapshots and segments meanwhile.
  const load = (async () => {
    for (; running; acknowledged++) {
      await publish(n1, acknowledged);
      await call(n2, 'publish', { channel: 'none:a', data: 'x'.repeat(60_000) });
    }
  })();
  for (let i = 0; i < 4; i++) await succeeds('backup', n1.dir, file);
  const before = acknowledged;
  await succeeds('backup', n1.dir, file);
  running = false;
  await load;
  await publish(n1, 'after the backup');
  assert.equal(fs.statSync(file).mode & 0o777, 0o600);
  const holdsTheBackup = async (peer) => {
    const history = await historyOf(peer, 'a');
    const data = [...history.messages.values()];
    assert.ok(data.length >= before && data.every((value, i) => value === i) && history.epoch !== epoch, `${data} of ${before}`);
  };

  assert.match((await store('restore', n1.dir, file, '--replace')).stderr, /another process is using it/);
  await cluster.killAll();
  assert.match((await store('restore', n1.dir, file)).stderr, /--replace sets them aside/);
  for (const peer of cluster.peers) await succeeds('restore', peer.dir, file, '--replace');
  cluster.peers.forEach(markSynced);
  await cluster.start();
  for (const peer of cluster.peers) await holdsTheBackup(peer);
  const [set] = (await store('list', n1.dir)).stdout.split(' ');
  assert.match((await store('salvage', set)).stdout, /after the backup/);
  const position = await publish(n1, 'x');
  await powerCut(cluster);
  await cluster.start();
  assert.equal((await publish(n1, 'y')).epoch, position.epoch, 'only the first start takes the files for restored');
  await cluster.killAll();

  for (const peers of [1, 3]) {
    const other = await diskCluster({ peers });
    const names = other.peers.map((_, i) => `other${i}`);
    other.peers.forEach((peer, i) => Object.assign(peer, { name: names[i], voters: names }));
    await succeeds('restore', other.peers[0].dir, file);
    await other.start();
    await holdsTheBackup(other.peers.at(-1));
    await other.killAll();
  }
});

story('a backup goes through a pipe; a bad one, or a bad directory, changes nothing', async () => {
  const [n1] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const [target] = (await diskCluster({ peers: 1 })).peers;
  const file = `${n1.dir}.backup`;
  await publish(n1, 1);
  const bytes = execFileSync(dunlin, ['store', 'backup', n1.dir, '-'], { stdio: 'pipe' });
  const flipped = Buffer.from(bytes);
  flipped[bytes.length >> 1] ^= 1;
  for (const [content, pattern] of [[bytes.subarray(0, -1), /cut short/], [flipped, /damaged|cut short/],
    [Buffer.concat([bytes, bytes]), /more follows/], ['', /cut short/], ['a tar file', /not from dunlin store backup/]]) {
    fs.writeFileSync(file, content);
    const { status, stderr } = await store('restore', target.dir, file);
    assert.match(stderr, pattern);
    assert.deepEqual([status, fs.readdirSync(target.dir)], [1, []]);
    const checked = await checkStore(file);
    assert.deepEqual([checked.status, checked.state], [1, 'unusable']);
    assert.match(checked.why, pattern);
  }
  assert.match((await store('backup', n1.dir, file)).stderr, /exists, and is no backup/);
  for (const name of ['head', 'log-0000000009'])
    assert.match((await store('backup', n1.dir, `${n1.dir}/${name}`)).stderr, /lies in the data directory/);
  assert.match((await store('restore', file, target.dir)).stderr, /use: store restore DIR FILE/);
  fs.writeFileSync(file, bytes);
  for (const words of [['backup', target.dir, file], ['list', target.dir], ['accept', target.dir]])
    assert.match((await store(...words)).stderr, /no files of a peer/);

  fs.chownSync(target.dir, process.getuid() || 65534, process.getgid());
  execFileSync(dunlin, ['store', 'restore', target.dir, '-'], { input: bytes });
  assert.equal(fs.statSync(`${target.dir}/head`).uid, fs.statSync(target.dir).uid);
  fs.mkdirSync(`${target.dir}/restore.tmp`);
  target.start().expectExit = true;
  assert.match((await target.process.exited).stderr, /a restore was interrupted/);
  execFileSync(dunlin, ['store', 'restore', target.dir, '-', '--replace'], { input: bytes });
  await target.start().ready();
  assert.deepEqual(await dataOf(target), [1]);

  await n1.terminate();
  fs.truncateSync(`${n1.dir}/${filesOf(n1, 'log-')[0]}`, 5000);
  assert.match((await store('backup', n1.dir, file)).stderr, /damaged at offset .*back up another voter/);
  assert.deepEqual(fs.readFileSync(file), bytes, 'the earlier backup stays');
});

story('check verifies a backup in a file or a pipe, and may write nothing', async () => {
  const [n1] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const file = `${n1.dir}.backup`;
  for (let i = 0; i < 10; i++) await publish(n1, 'x'.repeat(60_000));
  await n1.terminate();
  const before = Date.now();
  await succeeds('backup', n1.dir, file);
  const sizes = filesOf(n1).map((name) => fs.statSync(`${n1.dir}/${name}`).size);
  const bytes = sizes.reduce((sum, size) => sum + size);
  const { taken, ...checked } = await checkStore(file);
  const { cluster } = await checkStore(n1.dir);
  assert.deepEqual(checked, { status: 0, stderr: '', state: 'intact', files: sizes.length, bytes, cluster, messages: 10, groups: 64 });
  assert.ok(Date.parse(taken) > before - 1000 && Date.parse(taken) <= Date.now(), taken);
  const check = (input) => run('prlimit', ['--fsize=0', dunlin, 'store', 'check', '-'], { input }).exited;
  const whole = await check(fs.readFileSync(file));
  assert.match(whole.stdout, /^state +intact/);
  const cut = await check(fs.readFileSync(file).subarray(0, 300_000));
  assert.match(cut.stdout, /^state +unusable: the backup is cut short/);
  assert.deepEqual([whole.status, cut.status], [0, 1]);
});
