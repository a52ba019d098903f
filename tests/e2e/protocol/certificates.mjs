// Certificates as authorities issue them: in chains, and for a limited time.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { join } from 'node:path';
import tls from 'node:tls';
import { SignJWT } from 'jose';
import { dunlin, dunlind } from '../lib/env.mjs';
import { api } from '../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const dir = scratchDir();
const openssl = (words) => execFileSync('openssl', words.split(' '), { cwd: dir, stdio: 'pipe' });
const read = (name) => readFileSync(join(dir, name), 'utf8');
const chain = (...names) => names.map((name) => read(`${name}.pem`)).join('');
const daysFromNow = (days) => `${new Date(Date.now() + days * 86_400_000).toISOString().replace(/\D/g, '').slice(0, 14)}Z`;

writeFileSync(join(dir, 'index'), '');
writeFileSync(
  join(dir, 'ca.conf'),
  '[ca]\ndefault_ca=all\n[all]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=names\n' +
    '[names]\ncommonName=supplied\n[authority]\nbasicConstraints=critical,CA:TRUE\n' +
    '[leaf]\nsubjectAltName=IP:127.0.0.1\n[cipher]\nkeyUsage=keyAgreement\n[both]\nkeyUsage=digitalSignature,keyCertSign\n',
);

/** Makes NAME.pem and NAME.key. It is valid from day @from to day @to. */
function issue(name, issuer, kind, [from, to] = [-1, 90]) {
  openssl(`req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out request -subj /CN=${name}`);
  openssl(
    `ca -batch -notext -config ca.conf -extensions ${kind} -cert ${issuer}.pem -keyfile ${issuer}.key -in request ` +
      `-out ${name}.pem -startdate ${daysFromNow(from)} -enddate ${daysFromNow(to)}`,
  );
}

makeCertificate(dir, 'root', { days: 90 });
issue('ours', 'root', 'authority');
issue('theirs', 'root', 'authority');
issue('caller', 'ours', 'leaf');
issue('stranger', 'theirs', 'leaf');
issue('server', 'root', 'leaf');
issue('expired', 'root', 'leaf', [-90, -1]);
issue('expiring', 'root', 'leaf', [-80, 10]);
issue('future', 'root', 'leaf', [2, 90]);
issue('cipher', 'root', 'cipher');

const KEY = 'a key of the API for this test';
const configOf = (name, ca = 'ours') =>
  `client: {tls: {cert: ${name}.pem, key: ${name}.key}}\napi: {key: ${KEY}, client_ca: ${ca}.pem}\n`;

async function startPeer(config, env) {
  const [peer] = (await startCluster({ peers: 1, config, env })).peers;
  peer.url = peer.url.replace('http:', 'https:');
  return peer;
}

async function statusWith(peer, ...names) {
  const agent = new https.Agent({ cert: chain(...names), key: read(`${names[0]}.key`) });
  return (await api(peer, 'info', {}, { agent, headers: { 'X-API-Key': KEY } })).status;
}

story('an intermediate authority admits its own callers, and no others of its root', async () => {
  const peer = await startPeer(configOf('server'));
  assert.equal(await statusWith(peer, 'caller'), 200);
  assert.equal(await statusWith(peer, 'caller', 'ours', 'root'), 200);
  assert.notEqual(await statusWith(peer, 'stranger', 'theirs', 'root'), 200);
  assert.notEqual(await statusWith(peer, 'server', 'root'), 200);
  assert.ok(!peer.log.some((line) => / config_warning .*certificate/.test(line)));
});

story('expiry is reported by --check, at the start and at a reload', async () => {
  for (const [config, warning] of [
    [configOf('expired'), /client.tls.cert: certificate 1 of .*expired.pem \(\/CN=expired\) expired on 20/],
    [configOf('expiring'), /expiring.pem .* expires on 20/],
    [configOf('future'), /future.pem .* is not valid before 20/],
    [configOf('server', 'expired'), /api.client_ca: .* expired on 20/],
  ]) {
    const { status, stderr } = await check(config);
    assert.equal(status, 0, stderr);
    assert.match(stderr, warning);
  }
  const peer = await startPeer(configOf('expiring'));
  await peer.logged(/ config_warning .* expires on /);
  await reload(peer, configOf('expired'), / certificates_refused .*expired.pem \(\/CN=expired\) expired on /);
  assert.equal(await statusWith(peer, 'caller'), 200); // which verifies the peer's certificate
});

/** Writes NAME.pem with the chain of @names, and NAME.key with the key of the first. */
function bundle(name, ...names) {
  writeFileSync(join(dir, `${name}.key`), read(`${names[0]}.key`));
  writeFileSync(join(dir, `${name}.pem`), chain(...names));
  return name;
}

