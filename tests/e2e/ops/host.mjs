// How a peer fits into its host: who gets metrics at the client port, a taken admin port, the
// processors and memory that it may use, and the installed configuration file.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { dirname, join } from 'node:path';
import { dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const ended = (it) => within('dunlind ends', 20_000, it.exited);

function logged(it, pattern) {
  return until(`dunlind logs ${pattern}`, 20_000, () => it.lines.find((line) => pattern.test(line)));
}

/** Runs a shell script in network and mount namespaces of its own; $0 is dunlind. */
function isolated(script, ...args) {
  const unshare = ['--map-root-user', '--net', '--mount', 'sh', '-c'];
  return run('unshare', [...unshare, `ip link set lo up && ${script}`, dunlind, ...args]);
}

function tree(name, files) {
  const root = join(scratchDir(), name);
  mkdirSync(root);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

function statusThroughProxy(port, header) {
  return new Promise((resolve, reject) => {
    const socket = net.connect(port, '127.0.0.1');
    socket.write(`PROXY ${header}\r\nGET /metrics HTTP/1.1\r\nHost: h\r\n\r\n`);
    socket.on('error', reject).once('data', (data) => {
      socket.destroy();
      resolve(Number(String(data).split(' ')[1]));
    });
  });
}

for (const [mode, trusted, other] of [
  [undefined, 404, 404],
  ['trusted', 200, 404],
  ['all', 200, 200],
  ['none', 404, 404],
]) {
  story(`metrics at the client port with client.metrics: ${mode ?? 'not set'}`, async () => {
    const proxied = await freePort();
    const sets = ['client.trusted_addresses=127.0.0.1', `client.proxy_protocol=127.0.0.1:${proxied}`];
    if (mode !== undefined) sets.push(`client.metrics=${mode}`);
    const [peer] = (await startCluster({ peers: 1, extra: sets.flatMap((s) => ['--set', s]) })).peers;
    const get = (path, options) => request(peer.url + path, { agent: false, ...options });
    for (const [path, text] of [
      ['/metrics', /^dunlin_ready 1$/m],
      ['/', /<h1>Dunlin n1/],
    ]) {
      const direct = await get(path);
      assert.equal(direct.status, trusted);
      if (trusted === 200) assert.match(direct.text, text);
      assert.equal((await get(path, { localAddress: '127.0.0.2' })).status, other);
      for (const name of ['x-forwarded-for', 'Forwarded', 'X-Real-IP', 'Via'])
        assert.equal((await get(path, { headers: { [name]: '127.0.0.1' } })).status, other, name);
    }
    assert.equal((await get('/status')).status, 404);
    assert.equal(await statusThroughProxy(proxied, 'TCP4 127.0.0.1 127.0.0.1 1 2'), trusted);
    assert.equal(await statusThroughProxy(proxied, 'TCP4 192.0.2.7 127.0.0.1 1 2'), other);
    assert.equal(await statusThroughProxy(proxied, 'UNKNOWN'), other);
  });
}

story('a second peer starts without the default admin port, but not without a configured one', async () => {
  const first = isolated('exec "$0" --dev --name first');
  await logged(first, / ready /);
  const enter = ['--target', `${first.pid}`, '--user', '--net', '--preserve-credentials', dunlind];
  const ports = ['--client', '127.0.0.1:0', '--gossip', '127.0.0.1:0', '--replication', '127.0.0.1:0'];
  const second = (...args) => run('nsenter', [...enter, '--name', 'second', ...ports, ...args]);
  for (const args of [[], ['--dev']]) {
    const it = second(...args);
    await logged(it, / ready /);
    assert.match(it.stderr, /warning admin_port_taken addr=\S+:7948 /);
    assert.match(it.stderr, / listening .* admin=none /);
    it.child.kill('SIGTERM');
    assert.equal((await ended(it)).status, 0, it.stderr);
  }
  const refused = await ended(second('--admin', '127.0.0.1:7948'));
  assert.equal(refused.status, 71);
  assert.match(refused.stderr, /admin\.listen: 127\.0\.0\.1:7948 is in use/);
  first.child.kill('SIGKILL');

  const own = isolated('exec "$0" --dev --name own --gossip 127.0.0.1:7948');
  await logged(own, / ready /);
  assert.match(own.stderr, /config_warning why=".*gossip\.listen: \S+ is the default admin port/);
  own.child.kill('SIGKILL');
});

story('workers: auto follows the affinity mask', async () => {
  const [, cpu] = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'));
  const it = isolated('exec taskset -c "$1" "$0" --dev --name n1', cpu);
  assert.match(await logged(it, / listening /), / workers=1$/);
  it.child.kill('SIGKILL');
});

story('the limits of the cgroup set the workers and give a warning', async () => {
  const group = tree('group', { 'cpu.max': '50000 100000\n', 'memory.max': `${256 << 20}\n` });
  const fake = tree('proc', { cgroup: '0::/\n', mountinfo: `1 1 0:1 / ${group} rw - cgroup2 none rw\n` });
  const start = (...args) =>
    isolated(
      'for f in cgroup mountinfo; do mount --bind "$1/$f" /proc/$$/$f || exit; done; shift; exec "$0" "$@"',
      ...[fake, '--dev', '--name', 'n1', ...args],
    );
  const big = start();
  await logged(big, / ready /);
  assert.match(big.stderr, / workers=1$/m);
  assert.match(big.stderr, /warning memory_limit .* 736 MiB.* 256 MiB.*lower store\.max_memory \(512MiB\)"/);
  big.child.kill('SIGKILL');
  const small = start('--set', 'store.max_memory=64MiB', '--set', 'workers=2');
  await logged(small, / ready /);
  assert.match(small.stderr, / workers=2$/m);
  assert.doesNotMatch(small.stderr, /memory_limit/);
  small.child.kill('SIGKILL');
  const checked = await ended(start('--check', '--set', 'workers=3'));
  assert.equal(checked.status, 0);
  assert.match(checked.stderr, /lower store\.max_memory \(512MiB\), workers \(3\)/);
});

story('a bare --check reads the installed file, and says what it read', async () => {
  const withEtc = (etc, ...args) =>
    isolated('mount --bind "$1" /etc && shift && exec "$0" "$@"', etc, ...args);
  const bad = tree('bad', { 'dunlin/dunlin.yaml': 'name: n1\napi: {key: "..."}\n' });
  const good = tree('good', { 'dunlin/dunlin.yaml': 'name: n1\n' });
  for (const [etc, args, status, pattern] of [
    [bad, [], 78, /\/etc\/dunlin\/dunlin\.yaml:2: api\.key/],
    [good, [], 0, /checked \/etc\/dunlin\/dunlin\.yaml\n/],
    [tree('none', {}), [], 0, /checked no file.*does not exist/],
    [bad, ['--name', 'n1'], 0, /checked no file.*add --config/],
    [bad, ['--config', `${good}/dunlin/dunlin.yaml`], 0, /checked \S+good\/dunlin\/dunlin\.yaml\n/],
  ]) {
    const it = await ended(withEtc(etc, '--check', ...args));
    assert.equal(it.status, status, it.stderr);
    assert.match(it.stderr, pattern);
  }
  const bare = withEtc(bad); // a start reads no file unless it is given one
  await logged(bare, / ready /);
  bare.child.kill('SIGKILL');
});
