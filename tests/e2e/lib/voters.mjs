// Changes of voters: the tool, the commands of the manual, and a load that notices any loss.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { checkComplete } from './check.mjs';
import { Record, sdkClient } from './client.mjs';
import { dunlin } from './env.mjs';
import { request } from './http.mjs';
import { Cluster, run } from './peers.mjs';
import { Publisher } from './publisher.mjs';
import { until, within } from './wait.mjs';

export const CONFIG =
  'client: {insecure: true}\nworkers: 1\n' +
  'namespaces: [{name: "", history_size: 100000, history_ttl: 1h, force_recovery: true, presence: true}]\n';

/** Plans @peers peers, none running yet. The first @voters found the cluster; the others have no list. */
export async function planCluster(voters, peers, options = {}) {
  const cluster = await new Cluster({ config: CONFIG, peers, ...options }).plan();
  cluster.voters = cluster.names.slice(0, voters);
  for (const peer of cluster.peers.slice(voters)) peer.voters = [];
  return cluster;
}

export const startAll = (peers) => Promise.all(peers.map((peer) => peer.start()).map((peer) => peer.ready(40_000)));

/** Runs the tool against the admin ports of @peers. */
export const tool = (peers, ...args) =>
  within(`dunlin ${args.join(' ')} ends`, 150_000, run(dunlin, [...args, '--server', peers.map((p) => p.admin).join()]).exited);

/** The same, and it must succeed. A refusal that passes by itself is tried again, as an operator would. */
export async function succeeds(peers, ...args) {
  const it = await until(`dunlin ${args.join(' ')} is taken`, 40_000, async () => {
    const last = await tool(peers, ...args);
    if (/ refuses: (busy|no_majority|voter_absent|voter_not_ready|old_voter|unknown_peer|would_lose_majority):/.test(last.stderr) && last.status === 1)
      throw new Error(last.stderr);
    return last;
  }, { every: 200 });
  assert.equal(it.status, 0, it.stderr);
  return it;
}

/** Runs the `dunlin` commands under a heading of a page in docs/; returns what they printed. */
export async function followManual(page, heading, peers) {
  const text = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8');
  const section = text.split(/^#+ /m).find((part) => part.startsWith(`${heading}\n`));
  const commands = [...section.matchAll(/^ *dunlin ([^#\n]+)/gm)].map(([, words]) => words.trim().split(/ +/));
  assert.ok(commands.length > 0, `${page} has no command under "${heading}"`);
  let printed = '';
  for (const words of commands) printed += (await succeeds(peers, ...words)).stdout;
  return printed;
}

export const says = (peer, command, pattern) =>
  until(`dunlin ${command} says ${pattern}`, 20_000, async () => {
    const { stdout } = await tool([peer], command);
    assert.match(stdout, pattern);
    return stdout;
  }, { every: 200 });

export const statusOf = async (peer) => (await request(`${peer.admin}/status`, { agent: false })).json();

/** Waits until all of @peers are ready and know these voters, all of them in contact. */
export const settled = (peers, names) =>
  until(`the voters are ${names}`, 60_000, async () => {
    for (const peer of peers) {
      const { cluster } = await statusOf(peer);
      assert.deepEqual(cluster.names, [...names].sort(), peer.name);
      assert.ok(!cluster.changing, `${peer.name} is changing`);
      if (names.includes(peer.name)) assert.equal(cluster.spare, (names.length - 1) >> 1, peer.name);
      assert.equal((await peer.readyz()).status, 200, peer.name);
    }
    return true;
  }, { every: 100 });

const clientAtEach = (peers) => peers.map((_, i) => sdkClient([...peers.slice(i), ...peers.slice(0, i)]));

/** Publishes through all @peers, running or not, to clients that move between them. */
export async function startLoad(peers, { prefix = 'load', headers, clients = clientAtEach(peers) } = {}) {
  const channels = Array.from({ length: 12 }, (_, i) => `${prefix}-${i}`);
  const records = clients.flatMap((client) => {
    const own = channels.map((channel) => new Record(client, channel, { recoverable: true }));
    client.connect();
    return own;
  });
  await until('all clients are subscribed', 30_000, () => records.every((record) => record.subscribed));
  const publisher = new Publisher(peers, channels, { rate: 50, headers }).start();
  return {
    publisher,
    goesOn(from = publisher.acked) {
      return until('publishing goes on', 30_000, () => publisher.acked > from + channels.length);
    },
    /** Throws if a message was lost, repeated or reordered, or an epoch changed. */
    async finish() {
      await publisher.stop();
      await until('every subscriber has everything', 40_000, () =>
        records.every((record) => record.got.length >= publisher.logs.get(record.channel).size),
      );
      checkComplete(publisher, records);
      for (const client of clients) client.disconnect();
    },
    /** For a load through the loss of a majority. Throws unless every subscriber was told, and receives again. */
    async finishAfterLoss() {
      await until('every subscriber has a message of a new epoch', 40_000, () =>
        records.every(({ starts, epoch, last }) => {
          const told = starts.findLast(({ recovered }) => !recovered).streamPosition;
          return epoch !== starts[0].streamPosition.epoch && told.epoch === epoch && last > told.offset;
        }),
      );
      await publisher.stop().catch(() => {}); // the new epoch may give out an offset again
      assert.deepEqual(publisher.faults.filter((fault) => !/ given to /.test(fault)), []);
      for (const client of clients) client.disconnect();
    },
  };
}
