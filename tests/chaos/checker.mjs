// What the guarantees mean for what clients saw. Nothing here asks a server.
// (1) Every acknowledged message is delivered, once, to every subscriber, unless it was told of a gap
//     there; and to one subscriber at least, gap or not. Only what comes in a new epoch before all
//     subscribers have come back is for readers alone.
// (2) Offset and message belong together for all: publishers, subscribers and readers, on all peers.
// (3) Offsets ascend by one; a step over some is a loss unless the subscriber was told of it. Where they have
//     holes of their own (sparse), only a step over what another subscriber got is one.
// (4) What is read stays: a peer's end of a channel never goes back, nor its epoch; no message is
//     missing between others; and what one reader saw, every subscriber gets.
// (5) An epoch ends only if a majority of the peers lost its memory (majorityLost()). No client is
//     away for longer than the history reaches, so there is no other true reason for a gap.
// (6) Where an epoch did end, its last messages may be lost, and keys forgotten; that is counted.
// (7) A publish that was refused is never delivered. Only "outcome unknown" and silence leave that open.
// Memory: one entry a message, none a delivery.
import { MqttChecker } from './checker_mqtt.mjs';

/** Every way to fail, and as what it counts; the self-test sees each of them happen. */
export const RULES = {
  'two messages were acknowledged for one place': 'reordered',
  'recovered, but in another epoch': 'lost',
  'a subscription began again further back': 'reordered',
  'an older epoch came again': 'reordered',
  'a message came after a later one': 'reordered',
  'a message came again': 'duplicated',
  'one message is in two places': 'duplicated',
  'one place has two messages': 'reordered',
  'a subscriber never got the end': 'lost',
  'messages were stepped over without a word': 'lost',
  'another epoch began without a word': 'lost',
  'acknowledged, but no subscriber saw it': 'lost',
  'acknowledged as one message, delivered as another': 'reordered',
  'acknowledged without a place, and no subscriber saw it': 'lost',
  'a reader saw the end of a channel go back': 'lost',
  'a reader missed a message between others': 'lost',
  'told of a gap, but nothing was lost': 'misled',
  'told the wrong reason': 'misled',
  'a reader was told of another epoch, but none had ended': 'misled',
  'a publish was refused, and yet delivered': 'misled',
  'a persistent session missed an acknowledged message': 'lost',
  'an MQTT message first came after a later one': 'reordered',
  'an MQTT connection went back to an earlier message': 'reordered',
  'a publish with QoS 2 was committed twice': 'duplicated',
  'a retained presence is wrong': 'misled',
  "a device's events do not alternate": 'misled',
  "a device's last event is wrong": 'misled',
  'a connection had no events': 'lost',
};

const PROBLEMS_MAX = 200;

class Log {
  constructor() {
    this.acked = new Map(); // offset -> id
    this.delivered = new Map(); // offset -> id
    this.read = new Map(); // offset -> id
    this.offsets = new Map(); // id -> offset, as delivered
    this.top = 0; // the highest acknowledged or read offset
    this.highest = 0; // delivered offset
    this.begunAt = Infinity; // the lowest place where a subscriber began
    this.ended = false; // a majority lost its memory since
  }
}

class Seen {
  constructor(who, channel) {
    this.who = who;
    this.channel = channel;
    this.epoch = undefined;
    this.epochs = new Set(); // those before
    this.first = undefined; // the position it began at
    this.last = undefined;
    this.jumps = []; // { epoch, from, to, during } stepped over
    this.told = []; // { epoch, from, to } announced as missing
    this.strays = []; // messages of another epoch than the subscription's
    this.count = 0;
  }
}

