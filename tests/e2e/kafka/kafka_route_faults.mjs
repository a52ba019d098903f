// All three routes, while peers and brokers are killed and frozen. The Java client reads and writes Kafka's side.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { channelOf, mqttClient } from '../lib/mqtt.mjs';
import { anyOf, Sender } from '../lib/mqtt_devices.mjs';
import { range } from '../lib/mqtt_faults.mjs';
import { story } from '../lib/peers.mjs';
import { drained, holderOf, routeMetric, SOON, startRoutes } from '../lib/routes.mjs';
import { sleep, until } from '../lib/wait.mjs';

const kafka = await startKafka({ nodes: 3 });
const createTopic = (name) => kafka.createTopic(name, { partitions: 4, replicas: 3, config: { 'min.insync.replicas': 2 } });

/** The values of each key, without the repeats that a consumer drops by dunlin-position. */
function firstCopies(records) {
  const [values, last] = [new Map(), new Map()];
  for (const { key, value, headers } of records) {
    const offset = Number(headers['dunlin-position'].split(':')[1]);
    assert.equal(headers['dunlin-gap'], undefined);
    if (offset <= (last.get(key) ?? 0)) continue;
    last.set(key, offset);
    values.set(key, values.get(key) ?? []).get(key).push(value);
  }
  return values;
}

story('through kills and freezes, nothing acknowledged is lost and nothing is imported twice', async (t) => {
  const [faults, keys] = [pick(4, 8, 30), range(40).map((i) => `car${i}`)];
  const [load, gps, online, commands] = await Promise.all(['load', 'gps', 'online', 'commands'].map(createTopic));
  const { peers, all } = await startRoutes(kafka.bootstrap, {
    events_topic: '$SYS/connections',
    to_kafka: [
      { name: 'load', filter: 'load/#', topic: load },
      { name: 'gps', filter: 'gps/#', topic: gps, direct: true },
      { name: 'online', filter: '$SYS/connections', topic: online, key: '{topic}' },
    ],
    from_kafka: [{ name: 'commands', topic: commands, to: 'cars/{key}', start: 'oldest' }],
  }, { edges: 1, tree: { history_size: 1_000_000, history_ttl: '1h' } });
  const senderOf = (id, qos, topic) => Object.assign(new Sender(all, { id, qos, version: qos === 2 ? 5 : 4 }), { topic }).start();
  const exported = range(3).map((i) => senderOf(`e${i}`, 2, `load/${i}`));
  const direct = range(3).map((i) => senderOf(`d${i}`, 1, `gps/${i}`));
  const senders = [...exported, ...direct];
  let [rounds, isOver, partitions] = [0, false, 4];
  const producing = (async () => {
    for (; !isOver; rounds++) {
      // A fixed partition keeps a key's order when partitions are added; the last one is for the new ones.
      await kafka.produce(commands, keys.map((key, i) => ({ key, value: `${rounds}`, partition: i === 0 ? partitions - 1 : i % 4 })));
      await sleep(500); // This paces the load.
    }
  })();

  const imported = async (key) => {
    const { publications = [] } = await call(peers[0], 'history', { channel: channelOf(`cars/${key}`), limit: 1000 });
    return publications.map((p) => p.data);
  };
  const kinds = {
    async killHolder() {
      const name = anyOf(['load', 'commands']);
      const holder = await holderOf(peers, name);
      await holder.kill();
      const begun = performance.now();
      await holderOf(peers, name);
      t.diagnostic(`${name} has another holder after ${Math.round(performance.now() - begun)} ms`);
      await holder.start().ready(SOON);
    },
    async freezeHolder() {
      const name = anyOf(['load', 'commands']);
      const holder = await holderOf(peers, name);
      await holder.pause();
      await holderOf(peers.filter((peer) => peer !== holder), name);
      holder.resume();
      await holder.ready(SOON);
    },
    async killBroker() {
      const { node } = anyOf(kafka.nodes);
      await kafka.kill(node);
      await kafka.restart(node);
    },
    async stopPeer() {
      const peer = anyOf(all);
      await (Math.random() < 0.5 ? peer.kill() : peer.terminate());
      await peer.start().ready(SOON);
    },
    async freezeBroker() {
      const { node } = anyOf(kafka.nodes);
      await kafka.freeze(node);
      await until('the frozen broker leads nothing', 2 * SOON, async () => {
        const about = await kafka.describeTopic(load).catch(() => {}); // It may have asked that broker.
        return about?.partitions.every(({ leader, in_sync: inSync }) => leader !== node && !inSync.includes(node));
      }, { every: 500 });
      await kafka.thaw(node);
    },
    async addPartition() {
      await kafka.changeTopic('grow', commands, { partitions: partitions + 1 });
      await until('the partition has a leader', SOON, async () => (await kafka.describeTopic(commands)).partitions.length > partitions);
    },
  };
  for (const i of range(faults)) {
    const before = senders.map((sender) => sender.sent);
    await until('all devices get on', 2 * SOON, () => senders.every((sender, k) => sender.fault ?? sender.sent > before[k] + 50));
    const kind = Object.keys(kinds)[i % 6];
    await kinds[kind]();
    if (kind === 'addPartition') partitions++;
  }
  isOver = true;
  await producing;
  for (const sender of senders) sender.isPaused = true;
  await until('all is acknowledged', 2 * SOON, () => senders.every((sender) => sender.fault ?? sender.inFlight.size === 0));
  await Promise.all(senders.map((sender) => sender.stop()));
  for (const sender of senders) assert.ifError(sender.fault);

  await until('all records are imported', 2 * SOON, async () => (await Promise.all(keys.map(imported))).every((got) => got.length >= rounds), { every: 500 });
  for (const key of keys.slice(1)) assert.deepEqual(await imported(key), range(rounds), key);
  assert.deepEqual((await imported(keys[0])).sort((a, b) => a - b), range(rounds));

  const loaded = await until('all messages are exported', 2 * SOON, async () => {
    const values = firstCopies(await kafka.consume(load));
    return exported.every(({ topic, sent }) => values.get(topic).at(-1) === `${sent - 1}`) && values;
  }, { every: 500 });
  for (const { topic, sent } of exported) assert.deepEqual(loaded.get(topic).map(Number), range(sent), topic);
  const positions = await kafka.consume(gps);
  for (const { topic, sent } of direct)
    assert.equal(new Set(positions.filter((r) => r.key === topic).map((r) => r.value)).size, sent, topic);

  await drained(peers, 'online', 2 * SOON);
  const events = firstCopies(await kafka.consume(online)).get('$SYS/connections').map((text) => JSON.parse(text));
  for (const { id } of senders) {
    const own = events.filter((e) => e.client_id === id).map((e) => e.event);
    assert.deepEqual(own, range(Math.max(own.length, 1)).map((i) => (i % 2 === 0 ? 'connected' : 'disconnected')), id);
  }
  for (const name of ['load', 'online', 'commands']) assert.equal(await routeMetric(await holderOf(peers, name), name, 'losses'), 0, name);
  t.diagnostic(`${faults} faults; ${senders.reduce((sum, s) => sum + s.sent, 0)} publishes; ${rounds * keys.length} imports`);
});

