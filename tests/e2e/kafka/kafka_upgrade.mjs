// Kafka channels beside the previous release. Under tests/release/bundles, the two also differ in their librdkafka.
import assert from 'node:assert/strict';
import { disconnectAll } from '../lib/client.mjs';
import { bundle, dunlind } from '../lib/env.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { connected } from '../lib/raw.mjs';
import { replace, whole } from '../lib/upgrade.mjs';
import { until } from '../lib/wait.mjs';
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
