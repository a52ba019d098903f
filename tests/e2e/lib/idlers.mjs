// Clients that only listen, at every peer, to see whether any is disconnected.
import assert from 'node:assert/strict';
import { call } from './http.mjs';
import { connected } from './raw.mjs';
import { until } from './wait.mjs';

export const CONFIG =
  'client: {insecure: true}\nworkers: 1\n' +
  'namespaces: [{name: "", history_size: 20000, history_ttl: 600s, force_recovery: true}, {name: plain}]\n';

/** The value of the metric @name at each peer. */
export async function gauge(peers, name) {
  const pattern = new RegExp(`^${name} (\\S+)$`, 'm');
  return Promise.all(peers.map(async (peer) => Number(pattern.exec(await peer.metrics())?.[1])));
}

export const total = async (peers, name) => (await gauge(peers, name)).reduce((a, b) => a + b);

/** Resolves to a function that checks that all are still connected, and served. */
export async function idlers(peers, each) {
  const channels = ['idle', 'plain:idle'];
  const closes = [];
  const join = async (peer) => {
    const raw = await connected(peer);
    raw.closed.then(({ code }) => closes.push(`${peer.name}: ${code}`));
    for (const channel of channels) assert.ok((await raw.ask({ subscribe: { channel } })).subscribe);
    return raw;
  };
  const raws = await Promise.all(peers.flatMap((peer) => Array.from({ length: each }, () => join(peer))));
  let round = 0;
  return async () => {
    for (const peer of peers) await peer.ready();
    round++;
    for (const channel of channels) {
      const body = { channel, data: round, idempotency_key: `${round}` };
      await until('a publish is taken', 20_000, () => call(peers[0], 'publish', body));
    }
    const served = (raw) => channels.every((channel) => raw.pubs(channel).length === round);
    await until('all clients get it', 20_000, () => closes.length > 0 || raws.every(served));
    assert.equal(closes.length, 0, `${closes.length} of ${raws.length} closed: ${[...new Set(closes)]}`);
  };
}
