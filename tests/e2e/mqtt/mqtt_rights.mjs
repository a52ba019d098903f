// Rights that can say no: mqtt.acl_file, denials, wide filters, reloads, disabled users and required certificates.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startBackend } from '../lib/backend.mjs';
import { call } from '../lib/http.mjs';
import { channelOf, mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { textsUntilNow } from '../lib/mqtt_statements.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'a secret of at least thirty-two bytes';
const NOT_AUTHORIZED = 0x87;
const NO_SUBSCRIPTION = 0x11;
const WITH_WILL = 0x04;
const WAIT_MS = 10_000;
const ADMIN = { password: 'p', acl: { subscribe: ['#'], publish: ['#'] } };
const PERSISTENT = { clean: false, properties: { sessionExpiryInterval: 60 } };

const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const newDir = () => mkdtempSync(join(scratchDir(), 'rights-'));
const as = (peer, username, fields) => mqttClient(peer, { username, password: 'p', ...fields });
const tokenOf = (sub, ...filters) => ({ username: 'token', password: jwt(SECRET, { sub, acl: { subscribe: filters.map(channelOf) } }) });
const codeOf = async (peer, fields, options) => (await (await mqttSocket(peer, options)).connect(fields)).code;

/** Publishes to each topic a message that names it. */
async function publishAll(client, topics, options) {
  assert.deepEqual(await Promise.all(topics.map((topic) => client.publish(topic, topic, options))), topics.map(() => 0));
}

/** Starts a cluster in which the @key of mqtt names a file with @text. Its reload() replaces the text. */
async function startWithFile(key, text, { mqtt, config, ...options }) {
  const file = join(newDir(), key);
  writeFileSync(file, text, { mode: 0o600 });
  const cluster = await startMqtt({ ...options, config: { token: { hmac_secret: SECRET }, ...config, mqtt: { ...mqtt, [key]: file } } });
  const write = (next) => {
    writeFileSync(file, next);
    for (const peer of cluster.all) peer.signal('SIGHUP');
  };
  return { cluster, write };
}

const FLEET = times(50_000, (i) => `user d${i}\r\ntopic write fleet/${i}\r\n`).join('');
const aclOf = (rooms) => `\ufeff# The office\r
topic read public/#\r
pattern readwrite devices/%c/#\r
${FLEET}
user ann
topic read end
${rooms.map((room) => `topic read home/${room}/#`).join('\n')}
topic deny home/+/safe
user worker
topic read jobs/open/#
topic read end
`;
const users = { admin: ADMIN, ann: { password: 'p', acl: { deny: ['home/+/diary'] } }, worker: { password: 'p' }, d49999: { password: 'p' } };
const { cluster, write } = await startWithFile('acl_file', aclOf(['hall', 'living room']), {
  mqtt: { users },
  // With one worker, one client can tell that a reload is complete.
  config: { workers: 1, client: { allow_anonymous_connect_without_token: true } },
  tree: { subscribe_patterns: ['home/garden/#'] },
});
const [n1, n2, n3] = cluster.peers;
const admin = await as(n3, 'admin');

story('a wide filter gets the live and retained messages that the file or the namespace grants, and no denied one', async () => {
  const visible = ['home/garden/door', 'home/hall/door', 'home/living room/door'];
  const topics = [...visible, 'home/cellar/door', 'home/hall/safe', 'home/garden/safe', 'home/hall/diary', 'public/news'];
  await publishAll(admin, [...times(300, (i) => `hidden/${i}`), ...topics], { retain: true });
  for (const version of [4, 5]) {
    const ann = await as(n1, 'ann', { version });
    assert.deepEqual(await ann.subscribe('#', { qos: 1 }), [1]);
    assert.deepEqual((await textsUntilNow(ann, admin, 'end')).sort(), visible);
    await publishAll(admin, topics);
    assert.deepEqual(await textsUntilNow(ann, admin, 'end'), visible);
    await ann.disconnect();
  }
  const byToken = await mqttClient(n2, tokenOf('ann', 'home/#'));
  await byToken.subscribe('#');
  assert.deepEqual((await textsUntilNow(byToken, admin, 'end')).sort(), ['home/cellar/door', ...visible]);
  const anonymous = await mqttClient(n2);
  await anonymous.subscribe('#');
  assert.deepEqual(await textsUntilNow(anonymous, admin, 'public/end'), ['public/news']);
});

story('the file decides publishes and wills', async () => {
  const device = await as(n1, 'd49999', { clientId: 'lamp' });
  const codes = await Promise.all(['fleet/49999', 'devices/lamp/x', 'fleet/1', 'devices/door/x'].map((topic) => device.publish(topic, 'x')));
  assert.deepEqual(codes, [0, 0, NOT_AUTHORIZED, NOT_AUTHORIZED]);
  await device.disconnect();
  const office = await as(n1, 'admin');
  await office.subscribe('devices/lamp/state');
  for (const clientId of ['door', '+', '#', 'lamp/state', 'lamp']) {
    const client = await as(n1, 'd49999', { clientId, will: { topic: 'devices/lamp/state', payload: clientId } });
    await client.disconnect({ reasonCode: WITH_WILL });
  }
  assert.deepEqual(await textsUntilNow(office, office, 'devices/lamp/state'), ['lamp']);
  await n1.logged(/mqtt_refused client="door" .*connected without one/);
});

story('the members of a narrowed share get each readable message once', async () => {
  const got = [];
  const members = await Promise.all([n1, n2].map((peer) => as(peer, 'worker', { onMessage: ({ text }) => got.push(text) })));
  for (const member of members) assert.deepEqual(await member.subscribe('$share/g/jobs/#', { qos: 1 }), [1]);
  const topics = times(200, (i) => `jobs/${i % 2 ? 'open' : 'secret'}/${i}`);
  await publishAll(admin, topics);
  await until('all open jobs have arrived', WAIT_MS, () => got.length >= 100);
  assert.deepEqual(got.sort(), topics.filter((topic) => topic.includes('open')).sort());

  // Each member could read only its own device, or only what its token names.
  assert.deepEqual(await members[0].subscribe('$share/g/devices/#'), [NOT_AUTHORIZED]);
  await n1.logged(/mqtt_refused .*could have different rights/);
  const byToken = await mqttClient(n1, tokenOf('clerk', 'jobs/open/#'));
  assert.deepEqual(await byToken.subscribe(['$share/g/jobs/#', '$share/g/jobs/open/+']), [NOT_AUTHORIZED, 0]);
});

story('a reload withdraws a right from connected and absent clients, and a bad file changes nothing', async () => {
  const topics = ['home/hall/light', 'home/attic/light', 'home/living room/light'];
  const [present, absent] = await Promise.all([as(n1, 'ann'), as(n1, 'ann', { clientId: 'absent', ...PERSISTENT })]);
  for (const client of [present, absent]) await client.subscribe(['home/+/light', 'end'], { qos: 1 });
  await absent.disconnect();
  write('user ann\ntopic raed #\n');
  for (const peer of cluster.all) await peer.logged(/config_fault .*acl_file:2: mqtt.acl_file: write read, write/);
  await publishAll(admin, [...times(100, () => topics[0]), topics[2]]);
  assert.equal((await textsUntilNow(present, admin, 'end')).length, 101);

  write(aclOf(['attic', 'living room']) + 'topic write reloaded\n');
  for (const peer of [n1, n2]) {
    const probe = await as(peer, 'worker');
    await until(`${peer.name} has the new file`, WAIT_MS, async () => (await probe.publish('reloaded', 'x')) === 0);
  }
  await publishAll(admin, topics);
  assert.deepEqual(await textsUntilNow(present, admin, 'end'), topics.slice(1));
  const back = await as(n2, 'ann', { clientId: 'absent', ...PERSISTENT });
  assert.ok(back.connack.sessionPresent);
  const texts = await textsUntilNow(back, admin, 'end');
  assert.deepEqual(texts.filter((text) => text.startsWith('home/')), [topics[2], topics[1], topics[2]]);
});

story('a reload that makes the members of a share unequal closes them before any message', async () => {
  const site = await startWithFile('acl_file', 'pattern read jobs/#\n', { peers: 1, mqtt: { users: { worker: users.worker } } });
  const member = await as(site.cluster.peers[0], 'worker');
  assert.deepEqual(await member.subscribe('$share/g/jobs/#', { qos: 1 }), [1]);
  site.write('pattern read jobs/#\npattern deny jobs/%c\n');
  assert.deepEqual((await member.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
});

story('without the file, a denial hides its topics, and a filter that is wholly denied is refused', async () => {
  const ann = { password: 'p', acl: { subscribe: ['a/#'], publish: ['a/#'], deny: ['a/safe/#', 'a/{client}/key'] } };
  const [peer] = (await startMqtt({ peers: 1, config: { mqtt: { users: { admin: ADMIN, ann } } } })).peers;
  const [office, client] = await Promise.all([as(peer, 'admin'), as(peer, 'ann', { clientId: 'x/y' })]);
  await publishAll(office, ['a/safe', 'a/x/y/key', 'a/door'], { retain: true });
  assert.deepEqual(await client.subscribe(['+/safe/#', 'a/safe/+', '$share/g/a/#', 'a/#']), [NOT_AUTHORIZED, NOT_AUTHORIZED, NOT_AUTHORIZED, 0]);
  assert.equal(await client.publish('a/safe/1', 'x'), NOT_AUTHORIZED);
  await publishAll(office, ['a/safe/2']);
  assert.deepEqual(await textsUntilNow(client, client, 'a/end'), ['a/door']);
});

story('without the file, a filter is granted if it matches a topic that any list grants', async () => {
  const ann = { password: 'p', acl: { subscribe: ['a/+/x', 'b/{client}/#', 'c', '$SYS/load/now/1'] } };
  const config = { token: { hmac_secret: SECRET }, mqtt: { users: { admin: ADMIN, ann } } };
  const [peer] = (await startMqtt({ peers: 1, config, tree: { subscribe_patterns: ['own/{user}'] } })).peers;
  const [office, listed, byToken] = await Promise.all([as(peer, 'admin'), as(peer, 'ann', { clientId: 'id' }), mqttClient(peer, tokenOf('bob', 't/1'))]);
  for (const [client, granted, refused] of [
    [listed, ['#', 'a/1/+', 'a/#', '+/id', 'b/+/y/#', 'c/#', '+', 'own/+', '$SYS/#', '$share/g/a/#'], ['a/+', 'a/+/y', 'a/+/x/+', 'b/other/#', 'c/+', '+/load/now/1', 'own/bob/#', 't/+']],
    [byToken, ['#', 't/+', '+/bob'], ['t/+/+', '+/ann', 'a/#']],
  ]) {
    for (const filter of [...granted, ...refused]) {
      assert.deepEqual(await client.subscribe(filter), [granted.includes(filter) ? 0 : NOT_AUTHORIZED], filter);
      if (filter !== '#') await client.unsubscribe(filter);
    }
  }
  await publishAll(office, ['a/1/x', 'a/1/y', 'b/id', 'b/other', 'own/ann', 'own/bob', 't/1', 't/2']);
  assert.deepEqual(await textsUntilNow(listed, office, 'c'), ['a/1/x', 'b/id', 'own/ann']);
  assert.deepEqual(await textsUntilNow(byToken, office, 'own/bob'), ['own/bob', 't/1']);
});

story('a refusal blames an ACL only if the client has one, and otherwise says what to set', async () => {
  const users = { bare: { password: 'p' }, ann: { password: 'p', acl: { publish: ['b'] } } };
  const [peer] = (await startMqtt({ peers: 1, config: { client: { allow_anonymous_connect_without_token: true }, mqtt: { users } } })).peers;
  for (const client of [await as(peer, 'bare'), await as(peer, 'ann'), await mqttClient(peer)]) {
    assert.equal(await client.publish('a', 'x'), NOT_AUTHORIZED);
    assert.deepEqual(await client.subscribe(['a']), [NOT_AUTHORIZED]);
  }
  assert.equal(await codeOf(peer, { username: 'bare', password: 'p', will: { topic: 'a', payload: 'x' } }), NOT_AUTHORIZED);
  for (const line of [
    /user="bare".*nothing grants this user a publish .*allow_publish_for_client/,
    /user="bare".*nothing grants this user this filter.*allow_subscribe_for_client/,
    /user="bare".*nothing grants this user the topic of its will.*allow_publish_for_client/,
    /user="".*nothing grants an anonymous client .*allow_subscribe_for_anonymous/,
    /user="ann".*the user's acl or mqtt.acl_file denies this filter/,
  ]) await peer.logged(line, WAIT_MS);
});

story("a reload of a listed user's acl applies to its connection", async () => {
  const usersWith = (filter) => JSON.stringify({ admin: ADMIN, ann: { password: 'p', acl: { subscribe: [filter, 'end'], publish: [filter] } } });
  const narrow = await startWithFile('users_file', usersWith('a/{client}'), { peers: 1 });
  const [peer] = narrow.cluster.peers;
  const [office, ann] = await Promise.all([as(peer, 'admin'), as(peer, 'ann', { clientId: 'c' })]);
  await ann.subscribe('#');
  await publishAll(office, ['a/c', 'a/d', 'b']);
  assert.deepEqual(await textsUntilNow(ann, office, 'end'), ['a/c']);
  narrow.write(usersWith('b'));
  await until('ann has her new right', WAIT_MS, async () => (await ann.publish('b', 'own')) === 0);
  assert.equal(await ann.publish('a/c', 'x'), NOT_AUTHORIZED);
  await publishAll(office, ['a/c', 'b']);
  assert.deepEqual(await textsUntilNow(ann, office, 'end'), ['own', 'b']);
});

story('a reload closes only the client whose will it forbids, and drops that will', async () => {
  const usersWith = (...publish) => JSON.stringify({ admin: ADMIN, ann: { password: 'p', acl: { publish } } });
  const site = await startWithFile('users_file', usersWith('wills/#'), { peers: 1 });
  const [peer] = site.cluster.peers;
  const office = await as(peer, 'admin');
  await office.subscribe('wills/#');
  const [lost, kept] = await Promise.all(['lost', 'kept'].map((name) => as(peer, 'ann', { will: { topic: `wills/${name}`, payload: name } })));
  site.write(usersWith('wills/kept'));
  assert.deepEqual((await lost.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
  await kept.disconnect({ reasonCode: WITH_WILL });
  assert.deepEqual(await textsUntilNow(office, office, 'wills/end'), ['kept']);
});

story('a reload that withdraws an origin closes its pages, and drops their wills', async () => {
  const client = { allowed_origins: ['https://*.example'] };
  const config = { client, mqtt: { users: { admin: ADMIN } } };
  const cluster = await startMqtt({ peers: 1, config });
  const [peer] = cluster.peers;
  const office = await as(peer, 'admin');
  await office.subscribe('wills/#');
  const [lost, kept] = await Promise.all(['lost', 'kept'].map(async (name) => {
    const page = await mqttSocket(peer, { over: 'ws', socketOptions: { origin: `https://${name}.example` } });
    const will = { topic: `wills/${name}`, payload: name };
    assert.equal((await page.connect({ username: 'admin', password: ADMIN.password, will })).code, 0);
    return page;
  }));
  client.allowed_origins = ['https://kept.example'];
  await reload(peer, cluster.config, / reloaded /);
  assert.deepEqual((await lost.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
  await kept.disconnect({ reasonCode: WITH_WILL });
  assert.deepEqual(await textsUntilNow(office, office, 'wills/end'), ['kept']);
});

