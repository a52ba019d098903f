// Rounds and deletions of patterns over Kafka topics, with a real broker: at a voter, and at an edge that takes the
// records from its voter.
import assert from 'node:assert/strict';
import { messageOf } from '../../../clients/js/index.js';
import { dunlin } from '../lib/env.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 60_000;
const OPTIONS = {
  slow: '',
  board: 'conflation: 50ms',
  fleet: '',
  told: 'allow_tags_filter: true, kafka_tags: [kind]',
  untold: 'allow_tags_filter: true, kafka_tags: [kind], announce_deletions: false',
};
const kafka = await startKafka();
const [topics, counts] = [{}, {}];
for (const name of Object.keys(OPTIONS)) topics[name] = await kafka.createTopic(name, { partitions: 4 });
const namespace = ([name, more]) => `{name: ${name}, kafka_topic: ${topics[name]}, allow_wildcards: true, kafka_latest: true, ${more}}`;
const cluster = await startCluster({
  edges: 1,
  config: (peer) => `
client: {insecure: true}
workers: 4
kafka: {brokers: [${kafka.bootstrap}], read: ${peer.name !== 'e1'}}
namespaces: [{name: own, last_value: true}, ${Object.entries(OPTIONS).map(namespace)}]
`,
});
const places = [cluster.peers[0], cluster.edges[0]];
for (const peer of cluster.all) await until(`Kafka is ok at ${peer.name}`, SOON, async () => (await peer.readyz()).json().kafka === 'ok');

const range = (count) => Array.from({ length: count }, (_, i) => i);

async function subscribe(raw, channel, more = {}) {
  const reply = await until(`${channel} is placed`, SOON, async () => {
    const answer = await raw.ask({ subscribe: { channel, ...more } });
    return !answer.error?.temporary && answer;
  });
  assert.ok(reply.subscribe, JSON.stringify(reply));
  const pubs = () => [...(reply.subscribe.publications ?? []), ...raw.pubs(channel)];
  return { raw, ...reply.subscribe, pubs, got: () => pubs().map((pub) => messageOf({ channel, ...pub })) };
}

/** Returns when all voters have read the records. */
async function produce(name, records) {
  await kafka.produce(topics[name], records);
  counts[name] = (counts[name] ?? 0) + records.length;
  for (const peer of cluster.peers)
    await until(`${peer.name} has read all`, SOON, async () => {
      const probe = await subscribe(await connected(peer), `${name}:none/#`);
      probe.raw.close();
      return probe.offset >= counts[name];
    }, { every: 100 });
}

const KEYS = 2000;
const version = (n) => range(KEYS).map((i) => ({ key: `k/${i}`, value: JSON.stringify({ n, padding: 'x'.repeat(1000) }) }));

for (const name of ['slow', 'board'])
  story(`${name}: keys that change during a round are known at the first offset, and none goes backwards`, async () => {
    await produce(name, version(0));
    const subs = [];
    for (const peer of places) {
      const raw = await connected(peer);
      raw.autoPong = false; // without pongs, the round stops after its first window
      subs.push(await subscribe(raw, `${name}:k/+`));
    }
    // After 5 s without any pong, a peer would send the rest.
    const confirmOne = ({ raw }) => raw.pings > 0 && raw.pings-- && raw.send('{}');
    const trickle = setInterval(() => subs.forEach(confirmOne), 3000);
    await produce(name, [...version(1), ...version(2)]).finally(() => clearInterval(trickle));
    for (const { raw, got } of subs) {
      assert.ok(got().length < KEYS / 2, 'the round is still under way');
      raw.autoPong = true;
      for (let i = 0; i < raw.pings; i++) raw.send('{}');
    }
    await produce(name, version(3));
    for (const { raw, got } of subs) {
      await until('the newest values have come', SOON, () => got().filter(({ data }) => data.n === 3).length >= KEYS, { every: 100 });
      const state = new Map();
      for (const { channel, data, offset, skipped } of got()) {
        const before = state.get(channel) ?? -1;
        assert.ok(data.n > before, `${channel} went back to ${data.n}`);
        assert.ok(name === 'board' || before < 0 || data.n === before + 1, `${channel} has missed a record`);
        state.set(channel, data.n);
        assert.ok(!skipped && (offset === undefined || state.size === KEYS), `${state.size} keys at an offset`);
      }
      assert.ok(got().at(-1).offset > 0 && raw.pushes.every(({ pub }) => pub));
      raw.close();
    }
  });

const keysIn = async (partition) => (await kafka.consume(topics.slow, { partition })).map(({ key }) => key);

