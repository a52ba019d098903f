// Identity providers as they are: keys and tokens that the library jose makes, in the encodings that others publish;
// keys that change; addresses that redirect.
import assert from 'node:assert/strict';
import { constants, sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { Centrifuge } from 'centrifuge';
import { CompactSign, SignJWT, exportJWK, exportSPKI } from 'jose';
import WebSocket from 'ws';
import { dunlind } from '../lib/env.mjs';
import { newKeyPair } from '../lib/keys.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, inSeconds } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const TRY_AGAIN = 100;
const [rsa, otherRsa] = [0, 1].map(() => newKeyPair('rsa', { modulusLength: 2048 }));
const newEc = (namedCurve = 'P-256') => newKeyPair('ec', { namedCurve });
const jwk = async (pair, more) => ({ ...(await exportJWK(pair.publicKey)), ...more });
const token = (pair, alg, kid, claims = { sub: 'ann' }) =>
  new SignJWT(claims).setProtectedHeader({ alg, kid }).sign(pair.privateKey);

/** For what jose refuses to write. */
function tokenByHand(header, hash, key, encode = (bytes) => bytes.toString('base64url')) {
  const text = [header, { sub: 'anne' }].map((part) => encode(Buffer.from(JSON.stringify(part)))).join('.');
  return `${text}.${encode(sign(hash, Buffer.from(text), key))}`;
}

function file(name, content) {
  writeFileSync(join(scratchDir(), name), content);
  return name; // the configuration lies beside it
}

async function startPeer(tokenKeys, env) {
  const config = JSON.stringify({ token: { audience: 'none', ...tokenKeys }, workers: 2, namespaces: [{ name: '' }] });
  return (await startCluster({ peers: 1, config, env })).peers[0];
}

/** 'ok', or the code of the error or of the close. */
async function outcome(peer, text) {
  const raw = await new Raw(peer).opened;
  raw.batch({ connect: { token: await text } });
  const reply = new Promise((resolve) => raw.socket.once('message', (data) => resolve(JSON.parse(data))));
  const end = await Promise.race([raw.closed, reply]);
  raw.close();
  return end.connect ? 'ok' : (end.error ?? end).code;
}

/** The first outcome that is not "try again". */
const finalOutcome = (peer, text) =>
  until('a final answer', 30_000, async () => {
    const got = await outcome(peer, text);
    return got !== TRY_AGAIN && got;
  }, { every: 100 });

async function listen(server, scheme = 'http') {
  await new Promise((resolve) => server.unref().listen(0, '127.0.0.1', resolve));
  return `${scheme}://127.0.0.1:${server.address().port}`;
}

/** Serves .keys as they are when a request arrives. While .held is a list, the responses wait in it. */
async function startProvider(keys) {
  const provider = { keys, asked: 0, status: 200, held: undefined };
  const server = http.createServer((_req, res) => {
    const body = JSON.stringify({ keys: provider.keys });
    const send = () => res.writeHead(provider.status).end(body);
    provider.asked++;
    if (provider.held) provider.held.push(send);
    else send();
  });
  provider.url = await listen(server);
  provider.peer = await startPeer({ jwks_url: provider.url });
  await provider.peer.logged(/ jwks_loaded /);
  return provider;
}

story('a key that was published just after a fetch is never refused for good', async () => {
  const provider = await startProvider([await jwk(rsa, { kid: 'one' })]);
  for (const kid of ['two', 'two', undefined]) {
    // a new kid, a new key under that kid, and a key without one
    const pair = newEc();
    provider.keys = [await jwk(pair, { kid })];
    assert.equal(await finalOutcome(provider.peer, token(pair, 'ES256', kid)), 'ok', kid);
  }
});

story('a fetch that began before the token came, or that failed, proves nothing', async () => {
  const provider = await startProvider([await jwk(rsa, { kid: 'one' })]);
  const [pair, forger] = [newEc(), newEc()];
  const [good, forged] = [await token(pair, 'ES256', 'two'), await token(forger, 'ES256', 'two')];
  const held = (provider.held = []);
  assert.equal(await outcome(provider.peer, forged), TRY_AGAIN);
  await until('it fetches', 10_000, () => held.length === 1);
  provider.keys = [await jwk(pair, { kid: 'two' })];
  assert.equal(await outcome(provider.peer, good), TRY_AGAIN);
  held[0](); // the old set
  assert.equal(await finalOutcome(provider.peer, forged), 3500);
  assert.equal(await outcome(provider.peer, good), TRY_AGAIN);
  await until('it fetches again', 10_000, () => held.length === 2);
  provider.held = undefined;
  held[1]();
  assert.equal(await finalOutcome(provider.peer, good), 'ok');

  provider.status = 404;
  const unknown = await token(forger, 'ES256', 'three');
  assert.equal(await outcome(provider.peer, unknown), TRY_AGAIN);
  await provider.peer.logged(/ jwks_failed .* is 404/, 20_000);
  assert.deepEqual([await outcome(provider.peer, unknown), await outcome(provider.peer, good)], [TRY_AGAIN, 'ok']);
});

story('each token of a crowd gets its final answer after one fetch', async () => {
  const provider = await startProvider([await jwk(rsa, { kid: 'one' })]);
  const withdrawn = newEc();
  const crowd = Array.from({ length: 1000 }, (_, i) => token(withdrawn, 'ES256', 'two', { sub: `user${i}` }));
  for (const text of crowd) assert.equal(await outcome(provider.peer, text), TRY_AGAIN);
  // The crowd has used up the fetches that tokens may cause, so a reload forces one.
  provider.peer.signal('SIGHUP');
  assert.equal(await finalOutcome(provider.peer, crowd.at(-1)), 3500);
  for (const text of crowd) assert.equal(await outcome(provider.peer, text), 3500);
});

story('forged tokens cause few fetches', async () => {
  const provider = await startProvider([await jwk(rsa, { kid: 'one' })]);
  const [forger, start] = [newEc(), performance.now()];
  for (let i = 0; i < 30; i++) assert.equal(await outcome(provider.peer, token(forger, 'ES256', `k${i}`)), TRY_AGAIN);
  assert.ok(provider.asked <= 1 + 3 + Math.ceil((performance.now() - start) / 10_000), `${provider.asked} fetches`);
});

story('the SDK refreshes through a rotation, with a signer whose clock is ahead', async () => {
  const provider = await startProvider([await jwk(rsa, { kid: 'one' })]);
  const pair = newEc();
  const replies = [];
  class NotingSocket extends WebSocket {
    constructor(...args) {
      super(...args);
      this.on('message', (data) => replies.push(JSON.parse(data)));
    }
  }
  const client = new Centrifuge(provider.peer.ws, {
    websocket: NotingSocket,
    token: await token(rsa, 'RS256', 'one', { sub: 'ann', exp: inSeconds(5) }),
    getToken: async () => {
      provider.keys = [await jwk(pair, { kid: 'one' })];
      return token(pair, 'ES256', 'one', { sub: 'ann', nbf: inSeconds(2), exp: inSeconds(600) });
    },
  });
  client.on('error', () => {}).connect();
  await until('it is refreshed', 40_000, () => replies.some((reply) => reply.refresh));
  assert.equal(replies.filter((reply) => reply.connect).length, 1);
  client.disconnect();
});

async function ecWithLeadingZero() {
  for (;;) {
    const pair = newEc('P-521'); // every second one of this curve has it
    if (Buffer.from((await jwk(pair)).x, 'base64url')[0] === 0) return pair;
  }
}

story('keys are taken however they are encoded, and the rest is named', async () => {
  const [short, ed] = [await ecWithLeadingZero(), newKeyPair('ed25519')];
  const recode = async (pair, kid, member, change) => {
    const key = await jwk(pair, { kid });
    return { ...key, [member]: change(Buffer.from(key[member], 'base64url')) };
  };
  const signedNumber = (bytes) => Buffer.concat([Buffer.of(0), bytes]).toString('base64url');
  const unused = {
    enc: await jwk(otherRsa, { use: 'enc' }),
    ops: await jwk(otherRsa, { key_ops: ['encrypt', 'wrapKey'] }),
    oaep: await jwk(otherRsa, { alg: 'RSA-OAEP' }),
    weak: await jwk(newKeyPair('rsa', { modulusLength: 1024 })),
    koblitz: await jwk(newEc('secp256k1')),
    secret: { kty: 'oct', k: 'c2VjcmV0' },
    broken: { kty: 'RSA', n: '!', e: 'AQAB' },
  };
  const keys = [
    await recode(rsa, 'padded', 'n', (bytes) => bytes.toString('base64')),
    await recode(rsa, 'signed', 'n', signedNumber),
    await recode(short, 'short', 'x', (bytes) => bytes.subarray(1).toString('base64url')),
    await recode(short, 'long', 'y', signedNumber),
    await jwk(rsa, { kid: 'pss', alg: 'PS256', key_ops: ['verify'] }),
    await jwk(rsa, { kid: 7 }),
    await jwk(ed, { kid: 'ed', alg: 'Ed25519' }),
    ...Object.entries(unused).map(([kid, key]) => ({ ...key, kid })),
  ];
  const peer = await startPeer({ jwks_file: file('set.json', `\ufeff${JSON.stringify({ keys }, null, '\t')}\r\n`) });
  const longSalt = { key: rsa.privateKey, padding: constants.RSA_PKCS1_PSS_PADDING };
  const withPadding = (bytes) => bytes.toString('base64').replaceAll('+', '-').replaceAll('/', '_');
  const good = [
    token(rsa, 'RS256', 'padded'),
    token(rsa, 'PS512', 'signed'),
    token(short, 'ES512', 'short'),
    token(short, 'ES512', 'long'),
    token(rsa, 'PS256', 'pss'),
    token(rsa, 'RS384', '7'),
    token(ed, 'EdDSA', 'ed'),
    tokenByHand({ alg: 'Ed25519', kid: 'ed' }, null, ed.privateKey),
    tokenByHand({ alg: 'PS256', kid: 'pss' }, 'sha256', longSalt),
    tokenByHand({ alg: 'RS256', kid: 7 }, 'sha256', rsa.privateKey, withPadding),
  ];
  for (const [i, text] of good.entries()) assert.equal(await outcome(peer, text), 'ok', `token ${i}`);
  assert.equal(await outcome(peer, token(rsa, 'RS256', 'pss')), 3500);
  for (const kid of ['enc', 'ops', 'oaep', undefined]) assert.equal(await outcome(peer, token(otherRsa, 'RS256', kid)), 3500, kid);
  const fetching = (await startProvider(keys)).peer;
  for (const kid of Object.keys(unused)) {
    await peer.logged(new RegExp(` config_warning .*\\(kid ${kid}\\) is left out: it`));
    await fetching.logged(new RegExp(` jwks_key_unused .*\\(kid ${kid}\\) is left out: it`));
  }
});

story('every key of a PEM file counts', async () => {
  const [ec, inline] = [newEc(), newEc()];
  const pss = newKeyPair('rsa-pss', { modulusLength: 2048, hashAlgorithm: 'sha256' });
  const blocks = [
    (await exportSPKI(rsa.publicKey)).replaceAll('\n', '\r'),
    '-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n',
    otherRsa.publicKey.export({ type: 'pkcs1', format: 'pem' }).replaceAll('\n', '\r\n'),
    (await exportSPKI(ec.publicKey)).replace(/^/gm, '    '),
    pss.publicKey.export({ type: 'spki', format: 'pem' }),
  ];
  const peer = await startPeer({ public_keys: [file('keys.pem', `\ufeff${blocks.join('\n')}`), await exportSPKI(inline.publicKey)] });
  const good = [token(rsa, 'PS256'), token(otherRsa, 'RS256', 'any'), token(ec, 'ES256'), token(inline, 'ES256')];
  good.push(tokenByHand({ alg: 'PS256' }, 'sha256', pss.privateKey));
  for (const [i, text] of good.entries()) assert.equal(await outcome(peer, text), 'ok', `token ${i}`);
  await peer.logged(/ config_warning .*keys.pem: key 2 is left out: it is damaged/);

  const check = async (key, name, text) =>
    (await run(dunlind, ['--check', '--set', 'token.audience=app', '--set', `token.${key}=${join(scratchDir(), file(name, text))}`]).exited).stderr;
  assert.match(await check('public_keys', 'nine.pem', blocks[0].repeat(9)), /9 keys for RS256 have no kid, and only the first 8/);
  assert.doesNotMatch(await check('public_keys', 'wide.pem', Buffer.from(`\ufeff${blocks[0]}`, 'utf16le')), /wide.pem/);
  assert.match(await check('public_keys', 'key.der', pss.publicKey.export({ type: 'spki', format: 'der' })), /binary.*convert DER/);
  assert.match(await check('jwks_file', 'comma.json', '{"keys": [\n{},]}'), /invalid JSON at line 2, column 4/);
});

story('a key may stand on one line, and one that is commented out signs nothing', async () => {
  const pairs = await Promise.all(Array.from({ length: 5 }, newEc));
  const pems = await Promise.all(pairs.map((pair) => exportSPKI(pair.publicKey)));
  const lines = ['\\r\\n', ' ', ''].map((end, i) => pems[i].replaceAll('\n', end));
  const peer = await startPeer({ public_keys: [file('lines.pem', [...lines, `#${pems[3]}`, `# ${pems[4].replaceAll('\n', '\\n')}`].join('\n'))] });
  for (const [i, pair] of pairs.entries()) assert.equal(await outcome(peer, token(pair, 'ES256')), i < 3 ? 'ok' : 3500, `key ${i}`);
});

story('the description of a provider is told from its keys', async () => {
  const url = await listen(http.createServer((_, res) => res.end('{"jwks_uri":"https://login.example/keys"}')));
  await (await startPeer({ jwks_url: url })).logged(/ jwks_failed .*set token.jwks_url to its jwks_uri/);
});

story('claims come as libraries write them, and the log names a wrong one', async () => {
  const peer = await startPeer({ public_keys: [await exportSPKI(rsa.publicKey)], audience: 'app', issuer: 'login' });
  const of = (claims) =>
    new CompactSign(Buffer.from(JSON.stringify({ sub: 'ann', aud: 'app', iss: 'login', ...claims })))
      .setProtectedHeader({ alg: 'RS256' })
      .sign(rsa.privateKey);
  const unset = { sub: null, channel: null, channels: null, subs: null, info: null, exp: null, nbf: null };
  for (const claims of [unset, { channel: '', subs: [] }, { exp: `${inSeconds(60)}.25` }, { nbf: inSeconds(20) }])
    assert.equal(await outcome(peer, of(claims)), 'ok', JSON.stringify(claims));
  const far = await connected(peer, { token: await of({ exp: 253402300799, subs: { a: [] } }) });
  assert.ok(far.result.ttl < 2 ** 31 && 'a' in far.result.subs, JSON.stringify(far.result));
  assert.ok(!peer.log.some((line) => line.includes('token_refused')));
  for (const [claim, value, code] of [
    ['sub', 7, 3500],
    ['channels', 'a', 3500],
    ['aud', ['other'], 3500],
    ['iss', 'login/', 3500],
    ['nbf', inSeconds(600), 109],
    ['exp', 1, 109],
    ['expire_at', 1, 110],
  ]) {
    assert.equal(await outcome(peer, of({ [claim]: value })), code, claim);
    await peer.logged(new RegExp(` token_refused claim=${claim} `));
  }
  await peer.logged(/ claim=iss value="\\"login\/\\"" /);
  far.batch({ subscribe: { channel: 'b', token: await of({ channel: 'c' }) } });
  await peer.logged(/ token_refused claim=channel .*subscribes to/);
  far.close();
});

story('without an audience of ours, a public key admits only tokens that name none', async () => {
  const secret = 'a secret that only our backend has';
  const keys = { hmac_secret: secret, public_keys: [await exportSPKI(rsa.publicKey)] };
  for (const audience of [undefined, 'none']) {
    const peer = await startPeer({ ...keys, audience });
    const of = (aud) => token(rsa, 'RS256', undefined, { sub: 'ann', aud });
    for (const aud of [undefined, null, '', []]) assert.equal(await outcome(peer, of(aud)), 'ok', JSON.stringify(aud));
    for (const aud of ['shop', ['shop'], 'none']) assert.equal(await outcome(peer, of(aud)), 3500, JSON.stringify(aud));
    await peer.logged(/ token_refused claim=aud .*token\.audience/);
    assert.equal(await outcome(peer, token({ privateKey: Buffer.from(secret) }, 'HS256', undefined, { sub: 'ann', aud: 'shop' })), 'ok');
  }
});

story('a redirect is followed, but not for ever, and not from https to http', async () => {
  const set = JSON.stringify({ keys: [await jwk(rsa)] });
  const redirects = { '/a/old': 'new?x=1', '/a/new?x=1': '/keys', '/loop': '/loop' };
  const handle = (req, res) =>
    req.url === '/keys' ? res.end(set) : res.writeHead(req.url === '/up' ? 308 : 302, { Location: redirects[req.url] }).end();
  const { cert, key } = makeCertificate(scratchDir());
  const plain = await listen(http.createServer(handle));
  const secure = await listen(https.createServer({ cert: readFileSync(cert), key: readFileSync(key) }, handle), 'https');
  Object.assign(redirects, { '/up': `${secure}/a/old`, '/down': `${plain}/keys` });
  const fetching = (url) => startPeer({ jwks_url: url }, { SSL_CERT_FILE: cert });
  assert.equal(await finalOutcome(await fetching(`${plain}/up`), token(rsa, 'RS256')), 'ok');
  await (await fetching(`${plain}/loop`)).logged(/ jwks_failed .*redirects to http.*\/loop: that is one redirect too many/);
  const peer = await fetching(`${secure}/down`);
  await peer.logged(/ jwks_failed .*redirects to http.*\/keys: that leads from https to http/);
  assert.equal(await outcome(peer, token(rsa, 'RS256')), TRY_AGAIN);
});
