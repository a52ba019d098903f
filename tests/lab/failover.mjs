// The story in the lab: kill -9, freeze, cut, drain, and a rolling restart of all peers, with clients by DNS,
// by HAProxy and by dunlin-client at once, and in a full run with MQTT devices too. Then HAProxy must know a peer that
// lives, but is not ready. Started by with_lab.
import { pick } from '../e2e/lib/env.mjs';
import { request } from '../e2e/lib/http.mjs';
import { until } from '../e2e/lib/wait.mjs';
import { drain } from './haproxy.mjs';
import { byBalancer, byName, faults, lab, place } from './place.mjs';
import { HELPERS, atEach, bySelves, rounds } from './plot.mjs';
import { tell } from './story.mjs';

const haproxy = byBalancer('haproxy');

/** A peer without a majority answers, so only a check of /readyz keeps clients away from it. */
async function unreadyIsDown() {
  await lab.kill('node1');
  await lab.kill('node2');
  const status = async () => (await request(`${haproxy.tool}/healthz`, { agent: false })).status;
  await until('HAProxy has no peer left', 20_000, async () => (await status()) === 503);
  console.log('a peer that is not ready gets no clients');
}

const freeze = (machine) => ({ ...faults.freeze(machine), cutBy: 'haproxy' });
const { kill, cut, restart } = faults;
const kept = await tell(
  { ...place, ways: [byName, haproxy, ...bySelves] },
  { channels: 4, rate: 40, sdk: 12, sse: 4, helper: HELPERS, mqtt: pick(0, 0, 8) },
  [...atEach(kill, freeze, cut), drain(), ...atEach(restart), ...rounds(kill, restart)],
);
await unreadyIsDown();
process.exitCode = kept ? 0 : 1;
