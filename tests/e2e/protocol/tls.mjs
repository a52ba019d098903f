// TLS for clients: which versions and certificates, reloading, and tickets that any peer takes.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import tls from 'node:tls';
import { disconnectAll, Record, sdkClient } from '../lib/client.mjs';
import { dunlin, dunlind, pick } from '../lib/env.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const RETURNING = pick(100, 200, 1000);
const AT_ONCE = 50;

const dir = scratchDir();
const local = makeCertificate(dir);
const named = makeCertificate(dir, 'named', { names: ['DNS:*.dunlin.test'] });
const files = { cert: `${local.cert},${named.cert}`, key: `${local.key},${named.key}` };
const cluster = await startCluster({ tls: files });
const [n1, n2, n3] = cluster.peers;

/** A finished handshake with @peer; resolves to the socket. */
function shake(peer, options = {}) {
  return new Promise((resolve, reject) => {
    const socket = tls.connect({ port: peer.ports.client, host: '127.0.0.1', servername: 'localhost', ...options });
    socket.once('secureConnect', () => resolve(socket));
    socket.once('error', reject);
  });
}

const metric = async (peer, name) => Number(new RegExp(`^dunlin_${name} (\\d+)$`, 'm').exec(await peer.metrics())[1]);

story('every client goes on over TLS when its peer is killed', async () => {
  const client = sdkClient([n1, n2, n3]);
  const record = new Record(client, 'news', { recoverable: true });
  client.connect();
  const events = eventStream(`${n2.url}/events/news`);
  await until('both are subscribed', 10_000, () => record.subscribed && events.id !== undefined);
  for (const n of [1, 2, 3]) await call(n3, 'publish', { channel: 'news', data: n });
  await until('both have all', 5000, () => record.got.length === 3 && events.events.length === 3);
  await n1.kill();
  await until('it is published', 20_000, () => call(n3, 'publish', { channel: 'news', data: 4, idempotency_key: '4' }));
  await until('both have the next', 20_000, () => record.got.length === 4 && events.events.length === 4);
  assert.deepEqual(record.faults, []);
  await n1.start().ready();
  events.close();
  disconnectAll();
});

story('large messages pass in both directions', async () => {
  const client = sdkClient([n2]);
  const record = new Record(client, 'large');
  client.connect();
  await within('it is subscribed', 10_000, record.sub.ready());
  const data = 'é'.repeat(30_000);
  const sent = Array.from({ length: 40 }, (_, i) => record.sub.publish(`${i}${data}`));
  await within('all are taken', 20_000, Promise.all(sent));
  await until('all come', 10_000, () => record.got.length === 40);
  assert.ok(record.got.every(([, text]) => text.endsWith(data)));
  const history = await record.sub.history({ limit: 10 });
  assert.equal(history.publications.length, 10);
  disconnectAll();
});

story('a ticket of one peer is good at every other, also after kill -9', async () => {
  // A peer makes no tickets until it has read the keys, a moment after its start. n1 started last.
  const tickets = [];
  await until('tickets are made', 20_000, async () => {
    const socket = await shake(n1);
    const session = await Promise.race([
      new Promise((resolve) => socket.once('session', resolve)),
      new Promise((resolve) => setTimeout(resolve, 1000)),
    ]);
    socket.destroy();
    if (session === undefined) return false;
    const others = await Promise.all([n2, n3].map((peer) => shake(peer, { session })));
    const reused = others.every((again) => again.isSessionReused());
    for (const again of others) again.destroy();
    return reused;
  });
  const take = async (peer) => {
    const socket = await shake(peer);
    tickets.push(await within('a ticket', 20_000, new Promise((resolve) => socket.once('session', resolve))));
    socket.destroy();
  };
  while (tickets.length < RETURNING) await Promise.all(Array.from({ length: AT_ONCE }, () => take(n1)));
  await n1.kill();
  let resumed = 0;
  const come = async (session, i) => {
    const socket = await shake(i % 2 === 0 ? n2 : n3, { session });
    if (socket.isSessionReused()) resumed++;
    socket.destroy();
  };
  for (let i = 0; i < tickets.length; i += AT_ONCE)
    await Promise.all(tickets.slice(i, i + AT_ONCE).map((session, k) => come(session, k)));
  console.log(`${resumed} of ${tickets.length} clients resumed their TLS session at another peer`);
  assert.ok(resumed >= 0.99 * tickets.length);
  const counted = await metric(n2, 'tls_resumed_total');
  const socket = await shake(n2, { session: tickets[0] });
  socket.write('GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n');
  await within('it is served', 5000, new Promise((resolve) => socket.once('data', resolve)));
  await until('it is counted', 5000, async () => (await metric(n2, 'tls_resumed_total')) > counted);
  socket.destroy();
  await n1.start().ready();
  await until('the new process has the keys', 10_000, async () => {
    const again = await shake(n1, { session: tickets[1] });
    const reused = again.isSessionReused();
    again.destroy();
    return reused;
  });
});

