// What the tool and a peer write for later is synced, with its name, before they report success (sync_log.c).
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { HISTORY } from '../lib/disk.mjs';
import { binDir, dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { devPort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const OTHER_USER = 65534;
const NOT_NEEDED = new Set(['.', '..', 'lock', 'reserve']); // a start makes these files again
const env = { LD_PRELOAD: join(binDir, 'sync_log.so'), SYNC_LOG: join(scratchDir(), 'syncs') };

const newFolder = () => fs.mkdtempSync(join(scratchDir(), 'folder'));

/** @parts are the owner, and a size or names. */
const describe = (parts) => parts.filter((part) => !NOT_NEEDED.has(part)).sort().join(' ');

/** The state of each file and directory, from @path down, by inode. */
function statesUnder(path, states = new Map()) {
  const stat = fs.lstatSync(path, { bigint: true });
  if (stat.isSymbolicLink()) return states;
  const parts = stat.isDirectory() ? fs.readdirSync(path) : [String(stat.size)];
  states.set(String(stat.ino), { path, state: describe([String(stat.uid), ...parts]) });
  for (const name of stat.isDirectory() ? parts : []) if (!NOT_NEEDED.has(name)) statesUnder(join(path, name), states);
  return states;
}

/** Throws unless all that @act changes under @root is synced when it returns. */
async function expectSynced(root, act) {
  const synced = new Map([...statesUnder(root)].map(([inode, { state }]) => [inode, state]));
  fs.writeFileSync(env.SYNC_LOG, '');
  await act();
  for (const [inode, ...parts] of fs.readFileSync(env.SYNC_LOG, 'utf8').split('\n').map((line) => line.split('/')))
    synced.set(inode, describe(parts));
  for (const [inode, { path, state }] of statesUnder(root)) assert.equal(synced.get(inode), state, `${path} is not synced`);
}

/** Runs a shell's @line in @cwd, with the tool as `dunlin`. */
const shell = (cwd, line, more = {}) => run('sh', ['-c', `dunlin() { "$0" "$@"; }; ${line}`, dunlin], { cwd, env: { ...env, ...more } }).exited;

async function expectEachSynced(root, lines) {
  for (const line of lines)
    await expectSynced(root, async () => {
      const { status, stderr } = await shell(root, line);
      assert.equal(status, 0, `${line}: ${stderr}`);
    });
}

story('keys and imported settings', async () => {
  const root = newFolder();
  fs.writeFileSync(join(root, 'config.json'), '{"http_api": {"key": "a key that is long enough"}}');
  const lines = ['dunlin keygen --out a.key', 'dunlin keygen --secret >b.key', 'dunlin import-centrifugo config.json >dunlin.yaml'];
  await expectEachSynced(root, lines);
  for (const line of lines) {
    const { status, stderr } = await shell(root, `rm -f a.key; ${line}`, { SYNC_FAILS: '1' });
    assert.match(stderr, /Input\/output error/);
    assert.equal(status, 71, line);
  }
});

story('a new data directory, and each action of dunlin store', async () => {
  const root = newFolder();
  await expectSynced(root, async () => {
    fs.mkdirSync(join(root, 'data'));
    const [peer] = (await startCluster({ peers: 1, env, extra: [...HISTORY, '--set', `store.dir=${root}/data`] })).peers;
    await call(peer, 'publish', { channel: 'a', data: 1 });
    await peer.terminate();
  });
  const chown = process.getuid?.() === 0 ? `chown ${OTHER_USER} new` : 'true';
  await expectEachSynced(root, [
    'dunlin store backup data a.backup',
    'dunlin store backup data - >b.backup',
    'dunlin store salvage data >messages.jsonl',
    'cp -r data copy && dunlin store accept copy',
    `mkdir new && ${chown} && dunlin store restore new a.backup`,
    'dunlin store restore new a.backup --replace',
    'dunlin store remove new/aside-*',
    'dunlin store reset new',
  ]);
});

story('the directories of dunlin dev', async () => {
  const root = newFolder();
  await expectSynced(root, async () => {
    const dev = run(dunlin, ['dev', '--peers', '1', '--port', String(await devPort(1)), '--data-dir', `${root}/a/b/data`], { env });
    await until('it is ready', 60_000, () => /^ready/m.test(dev.stdout));
    dev.child.kill('SIGINT');
    assert.equal((await dev.exited).status, 0);
  });
});
