// Follows dashboard/data, which has a new sample each second.

/**
 * @typedef {object} Report what a peer says of itself
 * @property {boolean} ready
 * @property {boolean} [drained]
 * @property {string} [code]
 * @property {string} [reason]
 * @property {string} version
 * @property {string} [commit]
 * @property {string} [admin]
 * @property {number} uptime_s
 * @property {number} clients
 * @property {Record<string, string>} [missing]
 * @property {{ resident?: number, store?: number, store_max?: number, groups?: number, leads?: string }} [figures]
 * @property {{ state: string, why?: string }} [kafka]
 * @property {{ clients: number, sessions?: number }} [mqtt]
 * @property {{ at?: import('./routes.js').Route[] }} [routes]
 * @property {{ unused?: string, bytes?: number, free_bytes?: number, aside_bytes?: number, sync_ms?: number }} [disk]
 * @property {{ voter?: string, behind_ms?: number, cache_bytes?: number }} [edge]
 */
/** @typedef {{ name: string, role: string, zone?: string, state: string, missing?: string, report?: Report }} Peer */
/** @typedef {{ level: string, code: string, reason: string, remedy: string }} Finding */
/** @typedef {{ level: string, headline: string, reason: string, remedy?: string, edges?: number, edges_ready?: number, findings?: Finding[] }} Health */
/**
 * @typedef {object} Sample
 * @property {number} age_ms
 * @property {number} at by the clock of this page
 * @property {number} publishes
 * @property {number} deliveries
 * @property {number} clients
 * @property {number} [commit_p50_ms]
 * @property {number} [commit_p99_ms]
 * @property {number} recoveries
 * @property {Record<string, number>} gaps
 * @property {number} [kafka_lag]
 * @property {number} [sync_ms]
 */
/** @typedef {{ age_ms: number, at: number, type: string, names?: string, count?: number, voter?: boolean }} ClusterEvent */
/**
 * @typedef {object} Usage what one namespace holds
 * @property {string} namespace
 * @property {string} source
 * @property {number} bytes
 * @property {number} [bytes_max]
 * @property {number} channels
 * @property {number} messages
 * @property {number} evicted
 * @property {number} reach_s
 * @property {boolean} [short]
 */
/**
 * @typedef {object} Cluster
 * @property {string} name of the peer whose view this is
 * @property {string} [via] the edge that serves this page, and has asked its voter
 * @property {boolean} [only_here] an edge serves its own view, which lacks the other edges' reports
 * @property {number} boot
 * @property {number} sample
 * @property {Health} health
 * @property {Usage[]} history
 * @property {Peer[]} peers
 * @property {Sample[]} samples oldest first
 * @property {ClusterEvent[]} events likewise
 * @property {number} at when it arrived
 */

export const WINDOW_MS = 300_000;
const EVENTS_MAX = 200;
const POLL_MS = 1000;
const TIMEOUT_MS = 5000;

/** @param {number} after */
async function load(after) {
  const response = await fetch(`dashboard/data?after=${after}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  /** @type {Cluster} */
  const cluster = await response.json();
  cluster.at = Date.now();
  for (const item of [...cluster.samples, ...cluster.events]) item.at = cluster.at - item.age_ms;
  return cluster;
}

/**
 * A peer that has restarted numbers its samples anew. The page keeps what it saw before.
 * @param {Cluster | undefined} known
 */
async function advance(known) {
  let next = await load(known?.sample ?? 0);
  if (known === undefined) return next;
  let { samples, events } = known;
  if (next.boot !== known.boot) {
    next = await load(0);
    const first = Math.min(...[...next.samples, ...next.events].map(({ at }) => at)) - POLL_MS / 2;
    samples = samples.filter(({ at }) => at < first);
    events = events.filter(({ at }) => at < first);
  }
  next.samples = [...samples, ...next.samples].filter(({ at }) => at > next.at - WINDOW_MS);
  next.events = [...events, ...next.events].sort((a, b) => a.at - b.at).slice(-EVENTS_MAX);
  return next;
}

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** A page in the background asks for nothing. */
export async function untilVisible() {
  while (document.hidden) await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }));
}

/** @param {(cluster: Cluster) => void} show */
export async function follow(show) {
  /** @type {Cluster | undefined} */
  let known;
  for (;;) {
    const next = await advance(known).catch(() => undefined); // the page shows the age of what it has
    if (next !== undefined) show((known = next));
    const newest = next?.samples.at(-1)?.at ?? Date.now();
    await sleep(Math.min(POLL_MS, Math.max(POLL_MS / 4, newest + POLL_MS + 50 - Date.now())));
    await untilVisible();
  }
}
