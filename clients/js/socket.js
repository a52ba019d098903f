// A WebSocket class that chooses its server.
// Why: the SDK never leaves an endpoint that worked once, but it makes a new socket for each attempt,
// of the class that it is given.
// (1) One socket is one attempt at one server. When and how often to try is up to the SDK.
// (2) A server works once it has sent a message. One that accepts connections and says nothing, as a
//     frozen one does, is left in time.
// (3) Close events of a server pass unchanged: their code and reason tell the SDK what to do.
// (4) The way home is the SDK's own way of reconnecting, so subscriptions are resumed as after a loss.
// (5) A server that falls silent later is left when silence.js finds it dead.
import { Route } from './addresses.js';
import { Gaps, pingOf } from './gaps.js';
import { Watchdog } from './silence.js';
import { changeUrl } from './urls.js';

const PATH = '/connection/websocket';
const SPREAD_MS = 800; // from the second failure on: all are elsewhere within a second, with what the SDK waits
const QUIET_MS = 1000; // calls under way would fail, so who has just sent something does not go home
const HOME = { code: 4000, reason: 'returning to its home', wasClean: true };
const MARGIN_MS = 100; // our timeout comes before that of the SDK, which does not say who is to blame
const USUAL_PING_MS = 25_000; // a server's default
const PING_DELAY_MS = 10_000; // the SDK's default
const PING_ROUNDING_MS = 1000; // a server's usual pings are set in whole seconds
const HANDSHAKE_TRIPS = 3; // TCP, TLS and the upgrade

const isPong = (data) => data === '{}' || data.byteLength === 1;
const isLightPing = (data) => data === '{ }' || (data?.byteLength === 3 && new Uint8Array(data).join() === '2,8,0');

function address({ url }, resumeToken, pings = {}) {
  const query = { ...(resumeToken && { last_event_id: resumeToken }), ...pings };
  return changeUrl(url.href, 'ws', (path) => (path === '/' ? PATH : path), query);
}

/** Tells @done whether the socket that @make returns opens; it is closed then. Returns what cancels that. */
function tryOpen(make, done) {
  let socket;
  try {
    socket = make();
  } catch {
    done(false); // as in #dial
    return () => {};
  }
  const cancel = () => {
    socket.onopen = socket.onclose = null;
    socket.onerror = () => {}; // that of `ws` throws if nobody listens
    socket.close();
  };
  const end = (answer) => {
    cancel();
    done(answer);
  };
  socket.onopen = () => end(true);
  socket.onerror = socket.onclose = () => end(false);
  return cancel;
}

/** Whether the socket that @make returns opens within @ms. */
const opens = (make, ms) =>
  new Promise((resolve) => {
    const timer = setTimeout(() => {
      cancel();
      resolve(false);
    }, ms);
    const cancel = tryOpen(make, (answer) => {
      clearTimeout(timer);
      resolve(answer);
    });
  });

/** @timeoutMs: what the SDK grants an attempt, from the constructor until the socket is open.
 *  @ping: see wantedPing(). @pingDelayMs: the application's `maxServerPingDelay`, where 0 means no limit. */
