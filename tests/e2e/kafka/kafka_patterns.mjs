// Patterns over Kafka topics, with a real broker: at voters, at an edge that reads Kafka (e1), and at one that takes
// the records from its voter (e2). Each partition keeps its order, and a client resumes at any peer or is told a gap.
import assert from 'node:assert/strict';
import { sdkClient, stockClient } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { slowLink } from '../lib/slow_link.mjs';
import { startAll } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';
import { Watcher } from '../lib/watcher.mjs';

const SOON = 60_000;
const kafka = await startKafka();
const PARTITIONS = { orders: 12, single: 1, state: 4, board: 12, spoilt: 2, brief: 2, grown: 2 };
const topics = {};
for (const [name, partitions] of Object.entries(PARTITIONS)) topics[name] = await kafka.createTopic(name, { partitions });
const wild = (name, more = '') => `{name: ${name}, kafka_topic: ${topics[name]}, allow_wildcards: true, ${more}}`;
const cluster = await startCluster({
  edges: 2,
  config: (peer) => `
client: {insecure: true}
workers: 2
kafka: {brokers: [${kafka.bootstrap}], read: ${peer.name !== 'e2'}}
namespaces:
  - ${wild('orders')}
  - ${wild('single')}
  - ${wild('state', 'kafka_latest: true')}
  - ${wild('board', 'kafka_latest: true, conflation: 200ms')}
  - ${wild('spoilt')}
  - ${wild('brief')}
  - ${wild('grown')}
`,
});
const { peers: voters, edges } = cluster;
const places = [voters[1], ...edges];

const range = (count) => Array.from({ length: count }, (_, i) => i);
const produce = (name, pairs, more) => kafka.produce(topics[name], pairs.map(([key, data]) => ({ key, value: JSON.stringify(data), ...more })));
const kafkaIsOk = (peer) => until(`Kafka is ok at ${peer.name}`, SOON, async () => (await peer.readyz()).json().kafka === 'ok');
const sorted = (pairs) => [...pairs].sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
for (const peer of cluster.all) await kafkaIsOk(peer);

async function subscribe(peer, channel, position) {
  const raw = await connected(peer);
  const request = { subscribe: { channel, ...(position && { recover: true, epoch: position.epoch, offset: position.offset }) } };
  const reply = await until(`${peer.name} places ${channel}`, SOON, async () => {
    const answer = await raw.ask(request);
    return !answer.error?.temporary && answer;
  });
  assert.ok(reply.subscribe, JSON.stringify(reply));
  return { raw, ...reply.subscribe, pubs: () => raw.pubs(channel), seen: () => raw.pubs(channel).map((pub) => [pub.tags.channel, pub.data]) };
}

/** Partitions have no common order, so this compares the order within each channel. */
async function expectSeen(sub, expected) {
  await until('the messages have come', SOON, () => sub.seen().length >= expected.length);
  assert.deepEqual(sorted(sub.seen()), sorted(expected));
  sub.raw.close();
}

async function gapAt(peer, channel, position) {
  const sub = await subscribe(peer, channel, position);
  sub.raw.close();
  return sub.gap?.reason;
}

story('a pattern gets what it matches, live and after a resume at a peer that did not have it open', async () => {
  const keys = ['a', 'a/1', 'a/1/x', 'a/2/x', 'b/1/x', '$SPX', '+', 'a/+/x', 'a/secret#7/x', 'a/#/x'];
  const matches = { '#': keys.slice(0, -2), 'a/#': ['a', 'a/1', 'a/1/x', 'a/2/x', 'a/+/x'], '+/+/x': ['a/1/x', 'a/2/x', 'b/1/x', 'a/+/x'] };
  const cases = ['orders', 'single'].flatMap((ns) =>
    Object.entries(matches).flatMap(([path, want]) =>
      places.map((peer) => ({ peer, pattern: `${ns}:${path}`, want: [1, 2].flatMap((n) => want.map((key) => [`${ns}:${key}`, n])) })),
    ),
  );
  const live = await Promise.all(cases.map(({ peer, pattern }) => subscribe(peer, pattern)));
  for (const ns of ['orders', 'single']) await produce(ns, [1, 2].flatMap((n) => keys.map((key) => [key, n])));
  for (const [i, { want }] of cases.entries()) await expectSeen(live[i], want);
  await Promise.all(
    cases.map(async ({ peer, pattern, want }, i) => {
      const [back, pubs] = [await subscribe(peer, pattern, live[i]), live[i].pubs()];
      assert.equal(back.recovered, true);
      await expectSeen(back, want);
      // With one partition the epoch never changes, so an SDK that keeps the first one resumes too.
      const [last, single] = [pubs.at(-1), pattern.startsWith('single')];
      assert.equal(last.epoch === undefined, single);
      assert.equal(await gapAt(peer, pattern, { epoch: live[i].epoch, offset: last.offset }), single ? undefined : 'unknown_position');
      const middle = await subscribe(peer, pattern, { epoch: pubs[3].epoch ?? live[i].epoch, offset: pubs[3].offset });
      await expectSeen(middle, live[i].seen().slice(4));
    }),
  );
  const open = await subscribe(voters[0], 'orders:#');
  await until('only the pattern is listed', SOON, async () => Object.keys((await call(voters[0], 'channels', {})).channels).join() === 'orders:#');
  open.raw.close();
});

