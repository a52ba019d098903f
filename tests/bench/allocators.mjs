// A full peer's peak of resident memory, with the arena and with other allocators (store/README.md).
// Usage: node tests/bench/allocators.mjs [LIBRARY...]    such as libjemalloc.so.2
import { execFileSync } from 'node:child_process';
import { call } from '../e2e/lib/http.mjs';
import { scratchDir, startCluster, story } from '../e2e/lib/peers.mjs';
import { cpuMs, residentMb } from '../e2e/lib/usage.mjs';

const STORE_MIB = 256;
const NAMESPACES = ['a', 'b', 'c', 'd'];
const ORDERS = [[900, 900, 900, 900], [300, 900, 3000, 12_000]];
const SETTINGS = [
  'workers=1',
  `store.max_memory=${STORE_MIB}MiB`,
  ...NAMESPACES.flatMap((name) => [`namespaces.${name}.history_size=100`, `namespaces.${name}.history_ttl=1h`]),
];

/**
 * The arena steps aside when it sees a sanitizer's symbol. The libraries return free pages at once.
 * @param {string} library
 */
function environmentFor(library) {
  if (library === 'arena') return {};
  const stub = `${scratchDir()}/no_arena.so`;
  execFileSync('cc', ['-shared', '-xc', '-o', stub, '-'], { input: 'void __sanitizer_get_ownership(void) {}' });
  return { LD_PRELOAD: `${stub} ${library}`, MALLOC_CONF: 'narenas:1,dirty_decay_ms:0', MIMALLOC_DECOMMIT_DELAY: '0' };
}

/**
 * Publishes as much as the store holds, four messages to each channel. Returns the peak in MiB.
 * @param {import('../e2e/lib/peers.mjs').Peer} peer
 * @param {string} namespace
 * @param {number} size
 */
async function fill(peer, namespace, size) {
  const length = Math.min(1000, 4 * Math.ceil(2 ** 18 / size));
  let peak = 0;
  for (let sent = 0; sent * (size + 100) < STORE_MIB * 2 ** 20; sent += length) {
    const channels = Array.from({ length }, (_, i) => `${namespace}:${(sent + i) >> 2}`);
    await call(peer, 'broadcast', { channels, data: 'x'.repeat(size) });
    peak = Math.max(peak, residentMb(peer) / 1.024);
  }
  return Math.round(peak);
}

for (const library of ['arena', ...process.argv.slice(2)]) {
  for (const sizes of ORDERS) {
    story(`${library} with messages of ${sizes.join(', ')} bytes`, async (t) => {
      const extra = SETTINGS.flatMap((one) => ['--set', one]);
      const { peers: [peer] } = await startCluster({ peers: 1, extra, env: environmentFor(library) });
      const peaks = [];
      for (const [i, size] of sizes.entries()) peaks.push(await fill(peer, NAMESPACES[i], size));
      t.diagnostic(`peaks of ${peaks.join(', ')} MiB, in ${(cpuMs(peer) / 1000).toFixed(1)} CPU-seconds`);
    });
  }
}
