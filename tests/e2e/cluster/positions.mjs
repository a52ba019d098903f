// Other channels come and go, and a client that has missed nothing is told of no gap, at a voter and at an edge.
// tests/sim/voters/positions.c has the leases, which take minutes.
import assert from 'node:assert/strict';
import { sdkClient } from '../lib/client.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const config = `
client: {insecure: true, ping_interval: 2s, pong_timeout: 1s}
namespaces:
  - {name: "", history_size: 10, history_ttl: 5m}
  - {name: jobs, history_size: 1, history_ttl: 1s, history_meta_ttl: 1s}
  - {name: "@iot", history_ttl: 8s, history_meta_ttl: 8s}
  - {name: "@brief", history_ttl: 1s, history_meta_ttl: 1s}
`;
const range = (count) => Array.from({ length: count }, (_, i) => i);

async function resume(peer, channel, { epoch, offset = 0 }) {
  const raw = await connected(peer);
  const reply = await raw.ask({ subscribe: { channel, recover: true, epoch, offset } });
  assert.ok(reply.subscribe, JSON.stringify(reply));
  return { raw, ...reply.subscribe };
}

story('the position of an empty channel outlasts those of half a million others', async () => {
  const { all, peers: [voter] } = await startCluster({ peers: 1, edges: 1, config });
  let thousands = 0;
  const churn = async (count) => {
    for (const end = thousands + count; thousands < end; thousands++)
      await call(voter, 'broadcast', { channels: range(1000).map((i) => `jobs:${thousands}-${i}`), data: 1 });
  };
  const positionOf = async (channel) => ({ channel, ...(await call(voter, 'history', { channel })) });
  const read = await Promise.all(range(100).map((i) => positionOf(`user-${i}`)));
  const moved = await until('some of them have a new epoch', 200_000, async () => {
    await churn(20);
    const now = await Promise.all(read.map(({ channel }) => positionOf(channel)));
    const found = read.filter(({ epoch }, i) => now[i].epoch !== epoch);
    return found.length >= 4 && found;
  });
  for (const peer of all) {
    const [empty, used] = moved.splice(0, 2);
    const waiting = await resume(peer, empty.channel, empty);
    assert.deepEqual([waiting.recovered, waiting.gap], [true, undefined]);
    await call(voter, 'publish', { channel: empty.channel, data: 'later' });
    await until('the first message comes', 10_000, () => waiting.raw.pubs(empty.channel).length === 1);

    const { epoch } = await call(voter, 'publish', { channel: used.channel, data: 'meanwhile' });
    const since = (from) => call(peer, 'history', { channel: used.channel, limit: -1, since: { epoch: from, offset: 0 } });
    const expectHistory = async () => {
      const history = await since(used.epoch);
      assert.deepEqual([history.epoch, history.gap, ...history.publications.map(({ data }) => data)], [epoch, undefined, 'meanwhile']);
      await assert.rejects(since('1'), /112/);
    };
    await expectHistory();
    const owed = await resume(peer, used.channel, used);
    assert.deepEqual([owed.recovered, owed.epoch, owed.gap], [true, epoch, undefined]);
    const got = () => [...(owed.publications ?? []), ...owed.raw.pubs(used.channel)].map(({ data }) => data);
    await until('the missed message comes', 10_000, () => got().length > 0);
    assert.deepEqual(got(), ['meanwhile']);
    await expectHistory(); // An edge now has the channel in its cache.
    assert.equal((await resume(peer, used.channel, { epoch: '1' })).gap.reason, 'epoch_changed');
  }
});

/** An SDK's subscription, with each reply that it has got. */
async function follow(peer, pattern) {
  const client = sdkClient([peer]);
  const sub = client.newSubscription(pattern);
  const starts = [];
  sub.on('subscribed', (context) => starts.push(context)).subscribe();
  client.connect();
  await until('it is subscribed', 10_000, () => starts.length > 0);
  return { sub, starts, position: () => starts.at(-1).streamPosition };
}

const isDropped = async (peer, pattern, from) => {
  const { raw, gap } = await resume(peer, pattern, from);
  raw.close();
  return gap?.reason === 'epoch_changed';
};

story('a quiet pattern gets no gap when its neighbour is dropped, but does when it has missed a match', async () => {
  const { all, peers: [voter] } = await startCluster({ peers: 1, edges: 1, config });
  const clients = await Promise.all(all.map((peer) => follow(peer, `@iot:devices/+/alarm-${peer.name}`)));
  const first = clients[0].position();
  const { offset } = await call(voter, 'publish', { channel: '@iot:devices/7/temp', data: 21 });
  await until('the neighbour is dropped', 30_000, () => isDropped(voter, '@iot:devices/+/other', first), { every: 200 });
  for (const [i, { sub, starts, position }] of clients.entries()) {
    sub.unsubscribe();
    assert.ok(starts.slice(1).every(({ recovered }) => recovered) && position().offset === offset);
    for (const peer of all) assert.equal(await isDropped(peer, `@iot:devices/+/alarm-${all[i].name}`, position()), false);
  }
  await call(voter, 'publish', { channel: '@iot:devices/7/alarm-n1', data: 'fire' });
  await until('the alarm is dropped', 30_000, () => isDropped(voter, '@iot:devices/+/alarm-n1', clients[0].position()), { every: 200 });
});

story('a renewal that comes after the drop causes no gap itself', async () => {
  const { all, peers: [voter] } = await startCluster({ peers: 1, edges: 1, config: config.replace('2s', '6s') });
  const clients = await Promise.all(all.map((peer) => follow(peer, '@brief:devices/+/alarm')));
  const { offset } = await call(voter, 'publish', { channel: '@brief:devices/7/temp', data: 21 });
  await until('all have the present offset', 30_000, () => clients.every(({ position }) => position().offset === offset));
  for (const { starts } of clients) assert.ok(starts.slice(1).every(({ recovered }) => recovered));
});

story('the id of a quiet event stream moves past its neighbours', async () => {
  const { all, peers: [voter] } = await startCluster({ peers: 1, edges: 1, config });
  const open = (peer, lastEventId) => eventStream(`${peer.url}/events/${encodeURIComponent('@iot:devices/+/alarm')}`, { lastEventId }).opened;
  const streams = await Promise.all(all.map((peer) => open(peer)));
  await call(voter, 'publish', { channel: '@iot:devices/1/alarm', data: 'old' });
  await until('the alarm has come', 10_000, () => streams.every(({ events }) => events.length === 1));
  const before = streams.map(({ id }) => id);
  await call(voter, 'publish', { channel: '@iot:devices/7/temp', data: 21 });
  await until('each stream has a new id', 60_000, () => streams.every(({ id }, i) => id !== before[i]), { every: 200 });
  await call(voter, 'publish', { channel: '@iot:devices/1/alarm', data: 'new' });
  await until('the next alarm has come', 10_000, () => streams.every(({ events }) => events.length === 2));
  for (const stream of streams) stream.close();
  const ids = streams.map(({ text }) => [...text.matchAll(/^id: ?(.*)$/gm)].at(-2)[1]);
  for (const [i, peer] of all.entries()) {
    const again = await open(peer, ids[i]);
    await until('it resumes', 10_000, () => again.events.length > 0);
    assert.deepEqual(again.events, streams[i].events.slice(1));
    again.close();
  }
});
