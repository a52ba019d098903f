// A client that keeps reading gets every record of its channels that Kafka still has, once and in order, through any
// peer: with a real broker, through rolling restarts and bursts, and while a peer lacks Kafka or a majority.
// The stories share the broker and three peers. Each leaves them well. The full run has 2,000 clients on 2,000 keys.
import assert from 'node:assert/strict';
import { EventSource } from 'eventsource';
import { events } from '../../../clients/js/index.js';
import { disconnectAll, sdkClient } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { api, call, request } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { KafkaPath } from '../lib/kafka_path.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { stopWhilePublishing } from '../lib/stopping.mjs';
import { Readers, contentOf } from '../lib/topic.mjs';
import { sleep, until } from '../lib/wait.mjs';

const SOON = 60_000;
const TTL_MS = 2000;
const CROWD = pick(50, 100, 2000);
const BURST = 2000; // records of 1 KB for one key

const kafka = await startKafka();
const quiet = await kafka.createTopic('quiet');
const bursts = await kafka.createTopic('bursts');
const crowd = await kafka.createTopic('crowd', { partitions: 4 });
const strays = await kafka.createTopic('strays', { partitions: 6 });
const alone = await kafka.createTopic('alone');
const old = await kafka.createTopic('old');
const orders = await kafka.createTopic('orders');
const late = await kafka.createTopic('late');
const path = await new KafkaPath().start(kafka.bootstrap);
const open = 'force_recovery: true, allow_subscribe_for_client: true';
const { peers } = await startCluster({
  config: (peer) => `
client: {insecure: true, unready_grace: 1s}
kafka:
  brokers: [${peer.name === 'n3' ? path.bootstrap : kafka.bootstrap}]
  topics: [${[quiet, bursts, crowd, strays, alone]}]
namespaces:
  - {name: "/", history_ttl: ${TTL_MS}ms}
  - {name: old, kafka_topic: ${old}, history_size: 1000, history_ttl: 10m, ${open}}
  - {name: orders, kafka_topic: ${orders}, kafka_direction: both, history_size: 100, history_ttl: 10m, ${open}}
  - {name: late, kafka_topic: ${late}, kafka_direction: both, history_size: 100, history_ttl: 10m, allow_publish_for_client: true}
`,
});
const [n1, n2, n3] = peers;

const readyz = async (peer, query = '') => request(`${peer.admin}/readyz${query}`, { agent: false });
const kafkaIs = (peer, state) =>
  until(`Kafka is ${state} at ${peer.name}`, SOON, async () => (await readyz(peer)).json().kafka === state);
const numbers = (count, first = 1) => Array.from({ length: count }, (_, i) => first + i);
const records = (key, list, more) => list.map((n) => ({ key, value: JSON.stringify({ n }), ...more }));
const from = (i) => peers.map((_, k) => peers[(i + k) % peers.length]);

async function allWell() {
  for (const peer of peers) await peer.ready(SOON);
  for (const peer of peers) await kafkaIs(peer, 'ok');
}

async function backfills() {
  const pages = await Promise.all(peers.map((peer) => peer.metrics()));
  return pages.reduce((sum, page) => sum + Number(/^dunlin_kafka_refills_total (\d+)$/m.exec(page)[1]), 0);
}

async function rollingRestart(between) {
  for (const peer of peers) {
    await peer.terminate();
    await peer.start().ready(SOON);
    await kafkaIs(peer, 'ok');
    await between?.();
  }
}

// ---- clients: .got lists the numbers of messages, and gaps as text; .begun() says whether it has a position ----

const clients = [];

function bySdk(at, channel) {
  const it = { got: [], client: sdkClient(at) };
  const sub = it.client.newSubscription(channel, { minResubscribeDelay: 100, maxResubscribeDelay: 1000 });
  sub.on('publication', ({ data }) => it.got.push(data.n));
  sub.on('subscribed', ({ wasRecovering, recovered }) => wasRecovering && !recovered && it.got.push('gap'));
  sub.subscribe();
  it.client.connect();
  it.begun = () => sub.state === 'subscribed';
  it.close = () => it.client.disconnect();
  clients.push(it);
  return it;
}

function byEvents(at, channel, lastEventId) {
  const it = { got: [] };
  const handlers = { message: ({ data }) => it.got.push(data.n), gap: ({ reason }) => it.got.push(reason) };
  const stream = events(at.map(({ url }) => url), channel, handlers, { eventsource: EventSource, lastEventId });
  it.id = () => stream.lastEventId;
  it.begun = () => it.id() !== '';
  it.close = () => stream.close();
  clients.push(it);
  return it;
}

/** Each poll goes to the next peer. */
function byPolls(at, channel) {
  const it = { got: [], id: '', closed: false };
  async function poll(turn) {
    const query = new URLSearchParams({ channel, timeout: 2, last_event_id: it.id });
    const res = await request(`${at[turn % at.length].url}/poll?${query}`, { agent: false });
    const body = res.json();
    it.got.push(...body.events.map(({ data, gap }) => gap?.reason ?? data.n));
    it.id = body.id;
    if (body.disconnect) throw new Error(body.disconnect.reason);
  }
  (async () => {
    for (let turn = 0; !it.closed; turn++) await poll(turn).catch(() => sleep(100));
  })();
  it.begun = () => it.id !== '';
  it.close = () => (it.closed = true);
  clients.push(it);
  return it;
}

