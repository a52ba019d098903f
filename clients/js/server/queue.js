// Decides when an item is sent, and with which others.
// (1) A channel's publishes wait in its lane, in the order of the calls. At most one step at a time has items of a lane.
// (2) The first items of the lanes wait in lines. Plain publishes share a line for each namespace, so that a stalled
//     Kafka topic shares no request with other channels. Any other group has a line of its own.
//     A broadcast that waits for its channels sends to them as plain publishes, unless the copies would be large.
// (3) A request holds its shared line until its first attempt ends, or for a moment. What has gathered then is one batch.
// (4) Publishes that can share no batch take a round trip each. If they fall far behind, they leave their lane.
import { Buffer } from 'node:buffer';
import { emitWarning } from 'node:process';
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { GROUP_COMMANDS_MAX } from './commands.js';
import { Step } from './step.js';

const HOLD_MS = 20; // It counts for each running step of the line, so that slow requests cannot take all connections.
const BATCH_BYTES_MAX = 256 << 10;
const ITEM_BYTES = 32; // This covers what a batch adds to a command.
const NO_BATCHES_MS = 30_000;
const STEADY_COUNT = 32;
// Above both limits, a broadcast is cheaper than a publish to each of its busy channels.
const COPIES_MAX = 4;
const COPIES_BYTES_MAX = 8 << 10;
/** @type {Record<string, string>} */
const REMEDIES = {
  proxy: 'let your proxy pass /api/batch',
  publish: 'give your batches the option pipeline',
  broadcast: 'await each broadcast, or send a batch of publishes with the option pipeline',
};

/** @typedef {import('./group.js').Group} Group */
/** @typedef {import('./group.js').Item} Item */
/** `depth` limits the lane's items in one step, so that a run of refusals is not sent again and again.
 *  `streak` counts its successes since its last failure, and `open` its unsettled items whose groups are open.
 *  `tripMs` is the time of its quickest request that no other call could share.
 *  @typedef {{ first: Item, last: Item, depth: number, streak: number, open: number, tripMs: number }} Lane */
/** @typedef {{ key: unknown, ready: Set<Item>, running: number, holder?: Step }} Line */
/** Call `release` after each attempt. @typedef {(step: Step, release: (marginMs: number) => void) => Promise<void>} Send */

export class Queue {
  /** @type {Map<string | undefined, Lane>} */
  #lanes = new Map();
  /** @type {Map<unknown, Line>} */
  #lines = new Map();
  /** @type {Set<Line>} */
  #changed = new Set();
  #batchesWork = false;
  #noBatchesUntil = 0;
  #bytesMax = BATCH_BYTES_MAX;
  #mayPublish = true;
  #hasWarned = false;
  #send;
  #timeout;

  /** @param {Send} send @param {number} timeout */
  constructor(send, timeout) {
    this.#send = send;
    this.#timeout = timeout;
  }

