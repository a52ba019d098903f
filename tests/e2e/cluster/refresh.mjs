// An autoscaling group replaces its machines one at a time, knowing only /readyz, and loses a zone in
// between. Nobody gives a command. Nothing is lost or refused, and the voters end in three zones.
import { full, pick } from '../lib/env.mjs';
import { story } from '../lib/peers.mjs';
import { enterNetwork, sideBySide } from '../lib/site.mjs';
import { spread } from '../lib/wait.mjs';

await enterNetwork(import.meta.url);

const MACHINES = pick(3, 3, 30);
// Seven ways, so that in groups of three and of five each place meets different ones.
const WAYS = [
  { how: 'terminate' },
  { how: 'kill' },
  { how: 'pause', startFirst: true },
  { how: 'terminate', startFirst: true },
  { how: 'pause' },
  { how: 'kill', startFirst: true },
  { how: 'terminate', startFirst: true },
];
const VARIANTS = [
  { zones: 'abcab', outage: 'kill' },
  { zones: 'abcab', outage: 'pause', directories: true },
  { zones: 'abc', outage: 'pause' },
  { zones: 'abc', outage: 'kill', directories: true },
].map((variant) => ({ ...variant, replaceAfter: '2s' }));

const inThreeZones = (voters) => new Set(voters.map(({ zone }) => zone)).size === 3;

/** Replaces the oldest machine of @group. The next one goes only after a new machine has become ready. */
async function replaceOldest(site, group, { how, startFirst }, nextWay) {
  const old = group.shift();
  const next = site.add(old.file, { zone: old.zone });
  group.push(next);
  if (startFirst) await site.serve(next);
  await site.halt(how, old);
  await site.serve(next);
  // A group keeps to one order. Where this test switches, two machines would stop with no /readyz between.
  if (startFirst && !nextWay.startFirst) await site.settle(3, inThreeZones);
}

async function loseZone(site, group, how, load) {
  await site.settle(3, inThreeZones);
  const lost = group.filter(({ zone }) => zone === 'a');
  await site.halt(how, ...lost);
  if (site.serving.length >= 3) await site.settle(3);
  await load.goesOn(load.publisher.acked + pick(0, 0, 250)); // in the full form, for longer than replace_after
  if (how === 'pause') for (const machine of lost) machine.resume();
  await site.serve(...lost);
  await site.settle(3, inThreeZones);
}

story(`candidates look after themselves through ${MACHINES} new machines and a zone's outage`, () =>
  sideBySide(full ? VARIANTS : VARIANTS.slice(0, 1), async (site, variant) => {
    const group = await site.serve(...[...variant.zones].map((zone) => site.add(site.file(3), { zone })));
    await site.settle(3, inThreeZones);
    const took = [];
    const { acked, errors, latencies } = await site.withoutLoss(async (load) => {
      const frozen = () => site.peers.filter((machine) => machine.running && !group.includes(machine));
      for (let i = 0; i < MACHINES; i++) {
        if (i === Math.ceil(MACHINES / 2)) await loseZone(site, group, variant.outage, load);
        const [begun, earlier] = [performance.now(), frozen()];
        await replaceOldest(site, group, WAYS[i % WAYS.length], WAYS[(i + 1) % WAYS.length]);
        took.push(performance.now() - begun);
        await site.halt('kill', ...earlier);
      }
      await site.settle(3, inThreeZones);
      await site.halt('kill', ...frozen());
    });
    console.log(`${JSON.stringify(variant)}: ${acked} publishes, ${errors.length} sent elsewhere by a peer that was stopping`);
    console.log(`  ms for a machine: ${spread(took)}; for a publish: ${spread(latencies)}`);
  }));
