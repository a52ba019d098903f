// The clients of a run, each kind on a machine of its own, and what they say.
// Events, whatever the kind: ack {channel, id, offset?, epoch?}; sub {who, channel, peer, epoch,
// offset, recovered, reason?}; at {as sub, of the C client}; pub {who, channel, epoch?, offset, id};
// gap {who, channel, from, to, epoch, next, reason}; read {who, channel, peer, epoch, offset, after,
// limit, pubs}; refused {who, channel, peer, epoch}: that epoch is said to be over; down {who, why};
// slow {id, ms, failures}: an ack came late;
// fault {text}; filled {}: see fill(); end {}: nothing new will be published, nor read. All carry t,
// the machine's clock. MQTT's devices have their own: mqtt_ack {topic, n, sentAt, qos}; mqtt_got {the same, who,
// connection, filters, packetId, gap}; mqtt_online {who, ends}; mqtt_retained {who, state}; mqtt_event {who, event, reason,
// timeMs, packetId, gap}; mqtt_error {who, message}, only for the log.
import { createInterface } from 'node:readline';
import { dunlin } from '../e2e/lib/env.mjs';
import { sleep } from '../e2e/lib/wait.mjs';
import { NETWORK } from '../lab/config.mjs';
import { Chance, now } from './clock.mjs';
import { API_HEADERS, API_KEY, EVENTS_TOPIC } from './peer.mjs';
import { Workers } from './workers.mjs';

const SDK_EACH = 4; // channels of one SDK client
const SDK_RATE = 5; // messages a second
const READERS = 2;
const READ_EVERY_MS = 40; // of each
const TOOL_EVERY_MS = 500; // between two `dunlin pub`
const TOOL_GIVE_UP_MS = 60_000;
const TOOL_ROAMERS = 2;
const TRAVELLERS = Array.from({ length: 8 }, (_, i) => `mqtt${i + 1}`);
export const ROAM_MS = [200, 2000]; // how long a roaming client stays at one peer
export const ROAM = 'roam-';
const MACHINES = { publish: 21, sdk: 22, sse: 23, tool: 24, read: 25, mqtt: 27 }; // last byte of the address
export const CLIENT_ADDRESSES = [1, ...Object.values(MACHINES)].map((last) => `${NETWORK}.${last}`); // 1 is the hub

/** Large messages: with the first of them a peer that comes back copies more than 20 MB. */
export const BULK = {
  channels: ['bulk-1', 'bulk-2'],
  bytes: 48_000,
  first: 500,
  rate: 0.5, // a second: the peers' links may be slow
};

/** Uneven load: one channel of 190 MB, and one that gets 1,000 more messages a second. */
export const UNEVEN = { ...BULK, channels: ['bulk-1'], first: 4000, busy: { channel: 'busy-1', rate: 1000 } };

export const channelsOf = (bulk) => [...bulk.channels, ...(bulk.busy ? [bulk.busy.channel] : [])];

/** Whether @who changes peers all the time; then no fault is to blame for its absences. */
export const roams = (who) => who.startsWith(ROAM);

export class Clients extends Workers {
  /** @on: called with each event. */
  constructor(run, channels, rate, on) {
    super({
      words: (machine, ...words) => run.net.words(machine, ...words),
      on: (event) => (event.e === 'filled' ? this.filled() : on(event)),
      problem: (text) => run.problem(text),
      note: (who, line) => run.note(who, line),
    });
    this.run = run;
    this.channels = channels;
    this.rate = rate;
  }

  machines() {
    for (const [name, last] of Object.entries(MACHINES)) this.run.net.add(name, `${NETWORK}.${last}`);
  }

