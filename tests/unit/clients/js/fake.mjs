// What the tests of the JavaScript client put in place of the network and of time.

const turn = setImmediate;
const timers = new Map(); // id -> { at, fn }
let now = 0;
let lastId = 0;

globalThis.setTimeout = (fn, ms) => {
  timers.set(++lastId, { at: now + ms, fn });
  return lastId;
};
globalThis.clearTimeout = (id) => timers.delete(id);
performance.now = () => now;

process.getBuiltinModule = undefined; // as in a browser, the client finds no resolver

/** The requests so far, each { url, signal, respond() }. None leaves the process. */
export const fetches = [];
globalThis.fetch = (url, { signal }) =>
  new Promise((respond) => {
    fetches.push({ url: new URL(url), signal, respond });
  });

/** Numbers in [0, 1) that depend on @seed only (mulberry32). */
export function chance(seed) {
  return () => {
    seed = (seed + 0x6d2b79f5) | 0;
    let t = Math.imul(seed ^ (seed >>> 15), 1 | seed);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** What the clock shows, in ms. */
export const clock = () => now;

/** Lets promises and what follows from them run. */
export const settle = () => new Promise((resolve) => turn(resolve));

/** Lets @ms pass, with every timer at its time. */
export async function pass(ms) {
  const end = now + ms;
  for (;;) {
    await settle();
    const [next] = [...timers].sort(([, a], [, b]) => a.at - b.at);
    if (next === undefined || next[1].at > end) break;
    timers.delete(next[0]);
    now = Math.max(now, next[1].at);
    next[1].fn();
  }
  now = end;
}

/** Lets @ms pass at once: the timers that are due end together, one after the other. */
export async function wakeAfter(ms) {
  now += ms;
  await pass(0);
}

/** A WebSocket and an EventSource: the test says what happens to it. */
export class Wire extends EventTarget {
  static all = [];

  constructor(url) {
    super();
    this.url = new URL(url);
    this.closed = undefined;
    Wire.all.push(this);
  }

  static get last() {
    return Wire.all.at(-1);
  }

  close(...why) {
    this.closed = why;
  }

  event(type, data, lastEventId = '') {
    this.dispatchEvent(Object.assign(new Event(type), { data: JSON.stringify(data), lastEventId }));
  }
}
