// Patterns over Kafka topics while allow_wildcards is rolled out. An edge that reads no Kafka needs a voter that allows them.
import assert from 'node:assert/strict';
import { sdkClient } from '../lib/client.mjs';
import { dunlind } from '../lib/env.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { replace, whole } from '../lib/upgrade.mjs';
import { until } from '../lib/wait.mjs';
import { Watcher } from '../lib/watcher.mjs';

const SOON = 60_000;
const WILDCARDS = ['--set', 'namespaces.orders.allow_wildcards=true'];
const kafka = await startKafka();

story('a pattern at an edge waits for a voter that allows it, while a channel loses nothing', async () => {
  const topic = await kafka.createTopic('orders', { partitions: 3 });
  const config = (peer) => `
client: {insecure: true}
kafka: {brokers: [${kafka.bootstrap}], read: ${peer.name !== 'e1'}}
namespaces: [{name: orders, kafka_topic: ${topic}, force_recovery: true, history_size: 100, history_ttl: 5m}]
`;
  const cluster = await new Cluster({ config, edges: 1 }).plan();
  const { all, peers: voters, edges: [e1] } = cluster;
  e1.extra = [...e1.extra, ...WILDCARDS];
  await cluster.start(SOON);

  const [channel, pattern] = ['orders:eu/0', 'orders:eu/+'].map((name) => new Watcher(sdkClient([e1]), name));
  await until('the channel is subscribed', SOON, () => channel.starts.length > 0);
  const { error } = await (await connected(e1)).ask({ subscribe: { channel: 'orders:#' } });
  assert.match(error.message, /voter does not offer the pattern; give it allow_wildcards/);
  assert.equal(error.temporary, true);

  const sent = [];
  const send = async () => {
    sent.push(sent.length);
    await kafka.produce(topic, ['eu/0', 'eu/1', 'eu/2', 'us/0'].map((key) => ({ key, value: `${sent.at(-1)}` })));
    await until('the channel has the record', SOON, () => channel.got.length >= sent.length);
  };
  for (const peer of voters) {
    await send();
    peer.extra = [...peer.extra, ...WILDCARDS];
    await replace(peer, dunlind);
    await whole(all);
  }
  await until('the SDK has subscribed to the pattern by itself', SOON, () => pattern.starts.length > 0);
  await send();
  await until('the pattern has the last records', SOON, () => [0, 1, 2].every((i) => pattern.latest.get(`orders:eu/${i}`) === sent.at(-1)));
  assert.equal(pattern.latest.size, 3);
  assert.deepEqual(channel.got.map(({ data }) => data), sent);
  assert.deepEqual([channel.gaps, pattern.gaps], [0, 0]);
});
