// A cluster of the first release reaches this one by the steps of docs/run/upgrading.md, under load, and keeps its
// epochs and history. A peer that skips a step waits, says what to do, and harms nobody.
import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { checkStore, expectAll, historyOf, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { RELEASE_0_3, RELEASE_0_4, release } from '../lib/previous.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { CONFIG, planCluster, settled, startAll, startLoad, statusOf, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const first = release('c58980b3697a17b65d32a551f86aa5fd4ef29399');
const second = release('0c4b9250e078aeb404910cbbaca1c6b0ce896055');
const third = release(RELEASE_0_3);
const fourth = release(RELEASE_0_4);
const fifth = release('04c19523a3c43dafb4c44fad858dea04dc4878ed');
const STEPS = 'run release 0.3.0 on all peers, then dunlin cluster upgrade, then this release';
// At 50 publishes a second, these outlast every timeout after which a peer might act by itself.
const WATCHED_PUBLISHES = 750;

async function namesTheSteps(peer) {
  await until(`${peer.name} says why it is not ready`, 30_000, async () => {
    const { ready, code, causes, reason } = (await peer.readyz()).json();
    assert.deepEqual([ready, code], [false, 'wire_version']);
    assert.ok(Object.values(causes).includes('other_version') && reason.includes(STEPS), JSON.stringify({ causes, reason }));
    return true;
  });
  await peer.logged(new RegExp(` version_mismatch .*remedy="${STEPS}"`));
}

const printed = async (peer, ...words) => {
  const { stdout, stderr } = await run(dunlin, [...words, '--server', peer.admin]).exited;
  return stdout + stderr;
};

/** An operator who went on with this release would lose the history, so no remedy may suggest it. */
async function toolLeadsBack(early, edge, old) {
  for (const peer of [early, edge]) {
    const text = await printed(peer, 'doctor');
    assert.match(text, /put the old package back/);
    assert.doesNotMatch(text, /install the same|start the missing|start the others/);
  }
  assert.match(await printed(early, 'voters', 'forget', old.name), /did not forget/);
  assert.match(await printed(early, 'cluster', 'upgrade'), new RegExp(STEPS));
}

async function succeedsWith({ dunlin: program }, peer, ...words) {
  await until(`dunlin ${words.join(' ')} is taken`, 60_000, async () => {
    const { status, stderr } = await run(program, [...words, '--server', peer.url]).exited;
    assert.equal(status, 0, stderr);
    return true;
  }, { every: 200 });
}

/** Installs this release on a voter and an edge of a cluster that is not upgraded, and takes it off again. */
async function comeTooEarly({ peers, edges: [edge] }, load) {
  const [early, ...others] = peers;
  const { program } = early;
  await replace(early, dunlind);
  edge.log.length = 0;
  edge.start();
  await Promise.all([early, edge].map(namesTheSteps));
  const from = load.publisher.acked;
  const wrong = new Set();
  await until('the others serve', 120_000, async () => {
    for (const peer of [...peers, edge]) {
      const { status, text } = await peer.readyz(10_000);
      if (status !== (others.includes(peer) ? 200 : 503)) wrong.add(`${peer.name}: ${text}`);
    }
    return load.publisher.acked > from + WATCHED_PUBLISHES;
  }, { every: 100 });
  assert.deepEqual([...wrong], []);
  await Promise.all([early, edge].map(namesTheSteps));
  await toolLeadsBack(early, edge, others[0]);
  assert.equal(await edge.terminate(), 0);
  await step(peers, load, early, program);
}

story('the chain of releases keeps epochs and history, and a skipped step harms nobody', async () => {
  const cluster = await new Cluster({ config: CONFIG, edges: 1 }).plan();
  const { all, peers } = cluster;
  for (const peer of peers) peer.program = first.dunlind;
  await startAll(peers);
  const load = await startLoad(all);
  await load.goesOn();
  await comeTooEarly(cluster, load);

  for (const peer of peers) {
    useDirectory(peer, 'always');
    await step(peers, load, peer, second.dunlind);
  }
  assert.equal((await statusOf(peers[0])).cluster.upgraded, false);
  await comeTooEarly(cluster, load);

  await succeedsWith(second, peers[0], 'cluster', 'upgrade');
  await comeTooEarly(cluster, load);

  for (const peer of peers) await step(peers, load, peer, third.dunlind);
  await comeTooEarly(cluster, load);
  await succeedsWith(third, peers[0], 'cluster', 'upgrade');
  for (const { dunlind: program } of [fourth, fifth]) for (const peer of peers) await step(peers, load, peer, program);
  // The cluster stays at format level 1, so that this release raises it. e2e/mixed upgrades a cluster at level 2.
  for (const peer of peers) await step(peers, load, peer, dunlind);
  await startAll(cluster.edges);
  await whole(all);
  await settled(peers, cluster.names);
  assert.match((await succeeds(peers, 'cluster', 'upgrade')).stdout, /The cluster is upgraded\./);
  assert.match((await succeeds(peers, 'cluster', 'upgrade')).stdout, /upgraded already/);
  await load.finish();
  await expectAll(load.publisher, all);
  console.log(`${load.publisher.acked} messages, ${load.publisher.retries} tried again`);

  // The directories also hold what was published before they were in use.
  await cluster.killAll();
  await startAll(peers);
  await expectAll(load.publisher, peers);
});

/** Returns three stopped voters with directories of the second release, under which n4 has replaced n3. */
async function leaveFilesWithoutId() {
  const cluster = await planCluster(3, 4);
  const [n1, n2, n3, n4] = cluster.peers;
  for (const peer of cluster.peers) {
    peer.program = second.dunlind;
    useDirectory(peer, 'always');
  }
  await startAll(cluster.peers);
  const load = await startLoad(cluster.peers);
  await succeedsWith(second, n1, 'voters', 'replace', 'n3', 'n4');
  await load.goesOn();
  await load.finish();
  for (const peer of cluster.peers) await peer.terminate();
  assert.equal((await checkStore(n3.dir)).format, 1);
  const peers = [n1, n2, n4];
  for (const peer of peers) Object.assign(peer, { program: dunlind, voters: ['n1', 'n2', 'n4'] });
  return { peers, publisher: load.publisher };
}

story('directories without an id open whole, and a replacement from their time may be repeated', async () => {
  const { peers, publisher } = await leaveFilesWithoutId();
  await startAll(peers);
  await expectAll(publisher, peers);
  await settled(peers, ['n1', 'n2', 'n4']);
  for (const program of [second, { dunlin }]) await succeedsWith(program, peers[0], 'voters', 'replace', 'n3', 'n4');
  assert.match(await printed(peers[0], 'voters', 'remove', 'n33'), /unknown_voter/);
  await succeeds(peers, 'cluster', 'upgrade');
});

story('the only voter leaves its files as they are while its edge runs an old release', async () => {
  const cluster = await new Cluster({ config: CONFIG, peers: 1, edges: 1 }).plan();
  const [n1] = cluster.peers;
  for (const peer of cluster.all) peer.program = second.dunlind;
  useDirectory(n1, 'always');
  await cluster.start(60_000);
  await replace(n1, dunlind);
  await namesTheSteps(n1);
  await replace(n1, second.dunlind);
  await whole(cluster.all);
});

story('a backup without an id is restored whole', async () => {
  const { peers, publisher } = await leaveFilesWithoutId();
  const [{ dir }] = peers;
  const backup = await run(third.dunlin, ['store', 'backup', dir, `${dir}.backup`]).exited;
  assert.equal(backup.status, 0, backup.stderr);
  for (const peer of peers) {
    rmSync(peer.dir, { recursive: true });
    mkdirSync(peer.dir);
  }
  const restore = await run(dunlin, ['store', 'restore', dir, `${dir}.backup`]).exited;
  assert.equal(restore.status, 0, restore.stderr);
  await startAll(peers);
  for (const peer of peers)
    for (const [channel, acknowledged] of publisher.logs) {
      const { messages } = await historyOf(peer, channel);
      assert.deepEqual(new Set([...messages.values()].map(({ id }) => id)), new Set(acknowledged.values()));
    }
});

for (const [name, { dunlind: old }] of Object.entries({ first, second }))
  story(`a majority of new peers founds nothing beside a peer of the ${name} release that is not upgraded`, async () => {
    const { peers } = await new Cluster({ config: CONFIG }).plan();
    const [n1, n2] = peers;
    for (const peer of peers) peer.program = first.dunlind;
    await startAll(peers);
    for (const peer of old === first.dunlind ? [] : peers) {
      await replace(peer, old);
      await whole(peers);
    }
    for (const peer of [n1, n2]) await replace(peer, dunlind);
    const wrong = new Set();
    await Promise.all([n1, n2].map(namesTheSteps));
    await until('they have run for longer than a founding takes', 60_000, async () => {
      for (const peer of [n1, n2]) if ((await peer.readyz(10_000)).status !== 503) wrong.add(peer.name);
      return (await statusOf(n2)).voters.find((voter) => voter.name === 'n2').report.uptime_s >= 10;
    }, { every: 100 });
    assert.deepEqual([...wrong], []);
  });
