// Client certificates for MQTT (mqtt.client_ca), and traffic through mqtt.proxy_protocol.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { dunlind } from '../lib/env.mjs';
import { encode, mqttClient, mqttSocket, startMqtt, VERSIONS } from '../lib/mqtt.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const ANY = '127.0.0.1:0';
const TLS_VERSIONS = ['TLSv1.2', 'TLSv1.3'];
const BAD_LOGIN = 0x86;
const NOT_AUTHORIZED = 0x87;
const WAIT_MS = 20_000;
const API_KEY = randomBytes(24).toString('hex');
const tree = { subscribe_patterns: ['own/{user}/#'], publish_patterns: ['own/{user}/#'] };
const users = { ann: { password: 'secret-of-ann' }, lamp: { acl: { publish: ['lamps/{user}/{client}'] } } };

const newDir = () => mkdtempSync(join(scratchDir(), 'certificates-'));
const openssl = (...words) => execFileSync('openssl', words.flat(), { stdio: 'pipe' });
const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

/** An authority, whose issue() returns the files of a client's certificate, and their contents as `pem`. */
function makeAuthority(name = 'fleet') {
  const dir = newDir();
  const [file, secret] = [join(dir, 'ca.pem'), join(dir, 'ca.key')];
  let serial = 0;
  openssl('req', '-x509', NEW_KEY, '-keyout', secret, '-out', file, '-days', '30', '-subj', `/CN=${name}`);
  function issue(subject, { extension = 'extendedKeyUsage=clientAuth', days = 10 } = {}) {
    serial++;
    const [cert, key, request, extensions] = ['pem', 'key', 'csr', 'ext'].map((end) => join(dir, `${serial}.${end}`));
    writeFileSync(extensions, `${extension}\n`);
    openssl('req', '-utf8', NEW_KEY, '-keyout', key, '-out', request, '-subj', subject);
    const signer = ['-CA', file, '-CAkey', secret, '-set_serial', `${serial}`];
    openssl('x509', '-req', '-in', request, signer, '-days', `${days}`, '-extfile', extensions, '-out', cert);
    return { cert, key, pem: { cert: readFileSync(cert), key: readFileSync(key) } };
  }
  return { file, issue };
}

async function startWith(mqtt, { peers = 1, ...config } = {}) {
  const server = makeCertificate(newDir());
  const cluster = await startMqtt({ peers, tree, tls: server, config: { ...config, mqtt } });
  return { cluster, peer: cluster.peers[0], server };
}

/** Sends CONNECT over TLS. The client has the CONNACK's `code`, and its last `ticket`. */
async function logIn(peer, socketOptions, { version, ...fields } = {}) {
  const client = await mqttSocket(peer, { over: 'tls', version, socketOptions });
  client.socket.on('session', (ticket) => (client.ticket = ticket));
  client.ticket = client.socket.getSession();
  client.resumed = client.socket.isSessionReused();
  client.code = (await client.connect(fields)).code;
  return client;
}

/** Only the user's own branch of the tree is open to it. */
async function assertUser(client, user) {
  assert.equal(client.code, 0);
  assert.deepEqual(await client.subscribe([`own/${user}/#`, 'own/other/#']), [0, client.version === 5 ? NOT_AUTHORIZED : 0x80]);
}

/** In TLS 1.3, a client learns only after its own part of the handshake that it was refused. */
const assertNoHandshake = (login) => assert.rejects(login, /alert|closed before connack|ECONNRESET|EPIPE/);

/** Calls the API on the client port, and returns the status and the last ticket. */
async function callApi(peer, options) {
  const socket = tls.connect({ host: '127.0.0.1', port: peer.ports.client, ...options });
  const result = {};
  socket.on('session', (ticket) => (result.ticket = ticket));
  await once(socket, 'secureConnect');
  result.resumed = socket.isSessionReused();
  socket.write('POST /api/info HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}');
  const [head] = await within('the response', WAIT_MS, once(socket, 'data'));
  socket.destroy();
  return { ...result, status: Number(head.toString().split(' ')[1]) };
}

/** Both kinds of listener close the connection after this request. */
async function asksForCertificate(port, words = []) {
  const args = ['s_client', '-connect', `127.0.0.1:${port}`, '-msg', '-ign_eof', ...words];
  const { stdout } = await within('s_client ends', WAIT_MS, run('openssl', args, { input: 'GET / HTTP/1.0\r\n\r\n' }).exited);
  assert.match(stdout, /Finished/);
  return stdout.includes('CertificateRequest');
}

