// The tool `dunlin` as its users and scripts meet it: exact lines, JSON keys, exit statuses.
import assert from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { dunlin, dunlinBench, dunlind, pick } from '../lib/env.mjs';
import { api, call, caughtUp, request } from '../lib/http.mjs';
import { Cluster, devPort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const PEER = /^peer=(n\d) pid=(\d+) client=(\S+) gossip=(\S+) replication=(\S+) admin=(\S+)$/;

async function tool(...args) {
  const it = run(dunlin, args.map(String));
  return within(`dunlin ${args.join(' ')} ends`, 60_000, it.exited);
}
const lines = (it) => it.stdout.split('\n').filter((line) => line !== '');
const peersOf = (it) =>
  lines(it)
    .map((line) => PEER.exec(line))
    .filter((m) => m !== null)
    .map(([, name, pid, client, gossip, replication]) => ({
      name,
      pid: Number(pid),
      client,
      gossip,
      replication,
      url: `http://${client}`,
    }));

async function dev(...args) {
  const port = await devPort(3);
  const it = run(dunlin, ['dev', '--peers', '3', '--port', `${port}`, ...args]);
  await until('dev says ready', 30_000, () => {
    if (it.status !== undefined) throw new Error(`it ended: ${it.status} ${it.stderr}`);
    return lines(it).includes('ready');
  });
  return { it, port };
}

const alive = (pid) => {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
};

story('dev prints the documented lines, reports a death, ends all on Ctrl-C', async () => {
  const { it, port } = await dev();
  const peers = peersOf(it);
  assert.deepEqual(
    peers.map((p) => [p.name, p.client, p.gossip, p.replication]),
    [0, 1, 2].map((i) => [
      `n${i + 1}`,
      `127.0.0.1:${port + i}`,
      `127.0.0.1:${port - 54 + 10 * i}`,
      `127.0.0.1:${port - 53 + 10 * i}`,
    ]),
  );
  assert.equal(lines(it).length, 4, it.stdout);
  for (const peer of peers) assert.equal((await request(`${peer.url}/readyz`)).status, 200);

  process.kill(peers[1].pid, 'SIGKILL');
  await until('the death is reported', 10_000, () => lines(it).includes('died=n2'));
  await until('the others go on', 10_000, async () => {
    const res = await api(peers[0], 'publish', { channel: 'a', data: 1, idempotency_key: '1' });
    return res.json().result;
  });
  assert.equal(peersOf(it).length, 3, 'without --restart it stays dead');
  process.kill(it.pid, 'SIGINT');
  await within('dev ends', 30_000, it.exited);
  assert.equal(it.status, 0, it.stderr);
  for (const peer of peers) assert.ok(!alive(peer.pid), `${peer.name} outlived dev`);
});

story('dev --restart brings a killed peer back under a new line', async () => {
  const { it } = await dev('--restart');
  const [first] = peersOf(it);
  process.kill(first.pid, 'SIGKILL');
  await until('it is reported', 10_000, () => lines(it).includes('died=n1'));
  const again = await until('a new line', 10_000, () => peersOf(it)[3]);
  assert.equal(again.name, 'n1');
  assert.notEqual(again.pid, first.pid);
  assert.equal(again.client, first.client);
  await until(
    'it is ready',
    20_000,
    async () => (await request(`${again.url}/readyz`)).status === 200,
  );
  process.kill(it.pid, 'SIGTERM');
  await within('dev ends', 30_000, it.exited);
  assert.ok(!alive(again.pid));
});

story('dev does not start where a port is taken', async () => {
  const cluster = await startCluster({ peers: 1 });
  const [peer] = cluster.peers;
  const it = await tool('dev', '--port', peer.ports.client);
  assert.equal(it.status, 71, it.stderr);
  assert.ok(it.stderr.includes(`127.0.0.1:${peer.ports.client}`), it.stderr);
});

story('pub and sub: positions, --since, another server when one is dead', async () => {
  const cluster = await startCluster();
  const servers = cluster.peers.map((p) => p.url).join(',');
  const sub = run(dunlin, ['sub', 'news', '--server', servers, '--json', '--count', '3']);
  await until('it is subscribed', 10_000, () => sub.stderr.includes('subscribed at'));
  const pub = await tool('pub', 'news', '{"n":1}', '--server', cluster.peers[1].url, '--json');
  assert.equal(pub.status, 0, pub.stderr);
  const { epoch, seq, idempotency_key: key } = JSON.parse(pub.stdout);
  assert.equal(seq, 1);
  assert.match(epoch, /./);
  assert.match(key, /./);
  assert.equal((await tool('pub', 'news', 'two words', '--text', '--server', servers)).status, 0);
  const plain = await tool('pub', 'news', '1.10', '--server', servers);
  assert.equal(plain.stdout, `seq=3 epoch=${epoch}\n`);
  await within('sub ends after three', 10_000, sub.exited);
  assert.deepEqual(
    lines(sub).map((line) => {
      const m = JSON.parse(line);
      return [m.channel, m.epoch, m.seq, m.data];
    }),
    [
      ['news', epoch, 1, { n: 1 }],
      ['news', epoch, 2, 'two words'],
      ['news', epoch, 3, 1.1],
    ],
  );
  assert.match(sub.stdout, /"data":1\.10\}/);

  await cluster.peers[0].kill();
  const since = await tool(
    'sub',
    'news',
    '--since',
    `${epoch}:1`,
    '--count',
    2,
    '--server',
    servers,
  );
  assert.equal(since.status, 0, since.stderr);
  assert.equal(since.stdout, '2 "two words"\n3 1.10\n');
  const again = await tool('pub', 'news', '4', '--server', servers);
  assert.equal(again.status, 0, again.stderr);
});

