// Takes a call from peer to peer, until it has an outcome or its time is up.
import { Buffer } from 'node:buffer';
import { clearInterval, setInterval } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';
import { prepare, prepareBatch, split } from './commands.js';
import { ApiError, checkNames, combine } from './error.js';
import { Group, RETRY_MS_MAX } from './group.js';
import { PROBE_MS, within } from './peer.js';
import { Peers } from './peers.js';
import { Queue } from './queue.js';
import { Slots } from './slots.js';

const TIMEOUT_MS = 20_000;
const STUCK_MS = 7000;
const STUCK_MS_PER_ITEM = 20;
const SLOW_BYTES_PER_MS = 50;
const QUEUE_MS_MAX = 3000; // On a slow link, a probe waits behind the request's own bytes.
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 1000;
const REQUESTS_MAX = 64;

/** @typedef {{ apiKey?: string, timeout?: number, tls?: import('node:tls').SecureContextOptions }} Options */
/** @typedef {import('./commands.js').Fields} Fields */
/** @typedef {import('./commands.js').Command} Command */
/** @typedef {import('./step.js').Step} Step */
/** @typedef {(marginMs: number) => void} Release */

export class Caller {
  /** @type {Record<string, string>} */
  #headers = { 'content-type': 'application/json' };
  /** @type {Set<Promise<unknown>>} */
  #running = new Set();
  #slots = new Slots(REQUESTS_MAX);
  #queue;
  #peers;
  #timeout;

  /** @param {string | URL | (string | URL)[]} servers @param {Options} options */
  constructor(servers, options) {
    checkNames('option of createApi', options, ['apiKey', 'timeout', 'tls']);
    const { apiKey, timeout = TIMEOUT_MS, tls } = options;
    if (tls) checkNames('option of tls', tls, ['ca', 'cert', 'key', 'pfx', 'passphrase']);
    if (typeof timeout !== 'number' || !(timeout >= 100 && timeout <= RETRY_MS_MAX))
      throw new RangeError(`timeout must be 100 to ${RETRY_MS_MAX} ms; a later retry could publish twice`);
    const key = String(apiKey ?? '').trim();
    if (/\p{Cc}/u.test(key)) throw new TypeError('apiKey must be one line of text');
    if (key) this.#headers['x-api-key'] = Buffer.from(key).toString('latin1');
    this.#timeout = timeout;
    this.#queue = new Queue((step, release) => this.#runStep(step, release));
    this.#peers = new Peers(servers, tls);
  }

  /** @param {Step} step @param {import('./peer.js').Peer} peer @param {number} probeMs */
  async #attempt(step, peer, probeMs) {
    const body = Buffer.from(step.request());
    const post = () => peer.post(step.path, this.#headers, body, step.left());
    if (step.repeatable) {
      const uploadMs = body.length / SLOW_BYTES_PER_MS;
      return peer.watch(post(), probeMs + Math.min(uploadMs, QUEUE_MS_MAX), STUCK_MS + uploadMs + step.items.length * STUCK_MS_PER_ITEM);
    }
    // This command can be sent only once, so it goes to a peer that has just replied.
    const probed = await within(step.left(), peer.probe(Math.min(probeMs, step.left())).then((failure) => ({ failure })));
    if (!probed) return { reason: 'no reply in time', sent: false };
    return probed.failure ?? post().done;
  }

  /** Tries each peer once. @param {Step} step @param {number} round @param {Release} release */
  async #runRound(step, round, release) {
    const peers = await this.#peers.inOrder(round > 0, step.left());
    if (peers.length === 0) step.fail('DNS', { reason: this.#peers.lookupFailure, temporary: true });
    let untrusted = 0;
    release(0);
    for (const peer of peers) {
      if (step.items.length === 0) return;
      const outcome = await this.#attempt(step, peer, PROBE_MS * Math.min(round + 1, 3));
      if ('reason' in outcome) step.fail(peer.label, { reason: outcome.reason, temporary: true, unknown: outcome.sent });
      const replied = 'status' in outcome && step.receive(peer, outcome);
      release('untrusted' in outcome && outcome.untrusted && ++untrusted === peers.length ? Infinity : 0);
      peer.failedAt = replied || ('status' in outcome && step.items.length === 0) ? 0 : performance.now();
      // A peer that refuses one channel still comes before those that are dead.
      if (replied && step.items.length > 0) peer.rank++;
    }
    this.#queue.doubtBatches(step);
  }

  /** An attempt at the last moment would only turn a refusal into an unknown outcome. @param {Step} step @param {Release} release */
  async #runStep(step, release) {
    for (let round = 0; step.items.length > 0; round++) {
      const hasSlot = await this.#slots.take(step.left());
      release(round === 0 ? Math.min(this.#timeout / 10, PROBE_MS) : 0);
      if (hasSlot && step.items.length > 0) await this.#runRound(step, round, release);
      if (hasSlot) this.#slots.give();
      if (step.items.length === 0) return;
      const pause = Math.min(PAUSE_MS * 2 ** round, PAUSE_MS_MAX) * (0.5 + Math.random() / 2);
      release(pause + PAUSE_MS);
      if (step.items.length > 0) await sleep(pause, undefined, { ref: false });
    }
  }

  /** @param {Command[][]} parts @param {boolean} pipeline */
  async #runGroups(parts, pipeline = false) {
    const began = performance.now();
    const groups = parts.map((commands) => new Group(commands, began, this.#timeout, pipeline));
    const expire = () => groups.forEach((group) => this.#queue.expire(group));
    for (const group of groups) this.#queue.reserve(group);
    // Only this timer keeps the process alive, so a retry that outlasts its call does not.
    const timer = setInterval(expire, this.#timeout);
    for (const group of groups) {
      this.#queue.open(group);
      await group.settled;
      if (!group.endsBatch) continue;
      expire();
      break;
    }
    clearInterval(timer);
    return groups.flatMap((group) => group.outcomes());
  }

  /** @param {Fields} fields */
  async #runBatch(fields) {
    checkNames('field of batch', fields, ['commands', 'pipeline']);
    const commands = prepareBatch(fields.commands);
    const parts = await this.#runGroups(split(commands), Boolean(fields.pipeline));
    const replies = parts.map((part, index) => (part instanceof ApiError ? null : { [commands[index].method]: part }));
    return [combine('batch', parts, { replies })];
  }

  /** @param {string} method @param {Fields} fields @returns {Promise<any>} */
  async call(method, fields = {}) {
    const running = method === 'batch' ? this.#runBatch(fields) : this.#runGroups([[prepare(method, fields)]]);
    this.#running.add(running);
    const [outcome] = await running.finally(() => this.#running.delete(running));
    if (!(outcome instanceof ApiError)) return outcome;
    Error.captureStackTrace(outcome); // Here the stack leads to the application's call.
    throw outcome;
  }

  async close() {
    await Promise.allSettled(this.#running);
    if (this.#running.size === 0) this.#peers.close();
  }
}
