// In Node: finds the addresses of a name, and makes a connection go to one of them.
// Why: left alone, every connection to a name begins at the same address, even if that host is dead.
// (1) The URL keeps its name, so SNI, the certificate check and the Host header stay as they are.
// (2) An application's class gets no further argument, which could displace its own options. Instead, Node's defaults
//     for resolving and for fetch are replaced during the one synchronous call that starts the connection.
// (3) So an application's own proxy, dispatcher or resolver wins. `Route.used` tells whether that has happened.
// (4) This file imports nothing, since browsers load it too.

/** @typedef {{ lookup: (name: string, options: any, done: (...result: any[]) => void) => void, ADDRCONFIG: number }} Dns */
/** @typedef {{ address: string, family: number }} Address */

/** @type {any} */
const globals = globalThis;
// Node's fetch, WebSocket and EventSource share their default dispatcher with the package undici under these keys.
const DISPATCHER_KEYS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

/** @type {Map<string, Promise<Address[]>>} A lookup occupies one of Node's few threads, so clients share it. */
const lookups = new Map();

/** @returns {Dns | undefined} */
const nodeDns = () => globals.process?.getBuiltinModule?.('dns');

/** @param {string} name */
const isAddress = (name) => /^\[|^[\d.]+$/.test(name);

/** Outside Node, a name may have addresses that we cannot see. @param {string} name */
export const hidesAddresses = (name) => !globals.process?.versions?.node && name !== 'localhost' && !isAddress(name);

/**
 * Returns undefined outside Node, and for an IP address. A lookup that fails finds no addresses.
 * @param {string} name
 */
export function addressesOf(name) {
  const dns = nodeDns();
  if (dns === undefined || isAddress(name)) return undefined;
  if (!lookups.has(name)) {
    const found = new Promise((resolve) => {
      dns.lookup(name, { all: true, hints: dns.ADDRCONFIG }, (_error, all) => resolve(Array.isArray(all) ? all : []));
    });
    lookups.set(name, found.catch(() => []).finally(() => lookups.delete(name)));
  }
  return lookups.get(name);
}

/**
 * An agent shows its settings only under private symbols. If they are not found, it counts as the application's own.
 * @param {any} agent
 */
function isDefaultAgent(agent) {
  if (agent?.constructor?.name !== 'Agent' || agent.dispatch !== agent.constructor.prototype.dispatch) return false;
  const keys = Object.getOwnPropertySymbols(agent);
  const [options, factory] = ['options', 'factory'].map((name) => keys.find((key) => key.description === name));
  if (options === undefined || factory === undefined) return false;
  const plain = new agent.constructor();
  const isDefault = (/** @type {string} */ name) => agent[options][name] === plain[options][name];
  return agent[factory] === plain[factory] && Object.keys(agent[options]).every(isDefault);
}

/** The way of one connection, and of the requests that belong to it, to its server. */
export class Route {
  used = false;
  #server;
  /** @type {Map<symbol, unknown>} */
  #agents = new Map();

  /** @param {{ url: { hostname: string } } & Partial<Address>} server */
  constructor({ url, address, family }) {
    this.#server = { name: url.hostname, address, family };
  }

  /**
   * @template T
   * @param {() => T} connect
   */
  run(connect) {
    const dns = this.#server.address === undefined ? undefined : nodeDns();
    if (dns === undefined) return connect();
    const system = dns.lookup;
    const lookup = this.#lookup(system);
    void globals.Response; // Node makes its default dispatcher when this is first read
    const defaults = DISPATCHER_KEYS.map((key) => [key, globals[key]]).filter(([, agent]) => isDefaultAgent(agent));
    let current = lookup;
    try {
      // A module that loads during the call may keep this function, so it has to revert too.
      Reflect.set(dns, 'lookup', /** @type {Dns['lookup']} */ ((...args) => current(...args)));
      for (const [key, agent] of defaults) {
        if (!this.#agents.has(key)) this.#agents.set(key, new agent.constructor({ connect: { lookup } }));
        Reflect.set(globals, key, this.#agents.get(key));
      }
      return connect();
    } finally {
      current = system;
      Reflect.set(dns, 'lookup', system);
      for (const [key, agent] of defaults) Reflect.set(globals, key, agent);
    }
  }

  /**
   * @param {Dns['lookup']} system It still resolves other names, such as a proxy's.
   * @returns {Dns['lookup']}
   */
  #lookup(system) {
    const { name, address, family } = this.#server;
    return (asked, options, done) => {
      if (asked !== name || done === undefined || (options?.family || family) !== family) return system(asked, options, done);
      this.used = true;
      setTimeout(() => (options?.all ? done(null, [{ address, family }]) : done(null, address, family)), 0);
    };
  }
}
