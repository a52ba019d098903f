// Presence queries in a large channel: their answers are far longer than the queries.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { pick } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const CLIENTS = pick(600, 3000);
const ASKS = 1000;
const MIB = 1 << 20;
const config = `
client: {insecure: true}
workers: 2
store: {max_memory: 64MiB}
namespaces: [{name: "", presence: true}]
`;

/** The peak memory of the process, in bytes. */
const peak = (peer) =>
  1024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${peer.process.pid}/status`))[1]);

const metric = async (peer, name) =>
  Number(
    new RegExp(`^dunlin_${name} (\\d+)$`, 'm').exec((await request(`${peer.admin}/metrics`)).text)[1],
  );

async function crowd(peers, channel, count) {
  const all = [];
  while (all.length < count) {
    const some = Array.from({ length: Math.min(100, count - all.length) }, async (_, i) => {
      const raw = await connected(peers[i % peers.length]);
      assert.ok((await raw.ask({ subscribe: { channel } })).subscribe);
      return raw;
    });
    all.push(...(await Promise.all(some)));
  }
  return all;
}

story('a thousand presence commands in one message cost little more than one', async () => {
  const cluster = await startCluster({ config });
  const { peers } = cluster;
  const clients = await crowd(peers, 'hall', CLIENTS);
  // A peer on a busy machine may have sent some away.
  const there = () => clients.filter((raw) => raw.socket.readyState === raw.socket.OPEN).length;
  const counted = () => call(peers[1], 'presence_stats', { channel: 'hall' });
  await until('all are counted', 10_000, async () => (await counted()).num_clients === there());
  const mostThere = there();
  const before = peers.map(peak);
  const asker = await connected(peers[0]);
  const ids = asker.batch(...Array.from({ length: ASKS }, () => ({ presence: { channel: 'hall' } })));
  const answered = () => asker.replies.filter((reply) => reply.id >= ids[0]);
  await until('all are answered', 30_000, () => answered().length === ASKS);

  const lists = answered().filter((reply) => reply.presence !== undefined);
  const refused = answered().filter((reply) => reply.error?.code === 111);
  assert.equal(lists.length + refused.length, ASKS);
  assert.ok(lists.length > 0);
  const bytes = lists.reduce((sum, reply) => sum + JSON.stringify(reply).length, 0);
  assert.ok(bytes <= 2 * MIB, `${lists.length} lists of ${bytes} bytes together`);
  for (const { presence } of lists) {
    assert.equal(presence.partial, undefined);
    const listed = Object.keys(presence.presence).length;
    assert.ok(listed <= mostThere && listed >= there(), `${listed} of ${there()}`);
  }
  const grown = peers.map((peer, i) => peak(peer) - before[i]);
  console.log(`${lists.length} lists, ${bytes} bytes; the peers grew by ${grown.join(', ')}`);
  for (const n of grown) assert.ok(n < 16 * MIB, `a peer grew by ${n} bytes`);
  assert.equal(await metric(peers[0], 'presence_gathers_total'), 1);

  await until('info has all clients', 10_000, async () => {
    const { nodes } = await call(peers[2], 'info', {});
    return nodes.reduce((sum, node) => sum + node.num_clients, 0) === there() + 1;
  });
  for (const raw of [asker, ...clients]) raw.close();
});

story('while a peer hangs, an answer lacks its clients and says so', async () => {
  const cluster = await startCluster({ config });
  const [frozen, ...others] = cluster.peers;
  const clients = await crowd(cluster.peers, 'room', 3);
  await frozen.pause();
  const stats = await call(others[0], 'presence_stats', { channel: 'room' });
  assert.deepEqual(stats, { num_clients: 2, num_users: 1, partial: true });
  assert.equal((await call(others[0], 'info', {})).nodes.length, cluster.all.length - 1);
  frozen.resume();
  await frozen.ready(30_000);
  for (const raw of clients) raw.close();
});
