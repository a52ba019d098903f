// An empty key set withdraws its keys, and a broken one does not. Unsafe uses of a key set are refused.
import assert from 'node:assert/strict';
import { sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';
import { dunlind, patience } from '../lib/env.mjs';
import { newKeyPair } from '../lib/keys.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { until } from '../lib/wait.mjs';

const { publicKey, privateKey } = newKeyPair('ed25519');
const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
const signed = `${part({ alg: 'EdDSA', kid: 'k' })}.${part({ sub: 'ann', iss: 'login' })}`;
const token = `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}`;
const FULL = JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'k' }] });
const EMPTY = '{"keys":[]}';

async function connects(peer) {
  const raw = new Raw(peer);
  await raw.opened;
  raw.batch({ connect: { token } });
  const end = await Promise.race([raw.closed, raw.reply(1)]);
  raw.close();
  return end.connect !== undefined;
}

const becomes = (peer, good) =>
  until(`the token is ${good ? 'good' : 'refused'}`, patience(10_000), async () => (await connects(peer)) === good);

story('a file', async () => {
  const file = join(scratchDir(), 'set.json');
  const config = `token: {jwks_file: ${file}, audience: none}\n`;
  writeFileSync(file, FULL);
  const [peer] = (await startCluster({ peers: 1, config, extra: ['--set', 'workers=1'] })).peers;
  for (const broken of ['', '{}', '{"keys":null}', '{"keys":[7]}', '{"keys":[{"kty":"RSA"}]}']) {
    writeFileSync(file, broken);
    await reload(peer, config, / reload_refused /);
    assert.ok(await connects(peer), broken);
  }
  writeFileSync(file, EMPTY);
  await reload(peer, config, / config_warning .*has no key/);
  await becomes(peer, false);
});

story('an address', async () => {
  let served = FULL;
  const provider = http.createServer((_req, res) => res.end(served)).unref();
  await new Promise((resolve) => provider.listen(0, '127.0.0.1', resolve));
  const config = `token: {issuer: login, audience: none, jwks_url: "http://127.0.0.1:${provider.address().port}/"}\n`;
  const [peer] = (await startCluster({ peers: 1, config, extra: ['--set', 'workers=1'] })).peers;
  await becomes(peer, true);
  for (const [set, logged, good] of [
    [EMPTY, / jwks_empty /, false],
    [FULL, / jwks_loaded /, true],
    ['{"keys":"none"}', / jwks_failed /, true],
  ]) {
    served = set;
    await reload(peer, config, logged); // which fetches the set at once
    await becomes(peer, good);
  }
  provider.close();
});

story('only a loopback address may serve the set without TLS', async () => {
  // This fetches nothing.
  const check = (host) => run(dunlind, ['--check', '--set', 'token.audience=app', '--set', `token.jwks_url=http://${host}/`]).exited;
  for (const host of ['127.keys.example', '127.0.0.1.example', 'localhost.example'])
    assert.match((await check(host)).stderr, /it must be https/, host);
  for (const host of ['127.0.0.2', '[0:0::1]', 'LOCALHOST'])
    assert.doesNotMatch((await check(host)).stderr, /token\.jwks_url/, host);
});

story('a set needs an audience, also after a reload', async () => {
  const file = join(scratchDir(), 'provider.json');
  writeFileSync(file, FULL);
  const address = 'http://127.0.0.1:1/';
  for (const setting of [`token.jwks_file=${file}`, `token.jwks_url=${address}`]) {
    const { status, stderr } = await run(dunlind, ['--check', '--set', setting, '--set', 'token.issuer=login']).exited;
    assert.equal(status, 78);
    assert.match(stderr, /token\.audience: is required with token\.jwks_.* or to none/);
  }
  const [peer] = (await startCluster({ peers: 1, config: `token: {audience: app, jwks_url: "${address}"}\n` })).peers;
  await reload(peer, `token: {hmac_secret: a secret that is long enough}\n`, / reload_refused /); // the address stays until a restart
});
