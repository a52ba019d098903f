// What an edge's cache lacks comes from its voter, and only the voter reports a gap. Each reply of
// the edge is compared with the voter's to the same command.
import assert from 'node:assert/strict';
import { short } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const config = `
client: {insecure: true, new_channels_per_minute: 2}
workers: 1
edge: {cache_memory: 256KiB}
namespaces:
  - {name: long, history_size: 100000, history_ttl: 1h, force_recovery: true}
  - {name: ten, history_size: 10, history_ttl: 1h, force_recovery: true}
  - {name: state, history_size: 20, history_ttl: 1h, force_recovery: true, force_recovery_mode: cache, allow_tags_filter: true}
`;
const { peers: [voter], edges: [edge] } = await startCluster({ config, peers: 1, edges: 1 });

const metric = async (name) => Number((await edge.metrics()).match(new RegExp(`^dunlin_${name} (\\d+)`, 'm'))[1]);
const range = (from, to) => Array.from({ length: to - from + 1 }, (_, i) => from + i);

/** Publishes @count messages of about @size bytes at the voter; the last reply. */
async function fill(channel, count, size = 0) {
  let last;
  for (const n of range(1, count))
    last = await call(voter, 'publish', { channel, data: { n, pad: 'x'.repeat(size) }, tags: { n: `${n}` } });
  return last;
}

async function sameSubscribe(subscribe) {
  const replies = [];
  for (const peer of [voter, edge]) {
    const client = await connected(peer);
    replies.push((await client.ask({ subscribe: { recover: true, ...subscribe } })).subscribe);
    client.close();
  }
  assert.deepEqual(replies[1], replies[0], JSON.stringify(subscribe));
  return replies[1];
}

async function sameHistory(query) {
  const [expected, got] = await Promise.all([voter, edge].map(async (peer) => (await api(peer, 'history', query)).json()));
  assert.deepEqual(got, expected, JSON.stringify(query));
  return got;
}

story('a position is placed as at the voter, whether the cache has it or not', async () => {
  const offsets = [0, 14, 15, 16, 24, 25, 26];
  for (const ns of ['long', 'ten', 'state']) {
    for (const offset of offsets) {
      const { epoch } = await fill(`${ns}:at-${offset}`, 25);
      for (const again of [offset, offset, 20, 3]) await sameSubscribe({ channel: `${ns}:at-${offset}`, epoch, offset: again });
    }
    await fill(`${ns}:other`, 3);
    for (const epoch of ['', 'abc', 'no epoch']) await sameSubscribe({ channel: `${ns}:other`, epoch, offset: 1 });
  }
  await fill('state:filtered', 25);
  for (const val of ['12', '2'])
    await sameSubscribe({ channel: 'state:filtered', tf: { key: 'n', cmp: 'eq', val } });
});

story('the second client with a position is served from the cache', async () => {
  const { epoch } = await fill('long:twice', 5);
  const before = [await metric('edge_cache_misses_total'), await metric('edge_cache_hits_total')];
  for (const offset of [1, 1, 3]) assert.ok((await sameSubscribe({ channel: 'long:twice', epoch, offset })).recovered);
  assert.deepEqual([await metric('edge_cache_misses_total'), await metric('edge_cache_hits_total')], [before[0] + 1, before[1] + 2]);
});

story('history is that of the voter, with and without a subscriber, and after a removal', async () => {
  const channel = 'ten:history';
  const { epoch } = await fill(channel, 14);
  const compare = async () => {
    for (const limit of [0, 2, -1])
      for (const reverse of [false, true])
        for (const since of [undefined, ...[0, 3, 9, 16, 17, 99].map((offset) => ({ epoch, offset })), { epoch: 'abc', offset: 1 }])
          await sameHistory({ channel, limit, reverse, since });
  };
  await compare();
  const client = await connected(edge);
  await client.ask({ subscribe: { channel } });
  await fill(channel, 3);
  await compare();
  await call(voter, 'history_remove', { channel });
  await compare();
  assert.equal((await sameSubscribe({ channel, epoch, offset: 15 })).recovered, undefined);
  client.close();
});

story('a history that is larger than the cache and than a page is read in full', async () => {
  const channel = 'long:large';
  const count = 150;
  const slow = await connected(edge);
  await slow.ask({ subscribe: { channel } });
  slow.socket.pause();
  const { epoch } = await fill(channel, count, 60_000);
  for (const reverse of [false, true]) assert.ok((await sameHistory({ channel, limit: -1, reverse })).result.publications.length > 100);
  const late = await connected(edge);
  const { subscribe } = await late.ask({ subscribe: { channel, recover: true, epoch, offset: 0 } });
  assert.ok(subscribe.recovered);
  slow.socket.resume();
  for (const [client, first] of [[slow, []], [late, subscribe.publications ?? []]]) {
    const offsets = () => [...first, ...client.pubs(channel)].map((pub) => pub.offset);
    await until('the client has all', 20_000, () => offsets().length >= count);
    assert.deepEqual(offsets(), range(1, count));
    client.close();
  }
  assert.ok((await edge.status()).edge.cache_bytes <= 256 << 10);
});

story('a slow client that the history has left behind is told so', async () => {
  const channel = 'ten:slow';
  const slow = await connected(edge);
  await slow.ask({ subscribe: { channel } });
  slow.socket.pause();
  await fill(channel, 200, 60_000);
  slow.socket.resume();
  await until('it is unsubscribed', 20_000, () => slow.pushes.some((push) => push.unsubscribe));
  const offsets = slow.pubs(channel).map((pub) => pub.offset);
  assert.deepEqual(offsets, range(1, offsets.length));
  assert.match(await edge.metrics(), /^dunlin_subscriptions_cut_total\{.*"expired"\} 1$/m);
  slow.close();
});

story('a client at its limit of new channels may publish to those that only the voter knows', async () => {
  await fill('long:known', 1);
  const client = await connected(edge);
  const publish = (channel, n = 0) => ({ publish: { channel, data: { n } } });
  // The limit is for a minute of the clock, so that one may end meanwhile.
  let made = 0;
  await until('the limit is reached', 10_000, async () => (await client.ask(publish(`long:new-${made++}`))).error?.code === 106);
  for (const id of client.batch(...range(2, 30).map((n) => publish('long:known', n)))) assert.equal((await client.reply(id)).error, undefined);
  const { publications } = await call(voter, 'history', { channel: 'long:known', limit: -1 });
  assert.deepEqual(publications.map((pub) => pub.data.n), range(1, 30));
  client.close();
});

if (!short)
  story('a channel closes some time after its last subscriber', async () => {
    assert.ok((await edge.status()).edge.channels > 0);
    await until('the edge has no channel', 60_000, async () => !(await edge.status()).edge.channels, { every: 500 });
  });