export class Checker {
  constructor({ sparse = false } = {}) {
    this.sparse = sparse;
    this.logs = new Map(); // channel -> epoch -> Log
    this.seen = new Map();
    this.ends = new Map(); // who, peer, channel -> { epoch, epochs, offset }
    this.tops = new Map(); // who, channel -> { epoch, offset }: the latest read, at whatever peer
    this.newest = new Map(); // channel -> the epoch that is published to
    this.unplaced = []; // { channel, id, mayBeLost }: acknowledged without an offset
    this.refusals = []; // { channel, id, during }: publishes that were refused, and not retried
    this.calmUnplaced = 0; // so many of them had time to arrive before the present fault
    this.losing = false; // a majority lost its memory, and its peers are not all back yet
    this.ackedCount = 0;
    this.deliveredCount = 0;
    this.lost = 0;
    this.duplicated = 0;
    this.reordered = 0;
    this.misled = 0;
    this.gapsTold = 0;
    this.majorityLosses = 0;
    this.lostTold = 0; // acknowledged messages that ended with their epoch
    this.againTold = 0; // messages that a later epoch has once more
    this.readCount = 0;
    this.staleReads = 0; // that saw less than the reader had seen at another peer
    this.stalest = 0; // messages
    this.problems = [];
    this.broken = new Set(); // rules
    this.during = 'at rest'; // the kind of fault that goes on
    this.byKind = new Map(); // the same -> { lost, duplicated, reordered, misled }
    this.mqtt = new MqttChecker((...finding) => this.#problem(...finding), () => this.during);
  }

  #problem(rule, text, n = 1, during = this.during) {
    const kind = RULES[rule];
    const sums = this.byKind.get(during) ?? { lost: 0, duplicated: 0, reordered: 0, misled: 0 };
    this.byKind.set(during, sums);
    sums[kind] += n;
    this.broken.add(rule);
    this[kind] += n;
    if (this.problems.length < PROBLEMS_MAX) this.problems.push(`${kind}: ${rule}: ${text}`);
  }

