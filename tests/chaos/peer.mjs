// A peer: dunlind on a machine of its own, with the address and the configuration file of a machine
// of deploy/vagrant. What the machines do not share there comes by the environment, as secrets do.
import { spawn } from 'node:child_process';
import { mkdirSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { fileOf } from '../lab/config.mjs';
import { binDir, dunlind } from '../e2e/lib/env.mjs';
import { api, request } from '../e2e/lib/http.mjs';
import { setClock, skewed } from './skew.mjs';
import { UPLINKS } from './uplink.mjs';

export const API_KEY = 'the-API-key-of-chaos';
export const API_HEADERS = { 'X-API-Key': API_KEY };
export const FALSE_DISK = join(binDir, 'false_disk.so'); // records what a power cut would leave
export const EVENTS_TOPIC = '$SYS/connections';
const MQTT_KEYS = ['mqtt.namespace=@mqtt', `mqtt.events_topic=${EVENTS_TOPIC}`, 'namespaces.@mqtt.history_size=20000'];
const MQTT = MQTT_KEYS.flatMap((key) => ['--set', key]);

export class Peer {
  /** @hasDisk: the peer gets a data directory, unless the run keeps everything in memory. */
  constructor(run, name, address, hasDisk) {
    this.run = run;
    this.name = name;
    this.port = this.name; // of the bridge
    this.address = address;
    this.dir = hasDisk && run.options.store !== 'memory' ? join(run.dir, `${name}.data`) : undefined;
    this.uplink = UPLINKS.perfect;
    this.serveAt(address);
    this.logFile = join(run.dir, `${this.name}.log`);
    this.log = openSync(this.logFile, 'a');
    this.child = undefined;
    this.exited = undefined;
    this.expectExit = false;
    this.paused = false;
    this.clockFile = undefined; // the machine's own clock
  }

  /** Clients and operators reach the peer at @host. */
  serveAt(host) {
    this.host = host;
    this.url = `http://${host}:8000`;
    this.admin = `http://${host}:7948`; // answers also when the peer is not ready
    this.ws = `ws://${host}:8000/connection/websocket`;
  }

  /** From the next start on the clock is @seconds ahead (or behind), but for clock(). */
  ownClock(seconds) {
    this.clockFile = join(this.run.dir, `${this.name}.clock`);
    this.usualSkew = seconds;
    this.clock(0);
  }

  /** @seconds off what is usual here. */
  clock(seconds) {
    setClock(this.clockFile, this.usualSkew + seconds);
  }

  configure(voters) {
    const names = voters.map((peer) => peer.name);
    this.file = fileOf(this.name, names, this.run.dir, this.run.kafka?.config, this.address);
    this.newDisk();
  }

  /** Gives the stopped peer an empty data directory. false_disk.c keeps its records beside it. */
  newDisk() {
    for (const dir of this.dir === undefined ? [] : [this.dir, `${this.dir}.disk`]) {
      rmSync(dir, { recursive: true, force: true });
      mkdirSync(dir);
    }
  }

  start() {
    const room = ['--set', 'store.max_memory=1GiB', '--set', 'namespaces..history_size=200000'];
    const program = [dunlind, '--config', this.file, ...(this.run.hasMqtt ? MQTT : []), ...(this.run.options.uneven ? room : [])];
    if (this.host !== this.address) program.push('--set', `admin.listen=${this.host}:7948`);
    if (this.run.options.together) program.push('--set', 'cluster.primaries=together');
    const preloads = this.dir === undefined ? [] : [FALSE_DISK];
    if (this.dir !== undefined) program.push('--set', `store.dir=${this.dir}`, '--set', `store.sync=${this.run.options.store}`);
    const timed =
      this.clockFile === undefined
        ? ['env', `LD_PRELOAD=${preloads.join(':')}`, ...program]
        : skewed(this.clockFile, preloads, ...program);
    const words = this.run.net.words(this.port, ...timed);
    const stdio = ['ignore', this.log, this.log];
    const env = {
      ...process.env,
      DUNLIN_API_KEY: API_KEY,
      DUNLIN_CLUSTER_KEY_FILE: join(this.run.dir, 'cluster.key'), // our machines share one /etc
    };
    const child = spawn(words[0], words.slice(1), { stdio, cwd: this.run.dir, env });
    this.expectExit = false;
    this.paused = false;
    this.child = child;
    this.note(`--- ${this.name} started, pid ${child.pid}`);
    this.exited = new Promise((resolve) => {
      child.once('error', (error) => this.run.problem(`${this.name}: ${error.message}`));
      child.once('exit', (code, signal) => {
        this.note(`--- ${this.name} pid ${child.pid} ended: ${code ?? signal}`);
        if (!this.expectExit) this.run.crash(`${this.name} ended by itself: ${code ?? signal}`);
        if (this.child === child) this.child = undefined;
        resolve(code ?? signal);
      });
    });
  }

  note(line) {
    writeSync(this.log, `${line}\n`);
  }

  async kill() {
    this.expectExit = true;
    this.child?.kill('SIGKILL');
    await this.exited;
  }

  /** Sends SIGTERM. Resolves to the exit status, or to the signal that ended the process. */
  terminate() {
    this.expectExit = true;
    this.child?.kill('SIGTERM');
    return this.exited;
  }

  pause() {
    this.paused = true;
    this.child?.kill('SIGSTOP');
  }

  resume() {
    this.paused = false;
    this.child?.kill('SIGCONT');
  }

  /** The status of /readyz, or 0 without an answer. */
  async readyStatus(timeoutMs = 1000) {
    try {
      return (await request(`${this.admin}/readyz`, { timeoutMs, agent: false })).status;
    } catch {
      return 0;
    }
  }

  async status() {
    return (await request(`${this.admin}/status`, { timeoutMs: 2000, agent: false })).json();
  }

  async metric(name) {
    const { text } = await request(`${this.admin}/metrics`, { timeoutMs: 2000, agent: false });
    return Number(new RegExp(`^${name} (.+)$`, 'm').exec(text)[1]);
  }

  publish(body, timeoutMs) {
    return api(this, 'publish', body, { headers: API_HEADERS, agent: false, timeoutMs });
  }
}