story('AES-128 is preferred, unless the client or the host asks for another suite', async () => {
  const [aes128, aes256, chacha] = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256'];
  const chosen = async (peer, ...offered) => {
    const socket = await shake(peer, { ciphers: offered.join(':') });
    const { name } = socket.getCipher();
    socket.destroy();
    return name;
  };
  assert.equal(await chosen(n1, aes256, chacha, aes128), aes128);
  assert.equal(await chosen(n1, aes256), aes256);
  assert.equal(await chosen(n1, chacha, aes128), chacha);

  const env = { OPENSSL_CONF: join(dir, 'suites.cnf') };
  writeFileSync(env.OPENSSL_CONF, `openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nCiphersuites=${aes256}:${aes128}\n`);
  const { peers: [strict] } = await startCluster({ peers: 1, tls: files, env });
  assert.equal(await chosen(strict, aes128, aes256), aes256);
});

story('versions, names and protocols', async () => {
  await assert.rejects(shake(n1, { maxVersion: 'TLSv1.1', minVersion: 'TLSv1', ciphers: 'DEFAULT@SECLEVEL=0' }));
  for (const version of ['TLSv1.2', 'TLSv1.3']) {
    const socket = await shake(n1, { minVersion: version, maxVersion: version, ALPNProtocols: ['h2', 'http/1.1'] });
    assert.equal(socket.getProtocol(), version);
    assert.equal(socket.alpnProtocol, 'http/1.1');
    socket.destroy();
  }
  for (const [servername, wanted] of [
    ['localhost', 'DNS:localhost'],
    ['one.dunlin.test', 'DNS:*.dunlin.test'],
    ['unknown.example', 'DNS:localhost'],
  ]) {
    const socket = await shake(n1, { servername, checkServerIdentity: () => undefined });
    assert.ok(socket.getPeerCertificate().subjectaltname.startsWith(wanted), servername);
    socket.destroy();
  }
});

story('the tool speaks TLS, and only to a peer that it trusts', async () => {
  const tool = (...args) => run(dunlin, [...args, '--server', n2.url]);
  const sub = tool('sub', 'tool', '--ca', local.cert);
  await until('a message passes', 20_000, async () => {
    await tool('pub', 'tool', '"sealed"', '--ca', local.cert).exited;
    return sub.stdout.includes('sealed');
  });
  sub.child.kill('SIGKILL');
  const wary = tool('pub', 'tool', '1', '--ca', named.cert);
  await until('it says why not', 20_000, () => wary.stderr.includes('its certificate is refused'));
  for (const args of [['pub', 'tool', '1'], ['sub', 'tool'], ['history', 'tool']]) {
    const plain = run(dunlin, [...args, '--server', `http://${n2.clientAddr}`]);
    await until(`${args[0]} names the remedy`, 20_000, () => plain.stderr.includes('has TLS, write https://'));
    plain.child.kill('SIGKILL');
  }
});

