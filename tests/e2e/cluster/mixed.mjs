// Peers of this release and of the one before it form one cluster, so an upgrade is a rolling
// restart, and so is the way back. Where two releases do not understand each other, both say so.
import assert from 'node:assert/strict';
import { expectAll, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { CONFIG, followManual, planCluster, settled, startAll, startLoad, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const previous = release();
const versionOf = async (program) => (await run(program, ['--version']).exited).stdout.split(' ')[1];
const [OLD, NEW] = await Promise.all([previous.dunlind, dunlind].map(versionOf));

/** Waits until `status` of both releases' tools shows each peer with the version of its program. */
async function expectVersions(peers) {
  const wanted = Object.fromEntries(peers.map((peer) => [peer.name, peer.program === dunlind ? NEW : OLD]));
  for (const program of [previous.dunlin, dunlin])
    await until('dunlin status shows the releases', 20_000, async () => {
      const { status, stdout } = await run(program, ['status', '--server', peers[0].url]).exited;
      const rows = [...stdout.matchAll(/^(\w+) +ready +(?:voter|edge) +(\S+)/gm)];
      assert.deepEqual(Object.fromEntries(rows.map(([, name, version]) => [name, version])), wanted);
      return status === 0;
    }, { every: 200 });
}

/** A peer that cannot read its files copies the history from the others, so only its log shows the fault. */
const readItsFiles = (peer) => peer.logged(/ disk_read .*state=complete/);

story('an upgrade under load, with edges and directories, and the way back, lose nothing', async () => {
  assert.notEqual(OLD, NEW, 'raise the version after a release');
  const cluster = await new Cluster({ config: CONFIG, edges: 2 }).plan();
  const { all, peers: voters } = cluster;
  const [n1, n2, n3, e1, e2] = all;
  for (const peer of all) peer.program = previous.dunlind;
  for (const peer of voters) useDirectory(peer, 'always');
  await cluster.start(60_000);
  const load = await startLoad(all);
  await load.goesOn();
  async function roll(program, order, killed) {
    for (const peer of order) {
      await step(all, load, peer, program, { kill: peer === killed });
      if (voters.includes(peer)) await readItsFiles(peer);
      await expectVersions(all);
      for (const { name, log } of all) assert.ok(!log.some((line) => / version_mismatch /.test(line)), name);
    }
  }
  // In both directions, one edge is left with voters of the other release only, before and after they change.
  await roll(dunlind, [e1, n1, n2, n3, e2], n2);
  await roll(previous.dunlind, [e2, n3, n2, n1, e1], n3);
  await load.finish();
  await expectAll(load.publisher, all);
  console.log(`${load.publisher.acked} messages, ${load.publisher.retries} tried again`);

  // With all peers down at once, history can only come from the files.
  for (const program of [dunlind, previous.dunlind]) {
    await cluster.killAll();
    for (const peer of voters) {
      const check = await run(previous.dunlin, ['store', 'check', peer.dir]).exited;
      assert.equal(check.status, 0, check.stdout + check.stderr);
      Object.assign(peer, { program, log: [] });
    }
    await startAll(voters);
    await Promise.all(voters.map(readItsFiles));
    for (const channel of load.publisher.channels) await load.publisher.send(channel, `${program}-${channel}`, 0);
    await expectAll(load.publisher, voters);
  }
});

story('last values and trees wait for cluster upgrade, so the way back stays open until then', async () => {
  const cluster = await new Cluster({ config: CONFIG, edges: 1 }).plan();
  const { all, peers: voters } = cluster;
  for (const peer of all) peer.program = previous.dunlind;
  for (const peer of voters) useDirectory(peer, 'always');
  await cluster.start(60_000);
  const load = await startLoad(all);
  for (const peer of all) {
    peer.extra = [...peer.extra, '--set', 'namespaces.state.last_value=true', '--set', 'namespaces.state.history_ttl=1s'];
    peer.extra.push('--set', 'namespaces.@iot.last_value=true');
    await step(all, load, peer, dunlind);
  }
  const value = { channel: 'state:door', data: 'open' };
  const inTree = { channel: '@iot:door', data: 'open' };
  for (const peer of all) {
    const raw = await connected(peer);
    for (const reply of [
      ...(await Promise.all([['publish', value], ['publish', inTree], ['history', inTree]].map(async (args) => (await api(peer, ...args)).json()))),
      await raw.ask({ subscribe: { channel: '@iot:#' } }),
      await raw.ask({ publish: inTree }),
    ]) {
      assert.equal(reply.error.code, 108);
      assert.match(reply.error.detail ?? reply.error.message, /dunlin cluster upgrade/);
    }
    raw.close();
    assert.match((await request(`${peer.url}/poll/@iot:door`)).text, /dunlin cluster upgrade/);
  }
  await succeeds(voters, 'cluster', 'upgrade');
  await until('the edge takes a message of a tree', 10_000, () => call(cluster.edges[0], 'publish', inTree));
  const stream = await eventStream(`${cluster.edges[0].url}/events/@iot:%23`).opened;
  await until('a pattern gets it', 10_000, () => stream.events.length === 1);
  stream.close();
  await until('the edge takes a value', 10_000, () => call(cluster.edges[0], 'publish', value));
  await load.finish();
  await cluster.killAll();
  await startAll(voters);
  await expectAll(load.publisher, voters);
  assert.equal((await call(voters[0], 'history', { channel: value.channel, limit: 1 })).publications[0].data, 'open');
});

story('cluster upgrade at a new edge does not take an old voter\'s word that it is done', async () => {
  const cluster = await new Cluster({ config: CONFIG, edges: 1 }).plan();
  for (const peer of cluster.peers) peer.program = previous.dunlind;
  await cluster.start(60_000);
  const refused = await tool(cluster.edges, 'cluster', 'upgrade');
  assert.match(`${refused.status} ${refused.stderr}`, /^1 .*n\d runs an older release/);
});

story('cluster upgrade gives an id under load once no old peer is left, and ends the way back', async () => {
  const cluster = await new Cluster({ config: CONFIG, edges: 1 }).plan();
  const { all, peers: voters, edges: [e1] } = cluster;
  for (const peer of all) peer.program = previous.dunlind;
  for (const peer of voters) useDirectory(peer, 'always');
  await cluster.start(60_000);
  const load = await startLoad(all);
  for (const peer of voters) {
    peer.extra.push('--set', 'cluster.name=shop');
    await step(all, load, peer, dunlind);
  }
  const ids = () => Promise.all(all.map(async (peer) => (await peer.status()).cluster.id));
  const refused = await tool(voters, 'cluster', 'upgrade');
  assert.match(`${refused.status} ${refused.stderr}`, /^1 .*e1 runs an older release/);
  await step(all, load, e1, dunlind);
  assert.deepEqual(await ids(), ['', '', '', '']);
  assert.match((await succeeds(voters, 'status')).stdout, /run dunlin cluster upgrade/);

  await succeeds([e1], 'cluster', 'upgrade');
  const id = await until('all show one id', 5000, async () => {
    const [first, ...others] = await ids();
    return others.every((other) => other === first) && first;
  });
  await load.goesOn();
  await load.finish();
  await cluster.killAll();
  for (const { dir } of voters) {
    assert.match((await run(dunlin, ['store', 'check', dir]).exited).stdout, new RegExp(`format +2\ncluster +${id}`));
    assert.match((await run(previous.dunlin, ['store', 'check', dir]).exited).stderr, /format 2/);
  }
  await cluster.start(60_000);
  await expectAll(load.publisher, all);
  assert.deepEqual(await ids(), [id, id, id, id]);

  // Even without its files, a voter that is put back stays out, and is named.
  const [n1, n2] = voters;
  n1.extra = [];
  await replace(n1, previous.dunlind);
  await until('n2 serves, and says what is wrong with n1', 20_000, async () => {
    const { ready, causes } = (await n2.readyz()).json();
    return ready && causes.n1 === 'other_version';
  });
});

for (const olds of [1, 2])
  story(`${olds} old and ${3 - olds} new peers found a cluster, and change its voters`, async () => {
    const { peers } = await planCluster(3, 4, { extra: ['--set', 'store.max_message_size=1MiB'] });
    const [n1, n2, n3, n4] = peers;
    for (const peer of olds === 1 ? [n1, n4] : [n1, n2]) peer.program = previous.dunlind;
    await startAll(peers);
    const load = await startLoad(peers);
    for (const [i, peer] of [n1, n3].entries()) {
      await call(peer, 'publish', { channel: 'large', data: 'x'.repeat(100_000), version: i + 1 });
      await call(peer, 'publish', { channel: 'large', data: 'an older version', version: 1 });
    }
    await succeeds([n3], 'voters', 'replace', 'n2', 'n4');
    await settled([n1, n3, n4], ['n1', 'n3', 'n4']);
    for (const peer of [n1, n3, n4]) {
      const { publications } = await call(peer, 'history', { channel: 'large', limit: -1 });
      assert.deepEqual(publications.map(({ data }) => data.length), [100_000, 100_000]);
    }
    await load.goesOn();
    await load.finish();
  });

story('the commands of the manual work before and after an upgrade without directories', async () => {
  const cluster = await new Cluster({ config: CONFIG }).plan();
  const { peers } = cluster;
  for (const peer of peers) peer.program = previous.dunlind;
  await cluster.start();
  const load = await startLoad(peers);
  const printed = () => followManual('upgrading.md', 'Versions and upgrades', peers);
  await expectVersions(peers);
  assert.ok((await printed()).includes(OLD));
  for (const peer of peers) await step(peers, load, peer, dunlind);
  await expectVersions(peers);
  assert.ok(!(await printed()).includes(OLD));
  await load.finish();
});

story('calls for a user or a session reach the clients of both releases', async () => {
  const secret = 'the secret of the tokens';
  const options = { headers: { 'X-API-Key': 'the key of the API' } };
  const config = `api: {key: the key of the API}\ntoken: {hmac_secret: ${secret}}\nnamespaces: [{name: ""}]\n`;
  const cluster = await new Cluster({ config }).plan();
  const [old, current] = cluster.peers;
  old.program = previous.dunlind;
  await whole((await cluster.start()).peers);
  const connect = { token: jwt(secret, { sub: 'anna' }) };
  const query = encodeURIComponent(JSON.stringify(connect));
  const anna = { user: 'anna', channel: 'gift' };
  for (const [here, there] of [[old, current], [current, old]]) {
    await connected(here, connect);
    const stream = eventStream(`${here.url}/connection/uni_sse?cf_connect=${query}`);
    const { session } = JSON.parse((await until('it is connected', 5000, () => stream.events[0])).data).connect;
    for (const method of ['subscribe', 'refresh', 'disconnect'])
      assert.deepEqual(await call(there, method, { ...anna, session }, options), { num_clients: 1 });
  }
  assert.deepEqual(await call(old, 'subscribe', anna, options), { num_clients: 2 });
  assert.deepEqual(await call(current, 'disconnect', anna, options), { num_clients: 2 });
});

story('a release with packets that nobody here can read is named, and stops no other', async () => {
  const { peers } = await new Cluster({ config: CONFIG }).start();
  const [n1, n2] = peers;
  await replace(n1, previous.foreign);
  await until('it says why it is not ready', 20_000, async () => {
    const { code, causes } = (await n1.readyz()).json();
    return code === 'wire_version' && causes.n2 === 'other_version';
  });
  const told = / version_mismatch peer=n1 ours=\S+ why=".+" remedy="install the same dunlind /;
  await n2.logged(told, 10_000);
  await until('n2 serves, and says what is wrong with n1', 20_000, async () => {
    const { ready, causes } = (await n2.readyz()).json();
    return ready && causes.n1 === 'other_version' && Object.keys(causes).length === 1;
  });
  await replace(n1, dunlind);
  await whole(peers);
});
