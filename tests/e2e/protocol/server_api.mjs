// The methods of the server API that look at all peers or change them, batches, and who may call what.
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync } from 'node:fs';
import https from 'node:https';
import { api, call } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected, inSeconds, jwt } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const keyed = (name) => ({ headers: { 'X-API-Key': `the key that is named ${name}` } });
const cluster = await startCluster({
  config: `
api:
  keys: {admin: the key that is named admin, shop: the key that is named shop}
  scopes: {admin: all, shop: publish broadcast}
token: {hmac_secret: "${SECRET}"}
workers: 2
namespaces: [{name: "", history_size: 100, history_ttl: 300s, force_recovery: true, allow_subscribe_for_client: true}]
`,
});
const { peers } = cluster;
const [n1, n2, n3] = peers;
const admin = (method, body, peer = n1) => call(peer, method, body, keyed('admin'));
const batch = async (commands, key = 'admin') => (await api(n1, 'batch', { commands }, keyed(key))).json().replies;
const client = (peer, claims) => connected(peer, { token: jwt(SECRET, claims) });

story('channels and connections of all peers', async () => {
  const annas = await Promise.all(peers.map((peer) => client(peer, { sub: 'anna', channels: ['room1', 'hall'] })));
  const berta = await client(n2, { sub: 'berta', info: 7, channels: ['room2'] });
  assert.deepEqual(await admin('channels', { pattern: 'room*' }), { channels: { room1: { num_clients: 3 }, room2: { num_clients: 1 } } });
  assert.deepEqual(Object.keys((await admin('channels', {})).channels), ['hall', 'room1', 'room2']);
  const state = { address: '127.0.0.1', node: 'n2', num_channels: 1, channels: ['room2'] };
  assert.deepEqual((await admin('connections', { user: 'berta' })).connections, { [berta.result.client]: { user: 'berta', conn_info: 7, state } });
  const ids = async (body) => Object.keys((await admin('connections', body)).connections).sort();
  assert.deepEqual(await ids({ channel: 'hall' }), annas.map((raw) => raw.result.client).sort());
  assert.deepEqual(await ids({ channel: 'hall', user: 'berta' }), []);
  assert.equal((await ids({})).length, 4);
});

story('only * is special in a pattern, but other characters may be escaped', async () => {
  const raw = await client(n2, { sub: 'paula', channels: ['p1', 'p?', 'p[1]', 'p\\q', 'p\\?'] });
  for (const [pattern, names] of [
    ['p?', ['p?']],
    ['p[1]', ['p[1]']],
    ['p\\q', ['p\\q']],
    ['p\\[1\\]', ['p[1]']],
    ['p\\[*', ['p[1]']],
    ['p\\\\q', ['p\\q']],
    ['p\\?', ['p?', 'p\\?']],
  ])
    assert.deepEqual(Object.keys((await admin('channels', { pattern })).channels ?? {}).sort(), names, pattern);
  raw.close();
});

story('refresh changes the info and the end of connections', async () => {
  const [carla, dora] = await Promise.all(['carla', 'dora'].map((sub) => client(n2, { sub })));
  assert.deepEqual(await admin('refresh', { user: 'carla', info: 'new', expire_at: inSeconds(600) }), { num_clients: 1 });
  assert.equal((await admin('connections', { user: 'carla' })).connections[carla.result.client].conn_info, 'new');
  await admin('refresh', { user: 'carla', expired: true });
  await admin('refresh', { user: 'dora', expire_at: inSeconds(-60) });
  for (const raw of [carla, dora]) assert.equal((await raw.end()).code, 3005);
});

story('subscribe goes on from a position, or tells the gap', async () => {
  const raw = await client(n2, { sub: 'erna' });
  const [{ publish: first }] = await batch([1, 2, 3].map((data) => ({ publish: { channel: 'gift', data } })));
  await admin('subscribe', { channel: 'gift', user: 'erna', data: 'for you', recover_since: first });
  await until('the rest comes', 5000, () => raw.pubs('gift').length === 2);
  assert.deepEqual([raw.pushes[0].subscribe.data, raw.pubs('gift')[0].data], ['for you', 2]);
  await admin('subscribe', { channel: 'void', user: 'erna', recover_since: { epoch: 'abc', offset: 9 } });
  await until('it is told', 5000, () => raw.pushes.at(-1).subscribe?.gap.reason === 'epoch_changed');
});