async function findingsOf(peer) {
  const { findings } = (await peer.status()).health;
  return findings.filter(({ code }) => code.startsWith('certificate'));
}

const finds = (peer, wanted) => until(wanted, 40_000, async () => (await findingsOf(peer)).find(({ code }) => code === wanted));

async function check(config) {
  writeFileSync(join(dir, 'check.yaml'), config);
  return run(dunlind, ['--check', '--config', join(dir, 'check.yaml')]).exited;
}

story('an intermediate that expires is named everywhere, until it is renewed', async () => {
  issue('ending', 'root', 'authority', [-300, 2]);
  issue('below', 'ending', 'leaf');
  issue('ended', 'root', 'authority', [-300, -1]);
  issue('orphan', 'ended', 'leaf');
  issue('coming', 'root', 'authority', [1, 300]);
  issue('early', 'coming', 'leaf');
  issue('good', 'ours', 'leaf');
  const config = configOf(bundle('served', 'orphan', 'ended'));
  const named = /certificate 2 of \S*served.pem \(\/CN=ended\) expired on 20/;
  assert.match((await check(config)).stderr, named);
  const peer = await startPeer(config);
  assert.match((await finds(peer, 'certificate_expired')).reason, named);
  await peer.logged(/ certificate_expired .*CN=ended/);
  assert.ok(Number(/^dunlin_tls_certificate_expiry_seconds (\d+)/m.exec(await peer.metrics())[1]) < Date.now() / 1000);
  const status = await run(dunlin, ['status', '--server', peer.admin, '--fail-on', 'warning']).exited;
  assert.notEqual(status.status, 0);
  assert.match(status.stdout, /CN=ended/);
  const refused = await run(dunlin, ['pub', '--server', peer.url, '--ca', join(dir, 'root.pem'), 'news', '1']).exited;
  assert.match(refused.stderr, /certificate has expired \(\/CN=ended\)/);

  bundle('served', 'below', 'ending');
  assert.match((await finds(peer, 'certificate_expiring')).reason, /CN=ending\) expires on /);
  await reload(peer, configOf(bundle('back', 'orphan', 'ended')), / certificates_refused .*CN=ended/);
  await reload(peer, configOf(bundle('ahead', 'early', 'coming')), / certificate_not_yet_valid .*CN=coming/);
  assert.match((await finds(peer, 'certificate_expired')).remedy, /clock/);
  bundle('ahead', 'good', 'root', 'ended', 'ours');
  await until('all is well', 40_000, async () => (await findingsOf(peer)).length === 0);
  assert.equal(await statusWith(peer, 'caller'), 200);
  assert.doesNotMatch((await check(configOf('ahead'))).stderr, /certificate/);
});

story('a certificate for one day raises no alarm, and a chain that is upside down is explained', async () => {
  issue('daily', 'root', 'leaf', [-0.5, 0.5]);
  const peer = await startPeer(configOf('daily'));
  assert.deepEqual(await findingsOf(peer), []);
  assert.ok(!peer.log.some((line) => /certificate/.test(line)));
  writeFileSync(join(dir, 'turned.pem'), chain('ours', 'caller'));
  writeFileSync(join(dir, 'turned.key'), read('caller.key'));
  assert.match((await check(configOf('turned'))).stderr, /turned.pem begins with an authority \(\/CN=ours\)/);
});

story('a renewed chain waits until it is valid, and a chain that is cut off is explained', async () => {
  const peer = await startPeer(configOf(bundle('waiting', 'good', 'ours')));
  bundle('waiting', 'early', 'coming');
  await peer.logged(/ renewal_failed .*CN=coming.* not valid yet/, 60_000);
  assert.equal(await statusWith(peer, 'caller'), 200);
  writeFileSync(join(dir, `${bundle('cut', 'good')}.pem`), chain('good', 'ours').slice(0, -100));
  assert.match((await check(configOf('cut'))).stderr, /cut.pem has a certificate after the first that is damaged/);
  assert.match((await check(configOf('expired'))).stderr, /expired on .*; renew it$/m);
});

story('a file of authorities gets a warning when its last one has ended', async () => {
  assert.match((await check('backend: {ca_file: expired.pem}\n')).stderr, /backend.ca_file: .*CN=expired\) expired on/);
  assert.doesNotMatch((await check(`backend: {ca_file: ${bundle('mixed', 'expired', 'ours')}.pem}\n`)).stderr, /expired on/);
});

