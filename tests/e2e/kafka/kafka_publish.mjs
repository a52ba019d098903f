// Publishes to a real Kafka that is healthy, late, or partly frozen.
import assert from 'node:assert/strict';
import { api, call } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { KafkaPath } from '../lib/kafka_path.mjs';
import { range } from '../lib/mqtt_faults.mjs';
import { strictCheck } from '../lib/open_faults.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';
import { metric, reaches, startPeer } from './stories/helpers.mjs';

const SOON = 60_000;
const [REFUSED, UNKNOWN] = [111, 1000];

const kafka = await startKafka();
const [events, fast] = [await kafka.createTopic('events'), await kafka.createTopic('fast', { partitions: 4 })];
const compact = await kafka.createTopic('compact', { config: { 'cleanup.policy': 'compact' } });
const path = await new KafkaPath().start(kafka.bootstrap);
const { all: peers } = await startCluster({
  peers: 1,
  edges: 1,
  config: (peer) => `
client: {insecure: true}
workers: 1
kafka: {brokers: [${path.bootstrap}], max_memory: 16MiB, read: ${peer.name === 'n1'}}
namespaces:
  - {name: events, kafka_topic: ${events}, kafka_direction: both, history_size: 10, history_ttl: 5m}
  - {name: fast, kafka_topic: ${fast}, kafka_direction: out}
  - {name: compact, kafka_topic: ${compact}, kafka_direction: out, kafka_channel: 'compact:all/{key}'}
  - {name: chat}
`,
});

const codesOf = (replies) => [...new Set(replies.map((reply) => reply.error?.code ?? 0))];
const ask = async (peer, method, body) => (await api(peer, method, body, { timeoutMs: SOON })).json();
const warmUp = (peer, channel) => until(`${channel} takes publishes`, SOON, () => call(peer, 'publish', { channel, data: 0 }));
const repliesOf = (client, count) => until(`${count} replies come`, SOON, () => client.replies.length >= count && client.replies);

async function flood(peer, count, publishOf) {
  const client = await connected(peer);
  client.replies.length = 0;
  for (const n of range(count)) client.batch({ publish: publishOf(n) });
  return client;
}

story('fast publishers to a healthy Kafka are slowed, and not refused', async () => {
  const [peer] = peers;
  const data = 'x'.repeat(3000); // either flood exceeds the producer's 4 MiB
  const channels = range(2000).map((n) => `fast:${n}`);
  // A broker that has just started on a busy machine may stall, and then refusals are right.
  await until('both floods pass whole', SOON, async () => {
    const client = await flood(peer, channels.length, (n) => ({ channel: channels[n], data }));
    const { result } = await ask(peer, 'broadcast', { channels, data });
    const replies = await repliesOf(client, channels.length);
    client.close();
    assert.deepEqual(codesOf([...result.responses, ...replies]), [0]);
    return true;
  });
  assert.match(await peer.metrics(), /^dunlin_publishers_held_total [1-9]/m);
});

const FLOOD = 600; // is more than a client may have commands in flight
const keyed = (peer) => ({ channel: 'events:keyed', data: peer.name, idempotency_key: peer.name });

async function publishWhileLate(peer) {
  const { name } = peer;
  const first = ask(peer, 'publish', keyed(peer));
  const channels = range(20).map((n) => `events:${name}-${n}`);
  const broadcast = ask(peer, 'broadcast', { channels, data: 'x'.repeat(60_000) });
  const commands = range(3).map((data) => ({ publish: { channel: `events:${name}-batch`, data } }));
  const batch = ask(peer, 'batch', { commands, parallel: true });
  const client = await flood(peer, FLOOD + 1, (data) => ({ channel: data < FLOOD ? `events:${name}` : 'chat:a', data }));

  const [chat] = await repliesOf(client, 1);
  assert.deepEqual([chat.id, chat.error], [client.nextId - 1, undefined], 'the last publish is answered first');
  assert.deepEqual(codesOf((await call(peer, 'broadcast', { channels: ['chat:a', 'chat:b'], data: 1 })).responses), [0]);

  assert.deepEqual(codesOf((await repliesOf(client, FLOOD + 1)).slice(1)), [UNKNOWN]);
  assert.deepEqual(codesOf([await first, ...(await broadcast).result.responses, (await batch).replies[0]]), [UNKNOWN]);
  assert.equal((await ask(peer, 'publish', keyed(peer))).error.code, UNKNOWN);
  const { error } = await ask(peer, 'publish', { channel: 'events:refused', data: 1 });
  assert.equal(error.code, REFUSED);
  assert.match(JSON.stringify(error), /Kafka/);
  assert.ok((await metric(peer, 'sending')) > FLOOD);
  client.close();
}

