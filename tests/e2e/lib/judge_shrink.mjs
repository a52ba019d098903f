// Makes a failing story of mqtt_judge.mjs as small as it can in the time that it has.
import { PEERS, possible } from './judge_story.mjs';

const SIDE_BY_SIDE = 12;
const PLAIN_STEP = { will: undefined, skips: false, holds: false, stalls: false, handling: 0, identifier: undefined, peer: PEERS[0] };
const PLAIN_CLIENT = { window: undefined, noLocal: false, asPublished: false };
const PLAIN_MESSAGE = { retain: false, awkward: false, size: 0 };

const replaced = (list, at, item) => list.map((old, i) => (i === at ? item : old));

/** @list without a half, then without a quarter, and so on. A long list stops at sixteenths. */
function* shorter(list) {
  for (let size = list.length >> 1; size >= Math.max(1, list.length >> 4); size >>= 1)
    for (let at = 0; at < list.length; at += size) yield [...list.slice(0, at), ...list.slice(at + size)];
}

function* plainer(object, plain) {
  for (const [key, value] of Object.entries(plain)) if (object[key] && object[key] !== value) yield { ...object, [key]: value };
}

function* simplerSteps(step) {
  for (const key of ['messages', 'filters']) for (const list of shorter(step[key] ?? [])) yield { ...step, [key]: list };
  yield* plainer(step, PLAIN_STEP);
  if (!(step.messages?.length <= 4)) return;
  for (const [i, message] of step.messages.entries())
    for (const plain of plainer(message, PLAIN_MESSAGE)) yield { ...step, messages: replaced(step.messages, i, plain) };
}

function* smaller({ clients, steps }) {
  for (const rest of shorter(steps)) yield { clients, steps: possible(rest) };
  for (const [i, step] of steps.entries()) for (const simple of simplerSteps(step)) yield { clients, steps: replaced(steps, i, simple) };
  for (const [name, client] of Object.entries(clients))
    for (const plain of plainer(client, PLAIN_CLIENT)) yield { clients: { ...clients, [name]: plain }, steps };
}

/** @judge returns a story's difference, if it has one. A smaller story counts only with a difference of the same kind. */
export async function shrink(story, difference, judge, ms) {
  const end = performance.now() + ms;
  let best = { story, difference };
  let candidates = [...smaller(story)];
  // After a success the search goes on at the same place, since the earlier candidates would mostly pass again.
  for (let at = 0, passed = 0; passed < candidates.length && performance.now() < end; ) {
    at = at < candidates.length ? at : 0;
    const batch = candidates.slice(at, at + SIDE_BY_SIDE);
    const differences = await Promise.all(batch.map(judge));
    const found = differences.findIndex((other) => other?.kind === difference.kind);
    at += found < 0 ? batch.length : found;
    passed = found < 0 ? passed + batch.length : 0;
    if (found < 0) continue;
    best = { story: batch[found], difference: differences[found] };
    candidates = [...smaller(best.story)];
  }
  return best;
}
