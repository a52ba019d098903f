// Three brokers: leaders change, a partition is left without one, and a peer reads from followers.
import assert from 'node:assert/strict';
import { disconnectAll, sdkClient } from '../lib/client.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';
import { SOON, becomes, listen, metric, reaches, startPeer } from './stories/helpers.mjs';

const KEYS = 30;
const selector = 'org.apache.kafka.common.replica.RackAwareReplicaSelector';
const kafka = await startKafka({ nodes: 3, set: { 'replica.selector.class': selector } });
if (!kafka.own) {
  console.log('skipped: KAFKA_BOOTSTRAP is set, and its nodes are not ours to end');
  process.exit(77);
}
const leadersOf = async (topic) => (await kafka.describeTopic(topic)).partitions.map(({ leader }) => leader);
const inSync = (topic) =>
  until('all replicas are in sync', SOON, async () =>
    (await kafka.describeTopic(topic)).partitions.every((p) => p.in_sync.length === p.replicas.length));

async function listenToAll(peer, topic) {
  const client = sdkClient([peer]);
  const all = Array.from({ length: KEYS }, (_, i) => listen(peer, `/${topic}/k${i}`, { client }));
  for (const it of all) await it.subscribed();
  return all;
}

story('no record is lost or repeated when leaders change, at leaders and at followers', async () => {
  await kafka.createTopic('prices', { partitions: 6 });
  const settings = `brokers: [${kafka.bootstrap}], topics: [prices]`;
  const plain = await startPeer(`kafka: {${settings}}`);
  const near = await startPeer(`kafka: {${settings}, librdkafka: {client.rack: rack2}}`);
  const listeners = [...(await listenToAll(plain, 'prices')), ...(await listenToAll(near, 'prices'))];
  let rounds = 0;
  const produce = () => kafka.generate('prices', { count: KEYS, from: rounds++ * KEYS, keys: KEYS });
  /** Produces all the time while @change happens, and waits until everybody has everything. */
  async function during(change) {
    let done = false;
    const changed = change().finally(() => (done = true));
    while (!done) await produce();
    await changed;
    await produce();
    for (const it of listeners) await it.gets(rounds);
  }
  await during(() => inSync('prices'));
  await during(() => inSync('prices')); // by now the leaders have sent the second peer to the follower
  assert.ok((await leadersOf('prices')).some((leader) => leader !== 2));

  // Node 2 is the follower that the second peer reads from.
  for (const node of [2, 1]) {
    await during(() => kafka.kill(node));
    await until(`node ${node} leads nothing`, SOON, async () => !(await leadersOf('prices')).includes(node));
    await during(() => kafka.restart(node).then(() => inSync('prices')));
  }
  await near.logged(/ kafka_follower_left broker=2 /);

  // Nothing is produced while a leader hangs, as the tool would wait for it too.
  const [hanging] = await leadersOf('prices');
  await kafka.freeze(hanging);
  await becomes(plain, 'failing');
  await becomes(plain, 'ok');
  await kafka.thaw(hanging);
  await inSync('prices');
  await during(() => inSync('prices'));
  const numbers = Array.from({ length: rounds }, (_, i) => i + 1);
  for (const it of listeners) assert.deepEqual([it.lost, it.data().map(({ n }) => n)], [0, numbers]);
  for (const peer of [plain, near]) {
    await becomes(peer, 'ok');
    assert.equal(await metric(peer, 'epoch_changes_total{topic="prices"}'), 0);
  }
  console.log(`${rounds * KEYS} records through three faults`);
  disconnectAll();
});

story('a partition without a leader is named, and holds up no other', async () => {
  await kafka.createTopic('single', { partitions: 3, replicas: 1 });
  const config = `kafka: {brokers: [${kafka.bootstrap}], topics: [single]}`;
  const keys = Array.from({ length: KEYS }, (_, i) => ({ key: `k${i}`, value: '0' }));
  const places = await kafka.produce('single', keys);
  const keyIn = (partition) => keys[places.findIndex((place) => place.partition === partition)].key;
  const running = await startPeer(config);
  await becomes(running, 'ok');
  const [node] = await leadersOf('single');
  await kafka.kill(node);
  await becomes(running, 'failing', /partition 0 has no leader/);
  const starting = await startPeer(config);
  const [stuck, free] = [0, 1].map((partition) => listen(starting, `/single/${keyIn(partition)}`));
  await free.subscribed();
  await kafka.produce('single', [{ key: keyIn(1), value: '1' }]);
  await free.gets(1);
  for (const peer of [running, starting]) {
    await reaches(peer, 'unread_partitions{topic="single",reason="no_leader"}', 1);
    await peer.logged(/ kafka_partitions_unread topic=single count=1 /, SOON);
  }
  assert.equal(stuck.sub.state, 'subscribing');

  await kafka.restart(node);
  await stuck.subscribed();
  await kafka.produce('single', [{ key: keyIn(0), value: '2' }]);
  await stuck.gets(1);
  assert.deepEqual([stuck.data(), free.data(), free.lost], [[2], [1], 0]);
  for (const peer of [running, starting]) await becomes(peer, 'ok');
  disconnectAll();
});

// The earlier stories have raised the leader epochs of this topic. Those of its successor begin at 0 again.
story('a topic whose leaders have changed is read after it is created again', async () => {
  const peer = await startPeer(`kafka: {brokers: [${kafka.bootstrap}], topics: [prices]}`);
  const listeners = await listenToAll(peer, 'prices');
  for (const life of [1, 2, 3]) {
    await kafka.deleteTopic('prices');
    await kafka.createTopic('prices', { partitions: 6 });
    await until('every client is told of the gap', SOON, () => listeners.every((it) => it.lost === life));
    await kafka.generate('prices', { count: KEYS, keys: KEYS });
    for (const it of listeners) await it.gets(life);
  }
  await becomes(peer, 'ok');
  disconnectAll();
});