story('a session keeps its other filters if it cannot stay in a share', async () => {
  const usersWith = (deny) => JSON.stringify({ admin: ADMIN, ann: { password: 'p', acl: { subscribe: ['#'], deny } } });
  const site = await startWithFile('users_file', usersWith([]), { peers: 1 });
  const [peer] = site.cluster.peers;
  const [office, ann] = await Promise.all([as(peer, 'admin'), as(peer, 'ann', { clientId: 'c', ...PERSISTENT })]);
  assert.deepEqual(await ann.subscribe(['$share/g/jobs/#', 'news'], { qos: 1 }), [1, 1]);
  site.write(usersWith(['jobs/{client}']));
  await ann.closed(WAIT_MS);
  await publishAll(office, ['jobs/1', 'news']);
  const back = await as(peer, 'ann', { clientId: 'c', ...PERSISTENT });
  assert.ok(back.connack.sessionPresent);
  assert.deepEqual(await textsUntilNow(back, office, 'news'), ['news']);
  assert.deepEqual(await back.unsubscribe(['$share/g/jobs/#', 'news']), [NO_SUBSCRIPTION, 0]);
});

story("the API's unsubscribe takes a filter out of a persistent session", async () => {
  const config = { api: { key: SECRET }, mqtt: { users: { admin: ADMIN, ann: ADMIN } } };
  const [peer] = (await startMqtt({ peers: 1, config })).peers;
  const [office, ann] = await Promise.all([as(peer, 'admin'), as(peer, 'ann', { clientId: 'c', ...PERSISTENT })]);
  await ann.subscribe(['jobs/#', '$share/g/jobs/#', 'news'], { qos: 1 });
  await call(peer, 'unsubscribe', { user: 'ann', channel: channelOf('jobs/#') }, { headers: { 'X-API-Key': SECRET } });
  await ann.closed(WAIT_MS);
  await publishAll(office, ['jobs/1', 'news']);
  const back = await as(peer, 'ann', { clientId: 'c', ...PERSISTENT });
  assert.deepEqual(await textsUntilNow(back, office, 'news'), ['news']);
  assert.deepEqual(await back.unsubscribe(['jobs/#', '$share/g/jobs/#']), [NO_SUBSCRIPTION, NO_SUBSCRIPTION]);
});

