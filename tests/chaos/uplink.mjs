// The permanent link between an edge and the other peers, and the time that it adds to a limit.
// The edge's clients are near it, so they do not use that link.
import { sleep } from '../e2e/lib/wait.mjs';
import { now } from './clock.mjs';

// tripMs is the longest round trip: Net.narrow() queues up to 100 ms in each direction.
export const UPLINKS = {
  perfect: { what: 'perfect', tripMs: 0 },
  narrow: { what: '10 Mbit/s', tripMs: 200, kbit: 10_000, needs: 'tbf' },
  far: { what: '300 ms', tripMs: 300, delayMs: 300, needs: 'hold' },
};

// A peer gives up another after four round trips. The last packet before the silence takes one more.
export const NOTICE_TRIPS = 5;
// After that, an edge connects, greets its next voter, and opens its channels.
export const MOVE_TRIPS = NOTICE_TRIPS + 3;
const BULK_SHARE = 0.5; // of the rate; live messages and headers take the rest
const BYTES_PER_TRIP = 128 << 10; // the least that a transfer must keep in flight

/** The time that @uplink may add to work of so many round @trips and @bytes. A perfect link adds none. */
export function allowanceMs({ tripMs, kbit = Infinity, delayMs = 0 } = UPLINKS.perfect, { trips = 0, bytes = 0 } = {}) {
  return Math.ceil(trips * tripMs + (8 * bytes) / (kbit * BULK_SHARE) + (bytes / BYTES_PER_TRIP) * delayMs);
}

export function restoreRate(net, { port, uplink }) {
  if (uplink.kbit !== undefined) net.narrow(port, uplink.kbit);
}

export async function restoreDelay(net, { port, uplink: { delayMs } }) {
  if (delayMs !== undefined) await net.hold(port, { delayMs, jitterMs: 0, overtake: 0, seed: 0 });
}

/** Puts @edge, which has not started yet, behind @uplink. @clients: the addresses that stay near it. */
export async function installUplink(net, edge, uplink, clients) {
  if (uplink === UPLINKS.perfect) return;
  edge.uplink = uplink;
  edge.serveAt(net.addFront(edge.port, clients));
  restoreRate(net, edge);
  await restoreDelay(net, edge);
}

/**
 * Waits until @left(), a count of messages, is 0. Resolves to undefined if that took at most @limitMs, and
 * otherwise to a text that says what went wrong. It waits beyond the limit for as long as the count falls
 * every @stallMs, so that late messages are not reported as lost.
 */
export async function drain(left, { limitMs, stallMs }) {
  const begun = now();
  let [least, fellAt, late] = [Infinity, begun, false];
  for (let count = left(); count > 0; count = left()) {
    if (count < least) [least, fellAt] = [count, now()];
    late = now() - begun > limitMs;
    if (late && now() - fellAt > stallMs) return `stuck: ${count} messages are missing, and none came for ${(now() - fellAt).toFixed(0)} ms`;
    await sleep(20);
  }
  return late ? `slow: all messages came, but in ${(now() - begun).toFixed(0)} ms instead of ${limitMs}` : undefined;
}
