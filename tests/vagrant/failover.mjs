// What happens to clients while peers are killed and restarted, and machines are switched off, replaced, suspended and
// unplugged: see scripts/vagrant-failover.
import { parseArgs } from 'node:util';
import { request } from '../e2e/lib/http.mjs';
import { until } from '../e2e/lib/wait.mjs';
import { PEERS } from '../lab/machines.mjs';
import { HELPERS, atEach, bySelves, peers, rounds } from '../lab/plot.mjs';
import { tell } from '../lab/story.mjs';
import { byBalancer, byName, closeShell, faults, place, service } from './place.mjs';

const FORM_MS = 60_000;

/** Stops all peers, and starts one after the other. */
async function form() {
  await Promise.all(PEERS.map(service('stop')));
  let last;
  for (const machine of PEERS) {
    last = performance.now();
    await service('start')(machine);
  }
  for (const { name, url } of peers) {
    const ready = async () => (await request(`${url}/readyz`, { timeoutMs: 1000, agent: false })).status === 200;
    await until(`${name} is ready`, FORM_MS, ready, { every: 100 });
  }
  console.log(`the cluster formed ${(performance.now() - last).toFixed(0)} ms after the last start`);
}

const { values: options } = parseArgs({
  options: { lb: { type: 'boolean' }, full: { type: 'boolean' }, rate: { type: 'string', default: '40' } },
});
const { halt, replace, suspend, unplug, kill, restart } = faults;
if (options.full) await form();
const kept = await tell(
  { ...place, ways: [byName, ...(options.lb ? [byBalancer] : []), ...bySelves] },
  { channels: 4, rate: Number(options.rate), sdk: 12, sse: 4, helper: HELPERS, mqtt: 8 },
  options.full
    ? [...atEach(kill, suspend, unplug, restart), ...rounds(kill, restart)]
    : [kill('node1'), halt('node2'), replace('node3'), suspend('node1'), unplug('node2')],
);
PEERS.forEach(closeShell);
process.exitCode = kept ? 0 : 1;
