// A cluster of the first release reaches this one by the steps of docs/upgrading.md, under load, and keeps its
// epochs and history. A peer that skips a step waits, says what to do, and harms nobody.
import assert from 'node:assert/strict';
import { expectAll, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { CONFIG, settled, startAll, startLoad, statusOf, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const first = release('c58980b3697a17b65d32a551f86aa5fd4ef29399');
const second = release('0c4b9250e078aeb404910cbbaca1c6b0ce896055');
const STEPS = 'run release 0.2.0 on all peers, then dunlin cluster upgrade, then this release';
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
  if (old.program === first.dunlind) return assert.match(await printed(old, 'cluster', 'upgrade'), /one release at a time/);
  const text = await printed(old, 'doctor');
  assert.match(text, /run release 0\.2\.0 on all peers/);
  assert.match(text, /put its old package back/);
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

  await until('the second release ends its upgrade', 60_000, async () => {
    const { status, stderr } = await run(second.dunlin, ['cluster', 'upgrade', '--server', peers[0].url]).exited;
    assert.equal(status, 0, stderr);
    return true;
  }, { every: 200 });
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
