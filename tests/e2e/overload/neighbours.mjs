// History is safe from its neighbours in a store that is always full (docs/reference/limits.md).
// One namespace is flooded, and a second one and a tree use each name once, beside a quiet chat.
// DUN_NEIGHBOURS_S=3600 keeps the steady load up for an hour.
import assert from 'node:assert/strict';
import http from 'node:http';
import { historyOf, useDirectory } from '../lib/disk.mjs';
import { pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { cpuMs, residentMb } from '../lib/usage.mjs';
import { sleep, until } from '../lib/wait.mjs';

const SECONDS = Number(process.env.DUN_NEIGHBOURS_S ?? pick(16, 16, 120));
const STORE_MIB = 16;
const ALLOWED_MIB = 1.25 * STORE_MIB + 32 + 64; // This is the manual's sum for a peer with one worker.
const FIRST_NAMES = 300_000; // With so many, the store begins to forget positions.
const STEP_MS = 2000;
const EACH_STEP = { flood: 100, names: 600, treeNames: 300 };
const WAITING = 200; // Each client waits on so many channels of either kind.
const PATTERN = '@iot:devices/+/alarm';
const CONFIG = `
client: {insecure: true, channel_limit: 1000}
workers: 1
store: {max_memory: ${STORE_MIB}MiB}
namespaces:
${['flood', 'rpc', '@iot', 'chat'].map((name) => `  - {name: "${name}", history_size: 100000, history_ttl: 24h, force_recovery: true}`).join('\n')}
`;

const agent = new http.Agent({ keepAlive: true });
const ask = (peer, method, body) => call(peer, method, body, { agent, timeoutMs: 60_000 });
const list = (length, item) => Array.from({ length }, (_, i) => item(i));
const metric = (text, name) => Number(new RegExp(`^dunlin_${name} (\\S+)$`, 'm').exec(text)[1]);

async function broadcast(peer, channels, data) {
  const { responses } = await ask(peer, 'broadcast', { channels, data });
  assert.equal(responses.find(({ error }) => error), undefined);
}

class Load {
  sent = { flood: 0, names: 0, treeNames: 0, chat: 0 };

  constructor(peers) {
    this.peers = peers;
  }

  async step({ flood, names, treeNames }) {
    const { sent } = this;
    const peer = this.peers[sent.chat % this.peers.length];
    await Promise.all([
      broadcast(peer, list(flood, () => `flood:${sent.flood++ % 100}`), 'x'.repeat(6000)),
      broadcast(peer, list(names, () => `rpc:reply-${sent.names++}`), 1),
      broadcast(peer, list(treeNames, () => `@iot:devices/${sent.treeNames++}/reply`), 1),
      broadcast(peer, ['chat:room'], sent.chat++),
    ]);
  }
}

/** A client with channels of its own, so that no other peer keeps their positions for it. */
async function startClient(peer) {
  const raw = await connected(peer);
  const unused = list(WAITING, (i) => `rpc:unused-${peer.name}-${i}`);
  const usedOnce = [...list(WAITING, (i) => `rpc:once-${peer.name}-${i}`), `@iot:devices/${peer.name}/command`];
  const ids = raw.batch(...['chat:room', PATTERN, ...unused, ...usedOnce].map((channel) => ({ subscribe: { channel } })));
  for (const id of ids) assert.ok((await raw.reply(id)).subscribe?.recoverable);
  await broadcast(peer, usedOnce, 'first');
  const client = { peer, raw, unused, usedOnce };
  raw.closed.then((end) => Object.assign(client, { end }));
  return client;
}

function checkUndisturbed({ peer, raw, end }) {
  assert.equal(end, undefined, `the client of ${peer.name} was disconnected: ${JSON.stringify(end)}`);
  assert.deepEqual(raw.pushes.filter(({ pub }) => !pub).slice(0, 5), [], `the client of ${peer.name} gets only messages`);
}

async function checkReceived(client, chat) {
  const { peer, raw, unused, usedOnce } = client;
  const expected = [['chat:room', chat], [PATTERN, ['last']], ...unused.map((name) => [name, ['last']]), ...usedOnce.map((name) => [name, ['first', 'last']])];
  const count = expected.reduce((sum, [, messages]) => sum + messages.length, 0);
  await until(`the client of ${peer.name} has all messages`, 30_000, () => client.end || raw.pushes.length >= count);
  checkUndisturbed(client);
  for (const [channel, messages] of expected) assert.deepEqual(raw.pubs(channel).map(({ data }) => data), messages, channel);
  raw.close();
}

const dataOf = async (peer, channel) => [...(await historyOf(peer, channel)).messages.values()];

/** The epochs of channels without a subscriber. One changes when a position beside it is forgotten. */
async function unwatchedEpochs(peer) {
  const epochs = [];
  while (epochs.length < 1000)
    epochs.push(...(await Promise.all(list(50, async (i) => (await ask(peer, 'history', { channel: `rpc:unwatched-${epochs.length + i}` })).epoch))));
  return epochs;
}

/** Runs a quarter of the steady load, and returns the highest resident memory of each peer, in MiB. */
async function runQuarter({ peers, all }, load, clients) {
  const usedMs = () => all.reduce((sum, peer) => sum + cpuMs(peer), (process.cpuUsage().user + process.cpuUsage().system) / 1000);
  const [begun, usedBefore] = [performance.now(), usedMs()];
  let highest = all.map(() => 0);
  let leastFull = Infinity;
  for (let step = 0; performance.now() - begun < SECONDS * 250; step++) {
    await Promise.all([load.step(EACH_STEP), sleep(STEP_MS)]);
    clients.forEach(checkUndisturbed);
    highest = all.map((peer, i) => Math.max(highest[i], Math.round(residentMb(peer) / 1.024)));
    const text = await peers[step % peers.length].metrics();
    const used = metric(text, 'store_bytes') + metric(text, 'edges_cursor_bytes') + metric(text, 'edges_recent_bytes');
    leastFull = Math.min(leastFull, used / metric(text, 'store_bytes_max'));
  }
  const cores = (usedMs() - usedBefore) / (performance.now() - begun);
  console.log(`resident MiB: ${all.map(({ name }, i) => `${name} ${highest[i]}`).join(', ')}; stores at least ${Math.round(100 * leastFull)} % full; ${cores.toFixed(2)} cores`);
  assert.ok(leastFull > 0.85, 'the store is always full');
  return highest;
}

story('a quiet chat and waiting clients lose nothing to a flood and to churn', async () => {
  const cluster = await new Cluster({ edges: 1, config: CONFIG }).plan();
  const { peers, all } = cluster;
  for (const peer of peers) useDirectory(peer, 'always');
  await cluster.start();
  const clients = await Promise.all(all.map(startClient));
  const epochs = await unwatchedEpochs(peers[0]);
  const load = new Load(all);
  while (load.sent.names < FIRST_NAMES) await load.step({ flood: 10, names: 1000, treeNames: 150 });
  const quarters = [];
  while (quarters.length < 4) quarters.push(await runQuarter(cluster, load, clients));

  const changed = (await unwatchedEpochs(peers[0])).filter((epoch, i) => epoch !== epochs[i]).length;
  console.log(`sent ${JSON.stringify(load.sent)}; ${changed} of ${epochs.length} channels without a subscriber have a new epoch`);
  const chat = list(load.sent.chat, (i) => i);
  for (const peer of peers) {
    assert.deepEqual(await dataOf(peer, 'chat:room'), chat, `the chat at ${peer.name}`);
    for (const { usedOnce } of clients)
      for (const channel of usedOnce.slice(-2)) assert.deepEqual(await dataOf(peer, channel), [], `${channel} is evicted`);
    console.log(`${peer.name} has all ${chat.length} messages of the chat, and has evicted ${metric(await peer.metrics(), 'store_evicted_total')} others`);
  }
  for (const { unused, usedOnce } of clients) await broadcast(peers[0], [...unused, ...usedOnce], 'last');
  await broadcast(peers[0], ['@iot:devices/door/alarm'], 'last');
  for (const client of clients) await checkReceived(client, chat);
  agent.destroy();
  assert.ok(changed > 0, 'positions were forgotten');
  for (const [i, { name }] of all.entries()) {
    // The first quarter still shows the burst that filled the store.
    const [, second, third, fourth] = quarters.map((highest) => highest[i]);
    assert.ok(Math.max(third, fourth) <= 1.1 * second + 4, `the memory of ${name} stays level`);
    assert.ok(fourth <= ALLOWED_MIB, `the memory of ${name} is within the budget`);
  }
});

story('quiet subscriptions to a tree outlast the voter of their edge', async () => {
  const config = 'client: {insecure: true}\nnamespaces: [{name: "@iot", history_size: 10, history_ttl: 1s, history_meta_ttl: 1s}]';
  const cluster = await new Cluster({ edges: 1, config }).plan();
  await cluster.start();
  const edge = cluster.all.at(-1);
  const channels = [PATTERN, '@iot:devices/7/alarm'];
  const raw = await connected(edge);
  for (const id of raw.batch(...channels.map((channel) => ({ subscribe: { channel } })))) await raw.reply(id);
  await broadcast(edge, list(100, (i) => `@iot:devices/${i}/reply`), 1);
  await until('the tree has dropped them', 30_000, async () => metric(await cluster.peers[0].metrics(), 'store_tree_channels') < 10);
  const voterOf = async () => (await edge.status()).edge.voter;
  const voter = await voterOf();
  await cluster.peers.find(({ name }) => name === voter).kill();
  await until('the edge has another voter', 30_000, async () => ((await voterOf()) || voter) !== voter && (await edge.readyz()).status === 200);
  await broadcast(edge, channels.slice(1), 'last');
  await until('the client hears', 30_000, () => raw.pushes.length >= 2);
  assert.deepEqual(raw.pushes.map(({ pub }) => pub?.data), ['last', 'last']);
  raw.close();
  agent.destroy();
});
