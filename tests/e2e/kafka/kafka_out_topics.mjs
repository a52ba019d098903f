// Topics that a peer only writes, in a real Kafka: those with a small max.message.bytes, and missing ones.
import assert from 'node:assert/strict';
import { dunlin } from '../lib/env.mjs';
import { api, request } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { run, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';
import { becomes, SOON, startPeer } from './stories/helpers.mjs';

const [TOO_BIG, REFUSED, LIMIT, COUNT] = [107, 111, 10_000, 300];

const kafka = await startKafka({ sasl: true, acl: true, set: { 'auto.create.topics.enable': true } });
if (!kafka.own) {
  console.log('KAFKA_BOOTSTRAP is set: its users are not ours');
  process.exit(77);
}
const login = `security.protocol: sasl_plaintext, sasl.mechanisms: PLAIN, sasl.username: ${kafka.user}, sasl.password: ${kafka.password}`;

const writerOf = (topic, settings = '', broker = kafka.bootstrap) => startPeer(`
kafka: {brokers: ["${broker}"], librdkafka: {${settings}}}
namespaces: [{name: out, kafka_topic: ${topic}, kafka_direction: out}]`);
const limitOf = (bytes) => ({ config: { 'max.message.bytes': bytes } });
const numbers = Array.from({ length: COUNT }, (_, n) => n);

/** Publishes a value of @size bytes, and returns the error, if any. */
async function errorOf(peer, size) {
  return (await api(peer, 'publish', { channel: 'out:k', data: 'x'.repeat(size - 2) }, { timeoutMs: SOON })).json().error;
}

/** Pipelines a publish of 500 bytes for each number, and returns their error codes, or 0. */
async function flood(peer, key, some = numbers) {
  const client = await connected(peer);
  client.replies.length = 0;
  for (const n of some) client.batch({ publish: { channel: `out:${key}`, data: `${n}`.padEnd(500) } });
  await until('all are answered', SOON, () => client.replies.length === some.length);
  client.close();
  return client.replies.sort((a, b) => a.id - b.id).map((reply) => reply.error?.code ?? 0);
}

async function written(topic, key) {
  return (await kafka.consume(topic)).filter((record) => record.key === key).map(({ value }) => Number(JSON.parse(value)));
}

/** Repeats what gets the temporary error. Nothing may get another one, or be written twice. */
async function floodUntilWritten(peer, topic, key) {
  let left = numbers;
  await until('all are written', SOON, async () => {
    const codes = await flood(peer, key, left);
    left = left.filter((_, i) => codes[i] === REFUSED);
    return left.length === 0;
  });
  assert.deepEqual((await written(topic, key)).sort((a, b) => a - b), numbers);
}

story('batches and refusals follow the limit of the topic, as it rises and falls', async () => {
  const topic = await kafka.createTopic('small', limitOf(LIMIT));
  const peer = await writerOf(topic);
  await peer.logged(/ kafka_batch_size bytes=10000/, SOON);
  assert.deepEqual(await flood(peer, 'first'), numbers.map(() => 0));
  assert.deepEqual(await written(topic, 'first'), numbers);

  const largest = LIMIT - 73; // the rest is the key, and the framing of the record and its batch
  assert.equal(await errorOf(peer, largest), undefined);
  await assert.rejects(kafka.produce(topic, [{ key: 'k', value: 'x'.repeat(largest + 1) }]), /larger/);
  await kafka.freeze(); // so that only the peer can refuse
  const error = await errorOf(peer, largest + 1);
  await kafka.thaw();
  assert.equal(error.code, TOO_BIG);

  await kafka.changeTopic('config', topic, limitOf(3 * LIMIT));
  await peer.logged(/ kafka_batch_size bytes=30000/, SOON);
  assert.equal(await errorOf(peer, 2 * LIMIT), undefined);

  await kafka.changeTopic('config', topic, limitOf(LIMIT / 5));
  await floodUntilWritten(peer, topic, 'lowered');
  await peer.terminate();
});

story('a record over the limit is written if compression makes it fit', async () => {
  const peer = await writerOf(await kafka.createTopic('packed', limitOf(LIMIT)), 'compression.type: lz4');
  await peer.logged(/ kafka_batch_size bytes=10000/, SOON);
  assert.equal(await errorOf(peer, 3 * LIMIT), undefined);
  await peer.terminate();
});

story('a user who may not ask for the limit gets temporary errors, until batches fit', async () => {
  const topic = await kafka.createTopic('secret', limitOf(LIMIT));
  await kafka.changeTopic('allow', topic, { to: 'write' });
  const peer = await writerOf(topic, login, kafka.sasl);
  await floodUntilWritten(peer, topic, 'k');
  await peer.terminate();
});

story('a missing topic is named without a publish, unless the broker creates it', async () => {
  const [peer, creator, stranger] = await Promise.all([
    writerOf('typo'),
    writerOf('fresh', 'allow.auto.create.topics: true'),
    writerOf('hidden', login, kafka.sasl),
  ]);
  await becomes(peer, 'failing', /topic typo: Kafka has no such topic; create/);
  await becomes(stranger, 'failing', /topic hidden: this user may not/);
  assert.equal((await request(`${peer.statusUrl}/readyz`)).status, 200);
  for (const command of ['status', 'doctor'])
    await until(`dunlin ${command} names it`, SOON, async () =>
      /cannot write topic typo/.test((await run(dunlin, [command, '--server', peer.admin]).exited).stdout));
  await kafka.createTopic('typo');
  await becomes(peer, 'ok');
  await assert.rejects(creator.logged(/ kafka_topic_unwritable /, 1));
  await becomes(creator, 'ok');
});

story('a broker that starts after the peer causes no false alarm', async () => {
  const impatient = 'topic.metadata.propagation.max.ms: 0'; // as if the peer had been waiting for long
  const topic = await kafka.createTopic('old');
  await kafka.kill();
  const peers = await Promise.all([writerOf(topic, impatient), writerOf('late', `${impatient}, allow.auto.create.topics: true`)]);
  await kafka.restart();
  for (const peer of peers) {
    await until('a publish passes', SOON, async () => (await errorOf(peer, 10)) === undefined);
    await becomes(peer, 'ok');
    await assert.rejects(peer.logged(/ kafka_topic_unwritable /, 1));
  }
});
