// The commands of one call that may share a request, and what is known of each item.
// An item is a command, or one channel of a broadcast. Once an attempt may have run it, only a success removes the doubt.
import { isOrdered } from './commands.js';
import { ApiError, combine } from './error.js';

// The peers remember an idempotency key for at least 30 s, and work on a publish for up to 5 s.
export const RETRY_MS_MAX = 25_000;
const NOT_SENT = { reason: 'it was not sent, because an earlier command failed or the time was up' };

/** @typedef {import('./commands.js').Command} Command */
/** @typedef {{ reason: string, temporary?: boolean, unknown?: boolean, partial?: boolean, code?: number, status?: number }} Failure */
/**
 * @typedef {object} Item
 * @property {Group} group
 * @property {Command} command
 * @property {string} [channel]
 * @property {boolean} ordered It has a place in the lane of its channel.
 * @property {boolean} open Another attempt could still succeed.
 * @property {boolean} unknown An attempt may have run it.
 * @property {Failure} [failure]
 * @property {object} [result]
 * @property {'waiting' | 'ready' | 'taken' | 'settled'} state The queue sets it.
 * @property {Item} [next] The next write to its channel.
 * @property {boolean} [reported] Its call waits for it no longer.
 * @property {boolean} [shared] Its present step sends it as a publish that may share a batch with other calls.
 * @property {boolean} [queued] It has had to wait for its channel, and so may go as a plain publish.
 * @property {boolean} [alone] It joins no batch, because one with it was rejected as a whole.
 */

/** @param {Item} item */
export const deadlineOf = ({ group, reported }) => (reported ? group.retryDeadline : group.deadline);

/** A publish that may yet run is repeated after its call has ended, so that no later one overtakes it.
 *  @param {Item} item @param {number} marginMs */
export const staysInLane = ({ group, ordered, open, unknown }, marginMs) =>
  ordered && open && unknown && group.retryDeadline - performance.now() > marginMs;

export class Group {
  opened = false; // The call's earlier groups have ended.
  #commands;
  #unreported;
  #resolve = () => {};

  /**
   * @param {Command[]} commands These have the same method.
   * @param {number} began @param {number} timeout @param {boolean} pipeline
   */
  constructor(commands, began, timeout, pipeline) {
    this.#commands = commands;
    this.method = commands[0].method;
    const ordered = isOrdered(commands[0]);
    this.deadline = began + timeout;
    this.retryDeadline = began + RETRY_MS_MAX;
    // Without `pipeline`, the publishes of a batch to idle channels have a request of their own, and run one after the other.
    this.shared = this.method === 'publish' && (commands.length === 1 || pipeline);
    /** @type {Item[]} */
    this.items = commands.flatMap((command) =>
      command.channels.map((channel) => ({ group: this, command, channel, ordered, open: true, unknown: false, failure: NOT_SENT, state: 'waiting' })));
    this.#unreported = this.items.length;
    /** @type {Promise<void>} */
    this.settled = new Promise((resolve) => (this.#resolve = resolve));
    if (this.#unreported === 0) this.#resolve();
  }

  /** @param {Item} item */
  report(item) {
    if (item.reported) return;
    item.reported = true;
    if (--this.#unreported === 0) this.#resolve();
  }

  /** Later commands must not overtake one that may yet run, and are pointless without a peer that accepts us. */
  get endsBatch() {
    return this.items.some(({ open, unknown, failure }) => failure && (open || unknown || [401, 403].includes(failure.status ?? 0)));
  }

  /** Gives a result or an ApiError for each command. @returns {unknown[]} */
  outcomes() {
    const parts = this.items.map(({ command, channel, unknown, failure, result }) => {
      if (!failure) return result;
      const advice = unknown && command.key ? `; repeat it only with idempotency_key ${command.key}` : '';
      const details = { ...failure, channel, idempotencyKey: command.key };
      return new ApiError(this.method, unknown ? 'unknown' : 'refused', failure.reason + advice, details);
    });
    if (this.method !== 'broadcast') return parts;
    const responses = parts.map((part) => (part instanceof ApiError ? null : { result: part }));
    return [combine('broadcast', parts, { responses }, this.#commands[0].key)];
  }
}