story('while Kafka is stopped, devices notice nothing, and the export then delivers all', async (t) => {
  const [seconds, rate] = [pick(15, 15, 300), 1000];
  const topic = await createTopic('outage');
  const { peers } = await startRoutes(kafka.bootstrap, { to_kafka: [{ name: 'outage', filter: 'outage', topic }] });
  const device = await mqttClient(peers[0]);
  await device.publish('outage', '0');
  await kafka.consume(topic, { count: 1, timeout: SOON / 1000 });
  await kafka.kill();
  let sent = 1;
  for (const begun = performance.now(); sent <= seconds * rate; await sleep(10)) {
    const due = Math.min(((performance.now() - begun) * rate) / 1000, seconds * rate);
    while (sent <= due) device.send({ cmd: 'publish', topic: 'outage', payload: `${sent++}`.padEnd(200), qos: 0 });
  }
  assert.equal(await device.publish('outage', `${sent++}`), 0);
  const stall = await until('the stall is reported', SOON, async () => (await peers[1].status()).health.findings.find((f) => f.code === 'route_stalled'));
  t.diagnostic(JSON.stringify(stall));
  await kafka.restart();
  await drained(peers, 'outage', 2 * SOON);
  // One answer with all records would take the tool minutes.
  const { partition, end } = (await kafka.describeTopic(topic)).partitions.find((p) => p.end > 0);
  const pages = [];
  for (let from = 0; from < end; from += 5000) pages.push(await kafka.consume(topic, { partition, from, count: Math.min(5000, end - from) }));
  assert.deepEqual(firstCopies(pages.flat()).get('outage').map(Number), range(sent));
  assert.equal(device.isClosed, false);
});
