// Peers of this release and of the one before it form one cluster, so an upgrade is a rolling
// restart, and so is the way back. Where two releases do not understand each other, both say so.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { MQTT_FLAGS, expectMqttState, makeMqttState } from '../../samples/mqtt_state.mjs';
import { sdkClient } from '../lib/client.mjs';
import { expectAll, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { Cluster, run, scratchDir, story } from '../lib/peers.mjs';
import { release } from '../lib/previous.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { replace, step, whole } from '../lib/upgrade.mjs';
import { CONFIG, followManual, planCluster, settled, startAll, startLoad, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';
import { Watcher } from '../lib/watcher.mjs';

const versionOf = async (program) => (await run(program, ['--version']).exited).stdout.split(' ')[1];
const previous = { ...release(), version: await versionOf(release().dunlind) };
const NEW = await versionOf(dunlind);

const storyWithPrevious = (name, check) => story(`${previous.version}: ${name}`, () => check(previous));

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

storyWithPrevious('an upgrade under load, with edges, directories and a tree, and the way back, lose nothing', async (old) => {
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

  // With all peers down at once, history can only come from the files. The releases must agree on the downtime.
  for (const olds of [0, 1, 2, 3]) {
    await cluster.killAll();
    for (const peer of voters) {
      const check = await run(old.dunlin, ['store', 'check', peer.dir]).exited;
      assert.equal(check.status, 0, check.stdout + check.stderr);
      Object.assign(peer, { program: voters.indexOf(peer) < olds ? old.dunlind : dunlind, log: [] });
    }
    await startAll(voters);
    await Promise.all(voters.map(readItsFiles));
    for (const channel of load.publisher.channels) await load.publisher.send(channel, `${olds}-${channel}`, 0);
    await expectAll(load.publisher, voters);
    await tree.expectLastValues(n1);
  }
});

storyWithPrevious("MQTT's state survives an upgrade and the way back", async (old) => {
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
});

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
  storyWithPrevious(`${olds} old and ${3 - olds} new peers found a cluster, and change its voters`, async (old) => {
    const { peers } = await planCluster(3, 4, { extra: ['--set', 'store.max_message_size=1MiB'] });
    const [n1, n2, n3, n4] = peers;
    for (const peer of olds === 1 ? [n1, n4] : [n1, n2]) peer.program = old.dunlind;
    await startAll(peers);
    assert.equal((await n3.status()).cluster.format_level, 3);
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

storyWithPrevious('the commands of the manual work before and after an upgrade without directories', async (old) => {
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

storyWithPrevious('replication between the releases uses the best cipher', async (old) => {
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
  await uses(best);
  await step(all, load, n2, dunlind);
  await uses(best);
  await step(all, load, n2, old.dunlind, { kill: true });
  await load.finish();
  for (const { log } of all) assert.doesNotMatch(log.join('\n'), / (seal_refused|packet_malformed) /);
});

storyWithPrevious('calls for a user or a session reach the clients of both releases', async (earlier) => {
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

storyWithPrevious('the old release restores a backup that this one has taken', async (old) => {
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
