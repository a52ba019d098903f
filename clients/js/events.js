// An event stream that outlives its server.
// Why: an EventSource goes back to the one address it has, and does not notice that its host is gone.
// (1) The position that was received last goes to the next server, which continues after it.
// (2) The server sends a named event every 15 s, or as often as it is asked to. silence.js judges a silent stream.
// (3) Only one stream delivers at a time, so no message comes twice. One without a position does not go home.
// (4) Messages that cannot be had any more are told to `gap`, never skipped in silence.
import { Route } from './addresses.js';
import { WayHome } from './home.js';
import { STREAM_HANDLERS, STREAM_OPTIONS, warnOfMisspelt } from './options.js';
import { Servers } from './servers.js';
import { Watchdog, loneRule, wantedPing } from './silence.js';
import { hasWildcard, isInTree, messageOf } from './trees.js';
import { routeUrl } from './urls.js';

const ANSWER_MS_MAX = 16_000;
const USUAL_PING_MS = 16_000; // 15 s, which a server sets in whole seconds
const SILENCE_MS = 40_000; // two pings and a half
const WAIT_MS_MAX = 20_000;
const CLOSED = 2; // an EventSource's readyState

/** How long to wait after the failures of late: hardly after the first, so that a loss heals at once. */
export function waitMs(servers) {
  const n = servers.failures;
  if (n <= 1) return servers.upTo(100);
  return servers.upTo(Math.min(1000 * 2 ** Math.max(n - 3, 0), WAIT_MS_MAX));
}

function address({ url }, path, query = {}) {
  return routeUrl(url.href, path, Object.fromEntries(Object.entries(query).filter(([, value]) => value)));
}

/** Any response shows that the server lives, so the page need not be allowed to read it. */
function probe(server, done) {
  const abort = new AbortController();
  const options = { method: 'HEAD', mode: 'no-cors', cache: 'no-store', signal: abort.signal };
  new Route(server).run(() => fetch(address(server, '/healthz'), options)).then(
    () => abort.signal.aborted || done(true),
    () => abort.signal.aborted || done(false),
  );
  return () => abort.abort();
}

/** How handlers are told of @server. */
const describe = (server) => ({ server: server?.url.href, ...(server?.address && { address: server.address }) });

/** A browser hides the status, but closes an EventSource only if it has a response that is no stream. */
function failureOf(source, event) {
  const status = Number.isInteger(event?.code) ? event.code : undefined; // the package `eventsource` has it
  if (status === undefined && source.readyState !== CLOSED) return new Error('the connection ended or was refused');
  const advice = 'check the token, the channel and client.allowed_origins';
  return Object.assign(new Error(`the server refused the stream${status ? ` with HTTP ${status}` : ''}; ${advice}`), { status });
}

/** Where an event stands: its id is `epoch:offset`. Channels without history have none. */
function positionOf(id) {
  const colon = id.lastIndexOf(':');
  return colon < 0 ? {} : { epoch: id.slice(0, colon), offset: Number(id.slice(colon + 1)) };
}

/** A message of the tree's channel or pattern @name. Its event names the real channel, and has the id `name:epoch:offset`. */
function taggedMessage(name, event, id) {
  const message = { ...messageOf({ ...event, channel: name }), channel: event.channel };
  return message.offset === undefined ? message : { ...message, epoch: id.split(':')[1] };
}

class Stream {
  #servers;
  #wayHome;
  #channel;
  #tagged; // its events name their channels, and have tags
  #handlers;
  #options;
  #EventSource;
  #source;
  #timer;
  #ping;
  #lone;
  #routes = new WeakMap(); // by source
  #watchdog;
  #endVisit; // while a stream at home begins
  #waiting = false; // for the next attempt
  #online = () => {
    if (this.#waiting) this.#open();
  };
  #turn = 0; // counts attempts, so that what belongs to an earlier one is ignored

