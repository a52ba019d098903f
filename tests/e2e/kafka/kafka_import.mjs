// Routes whose configuration or holder changes, and what an import skips or asks of Kafka.
import assert from 'node:assert/strict';
import { call } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { KafkaPath } from '../lib/kafka_path.mjs';
import { channelOf, mqttClient } from '../lib/mqtt.mjs';
import { range } from '../lib/mqtt_faults.mjs';
import { strictCheck } from '../lib/open_faults.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { holderOf, lossesReach, SOON, startRoutes } from '../lib/routes.mjs';
import { until } from '../lib/wait.mjs';

const PROBE = -1;
const kafka = await startKafka();
const tree = { history_size: 1000, history_ttl: '1h' };
const importOf = (topic, more) => ({ name: 'in', topic, to: 'in/all', ...more });
const produce = (topic, values, more) => kafka.produce(topic, values.map((value) => ({ value: `${value}`, ...more })));

async function imported(peer) {
  const { publications = [] } = await call(peer, 'history', { channel: channelOf('in/all'), limit: 1000 });
  return publications.map((p) => p.data);
}

/** Waits until @last is imported, and returns all that is. */
const importedUpTo = (peer, last) =>
  until(`${last} is imported`, SOON, async () => {
    const values = await imported(peer);
    return values.includes(last) && values;
  });

async function restart(peer) {
  await peer.terminate();
  await peer.start().ready(SOON);
}

story('an import with a new topic skips nothing that is written during the rolling restart', async () => {
  const [before, after] = [await kafka.createTopic('before'), await kafka.createTopic('after')];
  const route = importOf(before, { start: 'oldest' });
  const { peers } = await startRoutes(kafka.bootstrap, { from_kafka: [route] }, { tree });
  await produce(before, [1]);
  await importedUpTo(peers[0], 1);
  const holder = await holderOf(peers, 'in');
  await produce(after, [0]);
  Object.assign(route, { topic: after, start: 'newest' });
  const [first, second] = peers.filter((peer) => peer !== holder);
  await restart(first);
  await until('the new topic is read', SOON, async () => {
    await produce(after, [PROBE]);
    return (await imported(first)).includes(PROBE);
  }, { every: 200 });
  await produce(after, [2]);
  await restart(second);
  await produce(before, [3]);
  await importedUpTo(first, 3);
  await restart(holder);
  await produce(after, [4]);
  assert.deepEqual((await importedUpTo(first, 4)).filter((value) => value !== PROBE).sort(), [1, 2, 3, 4]);
});

story('an import that returns to its old topic goes on where it was, and reports each change', async () => {
  const topics = [await kafka.createTopic('one'), await kafka.createTopic('other')];
  const route = importOf(topics[0], { start: 'oldest' });
  const { peers: [peer] } = await startRoutes(kafka.bootstrap, { from_kafka: [route] }, { peers: 1, tree, config: { store: { dir: scratchDir() } } });
  for (const i of range(3)) {
    route.topic = topics[i % 2];
    if (i !== 0) await restart(peer);
    await produce(route.topic, [i]);
    assert.deepEqual(await importedUpTo(peer, i), range(i + 1));
  }
  assert.equal(await lossesReach([peer], 'in', 1), 1);
  for (const topic of topics) await peer.logged(new RegExp(`route_loss route=in topic=${topic} .*the topic has changed`));
});

story('a truncation at a takeover repeats nothing, although the topic was once missing', async () => {
  const path = await new KafkaPath().start(kafka.bootstrap);
  const { peers } = await startRoutes(path.bootstrap, { from_kafka: [importOf('late')] }, { tree });
  const holder = await holderOf(peers, 'in');
  const others = peers.filter((peer) => peer !== holder);
  await holder.logged(/route_stalled .*no topic late/, SOON);
  const time = Date.now() - 60_000;
  await produce(await kafka.createTopic('late'), range(5), { time });
  await importedUpTo(others[0], 4);

  // For a peer that is cut off meanwhile, a shorter copy of the log is a truncation.
  path.cut();
  await holder.kill();
  await kafka.deleteTopic('late');
  await produce(await kafka.createTopic('late'), range(3), { time });
  path.open();
  await lossesReach(others, 'in', 1);
  await produce('late', [5]);
  assert.deepEqual(await importedUpTo(others[0], 5), range(6));
});

