// The routes between MQTT and a real Kafka, whose side is read and written by the Java client.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { createTopics, expectRouteState, routeFlags } from '../../samples/route_state.mjs';
import { diskCluster } from '../lib/disk.mjs';
import { call } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { channelOf, mqttClient } from '../lib/mqtt.mjs';
import { persistent } from '../lib/mqtt_devices.mjs';
import { range } from '../lib/mqtt_faults.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { holderOf, lossesReach, routeMetric, SOON, startRoutes } from '../lib/routes.mjs';
import { until } from '../lib/wait.mjs';

const kafka = await startKafka();
const start = (routes, options) => startRoutes(kafka.bootstrap, routes, options);
const read = (topic, count) => kafka.consume(topic, { count, timeout: SOON / 1000 });
const texts = async (client, count) => (await client.messages(count, SOON)).map((m) => `${m.topic} ${m.text}`);
const record = (key, value, more) => ({ key, value, ...more });

/** Sends @count publishes at once, and waits for their PUBACKs. */
async function publishAll(client, topic, count, payloadOf) {
  const packets = range(count).map((i) => ({ cmd: 'publish', topic, payload: payloadOf(i), qos: 1, messageId: client.nextId() }));
  client.send(...packets);
  for (const { messageId } of packets) assert.equal((await client.take('puback', { messageId, ms: SOON })).reasonCode ?? 0, 0);
}

story('the routes of the sample of 0.5.0 go on at their saved positions', async () => {
  await createTopics(kafka);
  const cluster = await diskCluster({ peers: 1, extra: routeFlags(kafka.bootstrap) });
  const [n1] = cluster.peers;
  execFileSync('tar', ['-C', n1.dir, '-xzf', fileURLToPath(new URL('../../samples/0.5.0.tar.gz', import.meta.url))]);
  const { extra, routes } = JSON.parse(readFileSync(`${n1.dir}/expected.json`, 'utf8'));
  n1.extra.push(...extra);
  await cluster.start();
  await expectRouteState(n1, kafka, routes);
});

story('an export has every kind of message, with its key and headers', async () => {
  const [alarms, online] = [await kafka.createTopic('alarms'), await kafka.createTopic('online')];
  const { peers: [n1], edges: [e1] } = await start({
    events_topic: '$SYS/connections',
    to_kafka: [
      { name: 'alarms', filter: 'cars/+/alarm/#', topic: alarms, key: '{level:2}' },
      { name: 'online', filter: '$SYS/connections', topic: online, key: 'id-{client}' },
    ],
  }, { edges: 1 });
  const car = await mqttClient(e1, { clientId: 'c7', will: { topic: 'cars/7/alarm', payload: 'gone', qos: 1 } });
  const properties = {
    contentType: 'text/plain', responseTopic: 'cars/7/reply', correlationData: Buffer.from('17'),
    userProperties: { unit: 'bar', 'dunlin-user': 'forged' },
  };
  await car.publish('cars/7/alarm/oil', 'low', { properties, retain: true });
  await car.publish('cars/7/speed', 'unmatched');
  await car.publish('cars/7/alarm/raw', Buffer.from([0, 255]), { qos: 0 });
  await car.publish('cars/7/alarm/oil', '', { qos: 2, retain: true });
  await call(n1, 'publish', { channel: channelOf('cars/8/alarm'), data: { by: 'api' } });
  car.drop();

  const records = await read(alarms, 5);
  assert.deepEqual(records.map((r) => [r.key, r.value]), [
    ['7', 'low'], ['7', { base64: 'AP8=' }], ['7', null], ['8', '{"by":"api"}'], ['7', 'gone'],
  ]);
  const { 'dunlin-position': position, 'dunlin-cluster': cluster, ...others } = records[0].headers;
  assert.match(`${position} ${cluster}`, /^[0-9a-f]+:\d+ [0-9a-f]{16}$/);
  assert.deepEqual(others, {
    'dunlin-topic': 'cars/7/alarm/oil', 'dunlin-user': '', 'dunlin-client': 'c7', 'dunlin-qos': '1', 'dunlin-retain': 'true',
    'dunlin-content-type': 'text/plain', 'dunlin-response-topic': 'cars/7/reply', 'dunlin-correlation-data': '17', unit: 'bar',
  });
  assert.deepEqual((await read(online, 2)).map((r) => `${r.key} ${JSON.parse(r.value).event}`), ['id-c7 connected', 'id-c7 disconnected']);
});

