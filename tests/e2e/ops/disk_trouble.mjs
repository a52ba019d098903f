// A disk that fills, files that vanish, a slow start, and what --check says of a directory.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { diskCluster, filesOf, historyOf, powerCut, setFault } from '../lib/disk.mjs';
import { dunlin, dunlind, short } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { run, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const publish = (peer, data, channel = 'a') => call(peer, 'publish', { channel, data });
const dataOf = async (peer) => [...(await historyOf(peer, 'a')).messages.values()];
const statusOf = async (peer, ...args) => (await run(dunlin, ['status', '--server', peer.admin, ...args]).exited).stdout;
const liveness = async (peer) => (await request(`${peer.admin}/healthz?max_stall=3`)).status;
const LARGE = 'x'.repeat(50_000);

async function singlePeer(options) {
  const cluster = await diskCluster({ peers: 1, extra: ['--set', 'namespaces.none.history_size=0'], ...options });
  return [cluster.peers[0], cluster];
}

/** Runs @body with a peer whose directory is a file system of 4 MiB. tests/e2e/lib/own_mounts allows that. */
async function onSmallDisk(sync, body) {
  const [n1, cluster] = await singlePeer({ sync });
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'none', n1.dir]);
  try {
    await cluster.start();
    await body(n1);
    await cluster.stop(); // a peer whose volume goes away exits with an error
  } finally {
    execFileSync('umount', ['--lazy', n1.dir]);
  }
}

story('a small disk is reported, frees itself, and shows what others take', () =>
  onSmallDisk('always', async (n1) => {
    await n1.logged(/disk_small .*MiB for store.dir/);
    const free = async () => (await gauge([n1], 'dunlin_disk_free_bytes'))[0];
    await until('the gauge has a value', 20_000, async () => (await free()) > 2 << 20);
    fs.writeFileSync(join(n1.dir, 'other'), Buffer.alloc(2 << 20));
    await until('the gauge falls, though the peer writes nothing', 20_000, async () => (await free()) < 2 << 20);
    fs.rmSync(join(n1.dir, 'other'));
    await publish(n1, 'kept');
    for (let i = 0; i < 250; i++) await publish(n1, LARGE, 'none:a');
    await n1.kill();
    await n1.start().ready();
    assert.deepEqual(await dataOf(n1), ['kept']);
  }));

story('a copy of discarded history gives way when the disk fills', () =>
  onSmallDisk('always', async (n1) => {
    for (let i = 0; i < 36; i++) await publish(n1, LARGE);
    await n1.terminate();
    n1.extra.push('--set', 'namespaces..history_size=1');
    await n1.start().ready();
    await n1.logged(/history_set_aside/);
    await until('only the copy has the old log', 20_000, async () => (await gauge([n1], 'dunlin_disk_bytes'))[0] < 1 << 20);
    assert.throws(() => fs.writeFileSync(join(n1.dir, 'other'), Buffer.alloc(4 << 20)), /ENOSPC/);
    for (let i = 0; i < 5; i++) await publish(n1, LARGE);
    await n1.logged(/history_not_kept .*No space left/);
    assert.deepEqual(fs.readdirSync(n1.dir).filter((name) => /^(aside|reserve)/.test(name)), ['reserve']);
  }));

story('background: a full disk ends the peer without a loss, however often it is started', () =>
  onSmallDisk('background', async (n1) => {
    const { epoch } = await publish(n1, 0);
    let acknowledged = 1;
    n1.expectExit = true;
    assert.throws(() => fs.writeFileSync(join(n1.dir, 'other'), Buffer.alloc(4 << 20)), /ENOSPC/);
    await assert.rejects(async () => {
      for (;;) acknowledged = (await publish(n1, LARGE.slice(0, 200))).offset;
    });
    for (let start = 0; start < 3; start++) {
      if (start > 0) n1.start().expectExit = true;
      const { status, stderr } = await n1.process.exited;
      assert.equal(status, 74);
      assert.match(stderr, /disk_failed .*No space left.*it has written all that it holds/);
    }
    fs.rmSync(join(n1.dir, 'other'));
    await n1.start().ready();
    const history = await historyOf(n1, 'a');
    assert.ok(history.epoch === epoch && history.messages.size >= acknowledged);
  }));