const KEY = 'a key of sixteen bytes and more';
const SECRET = 'a secret of sixteen bytes and more';
const LOCKED = `
api: {key: "${KEY}"}
token: {hmac_secret: "${SECRET}"}
namespaces:
  - {name: "", history_size: 100, history_ttl: 300s, force_recovery: true}
`;

/** As tool(), with a standard input and an environment. */
async function piped(args, input, env) {
  const it = run(dunlin, args.map(String), { input, env });
  return within(`dunlin ${args.join(' ')} ends`, 60_000, it.exited);
}

story('secrets come from variables, files and standard input, and ps shows none', async () => {
  const cluster = await startCluster({ peers: 1, config: LOCKED });
  const server = ['--server', cluster.peers[0].url];
  const path = join(scratchDir(), 'api.key');
  writeFileSync(path, `${KEY}\n`);
  const refused = await tool('pub', 'a', 1, ...server);
  assert.equal(refused.status, 1);
  assert.match(refused.stderr, /DUNLIN_API_KEY/);
  const ways = [
    await piped(['pub', 'a', 1, ...server], '', { DUNLIN_API_KEY: KEY }),
    await tool('pub', 'a', 2, '--api-key-file', path, ...server),
    await tool('pub', 'a', 3, `--api-key-file=${path}`, ...server),
    await piped(['pub', 'a', 4, '--api-key-file', '-', ...server], `${KEY}\n`),
    await piped(['pub', 'a', '-', '--api-key-file', '-', ...server], `${KEY}\n5`),
    await piped(['pub', 'a', 6, '--api-key', KEY, ...server], '', { DUNLIN_API_KEY: 'x' }),
    await piped(['pub', 'a', 7, ...server], '', { DUNLIN_API_KEY_FILE: path }),
  ];
  for (const [i, it] of ways.entries()) assert.match(it.stdout, new RegExp(`^seq=${i + 1} `), it.stderr);
  const missing = await tool('pub', 'a', 1, '--api-key-file', '/nonexistent', ...server);
  assert.equal(missing.status, 71);
  assert.match(missing.stderr, /\/nonexistent/);
  const unread = await piped(['status', ...server], '', { DUNLIN_API_KEY_FILE: '/nonexistent' });
  assert.equal(unread.status, 0);
  assert.match(unread.stderr, /DUNLIN_API_KEY_FILE: cannot read \/nonexistent/);
  assert.equal((await piped(['pub', 'a', 1, '--api-key-file', '-', ...server], '')).status, 64);

  const env = { DUNLIN_TOKEN_HMAC_SECRET: SECRET };
  const token = async (...args) =>
    (await piped(['token', '--user', 'anna', ...args], '', env)).stdout.trim();
  const alone = await tool('sub', '$mine', '--token', await token(), ...server);
  assert.equal(alone.status, 1);
  assert.match(alone.stderr, /--sub-token/);
  const sub = run(dunlin, ['sub', '$mine', '--count', '1', '--token', await token(), ...server], {
    env: { DUNLIN_SUB_TOKEN: await token('--channel', '$mine') },
  });
  await until('it is subscribed', 10_000, () => sub.stderr.includes('subscribed at'));
  const shown = readFileSync(`/proc/${sub.pid}/cmdline`, 'utf8');
  assert.ok(shown.includes('$mine') && !shown.includes('eyJ'), shown);
  await tool('pub', '$mine', 1, '--api-key-file', path, ...server);
  await within('sub ends after one', 10_000, sub.exited);
  assert.equal(sub.stdout, '1 1\n');
});