async function proxyPort(peer) {
  return Number(/ address=\S+:(\d+)/.exec(await peer.logged(/ mqtt_listener key=mqtt.proxy_protocol /))[1]);
}

story("a certificate's name is the user, and other clients log in as usual", async () => {
  const ca = makeAuthority();
  const { peer } = await startWith({ client_ca: ca.file, users });
  const lamp = ca.issue('/O=home/CN=lamp', { extension: 'subjectAltName=DNS:lamp.test' }).pem;
  for (const maxVersion of TLS_VERSIONS) {
    for (const version of VERSIONS) await assertUser(await logIn(peer, { ...lamp, maxVersion }, { version }), 'lamp');
    await assertUser(await logIn(peer, { maxVersion }, { username: 'ann', password: 'secret-of-ann' }), 'ann');
    assert.equal((await logIn(peer, { maxVersion })).code, NOT_AUTHORIZED);
  }
  const listed = await logIn(peer, lamp, { clientId: 'hall', username: 'ann', password: 'secret-of-ann' });
  await assertUser(listed, 'lamp');
  assert.deepEqual([await listed.publish('lamps/lamp/hall', 'on'), await listed.publish('lamps/lamp/attic', 'on')], [0, NOT_AUTHORIZED]);

  const unlisted = await logIn(peer, ca.issue('/CN=Küche').pem, { clientId: 'hall' });
  await assertUser(unlisted, 'Küche');
  assert.equal(await unlisted.publish('lamps/Küche/hall', 'on'), NOT_AUTHORIZED);
  const extension = 'subjectAltName=email:a@b.test,DNS:first.test,DNS:second.test';
  await assertUser(await logIn(peer, ca.issue('/O=home', { extension }).pem), 'first.test');
  const wildcard = await logIn(peer, ca.issue('/CN=\\+').pem);
  assert.deepEqual(await wildcard.subscribe(['own/lamp/#', 'own/+/#']), [NOT_AUTHORIZED, NOT_AUTHORIZED]);
  for (const password of [undefined, '', 'guess']) assert.equal((await logIn(peer, {}, { username: 'lamp', password })).code, BAD_LOGIN);
});