  #log(channel, epoch) {
    if (!this.logs.has(channel)) this.logs.set(channel, new Map());
    const epochs = this.logs.get(channel);
    if (!epochs.has(epoch)) epochs.set(epoch, new Log());
    return epochs.get(epoch);
  }

  #seen(who, channel) {
    const key = `${who}\n${channel}`;
    if (!this.seen.has(key)) this.seen.set(key, new Seen(who, channel));
    return this.seen.get(key);
  }

  /** A majority of the peers loses its memory now: every epoch seen so far may end. */
  majorityLost() {
    this.majorityLosses++;
    this.losing = true;
    this.mqtt.majorityLost();
    for (const epochs of this.logs.values()) for (const log of epochs.values()) log.ended = true;
    for (const one of this.unplaced.slice(this.calmUnplaced)) one.mayBeLost = true;
  }

  /** All peers are well, and every subscription has had time to get what came before. */
  calm() {
    this.losing = false;
    this.calmUnplaced = this.unplaced.length;
  }

  /** Who @text names was told that its place in @epoch is gone, why, and to go on in @next. */
  told(channel, { epoch, next, reason, text }) {
    this.gapsTold++;
    const why = reason === undefined ? '' : `, reason ${reason}`;
    if (next === epoch || !this.#log(channel, epoch).ended)
      this.#problem(
        'told of a gap, but nothing was lost',
        `${text} ${channel}: ${epoch} to ${next}${why}`,
      );
    else if (reason !== undefined && reason !== 'epoch_changed')
      this.#problem('told the wrong reason', `${text} ${channel}: ${epoch} to ${next}${why}`);
  }

  /** A publisher was told that @id is at @offset. */
  ack(channel, id, offset, epoch) {
    const log = this.#log(channel, epoch);
    const there = log.acked.get(offset);
    this.ackedCount++;
    if (there !== undefined && there !== id)
      this.#problem(
        'two messages were acknowledged for one place',
        `${channel}: ${offset} for ${there} and for ${id}`,
      );
    log.acked.set(offset, id);
    log.top = Math.max(log.top, offset);
    if (!log.ended || !this.newest.has(channel)) this.newest.set(channel, epoch);
  }

  /** The first acknowledged message of @channel that no subscriber was there for, nor a reader. */
  unseen(channel) {
    const epoch = this.newest.get(channel);
    if (epoch === undefined) return undefined;
    const { acked, delivered, read, begunAt } = this.#log(channel, epoch);
    const offsets = [...acked.keys()].filter(
      (at) => at <= begunAt && !delivered.has(at) && !read.has(at),
    );
    return offsets.length === 0 ? undefined : { epoch, offset: Math.min(...offsets) };
  }

  /** Where @channel ends, as far as publishers and readers know; undefined before the first. */
  end(channel) {
    const epoch = this.newest.get(channel);
    return epoch === undefined ? undefined : { epoch, offset: this.#log(channel, epoch).top };
  }

  /** A publisher was told that @id is taken, but not where. */
  ackUnplaced(channel, id) {
    this.ackedCount++;
    this.unplaced.push({ channel, id, mayBeLost: this.losing });
  }

  /** A publisher was told that @id was not published and never will be. */
  publishRefused(channel, id) {
    this.refusals.push({ channel, id, during: this.during });
  }

  /**
   * The subscription of @who stands at @offset; @recovered: everything after its last one comes;
   * otherwise @reason says why not, where the client is told.
   */
  subscribed(who, channel, { epoch, offset, recovered, reason }) {
    const seen = this.#seen(who, channel);
    if (seen.last === undefined) {
      Object.assign(seen, { epoch, first: offset, last: offset });
      this.#begins(channel, epoch, offset);
      return;
    }
    if (recovered) {
      if (epoch !== seen.epoch)
        this.#problem(
          'recovered, but in another epoch',
          `${who} ${channel}: ${seen.epoch} became ${epoch}`,
        );
      return;
    }
    this.told(channel, { epoch: seen.epoch, next: epoch, reason, text: who });
    const same = epoch === seen.epoch;
    if (same && offset < seen.last)
      this.#problem(
        'a subscription began again further back',
        `${who} ${channel}: at ${offset} after ${seen.last}`,
      );
    seen.told.push({ epoch: seen.epoch, from: seen.last + 1, to: same ? offset : Infinity });
    if (!same) {
      seen.first = offset;
      this.#begins(channel, epoch, offset);
    }
    seen.last = same ? Math.max(seen.last, offset) : offset;
    this.#epoch(seen, epoch, `${who} ${channel}`);
  }

  #begins(channel, epoch, offset) {
    const log = this.#log(channel, epoch);
    log.begunAt = Math.min(log.begunAt, offset);
  }

  /** @who stands there if it is new; otherwise it says gaps by gap(). */
  begun(who, channel, place) {
    if (this.#seen(who, channel).last === undefined) this.subscribed(who, channel, place);
  }

  /** @of: whoever stood in one epoch and now stands in @epoch. */
  #epoch(of, epoch, text) {
    if (of.epoch !== undefined && of.epoch !== epoch) {
      of.epochs.add(of.epoch);
      if (of.epochs.has(epoch)) this.#problem('an older epoch came again', `${text}: ${epoch}`);
    }
    of.epoch = epoch;
  }

  /** @who, in @epoch, was told that it misses @from..@to (to = Infinity: nobody knows) before @next. */
  gap(who, channel, { from, to, epoch, next, reason }) {
    const seen = this.#seen(who, channel);
    this.told(channel, { epoch, next, reason, text: who });
    seen.told.push({ epoch: undefined, from, to }); // of whatever epoch it was in
  }

  /** A message came. @epoch is that of the subscription where the client does not say. */
  delivered(who, channel, { epoch, offset, id }) {
    const seen = this.#seen(who, channel);
    this.deliveredCount++;
    seen.count++;
    if (epoch !== undefined && seen.epoch !== undefined && epoch !== seen.epoch) {
      seen.strays.push({ from: seen.epoch, to: epoch, offset, during: this.during });
      this.#epoch(seen, epoch, `${who} ${channel}`);
      seen.first = offset - 1;
      seen.last = offset - 1;
    }
    if (seen.epoch === undefined) seen.epoch = epoch;
    if (seen.last === undefined) {
      seen.first = offset - 1;
      seen.last = offset - 1;
    }
    if (offset <= seen.last) this.#back(seen, offset, id);
    else if (offset > seen.last + 1)
      seen.jumps.push({
        epoch: seen.epoch,
        from: seen.last + 1,
        to: offset - 1,
        during: this.during,
      });
    seen.last = Math.max(seen.last, offset);
    this.#place(seen, offset, id);
  }

  #back(seen, offset, id) {
    const { who, channel, last } = seen;
    const skipped = [...seen.jumps, ...seen.told].some(
      (j) => (j.epoch ?? seen.epoch) === seen.epoch && j.from <= offset && offset <= j.to,
    );
    const text = `${who} ${channel}: ${offset} (${id}) after ${last}`;
    if (skipped || offset <= seen.first) this.#problem('a message came after a later one', text);
    else this.#problem('a message came again', text);
  }

  /** @who read at @peer what is after @after: @pubs, @limit at most, of a channel that ends at @offset. */
  read(who, channel, { peer, epoch, offset, after, limit, pubs }) {
    this.readCount++;
    const key = `${who}\n${peer}\n${channel}`;
    const text = `${who} ${channel} at ${peer}`;
    const end = this.ends.get(key) ?? { epoch: undefined, epochs: new Set(), offset: 0 };
    this.ends.set(key, end);
    if (end.epoch === epoch && offset < end.offset)
      this.#problem(
        'a reader saw the end of a channel go back',
        `${text}: ${epoch}:${offset} after ${end.offset}`,
      );
    if (end.epoch !== undefined && end.epoch !== epoch)
      this.refused(who, channel, { peer, epoch: end.epoch });
    this.#epoch(end, epoch, text);
    end.offset = offset;
    this.#elsewhere(who, channel, epoch, offset);
    const log = this.#log(channel, epoch);
    const missed = (from, to) =>
      this.#problem(
        'a reader missed a message between others',
        `${text}: ${from} to ${to}, after ${after}, in ${epoch}:${offset}`,
        to - from + 1,
      );
    let next = after + 1;
    for (const pub of pubs) {
      if (pub.offset > next) missed(next, pub.offset - 1);
      next = pub.offset + 1;
      const there = log.read.get(pub.offset) ?? log.delivered.get(pub.offset);
      if (there === undefined) log.read.set(pub.offset, pub.id);
      else if (there !== pub.id) this.#twoOrders(text, pub.offset, pub.id, there);
    }
    if (pubs.length < limit && next <= offset) missed(next, offset);
    log.top = Math.max(log.top, offset);
  }

  /** @who was told at @peer that @epoch is over. */
  refused(who, channel, { peer, epoch }) {
    if (this.#log(channel, epoch).ended) return;
    this.#problem(
      'a reader was told of another epoch, but none had ended',
      `${who} ${channel} at ${peer}: ${epoch}`,
    );
  }

  /** Peers may differ by what is on its way; how far is a figure, not a fault. */
  #elsewhere(who, channel, epoch, offset) {
    const key = `${who}\n${channel}`;
    const top = this.tops.get(key);
    if (top?.epoch === epoch && offset < top.offset) {
      this.staleReads++;
      this.stalest = Math.max(this.stalest, top.offset - offset);
    } else {
      this.tops.set(key, { epoch, offset });
    }
  }

  #twoOrders(text, offset, id, there) {
    this.#problem('one place has two messages', `${text}: ${offset} is ${id}, for others ${there}`);
  }

  #place({ who, channel, epoch }, offset, id) {
    const log = this.#log(channel, epoch);
    const there = log.delivered.get(offset);
    const read = log.read.get(offset);
    if ((there ?? read ?? id) !== id) this.#twoOrders(`${who} ${channel}`, offset, id, there ?? read);
    log.read.delete(offset);
    if (there !== undefined) return;
    log.delivered.set(offset, id);
    log.highest = Math.max(log.highest, offset);
    for (const [other, { offsets, ended }] of this.logs.get(channel)) {
      const at = offsets.get(id);
      if (at === undefined) continue;
      // The survivors' log goes on in the next epoch, and a retry may find its key forgotten.
      if (other !== epoch && (ended || log.ended)) {
        this.againTold++;
        continue;
      }
      const text = `${channel}: ${id} at ${other}:${at} and at ${epoch}:${offset} (${who})`;
      this.#problem('one message is in two places', text);
    }
    log.offsets.set(id, offset);
  }

  /** The subscriptions that have not yet seen all that was acknowledged in the newest epoch. */
  behind() {
    const out = [];
    for (const seen of this.seen.values()) {
      const newest = this.newest.get(seen.channel) ?? seen.epoch;
      const log = this.#log(seen.channel, newest);
      const top = this.sparse ? log.highest : log.top;
      const last = seen.epoch === newest ? (seen.last ?? 0) : 0;
      if (last < top) out.push({ seen, last, top });
    }
    return out;
  }

  /** Whether some subscriber got @id. */
  has(channel, id) {
    return this.#anywhere(channel, id);
  }

  /** What subscribers got of a channel with one epoch: offset -> id. */
  deliveredIn(channel) {
    const [log] = this.logs.get(channel)?.values() ?? [new Log()];
    return log.delivered;
  }

  /** The judgement; once, when nothing more will come. */
  finish() {
    for (const finding of this.mqtt.unsettled()) this.#problem(...finding);
    for (const seen of this.seen.values()) this.#finishSeen(seen);
    for (const { seen, last, top } of this.behind())
      this.#problem(
        'a subscriber never got the end',
        `${seen.who} ${seen.channel}: ${last} of ${top}`,
        top - last,
      );
    for (const [channel, epochs] of this.logs) this.#finishChannel(channel, epochs);
    for (const { channel, id, during } of this.refusals)
      if (this.#anywhere(channel, id))
        this.#problem('a publish was refused, and yet delivered', `${channel}: ${id}`, 1, during);
    for (const { channel, id, mayBeLost } of this.unplaced) {
      if (this.#anywhere(channel, id)) continue;
      if (mayBeLost) this.lostTold++;
      else
        this.#problem(
          'acknowledged without a place, and no subscriber saw it',
          `${channel}: ${id}`,
        );
    }
  }

  #anywhere(channel, id) {
    return [...(this.logs.get(channel)?.values() ?? [])].some((log) => log.offsets.has(id));
  }

  #messagesIn(channel, { epoch, from, to }) {
    if (!this.sparse) return to - from + 1;
    const { delivered } = this.#log(channel, epoch);
    return [...delivered.keys()].filter((at) => from <= at && at <= to).length;
  }

  #finishSeen(seen) {
    const { who, channel } = seen;
    const covered = ({ epoch, from, to }) =>
      seen.told.some((t) => (t.epoch ?? epoch) === epoch && t.from <= from && to <= t.to);
    for (const jump of seen.jumps) {
      const n = this.#messagesIn(channel, jump);
      if (n === 0 || covered(jump)) continue;
      const text = `${who} ${channel}: ${jump.from} to ${jump.to}`;
      this.#problem('messages were stepped over without a word', text, n, jump.during);
    }
    for (const stray of seen.strays) {
      if (seen.told.some((t) => (t.epoch ?? stray.from) === stray.from)) continue;
      const text = `${who} ${channel}: ${stray.offset} of epoch ${stray.to} in ${stray.from}`;
      this.#problem('another epoch began without a word', text, 1, stray.during);
    }
  }

  #finishChannel(channel, epochs) {
    for (const log of epochs.values()) {
      for (const [offset, id] of log.acked) {
        const got =
          log.delivered.get(offset) ?? (offset <= log.begunAt ? log.read.get(offset) : undefined);
        // Order is total: what stands before a delivered message cannot have been at the end.
        if (got === undefined && log.ended && offset > log.highest) {
          if (!this.#anywhere(channel, id)) this.lostTold++;
        } else if (got === undefined)
          this.#problem('acknowledged, but no subscriber saw it', `${channel}: ${id} at ${offset}`);
        else if (got !== id)
          this.#problem(
            'acknowledged as one message, delivered as another',
            `${channel}: ${offset} is ${id} and ${got}`,
          );
      }
    }
  }
}