story('an export keeps a message that has expired, and writes no tombstone for its expiry', async () => {
  const { peers: [n1] } = await start({ to_kafka: [{ name: 'brief', filter: 'brief/#', topic: 'brief' }] }, { peers: 1 });
  await holderOf([n1], 'brief');
  const device = await mqttClient(n1);
  await device.publish('brief/a', 'brief', { retain: true, properties: { messageExpiryInterval: 1 } });
  await until('the value is deleted', SOON, async () => (await call(n1, 'history', { channel: channelOf('brief/a'), limit: 1 })).publications[0].tags.deleted);
  await device.publish('brief/a', 'last');
  await kafka.createTopic('brief');
  assert.deepEqual((await read('brief', 2)).map((r) => r.value), ['brief', 'last']);
});

story('an export waits for its topic, and goes on when its holder is killed', async () => {
  const { peers } = await start({ to_kafka: [{ name: 'late', filter: 'late/#', topic: 'late' }] });
  const holder = await holderOf(peers, 'late');
  const device = await mqttClient(peers.find((peer) => peer !== holder));
  await publishAll(device, 'late/a', 2000, (i) => `${i}`);
  await until('the missing topic is reported', SOON, async () => {
    const { findings } = (await holder.status()).health;
    return findings.some((f) => f.code === 'route_stalled' && /no topic late/.test(JSON.stringify(f)));
  }, { every: 200 });
  await holder.kill();
  await kafka.createTopic('late');
  assert.deepEqual((await read('late', 2000)).map((r) => Number(r.value)), range(2000));
  assert.equal(await routeMetric(await holderOf(peers, 'late'), 'late', 'losses'), 0);
});

story('an export reports what it cannot deliver, and the next record tells of the gap', async () => {
  const { peers } = await start({ to_kafka: [{ name: 'tight', filter: 'tight/#', topic: 'tight' }] }, { peers: 1, tree: { max_memory: '1MiB' }, config: { store: { max_message_size: '32KiB' } } });
  const device = await mqttClient(peers[0]);
  await publishAll(device, 'tight/a', 3000, (i) => `${i}`.padEnd(500));
  await lossesReach(peers, 'tight', 1);
  await kafka.createTopic('tight', { config: { 'max.message.bytes': 10_000 } });
  await device.publish('tight/a', 'x'.repeat(20_000));
  await device.publish('tight/a', 'last');
  const records = await until('the last record tells of the one before', SOON, async () => {
    const all = await kafka.consume('tight');
    return all.some((r) => r.value === 'last' && r.headers['dunlin-gap'] === 'true') && all;
  }, { every: 200 });
  const values = [...new Set(records.map((r) => r.value.trim()))];
  const from = Number(values[0]);
  assert.ok(from > 0 && from < 2900, `the oldest are gone, up to ${from}`);
  assert.deepEqual(values, [...range(3000).slice(from).map(String), 'last']);
  assert.equal(records[0].headers['dunlin-gap'], 'true');
});

story('an export whose filter changes reports the backlog that it drops', async () => {
  const route = { name: 'moved', filter: 'a/#', topic: 'missing' };
  const { peers } = await start({ to_kafka: [route] }, { peers: 1, config: { store: { dir: scratchDir() } } });
  await holderOf(peers, 'moved');
  await (await mqttClient(peers[0])).publish('a/1', 'waits');
  await peers[0].terminate();
  Object.assign(route, { filter: 'b/#', topic: await kafka.createTopic('moved') });
  await peers[0].start().ready();
  assert.equal(await lossesReach(peers, 'moved', 1), 1);
  await peers[0].logged(/route_loss route=moved .*the filter has changed/);
  await (await mqttClient(peers[0])).publish('b/1', 'next');
  assert.deepEqual((await read(route.topic, 1)).map((r) => [r.value, r.headers['dunlin-gap']]), [['next', 'true']]);
});

