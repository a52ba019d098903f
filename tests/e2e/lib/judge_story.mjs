// The random stories of mqtt_judge.mjs. A story is plain data: `clients` by their names, and `steps`.
// Any part of a story can be left out, and the rest is still a story. Shrinking relies on that.

const TOPICS = ['a', 'a/x', 'a/y', 'b/x', 'b/y'];
const FILTERS = ['#', 'a/#', 'b/#', '+/x', '+/y', 'a/+', ...TOPICS];
const MANY_FILTERS = ['many/#', 'many/+', '#'];
export const PEERS = ['n1', 'n2', 'n3', 'e1'];

/** Mulberry32, which gives unrelated numbers for neighbouring seeds. */
export function dice(seed) {
  let state = seed;
  const next = () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), state | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
  const between = (low, high) => low + Math.floor(next() * (high - low + 1));
  return { between, chance: (p) => next() < p, oneOf: (list) => list[between(0, list.length - 1)] };
}

const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));

class Author {
  clients = { pub: { version: 5 } };
  steps = [];
  #texts = 0;
  #online = new Set();
  #deleted = new Set();
  /** The topics below `many`, whose retained messages take several pages. */
  #many = [];

  constructor(seed) {
    this.dice = dice(seed);
    const { between, chance, oneOf } = this.dice;
    // A connection with one filter takes other paths in the server, and faults of order cannot hide the others there.
    this.hasSingleFilters = chance(0.25);
    const readers = times(between(1, 3), (i) => `c${i + 1}`);
    for (const name of readers) this.clients[name] = this.#client();
    this.#add('pub', 'connect', { peer: oneOf(PEERS), session: 'clean' });
    if (chance(0.1)) this.#retainMany();
    if (chance(0.5)) this.#publish('pub', 1);
    for (let left = between(8, 30); left > 0; left--) this.#act(oneOf(readers));
  }

