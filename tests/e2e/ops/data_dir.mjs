// Operating a data directory: stops, damage, a bad disk, ticket keys, and the files of each format.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { fileURLToPath } from 'node:url';
import { expectBacklogs, expectMqttState } from '../../samples/mqtt_state.mjs';
import { DAMAGE, checkStore, diskCluster, filesOf, historyOf, powerCut, setFault } from '../lib/disk.mjs';
import { short } from '../lib/env.mjs';
import { call, eventStream, request } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { sleep, until } from '../lib/wait.mjs';

const publish = (peer, data, channel = 'a') => call(peer, 'publish', { channel, data, idempotency_key: `key-${data}` });
const dataOf = async (peer, channel = 'a') => [...(await historyOf(peer, channel)).messages.values()];
const stopAll = async (cluster) => assert.deepEqual(new Set(await Promise.all(cluster.peers.map((peer) => peer.terminate()))), new Set([0]));

async function failedStart(peer) {
  peer.start().expectExit = true;
  return peer.process.exited;
}

story('background: after a clean stop, a majority comes back with epochs, messages and keys', async () => {
  const cluster = await (await diskCluster({ sync: 'background' })).start();
  const [n1, n2, n3] = cluster.peers;
  const first = await publish(n1, 1);
  await publish(n2, 2);
  await stopAll(cluster);
  const { status, state, name: owner, keys } = await checkStore(n1.dir);
  assert.deepEqual([status, state, owner, keys], [0, 'complete', 'n1', 2]);
  for (const name of filesOf(n1)) assert.equal(fs.statSync(join(n1.dir, name)).mode & 0o777, 0o600);
  await Promise.all([n2, n3].map((peer) => peer.start().ready()));
  assert.deepEqual(await publish(n3, 1), first);
  assert.deepEqual(await publish(n3, 3), { offset: 3, epoch: first.epoch });
  await n1.start().ready();
  assert.deepEqual(await dataOf(n1), [1, 2, 3]);
  assert.deepEqual(await gauge([n1], 'dunlin_snapshots_in_total'), [0], 'it fetched only the rest');
  const { disk } = (await request(`${n1.admin}/status`)).json().voters.find(({ name }) => name === 'n1').report;
  assert.ok(disk.sync === 'background' && disk.bytes > 8192 && disk.free_bytes > 0, JSON.stringify(disk));
});