story('an import waits for a sleeping device, and skips what names no topic', async () => {
  const commands = await kafka.createTopic('commands');
  await kafka.produce(commands, [record('7', 'before the route')]);
  const { peers } = await start({
    from_kafka: [{ name: 'commands', topic: commands, to: 'cars/{key}/command', expiry: '1h' }],
    to_kafka: [{ name: 'back', filter: 'cars/#', topic: commands, key: '{level:2}' }],
  });
  const sleeper = await mqttClient(peers[0], persistent('car', 5));
  await sleeper.subscribe('cars/+/command', { qos: 1 });
  await sleeper.publish('cars/7/state', 'exported, and not imported');
  await sleeper.disconnect();
  await read(commands, 2);
  const bad = ['7/command/x', '+', '#', '', null, 'a\u0001', { base64: '/w==' }, 'x'.repeat(300)].map((key) => record(key, 'bad'));
  const headers = { unit: 'bar', 'dunlin-response-topic': 'replies', 'dunlin-user': 'x', binary: { base64: '/w==' } };
  await kafka.produce(commands, [
    record('7', 'open', { headers }), ...bad, record('7', 'stale', { time: Date.now() - 2 * 3600_000 }), record('8', null),
  ]);
  await kafka.produce(commands, [record('7', 'aborted')], { transaction: 'abort' });
  await kafka.produce(commands, [record('7', 'committed')], { transaction: 'commit' });
  assert.equal(await lossesReach(peers, 'commands', bad.length + 1), bad.length + 1);

  const car = await mqttClient(peers[1], persistent('car', 5));
  const got = await car.messages(3, SOON);
  assert.deepEqual(got.map((m) => `${m.topic} ${m.text}`), ['cars/7/command open', 'cars/8/command ', 'cars/7/command committed']);
  const { userProperties, responseTopic, messageExpiryInterval } = got[0].properties;
  assert.deepEqual([{ ...userProperties }, responseTopic], [{ unit: 'bar' }, 'replies']);
  assert.ok(messageExpiryInterval > 3400 && messageExpiryInterval <= 3600);
  await car.publish('cars/7/state', 'end');
  const exported = await until('the last export', SOON, async () => {
    const own = (await kafka.consume(commands)).filter((r) => r.headers?.['dunlin-cluster'] !== undefined);
    return own.at(-1).value === 'end' && own;
  }, { every: 200 });
  assert.equal(exported.length, 2, 'no imported message is exported');
});

story('an import follows new partitions, a new topic, and deleted records, across restarts', async () => {
  const topic = await kafka.createTopic('settings');
  await kafka.produce(topic, [record('a', '1'), record('b', '1'), record('b', null)]);
  const route = { name: 'settings', topic, to: 'settings/{key}', retain: true, start: 'oldest' };
  const { peers } = await start({ from_kafka: [route] }, { peers: 1, config: { store: { dir: scratchDir() } } });
  const [peer] = peers;
  await until('the records are imported', SOON, async () => (await routeMetric(peer, 'settings', 'records_total')) === 3);
  let device = await mqttClient(peer, persistent('d', 5));
  await device.subscribe('settings/#', { qos: 1 });
  assert.deepEqual(await texts(device, 1), ['settings/a 1']);

  await kafka.changeTopic('grow', topic, { partitions: 2 });
  await kafka.produce(topic, [record('c', 'in the new partition', { partition: 1 })]);
  assert.deepEqual(await texts(device, 1), ['settings/c in the new partition']);
  assert.equal(await routeMetric(peer, 'settings', 'losses'), 0);

  const whileStopped = async (change) => {
    await device.disconnect();
    await peer.terminate();
    await change();
    await peer.start().ready();
    device = await mqttClient(peer, persistent('d', 5));
  };
  const numbered = (key, count) => range(count).map((i) => record(key, `${i}`, { partition: 0 }));
  await whileStopped(async () => {
    await kafka.produce(topic, numbered('gone', 5));
    await kafka.changeTopic('truncate', topic, { partition: 0, before: 7 });
  });
  assert.deepEqual(await texts(device, 1), ['settings/gone 4']);
  await lossesReach(peers, 'settings', 1);

  // The new log is longer than the old one, so the position alone would look valid.
  await whileStopped(async () => {
    await kafka.deleteTopic(topic);
    await kafka.createTopic(topic);
    await kafka.produce(topic, numbered('new', 20));
  });
  assert.deepEqual(await texts(device, 20), range(20).map((i) => `settings/new ${i}`));

  await kafka.deleteTopic(topic);
  await kafka.createTopic(topic);
  await kafka.produce(topic, numbered('third', 2));
  assert.deepEqual(await texts(device, 2), ['settings/third 0', 'settings/third 1']);
});

