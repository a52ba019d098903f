// Finds the `gap` in the replies to connects and subscribes, the `ping` in that to a connect, and a message's `epoch`.
// Why: the SDK drops members that it does not know, so it says that messages are lost, but not which or why.
// (1) Replies are parsed only while a connect or subscribe is unanswered, so messages cost nothing more.
//     Only a client that keeps its positions (resume.js) also looks into messages.
// The field numbers are those of transport/codec/centrifuge/client.proto.

// React Native and jsdom have no TextDecoder.
const text = (bytes = new Uint8Array()) =>
  globalThis.TextDecoder
    ? new TextDecoder().decode(bytes)
    : decodeURIComponent(Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join(''));

class Reader {
  constructor(bytes = []) {
    // A field may hold a number where the schema has a message, and Uint8Array would take that for a length.
    if (typeof bytes === 'number') bytes = [];
    this.rest = bytes instanceof Uint8Array ? bytes : new Uint8Array(bytes);
  }

  take(count) {
    const bytes = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return bytes;
  }

  varint() {
    const bytes = this.take(this.rest.findIndex((byte) => byte < 128) + 1 || Infinity);
    return bytes.reduceRight((sum, byte) => sum * 128 + (byte & 127), 0);
  }
}

/** The values of field @number in a message of Protocol Buffers. The schema has no fields of a fixed width. */
function values(message, number) {
  const found = [];
  for (const reader = new Reader(message); reader.rest.length > 0; ) {
    const tag = reader.varint();
    const value = tag % 8 === 2 ? reader.take(reader.varint()) : reader.varint();
    if (tag >> 3 === number) found.push(value);
  }
  return found;
}

const field = (message, number) => values(message, number)[0];

function decodeCommand(message) {
  const subscribe = field(message, 5);
  return {
    id: field(message, 1),
    connect: field(message, 4),
    subscribe: subscribe && { channel: text(field(subscribe, 1)) },
  };
}

function decodeResult(message) {
  const gap = field(message, 100);
  return {
    offset: field(message, 9),
    gap: gap && { from: field(gap, 1), to: field(gap, 2), reason: text(field(gap, 3)) },
  };
}

function decodeReply(message) {
  const subs = values(field(message, 5), 6).map((entry) => [text(field(entry, 1)), decodeResult(field(entry, 2))]);
  return {
    id: field(message, 1),
    connect: { subs: Object.fromEntries(subs), ping: field(field(message, 5), 7) },
    subscribe: decodeResult(field(message, 6)),
  };
}

/** The commands or replies in one WebSocket message, shaped as in JSON. */
function parse(data, decode) {
  if (typeof data === 'string') return data.split('\n').filter(Boolean).map((line) => JSON.parse(line));
  const all = [];
  for (const reader = new Reader(data); reader.rest.length > 0; ) all.push(decode(reader.take(reader.varint())));
  return all;
}

/** The seconds between pings, if @data has the reply to a connect. */
export function pingOf(data) {
  try {
    return parse(data, decodeReply)[0]?.connect?.ping;
  } catch {
    return undefined; // the SDK deals with what is not a reply
  }
}

function decodeSession(message) {
  const connect = field(message, 5);
  return { connect: { session: text(field(connect, 9)), node: text(field(connect, 10)) } };
}

/** The `session` and `node` that a post to /emulation names, if @data has the reply to a connect. */
export function sessionOf(data) {
  try {
    return parse(data, decodeSession).find(({ connect }) => connect?.session)?.connect;
  } catch {
    return undefined; // as in pingOf()
  }
}

function decodePush(message) {
  const push = field(message, 4);
  const pub = field(push, 4);
  const epoch = field(pub, 14);
  return { push: epoch && { channel: text(field(push, 2)), pub: { offset: field(pub, 6), epoch: text(epoch) } } };
}

/** The messages in @data that bring their own epoch, as those of a Kafka pattern do. */
export function epochsOf(data) {
  if (typeof data === 'string' && !data.includes('"epoch"')) return [];
  return parse(data, decodePush)
    .filter(({ push }) => push?.pub?.epoch)
    .map(({ push: { channel, pub } }) => ({ channel, offset: pub.offset, epoch: pub.epoch }));
}

/** Watches one connection. */
export class Gaps {
  #asked = new Map(); // id of a command -> its channel; none for a connect

  sent(data) {
    for (const { id, connect, subscribe } of parse(data, decodeCommand))
      if (connect || subscribe) this.#asked.set(id, subscribe?.channel);
  }

  /** Returns the gaps in @data, each with its channel. A gap ends where the subscription goes on. */
  received(data) {
    if (this.#asked.size === 0) return [];
    return parse(data, decodeReply).flatMap(({ id, connect, subscribe }) => {
      const results = [[this.#asked.get(id), subscribe], ...Object.entries(connect?.subs ?? {})];
      this.#asked.delete(id);
      return results
        .filter(([, result]) => result?.gap)
        .map(([channel, { gap, offset }]) => ({
          channel,
          from: gap.from ?? 0,
          // There is no offset if the subscription is not recoverable, or if last values come first.
          to: offset ?? gap.to ?? 0,
          reason: gap.reason,
        }));
    });
  }
}
