// One channel or pattern of a client, which any number of hooks read. The SDK allows only one subscription to it.
// (1) Subscriptions begin and end only in #settle(), a microtask after React's effects. So StrictMode's second mount,
//     or a component that replaces another, costs no command and loses no message.
// (2) A subscription of the program or the server is followed, and never changed.
// (3) Our own begins only once the client is connected, when those of the server are known.
// (4) One that was refused or ended gets another try for each reader that mounts, or brings a new token, after that.
import { messageOf } from '../index.js';
import { NO_PRESENCE, Presence } from './presence.js';
import { NO_VALUES, Values } from './values.js';

/** @import { PublicationContext, StreamPosition, SubscribedContext, Subscription } from 'centrifuge' */
/** @import { Status, SubscriptionOptions } from './index.js' */
/** @typedef {'messages' | 'presence' | 'values'} Kind */
/**
 * @typedef {object} Reader One hook.
 * @property {Kind} kind
 * @property {SubscriptionOptions} options Those of its last committed render.
 * @property {boolean} muted Its component has moved on.
 * @property {boolean} began It has been subscribed, so an interruption is a gap.
 * @property {boolean} owedGap
 * @property {() => void} notify
 */

export const EVENTS = /** @type {const} */ (['subscribing', 'subscribed', 'unsubscribed', 'publication', 'join', 'leave']);
const ALREADY_SUBSCRIBED = 105;
const SERVER_UNSUBSCRIBE = { code: 2000, reason: 'server unsubscribe' };
const RETRY_PAUSE_MS = 1000; // a page may mount a hook whenever the state changes, which must not flood the peer
const FRAME_MS = 16;
const ENTRIES_PER_MS = 250; // a view is a copy, so larger ones are made less often
const UNREAD_VALUES_MAX = 100_000; // kept for a useValues that may never mount
const MISSED = 'its last values went to a subscription of the program or the server; let useValues make the subscription';
/** @type {Record<number, string>} */
const PRESENCE_REMEDIES = {
  103: 'set presence and allow_presence_for_subscriber in its namespace',
  106: 'count so many clients with presenceStats()',
  107: 'name one channel, not a pattern',
  108: 'set presence in its namespace',
};

/** @type {(what: string, cause: { code: number, message: string }, remedy?: string) => Error} */
export const errorOf = (what, { code, message }, remedy) =>
  Object.assign(new Error(`${what}: ${message}${remedy ? `; ${remedy}` : ''}`), { code });

/** @type {(status: Status) => Record<Kind, Status>} */
export const emptyViews = (status) => ({
  messages: status,
  presence: { ...status, ...NO_PRESENCE },
  values: { ...status, ...NO_VALUES },
});

/**
 * Reports an exception as uncaught. If it reached the SDK, that would disconnect every component.
 * @type {<T>(handler: ((argument: T) => void) | undefined, argument: T) => void}
 */