  constructor(servers, channel, handlers, options) {
    this.#EventSource = options.eventsource ?? globalThis.EventSource;
    if (typeof this.#EventSource !== 'function')
      throw new TypeError(
        'there is no EventSource here; pass one, as in events(servers, channel, handlers, { eventsource })',
      );
    if (options.recoverable === false && options.lastEventId)
      throw new TypeError('lastEventId: a stream with recoverable: false does not resume; leave out one of the two');
    this.#servers = new Servers(servers);
    this.#wayHome = new WayHome(this.#servers, options.returnWithin, () => options.recoverable !== false && this.lastEventId !== '');
    this.#ping = wantedPing(this.#servers, options.pingInterval);
    this.#lone = loneRule(options.pingInterval);
    this.#channel = channel;
    this.#tagged = isInTree(channel) || hasWildcard(channel) || options.deletions === true;
    this.#handlers = handlers;
    this.#options = options;
    this.lastEventId = options.lastEventId ?? '';
    globalThis.addEventListener?.('online', this.#online);
    this.#open();
  }

  close() {
    globalThis.removeEventListener?.('online', this.#online);
    this.#turn = Infinity;
    this.#waiting = false;
    this.#leave();
  }

  #leave() {
    clearTimeout(this.#timer);
    this.#watchdog?.stop();
    this.#wayHome.left();
    this.#endVisit?.();
    this.#source?.close();
    this.#source = undefined;
  }

  /** Where the stream goes on at @server, with a token for it. */
  async #addressAt(server) {
    const { token } = this.#options;
    const query = { token: typeof token === 'function' ? await token() : token };
    if (this.#options.recoverable !== false) query.last_event_id = this.lastEventId;
    Object.assign(query, this.#ping(server));
    // Only the form for several channels has the tags, which mark a last value or a deletion.
    if (this.#tagged) return address(server, '/events', { channel: this.#channel, ...query });
    return address(server, `/events/${encodeURIComponent(this.#channel)}`, query);
  }

  #connect(server, to) {
    const route = new Route(server);
    const source = route.run(() => new this.#EventSource(to));
    this.#routes.set(source, route);
    return source;
  }

  async #open() {
    const turn = ++this.#turn;
    this.#waiting = false;
    const lost = (why, server) => {
      if (turn === this.#turn) this.#lost(why, server);
    };
    let server;
    const wait = () => this.#watch(this.#servers.patienceMs(ANSWER_MS_MAX), () => lost('no answer in time', server));
    wait();
    try {
      server = await this.#servers.next();
      if (turn === this.#turn) wait(); // a slow resolver is not the server's fault
      const to = await this.#addressAt(server);
      if (turn === this.#turn) this.#follow(this.#connect(server, to), server, this.#servers.now());
    } catch (error) {
      lost(error); // no list, or no token: no server is to blame
    }
  }

  /** From now on, the stream is that of @source. @dialledAt: when it was made. */
  #follow(source, server, dialledAt) {
    let before; // the id of the last event
    let isDeletion = false; // the next message is one
    this.#source = source;
    this.#watchdog?.stop();
    this.#watchdog = undefined;
    const lost = (why) => {
      if (source === this.#source) this.#lost(why, server);
    };
    const heard = () => {
      if (this.#watchdog === undefined) this.#guard(server, dialledAt, () => lost('no ping in time'));
      this.#watchdog.heard();
    };
    const on = (type, handle) =>
      source.addEventListener(type, (event) => {
        if (source !== this.#source) return;
        heard();
        handle(event);
      });
    const onEvent = (type, handle) =>
      on(type, (event) => {
        this.#served(server);
        const { lastEventId: id } = event;
        // A message with skip_history has no id, and an EventSource then repeats the one before.
        const position = type === 'message' && id === before ? {} : positionOf(id);
        before = id;
        this.lastEventId = id || this.lastEventId;
        handle?.(JSON.parse(event.data), position);
      });
    source.onerror = (event) => lost(failureOf(source, event));
    // A server that only accepts does not count as one that works.
    on('open', () => this.#handlers.open?.(describe(server)));
    onEvent('position');
    onEvent('ping');
    on('ping', ({ data }) => {
      const { interval } = JSON.parse(data);
      if (interval) this.#watchdog.expect(interval * 1000, SILENCE_MS);
    });
    on('deleted', () => (isDeletion = true));
    onEvent('message', (data, position) => {
      const deleted = isDeletion && data === null;
      isDeletion = false;
      this.#handlers.message?.(
        this.#tagged ? taggedMessage(this.#channel, data, this.lastEventId) : { data, ...position, ...(deleted && { deleted }) },
      );
    });
    onEvent('gap', ({ gap }) => this.#handlers.gap?.(gap));
    on('disconnect', ({ data }) => {
      this.close();
      this.#handlers.disconnect?.(JSON.parse(data));
    });
  }

  /** The stream has begun, so the watchdog takes over from the timer of the attempt. */
  #guard(server, dialledAt, lost) {
    clearTimeout(this.#timer);
    server.name.worked(server, this.#routes.get(this.#source).used);
    const handshakeMs = this.#servers.now() - dialledAt;
    this.#watchdog = new Watchdog(this.#servers, server, { probe, lost, handshakeMs, lone: this.#lone });
    this.#watchdog.expect(USUAL_PING_MS, SILENCE_MS);
  }

  #served(server) {
    this.#servers.worked(server);
    this.#wayHome.at(server, (home) => this.#return(home));
  }

  /** Opens a stream at @home beside the present one, and moves there if that goes on without a gap. */
  async #return(home) {
    const turn = this.#turn;
    let source;
    try {
      const to = await this.#addressAt(home);
      if (turn !== this.#turn) return false;
      source = this.#connect(home, to);
    } catch {
      return false; // no token now, or an address that is not for this page
    }
    return new Promise((resolve) => {
      const end = (serves) => {
        clearTimeout(timer);
        this.#endVisit = undefined;
        source.close();
        if (serves) this.#reopenAtHome();
        resolve(serves);
      };
      const timer = setTimeout(() => end(false), ANSWER_MS_MAX);
      this.#endVisit = () => end(false);
      source.onerror = () => end(false);
      source.addEventListener('gap', () => this.#endVisit?.(), { once: true });
      source.addEventListener('position', () => this.#endVisit && end(true), { once: true });
    });
  }

  #reopenAtHome() {
    this.#leave();
    this.#servers.goHome();
    this.#open();
  }

  #watch(ms, late) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(late, ms);
  }

  #lost(why, server) {
    this.#turn++;
    this.#leave();
    this.#servers.failed(server);
    this.#waiting = true;
    this.#watch(waitMs(this.#servers), () => this.#open());
    const error = why instanceof Error ? why : new Error(why);
    this.#handlers.error?.({ error, ...describe(server) });
  }
}

/** Subscribes to @channel at one of @servers, and at another one when that is lost. */
export function events(servers, channel, handlers = {}, options = {}) {
  warnOfMisspelt(handlers, STREAM_HANDLERS);
  warnOfMisspelt(options, STREAM_OPTIONS);
  return new Stream(servers, channel, handlers, options);
}