  /** @param {Item} item */
  #laneOf(item) {
    return item.ordered ? this.#lanes.get(item.channel) : undefined;
  }

  /** Fixes the order of the group's publishes. The group must be opened later, even if it is not to run. @param {Group} group */
  reserve(group) {
    const busy = group.method === 'broadcast' ? group.items.filter(({ channel }) => this.#lanes.has(channel)) : [];
    const isCheap = busy.length <= COPIES_MAX || busy.length * (busy[0].command.json.length + ITEM_BYTES) <= COPIES_BYTES_MAX;
    if (isCheap) for (const item of busy) item.queued = true;
    for (const item of group.items) {
      if (!item.ordered) continue;
      const lane = this.#lanes.get(item.channel);
      if (lane) lane.last = lane.last.next = item;
      else this.#lanes.set(item.channel, { first: item, last: item, depth: GROUP_COMMANDS_MAX, streak: 0, open: 0, tripMs: Infinity });
    }
  }

  /** @param {Group} group */
  open(group) {
    group.opened = true;
    for (const item of group.items) {
      const lane = this.#laneOf(item);
      if (lane) lane.open++;
      this.#advance(item);
    }
    this.#flush();
  }

  /** Puts the first item of this item's lane into its line, unless it is there or in a step. @param {Item} item */
  #advance(item) {
    const lane = this.#laneOf(item);
    if (lane) {
      while (lane.first.state === 'settled' && lane.first.next) lane.first = lane.first.next;
      if (lane.first.state === 'settled') this.#lanes.delete(item.channel);
    }
    const first = lane?.first ?? item;
    if (first.state !== 'waiting' || !first.group.opened) return;
    const key = this.#isShared(first) ? (/^\$?([^:]*):/.exec(first.channel ?? '')?.[1] ?? '') : first.group;
    const line = this.#lines.get(key) ?? { key, ready: new Set(), running: 0 };
    first.state = 'ready';
    line.ready.add(first);
    this.#lines.set(key, line);
    this.#changed.add(line);
  }

  /** @param {Item} item */
  #isShared(item) {
    return item.group.shared || Boolean(item.queued && this.#mayPublish);
  }

  /** @param {Item} item */
  #mayJoin(item) {
    return this.#isShared(item) && item.group.opened && !item.alone;
  }

  /** Takes publishes from the first lanes of the line, as many as fit into a batch. @param {Line} line */
  #takeBatch(line) {
    const items = [];
    let bytes = 0;
    for (const first of line.ready) {
      let depth = this.#lanes.get(first.channel)?.depth ?? 1;
      for (let item = /** @type {Item | undefined} */ (first); item && depth > 0; item = item.next) {
        if (item.state === 'settled') continue;
        if (!this.#mayJoin(item)) break;
        bytes += Buffer.byteLength(item.command.json) + (item.queued ? 3 * String(item.channel).length : 0) + ITEM_BYTES;
        if (items.length === GROUP_COMMANDS_MAX || (items.length > 0 && bytes > this.#bytesMax)) return items;
        items.push(item);
        depth--;
      }
      if (!this.#mayJoin(first)) break;
    }
    return items;
  }

  #flush() {
    for (const line of this.#changed) {
      while (line.ready.size > 0 && !line.holder) {
        const [first] = line.ready;
        const joins = this.#mayJoin(first) && performance.now() >= this.#noBatchesUntil;
        const items = joins ? this.#takeBatch(line) : line.key === first.group ? [...line.ready] : [first];
        for (const item of items) line.ready.delete(Object.assign(item, { state: 'taken', shared: joins }));
        const steady = items.map(({ channel }) => channel).filter((channel) => (this.#lanes.get(channel)?.streak ?? 0) >= STEADY_COUNT);
        this.#run(line, new Step(items, new Set(steady)), joins);
      }
      if (line.running === 0 && !line.holder) this.#lines.delete(line.key);
    }
    this.#changed.clear();
  }

  /** Call this for a success that has had a request to itself. @param {Item} done @param {Lane} lane @param {number} ms */
  #hurryIfLate(done, lane, ms) {
    const now = performance.now();
    lane.tripMs = Math.min(lane.tripMs, ms);
    // The first requests of a burst are slow, so they do not decide. Most of the others take longer than the quickest.
    const [waitedMs, restMs] = [now - done.group.deadline + this.#timeout, lane.tripMs * lane.open];
    const fallsBehind = restMs > waitedMs || 1.5 * restMs > lane.last.group.deadline - now;
    if (waitedMs < this.#timeout / 4 || lane.open < 2 || !fallsBehind) return;
    this.#lanes.delete(done.channel);
    for (let item = done.next; item; item = item.next) this.#advance(Object.assign(item, { ordered: false, alone: true }));
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const remedy = REMEDIES[this.#isShared(done) ? 'proxy' : done.group.method];
    emitWarning(`calls to "${done.channel}" take a request each and fall behind, so they now overlap and have no order; ${remedy}`, 'DunlinWarning');
  }

  /** @param {Step} step @param {number} marginMs */
  #release(step, marginMs) {
    const { ended, returned } = step.release(marginMs);
    for (const item of ended) item.group.settle(item);
    for (const item of returned) item.state = 'waiting';
    for (const item of [...ended, ...returned]) {
      const lane = this.#laneOf(item);
      if (lane && item.state === 'settled') lane.open--;
      if (lane && !item.shared && item.result && step.attempts === 1) this.#hurryIfLate(item, lane, performance.now() - step.began);
      if (!lane || !item.shared) continue;
      lane.depth = item.state === 'settled' ? lane.depth + 1 : 2;
      if (item.state === 'settled') lane.streak = item.result && step.attempts === 1 ? lane.streak + 1 : 0;
    }
    this.#mayPublish &&= step.mayPublish;
    if (step.batches === 'are too large') this.#bytesMax = Math.min(this.#bytesMax, step.bytes / 2);
    for (const item of [...ended, ...returned]) this.#advance(item);
    this.#batchesWork ||= step.batches === 'work';
    if (step.batches === 'are blocked') this.#noBatchesUntil = performance.now() + NO_BATCHES_MS;
    this.#flush();
  }

  /** A proxy may give 502 or nothing for a path that it does not pass. Call this after all peers have failed. @param {Step} step */
  doubtBatches(step) {
    if (this.#batchesWork || step.batches !== 'fail') return;
    step.batches = 'are blocked';
    step.split();
  }

  /** @param {Line} line @param {Step} step @param {boolean} holds */
  async #run(line, step, holds) {
    const flushLine = () => {
      this.#changed.add(line);
      this.#flush();
    };
    const endHold = () => {
      clearTimeout(timer);
      if (line.holder !== step) return;
      line.holder = undefined;
      flushLine();
    };
    line.running++;
    if (holds) line.holder = step;
    const timer = holds ? setTimeout(endHold, HOLD_MS * line.running) : undefined;
    await this.#send(step, (marginMs) => {
      this.#release(step, marginMs);
      // Callers that get their results now can still join the next batch.
      if (line.holder === step && (step.attempts > 0 || step.items.length === 0)) setImmediate(endHold);
    });
    line.running--;
    flushLine();
  }
}
