// Tens of thousands of subscribers, in processes of their own, and a publisher for them. The messages
// of a channel are {"n":1}, {"n":2} and so on, and every client checks that it gets them in this order.
// A client that is disconnected goes to its next peer, and resumes there.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import http from 'node:http';
import { setPriority } from 'node:os';
import { api } from './http.mjs';
import { sleep, until } from './wait.mjs';

const PER_PROCESS = 13_000; // below the usual limits of open files

class Child {
  #open = new Map();
  #lastId = 0;

  constructor(plans) {
    this.plans = plans;
    this.process = fork(new URL('listeners_child.mjs', import.meta.url));
    // Real clients have processors of their own. With the share of one process among a hundred peers,
    // these would fall behind their messages, and answer pings too late.
    if (process.getuid() === 0) setPriority(this.process.pid, -10);
    this.process.on('message', (answer) => {
      this.#open.get(answer.id)(answer);
      this.#open.delete(answer.id);
    });
  }

  ask(question = {}) {
    const id = ++this.#lastId;
    this.process.send({ id, ...question });
    return new Promise((resolve) => this.#open.set(id, resolve));
  }
}

export class Listeners {
  #children = [];
  #sent = new Map(); // by channel
  #agent = new http.Agent({ keepAlive: true });
  retries = 0;
  errors = []; // the retries that a peer has caused by replying with an error

  /** @plans: for each client { peers, channels }; it connects to the first of its peers. */
  async start(plans) {
    this.count = plans.length;
    const all = plans.map(({ peers, channels }) => ({ ports: peers.map(({ ports }) => ports.client), channels }));
    for (let at = 0; at < all.length; at += PER_PROCESS) this.#children.push(new Child(all.slice(at, at + PER_PROCESS)));
    await Promise.all(this.#children.map((child) => child.ask({ add: child.plans })));
    await this.allLive();
    return this;
  }

  /** Totals of all clients: { live, closes, recovered, deliveries, pings, faults, closeCodes }. */
  async state() {
    const states = await Promise.all(this.#children.map((child) => child.ask()));
    const sum = (key) => states.reduce((total, state) => total + state[key], 0);
    const totals = ['live', 'closes', 'recovered', 'deliveries', 'pings'].map((key) => [key, sum(key)]);
    const closeCodes = states.map(({ closeCode }) => closeCode); // the last in each process
    return { ...Object.fromEntries(totals), closeCodes, faults: states.flatMap(({ faults }) => faults) };
  }

  async allLive() {
    await until(`all ${this.count} are subscribed`, 180_000, async () => (await this.state()).live === this.count, {
      every: 100,
    });
  }

  /** For each client, its longest time without a message since the last call, in ms. */
  async pauses() {
    const states = await Promise.all(this.#children.map((child) => child.ask({ pauses: true })));
    return states.flatMap(({ pauses }) => pauses);
  }

  /** The next message of @channel, through the first of @peers that takes it. One at a time for a channel. */
  async publish(peers, channel, padding) {
    const n = (this.#sent.get(channel) ?? 0) + 1;
    const body = { channel, data: { n, padding }, idempotency_key: `${n}` };
    let turn = 0;
    await until(`${channel} takes ${n}`, 60_000, () =>
      this.#tryPublish(peers[turn++ % peers.length], body),
    );
    this.retries += turn - 1;
    this.#sent.set(channel, n);
  }

  async #tryPublish(peer, body) {
    const { error } = (await api(peer, 'publish', body, { agent: this.#agent })).json();
    if (error === undefined) return true;
    this.errors.push(`${error.code} at ${peer.name}`);
    throw new Error(error.message);
  }

  /** Publishes to each of @channels about every @everyMs, through @peers in turns. Returns how to stop it. */
  keepPublishing(peers, channels, everyMs) {
    let running = true;
    const lanes = channels.map(async (channel, i) => {
      await sleep((everyMs * i) / channels.length);
      for (let turn = i; running; turn++) {
        const first = turn % peers.length;
        await Promise.all([this.publish([...peers.slice(first), ...peers], channel), sleep(everyMs)]);
      }
    });
    return () => {
      running = false;
      return Promise.all(lanes);
    };
  }

  #due(child) {
    let due = 0;
    for (const { channels } of child.plans) for (const channel of channels) due += this.#sent.get(channel) ?? 0;
    return due;
  }

  /** Resolves as soon as every client has all that was published so far. It has no deadline. */
  async caughtUp() {
    await Promise.all(this.#children.map((child) => child.ask({ reach: this.#due(child) })));
  }

  /** When nothing is being published: all clients have every message once and in order. Returns state(). */
  async check() {
    const due = this.#children.reduce((sum, child) => sum + this.#due(child), 0);
    const state = await until(`${due} deliveries`, 120_000, async () => {
      const now = await this.state();
      if (now.deliveries < due && now.faults.length === 0) throw new Error(JSON.stringify(now));
      return now;
    });
    assert.deepEqual(state.faults, []);
    assert.equal(state.deliveries, due);
    return state;
  }

  /** The clients stay connected, but none dials again. Call it before all peers stop: the clients
   *  have the higher priority, and would starve them by dialling closed ports. */
  async dialNoMore() {
    await Promise.all(this.#children.map((child) => child.ask({ last: true })));
  }

  stop() {
    for (const child of this.#children) child.process.kill('SIGKILL');
    this.#agent.destroy();
  }
}
