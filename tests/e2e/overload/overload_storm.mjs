// More publishes than the cluster can commit: TCP slows the publishers down, the cluster commits on at
// its rate, what is acknowledged is delivered once and in order, and moderate clients are served.
import assert from 'node:assert/strict';
import { pick, short } from '../lib/env.mjs';
import { checkOthers, overload, print } from '../lib/overload.mjs';
import { story } from '../lib/peers.mjs';

const TEMPORARY = ['100', '111'];
const WATCHED = pick(20, 100, 200);
const RATE = 0.25; // of what the same clients get when they wait for answers; it is about 1

story('a publish storm is slowed down, and loses nothing', async () => {
  const options = {
    watched: WATCHED,
    rate: pick(20, 100),
    seconds: pick(2, 3),
    rounds: pick(1, 1, 2, 4), // in turns, so that calm and load see the same machine
    factor: pick(300, 1000), // the measured capacity is what a disturbed machine gave in seconds
  };
  const { figures, results } = await overload('storm', options, 1_000_000);
  const last = results.at(-1);
  const [before, storm] = results.slice(-2);
  const committed = ((storm.acked - before.acked) * 1000) / storm.ms;
  print(figures, WATCHED);
  console.log(
    `capacity: ${last.capacity_per_s} publishes a second; storm of ${options.factor} %: ` +
      `${committed.toFixed(0)} committed a second, ` +
      `${last.sent} sent, ${last.acked} acknowledged, errors ${JSON.stringify(last.errors)}, ` +
      `${last.held_back} held back by TCP, unanswered ${last.unanswered}, gaps told ` +
      `${last.declared}, lost ${last.lost}, repeated ${last.repeated}`,
  );
  for (const code of Object.keys(last.errors)) assert.ok(TEMPORARY.includes(code), code);
  assert.equal(last.unanswered, 0);
  assert.equal(last.repeated, 0);
  assert.equal(last.wrong, 0);
  if (last.declared === 0) assert.equal(last.lost, 0);
  if (!short) {
    assert.ok(last.sent > last.acked || last.held_back > 0, 'it was no storm');
    assert.ok(committed >= RATE * last.capacity_per_s, `${committed} committed a second`);
  }
  checkOthers({ ...figures, errors: {} }, WATCHED);
  for (const code of Object.keys(figures.errors)) assert.ok(TEMPORARY.includes(code), code);
});