/** Calls the API as @name on a new connection, which resumes @session if it can. */
async function callAs(peer, name, session) {
  const socket = tls.connect({ host: '127.0.0.1', port: peer.ports.client, cert: chain(name), key: read(`${name}.key`), session });
  const agent = Object.assign(new https.Agent(), { createConnection: () => socket });
  const result = {};
  socket.on('session', (ticket) => (result.ticket = ticket)).on('secureConnect', () => (result.resumed = socket.isSessionReused()));
  result.status = (await api(peer, 'info', {}, { agent, headers: { 'X-API-Key': KEY } })).status;
  return result;
}

story('the end of api.client_ca is a finding, and no ticket outlives it', async () => {
  const peer = await startPeer(configOf('server'));
  await until('tickets are made', 20_000, async () => (await callAs(peer, 'caller')).ticket);
  let second;
  // A slow machine needs an authority that lasts longer.
  for (let seconds = 3; second?.status !== 200; seconds *= 2) {
    assert.ok(seconds < 30, 'the caller is never admitted');
    const [authority, caller] = [`brief${seconds}`, `guest${seconds}`];
    issue(authority, 'root', 'authority', [-1, seconds / 86_400]);
    issue(caller, authority, 'leaf');
    await reload(peer, configOf('server', authority), new RegExp(` certificate_expir.*CN=${authority}`));
    second = { caller, ...(await callAs(peer, caller, (await callAs(peer, caller)).ticket)) };
  }
  assert.ok(second.resumed);
  assert.match((await finds(peer, 'certificate_expired')).reason, /CN=brief.* API callers are refused/);
  assert.equal((await callAs(peer, second.caller, second.ticket)).status, 403);
});

story('a peer that cannot take keys over says so once, and serves', async () => {
  writeFileSync(join(dir, 'old.cnf'), 'openssl_conf=init\n[init]\nssl_conf=ssl\n[ssl]\nsystem_default=all\n[all]\nMaxProtocol=TLSv1.2\n');
  const lines = (peer) => peer.log.filter((line) => line.includes(' tls_stays_with_openssl ')).length;
  const peer = await startPeer(configOf('server'), { OPENSSL_CONF: join(dir, 'old.cnf') });
  assert.equal(await statusWith(peer, 'caller'), 200);
  assert.equal(lines(peer), 1);
  assert.equal(lines(await startPeer(configOf('server'))), 0);
});

story('an openssl.cnf that allows no TLS is an error of the configuration, at a peer and in the tool', async () => {
  writeFileSync(join(dir, 'legacy.cnf'), 'openssl_conf=init\n[init]\nproviders=all\n[all]\nlegacy=old\n[old]\nactivate=1\n');
  writeFileSync(join(dir, 'check.yaml'), configOf('server'));
  const peer = await startPeer(configOf('server'));
  for (const [program, ...words] of [
    [dunlind, '--check', '--config', join(dir, 'check.yaml')],
    [dunlin, 'pub', '--server', peer.url, 'news', '1'],
  ]) {
    const { status, stderr } = await run(program, words, { env: { OPENSSL_CONF: join(dir, 'legacy.cnf') } }).exited;
    assert.equal(status, 78, stderr);
    assert.match(stderr, /OpenSSL cannot set up TLS .* openssl.cnf/);
  }
});

story('of a chain in token.public_keys, the authorities sign no tokens', async () => {
  writeFileSync(join(dir, 'signers.pem'), chain('caller', 'ours', 'root', 'server', 'cipher'));
  const [peer] = (await startCluster({ peers: 1, config: 'token: {public_keys: signers.pem}\n' })).peers;
  for (const [name, good] of Object.entries({ caller: true, ours: false, root: false, server: true, cipher: false })) {
    const token = await new SignJWT({ sub: 'ann' }).setProtectedHeader({ alg: 'ES256' }).sign(createPrivateKey(read(`${name}.key`)));
    const raw = await new Raw(peer).opened;
    raw.batch({ connect: { token } });
    if (good) assert.ok((await raw.reply(1)).connect, name);
    else assert.equal((await raw.end()).code, 3500, name);
    raw.close();
  }
  for (const number of [2, 3, 5]) await peer.logged(new RegExp(`signers.pem: key ${number} is left out`));
});

story('the only certificate of a file counts, also behind its private key', async () => {
  issue('alone', 'root', 'both');
  writeFileSync(join(dir, 'pair.pem'), read('alone.key') + chain('alone'));
  const { status, stderr } = await run(dunlind, ['--print-config', '--set', `token.public_keys=${join(dir, 'pair.pem')}`]).exited;
  assert.equal(status, 0, stderr);
  assert.doesNotMatch(stderr, /key 2/);
});
