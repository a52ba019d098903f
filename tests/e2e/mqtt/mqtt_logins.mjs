// MQTT's logins by password, token and backend, and the rights that follow from them.
import assert from 'node:assert/strict';
import { pbkdf2Sync, randomBytes } from 'node:crypto';
import { startBackend } from '../lib/backend.mjs';
import { channelOf, mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { conforms, field, rawPacket, sized, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';
import { inSeconds, jwt } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';

const SECRET = 'a secret of at least thirty-two bytes';
// A configured user's lists have topic filters. Those of a token or a backend have full channel names.
const only = (entry) => ({ subscribe: [entry], publish: [entry] });
const users = {
  admin: { password: 'password-of-admin', acl: only('#') },
  anna: { password: 'password-of-anna' },
  fleet: { password: 'password-of-fleet', acl: only('{user}/{client}/#') },
};
const as = (username) => ({ username, password: users[username].password });
const tree = { subscribe_patterns: ['home/{user}/#', 'news/+'], publish_patterns: ['home/{user}/#', 'hello/{client}'] };
const config = { token: { hmac_secret: SECRET }, mqtt: { users } };

const backend = await startBackend(({ body: { data } }, res) => {
  if (data.username === 'broken') return void res.writeHead(500).end();
  if (data.password !== 'password-of-backend') return { error: { code: 403, message: 'wrong' } };
  return { result: { user: `known-${data.username}`, acl: only(channelOf(`granted/${data.client_id}`)) } };
});
const plain = await startMqtt({ tree, config });
const asking = await startMqtt({ peers: 1, tree, config: { ...config, backend: { connect_url: `${backend.url}/connect` } } });
const [n1, n2] = plain.peers;
const [b1] = asking.peers;

const BAD_LOGIN = { 4: [4, 5], 5: [0x86, 0x87] };
const FORBIDDEN = { 4: 0x80, 5: 0x87 };

async function refused(client, fields, codes = BAD_LOGIN[client.version]) {
  const { code, sessionPresent } = await client.connect(fields);
  assert.ok(codes.includes(code), `code ${code} for ${JSON.stringify(fields)}`);
  assert.deepEqual([sessionPresent, await client.closed()], [false, []]);
}

async function watch(connect, filter) {
  const admin = await connect(n2, as('admin'));
  assert.deepEqual(await admin.subscribe(filter), [0]);
  return admin;
}

conforms('a wrong, missing or unknown login is refused', 'MQTT-3.2.2-4 MQTT-3.2.2-5', 'MQTT-3.1.4-2 MQTT-3.2.2-6 MQTT-3.2.2-7', async ({ open }) => {
  const wrong = ['', 'password-of-ann', 'password-of-anna\0', 'password-of-admin'].map((password) => ({ username: 'anna', password }));
  for (const login of [{}, { username: 'anna' }, { ...as('anna'), username: 'Anna' }, ...wrong]) await refused(await open(n1), login);
});

conforms('the fields of a CONNECT are read in their order', 'MQTT-3.1.3-1', 'MQTT-3.1.3-1', async ({ version, t, connect, open }) => {
  const admin = await watch(connect, `fleet/${t}/state`);
  const client = await open(n1);
  const properties = version === 5 ? sized() : [];
  const rest = [`fleet/${t}/state`, 'will', 'fleet', users.fleet.password].map(field);
  client.send(rawPacket(0x10, field('MQTT'), version, 0xc6, [0, 0], properties, field(t), properties, ...rest));
  await client.take('connack');
  client.drop();
  assert.equal((await admin.take('publish')).text, 'will');
});

conforms('nothing of a refused client takes effect', 'MQTT-3.1.4-5', 'MQTT-3.1.4-6', async ({ t, connect, open }) => {
  const topic = `home/anna/${t}`;
  const admin = await watch(connect, topic);
  const anna = await connect(n1, { ...as('anna'), clientId: t });
  const client = await open(n1);
  const hello = client.connectPacket({ clientId: t, username: 'anna', password: 'wrong', will: { topic, payload: 'will' } });
  client.send(hello, { cmd: 'publish', topic, payload: 'early', qos: 1, messageId: 1 }, { cmd: 'pingreq' });
  assert.deepEqual((await client.closed()).map((p) => p.cmd), ['connack']);
  assert.deepEqual(await textsUntilNow(admin, anna, topic), []);
});

conforms("one user's client id does not take over another's", '', '', async ({ t, connect }) => {
  const anna = await connect(n1, { ...as('anna'), clientId: t });
  await connect(n1, { ...as('admin'), clientId: t });
  assert.equal(await anna.publish(`home/anna/${t}`, 'still here'), 0);
});

conforms('each filter is granted or refused by itself', 'MQTT-3.8.4-5 MQTT-3.9.3-1 MQTT-3.9.3-2', 'MQTT-3.8.4-7 MQTT-3.9.3-1 MQTT-3.9.3-2', async ({ version, connect }) => {
  const anna = await connect(n1, as('anna'));
  const no = FORBIDDEN[version];
  const codes = { 'other/#': no, 'home/anna/#': 1, 'home/bob/+': no, 'home/anna': 1, 'home/annabel': no, 'news/+': 1, 'news/+/+': no, '#': 1 };
  assert.deepEqual(await anna.subscribe(Object.keys(codes), { qos: 1 }), Object.values(codes));
  await anna.ping();
});

conforms('a forbidden message is not published, and its client goes on', 'MQTT-3.3.5-2', 'MQTT-3.4.2-1 MQTT-3.5.2-1 MQTT-4.3.3-9', async ({ version, t, connect }) => {
  const admin = await watch(connect, `home/+/${t}`);
  for (const qos of [0, 1, 2]) {
    const anna = await connect(n1, as('anna'));
    anna.send({ cmd: 'publish', topic: `home/bob/${t}`, payload: 'forbidden', qos, messageId: 1, retain: true });
    if (qos > 0) assert.equal((await anna.take(qos === 1 ? 'puback' : 'pubrec')).reasonCode ?? 0, version === 5 ? 0x87 : 0);
    // MQTT 3.1.1 has only the positive acknowledgement, after which the exchange goes on.
    if (qos === 2 && version === 4) {
      anna.send({ cmd: 'pubrel', messageId: 1 });
      await anna.take('pubcomp');
    }
    // This message has the same packet identifier.
    assert.equal(await anna.publish(`home/anna/${t}`, 'allowed', { qos }), 0);
    assert.deepEqual(await textsUntilNow(admin, anna, `home/anna/${t}`), ['allowed']);
  }
  assert.deepEqual(await textsUntilNow(admin, admin, `home/bob/${t}`), []);
});

conforms('a refusal keeps its place among the acknowledgements, and has no reason string unless it is wanted',
  null, 'MQTT-3.1.2-29', async ({ t, connect }) => {
  const anna = await connect(n1, { ...as('anna'), properties: { requestProblemInformation: false } });
  anna.send(...['anna', 'bob', 'anna'].map((user, i) => ({ cmd: 'publish', topic: `home/${user}/${t}`, payload: 'x', qos: 1, messageId: i + 1 })));
  for (const [i, code] of [0, 0x87, 0].entries()) {
    const { messageId, reasonCode = 0, properties } = await anna.take('puback');
    assert.deepEqual([messageId, reasonCode, properties], [i + 1, code, undefined]);
  }
});

conforms('a refusal explains itself only within the Maximum Packet Size', null,
  'MQTT-3.2.2-19 MQTT-3.4.2-2 MQTT-3.5.2-2 MQTT-3.6.2-2 MQTT-3.7.2-2 MQTT-3.9.2-1 MQTT-3.11.2-1 MQTT-3.14.2-3', async ({ connect, open }) => {
  for (const maximumPacketSize of [16, 1000]) {
    const properties = { maximumPacketSize };
    const replies = [await (await open(n1)).connect({ username: 'anna', password: 'wrong', properties })];
    const anna = await connect(n1, { ...as('anna'), acks: false, properties });
    const requests = {
      puback: { cmd: 'publish', topic: 'forbidden', payload: '', qos: 1 },
      pubrec: { cmd: 'publish', topic: 'forbidden', payload: '', qos: 2 },
      pubrel: { cmd: 'pubrec' },
      pubcomp: { cmd: 'pubrel' },
      suback: { cmd: 'subscribe', subscriptions: [{ topic: 'forbidden', qos: 0 }] },
      unsuback: { cmd: 'unsubscribe', unsubscriptions: ['unknown'] },
      disconnect: anna.connectPacket(),
    };
    for (const [reply, request] of Object.entries(requests)) {
      anna.send({ ...request, messageId: 1 });
      replies.push(await anna.take(reply));
    }
    for (const { cmd, length, properties: told } of replies) {
      assert.ok(length + 2 <= maximumPacketSize, `${cmd} has ${length + 2} bytes`);
      assert.equal(told?.userProperties, undefined, cmd);
    }
    assert.equal(replies.some((reply) => reply.properties?.reasonString), maximumPacketSize === 1000);
  }
});

conforms('a forbidden will is refused at CONNECT', '', 'MQTT-3.1.4-2', async ({ version, open }) => {
  await refused(await open(n1), { ...as('anna'), will: { topic: 'home/bob/state', payload: 'x' } }, [version === 5 ? 0x87 : 5]);
});

conforms("{user} and {client} work in a user's ACL and in the tree's lists", '', '', async ({ version, t, connect }) => {
  const device = await connect(n1, { ...as('fleet'), clientId: t, will: { topic: `fleet/${t}/state`, payload: 'x' } });
  const no = FORBIDDEN[version];
  assert.deepEqual(await device.subscribe([`fleet/${t}/#`, 'fleet/other/#', 'fleet/+/state', 'fleet/{client}/#']), [0, no, 0, no]);
  for (const topic of [`fleet/${t}/temp`, `hello/${t}`, 'home/fleet']) assert.equal(await device.publish(topic, 'x'), 0);
  if (version === 5) assert.equal(await device.publish('hello/other', 'x'), 0x87);
});

conforms('a client id or user name with a wildcard or a slash widens no right', null, '', async ({ connect }) => {
  for (const name of ['+', '#', 'a/b']) {
    const device = await connect(n1, { ...as('fleet'), clientId: name });
    assert.deepEqual(await device.subscribe(['fleet/a/b/c', 'fleet/+/c', 'fleet/#']), [0x87, 0x87, 0x87], name);
    assert.equal(await device.publish(name === 'a/b' ? 'hello/a/b' : 'hello/a', 'x'), 0x87, name);
    const user = await connect(n1, { username: 'token', password: jwt(SECRET, { sub: name }) });
    assert.deepEqual(await user.subscribe(['home/a/b/c', 'home/+/c', 'home/#']), [0x87, 0x87, 0x87], name);
  }
});

conforms('a token is a password, and names the user', '', '', async ({ version, t, connect, open }) => {
  const password = jwt(SECRET, { sub: 'carl', exp: inSeconds(600), acl: only(channelOf(`${t}/#`)) });
  const no = FORBIDDEN[version];
  for (const username of ['somebody', '']) {
    const client = await connect(n1, { username, password });
    assert.deepEqual(await client.subscribe([`${t}/+`, 'home/carl/#', 'home/somebody/#']), [0, 0, no]);
  }
  for (const bad of [jwt(SECRET, { sub: 'carl', exp: inSeconds(-600) }), jwt('another', { sub: 'carl' }), jwt(SECRET, { sub: 'carl' }, { alg: 'none' })])
    await refused(await open(n1), { username: 'carl', password: bad });
});

conforms('the backend decides about other logins', '', '', async ({ version, t, connect, open }) => {
  const asked = () => backend.requests.map((request) => request.body).filter((body) => body.data.client_id === t);
  await connect(b1, { ...as('anna'), clientId: t });
  await connect(b1, { username: 'token', password: jwt(SECRET, { sub: 'carl' }), clientId: t });
  await refused(await open(b1), { username: 'anna', password: 'password-of-backend', clientId: t });
  assert.deepEqual(asked(), []);

  for (const over of ['tcp', 'ws']) {
    const client = await open(b1, { over });
    client.send(client.connectPacket({ username: 'dora', password: 'password-of-backend', clientId: t }), { cmd: 'publish', topic: `granted/${t}`, payload: 'early', qos: 1, messageId: 9 });
    assert.equal((await client.take('puback')).reasonCode ?? 0, 0);
    assert.deepEqual(await client.subscribe([`granted/${t}`, 'home/known-dora/#', 'home/dora/#']), [0, 0, FORBIDDEN[version]]);
    const { transport, data } = asked().at(-1);
    assert.deepEqual([transport, data], ['mqtt', { client_id: t, username: 'dora', password: 'password-of-backend' }]);
  }
  await refused(await open(b1), { username: 'dora', password: 'wrong' });
});

conforms('a failing backend closes without CONNACK, so that clients try again', 'MQTT-3.2.2-6 MQTT-4.8.0-2', '', async ({ open }) => {
  const client = await open(b1);
  client.send(client.connectPacket({ username: 'broken', password: 'password-of-nobody' }));
  assert.deepEqual(await client.closed(), []);
});

function hashOf(password, iterations) {
  const salt = randomBytes(64);
  return `$7$${iterations}$${salt.toString('base64')}$${pbkdf2Sync(password, salt, iterations, 64, 'sha512').toString('base64')}`;
}

story('a storm of slow hashes holds up no client and no other user, and survives hang-ups and a reload', async () => {
  const STORM = 400;
  const listed = { slow: { password_hash: hashOf('old', 50_000) }, other: { password_hash: hashOf('other', 20_000), acl: only('#') } };
  const cluster = await startMqtt({ peers: 1, config: { workers: 1, mqtt: { users: listed } } });
  const [peer] = cluster.peers;
  const begin = async (username, password, ...packets) => {
    const client = await mqttSocket(peer);
    client.send(client.connectPacket({ username, password }), ...packets);
    return client;
  };
  const storm = await Promise.all(Array.from({ length: STORM }, (_, i) => begin('slow', `wrong-${i}`)));
  const [early, late] = [await begin('slow', 'old'), await begin('slow', 'new')];
  const other = await mqttClient(peer, { over: 'ws', username: 'other', password: 'other' });
  await other.subscribe('news');
  await other.publish('news', 'goes on');
  assert.equal((await other.take('publish')).text, 'goes on');
  assert.ok(storm.filter((client) => client.isClosed).length < STORM / 2, 'the other user has waited for the storm');

  listed.slow.password_hash = hashOf('new', 50_000);
  listed.hasty = { password_hash: hashOf('hasty', 20_000), acl: only('#') };
  await reload(peer, cluster.config, /reloaded/);
  for (const client of storm) client.drop();
  assert.equal((await early.take('connack', { ms: 60_000 })).reasonCode, 0x86);
  assert.equal((await late.take('connack', { ms: 60_000 })).reasonCode, 0);
  const refusals = Number((await peer.metrics()).match(/^dunlin_mqtt_refused_total (\d+)$/m)[1]);
  assert.ok(refusals < STORM, 'the passwords of those who have hung up were checked');

  (await begin('hasty', 'hasty', { cmd: 'publish', topic: 'news', payload: 'sent and gone' })).socket.end();
  assert.equal((await other.take('publish')).text, 'sent and gone');
  // The peer stops while these wait.
  await Promise.all(Array.from({ length: STORM }, () => begin('slow', 'wrong')));
  assert.equal(await peer.terminate(), 0);
});

story('no password is in a log', () => {
  const lines = [...plain.all, ...asking.all].flatMap((peer) => peer.log);
  assert.deepEqual(lines.filter((line) => /password-of-|eyJ/.test(line)), []);
});