story('a renegotiation is refused', async () => {
  const socket = await shake(n2, { maxVersion: 'TLSv1.2' });
  const error = await new Promise((resolve) => socket.resume().on('error', resolve).renegotiate({}, resolve));
  assert.match(error.message, /no renegotiation/);
  socket.destroy();
});

story('a PROXY header comes before the handshake', async () => {
  const port = await freePort();
  const behind = await startCluster({ peers: 1, tls: local, extra: ['--set', `client.proxy_protocol=127.0.0.1:${port}`] });
  const socket = net.connect(port, '127.0.0.1');
  await new Promise((resolve) => socket.write('PROXY TCP4 192.0.2.1 192.0.2.2 1000 443\r\n', resolve));
  (await within('the handshake', 10_000, shake(behind.peers[0], { socket }))).destroy();
  await behind.stop();
});

story('plain HTTP is told what is wrong, and garbage harms nobody', async () => {
  const answer = await new Promise((resolve, reject) => {
    http.get(`http://${n1.clientAddr}/`, (res) => {
      let text = '';
      res.on('data', (part) => {
        text += part;
      });
      res.on('end', () => resolve([res.statusCode, text]));
    }).on('error', reject);
  });
  assert.deepEqual(answer, [400, 'this port speaks TLS: write https:// or wss://\n']);
  const failed = await metric(n1, 'tls_failed_total');
  for (let i = 0; i < 20; i++) {
    const socket = net.connect(n1.ports.client, '127.0.0.1');
    socket.on('error', () => {});
    socket.write(Buffer.alloc(1 + i * 40, i));
    socket.end();
    await within('it is closed', 15_000, new Promise((resolve) => socket.once('close', resolve)));
  }
  await until('they are counted', 5000, async () => (await metric(n1, 'tls_failed_total')) > failed);
  await call(n1, 'publish', { channel: 'calm', data: 1 });
});

story('a client that is still sending learns why its handshake has failed', async () => {
  const body = Buffer.alloc(16 << 20); // more than the sockets hold
  for (const [start, reason] of [
    [`POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: ${body.length}\r\n\r\n`, /^HTTP\/1.1 400 .*speaks TLS/s],
    [Buffer.from([22, 3, 1, 0, 4, 1, 0, 0, 0]), /^15030.000202..$/], // an empty ClientHello gets a fatal alert
  ]) {
    // Like many HTTP clients, this one reads nothing until it has sent all, so a reset would hide the reason.
    const socket = net.connect({ port: n1.ports.client, host: '127.0.0.1', allowHalfOpen: true });
    socket.write(start);
    await within('all is sent', 15_000, once(socket.end(body), 'finish'));
    const reply = await within('the peer ends its side', 15_000, buffer(socket));
    assert.match(reply.toString(typeof start === 'string' ? 'utf8' : 'hex'), reason);
  }
});

story('a failed handshake soon ends, and locks nobody out meanwhile', async () => {
  const port = await freePort();
  const settings = [`proxy_protocol=127.0.0.1:${port}`, 'trusted_addresses=127.0.0.1,192.0.2.9', 'max_per_address=2'];
  const { peers: [peer] } = await startCluster({ peers: 1, tls: local, extra: settings.flatMap((s) => ['--set', `client.${s}`]) });
  async function dial(from) {
    const socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    await new Promise((resolve) => socket.write(`PROXY TCP4 ${from} 192.0.2.2 1000 443\r\n`, resolve));
    return socket;
  }
  const held = [];
  for (const from of ['192.0.2.1', '192.0.2.1', '192.0.2.9']) {
    const socket = await dial(from);
    socket.write('GET / HTTP/1.1\r\n\r\n');
    await within('the peer ends its side', 15_000, once(socket.resume(), 'end'));
    held.push(socket);
  }
  (await within('the handshake', 10_000, shake(peer, { socket: await dial('192.0.2.1') }))).destroy();
  // Only a write shows that the peer has closed. A trusted address's silent connection would stay for minutes.
  const writer = setInterval(() => held.forEach((socket) => socket.destroyed || socket.write('more')), 100);
  await within('all are cut off', 30_000, Promise.all(held.map((socket) => once(socket, 'error')))).finally(() => clearInterval(writer));
});

