// What an operator meets with routes: an upgrade, a restore, a renamed route, a full tree, an outage, and the reports of these.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { useDirectory } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { channelOf, mqttClient, NAMESPACE } from '../lib/mqtt.mjs';
import { range } from '../lib/mqtt_faults.mjs';
import { Cluster, freePort, run, story } from '../lib/peers.mjs';
import { holderOf, lossesReach, planRoutes, routeMetric, SOON, startRoutes } from '../lib/routes.mjs';
import { tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const kafka = await startKafka({ sasl: true, acl: true });
if (!kafka.own) {
  console.log('KAFKA_BOOTSTRAP is set: its users are not ours');
  process.exit(77);
}
const read = (topic, count) => kafka.consume(topic, { count, timeout: SOON / 1000 });
const findingsAt = async (peer) => (await peer.status()).health.findings;
const finds = (peer, code, reason) =>
  until(`${code} says ${reason}`, SOON, async () => (await findingsAt(peer)).find((f) => f.code === code && reason.test(f.reason)), { every: 200 });
const routeLines = async (peer) => (await tool([peer], 'status')).stdout.match(/^route: .*/gm) ?? [];
const set = (...settings) => settings.flatMap((setting) => ['--set', setting]);

/** Waits until the MQTT topic has at least @count messages, and returns their data. */
const historyReaches = (peer, topic, count) =>
  until(`${count} messages in ${topic}`, SOON, async () => {
    const { publications = [] } = await call(peer, 'history', { channel: channelOf(topic), limit: 100 });
    return publications.length >= count && publications.map((p) => p.data);
  });

async function planOnDisk(routes, options) {
  const cluster = await planRoutes(kafka.bootstrap, routes, { peers: 1, ...options });
  useDirectory(cluster.peers[0], 'always');
  return cluster;
}

story('routes work from the first start with files of an earlier release', async () => {
  const [alarms, gps, commands] = await Promise.all(['alarms', 'gps', 'commands'].map((name) => kafka.createTopic(name)));
  const cluster = await planOnDisk({
    to_kafka: [{ name: 'alarms', filter: 'alarms/#', topic: alarms }, { name: 'gps', filter: 'gps/#', topic: gps, direct: true }],
    from_kafka: [{ name: 'commands', topic: commands, to: 'cars/{key}', start: 'oldest' }],
  });
  const [n1] = cluster.peers;
  execFileSync('tar', ['-C', n1.dir, '-xzf', fileURLToPath(new URL('../../samples/0.4.0.tar.gz', import.meta.url))]);
  await cluster.start();
  await holderOf([n1], 'alarms');
  const car = await mqttClient(n1);
  assert.equal(await car.publish('alarms/7', 'early'), 0);
  assert.equal(await car.publish('gps/7', 'direct'), 0);
  assert.deepEqual((await kafka.consume(gps)).map((r) => r.value), ['direct']);
  await kafka.produce(commands, [{ key: '7', value: '1' }]);
  assert.deepEqual((await read(alarms, 1)).map((r) => r.value), ['early']);
  assert.deepEqual(await historyReaches(n1, 'cars/7', 1), [1]);
  for (const name of ['alarms', 'gps', 'commands']) assert.equal(await routeMetric(n1, name, 'losses'), 0);
});

story('a route that only edges have is listed, and a finding asks for a voter', async () => {
  const cluster = await new Cluster({ peers: 1, edges: 2, config: `namespaces: [{name: "${NAMESPACE}"}]\n` }).plan();
  for (const edge of cluster.edges)
    edge.extra = set(`kafka.brokers=${kafka.bootstrap}`, `mqtt.namespace=${NAMESPACE}`, 'mqtt.listen=none', 'mqtt.to_kafka.all.filter=#', 'mqtt.to_kafka.all.topic=all');
  await cluster.start();
  await finds(cluster.peers[0], 'routes_differ', /^n1 lacks the routes of e\d, which do not run until a voter has them$/);
  assert.deepEqual(await routeLines(cluster.peers[0]), ['route: all (export) has no holder']);
});

story('a start and a failover raise no finding about routes', async () => {
  const topic = await kafka.createTopic('calm');
  const { peers, all } = await startRoutes(kafka.bootstrap, { to_kafka: [{ name: 'calm', filter: 'calm', topic }] }, { edges: 1 });
  const calmHolder = () =>
    until('a holder', SOON, async () => {
      const running = all.filter((peer) => peer.running);
      const alarm = (await Promise.all(running.map(findingsAt))).flat().find(({ check }) => check === 'routes');
      const held = await Promise.all(running.map((peer) => routeMetric(peer, 'calm', 'held')));
      return alarm ?? running[held.indexOf(1)];
    });
  const first = await calmHolder();
  assert.ok(peers.includes(first), first.reason);
  await first.kill();
  const second = await calmHolder();
  assert.ok(peers.includes(second), second.reason);
  await until('the route has one line', SOON, async () => /^route: calm \(export\) runs at n\d, with a lag of 0 and 0 losses$/.test((await routeLines(second)).join()));
});

story('without Kafka from the start, the finding names all routes, and the log has one line', async () => {
  const routes = {
    to_kafka: [{ name: 'a', filter: 'a', topic: 'a' }, { name: 'b', filter: 'b', topic: 'b', direct: true }],
    from_kafka: [{ name: 'c', topic: 'c', to: 'c/{key}' }],
  };
  const brokers = `127.0.0.1:${await freePort()}`;
  const configs = [{}, { namespaces: [{ name: 'prices', kafka_topic: 'prices' }] }];
  const clusters = await Promise.all(configs.map((config) => startRoutes(brokers, routes, { peers: 1, config })));
  const peers = clusters.map((cluster) => cluster.peers[0]);
  for (const peer of peers) await (await mqttClient(peer)).publish('a', 'waits');
  for (const peer of peers) {
    await finds(peer, 'route_stalled', /^the route . has been stalled at n1 for \d+ s \(likewise ., .\).*: Kafka is not reached/);
    const { stdout } = await tool([peer], 'status');
    assert.equal(stdout.match(/^route: . \(\w+\) is stalled at n1/gm).length, 3);
    assert.match(stdout, /^backlog: .* for MQTT sessions or exports/m);
    assert.equal(peer.log.filter((line) => / kafka_down /.test(line)).length, 1);
  }
});

story('the finding names the missing topic of each route, and a direct route is shown at every peer', async () => {
  const route = (name, topic, direct = false) => ({ name, filter: name, topic, direct });
  const routes = [route('a', 'no-x'), route('b', 'no-y'), route('c', 'no-z', true), route('d', 'no-x'), route('e', await kafka.createTopic('there'), true)];
  const [n1] = (await startRoutes(kafka.bootstrap, { to_kafka: routes }, { peers: 1, edges: 1 })).peers;
  await finds(n1, 'route_stalled', /^the route a .*\(likewise d\): Kafka has no topic no-x;.* b is stalled too: Kafka has no topic no-y;.* c is stalled too: Kafka has no topic no-z;/);
  const lines = ['c (direct) is stalled at n1 and 1 more', 'e (direct) runs at every peer'].map((it) => `route: ${it}; its holder is n1, with a lag of 0 and 0 losses`);
  await until('the direct routes are shown', SOON, async () => (await routeLines(n1)).filter((line) => lines.includes(line)).length === 2, { every: 200 });
});

story('an export keeps the order in a topic with a small limit, and also runs if it may not ask for that', async () => {
  const librdkafka = { 'security.protocol': 'sasl_plaintext', 'sasl.mechanisms': 'PLAIN', 'sasl.username': kafka.user, 'sasl.password': kafka.password };
  const secret = await kafka.createTopic('secret');
  await kafka.changeTopic('allow', secret, { to: 'write' });
  const writer = await startRoutes(kafka.sasl, { to_kafka: [{ name: 'secret', filter: 'a', topic: secret }] }, { peers: 1, config: { kafka: { librdkafka } } });
  await (await mqttClient(writer.peers[0])).publish('a', 'written');
  assert.equal((await read(secret, 1))[0].value, 'written');

  // After the restart, the whole backlog is there before the producer has asked anything. Of its batches, only the last would fit.
  const cluster = await planOnDisk({ to_kafka: [{ name: 'small', filter: 'a', topic: 'small' }] });
  const [n1] = (await cluster.start()).peers;
  await holderOf([n1], 'small');
  const device = await mqttClient(n1);
  await Promise.all(range(200).map((i) => device.publish('a', `${i}`.padEnd(500))));
  await n1.terminate();
  await kafka.createTopic('small', { config: { 'max.message.bytes': 30_000 } });
  await n1.start().ready();
  assert.deepEqual((await read('small', 200)).map((r) => Number(r.value)), range(200));
  assert.equal(n1.log.find((line) => /kafka_publish_failed .*too large/i.test(line)), undefined);
});

story('after a restore, the export goes on, and the import takes the later records again', async () => {
  const [out, into] = [await kafka.createTopic('out'), await kafka.createTopic('into')];
  const cluster = await planOnDisk({
    to_kafka: [{ name: 'out', filter: 'out', topic: out }],
    from_kafka: [{ name: 'into', topic: into, to: 'in/{key}', start: 'oldest' }],
  });
  const [n1] = (await cluster.start()).peers;
  const store = async (...words) => assert.equal((await run(dunlin, ['store', ...words]).exited).status, 0);
  async function passBothWays(n) {
    await holderOf([n1], 'out');
    await (await mqttClient(n1)).publish('out', `${n}`);
    await kafka.produce(into, [{ key: 'k', value: `${n}` }]);
    assert.deepEqual(await historyReaches(n1, 'in/k', n + 1), range(n + 1));
    return until(`${n} is exported`, SOON, async () => {
      const records = await kafka.consume(out);
      return records.at(-1)?.value === `${n}` && records;
    }, { every: 200 });
  }
  await passBothWays(0);
  await store('backup', n1.dir, `${n1.dir}.backup`);
  const before = await passBothWays(1);
  await n1.kill();
  await store('restore', n1.dir, `${n1.dir}.backup`, '--replace');
  await n1.start().ready();
  const records = await passBothWays(2);
  assert.deepEqual([...new Set(records.map((r) => r.value))], ['0', '1', '2']);
  const epochOf = (record) => record.headers['dunlin-position'].split(':')[0];
  assert.notEqual(epochOf(records.at(-1)), epochOf(before.at(-1)));
  assert.equal(records[before.length].headers['dunlin-gap'], 'true');
  assert.deepEqual([await lossesReach([n1], 'out', 1), await routeMetric(n1, 'into', 'losses')], [1, 0]);
});

story('an import that the tree refuses waits, and no later record overtakes it', async () => {
  const topic = await kafka.createTopic('settings');
  const route = { name: 'settings', topic, to: 'settings/{key}', retain: true, start: 'oldest' };
  const { peers: [n1] } = await startRoutes(kafka.bootstrap, { from_kafka: [route] }, { peers: 1, config: { store: { state_memory: '1MiB' } } });
  await kafka.produce(topic, [{ key: 'old', value: '0' }]);
  await historyReaches(n1, 'settings/old', 1);
  const device = await mqttClient(n1);
  let fillers = 0;
  while ((await device.publish(`filler/${fillers}`, 'x'.repeat(50_000), { retain: true })) === 0) assert.ok(++fillers < 100);
  // The second record enlarges no value, so the tree alone would take it.
  await kafka.produce(topic, [{ key: 'new', value: '1' }, { key: 'old', value: '2' }]);
  await finds(n1, 'route_stalled', /^the route settings .*the tree has no room/);
  assert.deepEqual(await historyReaches(n1, 'settings/old', 1), [0]);

  const watcher = await mqttClient(n1);
  await watcher.subscribe('settings/#', { qos: 1 });
  for (const i of range(fillers)) await device.publish(`filler/${i}`, '', { retain: true });
  assert.deepEqual((await watcher.messages(3, SOON)).map((m) => m.text), ['0', '1', '2']);
  await until('the finding ends', SOON, async () => (await findingsAt(n1)).every(({ check }) => check !== 'routes'), { every: 200 });
  assert.equal(await routeMetric(n1, 'settings', 'losses'), 0);
});

story('the backlog of a renamed export is dropped with a warning', async () => {
  const route = { name: 'old', filter: 'a', topic: 'missing' };
  const [n1] = (await (await planOnDisk({ to_kafka: [route] })).start()).peers;
  await holderOf([n1], 'old');
  const device = await mqttClient(n1);
  for (const i of range(3)) await device.publish('a', `${i}`);
  await n1.terminate();
  Object.assign(route, { name: 'new', filter: 'b' });
  await n1.start().ready();
  await n1.logged(/ route_dropped route=old messages=3 why=/, 2 * SOON);
  await until('the backlog is gone', SOON, async () => !/^backlog:/m.test((await tool([n1], 'status')).stdout));
});

story('a session whose filter has become a direct route gets its waiting messages, and the log tells of it', async () => {
  const route = { name: 'gps', filter: 'gps/#', topic: await kafka.createTopic('later') };
  const [n1] = (await (await planOnDisk({ to_kafka: [route] })).start()).peers;
  const office = () => mqttClient(n1, { version: 4, clientId: 'office', clean: false });
  await (await office()).subscribe('gps/+', { qos: 1 });
  await n1.terminate();
  await n1.start().ready();
  await (await mqttClient(n1)).publish('gps/1', 'waits');
  await n1.terminate();
  route.direct = true;
  await n1.start().ready();
  assert.equal((await (await office()).messages(1, SOON))[0].text, 'waits');
  await n1.logged(/ mqtt_refused client="office" .* topic="gps\/\+" .*by a direct route/);
});
