// Which transport a connection uses.
// Why: the SDK's own fallback takes a dead server for a blocked transport, and never returns to a better transport.
// (1) One attempt tries all transports at one server. Each has a head start on the next, and the first to open wins.
// (2) A transport that opens but delivers nothing, as behind a proxy that buffers, comes last for a while.
import { HttpSocket } from './http_socket.js';

const NAMES = ['websocket', 'http_stream', 'sse'];
const HEAD_START_MS = 1000;
const BLOCKED_HEAD_START_MS = 250; // for a transport that did not win the last time
const DEMOTED_MS = 300_000;

/** @typedef {import('./addresses.js').Route} Route */
/** @typedef {((event: any) => void) | null | undefined} Handler */

/**
 * Turns the SDK's own list of `{ transport, endpoint }` into our servers and options. Any other list stays as it is.
 * @param {any} servers @param {Record<string, any>} options
 */
export function fromEndpoints(servers, options) {
  if (!Array.isArray(servers) || !servers.some((entry) => entry?.endpoint && !entry.url)) return [servers, options];
  const urls = servers.map(({ transport, endpoint }) => {
    const route = new RegExp(`/connection/${transport}(?=$|\\?)`);
    if (!NAMES.includes(transport) || !route.test(endpoint))
      throw new TypeError(`endpoint ${endpoint}: its path must end in /connection/ and its transport, one of ${NAMES.join(', ')}`);
    return endpoint.replace(route, '/connection/websocket').replace(/^ws/, 'http');
  });
  const { emulationEndpoint, ...others } = options;
  const isOurs = urls.some((url) => url.replace(/\/connection\/websocket.*/, '/emulation') === emulationEndpoint);
  return [[...new Set(urls)], { transports: servers.map(({ transport }) => transport), ...(isOurs ? others : options) }];
}

/** @param {any} socket @param {unknown[]} why */
function discard(socket, ...why) {
  socket.onopen = socket.onmessage = socket.onclose = null;
  socket.onerror = () => {}; // the package ws throws if nobody listens
  socket.close(...why);
}

/** Acts as the first of several sockets to open. */
class Race {
  /** @type {Handler} */ onopen;
  /** @type {Handler} */ onmessage;
  /** @type {Handler} */ onclose;
  /** @type {string | undefined} */ binaryType;
  /** @type {string | undefined} The winner's name. */ transport;
  /** @type {any} */ #winner;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  #running = new Set();
  #waiting;

  /** @param {{ name: string, headStartMs: number, open: () => any }[]} candidates */
  constructor(candidates) {
    this.#waiting = candidates;
    this.#startNext();
  }

  #startNext() {
    clearTimeout(this.#timer);
    const next = this.#waiting.shift();
    if (next === undefined) {
      if (this.#running.size === 0) queueMicrotask(() => this.onclose?.({ code: 1006, reason: '', wasClean: false }));
      return;
    }
    this.#timer = setTimeout(() => this.#startNext(), next.headStartMs);
    try {
      this.#enter(next.name, next.open());
    } catch {
      this.#startNext(); // a page's security policy may forbid this transport
    }
  }

  /** @param {string} name @param {any} socket */
  #enter(name, socket) {
    this.#running.add(socket);
    socket.onerror = socket.onclose = () => {
      this.#running.delete(socket);
      discard(socket);
      this.#startNext();
    };
    socket.onopen = (/** @type {unknown} */ opened) => {
      this.#running.delete(socket);
      this.#stopOthers();
      this.#winner = socket;
      this.transport = name;
      if (this.binaryType !== undefined) socket.binaryType = this.binaryType;
      socket.onerror = () => {}; // a close event follows
      socket.onmessage = (/** @type {unknown} */ event) => this.onmessage?.(event);
      socket.onclose = (/** @type {unknown} */ event) => this.onclose?.(event);
      this.onopen?.(opened);
    };
  }

