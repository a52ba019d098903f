// Tells a dead server from a slow link.
// Why: a machine that loses power closes no connection. A page sees only whole messages, so a large
// one on a slow link is just as silent, and a timeout alone is either long or wrong.
// (1) When a ping is overdue, a probe goes to the server, and a little later to another, the witness.
// (2) The server is dead if the witness replies and it does not, in three times as long. A slow or
//     broken link, or a pause of this process, delays both alike.
// (3) A refusal is no verdict: the other servers may be electing new primaries, or the device may be
//     offline. All are then probed again.
// (4) Any message ends the check.
// (5) Without a verdict, the connection is given up only after a long silence.
// (6) A lone server, such as one name in a browser, has no other as its witness. If it sends frequent pings,
//     new connections are the witness: two that open promptly show that the link is free. A link that queues each
//     connection apart can deceive this rule, so it then rests long enough for any message to cross.
import { hidesAddresses } from './addresses.js';

const SLACK_MS = 500; // for a ping, beyond its interval
const SLACK_SPREAD_MS = 200; // so that a short stall of a server makes only some clients probe
const WITNESS_AFTER_MS = 200;
const WITNESSES_MAX = 4; // a whole zone may be gone
const RETRY_MS_MIN = 400; // after a refusal; it doubles
const VERDICT_MS_MIN = 600;
const VERDICT_TIMES = 3;
const CHECK_MS_MAX = 10_000;
const CHECK_MS_OVERDUE = 1000; // the limit passed while this process slept
const PAUSE_MS_MIN = 2000; // between two checks of one silence
const PAUSE_MS_MAX = 16_000;
const LATE_MS = 200; // a timer this late shows that the process did not run
const SLOW_PROBE_MS = 500;
const GOOD_HANDSHAKE_MS = 300; // a longer one delays the verdict beyond 3 s
const REMEASURE_MS_MIN = 5000;
const REMEASURE_SPREAD_MS = 25_000;
const PING_MS = 1000;
const LONE_EVERY_MS = 1500;
const LONE_PROBES_MAX = 8; // browsers delay new WebSockets after many have failed
const LONE_REPLIES = 2;

/** The longest silence on a slow link to a server that lives: 1 MiB takes 84 s at 100 kbit/s. */
export const SLOW_SILENCE_MS = 120_000;

/**
 * @typedef {{ url: { hostname: string } }} Server
 * @typedef {object} Servers
 * @property {number} count
 * @property {() => number} now
 * @property {(max: number) => number} upTo
 * @property {(except: Server[]) => Server | undefined} witness
 * @property {(server: Server) => void} prefer
 * @typedef {(server: Server, done: (replied: boolean) => void) => () => void} Probe Returns what cancels it.
 */

/**
 * Checks the option `pingInterval`. Returns a function that gives the URL parameters with which to ask a server for pings.
 * @param {Servers} servers
 * @param {unknown} ms
 * @returns {(server: Server) => { ping_interval?: number, direct_pings?: 1 }}
 */
export function wantedPing(servers, ms) {
  // With one host or a balancer there is no witness, so frequent pings would only cost.
  const alone = (/** @type {Server} */ { url }) => (hidesAddresses(url.hostname) ? { direct_pings: /** @type {const} */ (1) } : {});
  if (ms === undefined) return (server) => (servers.count > 1 ? { ping_interval: PING_MS / 1000 } : alone(server));
  if (ms === false) return () => ({});
  if (typeof ms !== 'number' || !Number.isInteger(ms / 1000) || ms < 1000 || ms > 3_600_000)
    throw new TypeError(`pingInterval ${ms}: write whole seconds in milliseconds, up to an hour, or false`);
  return () => ({ ping_interval: ms / 1000 });
}

/**
 * The state of rule (6), which outlives a connection. By default, the rule applies only with a ping each second.
 * @param {unknown} pingInterval
 */
export const loneRule = (pingInterval) => ({ restsUntil: -Infinity, intervalMsMax: pingInterval ? Infinity : PING_MS });

