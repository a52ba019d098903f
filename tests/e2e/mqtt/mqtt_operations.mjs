// What operators see of MQTT, and how they list and remove its sessions.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { dunlin, pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { encode, mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const SOON = 20_000;
const keyOf = (name) => `the key of ${name}, long enough`;
const withKey = (name) => ({ headers: { 'X-API-Key': keyOf(name) } });
const ANN = { username: 'ann', password: 'the password of ann' };
const PERSISTENT = { clean: false, properties: { sessionExpiryInterval: 3600 } };

const config = {
  client: { insecure: true },
  api: { key: keyOf('admin'), keys: { reader: keyOf('reader') }, scopes: { reader: 'sessions' } },
  mqtt: { users: { ann: { password: ANN.password } } },
};
const { peers: [n1, n2, n3], edges: [e1] } = await startMqtt({ config, edges: 1 });

const ask = (peer, method, body) => call(peer, method, body, withKey('admin'));
const errorOf = async (peer, method, body, key = 'admin') => (await api(peer, method, body, withKey(key))).json().error;
const list = async (peer, body) => (await ask(peer, 'sessions', body)).sessions;
const tool = (peer, ...words) =>
  within(`dunlin ${words.join(' ')}`, SOON, run(dunlin, [...words, '--server', peer.url], { env: { DUNLIN_API_KEY: keyOf('admin') } }).exited);

async function printed(peer, ...words) {
  const { status, stdout, stderr } = await tool(peer, ...words);
  assert.equal(status, 0, stderr);
  return stdout;
}

async function leave(...clients) {
  await Promise.all(clients.map((client) => client.disconnect()));
  await until('no session is left', SOON, async () => (await list(n1, {})).length === 0);
}

story('the metrics, the status and the tool show clients and their sessions', async () => {
  const ann = await mqttClient(e1, { ...ANN, clientId: 'door', will: { topic: 'gone', payload: 'door' } });
  const anonymous = await mqttClient(n2, { clientId: 'door', version: 4 });
  const ofAnn = { user: 'ann', client_id: 'door', node: 'e1', will: true, num_filters: 0, filters: [] };
  assert.deepEqual(await list(n3, { user: 'ann' }), [ofAnn]);
  assert.deepEqual(await list(n1, { user: 'ann', client_id: 'door' }), [ofAnn]);
  assert.deepEqual(await list(n1, { user: '' }), [{ ...ofAnn, user: '', node: 'n2', will: false }]);
  assert.equal((await list(n2, { client_id: 'door' })).length, 2);
  assert.deepEqual(await list(n2, { user: 'ann', client_id: 'doo' }), []);
  assert.match(await printed(n1, 'sessions', 'list', '--user', 'ann'), /^USER +CLIENT_ID .*\nann +door +e1 +- +- +yes +-\n$/);
  assert.equal(JSON.parse(await printed(n1, 'sessions', 'list', '--user', '', '--json')).node, 'n2');
  assert.match(await printed(n1, 'connections', '--user', 'ann'), /CLIENT_ID.*\n\S+ +ann +e1 +127\.0\.0\.1 +door /);
  await until('the metrics and the reports count them', SOON, async () => {
    assert.match(await n3.metrics(), /^dunlin_mqtt_sessions 2$/m);
    assert.match(await e1.metrics(), /^dunlin_mqtt_clients 1$/m);
    const { voters, others } = await n1.status();
    assert.deepEqual(voters[1].report.mqtt, { clients: 1, sessions: 2 });
    assert.deepEqual(others[0].report.mqtt, { clients: 1 });
    return true;
  });
  await leave(ann, anonymous);
});

story('a removal closes the connection and publishes the will, and spares other users', async () => {
  const watcher = await mqttClient(n3, { clientId: 'door' });
  await watcher.subscribe('gone');
  const ann = await mqttClient(n2, { ...ANN, clientId: 'door', will: { topic: 'gone', payload: 'door' } });
  assert.match(await printed(e1, 'sessions', 'remove', '--user', 'ann', '--client', 'door'), /^removed/);
  await ann.closed();
  assert.equal((await watcher.take('publish')).text, 'door');
  assert.deepEqual(await ask(n1, 'sessions_remove', { user: 'ann', client_id: 'door' }), { removed: false });
  await watcher.ping();
  assert.deepEqual(await ask(n1, 'sessions_remove', { client_id: 'door' }), { removed: true });
  await watcher.closed();
  assert.deepEqual(await list(n2, {}), []);
});

