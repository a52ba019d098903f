// One request through all its attempts: what to send, and what a reply means for each item. It does no I/O.
import { Buffer } from 'node:buffer';
import { CONTROLS, REPEATABLE, encodeAttempt } from './commands.js';
import { deadlineOf, staysInLane } from './group.js';

const UNAVAILABLE = 100;
const DENIED = 103;
const OVERLOADED = 111;
const OUTCOME_UNKNOWN = 1000;
const HALTED = 1001;
const NOT_READY = 'the peer is not ready, perhaps for lack of a majority; /readyz at its admin port says why';
/** @type {Record<number, string>} */
const ADVICE = {
  401: 'check apiKey',
  403: 'access is denied; peers with api.client_ca need a client certificate in tls',
  404: "check the method, and the server's port and path; a proxy must pass that path too",
  413: 'the request is too large; a peer takes 1 MiB unless store.max_message_size needs more, and a proxy may take less',
};

/** @typedef {import('./group.js').Item} Item */
/** @typedef {import('./group.js').Failure} Failure */
/** @typedef {{ label: string }} Target */

/** @param {unknown} value @returns {boolean} */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @param {Failure} [failure] */
const isReply = (failure) => Boolean(failure?.code || failure?.partial);

/** @param {string} text */
function parseJson(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Quotes only the peer's own text, because a proxy's error page may repeat the API key.
 *  @param {number} status @param {string} text @returns {Failure} */
function httpFailure(status, text) {
  // A proxy's 503 can follow a request that it has forwarded.
  if (status === 503 && parseJson(text)?.error?.code === UNAVAILABLE)
    return { reason: NOT_READY, temporary: true, code: UNAVAILABLE, status };
  const advice = ADVICE[status] ?? /^(?:Bad Request: |(?=this port speaks TLS))(.{1,200})/.exec(text)?.[1] ?? 'this is no reply of the server API';
  const unknown = status < 300 || status >= 500;
  return { reason: `HTTP ${status}: ${advice}`, temporary: unknown || status === 408 || status === 429, unknown, status };
}

/** @param {Item[]} items */
function firstOfEachChannel(items) {
  const seen = new Set();
  return items.filter(({ channel }) => !seen.has(channel) && seen.add(channel));
}

/** A shared step sends one channel of a broadcast as a publish. @param {Item} item */
function encode({ command, channel }) {
  return command.method === 'broadcast' ? `{"channel":${JSON.stringify(channel)},${command.json.slice(1)}` : encodeAttempt(command);
}

export class Step {
  attempts = 0;
  bytes = 0; // This is the size of the last request.
  /** What the attempts have shown about shared batches. @type {'work' | 'fail' | 'are blocked' | 'are too large' | undefined} */
  batches;
  mayPublish = true; // It is false if a key or a proxy has allowed only broadcasts.
  /** @type {Set<Item>} */
  #returned = new Set();
  #method;
  #shared;

  /** @param {Item[]} items These belong to one group, or are all shared. */
  constructor(items) {
    const [{ group, shared = false }] = items;
    this.items = items;
    this.#shared = shared;
    this.path = this.#method = shared ? 'publish' : group.method;
    this.repeatable = REPEATABLE.includes(this.#method);
  }

  /** The time until the first deadline. */
  left() {
    return this.items.reduce((first, item) => Math.min(first, deadlineOf(item)), Infinity) - performance.now();
  }

  /** Sets `path`, and gives the body. */
  request() {
    const { items } = this;
    this.attempts++;
    this.path = this.#method !== 'broadcast' && this.items.length > 1 ? 'batch' : this.#method;
    if (this.path === 'broadcast') return `{"channels":${JSON.stringify(items.map(({ channel }) => channel))},${items[0].command.json.slice(1)}`;
    if (this.path !== 'batch') return encode(items[0]);
    const commands = items.map((item) => `{"${this.#method}":${encode(item)}}`);
    const body = `{${this.#shared ? '"pipeline":true,"halt":true,' : ''}"commands":[${commands}]}`;
    this.bytes = Buffer.byteLength(body);
    return body;
  }

  get #isSharedBatch() {
    return this.#shared && this.path === 'batch';
  }

  /** @param {string} where @param {Failure} failure @param {Item} item */
  #failItem(where, failure, item) {
    if (this.#shared && item.group.method === 'broadcast' && !failure.temporary && (failure.code === DENIED || failure.status)) {
      this.mayPublish = false;
      return void this.#returned.add(item);
    }
    item.unknown ||= Boolean(failure.unknown);
    item.open = Boolean(failure.temporary) && (this.repeatable || !item.unknown);
    // A peer's reply explains more than another peer's silence.
    if (!(item.open && isReply(item.failure) && !isReply(failure))) item.failure = { ...failure, reason: `${where}: ${failure.reason}` };
  }

  /** The request has failed as a whole. @param {string} where @param {Failure} failure */
  fail(where, failure) {
    if (this.#isSharedBatch && !failure.temporary) {
      // One message can cause 400. Any other refusal probably comes from a proxy that passes only /api/publish.
      if (failure.status !== 400) this.batches = failure.status === 413 ? 'are too large' : 'are blocked';
      return this.split();
    }
    if (this.#isSharedBatch && failure.unknown) this.batches ??= 'fail';
    for (const item of this.items) this.#failItem(where, failure, item);
  }

  /** Gives up the batch, so that its publishes go in smaller ones, or each alone. */
  split() {
    const alone = this.batches !== 'are too large' && this.batches !== 'are blocked';
    for (const item of this.items) this.#returned.add(Object.assign(item, { alone }));
  }

  /** @param {{ code: number, message?: string, detail?: string }} error @returns {Failure} */
  #apiFailure({ code, message, detail }) {
    const reason = `${code} ${message}${detail ? ` (${detail})` : ''}`;
    // The error of an rpc may come from the application's backend, which has then run.
    if (this.#method === 'rpc') return { reason, code, unknown: code === UNAVAILABLE || code === OUTCOME_UNKNOWN };
    return { reason, code, unknown: code === OUTCOME_UNKNOWN, temporary: [UNAVAILABLE, OVERLOADED, OUTCOME_UNKNOWN].includes(code) };
  }

  /** Gives false if the response is not the API's reply. @param {Target} peer @param {import('./peer.js').Response} response */
  receive(peer, { status, text }) {
    const method = this.#method;
    const body = status === 200 ? parseJson(text) : undefined;
    const isError = Number.isInteger(body?.error?.code);
    const replies = this.path === 'batch' ? body?.replies : this.path === 'broadcast' ? body?.result?.responses : body && [body];
    if (isError || !Array.isArray(replies) || replies.length !== this.items.length) {
      this.fail(peer.label, isError ? this.#apiFailure(body.error) : httpFailure(status, text));
      return isError;
    }
    /** @type {Set<Item>} */
    const failed = new Set();
    this.items.forEach((item, index) => {
      const { error, [this.path === 'batch' ? method : 'result']: result } = replies[index] ?? {};
      if (error?.code === HALTED && this.#isSharedBatch) return;
      if (Number.isInteger(error?.code)) this.#failItem(peer.label, this.#apiFailure(error), item);
      else if (!isObject(result)) this.#failItem(peer.label, httpFailure(status, ''), item);
      else if (result.partial && CONTROLS.includes(method))
        this.#failItem(peer.label, { reason: 'a peer that may have clients did not reply', temporary: true, unknown: true, partial: true }, item);
      else Object.assign(item, { result, open: false, failure: undefined });
      if (item.open) failed.add(item);
    });
    if (this.#isSharedBatch) {
      this.batches = 'work';
      this.#keepOnly(failed);
    }
    return true;
  }

  /** Only a channel's first open publish is retried here, if it has failed. The others return to the queue.
   *  @param {Set<Item>} failed */
  #keepOnly(failed) {
    const published = new Set();
    for (const item of this.items.toReversed()) {
      if (item.result) published.add(item.channel);
      // Kafka can take a publish after an earlier one has failed, whose retry would break the order.
      else if (published.has(item.channel) && failed.has(item) && !item.unknown) item.open = false;
    }
    const open = this.items.filter((item) => item.open);
    const kept = new Set(firstOfEachChannel(open).filter((item) => failed.has(item)));
    for (const item of open) if (!kept.has(item)) this.#returned.add(item);
  }

  /** An item is `due` for its call if it needs no attempt, or has less time than `marginMs`.
   *  Removes the items that have ended, and those that return to the queue. @param {number} marginMs */
  release(marginMs) {
    const limit = performance.now() + marginMs;
    const due = this.items.filter((item) => !item.open || item.group.deadline <= limit);
    const ended = new Set(due.filter((item) => !staysInLane(item, marginMs)));
    const returned = this.items.filter((item) => !ended.has(item) && this.#returned.has(item));
    this.items = this.items.filter((item) => !ended.has(item) && !this.#returned.has(item));
    return { due, ended, returned };
  }
}
