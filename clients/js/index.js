// What an application imports. There is no import of the SDK here: the application passes its
// class, so that this works with a bundler, with an import map and with neither.
import { WayHome } from './home.js';
import { CLIENT_OPTIONS, warnOfMisspelt } from './options.js';
import { Positions } from './resume.js';
import { Servers } from './servers.js';
import { SLOW_SILENCE_MS, loneRule, wantedPing } from './silence.js';
import { socketClass } from './socket.js';
import { Transports, fromEndpoints } from './transports.js';

export { events } from './events.js';
export { messageOf } from './trees.js';

const RECONNECT_MS_MIN = 50; // the SDK waits this long at least, and twice as long at most
const TIMEOUT_MS = 5000; // the SDK's own default

/** A peer ignores this wish where the client may not recover, so a program that relies on it is warned, once. */
function askForRecovery(client, byDefault, reliedOn) {
  const create = client.newSubscription.bind(client);
  let warned = false;
  client.newSubscription = (channel, own) => {
    const recoverable = own?.recoverable ?? byDefault;
    const subscription = create(channel, { ...own, recoverable });
    let continues = Boolean(own?.since || own?.getState);
    if (!recoverable || !(reliedOn || continues)) return subscription;
    return subscription.on('subscribed', (context) => {
      if (continues && !context.recoverable && !warned) {
        warned = true;
        console.warn(
          `dunlin-client: ${channel} has no recovery, so it misses messages without a gap. Give its namespace ` +
            'history and force_recovery, or subscribe with recoverable: false.',
        );
      }
      continues = true;
    });
  };
}

/** Keeps in @fragile the subscriptions that would lose messages in a reconnect. */
function watchSubscriptions(client, fragile) {
  const note = (key, resumes) => (resumes ? fragile.delete(key) : fragile.add(key));
  const create = client.newSubscription.bind(client);
  client.newSubscription = (channel, options) => {
    const subscription = create(channel, options);
    subscription.on('subscribed', ({ recoverable }) => note(subscription, recoverable));
    subscription.on('unsubscribed', () => fragile.delete(subscription));
    return subscription;
  };
  // The SDK reports a token's subscriptions together with the connect. Later ones are the API's, and end with the connection.
  let isInConnect = false;
  client.on('connected', () => {
    isInConnect = true;
    Promise.resolve().then(() => (isInConnect = false));
  });
  client.on('subscribed', ({ channel, recoverable }) => note(channel, recoverable && isInConnect));
  client.on('unsubscribed', ({ channel }) => fragile.delete(channel));
}

/** As in the SDK, only a connect needs a transport. So a server can render a page that creates a client. */
function checkAtConnect(client, transports) {
  const connect = client.connect.bind(client);
  client.connect = () => {
    transports.check();
    connect();
  };
}

/** A `Centrifuge` client that goes to another server of @list when it loses one. */
export function createClient(Centrifuge, list, given = {}) {
  warnOfMisspelt(given, CLIENT_OPTIONS);
  const [servers, allOptions] = fromEndpoints(list, given);
  const { returnWithin, onGap, resume, pingInterval, recoverable = true, ...options } = allOptions;
  const transports = new Transports(options);
  const all = new Servers(servers);
  const fragile = new Set();
  const wayHome = new WayHome(all, returnWithin, () => fragile.size === 0);
  const positions = resume === undefined ? undefined : new Positions(resume);
  // The SDK adds its delay to the interval. An application that has set one keeps the sum that it chose.
  const pingDelayMs = options.maxServerPingDelay;
  const ping = wantedPing(all, pingInterval ?? (pingDelayMs === undefined ? undefined : false));
  const timeoutMs = options.timeout ?? TIMEOUT_MS;
  const lone = pingDelayMs === undefined ? loneRule(pingInterval) : undefined;
  const websocket = socketClass(all, wayHome, transports, timeoutMs, { onGap, positions, ping, lone, pingDelayMs });
  // The SDK hands its endpoint to the class, which knows better.
  const endpoint = 'wss://dunlin.invalid';
  const client = new Centrifuge(endpoint, {
    minReconnectDelay: RECONNECT_MS_MIN,
    ...options,
    maxServerPingDelay: pingDelayMs ?? SLOW_SILENCE_MS, // the class judges silence
    websocket,
  });
  if (!transports.usable) checkAtConnect(client, transports);
  watchSubscriptions(client, fragile);
  askForRecovery(client, recoverable, Boolean(onGap || positions));
  // The SDK takes every connection for a WebSocket. This listener comes before the application's.
  client.on('connected', (context) => Object.assign(context, { transport: transports.current }));
  positions?.attach(client);
  return client;
}
