// Links between peers that are too narrow for a burst, or lead nowhere. The traffic is shaped on the
// loopback interface of a network namespace of this process.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { Agent } from 'node:http';
import { pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { CONFIG, idlers, total } from '../lib/idlers.mjs';
import { enter } from '../lib/lan.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { sleep, within } from '../lib/wait.mjs';

const PUBLISHES = pick(100, 250, 500);
const DATA = 'x'.repeat(60_000);

enter(import.meta.url);
const sh = (line) => execFileSync('sh', ['-c', line], { stdio: 'pipe' });
sh('ip link set lo up mtu 1500 && tc qdisc add dev lo root handle 1: htb');

let classes = 0;
/** What is sent to the replication port of @peer gets @rate, and a queue of @packets. */
function shape(peer, rate, packets) {
  const id = `1:${++classes}`;
  sh(`tc class add dev lo parent 1: classid ${id} htb rate ${rate} &&
    tc qdisc add dev lo parent ${id} pfifo limit ${packets} &&
    tc filter add dev lo parent 1: protocol ip u32 match ip dport ${peer.ports.replication} 0xffff flowid ${id}`);
}

story('a burst of large publishes over 50 Mbit/s disconnects nobody', async () => {
  const { peers } = await startCluster({ config: CONFIG });
  const allStayed = await idlers(peers, pick(10, 20, 200));
  for (const peer of peers) shape(peer, '50mbit', 1000);
  const agent = new Agent({ keepAlive: true });
  const failures = {};
  const publish = async (n) => {
    const body = { channel: 'large', data: DATA, idempotency_key: `${n}` };
    for (let turn = n; ; turn++) {
      const options = { agent, timeoutMs: 60_000 };
      const res = await api(peers[turn % peers.length], 'publish', body, options).catch((e) => e);
      const { result, error } = res instanceof Error ? { error: res } : res.json();
      if (result !== undefined) return;
      failures[error.code] = (failures[error.code] ?? 0) + 1;
      await sleep(100);
    }
  };
  const begun = performance.now();
  const all = Promise.all(Array.from({ length: PUBLISHES }, (_, n) => publish(n)));
  await within('all are acknowledged', 100_000, all);
  const seconds = (performance.now() - begun) / 1000;
  const copies = (await total(peers, 'dunlin_link_sent_bytes_total')) / (PUBLISHES * DATA.length);
  console.log(
    `${PUBLISHES} publishes in ${seconds.toFixed(1)} s, each sent ${copies.toFixed(1)} times between peers; ` +
      `errors ${JSON.stringify(failures)}, ${await total(peers, 'dunlin_view_changes_total')} view changes`,
  );
  await allStayed();
  assert.equal((await call(peers[0], 'history', { channel: 'large' })).offset, PUBLISHES);
  agent.destroy();
});

story('a peer that learns of a ready one does not wait for the grace', async () => {
  const { peers } = await startCluster({ config: CONFIG, extra: ['--set', 'client.unready_grace=10m'] });
  const client = await connected(peers[0]);
  shape(peers[0], '8bit', 0); // it hears only the gossip
  assert.equal((await within('its client is sent away', 20_000, client.closed)).code, 3011);
  await peers[0].logged(/clients_sent_away .*another one is"/);
});
