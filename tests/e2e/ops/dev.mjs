// `dunlin dev` as a newcomer uses it: a quiet start, kill and start from another terminal, and a
// history that survives a stop.
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { dunlin } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { devPort, run, scratchDir, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const tool = (...args) => within(`dunlin ${args.join(' ')}`, 70_000, run(dunlin, args.map(String)).exited);

async function expectExit(status, pattern, ...args) {
  const it = await tool(...args);
  assert.equal(it.status, status, `${args.join(' ')}: ${it.stdout}${it.stderr}`);
  assert.match(status === 0 ? it.stdout : it.stderr, pattern);
  return it;
}

async function startDev(...args) {
  const port = await devPort(3);
  const it = run(dunlin, ['dev', '--port', `${port}`, ...args], { env: { DUNLIN_WORKERS: '1' } });
  await until('dev says ready', 30_000, () => it.status !== undefined || it.lines.includes('ready'));
  assert.equal(it.status, undefined, it.stderr);
  return {
    it,
    port,
    pid: (name) => Number([...it.stdout.matchAll(new RegExp(`^peer=${name} pid=(\\d+)`, 'gm'))].at(-1)[1]),
    ask: (verb, name, status, pattern) => expectExit(status, pattern, 'dev', verb, name, '--port', port),
    server: (index) => ['--server', `http://127.0.0.1:${port + index}`],
    readyz: async (index) => (await request(`http://127.0.0.1:${port + index}/readyz`)).status,
    stop: (signal) => {
      it.child.kill(signal);
      return within('dev ends', 30_000, it.exited);
    },
  };
}

story('a healthy start shows five lines, and peers are killed and started on request', async () => {
  const logs = join(scratchDir(), 'no such', 'logs');
  const dev = await startDev('--dir', logs);
  const [dashboard] = await until('the dashboard is named', 5000, () => /http:\S+/.exec(dev.it.stderr));
  assert.equal(dev.it.lines.length, 5, dev.it.lines.join('\n'));
  assert.match((await request(dashboard)).text, /<html/);
  assert.match(readFileSync(join(logs, 'n1.log'), 'utf8'), / info listening /);

  const view = async () => (await request(`${dashboard}dashboard/data`)).json();
  await until('the second sample', 5000, async () => (await view()).sample >= 2);
  assert.deepEqual((await view()).events.map(({ type }) => type), ['started']);

  await expectExit(0, /^seq=2 /, 'pub', '@dev:devices/7/temp', 21.5, ...dev.server(0));
  await expectExit(0, /^2 @dev:devices\/7\/temp 21\.5\n$/, 'sub', '@dev:devices/+/temp', '--count', 1, ...dev.server(1));

  await dev.ask('kill', 'n9', 1, /no peer "n9"; this cluster has n1, n2, n3/);
  await dev.ask('start', 'n3', 1, /n3 is already running/);
  const first = dev.pid('n3');
  await dev.ask('kill', 'n3', 0, new RegExp(`^n3 is dead.*dunlin dev start n3 --port ${dev.port}\n$`));
  assert.throws(() => process.kill(first, 0), { code: 'ESRCH' });
  await dev.ask('kill', 'n3', 1, /n3 is not running/);
  await until('the others warn', 10_000, () => / warning voters_missing .*missing=n3/.test(dev.it.stderr));
  assert.match(dev.it.stderr, /^dunlin: n3 was killed on request$/m);
  await dev.ask('start', 'n3', 0, /^n3 is ready/);
  assert.equal(await dev.readyz(2), 200);

  const before = dev.pid('n1');
  await dev.ask('restart', 'n1', 0, /^n1 is ready/);
  assert.equal(await dev.readyz(0), 200);
  assert.notEqual(dev.pid('n1'), before);

  await dev.ask('kill', 'n1', 0, new RegExp(`dashboard is also at http://127.0.0.1:${dev.port - 42}/`));
  await dev.ask('kill', 'n2', 0, /No majority is left \(1 of 3 voters\).*\n.*start n1.*\n.*start n2/);
  await dev.ask('kill', 'n3', 0, /No majority is left \(0 of 3/);
  await dev.ask('start', 'n1', 75, /not ready until .*\n.*start n2.*\n.*start n3/);
  await dev.ask('start', 'n2', 75, /not ready until .*\n.*start n3/);
  await dev.ask('start', 'n3', 0, /^n3 is ready/);
  await expectExit(0, /^seq=1 /, 'pub', 'news', 1, ...dev.server(2));

  process.kill(dev.pid('n3'), 'SIGABRT');
  await until('a crash shows the last lines', 10_000, () =>
    /n3 \S+ info ready name=n3\n(.*\n)*dunlin: n3 was ended by signal 6/.test(dev.it.stderr));
  await dev.stop('SIGKILL');
  await dev.ask('kill', 'n1', 69, new RegExp(`no dunlin dev runs .* port ${dev.port}`));
});

story('the events list restarts that follow at once on a start, and a refused origin is shown', async () => {
  const dev = await startDev('--data-dir', join(scratchDir(), 'rolled'));
  const events = async () => (await request(`http://127.0.0.1:${dev.port - 52}/dashboard/data`)).json().events;
  const restarted = async () => (await events()).flatMap(({ type, names }) => (type === 'restarted' ? names.split(', ') : []));
  for (const name of ['n1', 'n2', 'n3']) await dev.ask('restart', name, 0, /is ready/);
  await until('n1 lists both restarts', 5000, async () => (await restarted()).length >= 2);
  assert.deepEqual(await restarted(), ['n2', 'n3']);

  await request(`http://127.0.0.1:${dev.port}/events/news`, { headers: { Origin: 'https://app.example' } });
  await until('dev shows it', 5000, () => /^n1 \S+ warning origin_refused origin="https:..app.example"/m.test(dev.it.stderr));
  await dev.stop('SIGKILL');
});

story('--data-dir keeps the history, for one cluster of one size', async () => {
  const dir = join(scratchDir(), 'not yet', 'data');
  let dev = await startDev('--data-dir', dir, '--peers', '2');
  const { epoch } = JSON.parse((await tool('pub', 'news', '"kept"', '--json', ...dev.server(0))).stdout);
  const elsewhere = ['--port', await devPort(3)];
  await expectExit(71, /another dunlin dev .* is using/, 'dev', '--data-dir', dir, ...elsewhere);
  assert.equal((await dev.stop('SIGINT')).status, 0);

  await expectExit(64, /holds a cluster of --peers 2, not 3/, 'dev', '--data-dir', dir, '--peers', 3, ...elsewhere);
  await expectExit(64, /data directory of one peer/, 'dev', '--data-dir', join(dir, 'n1'), ...elsewhere);
  dev = await startDev('--data-dir', dir, '--edges', '1');
  assert.deepEqual(dev.it.stdout.match(/^peer=\w+/gm), ['peer=n1', 'peer=n2', 'peer=e1']);
  await expectExit(0, /^1 "kept"\n$/, 'history', 'news', '--since', `${epoch}:0`, ...dev.server(1));
  await dev.ask('restart', 'e1', 0, /^e1 is ready/);
  await dev.stop('SIGKILL');
});

story('a start that cannot succeed ends, and says why', async () => {
  const dev = ['dev', '--port', await devPort(3)];
  const dir = mkdtempSync(join(scratchDir(), 'shared-'));
  const file = join(scratchDir(), 'shared.yaml');
  writeFileSync(file, `store: {dir: ${dir}}\n`);
  await expectExit(64, /--data-dir/, ...dev, '--', '--set', `store.dir=${dir}`);
  await expectExit(1, /another process is using it[^]*could not start/, ...dev, '--', '--config', file);
  await expectExit(1, /n\d dunlind: .*wrokers.*workers/, ...dev, '--restart', '--', '--set', 'wrokers=1');
  const once = /^n1 .*'--confg'\nn1 Did you mean --config\?\nn1 usage: .*\n(n1 {2}.*\n)+dunlin: dev: .*could not start.*\n$/;
  await expectExit(1, once, ...dev, '--', '--confg', file);
  await expectExit(71, /cannot use .*shared\.yaml/, ...dev, '--data-dir', file);
  await expectExit(71, /--dir: cannot write .*shared\.yaml/, ...dev, '--dir', file);
  await expectExit(64, /--dir is empty/, ...dev, '--dir', '');
  for (const option of ['--config', '--set=workers=1', '-c'])
    await expectExit(64, /unknown option .*options for dunlind go after --/, ...dev, option, file);
  await expectExit(64, /write kill, start or restart/, ...dev, 'stop', 'n1');
  await expectExit(64, /name is missing/, ...dev, 'kill');
  await expectExit(64, /no option but --port/, ...dev, 'start', 'n1', '--peers', 5);
});

story('a token secret that protects nothing gets a warning', async () => {
  const dev = await startDev('--peers', '1', '--', '--set', `token.hmac_secret=${'0123456789abcdef'.repeat(2)}`);
  await until('the warning shows', 5000, () => /warning insecure .*also without a token.*client\.insecure: false/.test(dev.it.stderr));
});

story('--verbose shows the whole log, and only the same user may kill a peer', async () => {
  const dev = await startDev('--peers', '1', '--verbose');
  await until('routine lines show', 5000, () => /^n1 \S+ info listening [^]* warning insecure /m.test(dev.it.stderr));
  if (process.getuid() === 0) {
    const dir = mkdtempSync(join(tmpdir(), 'dunlin-other-')); // the build may be closed to others
    chmodSync(dir, 0o755);
    copyFileSync(dunlin, join(dir, 'dunlin'));
    const user = ['--reuid=65534', '--regid=65534', '--clear-groups'];
    const other = await run('setpriv', [...user, join(dir, 'dunlin'), 'dev', 'kill', 'n1', '--port', `${dev.port}`]).exited;
    rmSync(dir, { recursive: true });
    assert.match(other.stderr, /belongs to another user/);
    assert.equal(other.status, 1);
    await until('the cluster refuses too', 5000, () => dev.it.stderr.includes('it came from another user'));
    assert.equal(await dev.readyz(0), 200);
  } else {
    console.log('skipped: only root can act as another user');
  }
  await dev.ask('restart', 'n1', 0, /^n1 is ready/);
  await dev.stop('SIGKILL');
});
