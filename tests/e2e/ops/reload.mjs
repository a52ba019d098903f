// SIGHUP: a running peer takes new keys, secrets, origins and rights, and ends only what they do
// not grant. A file with faults changes nothing.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkComplete } from '../lib/check.mjs';
import { disconnectAll, Record, sdkClient } from '../lib/client.mjs';
import { back, subscribeAll } from '../lib/fleet.mjs';
import { api, call } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Publisher } from '../lib/publisher.mjs';
import { connected, inSeconds, jwt, Raw } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';

const secrets = (n) => ({ key: `api key number ${n}, long`, secret: `token secret number ${n}, long` });
const DENIED = 103;

const publish = async (peer, key) =>
  (await api(peer, 'publish', { channel: 'a', data: 1 }, { headers: { 'X-API-Key': key } })).status;

const text = ({ key, secret, previous }, options = '', more = '', others = ['a', 'b']) =>
  `api: {key: "${key}"}\ntoken: ${JSON.stringify({ hmac_secret: secret, hmac_secret_previous: previous })}\n${more}namespaces:\n` +
  others.map((name) => `  - {name: ${name}}\n`).join('') +
  `  - {name: "", history_size: 10, history_ttl: 60s, allow_subscribe_for_client: true${options}}\n`;

story('keys, secrets and rights change; faults change nothing', async () => {
  const [old, next] = [secrets(1), { ...secrets(2), previous: secrets(1).secret }];
  const cluster = await startCluster({ peers: 1, config: text(old) });
  const [peer] = cluster.peers;
  const token = (secret) => jwt(secret, { sub: 'anna', exp: inSeconds(600) });
  const anna = await connected(peer, { token: token(old.secret) });
  assert.equal((await anna.ask({ subscribe: { channel: 'a' } })).error, undefined);
  const say = () => anna.ask({ publish: { channel: 'a', data: 1 } });
  assert.equal((await say()).error.code, DENIED);

  const broken = `${text(next, ', history_sise: 1')}stoer: {}\n`;
  await reload(peer, broken, / error reload_refused faults=2 /);
  assert.equal(peer.log.filter((line) => / error config_fault why="/.test(line)).length, 2);
  assert.equal(await publish(peer, old.key), 200);
  assert.equal(await publish(peer, next.key), 401);

  const others = ['b, allow_history_for_client: true', 'a']; // their order means nothing
  const live = text(next, ', allow_publish_for_client: true', '', others);
  const line = await reload(peer, live, / reloaded changed=/);
  assert.deepEqual(line.split('changed=')[1].split(',').sort(), [
    'api.key',
    'namespaces..allow_publish_for_client',
    'namespaces.b.allow_history_for_client',
    'token.hmac_secret',
    'token.hmac_secret_previous',
  ]);
  await until('the new key counts', 5000, async () => (await publish(peer, next.key)) === 200);
  assert.equal(await publish(peer, old.key), 401);
  assert.equal((await say()).error, undefined, 'who is connected has the new rights');
  await connected(peer, { token: token(next.secret) });
  const late = new Raw(peer);
  await late.opened;
  late.batch({ connect: { token: token(secrets(3).secret) } });
  assert.equal((await late.end()).code, 3500, 'a token of another secret is refused');

  const more = 'store: {max_memory: 64MiB}\nlog: {level: error}\n';
  const rest = text(next, ', allow_publish_for_client: true, presence: true', more, ['b', 'c']);
  const told = await reload(peer, rest, / restart_needed /);
  const names = 'store.max_memory,namespaces.a,namespaces..presence';
  assert.ok(told.includes(` keys=${names} why=`), told);

  // The level is `error` now, so of the next two only the second can be seen.
  const from = peer.log.length;
  peer.cluster.config = rest.replace('level: error', 'level: info');
  peer.cluster.configFile(peer);
  await until('info lines are back', 10_000, () => {
    peer.signal('SIGHUP');
    return peer.log.slice(from).some((line) => / reloaded changed=none$/.test(line));
  });
  assert.ok(!peer.log.slice(from).some((line) => / changed=log\.level$/.test(line)));
  assert.equal(anna.socket.readyState, 1, 'the client is still connected');
});

const { key: KEY, secret: SECRET } = secrets(1);
const headers = { 'X-API-Key': KEY };
const configOf = (namespaces, more) => JSON.stringify({ workers: 1, api: { key: KEY }, token: { hmac_secret: SECRET }, namespaces, ...more });

/** Returns a connection that reads @channel. A poll needs a position, or it would end at once. */
async function readerOf(peer, transport, channel, token, ownHeaders) {
  const reader = new Connection(peer, transport, ownHeaders);
  if (transport.kind === 'stream') {
    const { epoch, offset = 0 } = await call(peer, 'history', { channel: channel.replace('#', '1') }, { headers });
    assert.equal(await reader.listen(channel, token, transport.route === 'poll' ? { epoch, offset } : undefined), 200);
    return reader;
  }
  const { connect } = await reader.connect({ token, subs: { [channel]: {} } });
  assert.ok(connect.subs?.[channel] ?? (await reader.ask({ subscribe: { channel } })).subscribe);
  return reader;
}

story('a withdrawn option or list ends what it had granted on every transport, and nothing else', async () => {
  const kept = { history_size: 10, history_ttl: '600s', force_recovery: true };
  const namespacesOf = (isOpen) => [
    { name: 'room', ...kept, allow_subscribe_for_client: isOpen },
    { name: 'other', ...kept, allow_subscribe_for_client: true },
    { name: '@tree', subscribe_patterns: [isOpen ? '#' : 'public/#'] },
    { name: '@flat', allow_wildcards: isOpen },
  ];
  const [peer] = (await startCluster({ peers: 1, config: configOf(namespacesOf(true)) })).peers;
  const rows = [
    ['room:1', {}, 'ends'],
    ['@tree:a/#', {}, 'ends'],
    ['@tree:a/#', { channels: ['@tree:a/#'] }, 'ends'],
    ['@flat:a/#', { acl: { subscribe: ['@flat:#'] } }, 'ends'],
    ['other:1', {}, 'stays'],
    ['@tree:public/#', {}, 'stays'],
    ['room:1', { channels: ['room:1'] }, 'stays'],
    ['room:1', { acl: { subscribe: ['room:1'] } }, 'stays'],
  ];
  const readers = [];
  for (const [channel, claims, fate] of rows) {
    for (const transport of TRANSPORTS) {
      const name = JSON.stringify([transport, channel, claims]);
      readers.push({ name, fate, reader: await readerOf(peer, transport, channel, jwt(SECRET, { sub: 'anna', ...claims })) });
    }
  }
  const [byToken, byApi] = await Promise.all(['bob', 'carl'].map((sub) => connected(peer, { token: jwt(SECRET, { sub }) })));
  assert.ok((await byToken.ask({ subscribe: { channel: 'room:1', token: jwt(SECRET, { sub: 'bob', channel: 'room:1' }) } })).subscribe);
  await call(peer, 'subscribe', { user: 'carl', channel: 'room:1' }, { headers });

  await reload(peer, configOf(namespacesOf(false)), / reloaded /);
  const endOf = ({ endCode, messages }) => endCode ?? messages.map((message) => (message.push ?? message).unsubscribe?.code).find(Boolean);
  for (const { name, reader } of readers.filter(({ fate }) => fate === 'ends')) {
    assert.equal(await until(`${name} ends`, 10_000, () => endOf(reader)), reader.transport.kind === 'stream' ? 3507 : 2000, name);
  }
  for (const channel of ['room:1', '@tree:a/1', '@flat:a/1', 'other:1', '@tree:public/1']) await call(peer, 'publish', { channel, data: 'news' }, { headers });
  for (const { name, reader } of readers.filter(({ fate }) => fate === 'stays')) {
    await until(`${name} goes on`, 10_000, () => reader.text.includes('"news"'));
    assert.equal(endOf(reader), undefined, name);
  }
  for (const raw of [byToken, byApi]) await until('a granted subscription goes on', 10_000, () => raw.pubs('room:1').length === 1);
  for (const { name, fate, reader } of readers) {
    assert.equal(reader.text.includes('"news"'), fate === 'stays', name);
    reader.close();
  }
});

story('a withdrawn origin ends the connections of its pages on every transport, and no others', async () => {
  const namespaces = [{ name: '', history_size: 10, history_ttl: '600s', allow_subscribe_for_client: true }];
  const allowing = (...origins) => configOf(namespaces, { client: { allowed_origins: origins } });
  const [peer] = (await startCluster({ peers: 1, config: allowing('https://*.example') })).peers;
  const token = jwt(SECRET, { sub: 'anna' });
  const readersWith = (own) => Promise.all(TRANSPORTS.map((transport) => readerOf(peer, transport, 'room', token, own)));
  const ending = await readersWith({ Origin: 'https://a.old.example' });
  const staying = [...(await readersWith({ Origin: 'https://app.example' })), ...(await readersWith({}))];

  await reload(peer, allowing('https://app.example', 'https://new.example'), / reloaded /);
  for (const reader of ending) await until(`${JSON.stringify(reader.transport)} ends`, 10_000, () => reader.ended);
  assert.equal(ending[0].closeCode, 3011);
  await call(peer, 'publish', { channel: 'room', data: 'news' }, { headers });
  for (const reader of staying) {
    await until(`${JSON.stringify(reader.transport)} goes on`, 10_000, () => reader.text.includes('"news"'));
    reader.close();
  }
});

story('joins end with the right to presence, and a tail with the scope of its key', async () => {
  const keyOf = (name) => `the key that is named ${name}`;
  const configWith = (isOpen) => configOf(
    [{ name: 'room', presence: true, join_leave: true, allow_subscribe_for_client: true, allow_presence_for_subscriber: isOpen }],
    { api: { key: KEY, keys: { support: keyOf('support') }, scopes: { support: isOpen ? 'history' : 'publish' } } },
  );
  const [peer] = (await startCluster({ peers: 1, config: configWith(true) })).peers;
  async function enter(sub) {
    const raw = await connected(peer, { token: jwt(SECRET, { sub }) });
    assert.ok((await raw.ask({ subscribe: { channel: 'room:1', join_leave: true } })).subscribe);
    return raw;
  }
  async function tailWith(key) {
    const init = { method: 'POST', headers: { 'X-API-Key': key }, body: '{"channel":"room:1"}' };
    const lines = (await fetch(`${peer.admin}/dashboard/api/tail`, init)).body.pipeThrough(new TextDecoderStream()).getReader();
    assert.deepEqual(JSON.parse((await lines.read()).value), { live: true });
    return lines;
  }
  const anna = await enter('anna');
  await enter('bob');
  const joined = () => anna.pushes.flatMap(({ join: push }) => push?.info.user ?? []);
  await until('anna hears of bob', 10_000, () => joined().includes('bob'));
  const [lost, kept] = [await tailWith(keyOf('support')), await tailWith(KEY)];

  await reload(peer, configWith(false), / reloaded /);
  assert.deepEqual(JSON.parse((await lost.read()).value), { end: 'denied' });
  await enter('carl');
  await call(peer, 'publish', { channel: 'room:1', data: 1 }, { headers });
  await until('her subscription goes on', 10_000, () => anna.pubs('room:1').length === 1);
  assert.ok(!joined().includes('carl'));
  assert.equal(JSON.parse((await kept.read()).value).text, '1');
  await kept.cancel();
});

story('a withdrawn secret or audience ends the connections that relied on it, and the SDK resumes', async () => {
  const NEW = secrets(2).secret;
  const room = { name: 'room', history_size: 10, history_ttl: '600s', allow_subscribe_for_client: true };
  const configWith = (token) => configOf([room], { token });
  const [peer] = (await startCluster({ peers: 1, config: configWith({ hmac_secret: SECRET }) })).peers;
  let secret = SECRET;
  const tokenOf = (claims) => jwt(secret, { sub: 'anna', aud: ['app'], ...claims });
  const sdk = sdkClient([peer], { getToken: async () => tokenOf() });
  const record = new Record(sdk, 'room:1', { getToken: async () => tokenOf({ channel: 'room:1' }) });
  sdk.connect();
  await until('the SDK has subscribed', 10_000, () => record.starts.length === 1);
  const readers = await Promise.all(TRANSPORTS.map((transport) => readerOf(peer, transport, 'room:1', tokenOf())));
  const [renewed, subscriber] = await Promise.all([0, 1].map(() => connected(peer, { token: tokenOf() })));
  for (const raw of [renewed, subscriber]) await raw.ask({ subscribe: { channel: 'room:2', token: tokenOf({ channel: 'room:2' }) } });

  await reload(peer, configWith({ hmac_secret: NEW, hmac_secret_previous: SECRET }), / reloaded /);
  secret = NEW;
  const foreign = await until('the new secret counts', 10_000, () => connected(peer, { token: tokenOf({ aud: 'other' }) }).catch(() => false));
  for (const raw of [renewed, subscriber]) assert.ok((await raw.ask({ refresh: { token: tokenOf() } })).refresh);
  assert.ok((await renewed.ask({ sub_refresh: { channel: 'room:2', token: tokenOf({ channel: 'room:2' }) } })).sub_refresh);
  assert.deepEqual(readers.filter((reader) => reader.endCode !== undefined), []);

  await reload(peer, configWith({ hmac_secret: NEW }), / reloaded /);
  for (const reader of readers) assert.equal(await until(`${reader.transport.route} ends`, 10_000, () => reader.endCode), 3005);
  assert.equal((await subscriber.end()).code, 3005);
  await assert.rejects(connected(peer, { token: jwt(SECRET, { sub: 'anna' }) }), /"code":109/);
  await call(peer, 'publish', { channel: 'room:1', data: 1 }, { headers });
  await until('the SDK has the message', 20_000, () => record.got.length === 1);
  assert.deepEqual(record.starts.map(({ recovered }) => recovered), [false, true]);
  assert.ok((await foreign.ask({ subscribe: { channel: 'room:1' } })).subscribe);

  await reload(peer, configWith({ hmac_secret: NEW, audience: 'app' }), / reloaded /);
  assert.equal((await foreign.end()).code, 3005);
  await call(peer, 'publish', { channel: 'room:2', data: 1 }, { headers });
  await until('renewed tokens go on', 10_000, () => renewed.pubs('room:2').length === 1);
  disconnectAll();
});

story('the cluster key is rotated under load, and nothing is lost', async () => {
  const file = join(scratchDir(), 'cluster.key');
  const write = (...keys) => writeFileSync(file, `${keys.join('\n')}\n`);
  const [first, second] = [0, 1].map(() => randomBytes(32).toString('hex'));
  write(first);
  chmodSync(file, 0o600);
  const config =
    `cluster: {key_file: "${file}"}\nclient: {insecure: true}\nnamespaces:\n` +
    '  - {name: "", history_size: 20000, history_ttl: 600s, force_recovery: true}\n';
  const cluster = await startCluster({ config });
  const channels = ['k-1', 'k-2', 'k-3', 'k-4'];
  const clients = subscribeAll(cluster.peers, channels, 3, 2);
  await until('all clients are subscribed', 20_000, () => clients.every(back));
  const publisher = new Publisher(cluster.peers, channels, { rate: 200 }).start();
  for (const keys of [[first, second], [second, first], [second]]) {
    const taken = (peer) => peer.log.filter((line) => / reloaded changed=cluster\.key_file$| renewed kind=cluster /.test(line)).length;
    const before = cluster.all.map(taken);
    write(...keys);
    for (const [i, peer] of cluster.all.entries()) {
      await reload(peer, config, / reloaded changed=/);
      assert.ok(taken(peer) > before[i], 'by this reload, unless the peer noticed the file first');
    }
    const acked = publisher.acked;
    await until('publishing goes on', 20_000, () => publisher.acked > acked + 100);
  }
  for (let i = 0; i < 30; i++) for (const peer of cluster.all) peer.signal('SIGHUP');
  const acked = publisher.acked;
  await until('publishing goes on', 20_000, () => publisher.acked > acked + 100);
  await publisher.stop();
  await until('every subscriber has everything', 30_000, () =>
    clients.every(({ records }) =>
      records.every((r) => r.got.length >= publisher.logs.get(r.channel).size),
    ),
  );
  const records = clients.flatMap((client) => client.records);
  checkComplete(publisher, records);
  for (const record of records) assert.equal(record.starts.length, 1, 'no client had to reconnect');
  for (const peer of cluster.all) {
    assert.deepEqual((await peer.readyz()).json().missing, []);
    assert.ok(!peer.log.some((line) => / seal_refused /.test(line)), 'all had a common key');
  }
  console.log(`${publisher.acked} messages, ${publisher.retries} tried again`);
  disconnectAll();
});
