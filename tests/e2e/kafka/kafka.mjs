// A real Kafka and three peers: records reach clients once and in order, and what clients publish is in the topic,
// though peers and brokers die meanwhile. Clients that come back do not make a peer ask Kafka. A soak has
// millions of records.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { disconnectAll } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { Readers, checkAcknowledged, contentOf } from '../lib/topic.mjs';
import { sleep, until } from '../lib/wait.mjs';

const KEYS = pick(60, 60, 1000);
const CLIENTS = pick(6, 12, 100);
const EACH = 10; // keys of a client
const SIZE = pick(200, 200, 512); // bytes of a record
const RATE = pick(300, 1500, 12_500); // records a second; fewer if the clients do not keep up
const PORTIONS = pick(10, 15, 40, 400); // each a second's
const BEHIND = 5; // portions that clients may lack before producing waits for them
const KILLS = pick(1, 1, 3, 9);
const PUBLISHES = pick(50, 100, 50); // a second
const MOVES = pick(5, 10, 10, 50);
const CALM_MS = 3000;
const COUNTED_MS = 1500; // librdkafka counts once a second
const PARTITIONS = 4;

const names = (count) => Array.from({ length: count }, (_, i) => `k${i}`);
const keys = names(KEYS);
const orderKeys = names(10);
const orderChannel = (key) => `orders:${key}`;

const kafka = await startKafka({ nodes: pick(1, 1, 3) });
const prices = await kafka.createTopic('prices', { partitions: PARTITIONS });
const quotes = await kafka.createTopic('quotes', { partitions: PARTITIONS });
const orders = await kafka.createTopic('orders', { partitions: 3 });
const cluster = await startCluster({
  config: `
client: {insecure: true}
kafka: {brokers: [${kafka.bootstrap}], topics: [${prices}, ${quotes}], history_memory: 512MiB}
namespaces:
  - {name: "/", history_size: 20000, history_ttl: 600s}
  - {name: orders, kafka_topic: ${orders}, kafka_direction: both, history_size: 20000, history_ttl: 600s,
     force_recovery: true, allow_subscribe_for_client: true}
`,
});
const { peers } = cluster;
const readersOf = (topic, options) =>
  new Readers(peers, { clients: CLIENTS, keys, each: EACH, channel: (key) => `/${topic}/${key}`, ...options });

async function produceFor(readers) {
  for (let i = 0; i < PORTIONS; i++) {
    await kafka.generate(prices, { count: RATE, from: i * RATE, keys: KEYS, size: SIZE, rate: RATE });
    await until('the clients keep up', 60_000, () => readers.least * KEYS >= (i - BEHIND) * RATE);
  }
}

/** kill -9 of a peer, and of a broker while that peer starts again. */
async function killBoth(i, settled) {
  const peer = peers[i % peers.length];
  await peer.kill();
  await until(`the clients of ${peer.name} are elsewhere`, 60_000, settled);
  peer.start();
  if (kafka.own) {
    const { node } = kafka.nodes[i % kafka.nodes.length];
    await kafka.kill(node);
    await kafka.restart(node);
  }
  await peer.ready(60_000);
}

story('nothing is lost, repeated or reordered when peers and brokers die', async () => {
  const readers = readersOf(prices);
  const backends = readersOf(orders, { clients: 3, keys: orderKeys, channel: orderChannel });
  const settled = () => readers.subscribed && backends.subscribed;
  await until('all clients are subscribed', 60_000, settled);
  const produced = produceFor(readers);
  produced.catch(() => {});
  const publisher = new Publisher(peers, orderKeys.map(orderChannel), { rate: PUBLISHES }).start();
  await until('records and publishes arrive', 60_000, () => readers.least > 10 && backends.least > 10);
  for (let i = 0; i < KILLS; i++) await killBoth(i, settled);
  await produced;
  await publisher.stop();

  const content = await contentOf(kafka, prices);
  const taken = await contentOf(kafka, orders);
  await until('every client has everything', 60_000, () => readers.have(content) && backends.have(taken));
  readers.check(content);
  backends.check(taken);
  checkAcknowledged(publisher, taken, (channel) => channel.split(':')[1]);
  console.log(
    `${PORTIONS * RATE} records, ${readers.got} delivered; ${publisher.acked} publishes, ${publisher.retries} ` +
      `retries, which made ${taken.repeated.length} records more; ${readers.resumes + backends.resumes} resumes`,
  );
  assert.ok(readers.resumes > 0);
  disconnectAll();
});

/** Open connections to @addresses. */
function connectionsTo(addresses) {
  const ports = addresses.split(',').map((address) => Number(address.split(':').at(-1)));
  const rows = readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1, -1);
  return rows.filter((row) => {
    const [, , remote, state] = row.trim().split(/\s+/);
    return state === '01' && ports.includes(Number.parseInt(remote.split(':')[1], 16));
  }).length;
}

/** What the peers have asked Kafka so far, and their connections to it. */
async function questions() {
  const pages = await Promise.all(peers.map((peer) => peer.metrics()));
  const sum = (name) =>
    pages.reduce((all, page) => all + Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(page)[1]), 0);
  return {
    at: performance.now(),
    requests: sum('dunlin_kafka_requests_total'),
    refills: sum('dunlin_kafka_refills_total'),
    connections: connectionsTo(kafka.bootstrap),
  };
}

story('clients resume at other peers, and Kafka is not asked', async () => {
  const readers = readersOf(quotes);
  await until('all clients are subscribed', 60_000, () => readers.subscribed);
  let produced = 0;
  const produce = () => kafka.generate(quotes, { count: KEYS, from: produced++ * KEYS, keys: KEYS });
  await produce();
  await until('the first records arrive', 60_000, () => readers.least === 1);

  /** Produces MOVES times, while clients move or stay; what the peers did meanwhile. */
  async function during(moving) {
    const before = await questions();
    for (let i = 0; i < MOVES; i++) {
      if (moving) readers.leave();
      await produce();
      if (moving) readers.enter();
      await until('all have everything', 60_000, () => readers.subscribed && readers.least === produced);
    }
    await sleep(COUNTED_MS);
    const after = await questions();
    return { before, after, requests: after.requests - before.requests, seconds: (after.at - before.at) / 1000 };
  }
  // The peers wait for records all the time, and each time that some come is a request more.
  const calm = await questions();
  await sleep(CALM_MS);
  const idle = ((await questions()).requests - calm.requests) / (CALM_MS / 1000); // a second
  const staying = await during(false);
  const moving = await during(true);
  readers.check(await contentOf(kafka, quotes));

  const more = moving.requests - staying.requests - idle * (moving.seconds - staying.seconds);
  console.log(
    `${readers.resumes} resumes in ${moving.seconds.toFixed(1)} s; requests to Kafka meanwhile: ${moving.requests}; ` +
      `while clients stayed ${staying.requests}; connections: ${moving.after.connections}, ` +
      `before ${moving.before.connections}`,
  );
  assert.equal(readers.resumes, MOVES * CLIENTS * EACH);
  assert.ok(more < readers.resumes / 4, 'they ask Kafka for clients that resume');
  assert.equal(moving.after.refills, calm.refills);
  assert.equal(moving.after.connections, moving.before.connections);
  disconnectAll();
});
