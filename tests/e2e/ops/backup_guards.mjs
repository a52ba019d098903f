// What the backup tool refuses, what it counts, and what it leaves behind.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { checkStore, diskCluster, filesOf } from '../lib/disk.mjs';
import { dunlin, short } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const store = (...words) => run(dunlin, ['store', ...words]);

async function succeeds(command) {
  const { status, stdout, stderr } = await command.exited;
  assert.equal(status, 0, stderr);
  return stdout;
}

async function peerWithBackup() {
  const [peer] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const folder = `${peer.dir}.backups`;
  const file = `${folder}/nightly`;
  fs.mkdirSync(folder);
  await call(peer, 'publish', { channel: 'a', data: 1 });
  await peer.terminate();
  await succeeds(store('backup', peer.dir, file));
  return { peer, folder, file, bytes: fs.readFileSync(file) };
}

story('a peer that has lost its disk replaces no backup, unless that is forced', async () => {
  const { peer, folder, file, bytes } = await peerWithBackup();
  const refuses = async (target, pattern) => {
    const { status, stdout, stderr } = await store('backup', peer.dir, target).exited;
    assert.match(stderr, pattern);
    assert.deepEqual([status, stdout, fs.readdirSync(folder)], [1, '', ['nightly']]);
    assert.deepEqual(fs.readFileSync(file), bytes);
  };
  await succeeds(store('reset', peer.dir));
  peer.extra.push('--set', 'cluster.existing=true');
  peer.start();
  await until('it waits', 20_000, async () => (await peer.readyz()).json().code === 'no_voters');
  for (const target of [file, '-']) await refuses(target, /only 0 of 64 groups/);
  await succeeds(store('backup', peer.dir, `${folder}.forced`, '--force'));
  assert.match(await succeeds(store('check', `${folder}.forced`)), /forced, and holds only 0 of/);

  await peer.terminate();
  peer.extra.splice(-2);
  await peer.start().ready();
  await peer.terminate();
  await refuses(file, /holds no message, .* 1 of another cluster/);
  await succeeds(store('backup', peer.dir, file, '--force'));

  fs.writeFileSync(file, bytes);
  const other = await peerWithBackup();
  const { status, stderr } = await store('backup', other.peer.dir, file).exited;
  assert.equal(status, 0, stderr);
  assert.deepEqual(fs.readFileSync(stderr.match(/another cluster id, so it is kept as (.*)/)[1]), bytes);
  assert.notDeepEqual(fs.readFileSync(file), bytes);
});

story('a much smaller backup keeps the earlier one, and so do those of the next nights', async () => {
  const { peer, folder, file } = await peerWithBackup();
  const keptBy = async (dir, ...options) => {
    const earlier = fs.readFileSync(file);
    const { status, stderr } = await store('backup', dir, file, ...options).exited;
    assert.equal(status, 0, stderr);
    const kept = stderr.match(/warning: .* kept as (.*)/)?.[1];
    if (kept) assert.deepEqual(fs.readFileSync(kept), earlier);
    return kept;
  };
  const grow = async (name, ...messages) => {
    fs.cpSync(peer.dir, `${peer.dir}.${name}`, { recursive: true });
    await peer.start().ready();
    for (const data of messages) await call(peer, 'publish', { channel: 'a', data });
    await peer.terminate();
    return `${peer.dir}.${name}`;
  };
  const fewer = await grow('fewer', 2, 3, 4, 5);
  const smaller = await grow('smaller', ...Array(3).fill('x'.repeat(60_000)));
  assert.equal(await keptBy(peer.dir), undefined);
  const first = await keptBy(smaller);
  assert.equal(await keptBy(smaller), undefined);

  const old = Array.from({ length: 7 }, (_, i) => `${file}.before-2020010${i + 1}T000000Z`);
  old.forEach((name, i) => fs.writeFileSync(name, 'x'.repeat(i === 0 ? 1e6 : 1)));
  const second = await keptBy(fewer, '--force');
  const left = fs.readdirSync(folder).map((name) => `${folder}/${name}`);
  assert.deepEqual(left, [file, old[0], ...old.slice(2), first, second], 'the largest and the newest seven');
});

story('a backup does not count what history_remove has removed', async () => {
  const { peer, file } = await peerWithBackup();
  await peer.start().ready();
  for (const channel of 'aaaab') await call(peer, 'publish', { channel, data: 1 });
  await peer.terminate();
  await succeeds(store('backup', peer.dir, file));
  await peer.start().ready();
  await call(peer, 'history_remove', { channel: 'a' });
  await call(peer, 'publish', { channel: 'a', data: 1 });
  await peer.terminate();
  const { stderr } = await store('backup', peer.dir, file).exited;
  assert.match(stderr, /more messages \(6, and now 2\), so it is kept/);
});

story('a signal leaves no temporary file, and changes nothing', async () => {
  const { peer, folder, file, bytes } = await peerWithBackup();
  const [fifo, stuck] = [`${folder}.fifo`, `${folder}.stuck`];
  const files = fs.readdirSync(peer.dir);
  fs.mkdirSync(stuck);
  execFileSync('mkfifo', [fifo, `${stuck}/head`]); // each command waits there for its signal
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) {
    const backup = store('backup', stuck, file);
    await until('the backup has begun', 20_000, () => fs.readdirSync(folder).length === 2);
    backup.child.kill(signal);
    assert.deepEqual([(await backup.exited).status, fs.readdirSync(folder)], [signal, ['nightly']]);

    const input = fs.openSync(fifo, 'r+');
    fs.writeSync(input, bytes.subarray(0, 9000));
    const restore = store('restore', peer.dir, fifo, '--replace');
    await until('the restore has begun', 20_000, () => fs.existsSync(`${peer.dir}/restore.tmp/head`));
    restore.child.kill(signal);
    assert.deepEqual([(await restore.exited).status, fs.readdirSync(peer.dir)], [signal, files]);
    fs.closeSync(input);
  }
});

story('the messages of snapshots and logs are counted, in little memory', async () => {
  const [n1, n2] = (await (await diskCluster({ peers: 2, sync: 'background' })).start()).peers;
  const file = `${n2.dir}.backup`;
  const channels = Array.from({ length: 100 }, (_, i) => `c${i}`);
  const fill = async () => {
    for (let i = 0; i < 6; i++) await call(n2, 'broadcast', { channels, data: 'x'.repeat(50_000) });
  };
  await fill();
  fs.rmSync(`${n2.dir}/head`); // the peer then writes each group as a snapshot
  await until('the files are back', 60_000, async () => {
    await call(n1, 'history', { channel: 'c0' });
    return filesOf(n2, 'head').includes('head') && filesOf(n2, 'group-').length >= 64;
  });
  await fill();
  await n2.terminate();
  const limit = `--data=${short ? 'unlimited' : 16 << 20}`; // a sanitizer maps far more
  const limited = (...words) => succeeds(run('prlimit', [limit, dunlin, 'store', ...words]));
  await limited('backup', n2.dir, file);
  const summary = new RegExp(`cluster +${(await checkStore(n2.dir)).cluster}\ntaken +2.*Z\nmessages +1200\n`);
  assert.match(await limited('check', file), summary);
  assert.match(await limited('restore', n2.dir, file, '--replace'), summary);
});
