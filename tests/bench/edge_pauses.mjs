// What the clients of an edge notice when its voter is killed, gets SIGTERM or falls silent. Needs root.
// Usage: node tests/bench/edge_pauses.mjs [--links perfect,narrow,far] [--faults kill,term,silence]
//                                         [--channels IDLE_CHANNELS] [--rounds 5]
// Twelve channels get a message every 10 ms through another voter. The pause is the longest time without a delivery
// in any of them, so it includes those 10 ms and the change of primaries. A subscriber at that other voter shows how
// much of it is not the edge's. A second publisher sends through the edge every 10 ms, and never retries.
import { execFileSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { now } from '../chaos/clock.mjs';
import { Peer } from '../chaos/peer.mjs';
import { table } from '../chaos/table.mjs';
import { installUplink, UPLINKS } from '../chaos/uplink.mjs';
import { dunlin } from '../e2e/lib/env.mjs';
import { enter } from '../e2e/lib/lan.mjs';
import { quantile, until } from '../e2e/lib/wait.mjs';
import { addressOf, NETWORK } from '../lab/config.mjs';
import { Net } from '../lab/net.mjs';
import { channelsOf, Client, inLanes, wholeNumber } from './edge_client.mjs';

const BUSY = Array.from({ length: 12 }, (_, i) => `busy-${i}`);
const EVERY_MS = 10;
const CALM_MS = 500; // before a fault, and after the edge has moved
const WAIT_MS = 120_000;

// enter() runs this file again without its arguments.
if (process.env.DUN_BENCH_ARGS === undefined) process.env.DUN_BENCH_ARGS = JSON.stringify(process.argv.splice(2));
const option = (value) => ({ type: 'string', default: value });
const { values } = parseArgs({
  args: JSON.parse(process.env.DUN_BENCH_ARGS),
  options: { links: option('perfect,narrow,far'), faults: option('kill,term,silence'), channels: option('0'), rounds: option('5') },
});
const idleCount = wholeNumber('channels', values.channels, 0);
const roundCount = wholeNumber('rounds', values.rounds);
const net = new Net('pauses-');
const FAULTS = {
  kill: { what: 'is killed', begin: (voter) => voter.kill(), end: (voter) => voter.start() },
  term: { what: 'gets SIGTERM', begin: (voter) => voter.terminate(), end: (voter) => voter.start() },
  silence: { what: 'falls silent', begin: (voter) => net.dropAll('silence', voter.port), end: () => net.heal('silence') },
};

function chosen(name, all) {
  const keys = values[name].split(',');
  if (keys.every((key) => Object.hasOwn(all, key))) return keys.map((key) => all[key]);
  console.error(`--${name} takes a list of ${Object.keys(all).join(', ')}`);
  return process.exit(64);
}

const [uplinks, faults] = [chosen('links', UPLINKS), chosen('faults', FAULTS)];
const dir = enter(import.meta.url);
const fail = (text) => {
  throw new Error(text);
};
const run = { dir, net, options: { store: 'memory' }, problem: fail, crash: fail };
const voters = [0, 1, 2].map((i) => new Peer(run, `node${i + 1}`, addressOf(i), false));
const wait = (what, fn) => until(what, WAIT_MS, fn, { every: 100 });

async function whole(edge) {
  for (const voter of voters)
    await wait(`${voter.name} has both other voters`, async () => {
      const { cluster } = await voter.status();
      return cluster.spare === 1 && !cluster.changing;
    });
  for (const peer of [...voters, edge]) await wait(`${peer.name} is ready`, async () => (await peer.readyStatus()) === 200);
}

/** A subscriber of the busy channels at @peer. */
async function watch(peer) {
  const seen = { pauseMs: 0, last: new Map() };
  seen.client = await Client.connect(peer, (channel, { offset, data }) => {
    const last = seen.last.get(channel);
    if (last !== undefined && offset !== last.offset + 1) fail(`${peer.name}, ${channel}: ${offset} follows ${last.offset}`);
    seen.pauseMs = Math.max(seen.pauseMs, now() - (last?.at ?? now()));
    seen.last.set(channel, { offset, at: now(), sentAt: data });
  });
  await seen.client.subscribe(BUSY);
  seen.reaches = (at) => wait(`${peer.name} delivers`, () => seen.client.ended || BUSY.every((name) => seen.last.get(name)?.sentAt >= at));
  return seen;
}

/** Publishes to @channels(turn) at @peer, without waiting for replies. Each channel has its own connection. */
async function keepPublishing(peer, channels) {
  const sent = { count: 0, refused: 0, slowestMs: 0, clients: await inLanes(BUSY.length, () => Client.connect(peer)) };
  const timer = setInterval(() => {
    const at = now();
    for (const channel of channels(sent.count))
      sent.clients[sent.count++ % BUSY.length].send([{ publish: { channel, data: at } }], ({ error }) => {
        sent.refused += Number(error !== undefined);
        sent.slowestMs = Math.max(sent.slowestMs, now() - at);
      });
  }, EVERY_MS);
  sent.stop = () => {
    clearInterval(timer);
    return wait('every publish has its reply', () => sent.clients.every((client) => client.waiting.size === 0));
  };
  return sent;
}

/** Opens the idle channels, or those among them whose client the edge has closed. */
function openIdle(edge, clients) {
  const count = Math.ceil(idleCount / 125);
  return inLanes(count, async (i) => {
    if (clients[i]?.ended === false) return clients[i];
    clients[i]?.close();
    return (await Client.connect(edge)).subscribe(channelsOf(i, count, idleCount));
  });
}

async function voterOf(edge) {
  const name = (await edge.status()).edge.voter;
  return voters.find((voter) => voter.name === name);
}

async function round(edge, fault, idle) {
  const victim = await wait('the edge has a voter', () => voterOf(edge));
  const other = voters.find((voter) => voter !== victim);
  const [atEdge, atVoter] = [await watch(edge), await watch(other)];
  const feed = await keepPublishing(other, () => BUSY);
  const sent = await keepPublishing(edge, (turn) => [`up-${turn % BUSY.length}`]);
  await atEdge.reaches(now() + CALM_MS);
  atEdge.pauseMs = atVoter.pauseMs = sent.slowestMs = 0;
  const begun = now();
  const struck = fault.begin(victim);
  await wait('another voter has all channels of the edge', async () => {
    const next = await voterOf(edge);
    return atEdge.client.ended || (next !== victim && (await next?.metric('dunlin_edges_cursors')) >= idleCount + BUSY.length);
  });
  const reopenedMs = now() - begun;
  await struck;
  await Promise.all([atEdge, atVoter].map((seen) => seen.reaches(now() + CALM_MS)));
  const pauses = { pauseMs: atEdge.client.ended ? Infinity : atEdge.pauseMs, voterPauseMs: atVoter.pauseMs };
  await Promise.all([feed.stop(), sent.stop()]);
  const closed = [atEdge.client, ...sent.clients, ...idle].filter((client) => client.ended).length;
  for (const client of [atEdge.client, atVoter.client, ...feed.clients, ...sent.clients]) client.close();
  fault.end(victim);
  await whole(edge);
  return { ...pauses, reopenedMs, closed, slowestMs: sent.slowestMs, refused: sent.refused, count: sent.count };
}

async function measureLink(uplink, number) {
  const edge = new Peer(run, `edge${number}`, `${NETWORK}.${30 + number}`, false);
  net.add(edge.port, edge.address);
  await installUplink(net, edge, uplink, [`${NETWORK}.1`]);
  for (const peer of [...voters, edge]) {
    peer.configure(voters);
    peer.start();
  }
  await whole(edge);
  const rows = faults.map((fault) => ({ uplink, fault, rounds: [] }));
  let idle = [];
  for (const { fault, rounds } of rows)
    while (rounds.length < roundCount) {
      idle = await openIdle(edge, idle);
      rounds.push(await round(edge, fault, idle));
      console.error(`${uplink.what}, ${fault.what}:`, ...Object.entries(rounds.at(-1)).map(([key, n]) => `${key}=${n.toFixed(0)}`));
    }
  await Promise.all([...voters, edge].map((peer) => peer.kill()));
  return rows;
}

const times = (key) => (row) => [0.5, 1].map((q) => quantile(row.rounds.map((r) => r[key]), q).toFixed(0)).join('/');
const total = (row, key) => row.rounds.reduce((sum, r) => sum + r[key], 0);
const COLUMNS = [
  ['link', (row) => row.uplink.what],
  ['its voter', (row) => row.fault.what],
  ['pause at the edge', times('pauseMs')],
  ['pause at a voter', times('voterPauseMs')],
  ['slowest publish', times('slowestMs')],
  ...(idleCount > 0 ? [['all channels open within', times('reopenedMs')]] : []),
  ['refused', (row) => `${total(row, 'refused')} of ${total(row, 'count')}`],
  ['clients closed', (row) => total(row, 'closed')],
];

process.env.DUNLIN_STORE_MAX_MEMORY = '2GiB'; // the edge's budget of channels is a share of it
execFileSync(dunlin, ['keygen', '--out', join(dir, 'cluster.key')], { stdio: 'ignore' });
net.start();
for (const voter of voters) net.add(voter.port, voter.address);
const rows = [];
for (const [i, uplink] of uplinks.entries()) rows.push(...(await measureLink(uplink, i + 1)));
console.log(`Times in ms, as median/maximum of ${roundCount} rounds, with ${idleCount} idle channels; load average ${loadavg()[0].toFixed(1)}.\n`);
console.log(table(COLUMNS, rows));
process.exit(0);
