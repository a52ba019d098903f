// A last value is replicated state. A new subscriber gets it at any voter or edge and on every transport, after the
// history has let that message go, after a power cut, and after all voters have been replaced.
import assert from 'node:assert/strict';
import { diskCluster, powerCut } from '../lib/disk.mjs';
import { pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { planCluster, settled, startAll, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const CHANNELS = Array.from({ length: pick(50, 300) }, (_, i) => `state:${i}`);
const configOf = (store = '') => `
client: {insecure: true, channel_limit: 1000}
workers: 2
store: {${store}}
namespaces:
  - {name: "", history_size: 1000, history_ttl: 1h}
  - {name: state, last_value: true, history_ttl: 1s, history_meta_ttl: 1s}
  - {name: kept, last_value: true, history_ttl: 1h, allow_publish_for_client: true}
  - {name: brief, last_value: true, last_value_ttl: 2s}
`;

const everywhere = (what, peers, name, holds) =>
  until(what, 30_000, async () => (await gauge(peers, name)).every(holds), { every: 100 });

/** Gives each channel an older message and then @data, and waits until no history has either. */
async function setValues(voters, data) {
  for (const each of ['older', data]) await call(voters[0], 'broadcast', { channels: CHANNELS, data: each });
  await everywhere('the values are at all voters', voters, 'dunlin_store_values', (count) => count >= CHANNELS.length);
  await everywhere('the history has expired', voters, 'dunlin_store_expired_total', (count) => count >= 2 * CHANNELS.length);
}

async function expectValues(peers, channels, data) {
  for (const peer of peers) {
    const raw = await connected(peer);
    raw.batch(...channels.map((channel) => ({ subscribe: { channel } })));
    await until(`${peer.name} has sent all values`, 20_000, () => raw.pushes.length >= channels.length);
    for (const channel of channels) assert.deepEqual(raw.pubs(channel).map((pub) => pub.data), [data], `${channel} at ${peer.name}`);
    raw.close();
  }
}

/** A subscriber that gets the message after its subscribe first has had no value. */
async function expectNoValue(peers, channel) {
  const raws = await Promise.all(peers.map((peer) => connected(peer)));
  for (const raw of raws) assert.ok((await raw.ask({ subscribe: { channel } })).subscribe);
  await call(peers[0], 'publish', { channel, data: 'next' });
  for (const raw of raws) {
    await until('the next message comes', 10_000, () => raw.pushes.length > 0);
    assert.equal(raw.pushes[0].pub?.data, 'next');
    raw.close();
  }
}

story('every transport gets the value, at a voter and at an edge', async () => {
  const { peers, edges } = await startCluster({ edges: 1, config: configOf() });
  const [channel] = CHANNELS;
  await setValues(peers, 'current');
  for (const peer of [peers[1], edges[0]])
    for (const transport of TRANSPORTS) {
      const connection = new Connection(peer, transport);
      if (transport.kind === 'stream') await connection.listen(channel);
      else if (transport.kind === 'one-way') await connection.connect({ subs: { [channel]: {} } });
      else await connection.connect({}, [{ subscribe: { channel } }]);
      await until(`${JSON.stringify(transport)} at ${peer.name} has the value`, 10_000, () => connection.text.includes('"current"'));
      assert.ok(!connection.text.includes('older'));
      connection.close();
    }
});

story('values outlast eviction and a power cut', async () => {
  const cluster = await (await diskCluster({ edges: 1, config: configOf('max_memory: 4MiB') })).start();
  const { peers, all } = cluster;
  await setValues(peers, 'current');
  await call(peers[0], 'publish', { channel: 'kept:a', data: 'current' });
  for (let i = 0; i < 150; i++) await call(peers[0], 'publish', { channel: `flood-${i}`, data: 'x'.repeat(60_000) });
  await everywhere('messages are evicted', peers, 'dunlin_store_evicted_total', (count) => count > 50);
  await expectValues(all, [...CHANNELS, 'kept:a'], 'current');
  await powerCut(cluster);
  await startAll(all);
  await expectValues(all, [...CHANNELS, 'kept:a'], 'current');
});

story('values outlast all the voters that have stored them', async () => {
  const { peers } = await planCluster(3, 6, { config: configOf() });
  const [old, next] = [peers.slice(0, 3), peers.slice(3)];
  await startAll(peers);
  await setValues(old, 'current');
  await succeeds(old, 'voters', 'set', 'n4,n5,n6');
  await settled(peers, ['n4', 'n5', 'n6']);
  await expectValues(old, CHANNELS, 'current');
  for (const peer of old) await peer.kill();
  await expectValues(next, CHANNELS, 'current');
});

story('history_remove and last_value_ttl end a value, also at an edge that has it', async () => {
  const { peers, all, edges } = await startCluster({ edges: 1, config: configOf() });
  const holder = await connected(edges[0]);
  for (const channel of ['kept:a', 'brief:a']) {
    await holder.ask({ subscribe: { channel } });
    await call(peers[0], 'publish', { channel, data: 'current' });
  }
  await expectValues(all, ['kept:a'], 'current');
  await call(edges[0], 'history_remove', { channel: 'kept:a' });
  await expectNoValue(all, 'kept:a');
  await until('the subscriber learns of both', 20_000, () => ['kept:a', 'brief:a'].every((channel) => holder.pubs(channel).some(({ tags }) => tags?.deleted)));
  for (const peer of peers)
    await until('the brief value has expired', 20_000, async () => !(await call(peer, 'history', { channel: 'brief:a', limit: 1 })).publications?.length);
  await expectNoValue(all, 'brief:a');
});

story('a full store refuses new values, says what to do, and goes on with the others', async () => {
  const { peers, all } = await startCluster({ edges: 1, config: configOf('state_memory: 64KiB') });
  await call(peers[0], 'publish', { channel: 'kept:price', data: 9.9 });
  for (const channel of ['kept:a', 'kept:b']) await call(peers[0], 'publish', { channel, data: 'x'.repeat(40_000) });
  let tries = 0;
  for (const peer of all) {
    const publish = async () => (await api(peer, 'publish', { channel: `kept:new-${tries++}`, data: 1 })).json().error;
    const error = await until(`${peer.name} refuses`, 10_000, publish);
    assert.equal(error.code, 106);
    assert.match(error.detail, /store\.state_memory/);
    const raw = await connected(peer);
    assert.match((await raw.ask({ publish: { channel: 'kept:new', data: 1 } })).error.message, /store\.state_memory/);
    raw.close();
    await call(peer, 'publish', { channel: 'kept:price', data: 10.1 });
    await call(peer, 'publish', { channel: 'ordinary', data: 1 });
  }
  await peers[0].logged(/ values_full .*store\.state_memory/);
  await call(peers[0], 'history_remove', { channel: 'kept:a' });
  for (const peer of all) await until(`${peer.name} has room`, 10_000, () => call(peer, 'publish', { channel: `kept:at-${peer.name}`, data: 1 }));
});
