// Settings that discard most of a namespace's history leave a copy, from which the history comes back.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { useDirectory } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { Cluster, run, scratchDir, story } from '../lib/peers.mjs';
import { reload } from '../lib/reload.mjs';
import { until } from '../lib/wait.mjs';

const SCRIPT = fileURLToPath(new URL('../../../scripts/rolling-restart', import.meta.url));
const CHANNELS = Array.from({ length: 20 }, (_, i) => `orders:${i}`);
const ROUNDS = 10;
const ALL = CHANNELS.length * ROUNDS;

const configOf = (orders = {}, memory = '64MiB') =>
  JSON.stringify({
    client: { insecure: true },
    workers: 1,
    store: { max_memory: memory },
    namespaces: [{ name: '' }, { name: 'orders', history_size: 100, history_ttl: '7d', ...orders }],
  });
const soon = (what, check) => until(what, 60_000, check, { every: 100 });
const setsOf = (peer) => fs.readdirSync(peer.dir).filter((name) => name.endsWith('-settings'));
const findingOf = async (peer) => (await peer.status()).health.findings.find((it) => it.code === 'history_set_aside' && it.peer === peer.name);

async function filledCluster(peers, { directories = true } = {}) {
  const cluster = await new Cluster({ peers, config: configOf() }).plan();
  for (const peer of directories ? cluster.peers : []) useDirectory(peer, 'always');
  await cluster.start();
  for (let i = 0; i < ROUNDS; i++) await call(cluster.peers[0], 'broadcast', { channels: CHANNELS, data: 'x'.repeat(20_000) });
  return cluster.peers;
}

async function countAt(peer) {
  let count = 0;
  for (const channel of CHANNELS) count += (await call(peer, 'history', { channel, limit: 100 })).publications?.length ?? 0;
  return count;
}

async function restart(peers, config, meanwhile = () => {}) {
  await Promise.all(peers.map((peer) => peer.terminate()));
  for (const peer of peers) await meanwhile(peer);
  peers[0].cluster.config = config;
  await Promise.all(peers.map((peer) => peer.start().ready(60_000)));
}

/** Runs the commands that the finding about the first of @peers quotes. */
async function followRemedy(peers) {
  const { remedy } = await soon('the finding', () => findingOf(peers[0]));
  const [backup, restore] = [...remedy.matchAll(/'dunlin (.*?)'/g)].map(([, words]) => async ({ dir }) => {
    const { status, stderr } = await run(dunlin, words.replace('DIR', dir).replace('FILE', `${peers[0].dir}.backup`).split(' ')).exited;
    assert.equal(status, 0, stderr);
  });
  await backup(peers[0]);
  await restart(peers, configOf(), restore);
  for (const peer of peers) await soon(`${peer.name} has all messages`, async () => (await countAt(peer)) === ALL);
}

/** Runs the rolling restart, whose command asks for each restart with a file. */
async function roll(peers, config, ...options) {
  const ask = `${scratchDir()}/restart`;
  const script = run(SCRIPT, [...options, '--restart', `touch ${ask}-{name}`, ...peers.map(({ name, admin }) => `${name}=${admin}`)]);
  const restarted = [];
  await until('the script ends', 120_000, async () => {
    for (const peer of peers.filter(({ name }) => fs.existsSync(`${ask}-${name}`))) {
      fs.rmSync(`${ask}-${peer.name}`);
      restarted.push(peer.name);
      await restart([peer], config);
    }
    return script.child.exitCode !== null;
  });
  return { restarted, ...(await script.exited) };
}

story('too little memory reaches all voters, and the steps of the finding bring the history back', async () => {
  const peers = await filledCluster(3);
  const wrong = configOf({}, '1MiB');
  const { status, stderr } = await roll(peers, wrong, '--allow-loss');
  assert.equal(status, 0, stderr);
  assert.match(stderr, /warning: n1 .* store.max_memory \(keeps_less\).*\n.*warning: n2 .*\(history_set_aside\)/);
  const sets = peers.map(setsOf);
  await restart(peers, wrong);
  assert.deepEqual(peers.map(setsOf), sets);
  for (const peer of peers) assert.ok((await countAt(peer)) < ALL / 2);
  await followRemedy(peers);
});

