// The data directory and the backup of every release open whole, and reach the present format level by themselves.
// tests/samples/README.md says how a sample is made.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expectBacklogs } from '../../samples/mqtt_state.mjs';
import { HISTORY, checkStore, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { replace, whole } from '../lib/upgrade.mjs';
import { settled, startAll, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const samples = join(import.meta.dirname, '../../samples');
const STEPS = 'run release 0.5.0 on all peers, then dunlin cluster upgrade, then this release';

/** Plans three voters with the settings of the sample @name, and with empty directories. */
async function plan(name) {
  const expected = JSON.parse(execFileSync('tar', ['-xzOf', join(samples, `${name}.tar.gz`), './expected.json']));
  const extra = [...HISTORY, '--set', 'namespaces..history_ttl=260000h', ...(expected.extra ?? [])];
  const cluster = await new Cluster({ extra }).plan();
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  return { expected, peers: cluster.peers };
}

/** The sample's only voter is n1, so this adds the other two. */
async function startFromDirectory(name, peers, expected) {
  execFileSync('tar', ['-C', peers[0].dir, '-xzf', join(samples, `${name}.tar.gz`)]);
  assert.deepEqual(await checkStore(peers[0].dir), expected.check);
  await startAll(peers);
  await peers[0].logged(/disk_read .*state=complete/);
  await succeeds(peers, 'voters', 'set', 'n1,n2,n3');
  await settled(peers, ['n1', 'n2', 'n3']);
}

async function expectHistories(peers, expected, { sameEpoch }) {
  for (const peer of peers) {
    assert.equal((await peer.status()).cluster.format_level, 3);
    for (const [channel, history] of Object.entries(expected.histories)) {
      const found = await call(peer, 'history', { channel, limit: 100 });
      assert.deepEqual(found, sameEpoch ? history : { ...history, epoch: found.epoch }, `${channel} at ${peer.name}`);
    }
  }
}

async function restartAll(peers) {
  await Promise.all(peers.map((peer) => peer.terminate()));
  for (const peer of peers) assert.equal((await checkStore(peer.dir)).format, 4);
  await startAll(peers);
}

for (const name of fs.globSync('*.tar.gz', { cwd: samples }).map((file) => file.replace('.tar.gz', '')).sort()) {
  story(`the directory of ${name} opens whole on three voters, and again after a restart`, async () => {
    const { expected, peers } = await plan(name);
    await startFromDirectory(name, peers, expected);
    await expectHistories(peers, expected, { sameEpoch: true });
    await restartAll(peers);
    await expectHistories(peers, expected, { sameEpoch: true });
    for (const place of expected.backlogs ?? []) await expectBacklogs(peers[1], place);
  });

  story(`the backup of ${name} opens whole on three voters, and again after a restart`, async () => {
    const { expected, peers } = await plan(name);
    const file = `${peers[0].dir}.backup`;
    fs.writeFileSync(file, gunzipSync(fs.readFileSync(join(samples, `${name}.backup.gz`))));
    // Under the name of the sample's only voter, the backup would bring that list of voters back too.
    const voters = ['new1', 'new2', 'new3'];
    for (const [i, peer] of peers.entries()) {
      Object.assign(peer, { name: voters[i], voters });
      const { status, stderr } = await run(dunlin, ['store', 'restore', peer.dir, file]).exited;
      assert.equal(status, 0, stderr);
    }
    await startAll(peers);
    await settled(peers, voters);
    await expectHistories(peers, expected, { sameEpoch: false });
    await restartAll(peers);
    await expectHistories(peers, expected, { sameEpoch: false });
    for (const place of expected.backlogs ?? []) await expectBacklogs(peers[2], place, { restored: true });
    for (const peer of peers) assert.doesNotMatch(peer.log.join('\n'), / history_(shrinks|set_aside) /);
  });
}

for (const name of ['0.3.0', '0.4.0'])
  story(`a peer stays out of a running cluster at the level of ${name}, and the steps that it names work`, async () => {
    const previous = release();
    const { expected, peers } = await plan(name);
    const [n1, n2, n3] = peers;
    for (const peer of peers) peer.program = previous.dunlind;
    await startFromDirectory(name, peers, expected);
    const level = (await n2.status()).cluster.format_level;
    assert.ok(level < 3);

    await replace(n1, dunlind);
    await n1.logged(new RegExp(` version_mismatch .*remedy="${STEPS}"`), 30_000);
    await until('n1 says why it is not ready', 30_000, async () => {
      const { ready, code, reason } = (await n1.readyz()).json();
      return !ready && code === 'wire_version' && reason.includes(STEPS);
    });
    assert.match((await tool([n1], 'status')).stdout, /put 0\.5\.0 back, and run dunlin cluster upgrade/);
    await until('the others serve', 30_000, () => call(n2, 'publish', { channel: 'meanwhile', data: 1, idempotency_key: 'k' }));
    for (const peer of [n2, n3]) assert.equal((await peer.status()).cluster.format_level, level);

    await replace(n1, previous.dunlind);
    await whole(peers);
    await until('the upgrade is taken', 30_000, async () => (await run(previous.dunlin, ['cluster', 'upgrade', '--server', n2.url]).exited).status === 0);
    for (const peer of peers) {
      await replace(peer, dunlind);
      await whole(peers);
    }
    await expectHistories(peers, expected, { sameEpoch: true });
    assert.equal((await call(n1, 'history', { channel: 'meanwhile', limit: 9 })).publications.length, 1);
  });
