// The story of three machines: clients come through every way that leads to the cluster, machines are harmed
// one after the other, and nobody loses, repeats or reorders a message.
// (1) It knows machines only as a Place: the lab's are network namespaces, others may be virtual machines.
// (2) At most one peer is harmed at a time, and the next only when all are ready and every client goes on.
// (3) The verdict is the checker's, from what clients saw; each way has one of its own, so no message is
//     excused because it came by another.
// (4) Clients of dunlin-client choose their peers by themselves. In the end they are spread by weight again.
// (5) MQTT may repeat a message, so its devices are judged by the rules of checker_mqtt.mjs.
//
// A Place is { peers: [{ name, url }], ways: [{ name, url, ws, tool }], nameServers, headers, words }:
//   peers        asked at their URLs whether they are ready, from here
//   ways         what clients are given; tool is the URL for `dunlin`, which knows no TLS, or a list of them
//   nameServers  addresses of those that know the names in ways
//   headers      of API requests, for the key if there is one
//   words(...w)  the words that run program w where clients are; it has to end with us
// A way may be { name, servers: [{ name, url, weight }], seed } too: that of dunlin-client.
// A fault is { kind, machine, ms, cutBy, prepare(), begin(), end() }. It lasts for ms, and until the way cutBy, if there is
// one, has cut off a client of the harmed machine. When end() resolves, the machine is on its way back. prepare() is
// optional, and runs before the clock starts.
import { Checker } from '../chaos/checker.mjs';
import { now, quantiles } from '../chaos/clock.mjs';
import { Report, spread } from '../chaos/report.mjs';
import { FAULT_COLUMNS, table } from '../chaos/table.mjs';
import { testify } from '../chaos/witness.mjs';
import { Workers } from '../chaos/workers.mjs';
import { request } from '../e2e/lib/http.mjs';
import { sleep, until } from '../e2e/lib/wait.mjs';

const sum = (list, of) => list.reduce((all, one) => all + of(one), 0);

const READY_MS = 60_000;
const HEARD_MS = 45_000; // an SDK that hears nothing gives up its server after 15 s, or 35
const CUT_MS = 9000; // sooner than the SDK notices by itself: 10 s after a ping that does not come
const RETURN_MS = 3000; // within it, clients of dunlin-client go home: instead of minutes
const SPREAD_MS = 60_000; // it may take 8 times as long after many faults
const SPREAD_MAX = 0.2; // how far a peer may be from its share of them
const WAITING_MAX = 24; // publishes: on a busy machine, more would only repeat each other's TLS handshakes
const ROAM_MS = [1000, 3000]; // how long an MQTT device stays at one peer; half of them stay ten times as long
const POLL_MS = 50;
const STEADY_POLLS = 3; // answers of 200 in a row, as one may come before a peer knows that it slept

export class Story {
  /**
   * @size: { channels, rate, sdk, sse, helper, mqtt }: messages a second, and clients by each way. MQTT devices are
   * optional, and use only the first way.
   */
  constructor(place, size) {
    this.place = place;
    this.size = size;
    this.channels = Array.from({ length: size.channels }, (_, i) => `story-${i + 1}`);
    this.helpers = place.ways.filter(({ servers }) => servers !== undefined);
    this.broken = [];
    const judged = () => ({ checker: new Checker(), report: new Report(this.channels, true) });
    this.ways = new Map(place.ways.map(({ name }) => [name, judged()]));
    [this.first] = this.ways.values();
    this.expected = 0; // subscriptions
    this.cuts = new Map(); // way and kind -> ms from the beginning of each fault to the first client cut off
    this.struck = undefined; // { kind, at, ways: those that have noticed } while a fault goes on
    this.workers = new Workers({
      words: (machine, ...words) => place.words(...words),
      on: (event) => this.event(event),
      problem: (text) => this.problem(text),
      note: () => {},
    });
  }

  problem(text) {
    this.broken.push(text);
    console.log(`BROKEN ${text}`);
  }

  /** Clients are called WAY-KIND... */
  event(event) {
    if (event.e === 'fault') this.problem(event.text);
    else if (event.e === 'ack') for (const way of this.ways.values()) testify(event, way);
    else if (event.e.startsWith('mqtt_')) testify(event, this.first);
    else if (event.who !== undefined) {
      const [way, kind] = event.who.split('-');
      testify(event, this.ways.get(way));
      // Event streams give up a silent server by themselves, sooner than CUT_MS.
      if (event.e === 'down' && kind.startsWith('sdk')) this.#cut(way, event.t);
    }
  }

