// A read at any peer reflects every publish that another peer has acknowledged.
import assert from 'node:assert/strict';
import http from 'node:http';
import { pick } from '../lib/env.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { spread, until } from '../lib/wait.mjs';

const config =
  'client: {insecure: true}\nnamespaces:\n' +
  '  - {name: "", history_size: 10, history_ttl: 600s, force_recovery: true, force_recovery_mode: cache}\n';
const options = { agent: new http.Agent({ keepAlive: true }) };
const newestOnly = { limit: 1, reverse: true };

/** The reply to @command, without the delay of polling for it. */
function ask(client, command) {
  const [id] = client.batch(command);
  return new Promise((resolve) => {
    client.socket.on('message', function look() {
      const reply = client.replies.find((r) => r.id === id);
      if (reply === undefined) return;
      client.socket.off('message', look);
      resolve(reply);
    });
  });
}

// Each returns the newest value of a channel, as @peer or its @client gives it.
const READS = {
  'history of the API': async (peer, client, channel) =>
    (await call(peer, 'history', { channel, ...newestOnly }, options)).publications?.[0]?.data,
  'history of a client': async (peer, client, channel) =>
    (await ask(client, { history: { channel, ...newestOnly } })).history.publications?.[0]?.data,
  'cache recovery of a client': async (peer, client, channel) => {
    const { subscribe } = await ask(client, { subscribe: { channel, recover: true } });
    await ask(client, { unsubscribe: { channel } });
    return subscribe.publications?.[0]?.data;
  },
  'cache recovery of an event stream': async (peer, client, channel, epoch) => {
    const stream = eventStream(`${peer.url}/events/${channel}`, { lastEventId: `${epoch}:0` });
    const { data } = await until('the first event', 10_000, () => stream.events[0], { every: 1 });
    stream.close();
    return JSON.parse(data);
  },
};

story('a read at another peer misses no acknowledged publish', async () => {
  const { peers } = await startCluster({ config });
  const clients = await Promise.all(peers.map((peer) => connected(peer)));
  const misses = {};
  let value = 0;
  for (const [name, read] of Object.entries(READS)) {
    const times = [];
    misses[name] = 0;
    for (let round = 0; round < pick(300, 300, 1000, 3000); round++) {
      const channel = `price-${round % 7}`;
      const reader = (round + 1 + (round % 2)) % 3;
      const { epoch } = await call(peers[round % 3], 'publish', { channel, data: ++value }, options);
      const start = performance.now();
      if ((await read(peers[reader], clients[reader], channel, epoch)) !== value) misses[name]++;
      times.push(performance.now() - start);
    }
    console.log(`${name}: ${misses[name]} misses, ms ${spread(times, 1)}`);
  }
  assert.deepEqual(Object.values(misses), [0, 0, 0, 0]);
  for (const client of clients) client.close();
});

story('a peer that cannot confirm its log gives a temporary error', async () => {
  const { peers: [n1, ...voters], hidden } = await startCluster({ config });
  const others = hidden ? [hidden] : voters;
  await call(n1, 'publish', { channel: 'a', data: 1 });
  await Promise.all(others.map((peer) => peer.pause()));
  const res = await api(n1, 'history', { channel: 'a' });
  assert.equal(res.status, 503);
  assert.match(res.json().error.detail, /ask another one/);
  for (const peer of others) peer.resume();
  await until('it reads again', 30_000, async () => (await call(n1, 'history', { channel: 'a' })).offset === 1);
});
