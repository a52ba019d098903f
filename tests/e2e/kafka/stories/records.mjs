// Compacted topics, a Schema Registry's framing, kinds of keys, and logins.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Centrifuge as Binary } from 'centrifuge/build/protobuf';
import WebSocket from 'ws';
import { disconnectAll, sdkClient } from '../../lib/client.mjs';
import { dunlin, dunlind } from '../../lib/env.mjs';
import { call, eventStream, request } from '../../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../../lib/peers.mjs';
import { until } from '../../lib/wait.mjs';
import { SOON, becomes, brokerProxy, listen, metric, reaches, startPeer } from './helpers.mjs';

const SECRET = 'c4f1d0a97be2481f9d35a6e07c18b2f4';
const API_KEY = '7b1e90c3d58a4f26b0e7a1c49d3f8256';
const YEAR_MS = 365 * 24 * 3600 * 1000;

const base64url = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
const bytes = (...parts) => ({ base64: Buffer.concat(parts.map((part) => Buffer.from(part))).toString('base64') });

function tokenOf(user) {
  const signed = `${base64url({ alg: 'HS256' })}.${base64url({ sub: user })}`;
  return `${signed}.${createHmac('sha256', SECRET).update(signed).digest('base64url')}`;
}

async function latestValues(kafka) {
  await kafka.createTopic('state', { partitions: 3, config: { 'cleanup.policy': 'compact' } });
  await kafka.createTopic('noise');
  const time = Date.now() - YEAR_MS;
  const old = [['a', '1'], ['b', '2'], ['a', '3'], ['gone', '4'], ['gone', null]];
  await kafka.produce('state', old.map(([key, value]) => ({ key, value, time })));
  const peer = await startPeer(`
kafka: {brokers: [${kafka.bootstrap}], topics: [noise], history_memory: 1MiB}
namespaces: [{name: state, kafka_topic: state, kafka_latest: true}]`);
  const early = listen(peer, 'state:a');
  await early.gets(1);
  await until('the dashboard lists a Kafka channel without subscribers', SOON, async () => {
    const res = await request(`${peer.admin}/dashboard/api/some_channels`, { method: 'POST', body: '{}' });
    return res.json().result.channels['state:b']?.history.messages === 1;
  });

  // Other topics fill the memory, and the oldest records stay all the same.
  await kafka.generate('noise', { count: 3000, keys: 100, size: 1000 });
  await until('messages are dropped', SOON, async () => (await metric(peer, 'history_evicted_total')) > 0);
  const late = ['b', 'gone', 'none'].map((key) => listen(peer, `state:${key}`));
  const recovering = listen(peer, 'state:b', { since: {} });
  const stream = eventStream(`${peer.url}/events?channel=state:b`);
  for (const it of [...late, recovering]) await it.subscribed();
  await until('the stream has the old record', SOON, () => stream.events.length > 0);
  await kafka.produce('state', ['a', 'b', 'gone', 'none'].map((key) => ({ key, value: '9' })));
  const all = [early, ...late, recovering];
  await until('all have the new record', SOON, () => all.every((it) => it.data().at(-1) === 9));
  assert.deepEqual(all.map((it) => it.data()), [[3, 9], [2, 9], [null, 9], [9], [2, 9]]);
  assert.equal(JSON.parse(stream.events[0].data).data, 2);
  stream.close();
  await becomes(peer, 'ok');

  await kafka.generate('state', { count: 2000, keys: 2000, size: 1000 });
  await becomes(peer, 'failing', /raise kafka.history_memory/);
  await peer.logged(/ kafka_latest_evicted /);
  disconnectAll();
}

async function schemasAndKeys(kafka) {
  for (const name of ['schema', 'avro', 'db', 'ints']) await kafka.createTopic(name, { partitions: name.length });
  const history = 'history_size: 10, history_ttl: 5m, force_recovery: true';
  const peer = await startPeer(`
kafka: {brokers: [${kafka.bootstrap}]}
namespaces:
  - {name: schema, kafka_topic: schema, kafka_payload: registry_json}
  - {name: avro, kafka_topic: avro, kafka_payload: registry_avro}
  - {name: db, kafka_topic: db, kafka_key_field: payload.id, ${history}}
  - {name: ints, kafka_topic: ints, kafka_key: int64, ${history}}`);
  await becomes(peer, 'ok');
  const binary = new Binary(peer.ws, { websocket: WebSocket });
  const ids = Array.from({ length: 12 }, (_, i) => 1000 + i);
  const json = listen(peer, 'schema:k');
  const avro = listen(peer, 'avro:k', { client: binary });
  const number = listen(peer, 'ints:-2');
  const client = sdkClient([peer]);
  const rows = ids.map((id) => listen(peer, `db:${id}`, { client }));
  const all = [json, avro, number, ...rows];
  for (const it of all) await it.subscribed();

  const frame = [0, 0, 1, 0x86, 0xa1];
  await kafka.produce('schema', [{ key: 'k', value: bytes(frame, '{"a":1}') }]);
  await kafka.produce('avro', [{ key: 'k', value: bytes(frame, [2, 0xff]) }]);
  await kafka.produce('ints', [{ key: bytes(Array(7).fill(0xff), [0xfe]), value: '5' }]);
  const schema = { type: 'struct', fields: [{ type: 'int32', field: 'id' }], name: 'shop.public.orders.Key'.repeat(12) };
  await kafka.produce('db', ids.map((id) => ({ key: JSON.stringify({ schema, payload: { id } }), value: `${id}` })));
  for (const it of all) await it.gets(1);
  assert.deepEqual([json.got[0].data, json.got[0].tags], [{ a: 1 }, { schema_id: '100001' }]);
  assert.deepEqual([[...avro.got[0].data], avro.got[0].tags], [[2, 0xff], { schema_id: '100001' }]);
  assert.deepEqual(number.data(), [5]);
  assert.deepEqual(rows.map((it) => it.data()), ids.map((id) => [id]));
  assert.ok(all.every((it) => it.lost === 0));
  binary.disconnect();
  disconnectAll();
}