const KINDS = [bySdk, byEvents, byPolls];
const byAny = (i, channel) => KINDS[i % KINDS.length](from(Math.floor(i / KINDS.length)), channel);
const begun = (list) => until('the clients have their positions', SOON, () => list.every((it) => it.begun()));

async function have(list, want) {
  await until('the clients have everything', SOON, () => {
    const lacks = list.find(({ got }) => got.length < want.length && got.every((n, i) => n === want[i]));
    if (lacks === undefined) return true;
    throw new Error(`client ${list.indexOf(lacks)} has ${lacks.got.length} of ${want.length}`);
  });
  for (const { got } of list) assert.deepEqual(got, want);
}

function kafkaStory(name, fn) {
  story(name, async () => {
    try {
      await allWell();
      await fn();
    } finally {
      path.open();
      for (const it of clients.splice(0)) it.close();
      disconnectAll();
    }
  });
}

// ---- loss and false alarms ----

kafkaStory('after a rolling restart, idle clients have lost nothing, and those that were away get all', async () => {
  const idle = numbers(50).map((i) => [bySdk, byEvents][i % 2](from(i), `/${quiet}/idle${i}`));
  const away = numbers(20).map((i) => bySdk(from(i), `/${quiet}/away${i}`));
  await begun([...idle, ...away]);
  for (const { client } of away) client.disconnect();
  await kafka.produce(quiet, records('other', numbers(20)));
  await kafka.produce(quiet, numbers(20).flatMap((i) => records(`away${i}`, numbers(5))));
  await sleep(TTL_MS); // a peer that starts from now on does not read them
  await rollingRestart();
  for (const { client } of away) client.connect();
  await have(away, numbers(5));
  await kafka.produce(quiet, numbers(50).flatMap((i) => records(`idle${i}`, [1])));
  await have(idle, [1]);
  assert.ok((await backfills()) >= away.length);
});

kafkaStory('only what Kafka has deleted is a gap, and the rest follows it', async () => {
  const first = byEvents([n1], `/${quiet}/k`);
  await begun([first]);
  first.close();
  const places = await kafka.produce(quiet, records('k', numbers(300)));
  await kafka.changeTopic('truncate', quiet, { before: places[50].offset });
  await sleep(TTL_MS);
  await have([byEvents([n2], `/${quiet}/k`, first.id())], ['expired', ...numbers(250, 51)]);
});

kafkaStory('a burst for one key reaches every client, also one whose peer had to wait for the broker', async () => {
  const all = numbers(9, 0).map((i) => byAny(i, `/${bursts}/k0`));
  await begun(all);
  const before = await backfills();
  path.stall();
  await kafka.generate(bursts, { count: BURST, keys: 1, size: 1000 });
  const sent = performance.now();
  path.open();
  await have(all, numbers(BURST));
  const steps = (await backfills()) - before;
  console.log(`all have the burst after ${(performance.now() - sent).toFixed(0)} ms and ${steps} steps of backfills`);
  assert.ok(steps > 0);
});

kafkaStory('a peer that is reading its history does not push it to new subscribers', async () => {
  await kafka.produce(old, records('k', numbers(600), { time: Date.now() - 120_000 }));
  await n3.terminate();
  path.stall();
  await n3.start().ready(SOON);
  const all = KINDS.map((kind) => kind([n3], 'old:k'));
  await begun(all);
  assert.notEqual((await readyz(n3)).json().kafka, 'ok');
  path.open();
  await kafka.produce(old, records('k', [601]));
  await have(all, [601]);
});

kafkaStory('a stopping peer still publishes to Kafka', async () => {
  await stopWhilePublishing(n1, 'late:k');
  await n1.start().ready(SOON);
});

kafkaStory("a key's first record is delivered, whichever partition its producer chose", async () => {
  const all = numbers(30, 0).map((i) => byAny(i, `/${strays}/k${i}`));
  const produce = (n) => kafka.produce(strays, all.flatMap((_, i) => records(`k${i}`, [n], { partition: i % 6 })));
  await begun(all);
  await produce(1);
  await have(all, [1]);
  await sleep(TTL_MS);
  await n1.terminate(); // the next one does not know the keys, so it has to believe the clients
  await n1.start().ready(SOON);
  await kafkaIs(n1, 'ok');
  const back = all.flatMap((it, i) => (KINDS[i % 3] === byEvents ? [byEvents([n1], `/${strays}/k${i}`, it.id())] : []));
  await produce(2);
  await have(all, [1, 2]);
  await have(back, [2]);
});

