// Decides when an item is sent, and with which others.
// (1) A channel's writes wait in its lane, in the order of the calls. At most one step at a time has items of a lane.
// (2) The first items of the lanes wait in lines. Plain publishes share a line for each namespace, so that a stalled
//     Kafka topic shares no request with other channels. Any other group has a line of its own.
//     A batch or broadcast that waits for its channels sends to them as plain publishes, unless the copies would be large.
// (3) A request holds its shared line until its first attempt ends, or for a moment. What has gathered then is one batch.
// (4) A publish in doubt keeps its place after its call has ended. Once a retry has succeeded, its key stops any stray copy.
import { Buffer } from 'node:buffer';
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { GROUP_COMMANDS_MAX } from './commands.js';
import { staysInLane } from './group.js';
import { Step } from './step.js';

const HOLD_MS = 20; // It counts for each running step of the line, so that slow requests cannot take all connections.
const BATCH_BYTES_MAX = 256 << 10;
const ITEM_BYTES = 32; // This covers what a batch adds to a command.
// An outage can look like a proxy that blocks batches, so the pause without them begins short, and doubles.
const NO_BATCHES_MS_MIN = 1000;
const NO_BATCHES_MS_MAX = 30_000;
// Above both limits, a broadcast is cheaper than a publish to each of its busy channels.
const COPIES_MAX = 4;
const COPIES_BYTES_MAX = BATCH_BYTES_MAX / 4;

/** @typedef {import('./group.js').Group} Group */
/** @typedef {import('./group.js').Item} Item */
/** `depth` limits the lane's items in one step, so that a run of refusals is not sent again and again.
 *  @typedef {{ first: Item, last: Item, depth: number }} Lane */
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
  #noBatchesMs = NO_BATCHES_MS_MIN;
  #bytesMax = BATCH_BYTES_MAX;
  #mayPublish = true;
  #send;

  /** @param {Send} send */
  constructor(send) {
    this.#send = send;
  }

  /** @param {Item} item */
  #laneOf(item) {
    return item.ordered ? this.#lanes.get(item.channel) : undefined;
  }

  /** Fixes the order of the group's writes. The group must be opened later, or expire. @param {Group} group */
  reserve(group) {
    const busy = [];
    for (const item of group.items) {
      if (!item.ordered) continue;
      const lane = this.#lanes.get(item.channel);
      if (lane) busy.push((lane.last = lane.last.next = item));
      else this.#lanes.set(item.channel, { first: item, last: item, depth: GROUP_COMMANDS_MAX });
    }
    const isCheap = busy.length <= COPIES_MAX || busy.length * (busy[0].command.json.length + ITEM_BYTES) <= COPIES_BYTES_MAX;
    if (group.method === 'publish' || (group.method === 'broadcast' && isCheap)) for (const item of busy) item.queued = true;
  }

  /** @param {Group} group */
  open(group) {
    group.opened = true;
    for (const item of group.items) this.#advance(item);
    this.#flush();
  }

  /** Ends the wait of a call whose time is up. A step ends its own items, and soon takes those in a line. @param {Group} group */
  expire(group) {
    group.deadline = 0;
    for (const item of group.items) {
      if (item.state !== 'waiting') continue;
      group.report(item);
      if (!staysInLane(item, 0)) item.state = 'settled';
    }
    this.open(group);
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
    return item.group.shared || Boolean(item.queued && (this.#mayPublish || item.group.method === 'publish'));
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
        this.#run(line, new Step(items), joins);
      }
      if (line.running === 0 && !line.holder) this.#lines.delete(line.key);
    }
    this.#changed.clear();
  }

  /** @param {Step} step @param {number} marginMs */
  #release(step, marginMs) {
    const { due, ended, returned } = step.release(marginMs);
    for (const item of due) item.group.report(item);
    for (const item of ended) item.state = 'settled';
    for (const item of returned) item.state = 'waiting';
    for (const item of [...ended, ...returned]) {
      const lane = this.#laneOf(item);
      if (lane && item.shared) lane.depth = item.state === 'settled' ? lane.depth + 1 : 2;
    }
    this.#mayPublish &&= step.mayPublish;
    if (step.batches === 'are too large') this.#bytesMax = Math.min(this.#bytesMax, step.bytes / 2);
    for (const item of [...ended, ...returned]) this.#advance(item);
    if (step.batches === 'work') [this.#batchesWork, this.#noBatchesMs] = [true, NO_BATCHES_MS_MIN];
    if (step.batches === 'are blocked' && performance.now() >= this.#noBatchesUntil) {
      this.#noBatchesUntil = performance.now() + this.#noBatchesMs;
      this.#noBatchesMs = Math.min(2 * this.#noBatchesMs, NO_BATCHES_MS_MAX);
    }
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
    const timer = holds ? setTimeout(endHold, HOLD_MS * line.running).unref() : undefined;
    await this.#send(step, (marginMs) => {
      this.#release(step, marginMs);
      // Callers that get their results now can still join the next batch.
      if (line.holder === step && (step.attempts > 0 || step.items.length === 0)) setImmediate(endHold);
    });
    line.running--;
    flushLine();
  }
}
