// Peers of this release and of the one before it form one cluster, so an upgrade is a rolling
// restart. Where two releases do not understand each other, both say so.
import assert from 'node:assert/strict';
import { checkComplete } from '../lib/check.mjs';
import { disconnectAll } from '../lib/client.mjs';
import { HISTORY, historyOf, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { back, subscribeAll } from '../lib/fleet.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { Cluster, run, story } from '../lib/peers.mjs';
import { previousRelease } from '../lib/previous.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { followManual, planCluster, settled, startAll, startLoad, statusOf, succeeds, tool } from '../lib/voters.mjs';
import { sleep, until } from '../lib/wait.mjs';

const { previous, foreign } = previousRelease();
const config =
  'client: {insecure: true}\nnamespaces:\n' +
  '  - {name: "", history_size: 20000, history_ttl: 600s, force_recovery: true}\n';

async function startWith(program) {
  const cluster = await new Cluster({ config }).plan();
  for (const peer of cluster.peers) peer.program = program;
  return cluster.start();
}

async function replace(peer, program) {
  assert.equal(await peer.terminate(), 0);
  peer.program = program;
  peer.start();
}

const whole = (cluster) =>
  until('all are ready and miss nobody', 30_000, async () => {
    const all = await Promise.all(cluster.peers.map((peer) => peer.readyz()));
    return all.every((res) => res.status === 200 && res.json().missing.length === 0);
  });

story('a rolling upgrade from the previous release, and back, loses nothing', async () => {
  const cluster = await startWith(previous);
  const channels = ['up-1', 'up-2', 'up-3', 'up-4'];
  const clients = subscribeAll(cluster.peers, channels, 6, 2);
  await until('all clients are subscribed', 20_000, () => clients.every(back));
  const publisher = new Publisher(cluster.peers, channels, { rate: 100 }).start();
  const [n1, n2, n3] = cluster.peers;
  await replace(n1, dunlind);
  await until('dunlin status shows both releases', 20_000, async () => {
    const { status, stdout } = await run(dunlin, ['status', '--server', n2.url]).exited;
    const versions = [...stdout.matchAll(/^n\d +ready +voter +(\S+)/gm)].map((row) => row[1]);
    return status === 0 && versions.length === 3 && versions[0] !== versions[1];
  });
  const steps = [[n2, dunlind], [n2, previous], [n2, dunlind], [n3, dunlind]];
  for (const [peer, program] of steps) {
    await replace(peer, program);
    await whole(cluster);
    const acked = publisher.acked;
    await until('publishing goes on', 20_000, () => publisher.acked > acked + 50);
  }
  await publisher.stop();
  await until('every subscriber has everything', 30_000, () =>
    clients.every(({ records }) =>
      records.every((r) => r.got.length >= publisher.logs.get(r.channel).size),
    ),
  );
  checkComplete(
    publisher,
    clients.flatMap(({ records }) => records),
  );
  for (const peer of cluster.peers)
    assert.ok(!peer.log.some((line) => / version_mismatch /.test(line)), peer.name);
  console.log(`${publisher.acked} messages, ${publisher.retries} tried again`);
  disconnectAll();
});

story('the upgrade keeps epochs and history, with a kill at each step, and can be undone until its command', async () => {
  const { peers } = await planCluster(3, 4);
  const [n1, n2, n3, n4] = peers;
  const voters = { peers: [n1, n2, n3] };
  for (const peer of voters.peers) peer.program = previous;
  await startAll(voters.peers);
  const load = await startLoad(peers);
  async function crash(peer, program = peer.program) {
    await peer.kill();
    peer.program = program;
    peer.start();
    await whole(voters);
    await load.goesOn();
  }
  const refusal = async (peer, ...args) => {
    const { status, stderr } = await tool([peer], ...args);
    assert.equal(status, 1, stderr);
    return stderr;
  };
  await crash(n1, dunlind);
  assert.match(await refusal(n2, 'cluster', 'upgrade'), /runs an older version/);
  assert.match(await refusal(n1, 'cluster', 'upgrade'), /old_voter/);
  await crash(n2, dunlind);
  await crash(n3, dunlind);
  await until('status asks for the command', 10_000, async () => /^upgrade: .* dunlin cluster upgrade$/m.test((await tool([n1], 'status')).stdout));
  assert.match(await refusal(n1, 'voters', 'remove', 'n3'), /not_upgraded/);
  await succeeds([n1], 'cluster', 'upgrade', '--dry-run');
  await crash(n2, previous);
  await crash(n2, dunlind);
  assert.equal((await statusOf(n1)).cluster.upgraded, false);

  // The peer that took the request dies while the groups change over.
  await until('the upgrade begins', 20_000, () => call(n1, 'cluster_upgrade', {}));
  await sleep(Math.random() * 100);
  await crash(n1);
  await followManual('upgrading.md', 'Versions and upgrades', [n2]);
  await until('all know it', 20_000, async () => (await Promise.all(voters.peers.map(statusOf))).every(({ cluster }) => cluster.upgraded));
  await crash(n3);

  // There is no way back, and the others go on.
  await n3.kill();
  n3.program = previous;
  n3.start();
  await until('the old release says why it is not ready', 20_000, async () => (await n3.readyz()).json().causes.n1 === 'other_version');
  await n3.kill();
  await startAll([n4]);
  await succeeds([n1], 'voters', 'replace', 'n3', 'n4');
  await settled([n1, n2, n4], ['n1', 'n2', 'n4']);
  await load.finish();
});

story('a call that names a session hits no other connection at a peer of the previous release', async () => {
  const secret = 'the secret of the tokens';
  const options = { headers: { 'X-API-Key': 'the key of the API' } };
  const config = `api: {key: the key of the API}\ntoken: {hmac_secret: ${secret}}\nnamespaces: [{name: ""}]\n`;
  const cluster = await new Cluster({ config }).plan();
  const [old, current] = cluster.peers;
  old.program = previous;
  await whole(await cluster.start());
  const connect = { token: jwt(secret, { sub: 'anna' }) };
  for (const peer of [old, current]) await connected(peer, connect);
  const query = encodeURIComponent(JSON.stringify(connect));
  const stream = eventStream(`${current.url}/connection/uni_sse?cf_connect=${query}`);
  const { session } = JSON.parse((await until('it is connected', 5000, () => stream.events[0])).data).connect;
  const anna = { user: 'anna', channel: 'gift' };
  for (const method of ['subscribe', 'refresh', 'disconnect'])
    assert.deepEqual(await call(current, method, { ...anna, session }, options), { num_clients: 1 });
  // Calls without a session work in both directions.
  assert.deepEqual(await call(old, 'subscribe', anna, options), { num_clients: 2 });
  assert.deepEqual(await call(current, 'disconnect', anna, options), { num_clients: 2 });
});

story('large messages wait until no peer of the previous release is left', async () => {
  const cluster = await new Cluster({ config }).plan();
  const [n1, n2, n3] = cluster.peers;
  const large = ['--set', 'store.max_message_size=1MiB'];
  n1.extra = n2.extra = large;
  n3.program = previous;
  await whole(await cluster.start());
  const publish = async (peer) => (await api(peer, 'publish', { channel: 'a', data: 'x'.repeat(100_000) })).json();
  assert.match((await publish(n1)).error.detail, /until no peer of release 0.1.0 is left/);
  await n3.kill();
  assert.match((await publish(n1)).error.detail, /until no peer of release 0.1.0 is left/);
  n3.program = dunlind;
  n3.extra = large;
  n3.start();
  await whole(cluster);
  await until('a large message is taken', 10_000, async () => (await publish(n1)).result);
});

story('a peer goes back to the previous release after publishes with options', async () => {
  const cluster = await new Cluster({ config }).plan();
  const [n1, , n3] = cluster.peers;
  n3.program = previous; // a cluster that only new peers found has no way back
  await whole(await cluster.start());
  await replace(n3, dunlind);
  await whole(cluster);
  for (const options of [{ version: 7 }, { skip_history: true }])
    await call(n1, 'publish', { channel: Object.keys(options)[0], data: 1, ...options });
  await replace(n3, previous);
  await whole(cluster);
  assert.equal((await call(n3, 'history', { channel: 'version' })).offset, 1);
});

story('a release with packets that nobody here can read is named, and stops no other', async () => {
  const cluster = await startWith(dunlind);
  const [n1, n2] = cluster.peers;
  await replace(n1, foreign);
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
  await whole(cluster);
});

story('a data directory waits for the upgrade, and then keeps the older history too', async () => {
  const cluster = await new Cluster({ extra: HISTORY }).plan();
  const [n1] = cluster.peers;
  for (const peer of cluster.peers) peer.program = previous;
  await cluster.start();
  const { epoch } = await call(n1, 'publish', { channel: 'a', data: 1 });
  for (const peer of cluster.peers) {
    useDirectory(peer, 'always');
    await replace(peer, dunlind);
    await whole(cluster);
  }
  await n1.logged(/disk_unused .*dunlin cluster upgrade/, 20_000);
  assert.equal((await run(dunlin, ['cluster', 'upgrade', '--server', n1.url]).exited).status, 0);
  for (const peer of cluster.peers)
    await until('it uses its directory', 20_000, async () => /^dunlin_disk_in_use 1$/m.test(await peer.metrics()));
  await cluster.killAll();
  await cluster.start();
  assert.deepEqual(await historyOf(n1, 'a'), { epoch, offset: 1, messages: new Map([[1, 1]]) });
});
