// Two of three peers die. The third must say no, promptly and plainly, and send its clients away;
// when the dead come back empty, the group forms again and subscribers learn what may be lost.
import assert from 'node:assert/strict';
import http from 'node:http';
import { Record, disconnectAll, sdkClient } from '../lib/client.mjs';
import { api, call, caughtUp, eventStream, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const CONFIG = `
client: {insecure: true}
cluster: {loss_timeout: 2s}
namespaces:
  - {name: "", history_size: 100, history_ttl: 300s, force_recovery: true}
`;

async function cutOff(cluster) {
  const [, ...others] = cluster.peers;
  await Promise.all(others.map((peer) => peer.kill()));
  return performance.now();
}

story('a peer without majority refuses publishes and sends its clients away', async () => {
  const cluster = await startCluster({ config: CONFIG });
  const [left] = cluster.peers;
  const raw = await connected(left);
  await raw.ask({ subscribe: { channel: 'news' } });
  const stream = eventStream(`${left.url}/events/news`);
  await within('the stream opens', 5000, stream.opened);

  const at = await cutOff(cluster);
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  const refusal = await until('a publish is refused', 20_000, async () => {
    const res = await api(left, 'publish', { channel: 'news', data: 1 }, { agent });
    assert.equal(res.headers.connection, res.status === 503 ? 'close' : 'keep-alive');
    return res.json().error;
  });
  const refusedMs = performance.now() - at;
  console.log(`refused after ${refusedMs.toFixed(0)} ms`);
  // If the peer had sent it on before it noticed the deaths, "outcome unknown" is the true answer.
  // But the next publish must be refused, by the peer or by its closed port.
  const again = () => api(left, 'publish', { channel: 'news', data: 2 }, { agent }).then((res) => res.json().error, (e) => e);
  const { code } = refusal.code === 1000 ? await again() : refusal;
  assert.match(`${code}`, /^(100|ECONNREFUSED|ECONNRESET)$/);
  const end = await within('its WebSocket client is closed', 10_000, raw.closed);
  assert.ok(end.code >= 3000 && end.code < 3500, `a code that reconnects, not ${end.code}`);
  assert.match(end.reason, /./);
  await within('its stream ends', 10_000, stream.closed);
  // At first it may have found only that the memory of the others is missing.
  const res = await until('/readyz says why', 10_000, async () => {
    const got = await left.readyz();
    return got.status === 503 && got.json().code === 'no_majority' && got;
  });
  assert.match(res.json().reason, /majority/);
  assert.equal((await left.readyz()).json().ready, false);
  await until('it refuses connections, so that clients try the next address', 10_000, async () => {
    const refused = await request(`${left.url}/healthz`, { agent: false }).catch((e) => e);
    return refused.code === 'ECONNREFUSED';
  });
  assert.deepEqual(res.json().missing, ['n2', 'n3']);
  await left.logged(/ unready name=n1 code=no_majority missing=n2,n3 /);
});

story('when two of three lost their memory, subscribers are told, under a new epoch', async () => {
  const cluster = await startCluster({ config: CONFIG });
  const [left, ...others] = cluster.peers;
  const client = sdkClient(cluster.peers);
  const record = new Record(client, 'news');
  client.connect();
  await until('it is subscribed', 10_000, () => record.subscribed);
  let epoch;
  for (let n = 1; n <= 5; n++)
    ({ epoch } = await call(others[n % 2], 'publish', { channel: 'news', data: n }));
  await until('it has all', 5000, () => record.got.length === 5);

  await cutOff(cluster);
  await until(
    'its client is gone',
    10_000,
    () => !record.subscribed || client.state !== 'connected',
  );
  for (const peer of others) peer.start();
  await Promise.all(cluster.peers.map((peer) => peer.ready(30_000)));
  await until(
    'it is subscribed again',
    20_000,
    () => record.subscribed && record.starts.length > 1,
  );
  const start = record.starts.at(-1);
  assert.equal(start.wasRecovering, true);
  assert.equal(start.recovered, false, 'a possible loss is never silent');
  assert.notEqual(start.streamPosition.epoch, epoch);
  // Any voter may have led the forming, also one that came back empty and took the survivor's log.
  // It writes the line at its next tick, so clients can be back before it.
  await until('the log of the peer that formed the groups tells of it', 5000, () =>
    cluster.peers.some((peer) => peer.log.some((line) => / reform /.test(line))),
  );

  await caughtUp([left], 'news', 5);
  const { publications } = await call(left, 'history', { channel: 'news', limit: -1 });
  assert.deepEqual(
    publications.map((pub) => pub.data),
    [1, 2, 3, 4, 5],
    'what the survivor had is kept',
  );
  const before = record.got.length;
  const answer = await until('publishing works', 10_000, async () => {
    const res = await api(others[0], 'publish', {
      channel: 'news',
      data: 6,
      idempotency_key: 'six',
    });
    return res.json().result;
  });
  assert.equal(answer.epoch, start.streamPosition.epoch);
  await until('the next message comes', 5000, () => record.got.length === before + 1);
  assert.deepEqual(record.faults, []);

  const raw = await connected(others[1]);
  const { subscribe } = await raw.ask({
    subscribe: { channel: 'news', recover: true, epoch, offset: 5 },
  });
  assert.equal(subscribe.recovered, undefined);
  assert.equal(subscribe.gap.reason, 'epoch_changed');
  raw.close();
  disconnectAll();
});

story('one peer back makes a majority of voters, but not of memories', async () => {
  const config = CONFIG.replace('loss_timeout: 2s', 'loss_timeout: 3s');
  const cluster = await startCluster({ config });
  const [left, back] = cluster.peers;
  const { epoch } = await call(left, 'publish', { channel: 'news', data: 1 });
  await cutOff(cluster);
  back.start();
  // Refused at once, or, if it was taken before the loss was noticed, kept until it is decided:
  // what must not be is an acknowledgement under the old epoch, as the dead may know of more.
  const early = (await api(left, 'publish', { channel: 'news', data: 'early' })).json();
  if (early.error !== undefined) assert.ok([100, 111].includes(early.error.code), early.error.code);
  else assert.notEqual(early.result.epoch, epoch, 'acknowledged by a peer that is alone');
  const answer = await until('after loss_timeout the two go on', 30_000, async () => {
    const res = await api(back, 'publish', { channel: 'news', data: 2, idempotency_key: 'two' });
    return res.json().result;
  });
  assert.notEqual(answer.epoch, epoch);
  await left.ready(20_000);
  await back.ready(20_000);
});

story('a majority that stops in good order and returns goes on at once', async () => {
  const cluster = await startCluster({ config: CONFIG });
  const [n1, n2, n3] = cluster.peers;
  const { epoch } = await call(n1, 'publish', { channel: 'news', data: 1 });
  for (const peer of [n2, n3, n1]) {
    const status = await peer.terminate();
    assert.equal(status, 0, `${peer.name} stops cleanly`);
    peer.start();
    await Promise.all(cluster.peers.map((p) => p.ready(30_000)));
  }
  const answer = await until('publishing works', 10_000, async () => {
    const res = await api(n2, 'publish', { channel: 'news', data: 2, idempotency_key: 'two' });
    return res.json().result;
  });
  assert.deepEqual(answer, { offset: 2, epoch }, 'a rolling restart keeps everything');
});