story('files that are deleted or cut under a peer are written again; a moved directory ends it', async () => {
  const [n1, cluster] = await singlePeer();
  await cluster.start();
  const { epoch } = await publish(n1, 0);
  const inDir = (prefix) => join(n1.dir, filesOf(n1, prefix)[0]);
  const harms = [
    () => filesOf(n1).forEach((name) => fs.rmSync(join(n1.dir, name))),
    () => fs.truncateSync(inDir('log-'), 10),
    () => fs.rmSync(inDir('head')),
    () => execFileSync('rm', ['-r', n1.dir]),
  ];
  for (const [i, harm] of harms.entries()) {
    await n1.pause();
    harm();
    n1.resume();
    await publish(n1, i + 1);
    await powerCut(cluster);
    await n1.start().ready();
    assert.deepEqual(await dataOf(n1), Array.from({ length: i + 2 }, (_, k) => k), `after harm ${i}`);
  }
  const snapshots = filesOf(n1, 'group-');
  fs.rmSync(inDir('group-'));
  await until('an idle peer writes them again too', 20_000, () => filesOf(n1, 'group-').some((name) => !snapshots.includes(name)));
  await n1.logged(/disk_files_lost .*remedy=/);
  await publish(n1, 'last');

  n1.expectExit = true;
  fs.renameSync(n1.dir, `${n1.dir}.moved`);
  const { status, stderr } = await n1.process.exited;
  assert.equal(status, 74);
  assert.match(stderr, /no longer leads to this peer's files/);
  fs.renameSync(`${n1.dir}.moved`, n1.dir);
  await n1.start().ready();
  assert.deepEqual(await publish(n1, 'again'), { offset: 7, epoch });
});

if (!short)
  story('a peer answers health checks while it starts on a slow disk', async () => {
    const [n1] = await singlePeer();
    setFault(n1, 'slow 2500');
    n1.start();
    const reason = async () => (await n1.readyz()).json().reason;
    await until('it says what it does', 20_000, async () => (await reason()) === 'reading the data directory');
    assert.match(await statusOf(n1), /has not read its data directory yet; wait/);
    for (const path of ['/healthz', '/status', '/metrics']) assert.equal((await request(`${n1.admin}${path}`)).status, 200);
    setFault(n1, undefined);
    await n1.ready();
  });

if (!short)
  story('a peer that starts on a hung disk says so, and goes on when the disk works', async () => {
    const [n1] = await singlePeer();
    setFault(n1, 'slow 9000');
    n1.start();
    await until('it says why', 20_000, async () => (await n1.readyz()).json().code === 'disk_hung');
    assert.equal(await liveness(n1), 200);
    setFault(n1, undefined);
    assert.match(await statusOf(n1), /has not read its data directory yet; check the disk/);
    await until('so does its log', 20_000, () => /unready code=disk_hung dir=/.test(n1.process.stderr));
    await n1.ready();
  });

if (!short)
  story('a single peer whose disk hangs is not ready, and ends on SIGTERM', async () => {
    const [n1, cluster] = await singlePeer();
    await cluster.start();
    setFault(n1, 'slow 600000');
    publish(n1, 1).catch(() => {});
    await until('it says why', 20_000, async () => (await n1.readyz()).json().code === 'disk_hung');
    await until('so does the verdict', 20_000, async () => /the disk hangs at 1 of 1 voters/.test(await statusOf(n1)));
    n1.expectExit = true;
    n1.process.child.kill('SIGTERM');
    const { status, stderr } = await within('it ends', 30_000, n1.process.exited);
    assert.equal(status, 74);
    assert.match(stderr, /disk_failed .*has not ended for 10 s/);
  });

if (!short)
  story('a hung disk ends its peer only if a majority works without it', async () => {
    const oneHangs = async () => {
      const [n1, , n3] = (await (await diskCluster()).start()).peers;
      n3.expectExit = true;
      setFault(n3, 'slow 600000');
      await until('the others take it', 20_000, () => publish(n1, 1));
      await until('no change may depend on it', 20_000, async () => {
        const { stderr } = await run(dunlin, ['voters', 'remove', 'n2', '--dry-run', '--server', n1.admin]).exited;
        return /disk_hung: the disk of n3 hangs/.test(stderr);
      });
      assert.equal((await within('it ends', 90_000, n3.process.exited)).status, 74);
    };
    const allHang = async () => {
      const cluster = await (await diskCluster({ sync: 'background' })).start();
      const [n1] = cluster.peers;
      for (const peer of cluster.peers) setFault(peer, 'slow 600000');
      await publish(n1, 1);
      await until('they have hung for long', 90_000, async () => /has not ended for (3[5-9]|[4-9]\d) s/.test(await statusOf(n1)));
      for (const peer of cluster.peers) assert.equal(await liveness(peer), 200);
      await publish(n1, 2);
      for (const peer of cluster.peers) assert.deepEqual(await dataOf(peer), [1, 2]);
      await Promise.all(cluster.peers.map((peer) => peer.kill()));
    };
    const isNeeded = async () => {
      const [n1, , n3] = (await (await diskCluster({ sync: 'background' })).start()).peers;
      setFault(n3, 'slow 600000');
      await publish(n1, 1);
      await until('no other voter may stop', 30_000, async () => /n3 has a disk that hangs/.test(await statusOf(n1, '--can-stop', 'n2')));
      await n3.kill();
    };
    await Promise.all([oneHangs(), allHang(), isNeeded()]);
  });

if (!short)
  story('a voter that is removed just as its disk hangs holds up no group', async () => {
    const [n1, , n3] = (await (await diskCluster()).start()).peers;
    await until('n3 leads groups', 20_000, async () => (await gauge([n3], 'dunlin_groups_primary'))[0] > 10);
    n3.expectExit = true;
    setFault(n3, 'slow 600000');
    const removal = run(dunlin, ['voters', 'remove', 'n3', '--server', n1.admin]).exited;
    await n1.logged(/voters names=n1,n2$/m);
    await Promise.all(Array.from({ length: 200 }, (_, i) => publish(n1, i, `c${i}`)));
    assert.equal((await removal).status, 0);
    await n3.kill();
  });

story('--check finds what a start would refuse, also beside a running peer', async () => {
  const [n1, cluster] = await singlePeer();
  await cluster.start();
  const check = async (dir, name = 'n1', ...more) => run(dunlind, ['--check', '--dev', '--name', name, '--set', `store.dir=${dir}`, ...more]).exited;
  const fails = async (pattern, ...words) => {
    const { status, stderr } = await check(...words);
    assert.match(stderr, pattern);
    assert.notEqual(status, 0);
  };
  assert.doesNotMatch((await check(n1.dir)).stderr, /store\.dir:/);
  await fails(/belong to another peer \(n1/, n1.dir, 'n9');
  await fails(/Not a directory/, join(n1.dir, 'head'));
  await fails(/mount its volume/, join(n1.dir, 'absent'));
  const other = `${n1.dir}.other`;
  fs.mkdirSync(other);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'none', other]);
  assert.match((await check(other)).stderr, /the disk has 4 MiB for store.dir/);
  execFileSync('mount', ['-o', 'remount,ro', other]);
  await fails(/Read-only file system; mount it writable/, other);
  execFileSync('umount', [other]);
});
