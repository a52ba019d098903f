// In a large tree, a crowd is served, a slow client's round ends, and expired values are announced.
import assert from 'node:assert/strict';
import http from 'node:http';
import { disconnectAll, stockClient } from '../lib/client.mjs';
import { pick } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { ALARMS, SPARSE, fill, fillDevices } from '../lib/large_tree.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { slowLink } from '../lib/slow_link.mjs';
import { sleep, until } from '../lib/wait.mjs';
import { publishAll } from '../lib/watcher.mjs';

const VALUES = pick(10_000, 30_000, 1_000_000);
const CROWD = pick(100, 300, 10_000);
const VANS = 6000; // At KBIT, their round takes longer than a busy channel's history lasts.
const KBIT = 400;
const config = `
client: {insecure: true}
workers: 1
store: {max_memory: 2GiB, state_memory: 1GiB}
namespaces:
  - {name: "@iot", last_value: true, history_size: 100}
  - {name: "@timed", last_value: true, conflation: 1m}
  - {name: "@brief", last_value: true, last_value_ttl: 2s}
  - {name: brief, last_value: true, last_value_ttl: 2s}
`;
const { all } = await startCluster({ peers: 1, edges: 1, config });
const [voter] = all;
await fillDevices(voter, VALUES - VANS);
await fill(voter, VANS, (i) => `@iot:vans/${i}`);

/** Runs @body while the last van by name gets 150 rising numbers a second. */
async function besideBusyChannel(body) {
  const load = { sent: 0, running: true };
  const publishing = (async () => {
    while (load.running) await Promise.all([sleep(100), publishAll(voter, Array.from({ length: 15 }, () => ['@iot:vans/999', ++load.sent]))]);
  })();
  try {
    await body(load);
  } finally {
    load.running = false;
    await publishing;
    disconnectAll();
  }
}

/** Returns the list in which an SDK client collects its publications. */
function follow(peer, pattern) {
  const got = [];
  const client = stockClient(peer);
  client.newSubscription(pattern).on('publication', (pub) => got.push(pub)).subscribe();
  client.connect();
  return got;
}

async function followSlowly(peer, pattern) {
  const url = new URL(peer.ws);
  url.port = (await slowLink(Number(url.port), { kbit: KBIT, roundTripMs: 100 })).port;
  return follow({ ws: url.href }, pattern);
}

/** An event stream confirms nothing, so only its socket shows how slow it is. */
function streamSlowly(peer, pattern, signal) {
  const got = [];
  let rest = '';
  http.get(`${peer.url}/events?channel=${encodeURIComponent(pattern)}`, { signal }, (response) => {
    response.on('error', () => {}).on('data', (bytes) => {
      const events = (rest + bytes).split('\n\n');
      rest = events.pop();
      for (const event of events) if (/^data: /m.test(event) && !/^event: /m.test(event)) got.push(JSON.parse(/^data: (.*)/m.exec(event)[1]));
      response.pause();
      setTimeout(() => response.resume(), (bytes.length * 8) / KBIT);
    });
  }).on('error', () => {});
  return got;
}

for (const peer of all) {
  story(`${CROWD} SDK clients arrive at once at ${peer.name}, and all get their values`, () =>
    besideBusyChannel(async () => {
      const begun = performance.now();
      const crowd = Array.from({ length: CROWD }, () => follow(peer, SPARSE));
      await until('all are served', 120_000, () => crowd.every((got) => got.at(-1)?.offset), { every: 100 });
      console.log(`served after ${Math.round(performance.now() - begun)} ms, among ${VALUES} values`);
      for (const got of crowd) assert.equal(new Set(got.map(({ tags }) => tags.channel)).size, ALARMS);
    }));
}

