// Kafka channels beside the previous release, also together with MQTT.
// Under tests/release/bundles, the two releases differ in their librdkafka too.
import assert from 'node:assert/strict';
import { disconnectAll, sdkClient } from '../lib/client.mjs';
import { useDirectory } from '../lib/disk.mjs';
import { bundle, dunlind } from '../lib/env.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { planMqtt } from '../lib/mqtt.mjs';
import { CONFIG, range } from '../lib/mqtt_faults.mjs';
import { Load, SLOW_MS } from '../lib/mqtt_load.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { connected } from '../lib/raw.mjs';
import { holderOf } from '../lib/routes.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { startLoad, succeeds } from '../lib/voters.mjs';
import { sleep, until } from '../lib/wait.mjs';
import { SOON, listen } from './stories/helpers.mjs';

const previous = release();
const kafka = await startKafka();

story('peers of both releases agree on epochs, also after the topic is created again', async () => {
  const topic = await kafka.createTopic('orders');
  const channel = `/${topic}/k`;
  const config = `client: {insecure: true}\nkafka: {brokers: [${kafka.bootstrap}], topics: [${topic}]}`;
  const cluster = await new Cluster({ config }).plan();
  const { peers } = cluster;
  for (const peer of peers) peer.program = previous.dunlind;
  await cluster.start(SOON);
  const listeners = peers.map((peer) => listen(peer, channel));
  const sent = [];
  const produce = () => kafka.produce(topic, [{ key: 'k', value: `${sent.push(sent.length + 1)}` }]);
  async function allGet(gaps) {
    for (const it of listeners) await it.subscribed();
    await produce();
    await until('all have the record', SOON, () => listeners.every((it) => it.data().includes(sent.length)));
    for (const it of listeners) assert.deepEqual([it.lost, it.data()], [gaps, sent]);
  }
  async function upgrade(peer) {
    await replace(peer, dunlind);
    await produce();
    await whole(peers);
  }
  const epochAt = (peer) =>
    until('the peer serves the channel', SOON, async () =>
      (await (await connected(peer)).ask({ subscribe: { channel } })).subscribe.epoch);

  await allGet(0);
  await upgrade(peers[0]);
  await allGet(0);

  await kafka.deleteTopic(topic);
  await kafka.createTopic('orders');
  await until('every client is told of the gap', SOON, () => listeners.every((it) => it.lost > 0));
  await allGet(1);
  assert.equal(await epochAt(peers[0]), await epochAt(peers[1]));

  for (const peer of peers.slice(1)) await upgrade(peer);
  await allGet(1);
  disconnectAll();

  if (!bundle) return; // the other builds have this setting by default
  peers[0].extra = [...peers[0].extra, '--set', 'kafka.topic_ids=true'];
  await upgrade(peers[0]);
  assert.notEqual(await epochAt(peers[0]), await epochAt(peers[1]));
  await until('the difference is a finding', SOON, async () =>
    (await peers[1].status()).health.findings.some(({ reason }) => reason.includes("n1 uses Kafka's topic ids")));
});

story('channels, Kafka and MQTT sessions under load lose nothing in an upgrade, the way back, and a second upgrade', async (t) => {
  const [prices, readings] = [await kafka.createTopic('prices'), await kafka.createTopic('readings')];
  const config = {
    ...CONFIG,
    namespaces: [{ name: '', history_size: 100_000, history_ttl: '1h', force_recovery: true }],
    kafka: { brokers: [kafka.bootstrap], topics: [prices] },
  };
  const cluster = await planMqtt({ config, edges: 1, tree: { history_size: 1_000_000 } });
  const { all, peers: voters } = cluster;
  for (const peer of all) peer.program = previous.dunlind;
  for (const peer of voters) useDirectory(peer, 'always');
  await cluster.start(SOON);

  const load = await startLoad(all);
  const devices = new Load(t, all);
  for (const holdMs of [0, 0, SLOW_MS]) await devices.addReceiver({ filter: 'load/#', holdMs });
  const asleep = await devices.addReceiver({ filter: 'load/+' });
  await asleep.stop();
  for (const sender of devices.senders) sender.start();
  const listeners = all.map((peer, i) => listen(peer, `/${prices}/k`, { client: sdkClient([...all.slice(i), ...all.slice(0, i)]) }));
  for (const it of listeners) await it.subscribed();
  let [produced, producing] = [0, true];
  t.after(() => (producing = false));
  const producer = (async () => {
    for (; producing; await sleep(20)) await kafka.produce(prices, [{ key: 'k', value: `${produced++}` }]);
  })();
  await listeners[0].gets(1);

  async function roll(program, killed) {
    for (const peer of all) {
      await step(all, load, peer, program, { kill: peer === killed });
      await devices.goesOn();
    }
  }
  await roll(dunlind, voters[1]);
  await roll(previous.dunlind, voters[2]);
  await roll(dunlind);
  await succeeds(voters, 'cluster', 'upgrade');
  config.mqtt = { to_kafka: [{ name: 'readings', filter: 'load/#', topic: readings }] };
  await roll(dunlind);
  await kafka.consume(readings, { count: 1, timeout: SOON / 1000 });
  const sentBeforeExport = devices.senders.map(({ sent }) => sent);
  await step(all, load, await holderOf(all, 'readings'), dunlind, { kill: true });
  await devices.goesOn();

  producing = false;
  await Promise.all([producer, load.finish()]);
  for (const it of listeners) {
    await it.gets(produced);
    assert.deepEqual([it.lost, it.data()], [0, range(produced)]);
  }
  await devices.addReceiver({ id: asleep.id, version: asleep.version, isSubscribed: true });
  const receivers = devices.receivers.filter((receiver) => receiver !== asleep);
  await devices.expectAll(receivers.map((receiver) => [receiver]));
  const exported = async () => (await kafka.consume(readings)).map(({ headers, value }) => [headers['dunlin-topic'], Number(value)]);
  function expectOrder(got, skipped = []) {
    for (const [i, { topic, sent }] of devices.senders.entries()) {
      const firstCopies = new Set(got.filter(([from]) => from === topic).map(([, number]) => number));
      const first = skipped[i] ?? 0;
      assert.deepEqual([...firstCopies].filter((number) => number >= first), range(sent).slice(first), topic);
    }
    return true;
  }
  for (const { got } of receivers) expectOrder(got);
  await until('Kafka has every reading', SOON, async () => expectOrder(await exported(), sentBeforeExport), { every: 500 });
  console.log(`${load.publisher.acked} publishes and ${produced} records`);
  disconnectAll();
});
