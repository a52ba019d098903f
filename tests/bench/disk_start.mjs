// How long a killed peer takes to start from a full data directory. Usage: node tests/bench/disk_start.mjs [MiB]
import { diskCluster } from '../e2e/lib/disk.mjs';
import { call } from '../e2e/lib/http.mjs';
import { gauge } from '../e2e/lib/idlers.mjs';
import { story } from '../e2e/lib/peers.mjs';

const MIB = Number(process.argv[2] ?? 1024);

story(`a start with ${MIB} MiB of 1 KB messages`, async (t) => {
  const cluster = await diskCluster({ peers: 1, extra: ['--set', `store.max_memory=${MIB}MiB`] });
  cluster.env = {}; // the real disk
  const [peer] = (await cluster.start()).peers;
  const body = { channels: Array.from({ length: 1000 }, (_, i) => `c${i}`), data: 'x'.repeat(1000) };
  const metric = async (name) => (await gauge([peer], `dunlin_${name}`))[0];
  let most = 0;
  for (let n = 0; n < 2 * MIB; n++) {
    await call(peer, 'broadcast', body);
    if (n % 16 === 0) most = Math.max(most, await metric('disk_bytes'));
  }
  await peer.kill();
  peer.log.length = 0;
  const begun = performance.now();
  await peer.start().ready(300_000);
  const seconds = (performance.now() - begun) / 1000;
  t.diagnostic(await peer.logged(/disk_read/));
  t.diagnostic(`ready after ${seconds.toFixed(1)} s with ${await metric('store_messages')} messages`);
  t.diagnostic(`the directory took at most ${(most / MIB / 2 ** 20).toFixed(2)} times store.max_memory`);
});
