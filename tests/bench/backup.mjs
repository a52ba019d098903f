// What a backup of a full voter costs the publishers. Usage: node tests/bench/backup.mjs [MiB]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { diskCluster } from '../e2e/lib/disk.mjs';
import { dunlin } from '../e2e/lib/env.mjs';
import { call } from '../e2e/lib/http.mjs';
import { run, story } from '../e2e/lib/peers.mjs';
import { sleep } from '../e2e/lib/wait.mjs';

const MIB = Number(process.argv[2] ?? 1024);
const PUBLISHERS = 8;
const ROUNDS = 3;

/** Publishes one message after the other on each connection until @work ends. */
async function publishDuring(peer, work) {
  let running = true;
  let longestMs = 0;
  let count = 0;
  const begun = performance.now();
  const publishers = Array.from({ length: PUBLISHERS }, async () => {
    while (running) {
      const sent = performance.now();
      await call(peer, 'publish', { channel: `live${count++ % 200}`, data: 'x'.repeat(200) });
      longestMs = Math.max(longestMs, performance.now() - sent);
    }
  });
  await work.finally(() => (running = false));
  await Promise.all(publishers);
  const ms = performance.now() - begun;
  return { ms, text: `${((1000 * count) / ms).toFixed(0)} publishes a second, the slowest ${longestMs.toFixed(0)} ms` };
}

story(`a backup of ${MIB} MiB under load`, async (t) => {
  const cluster = await diskCluster({ extra: ['--set', `store.max_memory=${2 * MIB}MiB`] });
  cluster.env = {}; // the real disk
  const [n1, n2] = (await cluster.start()).peers;
  const body = { channels: Array.from({ length: 100 }, (_, i) => `c${i}`), data: 'x'.repeat(10_486) };
  for (let n = 0; n < MIB; n++) await call(n1, 'broadcast', body);
  const file = `${n1.dir}.backup`;
  for (let round = 0; round < ROUNDS; round++) {
    const backup = run(dunlin, ['store', 'backup', n1.dir, file]).exited;
    const during = await publishDuring(n2, backup);
    assert.equal((await backup).status, 0);
    const without = await publishDuring(n2, sleep(during.ms));
    t.diagnostic(`${fs.statSync(file).size} bytes in ${(during.ms / 1000).toFixed(1)} s: ${during.text}; without: ${without.text}`);
  }
});
