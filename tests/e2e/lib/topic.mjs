// What a topic holds, by a consumer of Kafka's own, and what subscribers got of it. Nothing here asks a peer.
// A value has a mark, by which one record is known from another: `n` of Kafka.generate(), `id` of Publisher.
import { sdkClient } from './client.mjs';

const CHUNK = 50_000; // records in one answer of the consumer
const PROBLEMS_MAX = 20;

const markOf = ({ n, id }) => n ?? id;

async function* recordsOf(kafka, topic) {
  const { partitions } = await kafka.describeTopic(topic);
  for (const { partition, from, end } of partitions)
    for (let at = from; at < end; ) {
      const records = await kafka.consume(topic, { partition, from: at, count: Math.min(CHUNK, end - at) });
      yield* records;
      at = records.at(-1).offset + 1;
    }
}

/** Messages of a channel: two arrays, since there may be millions. */
class Log {
  constructor() {
    this.offsets = [];
    this.marks = [];
  }

  push(offset, mark) {
    this.offsets.push(offset);
    this.marks.push(mark);
  }

  get size() {
    return this.offsets.length;
  }
}

/** What the channel of each key has to be: .logs by key; .repeated has the records, [key, offset, mark], with the
 *  idempotency key of an earlier one, which subscribers do not get. Offsets are those of clients. */
export async function contentOf(kafka, topic) {
  const logs = new Map();
  const repeated = [];
  const seen = new Set();
  for await (const { partition, key, offset, value, headers } of recordsOf(kafka, topic)) {
    const mark = markOf(JSON.parse(value));
    const once = headers?.['dunlin-key'] && `${partition} ${headers['dunlin-key']}`;
    if (!logs.has(key)) logs.set(key, new Log());
    if (seen.has(once)) repeated.push([key, offset + 1, mark]);
    else logs.get(key).push(offset + 1, mark);
    if (once) seen.add(once);
  }
  return { logs, repeated };
}

/** A subscription from before the first record of @key to after its last. */
class KeyRecord {
  constructor(client, channel, key, who) {
    this.key = key;
    this.who = `${who} in ${channel}`;
    this.got = new Log();
    this.faults = [];
    this.resumes = 0;
    this.epoch = undefined;
    const patience = { minResubscribeDelay: 100, maxResubscribeDelay: 1000 };
    this.sub = client.newSubscription(channel, { recoverable: true, ...patience });
    this.sub.on('subscribed', (ctx) => this.#subscribed(ctx));
    this.sub.on('publication', ({ offset, data }) => this.got.push(offset, markOf(data)));
    this.sub.on('unsubscribed', ({ code, reason }) => this.faults.push(`unsubscribed: ${code} ${reason}`));
    this.sub.subscribe();
  }

  #subscribed({ wasRecovering, recovered, streamPosition: { epoch } }) {
    this.epoch ??= epoch;
    if (epoch !== this.epoch) this.faults.push(`epoch ${this.epoch} became ${epoch}`);
    if (!wasRecovering) return;
    this.resumes++;
    if (!recovered) this.faults.push('came back, and was not recovered');
  }

  problems(log = new Log()) {
    const { offsets, marks, size } = this.got;
    const list = this.faults.map((fault) => `${this.who}: ${fault}`);
    const wrong = offsets.findIndex((at, i) => at !== log.offsets[i] || marks[i] !== log.marks[i]);
    if (wrong >= 0)
      list.push(
        `${this.who}: message ${wrong + 1} is ${marks[wrong]} at ${offsets[wrong]}, ` +
          `in Kafka it is ${log.marks[wrong]} at ${log.offsets[wrong]}`,
      );
    if (size !== log.size) list.push(`${this.who}: got ${size} of ${log.size} messages`);
    return list;
  }
}

/** SDK clients, spread over the peers, each with some keys of a topic. */
export class Readers {
  /** @channel: of a key; @each: keys of a client. */
  constructor(peers, { clients, keys, each, channel }) {
    this.clients = Array.from({ length: clients }, (_, i) => {
      const client = sdkClient(peers.map((_peer, k) => peers[(i + k) % peers.length]));
      const mine = Array.from({ length: each }, (_key, k) => keys[(i * each + k) % keys.length]);
      client.records = mine.map((key) => new KeyRecord(client, channel(key), key, `client ${i + 1}`));
      client.connect();
      return client;
    });
    this.records = this.clients.flatMap((client) => client.records);
  }

  get subscribed() {
    return this.records.every(({ sub }) => sub.state === 'subscribed');
  }

  /** The least that a client has of one of its keys. */
  get least() {
    return Math.min(...this.records.map(({ got }) => got.size));
  }

  /** Each has as many messages as there are. */
  have({ logs }) {
    return this.records.every(({ key, got }) => got.size >= logs.get(key).size);
  }

  get got() {
    return this.records.reduce((sum, { got }) => sum + got.size, 0);
  }

  get resumes() {
    return this.records.reduce((sum, { resumes }) => sum + resumes, 0);
  }

  leave() {
    for (const client of this.clients) client.disconnect();
  }

  /** Each comes back, at another peer than it left. */
  enter() {
    for (const client of this.clients) {
      client.sockets.at++;
      client.connect();
    }
  }

  /** Every client has to have every message of its keys, once and in order. */
  check({ logs }) {
    failOn(this.records.flatMap((record) => record.problems(logs.get(record.key))));
  }
}

/** What @publisher was told is in the topic, and is no repeat; @keyOf: of a channel. */
export function checkAcknowledged(publisher, { logs }, keyOf) {
  const marks = new Map();
  for (const [key, log] of logs) log.offsets.forEach((at, i) => marks.set(`${key} ${at}`, log.marks[i]));
  const problems = [];
  for (const channel of publisher.channels)
    for (const [offset, id] of publisher.logs.get(channel)) {
      const mark = marks.get(`${keyOf(channel)} ${offset}`);
      if (mark !== id) problems.push(`${channel}: ${id} was acknowledged at ${offset}, where Kafka has ${mark}`);
    }
  for (const [channel, id] of publisher.unplaced)
    if (!logs.get(keyOf(channel))?.marks.includes(id)) problems.push(`${channel}: ${id} is not in Kafka`);
  failOn(problems);
}

function failOn(problems) {
  if (problems.length === 0) return;
  throw new Error(`${problems.length} problems:\n  ${problems.slice(0, PROBLEMS_MAX).join('\n  ')}`);
}