/** Watches one connection, from its first message on. */
export class Watchdog {
  #servers;
  #server;
  #probe;
  #lost;
  #handshakeMs;
  #spreadMs;
  #intervalMs = 0;
  #limitMs = 0;
  #heardAt;
  #checks = 0; // in this silence
  #slow = false; // the server replied to a probe in this silence, but slowly
  #witnessed = false; // another server has replied in this check
  /** @type {(() => void)[]} Each cancels a timer or a probe. */
  #pending = [];
  /** @type {(() => void) | undefined} */
  #cancelRemeasure;
  #lone;
  /** @type {(() => void) | undefined} */
  #cancelLone;

  /**
   * @param {Servers} servers
   * @param {Server} server
   * @param {{ probe: Probe, lost: () => void, handshakeMs: number, lone?: ReturnType<typeof loneRule> }} connection
   */
  constructor(servers, server, { probe, lost, handshakeMs, lone }) {
    this.#lone = lone;
    this.#servers = servers;
    this.#server = server;
    this.#probe = probe;
    this.#lost = lost;
    this.#handshakeMs = handshakeMs;
    this.#spreadMs = servers.upTo(SLACK_SPREAD_MS);
    this.#heardAt = servers.now();
  }

  /**
   * @param {number} intervalMs The longest time between two pings.
   * @param {number} limitMs See (5).
   */
  expect(intervalMs, limitMs) {
    if (intervalMs === this.#intervalMs) return;
    this.#intervalMs = intervalMs;
    this.#limitMs = limitMs;
    if (intervalMs === PING_MS && this.#handshakeMs > GOOD_HANDSHAKE_MS) this.#remeasure();
    this.#watch();
  }

  /** This runs for every message, so it sets no timer unless a check is under way. */
  heard() {
    this.#heardAt = this.#servers.now();
    if (this.#checks > 0) this.#watch();
  }

  stop() {
    this.#cancelLone?.();
    this.#cancelRemeasure?.();
    this.#cancel();
  }

  #cancel() {
    for (const cancel of this.#pending.splice(0)) cancel();
  }

  get #silentMs() {
    return this.#servers.now() - this.#heardAt;
  }

  get #leftMs() {
    return Math.max(this.#limitMs, this.#slow ? SLOW_SILENCE_MS : 0) - this.#silentMs;
  }

  /** @param {number} ms @param {() => void} then */
  #after(ms, then) {
    const timer = setTimeout(then, Math.ceil(ms));
    this.#pending.push(() => clearTimeout(timer));
  }

  /**
   * A wait in which this process did not run is repeated, since a reply may be unread. But only once: in a hidden page
   * every timer is late.
   * @param {number} ms @param {() => void} then
   */
  #afterRunning(ms, then) {
    const due = this.#servers.now() + ms;
    this.#after(ms, () => {
      if (this.#servers.now() - due > LATE_MS) this.#after(Math.max(ms, VERDICT_MS_MIN), then);
      else then();
    });
  }

  /** A page that is loading, or a server in a reconnect storm, makes a good link look slow. So it is timed once more. */
  #remeasure() {
    this.#cancelRemeasure?.();
    const timer = setTimeout(() => {
      const begun = this.#servers.now();
      this.#cancelRemeasure = this.#probe(this.#server, (replied) => {
        if (replied) this.#handshakeMs = Math.min(this.#handshakeMs, this.#servers.now() - begun);
      });
    }, REMEASURE_MS_MIN + this.#servers.upTo(REMEASURE_SPREAD_MS));
    this.#cancelRemeasure = () => clearTimeout(timer);
  }

  #watch() {
    this.#cancelLone?.();
    this.#cancel();
    this.#checks = 0;
    this.#slow = false;
    const dueInMs = this.#intervalMs + Math.max(SLACK_MS, this.#handshakeMs) + this.#spreadMs - this.#silentMs;
    if (dueInMs > 0) this.#after(dueInMs, () => this.#watch());
    else this.#check();
  }

  #check() {
    if (this.#checks++ === 0 && this.#servers.count === 1) this.#probeLone(LONE_PROBES_MAX, LONE_REPLIES);
    this.#witnessed = false;
    this.#probeAll(Math.max(RETRY_MS_MIN, 2 * this.#handshakeMs));
    const leftMs = this.#leftMs;
    this.#afterRunning(leftMs > 0 ? Math.min(leftMs, CHECK_MS_MAX) : CHECK_MS_OVERDUE, () => this.#pause());
  }

  /** See (6). @param {number} probesLeft @param {number} repliesLeft */
  #probeLone(probesLeft, repliesLeft) {
    this.#cancelLone?.();
    const [lone, begun] = [this.#lone, this.#servers.now()];
    if (lone === undefined || this.#intervalMs > lone.intervalMsMax || begun < lone.restsUntil || probesLeft === 0) return;
    const timer = setTimeout(() => this.#probeLone(probesLeft - 1, repliesLeft), LONE_EVERY_MS);
    const cancel = this.#probe(this.#server, (replied) => {
      if (!replied || this.#servers.now() - begun >= SLOW_PROBE_MS || --repliesLeft > 0) return;
      lone.restsUntil = begun + SLOW_SILENCE_MS;
      this.#giveUp();
    });
    this.#cancelLone = () => {
      this.#cancelLone = undefined;
      clearTimeout(timer);
      cancel();
    };
  }

  /** @param {number} retryMs From the first refusal of a witness until all are probed again. */
  #probeAll(retryMs) {
    let retrying = false;
    let serverRefused = false;
    this.#probeServer(() => (serverRefused = true));
    this.#callWitnesses((replied) => {
      if (replied && serverRefused) this.#probeServer(); // the device may have come online between the two
      if (replied || retrying) return;
      retrying = true;
      this.#after(retryMs, () => this.#witnessed || this.#probeAll(2 * retryMs));
    });
  }

  /** @param {() => void} [refused] */
  #probeServer(refused) {
    const begun = this.#servers.now();
    /** @param {boolean} replied */
    const done = (replied) => {
      if (!replied) return refused?.();
      const ms = this.#servers.now() - begun;
      this.#handshakeMs = Math.min(this.#handshakeMs, ms);
      this.#slow = ms >= SLOW_PROBE_MS;
      this.#pause();
    };
    this.#pending.push(this.#probe(this.#server, done));
  }

  /**
   * Probes one more server after each delay, until one replies.
   * @param {(replied: boolean) => void} tell Gets each refusal, and the first reply.
   */
  #callWitnesses(tell) {
    const probed = [this.#server];
    const delayMs = Math.max(WITNESS_AFTER_MS, this.#handshakeMs);
    // This counts from the witness's probe, since the process may have been paused before that.
    const leastMs = Math.max(VERDICT_MS_MIN, VERDICT_TIMES * this.#handshakeMs) - delayMs;
    /** @returns {void} */
    const next = () => {
      if (this.#witnessed || probed.length > WITNESSES_MAX) return;
      const witness = this.#servers.witness(probed);
      if (witness === undefined) return this.#after(delayMs, next); // a lookup may yet bring new addresses
      const asked = this.#servers.now();
      /** @param {boolean} replied */
      const done = (replied) => {
        if (this.#witnessed) return;
        tell(replied);
        if (!replied) return;
        this.#witnessed = true;
        const tookMs = this.#servers.now() - asked;
        this.#afterRunning(Math.max(VERDICT_TIMES * tookMs, leastMs) - tookMs, () => this.#giveUp(witness));
      };
      probed.push(witness);
      this.#pending.push(this.#probe(witness, done));
      this.#after(delayMs, next);
    };
    this.#after(delayMs, next);
  }

  /** The check has ended without a verdict. */
  #pause() {
    this.#cancel();
    const ms = Math.min(PAUSE_MS_MIN * 2 ** (this.#checks - 1), PAUSE_MS_MAX, Math.max(this.#leftMs, 0));
    this.#afterRunning(ms, () => (this.#leftMs > 0 ? this.#check() : this.#giveUp()));
  }

  /** @param {Server} [witness] It has just replied, so the client goes there. */
  #giveUp(witness) {
    this.stop();
    if (witness !== undefined) this.#servers.prefer(witness);
    this.#lost();
  }
}
