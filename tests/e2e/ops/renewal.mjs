// Renewed certificates and keys take effect without a signal. The files lie as in a Secret that
// Kubernetes mounts: each is a link into ..data, which is a link to the folder of one version.
import assert from 'node:assert/strict';
import { randomBytes, sign, X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import tls from 'node:tls';
import { api } from '../lib/http.mjs';
import { newKeyPair } from '../lib/keys.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected, jwt, Raw } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const dir = scratchDir();
const at = (name) => join(dir, name);
const secret = () => randomBytes(32).toString('hex');
const clusterKey = secret();
let versions = 0;

function pair(name) {
  const { cert, key } = makeCertificate(dir, `${name}${versions}`);
  return { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
}

function signer(kid) {
  const { publicKey, privateKey } = newKeyPair('ed25519');
  const text = [{ alg: 'EdDSA', kid }, { sub: 'u' }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return { publicKey, token: `${text}.${sign(null, Buffer.from(text), privateKey).toString('base64url')}` };
}

function newVersion() {
  const [server, caller, pem, set] = [pair('server'), pair('caller'), signer(), signer('k')];
  const files = {
    'tls.crt': server.cert,
    'tls.key': server.key,
    'ca.crt': caller.cert,
    'api.key': secret(),
    'billing.key': secret(),
    'token.secret': secret(),
    'token.pem': pem.publicKey.export({ type: 'spki', format: 'pem' }),
    'jwks.json': JSON.stringify({ keys: [{ ...set.publicKey.export({ format: 'jwk' }), kid: 'k' }] }),
    'cluster.key': versions++ === 0 ? clusterKey : `${clusterKey}\n${secret()}\n`,
  };
  return { files, caller, tokens: [jwt(files['token.secret'], { sub: 'u' }), pem.token, set.token] };
}

function mount(files) {
  const folder = `..${secret()}`;
  mkdirSync(at(folder));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, folder, name), text, { mode: 0o600 });
  symlinkSync(folder, at('..data_tmp'));
  renameSync(at('..data_tmp'), at('..data'));
}

const first = newVersion();
mount(first.files);
for (const name of Object.keys(first.files)) symlinkSync(`..data/${name}`, at(name));
const settings = {
  cluster: { key_file: at('cluster.key') },
  api: { key_file: at('api.key'), client_ca: at('ca.crt'), keys: { billing_file: at('billing.key') }, scopes: { billing: 'channels' } },
  token: { hmac_secret_file: at('token.secret'), public_keys: [at('token.pem')], jwks_file: at('jwks.json'), audience: 'none' },
};
const cluster = await startCluster({ peers: 1, config: JSON.stringify(settings), tls: { cert: at('tls.crt'), key: at('tls.key') } });
const [peer] = cluster.peers;

const serves = ({ files }) =>
  new Promise((resolve, reject) => {
    const socket = tls.connect({ port: peer.ports.client, host: '127.0.0.1' }, () => {
      resolve(socket.getPeerCertificate().fingerprint256 === new X509Certificate(files['tls.crt']).fingerprint256);
      socket.destroy();
    });
    socket.on('error', reject);
  });
const statusOf = async ({ caller }, key) => (await api(peer, 'channels', {}, { agent: new Agent(caller), headers: { 'X-API-Key': key } })).status;
async function admits(token) {
  const raw = await new Raw(peer).opened;
  raw.batch({ connect: { token } });
  await until('it replies or closes', 10_000, () => raw.replies.length > 0 || raw.socket.readyState !== raw.socket.OPEN);
  raw.close();
  return raw.replies[0]?.connect !== undefined;
}
const becomes = (what, check) => until(what, 20_000, check, { every: 200 });
const second = newVersion();

story('every file takes effect when the link is swapped, and an edited configuration does not', async () => {
  const held = await connected(peer, { token: first.tokens[0] });
  cluster.config = JSON.stringify({ ...settings, token: { ...settings.token, audience: 'nobody' } });
  cluster.configFile(peer);
  const began = Date.now();
  mount(second.files);
  for (const kind of ['tls', 'token', 'api', 'cluster']) await peer.logged(new RegExp(` renewed kind=${kind} `), 20_000);
  console.log(`all were renewed after ${Date.now() - began} ms`);
  assert.ok(await serves(second));
  for (const name of ['api.key', 'billing.key']) {
    await becomes(`the new ${name} works`, async () => (await statusOf(second, second.files[name])) === 200);
    assert.equal(await statusOf(second, first.files[name]), 401);
  }
  assert.equal(await statusOf(first, second.files['api.key']), 403);
  for (const token of second.tokens) assert.ok(await admits(token));
  for (const token of first.tokens) assert.ok(!(await admits(token)));
  await becomes('it has both cluster keys', async () => (await peer.metrics()).match(/code="key_rotation".* 1$/m));
  assert.equal((await held.end()).code, 3005);
});

story('while files are half written, their old content stays, and holds up no other kind', async () => {
  const third = newVersion();
  const half = (text) => text.slice(0, text.length / 2);
  const bundle = third.files['token.pem'] + second.files['token.pem'];
  mount({ ...second.files, 'tls.crt': third.files['tls.crt'], 'token.pem': third.files['token.pem'] + half(second.files['token.pem']), 'api.key': third.files['api.key'] });
  await becomes('the API key works', async () => (await statusOf(second, third.files['api.key'])) === 200);
  assert.ok(await serves(second));
  for (const token of second.tokens) assert.ok(await admits(token));
  assert.ok(!(await admits(third.tokens[1])));

  writeFileSync(at('tls.key'), third.files['tls.key']);
  writeFileSync(at('token.pem'), bundle);
  await becomes('the new pair is used', () => serves(third));
  await becomes('the new public key is used', () => admits(third.tokens[1]));
  assert.deepEqual(peer.log.filter((line) => / error | reloaded /.test(line)), []);
});
