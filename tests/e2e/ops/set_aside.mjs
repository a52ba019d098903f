// Mistakes and damage that must not erase the only copy, and the tool for what was set aside.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { diskCluster, filesOf, historyOf } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const store = (...words) => run(dunlin, ['store', ...words]).exited;
const jsonLines = ({ stdout }) => stdout.split('\n').filter(Boolean).map((line) => JSON.parse(line));
const setsOf = async (peer) => jsonLines(await store('list', peer.dir, '--json')).map(({ name }) => join(peer.dir, name));
const dataOf = async (peer, channel) => [...(await historyOf(peer, channel)).messages.values()];

function flipIn(peer, text) {
  const path = join(peer.dir, filesOf(peer, 'log-')[0]);
  const bytes = fs.readFileSync(path);
  bytes[bytes.indexOf(text)] ^= 4;
  fs.writeFileSync(path, bytes);
}

story('a single voter with a bad bit waits, and then loses only the rest of one group', async () => {
  const extra = ['history_size=10', 'history_ttl=1h', 'publication_data_format=binary'].flatMap((option) => ['--set', `namespaces.chat.${option}`]);
  const [n1] = (await (await diskCluster({ peers: 1, extra })).start()).peers;
  for (const data of ['first', 'second', 'third']) await call(n1, 'publish', { channel: 'a', data });
  await call(n1, 'publish', { channel: 'chat:b', b64data: 'AAEC', tags: { kind: 'raw' } });
  await call(n1, 'publish', { channel: 'b', data: 'later' });
  await n1.terminate();
  flipIn(n1, 'second');
  const contents = () => filesOf(n1).map((name) => fs.readFileSync(join(n1.dir, name)));
  const before = contents();
  n1.start().expectExit = true;
  const refused = await n1.process.exited;
  assert.match(refused.stderr, /no other voter has a copy.*dunlin store accept/);
  assert.deepEqual([refused.status, contents()], [78, before]);

  assert.equal((await store('accept', n1.dir)).status, 0);
  await n1.start().ready();
  assert.deepEqual([await dataOf(n1, 'a'), await dataOf(n1, 'b')], [['first'], ['later']]);
  const [set] = await setsOf(n1);
  await n1.logged(new RegExp(`files_set_aside dir=${set} `));
  const salvaged = jsonLines(await store('salvage', set)).map(({ time, ...message }) => (assert.ok(time > 0), message));
  assert.deepEqual(salvaged.sort((a, b) => a.channel.localeCompare(b.channel)), [
    { channel: 'a', offset: 1, data: 'first' },
    { channel: 'a', data: 'third' },
    { channel: 'b', offset: 1, data: 'later' },
    { channel: 'chat:b', offset: 1, b64data: 'AAEC', tags: { kind: 'raw' } },
  ]);

  const reports = (count) => until(`the gauge is ${count}`, 20_000, async () => (await gauge([n1], 'dunlin_disk_aside_sets'))[0] === count);
  await reports(1);
  assert.match((await run(dunlin, ['status', '--server', n1.admin]).exited).stdout, /set_aside: n1 has set files aside 1 time,/);
  const verdict = async () => (await (await fetch(`${n1.admin}/dashboard/data`)).json()).health.reason;
  await until('the dashboard names n1', 20_000, async () => /n1 has set files aside/.test(await verdict()));
  for (const wrong of [n1.dir, `${set}/..`, `${set}-x`]) assert.equal((await store('remove', wrong)).status, 1, wrong);
  assert.equal((await store('remove', `${set}/`)).status, 0);
  assert.deepEqual(await setsOf(n1), []);
  await reports(0);
});

story('a voter that has what the others lost in a rollback changes the epoch, and keeps its files', async () => {
  const cluster = await (await diskCluster()).start();
  const [n1, n2, n3] = cluster.peers;
  await call(n1, 'publish', { channel: 'a', data: 'first' });
  await Promise.all([n2.terminate(), n3.terminate()]);
  fs.cpSync(n3.dir, `${n3.dir}.snapshot`, { recursive: true });
  fs.rmSync(`${n3.dir}.snapshot/birth`); // so it passes for the original, as a block snapshot does
  await Promise.all([n3.start().ready(), n1.ready()]);
  const { epoch } = await until('n1 and n3 acknowledge', 20_000, () => call(n1, 'publish', { channel: 'a', data: 'precious', idempotency_key: 'k' }));
  await Promise.all([n1.terminate(), n3.terminate()]);
  fs.rmSync(n3.dir, { recursive: true });
  fs.renameSync(`${n3.dir}.snapshot`, n3.dir);
  await Promise.all([n2.start().ready(), n3.start().ready()]);
  for (const data of ['other', 'more']) await call(n2, 'publish', { channel: 'a', data });
  n1.start();
  // The side whose view has the higher number keeps its history, and that is a matter of timing.
  const setsAside = (peer) => peer.log.some((line) => /files_set_aside dir=\S+-replaced /.test(line));
  const loser = await until('one side sets its files aside', 60_000, () => [n1, n2].find(setsAside));
  const [lost, kept] = loser === n1 ? [['precious'], ['other', 'more']] : [['other', 'more'], ['precious']];
  await Promise.all(cluster.peers.map((peer) => peer.ready(60_000)));
  assert.notEqual((await until('it has a history', 60_000, () => historyOf(n1, 'a'))).epoch, epoch);
  const [set, ...more] = await setsOf(loser);
  assert.deepEqual([jsonLines(await store('salvage', set)).map(({ data }) => data), more], [['first', ...lost], []]);
  assert.deepEqual(await setsOf(loser === n1 ? n2 : n1), [], `the side with ${kept} keeps its files`);
});

story('salvage reads a damaged snapshot before and behind the bad bit', async () => {
  const [n1] = (await (await diskCluster({ peers: 1 })).start()).peers;
  const count = 40;
  for (let i = 1; i <= count; i++) await call(n1, 'publish', { channel: 'a', data: `#${i}#`.padEnd(50_000, '.') });
  // A peer whose files are deleted writes all its groups as snapshots.
  for (const name of filesOf(n1, 'log-')) fs.rmSync(join(n1.dir, name));
  await n1.logged(/disk_files_lost/, 20_000);
  await n1.terminate();
  const path = filesOf(n1, 'group-').map((name) => join(n1.dir, name)).find((file) => fs.statSync(file).size > 1e6);
  const bytes = fs.readFileSync(path);
  bytes[bytes.indexOf('#20#') + 10] ^= 4;
  fs.writeFileSync(path, bytes);
  const messages = jsonLines(await store('salvage', n1.dir));
  for (const { offset, data } of messages) assert.equal(data, `#${offset}#`.padEnd(50_000, '.'));
  const offsets = messages.map(({ offset }) => offset);
  assert.ok(offsets.includes(1) && offsets.includes(count) && !offsets.includes(20) && offsets.length >= count - 6, `${offsets}`);
});
