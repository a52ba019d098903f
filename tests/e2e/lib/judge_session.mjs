// One session in a play of a story. At Mosquitto it records what comes for the first time. In the second play it
// checks each message against that record, as it arrives.
// Repeats are checked alike in both: a resumed session first gets what it has not acknowledged, in order, with the
// same packet identifiers and DUP. They cannot be compared directly, as a full window may hold other retained messages.
import { listed, messageText } from './judge_print.mjs';
import { tolerated } from './judge_tolerated.mjs';
import { Difference, matches } from './judge_world.mjs';

export class Session {
  subscriptions = new Map();
  #rounds = [];
  /** What the record has, and has not come yet. */
  #unsent;
  /** What earlier connections have not acknowledged, and has not come again yet. */
  #repeats = [];
  /** The retained messages of broken rounds, which have no fixed place. */
  #again = [];
  #seen = [];
  #lastEnd;
  /** What came on connections that ended without a DISCONNECT, and may come once more. */
  #unsaved = [];
  #savedTo = 0;
  #savedAt = 0;
  /** For each filter, the retained messages that were unacknowledged when the present connection began, and the
   *  topics whose newer value has come since. */
  #resumedWith = [];

  /** Without @expected, it fills `record`. */
  constructor({ who, noLocal, isPersistent }, world, expected) {
    Object.assign(this, { who, noLocal, isPersistent, world, records: expected === undefined, record: [] });
    this.#unsent = (expected ?? []).map((message) => ({ ...message }));
  }

  get hasSubscribed() {
    return this.#rounds.length > 0;
  }

  subscribe(filters, handling, unacknowledged) {
    const served = filters.filter(({ filter }) => handling === 0 || (handling === 1 && !this.subscriptions.has(filter)));
    const values = served.flatMap(({ filter, qos }) => this.world.valuesOf(filter).map((origin) => ({ origin, isQos0: qos === 0 || origin.qos === 0 })));
    const round = { rank: this.world.tick(), filters: served.map(({ filter }) => filter), values, hasLeftOut: false };
    this.#rounds.push(round);
    for (const message of this.#unsent.filter(({ rank }) => rank === round.rank)) message.round = round;
    this.#shareValues();
    for (const subscription of filters) this.change(subscription.filter, subscription, unacknowledged);
  }

  /** The retained messages that are yet to come, for the first time or again. */
  #waitingValues() {
    return [...this.#repeats, ...this.#again, ...this.#unsent].filter(({ round }) => round !== undefined);
  }

  #shareValues() {
    const waiting = this.#waitingValues();
    const required = waiting.filter(({ isOptional }) => !isOptional);
    for (const earlier of waiting)
      earlier.isOptional ||= required.some((later) => later.rank > earlier.rank && tolerated.sharedValue(earlier, later));
  }