kafkaStory('a publish that is repeated at other peers is acknowledged where subscribers get it', async () => {
  const client = byEvents([n1], 'orders:1');
  await begun([client]);
  const publish = (peer, n) => call(peer, 'publish', { channel: 'orders:1', data: { n }, idempotency_key: `key${n}` });
  const { epoch, offset } = await until('it is acknowledged with a position', SOON, async () => {
    const reply = await publish(n1, 1);
    return reply.offset > 0 && reply;
  });
  await have([client], [1]);
  assert.equal(client.id(), `${epoch}:${offset}`);
  for (const peer of [n2, n3, n2]) assert.deepEqual(await publish(peer, 1), { epoch, offset });
  await publish(n2, 2);
  await have([client], [1, 2]);
  assert.equal((await contentOf(kafka, orders)).repeated.length, 2);
});

kafkaStory(`${CROWD} clients on ${CROWD} keys equal a consumer after a rolling restart and a burst`, async () => {
  const keys = numbers(CROWD, 0).map((i) => `k${i}`);
  const readers = new Readers(peers, { clients: CROWD, keys, each: 1, channel: (key) => `/${crowd}/${key}` });
  let rounds = 0;
  async function produce(count) {
    await kafka.generate(crowd, { count: count * CROWD, from: rounds * CROWD, keys: CROWD });
    rounds += count;
  }
  await until('all clients are subscribed', 2 * SOON, () => readers.subscribed);
  await produce(1);
  await sleep(TTL_MS);
  await rollingRestart(() => produce(1));
  readers.leave();
  await produce(pick(20, 20, 50));
  await kafka.produce(crowd, records('k0', numbers(BURST, 1e6)));
  await sleep(TTL_MS);
  readers.enter();
  await produce(pick(20, 20, 50));
  await until('every client has its records', 5 * SOON, () => readers.least >= rounds, { every: 200 });
  const content = await contentOf(kafka, crowd);
  await until('every client has everything', SOON, () => readers.have(content));
  readers.check(content);
  console.log(`${readers.got} records delivered; ${readers.resumes} resumes; ${await backfills()} steps of backfills`);
});

// ---- peers are independent ----

kafkaStory('a peer that alone has lost Kafka sends those clients away, and is not ready', async () => {
  const all = [bySdk, byEvents].map((kind) => kind([n3, n1], `/${alone}/lost`));
  const others = bySdk([n3, n1], 'news');
  await begun([...all, others]);
  path.cut();
  await kafka.produce(alone, records('lost', numbers(300)));
  await have(all, numbers(300));
  const res = await readyz(n3);
  assert.deepEqual([res.status, res.json().code, res.json().serves], [503, 'kafka_lost', 'cluster']);
  assert.equal((await readyz(n3, '?for=cluster')).status, 200);
  assert.equal((await readyz(n3, '?for=kafka')).status, 503);
  await n3.logged(/ kafka_lost better=n[12] /);
  await call(n3, 'publish', { channel: 'news', data: { n: 1 } });
  await have([others], [1]);
  assert.deepEqual(others.client.sockets.opened, [n3.ws]);
});

kafkaStory('a peer without a majority serves Kafka, refuses the rest, and guesses no epoch', async () => {
  const stays = bySdk([n3], `/${alone}/k`);
  const stream = byEvents([n3], `/${alone}/k`);
  const others = bySdk([n3], 'news');
  await begun([stays, stream, others]);
  try {
    await Promise.all([n1.pause(), n2.pause()]);
    await until('the client of a replicated channel is sent away', SOON, () => !others.begun());
    const res = await readyz(n3);
    assert.deepEqual([res.status, res.json().code, res.json().serves], [503, 'no_majority', 'kafka']);
    assert.equal((await readyz(n3, '?for=kafka')).status, 200);
    assert.equal((await readyz(n3, '?for=any')).status, 200);

    const late = KINDS.map((kind) => kind([n3], `/${alone}/k`));
    const both = bySdk([n3], 'orders:2');
    both.client.newSubscription('news').subscribe();
    await begun([...late, both]);
    await kafka.produce(alone, records('k', [1]));
    await have([stays, stream, ...late], [1]);
    assert.ok((await call(n3, 'publish', { channel: 'orders:2', data: { n: 7 } })).offset > 0);
    await have([both], [7]);
    assert.equal((await call(n3, 'history', { channel: 'orders:2', limit: 9 })).publications.length, 1);
    assert.equal((await api(n3, 'publish', { channel: 'news', data: {} })).json().error.code, 100);
    assert.deepEqual(stays.client.sockets.opened, [n3.ws]);

    await kafka.deleteTopic(alone);
    await kafka.createTopic('alone', { partitions: 2 });
    await kafka.produce(alone, records('k', [100]));
    await until('it serves Kafka no more', SOON, async () => (await readyz(n3, '?for=kafka')).status === 503);
    assert.deepEqual(stream.got, [1]);
  } finally {
    for (const peer of [n1, n2]) peer.resume();
  }
  await until('the client is told', SOON, () => stream.got.includes('epoch_changed'));
  await allWell();
  await until('all peers have the same epoch', SOON, async () => {
    const tops = await Promise.all(peers.map((peer) => call(peer, 'history', { channel: `/${alone}/k` })));
    return tops.every(({ epoch }) => stream.id().startsWith(`${epoch}:`));
  });
});
