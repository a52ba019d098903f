// A run: cluster, clients, faults, judgement. Started by scripts/chaos inside the hub's namespace.
// (1) At most f of 2f+1 peers are harmed at once, but for kinds that say otherwise; one counts as
//     harmed until /readyz says 200 again.
// (2) A fault begins only when the founders are the voters, every peer is ready and every channel is published to.
// (3) The verdict is the checker's, from what clients saw; what else was promised is in "broken".
import { execFileSync } from 'node:child_process';
import { createWriteStream, existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { dunlin, patience } from '../e2e/lib/env.mjs';
import { call, caughtUp, eventStream } from '../e2e/lib/http.mjs';
import { sleep, until } from '../e2e/lib/wait.mjs';
import { Checker } from './checker.mjs';
import { BULK, channelsOf, CLIENT_ADDRESSES, Clients, roams, UNEVEN } from './clients.mjs';
import { Chance, now } from './clock.mjs';
import { FAULTS, possible, unmet } from './faults.mjs';
import { Honest } from './honest.mjs';
import { KafkaSide } from './kafka.mjs';
import { Minority } from './minority.mjs';
import { addressOf, NETWORK } from '../lab/config.mjs';
import { Net } from '../lab/net.mjs';
import { openKinds } from './open.mjs';
import { API_HEADERS, FALSE_DISK, Peer } from './peer.mjs';
import { saveRecord } from './record.mjs';
import { Report } from './report.mjs';
import { Resident } from './resident.mjs';
import { canSkew } from './skew.mjs';
import { allowanceMs, drain, installUplink, MOVE_TRIPS, NOTICE_TRIPS, UPLINKS } from './uplink.mjs';
import { Visitor } from './visitor.mjs';
import { testify } from './witness.mjs';

const CHANNELS = Array.from({ length: 8 }, (_, i) => `price-${i + 1}`);
const SKEW_S = 600; // by so much at most the peers' clocks differ at rest
const READY_MS = 60_000;
const GOES_ON_MS = 30_000;
const HEARD_MS = 45_000; // an SDK that hears nothing gives up its server after 35 s
const SETTLE_MS = 90_000; // longer than a client needs to notice that a silent peer is gone
const CALM_MS = [1000, 2000];
const STEADY_POLLS = 3; // answers of 200 in a row, as one may come before a peer knows it slept
const FRESH_MESSAGES = 300; // read back at each peer at the end
const FRESH_MS = 10_000; // for one channel
const SMALL_BYTES = 200; // a message that is not a large one, with its framing
const STANDS_MS = 5000; // that long publishing may stand still at most, if a majority is well
const SPARE_HOST = 30; // the last byte of its address; the edges follow it
const UNLOGGED = new Set(['pub', 'ack', 'read', 'mqtt_got', 'mqtt_ack']); // events
const STORES = ['always', 'background', 'memory'];

class Run {
  constructor(options) {
    this.options = options;
    this.dir = options.dir;
    this.hasMqtt = true; // A benchmark uses Peer too, without MQTT.
    this.bulk = options.uneven ? UNEVEN : BULK;
    this.allChannels = [...CHANNELS, ...channelsOf(this.bulk)];
    this.net = new Net(options.prefix);
    this.chance = new Chance(options.seed);
    this.peers = []; // the voters
    this.edges = [];
    this.serving = []; // both: the peers that clients know
    this.spare = undefined; // a machine with a disk, which runs only while it stands in for a voter
    this.broken = [];
    this.crashes = 0; // peers that ended by themselves
    this.changes = 0; // of voters
    this.powerCuts = 0;
    this.discarded = 0; // unsynced bytes
    this.checker = new Checker();
    this.report = new Report(CHANNELS, options.json);
    this.notes = createWriteStream(join(options.dir, 'run.log'));
    this.lagMs = 0; // the longest our own loop stood still since the faults began
    this.roundLagMs = 0; // and in this round: what part of a figure may be ours
    this.historyBytes = 0; // what a voter held when this round began; only read with --links
    this.copyMs = 0; // see allowCopies()
    this.bag = [];
    this.faults = 0;
    this.faultMs = 0; // from the first fault to the end of the last round
    this.lastHarmed = new Set(); // names
    this.ends = new Map(); // channel -> the offset of its last message
  }

  crash(text) {
    this.crashes++;
    this.problem(text);
  }

  problem(what) {
    const text = `${this.checker.during}: ${what}`;
    this.broken.push(text);
    this.note('broken', text);
    if (!this.options.json) console.log(`BROKEN ${text}`);
  }

  note(who, line) {
    this.notes.write(`${now().toFixed(0)} ${who}: ${line}\n`);
  }

  watchLag() {
    let last = now();
    setInterval(() => {
      this.roundLagMs = Math.max(this.roundLagMs, now() - last - 20);
      this.lagMs = Math.max(this.lagMs, this.roundLagMs);
      last = now();
    }, 20).unref();
  }

  event(event) {
    const { e } = event;
    const { checker, report } = this;
    testify(event, { checker, report, roams, often: (channel) => CHANNELS.includes(channel) });
    if (e === 'fault') this.problem(event.text);
    if (!UNLOGGED.has(e)) this.note('client', JSON.stringify(event));
  }

  async start() {
    this.net.start();
    execFileSync(dunlin, ['keygen', '--out', join(this.dir, 'cluster.key')], { stdio: 'ignore' });
    if (this.options.kafka) this.kafka = new KafkaSide(this);
    await this.kafka?.start();
    for (let i = 0; i < this.options.peers; i++) this.peers.push(new Peer(this, `node${i + 1}`, addressOf(i), true));
    for (let i = 1; i <= this.options.edges; i++)
      this.edges.push(new Peer(this, `edge${i}`, `${NETWORK}.${SPARE_HOST + i}`, false));
    this.serving = [...this.peers, ...this.edges];
    this.spare = new Peer(this, 'spare', `${NETWORK}.${SPARE_HOST}`, true);
    for (const peer of [...this.serving, this.spare]) {
      this.net.add(peer.port, peer.address);
      peer.configure(this.peers);
      if (this.options.skew) peer.ownClock(this.chance.range(-SKEW_S, SKEW_S));
    }
    for (const [i, uplink] of this.options.uplinks.entries()) await installUplink(this.net, this.edges[i], uplink, CLIENT_ADDRESSES);
    for (const peer of this.serving) peer.start();
    await this.allReady();
    await this.whole();
    this.clients = new Clients(this, CHANNELS, this.options.rate, (event) => this.event(event));
    this.clients.machines();
    this.clients.subscribe();
    await until('all clients are subscribed', GOES_ON_MS, () =>
      this.report.subscriptions() >= this.clients.expected,
    );
    this.clients.publish();
    await this.clients.fill();
    await Promise.all([this.goesOn(), this.devicesGoOn()]);
    await this.kafka?.subscribe();
  }

  /** The time that the worst link of @peers may add to @work; see allowanceMs(). */
  #allowanceMs(peers, work) {
    return Math.max(0, ...peers.map((peer) => allowanceMs(peer.uplink, work)));
  }

  /** @edges vote in this round, so the history crosses their links: to them, and perhaps from them. */
  allowCopies(edges) {
    this.copyMs = this.#allowanceMs(edges, { trips: MOVE_TRIPS, bytes: this.historyBytes });
  }

  #bytesOf(channel, messages) {
    return messages * (SMALL_BYTES + (this.bulk.channels.includes(channel) ? this.bulk.bytes : 0));
  }

  /** Every peer said 200 several times in a row. */
  async allReady(peers = this.serving) {
    await Promise.all(
      peers.map((peer) => {
        let good = 0;
        return until(
          `${peer.name} is ready`,
          READY_MS + this.copyMs,
          async () => {
            const status = await peer.readyStatus();
            good = status === 200 ? good + 1 : 0;
            if (status !== 200) throw new Error(`/readyz ${status}`);
            return good >= STEADY_POLLS;
          },
          { every: 100 },
        );
      }),
    );
  }

  /** All peers name @voters, these are in contact with each other, and the other edges are edges. */
  whole(voters = this.peers, ms = READY_MS + this.copyMs) {
    const names = voters.map((peer) => peer.name).sort().join();
    const wrong = async (peer) => {
      const { role, cluster } = await peer.status();
      if (cluster.names.join() !== names || cluster.changing) return `has ${cluster.names}, changing: ${cluster.changing}`;
      if (voters.includes(peer)) return cluster.spare < (voters.length - 1) >> 1 && `can lose ${cluster.spare} voters`;
      return peer.dir === undefined && role !== 'edge' && `is a ${role}`;
    };
    const running = () => [...this.serving, this.spare].filter((peer) => peer.child !== undefined);
    const check = async () => {
      for (const peer of running()) {
        const text = await wrong(peer);
        if (text) throw new Error(`${peer.name} ${text}`);
      }
      return true;
    };
    return until(`the voters are ${names}, and in contact`, ms, check, { every: 100 });
  }

  /** Every channel has a new acknowledgement. */
  async goesOn() {
    const from = now();
    await until('every channel is published to', GOES_ON_MS, () => this.report.ackedSince(from));
  }

  /** Every subscription has a message that came after @from. */
  async heard(from) {
    await until('every subscription goes on', HEARD_MS, () => {
      const silent = this.report.silentSince(from);
      if (silent.length === 0) return true;
      throw new Error(`nothing since the fault: ${silent.join(', ')}`);
    });
  }

  /** Every MQTT subscriber has a new message from every MQTT publisher. All peers must be ready. */
  async devicesGoOn() {
    const from = now();
    await until('every MQTT device goes on', HEARD_MS, () => {
      const silent = this.checker.mqtt.silentSince(from);
      if (silent.length === 0) return true;
      throw new Error(`nothing new: ${silent.join(', ')}`);
    });
    this.checker.mqtt.wentOn(from, now());
  }

  nextKind() {
    if (this.bag.length === 0) this.bag = this.chance.shuffle(this.options.kinds);
    return this.bag.pop();
  }

  /** One or two faults that together harm at most f peers, or one that says how many it takes. */
  plan() {
    const f = (this.peers.length - 1) / 2;
    // Peers that were spared come first: their clients have not been driven away yet.
    const shuffled = this.chance.shuffle(this.peers);
    const struck = (peer) => Number(this.lastHarmed.has(peer.name));
    const peers = shuffled.sort((a, b) => struck(a) - struck(b));
    const kind = this.nextKind();
    const { takes, atEdge } = FAULTS[kind];
    if (atEdge) return [{ kind, harmed: this.chance.shuffle(this.edges).slice(0, 1), lateMs: 0 }];
    if (takes !== undefined) return [{ kind, harmed: peers.slice(0, takes(f)), lateMs: 0 }];
    const count = this.chance.range(1, f);
    if (count === f && f > 1 && this.chance.next() < 0.4) {
      const second = this.chance.shuffle(this.options.kinds).find((one) => !FAULTS[one].takes && !FAULTS[one].atEdge);
      const lateMs = this.chance.range(0, 2000);
      return [
        { kind, harmed: peers.slice(0, 1), lateMs: 0 },
        { kind: second, harmed: peers.slice(1, 2), lateMs },
      ];
    }
    return [{ kind, harmed: peers.slice(0, count), lateMs: 0 }];
  }

  async one({ kind, harmed, lateMs }, alone) {
    const fault = possible(kind, this.options.can);
    const number = ++this.faults;
    const memo = { owner: `f${number}` };
    const noticeMs = this.options.slackMs + this.#allowanceMs(harmed, { trips: NOTICE_TRIPS });
    const slackMs = fault.minority || fault.honest ? noticeMs : 0; // time to refuse, and to be left
    const ms = this.chance.range(...fault.ms) + slackMs;
    await sleep(lateMs);
    const names = harmed.map((peer) => peer.name);
    this.report.strike(kind, names);
    this.kafka?.report.strike(kind, names);
    this.note('fault', `${kind} ${names.join(' ')} begins`);
    let watches = [];
    if (fault.forgets?.includes(this.options.store)) this.checker.majorityLost();
    try {
      await fault.begin(this, harmed, memo);
      const text = [kind, names.join(' '), memo.how, `for ${ms} ms`].filter(Boolean).join(' ');
      this.note('fault', text);
      for (const peer of harmed) peer.note(`--- fault: ${text}`);
      this.report.text(`fault ${number}: ${text}`);
      // Beside another fault the majority may be elsewhere for a while: then only the verdict counts.
      if (alone) watches = this.#watches(fault, harmed);
      await sleep(ms);
      for (const watch of watches) await watch.stop();
    } finally {
      await fault.end(this, harmed, memo);
      for (const peer of harmed) peer.note(`--- fault ends: ${kind}`);
    }
  }

  /** Whoever sees to it that @harmed behave; their stop() judges. */
  #watches(fault, harmed) {
    if (fault.honest)
      return harmed.map((peer) => {
        const watch = new Honest(this, peer);
        return { stop: () => watch.stop((ms) => this.report.silentAt(peer.name, ms), fault.hearsNobody) };
      });
    if (!fault.minority) return [];
    return harmed.map((peer) => {
      const watch = new Minority(this, peer);
      const stop = async () => {
        await watch.stop(fault.clientsReach ? this.report.clientsAt(peer.name) : []);
        this.report.refused(watch.refusals, watch.unreadyMs);
      };
      return { stop };
    });
  }

  /** Whether @plan leaves no majority of the voters. */
  #takesMajority(plan) {
    const harmed = plan.flatMap((part) => (FAULTS[part.kind].inTurn ? [] : part.harmed));
    return harmed.filter((peer) => this.peers.includes(peer)).length > (this.peers.length - 1) / 2;
  }

  /** A client at each peer, with what that peer promises during the faults of @plan. */
  #residents(plan) {
    const faults = plan.map(({ kind }) => FAULTS[kind]);
    const harmed = plan.flatMap((part) => part.harmed);
    const all = (member) => faults.every((fault) => fault[member]);
    const anyStays = !this.#takesMajority(plan);
    return Promise.all(
      this.serving.map((peer, i) => {
        const stays = anyStays && (!harmed.includes(peer) || all('keepsClients'));
        const standsMs = STANDS_MS + allowanceMs(peer.uplink, { trips: MOVE_TRIPS });
        const pauseMs = stays && !(harmed.includes(peer) && all('lags')) ? standsMs : undefined;
        const promises = { stays, pauseMs, refusesNone: stays && all('refusesNone') };
        return new Resident(this, peer, CHANNELS[i % CHANNELS.length], promises).start();
      }),
    );
  }

  async #prepare(faults) {
    this.copyMs = 0;
    if (this.options.links) this.historyBytes = await this.peers[0].metric('dunlin_store_bytes');
    for (const fault of faults) await fault.prepare?.(this);
    if (faults.some((fault) => fault.refusesNone)) await this.whole();
  }

  async round() {
    const plan = this.plan();
    const harmed = plan.flatMap((part) => part.harmed);
    await this.#prepare(plan.map(({ kind }) => FAULTS[kind]));
    const residents = await this.#residents(plan);
    const visitors = harmed.map((peer) => new Visitor(this, peer, CHANNELS));
    try {
      await this.#faulty(plan);
    } finally {
      await Promise.all([...visitors, ...residents].map((client) => client.stop()));
    }
    if (this.checker.losing) await this.clients.fill();
    // In every round, because the acknowledgement of an epoch's first message may come late.
    await Promise.all(this.allChannels.map((channel) => this.readUnseen(channel)));
    this.checker.calm();
    for (const { checker } of this.#sides()) checker.during = 'at rest';
    this.clients.home();
    this.kafka?.home();
    await sleep(this.chance.range(...CALM_MS));
  }

  /** What was published in a new epoch before any subscriber came back must be there to be read. */
  async readUnseen(channel) {
    let place = this.checker.unseen(channel);
    const peer = this.chance.shuffle(this.serving)[0];
    while (place !== undefined) {
      const after = place.offset - 1;
      const since = { epoch: place.epoch, offset: after };
      const body = { channel, limit: FRESH_MESSAGES, since };
      const { epoch, offset, publications } = await call(peer, 'history', body, { headers: API_HEADERS });
      const pubs = publications.map((pub) => ({ offset: pub.offset, id: pub.data.id }));
      // An answer has a limit in bytes too; an empty one would be missing everything.
      const limit = Math.max(1, pubs.length);
      this.checker.read('historian', channel, { peer: peer.name, epoch, offset, after, limit, pubs });
      if (pubs.length === 0) return;
      place = this.checker.unseen(channel);
    }
  }

  /** From the first fault of @plan until all is well. */
  async #faulty(plan) {
    this.roundLagMs = 0;
    const harmed = plan.flatMap((part) => part.harmed);
    this.lastHarmed = new Set(harmed.map((peer) => peer.name));
    const kinds = new Set(plan.map((part) => part.kind));
    const kind = kinds.size === 1 ? plan[0].kind : 'two kinds';
    // Without a majority no peer can keep its clients.
    const unable = this.#takesMajority(plan) ? this.serving : harmed;
    for (const { report, checker } of this.#sides()) {
      report.begin(kind, new Set(unable.map((peer) => peer.name)));
      checker.during = kind;
    }
    await Promise.all(plan.map((part) => this.one(part, plan.length === 1)));
    for (const { report } of this.#sides()) report.healed();
    this.clients.bury();
    const healed = now();
    await this.allReady();
    const readyMs = now() - healed;
    await this.goesOn();
    await this.heard(healed);
    await this.kafka?.goesOn(healed);
    await Promise.all([this.devicesGoOn(), sleep(this.chance.range(...CALM_MS))]);
    const { gap } = this.report.round;
    if (unable === harmed && gap > STANDS_MS + this.options.slackMs + this.roundLagMs)
      this.problem(`a channel took no publish for ${gap.toFixed(0)} ms, though a majority was well`);
    for (const { report } of this.#sides()) report.end(readyMs);
  }

  /** Those that judge and measure: for the replicated channels, and for Kafka's if there are some. */
  #sides() {
    return this.kafka === undefined ? [this] : [this, this.kafka];
  }

  async settle() {
    await this.clients.quiet();
    await this.everyoneHasAll();
    // One message more in each channel: what would come again or too late has come before it.
    await Promise.all(this.allChannels.map((channel) => this.endOf(channel)));
    await this.everyoneHasAll();
    await this.fresh();
    // A dead peer's wills take some seconds. If they never come, finish() reports that.
    await until('MQTT has settled', HEARD_MS, () => this.checker.mqtt.unsettled().length === 0, { every: 100 }).catch(() => {});
    this.checker.finish();
    await this.kafka?.settle();
  }

  async everyoneHasAll() {
    const missing = (weigh) => this.checker.behind().reduce((sum, { seen, last, top }) => sum + weigh(seen.channel, top - last), 0);
    const bytes = missing((channel, count) => this.#bytesOf(channel, count));
    const limitMs = patience(SETTLE_MS) + this.#allowanceMs(this.edges, { bytes });
    const wrong = await drain(() => missing((_, count) => count), { limitMs, stallMs: HEARD_MS });
    const behind = this.checker.behind().slice(0, 3).map(({ seen, last, top }) => `; ${seen.who} ${seen.channel} at ${last} of ${top}`);
    if (wrong !== undefined) this.problem(`the clients are ${wrong}${behind.join('')}`);
  }

  async endOf(channel) {
    const id = `end-${channel}`;
    const body = { channel, data: { id }, idempotency_key: id };
    try {
      await until(`the end of ${channel} is published`, SETTLE_MS, async () => {
        const peer = this.peers.find((one) => one.child !== undefined);
        const { offset, epoch } = await call(peer, 'publish', body, { headers: API_HEADERS });
        this.checker.ack(channel, id, offset, epoch);
        this.ends.set(channel, offset);
        return true;
      });
    } catch (error) {
      this.problem(error.message);
    }
  }

  /** What newcomers at each peer get of the last messages must be what the others saw. */
  async fresh() {
    for (const peer of this.serving.filter((one) => one.child !== undefined)) {
      for (const channel of this.allChannels)
        await this.freshAt(peer, channel).catch((error) =>
          this.problem(`newcomer at ${peer.name}, ${channel}: ${error.message}`),
        );
    }
  }

  async freshAt(peer, channel) {
    // A peer where nobody listens to the channel may be a moment behind those that were waited for.
    await caughtUp([peer], channel, this.ends.get(channel) ?? 0, { headers: API_HEADERS });
    const { offset, epoch } = await call(peer, 'history', { channel }, { headers: API_HEADERS });
    const from = Math.max(0, offset - FRESH_MESSAGES);
    const who = `newcomer at ${peer.name}`;
    this.checker.subscribed(who, channel, { epoch, offset: from, recovered: false });
    const events = await this.#eventsUpTo(peer, channel, epoch, from, offset);
    for (const { id, type, data } of events) {
      const at = Number(id.slice(id.lastIndexOf(':') + 1));
      if (type !== 'message') this.problem(`${who} was told of a gap in ${channel}: ${data}`);
      else this.checker.delivered(who, channel, { epoch, offset: at, id: JSON.parse(data).id });
    }
  }

  /** What event streams at @peer send after offset @from, up to @to; one that ends is resumed. */
  async #eventsUpTo(peer, channel, epoch, from, to) {
    const streams = [];
    let lastEventId = `${epoch}:${from}`;
    let open = false;
    const left = () => {
      lastEventId = streams.at(-1)?.id ?? lastEventId;
      if (lastEventId === `${epoch}:${to}`) return 0;
      if (!open) {
        open = true;
        streams.push(eventStream(`${peer.url}/events/${channel}`, { lastEventId }));
        streams.at(-1).closed.then(() => (open = false));
      }
      return to - Number(lastEventId.split(':').at(-1));
    };
    const work = { trips: MOVE_TRIPS, bytes: this.#bytesOf(channel, to - from) };
    const wrong = await drain(left, { limitMs: patience(FRESH_MS) + allowanceMs(peer.uplink, work), stallMs: FRESH_MS });
    streams.at(-1)?.close();
    if (wrong !== undefined) this.problem(`the newcomer at ${peer.name} in ${channel} is ${wrong}`);
    return streams.flatMap((stream) => stream.events);
  }

  async go() {
    await this.start();
    this.watchLag();
    const begun = now();
    const end = begun + this.options.minutes * 60_000;
    this.report.text(`${this.peers.length} voters and ${this.edges.length} edges are ready, store ${this.options.store}, seed ${this.options.seed}`);
    while (now() < end) {
      try {
        await this.round();
      } catch (error) {
        this.problem(error.message);
        return;
      } finally {
        for (const { report } of this.#sides()) report.end(undefined);
        this.faultMs = now() - begun;
      }
    }
  }

  async stop() {
    this.clients?.stop();
    await this.kafka?.stop();
    for (const peer of [...this.serving, this.spare].filter(Boolean)) {
      peer.expectExit = true;
      peer.child?.kill('SIGKILL');
    }
  }
}

const HOLD = 'chaos-hold (cmake --build DIRECTORY --target chaos-hold; it needs /dev/net/tun)';

/** Why a kind cannot be done. */
function lacking(kind) {
  const { needs, instead } = FAULTS[kind];
  if (needs === 'kafka') return 'it needs --kafka';
  if (needs === 'skew') return 'no libfaketime, or no mount namespaces, or --kafka';
  const other = instead?.needs === 'hold' ? `, nor ${HOLD}` : '';
  return `this kernel has no ${needs}${other}`;
}

const REQUIRES = { edges: 'edges', disk: 'data directories' };

function listFaults(can) {
  const open = openKinds();
  for (const [kind, { what }] of Object.entries(FAULTS)) {
    const fault = possible(kind, can);
    const how = fault === undefined ? `skipped: ${lacking(kind)}` : '';
    const instead = fault !== undefined && fault.what !== what ? fault.what : '';
    console.log(`${kind.padEnd(10)} ${what}${how || instead ? ` (${how || instead})` : ''}`);
    if (open.has(kind)) console.log(`${''.padEnd(10)} Known to fail: ${open.get(kind)}`);
  }
}

function usage(text) {
  console.error(`scripts/chaos: ${text}`);
  process.exit(64);
}

function options() {
  const string = { type: 'string' };
  const { values } = parseArgs({
    options: {
      prefix: string,
      dir: string,
      peers: { type: 'string', default: '3' },
      edges: string,
      links: string,
      store: { type: 'string', default: 'always' },
      'except-open': { type: 'boolean', default: false },
      minutes: { type: 'string', default: '2' },
      seed: string,
      rate: { type: 'string', default: '160' },
      slack: { type: 'string', default: '0' },
      record: string,
      only: { type: 'string', multiple: true },
      json: { type: 'boolean', default: false },
      kafka: { type: 'boolean', default: false },
      uneven: { type: 'boolean', default: false },
      together: { type: 'boolean', default: false },
      'list-faults': { type: 'boolean', default: false },
    },
  });
  const peers = Number(values.peers);
  const links = values.links?.split(',') ?? [];
  if (links.length > 4 || !links.every((name) => Object.hasOwn(UPLINKS, name))) usage('--links is a list of up to four of perfect, narrow and far.');
  values.edges ??= String(links.length || 2);
  const edges = Number(values.edges);
  const minutes = Number(values.minutes);
  const rate = Number(values.rate);
  const seed = values.seed === undefined ? Math.floor(Math.random() * 2 ** 32) : Number(values.seed);
  const slackMs = Number(values.slack);
  if (!(slackMs >= 0 && slackMs <= 60_000)) usage('--slack is 0 to 60000.');
  if (peers !== 3 && peers !== 5) usage('--peers is 3 or 5.');
  if (!/^[0-4]$/.test(values.edges)) usage('--edges is 0 to 4.');
  if (links.length > 0 && links.length !== edges) usage('--links names one link for each edge; leave out --edges.');
  if (!STORES.includes(values.store)) usage('--store is always, background or memory.');
  if (!(minutes > 0 && minutes <= 24 * 60)) usage('--minutes is over 0 and at most 1440.');
  if (!(rate >= 8 && rate <= 2000)) usage('--rate is 8 to 2000.');
  if (!(Number.isInteger(seed) && seed >= 0 && seed < 2 ** 32)) usage('--seed is a number below 2^32.');
  for (const kind of values.only ?? []) {
    if (FAULTS[kind] === undefined) usage(`no fault ${kind}; see --list-faults.`);
    const lacks = unmet(kind, { edges, store: values.store });
    if (lacks !== undefined) usage(`the fault ${kind} needs ${REQUIRES[lacks]}.`);
  }
  if (values.store !== 'memory' && !values['list-faults'] && !existsSync(FALSE_DISK))
    usage(`no ${FALSE_DISK}; build the target false_disk, or use --store memory.`);
  return { ...values, peers, edges, minutes, rate, seed, slackMs, uplinks: links.map((name) => UPLINKS[name]) };
}

/** The kinds of this run; what the kernel cannot do is said. */
function kinds(options, can, report) {
  let all = options.only ?? Object.keys(FAULTS).filter((kind) => unmet(kind, options) === undefined);
  const open = all.filter((kind) => openKinds().has(kind));
  if (open.length > 0) {
    const verb = options['except-open'] ? 'left out' : 'known to fail';
    report.text(`${verb}, as tests/sim/open.txt says: ${open.join(', ')}`);
  }
  if (options['except-open']) all = all.filter((kind) => !open.includes(kind));
  if (all.length === 0) usage('--except-open leaves none of the faults asked for.');
  const missing = all.filter((kind) => possible(kind, can) === undefined);
  for (const kind of missing)
    report.text(`skipped: ${kind}: ${lacking(kind)}`, { skipped: kind });
  const left = all.filter((kind) => !missing.includes(kind));
  if (left.length === 0) usage('this kernel can do none of the faults asked for.');
  return left;
}

const run = new Run(options());
// With a false clock librdkafka's threads do not start: it waits for them by the time of day, which libfaketime changes
// for one side only.
const can = {
  ...run.net.probe(),
  skew: !run.options.kafka && canSkew(join(run.dir, 'probe.clock')),
  kafka: run.options.kafka,
};
if (run.options['list-faults']) {
  listFaults(can);
  process.exit(0);
}
for (const { needs, what } of run.options.uplinks)
  if (needs !== undefined && !can[needs]) usage(`a link of ${what} needs ${needs === 'hold' ? HOLD : `a kernel with ${needs}`}.`);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, async () => {
    await run.stop();
    process.exit(130);
  });
run.options.can = can;
run.options.leftOut = run.options['except-open'] ? [...openKinds().keys()] : [];
run.options.kinds = kinds(run.options, can, run.report);
run.options.skew = run.options.kinds.some((kind) => FAULTS[kind].needs === 'skew');
let status = 1;
try {
  await run.go();
  await run.settle();
  status = run.report.print(run) ? 0 : 1;
  if (run.options.record !== undefined) saveRecord(run.options.record, run);
} catch (error) {
  console.error(`scripts/chaos: ${error.stack}`);
}
await run.stop();
run.notes.end(() => process.exit(status));