export function socketClass(servers, wayHome, transports, timeoutMs, options = {}) {
  const { onGap, positions, ping, lone, pingDelayMs = PING_DELAY_MS } = options;
  return class ServerSocket {
    #protocols;
    #server;
    #socket;
    #timer;
    #watchdog;
    #over = false;
    #silent = true;
    #sentAt = -Infinity;
    #needlessPongs = 0; // the SDK replies to light pings too
    #binaryType;
    #gaps = onGap && new Gaps();

    constructor(_endpoint, ...protocols) {
      transports.namesFor(protocols); // the SDK reports what this throws
      this.#protocols = protocols;
      this.#begin();
    }

    async #begin() {
      const timeout = Math.max(timeoutMs - MARGIN_MS, 0);
      this.#arm(timeout); // the list of servers may not come
      try {
        this.#server = await servers.next();
      } catch {
        this.#fail('no list of servers'); // Servers has told why
        return;
      }
      if (this.#over) return;
      const pause = servers.failures > 1 ? servers.upTo(Math.min(SPREAD_MS, timeout / 4)) : 0;
      const patience = servers.patienceMs(timeout - pause);
      clearTimeout(this.#timer);
      if (pause > 0) await new Promise((resolve) => setTimeout(resolve, pause));
      if (!this.#over) this.#dial(patience);
    }

    #dial(patience) {
      const route = new Route(this.#server);
      const pings = ping?.(this.#server) ?? {};
      if (pings.ping_interval || pings.direct_pings) pings.light_pings = 1;
      const dialledAt = servers.now();
      let openedAt = dialledAt;
      try {
        this.#socket = transports.open(route, address(this.#server, positions?.forConnect(), pings), this.#protocols);
      } catch (error) {
        this.#fail(error.message); // as for ws:// from a page that came by https://
        return;
      }
      const socket = this.#socket;
      if (this.#binaryType !== undefined) socket.binaryType = this.#binaryType;
      this.#arm(patience); // not before the pause: in a hidden page both could end at the same moment
      socket.onopen = (event) => {
        openedAt = servers.now();
        this.#arm(patience);
        this.onopen?.(event);
      };
      socket.onmessage = (event) => {
        if (this.#silent) {
          this.#silent = false;
          clearTimeout(this.#timer);
          transports.worked(socket);
          this.#server.name.worked(this.#server, route.used);
          servers.worked(this.#server);
          wayHome.at(this.#server, (home) => this.#return(home));
          // A busy moment may have stretched either of the two times.
          const handshakeMs = Math.min(openedAt - dialledAt, HANDSHAKE_TRIPS * (servers.now() - openedAt));
          const told = pingOf(event.data);
          this.#watch(told, pings.direct_pings && told === 1 ? told : pings.ping_interval, handshakeMs);
        }
        this.#watchdog?.heard();
        if (isLightPing(event.data)) this.#needlessPongs++;
        try {
          positions?.received(event.data);
          for (const gap of this.#gaps?.received(event.data) ?? []) onGap(gap);
        } finally {
          this.onmessage?.(event);
        }
      };
      socket.onerror = (event) => this.onerror?.(event);
      socket.onclose = (event) => {
        // From 3500 on it is the client that is at fault, as with a bad token.
        if (!(event.code >= 3500 && event.code < 4000)) servers.failed(this.#server);
        this.#end(event);
      };
    }

    /** @told, @asked: seconds between pings. Asking for more of them does not shorten the longest silence. */
    #watch(told, asked, handshakeMs) {
      if (!told) return;
      const probe = (server, done) => tryOpen(() => this.#probe(server), done);
      const lost = () => this.#fail('no ping in time');
      const limitMs = Math.max(told * 1000, asked ? USUAL_PING_MS : 0) + (pingDelayMs || Infinity);
      this.#watchdog = new Watchdog(servers, this.#server, { probe, lost, handshakeMs, lone });
      this.#watchdog.expect(told * 1000 + (told === asked ? 0 : PING_ROUNDING_MS), limitMs);
    }

    /** If @home serves, the SDK is told that its connection has ended. It makes another, which goes there. */
    async #return(home) {
      const serves = await opens(() => this.#probe(home), timeoutMs);
      if (!serves || this.#over || !wayHome.canResume() || servers.now() - this.#sentAt < QUIET_MS) return false;
      servers.goHome();
      this.#drop();
      this.#end(HOME);
      return true;
    }

    #probe(server) {
      return transports.probe(new Route(server), address(server), this.#protocols);
    }

    #arm(ms) {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#fail('no answer in time'), ms);
    }

    #fail(reason) {
      servers.failed(this.#server);
      this.#drop();
      this.#end({ code: 1006, reason, wasClean: false });
    }

    /** Closes the socket without waiting for its close event, which a frozen server holds up. */
    #drop(...why) {
      const socket = this.#socket;
      if (socket === undefined) return;
      socket.onopen = socket.onmessage = socket.onclose = null;
      socket.onerror = () => {}; // that of `ws` throws if nobody listens
      socket.close(...why);
    }

    #end(event) {
      if (this.#over) return;
      if (this.#silent && event.code === 1006) transports.failed(this.#socket);
      this.#finish();
      this.onclose?.(event);
    }

    #finish() {
      this.#over = true;
      clearTimeout(this.#timer);
      this.#watchdog?.stop();
      wayHome.left();
    }

    get readyState() {
      return this.#over ? 3 : (this.#socket?.readyState ?? 0);
    }

    set binaryType(type) {
      this.#binaryType = type;
      if (this.#socket !== undefined) this.#socket.binaryType = type;
    }

    send(data) {
      if (isPong(data) && this.#needlessPongs > 0) {
        this.#needlessPongs--;
        return;
      }
      if (!isPong(data)) this.#sentAt = servers.now();
      this.#gaps?.sent(data);
      this.#socket.send(data);
    }

    /** By the SDK, for whatever reason: the server is not to blame, but another one comes first. */
    close(code = 1000, reason = '') {
      if (this.#over) return;
      this.#drop(code, reason);
      this.#finish();
      queueMicrotask(() => this.onclose?.({ code, reason, wasClean: true }));
    }
  };
}
