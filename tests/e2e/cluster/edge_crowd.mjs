// Many connections over four edges, through the death of a voter and then of an edge. With
// DUN_TEST_FULL=1 there are 50,000; DUN_CLIENTS chooses another number.
import assert from 'node:assert/strict';
import { loadavg } from 'node:os';
import { pick } from '../lib/env.mjs';
import { Listeners } from '../lib/listeners.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { cpuMs, residentMb } from '../lib/usage.mjs';
import { until } from '../lib/wait.mjs';

const CLIENTS = Number(process.env.DUN_CLIENTS ?? pick(400, 2000, 50_000));
const CHANNELS = Array.from({ length: 25 }, (_, i) => `room${i}`);
const EVERY_MS = Math.max(1000, CLIENTS / 10); // at most 10,000 deliveries a second
const config = `
client: {insecure: true}
workers: 1
namespaces: [{name: "", history_size: 1000, history_ttl: 10m, force_recovery: true}]
`;
const seconds = (since) => ((performance.now() - since) / 1000).toFixed(1);

story(`${CLIENTS} clients lose nothing when a voter and an edge die`, async (t) => {
  const cluster = await startCluster({ edges: 4, config });
  const [victim, ...survivors] = cluster.edges;
  const emptyMb = residentMb(victim);
  const plans = Array.from({ length: CLIENTS }, (_, i) => ({
    peers: [cluster.edges[i % 4], survivors[i % 3]],
    channels: [CHANNELS[i % CHANNELS.length]],
  }));
  let begun = performance.now();
  const clients = await new Listeners().start(plans);
  t.after(() => clients.stop());
  const bytes = ((residentMb(victim) - emptyMb) * 1.024e6) / (CLIENTS / 4);
  t.diagnostic(`connected in ${seconds(begun)} s; an edge has ${bytes.toFixed(0)} bytes more for each client`);
  const stop = clients.keepPublishing(survivors, CHANNELS, EVERY_MS);
  const flows = async () => {
    const { deliveries } = await clients.state();
    await until('messages flow', 60_000, async () => (await clients.state()).deliveries > deliveries + CLIENTS);
  };

  await flows();
  await cluster.get((await victim.status()).edge.voter).kill();
  await flows();
  const early = await clients.state();
  assert.equal(early.closes, 0, `${early.closes} were closed, with codes such as ${early.closeCodes}`);

  const before = survivors.map(cpuMs);
  begun = performance.now();
  await victim.kill();
  await until('its clients notice', 60_000, async () => (await clients.state()).closes >= CLIENTS / 4);
  await clients.allLive();
  const spentMs = survivors.reduce((sum, edge, i) => sum + cpuMs(edge) - before[i], 0);
  t.diagnostic(`the edge's clients resumed elsewhere in ${seconds(begun)} s, for ${spentMs.toFixed(0)} ms of CPU there`);
  await flows();
  await until('the clients have had a ping each', 60_000, async () => (await clients.state()).pings >= CLIENTS, { every: 500 });
  await stop();
  const { closes, closeCodes, recovered, deliveries } = await clients.check();
  await clients.dialNoMore();
  assert.deepEqual([closes, recovered], [CLIENTS / 4, CLIENTS / 4], `${closes} were closed, with codes such as ${closeCodes}; ${recovered} recovered`);
  assert.deepEqual(clients.errors, []);
  t.diagnostic(`${deliveries} deliveries; load average ${loadavg()[0].toFixed(1)}`);
});
