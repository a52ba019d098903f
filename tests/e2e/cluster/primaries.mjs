// With cluster.primaries: together, one voter leads all groups. Voters that lack the setting keep them spread.
import assert from 'node:assert/strict';
import { useDirectory } from '../lib/disk.mjs';
import { Cluster, story } from '../lib/peers.mjs';
import { reload } from '../lib/reload.mjs';
import { CONFIG, startLoad, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const [GROUPS, SOON] = [64, 90_000];
const configOf = (setting) => `${CONFIG}\ncluster: {primaries: ${setting}}\n`;
const metric = async (peer, name) => Number((await peer.metrics()).match(new RegExp(`^dunlin_${name} (\\d+)$`, 'm'))[1]);
const leads = (peers) => Promise.all(peers.map((peer) => metric(peer, 'groups_primary')));
const findings = async (peer) => (await peer.status()).health.findings.map(({ code }) => code);

const leaderOf = (peers) => until('one voter leads all groups', SOON, async () => peers[(await leads(peers)).indexOf(GROUPS)]);
const areSpread = (peers) => until('each voter leads a share', SOON, async () => (await leads(peers)).every((count) => count > GROUPS / 5));

story('the setting is switched under load, and all groups follow one successor', async () => {
  const cluster = await new Cluster({ config: configOf('spread') }).plan();
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  const { peers } = await cluster.start();
  const load = await startLoad(peers);
  for (const peer of peers) await reload(peer, configOf('together'), /reloaded changed=cluster.primaries$/);
  const leader = await leaderOf(peers);
  const others = peers.filter((peer) => peer !== leader);
  await until('nothing is reported', SOON, async () => (await findings(others[0])).length === 0);
  await until('the status names the setting', SOON, async () => /^primaries: together/m.test((await tool(others, 'status')).stdout));

  await leader.terminate();
  const successor = await leaderOf(others);
  await load.goesOn();
  await leader.start().ready();
  await until('the groups have returned', SOON, async () => (await leaderOf(peers)) === leader);
  await leader.kill();
  assert.equal(await leaderOf(others), successor);
  await load.goesOn();
  await leader.start().ready();

  await reload(others[0], configOf('spread'), /reloaded changed=cluster.primaries$/);
  await areSpread(peers);
  await until('the difference is reported', SOON, async () => (await findings(leader)).includes('primaries_differ'));
  await load.finish();
});

story('beside a voter that lacks the setting, the primaries stay spread until it has that too', async () => {
  const { peers } = await new Cluster({ config: CONFIG }).plan();
  const [n1, n2, n3] = peers;
  for (const peer of [n1, n2]) peer.extra = ['--set', 'cluster.primaries=together'];
  await n1.cluster.start(60_000);
  const load = await startLoad(peers);
  await areSpread(peers);
  await until('the difference is reported', SOON, async () => (await findings(n1)).includes('primaries_differ'));
  const before = await metric(n1, 'view_changes_total');
  await load.goesOn(load.publisher.acked + 300); // This takes longer than a primary keeps a group that should move.
  assert.equal(await metric(n1, 'view_changes_total'), before);

  await n3.terminate();
  await leaderOf([n1, n2]);
  await n3.start().ready();
  await areSpread(peers);
  await n3.terminate();
  n3.extra = n1.extra;
  await n3.start().ready();
  const leader = await leaderOf(peers);
  await succeeds(peers, 'voters', 'remove', leader.name);
  await leaderOf(peers.filter((peer) => peer !== leader));
  await load.finish();
});