story('a persistent session shows its filters while it is offline, until it is removed', async () => {
  const selection = { user: 'ann', client_id: 'lamp' };
  const filters = Array.from({ length: 30 }, (_, i) => `${'long/'.repeat(20)}${i}/#`);
  const lamp = await mqttClient(n2, { ...ANN, ...PERSISTENT, clientId: 'lamp' });
  await lamp.subscribe(filters, { qos: 1 });
  await lamp.disconnect();
  const session = await until('it has been offline for a second', SOON, async () => (await list(n1, selection)).find((it) => it.offline_s >= 1));
  assert.deepEqual([session.node, session.expiry_s, session.num_filters], [undefined, 3600, filters.length]);
  assert.deepEqual(session.filters.sort(), filters.sort());
  assert.match(await printed(n3, 'sessions', 'list'), /\nann +lamp +- +\w+s +1h0m +no +long\/\S+ and \d+ more\n$/);
  assert.deepEqual(await ask(n3, 'sessions_remove', selection), { removed: true });
  const again = await mqttClient(n1, { ...ANN, ...PERSISTENT, clientId: 'lamp' });
  assert.equal(again.connack.sessionPresent, false);
  await ask(n3, 'sessions_remove', selection);
  await again.closed();
});

story("a removal by age takes only one user's absent sessions, at a voter and at an edge", async () => {
  const abandon = async (options) => (await mqttClient(n2, { ...PERSISTENT, ...options })).disconnect();
  const prune = (peer, user, ...words) => printed(peer, 'sessions', 'remove', '--user', user, '--offline-for', ...words);
  const count = 1100; // more than a page
  for (let i = 0; i < count; i += 100) await Promise.all(Array.from({ length: 100 }, (_, k) => abandon({ ...ANN, clientId: `run-${i + k}` })));
  await abandon({ clientId: 'run-0' });
  await until('all have been offline for a second', SOON, async () =>
    (await prune(n3, 'ann', '1s', '--dry-run')) === `would remove ${count} sessions\n` && (await list(n1, { user: '', offline_s: 1 })).length === 1);
  assert.equal(await prune(e1, 'ann', '1h'), 'removed 0 sessions\n');
  assert.equal(await printed(n1, 'sessions', 'list', '--offline-for', '1h', '--json'), '');

  const back = await mqttClient(n1, { ...ANN, ...PERSISTENT, clientId: 'run-7' });
  assert.equal(back.connack.sessionPresent, true);
  assert.deepEqual(JSON.parse(await prune(e1, 'ann', '1s', '--json')), { num_sessions: count - 1 });
  await back.ping();
  assert.equal(await prune(n1, '', '0'), 'removed 1 session\n');
  assert.deepEqual((await list(n3, {})).map((it) => it.client_id), ['run-7']);
  await ask(n1, 'sessions_remove', { user: 'ann', client_id: 'run-7' });
});

story('pages from changing voters have each session once, while the table grows', async () => {
  const clients = await Promise.all(Array.from({ length: pick(30, 60, 300) }, () => mqttClient(n1)));
  const ids = clients.map(({ clientId }) => clientId).sort();
  const seen = [];
  let cursor;
  for (let turn = 0; turn === 0 || cursor !== undefined; turn++) {
    const page = await ask([n1, n2, n3][turn % 3], 'sessions', { user: '', limit: 7, cursor });
    assert.ok(page.sessions.length <= 7);
    seen.push(...page.sessions.map((it) => it.client_id));
    cursor = page.cursor;
    clients.push(...(await Promise.all(Array.from({ length: 7 }, () => mqttClient(n2, ANN)))));
  }
  assert.deepEqual(seen.sort(), ids);
  assert.equal((await printed(n2, 'sessions', 'list', '--json', '--count', '9')).trim().split('\n').length, 9);
  await leave(...clients);
});

