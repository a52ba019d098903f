// Turns one entry of the application's list into a server for each address of its name.
// (1) A name with at most one address in each family, such as localhost, is one host. It stays one server.
// (2) The addresses of one family share the entry's weight, and the others are reserves: they are probably the same hosts.
// (3) If a lookup fails, the addresses from before stay.
import { addressesOf } from './addresses.js';

const LOOKUP_EVERY_MS = 2000;
const FIRST_WAIT_MS = 1500; // then the client connects by name: behind a proxy, there may be no resolver at all
const LATER_WAIT_MS = 100;
const ADDRESSES_MAX = 256;

/** @typedef {{ url: { hostname: string }, weight: number, address?: string, family?: number, name?: Name }} Server */

export class Name {
  #entry;
  #create;
  /** @type {Server[]} */
  #addresses = [];
  /** @type {number | undefined} The family that worked last, or else the one that the system prefers. */
  #family;
  #askedAt = -Infinity;
  #bypassed = false; // the application's class chooses the address itself

  /**
   * @param {Server} entry
   * @param {() => Server} create Makes another server with the entry's URL.
   */
  constructor(entry, create) {
    this.#entry = entry;
    this.#create = create;
  }

  get servers() {
    if (this.#addresses.length === 0) return [this.#entry];
    const share = this.#entry.weight / this.#addresses.filter(({ family }) => family === this.#family).length;
    for (const server of this.#addresses) server.weight = server.family === this.#family ? share : 0;
    return this.#addresses;
  }

  /**
   * Looks the name up if that is due. Then it returns a promise, which does not wait long for a slow resolver.
   * @param {number} now
   */
  refresh(now) {
    if (this.#bypassed || now - this.#askedAt < LOOKUP_EVERY_MS) return undefined;
    const waitMs = this.#askedAt === -Infinity ? FIRST_WAIT_MS : LATER_WAIT_MS;
    this.#askedAt = now;
    const lookup = addressesOf(this.#entry.url.hostname);
    if (lookup === undefined) return undefined;
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, waitMs);
      lookup.then((found) => {
        clearTimeout(timer);
        resolve(this.#takeAddresses(found));
      });
    });
  }

  /**
   * @param {Server} server
   * @param {boolean} routed Whether the connection really went to the server's address.
   */
  worked(server, routed) {
    if (server.address === undefined) return;
    if (!routed) {
      this.#bypassed = true;
      this.#addresses = [Object.assign(server, { address: undefined })];
    }
    if (this.#addresses.includes(server)) this.#family = server.family;
  }

  /** @param {import('./addresses.js').Address[]} found */
  #takeAddresses(found) {
    if (this.#bypassed || found.length === 0) return;
    const distinct = new Map(found.slice(0, ADDRESSES_MAX).map(({ address, family }) => [address, family]));
    const families = new Set(distinct.values());
    const known = new Map(this.#addresses.map((server) => [server.address, server]));
    if (!families.has(this.#family ?? 0)) this.#family = found[0].family;
    if (distinct.size === families.size) distinct.clear();
    this.#addresses = [...distinct].map(
      ([address, family]) => known.get(address) ?? { ...this.#create(), address, family, name: this },
    );
  }
}
