// The publishes of one connection to one channel keep their order: while primaries die, return and
// take their groups back, and while they refuse publishes for lack of room.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { CONFIG, gauge } from '../lib/idlers.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { sleep, until } from '../lib/wait.mjs';

const CHANNELS = Array.from({ length: 12 }, (_, i) => `c${i}`);
const AT_ONCE = 6; // for each channel; two connections together overfill a pipeline
const ROUNDS = pick(1, 1, 2, 5);

/** Publishes rising numbers without waiting for each answer, until it is told to stop. */
function pour(raw, from) {
  const it = { sent: new Map(), stopped: false };
  it.done = (async () => {
    for (let n = 0; !it.stopped; await sleep(25)) {
      if (raw.nextId - raw.replies.length > 400) continue;
      const publishes = CHANNELS.flatMap((channel) =>
        Array.from({ length: AT_ONCE }, () => ({ channel, data: { from, n: n++ } })),
      );
      raw.batch(...publishes.map((publish) => ({ publish }))).forEach((id, i) => it.sent.set(id, publishes[i]));
    }
    await until('all are answered', 20_000, () => raw.replies.length === raw.nextId - 1);
  })();
  return it;
}

async function logOf(peer, channel) {
  const all = [];
  const { epoch, offset: top } = await call(peer, 'history', { channel });
  while (all.length < top) {
    const since = { epoch, offset: all.length };
    const { publications } = await call(peer, 'history', { channel, limit: 300, since });
    assert.equal(publications[0].offset, since.offset + 1, `the history of ${channel} is whole`);
    all.push(...publications);
  }
  return all.map((publication) => publication.data);
}

story('publishes of one connection keep their order across view changes and refusals', async () => {
  // The check reads every message back, and a soak publishes tens of thousands to each channel.
  const config = CONFIG.replace(/history_size: \d+/, 'history_size: 500000');
  const { peers } = await startCluster({ config: `${config}replication: {max_inflight: 8}\n` });
  const [victim, ...others] = peers;
  const raws = await Promise.all(others.map((peer) => connected(peer)));
  const pours = raws.map(pour);
  const acked = () => raws[0].replies.filter((reply) => reply.publish).length;
  const goesOn = (from = acked()) => until('publishing goes on', 20_000, () => acked() > from + 500);
  const leads = async () => (await gauge([victim], 'dunlin_groups_primary'))[0] >= 12;
  for (let round = 0; round < ROUNDS; round++) {
    await goesOn();
    await victim.kill();
    await goesOn();
    await victim.start().ready();
    await until('it leads again', 100_000, leads, { every: 100 });
    await victim.pause();
    await until('the others take over', 20_000, async () => {
      const [a, b] = await gauge(others, 'dunlin_groups_primary');
      return a + b === 64;
    }, { every: 100 });
    victim.resume();
  }
  await goesOn();
  for (const it of pours) it.stopped = true;
  await Promise.all(pours.map((it) => it.done));

  const published = new Set();
  for (const channel of CHANNELS) {
    const last = [-1, -1];
    for (const { from, n } of await logOf(others[0], channel)) {
      assert.ok(n > last[from], `${channel}: ${n} of connection ${from} follows ${last[from]}`);
      last[from] = n;
      published.add(`${from} ${n}`);
    }
  }
  raws.forEach((raw, from) => {
    for (const { id, publish, error } of raw.replies.filter((reply) => pours[from].sent.has(reply.id))) {
      const there = published.has(`${from} ${pours[from].sent.get(id).data.n}`);
      if (error?.code !== 1000) assert.equal(there, publish !== undefined, JSON.stringify(error));
    }
  });
  console.log(`${published.size} publishes in order`);
});