story('pub reads one message or many from standard input', async () => {
  const cluster = await startCluster({ peers: 1 });
  const [peer] = cluster.peers;
  const pub = (input, ...args) => piped(['pub', ...args, '--server', peer.url], input);
  const data = async (channel) => {
    const { publications } = await call(peer, 'history', { channel, limit: -1 });
    return publications.map((p) => p.data);
  };
  assert.equal((await pub('{\n  "a": [1,\n  2]\n}\n', 'one', '-')).status, 0);
  assert.equal((await pub('a line\nand another\n', 'one', '-', '--text')).status, 0);
  assert.deepEqual(await data('one'), [{ a: [1, 2] }, 'a line\nand another']);

  const many = await pub('1\n\n{"b":2}\n3', 'many', '--lines');
  assert.equal(many.status, 0, many.stderr);
  assert.equal(lines(many).length, 3);
  assert.deepEqual(await data('many'), [1, { b: 2 }, 3]);

  const broken = await pub('1\n2\noops\n4\n', 'broken', '--lines', '--key', 'import');
  assert.equal(broken.status, 64);
  assert.match(broken.stderr, /line 3.*--key import/s);
  const again = ['--from-line', 3, '--key', 'import'];
  const whole = await pub('1\n2\n3\n4\n', 'broken', '--lines', ...again);
  assert.equal(whole.status, 0, whole.stderr);
  assert.equal(lines(whole).length, 2, 'it goes on at line 3');
  assert.deepEqual(await data('broken'), [1, 2, 3, 4], 'no line counts twice');

  assert.equal((await pub('1\n', 'a', '2', '--lines')).status, 64);
  assert.equal((await pub(' '.repeat(5_000_000), 'a', '--lines')).status, 64);
});

story('an answer that was lost is unknown, whatever another server says of the key', async () => {
  const servers = [(req) => req.socket.destroy(), (req, res) => res.writeHead(401).end('no key\n')];
  const urls = [];
  for (const answer of servers) {
    const server = createServer((req, res) => req.resume().once('end', () => answer(req, res)));
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    server.unref();
    urls.push(`http://127.0.0.1:${server.address().port}=${servers.length - urls.length - 1}`);
  }
  const { status, stderr } = await tool('pub', 'a', 1, '--key', 'once', '--server', urls.join());
  assert.equal(status, 75, stderr);
  assert.match(stderr, /--key once/);
});

story('sub goes on at another server when its own is killed', async () => {
  const cluster = await startCluster();
  const [n1, n2, n3] = cluster.peers;
  const servers = [n1, n2, n3].map((p) => p.url).join(',');
  const sub = run(dunlin, ['sub', 'move', '--server', servers]);
  const at = await until('it is subscribed', 10_000, () =>
    /subscribed at .* on (\S+)/.exec(sub.stderr),
  );
  const mine = cluster.peers.find((p) => at[1].startsWith(p.url));
  const others = cluster.peers.filter((p) => p !== mine);
  await call(others[0], 'publish', { channel: 'move', data: 1 });
  await until('the first', 5000, () => lines(sub).length === 1);
  await mine.kill();
  await until('publishing goes on', 10_000, async () => {
    const body = { channel: 'move', data: 2, idempotency_key: 'two' };
    return (await api(others[0], 'publish', body)).json().result;
  });
  await until('the second', 10_000, () => lines(sub).length === 2);
  assert.deepEqual(lines(sub), ['1 1', '2 2']);
  process.kill(sub.pid, 'SIGINT');
  assert.equal((await within('sub ends', 5000, sub.exited)).status, 0);
});

