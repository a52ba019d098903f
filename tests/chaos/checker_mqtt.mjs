// The checker's part for MQTT, whose clients see neither offsets nor epochs. checker.mjs has the rules and the counts.
// A `topic` here is the stem of all topics of one publisher, which numbers its messages across them.
// (1) Every subscriber gets every acknowledged message. Repeats are allowed, but first deliveries are in order, whichever
//     filters they match. Within a connection, repeats are in order too, unless the publisher's QoS 1 may have caused them.
// (2) A publish with QoS 2 is committed once. A packet identifier follows from the offset and the filter, so a second
//     commit has another.
// (3) At the end, the retained presence of a connected device is "online", and that of a dead one "offline".
// (4) If a majority loses its memory, (1) and (2) do not hold for the messages of that time, and the presence of a dead
//     device may be gone. It must never be "online".
// (5) A device's connection events alternate, none is missing, and the last agrees with its presence. A repeated delivery
//     has the same packet identifier, which tells it from a second event. After a loss of memory, the check of each
//     device begins anew with its next event.
const UNKNOWN = 'unknown';
const EVENT_OF = { online: 'connected', offline: 'disconnected' };

export class MqttChecker {
  acked = []; // { topic, n, sentAt, during }
  deliveries = 0;
  #streams = new Map(); // who, topic -> { who, topic, got, last, sentAt, previous }
  #packetIds = new Map(); // topic, n, filters -> the packet identifiers of a message with QoS 2
  #devices = new Map(); // who -> { ends, onlineAt, onlines }
  #retained = new Map(); // who -> state
  #events; // who -> { last, beginnings }; undefined unless the run has connection events
  #eventIds = new Set();
  #losses = []; // { from, to }: when the messages were sent that a loss of memory excuses
  #safeUntil = -Infinity; // Every subscriber is past the messages that were sent until then.

  /** @problem(rule, text, n, during) records a finding; @during() is the kind of fault that goes on. */
  constructor(problem, during) {
    Object.assign(this, { problem, during });
  }

  /** Every one of @subscribers is to get the messages of all @topics. */
  expect(subscribers, topics) {
    for (const who of subscribers)
      for (const topic of topics) this.#streams.set(`${who} ${topic}`, { who, topic, got: new Set(), last: 0, sentAt: -Infinity });
  }

  /** @watcher gets all connection events. It also gets @topic, so that wentOn() waits until it has caught up. */
  expectEvents(watcher, topic) {
    this.#events = new Map();
    this.expect([watcher], [topic]);
  }

  majorityLost() {
    this.#losses.push({ from: this.#safeUntil, to: Infinity });
    for (const device of this.#events?.values() ?? []) device.last = UNKNOWN;
  }

  /** All peers have been well since @from, and at @now silentSince(@from) is empty. */
  wentOn(from, now) {
    this.#safeUntil = from;
    for (const loss of this.#losses) loss.to = Math.min(loss.to, now);
  }

  #isExcused(sentAt) {
    return this.#losses.some(({ from, to }) => from < sentAt && sentAt <= to);
  }

  ack({ topic, n, sentAt }) {
    this.acked.push({ topic, n, sentAt, during: this.during() });
  }

  delivered({ who, connection, filters, topic, n, sentAt, qos, packetId, gap }) {
    const stream = this.#streams.get(`${who} ${topic}`);
    const text = `${who} ${topic}: ${n}`;
    const previous = stream.previous?.connection === connection ? stream.previous.n : 0;
    this.deliveries++;
    if (!this.#isExcused(sentAt)) {
      if (gap) this.problem('told of a gap, but nothing was lost', text);
      if (n < stream.last && !stream.got.has(n)) this.problem('an MQTT message first came after a later one', `${text} after ${stream.last}`);
      else if (qos === 2 && n < previous) this.problem('an MQTT connection went back to an earlier message', `${text} after ${previous}`);
      if (qos === 2) this.#committed(`${topic}: ${n}, for ${filters} filters,`, packetId);
      stream.previous = { connection, n };
    }
    stream.got.add(n);
    stream.last = Math.max(stream.last, n);
    stream.sentAt = Math.max(stream.sentAt, sentAt);
  }

  #committed(message, packetId) {
    const ids = this.#packetIds.get(message) ?? [];
    if (ids.includes(packetId)) return;
    this.#packetIds.set(message, [...ids, packetId]);
    if (ids.length > 0) this.problem('a publish with QoS 2 was committed twice', `${message} as packets ${ids} and ${packetId}`);
  }

  /** The "online" of @who was acknowledged at @t. Its presence at the end of the run must be @ends. */
  online({ who, ends, t }) {
    this.#devices.set(who, { ends, onlineAt: t, onlines: (this.#devices.get(who)?.onlines ?? 0) + 1 });
  }

  event({ who, event, timeMs, packetId, gap }) {
    const id = `${who} ${event} at ${timeMs}, as packet ${packetId}`;
    if (this.#eventIds.has(id)) return;
    this.#eventIds.add(id);
    const hasForgotten = this.#losses.length > 0;
    if (!this.#events.has(who)) this.#events.set(who, { last: hasForgotten ? UNKNOWN : 'disconnected', beginnings: 0 });
    if (this.#losses.at(-1)?.to === Infinity) return;
    const device = this.#events.get(who);
    if (gap && !hasForgotten) this.problem('told of a gap, but nothing was lost', id);
    if (event === device.last) this.problem("a device's events do not alternate", id);
    if (event === 'connected') device.beginnings++;
    device.last = event;
  }

  retained({ who, state }) {
    this.#retained.set(who, state);
  }

  /** The subscriptions that have no message which was sent after @from. */
  silentSince(from) {
    return [...this.#streams].filter(([, { sentAt }]) => sentAt <= from).map(([key]) => key);
  }

  /** What would be wrong if the run ended now, as arguments of problem(). */
  unsettled() {
    const found = [];
    const owed = this.acked.filter(({ sentAt }) => !this.#isExcused(sentAt));
    for (const { who, topic, got } of this.#streams.values()) {
      const missing = owed.filter((one) => one.topic === topic && !got.has(one.n));
      if (missing.length === 0) continue;
      const text = `${who} ${topic}: ${missing.slice(0, 8).map(({ n }) => n)}`;
      found.push(['a persistent session missed an acknowledged message', text, missing.length, missing[0].during]);
    }
    for (const [who, { ends, onlineAt }] of this.#devices) {
      const state = this.#retained.get(who);
      const mayBeGone = ends === 'offline' && this.#losses.some(({ to }) => onlineAt <= to);
      if (state === ends || (state === undefined && mayBeGone)) continue;
      found.push(['a retained presence is wrong', `${who} is ${state ?? 'missing'}, not ${ends}`]);
    }
    return this.#events === undefined ? found : [...found, ...this.#unsettledEvents()];
  }

  #unsettledEvents() {
    const found = [];
    for (const [who, { ends, onlineAt, onlines }] of this.#devices) {
      const { last, beginnings } = this.#events.get(who) ?? {};
      if (last === UNKNOWN || (last === undefined && this.#losses.some(({ to }) => onlineAt <= to))) continue;
      if (last !== EVENT_OF[ends]) found.push(["a device's last event is wrong", `${who} is ${ends}, after ${last ?? 'no event'}`]);
      else if (beginnings < onlines && this.#losses.length === 0)
        found.push(['a connection had no events', `${who} was online ${onlines} times, and announced ${beginnings} times`]);
    }
    return found;
  }
}
