// Clients that find the peers by one DNS name, as on three machines: the peers are at .11 to .13,
// clients at .10 and .14. A resolver sorts the addresses for the first of them so that .11 always
// comes first, and for the second so that it always comes last.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Net } from '../../lab/net.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { enter, NET4, startNameServer, startNetwork } from '../lib/lan.mjs';
import { until, within } from '../lib/wait.mjs';

const VOTERS = { n1: 11, n2: 12, n3: 13 };
const CLIENTS = { near: 10, far: 14 };
const ALL = 'http://dunlin.test:8000';
const NOBODY = 99; // no machine has this address

const address = (index) => `${NET4}.${index}`;
const dir = enter(import.meta.url);
const net = new Net('');
const peers = {};

function startPeer(name) {
  const [program, ...args] = net.words(
    name,
    ...[dunlind, '--name', name, '--voters', Object.keys(VOTERS).join()],
    ...['--join', Object.values(VOTERS).map((index) => `${address(index)}:7946`).join()],
    ...['--gossip', '0.0.0.0:7946', '--replication', '0.0.0.0:7947', '--client', '0.0.0.0:8000'],
    ...['--set', 'client.insecure=true', '--set', `cluster.key_file=${dir}/key`],
  );
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const peer = { log: '', exited: new Promise((resolve) => child.once('exit', resolve)) };
  child.stderr.on('data', (part) => {
    peer.log += part;
  });
  peer.kill = () => {
    child.kill('SIGKILL');
    return peer.exited;
  };
  peers[name] = peer;
}

const ready = (...names) =>
  Promise.all(
    names.map((name) =>
      until(`${name} is ready`, 15_000, async () => {
        const url = `http://${address(VOTERS[name])}:8000/readyz`;
        return (await request(url, { timeoutMs: 1000, agent: false })).status === 200;
      }),
    ),
  );

