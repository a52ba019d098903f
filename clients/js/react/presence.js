// Who is in a channel. Joins and leaves are quick, but may be off or get lost, so repeated queries correct the list.
// (1) A result may be a second old, so recent joins and leaves overrule it.
// (2) A result may be partial, and the SDK drops that flag. So only two results in a row remove a client.
// (3) No join or leave causes a query. Each of n clients lists all n, so the pause between queries grows with n squared.

/** @import { ClientInfo } from 'centrifuge' */

/** @type {{ clients: ClientInfo[], users: ClientInfo[], ready: boolean }} */
export const NO_PRESENCE = { clients: [], users: [], ready: false };
const RECENT_MS = 3000; // the peer's cache, and the time that it may have waited for other peers
const PAUSE_MS_MIN = 1200; // longer than that cache lasts
const PAUSE_MS_MAX = 16_000;
const LISTED_PER_MS = 10; // for all clients of a channel together; a fifth of what one worker can list
const SPREAD_MS_PER_CLIENT = 10;
const TOO_LARGE = 106;
const TOO_LARGE_PAUSE_MS = 600_000;
const PERMANENT = [102, 103, 107, 108];

/** @type {(a: string, b: string) => number} */
const compare = (a, b) => Number(a > b) - Number(a < b);

/** @type {(a: ClientInfo, b?: ClientInfo) => boolean} */
const sameInfo = (a, b) => JSON.stringify([a.connInfo, a.chanInfo]) === JSON.stringify([b?.connInfo, b?.chanInfo]);

export class Presence {
  /** @type {{ code: number, message: string } | undefined} Why the last query has failed. */
  failure;
  /** @type {Map<string, ClientInfo>} */
  #clients = new Map();
  /** @type {Map<string, number>} When each client last joined or left, oldest first. */
  #recent = new Map();
  /** @type {Set<string>} The clients that the last result lacked. */
  #missing = new Set();
  #ready = false;
  /** @type {{ results: number, pauseMs: number, askedAt?: number, refused?: boolean, timer?: ReturnType<typeof setTimeout> } | undefined} */
  #run;
  #query;
  #changed;

  /**
   * @param {() => Promise<{ clients?: Record<string, ClientInfo> }>} query
   * @param {(size: number) => void} changed
   */
  constructor(query, changed) {
    this.#query = query;
    this.#changed = () => changed(this.#clients.size);
  }

  view() {
    if (!this.#ready) return NO_PRESENCE;
    const clients = [...this.#clients.values()].sort((a, b) => compare(a.user, b.user) || compare(a.client, b.client));
    return { clients, users: clients.filter(({ user }, i) => user && user !== clients[i - 1]?.user), ready: true };
  }

  start() {
    if (this.#run) return;
    // After a failover, many clients come here at once.
    const timer = setTimeout(() => this.#ask(), Math.random() * this.#clients.size * SPREAD_MS_PER_CLIENT);
    this.#run = { results: 0, pauseMs: PAUSE_MS_MIN, timer };
  }

  /** Lets start() query again after a refusal, because the client's rights may have changed. */
  forgetRefusal() {
    if (this.#run?.refused) this.stop();
  }

  stop() {
    clearTimeout(this.#run?.timer);
    this.#run = undefined;
    this.#recent.clear();
  }

  /** @type {(info: ClientInfo, joined: boolean) => void} */
  note(info, joined) {
    if (joined) this.#add(info);
    else this.#clients.delete(info.client);
    this.#recent.delete(info.client);
    this.#recent.set(info.client, performance.now());
    this.#forgetOldEvents();
    if (this.#ready) this.#changed();
  }

  /** @param {ClientInfo} info */
  #add({ client, user = '', connInfo, chanInfo }) {
    this.#clients.set(client, { client, user, connInfo, chanInfo });
  }

  #forgetOldEvents() {
    const before = (this.#run?.askedAt ?? performance.now()) - RECENT_MS;
    for (const [id, at] of this.#recent) {
      if (at >= before) break;
      this.#recent.delete(id);
    }
  }

  async #ask() {
    const run = this.#run;
    if (!run) return;
    run.askedAt = performance.now();
    run.pauseMs = Math.min(2 * run.pauseMs, PAUSE_MS_MAX);
    const { clients = {}, failure } = await this.#query().then(
      (result) => ({ ...result, failure: undefined }),
      (error) => ({ clients: undefined, failure: error }),
    );
    if (run !== this.#run) return;
    if (failure?.code !== this.failure?.code || (!failure && !this.#ready)) this.#changed();
    this.failure = failure;
    if (!failure) {
      run.results++;
      if (this.#merge(clients) || run.results === 1) run.pauseMs = PAUSE_MS_MIN;
    }
    run.askedAt = undefined;
    run.refused = PERMANENT.includes(failure?.code);
    if (run.refused) return;
    // The first result may lack who came just before us, so the second query comes soon in a large channel too.
    const { size } = this.#clients;
    const floorMs = run.results < 2 ? size * SPREAD_MS_PER_CLIENT : size ** 2 / LISTED_PER_MS;
    const pauseMs = Math.max(run.pauseMs, floorMs, failure?.code === TOO_LARGE ? TOO_LARGE_PAUSE_MS : 0);
    run.timer = setTimeout(() => this.#ask(), Math.min(pauseMs * (1 + Math.random() / 2), 2 ** 31 - 1));
  }

  /**
   * Returns whether the result has other clients than our list. A new `info` is no reason to query sooner.
   * @param {Record<string, ClientInfo>} listed
   */
  #merge(listed) {
    this.#forgetOldEvents();
    const current = Object.values(listed).filter(({ client }) => !this.#recent.has(client));
    const added = current.filter(({ client }) => !this.#clients.has(client));
    const updated = current.filter((info) => this.#clients.has(info.client) && !sameInfo(info, this.#clients.get(info.client)));
    const missing = [...this.#clients.keys()].filter((id) => !listed[id] && !this.#recent.has(id));
    const gone = missing.filter((id) => this.#missing.has(id));
    for (const info of [...added, ...updated]) this.#add(info);
    for (const id of gone) this.#clients.delete(id);
    this.#missing = new Set(missing);
    this.#ready = true;
    if (added.length + updated.length + gone.length > 0) this.#changed();
    return added.length + missing.length > 0;
  }
}
