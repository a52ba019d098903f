// `dunlin store` names the file that failed, and a remedy that fits the error.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { diskCluster, filesOf } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { story } from '../lib/peers.mjs';

// Reading a process's own memory at address 0 fails with EIO, as a bad sector does.
const UNREADABLE = '/proc/self/mem';
const NO_PRIVILEGE = process.getuid() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : [];

function store(words, { wrapper = [], stdout = 'ignore' } = {}) {
  const [program, ...rest] = [...wrapper, dunlin, 'store', ...words];
  return spawnSync(program, rest, { stdio: ['ignore', stdout, 'pipe'], encoding: 'utf8' });
}

function fails(words, pattern, options) {
  const { status, stderr } = store(words, options);
  assert.match(stderr, pattern);
  assert.equal(status, 71, stderr);
  assert.equal(/as root/.test(stderr), /Permission denied/.test(stderr), stderr);
}

/** A stopped peer that has a set of files aside, and its backup. */
async function prepare() {
  const [n1] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const { dir } = n1;
  const file = `${dir}.backup`;
  await call(n1, 'publish', { channel: 'a', data: 'x'.repeat(10_000) });
  await n1.terminate();
  assert.equal(store(['backup', dir, file]).status, 0);
  assert.equal(store(['restore', dir, file, '--replace']).status, 0);
  const set = `${dir}/${fs.readdirSync(dir).find((name) => name.startsWith('aside-'))}`;
  return { dir, file, set, log: `${dir}/${filesOf(n1, 'log-')[0]}` };
}

story('an unreadable sector is blamed on the disk', async () => {
  const { dir, file, log } = await prepare();
  fails(['check', UNREADABLE], /mem: Input\/output error; the disk/);
  fails(['restore', dir, UNREADABLE, '--replace'], /mem: Input\/output error; the disk/);
  for (const path of [log, `${dir}/head`]) {
    fs.rmSync(path);
    fs.symlinkSync(UNREADABLE, path);
    fails(['backup', dir, file], new RegExp(`${path}: Input/output error; the disk.*back up another voter`));
  }
});

story('a wrong path, a full disk and a limit each have their remedy', async () => {
  const { dir, file, set, log } = await prepare();
  const absent = `${dir}.absent`;
  for (const words of [['check', absent], ['list', absent], ['salvage', absent], ['backup', absent, file],
    ['backup', dir, `${absent}/file`], ['restore', dir, absent, '--replace']])
    fails(words, /absent(\/file)?: No such file or directory; check the path/);
  fails(['restore', absent, file], /mount its volume, or create the directory/);
  fails(['list', file], /Not a directory; check the path/);
  fails(['restore', dir, set, '--replace'], /-restore: Is a directory; name a file/);
  fails(['backup', dir, '-'], /not complete: No space left on device; make room/, { stdout: fs.openSync('/dev/full', 'w') });
  const smallFiles = { wrapper: ['env', '--ignore-signal=XFSZ', 'prlimit', '--fsize=1000'] };
  fails(['backup', dir, file], /File too large; raise the limit/, smallFiles);
  fails(['restore', dir, file, '--replace'], /File too large; raise the limit.*restore again/, smallFiles);
  fs.writeFileSync(`${set}/notes`, '');
  fails(['remove', set], /Directory not empty; it holds files that no peer wrote/);
  for (let number = 10; number < 50; number++) fs.linkSync(log, `${log.slice(0, -2)}${number}`);
  fails(['backup', dir, file], /Too many open files; raise the limit/, { wrapper: ['prlimit', '--nofile=32'] });
});

story('only a lack of permission asks for root', async () => {
  const { dir, file, set, log } = await prepare();
  const denied = (words) => fails(words, /Permission denied; .*as root/, { wrapper: NO_PRIVILEGE });
  for (const path of [file, set, log]) fs.chmodSync(path, 0);
  for (const words of [['check', file], ['check', dir], ['backup', dir, '-'], ['backup', dir, file], ['list', dir],
    ['salvage', set], ['remove', set]])
    denied(words);
  fs.chmodSync(dir, 0o500);
  for (const words of [['accept', dir], ['restore', dir, file]]) denied(words);
  for (const path of [dir, set]) fs.chmodSync(path, 0o700);
});
