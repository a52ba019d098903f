// The provider and the hooks. Only this file knows React, and it changes nothing during a render.
import { createContext, createElement, useContext, useEffect, useInsertionEffect, useMemo, useSyncExternalStore } from 'react';
import { emptyViews } from './channel.js';
import { connectionOf } from './connection.js';

/** @import { Centrifuge } from 'centrifuge' */
/** @import { Kind, Reader } from './channel.js' */
/** @import { ChannelOptions, SubscriptionOptions } from './index.js' */
/** @typedef {string | null | undefined} Name */

const SHARED_OPTIONS = ['token', 'getToken', 'data', 'joinLeave'];
const MESSAGE_OPTIONS = ['onMessage', 'onGap', 'since', ...SHARED_OPTIONS];
const IDLE = emptyViews({ state: 'unsubscribed', error: null });
const PENDING = emptyViews({ state: 'subscribing', error: null });

const Context = createContext(/** @type {Centrifuge | null | undefined} */ (undefined));

/** @param {{ client?: Centrifuge | null, children?: import('react').ReactNode }} props */
export function DunlinProvider({ client, children }) {
  useEffect(() => (client ? connectionOf(client).provide() : undefined), [client]);
  return createElement(Context.Provider, { value: client || null }, children);
}

export function useClient() {
  const client = useContext(Context);
  if (client === undefined) throw new Error('this hook has no client; put <DunlinProvider client={...}> above its component');
  return client;
}

/**
 * A new client or channel gets a new store in the same render, so no frame shows the old one's data.
 * @param {Kind} kind
 * @param {Centrifuge | null} client
 * @param {Name} name
 */
function createStore(kind, client, name) {
  /** @type {Reader} */
  const reader = { kind, options: {}, muted: false, began: false, owedGap: false, notify() {} };
  const channel = () => (client && name ? connectionOf(client).channels.get(name) : undefined);
  return {
    /** @param {() => void} notify */
    subscribe(notify) {
      reader.notify = notify;
      return client && name ? connectionOf(client).channel(name).add(reader) : () => {};
    },
    /** @param {SubscriptionOptions} options */
    commit(options) {
      if (options.token && options.token !== reader.options.token) channel()?.retryFor(reader);
      Object.assign(reader, { options, muted: false });
      channel()?.settleSoon();
      // React unsubscribes some time after the commit. No message of the old channel may arrive in between.
      return () => void (reader.muted = true);
    },
    snapshot: () => channel()?.view(kind) ?? (client && name ? PENDING : IDLE)[kind],
    // This ignores the client, so that a page hydrates even if its server had none.
    serverSnapshot: () => (name ? PENDING : IDLE)[kind],
  };
}

/**
 * @param {Kind} kind
 * @param {Name} name
 * @param {string[]} known
 * @param {SubscriptionOptions} options
 */
function useChannel(kind, name, known, options = {}) {
  if (name && typeof name !== 'string') throw new TypeError(`a channel must be a string or null, but its type is ${typeof name}`);
  const unknown = typeof options === 'object' ? Object.keys(options).find((key) => !known.includes(key)) : `a ${typeof options}`;
  if (unknown) throw new TypeError(`${name}: ${unknown} is no option of this hook; pass { ${known.join(', ')} }`);
  const client = useClient();
  const store = useMemo(() => createStore(kind, client, name), [kind, client, name]);
  // Unlike a layout effect, this stays in force under a Suspense fallback, and React 18 accepts it on a server.
  useInsertionEffect(() => store.commit(options));
  return useSyncExternalStore(store.subscribe, store.snapshot, store.serverSnapshot);
}

/** @type {(channel: Name, options?: SubscriptionOptions) => object} */
export const useSubscription = (channel, options) => useChannel('messages', channel, MESSAGE_OPTIONS, options);

/** @type {(channel: Name, options?: ChannelOptions) => object} */
export const usePresence = (channel, options) => useChannel('presence', channel, SHARED_OPTIONS, options);

/** @type {(pattern: Name, options?: ChannelOptions) => object} */
export const useValues = (pattern, options) => useChannel('values', pattern, SHARED_OPTIONS, options);