story('with kafka_latest, a subscriber first gets the newest record of each key, and again after a gap', async () => {
  const keys = range(pick(6000, 6000, 100_000)).map((i) => `k/${i}`);
  await produce('state', [...keys.map((key) => [key, 'old']), ...keys.map((key) => [key, 'new']), ['other', 'new']]);
  const want = keys.map((key) => [`state:${key}`, 'new']);
  for (const peer of places) {
    await until(`${peer.name} has read all`, SOON, async () => {
      const probe = await subscribe(peer, 'state:none/#');
      probe.raw.close();
      return probe.offset >= 2 * keys.length + 1;
    });
    const sub = await subscribe(peer, 'state:k/+');
    assert.equal(sub.offset, undefined);
    await expectSeen(sub, want);
    assert.ok(sub.pubs().every((pub) => pub.tags.retained === 'true'));
    assert.deepEqual(sub.pubs().filter((pub) => pub.offset !== undefined), [sub.pubs().at(-1)]);
    assert.equal(await gapAt(peer, 'state:k/+', sub.pubs().at(-1)), undefined);
    const interrupted = await subscribe(peer, 'state:k/+', { epoch: sub.epoch, offset: 0 });
    assert.equal(interrupted.gap.reason, 'unknown_position');
    await expectSeen(interrupted, want);
    await expectSeen(await subscribe(peer, 'state:+/77'), [['state:k/77', 'new']]);
  }
});

story('an unreadable record, deleted records and new partitions are each told as a gap', async () => {
  const watchers = Object.fromEntries(['spoilt', 'grown'].map((ns) => [ns, places.map((peer) => new Watcher(stockClient(peer), `${ns}:#`))]));
  const all = Object.values(watchers).flat();
  await until('all are subscribed', SOON, () => all.every((watcher) => watcher.starts.length > 0));
  await kafka.produce(topics.spoilt, ['1', 'no JSON', '2'].map((value) => ({ key: 'k', value })));
  await kafka.changeTopic('grow', topics.grown, { partitions: 3 });
  await until('all are told', SOON, () => all.every((watcher) => watcher.gaps > 0));
  await produce('grown', [['k', 1], ['k', 2]], { partition: 2 });
  await until('all go on', SOON, () => all.every((watcher) => watcher.got.length >= 2));
  for (const watcher of all) assert.deepEqual([watcher.got.map(({ data }) => data), watcher.gaps], [[1, 2], 1]);

  const before = await subscribe(voters[0], 'brief:#');
  before.raw.close();
  await produce('brief', [['a', 1], ['a', 2]], { partition: 0 });
  await produce('brief', [['b', 1]], { partition: 1 });
  await kafka.changeTopic('truncate', topics.brief, { partition: 0, before: 1 });
  for (const peer of places) {
    const back = await subscribe(peer, 'brief:+', before);
    assert.equal(back.gap.reason, 'expired');
    await expectSeen(back, [['brief:a', 2], ['brief:b', 1]]);
  }
});