story('status says who is ready, in text and JSON, and by its exit status', async () => {
  const cluster = await startCluster();
  const servers = cluster.peers.map((p) => p.statusUrl).join(',');
  const all = await until('each knows all others, and who leads the 64 groups', 20_000, async () => {
    const it = await tool('status', '--server', servers, '--json');
    if (it.status !== 0) return false;
    const led = JSON.parse(it.stdout).servers[1].status.voters.map((v) => v.report.groups_primary);
    return led.reduce((a, b) => a + b) === 64 && it;
  });
  const { servers: list } = JSON.parse(all.stdout);
  assert.deepEqual(
    list.map((s) => [s.url, s.reachable, s.ready]),
    cluster.peers.map((p) => [p.statusUrl, true, true]),
  );
  assert.equal(JSON.parse(all.stdout).whole, true);
  // What one peer says of the others is a second old.
  const table = await until('one peer knows that all are ready', 20_000, async () => {
    const rows = lines(await tool('status', '--server', cluster.peers[1].url)); // it names its admin port
    return rows.length === 5 && rows;
  });
  const [, commit] = /\((\w+)\)/.exec((await run(dunlind, ['--version']).exited).stdout);
  for (const [i, { name, clientAddr }] of cluster.peers.entries()) {
    const row = table[i + 1].split(/ +/);
    assert.deepEqual([row[0], row[1], row[2], row[8]], [name, 'ready', 'voter', clientAddr]);
    assert.equal(row[9], commit);
    assert.equal(Number(row[7]), list[0].status.voters.find((v) => v.name === name).report.boot);
  }
  await cluster.peers[2].kill();
  const some = await tool('status', '--server', servers);
  assert.equal(some.status, 1);
  const [, , n3] = cluster.peers;
  assert.match(some.stdout, new RegExp(`^no answer: cannot connect: ${n3.statusUrl} `, 'm'));
  const one = await until('a peer that is ready says what is wrong', 10_000, async () => {
    const it = await tool('status', '--server', cluster.peers[0].statusUrl);
    return /^missing: n3 \(dead\), says n1$/m.test(it.stdout) && it;
  });
  assert.match(one.stdout, /^n1 +ready /m);
  assert.match(one.stdout, /^n3 +MISSING /m);
  assert.equal(one.status, 1, 'the cluster is not whole');
  await cluster.peers[0].logged(/ voters_missing name=n1 missing=n3 causes=/, 10_000);
  const none = await tool('status', '--server', cluster.peers[2].statusUrl);
  assert.equal(none.status, 69);
});

story('status --json has /readyz and /api/info of each server, and uses the API key', async () => {
  const [peer] = (await startCluster({ peers: 1, config: LOCKED })).peers;
  const status = async (url, ...args) => {
    const it = await tool('status', '--json', '--server', url, ...args);
    assert.equal(it.status, 0, it.stderr);
    return { ...JSON.parse(it.stdout).servers[0], stderr: it.stderr };
  };
  for (const url of [peer.url, peer.admin]) {
    const server = await status(url, '--api-key', KEY, '--token', 'unused');
    assert.deepEqual([server.server, server.url, server.stderr], [url, peer.admin, '']);
    assert.deepEqual([server.readyz.ready, server.readyz.name], [true, 'n1']);
    assert.equal(server.info.result.nodes[0].name, 'n1');
  }
  const keyless = await status(peer.url);
  assert.deepEqual([keyless.readyz.ready, keyless.info, keyless.stderr], [true, undefined, '']);
  assert.match(await peer.metrics(), /^dunlin_api_keys_refused_total 0$/m);
  assert.match((await status(peer.url, '--api-key', 'wrong')).stderr, /refuses this API key/);

  // A script may pass both secrets to every command.
  const token = jwt(SECRET, { sub: 'anna' });
  const both = ['--server', peer.url, '--api-key', KEY, '--token', token];
  const sub = run(dunlin, ['sub', 'a', '--count', '1', ...both], {
    env: { DUNLIN_SUB_TOKEN: jwt(SECRET, { sub: 'anna', channel: 'a' }) },
  });
  await until('it is subscribed', 10_000, () => sub.stderr.includes('subscribed at'));
  assert.ok(!readFileSync(`/proc/${sub.pid}/cmdline`, 'utf8').includes(KEY), 'ps shows the key');
  assert.equal((await tool('pub', 'a', 1, ...both)).status, 0);
  assert.equal((await within('sub ends', 10_000, sub.exited)).stdout, '1 1\n');
});