story('a wrong certificate is refused, even where everybody may connect', async () => {
  const ca = makeAuthority();
  const { peer } = await startWith({ client_ca: ca.file }, { client: { insecure: true } });
  const wrong = [
    [makeAuthority('other').issue('/CN=stranger'), /subject="\/CN=stranger" why="unable to get local issuer/],
    [ca.issue('/CN=old', { days: -1 }), /subject="\/CN=old" why="certificate has expired"/],
    [ca.issue('/CN=web', { extension: 'extendedKeyUsage=serverAuth' }), /subject="\/CN=web" why="\w+ certificate purpose"/],
  ];
  for (const [{ pem }, line] of wrong) {
    for (const maxVersion of TLS_VERSIONS) await assertNoHandshake(logIn(peer, { ...pem, maxVersion }));
    assert.match(await peer.logged(line, WAIT_MS), / mqtt_certificate_refused /);
  }
  const longName = `subjectAltName=DNS:${'a.'.repeat(128)}test`;
  for (const { pem } of [ca.issue('/O=home'), ca.issue('/CN=a\tb'), ca.issue('/O=home', { extension: longName })]) {
    assert.equal((await logIn(peer, pem)).code, NOT_AUTHORIZED);
    assert.equal((await logIn(peer, pem, { version: 4 })).code, 5);
  }
  await peer.logged(/ mqtt_refused .* reason=0x87 why="the certificate has no common name/);
});

story('a ticket keeps its user at every peer, and the client port asks for no certificate', async () => {
  const ca = makeAuthority();
  const { cluster, peer } = await startWith({ client_ca: ca.file }, { peers: 3 });
  const lamp = ca.issue('/CN=lamp').pem;
  for (const maxVersion of TLS_VERSIONS) {
    await until('all peers resume the ticket of the peer before', WAIT_MS, async () => {
      let client = await logIn(peer, { ...lamp, maxVersion });
      for (const next of [...cluster.peers].reverse()) {
        client = await logIn(next, { session: client.ticket, maxVersion });
        if (!client.resumed) return false;
        await assertUser(client, 'lamp');
      }
      return true;
    });
  }
  assert.deepEqual([await asksForCertificate(peer.ports.mqtts), await asksForCertificate(peer.ports.client)], [true, false]);
  const browser = await mqttSocket(peer, { over: 'ws' });
  assert.equal((await browser.connect()).code, NOT_AUTHORIZED);
});

for (const sameAuthority of [true, false]) {
  story(`no ticket carries a user between MQTT and the client port, ${sameAuthority ? 'with' : 'without'} api.client_ca`, async () => {
    const ca = makeAuthority();
    const { peer } = await startWith({ client_ca: ca.file }, { api: { key: API_KEY, ...(sameAuthority && { client_ca: ca.file }) } });
    const lamp = ca.issue('/CN=lamp').pem;
    for (const maxVersion of TLS_VERSIONS) {
      const { ticket } = await until('the client port resumes its own ticket', WAIT_MS, async () => {
        const first = await callApi(peer, { ...lamp, maxVersion });
        return (await callApi(peer, { session: first.ticket, maxVersion })).resumed && first;
      });
      const without = await logIn(peer, { session: ticket, maxVersion });
      assert.deepEqual([without.resumed, without.code], [false, NOT_AUTHORIZED]);
      const client = await logIn(peer, { ...lamp, session: ticket, maxVersion });
      await assertUser(client, 'lamp');
      const call = await callApi(peer, { session: client.ticket, maxVersion });
      assert.deepEqual([call.resumed, call.status], [false, sameAuthority ? 403 : 401]);
      assert.ok((await logIn(peer, { session: client.ticket, maxVersion })).resumed);
    }
  });
}

story('a certificate for the API is no login for MQTT', async () => {
  const ca = makeAuthority();
  const { peer } = await startWith({}, { api: { key: API_KEY, client_ca: ca.file } });
  const caller = ca.issue('/CN=caller').pem;
  assert.equal(await asksForCertificate(peer.ports.mqtts), false);
  await until("MQTT resumes the caller's ticket", WAIT_MS, async () => {
    const client = await logIn(peer, { ...caller, session: (await callApi(peer, caller)).ticket });
    assert.equal(client.code, NOT_AUTHORIZED);
    return client.resumed;
  });
});

story('each of several server certificates takes client certificates', async () => {
  const ca = makeAuthority();
  const dir = newDir();
  const pairs = [makeCertificate(dir), makeCertificate(dir, 'second', { names: ['DNS:second.test'] })];
  const both = { cert: pairs.map((p) => p.cert).join(), key: pairs.map((p) => p.key).join() };
  const [peer] = (await startMqtt({ peers: 1, tree, tls: both, config: { mqtt: { client_ca: ca.file } } })).peers;
  const options = { ...ca.issue('/CN=lamp').pem, servername: 'second.test' };
  await until('a ticket resumes', WAIT_MS, async () => {
    const client = await logIn(peer, { ...options, session: (await logIn(peer, options)).ticket });
    await assertUser(client, 'lamp');
    return client.resumed;
  });
  assert.equal(await asksForCertificate(peer.ports.client, ['-servername', 'second.test']), false);
});

story('new authorities apply without a restart, and void the tickets of the old ones', async () => {
  const [old, fresh] = [makeAuthority('old'), makeAuthority('fresh')];
  const [before, after] = [old.issue('/CN=before').pem, fresh.issue('/CN=after').pem];
  const file = join(newDir(), 'authorities.pem');
  copyFileSync(old.file, file);
  const { peer } = await startWith({ client_ca: file });
  const open = await until('a ticket resumes', WAIT_MS, async () => {
    const client = await logIn(peer, before);
    return (await logIn(peer, { session: client.ticket })).resumed && client;
  });
  copyFileSync(fresh.file, `${file}.new`);
  renameSync(`${file}.new`, file);
  await peer.logged(/ renewed kind=tls/, 60_000);
  await assertUser(await logIn(peer, after), 'after');
  await assertNoHandshake(logIn(peer, before));
  const stale = await logIn(peer, { session: open.ticket });
  assert.deepEqual([stale.resumed, stale.code], [false, NOT_AUTHORIZED]);
  assert.equal((await open.closed(WAIT_MS)).at(-1).reasonCode, NOT_AUTHORIZED);

  writeFileSync(file, 'no certificate\n');
  peer.signal('SIGHUP');
  await peer.logged(/ config_fault .*mqtt\.client_ca has no certificate/);
  await assertUser(await logIn(peer, after), 'after');
  copyFileSync(old.file, file);
  peer.signal('SIGHUP');
  await until('the old authority is back', WAIT_MS, () => logIn(peer, before).then((client) => client.code === 0, () => false));
});

story('--check says what mqtt.client_ca lacks', async () => {
  const dir = newDir();
  const server = makeCertificate(dir);
  async function check(mqtt) {
    const file = join(dir, 'dunlin.yaml');
    writeFileSync(file, JSON.stringify({ client: { tls: server }, namespaces: [{ name: '@m' }], mqtt: { namespace: '@m', ...mqtt } }));
    const { status, stdout, stderr } = await run(dunlind, ['--dev', '--config', file, '--check']).exited;
    return `${status} ${stdout}${stderr}`;
  }
  assert.match(await check({ tls_listen: ANY, client_ca: server.cert, users: { lamp: {} } }), /^0 /);
  assert.match(await check({ proxy_protocol: ANY, client_ca: server.cert }), /^78 .*mqtt\.client_ca: .* set mqtt\.tls_listen/s);
  assert.match(await check({ tls_listen: ANY, client_ca: join(dir, 'missing') }), /^78 .*missing of mqtt\.client_ca .*No such file/s);
  assert.match(await check({ tls_listen: ANY, users }), /^78 .*lamp: has no password/s);
});

story('mosquitto_pub --cert logs in, and a maximum fragment length holds', async () => {
  const ca = makeAuthority();
  const { peer, server } = await startWith({ client_ca: ca.file });
  const { cert, key, pem } = ca.issue('/CN=lamp');
  const watcher = await logIn(peer, pem);
  await assertUser(watcher, 'lamp');
  const args = ['-h', '127.0.0.1', '-p', `${peer.ports.mqtts}`, '--cafile', server.cert, '--cert', cert, '--key', key];
  const published = await within('mosquitto_pub', WAIT_MS, run('mosquitto_pub', [...args, '-q', '1', '-t', 'own/lamp/a', '-m', 'on']).exited);
  assert.equal(published.status, 0, published.stderr);
  assert.equal((await watcher.take('publish')).text, 'on');

  // OpenSSL ends the connection at a record that is longer than it has asked for.
  const payload = `${'x'.repeat(5000)}end`;
  assert.equal(await watcher.publish('own/lamp/large', payload, { retain: true }), 0);
  for (const version of ['-tls1_2', '-tls1_3']) {
    const input = Buffer.concat([
      encode({ cmd: 'connect', clientId: 'small', protocolVersion: 4 }, 4),
      encode({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'own/lamp/large', qos: 0 }] }, 4),
    ]);
    const words = ['-connect', `127.0.0.1:${peer.ports.mqtts}`, version, '-maxfraglen', '512', '-tlsextdebug', '-ign_eof'];
    const small = run('openssl', ['s_client', ...words, '-cert', cert, '-key', key], { input });
    await until('the whole message arrives', WAIT_MS, () => small.stdout.includes(payload));
    assert.match(small.stdout, /server extension "max fragment length"/);
    small.child.kill('SIGTERM');
    await small.exited;
  }
});