story('the rolling restart stops at a shorter history, also with the files of an earlier release', async () => {
  const peers = await filledCluster(3);
  for (const { dir } of peers) fs.rmSync(`${dir}/retention`);
  for (const attempt of ['first', 'second']) {
    const { status, stderr, restarted } = await roll(peers, configOf({ history_size: 1 }));
    assert.deepEqual([status, restarted], [1, ['n1']], `the ${attempt} run: ${stderr}`);
    assert.match(stderr, /stopped at n1: .* history_size [^]*resume at n1 miss messages[^]*Not touched: n2 n3/);
    await soon('the finding', () => findingOf(peers[0]));
  }
  // n3 keeps less than the others once those have more memory, but it loses nothing.
  const { status, stderr } = await roll(peers, configOf({}, '128MiB'), '--stop-on-loss');
  assert.deepEqual([status, stderr, peers.map((peer) => setsOf(peer).length)], [0, '', [1, 0, 0]]);
  await soon('n1 has all messages', async () => (await countAt(peers[0])) === ALL);
});

story('without data directories, no run of the rolling restart takes a slip to a second voter', async () => {
  const peers = await filledCluster(3, { directories: false });
  const [n1, n2, n3] = peers;
  const wrong = configOf({ name: 'ordres' });
  const first = await roll([n2, n1, n3], wrong);
  assert.deepEqual([first.status, first.restarted], [1, ['n2']], first.stderr);
  const again = await roll(peers, wrong);
  assert.deepEqual([again.status, again.restarted], [1, ['n2']], again.stderr);
  const rest = await roll(peers, wrong, '--only', 'n1', '--only', 'n3');
  assert.deepEqual([rest.status, rest.restarted], [69, []], rest.stderr);
  assert.match(rest.stderr, /n2 keeps less .* namespaces.* --allow-loss/);
  const corrected = await roll(peers, configOf());
  assert.deepEqual([corrected.status, corrected.restarted], [0, ['n2', 'n1', 'n3']], corrected.stderr);
  for (const peer of peers) await soon(`${peer.name} has all messages`, async () => (await countAt(peer)) === ALL);
});

story('the rolling restart stops at a voter that has lost its store.dir, or syncs less', async () => {
  const peers = await filledCluster(3);
  for (const [sync, setting] of [['background', /store\.sync/], [undefined, /store\.dir/], [undefined, /store\.dir/]]) {
    for (const peer of peers) useDirectory(peer, sync);
    const { status, stderr, restarted } = await roll(peers, configOf());
    assert.deepEqual([status, restarted], [1, ['n1']], stderr);
    assert.match(stderr, setting);
  }
});

story('a slip at the first start with the files of an earlier release leaves a copy too', async () => {
  const peers = await filledCluster(1);
  await restart(peers, configOf({ history_size: 1 }), ({ dir }) => fs.rmSync(`${dir}/retention`));
  await peers[0].logged(/history_shrinks namespace="?orders.* 20 of its 200 messages/);
  await followRemedy(peers);
});

story('a reload leaves a copy with the last commits, which goes after a day', async () => {
  const [peer] = await filledCluster(1);
  const wrong = configOf({ history_ttl: '7m' });
  await reload(peer, wrong, /history_set_aside/);
  await restart([peer], wrong);
  await followRemedy([peer]);
  await restart([peer], configOf({ history_size: ROUNDS - 1 }, '16MiB'));
  assert.equal(setsOf(peer).length, 1, 'only the reload has made one');

  const nameAt = (hoursAgo) => `aside-${new Date(Date.now() - hoursAgo * 3_600_000).toISOString().replace(/[-:]|\.\d+/g, '')}-settings`;
  const [young, old] = [23, 25].map(nameAt);
  fs.renameSync(`${peer.dir}/${setsOf(peer)[0]}`, `${peer.dir}/${old}`);
  fs.mkdirSync(`${peer.dir}/${young}`);
  await soon('only the younger copy is left', async () => (await findingOf(peer)).remedy.includes(young));
  assert.deepEqual(setsOf(peer), [young]);

  fs.mkdirSync(`${peer.dir}/${nameAt(1)}`);
  await soon('the finding leaves the choice open', async () => /has 2 copies.*DIR\/SET /.test((await findingOf(peer)).remedy));
});
