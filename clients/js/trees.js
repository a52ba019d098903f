// What the tags of a message in a tree, or of a Kafka pattern, say.
// Why: the server sets these tags only there, and `channel` only for a pattern. Any others are the publisher's,
// so a page that read them by itself could be told a false channel. Only `deleted` has its meaning in every namespace.

/** @param {string} name */
export const isInTree = (name) => /^@[^:]*:/.test(name);

/**
 * Outside trees, such a name is a pattern only if its namespace allows wildcards. Then its messages have the tag `channel`.
 * @param {string} name
 */
export const hasWildcard = (name) => /^(\/|[^/$][^:]*:)(.*\/)?[+#](\/|$)/s.test(name);

/**
 * With Protocol Buffers, the SDK hands over the bytes of the JSON.
 * @param {unknown} data
 */
const isNull = (data) => data === null || (data instanceof Uint8Array && data.length === 4 && String.fromCharCode(...data) === 'null');

/**
 * The message in the SDK's event `publication`, whose `channel` is the name of the subscription.
 * @param {{ channel: string, data: unknown, offset?: number, tags?: Record<string, string> }} publication
 */
export function messageOf({ channel, data, offset, tags }) {
  const origin = hasWildcard(channel) && tags?.channel;
  const own = ((isInTree(channel) || origin) && tags) || {};
  return {
    channel: origin || channel,
    data,
    retained: own.retained === 'true',
    ...(offset && { offset }),
    ...(tags?.deleted === 'true' && isNull(data) && { deleted: true }),
    ...(own.skipped === 'true' && { skipped: true }),
    ...(own.encoding && { encoding: own.encoding }),
  };
}
