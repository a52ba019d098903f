// Random changes of voters under load, every second one with a kill -9 at a random moment. Nothing
// is lost, repeated or reordered, and the epochs stay. DUN_SEED repeats the choices of a run.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { planCluster, settled, startAll, startLoad, succeeds } from '../lib/voters.mjs';
import { sleep, spread, until } from '../lib/wait.mjs';

const CHANGES = pick(2, 4, 100);
// 240 channels fall into nearly all of the 64 groups.
const LOAD = pick({}, {}, { rate: 1000, channels: 240, each: 48 });
const KILL_WITHIN_MS = 500; // about as long as a change takes

let seed = Number(process.env.DUN_SEED ?? 1 + (Date.now() % 1_000_000));
console.log(`DUN_SEED=${seed}`);
function below(n) {
  seed = (seed * 48271) % 2147483647;
  return seed % n;
}

function otherVoters(names, present) {
  for (;;) {
    const next = names.filter(() => below(3) > 0);
    if (next.length >= 3 && next.join() !== present.join()) return next;
  }
}

/** One connection publishes rising numbers without waiting. Resolves to a function that checks their order. */
async function pipeline(peer) {
  const raw = await connected(peer);
  await raw.ask({ subscribe: { channel: 'ordered' } });
  let sent = 0;
  const timer = setInterval(() => raw.batch(...[1, 2].map(() => ({ publish: { channel: 'ordered', data: sent++ } }))), 50);
  timer.unref();
  return async () => {
    clearInterval(timer);
    await until('all are answered', 20_000, () => raw.replies.length === raw.nextId - 1);
    const taken = raw.replies.filter((reply) => reply.publish).length;
    await until('all are delivered', 20_000, () => raw.pubs('ordered').length >= taken);
    const got = raw.pubs('ordered').map(({ data }) => data);
    got.forEach((n, i) => assert.ok(i === 0 || n > got[i - 1], `${n} follows ${got[i - 1]}`));
    console.log(`one connection: ${sent} sent, ${taken} acknowledged, ${got.length} delivered in order`);
  };
}

story(`${CHANGES} changes of voters lose nothing`, async () => {
  const { peers, names } = await planCluster(3, 5);
  await startAll(peers);
  const checkOrder = await pipeline(peers[4]); // this peer is never killed
  const load = await startLoad(peers, LOAD);
  const { latencies } = load.publisher;
  const pauses = { quiet: [], killed: [] };
  const took = [];
  let voters = names.slice(0, 3);
  const begun = performance.now();
  for (let i = 0; i < CHANGES; i++) {
    voters = otherVoters(names, voters);
    const victim = i % 2 === 1 && peers[below(4)];
    const [from, at] = [latencies.length, performance.now()];
    const killed = victim && sleep(below(KILL_WITHIN_MS)).then(async () => (await victim.kill(), victim.start()));
    await Promise.all([succeeds(peers, 'voters', 'set', voters.join()), killed]);
    if (!victim) took.push(performance.now() - at);
    await settled(peers, voters);
    await load.goesOn();
    pauses[victim ? 'killed' : 'quiet'].push(latencies.slice(from).reduce((a, b) => Math.max(a, b)));
  }
  const seconds = (performance.now() - begun) / 1000;
  await checkOrder();
  await load.finish();
  const { acked, retries, lagMaxMs } = load.publisher;
  console.log(`${acked} publishes, ${Math.round(acked / seconds)} a second, ${retries} tried again`);
  console.log(`ms for a change without a kill: ${spread(took)}`);
  console.log(`ms of the slowest publish of each change without a kill: ${spread(pauses.quiet)}`);
  console.log(`the same with a kill: ${spread(pauses.killed)}; the test itself stalled for ${Math.round(lagMaxMs)} ms at most`);
});
