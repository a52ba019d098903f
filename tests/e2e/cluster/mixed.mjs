// Peers of this release and of the one before it form one cluster, so an upgrade is a rolling
// restart, and so is the way back. Where two releases do not understand each other, both say so.
// Releases 0.3.0 and 0.4.0 take part too, because a cluster may still be at their format levels.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { MQTT_FLAGS, expectMqttState, makeMqttState } from '../../samples/mqtt_state.mjs';
import { sdkClient } from '../lib/client.mjs';
import { checkStore, expectAll, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { Cluster, run, scratchDir, story } from '../lib/peers.mjs';
import { RELEASE_0_3, RELEASE_0_4, release } from '../lib/previous.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { CONFIG, followManual, planCluster, settled, startAll, startLoad, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';
import { Watcher } from '../lib/watcher.mjs';

const versionOf = async (program) => (await run(program, ['--version']).exited).stdout.split(' ')[1];
const described = async (programs, level) => ({ ...programs, level, version: await versionOf(programs.dunlind) });
const previous = await described(release(), 3);
const levelTwo = await described(release(RELEASE_0_4), 2);
const levelOne = await described(release(RELEASE_0_3), 1);
const NEW = await versionOf(dunlind);

function storyWithEach(name, check, releases = [previous, levelOne]) {
  for (const old of releases) story(`${old.version}: ${name}`, () => check(old));
}

/** Waits until `status` of both releases' tools shows each peer with the version of its program. */
async function expectVersions(old, peers) {
  const wanted = Object.fromEntries(peers.map((peer) => [peer.name, peer.program === dunlind ? NEW : old.version]));
  for (const program of [old.dunlin, dunlin])
    await until('dunlin status shows the releases', 20_000, async () => {
      const { status, stdout } = await run(program, ['status', '--server', peers[0].url]).exited;
      const rows = [...stdout.matchAll(/^(\w+) +ready +(?:voter|edge) +(\S+)/gm)];
      assert.deepEqual(Object.fromEntries(rows.map(([, name, version]) => [name, version])), wanted);
      return status === 0;
    }, { every: 200 });
}

/** A peer that cannot read its files copies the history from the others, so only its log shows the fault. */
const readItsFiles = (peer) => peer.logged(/ disk_read .*state=complete/);

const filesOf = ({ dir }) =>
  readdirSync(dir).filter((name) => /^(log|group|head|aside)/.test(name)).map((name) => [name, readFileSync(`${dir}/${name}`)]);

const TREE = ['last_value=true', 'history_size=100000', 'history_ttl=1h'].flatMap((it) => ['--set', `namespaces.@iot.${it}`]);

/** Starts a cluster of the release @old, with directories and a tree. */
async function startOld(old, edges, extra = TREE) {
  const cluster = await new Cluster({ config: CONFIG, edges, extra }).plan();
  for (const peer of cluster.all) peer.program = old.dunlind;
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  return cluster.start(60_000);
}

/** Publishes to a tree, whose pattern has a subscriber at each of @peers. */
async function startTreeLoad(peers) {
  const clients = peers.map((_, i) => sdkClient([...peers.slice(i), ...peers.slice(0, i)]));
  const watchers = clients.map((client) => new Watcher(client, '@iot:+/temp'));
  await until('all patterns are subscribed', 30_000, () => watchers.every(({ starts }) => starts.length > 0));
  const publisher = new Publisher(peers, ['@iot:1/temp', '@iot:2/temp', '@iot:3/temp'], { rate: 20 }).start();
  const acknowledged = () =>
    [...publisher.logs].flatMap(([channel, log]) => [...log].map(([offset, id]) => [offset, channel, id])).sort(([a], [b]) => a - b);
  return {
    async finish() {
      await publisher.stop();
      await until('every pattern has everything', 40_000, () => watchers.every(({ got }) => got.length >= publisher.acked));
      for (const { got, gaps } of watchers) {
        assert.deepEqual(got.map(({ offset, channel, data }) => [offset, channel, data.id]), acknowledged());
        assert.equal(gaps, 0);
      }
      for (const client of clients) client.disconnect();
    },
    async expectLastValues(peer) {
      const client = sdkClient([peer]);
      const { latest } = new Watcher(client, '@iot:#');
      await until('the last values have come', 20_000, () => latest.size === publisher.channels.length);
      for (const [channel, { id }] of latest) assert.equal(id, `end-${channel}`);
      client.disconnect();
    },
  };
}

storyWithEach('an upgrade under load, with edges, directories and a tree, and the way back, lose nothing', async (old) => {
  assert.notEqual(old.version, NEW, 'raise the version after a release');
  const cluster = await startOld(old, 2);
  const { all, peers: voters } = cluster;
  const [n1, n2, n3, e1, e2] = all;
  const load = await startLoad(all);
  const tree = await startTreeLoad(all);
  await load.goesOn();
  async function roll(program, order, killed) {
    for (const peer of order) {
      await step(all, load, peer, program, { kill: peer === killed });
      if (voters.includes(peer)) await readItsFiles(peer);
      await expectVersions(old, all);
      for (const { name, log } of all) assert.ok(!log.some((line) => / version_mismatch /.test(line)), name);
    }
  }
  // In both directions, one edge is left with voters of the other release only, before and after they change.
  await roll(dunlind, [e1, n1, n2, n3, e2], n2);
  // A change of voters makes the new release write the record of group 0, which the old one must read.
  await succeeds(voters, 'voters', 'add', 'e1', '--allow-weaker-storage');
  await succeeds(voters, 'voters', 'remove', 'e1');
  await roll(old.dunlind, [e2, n3, n2, n1, e1], n3);
  await Promise.all([load.finish(), tree.finish()]);
  await expectAll(load.publisher, all);
  console.log(`${load.publisher.acked} messages, ${load.publisher.retries} tried again`);

  // With all peers down at once, history can only come from the files.
  for (const program of [dunlind, old.dunlind]) {
    await cluster.killAll();
    for (const peer of voters) {
      const check = await run(old.dunlin, ['store', 'check', peer.dir]).exited;
      assert.equal(check.status, 0, check.stdout + check.stderr);
      Object.assign(peer, { program, log: [] });
    }
    await startAll(voters);
    await Promise.all(voters.map(readItsFiles));
    for (const channel of load.publisher.channels) await load.publisher.send(channel, `${program}-${channel}`, 0);
    await expectAll(load.publisher, voters);
    await tree.expectLastValues(n1);
  }
});

story('cluster upgrade at a new edge does not take an old voter\'s word that it is done', async () => {
  const cluster = await new Cluster({ config: CONFIG, edges: 1 }).plan();
  for (const peer of cluster.peers) peer.program = levelOne.dunlind;
  await cluster.start(60_000);
  const refused = await tool(cluster.edges, 'cluster', 'upgrade');
  assert.match(`${refused.status} ${refused.stderr}`, /^1 .*n\d runs an older release/);
  const { stdout, stderr } = await succeeds(cluster.peers, 'cluster', 'upgrade');
  assert.match(stdout, /concerns only the upgrade to that release/);
  assert.match(stderr, /not at this release's format level 3: \S+ runs an older release, which does not know it\./);
});

storyWithEach('cluster upgrade raises the format level under load once no old peer is left, and ends the way back', async (old) => {
  const cluster = await startOld(old, 1);
  const { all, peers: voters, edges: [e1] } = cluster;
  const [n1, n2] = voters;
  const load = await startLoad(all);
  const tree = await startTreeLoad(all);
  const { id } = (await n1.status()).cluster;
  const expectLevel = (level) =>
    until(`all show the level ${level}`, 10_000, async () => {
      for (const peer of all) {
        const { cluster: shown } = await peer.status();
        assert.deepEqual([shown.id, shown.format_level, shown.upgraded], [id, level, level === shown.format_level_max]);
      }
      return true;
    });
  for (const peer of voters) await step(all, load, peer, dunlind);
  const refused = await tool(voters, 'cluster', 'upgrade');
  assert.match(`${refused.status} ${refused.stderr}`, /^1 .*e1 runs an older release/);
  await step(all, load, e1, dunlind);
  await succeeds(voters, 'cluster', 'upgrade', '--dry-run');
  await load.goesOn();
  await expectLevel(old.level);
  assert.match((await succeeds(voters, 'status')).stdout, /run dunlin cluster upgrade/);

  assert.match((await succeeds([e1], 'cluster', 'upgrade')).stdout, /afterwards\.\n(?!.*earlier release)[^]*The cluster is upgraded\./);
  await expectLevel(3);
  assert.doesNotMatch((await succeeds(voters, 'status')).stdout, /run dunlin cluster upgrade/);
  await load.goesOn();
  await Promise.all([load.finish(), tree.finish()]);
  await cluster.killAll();
  for (const { dir } of voters) {
    const { format, cluster: stored } = await checkStore(dir);
    assert.deepEqual([format, stored], [4, id]);
    assert.match((await run(old.dunlin, ['store', 'check', dir]).exited).stderr, /format 4/);
  }
  const backup = `${n1.dir}.backup`;
  assert.equal((await run(dunlin, ['store', 'backup', n1.dir, backup]).exited).status, 0);
  const files = filesOf(n1);
  const restore = await run(old.dunlin, ['store', 'restore', n1.dir, backup, '--replace']).exited;
  assert.match(`${restore.status} ${restore.stderr}`, /^1 .*from a later release/);
  Object.assign(n1, { program: old.dunlind }).start().expectExit = true;
  assert.equal((await n1.process.exited).status, 78);
  await n1.logged(/has format 4, and this release reads up to/);
  assert.deepEqual(filesOf(n1), files);
  n1.program = dunlind;
  await cluster.start(60_000);
  await expectAll(load.publisher, all);
  await tree.expectLastValues(e1);
  await expectLevel(3);

  // A voter that is put back refuses its files. Without them it stays out, as does an edge, and both are named.
  await replace(n1, old.dunlind);
  n1.expectExit = true;
  assert.equal((await n1.process.exited).status, 78);
  n1.extra = [];
  n1.start();
  await replace(e1, old.dunlind);
  await until('n2 serves, and both say what is wrong with n1', 20_000, async () => {
    const { ready, causes } = (await n2.readyz()).json();
    return ready && causes.n1 === 'other_version' && (await n1.readyz()).json().code === 'wire_version';
  });
  await n2.logged(/ version_mismatch peer=e1 .*cannot read the formats/, 20_000);
  assert.equal((await e1.readyz()).status, 503);
  // The report of e1's previous boot is still fresh when the gossip first shows the new one.
  const { boot } = (await e1.readyz()).json();
  const shown = await until('n2 shows that e1 is too old', 20_000, async () =>
    (await n2.status()).others.find(({ name, old_release: version }) => name === 'e1' && version === old.version));
  assert.equal(shown.report?.boot ?? boot, boot);
  const { stdout } = await tool([n2], 'status');
  assert.match(stdout, new RegExp(`^e1 +NOT READY +edge +${old.version} `, 'm'));
  assert.match(stdout, new RegExp(`e1 runs the older release ${old.version}, which does not know the cluster's format level 3; install`));
  assert.match((await tool([n2], 'status')).stdout, /n1 runs an incompatible version; install the release of the other/);
}, [levelTwo, levelOne]);

story('a cluster that release 0.4.0 left at format level 1 stays there, serves, and can go back', async () => {
  const cluster = await startOld(levelOne, 1);
  const { all, peers: [n1] } = cluster;
  await cluster.killAll();
  for (const peer of all) peer.program = levelTwo.dunlind;
  await cluster.start(60_000);
  const load = await startLoad(all);
  for (const peer of all) await step(all, load, peer, dunlind);
  await step(all, load, n1, levelTwo.dunlind);
  await readItsFiles(n1);
  for (const peer of all) assert.equal((await peer.status()).cluster.format_level, 1);

  // That release knows level 2, so its peer can still ask for that one.
  assert.match((await tool(all.slice(1), 'cluster', 'upgrade')).stderr, /n1 runs an older release/);
  // The first call raises the level to 2, and the others find that done.
  for (const flags of [[], [], ['--json']]) {
    const { stdout, stderr } = await succeeds([n1], 'cluster', 'upgrade', ...flags);
    if (flags.length === 0) assert.match(stdout, /concerns only the upgrade to that release/);
    assert.doesNotMatch(stdout, /is upgraded/);
    assert.match(stderr, /not at this release's format level 3: .* knows only level 2\. Restart all peers/);
  }
  for (const peer of all) await until(`${peer.name} has level 2`, 20_000, async () => (await peer.status()).cluster.format_level === 2);
  await load.goesOn();
  await load.finish();
  await expectAll(load.publisher, all);
});

storyWithEach("MQTT's state survives an upgrade, the way back, and the rise of the level", async (old) => {
  const { peers } = await startOld(old, 0, MQTT_FLAGS);
  for (const [name, program] of Object.entries({ up: dunlind, back: old.dunlind })) {
    await makeMqttState(peers[0], name);
    for (const peer of peers) {
      await replace(peer, program);
      await whole(peers);
      await readItsFiles(peer);
    }
    await expectMqttState(peers[1], name);
  }
  if (old === previous) return; // It has this release's level.
  await makeMqttState(peers[0], 'raised');
  for (const peer of peers) {
    await replace(peer, dunlind);
    await whole(peers);
  }
  assert.match((await api(peers[0], 'sessions_prune', { user: '', offline_s: 0 })).json().error.detail, /needs format level 3/);
  await succeeds(peers, 'cluster', 'upgrade');
  await replace(peers[1], dunlind);
  await whole(peers);
  await expectMqttState(peers[1], 'raised');
}, [previous, levelTwo]);

story('peers with the same file report nothing during an upgrade, although their defaults differ', async () => {
  const namespaces = [
    { name: '', history_size: 10, history_ttl: '1h' },
    { name: 'price', last_value: true },
    { name: '@mqtt', history_size: 5 },
  ];
  const settings = { client: { insecure: true }, mqtt: { namespace: '@mqtt', listen: 'none' }, namespaces };
  const cluster = await new Cluster({ config: JSON.stringify(settings), edges: 1 }).plan();
  const { all, peers: [n1, n2, n3], edges: [e1] } = cluster;
  for (const peer of all) peer.program = previous.dunlind;
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  await cluster.start(60_000);
  await makeMqttState(n1, 'kept');
  const codes = async (peer) => (await peer.status()).health.findings.map(({ code }) => code);
  for (const upgraded of [n1, e1, n2]) {
    await replace(upgraded, dunlind);
    await whole(all);
    await expectVersions(previous, all);
    for (const peer of all) await until(`${peer.name} has no finding`, 30_000, async () => (await codes(peer)).length === 0);
  }
  n3.extra.push('--set', 'namespaces..force_recovery=false');
  await replace(n3, dunlind);
  await until('a real difference is reported', 30_000, async () => (await codes(n1)).includes('namespaces_differ'));
});

for (const olds of [1, 2])
  storyWithEach(`${olds} old and ${3 - olds} new peers found a cluster, and change its voters`, async (old) => {
    const { peers } = await planCluster(3, 4, { extra: ['--set', 'store.max_message_size=1MiB'] });
    const [n1, n2, n3, n4] = peers;
    for (const peer of olds === 1 ? [n1, n4] : [n1, n2]) peer.program = old.dunlind;
    await startAll(peers);
    assert.equal((await n3.status()).cluster.format_level, old.level);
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

storyWithEach('the commands of the manual work before and after an upgrade without directories', async (old) => {
  const cluster = await new Cluster({ config: CONFIG }).plan();
  const { peers } = cluster;
  for (const peer of peers) peer.program = old.dunlind;
  await cluster.start();
  const load = await startLoad(peers);
  const printed = () => followManual('run/upgrading.md', 'Versions and upgrades', peers);
  await expectVersions(old, peers);
  assert.ok((await printed()).includes(old.version));
  for (const peer of peers) await step(peers, load, peer, dunlind);
  await expectVersions(old, peers);
  assert.ok(!(await printed()).includes(old.version));
  await load.finish();
});

storyWithEach('replication uses AES where both peers know it, and otherwise the older cipher', async (old) => {
  const keyFile = `${scratchDir()}/cluster.key`;
  writeFileSync(keyFile, (await run(dunlin, ['keygen']).exited).stdout, { mode: 0o600 });
  const cluster = await new Cluster({ config: CONFIG, edges: 1, extra: ['--set', `cluster.key_file=${keyFile}`] }).plan();
  const { all, peers: [n1, n2, n3], edges: [e1] } = cluster;
  for (const peer of [n2, n3, e1]) peer.program = old.dunlind;
  await cluster.start(60_000);
  const load = await startLoad(all);
  const sent = async (cipher) =>
    Number(new RegExp(`^dunlin_link_sent_${cipher}_packets_total (\\d+)$`, 'm').exec(await n1.metrics())[1]);
  await load.goesOn();
  const best = / aes /.test(readFileSync('/proc/cpuinfo', 'utf8')) ? 'aes' : 'chacha';
  const uses = (cipher) => until(`n1 uses ${cipher}`, 20_000, async () => (await sent(cipher)) > 0);
  await uses(old === levelOne ? 'chacha' : best);
  if (old === levelOne) assert.equal(await sent('aes'), 0);
  await step(all, load, n2, dunlind);
  await uses(best);
  await step(all, load, n2, old.dunlind, { kill: true });
  await load.finish();
  for (const { log } of all) assert.doesNotMatch(log.join('\n'), / (seal_refused|packet_malformed) /);
});

storyWithEach('calls for a user or a session reach the clients of both releases', async (earlier) => {
  const secret = 'the secret of the tokens';
  const options = { headers: { 'X-API-Key': 'the key of the API' } };
  const config = `api: {key: the key of the API}\ntoken: {hmac_secret: ${secret}}\nnamespaces: [{name: ""}]\n`;
  const cluster = await new Cluster({ config }).plan();
  const [old, current] = cluster.peers;
  old.program = earlier.dunlind;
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

storyWithEach('the old release restores a backup that this one has taken', async (old) => {
  const cluster = await startOld(old, 0);
  const [n1] = cluster.peers;
  const file = `${n1.dir}.backup`;
  const store = async (program, ...words) => assert.equal((await run(program, ['store', ...words]).exited).status, 0);
  await call(n1, 'publish', { channel: '@iot:a', data: 1 });
  await n1.terminate();
  await cluster.killAll();
  await store(dunlin, 'backup', n1.dir, file);
  for (const peer of cluster.peers) await store(old.dunlin, 'restore', peer.dir, file, '--replace');
  await cluster.start();
  assert.equal((await call(n1, 'history', { channel: '@iot:a', limit: 9 })).publications.length, 1);
  assert.doesNotMatch(n1.log.join(), /disk_damaged/);
});
