// A peer that leads a channel is stopped, not killed: nothing is closed, no connection breaks. The
// others must take over, and the peer must come back without harm when it wakes up.
import assert from 'node:assert/strict';
import { checkComplete } from '../lib/check.mjs';
import { Record, disconnectAll, sdkClient } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { api, call, caughtUp } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const RATE = pick(50, 200);

/** With primaries spread over three peers, of 25 channels each peer leads some. */
const CHANNELS = Array.from({ length: 25 }, (_, i) => `lead-${i}`);

story('publishing resumes while a primary is paused', async () => {
  const config =
    'client: {insecure: true}\nnamespaces:\n' +
    '  - {name: "", history_size: 20000, history_ttl: 600s, force_recovery: true}\n';
  const cluster = await startCluster({ config });
  const [frozen, ...others] = cluster.peers;
  const status = (await frozen.readyz()).json();
  assert.ok(status.groups_primary > 0, `${frozen.name} leads nothing: ${JSON.stringify(status)}`);

  // Two clients at the peer that will freeze, which can go elsewhere; one at each of the others.
  const clients = [
    sdkClient([frozen, ...others]),
    sdkClient([frozen, ...others]),
    ...others.map((peer) => sdkClient([peer, frozen])),
  ];
  const records = clients.flatMap((client) =>
    CHANNELS.map((channel) => new Record(client, channel, { recoverable: true })),
  );
  for (const client of clients) client.connect();
  await until('all clients are subscribed', 20_000, () => records.every((r) => r.subscribed));

  const publisher = new Publisher([...others, frozen], CHANNELS, { rate: RATE }).start();
  await until('every channel is published to', 20_000, () => publisher.acked > 2 * RATE);

  const at = performance.now();
  await frozen.pause();
  const seen = () => new Set(publisher.acks.filter((a) => a.at > at + 50).map((a) => a.channel));
  const takeoverOf = () =>
    Math.max(
      ...CHANNELS.map((c) => publisher.acks.find((a) => a.at > at + 50 && a.channel === c).at - at),
    );
  await until('all channels are published to again', 20_000, () => seen().size === CHANNELS.length);
  const takeoverMs = takeoverOf();
  console.log(
    `all ${CHANNELS.length} channels acknowledged again after ${takeoverMs.toFixed(0)} ms`,
  );

  // Its sockets still take requests: every third publish waits in them, is retried elsewhere with
  // its key, and is read by a primary that has been replaced when the peer wakes up.
  const before = publisher.acked;
  await until('publishing goes on meanwhile', 30_000, () => publisher.acked > before + 2 * RATE);
  const woken = performance.now();
  frozen.resume();
  await frozen.ready(30_000);
  console.log(`ready again ${(performance.now() - woken).toFixed(0)} ms after SIGCONT`);
  assert.ok(frozen.running, 'the peer that was paused must go on, not die');
  const more = publisher.acked;
  await until('publishing goes on after', 20_000, () => publisher.acked > more + 2 * RATE);
  await publisher.stop();
  await until('every subscriber has everything', 30_000, () =>
    records.every((r) => r.subscribed && r.got.length >= publisher.logs.get(r.channel).size),
  );
  checkComplete(publisher, records);
  publisher.checkNoErrors(({ peer }) => peer === frozen);
  for (const channel of CHANNELS) {
    await caughtUp(cluster.peers, channel, publisher.logs.get(channel).size);
    const tops = await Promise.all(cluster.peers.map((p) => call(p, 'history', { channel })));
    for (const top of tops) assert.deepEqual(top, tops[0]);
  }
  disconnectAll();
});

story('a peer that wakes up behind answers nothing from its old log', async () => {
  const cluster = await startCluster({ dev: true });
  const [frozen, ...others] = cluster.peers;
  for (const channel of CHANNELS) {
    await call(others[0], 'publish', { channel, data: 1 });
    await caughtUp([frozen], channel, 1);
  }
  const raws = await Promise.all(CHANNELS.map(() => connected(frozen)));
  await frozen.pause();
  const publisher = new Publisher(others, CHANNELS, { rate: RATE }).start();
  await until('each channel has more', 30_000, () =>
    CHANNELS.every((channel) => publisher.logs.get(channel).size >= 40),
  );
  await publisher.stop();

  // Asked while it sleeps, so that the questions are there before the news.
  const asked = CHANNELS.map(async (channel, i) => {
    const { epoch, offset } = await call(others[1], 'history', { channel });
    const since = { epoch, offset };
    const history = api(frozen, 'history', { channel, limit: -1, since }, { agent: false });
    const [id] = raws[i].batch({ subscribe: { channel, recover: true, ...since } });
    const reply = () => raws[i].replies.find((r) => r.id === id) ?? raws[i].socket.readyState > 1;
    return async () => {
      const res = await history;
      if (res.status === 503) assert.equal(res.json().error.code, 100);
      else assert.ok(res.json().result?.offset >= offset, `${channel} at ${offset}: ${res.text}`);
      const { subscribe, error } = await until(`${channel} is answered`, 10_000, reply);
      if (subscribe !== undefined) assert.equal(subscribe.recovered, true, JSON.stringify(subscribe));
      if (error !== undefined) assert.equal(error.temporary, true, JSON.stringify(error));
    };
  });
  const answers = await Promise.all(asked);
  frozen.resume();
  await Promise.all(answers.map((answered) => answered()));
  for (const raw of raws) raw.close();
  await frozen.ready(30_000);
});

story('a voter that wakes up delivers all that had skip_history, or tells its clients', async () => {
  const count = pick(10, 10, 6000); // 6,000 are more than the logs hold, so the voter must copy the group
  const [frozen, other] = (await startCluster({ dev: true })).peers;
  const raw = await connected(frozen);
  await raw.reply(raw.batch({ subscribe: { channel: 'live' } })[0]);
  await frozen.pause();
  for (let i = 0; i < count; i++) await call(other, 'publish', { channel: 'live', data: 'x'.repeat(50_000), skip_history: true });
  frozen.resume();
  await call(other, 'publish', { channel: 'live', data: 'last' });
  const told = () => raw.socket.readyState > 1 || raw.pushes.some(({ unsubscribe }) => unsubscribe);
  await until('the client has the last message, or is told', 30_000, () => told() || raw.pushes.at(-1)?.pub.data === 'last');
  assert.ok(told() || raw.pushes.length === count + 1, `${count + 1 - raw.pushes.length} messages are missing without a word`);
  raw.close();
});