story('a batch lists and removes in its order', async () => {
  const client = await mqttClient(n1, { clientId: 'a "quoted" näme' });
  const selection = { client_id: client.clientId };
  const commands = [{ sessions: selection }, { sessions_remove: selection }, { sessions: selection }];
  const [before, ...rest] = (await api(n2, 'batch', { commands }, withKey('admin'))).json().replies;
  assert.equal(before.sessions.sessions[0].client_id, client.clientId);
  assert.deepEqual(rest, [{ sessions_remove: { removed: true } }, { sessions: { sessions: [] } }]);
});

story("a newcomer's mistake gets a line that names it", async () => {
  const connack = await (await mqttSocket(n1)).connect({ ...ANN, password: 'wrong' });
  assert.deepEqual([connack.code, connack.properties?.reasonString], [0x86, undefined]);
  await n1.logged(/password of this user is wrong/);
  tls.connect({ host: '127.0.0.1', port: n1.ports.mqtt }).on('error', () => {});
  await n1.logged(/speaks TLS at the plain port/);
  const stray = net.connect(new URL(n1.url).port, '127.0.0.1').resume();
  stray.write(encode({ cmd: 'connect', clientId: 'stray' }, 4));
  await within('the client port closes', SOON, once(stray, 'close'));
  await n1.logged(/from=127\.0\.0\.1 .*plain MQTT at the client port/);
  (await mqttClient(n1)).send(Buffer.from([0x30, 0x80, 0x80, 0x80, 0x01]));
  await n1.logged(/the packet has 2097157 bytes, but store\.max_message_size allows 1048576/);
  assert.match((await tool(n1, 'disconnect', '--client', 'door')).stderr, /not an MQTT client id/);
});

story('a refusal says what to change', async () => {
  for (const [peer, method, body, code, detail] of [
    [e1, 'sessions', {}, 108, /ask a voter/],
    [n1, 'sessions', { limit: 1001 }, 107, /limit/],
    [n1, 'sessions', { cursor: 'nonsense' }, 107, /cursor is not/],
    [n1, 'sessions_remove', { user: 'ann' }, 107, /client_id is required/],
    [n1, 'sessions_remove', { client_id: 'a', dry_run: true }, 107, /unknown member/],
    [n1, 'sessions_remove', { client_id: 'a'.repeat(1025) }, 107, /1,024/],
    [n1, 'sessions_prune', { user: 'ann' }, 107, /user and offline_s are required/],
    [n1, 'sessions_prune', { user: 'ann', offline_s: null }, 107, /user and offline_s are required/],
    [n1, 'sessions_prune', { user: null, offline_s: 0 }, 107, /user and offline_s are required/],
    [n1, 'sessions_prune', { user: 'ann', offline_s: 0, client_id: 'a' }, 107, /unknown member/],
    [n1, 'sessions_prune', { user: 'ann', offline_s: 0, dryrun: true }, 107, /unknown member/],
  ]) {
    const error = await errorOf(peer, method, body);
    assert.equal(error.code, code);
    assert.match(error.detail, detail);
  }
  assert.equal((await api(n1, 'sessions', { user: 1 }, withKey('admin'))).status, 400);
  assert.equal(await errorOf(n1, 'sessions', {}, 'reader'), undefined);
  assert.equal((await errorOf(n1, 'sessions_remove', { client_id: 'a' }, 'reader')).code, 103);
  assert.equal((await errorOf(n1, 'sessions_prune', { user: '', offline_s: 0 }, 'reader')).code, 103);
  for (const options of ['--user ann', '--offline-for 1h', '--client a --dry-run', '--user ann --client a --offline-for 1h'])
    assert.equal((await tool(n1, 'sessions', 'remove', ...options.split(' '))).status, 64, options);
  const { peers: [plain] } = await startCluster({ peers: 1 });
  const { status, stderr } = await tool(plain, 'sessions', 'list');
  assert.equal(status, 1);
  assert.match(stderr, /mqtt\.namespace is not set/);
});