async function usersAndWarnings(kafka) {
  await kafka.createTopic('keyed', { partitions: 2 });
  await kafka.createTopic('plain');
  await kafka.createTopic('go', { partitions: 12 });
  const cluster = await startCluster({
    peers: 1,
    config: `
token: {hmac_secret: ${SECRET}}
api: {key: ${API_KEY}}
kafka: {brokers: [${kafka.bootstrap}], topics: [keyed]}
namespaces:
  - {name: /, allow_subscribe_for_client: true}
  - {name: plain, kafka_topic: plain, kafka_private_keys: false, allow_subscribe_for_client: true}
  - {name: go, kafka_topic: go, kafka_direction: out, kafka_partitioner: fnv1a, kafka_tags: [dunlin-user],
     allow_publish_for_client: true}
  - {name: java, kafka_topic: plain, kafka_direction: out}`,
  });
  const [peer] = cluster.peers;
  await becomes(peer, 'ok');
  const client = sdkClient([peer], { token: tokenOf('alice') });
  const channels = ['plain:USER#42', '/keyed/USER#42', '/keyed', '/keyed/x/*', '/keyed/k'];
  const [open, closed, ...others] = channels.map((channel) => listen(peer, channel, { client }));
  for (const it of [open, ...others]) await it.subscribed();
  for (const topic of ['plain', 'keyed']) await kafka.produce(topic, [{ key: 'USER#42', value: '1' }]);
  await open.gets(1);
  assert.equal(closed.refused, 103);
  await peer.logged(/ kafka_key_private topic=keyed .*kafka_private_keys/, SOON);
  await reaches(peer, 'silent_subscriptions_total{topic="keyed"}', 2);
  await reaches(peer, 'unrecoverable_subscriptions_total{topic="keyed"}', 1);
  for (const line of [/subscription_silent .*TOPIC\/KEY/, /subscription_silent .*no wildcard/, /no_positions .*remedy/])
    await peer.logged(line);
  assert.ok(!peer.log.some((line) => /kafka_key_private topic=plain/.test(line)));

  await client.publish('go:EURUSD', { 'dunlin-user': 'bob' });
  await call(peer, 'publish', { channel: 'go:USER', data: 1 }, { headers: { 'X-API-Key': API_KEY } });
  const records = Object.fromEntries((await kafka.consume('go')).map((record) => [record.key, record]));
  assert.equal(records.EURUSD.headers['dunlin-user'], 'alice');
  assert.equal(records.EURUSD.partition, 7); // where Sarama puts it
  assert.equal(records.USER.headers?.['dunlin-user'], undefined);
  disconnectAll();
}

async function largeRecords(kafka) {
  const SIZE = 500_000;
  const large = (n) => ({ n, pad: 'x'.repeat(SIZE) });
  await kafka.createTopic('large');
  await kafka.generate('large', { count: 120, keys: 1, size: SIZE });
  const [{ offset }] = await kafka.produce('large', [1, 2].map((n) => ({ key: 'k', value: JSON.stringify(large(n)) })));
  const proxy = await brokerProxy(kafka.bootstrap);
  const peer = await startPeer(`
store: {max_message_size: 1MiB}
kafka: {brokers: [${proxy.address}], librdkafka: {message.max.bytes: 10485760}}
namespaces:
  - {name: large, kafka_topic: large, kafka_direction: both, history_size: 1, history_ttl: 5m, force_recovery: true}`);
  await becomes(peer, 'ok');
  const { epoch } = await call(peer, 'history', { channel: 'large:k' });
  proxy.bytes = 0;
  const it = listen(peer, 'large:k', { since: { epoch, offset } });
  await it.gets(2);
  assert.ok(proxy.bytes < 80 * SIZE, `the search for duplicates has read ${proxy.bytes} bytes`);

  await it.sub.publish(large(3));
  await call(peer, 'publish', { channel: 'large:k', data: large(4) });
  await it.gets(4);
  assert.deepEqual(it.data(), [1, 2, 3, 4].map(large));
  assert.equal(it.lost, 0);
  const written = await kafka.consume('large', { from: offset + 2 });
  assert.deepEqual(written.map(({ value }) => JSON.parse(value)), [3, 4].map(large));
  disconnectAll();
}