story('a late broker holds up no other channel, and gets each record once, from a voter and an edge', async () => {
  for (const peer of peers) await warmUp(peer, 'events:warm');
  path.delayAcks();
  await Promise.all(peers.map(publishWhileLate));
  path.open();
  for (const peer of peers) {
    await until('the retry is acknowledged', SOON, () => call(peer, 'publish', keyed(peer)));
    await warmUp(peer, 'events:warm');
  }
  const records = await kafka.consume(events);
  const valuesOf = (key) => records.filter((record) => record.key === key).map(({ value }) => JSON.parse(value));
  for (const { name } of peers) assert.deepEqual(valuesOf(name), range(FLOOD));
  assert.deepEqual(valuesOf('keyed').sort(), ['e1', 'n1']);
  assert.deepEqual(valuesOf('refused'), []);
});

story('a stopping peer answers the publishes that Kafka has not', async () => {
  const edge = peers[1];
  path.delayAcks();
  const client = await flood(edge, 10, (data) => ({ channel: 'events:stop', data }));
  await reaches(edge, 'sending', 10);
  await edge.terminate();
  assert.deepEqual(codesOf(await repliesOf(client, 10)), [UNKNOWN]);
  path.open();
});

story('a record is written once, although its acknowledgement is lost just after the broker has rejected another', async () => {
  const [peer] = peers;
  await warmUp(peer, 'compact:all/warm');
  path.delayAcks();
  const replies = [];
  for (const channel of ['compact:all', 'events:beside']) { // a compacted topic rejects a record without a key
    const before = path.delayedAcks;
    replies.push(ask(peer, 'publish', { channel, data: 1 }));
    await until('the broker replies', SOON, () => path.delayedAcks > before);
  }
  path.passOne();
  assert.ok((await replies[0]).error);
  path.cut();
  path.open();
  await replies[1];
  await warmUp(peer, 'events:warm');
  const copies = (await kafka.consume(events)).filter(({ key }) => key === 'beside').length;
  assert.ok(copies > 0);
  strictCheck('e2e/kafka_publish/rejected_neighbour', () => assert.equal(copies, 1, `${copies} copies`));
});

/** Returns a key for each broker. Every partition of @topic has only one replica. */
async function keysByBroker(brokers, topic) {
  const { partitions } = await brokers.describeTopic(topic);
  const places = await brokers.produce(topic, range(30).map((n) => ({ key: `${n}`, value: '0' })));
  return new Map(places.map(({ partition }, n) => [partitions.find((p) => p.partition === partition).leader, `${n}`]));
}

async function outlastPurge() {
  await kafka.stop();
  const brokers = await startKafka({ nodes: 3 });
  const topic = await brokers.createTopic('split', { partitions: 3, replicas: 1 });
  const keys = await keysByBroker(brokers, topic);
  const [lost, healthy] = brokers.nodes.map(({ node }) => keys.get(node));
  const peer = await startPeer(`
kafka: {brokers: [${brokers.bootstrap.split(',')[0]}]}
namespaces: [{name: split, kafka_topic: ${topic}, kafka_direction: out}]`);
  for (const key of [lost, healthy]) await warmUp(peer, `split:${key}`);
  await brokers.freeze(brokers.nodes[0].node);

  const stalled = await flood(peer, 5000, () => ({ channel: `split:${lost}`, data: 'x'.repeat(1000) }));
  const client = await flood(peer, 0);
  let sent = 0;
  const timer = setInterval(() => client.batch({ publish: { channel: `split:${healthy}`, data: ++sent } }), 10);
  assert.deepEqual(codesOf(await repliesOf(stalled, 5000)), [UNKNOWN]);
  await peer.logged(/ kafka_publishes_purged /, 6 * SOON);
  await repliesOf(client, sent + 500);
  clearInterval(timer);
  assert.deepEqual(codesOf(await repliesOf(client, sent)), [0]);
  assert.equal(await metric(peer, 'sending_bytes'), 0);

  await brokers.thaw();
  await warmUp(peer, `split:${lost}`);
  const records = (await brokers.consume(topic)).filter(({ value }) => value !== '0');
  const kept = records.filter(({ key }) => key === healthy);
  assert.deepEqual(kept.map(({ value }) => value - 1), range(sent));
  assert.ok(records.length - kept.length < 500, 'only the batches in the socket of the frozen broker have arrived');
  for (const it of [stalled, client]) it.close();
}

if (process.env.DUN_TEST_FULL && kafka.own)
  story('records for a frozen broker are purged, and the other partitions lose nothing', outlastPurge);