story('a storm of handshakes that never end loses its oldest, and nobody else', async () => {
  const [most, more] = [1024, 50]; // CONN_BEGINNING_MAX
  const extra = ['--set', 'workers=1', '--set', 'client.trusted_addresses=127.0.0.1'];
  const { peers: [peer] } = await startCluster({ peers: 1, tls: local, extra });
  const events = eventStream(`${peer.url}/events/calm`);
  await events.opened;
  const storm = [];
  while (storm.length < most + more) {
    const socket = net.connect(peer.ports.client, '127.0.0.1').on('error', () => {});
    await new Promise((resolve) => socket.resume().write(Buffer.from([22, 3, 1, 2, 0, 1]), resolve));
    storm.push(socket);
  }
  const closed = () => storm.filter(({ destroyed }) => destroyed).length;
  await until('some are closed', 20_000, () => closed() >= more);
  assert.deepEqual([closed(), storm[0].destroyed], [more, true]);
  await call(peer, 'publish', { channel: 'calm', data: 1 });
  await until('the subscriber goes on', 5000, () => events.events.length === 1);
  events.close();
  for (const socket of storm) socket.destroy();
});

story('a distant client ends its handshake, however many begin during its round trip', async () => {
  const extra = ['--set', 'workers=1', '--set', 'client.trusted_addresses=127.0.0.1'];
  const { peers: [peer] } = await startCluster({ peers: 1, tls: local, extra });
  const dial = () => net.connect(peer.ports.client, '127.0.0.1').on('error', () => {});
  const wire = dial();
  const link = new Duplex({ read() {}, write: (bytes, _, done) => wire.write(bytes, done) });
  const distant = tls.connect({ socket: link, rejectUnauthorized: false }).on('error', () => {});
  await until('its hello is answered', 5000, () => wire.readableLength > 0);
  const storm = Array.from({ length: 1100 }, () => dial().resume());
  await until('the limit is reached', 20_000, () => storm.some(({ destroyed }) => destroyed));
  wire.on('data', (bytes) => link.push(bytes));
  distant.write('GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await until('it gets a response', 5000, () => distant.read()?.includes('HTTP/1.1'));
  for (const socket of [distant, wire, ...storm]) socket.destroy();
});

story('SIGHUP brings new certificates, and a broken pair keeps the old ones', async () => {
  const serial = async () => {
    const socket = await shake(n2);
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    return serialNumber;
  };
  const before = await serial();
  const expiry = await metric(n2, 'tls_certificate_expiry_seconds');
  assert.ok(Math.abs(expiry - Date.now() / 1000 - 30 * 86_400) < 86_400);
  const held = await shake(n2);
  writeFileSync(local.key, 'no key');
  n2.signal('SIGHUP');
  await n2.logged(/config_fault .*server\.key/);
  assert.equal(await serial(), before);
  const next = makeCertificate(dir, 'next');
  copyFileSync(next.cert, local.cert);
  copyFileSync(next.key, local.key);
  n2.signal('SIGHUP');
  await until('the new one is used', 10_000, async () => (await serial()) !== before);
  held.write('GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n');
  await within('the old connection goes on', 5000, new Promise((resolve) => held.once('data', resolve)));
  held.destroy();
});

story('a goodbye that comes with a request is answered at once', async () => {
  const text = `
import socket, ssl, sys
context = ssl.create_default_context(cafile=sys.argv[2])
into, out = ssl.MemoryBIO(), ssl.MemoryBIO()
tls = context.wrap_bio(into, out, server_hostname="localhost")
s = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 5)
def step(act):
    while True:
        try:
            return act()
        except ssl.SSLWantReadError:
            s.sendall(out.read())
            into.write(s.recv(65536))
step(tls.do_handshake)
tls.write(b"GET /healthz HTTP/1.1\\r\\nHost: h\\r\\n\\r\\n")
try:
    tls.unwrap()
except ssl.SSLWantReadError:
    pass
s.sendall(out.read())
while s.recv(65536):
    pass
`;
  execFileSync('python3', ['-c', text, n2.ports.client, local.cert], { timeout: 20_000 });
});

story('PEM files read like clean ones, however they were saved or joined', async () => {
  const [cert, key, other] = [local.cert, local.key, named.cert].map((path) => readFileSync(path, 'utf8'));
  const wide = (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
  let count = 0;
  const save = (...parts) => {
    const path = join(dir, `saved-${count++}.pem`);
    writeFileSync(path, Buffer.concat(parts.map((part) => Buffer.from(part))), { mode: 0o600 });
    return path;
  };
  const joins = [(a, b) => save(wide(a), wide(b)), (a, b) => save(a.trim(), b.trim()), (a, b) => save(`\ufeff${a.trim()}`, `\ufeff${b}`)];
  for (const joined of joins) {
    const { peers: [peer] } = await startCluster({ peers: 1, tls: { cert: joined(cert, other), key: joined(cert, key) } });
    const shown = spawnSync('openssl', ['s_client', '-showcerts', '-connect', `127.0.0.1:${peer.ports.client}`], { encoding: 'utf8', input: '' });
    assert.equal(shown.stdout.match(/^ *\d s:/gm).length, 2);
    const { status, stderr } = await run(dunlin, ['pub', 'saved', '1', '--server', peer.url, '--ca', joined(other, cert)]).exited;
    assert.equal(status, 0, stderr);
    await peer.terminate();
  }

  for (const [file, why] of [[save(cert, wide(other)), /save it as UTF-8/], [save(cert, other.slice(0, -99)), /after the first that is damaged/]]) {
    const check = (...settings) => spawnSync(dunlind, ['--check', '--dev', ...settings.flatMap((it) => ['--set', it])], { encoding: 'utf8' }).stderr;
    const pair = [`client.tls.cert=${local.cert}`, `client.tls.key=${local.key}`];
    assert.match(check(`client.tls.cert=${file}`, pair[1]), why);
    assert.match(check(...pair, 'mqtt.tls_listen=127.0.0.1:1', `mqtt.client_ca=${file}`), why);
    assert.match(check('backend.connect=https://127.0.0.1:1/', `backend.ca_file=${file}`), why);
    assert.match((await run(dunlin, ['status', '--server', n1.url, '--ca', file]).exited).stderr, why);
  }
});

story('--check finds what is wrong with the files', () => {
  const check = (cert, key) => {
    const words = ['--check', '--dev', '--set', `client.tls.cert=${cert}`, '--set', `client.tls.key=${key}`];
    return spawnSync(dunlind, words, { encoding: 'utf8' }).stderr;
  };
  const locked = join(dir, 'locked.key');
  execFileSync('openssl', ['pkey', '-in', named.key, '-aes256', '-passout', 'pass:x', '-out', locked]);
  assert.match(check(named.cert, join(dir, 'none')), /none has no key in PEM/);
  assert.match(check(join(dir, 'none'), named.key), /none has no certificate in PEM.*: No such file/);
  assert.match(check(named.cert, local.key), /is not that of the certificate/);
  const rsa = join(dir, 'rsa.key');
  execFileSync('openssl', ['genrsa', '-out', rsa], { stdio: 'ignore' });
  assert.match(check(named.cert, rsa), /rsa\.key is not the key of the certificate/);
  assert.match(check(named.cert, locked), /locked\.key is encrypted/);
  assert.match(check(`${named.cert},${local.cert}`, named.key), /2 certificates and 1 keys/);
  assert.doesNotMatch(check(named.cert, named.key), /tls/);
});
