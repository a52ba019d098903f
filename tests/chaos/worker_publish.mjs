// A backend that publishes over HTTP through all peers and does not give up: each message has an
// idempotency key, and is retried through the next peer until one acknowledges it. Large messages go
// to channels of their own (task.bulk), many at once when told to fill them, so that a peer that comes back
// copies for a while.
import { api, moduleOf } from '../e2e/lib/http.mjs';
import { sleep } from '../e2e/lib/wait.mjs';
import { now } from './clock.mjs';
import { listen, say, task } from './say.mjs';

const ANSWER_MS = 1500; // then another peer is asked
const ANSWER_MAX_MS = 10_000;
const TICK_MS = 100;
const LAG_FACTOR = 4; // a request on a new connection takes several turns of the loop
const WAITING_MAX = task.waitingMax ?? 600; // messages without an answer; beyond it the rate falls
const WAITING_BULK_MAX = 20;
const WAITING_BUSY_MAX = 100;
const FILLING = 8; // large messages at once at the start
const BURST_BYTES = 1_000_000;
const SLOW_MS = 10_000; // an acknowledgement that takes longer is noted in the log of the run
const GIVE_UP_MS = 90_000;
const RETRY_CODES = new Set([100, 111, 1000]); // refused, overloaded, outcome unknown

const agents = task.peers.map(({ url }) => new (moduleOf(url).Agent)({ keepAlive: true, maxSockets: 256 }));
let stopping = false;

// A starved process would time out replies that it has only not read yet, and its retries would starve it for good.
// So a publish waits longer by the recent lag of this event loop, which is next to nothing on an idle machine.
let lagMs = 0;
let tickAt = now();
setInterval(() => {
  lagMs = Math.max(now() - tickAt - TICK_MS, lagMs * 0.9);
  tickAt = now();
}, TICK_MS).unref();

async function attempt(k, body) {
  try {
    const res = await api(task.peers[k], 'publish', body, {
      agent: agents[k],
      headers: task.headers,
      timeoutMs: Math.min(ANSWER_MS + LAG_FACTOR * lagMs, ANSWER_MAX_MS),
    });
    return res.json();
  } catch {
    return {}; // the outcome is unknown: ask again, with the same key
  }
}

const { bulk } = task;
const fill = 'x'.repeat(bulk?.bytes ?? 0);

const small = (n) => send(n, task.channels[n % task.channels.length], { id: `m${n}` });
const large = (n) => send(n, bulk.channels[n % bulk.channels.length], { id: `bulk-${n}`, fill });
const busy = (n) => send(n, bulk.busy.channel, { id: `busy-${n}` });

async function send(n, channel, data) {
  const { id } = data;
  const body = JSON.stringify({ channel, data, idempotency_key: `key-${id}` });
  const begun = now();
  const failures = {};
  for (let turn = n; ; turn++) {
    const { result, error } = await attempt(turn % task.peers.length, body);
    if (result !== undefined) {
      say('ack', { channel, id, offset: result.offset, epoch: result.epoch });
      if (now() - begun > SLOW_MS) say('slow', { channel, id, ...result, ms: Math.round(now() - begun), failures });
      break;
    }
    const why = error?.code ?? 'no answer';
    failures[why] = (failures[why] ?? 0) + 1;
    if (error !== undefined && !RETRY_CODES.has(error.code)) {
      say('fault', { text: `publishing ${id}: ${JSON.stringify(error)}` });
      break;
    }
    if (now() - begun > GIVE_UP_MS) {
      say('fault', { text: `publishing ${id}: not acknowledged within ${GIVE_UP_MS} ms; failures ${JSON.stringify(failures)}` });
      break;
    }
    if (turn - n >= task.peers.length - 1) await sleep(20);
  }
}

/** @send(n) again and again, @rate a second, while fewer than @max have no answer. */
async function keepSending(send, rate, max) {
  const waiting = new Set();
  const begun = now();
  let sent = 0;
  let behind = 0; // what the limit made us leave out
  while (!stopping) {
    await sleep(5);
    const due = ((now() - begun) / 1000) * rate - behind;
    while (sent < due && waiting.size < max) {
      const sending = send(sent++).finally(() => waiting.delete(sending));
      waiting.add(sending);
    }
    if (sent < due) behind += due - sent;
  }
  await Promise.all(waiting);
}

let larges = 0;
const nextLarge = () => large(larges++);

async function fillUp() {
  const end = larges + bulk.first;
  const sender = async () => {
    while (larges < end && !stopping) await nextLarge();
  };
  await Promise.all(Array.from({ length: FILLING }, sender));
  say('filled', {});
}

async function run() {
  const sending = [keepSending(small, task.rate, WAITING_MAX)];
  if (bulk !== undefined) sending.push(keepSending(nextLarge, bulk.rate, WAITING_BULK_MAX));
  if (bulk?.busy !== undefined) sending.push(keepSending(busy, bulk.busy.rate, WAITING_BUSY_MAX));
  await Promise.all(sending);
  say('end', {});
}

listen({
  fill: fillUp,
  burst() {
    for (let bytes = 0; bytes < BURST_BYTES; bytes += bulk.bytes) nextLarge();
  },
  quiet() {
    stopping = true;
  },
});
run();