/** dunlin on machine @client; resolves to its output when it ends well. */
async function tool(client, args, input) {
  const [program, ...words] = net.words(client, dunlin, ...args.map(String));
  const child = spawn(program, words, { stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'] });
  const said = { stdout: '', stderr: '' };
  for (const name of Object.keys(said))
    child[name].on('data', (part) => {
      said[name] += part;
    });
  child.stdin?.end(input);
  const ended = new Promise((resolve) => child.once('close', resolve));
  const status = await within(`dunlin ${args[0]} ends`, 60_000, ended);
  assert.equal(status, 0, said.stderr);
  return said.stdout;
}

/** Publishes @count messages, each by a connection of its own; what each was answered. */
async function publish(client, server, count) {
  const args = ['pub', 'a', '--lines', '--json', '--server', server];
  const lines = (await tool(client, args, '1\n'.repeat(count))).trim().split('\n');
  assert.equal(lines.length, count);
  return lines.map((line) => JSON.parse(line));
}

/** How many connections machine @client has begun. */
function opened(client) {
  const [program, ...words] = net.words(client, 'cat', '/proc/self/net/snmp');
  const text = execFileSync(program, words, { encoding: 'utf8' });
  const [names, values] = text.match(/^Tcp: .*$/gm).map((line) => line.split(' '));
  return Number(values[names.indexOf('ActiveOpens')]);
}

/** Three runs, of which one must do: a peer that is not ready for a moment is passed over. */
async function spreads(client, server, weights, runs = 3) {
  const count = 1500;
  const hits = {};
  for (const answer of await publish(client, server, count))
    hits[answer.address] = (hits[answer.address] ?? 0) + 1;
  const total = weights.reduce((sum, weight) => sum + weight);
  const fair = Object.values(VOTERS).every((index, i) => {
    const share = (count * weights[i]) / total;
    return Math.abs((hits[address(index)] ?? 0) - share) < share / 5;
  });
  if (fair) return;
  console.log(`  not spread by weight: ${client}: ${JSON.stringify(hits)}`);
  assert.ok(runs > 1, 'three times in a row');
  await spreads(client, server, weights, runs - 1);
}

class Subscriber {
  constructor(client, server) {
    const [program, ...words] = net.words(client, dunlin, 'sub', 'a', '--server', server);
    this.notices = [];
    this.messages = [];
    this.child = spawn(program, words, { stdio: ['ignore', 'pipe', 'pipe'] });
    createInterface(this.child.stderr).on('line', (line) => this.notices.push(line));
    createInterface(this.child.stdout).on('line', (line) => this.messages.push(line));
  }

  /** Resolves when it is subscribed at @index; from notice @from on. */
  at(index, from = 0) {
    return until(`it is subscribed at .${index}`, 15_000, () => {
      const here = this.notices.slice(from).some((line) => line.endsWith(` (${address(index)})`));
      return here || Promise.reject(new Error(this.notices.join('\n')));
    });
  }
}

/** The name loses the address of peer @from and gets that of @to; then @from dies. */
async function moves(client, ttl, from, to) {
  await dns.stop();
  dns = await startNameServer(dir, { ttl });
  const name = `move${ttl}.test`;
  dns.publish(`${address(VOTERS[from])} ${name}`);
  const sub = new Subscriber(client, `http://${name}:8000`);
  await sub.at(VOTERS[from]);
  dns.publish(`${address(VOTERS[to])} ${name}`);
  const seen = sub.notices.length;
  await peers[from].kill();
  await sub.at(VOTERS[to], seen);
  const [, first] = /next attempt in (\d+) ms$/.exec(sub.notices[seen]);
  assert.ok(Number(first) <= 100, sub.notices[seen]);
  await tool('far', ['pub', 'a', '"moved"', '--server', `http://${address(VOTERS[to])}:8000`]);
  await until('the message', 5000, () => sub.messages.at(-1)?.endsWith(' "moved"'));
  assert.ok(!sub.notices.some((line) => /gap/.test(line)), sub.notices.join('\n'));
  sub.child.kill('SIGKILL');
  startPeer(from);
  await ready(...Object.keys(VOTERS));
}

async function overtakes(client) {
  const server = 'http://dead.test:8000';
  dns.publish(...[VOTERS.n1, NOBODY].map((index) => `${address(index)} dead.test`));
  // Half of the clients try it first. Each is one attempt for the tool, with two connections.
  const met = await until('a client that began with the dead address', 30_000, async () => {
    const before = opened(client);
    const begun = performance.now();
    const [answer] = await publish(client, server, 1);
    assert.deepEqual([answer.attempts, answer.address], [1, address(VOTERS.n1)]);
    return opened(client) - before === 2 && performance.now() - begun;
  });
  console.log(`  published after ${Math.round(met)} ms`);
  const before = opened(client);
  await publish(client, server, 100);
  assert.ok(opened(client) - before <= 101, 'it is tried once at most');
}

const stories = {
  async 'connections are spread by weight, wherever the client is'() {
    const weights = [1, 2, 2];
    const list = Object.keys(VOTERS).map((name, i) => `http://${name}.test:8000=${weights[i]}`);
    await Promise.all([spreads('near', ALL, [1, 1, 1]), spreads('far', ALL, [1, 1, 1])]);
    await spreads('near', list.join(), weights);
  },
};
for (const [client, index] of Object.entries(CLIENTS)) {
  stories[`.${index}: a dead address is overtaken, and then left alone`] = () => overtakes(client);
  stories[`.${index}: an address is replaced by another, TTL 1 s`] = () => moves(client, 1, 'n1', 'n2');
  stories[`.${index}: an address is replaced by another, TTL 300 s`] = () => moves(client, 300, 'n2', 'n3');
}

startNetwork(net);
for (const [name, index] of Object.entries({ ...VOTERS, ...CLIENTS })) net.add(name, address(index));
writeFileSync(join(dir, 'key'), execFileSync(dunlin, ['keygen']), { mode: 0o600 });
let dns = await startNameServer(dir);
dns.publish(
  ...Object.values(VOTERS).map((index) => `${address(index)} dunlin.test`),
  ...Object.entries(VOTERS).map(([name, index]) => `${address(index)} ${name}.test`),
);
Object.keys(VOTERS).forEach(startPeer);
let status = 0;
try {
  await ready(...Object.keys(VOTERS));
  for (const [name, story] of Object.entries(stories)) {
    const begun = performance.now();
    await story();
    console.log(`ok: ${name} (${((performance.now() - begun) / 1000).toFixed(1)} s)`);
  }
} catch (error) {
  status = 1;
  console.log(`FAILED: ${error.stack}`);
  for (const [name, peer] of Object.entries(peers)) console.log(`==== ${name}\n${peer.log}`);
}
process.exit(status); // the namespace's end kills whatever is left
