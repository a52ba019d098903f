// What the tags of a message in a tree say.
// Why: the server sets these tags only in a tree, and `channel` only for a pattern. Any others are the publisher's,
// so a page that read them by itself could be told a false channel.

/** @param {string} name */
export const isInTree = (name) => /^@[^:]*:/.test(name);

/** @param {string} name */
const isPattern = (name) => /^@[^:]*:(.*\/)?[+#](\/|$)/s.test(name);

/**
 * The message in the SDK's event `publication`, whose `channel` is the name of the subscription.
 * @param {{ channel: string, data: unknown, offset?: number, tags?: Record<string, string> }} publication
 */
export function messageOf({ channel, data, offset, tags }) {
  const own = (isInTree(channel) && tags) || {};
  return {
    channel: (isPattern(channel) && own.channel) || channel,
    data,
    retained: own.retained === 'true',
    ...(offset && { offset }),
    ...(own.encoding && { encoding: own.encoding }),
  };
}
