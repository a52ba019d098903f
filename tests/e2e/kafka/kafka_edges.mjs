// Kafka at two edges, with a real broker: one reads the topics itself, and one takes them from its voter. Their
// clients cannot tell the difference. The voters have kafka.read: false too, as they would from a shared file.
import assert from 'node:assert/strict';
import { disconnectAll, stockClient } from '../lib/client.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { KafkaPath } from '../lib/kafka_path.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 60_000;
const kafka = await startKafka();
const [prices, orders, strays, states, reborn, ticks, bulk] = [
  await kafka.createTopic('prices'),
  await kafka.createTopic('orders'),
  await kafka.createTopic('strays', { partitions: 3 }),
  await kafka.createTopic('states'),
  await kafka.createTopic('reborn'),
  await kafka.createTopic('ticks', { partitions: 3 }),
  await kafka.createTopic('bulk'),
];
const paths = {};
for (const name of ['n1', 'n2', 'n3']) paths[name] = await new KafkaPath().start(kafka.bootstrap);
const kept = 'history_size: 5, history_ttl: 10m, force_recovery: true';
const cluster = await startCluster({
  edges: 2,
  config: (peer) => `
client: {insecure: true}
workers: 1
kafka: {brokers: [${(paths[peer.name] ?? kafka).bootstrap}], read: ${peer.name === 'e1'}}
namespaces:
  - {name: prices, kafka_topic: ${prices}, ${kept}}
  - {name: orders, kafka_topic: ${orders}, kafka_direction: both, ${kept}}
  - {name: strays, kafka_topic: ${strays}, ${kept}}
  - {name: states, kafka_topic: ${states}, kafka_latest: true}
  - {name: reborn, kafka_topic: ${reborn}, ${kept}}
  - {name: ticks, kafka_topic: ${ticks}, last_value: true, conflation: 200ms}
  - {name: bulk, kafka_topic: ${bulk}, max_memory: 1MiB, ${kept}}
`,
});
const { peers: voters, edges } = cluster;
const [, relayed] = edges;