story('dunlin sub reports a round that had to leave out a record, and gets no gap', async () => {
  // The pipe of a paused tool may take the whole first partition, but never the three before this one.
  const keys = await keysIn(3);
  const tools = places.map((peer) => run(dunlin, ['sub', 'slow:k/+', '--json', '--ping-interval', '25s', '--server', peer.url]));
  for (const { child } of tools) child.stdout.pause();
  await until('the rounds have begun', SOON, () => tools.every(({ stderr }) => stderr.includes('last values come first')));
  const records = keys.slice(0, 40).flatMap((key) => ['no JSON', null].map((value) => ({ key, value })));
  await produce('slow', records);
  for (const tool of tools) {
    tool.child.stdout.resume();
    await until('it reports the end', SOON, () => tool.stdout.includes('"skipped":true') && tool.stderr.includes('skipped in slow:k/+'));
    assert.match(tool.stdout, /"deleted":true/);
    assert.doesNotMatch(tool.stderr, /gap/);
    tool.child.kill();
  }
});

story('an unreadable record in a partition that the round has left is one gap, as for a live subscriber', async () => {
  const [[key], later] = [await keysIn(0), new Set(await keysIn(1))];
  const hasLeft = ({ stdout }) => [...stdout.matchAll(/"channel":"slow:(.*?)"/g)].some(([, name]) => later.has(name));
  const tools = places.map((peer) => run(dunlin, ['sub', 'slow:k/+', '--json', '--ping-interval', '25s', '--server', peer.url]));
  let holds = true;
  for (const tool of tools) tool.child.stdout.on('data', () => holds && hasLeft(tool) && tool.child.stdout.pause());
  await until('the rounds have left the partition', SOON, () => tools.every(hasLeft));
  await produce('slow', ['no JSON', '"mended"'].map((value) => ({ key, value })));
  holds = false;
  for (const tool of tools) {
    tool.child.stdout.resume();
    await until('the next round has the value', SOON, () => tool.stdout.includes('mended') && tool.stderr.includes('reason unreadable'));
    assert.equal(tool.stderr.match(/gap in/g).length, 1);
    tool.child.kill();
  }
});

story('many clients with sparse patterns are all served at their first attempt', async () => {
  const [DEVICES, CLIENTS, PATTERNS] = [20_000, 20, 50];
  await produce('fleet', range(DEVICES).map((i) => ({ key: `d/${i}/${i < PATTERNS ? `alarm${i}` : 'temp'}`, value: `${i}` })));
  for (const peer of places) {
    const clients = await Promise.all(range(CLIENTS).map(() => connected(peer)));
    for (const raw of clients) raw.batch(...range(PATTERNS).map((i) => ({ subscribe: { channel: `fleet:d/+/alarm${i}` } })));
    for (const raw of clients) {
      await until('all replies have come', SOON, () => raw.replies.length > PATTERNS);
      assert.deepEqual(raw.replies.filter(({ error }) => error), []);
      await until('all values have come', SOON, () => raw.pushes.length === PATTERNS);
      assert.ok(raw.pushes.every(({ channel, pub }) => channel === `fleet:d/+/alarm${pub.data}` && pub.offset === DEVICES));
      raw.close();
    }
  }
});

for (const name of ['told', 'untold'])
  story(`${name}: a tombstone has the tag deleted, and passes a filter only with announce_deletions`, async () => {
    const record = (value) => ({ key: 'a', value, headers: value === null ? {} : { kind: 'stock' } });
    const filters = [undefined, { key: 'kind', cmp: 'eq', val: 'stock' }];
    const ways = places.flatMap((peer) => [`${name}:a`, `${name}:+`].flatMap((channel) => filters.map((tf) => ({ peer, channel, tf }))));
    await produce(name, [record('1')]);
    for (const way of ways) way.live = await subscribe(await connected(way.peer), way.channel, { tf: way.tf });
    await until('all have the value', SOON, () => ways.every(({ live }) => live.pubs().length === 1));
    await produce(name, [record(null)]);
    for (const way of ways) {
      const [{ epoch = way.live.epoch, offset }] = way.live.pubs();
      way.back = await subscribe(await connected(way.peer), way.channel, { tf: way.tf, recover: true, epoch, offset });
    }
    await until('the tombstone has come', SOON, () => ways.every(({ tf, live }) => tf || live.pubs().length === 2));
    for (const way of ways) way.fresh = await subscribe(await connected(way.peer), way.channel, { tf: way.tf });
    await produce(name, [record('2')]);
    for (const { peer, channel, tf, live, back, fresh } of ways) {
      const seen = (sub) => sub.got().map(({ data, deleted }) => (deleted ? 'deleted' : data));
      const want = name === 'untold' && tf ? [2] : ['deleted', 2];
      await until('the next value has come', SOON, () => [live, back, fresh].every((sub) => seen(sub).includes(2)));
      if (tf) assert.deepEqual(seen(fresh), [2]);
      assert.deepEqual([peer.name, channel, seen(live), seen(back)], [peer.name, channel, [1, ...want], want]);
    }
  });

story('as in Kafka, a channel that hides its deletions tells its clients that offsets may skip', async () => {
  for (const peer of places) assert.equal((await subscribe(await connected(peer), 'own:a')).sparse, true);
});