  #stopOthers() {
    clearTimeout(this.#timer);
    for (const socket of this.#running) discard(socket);
    this.#running.clear();
  }

  get readyState() {
    return this.#winner?.readyState ?? 0;
  }

  /** @param {string | Uint8Array} data */
  send(data) {
    this.#winner.send(data);
  }

  /** @param {unknown[]} why */
  close(...why) {
    this.#stopOthers();
    if (this.#winner !== undefined) discard(this.#winner, ...why);
  }
}

export class Transports {
  /** @type {string | undefined} The transport that worked last. */
  current;
  /** @type {Record<string, any>} The class or function that each transport needs. */
  #means = {};
  /** @type {string[]} */
  #names = [];
  #wanted;
  /** @type {Map<string, number>} */
  #demotedUntil = new Map();

  /** @param {Record<string, any>} options The options of createClient(). */
  constructor({ transports = ['websocket'], websocket, fetch, eventsource, emulationEndpoint }) {
    if (!Array.isArray(transports) || transports.length === 0 || !transports.every((name) => NAMES.includes(name)))
      throw new TypeError(`transports ${JSON.stringify(transports)}: write a list of some of ${NAMES.join(', ')}`);
    if (emulationEndpoint !== undefined && transports.some((name) => name !== 'websocket'))
      throw new TypeError('emulationEndpoint: leave it out, because commands go to /emulation at the chosen server');
    this.#wanted = { transports, websocket, fetch, eventsource };
    this.#findMeans();
  }

  #findMeans() {
    const { transports, websocket, fetch = globalThis.fetch, eventsource } = this.#wanted;
    const sse = fetch && (eventsource ?? globalThis.EventSource);
    this.#means = { websocket: websocket ?? globalThis.WebSocket, http_stream: fetch, sse };
    this.#names = [...new Set(transports)].filter((name) => typeof this.#means[name] === 'function');
  }

  get usable() {
    return this.#names.length > 0;
  }

  /** Throws if no transport can work here. It looks again, because a polyfill may have been installed since. */
  check() {
    this.#findMeans();
    if (this.usable) return;
    const missing = this.#wanted.transports[0] === 'websocket' ? 'WebSocket' : this.#means.http_stream ? 'EventSource' : 'fetch';
    throw new TypeError(
      `there is no ${missing} here; pass one, as in createClient(Centrifuge, servers, { ${missing.toLowerCase()} })`,
    );
  }

  /** @param {string[]} protocols The SDK offers a subprotocol only for Protocol Buffers. */
  namesFor(protocols) {
    const names = this.#names.filter((name) => name !== 'sse' || protocols.length === 0);
    if (names.length === 0) throw new TypeError('transports: sse cannot carry Protocol Buffers; add http_stream');
    return names;
  }

  /**
   * Returns an object that acts as a WebSocket.
   * @param {Route} route @param {string} url @param {string[]} protocols
   */
  open(route, url, protocols) {
    const names = this.namesFor(protocols);
    if (this.#names.length === 1) return this.#openBy(names[0], route, url, protocols);
    const now = performance.now();
    const rank = (/** @type {string} */ name) => Math.max(this.#demotedUntil.get(name) ?? 0, now);
    return new Race(
      names.sort((a, b) => rank(a) - rank(b)).map((name) => ({
        name,
        headStartMs: name === (this.current ?? name) ? HEAD_START_MS : BLOCKED_HEAD_START_MS,
        open: () => this.#openBy(name, route, url, protocols),
      })),
    );
  }

  /**
   * As open(), but only by the transport that is known to work.
   * @param {Route} route @param {string} url @param {string[]} protocols
   */
  probe(route, url, protocols) {
    return this.#openBy(this.current ?? this.#names[0], route, url, protocols);
  }

  /** @param {unknown} socket It has delivered its first message. */
  worked(socket) {
    this.current = socket instanceof Race ? socket.transport : this.#names[0];
  }

  /** @param {unknown} socket It has ended without a message. */
  failed(socket) {
    if (socket instanceof Race && socket.transport) this.#demotedUntil.set(socket.transport, performance.now() + DEMOTED_MS);
  }

  /** @param {string} name @param {Route} route @param {string} url @param {string[]} protocols */
  #openBy(name, route, url, protocols) {
    const { websocket: WebSocket, http_stream: fetch, sse: EventSource } = this.#means;
    if (name === 'websocket') return route.run(() => new WebSocket(url, ...protocols));
    return new HttpSocket(url, {
      binary: protocols.length > 0,
      fetch: (to, init) => route.run(() => fetch(to, init)),
      listen: name === 'sse' ? (to) => route.run(() => new EventSource(to)) : undefined,
    });
  }
}