story('a single peer: a power cut, expired and removed messages, and directories that it refuses', async () => {
  const extra = ['history_size=10', 'history_ttl=2s'].flatMap((option) => ['--set', `namespaces.brief.${option}`]);
  const cluster = await (await diskCluster({ peers: 1, extra })).start();
  const [n1] = cluster.peers;
  const { epoch } = await publish(n1, 1);
  await publish(n1, 2, 'removed');
  await call(n1, 'history_remove', { channel: 'removed' });
  await publish(n1, 3, 'brief:a');
  assert.match((await checkStore(n1.dir)).stderr, /another process is using it/);
  await powerCut(cluster);
  await sleep(2000); // the message expires while the peer is down
  await n1.start().ready();
  assert.deepEqual([await dataOf(n1, 'brief:a'), await dataOf(n1, 'removed')], [[], []]);
  assert.deepEqual(await publish(n1, 4), { offset: 2, epoch });

  const [other] = (await diskCluster({ peers: 1 })).peers;
  const refuses = async (dir, status, pattern) => {
    other.extra = ['--set', `store.dir=${dir}`];
    const ended = await failedStart(other);
    assert.match(ended.stderr, pattern);
    assert.equal(ended.status, status);
  };
  await refuses(n1.dir, 71, /another process is using it/);
  await refuses(`${n1.dir}/absent`, 78, /absent: No such file or directory; mount its volume/);
  await n1.terminate();
  other.name = 'n9';
  other.voters = ['n9'];
  await refuses(n1.dir, 78, /belong to another peer \(n1.*--restored/);
});

story('each kind of damage is named, and loses nothing on a minority', async () => {
  const cluster = await (await diskCluster()).start();
  const [n1, , n3] = cluster.peers;
  const { epoch } = await publish(n1, 0);
  const expected = [0];
  // The first repair writes the snapshots that the second damage needs.
  for (const [how, prefix] of [['remove', 'head'], ['cut', 'group-'], ['flip', 'log-']]) {
    await n3.terminate();
    const [file] = filesOf(n3, prefix);
    DAMAGE[how](join(n3.dir, file));
    const { status, damage } = await checkStore(n3.dir);
    assert.deepEqual([status, damage.file], [1, file]);
    expected.push((await publish(n1, expected.length)).offset - 1);
    await n3.start().ready();
    await n3.logged(new RegExp(`disk_damaged file=\\S+/${file} offset=${damage.offset} why=.* remedy=`));
    assert.deepEqual(await dataOf(n3), expected);
  }
  await powerCut(cluster);
  await Promise.all([n1, n3].map((peer) => peer.start().ready()));
  assert.equal((await historyOf(n3, 'a')).epoch, epoch);
});

if (!short)
  story('a slow disk delays no delivery; a full or failing one ends its peer', async () => {
    const cluster = await (await diskCluster()).start();
    const [n1, n2, n3] = cluster.peers;
    const channels = Array.from({ length: 24 }, (_, i) => `c${i}`);
    const subs = Object.fromEntries(channels.map((channel) => [channel, {}]));
    const stream = eventStream(`${n3.url}/connection/uni_sse?cf_connect=${encodeURIComponent(JSON.stringify({ subs }))}`);
    await until('the stream is open', 10_000, () => stream.events.length > 0);
    setFault(n3, 'slow 3000');
    const all = Promise.allSettled(channels.map((channel) => publish(n1, 1, channel)));
    await until('it delivers what the others commit', 5900, () => stream.events.length > 3);
    await n3.logged(/disk_slow /);
    assert.equal((await n3.readyz()).status, 200);
    setFault(n3, undefined);
    await all;
    stream.close();
    for (const [n, fault, why] of [[1, 'full', 'write: No space left'], [2, 'sync', 'sync: Input/output error']]) {
      n2.expectExit = true;
      setFault(n2, fault);
      await until('the others take it', 20_000, () => publish(n1, n));
      assert.equal((await n2.process.exited).status, 74);
      await n2.logged(new RegExp(`disk_failed file=\\S+ offset=\\d+ why="${why}.* remedy=`));
      setFault(n2, undefined);
      await n2.start().ready();
    }
    assert.deepEqual(await dataOf(n2), [1, 2]);
    assert.doesNotMatch(n2.log.join('\n'), /disk_damaged/);
  });

story('ticket keys are never written, and a restarted peer shares new ones', async () => {
  const cluster = await (await diskCluster({ tls: makeCertificate(scratchDir()) })).start();
  const [n1, n2] = cluster.peers;
  const visit = async (peer, session) => {
    const socket = tls.connect({ port: peer.ports.client, host: '127.0.0.1', session });
    let next;
    socket.on('session', (made) => (next = made)).write('GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n');
    await once(socket, 'data');
    const resumed = socket.isSessionReused();
    socket.destroy();
    return { next, resumed };
  };
  const shared = () => until('n2 takes a ticket of n1', 20_000, async () => (await visit(n2, (await visit(n1)).next)).resumed);
  await shared();
  await n2.kill();
  await n2.start().ready();
  await shared();
  await cluster.killAll();
  const files = filesOf(n1).map((name) => fs.readFileSync(join(n1.dir, name), 'latin1')).join();
  assert.match(files, /~tls:tickets/);
  assert.doesNotMatch(files, /[0-9a-f]{64}/);
});

// tests/samples/README.md says how a sample is made.
const samples = fileURLToPath(new URL('../../samples', import.meta.url));
for (const sample of fs.readdirSync(samples).filter((name) => name.endsWith('.tar.gz')))
  story(`${sample} opens whole`, async () => {
    const cluster = await diskCluster({ peers: 1, extra: ['--set', 'namespaces..history_ttl=260000h'] });
    const [n1] = cluster.peers;
    execFileSync('tar', ['-C', n1.dir, '-xzf', join(samples, sample)]);
    const expected = JSON.parse(fs.readFileSync(join(n1.dir, 'expected.json'), 'utf8'));
    assert.deepEqual(await checkStore(n1.dir), expected.check);
    n1.extra.push(...(expected.extra ?? []));
    await cluster.start();
    await n1.logged(/disk_read .*state=complete/);
    for (const [channel, history] of Object.entries(expected.histories))
      assert.deepEqual(await call(n1, 'history', { channel, limit: 100 }), history);
    for (const name of expected.mqtt ?? []) await expectMqttState(n1, name);
    for (const name of expected.backlogs ?? []) await expectBacklogs(n1, name);
  });