const PROXY_HEADERS = {
  '192.0.2.1': Buffer.from('PROXY TCP4 192.0.2.1 192.0.2.9 4000 1883\r\n'),
  '192.0.2.2': Buffer.from('0d0a0d0a000d0a515549540a2111000cc0000202c00002090fa0075b', 'hex'),
};

story('mqtt.proxy_protocol carries TLS with certificates, and the log has the address of the header', async () => {
  const ca = makeAuthority();
  const { peer } = await startWith({ client_ca: ca.file, proxy_protocol: ANY });
  const port = await proxyPort(peer);
  const lamp = ca.issue('/CN=lamp').pem;
  for (const [address, header] of Object.entries(PROXY_HEADERS)) {
    const socket = net.connect({ host: '127.0.0.1', port });
    await new Promise((resolve) => socket.write(header, resolve));
    const client = await logIn(peer, { ...lamp, socket });
    await assertUser(client, 'lamp');
    assert.equal(await client.publish('own/lamp/a', address), 0);
    assert.equal((await client.take('publish')).text, address);
    await peer.logged(new RegExp(` mqtt_refused .*user="lamp" from=${address} `));
  }
});

story('mqtt.proxy_protocol carries plain MQTT, but only after a header', async () => {
  const [peer] = (await startMqtt({ peers: 1, config: { client: { insecure: true }, mqtt: { proxy_protocol: ANY } } })).peers;
  const socketOptions = { port: await proxyPort(peer) };
  const watcher = await mqttClient(peer);
  await watcher.subscribe('a');
  for (const [address, header] of Object.entries(PROXY_HEADERS)) {
    const client = await mqttSocket(peer, { socketOptions });
    client.send(header, client.connectPacket(), { cmd: 'publish', topic: 'a', payload: address });
    assert.equal((await client.take('connack')).reasonCode, 0);
    assert.equal((await watcher.take('publish')).text, address);
  }
  const direct = await mqttSocket(peer, { socketOptions });
  direct.send(direct.connectPacket());
  assert.deepEqual(await direct.closed(), []);
});
