// One user fills an edge's budget of channels through several workers. Only that user is refused.
import assert from 'node:assert/strict';
import { call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'the-secret-of-the-test-of-edge-budgets';
const COST = 256 + 255;
const config = `
client: {insecure: true}
token: {hmac_secret: ${SECRET}}
workers: 2
store: {max_memory: 16MiB}
`;

story('a full budget refuses the user who has filled it', async () => {
  const { edges: [edge] } = await startCluster({ config, peers: 1, edges: 1 });
  const login = (sub, channels) => connected(edge, { token: jwt(SECRET, { sub, channels }) });
  const budget = async () => (await edge.status()).edge;
  await until('the voter has granted a budget', 10_000, async () => (await budget()).channel_bytes_max <= 16 << 20);
  const allowed = Math.floor((0.75 * (await budget()).channel_bytes_max) / COST);
  const heavy = await Promise.all(Array.from({ length: Math.ceil(allowed / 127) + 1 }, () => login('heavy')));
  for (const [i, client] of heavy.entries()) {
    client.batch(...Array.from({ length: 127 }, (_, k) => ({ subscribe: { channel: `${i}-${k}`.padEnd(255, 'x') } })));
    await until('all subscribes have replies', 20_000, () => client.replies.length === 128, { every: 2 });
  }
  assert.equal(heavy.flatMap((client) => client.replies).filter((reply) => reply.subscribe).length, allowed);
  await until('the node counts the same', 10_000, async () => (await budget()).channel_bytes === allowed * COST);

  const channel = 'one-more'.padEnd(255, 'x');
  assert.equal((await heavy[0].ask({ subscribe: { channel } })).error.code, 111);
  await assert.rejects(login('heavy', [channel]), /too many channels/);
  assert.equal((await call(edge, 'subscribe', { user: 'heavy', channel })).num_clients, 0);
  await until('the log names the user', 10_000, () => edge.log.some((line) => line.includes('edge_channels_full user="heavy"')));

  const light = await login('light', [channel]);
  await call(edge, 'publish', { channel, data: 1 });
  await until('the other user gets the message', 10_000, () => light.pubs(channel).length === 1);
  assert.ok(heavy.every(({ socket }) => socket.readyState === socket.OPEN));
  for (const client of [light, ...heavy]) client.close();
});