story('a conflated board on a slow link gets the newest of each key, and never goes backwards', async () => {
  const [COUNT, TICKS] = [300, pick(30, 30, 100)];
  const boards = [];
  for (const peer of [voters[1], edges[1]]) {
    const link = await slowLink(peer.ports.client, { kbit: 800, roundTripMs: 40 });
    boards.push(new Watcher(stockClient({ ws: `ws://127.0.0.1:${link.port}/connection/websocket` }), 'board:#'), new Watcher(stockClient(peer), 'board:#'));
  }
  const away = await subscribe(voters[0], 'board:+');
  away.raw.close();
  await until('all are subscribed', SOON, () => boards.every((watcher) => watcher.starts.length > 0));
  await produce('board', range(TICKS).flatMap((tick) => range(COUNT).map((i) => [`p${i}`, tick])));
  const isRight = (latest) => latest.size === COUNT && [...latest.values()].every((tick) => tick === TICKS - 1);
  for (const watcher of boards) {
    await until('the board is right', SOON, () => isRight(watcher.latest));
    const before = new Map();
    for (const { channel, data } of watcher.got) {
      assert.ok(data > (before.get(channel) ?? -1), `${channel} went back to ${data}`);
      before.set(channel, data);
    }
    assert.equal(watcher.starts.length, 1);
    assert.ok(watcher.got.length < (COUNT * TICKS) / 2, `${watcher.got.length}`);
  }
  for (const peer of places) {
    const back = await subscribe(peer, 'board:+', away);
    assert.equal(back.recovered, true);
    await until('a client that was away has the newest', SOON, () => isRight(new Map(back.seen())));
    assert.ok(back.seen().length < (COUNT * TICKS) / 2, `${back.seen().length}`);
    back.raw.close();
  }
});

story('12 partitions, a burst and a rolling restart lose nothing', async () => {
  const [KEYS, BURST] = [60, pick(3000, 6000, 120_000)];
  const patterns = ['orders:r/#', 'orders:r/+/3'];
  const watchers = [voters, [edges[0]], [edges[1]]].flatMap((servers) => patterns.map((pattern) => new Watcher(sdkClient(servers), pattern)));
  await until('all are subscribed', SOON, () => watchers.every((watcher) => watcher.starts.length > 0));
  const sent = [];
  const burst = () => {
    const records = range(BURST).map((i) => [`r/${i % KEYS}/${i % 5}`, sent.length + i]);
    for (const record of records) sent.push(record);
    return produce('orders', records);
  };
  for (const [i, peer] of [...voters, edges[1]].entries()) {
    await Promise.all([burst(), i % 2 === 0 ? peer.kill() : peer.terminate()]);
    await startAll([peer]);
    await kafkaIsOk(peer);
  }
  await burst();
  for (const [i, watcher] of watchers.entries()) {
    const want = sent.filter(([key]) => i % 2 === 0 || key.endsWith('/3')).map(([key, n]) => [`orders:${key}`, n]);
    await until('all records have come', 3 * SOON, () => watcher.got.length >= want.length);
    assert.deepEqual(sorted(watcher.got.map(({ channel, data }) => [channel, data])), sorted(want));
    assert.equal(watcher.gaps, 0);
  }
});

story('a pattern whose topic is not being read gets a temporary error, so that an SDK tries again', async () => {
  const config = `client: {insecure: true}\nkafka: {brokers: [${kafka.bootstrap}]}\nnamespaces: [{name: late, kafka_topic: late, allow_wildcards: true}]`;
  const { peers } = await startCluster({ config });
  const { error } = await (await connected(peers[0])).ask({ subscribe: { channel: 'late:#' } });
  assert.match(error.message, /topic is missing/);
  assert.equal(error.temporary, true);
});

story('a peer without allow_wildcards does not take the position of a pattern for that of a key', async () => {
  const history = { single: { force_recovery: true, history_size: 100, history_ttl: '5m' }, orders: {} };
  const spaces = (wildcards) => ['single', 'orders'].map((name) => ({ name, kafka_topic: topics[name], allow_wildcards: wildcards, ...history[name] }));
  const config = (peer) => JSON.stringify({ client: { insecure: true }, kafka: { brokers: [kafka.bootstrap] }, namespaces: spaces(peer.name !== 'n2') });
  const { peers: [n1, n2] } = await startCluster({ config });
  for (const channel of ['single:mixed/+', 'orders:mixed/+']) {
    const { epoch, offset } = await subscribe(n1, channel);
    const { error } = await (await connected(n2)).ask({ subscribe: { channel, recover: true, epoch, offset } });
    assert.match(error?.message ?? 'it has resumed', /lacks allow_wildcards/);
    assert.equal(error.temporary, true);
    const name = encodeURIComponent(channel);
    for (const path of [`/poll?channel=${name}`, `/events?channel=${name}`, `/events/${name}`]) {
      const answer = await request(n2.url + path, { headers: { 'Last-Event-ID': `${name}:${epoch}:${offset}` } });
      assert.match(answer.text, /lacks allow_wildcards/, path);
      assert.equal(answer.status, 200, path);
    }
  }
  assert.ok(await gapAt(n1, 'single:mixed/+', await subscribe(n2, 'single:mixed/+')));
});
