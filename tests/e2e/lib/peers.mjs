// Peers as processes of their own on free loopback ports; killed by pid, restarted on the same
// ports.
// (1) No child outlives the test: killed on exit, and by the kernel if we are killed ourselves.
// (2) When a test fails, each peer's last log lines are printed; DUN_E2E_LOGS=1 prints them always.
// (3) With DUN_AT_EDGE=1, a cluster's `peers` are edges, and its only voter is `hidden`.
import { spawn } from 'node:child_process';
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { atEdge, dunlind, full, short } from './env.mjs';
import { request } from './http.mjs';
import { until, within } from './wait.mjs';

const LOG_LINES_MAX = 2000;
const PRINTED_LINES = process.env.DUN_E2E_LOGS === '1' ? 1000 : 60;
const NOISE = / form group=/; // one line for each of 64 groups
const children = new Set();
const started = [];
const leftovers = []; // libfaketime removes its files only if its process is not killed
let scratch;

function killAll() {
  for (const child of children) child.kill('SIGKILL');
}
process.on('exit', () => {
  killAll();
  for (const file of leftovers) rmSync(file, { force: true });
  if (scratch !== undefined) rmSync(scratch, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

/** A directory for this test's files; removed at the end. */
export function scratchDir() {
  scratch ??= mkdtempSync(join(tmpdir(), 'dunlin-e2e-'));
  return scratch;
}

// Ports below the ephemeral range, so that no outgoing connection takes the port of a peer that is
// down for a moment; above 10080, the last port that fetch and browsers refuse to talk to in that
// range ("bad port"); each process begins elsewhere, so that tests may run beside each other.
const FIRST_PORT = 10_100;
let nextPort = FIRST_PORT + ((process.pid * 40) % 20_000);

function portFree(port) {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

export async function freePort() {
  for (let tries = 0; tries < 20_000; tries++) {
    const port = nextPort++;
    if (nextPort >= 32_000) nextPort = FIRST_PORT;
    if (await portFree(port)) return port;
  }
  throw new Error('no free port');
}

/** A port for `dunlin dev --port`: it and those that follow from it are free. */
export async function devPort(peers) {
  for (let tries = 0; tries < 1000; tries++) {
    const port = (await freePort()) + 60;
    nextPort += 70;
    const all = Array.from({ length: peers }, (_, i) => [
      port + i,
      port - 54 + 10 * i,
      port - 53 + 10 * i,
      port - 52 + 10 * i,
    ]);
    const free = await Promise.all(all.flat().map(portFree));
    if (free.every(Boolean)) return port;
  }
  throw new Error('no free range of ports');
}

const setpriv = ['/usr/bin/setpriv', '/bin/setpriv'].find((path) => existsSync(path));

/** A child process whose output is kept; dies with us. */
export function run(program, args, { env = {}, cwd, input } = {}) {
  const words = [program, ...args];
  const argv = setpriv === undefined ? words : [setpriv, '--pdeathsig', 'KILL', '--', ...words];
  const child = spawn(argv[0], argv.slice(1), {
    cwd,
    env: { ...process.env, ...env },
    stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  });
  child.stdin?.on('error', () => {}).end(input); // it may end before it has read all
  const it = { child, pid: child.pid, stdout: '', stderr: '', lines: [], status: undefined };
  children.add(child);
  if (env.LD_PRELOAD?.includes('faketime'))
    leftovers.push(`/dev/shm/faketime_shm_${child.pid}`, `/dev/shm/sem.faketime_sem_${child.pid}`);
  for (const name of ['stdout', 'stderr']) {
    let rest = '';
    child[name].setEncoding('utf8');
    child[name].on('data', (part) => {
      if (it[name].length < 4 << 20) it[name] += part;
      const lines = (rest + part).split('\n');
      rest = lines.pop();
      it.lines.push(...lines);
      if (it.lines.length > LOG_LINES_MAX) it.lines.splice(0, it.lines.length - LOG_LINES_MAX);
    });
  }
  it.exited = new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => {
      children.delete(child);
      it.status = code ?? signal;
      resolve(it);
    });
  });
  it.exited.catch(() => {});
  return it;
}

export class Peer {
  constructor(cluster, name, ports) {
    this.cluster = cluster;
    this.name = name;
    this.ports = ports;
    this.clientAddr = `127.0.0.1:${ports.client}`;
    this.gossipAddr = `127.0.0.1:${ports.gossip}`;
    this.replicationAddr = `127.0.0.1:${ports.replication}`;
    this.adminAddr = `127.0.0.1:${ports.admin}`;
    this.url = `${cluster.tls ? 'https' : 'http'}://${this.clientAddr}`;
    this.admin = `http://${this.adminAddr}`;
    this.ws = `${cluster.tls ? 'wss' : 'ws'}://${this.clientAddr}/connection/websocket`;
    this.log = [];
    this.program = dunlind;
    this.process = undefined;
    this.extra = [];
    this.expectExit = false;
  }

  args() {
    const c = this.cluster;
    const voters = this.voters ?? c.voters;
    const list = ['--name', this.name, ...(voters.length > 0 ? ['--voters', voters.join(',')] : [])];
    list.push('--join', (c.hidden ? [c.hidden] : c.peers).map((p) => p.gossipAddr).join(','));
    list.push('--client', this.clientAddr, '--gossip', this.gossipAddr);
    list.push('--replication', this.replicationAddr, '--admin', this.adminAddr);
    if (c.config !== undefined) list.push('--config', c.configFile(this));
    if (c.dev) list.push('--dev');
    return [...list, ...c.extra, ...this.extra];
  }

  start() {
    if (this.running) throw new Error(`${this.name} runs already`);
    const { hidden } = this.cluster;
    if (hidden !== undefined && hidden !== this && !hidden.running) hidden.start();
    this.expectExit = false;
    this.process = run(this.program, this.args(), { env: this.cluster.env });
    this.process.lines = this.log; // one log over all lives of the peer
    this.log.push(`--- ${this.name} started, pid ${this.process.pid}`);
    const mine = this.process;
    mine.exited.then(() => {
      this.log.push(`--- ${this.name} pid ${mine.pid} ended: ${mine.status}`);
      if (!this.expectExit) this.cluster.surprises.push(`${this.name} ended: ${mine.status}`);
    });
    return this;
  }

  /** Where it answers /status. */
  get statusUrl() {
    return this.admin ?? this.url;
  }

  get running() {
    return this.process !== undefined && this.process.status === undefined;
  }

  signal(name) {
    if (!this.running) throw new Error(`${this.name} does not run`);
    process.kill(this.process.pid, name);
  }

  /** kill -9, and wait until it is gone. */
  async kill() {
    this.expectExit = true;
    this.signal('SIGKILL');
    await this.process.exited;
  }

  /** Closes the connections that earlier requests without an agent left idle. A stop would wait a second for them. */
  hangUp() {
    for (const socket of Object.values(http.globalAgent.freeSockets).flat())
      if (`${socket.remoteAddress}:${socket.remotePort}` === this.clientAddr) socket.destroy();
  }

  async terminate(ms = 20_000) {
    this.expectExit = true;
    this.hangUp();
    this.signal('SIGTERM');
    await within(`${this.name} stops on SIGTERM`, ms, this.process.exited);
    return this.process.status;
  }

  /** SIGSTOP, and wait until it took effect: on a busy machine its threads may go on for a while. */
  async pause() {
    this.signal('SIGSTOP');
    const tasks = `/proc/${this.process.pid}/task`;
    await until(`${this.name} is stopped`, 10_000, () =>
      readdirSync(tasks).every((id) => / T /.test(readFileSync(`${tasks}/${id}/stat`, 'utf8'))),
    );
  }

  resume() {
    this.signal('SIGCONT');
  }

  async readyz(timeoutMs = 2000) {
    return request(`${this.admin}/readyz`, { timeoutMs, agent: false });
  }

  async metrics() {
    return (await request(`${this.admin}/metrics`, { agent: false })).text;
  }

  async ready(ms = 20_000, polling = {}) {
    await until(`${this.name} is ready`, ms, async () => {
      if (!this.running) throw new Error(`it ended: ${this.process?.status}`);
      const res = await this.readyz();
      if (res.status !== 200) throw new Error(`HTTP ${res.status} ${res.text}`);
      return true;
    }, polling);
    return this;
  }

  async status() {
    return (await request(`${this.admin}/status`, { agent: false })).json();
  }

  /** Waits until it is a 'voter' or an 'edge'. */
  async becomes(role, ms = 20_000) {
    await until(`${this.name} is ${role}`, ms, async () => (await this.status()).role === role);
  }

  /** A line of its log that matches, now or within @ms. */
  async logged(pattern, ms = 5000) {
    return until(`${this.name} logs ${pattern}`, ms, () =>
      this.log.find((line) => pattern.test(line)),
    );
  }
}

export class Cluster {
  /** @config: YAML text, or a function of the peer; @dev: start with --dev; @tls: { cert, key }, files;
   *  @edges: so many more peers, in `edges`, that do not vote. */
  constructor({ peers = 3, edges = 0, dev, config, extra = [], env = {}, tls } = {}) {
    this.names = Array.from({ length: peers }, (_, i) => `n${i + 1}`);
    this.voters = atEdge ? [] : this.names;
    this.edgeNames = Array.from({ length: edges }, (_, i) => `e${i + 1}`);
    this.config = config;
    this.dev = dev ?? config === undefined;
    const certificate = tls && ['--set', `client.tls.cert=${tls.cert}`, '--set', `client.tls.key=${tls.key}`];
    this.extra = [...extra, ...(certificate ?? [])];
    this.env = env;
    this.tls = tls;
    this.peers = [];
    this.edges = [];
    this.hidden = undefined;
    this.surprises = [];
    started.push(this);
  }

  configFile(peer) {
    const path = join(scratchDir(), `${peer.name}-${peer.ports.client}.yaml`);
    writeFileSync(path, typeof this.config === 'function' ? this.config(peer) : this.config, { mode: 0o600 });
    return path;
  }

  get all() {
    return [...this.peers, ...this.edges, ...(this.hidden ? [this.hidden] : [])];
  }

  async #newPeer(name, voters) {
    const ports = { client: await freePort(), gossip: await freePort() };
    ports.replication = await freePort();
    ports.admin = await freePort();
    return Object.assign(new Peer(this, name, ports), voters && { voters });
  }

  async plan() {
    for (const name of this.names) this.peers.push(await this.#newPeer(name));
    for (const name of this.edgeNames) this.edges.push(await this.#newPeer(name, []));
    if (!atEdge) return this;
    this.hidden = await this.#newPeer('voter', ['voter']);
    // It must neither take the test's port, nor add to the requests that the test counts.
    const port = await freePort();
    this.hidden.extra = ['--set', `client.proxy_protocol=127.0.0.1:${port}`];
    if (`${this.config}${this.extra}`.includes('jwks_url')) this.hidden.extra.push('--set', `token.jwks_url=http://127.0.0.1:${port}/`);
    return this;
  }

  async start(ms = 20_000) {
    if (this.peers.length === 0) await this.plan();
    for (const peer of [...this.peers, ...this.edges]) peer.start();
    await Promise.all(this.all.map((peer) => peer.ready(ms)));
    for (const peer of atEdge ? this.peers : this.edges) await peer.becomes('edge', ms);
    return this;
  }

  get(name) {
    return this.all.find((peer) => peer.name === name);
  }

  /** Stops all; in the short and the full run in good order, so that sanitizers have their say, and
   *  a bad exit status throws. */
  async stop() {
    if (!short && !full) return this.killAll();
    const running = this.all.filter((peer) => peer.running);
    for (const peer of running) {
      peer.expectExit = true;
      peer.hangUp();
      peer.signal('SIGCONT');
      peer.signal('SIGTERM');
    }
    const all = Promise.all(running.map((peer) => peer.process.exited));
    await within('all peers stop on SIGTERM', 15_000, all);
    const bad = running.filter((peer) => peer.process.status !== 0);
    if (bad.length > 0)
      throw new Error(bad.map((p) => `${p.name} stopped with ${p.process.status}`).join('; '));
    return undefined;
  }

  async killAll() {
    for (const peer of this.all) {
      peer.expectExit = true;
      if (peer.running) peer.signal('SIGKILL');
    }
    return Promise.all(this.all.map((peer) => peer.process?.exited));
  }

  printLogs() {
    for (const peer of this.all) {
      console.error(`\n==== ${peer.name} ${peer.clientAddr}: last log lines`);
      const lines = peer.log.filter((line) => !NOISE.test(line));
      console.error(lines.slice(-PRINTED_LINES).join('\n'));
    }
  }
}

export async function startOrPrintLogs(cluster) {
  try {
    return await cluster.start();
  } catch (error) {
    cluster.printLogs();
    await cluster.killAll();
    throw error;
  }
}

export const startCluster = async (options) => startOrPrintLogs(new Cluster(options));

let failed = false;
let pending = 0;
const EXIT_MS = 1500;

/** A test whose failure shows what its peers said. The clusters it started end with it; after the
 *  last test everything does, and what a failed test left open does not keep the process. */
export function story(name, fn) {
  pending++;
  test(name, async (t) => {
    const shared = started.length;
    try {
      await fn(t);
      for (const cluster of started.slice(shared)) await cluster.stop();
      if (process.env.DUN_E2E_LOGS === '1') for (const cluster of started) cluster.printLogs();
      if (pending === 1) for (const cluster of started) await cluster.stop();
      const surprises = started.flatMap((c) => c.surprises.splice(0));
      if (surprises.length > 0) throw new Error(`a peer died: ${surprises.join('; ')}`);
    } catch (error) {
      const own = started.slice(shared);
      // The error comes first, because a report of the run may cut the long logs short.
      console.error(`\n==== ${name}\n${error?.stack ?? error?.message ?? error}\n`);
      for (const cluster of own.length > 0 ? own : started) cluster.printLogs();
      failed = true;
      throw error;
    } finally {
      for (const cluster of started.splice(shared)) await cluster.killAll();
      if (--pending === 0) await end();
    }
  });
}

async function end() {
  for (const cluster of started) await cluster.killAll();
  killAll();
  const timer = setTimeout(() => process.exit(failed ? 1 : 0), EXIT_MS);
  if (!failed) timer.unref();
}
