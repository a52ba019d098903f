// `dunlin doctor` finds what is wrong: in the configuration, between hosts, and on the host itself.
import assert from 'node:assert/strict';
import { lookup } from 'node:dns/promises';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlin, dunlind } from '../lib/env.mjs';
import { Cluster, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

async function doctor(args, ns = []) {
  const words = [...ns, dunlin, 'doctor', '--json', ...args];
  const it = await within('the doctor ends', 60_000, run(words[0], words.slice(1)).exited);
  assert.equal(it.stderr, '');
  const { checks, failed } = JSON.parse(it.stdout);
  assert.equal(it.status, failed ? 1 : 0);
  assert.equal(failed, checks.some((c) => c.result === 'fail'));
  for (const c of checks) assert.equal(c.remedy === undefined, c.result === 'ok', JSON.stringify(c));
  return checks;
}

/** What the findings of one check say. */
const say = (checks, check, result) =>
  checks.filter((c) => c.check === check && c.result === result).map((c) => c.what);

/** As the peer's command line has it, in a file. */
function fileOf(peer, more = '') {
  const path = join(scratchDir(), `doctor-${peer.name}.yaml`);
  const { peers, voters } = peer.cluster;
  const text =
    `name: ${peer.name}\nvoters: [${voters}]\njoin: [${peers.map((p) => `"${p.gossipAddr}"`)}]\n` +
    `client: {listen: "${peer.clientAddr}"}\ngossip: {listen: "${peer.gossipAddr}"}\n` +
    `replication: {listen: "${peer.replicationAddr}"}\n` +
    (peer.adminAddr === undefined ? '' : `admin: {listen: "${peer.adminAddr}"}\n`) +
    more;
  writeFileSync(path, text);
  return path;
}

story('secrets in the variables of the running peer are no fault', async () => {
  const secret = join(scratchDir(), 'api.key');
  writeFileSync(secret, randomBytes(16).toString('hex'));
  chmodSync(secret, 0o600);
  const env = { DUNLIN_CLUSTER_KEY: randomBytes(32).toString('hex'), DUNLIN_API_KEY_FILE: secret };
  // Such an address needs a cluster key. The command line replaces it with one on loopback.
  const cluster = await startCluster({ peers: 1, env, config: 'gossip: {listen: ":7946"}\n' });
  const [peer] = cluster.peers;
  const args = ['--config', cluster.configFile(peer), '--server', peer.statusUrl];
  const results = async () => (await doctor(args)).filter((c) => c.check === 'configuration');
  assert.deepEqual((await results()).map((c) => c.result), ['ok']);
  chmodSync(secret, 0o644);
  assert.deepEqual((await results()).map((c) => c.result), ['ok', 'warn']);
  await peer.kill();
  assert.match((await results())[0].remedy, /if the service has it in a variable/);
});

story('a healthy cluster, a dead peer, faults in the file', async () => {
  const cluster = await startCluster();
  const [n1, n2, n3] = cluster.peers;
  const name = ['--dns', `localhost:${n1.ports.client}`];
  const well = await until('all have reported', 10_000, async () => {
    const checks = await doctor(['--config', fileOf(n1), ...name]);
    return say(checks, 'contact', 'ok').length === 3 && checks;
  });
  assert.ok(!well.some((c) => c.result === 'fail'), JSON.stringify(well));
  // On most hosts localhost is also ::1, where these peers do not listen.
  const silent = say(well, 'dns', 'warn').filter((t) => /^1 of 2 addresses of localhost do not answer: \[::1\]/.test(t));
  const hasIPv6 = (await lookup('localhost', { all: true })).some(({ family }) => family === 6);
  assert.deepEqual([say(well, 'dns', 'ok').length, silent.length], hasIPv6 ? [3, 1] : [4, 0]);
  const ports = `gossip ${n2.gossipAddr}, replication ${n2.replicationAddr}, client ${n2.clientAddr}`;
  assert.ok(say(well, 'ports', 'ok').some((t) => t.startsWith(`n2 takes connections at ${ports}`)));
  assert.equal(say(well, 'mtu', 'ok').length, 2);
  for (const check of ['open_files', 'memory', 'clock', 'somaxconn', 'port_range'])
    assert.equal(well.filter((c) => c.check === check).length, 1, check);

  const greedy = await doctor(['--config', fileOf(n1, 'store: {max_memory: 100000GiB}\n')]);
  assert.match(say(greedy, 'memory', 'fail')[0], /max_memory=102400000MiB/);

  await n3.kill();
  const ill = await until('n1 misses n3', 10_000, async () => {
    const checks = await doctor(['--server', n1.statusUrl]);
    return say(checks, 'contact', 'fail').includes('n1 misses n3 (dead)') && checks;
  });
  assert.match(say(ill, 'ports', 'fail')[0], /^n3 does not answer at gossip \S+ \(Connection refused\)/);

  const faulty = await doctor(['--config', fileOf(n1, 'stoer: 1\n'), '--server', n1.statusUrl]);
  assert.match(say(faulty, 'configuration', 'fail')[0], /:\d: unknown key "stoer"/);
  const lists = join(scratchDir(), 'lists.yaml');
  writeFileSync(lists, `name: n1\nvoters: [n1]\njoin: ["[::1]:9", "${n2.gossipAddr}"]\n`);
  const half = await doctor(['--config', lists, '--server', n1.statusUrl]);
  assert.match(say(half, 'dns', 'fail')[0], /^1 of 1 addresses of ::1 do not answer/);
  assert.deepEqual(say(half, 'dns', 'ok'), [`${n2.gossipAddr} answers`]);
  const nowhere = await doctor(['--dns', 'no.such.name.invalid', '--server', n1.statusUrl]);
  assert.match(say(nowhere, 'dns', 'fail')[0], /^no\.such\.name\.invalid has no address/);
});

/** Two hosts with a cable between them; undefined if this user may not make any. */
function twoHosts() {
  const [a, b] = ['a', 'b'].map((end) => `dunlin-doc-${process.pid}-${end}`);
  const ip = (...args) => execFileSync('ip', args, { stdio: 'pipe' });
  const remove = () => {
    for (const ns of [a, b])
      try {
        ip('netns', 'del', ns);
      } catch {
        // it was not made
      }
  };
  process.on('exit', remove);
  try {
    ip('netns', 'add', a);
    ip('netns', 'add', b);
    ip('link', 'add', 'eth0', 'netns', a, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', b);
    for (const [i, ns] of [a, b].entries()) {
      ip('-n', ns, 'addr', 'add', `10.99.77.${i + 1}/24`, 'dev', 'eth0');
      ip('-n', ns, 'link', 'set', 'eth0', 'up');
      ip('-n', ns, 'link', 'set', 'lo', 'up');
    }
  } catch (error) {
    console.log(`skipped: this user may not make network namespaces: ${error.message}`);
    return undefined;
  }
  return [a, b].map((ns) => ['ip', 'netns', 'exec', ns]);
}

story('a link that loses large packets, a closed port and a small backlog', async () => {
  const hosts = twoHosts();
  if (hosts === undefined) return;
  const [a, b] = hosts;
  const on = (host, ...words) => execFileSync(host[0], [...host.slice(1), ...words], { stdio: 'pipe' });
  const key = join(scratchDir(), 'cluster.key');
  writeFileSync(key, `${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const more = `cluster: {key_file: "${key}"}\nclient: {insecure: true}\n`;
  const cluster = await new Cluster({ config: more }).plan();
  for (const [i, peer] of cluster.peers.entries()) {
    const host = i === 0 ? a : b;
    if (i === 1) peer.ports = cluster.peers[0].ports; // as on two real hosts
    for (const port of Object.keys(peer.ports))
      peer[`${port}Addr`] = `10.99.77.${i === 0 ? 1 : 2}:${peer.ports[port]}`;
    const own = peer.args.bind(peer);
    peer.program = host[0];
    peer.args = () => [...host.slice(1), dunlind, ...own()];
  }
  for (const peer of cluster.peers) peer.start();
  for (const peer of cluster.peers) await peer.logged(/ ready name=/, 30_000);
  const [n1, n2] = cluster.peers;
  const args = ['--config', fileOf(n1, `cluster: {key_file: "${key}"}\n`)];

  on(a, 'sh', '-c', 'echo 16 > /proc/sys/net/core/somaxconn');
  const well = await until('all have reported', 10_000, async () => {
    const checks = await doctor(args, a);
    return say(checks, 'contact', 'ok').length === 3 && checks;
  });
  assert.equal(say(well, 'mtu', 'ok').filter((t) => / \(MTU 1500\)$/.test(t)).length, 2);
  assert.match(say(well, 'somaxconn', 'warn')[0], /somaxconn is 16;/);

  // All links are as bad, so no two peers form a majority.
  on(b, 'nft', 'add table inet t; add chain inet t i { type filter hook input priority 0; }');
  on(b, 'nft', `add rule inet t i tcp dport ${n2.ports.replication} drop`);
  on(b, 'nft', 'add rule inet t i ip length > 1300 drop');
  const ill = await doctor(args, a);
  assert.match(say(ill, 'mtu', 'fail')[0], /^small packets reach n2, but large ones get lost/);
  const closed = `n2 does not answer at replication ${n2.replicationAddr} (Connection timed out)`;
  assert.ok(say(ill, 'ports', 'fail').includes(closed), JSON.stringify(ill));

  await until('n1 hears no more of n2', 20_000, async () => {
    const checks = await doctor(args, a);
    const cut = say(checks, 'contact', 'fail').some((t) => /^n1 misses n2/.test(t));
    return cut && say(checks, 'mtu', 'fail').some((t) => /reach n2/.test(t));
  });
});