  #add(who, does, fields) {
    this.steps.push({ who, does, ...fields });
  }

  #client() {
    const { chance, oneOf } = this.dice;
    const persists = chance(0.65);
    if (chance(0.4)) return { version: 4, persists };
    const window = oneOf([undefined, undefined, 1, 2, 3, 10]);
    return { version: 5, persists, window, identifiers: chance(0.4), noLocal: chance(0.15), asPublished: chance(0.2) };
  }

  #message(fields) {
    const { chance, oneOf } = this.dice;
    return { topic: oneOf(TOPICS), text: `m${++this.#texts}`, qos: oneOf([0, 1, 1, 1, 2]), awkward: chance(0.15), ...fields };
  }

  #retainMany() {
    const { between, chance, oneOf } = this.dice;
    const [count, size] = chance(0.5) ? [between(200, 600), 1500] : [between(12, 30), 60_000];
    const qos = oneOf([0, 1, 1]);
    this.#many = times(count, (i) => `many/${i}`);
    this.#add('pub', 'publish', { messages: this.#many.map((topic) => this.#message({ topic, qos, size, retain: true, awkward: false })) });
  }

  #changeMany() {
    const { between, oneOf } = this.dice;
    const change = () => this.#message({ topic: oneOf(this.#many), qos: oneOf([0, 0, 0, 1]), retain: true });
    this.#add('pub', 'publish', { messages: times(between(1, 20), change) });
  }

  #publish(who, retainChance) {
    const { between, chance, oneOf } = this.dice;
    const messages = times(oneOf([1, 1, between(2, 6), between(2, 12), between(2, 50)]), () => this.#message({ retain: chance(retainChance) }));
    // An empty message is known only by its topic, so each topic gets at most one.
    const last = messages.at(-1);
    if (last.retain && chance(0.3) && !this.#deleted.has(last.topic)) {
      this.#deleted.add(last.topic);
      Object.assign(last, { text: '', awkward: false });
    }
    this.#add(who, 'publish', { messages });
  }

  #connect(who) {
    const { chance, oneOf } = this.dice;
    const { version, persists } = this.clients[who];
    const session = persists && chance(0.9) ? 'kept' : oneOf(persists && version === 5 ? ['clean', 'new'] : ['clean']);
    const will = chance(0.3) ? this.#message({ retain: chance(0.3) }) : undefined;
    this.#add(who, 'connect', { peer: oneOf([...PEERS, 'e1']), session, will, skips: chance(0.3), holds: chance(0.15) });
    this.#online.add(who);
    if (this.#subscribes(who).length === 0 || chance(session === 'kept' ? 0.3 : 0.9)) this.#subscribe(who);
  }

  #subscribes(who) {
    return this.steps.filter((step) => step.who === who && step.does === 'subscribe');
  }

  #subscribe(who) {
    const { between, chance, oneOf } = this.dice;
    const earlier = this.#subscribes(who);
    if (earlier.length > 0 && (this.hasSingleFilters || chance(0.4))) return this.#add(who, 'subscribe', oneOf(earlier));
    const wantsMany = this.#many.length > 0 && chance(0.6);
    const names = new Set(times(this.hasSingleFilters ? 1 : between(1, 3), (i) => oneOf(wantsMany && i === 0 ? MANY_FILTERS : FILTERS)));
    const filters = [...names].map((filter) => ({ filter, qos: oneOf([0, 1, 1, 1, 2]) }));
    const { version, identifiers } = this.clients[who];
    const handling = version === 5 ? oneOf([0, 0, 0, 0, 1, 2]) : 0;
    if (wantsMany && chance(0.5)) this.#add(who, 'hold');
    this.#add(who, 'subscribe', { filters, handling, identifier: identifiers ? this.steps.length : undefined, stalls: wantsMany && chance(0.4) });
    if (wantsMany && chance(0.8)) this.#changeMany();
  }

  #act(who) {
    const { between, oneOf } = this.dice;
    const roll = between(1, 100);
    const filters = this.#subscribes(who).flatMap((step) => step.filters);
    if (roll <= 35) this.#publish('pub', 0.25);
    else if (!this.#online.has(who) || roll <= 41) this.#connect(who);
    else if (roll <= 51) this.#publish(who, 0.25);
    else if (roll <= 66) this.#subscribe(who);
    else if (roll <= 72) this.#add(who, 'unsubscribe', { filters: [{ filter: oneOf(filters).filter }] });
    else if (roll <= 80) this.#add(who, 'hold');
    else if (roll <= 86) this.#add(who, 'release');
    else {
      this.#add(who, oneOf(['disconnect', 'drop']));
      this.#online.delete(who);
    }
  }
}

export function storyOf(seed) {
  const { clients, steps } = new Author(seed);
  return { clients, steps };
}

/** @steps without those of clients that are not connected. */
export function possible(steps) {
  const online = new Set();
  return steps.filter(({ who, does }) => {
    if (does === 'connect') online.add(who);
    return does === 'disconnect' || does === 'drop' ? online.delete(who) : online.has(who);
  });
}

/** @story with an end that brings out all that is still owed: each persistent session resumes, each reader
 *  acknowledges everything, and each filter gets a last message. Whatever comes before that one is seen. */
export function withEnding({ clients, steps }) {
  const ending = Object.keys(clients).flatMap((who) => {
    const own = steps.filter((step) => step.who === who);
    const connect = own.findLast((step) => step.does === 'connect');
    if (connect === undefined) return [];
    if (!['disconnect', 'drop'].includes(own.at(-1).does)) return [{ who, does: 'release' }];
    return connect.session === 'clean' ? [] : [{ who, does: 'connect', peer: connect.peer, session: 'kept' }];
  });
  const messages = [...TOPICS, 'many/0'].map((topic) => ({ topic, text: 'last', qos: 1 }));
  ending.push({ who: 'end', does: 'connect', peer: PEERS[0], session: 'clean' }, { who: 'end', does: 'publish', messages });
  return { clients: { ...clients, end: { version: 5 } }, steps: [...steps, ...ending] };
}
