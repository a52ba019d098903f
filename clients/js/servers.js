// Which server to try next.
// Why: the client is the load balancer. It spreads itself over the servers by weight, and after a
// loss goes to another one, not back to the dead one.
// (1) A round offers each server once. It ends when one of them works, or when all were offered.
// (2) Within a round: first those with a weight, then the reserves (weight 0), last the dead ones.
//     Of each kind, the one in use before the round comes last.
// (3) A server that fails an attempt is dead for 30 s, then for twice as long, up to 5 minutes. One
//     that was lost is not: it may be restarting, and without its old clients it would stay empty.
// (4) In Node, each address of a name is a server of its own (names.js).
import { Name } from './names.js';
import { parseUrl } from './urls.js';

const ANSWER_MS = 2000;
const STEADY_MS = 5000; // who serves for less may be cutting off every client at once
const DEAD_MS = 30_000;
const DEAD_MS_MAX = 300_000;
const LIST_MS = 30_000; // how long a fetched list is good
const LIST_RETRY_MS = 2000; // when there is none yet

/** One entry of a list: `'wss://HOST[:PORT][/PATH]'` or `{ url, weight }`. */
function parse(entry) {
  const { url: text, weight = 1 } = typeof entry === 'string' ? { url: entry } : (entry ?? {});
  const url = parseUrl(text);
  if (url === undefined) throw new TypeError(`server ${JSON.stringify(text)}: write it as wss://HOST or wss://HOST:PORT`);
  if (!Number.isFinite(weight) || weight < 0)
    throw new TypeError(`server ${text}: the weight must be a number, 0 or greater`);
  return { url, weight, failures: 0, deadUntil: 0, tried: false };
}

function parseList(list) {
  const servers = (Array.isArray(list) ? list : [list]).map(parse);
  if (!servers.some(({ weight }) => weight > 0))
    throw new TypeError('no server in the list has a weight above 0; name one at least');
  return servers;
}

export class Servers {
  #entries; // as the application lists them
  #fetch;
  #asked = -Infinity; // when the list was last asked for
  #answer; // the latest call of #fetch
  #up = false; // the server offered last works
  #upSince = 0;
  #last; // the server offered last
  #before; // the server that was it when this round began
  #homeward = true; // home is offered next
  #preferred; // else this one is
  #random;
  #now;

  /** @source is a list, or a function that returns one or its promise. Chance and clock are
   *  arguments so that tests can replay them. */
  constructor(source, { random = Math.random, now = () => performance.now() } = {}) {
    this.failures = 0; // since a server worked for a while
    this.#random = random;
    this.#now = now;
    if (typeof source === 'function') this.#fetch = source;
    else this.#entries = this.#parse(source);
  }