story('a direct publish passes the tree by, and its PUBACK waits for Kafka', async () => {
  const gps = await kafka.createTopic('gps', { partitions: 4, config: { 'max.message.bytes': 100_000 } });
  const route = { name: 'gps', filter: 'cars/+/gps', topic: gps, key: '{client}', direct: true };
  const { peers: [n1], edges: [e1] } = await start({ to_kafka: [route] }, { peers: 1, edges: 1, config: { kafka: { max_memory: '16MiB' } } });
  const [car, watcher] = [await mqttClient(e1, { clientId: 'c1' }), await mqttClient(n1)];
  assert.deepEqual(await watcher.subscribe(['cars/1/gps', 'cars/+/gps', '$share/g/cars/+/gps', 'cars/#']), [0x8f, 0x8f, 0x8f, 0]);
  await publishAll(car, 'cars/1/gps', 5000, (i) => `${i}`);
  assert.deepEqual((await kafka.consume(gps)).map((r) => `${r.key} ${r.value}`), range(5000).map((i) => `c1 ${i}`));
  assert.equal(await car.publish('cars/1/gps', 'x'.repeat(150_000)), 0x97);
  await car.publish('cars/1/gps', 'retained', { retain: true });
  assert.deepEqual(await texts(watcher, 1), ['cars/1/gps retained']);
  assert.equal((await read(gps, 5001)).at(-1).value, 'retained');

  await car.subscribe('news', { qos: 1 });
  await kafka.freeze();
  const flood = await mqttClient(e1);
  try {
    car.send({ cmd: 'publish', topic: 'cars/1/gps', payload: 'waits', qos: 1, messageId: 1 });
    await watcher.publish('news', 'goes on');
    assert.deepEqual(await texts(car, 1), ['news goes on']);
    await car.ping();
    const dropped = async () => Number((await e1.metrics()).match(/^dunlin_mqtt_direct_dropped_total (\d+)$/m)[1]);
    flood.send(...range(300).map(() => ({ cmd: 'publish', topic: 'cars/2/gps', payload: 'x'.repeat(30_000), qos: 0 })));
    await until('QoS 0 is dropped', SOON, async () => (await dropped()) > 0);
    flood.send({ cmd: 'publish', topic: 'cars/2/gps', payload: 'y'.repeat(40_000), qos: 1, messageId: 1 });
    await until('the stall is reported', SOON, async () => (await routeMetric(e1, 'gps', 'stalled_seconds')) > 0, { every: 200 });
    await car.ping();
    assert.deepEqual([...car.inbox, ...flood.inbox], []);
  } finally {
    await kafka.thaw();
  }
  for (const client of [car, flood]) assert.equal((await client.take('puback', { ms: SOON })).reasonCode ?? 0, 0);
  const values = (await kafka.consume(gps)).map((r) => r.value.slice(0, 5));
  assert.deepEqual(values.filter((v) => v === 'waits' || v === 'yyyyy').sort(), ['waits', 'yyyyy']);
});
