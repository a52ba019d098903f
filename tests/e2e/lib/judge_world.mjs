// What has been published in one play of a story, and when. It only labels messages: Mosquitto says who gets them.

export function matches(filter, topic) {
  const [wanted, levels] = [filter.split('/'), topic.split('/')];
  const fits = wanted.every((level, i) => level === '#' || (i < levels.length && (level === '+' || level === levels[i])));
  return fits && (wanted.at(-1) === '#' || wanted.length === levels.length);
}

export class World {
  /** Counts publishes and other events. It runs alike in each play of a story. */
  now = 0;
  #published = new Map();
  /** The last message with RETAIN of each topic, which may be empty. */
  #values = new Map();

  get publishes() {
    return this.#published.size;
  }

  tick() {
    return ++this.now;
  }

  publish(who, message) {
    const known = { ...message, who, rank: this.tick() };
    this.#published.set(`${message.topic} ${message.text}`, known);
    if (!message.retain) return;
    const old = this.#values.get(message.topic);
    if (old !== undefined) old.replacedAt = known.rank;
    this.#values.set(message.topic, known);
  }

  /** The publish from which a received message comes. */
  originOf({ topic, text }) {
    return this.#published.get(`${topic} ${text}`);
  }

  valuesOf(filter) {
    return [...this.#values.values()].filter(({ topic, text }) => text !== '' && matches(filter, topic));
  }

  changedSince(topic, moment) {
    const value = this.#values.get(topic);
    return value.text === '' || value.rank > moment;
  }

  wasValueSince(message, moment) {
    const origin = this.originOf(message);
    return Boolean(origin?.retain) && (origin.replacedAt ?? Infinity) > moment;
  }
}

/** What the judge throws. The @kind keeps shrinking from drifting to another fault. */
export class Difference extends Error {
  constructor(kind, text) {
    super(text);
    this.kind = kind;
  }
}
