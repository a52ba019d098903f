// Locking a device out, with mqtt.crl_file or a disabled user. The lists come from `openssl ca`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlind } from '../lib/env.mjs';
import { mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const TLS_VERSIONS = ['TLSv1.2', 'TLSv1.3'];
const NOT_AUTHORIZED = 0x87;
const WAIT_MS = 20_000;
const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
const OUTDATED = ['-crl_lastupdate', '20200101000000Z', '-crl_nextupdate', '20200201000000Z'];
const tree = { subscribe_patterns: ['wills/#'], publish_patterns: ['wills/#'] };
const office = { username: 'office', password: 'secret-of-office' };

const newDir = () => mkdtempSync(join(scratchDir(), 'lockout-'));
const openssl = (words, input) => execFileSync('openssl', words.flat(), { stdio: 'pipe', input, maxBuffer: 16 << 20 });

/** Replaces the file at once, and returns its path. */
function put(parts, path = join(newDir(), 'file.pem')) {
  writeFileSync(`${path}.new`, Buffer.concat(parts.map((part) => Buffer.from(part))));
  renameSync(`${path}.new`, path);
  return path;
}

/** A root, or an intermediate authority of @parent. Each authority counts its serial numbers from 1. */
function makeAuthority(name, parent) {
  const dir = newDir();
  const [config, database] = [join(dir, 'ca.cnf'), join(dir, 'index.txt')];
  const own = parent?.issue(`/CN=${name}`, 'basicConstraints=critical,CA:TRUE') ?? { cert: join(dir, 'ca.pem'), key: join(dir, 'ca.key') };
  if (!parent) openssl(['req', '-x509', NEW_KEY, '-keyout', own.key, '-out', own.cert, '-subj', `/CN=${name}`, '-set_serial', '1']);
  writeFileSync(database, '');
  writeFileSync(config, `[ca]\ndefault_ca=own\n[own]\ndatabase=${database}\ndefault_md=sha256\ndefault_crl_days=30\nunique_subject=no\n`);
  const ca = (...words) => openssl(['ca', '-config', config, '-cert', own.cert, '-keyfile', own.key, ...words]);
  const text = readFileSync(own.cert, 'utf8');
  let serial = 0;
  function issue(subject, extension = 'extendedKeyUsage=clientAuth') {
    serial++;
    const [cert, key, extensions] = ['pem', 'key', 'ext'].map((end) => join(dir, `${serial}.${end}`));
    writeFileSync(extensions, `${extension}\n`);
    const request = openssl(['req', NEW_KEY, '-keyout', key, '-subj', subject]);
    openssl(['x509', '-req', '-CA', own.cert, '-CAkey', own.key, '-set_serial', `${serial}`, '-extfile', extensions, '-out', cert], request);
    return { cert, key, pem: { cert: readFileSync(cert, 'utf8') + (parent ? text : ''), key: readFileSync(key) } };
  }
  return { ...own, text, database, issue, revoke: ({ cert }) => ca('-revoke', cert), list: (...words) => ca('-gencrl', ...words) };
}

/** reload() applies the present content of @mqtt. */
async function startWith(mqtt, options) {
  const server = makeCertificate(newDir());
  mqtt.users = { office: { password: office.password }, ...mqtt.users };
  const cluster = await startMqtt({ peers: 1, ...options, tree, tls: server, config: { mqtt } });
  function reload() {
    for (const peer of cluster.all) {
      cluster.configFile(peer);
      peer.signal('SIGHUP');
    }
  }
  return { cluster, peer: cluster.peers[0], server, reload };
}

const willOf = (name) => ({ will: { topic: `wills/${name}`, payload: 'gone', qos: 1 } });

/** The client has the CONNACK's `code`, and its last `ticket`. */
async function logIn(peer, socketOptions, fields) {
  const client = await mqttSocket(peer, { over: 'tls', socketOptions });
  client.socket.on('session', (ticket) => (client.ticket = ticket));
  client.ticket = client.socket.getSession();
  client.resumed = client.socket.isSessionReused();
  client.code = (await client.connect(fields)).code;
  return client;
}

/** A client that has logged in at @to with nothing but a ticket of @from. */
function resume(from, to, options, fields) {
  return until('a ticket resumes', WAIT_MS, async () => {
    const first = await logIn(from, options);
    const client = await logIn(to, { session: first.ticket, maxVersion: options.maxVersion }, fields);
    first.drop();
    return client.resumed && client.code === 0 && client;
  });
}

const assertNoHandshake = (login) => assert.rejects(login, /alert|closed before connack|ECONNRESET|EPIPE/);

async function assertLockedOut(client) {
  const last = (await client.closed(WAIT_MS)).map((packet) => [packet.cmd, packet.reasonCode]);
  assert.deepEqual(last, client.version === 5 ? [['disconnect', NOT_AUTHORIZED]] : []);
}

async function watchWills(peer) {
  const watcher = await mqttClient(peer, office);
  assert.deepEqual(await watcher.subscribe('wills/#'), [0]);
  return watcher;
}

/** The will of @bystander follows those of the connections that have ended before, so it must be the first. */
async function assertOnlyWill(watcher, bystander, name) {
  await bystander.ping();
  bystander.drop();
  assert.equal((await watcher.take('publish')).topic, `wills/${name}`);
  await watcher.ping();
  assert.deepEqual(watcher.inbox, []);
}

story('a first list closes a device at a voter and an edge, drops its will, and voids its tickets', async () => {
  const [ca, other] = [makeAuthority('fleet'), makeAuthority('other')];
  const [stolen, honest, namesake] = [ca.issue('/CN=stolen'), ca.issue('/CN=honest'), other.issue('/CN=stolen')];
  const mqtt = { client_ca: put([ca.text, other.text]) };
  const { cluster, peer, reload } = await startWith(mqtt, { edges: 1 });
  const [edge] = cluster.edges;
  const watcher = await watchWills(peer);
  const open = [];
  for (const maxVersion of TLS_VERSIONS) {
    open.push(await logIn(peer, { ...stolen.pem, maxVersion }, willOf('stolen')));
    open.push(await resume(peer, edge, { ...stolen.pem, maxVersion }, willOf('stolen')));
  }
  const bystander = await resume(peer, edge, honest.pem, willOf('honest'));
  const late = await mqttSocket(peer, { over: 'tls', socketOptions: { ...stolen.pem, maxVersion: 'TLSv1.2' } });

  ca.revoke(stolen);
  mqtt.crl_file = put([ca.list()]);
  reload();
  for (const client of open) await assertLockedOut(client);
  late.send(late.connectPacket());
  assert.deepEqual(await late.closed(), []);
  await assertOnlyWill(watcher, bystander, 'honest');
  for (const at of [peer, edge]) {
    await at.logged(/ mqtt_closed .*user="stolen" .*reason=0x87 why="the certificate is revoked"/);
    for (const [i, client] of open.entries()) {
      const options = { session: client.ticket, maxVersion: TLS_VERSIONS[i >> 1] };
      const bare = await logIn(at, options);
      assert.deepEqual([bare.resumed, bare.code], [false, NOT_AUTHORIZED]);
      await assertNoHandshake(logIn(at, { ...stolen.pem, ...options }));
    }
    await at.logged(/ mqtt_certificate_refused .*subject="\/CN=stolen" why="the certificate is revoked" .*mqtt\.crl_file/);
    assert.equal((await logIn(at, namesake.pem)).code, 0);
    const renewed = await logIn(at, { ...honest.pem, session: bystander.ticket });
    assert.deepEqual([renewed.resumed, renewed.code], [true, 0]);
    await resume(at, at, honest.pem);
  }
});

for (const isListed of [false, true]) {
  story(`a revoked intermediate that is ${isListed ? '' : 'not '}in mqtt.client_ca locks out its devices`, async () => {
    const root = makeAuthority('root');
    const factory = makeAuthority('factory', root);
    const [device, direct] = [factory.issue('/CN=device').pem, root.issue('/CN=direct').pem];
    const mqtt = { client_ca: put([root.text, isListed ? factory.text : '']), crl_file: isListed ? put([root.list()]) : undefined };
    const { peer, reload } = await startWith(mqtt);
    const open = [await logIn(peer, device), await resume(peer, peer, device)];
    root.revoke(factory);
    mqtt.crl_file = put([root.list()], mqtt.crl_file); // This may be the first list, which the ticket predates.
    reload();
    for (const client of open) await assertLockedOut(client);
    await assertNoHandshake(logIn(peer, { ...device, session: open[1].ticket }));
    await peer.logged(/ mqtt_certificate_refused .*subject="\/CN=device" why="an authority above the certificate is revoked"/);
    assert.equal((await logIn(peer, direct)).code, 0);
  });
}

story('an outdated list of 50,000 applies without a signal, to mosquitto_sub, and outlasts a broken file', async () => {
  const ca = makeAuthority('fleet');
  const [stolen, honest] = [ca.issue('/CN=stolen'), ca.issue('/CN=honest')];
  const crl = put([ca.list()]);
  const { peer, server, reload } = await startWith({ client_ca: ca.cert, crl_file: crl });
  const address = ['-h', '127.0.0.1', '-p', `${peer.ports.mqtts}`, '--cafile', server.cert];
  const subscribe = ({ cert, key }, ...words) => run('mosquitto_sub', [...address, '--cert', cert, '--key', key, '-t', 'wills/#', ...words]);
  assert.equal(await (await mqttClient(peer, office)).publish('wills/earlier', 'hello', { retain: true }), 0);
  const open = subscribe(stolen, '-V', '5');
  await until('mosquitto_sub has subscribed', WAIT_MS, () => open.stdout.includes('hello'));

  ca.revoke(stolen);
  const row = (i) => `R\t400101000000Z\t200101000000Z\t${(0x100000 + i).toString(16).toUpperCase()}\tunknown\t/CN=${i}\n`;
  appendFileSync(ca.database, Array.from({ length: 50_000 }, (_, i) => row(i)).join(''));
  const list = ca.list(OUTDATED);
  put([list], crl);
  await within('mosquitto_sub ends', WAIT_MS, open.exited);
  await peer.logged(/ renewed kind=tls/);
  await peer.logged(/ crl_outdated .*list 1 \(\/CN=fleet\) was due for an update on 2020-02-01/);

  put([list.subarray(0, list.length >> 1)], crl);
  reload();
  await peer.logged(/ config_fault .*mqtt\.crl_file has a list that is cut off/);
  const [refused, admitted] = await within('mosquitto_sub', WAIT_MS, Promise.all([stolen, honest].map((c) => subscribe(c, '-C', '1').exited)));
  assert.deepEqual([refused.stdout, admitted.stdout], ['', 'hello\n']);
  assert.notEqual(refused.status, 0);
});

story('a running peer keeps a revocation until a later list or the end of the authority', async () => {
  const [ca, other] = [makeAuthority('fleet'), makeAuthority('other')];
  const stolen = ca.issue('/CN=stolen');
  const earlier = ca.list(OUTDATED);
  ca.revoke(stolen);
  const mqtt = { client_ca: put([ca.text, other.text]), crl_file: put([ca.list(), other.list()]) };
  const { peer, reload } = await startWith(mqtt);
  const count = (event) => peer.log.filter((line) => event.test(line)).length;
  for (const lists of [[earlier, other.list()], [other.list()]]) {
    const refusal = / certificates_refused .*would admit revoked certificates again; it needs the list of \/CN=fleet/;
    const before = count(refusal);
    put(lists, mqtt.crl_file);
    reload();
    await until('the file is refused', WAIT_MS, () => count(refusal) > before);
    await assertNoHandshake(logIn(peer, stolen.pem));
  }
  await peer.logged(/ renewal_failed .*would admit revoked/, 3 * WAIT_MS); // The peer first gives a writer 20 s to finish.

  const successor = makeAuthority('fleet');
  const { pem } = successor.issue('/CN=namesake'); // with the revoked serial number
  put([successor.text, other.text], mqtt.client_ca);
  reload();
  await until('the new authority counts', WAIT_MS, () => logIn(peer, pem).then((client) => client.code === 0, () => false));

  delete mqtt.crl_file;
  reload();
  await peer.logged(/ crl_removed /);
});

story('a reload closes the connections of a disabled user, and drops their wills', async () => {
  const ca = makeAuthority('fleet');
  const ann = { username: 'ann', password: 'secret-of-ann' };
  const mqtt = { client_ca: ca.cert, users: { ann: { password: ann.password } } };
  const { cluster, peer, reload } = await startWith(mqtt, { edges: 1 });
  const [edge] = cluster.edges;
  const watcher = await watchWills(peer);
  const delayed = { will: { ...willOf('ann').will, properties: { willDelayInterval: 1 } }, properties: { sessionExpiryInterval: 60 } };
  const open = [
    await mqttClient(peer, { ...ann, ...delayed, clientId: 'kept' }),
    await mqttClient(edge, { ...ann, ...willOf('ann'), version: 4 }),
    await mqttClient(peer, { ...ann, ...willOf('ann'), over: 'ws' }),
    await logIn(edge, ca.issue('/CN=lamp').pem, willOf('lamp')),
  ];
  const bystander = await mqttClient(peer, { ...office, ...delayed, will: { ...delayed.will, topic: 'wills/office' } });
  Object.assign(mqtt.users, { ann: { password: ann.password, disabled: true }, lamp: { disabled: true } });
  reload();
  for (const client of open) await assertLockedOut(client);
  await peer.logged(/ mqtt_closed client="kept" user="ann" .*reason=0x87 why="the user is disabled"/);
  await assertOnlyWill(watcher, bystander, 'office');
});

story("with or without Mosquitto's ACL file, a reload closes a user that is removed or has a new password", async () => {
  for (const more of [{}, { acl_file: put(['pattern read nothing\n']) }]) {
    const names = ['removed', 'changed', 'disabled'];
    const mqtt = { ...more, users: Object.fromEntries(names.map((name) => [name, { password: name }])) };
    const { peer, reload } = await startWith(mqtt);
    const [removed, changed, disabled] = await Promise.all(names.map((name) => mqttClient(peer, { username: name, password: name })));
    const bystander = await mqttClient(peer, office);
    delete mqtt.users.removed;
    mqtt.users.changed.password = 'another';
    mqtt.users.disabled.disabled = true;
    reload();
    await assertLockedOut(disabled);
    for (const client of [removed, changed]) await assertLockedOut(client);
    await bystander.ping();
  }
});

story('the first of two common names is the user, with one warning', async () => {
  const ca = makeAuthority('fleet');
  const { peer } = await startWith({ client_ca: ca.cert, users: { first: { acl: { publish: ['first'] } } } });
  assert.equal((await logIn(peer, ca.issue('/CN=single').pem)).code, 0);
  const { pem } = ca.issue('/CN=first/O=home/CN=second');
  assert.equal(await (await logIn(peer, pem)).publish('first', 'on'), 0);
  await peer.logged(/ mqtt_certificate_ambiguous .*count=1 subject="\/CN=first\/O=home\/CN=second" user="first"/);
  await logIn(peer, pem);
  // The peer looks at both counts in the same round.
  await assertNoHandshake(logIn(peer, makeAuthority('other').issue('/CN=stranger').pem));
  await peer.logged(/ mqtt_certificate_refused /);
  assert.equal(peer.log.filter((line) => line.includes(' mqtt_certificate_ambiguous ')).length, 1);
});

story('--check says what is wrong with mqtt.crl_file', async () => {
  const ca = makeAuthority('fleet');
  const server = makeCertificate(newDir());
  async function check(crl, authorities = { client_ca: ca.cert }) {
    const mqtt = { namespace: '@m', tls_listen: '127.0.0.1:0', ...authorities, crl_file: crl };
    const file = put([JSON.stringify({ client: { tls: server }, namespaces: [{ name: '@m' }], mqtt })], join(newDir(), 'dunlin.yaml'));
    const { status, stdout, stderr } = await run(dunlind, ['--dev', '--config', file, '--check']).exited;
    return `${status} ${stdout}${stderr}`;
  }
  const list = ca.list();
  assert.doesNotMatch(await check(put([list])), /^[^0]|crl_file/);
  assert.match(await check(put([ca.list(OUTDATED)])), /^0 .*mqtt\.crl_file: list 1 .* it still applies/s);
  assert.match(await check(put([list]), {}), /^78 .*mqtt\.crl_file: .* set mqtt\.client_ca/s);
  const wrong = [
    [join(newDir(), 'missing'), 'cannot be read: No such file'],
    [put([]), 'has no revocation list'],
    [put([openssl(['crl', '-outform', 'DER'], list)]), 'is binary'],
    [put([list, list.subarray(0, 100)]), 'has a list that is cut off'],
    [put([makeAuthority('fleet').list()]), 'cannot be used: list 1 (/CN=fleet) has a wrong signature'],
    [put([list, makeAuthority('other').list()]), 'cannot be used: list 2 (/CN=other) is from an unknown authority'],
  ];
  for (const [file, problem] of wrong) {
    const output = await check(file);
    assert.ok(output.startsWith('78 ') && output.includes(`${file} of mqtt.crl_file ${problem}`), output);
  }
});
