// A cluster whose machines come and go. Each has a loopback address of its own with the usual ports.
// One DNS name lists the machines, and a balancer sends clients to those that have passed /readyz.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { Net } from '../../lab/net.mjs';
import { movingSocket, sdkClient } from './client.mjs';
import { dunlin } from './env.mjs';
import { call } from './http.mjs';
import { enter, startNameServer, startNetwork } from './lan.mjs';
import { Cluster, Peer, run, scratchDir } from './peers.mjs';
import { CONFIG, settled, startLoad } from './voters.mjs';
import { until } from './wait.mjs';

const PORTS = { client: 8000, gossip: 7946, replication: 7947, admin: 7948 };
const API_KEY = 'the-key-of-this-site-0123456789abcdef';
const headers = { 'X-API-Key': API_KEY };
const sites = [];
let dns;

/** Call this first: the test at @url continues in a network of its own. */
export async function enterNetwork(url) {
  const dir = enter(url);
  startNetwork(new Net(''));
  dns = await startNameServer(dir);
}

export const namesOf = (machines) => machines.map(({ name }) => name).sort();

/** Runs @fn for all @variants at once, each on a site of its own. */
export async function sideBySide(variants, fn) {
  const failures = [];
  await Promise.all(variants.map(async (variant) => {
    const site = new Site(variant);
    try {
      await fn(site, variant);
      await site.stop();
      site.peers = []; // only the logs of a failed site are printed
    } catch (error) {
      failures.push(`${site.domain} ${JSON.stringify(variant)}: ${error.stack}`);
      for (const { publisher } of site.loads) publisher.running = false;
      await site.killAll();
    }
  }));
  assert.ok(failures.length === 0, failures.join('\n'));
}

class Machine extends Peer {
  constructor(site, name, host) {
    super(site, name, PORTS);
    for (const key of ['clientAddr', 'gossipAddr', 'replicationAddr', 'adminAddr', 'url', 'admin', 'ws'])
      this[key] = this[key].replace('127.0.0.1', host);
    this.host = host;
    this.dir = mkdtempSync(`${site.dir}/${name}-`);
  }

  /** Adds to @file what the clients need, and the settings of the site. */
  configure(file) {
    const { directories, replaceAfter, apiKeyFile } = this.cluster;
    const store = directories && /^voters:/m.test(file) ? `store: {dir: ${this.dir}}\n` : '';
    const wait = replaceAfter && /^voters: \d/m.test(file) ? `replace_after: ${replaceAfter}\n` : '';
    writeFileSync(`${this.dir}.yaml`, `${file}${CONFIG}api: {key_file: ${apiKeyFile}}\n${store}${wait}`);
    this.file = file;
  }

  args() {
    const addresses = Object.keys(PORTS).flatMap((port) => [`--${port}`, this[`${port}Addr`]]);
    const zone = this.zone ? ['--set', `zone=${this.zone}`] : [];
    return ['--config', `${this.dir}.yaml`, '--name', this.name, ...addresses, ...zone, ...this.extra];
  }

  /** The gossip shows this machine alive, but no replication packet reaches it. */
  blockReplication() {
    this.extra = ['--set', `replication.advertise=${this.host}:7999`];
    return this;
  }
}

class Site extends Cluster {
  serving = [];
  loads = [];
  #sockets = [];
  #founded = false;

  constructor({ directories = false, replaceAfter }) {
    super({ peers: 0 });
    this.replaceAfter = replaceAfter;
    this.directories = directories;
    this.number = sites.push(this);
    this.domain = `site${this.number}.test`;
    this.dir = mkdtempSync(`${scratchDir()}/site-`);
    this.apiKeyFile = `${this.dir}/api.key`;
    writeFileSync(this.apiKeyFile, API_KEY, { mode: 0o600 });
    execFileSync(dunlin, ['keygen', '--out', `${this.dir}/cluster.key`], { stdio: 'ignore' });
  }

