// A pattern delivers exactly the matching messages after its position, at any voter or edge, or tells a gap first.
// A new subscriber gets the last values of all matching channels, and a conflated one each channel's newest message.
import assert from 'node:assert/strict';
import { sdkClient, stockClient } from '../lib/client.mjs';
import { diskCluster, powerCut } from '../lib/disk.mjs';
import { pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { slowLink } from '../lib/slow_link.mjs';
import { planCluster, settled, startAll, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';
import { publishAll, Watcher } from '../lib/watcher.mjs';

const CONFIG = `
client: {insecure: true}
workers: 2
namespaces:
  - {name: "@iot"}
  - {name: "@state", last_value: true}
  - {name: "@brief", history_ttl: 1s, history_meta_ttl: 1h}
  - {name: "@gone", history_ttl: 1s, history_meta_ttl: 1s}
  - {name: "@board", last_value: true, conflation: 200ms}
  - {name: "@slow", last_value: true, conflation: slow}
`;

const range = (count) => Array.from({ length: count }, (_, i) => i);
const publish = (peer, channel, data, more = {}) => call(peer, 'publish', { channel, data, ...more });

async function subscribe(peer, channel, position) {
  const raw = await connected(peer);
  const reply = await raw.ask({ subscribe: { channel, ...(position && { recover: true, ...position }) } });
  assert.ok(reply.subscribe, JSON.stringify(reply));
  return { raw, ...reply.subscribe, seen: () => raw.pubs(channel).map((pub) => [pub.tags?.channel, pub.data]) };
}

async function expectSeen(sub, expected) {
  await until('the messages have come', 20_000, () => sub.seen().length >= expected.length);
  assert.deepEqual(sub.seen(), expected);
  sub.raw.close();
}

story('a pattern gets what it matches, live and after a resume', async () => {
  const { peers, all } = await startCluster({ edges: 1, config: CONFIG });
  const names = ['a', 'a/1', 'a/1/temp', 'a/2/temp', 'a/2/hum', 'a//temp', 'b/1/temp', '$SYS/1/temp', 'a/1/temp/x'];
  const matches = {
    '#': names.filter((name) => name !== '$SYS/1/temp'),
    'a/#': ['a', 'a/1', 'a/1/temp', 'a/2/temp', 'a/2/hum', 'a//temp', 'a/1/temp/x'],
    'a/+/temp': ['a/1/temp', 'a/2/temp', 'a//temp'],
    '+/1/+': ['a/1/temp', 'b/1/temp'],
    '$SYS/#': ['$SYS/1/temp'],
    '+': ['a'],
  };
  const cases = all.flatMap((peer) => Object.entries(matches).map(([path, want]) => ({ peer, pattern: `@iot:${path}`, want })));
  const live = await Promise.all(cases.map(({ peer, pattern }) => subscribe(peer, pattern)));
  const plain = await subscribe(all.at(-1), '@iot:a/2/hum');
  for (const name of names) await publish(peers[0], `@iot:${name}`, name, { tags: { channel: 'forged' } });
  const expected = (want) => want.map((name) => [`@iot:${name}`, name]);
  for (const [i, { want }] of cases.entries()) await expectSeen(live[i], expected(want));
  await expectSeen(plain, [['forged', 'a/2/hum']]);
  for (const [i, { peer, pattern, want }] of cases.entries()) {
    const back = await subscribe(peer, pattern, { epoch: live[i].epoch, offset: live[i].offset });
    assert.equal(back.recovered, true);
    await expectSeen(back, expected(want));
  }
  const { publications } = await call(all.at(-1), 'history', { channel: '@iot:a/2/hum', limit: -1 });
  assert.deepEqual(publications.map((pub) => pub.data), ['a/2/hum']);
});

story('history has a last value that has left the log, and tells of the holes around it', async () => {
  const { peers, all } = await startCluster({ peers: 1, edges: 1, config: `${CONFIG}  - {name: "@old", history_ttl: 4s}\n` });
  const channel = '@old:a';
  const before = await publish(peers[0], channel, 'before');
  const value = await publish(peers[0], channel, 'value', { retain: true });
  const lost = await publish(peers[0], channel, 'lost');
  // Nothing follows the value of this one, and other channels have the offsets around its messages.
  const whole = await publish(peers[0], '@old:whole', 'before');
  await publish(peers[0], '@old:other', 0);
  await publish(peers[0], '@old:whole', 'value', { retain: true });
  const last = await publish(peers[0], '@old:other', 0);
  const dataOf = ({ publications = [], gap }) => publications.map((pub) => `${pub.data}`).join() + (gap ? ' gap' : '');
  const read = async (peer, more) => dataOf(await call(peer, 'history', { channel, limit: -1, ...more }));
  for (const peer of all) assert.equal(await read(peer), 'before,value,lost');
  for (const peer of all) {
    await until('only the value is left', 20_000, async () => (await read(peer)) === 'value gap', { every: 100 });
    const back = await subscribe(peer, channel, before);
    assert.equal(back.gap.reason, 'expired');
    assert.equal(dataOf((await back.raw.ask({ history: { channel, limit: 1, reverse: true } })).history), 'value gap');
    back.raw.close();
  }
  await until('all have left the history', 20_000, async () => (await read(peers[0], { channel: '@old:other' })) === '', { every: 100 });
  const first = await publish(peers[0], channel, 1);
  await publish(peers[0], '@old:new', 1);
  await publish(peers[0], channel, 2);
  const cases = [
    [{}, 'value,1,2 gap'],
    [{ limit: 0, since: before }, ''],
    [{ limit: 2 }, 'value,1 gap'],
    [{ since: before, limit: 1 }, 'value gap'],
    [{ since: value }, '1,2 gap'],
    [{ since: lost }, '1,2'],
    [{ reverse: true }, '2,1,value gap'],
    [{ reverse: true, limit: 2 }, '2,1'],
    [{ reverse: true, since: first }, 'value gap'],
    [{ reverse: true, since: value }, ''],
    [{ channel: '@old:whole' }, 'value'],
    [{ channel: '@old:whole', reverse: true }, 'value'],
    [{ channel: '@old:whole', since: whole }, 'value'],
    [{ channel: '@old:whole', since: before }, 'value gap'],
    [{ channel: '@old:other', since: before }, ' gap'],
    [{ channel: '@old:other', since: last }, ''],
    [{ channel: '@old:new', since: { offset: 0 } }, '1'],
    [{ channel: '@old:never', since: { offset: 0 } }, ''],
  ];
  for (const peer of all)
    assert.deepEqual(await Promise.all(cases.map(async ([query]) => [query, await read(peer, query)])), cases, peer.name);
  await call(peers[0], 'history_remove', { channel });
  for (const peer of all) assert.deepEqual([await read(peer), await read(peer, { since: first })], ['null', 'null gap']);
});

story('a gap comes before any message, and only for patterns that have lost one', async () => {
  const { peers, all } = await startCluster({ edges: 1, config: CONFIG });
  const [brief, gone] = [await subscribe(peers[0], '@brief:#'), await subscribe(peers[0], '@gone:#')];
  for (const sub of [brief, gone]) sub.raw.close();
  const lost = await publish(peers[0], '@brief:a/1', 1);
  const dropped = await publish(peers[0], '@gone:a/1', 1);
  const ask = async (peer, pattern, { epoch, offset }) => {
    const sub = await subscribe(peer, pattern, { epoch, offset });
    sub.raw.close();
    return sub.gap;
  };
  for (const peer of all) {
    await until('the message has expired', 20_000, () => ask(peer, '@brief:+/1', brief), { every: 100 });
    assert.deepEqual(await ask(peer, '@brief:+/1', brief), { from: brief.offset + 1, to: lost.offset, reason: 'expired' });
    assert.equal((await ask(peer, '@brief:a/1', brief)).reason, 'expired');
    assert.equal(await ask(peer, '@brief:+/2', brief), undefined);
    assert.equal(await ask(peer, '@brief:#', lost), undefined);
    assert.equal((await ask(peer, '@brief:#', { ...brief, offset: 0 })).reason, 'unknown_position');
    assert.equal((await ask(peer, '@brief:#', { ...brief, offset: 1e6 })).reason, 'unknown_position');
    assert.equal((await ask(peer, '@brief:#', { ...brief, epoch: 'abc' })).reason, 'epoch_changed');
    await until('the channel is dropped', 20_000, async () => (await ask(peer, '@gone:+/1', gone))?.reason === 'epoch_changed', { every: 100 });
    assert.equal(await ask(peer, '@gone:#', dropped), undefined);
  }
});

story('SDK clients at a voter and at an edge lose nothing while voters die in turn', async () => {
  const { peers, edges } = await startCluster({ edges: 1, config: CONFIG });
  const watchers = [peers, edges].flatMap((servers) => ['@iot:#', '@iot:+/3', '@iot:d/3'].map((name) => new Watcher(sdkClient(servers), name)));
  await until('all are subscribed', 10_000, () => watchers.every((watcher) => watcher.starts.length > 0));
  let count = 0;
  const send = async (peer, more) => {
    for (const end = count + more; count < end; count++)
      await until('a publish succeeds', 20_000, () => publish(peer, `@iot:d/${count % 7}`, count, { idempotency_key: `k${count}` }).catch(() => false));
  };
  for (const [i, victim] of peers.entries()) {
    const survivor = peers[(i + 1) % 3];
    await send(survivor, 30);
    await victim.kill();
    await send(survivor, 60);
    await startAll([victim]);
  }
  for (const [i, watcher] of watchers.entries()) {
    const want = range(count).filter((n) => i % 3 === 0 || n % 7 === 3);
    await until('all messages have come', 20_000, () => watcher.got.length >= want.length);
    assert.deepEqual(watcher.got.map(({ data }) => data), want);
    assert.equal(watcher.gaps, 0);
  }
});

story('values come in a round, and outlast a power cut', async () => {
  const cluster = await (await diskCluster({ edges: 1, config: CONFIG })).start();
  const { peers, all } = cluster;
  const names = range(pick(2000, 20_000)).map((i) => `@state:d/${String(i).padStart(6, '0')}`);
  await publishAll(peers[0], [...names].reverse().map((name) => [name, 'value']));
  await publish(peers[0], names[0], 'passing', { retain: false });
  await publish(peers[0], '@iot:kept', 'kept', { retain: true });
  const { offset: top } = await publish(peers[0], '@state:other', 'other');
  const check = async (peer) => {
    const sub = await subscribe(peer, '@state:d/+');
    assert.equal(sub.offset, undefined);
    await expectSeen(sub, names.map((name) => [name, 'value']));
    const pubs = sub.raw.pubs('@state:d/+');
    assert.ok(pubs.every((pub) => pub.tags.retained === 'true'));
    assert.deepEqual(pubs.map((pub) => pub.offset).filter(Boolean), [top]);
    assert.equal(pubs.at(-1).offset, top);
    await expectSeen(await subscribe(peer, '@iot:kept'), [[undefined, 'kept']]);
  };
  for (const peer of [peers[1], all.at(-1)]) await check(peer);
  await powerCut(cluster);
  await startAll(all);
  for (const peer of [peers[2], all.at(-1)]) await check(peer);
});

story('patterns go on while all peers change their roles', async () => {
  const { peers } = await planCluster(3, 6, { config: CONFIG });
  await startAll(peers);
  await publish(peers[0], '@state:before', -1);
  const watchers = peers.map((peer) => new Watcher(stockClient(peer), '@state:#'));
  await until('all have the value', 10_000, () => watchers.every((watcher) => watcher.got.length === 1));
  let [count, changing] = [0, true];
  const change = succeeds(peers, 'voters', 'set', 'n4,n5,n6').then(() => settled(peers, ['n4', 'n5', 'n6'])).finally(() => (changing = false));
  for (; changing; count++)
    await until('a publish succeeds', 20_000, () => publish(peers[count % 6], `@state:d/${count % 5}`, count, { idempotency_key: `k${count}` }).catch(() => false));
  await change;
  for (const watcher of watchers) {
    await until('all messages have come', 20_000, () => watcher.got.length > count);
    assert.deepEqual(watcher.got.map(({ data }) => data), [-1, ...range(count)]);
    assert.equal(watcher.starts.length, 1);
  }
});

story('a conflated board on a slow link gets the newest of each channel, and never goes backwards', async () => {
  const { peers, edges } = await startCluster({ edges: 1, config: CONFIG });
  const [COUNT, TICKS] = [300, pick(20, 60)];
  const boards = [];
  for (const tree of ['@board', '@slow'])
    for (const peer of [peers[1], edges[0]]) {
      const link = await slowLink(peer.ports.client, { kbit: 800, roundTripMs: 40 });
      const slow = stockClient({ ws: `ws://127.0.0.1:${link.port}/connection/websocket` });
      boards.push({ link, watcher: new Watcher(slow, `${tree}:#`) }, { watcher: new Watcher(stockClient(peer), `${tree}:#`) });
    }
  await until('all are subscribed', 10_000, () => boards.every(({ watcher }) => watcher.starts.length > 0));
  const tags = { padding: 'x'.repeat(500) }; // so that even a peer under a sanitizer is faster than the link
  for (const tick of range(TICKS))
    await publishAll(peers[0], ['@board', '@slow'].flatMap((tree) => range(COUNT).map((i) => [`${tree}:p/${i}`, tick])), { tags });
  for (const { link, watcher } of boards) {
    await until('the board is right', 30_000, () => watcher.latest.size === COUNT && [...watcher.latest.values()].every((tick) => tick === TICKS - 1));
    const before = new Map();
    for (const { channel, data } of watcher.got) {
      assert.ok(data >= (before.get(channel) ?? 0), `${channel} went back to ${data}`);
      before.set(channel, data);
    }
    assert.equal(watcher.starts.length, 1);
    console.log(`# ${watcher.sub.channel}, ${link ? 'slow' : 'fast'} link: ${watcher.got.length} of ${COUNT * TICKS} messages`);
    if (link) assert.ok(watcher.got.length < COUNT * TICKS);
  }
});