story('a topic that is created again just after its first records is read from its beginning', async () => {
  const topic = await kafka.createTopic('young');
  const path = await new KafkaPath().start(kafka.bootstrap);
  const { peers } = await startRoutes(path.bootstrap, { from_kafka: [importOf(topic, { start: 'oldest' })] }, { tree });
  const holder = await holderOf(peers, 'in');
  const others = peers.filter((peer) => peer !== holder);
  await until('the empty log is read', SOON, () => path.fetches > 0);
  const device = await mqttClient(holder);
  await device.subscribe('in/all');
  await Promise.all([produce(topic, range(5)), device.messages(1).then(() => path.cut())]);
  await importedUpTo(others[0], 4);
  await holder.kill();
  await kafka.deleteTopic(topic);
  await until('the name is free', SOON, () => kafka.createTopic('young'));
  await produce(topic, range(15).slice(5));
  path.open();
  assert.deepEqual(await importedUpTo(others[0], 14), range(15));
  assert.equal(await lossesReach(others, 'in', 1), 1);
});

story('a broker that still believes it leads makes an import repeat nothing', async () => {
  const topic = await kafka.createTopic('stale');
  const path = await new KafkaPath().start(kafka.bootstrap);
  const { peers: [peer] } = await startRoutes(path.bootstrap, { from_kafka: [importOf(topic, { start: 'oldest' })] }, { peers: 1, tree });
  await produce(topic, range(5));
  await importedUpTo(peer, 4);
  path.staleEnds = 2; // One check asks for the end twice.
  await until('a check has met it', SOON, () => path.staleEnds === 0);
  await produce(topic, [5]);
  assert.deepEqual(await importedUpTo(peer, 5), range(6));
  assert.deepEqual(peer.log.filter((line) => line.includes(' route_loss ')), []);
});

story('a topic that is created again and filled during one check loses no record', async () => {
  const topic = await kafka.createTopic('swift');
  const path = await new KafkaPath().start(kafka.bootstrap);
  const { peers: [peer] } = await startRoutes(path.bootstrap, { from_kafka: [importOf(topic, { start: 'oldest' })] }, { peers: 1, tree });
  await produce(topic, range(5));
  await importedUpTo(peer, 4);
  path.delayBeginnings();
  await until('the last question of a check waits', SOON, () => path.heldFrames > 0);
  await kafka.deleteTopic(topic);
  await until('the name is free', SOON, () => kafka.createTopic('swift'));
  await produce(topic, range(15).slice(5));
  path.open();
  await lossesReach([peer], 'in', 1);
  await produce(topic, [15]);
  await importedUpTo(peer, 5);
  const values = await importedUpTo(peer, 15);
  assert.deepEqual(new Set(values), new Set(range(16)));
  strictCheck('e2e/kafka_import/swift_refill', () => assert.deepEqual(values, range(16), `${values}`));
});