  #worker(machine, name, task) {
    const peers = this.run.serving.map(({ name: n, url, ws }) => ({ name: n, url, ws }));
    return this.worker(machine, name, { peers, channels: this.channels, ...task });
  }

  subscribe() {
    const n = this.run.serving.length;
    const all = [...this.channels, ...channelsOf(this.run.bulk)];
    const streams = Math.max(2 * n, all.length);
    const sdkTask = { who: 'sdk', count: 2 * n, each: SDK_EACH, rate: SDK_RATE };
    const sdk = this.#worker('sdk', 'sdk', sdkTask);
    const sse = this.#worker('sse', 'sse', { who: 'sse', count: streams, channels: all });
    const reading = { count: READERS, everyMs: READ_EVERY_MS, headers: API_HEADERS };
    this.devices = this.#devices();
    this.movable = [sdk, sse, this.devices];
    this.quietable = [sdk, this.devices, this.#worker('read', 'read', reading)];
    for (let i = 0; i < n; i++) this.#toolSub(i);
    // Every subscription, so that the run can wait for all.
    this.expected = 2 * n * SDK_EACH + streams + n;
    this.#roamers(all);
  }

  #devices() {
    const { seed, store } = this.run.options;
    this.run.checker.mqtt.expect(TRAVELLERS, TRAVELLERS.map((who) => `load/${who}`));
    const watcher = { who: 'watcher', events: EVENTS_TOPIC, topic: `load/${TRAVELLERS[0]}` };
    this.run.checker.mqtt.expectEvents(watcher.who, watcher.topic);
    const task = { travellers: TRAVELLERS, roamMs: ROAM_MS, seed, mayForget: store !== 'always', splitsFilters: true, watcher };
    return this.#worker('mqtt', 'mqtt', task);
  }

  /** The MQTT devices that stay at one peer die. home() brings new ones. */
  bury() {
    this.devices.stdin.write('bury\n');
  }

  #roamers(all) {
    const seed = this.run.options.seed;
    const roaming = { roamMs: ROAM_MS, seed };
    this.#worker('sdk', 'sdk', { ...roaming, who: `${ROAM}sdk`, count: 3, each: 2, rate: 0 });
    this.#worker('sse', 'sse', { ...roaming, who: `${ROAM}sse`, count: 5, channels: all });
    for (let i = 0; i < TOOL_ROAMERS; i++) this.#toolRoams(i, new Chance(seed + i));
  }

  /** Those that a fault drove away go back to the peer they began at. */
  home() {
    for (const child of this.movable) child.stdin.write('home\n');
  }

  publish() {
    const publishing = { rate: this.rate, headers: API_HEADERS, bulk: this.run.bulk };
    this.publisher = this.#worker('publish', 'publish', publishing);
    this.quietable.push(this.publisher);
    this.tool = this.#toolPubs();
  }

  /** Resolves when the peers hold many large messages, which they had not, or have forgotten. */
  fill() {
    const filled = new Promise((resolve) => {
      this.filled = resolve;
    });
    this.publisher.stdin.write('fill\n');
    return Promise.race([filled, this.publisher.done]);
  }

  /** Publishes 1 MB of large messages at once. */
  burst() {
    this.publisher.stdin.write('burst\n');
  }

  /** Resolves when nobody publishes or reads any more; the subscribers stay. */
  async quiet() {
    this.stoppingTool = true;
    for (const child of this.quietable) child.stdin.write('quiet\n');
    await Promise.all([...this.quietable.map((child) => child.quiet), this.tool]);
  }

  #servers(first) {
    const peers = this.run.serving;
    return peers.map((_, k) => peers[(first + k) % peers.length]);
  }

  #toolSub(i) {
    const who = `tool${i + 1}`;
    const channel = this.channels[i % this.channels.length];
    const { child } = this.listen('tool', { who, channel, servers: this.#servers(i) });
    child.done.then((status) => {
      if (!this.stopping) this.run.problem(`${who} (dunlin sub) ended: ${status}`);
    });
  }

  /** One `dunlin sub` after another, each at the next peer, from where the last one ended. */
  async #toolRoams(i, chance) {
    const who = `${ROAM}tool${i + 1}`;
    const channel = this.channels[i % this.channels.length];
    let place;
    for (let first = i; !this.stopping; first++) {
      const { child, at } = this.listen('tool', { who, channel, servers: this.#servers(first), place });
      await sleep(chance.range(...ROAM_MS));
      child.kill('SIGKILL');
      await child.done;
      place = at.place;
      this.on({ e: 'down', t: now(), who, why: 'goes on' });
    }
  }

  /** `dunlin pub`, again and again with one key until it is acknowledged. */
  async #toolPubs() {
    for (let n = 0; !this.stoppingTool; n++) {
      await sleep(TOOL_EVERY_MS);
      const channel = this.channels[n % this.channels.length];
      const id = `tool-${n}`;
      const begun = now();
      while (!(await this.#toolPub(channel, id, n))) {
        if (this.stopping) return;
        if (now() - begun > TOOL_GIVE_UP_MS) {
          this.run.problem(`dunlin pub ${id}: not acknowledged within ${TOOL_GIVE_UP_MS} ms`);
          break;
        }
        await sleep(100);
      }
    }
  }

  async #toolPub(channel, id, n) {
    const urls = this.#servers(n).map(({ url }) => url).join(',');
    const words = [dunlin, 'pub', channel, JSON.stringify({ id }), '--key', id, '--json'];
    words.push('--server', urls, '--api-key', API_KEY);
    const child = this.spawn('tool', words);
    let text = '';
    child.stdout.on('data', (part) => {
      text += part;
    });
    createInterface({ input: child.stderr }).on('line', (line) => this.run.note('pub', line));
    if ((await child.done) !== 0) return false;
    const { epoch, seq, offset } = JSON.parse(text);
    this.on({ e: 'ack', t: now(), channel, id, offset: seq ?? offset, epoch });
    return true;
  }
}
