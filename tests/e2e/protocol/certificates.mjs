// Certificates as authorities issue them: in chains, and for a limited time.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import { dunlin, dunlind } from '../lib/env.mjs';
import { api } from '../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { makeCertificate } from '../lib/tls.mjs';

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

async function startPeer(config) {
  const [peer] = (await startCluster({ peers: 1, config })).peers;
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
    writeFileSync(join(dir, 'check.yaml'), config);
    const { status, stderr } = await run(dunlind, ['--check', '--config', join(dir, 'check.yaml')]).exited;
    assert.equal(status, 0, stderr);
    assert.match(stderr, warning);
  }
  const peer = await startPeer(configOf('expiring'));
  await peer.logged(/ config_warning .* expires on /);
  await reload(peer, configOf('expired'), / certificates_refused .*expired.pem has expired/);
  assert.equal(await statusWith(peer, 'caller'), 200); // which verifies the peer's certificate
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
