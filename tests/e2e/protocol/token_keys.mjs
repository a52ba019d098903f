// Tokens that others sign: public keys in files, and sets of keys from a file and from an address, which change while
// the peer runs.
import assert from 'node:assert/strict';
import { createHmac, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { newKeyPair } from '../lib/keys.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected, Raw } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const dir = scratchDir();
const PAIRS = {
  RS256: newKeyPair('rsa', { modulusLength: 2048 }),
  ES256: newKeyPair('ec', { namedCurve: 'P-256' }),
  EdDSA: newKeyPair('ed25519'),
};
const HASHES = { RS256: 'sha256', ES256: 'sha256', EdDSA: null };

const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

const CLAIMS = { sub: 'anna', iss: 'https://login.test', aud: ['shop', 'dunlin'] };

function tokenOf(alg, { privateKey }, kid, claims = {}) {
  const text = `${part({ alg, kid })}.${part({ ...CLAIMS, ...claims })}`;
  const signature = sign(HASHES[alg], Buffer.from(text), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return `${text}.${signature.toString('base64url')}`;
}

function hmacToken(secret) {
  const text = `${part({ alg: 'HS256' })}.${part(CLAIMS)}`;
  return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`;
}

const jwkOf = ({ publicKey }, kid) => ({ ...publicKey.export({ format: 'jwk' }), kid });

const pem = join(dir, 'es256.pem');
writeFileSync(pem, PAIRS.ES256.publicKey.export({ type: 'spki', format: 'pem' }));
const setFile = join(dir, 'set.json');
writeFileSync(setFile, JSON.stringify({ keys: [jwkOf(PAIRS.EdDSA, 'ed')] }));

let served = { keys: [] };
let asked = 0;
const issuer = http.createServer((_req, res) => {
  asked++;
  res.end(JSON.stringify(served));
});
await new Promise((resolve) => issuer.listen(0, '127.0.0.1', resolve));
issuer.unref();

const secrets = { now: 'the present secret', before: 'the former secret' };
const cluster = await startCluster({
  peers: 1,
  config: () => `
token:
  hmac_secret: ${secrets.now}
  hmac_secret_previous: ${secrets.before}
  public_keys: [${pem}]
  jwks_file: ${setFile}
  issuer: https://login.test
  audience: dunlin
  jwks_url: http://127.0.0.1:${issuer.address().port}/keys.json
`,
});
const [peer] = cluster.peers;

/** Does @token connect? */
async function good(token) {
  const raw = new Raw(peer);
  await raw.opened;
  raw.batch({ connect: { token } });
  const end = await Promise.race([raw.closed, raw.reply(1)]);
  raw.close();
  return end.connect !== undefined;
}

story('keys from all places are good, and others are not', async () => {
  (await connected(peer, { token: tokenOf('ES256', PAIRS.ES256) })).close();
  assert.ok(await good(tokenOf('EdDSA', PAIRS.EdDSA, 'ed')));
  assert.ok(!(await good(tokenOf('EdDSA', PAIRS.EdDSA, 'other'))));
  assert.ok(await good(hmacToken(secrets.now)));
  assert.ok(await good(hmacToken(secrets.before)));
  assert.ok(!(await good(tokenOf('RS256', PAIRS.RS256, 'rsa'))));
  assert.ok(!(await good(tokenOf('ES256', newKeyPair('ec', { namedCurve: 'P-256' })))));
});

story('tokens for others are refused', async () => {
  const of = (claims) => good(tokenOf('EdDSA', PAIRS.EdDSA, 'ed', claims));
  assert.ok(await of({ aud: 'dunlin' }));
  for (const claims of [{ aud: 'shop' }, { aud: [] }, { aud: null }, { aud: 7 }, { iss: 'https://other.test' }])
    assert.ok(!(await of(claims)), JSON.stringify(claims));
});

/** An official client with @token, and how it fares. */
function comer(token) {
  const client = new Centrifuge(peer.ws, { token, websocket: WebSocket, minReconnectDelay: 100, maxReconnectDelay: 500 });
  const fate = { connected: false, closed: undefined };
  client.on('connected', () => {
    fate.connected = true;
  });
  client.on('disconnected', ({ code }) => {
    fate.closed = code;
  });
  client.connect();
  return { client, fate };
}

story('an issuer without keys is asked again, and its keys are used without a restart', async () => {
  await peer.logged(/jwks_failed .* no JSON Web Key Set with a public key/);
  const early = comer(tokenOf('RS256', PAIRS.RS256, 'rsa'));
  const events = `${peer.url}/events/news?token=${tokenOf('RS256', PAIRS.RS256, 'rsa')}`;
  assert.equal((await fetch(events)).status, 503);
  served = { keys: [jwkOf(PAIRS.RS256, 'rsa')] };
  await until('the set is used', 30_000, () => good(tokenOf('RS256', PAIRS.RS256, 'rsa')));
  assert.ok(asked >= 2);
  await until('who came too early is in', 10_000, () => early.fate.connected);
  assert.equal(early.fate.closed, undefined);
  early.client.disconnect();
  peer.signal('SIGHUP'); // which reads the files, and keeps the set
  await peer.logged(/reloaded/);
  assert.ok(await good(tokenOf('RS256', PAIRS.RS256, 'rsa')));
  assert.ok(await good(tokenOf('ES256', PAIRS.ES256)));
  // A new key of the issuer is good as soon as a token names it, and one that it does not know is refused.
  served = { keys: [...served.keys, jwkOf(PAIRS.ES256, 'next')] };
  const next = comer(tokenOf('ES256', PAIRS.ES256, 'next'));
  await until('the new key is used', 30_000, () => next.fate.connected);
  next.client.disconnect();
  const stranger = comer(tokenOf('RS256', newKeyPair('rsa', { modulusLength: 2048 }), 'unknown'));
  await until('it is refused for good', 30_000, () => stranger.fate.closed === 3500);
  issuer.close();
});