story('a topic that is created again while no voter runs is reported, whatever its timestamps', async () => {
  const names = ['ahead', 'backdated', 'unread'];
  const topics = await Promise.all(names.map((name) => kafka.createTopic(name)));
  const [ahead, backdated, unread] = topics;
  const routes = names.map((name, i) => importOf(topics[i], { name, start: 'oldest' }));
  const { peers: [peer] } = await startRoutes(kafka.bootstrap, { from_kafka: routes }, { peers: 1, tree, config: { store: { dir: scratchDir() } } });
  await produce(ahead, [0], { time: Date.now() + 600_000 });
  await produce(backdated, [1]);
  for (const value of [0, 1]) await importedUpTo(peer, value);
  await peer.terminate();
  await produce(unread, [2]);
  for (const [i, name] of names.entries()) {
    await kafka.deleteTopic(topics[i]);
    await until('the name is free', SOON, () => kafka.createTopic(name));
  }
  await produce(ahead, [10, 11]);
  await produce(backdated, [20, 21], { time: Date.now() - 600_000 });
  await produce(unread, [30, 31]);
  await peer.start().ready(SOON);
  for (const value of [11, 21, 31]) await importedUpTo(peer, value);
  for (const name of names) {
    const isReported = peer.log.some((line) => line.includes(` route_loss route=${name} `));
    strictCheck('e2e/kafka_import/unseen_successor', () => assert.ok(isReported, `no loss is reported for the topic ${name}`));
  }
});

story('an import warns of the records with its own header that no export has put there', async () => {
  const [alarms, commands] = [await kafka.createTopic('alarms'), await kafka.createTopic('commands')];
  const { peers: [peer] } = await startRoutes(kafka.bootstrap, {
    to_kafka: [{ name: 'alarms', filter: 'alarms', topic: alarms }],
    from_kafka: [importOf(commands, { start: 'oldest' }), importOf(alarms, { name: 'both', start: 'oldest' })],
  }, { peers: 1, tree });
  await (await mqttClient(peer)).publish('alarms', '0');
  const [{ headers }] = await kafka.consume(alarms, { count: 1, timeout: SOON / 1000 });
  await produce(alarms, [1]);
  await importedUpTo(peer, 1);
  await produce(commands, [2, 3], { headers });
  await produce(commands, [4]);
  assert.deepEqual(await importedUpTo(peer, 4), [1, 4]);
  await peer.logged(/route_own_record_skipped route=in .*offset=0 .*remove the header dunlin-cluster/);
  assert.equal(peer.log.filter((line) => /route_own_record_skipped/.test(line)).length, 1);
});

story('records in many quiet partitions share their checks', async (t) => {
  const partitions = 100;
  const topic = await kafka.createTopic('sparse', { partitions });
  const path = await new KafkaPath().start(kafka.bootstrap);
  const { peers: [peer] } = await startRoutes(path.bootstrap, { from_kafka: [importOf(topic, { start: 'oldest' })] }, { peers: 1, tree });
  await produce(topic, [PROBE]);
  await importedUpTo(peer, PROBE);
  await until('the last check is out of date', SOON, () => performance.now() - path.offsetsAskedAt > 500);
  const before = path.offsetRequests;
  await kafka.produce(topic, range(partitions).map((partition) => ({ value: `${partition}`, partition })));
  for (const i of range(partitions)) await importedUpTo(peer, i);
  const requests = path.offsetRequests - before;
  t.diagnostic(`${requests} requests for offsets`);
  assert.ok(requests < 2 * partitions, `${requests} requests, and a check takes five`);
});

story('an export whose filter widens keeps a backlog of any size', async () => {
  const count = 20_000;
  const route = { name: 'wider', filter: 'a/1', topic: 'missing' };
  const { peers: [peer] } = await startRoutes(kafka.bootstrap, { to_kafka: [route] }, { peers: 1, config: { store: { dir: scratchDir() } } });
  await holderOf([peer], 'wider');
  const device = await mqttClient(peer);
  for (let from = 0; from < count; from += 100) {
    device.send(...range(99).map((i) => ({ cmd: 'publish', topic: 'a/1', payload: `${from + i}`, qos: 0 })));
    await device.publish('a/1', `${from + 99}`);
  }
  Object.assign(route, { filter: 'a/#', topic: await kafka.createTopic('wider') });
  await restart(peer);
  const [first] = await kafka.consume(route.topic, { count: 1, timeout: SOON / 1000 });
  assert.deepEqual([first.value, first.headers['dunlin-gap']], ['0', undefined]);
  await until('all is exported', SOON, async () => (await kafka.describeTopic(route.topic)).partitions[0].end === count);
});