const callHandler = (handler, argument) => {
  try {
    handler?.(argument);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
};

export class Channel {
  #connection;
  #name;
  #values;
  /** @type {Presence | undefined} */
  #presence;
  /** @type {Set<Reader>} */
  #readers = new Set();
  /** @type {Set<Reader>} The readers at the last #settle(). */
  #settled = new Set();
  #settling = false;
  /** @type {Reader | undefined} The reader that is owed another try. */
  #applicant;
  /** @type {Reader | undefined} The reader of the last such try. Its options come first, since the others' have failed. */
  #preferred;
  #retryPaused = false;
  /** @type {{ sub: Subscription, own?: SubscriptionOptions, unlisten: () => void } | undefined} */
  #source;
  #byServer = false;
  /** @type {Status} The subscription's, whatever the connection does. */
  #status = { state: 'subscribing', error: null };
  /** @type {Status} */
  #shown = this.#status;
  /** @type {StreamPosition | undefined} */
  #position;
  /** @type {Partial<Record<Kind, Status>>} */
  #views = {};
  /** @type {Partial<Record<Kind, ReturnType<typeof setTimeout>>>} */
  #timers = {};

  /**
   * @param {import('./connection.js').Connection} connection
   * @param {string} name
   */
  constructor(connection, name) {
    this.#connection = connection;
    this.#name = name;
    this.#values = new Values(name, (size) => this.#changed('values', size));
  }

  /**
   * Returns what removes the reader.
   * @param {Reader} reader
   */
  add(reader) {
    this.#readers.add(reader);
    this.retryFor(reader);
    if (reader.kind === 'presence') this.#presence?.forgetRefusal();
    this.settleSoon();
    return () => {
      this.#readers.delete(reader);
      if (this.#preferred === reader) this.#preferred = undefined;
      this.settleSoon();
    };
  }

  /**
   * An attempt that is under way does not count, because it may have fetched its token before an invitation.
   * @param {Reader} reader
   */
  retryFor(reader) {
    if (this.#status.state !== 'subscribed') this.#applicant = reader;
  }

  // ---- What the hooks return ----

  /**
   * The result stays the same object until the readers are notified.
   * @param {Kind} kind
   */
  view(kind) {
    return (this.#views[kind] ??= this.#createView(kind));
  }

  /** @type {(kind: Kind) => Status} */
  #createView(kind) {
    const { state, error } = this.#shown;
    if (kind === 'messages' || state === 'unsubscribed') return emptyViews(this.#shown)[kind];
    if (kind === 'values') {
      const missed = this.#values.missed && (this.#byServer || !this.#source?.own);
      return { ...this.#values.view(), state, error: error ?? (missed ? new Error(`${this.#name}: ${MISSED}`) : null) };
    }
    const failure = this.#presence?.failure;
    const queryError = failure ? errorOf(`presence of ${this.#name}`, failure, PRESENCE_REMEDIES[failure.code]) : null;
    return { ...(this.#presence?.view() ?? NO_PRESENCE), state, error: error ?? queryError };
  }

  /** @type {(kind: Kind, size: number) => void} */
  #changed(kind, size) {
    if (!this.#views[kind]) return;
    this.#timers[kind] ??= setTimeout(() => {
      delete this.#timers[kind];
      delete this.#views[kind];
      for (const reader of this.#readers) if (reader.kind === kind) reader.notify();
    }, FRAME_MS + size / ENTRIES_PER_MS);
  }

  #showStatus() {
    const state = this.#connection.ended ? 'unsubscribed' : this.#status.state;
    const error = this.#connection.error ?? this.#status.error;
    if (state === this.#shown.state && error === this.#shown.error) return;
    this.#shown = { state, error };
    this.#views = {};
    for (const reader of this.#readers) reader.notify();
  }

  // ---- The subscription ----

  settleSoon() {
    if (this.#settling) return;
    this.#settling = true;
    queueMicrotask(() => {
      this.#settle();
      this.#settling = false;
      this.#showStatus();
      this.#reportGaps();
    });
  }

  #settle() {
    const { client, channels } = this.#connection;
    this.#retryIfOwed();
    if (this.#source?.own && this.#mustEnd(this.#source.sub, this.#source.own)) this.#dropSource();
    this.followProgram();
    const isOpen = () => this.#byServer || this.#source !== undefined;
    if (!isOpen() && this.#readers.size > 0 && client.state === 'connected' && this.#status.state === 'subscribing')
      this.#subscribe();
    if (isOpen()) this.#admitReaders();

    if (this.#isRead('presence')) {
      this.#presence ??= new Presence(() => client.presence(this.#name), (size) => this.#changed('presence', size));
      if (this.#status.state === 'subscribed') this.#presence.start();
    } else if (this.#presence) {
      this.#presence.stop();
      this.#presence = this.#views.presence = undefined;
    }
    if (!isOpen() && this.#readers.size === 0) channels.delete(this.#name);
  }

  #retryIfOwed() {
    const reader = this.#applicant;
    const isOurs = !this.#byServer && (!this.#source || this.#source.own);
    if (!reader || !this.#readers.has(reader) || !isOurs || this.#status.state !== 'unsubscribed') return;
    this.#preferred = reader;
    if (this.#retryPaused) return;
    this.#dropSource();
    this.#retryPaused = true;
    setTimeout(() => {
      this.#retryPaused = false;
      if (this.#readers.size > 0) this.settleSoon();
    }, RETRY_PAUSE_MS);
  }

  /** @param {Kind} kind */
  #isRead(kind) {
    return [...this.#readers].some((reader) => reader.kind === kind);
  }

  /** @type {<K extends keyof SubscriptionOptions>(key: K) => SubscriptionOptions[K]} */
  #option(key) {
    // The SDK would send another reader's refused token instead of fetching a new one.
    if (key === 'token' && this.#preferred?.options.getToken) return this.#preferred.options[key];
    return [this.#preferred, ...this.#readers].find((reader) => reader?.options[key] !== undefined)?.options[key];
  }

  /** @type {(sub: Subscription, used: SubscriptionOptions) => boolean} */
  #mustEnd(sub, used) {
    // Until the peer has refused ours, an unsubscribe would end the server's subscription.
    if (this.#byServer) return sub.state === 'unsubscribed';
    if (this.#readers.size === 0) return true;
    if (sub.state !== 'unsubscribed') return this.#values.missed && this.#isRead('values');
    // Another token is tried without a pause.
    const token = this.#option('token');
    return Boolean((token && token !== used.token) || (this.#option('getToken') && !used.getToken));
  }

  #subscribe() {
    this.#applicant = undefined;
    let getToken = this.#option('getToken');
    /** @type {SubscriptionOptions} */
    const own = { token: this.#option('token'), data: this.#option('data'), joinLeave: this.#option('joinLeave') ?? true };
    // The newest function is used, and it outlasts its component if others still read the channel.
    if (getToken) own.getToken = async (context) => (getToken = this.#option('getToken') ?? getToken)?.(context) ?? '';
    const since = [...this.#readers].some(({ began }) => began) ? undefined : this.#option('since');
    const sub = this.#connection.client.newSubscription(this.#name, { ...own, ...(since && { since }) });
    this.#position = since;
    this.#values.reset();
    this.#listen(sub, own);
    sub.subscribe();
  }

  /** Notices that the program has made or removed a subscription. */
  followProgram() {
    const sub = this.#connection.client.getSubscription(this.#name);
    if (this.#source && this.#source.sub !== sub) this.#dropSource();
    if (this.#source || !sub || this.#byServer) return;
    this.#listen(sub);
    this.#setStatus(sub.state);
    if (sub.state === 'subscribed') this.#values.miss();
  }

  /** @type {(sub: Subscription, own?: SubscriptionOptions) => void} */
  #listen(sub, own) {
    const removers = [...EVENTS, /** @type {const} */ ('error')].map((event) => {
      const listener = (/** @type {unknown} */ context) => (this.#byServer ? this.settleSoon() : this.#handle(event, context));
      sub.on(event, listener);
      return () => sub.removeListener(event, listener);
    });
    this.#source = { sub, own, unlisten: () => removers.forEach((remove) => remove()) };
  }

  #dropSource() {
    this.#source?.unlisten();
    if (this.#source?.own) this.#connection.client.removeSubscription(this.#source.sub);
    this.#source = undefined;
    if (!this.#byServer) this.#setStatus('subscribing');
  }

  /** A new reader has a gap if it was away, as in a hidden Activity, or asks for another position than ours. */
  #admitReaders() {
    for (const reader of this.#readers) {
      if (this.#settled.has(reader)) continue;
      const { since } = reader.options;
      const elsewhere = since && (since.offset !== this.#position?.offset || since.epoch !== this.#position?.epoch);
      if (reader.began || elsewhere) reader.owedGap = true;
    }
    this.#settled = new Set(this.#readers);
  }

  /** Waits until messages flow again, so that a handler that reloads its state leaves no hole. */
  #reportGaps() {
    if (this.#status.state !== 'subscribed') return;
    for (const reader of this.#settled) {
      if (reader.owedGap && !reader.muted) callHandler(reader.options.onGap, { channel: this.#name });
      Object.assign(reader, { began: true, owedGap: false });
    }
  }

  // ---- The SDK's events ----

  /**
   * Takes an event of a subscription that the server has made.
   * @type {(event: string, context: object) => void}
   */
  fromServer(event, context) {
    if (event === 'unsubscribed') {
      this.#byServer = false;
      // If a new connection merely lacks the channel, the client may still subscribe by itself.
      if (this.#status.state === 'subscribed') this.#handle(event, SERVER_UNSUBSCRIBE);
      this.settleSoon();
      return;
    }
    if (!this.#byServer && event !== 'subscribed') this.#joinServerLate();
    this.#byServer = true;
    this.#handle(event, context);
  }

  /** The server had subscribed the client before a provider got it. */
  #joinServerLate() {
    this.#byServer = true;
    this.#values.miss();
    this.#setStatus('subscribed');
  }

  /** @type {(event: string, context: any) => void} */
  #handle(event, context) {
    switch (event) {
      case 'publication':
        return this.#deliver(context);
      case 'join':
      case 'leave':
        return this.#presence?.note(context.info, event === 'join');
      case 'subscribed':
        return this.#begin(context);
      case 'subscribing':
        return this.#setStatus(event);
      case 'unsubscribed':
        if (context.code === ALREADY_SUBSCRIBED) return this.#joinServerLate();
        return this.#setStatus(event, context.code ? errorOf(this.#name, { ...context, message: context.reason }) : null);
      case 'error':
        // The SDK retries a token's renewal, and reports no success. If that keeps failing, the subscription expires.
        if (this.#status.state === 'subscribing') this.#setStatus('subscribing', errorOf(this.#name, context.error));
    }
  }

  /** @type {(state: Status['state'], error?: Error | null) => void} */
  #setStatus(state, error = null) {
    this.#status = { state, error };
    this.#presence?.stop();
    this.#values.stopWaiting();
    if (state === 'subscribed') this.#applicant = undefined;
    if (state === 'unsubscribed') {
      // The next try must not show again what the user has lost access to.
      this.#presence = undefined;
      this.#values.hide();
    }
    this.settleSoon();
  }

  /** @param {SubscribedContext} context */
  #begin({ wasRecovering, recovered, streamPosition }) {
    const resumed = wasRecovering && recovered;
    this.#setStatus('subscribed');
    this.#position = streamPosition;
    this.#values.begin(resumed, streamPosition);
    this.#admitReaders();
    for (const reader of this.#readers) reader.owedGap ||= !resumed && (wasRecovering || reader.began);
    this.#reportGaps();
  }

  /** @param {PublicationContext} publication */
  #deliver(publication) {
    const message = { ...messageOf(publication), tags: publication.tags, info: publication.info };
    if (message.offset && this.#position) this.#position = { ...this.#position, offset: message.offset };
    this.#values.take(message);
    if (this.#values.size > UNREAD_VALUES_MAX && !this.#isRead('values')) this.#values.miss();
    for (const { muted, options } of [...this.#readers]) if (!muted) callHandler(options.onMessage, message);
  }
}
