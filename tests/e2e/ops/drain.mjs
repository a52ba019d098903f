// Clients move at a set pace and lose nothing: client.drain_time, `dunlin drain` and `dunlin rebalance`.
// The full form has 20,000 clients.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { dunlin, pick } from '../lib/env.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { Listeners } from '../lib/listeners.mjs';
import { Cluster, freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { tool } from '../lib/voters.mjs';
import { sleep, until } from '../lib/wait.mjs';

const CONFIG =
  'client: {insecure: true}\nworkers: 2\n' +
  'namespaces: [{name: "", history_size: 10000, history_ttl: 1h, force_recovery: true}]\n';
const CHANNELS = Array.from({ length: pick(2, 2, 20) }, (_, i) => `c${i}`);
const SLOWLY = { every: 100 };

const metric = async (peer, name) => Number(new RegExp(`^dunlin_${name} (\\d+)$`, 'm').exec(await peer.metrics())[1]);
const clientsOf = (peer) => metric(peer, 'clients');
const getReady = (peer, query = '') => request(`${peer.url}/readyz${query}`, { agent: false });

/** @count clients that begin at @first(i), and then try the peers of @next(i) in turns. */
async function listen(t, count, first, next) {
  const listeners = new Listeners();
  t.after(() => listeners.stop());
  const plans = Array.from({ length: count }, (_, i) => ({ peers: [first(i), ...next(i)], channels: [CHANNELS[i % CHANNELS.length]] }));
  return listeners.start(plans);
}

/** A client that picks an address of a DNS name at random for each connection. The choices are fixed, so that a run repeats. */
function atRandom(peers) {
  let state = 1;
  const next = () => (state = (state * 48_271) % 2_147_483_647);
  return () => Array.from({ length: 40 }, () => peers[next() % peers.length]);
}

/** Runs the tool, and checks that @peers never get ahead of @rate. Resolves to its process, with `moved` and `seconds`. */
async function paced(peers, rate, server, ...args) {
  const countMoved = async () => (await Promise.all(peers.map((peer) => metric(peer, 'clients_moved_total')))).reduce((a, b) => a + b);
  const before = await countMoved();
  const begun = performance.now();
  const it = run(dunlin, [...args, '--rate', `${rate}`, '--server', server.admin]);
  await until(`dunlin ${args[0]} ends`, 300_000, async () => {
    const ended = it.status !== undefined;
    it.moved = (await countMoved()) - before;
    it.seconds = (performance.now() - begun) / 1000;
    it.ahead ||= it.moved > rate * it.seconds;
    return ended;
  }, SLOWLY);
  assert.equal(it.status, 0, it.stdout + it.stderr);
  assert.ok(!it.ahead, 'the rate was exceeded');
  console.log(`${args[0]} at ${rate} a second: ${it.moved} clients in ${it.seconds.toFixed(1)} s`);
  return it;
}

async function refused(server, pattern, ...args) {
  const it = await tool([server], ...args);
  assert.match(it.stderr, pattern);
  assert.equal(it.status, 1);
}

story('an edge is drained, and gets its share back behind round-robin DNS', async (t) => {
  const count = pick(200, 300, 20_000);
  const rate = pick(200, 300, 2000);
  const { peers: [voter], edges } = await startCluster({ peers: 1, edges: 3, config: CONFIG });
  const [e1, e2, e3] = edges;
  const listeners = await listen(t, count, (i) => edges[i % 2], atRandom(edges));
  const stopPublishing = listeners.keepPublishing([e2], CHANNELS, pick(200, 200, 4000));

  const drain = await paced([e1], rate, e2, 'drain', 'e1');
  assert.match(drain.stdout, new RegExp(`^Draining e1: ${count / 2} clients at ${rate} a second.*\\n(\\d+ moved, \\d+ left\\n)+e1 is drained`));
  assert.ok(drain.moved >= count / 2);
  assert.equal(await clientsOf(e1), 0);
  const readyz = await getReady(e1);
  assert.deepEqual([readyz.status, readyz.json().code], [503, 'drained']);
  assert.equal((await request(`${e1.url}/events/c0`, { agent: false })).status, 503);
  const sub = run(dunlin, ['sub', 'c0', '--server', e1.url]);
  t.after(() => sub.child.kill());
  await until('dunlin sub has tried twice', 10_000, () => /is drained.*next attempt.*next attempt/s.test(sub.stderr));
  sub.child.kill();
  assert.doesNotMatch(sub.stderr, /Is a server running/);
  await call(e1, 'publish', { channel: 'other', data: 1 });
  for (const server of [voter, e1, e3])
    await until(`${server.name} shows the drain`, 10_000, async () => /^e1 +drained .*\[notice drained\]/ms.test((await tool([server], 'status')).stdout), SLOWLY);

  assert.equal(JSON.parse((await tool([voter], 'drain', 'e1', '--undo', '--json')).stdout).state, 'serving');
  assert.equal((await getReady(e1)).status, 200);
  await listeners.allLive();
  const outcome = JSON.parse((await paced(edges, rate, e3, 'rebalance', '--json', '--tolerance', `${pick(20, 15, 5)}`)).stdout);
  assert.deepEqual([outcome.balanced, Object.keys(outcome.clients)], [true, ['e1', 'e2', 'e3']]);
  await listeners.allLive();
  const shares = await Promise.all(edges.map(clientsOf));
  console.log(`shares: ${shares.join(', ')}`);
  // The last round may end with a fiftieth of its clients still on their way.
  for (const share of shares) assert.ok(Math.abs(share - count / 3) <= (count / 3) * pick(0.2, 0.15, 0.05) + 2 + count / 50, `${shares}`);

  await stopPublishing();
  const { closes, recovered, closeCodes } = await listeners.check();
  assert.equal(recovered, closes);
  assert.deepEqual(new Set(closeCodes), new Set([3011]));
  assert.deepEqual(listeners.errors, []);
  await listeners.dialNoMore();
});

story('drained voters keep the cluster whole, and the last one is refused', async (t) => {
  const { peers } = await startCluster({ config: CONFIG });
  const [n1, n2, n3] = peers;
  const listeners = await listen(t, 30, () => n1, () => [n3]);
  await refused(n2, /unknown_peer/, 'drain', 'n9');
  for (const body of [{}, { peer: 'n1', dryrun: true }, { peer: 'n1', rate: 0 }]) assert.equal((await api(n1, 'drain', body)).json().error.code, 107);

  const rebalance = run(dunlin, ['rebalance', '--rate', '1', '--server', n2.admin]);
  await until('a client has moved', 20_000, () => metric(n1, 'clients_moved_total'), SLOWLY);
  rebalance.child.kill('SIGINT');
  assert.equal((await rebalance.exited).status, 75);
  assert.equal((await call(n2, 'move_clients', { peer: 'n1', count: 0, dry_run: true })).left, 0);

  const drain = run(dunlin, ['drain', 'n1', '--rate', '1', '--server', n2.url]);
  await until('the drain has begun', 20_000, () => drain.stdout.includes('Draining n1'));
  drain.child.kill('SIGINT');
  assert.equal((await drain.exited).status, 75);
  assert.match(drain.stderr, /goes on draining.*--undo/);
  assert.equal((await tool([n2], 'drain', '@', '--no-wait')).status, 0);
  assert.equal((await tool([n2], 'drain', 'n1', '--rate', '1000')).status, 0);
  await until('n3 has heard of both', 10_000, async () => (await api(n3, 'drain', { peer: '@', dry_run: true })).json().error, SLOWLY);
  await refused(n1, /last_peer/, 'drain', 'n3');
  assert.equal((await getReady(n3)).status, 200);
  assert.equal((await request(`${n3.admin}/can-stop`, { agent: false, timeoutMs: 10_000 })).json().code, 'last_peer');

  await until('the status has both, and no warning', 10_000, async () => {
    const { status, stdout } = await tool([n1], 'status', '--json');
    const { whole, health } = JSON.parse(stdout);
    assert.deepEqual([status, whole, health.level, health.spare], [0, true, 'ok', 1]);
    assert.deepEqual(health.findings.map(({ code, peer }) => `${code} ${peer}`), ['drained n1', 'drained n2']);
    return true;
  }, SLOWLY);
  const script = new URL('../../../scripts/rolling-restart', import.meta.url).pathname;
  const plan = await run(script, ['--dry-run', ...peers.map((peer) => `${peer.name}=${peer.admin}`)]).exited;
  assert.equal(plan.status, 0, plan.stderr);
  await listeners.dialNoMore();
});

story('a drain warns if it relies on a few clients of the voters', async (t) => {
  const { peers: [n1], edges: [e1] } = await startCluster({ peers: 1, edges: 1, config: CONFIG });
  const lookAtDrain = async () => (await api(e1, 'drain', { peer: 'e1', dry_run: true })).json().result;
  const atEdge = await listen(t, 18, () => e1, () => [n1]);
  await refused(e1, /last_edge/, 'drain', 'e1');

  const stray = await listen(t, 1, () => n1, () => []);
  await until('e1 has heard of that client', 10_000, lookAtDrain, SLOWLY);
  const warned = await tool([n1], 'drain', 'e1', '--dry-run', '--json');
  assert.match(warned.stderr, /drain: warning: .*less than a tenth/);
  assert.equal(warned.status, 0);

  const second = await listen(t, 1, () => n1, () => []);
  await until('the voter has a tenth', 10_000, async () => !(await lookAtDrain()).warning, SLOWLY);
  const drained = await tool([n1], 'drain', 'e1');
  assert.deepEqual([drained.status, drained.stderr], [0, '']);
  for (const listeners of [atEdge, stray, second]) await listeners.dialNoMore();
});

story('a drain waits for the gossip about an edge that has just come back', async (t) => {
  const { edges: [e1, e2] } = await startCluster({ peers: 1, edges: 2, config: CONFIG });
  await call(e2, 'drain', { peer: 'e2', force: true });
  await until('e1 is the last edge', 10_000, async () => (await api(e1, 'drain', { peer: 'e1', dry_run: true })).json().error, SLOWLY);
  // This relay brings e2 back only after e1 has refused once.
  const relay = createServer(async (incoming, response) => {
    const reply = (await api(e1, 'drain', await json(incoming))).json();
    if (reply.error) await call(e2, 'drain', { peer: 'e2', undo: true });
    response.end(JSON.stringify(reply));
  }).listen(await freePort(), '127.0.0.1');
  t.after(() => relay.close());
  await until('the relay listens', 10_000, () => relay.listening);
  const it = await run(dunlin, ['drain', 'e1', '--dry-run', '--server', `127.0.0.1:${relay.address().port}`]).exited;
  assert.equal(it.status, 0, it.stderr);
});

story('a peer admits no client once it has said that it is drained', async () => {
  const { peers: [n1] } = await startCluster({ peers: 1, config: CONFIG });
  const isDrained = async () => (await call(n1, 'drain', { peer: 'n1', dry_run: true })).state === 'drained';
  for (let round = 0; round < 3; round++) {
    await call(n1, 'drain', { peer: 'n1', force: true });
    await until('n1 is drained', 20_000, isDrained, { every: 1 });
    assert.equal((await request(`${n1.url}/events/c0`, { agent: false })).status, 503);
    await call(n1, 'drain', { peer: 'n1', undo: true });
  }
});

story('a loop of drains leaves one peer, and a frozen peer is not said to have refused', async () => {
  const { peers: [n1, n2] } = await startCluster({ config: CONFIG });
  await refused(n1, /names one peer/, 'rebalance', '--peers', 'n1,n1');
  for (const name of ['n1', 'n2'])
    assert.match((await tool([n1], 'drain', name, '--no-wait')).stdout, /about 2 s\. It admits new ones for the first 2 s/);
  await refused(n1, /last_peer/, 'drain', 'n3', '--no-wait');
  await call(n1, 'drain', { peer: 'n3', force: true });
  await until('that is an outage', 10_000, async () => (await n1.status()).health.findings[0]?.code === 'all_drained', SLOWLY);

  await n2.pause();
  const undo = await tool([n1], 'drain', 'n2', '--undo');
  n2.resume();
  if (undo.status === 75) return assert.match(undo.stderr, /may yet obey/);
  // On a busy machine the gossip may give n2 up before the command starts. Then the refusal must hold.
  assert.match(undo.stderr, /unknown_peer/);
  assert.equal((await call(n2, 'drain', { peer: '@', dry_run: true, force: true })).state, 'drained');
});

story('a voter in a long stop serves, counts as stopping, and obeys a second signal', async (t) => {
  const cluster = await new Cluster({ config: CONFIG }).plan();
  const [n1, n2] = cluster.peers;
  n1.extra = ['--set', 'client.drain_time=1h'];
  await cluster.start();
  const stream = await eventStream(`${n1.url}/events/c0`).opened;
  t.after(() => stream.close());
  await until('it is counted', 10_000, () => clientsOf(n1));
  n1.signal('SIGTERM');
  await n1.logged(/ drain_for_stop .*clients=1 /);
  const readyz = await getReady(n1);
  assert.deepEqual([readyz.status, readyz.json().code, readyz.json().drain_time_s], [503, 'draining', 3600]);
  assert.equal((await getReady(n1, '?draining=404')).status, 404);

  const late = await eventStream(`${n1.url}/events/c0`).opened;
  t.after(() => late.close());
  const published = await api(n1, 'publish', { channel: 'c0', data: 'during the drain' });
  assert.deepEqual([published.json().result.offset, published.headers.connection], [1, 'close']);
  await until('both clients have it', 10_000, () => [stream, late].every(({ text }) => text.includes('during the drain')));
  assert.equal((await request(`${n2.admin}/can-stop`, { agent: false, timeoutMs: 10_000 })).json().code, 'needed_for_majority');
  await refused(n2, /stopping/, 'drain', 'n1', '--undo');
  const shown = /^n1 +stopping .*n1 is stopping, and 2 of 3 voters remain/ms;
  await until('status shows the stop', 10_000, async () => shown.test((await tool([n2], 'status')).stdout), SLOWLY);
  assert.equal(await n1.terminate(), 0);
});

/** deploy/haproxy.cfg in front of @edges, on a free port and without TLS. Resolves to something like a peer. */
async function startHaproxy(t, edges) {
  const port = await freePort();
  const deployed = readFileSync(new URL('../../../deploy/haproxy.cfg', import.meta.url), 'utf8');
  const text = deployed
    .slice(deployed.indexOf('\ndefaults\n'))
    .replace(/^ +bind :80$/m, `    bind 127.0.0.1:${port}`)
    .replace(/^ +(bind :|server ).*\n/gm, '');
  const file = join(scratchDir(), 'haproxy.cfg');
  const servers = edges.map(({ name, clientAddr }) => `    server ${name} ${clientAddr}\n`).join('');
  writeFileSync(file, `global\n    log stdout format raw daemon notice\n${text}${servers}`);
  const haproxy = run('/usr/sbin/haproxy', ['-db', '-f', file]);
  t.after(() => haproxy.child.kill());
  const front = { name: 'haproxy', url: `http://127.0.0.1:${port}`, ports: { client: port }, haproxy };
  await until('HAProxy serves', 10_000, async () => (await getReady(front)).status === 200);
  return front;
}

story('a rolling deploy of edges behind HAProxy fails no request', async (t) => {
  const count = pick(60, 120, 2000);
  const cluster = await new Cluster({ peers: 1, edges: pick(2, 2, 3), config: CONFIG }).plan();
  for (const edge of cluster.edges) edge.extra = ['--set', `client.drain_time=${pick(6, 3, 6)}s`];
  await cluster.start();
  const front = await startHaproxy(t, cluster.edges);
  const listeners = await listen(t, count, () => front, () => []);
  const stopPublishing = listeners.keepPublishing([front], CHANNELS, pick(50, 50, 500));
  let deploying = true;
  const statuses = [];
  const newcomers = (async () => {
    for (; deploying; await sleep(25)) {
      const stream = await eventStream(`${front.url}/events/quiet`, { headers: { Accept: '*/*' } }).opened; // so that a refusal is 503
      statuses.push(stream.status);
      stream.close();
    }
  })();

  for (const edge of cluster.edges) {
    const clients = await clientsOf(edge);
    const closesBefore = (await listeners.state()).closes;
    const stopped = edge.terminate();
    let partly = false;
    while (edge.running) {
      const closes = (await listeners.state()).closes - closesBefore;
      partly ||= closes > clients / 2 && closes < clients - 2 && front.haproxy.stdout.includes(`${edge.name} is stopping`);
      await sleep(20);
    }
    assert.equal(await stopped, 0);
    assert.ok(partly || clients < count / 10, `HAProxy left the clients of ${edge.name} to it: ${front.haproxy.stdout}`);
    const logged = front.haproxy.stdout.length;
    await edge.start().ready();
    await until(`HAProxy uses ${edge.name} again`, 20_000, () => front.haproxy.stdout.includes(`${edge.name} is UP`, logged));
  }
  deploying = false;
  await Promise.all([newcomers, stopPublishing()]);
  await listeners.allLive();
  const { closes, recovered, deliveries } = await listeners.check();
  assert.ok(closes >= count);
  assert.equal(recovered, closes);
  assert.deepEqual([listeners.retries, new Set(statuses)], [0, new Set([200])]);
  console.log(`${closes} moves, ${deliveries} deliveries, ${statuses.length} new streams, no failed request`);
  await listeners.dialNoMore();
  await cluster.killAll();
});
