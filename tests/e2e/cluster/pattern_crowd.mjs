// Trees at the sizes that they are made for: 100,000 patterns, and 100,000 last values, with DUN_TEST_FULL.
import assert from 'node:assert/strict';
import { disconnectAll, stockClient } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { PatternCrowd, range } from '../lib/pattern_crowd.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { slowLink } from '../lib/slow_link.mjs';
import { sleep, until } from '../lib/wait.mjs';
import { publishAll, Watcher } from '../lib/watcher.mjs';

const COUNT = pick(500, 1000, 100_000);
const cluster = await startCluster({
  edges: 1,
  config: `
client: {insecure: true}
workers: 2
store: {max_memory: 1GiB}
namespaces:
  - {name: "@iot", history_size: 10, new_channels_per_minute: 1000000}
  - {name: "@state", last_value: true}
`,
});
const { peers: [n1, n2, n3], edges: [e1] } = cluster;

async function timed(what, body) {
  const start = performance.now();
  await body();
  console.log(`# ${what}: ${((performance.now() - start) / 1000).toFixed(1)} s`);
}

story('a slow client gets all values, and then what changed while it read them', async () => {
  const names = range(COUNT).map((i) => `@state:devices/${String(i).padStart(6, '0')}/temp`);
  await publishAll(n1, names.map((name) => [name, 'old']));
  const watchers = [];
  for (const peer of [n2, e1]) {
    const link = await slowLink(peer.ports.client, { kbit: pick(2000, 2000, 8000), roundTripMs: 40 });
    watchers.push(new Watcher(stockClient({ ws: `ws://127.0.0.1:${link.port}/connection/websocket` }), '@state:devices/+/temp'));
  }
  const changed = [names[0], names.at(-1)];
  await timed(`${COUNT} values over a slow link`, async () => {
    await until('the values have begun', 10_000, () => watchers.every(({ got }) => got.length > 0));
    await publishAll(n1, changed.map((name) => [name, 'new']));
    await until('the changes have come', 120_000, () => watchers.every(({ latest }) => changed.every((name) => latest.get(name) === 'new')));
  });
  for (const { got, starts } of watchers) {
    const values = got.slice(0, -2);
    // A value that changes before its turn is left out, and comes as the new message.
    assert.deepEqual(values.map(({ channel }) => channel), values.length === COUNT ? names : names.slice(0, -1));
    assert.ok(values.every(({ data, retained }) => data === 'old' && retained));
    assert.deepEqual(got.slice(-2).map(({ channel, data, retained }) => [channel, data, retained]), changed.map((name) => [name, 'new', false]));
    assert.equal(starts.length, 1);
  }
  disconnectAll();
});

story('a crowd that resumes at one edge at once is not refused for the pages that it might need', async () => {
  const position = await call(n1, 'publish', { channel: '@iot:gates/first', data: 0 });
  await publishAll(n1, range(3000).map((i) => [`@iot:gates/${i}/state`, 'missed']));
  const crowds = range(3).map((k) => new PatternCrowd(range(1000).map((i) => `@iot:gates/${1000 * k + i}/+`), position));
  await Promise.all(crowds.map((crowd) => crowd.subscribe([e1], 1)));
  for (const crowd of crowds) {
    assert.ok(crowd.subs.every(({ reply, got }) => reply.recovered && got.length === 1));
    crowd.close();
  }
});

story('narrow patterns resume after a kill with no gap, beside a busy channel that loses messages', async () => {
  const crowd = new PatternCrowd(range(COUNT).map((i) => `@iot:devices/${i}/+`));
  const busy = new PatternCrowd(['@iot:busy/+']);
  // Half of the devices stay quiet until the kill, so that their positions are as old as can be.
  const before = range(COUNT).filter((i) => i % 2 === 0).map((i) => [`@iot:devices/${i}/temp`, 'before']);
  let isBusy = true;
  const noise = (async () => {
    for (; isBusy; await sleep(20)) await call(n1, 'broadcast', { channels: range(50).map(() => '@iot:busy/1'), data: 0 }).catch(() => {});
  })();
  try {
    await timed(`${COUNT} patterns subscribe`, () => crowd.subscribe([n3]));
    await busy.subscribe([n3], 1);
    await publishAll(n1, before);
    await until('the live messages have come', 60_000, () => crowd.messages === before.length);
    await n3.kill();
    await until('all connections have ended', 20_000, () => crowd.connections + busy.connections === 0);
    await until('publishing works', 20_000, () => call(n1, 'publish', { channel: '@iot:busy/1', data: 0 }));
    await publishAll(n1, range(COUNT).map((i) => [`@iot:devices/${i}/door`, 'missed']));
    await call(n1, 'history_remove', { channel: '@iot:busy/1' });
    await timed(`${COUNT} patterns resume`, () => crowd.subscribe([n2, e1], 1));
    await busy.subscribe([n2]);
    await publishAll(n1, range(COUNT).map((i) => [`@iot:devices/${i}/temp`, 'after']));
    await until('all messages have come', 60_000, () => crowd.messages >= before.length + 2 * COUNT);
  } finally {
    isBusy = false;
    await noise;
  }
  assert.ok(busy.subs[0].reply.gap, 'the pattern of the busy channel is told of its loss');
  assert.deepEqual(crowd.faults, []);
  for (const [i, { reply, got }] of crowd.subs.entries()) {
    const wanted = [['temp', 'before'], ['door', 'missed'], ['temp', 'after']].slice(i % 2);
    assert.ok(reply.recovered, `pattern ${i}: ${JSON.stringify(reply)}`);
    assert.deepEqual(got, wanted.map(([level, data]) => [`@iot:devices/${i}/${level}`, data]));
  }
  crowd.close();
  busy.close();
});