  /** The file of a peer. Without @voters it is an edge. */
  file(voters, join = `${this.domain}:7946`) {
    return `${voters ? `voters: ${voters}\n` : ''}join: [${join}]\ncluster: {key_file: ${this.dir}/cluster.key}\n`;
  }

  /** A new machine, not yet running. */
  add(file, { name = `m${this.peers.length + 1}`, zone } = {}) {
    const machine = new Machine(this, name, `127.0.${this.number}.${this.peers.length + 1}`);
    machine.zone = zone;
    machine.configure(file);
    this.peers.push(machine);
    return machine;
  }

  #route(machines) {
    this.serving.splice(0, Infinity, ...machines);
    this.#sockets.splice(0, Infinity, ...machines.map(({ ws }) => ws));
  }

  launch(...machines) {
    for (const machine of machines) if (!machine.running) machine.start();
    dns.publish(...sites.flatMap(({ peers, domain }) => peers.filter((m) => m.running).map((m) => `${m.host} ${domain}`)));
  }

  /** Starts those of @machines that do not run, and sends clients to each as soon as it is ready. */
  async serve(...machines) {
    this.launch(...machines);
    const founder = this.directories && !this.#founded && machines.find(({ file }) => /^voters: \d/m.test(file));
    this.#founded = true;
    if (founder) {
      const init = () => run(dunlin, ['cluster', 'init', '--server', founder.admin, '--api-key-file', this.apiKeyFile]).exited;
      await until('the cluster is founded', 50_000, async () => (await init()).status === 0, { every: 100 });
    }
    return Promise.all(machines.map(async (machine) => {
      await machine.ready(50_000, { every: 100 });
      this.#route([...new Set([...this.serving, machine])]);
      return machine;
    }));
  }

  /** @how: 'terminate', 'kill' or 'pause'. The balancer notices it only afterwards. */
  halt(how, ...machines) {
    return Promise.all(machines.map(async (machine) => {
      const status = await machine[how]();
      this.#route(this.serving.filter((other) => other !== machine));
      if (how === 'terminate') assert.equal(status, 0, `the exit status of ${machine.name}`);
    }));
  }

  /** Waits until the serving machines agree on @count voters among them that @fit, and returns those. */
  async settle(count, fit = () => true) {
    const voters = await until(`${count} voters fit`, 50_000, async () => {
      const { names } = (await this.serving[0].status()).cluster;
      const found = this.serving.filter(({ name }) => names.includes(name));
      assert.ok(names.length === count && found.length === count && fit(found), `they are ${names}`);
      return found;
    }, { every: 100 });
    await settled(this.serving, namesOf(voters));
    return voters;
  }

  async startLoad() {
    const clients = this.serving.map((_, at) => {
      const websocket = movingSocket(this.#sockets);
      websocket.state.at = at;
      return sdkClient(this.serving, { websocket });
    });
    const load = await startLoad(this.serving, { prefix: `load${this.loads.length}`, headers, clients });
    this.loads.push(load);
    await load.goesOn();
    return load;
  }

  /** Runs @fn under load. Nothing may be lost or refused, and the epochs stay. */
  async withoutLoss(fn) {
    const load = await this.startLoad();
    await fn(load);
    await load.goesOn();
    await load.finish();
    load.publisher.checkNoErrors();
    return load.publisher;
  }

  /** The history of each channel of the loads so far. */
  async histories(machine, loads = this.loads) {
    const found = [];
    for (const channel of loads.flatMap(({ publisher }) => publisher.channels))
      found.push(await call(machine, 'history', { channel, limit: -1 }, { headers }));
    return found;
  }

  /** Stops all machines at once, and starts them from their files. Data directories must keep everything. */
  async restartAll() {
    const machines = [...this.serving];
    const before = await this.histories(machines[0]);
    await this.halt('kill', ...machines);
    await this.serve(...machines);
    if (this.directories) assert.deepEqual(await this.histories(machines.at(-1)), before);
    await this.withoutLoss(() => this.settle(3));
  }
}