  #cut(way, t) {
    const { struck } = this;
    if (struck === undefined || struck.ways.has(way)) return;
    struck.ways.add(way);
    const key = `${way} ${struck.kind}`;
    this.cuts.set(key, [...(this.cuts.get(key) ?? []), t - struck.at]);
  }

  #each(fn) {
    for (const { report, checker } of this.ways.values()) fn(report, checker);
  }

  /** All peers are ready voters, hear each other, and hold everything: then the next may go. */
  async ready() {
    const steady = async ({ name, url }) => {
      let good = 0;
      const isReady = async () => {
        const { text } = await request(`${url}/readyz`, { timeoutMs: 1000, agent: false });
        const { ready, voter, voters, voters_heard: heard, groups, groups_normal: normal } = JSON.parse(text);
        const whole = ready && voter && heard === voters && normal === groups;
        good = whole ? good + 1 : 0;
        if (!whole) throw new Error(text);
        return good >= STEADY_POLLS;
      };
      await until(`${name} is ready`, READY_MS, isReady, { every: POLL_MS });
    };
    await Promise.all(this.place.peers.map(steady));
  }

  #subscribeHelpers({ name, servers, seed }) {
    const { helper: count } = this.size;
    const task = { who: `${name}-helper`, count, channels: this.channels, peers: servers, seed, returnWithin: RETURN_MS };
    this.workers.worker('client', 'helper', task);
    this.expected += count;
  }

  #subscribe(way) {
    const { sdk, sse } = this.size;
    const { channels, workers } = this;
    const { nameServers } = this.place;
    const task = { peers: [way], channels, nameServers };
    workers.worker('client', 'sdk', { ...task, who: `${way.name}-sdk`, count: sdk, each: 1, rate: 0, stock: true });
    workers.worker('client', 'sse', { ...task, who: `${way.name}-sse`, count: sse });
    this.expected += sdk + sse;
    const servers = [way.tool].flat().map((url) => ({ name: way.name, url }));
    workers.listen('client', { who: `${way.name}-tool`, channel: channels[0], servers });
    this.expected++;
  }

  /** Together, the devices publish as many messages as the API's publisher. Each subscribes to those of all. */
  #startDevices() {
    const { mqtt: count, rate } = this.size;
    const { ways, nameServers } = this.place;
    const travellers = Array.from({ length: count }, (_, i) => `mqtt${i + 1}`);
    this.first.checker.mqtt.expect(travellers, travellers.map((who) => `load/${who}`));
    const task = { peers: [ways[0]], nameServers, travellers, roamMs: ROAM_MS, everyMs: (1000 * count) / rate, seed: 1 };
    return this.workers.worker('client', 'mqtt', task);
  }

  /** All clients are there, and every channel is published to. */
  async begin() {
    await this.ready();
    const { ways, nameServers, headers } = this.place;
    const others = ways.filter((way) => !this.helpers.includes(way));
    for (const way of others) this.#subscribe(way);
    for (const way of this.helpers) this.#subscribeHelpers(way);
    await until('all clients are subscribed', HEARD_MS, () => {
      const counts = [...this.ways].map(([name, { report }]) => [name, report.subscriptions()]);
      if (sum(counts, ([, count]) => count) >= this.expected) return true;
      throw new Error(`${counts.join(' ')} of ${this.expected}`);
    });
    const { rate } = this.size;
    const publishing = { peers: others, channels: this.channels, nameServers, headers, rate, waitingMax: WAITING_MAX };
    this.publishers = [this.workers.worker('client', 'publish', publishing)];
    if (this.size.mqtt > 0) this.publishers.push(this.#startDevices());
    await this.goesOn();
  }

  /** Every channel has been published to, and every subscription has got a message, after now. */
  async goesOn() {
    const from = now();
    await until('every client goes on', HEARD_MS, () => {
      const reports = [...this.ways.values()].map(({ report }) => report);
      const silent = [...reports, this.first.checker.mqtt].flatMap((one) => one.silentSince(from));
      const heard = sum(reports, (report) => report.lastPub.size);
      const acked = reports.every((report) => report.ackedSince(from));
      if (acked && silent.length === 0 && heard >= this.expected) return true;
      throw new Error(`nothing since: ${silent.join(', ')}`);
    });
  }

  /** For each way of dunlin-client: after how many ms its clients were elsewhere, in all rounds of @kind. */
  #moves(kind) {
    return this.helpers.map(({ name }) => this.ways.get(name).report.kind(kind).resumes);
  }

  /** One fault, from its beginning until all is well again. */
  async harm({ kind, machine, ms, cutBy, prepare, begin, end }) {
    await prepare?.();
    const names = new Set([...this.ways.keys(), machine]);
    this.#each((report, checker) => {
      checker.during = kind;
      // Which peer serves a client is the way's affair: whoever loses its connection now was struck. But clients of
      // dunlin-client know their peer.
      report.begin(kind, names);
      report.strike(kind, [...names]);
    });
    this.struck = { kind, at: now(), ways: new Set() };
    const before = this.#moves(kind).map(({ length }) => length);
    await begin();
    await sleep(ms);
    if (cutBy !== undefined)
      await until(`${cutBy} cuts off a client`, CUT_MS, () => this.struck.ways.has(cutBy)).catch((error) =>
        this.problem(`${kind}: ${error.message}`),
      );
    await end();
    this.struck = undefined;
    this.#each((report) => report.healed());
    const healed = now();
    await this.ready();
    const readyMs = now() - healed;
    await this.goesOn();
    this.#each((report, checker) => {
      report.end(readyMs);
      checker.during = 'at rest';
    });
    const moves = this.#moves(kind).flatMap((all, i) => all.slice(before[i]));
    if (moves.length > 0)
      console.log(`${moves.length} clients of dunlin-client went elsewhere, 99 % within ${quantiles(moves).p99} ms`);
  }

  /** Resolves when the clients of dunlin-client are spread over the peers by weight. */
  async spread({ name, servers }) {
    const { report } = this.ways.get(name);
    const all = sum(servers, ({ weight }) => weight);
    let text;
    await until(`the clients of ${name} are spread by weight`, SPREAD_MS, () => {
      const shares = servers.map((peer) => {
        const clients = report.clientsAt(peer.name).length;
        return { ...peer, clients, off: (clients * all) / (this.size.helper * peer.weight) - 1 };
      });
      text = shares
        .map((peer) => `${peer.name} (weight ${peer.weight}) ${peer.clients} (${(100 * peer.off).toFixed(0)} %)`)
        .join(', ');
      if (shares.every(({ off }) => Math.abs(off) <= SPREAD_MAX)) return true;
      throw new Error(text);
    });
    console.log(`${name}: clients, and how far from the share: ${text}`);
  }

  /** Publishing ends, and every client gets the rest. */
  async end() {
    for (const { stdin } of this.publishers) stdin.write('quiet\n');
    await Promise.all(this.publishers.map(({ quiet }) => quiet));
    // What is still unsettled after this time is reported by finish().
    await until('MQTT has settled', HEARD_MS, () => this.first.checker.mqtt.unsettled().length === 0).catch(() => {});
    await until('every client has everything', HEARD_MS, () => {
      const [late] = [...this.ways.values()].flatMap(({ checker }) => checker.behind());
      if (late === undefined) return true;
      throw new Error(`${late.seen.who} ${late.seen.channel} at ${late.last} of ${late.top}`);
    }).catch((error) => this.problem(error.message));
    this.#each((report, checker) => checker.finish());
    this.stop();
  }

  stop() {
    this.workers.stop();
  }

  /** { faults: [one a kind and way], and the sums }. */
  record() {
    const ways = [...this.ways];
    const checkers = ways.map(([, { checker }]) => checker);
    const count = (name) => sum(checkers, (checker) => checker[name]);
    return {
      faults: ways.flatMap(([way, { checker, report }]) =>
        report.records(checker).map(({ sent_away: _, ...record }) => {
          const cut_ms = quantiles(this.cuts.get(`${way} ${record.fault}`) ?? []);
          return { way, ...record, cut_ms };
        }),
      ),
      acked: checkers[0].ackedCount,
      delivered: count('deliveredCount'),
      mqtt_acked: this.first.checker.mqtt.acked.length,
      mqtt_delivered: this.first.checker.mqtt.deliveries,
      lost: count('lost'),
      duplicated: count('duplicated'),
      reordered: count('reordered'),
      misled: count('misled'),
      broken: [...this.broken, ...checkers.flatMap(({ problems }) => problems)],
    };
  }
}

const COLUMNS = [
  ['way', (r) => r.way],
  ...FAULT_COLUMNS.filter(([name]) => name !== 'sent away'),
  ['first client cut off', (r) => spread(r.cut_ms)],
];

/** Tells the whole story, prints its record, and returns whether every promise was kept. */
export async function tell(place, size, faults) {
  const story = new Story(place, size);
  try {
    await story.begin();
    console.log(`${story.expected} clients are served`);
    for (const fault of faults) {
      const begun = now();
      await story.harm(fault);
      console.log(`${fault.kind} ${fault.machine}: all is well after ${(now() - begun).toFixed(0)} ms`);
    }
    for (const way of story.helpers) await story.spread(way);
    await story.end();
  } catch (error) {
    story.problem(error.message);
    story.stop();
  }
  const record = story.record();
  console.log(`\nms, as p50/p90/p99/max:\n${table(COLUMNS, record.faults)}\n\n${JSON.stringify(record)}`);
  const { lost, duplicated, reordered, misled, broken } = record;
  return lost + duplicated + reordered + misled + broken.length === 0;
}