story('status judges a peer without an admin port by its /readyz', async () => {
  const [peer] = (await new Cluster({ peers: 1 }).plan()).peers;
  peer.adminAddr = 'none';
  peer.admin = peer.url;
  await peer.start().ready();
  const text = await tool('status', '--server', peer.url);
  assert.equal(text.status, 0, text.stderr);
  assert.ok(text.stdout.startsWith(`${peer.url}: ready`), text.stdout);
  const [server] = JSON.parse((await tool('status', '--json', '--server', peer.url)).stdout).servers;
  assert.deepEqual([server.reachable, server.ready, server.info.result.nodes.length], [true, true, 1]);
});

story('a peer without majority: pub is refused, a voter can be declared gone', async () => {
  const cluster = await startCluster();
  const [left, ...others] = cluster.peers;
  await Promise.all(others.map((peer) => peer.kill()));
  await until('it is not ready', 20_000, async () => (await left.readyz()).status === 503);
  const server = ['--server', left.url];
  const { reason } = JSON.parse((await left.readyz()).text);
  const status = await tool('status', '--server', left.statusUrl);
  assert.match(status.stdout, /^n1 +NOT READY /m);
  assert.ok(status.stdout.includes(`n1 is not ready (no_majority): ${reason};`), status.stdout);
  const pub = await tool('pub', 'a', 1, '--timeout', 300, '--json', ...server);
  assert.equal(pub.status, 1, pub.stderr);
  assert.match(pub.stderr, /not published/);
  const said = JSON.parse(pub.stdout);
  assert.equal(said.outcome, 'refused');
  assert.equal(said.error.code, 100);
  for (const name of [left.name, 'n9']) {
    const forget = await tool('voters', 'forget', name, '--server', left.admin);
    assert.equal(forget.status, 1, forget.stderr);
    assert.match(forget.stderr, /no other voter has this name/);
  }
  const log = left.log.findLast((line) => / unready /.test(line));
  assert.match(log, / name=n1 code=\w+( missing=\S+ causes=\S+)? why=".+"/);
});

story('a /status without a verdict is no ground for any advice', async () => {
  const body = JSON.stringify({ name: 'n1', ready: true, missing: [], whole: true, voters: [{ name: 'n1' }] });
  const peer = createServer((req, res) => res.end(body)).unref();
  await new Promise((resolve) => peer.listen(0, '127.0.0.1', resolve));
  for (const command of [['status', '--can-stop', 'n1'], ['voters', 'list'], ['rebalance'], ['doctor']]) {
    const it = await tool(...command, '--server', `http://127.0.0.1:${peer.address().port}`);
    assert.notEqual(it.status, 0, command.join(' '));
    assert.match(it.stdout + it.stderr, /no \/status there/);
  }
  peer.close();
});

story('pub names a server that is no peer', async () => {
  for (const status of [200, 404, 501]) {
    const server = createServer((req, res) => res.writeHead(status).end('<html></html>')).unref();
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    const it = await tool('pub', 'news', '1', '--server', `127.0.0.1:${server.address().port}`);
    assert.equal(it.status, 1);
    assert.match(it.stderr, new RegExp(`answers HTTP ${status}; is it a peer's client port\\?`));
    server.close();
  }
});

