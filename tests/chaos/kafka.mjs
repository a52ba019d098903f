// Kafka beside the peers: scripts/chaos --kafka. What its clients publish goes into a topic, and every peer reads it.
// (1) Kafka keeps what peers forget: so here no epoch ever ends, and nothing acknowledged is lost, whatever is killed.
// (2) Peers keep hardly any history, and still no client may be told of a gap: Kafka has every record.
// (3) A publish is acknowledged at the offset that subscribers get it at, also after a retry at another peer.
// (4) What subscribers got is compared with what the topic holds.
import { join } from 'node:path';
import { call } from '../e2e/lib/http.mjs';
import { startKafka } from '../e2e/lib/kafka.mjs';
import { contentOf } from '../e2e/lib/topic.mjs';
import { until } from '../e2e/lib/wait.mjs';
import { NETWORK } from '../lab/config.mjs';
import { Checker } from './checker.mjs';
import { ROAM, ROAM_MS, roams } from './clients.mjs';
import { API_HEADERS } from './peer.mjs';
import { Report } from './report.mjs';
import { testify } from './witness.mjs';
import { Workers } from './workers.mjs';

const NAME = 'orders'; // of the topic, the namespace, and the clients' machine
const KEYS = ['1', '2', '3', '4'];
const CHANNELS = KEYS.map((key) => `${NAME}:${key}`);
const MACHINE = `${NETWORK}.26`;
const RATE = 40; // publishes a second
const SDK_EACH = 2; // channels of one SDK client
const NODES = 3;
const HISTORY = 5; // messages of a channel: half a second's, so a client that was away needs a backfill
const GOES_ON_MS = 60_000; // a broker that is killed may lead partitions until its session ends
const SETTLE_MS = 90_000;

export class KafkaSide {
  constructor(run) {
    this.run = run;
    this.checker = new Checker({ sparse: true });
    this.report = new Report(CHANNELS, true);
  }

  /** The brokers, in the hub's namespace. */
  async start() {
    const host = `${NETWORK}.1`;
    this.cluster = await startKafka({ nodes: NODES, host, dir: join(this.run.dir, 'kafka') });
    const config = { 'min.insync.replicas': 2 };
    await this.cluster.createTopic(NAME, { partitions: 3, replicas: NODES, config });
    this.config = {
      top: `kafka: {brokers: [${this.cluster.bootstrap}]}`,
      namespace: `{name: ${NAME}, kafka_topic: ${NAME}, kafka_direction: both, history_size: ${HISTORY}, history_ttl: 5s, force_recovery: true}`,
    };
  }

  async subscribe() {
    const { run } = this;
    const n = run.serving.length;
    run.net.add(NAME, MACHINE);
    this.workers = new Workers({
      words: (machine, ...words) => run.net.words(machine, ...words),
      on: (event) => this.#event(event),
      problem: (text) => run.problem(`Kafka's clients: ${text}`),
      note: (who, line) => run.note(`kafka ${who}`, line),
    });
    const peers = run.serving.map(({ name, url, ws }) => ({ name, url, ws }));
    const worker = (kind, task) => this.workers.worker(NAME, kind, { peers, channels: CHANNELS, ...task });
    const streams = Math.max(n, CHANNELS.length);
    const roaming = { roamMs: ROAM_MS, seed: run.options.seed };
    this.movable = [
      worker('sdk', { who: 'sdk', count: n, each: SDK_EACH, rate: 0 }),
      worker('sse', { who: 'sse', count: streams }),
    ];
    worker('sdk', { ...roaming, who: `${ROAM}sdk`, count: 2, each: SDK_EACH, rate: 0 });
    worker('sse', { ...roaming, who: `${ROAM}sse`, count: 2 });
    await until("all of Kafka's clients are subscribed", GOES_ON_MS, () =>
      this.report.subscriptions() >= n * SDK_EACH + streams,
    );
    this.publisher = worker('publish', { rate: RATE, headers: API_HEADERS });
    await this.goesOn(0);
  }

  #event(event) {
    testify(event, { checker: this.checker, report: this.report, roams });
    if (event.e === 'fault') this.run.problem(`Kafka's clients: ${event.text}`);
    if (event.e !== 'pub' && event.e !== 'ack') this.run.note('kafka client', JSON.stringify(event));
  }

  /** Every channel is published to, and every subscription gets it, after @from. */
  async goesOn(from) {
    await until('every channel of Kafka is published to', GOES_ON_MS, () => this.report.ackedSince(from));
    await until("every subscription to Kafka's channels goes on", GOES_ON_MS, () => {
      const silent = this.report.silentSince(from);
      if (silent.length === 0) return true;
      throw new Error(`nothing since the fault: ${silent.join(', ')}`);
    });
  }

  home() {
    for (const child of this.movable) child.stdin.write('home\n');
  }

  async settle() {
    this.publisher.stdin.write('quiet\n');
    await this.publisher.quiet;
    // One message more in each channel: what would come again or too late has come before it.
    for (const channel of CHANNELS) await this.#endOf(channel);
    await until("Kafka's clients have everything", SETTLE_MS, () => {
      const behind = this.checker.behind();
      if (behind.length === 0 && this.#ended()) return true;
      throw new Error(behind.map(({ seen, last, top }) => `${seen.who} ${seen.channel} at ${last} of ${top}`).join(', '));
    }).catch((error) => this.run.problem(error.message));
    await this.#compare();
    this.checker.finish();
  }

  async #endOf(channel) {
    const body = { channel, data: { id: `end-${channel}` }, idempotency_key: `end-${channel}` };
    await until(`the end of ${channel} is published`, SETTLE_MS, async () => {
      await call(this.run.peers[0], 'publish', body, { headers: API_HEADERS });
      return true;
    }).catch((error) => this.run.problem(error.message));
  }

  #ended() {
    return CHANNELS.every((channel) => this.checker.has(channel, `end-${channel}`));
  }

  /** What subscribers got is what the topic holds, by a consumer of Kafka's own. */
  async #compare() {
    const { logs } = await contentOf(this.cluster, NAME);
    for (const key of KEYS) {
      const got = this.checker.deliveredIn(`${NAME}:${key}`);
      const { offsets, marks } = logs.get(key);
      const wrong = offsets.findIndex((at, i) => got.get(at) !== marks[i]);
      if (wrong >= 0 || got.size !== offsets.length)
        this.run.problem(
          `${NAME}:${key}: ${got.size} messages came of ${offsets.length} in the topic; the first that differs is ` +
            `${marks[wrong]} at ${offsets[wrong]}`,
        );
    }
  }

  /** What the failover record says of it. */
  sum() {
    const { checker, report } = this;
    const { acked, lost, duplicated, reordered, misled, delivered, publish_gap_ms, resume_ms } = report.sum({
      checker,
      broken: [],
      options: {},
      faultMs: 0,
    });
    return { acked, lost, duplicated, reordered, misled, delivered, publish_gap_ms, resume_ms };
  }

  async stop() {
    this.workers?.stop();
    await this.cluster?.stop();
  }
}
