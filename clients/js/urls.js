// Reads and builds the URLs of servers as strings.
// Why: React Native's class URL lacks most getters and all setters, and appends a slash to what it is given.

const PARTS = /^((?:ws|http)s?:\/\/(?:[^/?#]*@)?(\[[\da-f:.]+\]|[^\s/?#:[\]]+)(?::\d+)?)(\/[^?#]*)?(?:\?([^#]*))?#?$/i;

/** The class of browsers and Node also checks and normalises a URL. */
function hasStandardUrl() {
  try {
    return new URL('WS://A:80').href === 'ws://a/';
  } catch {
    return false;
  }
}

/**
 * Returns undefined unless the text is a URL of WebSocket or HTTP without a fragment.
 * @param {string | URL} text
 * @returns {{ href: string, hostname: string } | undefined}
 */
export function parseUrl(text) {
  if (!hasStandardUrl()) {
    const [href, , hostname] = PARTS.exec(String(text).trim().replace(/^\w+/, (scheme) => scheme.toLowerCase())) ?? [];
    return href ? { href, hostname } : undefined;
  }
  try {
    const url = new URL(String(text));
    return PARTS.test(url.href) ? url : undefined;
  } catch {
    return undefined;
  }
}

/**
 * @param {string} href A URL that parseUrl() has accepted.
 * @param {'ws' | 'http'} scheme The result has TLS if `href` has.
 * @param {(path: string) => string} pathOf
 * @param {Record<string, string | number | undefined>} query These replace parameters of `href`. Undefined removes one.
 */
export function changeUrl(href, scheme, pathOf, query) {
  const [, origin, , path = '/', search = ''] = PARTS.exec(href) ?? [];
  const pairs = search.split('&').filter((pair) => pair && !Object.keys(query).includes(pair.split('=')[0]));
  for (const [name, value] of Object.entries(query)) if (value !== undefined) pairs.push(`${name}=${encodeURIComponent(value)}`);
  return origin.replace(/^(ws|http)/, scheme) + pathOf(path) + (pairs.length > 0 ? `?${pairs.join('&')}` : '');
}

/**
 * The HTTP URL of a route at the server of `href`. It keeps the prefix of a proxy.
 * @param {string} href @param {string} route @param {Record<string, string | number | undefined>} query
 */
export const routeUrl = (href, route, query) =>
  changeUrl(href, 'http', (path) => path.replace(/\/connection\/websocket$|\/$/, '') + route, query);
