// Peers that find each other by DNS names, each on a machine of its own (a network namespace):
// one name for all of them, names with addresses of both families, machines with only one family, the
// address that a peer advertises, and a machine that was replaced by one whose clock is behind.
// All of it happens in namespaces of this process, so nothing is left of it however it ends.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Net } from '../../lab/net.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { enter, NET4, NET6, startNameServer, startNetwork } from '../lib/lan.mjs';
import { until } from '../lib/wait.mjs';

const NAMES = ['n1', 'n2', 'n3'];
const READY_MS = 10_000;
const AGAIN_MS_MAX = 5000; // between two lookups of a peer that looks for others
const CLOCK_BEHIND = '-600s';

const run = (program, ...args) => execFileSync(program, args, { stdio: 'pipe', encoding: 'utf8' });

const dir = enter(import.meta.url);
const net = new Net('');
const peers = new Set();
const asked = new Map(); // name -> when the name server was last asked for it

class Machine {
  constructor(index, { v4 = true, v6 = true, first = 'true' } = {}) {
    this.port = `m${index}`;
    this.v4 = `${NET4}.${index}`;
    this.v6 = `${NET6}${index}`;
    this.hosts = { v4: v4 && this.v4, v6: v6 && `[${this.v6}]` };
    this.host = this.hosts.v4 || this.hosts.v6;
    net.add(this.port, this.v4);
    this.sh(v6 ? `ip addr add ${this.v6}/64 dev eth0 nodad` : 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6');
    if (!v4) this.sh(`ip addr del ${this.v4}/24 dev eth0`);
    this.sh(first);
  }

  sh(commands) {
    return run(...net.words(this.port, 'sh', '-ec', commands));
  }

  /** Which of the machine's addresses accept connections at @port: 'v4', 'v6', both or none. */
  async families(port) {
    const found = [];
    for (const [family, host] of Object.entries(this.hosts))
      if (host) await request(`http://${host}:${port}/healthz`, { timeoutMs: 5000, agent: false }).then(() => found.push(family), () => {});
    return found.join();
  }
}

class Peer {
  /** Without @any, the listeners have their defaults. Without @voters it is an edge, or without @seed too, alone. */
  constructor(name, machine, seed, { any, clock, voters = NAMES, more = [], env } = {}) {
    this.name = name;
    this.machine = machine;
    this.log = '';
    const sets = ['client.insecure=true', `cluster.key_file=${dir}/key`];
    const words = [
      ...(clock === undefined ? [] : ['faketime', '--exclude-monotonic', '-f', clock]),
      ...[dunlind, '--name', name, '--set', 'workers=1'],
      ...(voters.length === 0 ? [] : ['--voters', voters.join()]),
      ...(seed === undefined ? [] : ['--join', seed]),
      ...(any === undefined ? [] : ['--gossip', `${any}:7946`, '--replication', `${any}:7947`, '--client', `${any}:8000`]),
      ...sets.flatMap((set) => ['--set', set]),
      ...more,
    ];
    const [program, ...args] = net.words(machine.port, ...words);
    this.child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, ...env } });
    this.child.stderr.on('data', (part) => {
      this.log += part;
    });
    this.exited = new Promise((resolve) => this.child.once('exit', resolve));
    peers.add(this);
  }

  ready() {
    return until(`${this.name} is ready`, READY_MS, async () => {
      const url = `http://${this.machine.host}:8000/readyz`;
      const res = await request(url, { timeoutMs: 1000, agent: false });
      return res.status === 200 || Promise.reject(new Error(res.text));
    });
  }

  logged(pattern, ms = 5000) {
    return until(`${this.name} logs ${pattern}`, ms, () => pattern.test(this.log));
  }

  async kill() {
    this.child.kill('SIGKILL');
    await this.exited;
    peers.delete(this);
  }
}

const allReady = (list) => Promise.all(list.map((peer) => peer.ready()));
const killAll = () => Promise.all([...peers].map((peer) => peer.kill()));