  /** Copies of a retained message with the same QoS cannot be told apart, so an optional one also counts for a required one. */
  #standIn({ topic, text, qos }) {
    const twin = this.#waitingValues().find((other) => !other.isOptional && other.topic === topic && other.text === text && other.qos === qos);
    if (twin !== undefined) twin.isOptional = true;
  }

  /** Without @subscription, the filter is unsubscribed. */
  change(filter, subscription, unacknowledged) {
    if (this.subscriptions.get(filter)?.qos > 0 && tolerated.endedSubscription(subscription?.qos))
      for (const message of [...unacknowledged, ...this.#repeats]) message.isOptional ||= matches(filter, message.topic);
    if (subscription === undefined) this.subscriptions.delete(filter);
    else this.subscriptions.set(filter, subscription);
  }

  /** The connection of @reader has ended during @step, in the way that @end says. */
  suspend(reader, step, end) {
    this.#unsaved = !this.records && tolerated.unsavedAcks(end) ? [...this.#unsaved, ...this.#seen.slice(this.#savedTo)] : this.#unsaved;
    if (!tolerated.unsavedAcks(end)) this.#savedTo = this.#seen.length;
    this.#repeats.unshift(...reader.unacknowledged);
    const state = { unsent: [...this.#unsent, ...this.#again], seen: this.#seen, isFull: reader.isFull };
    for (const round of this.#rounds) round.isBroken = !this.records && (tolerated.brokenRound(round, state) || (tolerated.unsavedAcks(end) && round.rank > this.#savedAt));
    for (const round of this.#rounds) round.hasLeftOut = false;
    if (!tolerated.unsavedAcks(end) && !this.#rounds.some((round) => round.isBroken)) this.#savedAt = this.world.now;
    for (const message of this.#unsent) message.isOptional ||= message.step < step && !message.round && tolerated.qos0OfAbsence(message, reader);
    // A window that can grow may have let more messages pass after the client had stopped reading.
    const heldBack = this.#again.filter((owed) => reader.hasFixedWindow && this.#needsWindow(owed));
    for (const owed of this.#again) owed.isOptional ||= tolerated.qos0Replacement(owed, heldBack, this.world, reader);
    this.#seen.push({ note: `[${end}]` });
    this.#lastEnd = end;
  }

  /** A retained message that is owed again comes as the present one, so that one's QoS counts. */
  #needsWindow(owed) {
    return owed.qos > 0 && this.#isRequired(owed) && this.world.valuesOf(owed.topic).some(({ qos }) => qos > 0);
  }

  resume() {
    const resumedAt = this.world.now;
    const isBroken = (message) => message.round?.isBroken;
    const open = [...this.#again.filter(({ isSpare }) => !isSpare), ...this.#unsent.filter(isBroken)];
    // The retained messages come again once, however often the client had asked for them.
    const lastRounds = new Map(open.filter(({ isOptional }) => !isOptional).map(({ topic, round }) => [topic, round]));
    const isHidden = ({ topic }) => this.world.valuesOf(topic).some((value) => tolerated.ownValue(value, this.who, this.noLocal));
    const owed = open.map((message) => ({ ...message, isOptional: message.isOptional || isHidden(message) || lastRounds.get(message.topic) !== message.round }));
    const allowed = this.#rounds.filter((round) => round.isBroken).flatMap((round) =>
      round.filters.flatMap((filter) => this.world.valuesOf(filter)).map((value) => ({ ...value, round, rank: round.rank, isOptional: true, isSpare: true })));
    // A value that is owed takes the place of one that is allowed, so that it may not come twice.
    for (const { topic, round } of owed) {
      const at = allowed.findIndex((value) => value.topic === topic && value.round === round);
      if (at >= 0) allowed.splice(at, 1);
    }
    this.#resumedWith = [...this.subscriptions.keys()].map((filter) => {
      const repeats = this.#repeats.filter(({ round, topic }) => round?.filters.includes(filter) && matches(filter, topic));
      return { filter, repeats, resumedAt, topics: new Set() };
    });
    this.#again = [...owed, ...allowed].map((message) => ({ ...message, resumedAt }));
    this.#unsent = this.#unsent.filter((message) => !isBroken(message));
    for (const message of this.#repeats) message.isOptional ||= isBroken(message);
    this.#shareValues();
  }

  #isRequired(message) {
    return !message.isOptional && !tolerated.replacedValue(message, this.world);
  }

  /** A message that must still come, of those that Mosquitto had sent before @step. */
  missing(step) {
    const isDue = (message) => message.step < step && this.#isRequired(message);
    return this.#repeats.find((message) => this.#isRequired(message)) ?? this.#unsent.find(isDue) ?? this.#again.find(isDue);
  }

  difference(kind, text) {
    const seen = this.#seen.slice(-12).map((message) => message.note ?? messageText(message));
    return new Difference(this.#lastEnd ? `${kind}, after ${this.#lastEnd}` : kind, `${this.who} ${text}\n    Before that it got: ${listed(seen) || 'nothing'}`);
  }

  missingDifference(message) {
    if (message === undefined) return this.difference('no PUBREL', 'got no PUBREL.');
    if (this.#repeats.includes(message)) return this.difference('repeat missing', `did not get the repeat of ${messageText(message)}.`);
    return this.difference(message.round ? 'value missing' : 'missing', `did not get ${messageText(message)}.`);
  }

  /** Gives @message its `rank` and `round`, or throws a Difference. */
  receive(message, reader, step) {
    if (!this.#takeRepeat(message, reader)) {
      if (this.records) this.#record(message, step);
      else this.#takeNew(message, reader);
      if (message.resumedAt === undefined) this.#repeats = this.#overtake(this.#repeats, message, reader, 'the repeat of ');
    }
    // The state of a topic is right once its present value has come, in whichever way.
    for (const owed of [...this.#again, ...this.#unsent])
      if (owed.round !== undefined && owed.topic === message.topic && owed.text !== message.text)
        owed.isOptional ||= this.world.wasValueSince(message, owed.resumedAt ?? this.world.now);
    this.#seen.push(message);
  }

  #record(message, step) {
    const origin = this.world.originOf(message);
    // A copy with QoS 0 may pass the copy of an earlier SUBSCRIBE, so the QoS helps to tell them apart.
    const fits = (value) => value.origin === origin && value.isQos0 === (message.qos === 0);
    const round = message.retain ? this.#rounds.find(({ values }) => values.some(fits)) : undefined;
    round?.values.splice(round.values.findIndex(fits), 1);
    Object.assign(message, { round, rank: (round ?? origin).rank });
    const isOptional = round ? tolerated.ownValue(origin, this.who, this.noLocal) : tolerated.ownWill(message, origin, this.who);
    this.record.push({ ...message, round: undefined, dup: false, step, isOptional, key: tolerated.comparedFields(message) });
  }

  #takeRepeat(message, reader) {
    const at = this.#repeats.findIndex(({ id, topic, text, retain }) =>
      id === message.id && topic === message.topic && text === message.text && retain === message.retain);
    if (at < 0) return false;
    const { rank, round, isOptional } = this.#repeats[at];
    // A later SUBSCRIBE brings a retained message with the identifier that it had before. With Retain As Published,
    // that earlier copy may have been a live one.
    if (!message.dup && message.retain && !this.#isRequired(this.#repeats[at])) return false;
    if (!message.dup) throw this.difference('no DUP', `got ${messageText(message)} again without DUP.`);
    Object.assign(message, { rank, round, isOptional });
    const earlier = this.#repeats.splice(0, at + 1).slice(0, -1);
    this.#repeats.unshift(...(round?.isBroken ? earlier : this.#overtakeRepeats(earlier, message, reader)));
    if (isOptional && round !== undefined) this.#standIn(message);
    return true;
  }

  #overtakeRepeats(earlier, message, reader) {
    const left = this.#overtake(earlier.filter((other) => !tolerated.valueAmongRepeats(other, message)), message, reader, 'the repeat of ');
    return earlier.filter((other) => tolerated.valueAmongRepeats(other, message) || left.includes(other));
  }

  /** Returns the reason why @message may come at any place, if there is one, and the list from which to take that. */
  #findUnplaced(message) {
    const { topic, text, qos, retain } = message;
    const fits = (owed) => retain && owed.topic === topic && (owed.text === text || this.world.wasValueSince(message, owed.resumedAt));
    const again = this.#again.find((owed) => !owed.isOptional && fits(owed)) ?? this.#again.find(fits);
    if (again !== undefined) return [again, this.#again];
    const unsaved = this.#unsaved.find((old) => (qos > 0 || retain) && old.topic === topic && old.text === text);
    if (unsaved !== undefined) return [unsaved, this.#unsaved];
    for (const resumed of this.#resumedWith) {
      const repeat = resumed.repeats.find((old) => tolerated.replacedRepeat(old, message, resumed, this.world));
      if (repeat !== undefined) return [{ ...repeat, topics: resumed.topics }, []];
    }
    return [];
  }

  /** Takes @message if it needs no place. @copies are the same message in the record. */
  #takeUnplaced(message, copies) {
    const [reason, list] = this.#findUnplaced(message);
    if (reason === undefined) return false;
    const copy = copies.find(({ isOptional }) => !isOptional) ?? copies[0];
    const { rank, round } = copy ?? reason;
    const isOptional = list !== this.#again || copy !== undefined;
    Object.assign(message, { rank, round, isOptional, resumedAt: reason.resumedAt ?? this.world.now });
    // If it may be either, the record's copy is used up. The reason stays, because it fits the other one at any place.
    if (copy !== undefined) Object.assign(copy, { key: undefined, isOptional: true });
    if (copy === undefined) list.splice(list.indexOf(reason), 1);
    else if (list === this.#again) reason.isOptional = true;
    if (copy === undefined) reason.topics?.add(message.topic);
    return true;
  }

  #takeNew(message, reader) {
    const origin = this.world.originOf(message);
    const key = tolerated.comparedFields(message);
    const copies = this.#unsent.filter((expected) => expected.key === key && expected.rank <= this.world.now);
    if (this.#takeUnplaced(message, copies)) return;
    if (copies.length === 0 && tolerated.ownWill(message, origin, this.who)) {
      message.rank = origin.rank;
      return;
    }
    if (copies.length === 0) throw this.#unexpected(message);
    const [{ rank, round, isOptional }] = copies;
    const at = this.#unsent.indexOf(copies[0]);
    Object.assign(message, { rank, round });
    this.#unsent = [...this.#overtake(this.#unsent.slice(0, at), message, reader, ''), ...this.#unsent.slice(at + 1)];
    if (isOptional && round !== undefined) this.#standIn(message);
    // With Retain As Published, what was taken for an optional live copy may be a retained one that looks the same.
    const twin = isOptional && round === undefined ? copies.find((copy) => copy.round && !copy.isOptional) : undefined;
    if (twin !== undefined) twin.isOptional = true;
  }

  #unexpected(message) {
    const isSame = ({ topic, text }) => topic === message.topic && text === message.text;
    const similar = [...this.#repeats, ...this.#unsent].find((other) => isSame(other) && other.rank <= this.world.now);
    const got = `got ${messageText(message)}`;
    if (this.#repeats.includes(similar)) return this.difference('changed repeat', `${got} with packet identifier ${message.id}, but first as ${messageText(similar)} with ${similar.id}.`);
    if (similar !== undefined) return this.difference('changed', `${got}, where Mosquitto sends ${messageText(similar)}.`);
    if (this.#seen.some(isSame)) return this.difference('repeated', `${got} once more than from Mosquitto.`);
    return this.difference('extra', `${got}, which Mosquitto does not send.`);
  }

  #mayFollow(other, message, reader) {
    return tolerated.anyOrder(other, message) || tolerated.qos0Waits(other, message) ||
      tolerated.qos0Passes(message, other, [...this.#repeats, ...this.#again, ...this.#unsent], reader);
  }

  /** @message has come before all of @earlier. Returns those that may still come. */
  #overtake(earlier, message, reader, what) {
    const blocker = earlier.find((other) => !this.#mayFollow(other, message, reader) && this.#isRequired(other));
    for (const other of earlier) if (tolerated.replacedValue(other, this.world)) other.round.hasLeftOut = true;
    if (blocker === undefined) return earlier.filter((other) => this.#mayFollow(other, message, reader));
    const kind = what === '' ? (blocker.round ? 'value overtaken' : 'overtaken') : 'repeat overtaken';
    throw this.difference(kind, `got ${messageText(message)}, but Mosquitto first sends ${what}${messageText(blocker)}.`);
  }
}
