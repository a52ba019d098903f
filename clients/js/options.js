// Warns of a misspelt option, which would be ignored in silence.
// Any other unknown name passes, because a later SDK may know it.

export const CLIENT_OPTIONS =
  'onGap recoverable resume transports returnWithin pingInterval ' +
  'token getToken data getData name version headers debug timeout minReconnectDelay maxReconnectDelay maxServerPingDelay ' +
  'websocket fetch readableStream eventsource emulationEndpoint networkEventTarget pageEventTarget';
export const STREAM_OPTIONS = 'token lastEventId recoverable deletions eventsource returnWithin pingInterval';
export const STREAM_HANDLERS = 'message gap disconnect open error';

/** @param {string} name */
const plain = (name) => name.toLowerCase().replace(/[-_]/g, '');

/** Two names are alike if they differ in one place, by two letters at most, or by one if @b is short.
 *  @param {string} a @param {string} b */
function areAlike(a, b) {
  const most = b.length > 4 ? 2 : 1;
  while (a && a[0] === b[0]) [a, b] = [a.slice(1), b.slice(1)];
  while (a && a.slice(-1) === b.slice(-1)) [a, b] = [a.slice(0, -1), b.slice(0, -1)];
  return Math.max(a.length, b.length) <= most || (a.length === 2 && b === a[1] + a[0]);
}

/** @param {any} given @param {string} names */
export function warnOfMisspelt(given, names) {
  const known = names.split(' ');
  for (const name in given) {
    const meant = !known.includes(name) && known.find((other) => given[other] === undefined && areAlike(plain(name), plain(other)));
    if (meant) console.warn(`dunlin-client: ${name} is ignored. Did you mean ${meant}?`);
  }
}