async function tokenFile(kafka) {
  const path = join(scratchDir(), 'kafka-token');
  const now = Math.floor(Date.now() / 1000);
  const write = (exp) => {
    writeFileSync(`${path}.new`, `${base64url({ alg: 'none' })}.${base64url({ sub: 'me', iat: now - 900, exp })}.\n`);
    renameSync(`${path}.new`, path);
  };
  await kafka.createTopic('guarded');
  write(now - 600);
  const peer = await startPeer(`
kafka:
  brokers: [${kafka.sasl}]
  oauth_token_file: ${path}
  librdkafka: {security.protocol: sasl_plaintext, sasl.mechanisms: OAUTHBEARER, sasl.oauthbearer.extensions: pool=a}
namespaces: [{name: guarded, kafka_topic: guarded, kafka_direction: both}]`);
  await peer.logged(/ kafka_login_refused .*oauth_token_file/, SOON);
  write(now + 3600);
  const it = listen(peer, 'guarded:k');
  await it.subscribed();
  await until('a publish is taken', SOON, () => it.sub.publish(1));
  await it.gets(1);
  await becomes(peer, 'ok');
  disconnectAll();
}

async function check() {
  const sasl = (mechanism) => ['librdkafka.security.protocol=sasl_ssl', `librdkafka.sasl.mechanisms=${mechanism}`];
  const token = join(scratchDir(), 'good-token');
  writeFileSync(token, 'abc');
  const cases = [
    [sasl('AWS_MSK_IAM'), /only Java clients/],
    [sasl('OAUTHBEARER'), /no source of tokens/],
    [[...sasl('OAUTHBEARER'), `oauth_token_file=${token}.missing`], /No such file/],
    [[`oauth_token_file=${token}`], /not used/],
    [sasl('PLAIN'), /sasl.username and sasl.password must be set/],
    [['librdkafka.security.protocol=ssl', `librdkafka.ssl.ca.location=${token}.missing`], /ssl.ca.location/],
    [[...sasl('OAUTHBEARER'), `oauth_token_file=${token}`]],
    ...['b_c=2', 'b', 'b=', 'b c=2'].map((second) =>
      [[...sasl('OAUTHBEARER'), `oauth_token_file=${token}`, `librdkafka.sasl.oauthbearer.extensions=a=1,${second}`], /entry 2/]),
  ];
  for (const [settings, refusal] of cases) {
    const all = ['brokers=127.0.0.1:1', 'topics=t', ...settings].flatMap((s) => ['--set', `kafka.${s}`]);
    const { status, stderr } = await run(dunlind, ['--dev', '--check', ...all]).exited;
    assert.equal(status, refusal ? 78 : 0, stderr);
    if (refusal) assert.match(stderr, refusal);
  }
  const unused = ['topic.acks=1', 'linger.ms=1', 'queue.buffering.max.ms=2', 'debug=all'].flatMap((s) => ['--set', `kafka.librdkafka.${s}`]);
  const { status, stderr } = await run(dunlind, ['--dev', '--check', ...unused]).exited;
  assert.equal(status, 0, stderr);
  assert.match(stderr, /topic.acks has no effect: .*linger.ms has no effect: queue.buffering.max.ms is the same.*debug has no effect/s);
}

async function historyGap(kafka) {
  await kafka.createTopic('short');
  await kafka.produce('short', ['1', '2', '3', '4'].map((value) => ({ key: 'a', value })));
  const peer = await startPeer(`
kafka: {brokers: [${kafka.bootstrap}]}
namespaces: [{name: short, kafka_topic: short, history_size: 2, history_ttl: 1h}]`);
  const { epoch } = await until('all is read', SOON, async () => {
    const reply = await call(peer, 'history', { channel: 'short:a' });
    return reply.offset === 4 && reply;
  });
  const since = (seq) => run(dunlin, ['history', 'short:a', '--since', `${epoch}:${seq}`, '--server', peer.url]).exited;
  const [lacking, whole] = [await since(1), await since(2)];
  assert.deepEqual([lacking.status, lacking.stdout, whole.stdout, whole.stderr], [0, '3 3\n4 4\n', '3 3\n4 4\n', '']);
  assert.match(lacking.stderr, /gap: messages before position 3 may be missing/);
}

export function recordStories(kafka) {
  story('dunlin history tells of a gap', () => historyGap(kafka));
  story('a subscriber gets the newest record of its key, however old', () => latestValues(kafka));
  story('framed values, JSON keys and integer keys reach their channels', () => schemasAndKeys(kafka));
  story('records carry their user, and channels that cannot work are reported', () => usersAndWarnings(kafka));
  story('records of 500 KB are read, backfilled and published', () => largeRecords(kafka));
  story('a token is read from its file again', () => tokenFile(kafka));
  story('--check refuses logins that cannot work, and what a start would refuse', check);
}
