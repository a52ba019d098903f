// What has expired stays expired after a restart with a wall clock that is behind.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { LIBRARY, setClock } from '../../chaos/skew.mjs';
import { useDirectory } from '../lib/disk.mjs';
import { call, caughtUp } from '../lib/http.mjs';
import { Cluster, scratchDir, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const config = `
client: {insecure: true}
namespaces:
  - {name: short, history_size: 10, history_ttl: 4s}
  - {name: long, history_size: 10, history_ttl: 10m}
  - {name: value, last_value: true, last_value_ttl: 1s, announce_deletions: false}
`;
// So many channels give each voter some to lead.
const expiring = [...Array.from({ length: 24 }, (_, i) => `short:${i}`), 'value:a'];

const countExpired = async (peer) => Number(/^dunlin_store_expired_total (\d+)/m.exec(await peer.metrics())?.[1]);

async function countMessages(peer, channels) {
  const replies = await Promise.all(channels.map((channel) => call(peer, 'history', { channel, limit: 1, reverse: true })));
  return replies.flatMap((reply) => reply.publications ?? []).length;
}

for (const voters of [1, 3]) {
  story(`with ${voters} voters`, async () => {
    const clock = join(scratchDir(), 'clock');
    setClock(clock, 0);
    const env = { LD_PRELOAD: LIBRARY, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
    const cluster = await new Cluster({ peers: voters, dev: true, config, env }).plan();
    const { peers } = cluster;
    for (const peer of peers) useDirectory(peer, 'always');
    await Promise.all(peers.map((peer) => peer.start().ready()));
    await call(peers[0], 'broadcast', { channels: [...expiring, 'long:a'], data: 1 });
    await caughtUp(peers, 'long:a', 1);

    // This voter stops before anything expires, and is half of the next majority.
    await peers[1]?.terminate();
    // A read of the history would commit a barrier, and with it the time.
    await until('the messages expire', 30_000, async () => (await countExpired(peers[0])) >= expiring.length - 1);
    await Promise.all(peers.filter((peer) => peer.running).map((peer) => peer.terminate()));

    setClock(clock, -3600);
    const majority = peers.slice(0, 2);
    await Promise.all(majority.map((peer) => peer.start().ready()));
    for (const peer of majority) {
      assert.equal(await countMessages(peer, expiring), 0, peer.name);
      assert.equal(await countMessages(peer, ['long:a']), 1, peer.name);
    }
  });
}