story(`clients at ${KBIT} kbit/s get one complete round beside a busy channel, and go live`, () =>
  besideBusyChannel(async (load) => {
    const stream = new AbortController();
    const clients = [...(await Promise.all(all.map((peer) => followSlowly(peer, '@iot:vans/+')))), streamSlowly(voter, '@iot:vans/+', stream.signal)];
    const isLive = (got) => got.at(-50)?.offset && got.at(-1).data > load.sent - 300;
    await until('all are live', 90_000, () => clients.every(isLive), { every: 100 }).finally(() => stream.abort());
    for (const got of clients) {
      const end = got.findIndex(({ offset }) => offset);
      assert.equal(new Set(got.slice(0, end + 1).map((pub) => pub.tags?.channel ?? pub.channel)).size, VANS);
      assert.ok(got.filter(({ tags }) => tags?.retained).length <= VANS, 'there is one round');
      for (let i = VANS; i < got.length; i++) {
        const step = got[i].data - got[i - 1].data;
        assert.ok(step === 1 || (step > 1 && i <= end && got[end].tags.skipped), `a step of ${step} at ${i}; the round ends at ${end}`);
      }
    }
    await voter.logged(/round_skipped channel="@iot:vans\/\+"/, 5000);
  }));

story('under conflation, a quiet channel does not wait for a busy one, and a resume loses neither', async () => {
  for (const peer of all) {
    const channel = `@timed:${peer.name}/+`;
    const [first, second] = [await connected(peer), await connected(peer)];
    const { epoch } = (await first.ask({ subscribe: { channel } })).subscribe;
    for (const data of [1, 2]) {
      await call(voter, 'publish', { channel: `@timed:${peer.name}/busy`, data });
      await until('the first message comes', 10_000, () => first.pushes.length);
    }
    await fill(voter, 1000, (i) => `@timed:${peer.name}/${i}`);
    await until('the quiet channels come', 20_000, () => first.pushes.length >= 1001);
    assert.deepEqual(first.pubs(channel).map(({ data }) => data), [1, ...Array(1000).fill(0)]);
    const { offset } = first.pubs(channel).findLast((pub) => pub.offset);
    await second.ask({ subscribe: { channel, recover: true, epoch, offset } });
    await until('the message that waited comes', 10_000, () => second.pubs(channel).some(({ data }) => data === 2));
    const poll = async (id) => (await request(`${peer.url}/poll?channel=${encodeURIComponent(channel)}${id ? `&last_event_id=${encodeURIComponent(id)}` : ''}`)).json();
    const waiting = poll((await poll()).id);
    for (const name of ['busy', 'quiet']) await call(voter, 'publish', { channel: `@timed:${peer.name}/${name}`, data: 3 });
    assert.ok((await waiting).events.at(-1).offset, 'the next poll repeats nothing');
    for (const raw of [first, second]) raw.close();
  }
});

story('each expired value is announced once, although a voter dies', async () => {
  const COUNT = 3000;
  const { peers: [n1, n2, n3] } = await startCluster({ config });
  const [live, returning] = [await connected(n2), await connected(n3)];
  const { epoch, offset } = (await live.ask({ subscribe: { channel: '@brief:#' } })).subscribe;
  const plain = Array.from({ length: 20 }, (_, i) => `brief:${i}`);
  for (const channel of plain) await live.ask({ subscribe: { channel } });
  await fill(n1, COUNT, (i) => `@brief:${i}`);
  await fill(n1, plain.length, (i) => plain[i]);
  await n1.kill();
  await until('all have expired', 30_000, () => live.pushes.length >= 2 * (COUNT + plain.length));
  for (const channel of plain) assert.deepEqual(live.pubs(channel).map(({ data, tags }) => tags?.deleted ?? data), [0, 'true']);
  assert.equal(new Set(live.pubs('@brief:#').filter(({ tags }) => tags.deleted).map(({ tags }) => tags.channel)).size, COUNT);
  await returning.ask({ subscribe: { channel: '@brief:#', recover: true, epoch, offset } });
  await until('the other client has recovered', 30_000, () => returning.pushes.length >= 2 * COUNT);
  assert.deepEqual(returning.pubs('@brief:#'), live.pubs('@brief:#'));
  assert.ok((await returning.ask({ subscribe: { channel: '@brief:+' } })).subscribe.offset, 'no value is left');
  for (const raw of [live, returning]) raw.close();
});