story('pub says when the outcome is unknown, and how to repeat the publish', async () => {
  const unknown = '{"error":{"code":1000,"message":"outcome unknown"}}';
  const answers = [
    [200, unknown, 75],
    [502, '<html>Bad Gateway</html>', 75],
    [403, '<html>Forbidden</html>', 1],
  ];
  for (const [code, body, status] of answers) {
    const proxy = createServer((req, res) => res.writeHead(code).end(body));
    await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${proxy.address().port}`;
    const pub = await tool('pub', 'a', 1, '--timeout', 300, '--key', 'k1', '--json', '--server', url);
    proxy.close();
    assert.equal(pub.status, status, pub.stderr);
    assert.match(pub.stderr, status === 75 ? /outcome unknown.*--key k1/s : /not published/);
    assert.equal(JSON.parse(pub.stdout).outcome, status === 75 ? 'unknown' : 'refused');
  }
});

story('commands leave a frozen server for the next, and pub keeps its timeout', async () => {
  const { peers: [peer] } = await startCluster({ peers: 1 });
  const waitedMs = [];
  const frozen = createServer(({ socket }) => {
    const since = performance.now();
    socket.on('close', () => waitedMs.push(performance.now() - since));
  });
  await new Promise((resolve) => frozen.listen(0, '127.0.0.1', resolve));
  frozen.unref();
  const url = `http://127.0.0.1:${frozen.address().port}`;
  const both = ['--server', `${url},${peer.url}=0`];
  const ended = await Promise.all([
    tool('pub', 'a', 1, '--timeout', 6000, ...both),
    tool('history', 'a', ...both),
    tool('pub', 'a', 1, '--timeout', 1000, '--server', url),
  ]);
  assert.deepEqual(ended.map(({ status }) => status), [0, 0, 75], ended.map(({ stderr }) => stderr).join(''));
  await until('all have hung up', 10_000, () => waitedMs.length === 3);
  assert.ok(Math.max(...waitedMs) < 7500, `none waits the 8 s of a lone server: ${waitedMs}`);
});

story('two voters wait for a third that never starts, until it is declared gone', async () => {
  const cluster = new Cluster({ dev: true });
  await cluster.plan();
  const [n1, n2, n3] = cluster.peers;
  const server = ['--server', n2.admin];
  for (const peer of [n1, n2]) peer.start();
  // Until n1 is heard, it waits for that one too.
  await until('it says that it waits for n3 only', 20_000, async () => {
    const body = (await n2.readyz().catch(() => undefined))?.json();
    return body?.code === 'waiting_for_voters' && body.missing.join() === n3.name;
  });
  await until('so does its log', 5000, () =>
    n2.log.some((line) => / unready name=n2 code=waiting_for_voters missing=n3 causes=not_found why="/.test(line)),
  );
  const status = await tool('status', '--server', n2.statusUrl);
  assert.match(status.stdout, /missing: n3 \(not_found\)/);
  const heard = await tool('voters', 'forget', n1.name, ...server);
  assert.equal(heard.status, 1, 'a voter that is heard is not forgotten');
  assert.match(heard.stderr, /alive/);
  const gone = await tool('voters', 'forget', n3.name, '--json', ...server);
  assert.equal(gone.status, 0, gone.stderr);
  assert.deepEqual(JSON.parse(gone.stdout), { result: {} });
  await Promise.all([n1.ready(), n2.ready()]);
  await call(n1, 'publish', { channel: 'a', data: 1 });
  n3.start(); // after all
  await n3.ready();
  await caughtUp([n3], 'a', 1);
});

story('keygen and token', async () => {
  const path = join(scratchDir(), 'cluster.key');
  assert.equal((await tool('keygen', '--out', path)).status, 0);
  assert.match(readFileSync(path, 'utf8'), /^[0-9a-f]{64}\n$/);
  assert.equal(statSync(path).mode & 0o777, 0o600);
  const twice = await tool('keygen', '--out', path);
  assert.equal(twice.status, 71);
  assert.match(twice.stderr, /cluster\.key/);
  const printed = await tool('keygen');
  assert.match(printed.stdout, /^[0-9a-f]{64}\n$/);
  assert.notEqual(printed.stdout, readFileSync(path, 'utf8'));
  assert.match(JSON.parse((await tool('keygen', '--json')).stdout).key, /^[0-9a-f]{64}$/);

  const made = await tool(
    'token',
    '--secret',
    's',
    '--user',
    'anna',
    '--channel',
    'c',
    '--exp',
    60,
  );
  const claims = JSON.parse(Buffer.from(made.stdout.split('.')[1], 'base64url'));
  assert.equal(claims.sub, 'anna');
  assert.equal(claims.channel, 'c');
  assert.ok(Math.abs(claims.exp - Date.now() / 1000 - 60) < 10);
  assert.equal(made.stdout.trim().split('.')[2], jwt('s', claims).split('.')[2], 'signed as HS256');
  assert.equal((await tool('token')).status, 64);
});

story('bad usage exits with 64 and names the word', async () => {
  for (const [args, pattern] of [
    [[], /Usage/],
    [['nothing'], /nothing/],
    [['pub', 'a'], /missing/],
    [['pub', 'a', '{'], /JSON/],
    [['sub', 'a', '--since', 'x'], /EPOCH:SEQ/],
    [['pub', 'a', '1', '--wrong'], /--wrong/],
    [['dev', '--peers', '99'], /99/],
    [['status', '--server', 'nonsense://x'], /nonsense/],
    [['voters', 'forget'], /missing/],
    [['voters', 'list', 'n1'], /list/],
  ]) {
    const it = await tool(...args);
    assert.equal(it.status, 64, `${args.join(' ')}: ${it.stderr}`);
    assert.match(it.stderr, pattern, args.join(' '));
  }
  const words = run('sh', ['-c', 'exec "$0" voters forget "$(printf "\\377")"', dunlin]);
  await within('voters forget ends', 10_000, words.exited);
  assert.equal(words.status, 64, words.stderr);
  for (const command of ['dev', 'pub', 'sub', 'status', 'doctor', 'voters', 'bench', 'token', 'keygen'])
    assert.equal((await tool(command, '--help')).status, 0, command);
});

story('benches have their keys in JSON', async () => {
  const cluster = await startCluster();
  const servers = cluster.peers.map((p) => p.url).join(',');
  const bench = async (...args) => {
    const it = run(dunlinBench, [...args, '--server', servers, '--json'].map(String));
    await within(`dunlin-bench ${args[0]} ends`, 60_000, it.exited);
    assert.equal(it.status, 0, it.stderr);
    return JSON.parse(it.stdout);
  };
  const fanout = await bench('fanout', '--subscribers', 30, '--messages', pick(50, 200));
  for (const key of ['deliveries_per_s', 'raw_sends_per_s', 'ratio'])
    assert.ok(fanout[key] > 0, `fanout.${key}: ${JSON.stringify(fanout)}`);
  const publish = await bench('publish', '--count', pick(50, 300));
  for (const key of ['acked_per_s', 'raw_rtt_us', 'ratio'])
    assert.ok(publish[key] > 0, `publish.${key}: ${JSON.stringify(publish)}`);
  assert.ok(publish.latency_us.p50 > 0 && publish.latency_us.p99 >= publish.latency_us.p50);
  const [peer] = cluster.peers;
  const connections = await bench('connections', '--pid', peer.process.pid, '--connections', 50);
  assert.equal(connections.connections, 50);
  assert.equal(typeof connections.bytes_per_connection, 'number');
  cluster.peers[2].expectExit = true;
  const recover = await bench(
    'recover',
    '--pid',
    cluster.peers[2].process.pid,
    '--clients',
    12,
    '--after',
    2000,
  );
  assert.equal(recover.clients, 12);
  assert.ok(recover.disconnected > 0, JSON.stringify(recover));
  assert.equal(recover.resumed, recover.disconnected);
  assert.equal(recover.out_of_order, 0);
  assert.equal(recover.behind, 0);
  assert.ok(recover.publish_gap_ms >= 0 && recover.resumed_ms.p99 >= recover.resumed_ms.p50);
});

story('only the hard limit on open files bounds the connections of dunlin-bench', async () => {
  const { peers: [peer] } = await startCluster({ peers: 1 });
  const bench = (count) => {
    const words = ['connections', '--server', peer.url, '--pid', peer.process.pid, '--connections', count];
    return within('dunlin-bench ends', 60_000, run('prlimit', ['--nofile=64:500', dunlinBench, ...words.map(String)]).exited);
  };
  assert.equal((await bench(200)).status, 0);
  assert.match((await bench(100_000)).stderr, /100000 connections need more open files than the 500 .*ulimit -Hn/);
});
