// Programs are written against Mosquitto, and rely on more than the standard. So this test plays random stories at a
// real Mosquitto and at Dunlin, and compares what each client receives. lib/judge_tolerated.mjs has what may differ.
// DUN_SEED is the first story's seed, and DUN_STORIES their number. DUN_MOSQUITTO names another program of Mosquitto.
// With DUN_JUDGE_ITSELF=1, Mosquitto takes Dunlin's place, so that any difference is a fault of this test.
import assert from 'node:assert/strict';
import { binDir, pick } from '../lib/env.mjs';
import { differenceOf } from '../lib/judge_play.mjs';
import { storyText } from '../lib/judge_print.mjs';
import { shrink } from '../lib/judge_shrink.mjs';
import { storyOf } from '../lib/judge_story.mjs';
import { startMosquitto } from '../lib/mosquitto.mjs';
import { startMqtt } from '../lib/mqtt.mjs';
import { forMany } from '../lib/mqtt_backlogs.mjs';
import { CONFIG } from '../lib/mqtt_faults.mjs';
import { story } from '../lib/peers.mjs';

const FIRST_SEED = Number(process.env.DUN_SEED ?? 1);
const STORIES = Number(process.env.DUN_STORIES ?? pick(10, 40, 2000, 10_000));
// These have failed once, so each run without DUN_SEED plays them too.
const KNOWN_SEEDS = process.env.DUN_SEED === undefined ? [593759149, 300185870, 300186680, 300186544, 300188028, 194942330] : [];
const ITSELF = process.env.DUN_JUDGE_ITSELF === '1';
const SIDE_BY_SIDE = 16;
const FAILURES_MAX = 50;
const MISSING_MS = 10_000;
// A missing message costs its whole deadline in each attempt, so shrinking has a shorter one.
const SHRINK_MISSING_MS = 2000;
const SHRINK_MS = 120_000;

async function startBrokers() {
  const server = await startMosquitto();
  console.log(`The judge is ${server.name}.`);
  const mosquitto = { isMosquitto: true, peer: () => server };
  if (ITSELF) return [mosquitto, mosquitto];
  const cluster = await startMqtt({ edges: 1, config: CONFIG });
  return [mosquitto, { isMosquitto: false, peer: (name) => cluster.get(name) }];
}

function report(seed, { story: small, difference }) {
  const when = difference.step < small.steps.length ? `In step ${difference.step + 1}` : 'At the end';
  const settings = `DUN_SEED=${seed} DUN_STORIES=1 ${ITSELF ? 'DUN_JUDGE_ITSELF=1' : `DUN_BIN=${binDir}`}`;
  return `\nSeed ${seed} (${difference.kind}), shrunk:\n${storyText(small)}\n  ${when}: ${difference.message}\n` +
    `  Replay: ${settings} tests/isolated node tests/e2e/mqtt/mqtt_judge.mjs`;
}

story(`${STORIES} stories from seed ${FIRST_SEED} go as they do at Mosquitto`, async () => {
  assert.ok(Number.isInteger(FIRST_SEED) && STORIES >= 1, 'DUN_SEED and DUN_STORIES must be whole numbers');
  const brokers = await startBrokers();
  const began = performance.now();
  const failures = [];
  let played = 0;
  await forMany(KNOWN_SEEDS.length + STORIES, async (i) => {
    if (failures.length >= FAILURES_MAX) return;
    const seed = KNOWN_SEEDS[i] ?? FIRST_SEED + i - KNOWN_SEEDS.length;
    const difference = await differenceOf(storyOf(seed), ...brokers, MISSING_MS);
    played++;
    if (difference === undefined) return;
    failures.push({ seed, difference });
    // The hunt may cut the test short, and then looks for such a line.
    console.log(`not ok ${failures.length} - seed ${seed} (${difference.kind}): ${difference.message.split('\n')[0]}`);
  }, SIDE_BY_SIDE);
  console.log(`${played} stories took ${((performance.now() - began) / 1000).toFixed(1)} s.`);

  // One fault usually fails many stories, so only the first of each kind is shrunk.
  failures.sort((a, b) => a.seed - b.seed);
  const firsts = failures.filter(({ difference }, i) => failures.findIndex((other) => other.difference.kind === difference.kind) === i);
  for (const { seed, difference } of firsts) {
    const judge = (smaller) => differenceOf(smaller, ...brokers, SHRINK_MISSING_MS);
    console.log(report(seed, await shrink(storyOf(seed), difference, judge, SHRINK_MS / firsts.length)));
  }
  assert.equal(failures.length, 0, `${failures.length} of ${played} stories differ`);
});