story('a disconnect with a long channel does not end the peer', async () => {
  assert.deepEqual(await admin('disconnect', { user: 'nobody', channel: 'x'.repeat(20_000) }), { num_clients: 0 });
});

story('each command of a batch sees those before it, and has its own answer', async () => {
  const channel = 'batch';
  const replies = await batch([
    { publish: { channel, data: 1 } },
    { broadcast: { channels: [channel, 'no:where'], data: 2 } },
    { publish: { channel: 7 } },
    { batch: { commands: [] } },
    { channels: { pattern: 'none' } },
    { history: { channel, limit: -1 } },
  ]);
  assert.deepEqual(replies.map((reply) => reply.error?.code ?? Object.keys(reply)[0]), ['publish', 'broadcast', 107, 104, 'channels', 'history']);
  assert.deepEqual(replies.at(-1).history.publications.map(({ data }) => data), [1, 2]);
  assert.deepEqual(await batch([]), []);
  await admin('publish', { channel, data: 'x'.repeat(60_000) });
  assert.equal((await batch(Array(1024).fill({ history: { channel, limit: -1 } }))).at(-1).error.code, 106);
  assert.equal((await api(n1, 'batch', { commands: [{ publish: { channel, data: 4 } }, 'info'] }, keyed('admin'))).status, 400);
  assert.equal((await admin('history', { channel })).offset, 3, 'a malformed batch does nothing');
});

// A single voter commits within the worker's own turn. What follows must not wait for the worker's next tick, a second away.
story('at a single voter, the command after a publish needs no other event', async () => {
  const [alone] = (await startCluster({ peers: 1, extra: ['--set', 'workers=2', '--set', 'namespaces..presence=true'] })).peers;
  const commands = Array.from({ length: 200 }, (_, i) => [{ publish: { channel: 'a', data: 1 } }, { presence: { channel: `p${i}` } }]).flat();
  const { replies } = (await api(alone, 'batch', { commands })).json();
  assert.deepEqual(replies.map((reply) => Object.keys(reply)[0]), commands.map((command) => Object.keys(command)[0]));
});

story('a pipelined batch answers as a plain one does, and each channel keeps its order', async () => {
  const run = async (prefix, pipeline, key = 'admin') => {
    const commands = Array.from({ length: 1024 }, (_, i) => ({ publish: { channel: `${prefix}${i % 20}`, data: i } }));
    commands[100] = { publish: { channel: 7 } };
    commands[200] = { publish: { channel: 'no:where', data: 1 } };
    commands[300] = { history: { channel: `${prefix}1`, limit: -1 } };
    commands[401] = commands[421] = { publish: { channel: `${prefix}1`, data: 'once', idempotency_key: 'k' } };
    const { replies } = (await api(n1, 'batch', { commands, pipeline }, keyed(key))).json();
    return replies.map(({ publish, history, error }) => publish?.offset ?? history?.publications.map(({ data }) => data) ?? `error ${error.code}`);
  };
  const stored = async (channel) => (await admin('history', { channel, limit: -1 }, n2)).publications.map(({ data }) => data);
  const replies = await run('piped', true);
  assert.deepEqual(replies, await run('plain', false));
  assert.deepEqual([replies[100], replies[200], replies[300].length, replies[421]], ['error 107', 'error 102', 15, replies[401]]);
  for (let i = 0; i < 20; i++) assert.deepEqual(await stored(`piped${i}`), await stored(`plain${i}`));
  assert.equal((await run('scoped', true, 'shop'))[300], 'error 103');

  const oneChannel = Array.from({ length: 1024 }, (_, data) => ({ publish: { channel: 'long', data } }));
  const long = (await api(n1, 'batch', { commands: oneChannel, pipeline: true }, keyed('admin'))).json().replies;
  assert.deepEqual(long.map(({ publish }) => publish.offset), oneChannel.map((_, i) => i + 1));
  assert.equal((await api(n1, 'batch', { commands: oneChannel, pipeline: 'yes' }, keyed('admin'))).status, 400);

  for (const parallel of [true, 'yes', 1, null]) {
    const commands = [1, 2, 3].map((data) => ({ publish: { channel: `parallel-${parallel}`, data } }));
    const response = await api(n1, 'batch', { commands, parallel }, keyed('admin'));
    assert.deepEqual(response.json().replies.map(({ publish }) => publish.offset), [1, 2, 3]);
  }
});