const stories = {
  async 'one name for all, whose addresses appear one after the other'() {
    const machines = [11, 12, 13].map((index) => new Machine(index));
    const line = (machine) => `${machine.v4} all.test`;
    const first = new Peer('n1', machines[0], 'all.test:7946');
    await first.logged(/seed_unresolved join=all\.test:7946 why=.* remedy=/);
    publish(line(machines[0]));
    await first.logged(/swim_joined name=n1 .*members=1/);
    publish(...machines.map(line));
    const others = [1, 2].map((i) => new Peer(NAMES[i], machines[i], 'all.test:7946'));
    await allReady([first, ...others]);
  },

  async 'addresses of both families, where only IPv4 is listened on'() {
    const machines = [21, 22, 23].map((index) => new Machine(index));
    publish(...machines.flatMap((machine) => [`${machine.v6} both.test`, `${machine.v4} both.test`]));
    await allReady(NAMES.map((name, i) => new Peer(name, machines[i], 'both.test:7946', { any: '0.0.0.0' })));
    assert.equal(await machines[0].families(8000), 'v4');
  },

  async 'machines without IPv4'() {
    const machines = [31, 32, 33].map((index) => new Machine(index, { v4: false }));
    publish(...machines.map((machine) => `${machine.v6} six.test`));
    const wrong = new Peer('n1', machines[0], 'six.test:7946', { any: '0.0.0.0' });
    await wrong.logged(/0\.0\.0\.0:7946: this host has no address of that family; .*\[::\]:PORT/);
    assert.equal(await wrong.exited, 71);
    const list = NAMES.map((name, i) => new Peer(name, machines[i], 'six.test:7946', { any: i === 2 ? '[::]' : undefined }));
    await allReady(list);
    await list[0].logged(/advertised gossip=\[fd56::31\]:7946 replication=\[fd56::31\]:7947/);
    assert.equal(await machines[0].families(7948), 'v6');
    const reached = /n2 takes connections at gossip \[fd56::32\]:7946, .* admin \[fd56::32\]:7948/;
    await until('doctor reaches the others', READY_MS, () => reached.test(machines[0].sh(`${dunlin} doctor || true`)));
    const alone = new Machine(34, { v4: false });
    const dev = spawn('nsenter', net.words(alone.port, dunlind, '--dev').slice(1), { stdio: 'ignore' });
    await until('a peer without a key serves on loopback', READY_MS, () => alone.sh(`${dunlin} pub a 1 --timeout 1`));
    assert.equal(await alone.families(8000), '');
    dev.kill('SIGKILL');
  },

  async 'defaults with bindv6only, with IPv6 turned off, and with a public IPv6 address'() {
    const machines = [
      new Machine(51, { first: 'echo 1 >/proc/sys/net/ipv6/bindv6only' }),
      new Machine(52, { v6: false }),
      new Machine(53, { first: 'ip addr add 2001:db8::53/64 dev eth0 nodad' }),
    ];
    publish(...machines.map((machine) => `${machine.v4} mixed.test`));
    const list = NAMES.map((name, i) => new Peer(name, machines[i], 'mixed.test:7946', { more: ['--set', 'client.metrics=trusted'] }));
    await allReady(list);
    for (const port of [8000, 7948])
      assert.deepEqual(await Promise.all(machines.map((machine) => machine.families(port))), ['v4,v6', 'v4', 'v4']);
    // An IPv4 client of an IPv6 socket is still trusted on loopback, and logs show its plain address.
    assert.match(machines[0].sh('curl -sf http://127.0.0.1:8000/metrics'), /^dunlin_ready 1/m);
    writeFileSync(join(dir, 'other.key'), run(dunlin, 'keygen'), { mode: 0o600 });
    const more = ['--set', `cluster.key_file=${dir}/other.key`, '--admin', ':7948'];
    const other = new Machine(54, { first: 'ip addr add 2001:db8::54/64 dev eth0 nodad' });
    new Peer('e1', other, `${machines[0].v4}:7946`, { voters: [], more });
    await list[0].logged(/=192\.168\.56\.54:\d+/);
    assert.equal(await other.families(7948), 'v4,v6');
  },

  async 'a peer without join advertises the address that others can reach'() {
    const link = (name, address) => `ip link add ${name} type veth peer name to-${name};
      ip addr add ${address} dev ${name}; ip link set ${name} up; ip link set to-${name} up`;
    // Addresses are listed in the order of their links, so in the first two the wrong one is on eth0, which is older.
    const wrongFirst = (index) => `ip addr del ${NET4}.${index}/24 dev eth0; ip addr add 172.17.0.1/16 dev eth0; ${link('lan', `${NET4}.${index}/24`)}`;
    const rows = [
      [61, true, `${wrongFirst(61)}; ip route add default via 172.17.0.2 metric 200; ip route add default via ${NET4}.1 metric 100`],
      [62, true, `${wrongFirst(62)}; ip link set eth0 down; ip link set eth0 name docker0 up`],
      [63, false, `${link('lan', '10.1.0.1/24')}; ip route add default via ${NET6}1`],
      [64, false, `${link('v4if0', '169.254.172.2/22')}; ip route add default via 169.254.172.1`],
    ];
    for (const [index, v4, first] of rows) {
      const machine = new Machine(index, { v4, first });
      const want = machine.host;
      const peer = new Peer('n1', machine, undefined, { voters: [] });
      await peer.logged(/advertised /);
      assert.ok(peer.log.includes(`advertised gossip=${want}:7946 replication=${want}:7947 client=${want}:8000`));
      await peer.kill();
    }
  },

  async 'an edge asks past the search domains, rarely while it is ready, and soon when it is not'() {
    const [first, second, edgeMachine] = [71, 72, 73].map((index) => new Machine(index));
    publish(`${first.v4} calm.test`, `${second.v4} calm.test.corp.test`);
    const voter = new Peer('n1', first, undefined, { voters: ['n1'] });
    const env = { LOCALDOMAIN: 'corp.test', RES_OPTIONS: 'ndots:5' };
    const edge = new Peer('e1', edgeMachine, 'calm.test.:7946', { voters: [], env });
    await edge.ready();
    const quiet = () => performance.now() - asked.get('calm.test') > AGAIN_MS_MAX + 500;
    await until('the edge has stopped asking', 30_000, quiet);
    assert.ok(!asked.has('calm.test.corp.test'));
    publish(`${second.v4} calm.test`);
    await voter.kill();
    const begun = performance.now();
    await edge.logged(/seed_found join=calm\.test\.:7946 count=1 addrs=192\.168\.56\.72/, 20_000);
    console.log(`  the new address was found after ${Math.round(performance.now() - begun)} ms`);
  },

  async 'a machine replaced by one whose clock is behind'() {
    const machines = [41, 42, 43, 44].map((index) => new Machine(index));
    publish(...machines.map((machine) => `${machine.v4} late.test`));
    const start = (i, machine, options) => new Peer(NAMES[i], machine, 'late.test:7946', options);
    const list = [0, 1, 2].map((i) => start(i, machines[i]));
    await allReady(list);
    const thief = start(2, machines[3], { clock: CLOCK_BEHIND });
    await thief.logged(/name_taken name=n3 at=192\.168\.56\.43:7946 /);
    await thief.kill();
    await list[2].kill();
    const late = start(2, machines[3], { clock: CLOCK_BEHIND });
    await late.ready();
    await late.logged(/clock_skew name=n3 peer=n[12] ahead_ms=(59|60)\d{4} remedy=/);
    const admin = `http://${machines[3].host}:7948`;
    const { text } = await request(`${admin}/metrics`, { agent: false });
    assert.match(text, /^dunlin_clock_skew_seconds (59|60)\d\b/m);
    await until('the status tells it', READY_MS, () =>
      /clocks: that of n[12] is (59|60)\d\.\d s ahead of/.test(run(dunlin, 'status', '--server', admin)),
    );
  },
};

startNetwork(net);
writeFileSync(join(dir, 'key'), run(dunlin, 'keygen'), { mode: 0o600 });
const dns = await startNameServer(dir, { onQuery: (name) => asked.set(name, performance.now()) });
const publish = (...lines) => dns.publish(...lines);
let status = 0;
for (const [name, story] of Object.entries(stories)) {
  const begun = performance.now();
  try {
    await story();
    console.log(`ok: ${name} (${((performance.now() - begun) / 1000).toFixed(1)} s)`);
  } catch (error) {
    status = 1;
    console.log(`FAILED: ${name}: ${error.stack}`);
    for (const peer of peers) console.log(`==== ${peer.name} at ${peer.machine.host}\n${peer.log}`);
  }
  await killAll();
}
process.exit(status);