story('a new token secret closes the clients of the old one, and drops their wills', async () => {
  const file = join(newDir(), 'secret');
  writeFileSync(file, SECRET, { mode: 0o600 });
  const config = { token: { hmac_secret_file: file }, mqtt: { users: { admin: ADMIN } } };
  const [peer] = (await startMqtt({ peers: 1, config, tree: { publish_patterns: ['wills/#'] } })).peers;
  const office = await as(peer, 'admin');
  await office.subscribe('wills/#');
  const forged = await mqttClient(peer, { ...tokenOf('ann'), will: { topic: 'wills/ann', payload: 'gone' } });
  writeFileSync(file, `${SECRET}, and new`);
  peer.signal('SIGHUP');
  assert.deepEqual((await forged.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
  assert.deepEqual(await textsUntilNow(office, office, 'wills/end'), []);
});

/** A certificate for @name that is its own authority. */
function selfSigned(name) {
  const [cert, key] = ['pem', 'key'].map((end) => join(newDir(), `${name}.${end}`));
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=${name}`.split(' ');
  execFileSync('openssl', [...words, '-keyout', key, '-out', cert], { stdio: 'pipe' });
  return { cert: readFileSync(cert), key: readFileSync(key) };
}

async function startWithCertificates(mqtt, config) {
  const [server, lamp, stolen] = [makeCertificate(newDir()), selfSigned('lamp'), selfSigned('stolen')];
  const started = await startWithFile('client_ca', `${lamp.cert}${stolen.cert}`, { peers: 1, tls: server, mqtt, config });
  const [peer] = started.cluster.peers;
  const byTls = (pem, fields) => codeOf(peer, fields, { over: 'tls', socketOptions: pem });
  return { peer, byTls, lamp, stolen, write: started.write };
}

story('a disabled user is refused with a password, a token, a certificate and the word of the backend', async () => {
  const backend = await startBackend(({ body: { data } }) => ({ result: { user: data.password } }));
  const disabled = { stolen: { disabled: true }, ann: { password: 'p', disabled: true } };
  const { peer, byTls, lamp, stolen } = await startWithCertificates({ users: disabled }, { backend: { connect_url: `${backend.url}/connect` } });
  for (const login of [{ username: 'ann', password: 'p' }, tokenOf('stolen'), { username: 'other', password: 'stolen' }]) {
    assert.equal(await codeOf(peer, login), NOT_AUTHORIZED);
  }
  assert.equal(await byTls(stolen), NOT_AUTHORIZED);
  await peer.logged(/mqtt_refused .*stolen.*this user is disabled/);
  assert.deepEqual([await byTls(lamp), await codeOf(peer, tokenOf('lamp')), await codeOf(peer, { username: 'other', password: 'lamp' })], [0, 0, 0]);
});

story('with require_certificate, no transport admits a client without one', async () => {
  const { peer, byTls, lamp } = await startWithCertificates({ users: { admin: ADMIN }, require_certificate: true });
  for (const over of ['tcp', 'tls', 'ws']) {
    for (const login of [{ username: 'admin', password: 'p' }, tokenOf('lamp')]) assert.equal(await codeOf(peer, login, { over }), NOT_AUTHORIZED);
  }
  assert.equal(await byTls(lamp), 0);
});

story('a reload that removes an authority, or a user without a password, closes only their connections', async () => {
  const file = join(newDir(), 'users.json');
  writeFileSync(file, JSON.stringify({ lamp: {} }), { mode: 0o600 });
  const { peer, lamp, stolen, write } = await startWithCertificates({ users_file: file });
  const [kept, untrusted] = await Promise.all([lamp, stolen].map((socketOptions) => mqttSocket(peer, { over: 'tls', socketOptions })));
  for (const client of [kept, untrusted]) assert.equal((await client.connect()).code, 0);
  const byToken = await mqttClient(peer, tokenOf('lamp'));
  write(`${lamp.cert}`);
  assert.deepEqual((await untrusted.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
  await kept.ping();
  writeFileSync(file, JSON.stringify({ other: {} }));
  peer.signal('SIGHUP');
  assert.deepEqual((await kept.closed(WAIT_MS)).map((packet) => packet.reasonCode), [NOT_AUTHORIZED]);
  await byToken.ping();
});