story('parallel batches at all workers together do not overfill their group', async () => {
  for (const [inflight, batches, count, bytes] of [[1024, 40, 200, 1], [1024, 32, 15, 60_000], [16, 4, 300, 1]]) {
    const config = `client: {insecure: true}\nworkers: 8\nreplication: {max_inflight: ${inflight}}`;
    const own = await startCluster({ config });
    const commands = Array(count).fill({ publish: { channel: 'one', data: 'x'.repeat(bytes) } });
    const responses = await Promise.all(Array.from({ length: batches }, () => api(own.peers[0], 'batch', { commands, parallel: true })));
    const published = responses.flatMap((response) => response.json().replies).filter((reply) => reply.publish);
    assert.equal(published.length, batches * count);
    await own.killAll();
  }
});

story('a key may call its methods only, also in a batch, until it is withdrawn', async () => {
  const publish = { channel: 'shop', data: 1 };
  assert.equal((await api(n1, 'info', {}, keyed('shop'))).json().error.code, 103);
  assert.deepEqual((await batch([{ publish }, { info: {} }], 'shop')).map(({ error }) => error?.code), [undefined, 103]);
  assert.equal((await api(n1, 'publish', publish, { headers: { 'X-API-Key': '' } })).status, 401);
  cluster.config = cluster.config.replace('named shop', 'named store');
  cluster.configFile(n1);
  n1.signal('SIGHUP');
  await until('it is refused', 5000, async () => (await api(n1, 'publish', publish, keyed('shop'))).status === 401);
});

story('history_remove reaches a peer that was away, and clients are told', async () => {
  const channel = 'regret';
  const { epoch } = await admin('publish', { channel, data: 'secret' });
  await n3.pause();
  await until('it is removed', 20_000, () => admin('history_remove', { channel }));
  await until('it is published', 20_000, () => admin('publish', { channel, data: 'later', idempotency_key: 'k' }));
  n3.resume();
  for (const peer of peers)
    await until(`${peer.name} has only what came later`, 20_000, async () =>
      `${(await admin('history', { channel, limit: -1 }, peer)).publications.map(({ data }) => data)}` === 'later');
  const hasGap = async (query) => (await admin('history', { channel, limit: -1, ...query })).gap ?? false;
  const queries = [{ since: { epoch, offset: 0 } }, { since: { epoch, offset: 1 } }, {}, { reverse: true }];
  assert.deepEqual(await Promise.all(queries.map(hasGap)), [true, false, false, false]);
  const { subscribe } = await (await client(n2, { sub: 'anna' })).ask({ subscribe: { channel, recover: true, epoch } });
  assert.deepEqual(subscribe.gap, { from: 1, to: 1, reason: 'expired' });
});

story('with api.client_ca the API needs a certificate, and clients do not', async () => {
  const [tls, ours, theirs] = ['server', 'ours', 'theirs'].map((name) => makeCertificate(scratchDir(), name));
  const { peers: [peer] } = await startCluster({ peers: 1, tls, extra: ['--set', `api.client_ca=${ours.cert}`] });
  const [friend, stranger] = [ours, theirs].map(({ cert, key }) => new https.Agent({ cert: readFileSync(cert), key: readFileSync(key) }));
  const statuses = () => Promise.all([friend, stranger, false].map(async (agent) => (await api(peer, 'info', {}, { agent })).status));
  const seen = new Set();
  await until('tickets are in use', 10_000, async () => {
    seen.add(`${await statuses()}`);
    return /\ndunlin_tls_resumed_total \d\d/.test(await peer.metrics());
  });
  assert.deepEqual([...seen], ['200,403,403']);
  await connected(peer);
  copyFileSync(theirs.cert, ours.cert);
  peer.signal('SIGHUP');
  await until('the old ticket is worthless', 5000, async () => `${await statuses()}` === '403,200,403');
});