  get #list() {
    return this.#entries?.flatMap(({ name }) => name.servers);
  }

  /** Every server draws the time of its first event, at the rate of its weight: the earliest is home. */
  get home() {
    const time = ({ luck, weight }) => luck / weight;
    const candidates = this.#list.filter(({ weight }) => weight > 0);
    return candidates.reduce((best, server) => (time(server) < time(best) ? server : best));
  }

  /** The same, by a list that is not old. */
  async renewedHome() {
    if (this.#fetch !== undefined) this.#refresh();
    await this.#answer?.catch(() => {}); // then the old list is good enough
    await Promise.all(this.#lookUp());
    return this.home;
  }

  /** The next server is to be home. */
  goHome() {
    this.#homeward = true;
  }

  /** The next server is to be @server. */
  prefer(server) {
    this.#preferred = server;
  }

  get count() {
    return this.#list?.length ?? 0;
  }

  /** The server that would be tried first of those not in @except; undefined if there is none. */
  witness(except) {
    this.#lookUp(); // the addresses may be as old as the connection
    return this.#best(this.#list.filter((server) => !except.includes(server)));
  }

  /** Resolves with the server to try now. Rejects only while there is no list. */
  async next() {
    if (this.#fetch !== undefined) this.#refresh();
    // Only the first list is waited for: who serves the list may be down as well.
    if (this.#list === undefined) await this.#answer;
    const lookups = this.#lookUp();
    if (lookups.length > 0) await Promise.all(lookups);
    this.#leave();
    return this.#choose();
  }

  /** @server answered: a new round begins when it is lost. */
  worked(server) {
    if (!this.#up) this.#upSince = this.#now();
    this.#up = true;
    server.failures = 0;
    server.deadUntil = 0;
    this.#last = server;
    this.#beginRound();
  }

  /** @server did not answer, or the connection to it broke. Without @server nobody is to blame. */
  failed(server) {
    const lost = this.#leave();
    this.failures++;
    if (server === undefined || lost) return;
    server.deadUntil = this.#now() + Math.min(DEAD_MS * 2 ** server.failures, DEAD_MS_MAX);
    server.failures++;
    // A network may drop all of IPv6, so the families take turns.
    this.#preferred ??= this.#best(server.name.servers.filter(({ family, tried }) => family !== server.family && !tried));
  }

  /** How long an attempt may wait for an answer: longer each time, for the way may be slow. */
  patienceMs(max) {
    return Math.min(ANSWER_MS * 2 ** Math.max(this.failures - 1, 0), max);
  }

  now() {
    return this.#now();
  }

  /** A random number below @max. */
  upTo(max) {
    return this.#random() * max;
  }

  /** Whether the server offered last has worked until now. */
  #leave() {
    const worked = this.#up;
    this.#up = false;
    if (worked && this.#now() - this.#upSince >= STEADY_MS) this.failures = 0;
    return worked;
  }

  #lookUp() {
    return this.#entries.flatMap(({ name }) => name.refresh(this.#now()) ?? []);
  }

  #refresh() {
    const age = this.#now() - this.#asked;
    if (age < (this.#list === undefined ? LIST_RETRY_MS : LIST_MS)) return;
    this.#asked = this.#now();
    this.#answer = this.#take();
    this.#answer.catch((error) => console.warn('dunlin-client: no new list of servers:', error));
  }

  async #take() {
    const known = new Map(this.#entries?.map((server) => [server.url.href, server]));
    this.#entries = this.#parse(await this.#fetch()).map((server) => {
      const before = known.get(server.url.href);
      return before === undefined ? server : Object.assign(before, { weight: server.weight });
    });
  }

  #parse(list) {
    const servers = parseList(list);
    const luck = () => -Math.log(1 - this.#random());
    for (const server of servers) {
      server.luck = luck();
      server.name = new Name(server, () => ({ ...parse(server.url.href), luck: luck() }));
    }
    return servers;
  }

  #beginRound() {
    this.#before = this.#last;
    for (const { name } of this.#entries) for (const server of name.servers) server.tried = false;
  }

  #choose() {
    if (this.#list.every((server) => server.tried)) this.#beginRound();
    const open = this.#list.filter((server) => !server.tried);
    const wanted = this.#homeward ? this.home : this.#preferred;
    this.#homeward = false;
    this.#preferred = undefined;
    const server = open.includes(wanted) ? wanted : this.#best(open);
    server.tried = true;
    this.#last = server;
    return server;
  }

  #best(servers) {
    if (servers.length === 0) return undefined;
    const now = this.#now();
    const rank = (server) =>
      (now < server.deadUntil ? 4 : 0) + (server.weight === 0 ? 2 : 0) + (server === this.#before);
    const best = Math.min(...servers.map(rank));
    return this.#draw(servers.filter((each) => rank(each) === best));
  }

  #draw(servers) {
    const share = (server) => server.weight || 1; // reserves are among themselves
    let ticket = this.upTo(servers.reduce((sum, server) => sum + share(server), 0));
    return servers.find((server) => (ticket -= share(server)) < 0) ?? servers.at(-1);
  }
}