const numbers = (from, to) => Array.from({ length: to - from + 1 }, (_, i) => from + i);
const produce = (topic, key, list, more) => kafka.produce(topic, list.map((n) => ({ key, value: JSON.stringify({ n }), ...more })));
const kafkaIsOk = (peer) => until(`Kafka is ok at ${peer.name}`, SOON, async () => (await peer.readyz()).json().kafka === 'ok');
const topicsAt = async (peer) => (await peer.metrics()).match(/^dunlin_kafka_position\{/gm)?.length ?? 0;
const voterOf = (edge) => until(`${edge.name} has a voter`, SOON, async () => cluster.get((await edge.status()).edge.voter));
for (const peer of cluster.all) await kafkaIsOk(peer);

/** An SDK client's subscription: .got lists the numbers of messages, and 'gap'. */
async function listen(peer, channel, options) {
  const client = stockClient(peer);
  const it = { got: [], connects: 0, peer };
  const sub = client.newSubscription(channel, { minResubscribeDelay: 100, maxResubscribeDelay: 500, ...options });
  sub.on('publication', ({ data }) => it.got.push(data.n));
  sub.on('subscribed', ({ wasRecovering, recovered }) => wasRecovering && !recovered && it.got.push('gap'));
  client.on('connected', () => it.connects++);
  sub.subscribe();
  client.connect();
  await until(`${channel} is subscribed at ${peer.name}`, SOON, () => sub.state === 'subscribed');
  return it;
}
const listenAtEdges = (channel, options) => Promise.all(edges.map((edge) => listen(edge, channel, options)));

async function allGet(listeners, expected) {
  for (const it of listeners) {
    await until(`the client of ${it.peer.name} has ${expected.length} messages`, SOON, () => it.got.length >= expected.length);
    assert.deepEqual([it.got, it.connects], [expected, 1], it.peer.name);
  }
}

const topAt = (peer, channel, offset) =>
  until(`${peer.name} has read ${offset}`, SOON, async () => {
    const top = await call(peer, 'history', { channel });
    return top.offset >= offset && top;
  });

story('a peer that reads Kafka shows the memory of each namespace, and keeps to its max_memory', async () => {
  await kafka.produce(bulk, numbers(1, 40).map((n) => ({ key: `k${n}`, value: JSON.stringify('x'.repeat(40_000)) })));
  for (const peer of [voters[0], edges[0]]) {
    const usage = await until(`${peer.name} has read all`, SOON, async () =>
      (await peer.status()).history.find(({ namespace, messages, evicted }) => namespace === 'bulk' && messages + evicted === 40));
    assert.ok(usage.source === 'kafka' && usage.bytes > 2 ** 19 && usage.bytes <= 2 ** 20 && usage.reach_s < 600, JSON.stringify(usage));
  }
  assert.deepEqual((await relayed.status()).history, []);
});

story('a conflated key gives its newest record to a subscriber that is there, and to one that comes later', async () => {
  const early = await listenAtEdges('ticks:EUR');
  await produce(ticks, 'EUR', [1]);
  await allGet(early, [1]);
  await produce(ticks, 'EUR', numbers(2, 2000));
  for (const { got, peer } of early) {
    await until(`the newest is at ${peer.name}`, SOON, () => got.at(-1) === 2000);
    assert.ok(got.length < 200 && got.every((n, i) => i === 0 || n > got[i - 1]), `${got}`);
  }
  await allGet(await listenAtEdges('ticks:EUR'), [2000]);
});

story('with conflation, an epoch that is over is a gap before the value, and a move of the key is none', async () => {
  await produce(ticks, 'CHF', [1], { partition: 0 });
  const early = await listenAtEdges('ticks:CHF');
  await allGet(early, [1]);
  await produce(ticks, 'CHF', [2], { partition: 1 });
  await allGet(early, [1, 2]);
  await allGet(await listenAtEdges('ticks:CHF', { since: { epoch: 'abc', offset: 7 } }), ['gap', 2]);
  await produce(ticks, 'GBP', [3]); // no edge has this one in its cache
  await allGet([await listen(await voterOf(relayed), 'ticks:GBP')], [3]);
  await allGet(await listenAtEdges('ticks:GBP', { since: { epoch: 'abc', offset: 7 } }), ['gap', 3]);
  disconnectAll();
});

story('records arrive at both edges, though their voter dies, and only one of them reads', async () => {
  const listeners = await listenAtEdges('prices:live');
  await produce(prices, 'live', numbers(1, 20));
  await allGet(listeners, numbers(1, 20));
  const voter = await voterOf(relayed);
  await voter.pause(); // so that it takes these records with it, and more of them than a history has
  await produce(prices, 'live', numbers(21, 60));
  await voter.kill();
  await allGet(listeners, numbers(1, 60));
  await voter.start().ready(SOON);
  await kafkaIsOk(voter);
  assert.deepEqual([await topicsAt(edges[0]), await topicsAt(relayed), await topicsAt(voter)], [7, 0, 7]);
  disconnectAll();
});

story('a position from a voter is resumed, from Kafka where no history has it', async () => {
  const { epoch, offset } = await topAt(voters[0], 'prices:old', 60);
  await produce(prices, 'old', numbers(1, 15));
  await produce(prices, 'other', numbers(1, 3));
  await produce(prices, 'old', numbers(16, 30));
  for (const peer of cluster.all) await topAt(peer, 'prices:old', offset + 33);
  await allGet(await listenAtEdges('prices:old', { since: { epoch, offset } }), numbers(1, 30));
  await allGet(await listenAtEdges('prices:old', { since: { epoch, offset: offset + 30 } }), numbers(28, 30));
  for (const edge of edges) {
    const { publications } = await call(edge, 'history', { channel: 'prices:old', limit: 3, reverse: true });
    assert.deepEqual(publications.map((pub) => [pub.offset - offset, pub.data.n]), [[33, 30], [32, 29], [31, 28]]);
  }
  disconnectAll();
});

story('a position beyond the last record of a quiet channel is resumed', async () => {
  const early = await listenAtEdges('prices:quiet');
  const last = (await produce(prices, 'other', numbers(1, 3))).at(-1).offset + 1;
  const { epoch } = await topAt(voters[0], 'prices:quiet', last);
  const late = await listenAtEdges('prices:quiet', { since: { epoch, offset: last } });
  await produce(prices, 'quiet', [1, 2]);
  await allGet([...early, ...late], [1, 2]);
  disconnectAll();
});

story('records that Kafka has deleted are a gap', async () => {
  const { epoch } = await topAt(voters[0], 'prices:live', 60);
  await kafka.changeTopic('truncate', prices, { partition: 0, before: 10 });
  for (const edge of edges) {
    const client = await connected(edge);
    const { subscribe } = await client.ask({ subscribe: { channel: 'prices:live', recover: true, epoch, offset: 2 } });
    assert.deepEqual([subscribe.recovered, subscribe.offset], [undefined, 10], edge.name);
    await until('the others follow', SOON, () => client.pubs('prices:live').length >= 50);
    assert.deepEqual(client.pubs('prices:live').map((pub) => pub.data.n), numbers(11, 60));
    client.close();
  }
});

story("a key's first record may come in any partition", async () => {
  for (const partition of [0, 1, 2]) {
    const key = ['a', 'd', 'f'][partition];
    const listeners = await listenAtEdges(`strays:${key}`);
    await produce(strays, key, [1, 2], { partition });
    await allGet(listeners, [1, 2]);
  }
  disconnectAll();
});

story('an edge leaves a voter that has lost Kafka', async () => {
  const listener = await listen(relayed, 'prices:cut');
  const voter = await voterOf(relayed);
  paths[voter.name].cut();
  await produce(prices, 'cut', numbers(1, 10));
  await allGet([listener], numbers(1, 10));
  paths[voter.name].open();
  await voter.ready(SOON);
  await kafkaIsOk(voter);
  disconnectAll();
});

story('an edge passes over a voter that has not read its topics', async () => {
  const restart = async (peer) => {
    await peer.terminate();
    await peer.start().ready(SOON);
  };
  await restart(relayed); // it forgets which voters have failed it, and takes its first choice
  const first = await voterOf(relayed);
  paths[first.name].stall();
  await first.terminate();
  first.start();
  await until(`${first.name} has its groups`, SOON, async () => (await first.readyz()).json().groups_normal === 64);
  await restart(relayed);
  const listener = await listen(relayed, 'prices:filling');
  await produce(prices, 'filling', [1, 2]);
  await allGet([listener], [1, 2]);
  const sinceStart = relayed.log.slice(relayed.log.findLastIndex((line) => line.includes(' stopping ')) + 1);
  assert.doesNotMatch(sinceStart.find((line) => line.includes(' voter_chosen ')), new RegExp(`voter=${first.name} `));
  paths[first.name].open();
  await first.ready(SOON);
  await kafkaIsOk(first);
  disconnectAll();
});

story("an edge that does not read reports its voter's state of Kafka", async () => {
  for (const path of Object.values(paths)) path.cut();
  await until('it says failing', SOON, async () => (await relayed.readyz()).json().kafka === 'failing');
  for (const path of Object.values(paths)) path.open();
  for (const peer of cluster.all) await kafkaIsOk(peer);
  for (const peer of cluster.all) await peer.ready(SOON);
});

story('a subscriber gets the latest value', async () => {
  await produce(states, 'key', [1, 2]);
  for (const peer of cluster.all) await topAt(peer, 'states:key', 2);
  const listeners = await listenAtEdges('states:key');
  await produce(states, 'key', [3]);
  await allGet(listeners, [2, 3]);
  disconnectAll();
});

story('publishes at either edge go through Kafka, and a repeat is delivered once', async () => {
  const listeners = await listenAtEdges('orders:7');
  for (const [edge, n] of [[edges[0], 1], [relayed, 2], [relayed, 2], [relayed, 1], [relayed, 3]]) {
    const { offset } = await call(edge, 'publish', { channel: 'orders:7', data: { n }, idempotency_key: `${n}` });
    if (edge === relayed) assert.equal(offset, undefined);
  }
  await allGet(listeners, [1, 2, 3]);
  disconnectAll();
});

story('a topic that is made anew gets the same new epoch at voters and edges', async () => {
  const alarms = () => cluster.all.flatMap((peer) => peer.log.filter((line) => line.includes(' kafka_lost ')));
  const earlier = alarms();
  const streams = edges.map((edge) => eventStream(`${edge.url}/events/reborn:key`));
  await until('the streams have begun', SOON, () => streams.every((stream) => stream.id));
  await produce(reborn, 'key', [1, 2, 3]);
  await until('they have the records', SOON, () => streams.every((stream) => stream.events.length === 3));
  const before = await topAt(voters[0], 'reborn:key', 3);
  await kafka.deleteTopic(reborn);
  await until('the name is free', SOON, () => kafka.createTopic('reborn'), { every: 500 });
  await until('all have one new epoch', SOON, async () => {
    const tops = await Promise.all(cluster.all.map((peer) => call(peer, 'history', { channel: 'reborn:key' })));
    return tops.every(({ epoch }) => epoch !== before.epoch && epoch === tops[0].epoch);
  }, { every: 200 });
  await until('the streams are told', SOON, () => streams.every((stream) => stream.events.some(({ type }) => type === 'gap')));
  const again = edges.map((edge, i) => eventStream(`${edge.url}/events/reborn:key`, { lastEventId: streams[i].id }));
  await produce(reborn, 'key', [4]);
  await until('they go on', SOON, () => again.every((stream) => stream.events[0]?.data === '{"n":4}'));
  for (const stream of again) stream.close();
  assert.deepEqual(alarms(), earlier, 'no peer takes itself for worse because it noticed first');
});

story('without a majority, both edges serve old and new clients from Kafka', async () => {
  const { epoch, offset } = await call(relayed, 'history', { channel: 'prices:alone' });
  const [stray] = await produce(strays, 'g', [1], { partition: 0 });
  const strayTop = await topAt(relayed, 'strays:g', stray.offset + 1);
  const old = await listenAtEdges('prices:alone');
  await produce(prices, 'alone', numbers(1, 10));
  await allGet(old, numbers(1, 10));
  const own = await voterOf(relayed);
  const dead = [own, voters.find((voter) => voter !== own)];
  await Promise.all(dead.map((voter) => voter.kill()));
  await produce(prices, 'alone', [11]);
  await allGet(old, numbers(1, 11));
  for (const edge of edges)
    await until(`${edge.name} serves only Kafka`, SOON, async () => (await edge.readyz()).json().serves === 'kafka');

  const resumed = await listenAtEdges('prices:alone', { since: { epoch, offset } });
  const fresh = await listenAtEdges('prices:unopened');
  const strayed = await listenAtEdges('strays:g', { since: { epoch: strayTop.epoch, offset: stray.offset } });
  await produce(prices, 'alone', [12]);
  await produce(prices, 'unopened', [1]);
  await allGet([...old, ...resumed], numbers(1, 12));
  await allGet([...fresh, ...strayed], [1]);
  await allGet(await listenAtEdges('states:key'), [3]);
  const { publications } = await call(relayed, 'history', { channel: 'prices:unopened', limit: 1 });
  assert.deepEqual(publications.map((pub) => pub.data.n), [1]);
  disconnectAll();
  for (const voter of dead) voter.start();
  for (const peer of cluster.all) await peer.ready(SOON);
  for (const peer of cluster.all) await kafkaIsOk(peer);
});

story('history reads from Kafka what other keys have pushed out of memory', async () => {
  await produce(bulk, 'pushed', numbers(1, 4));
  await kafka.produce(bulk, numbers(1, 40).map((n) => ({ key: `k${n}`, value: JSON.stringify('x'.repeat(40_000)) })));
  await produce(bulk, 'pushed', [5]);
  const channel = 'bulk:pushed';
  for (const peer of [voters[0], ...edges]) {
    const read = (fields) => call(peer, 'history', { channel, ...fields });
    await until(`${peer.name} has the last record`, SOON, async () => (await read({ limit: 1, reverse: true })).publications?.[0]?.data.n === 5);
    const { epoch } = await read({});
    for (const [fields, expected] of [
      [{ limit: 10, since: { epoch, offset: 0 } }, numbers(1, 5)],
      [{ limit: 2 }, [1, 2]],
      [{ limit: 3, reverse: true }, [5, 4, 3]],
    ]) {
      const { publications, more, gap } = await read(fields);
      assert.deepEqual([publications.map((pub) => pub.data.n), more, gap], [expected, undefined, undefined], peer.name);
    }
  }
});

story('an edge that is promoted begins to read, and its clients miss nothing', async () => {
  const listeners = await listenAtEdges('prices:promoted');
  let sent = 0;
  await until(`${relayed.name} reads as a voter`, SOON, async () => {
    await produce(prices, 'promoted', [++sent]);
    const { done } = await call(voters[0], 'voters_change', { set: ['n1', 'n2', 'n3', relayed.name] });
    return done && (await topicsAt(relayed)) === 7;
  });
  await produce(prices, 'promoted', [++sent]);
  await allGet(listeners, numbers(1, sent));
  disconnectAll();
});
