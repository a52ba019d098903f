// dunlin import-centrifugo: configurations of both versions serve the official SDK, and whatever is not carried over
// is named.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';
import { text as bodyOf } from 'node:stream/consumers';
import { Centrifuge } from 'centrifuge';
import { SignJWT } from 'jose';
import WebSocket from 'ws';
import { dunlin, dunlind } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, jwt } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = '5f0c7a52-8d1e-4b7b-a0c3-6e2f91d4b8aa';
const KEY = 'c1b7e3d0-42aa-4f55-9d06-7b3e58f0a912';
const sample = (name) => readFileSync(new URL(`centrifugo/${name}`, import.meta.url), 'utf8');

function file(name, content) {
  const path = join(scratchDir(), name);
  writeFileSync(path, content);
  return path;
}

/** The run of the tool, with .yaml without comments, and .notes, one to a line and after the title of its kind. */
async function imported(args, options) {
  const it = await run(dunlin, ['import-centrifugo', ...args], options).exited;
  let title;
  const lines = it.stderr.replaceAll('\n  ', ' ').split('\n');
  it.notes = lines.map((line) => (line.startsWith('- ') ? `${title}${line.slice(1)}` : (title = line))).join('\n');
  it.yaml = it.stdout.replace(/^#.*\n/gm, '');
  return it;
}

const importedJson = (config, env) => imported(['-'], { input: JSON.stringify(config), env });

const asked = [];
const backend = http.createServer(async (req, res) => {
  const body = JSON.parse(await bodyOf(req));
  asked.push(req.headers);
  if (req.url === '/realtime/connect') res.end(JSON.stringify({ result: { user: req.headers.cookie.split('=')[1] } }));
  else res.end(body.channel === `orders:${body.user}` ? '{}' : '{"error":{"code":403,"message":"not yours"}}');
});
await new Promise((resolve) => backend.unref().listen(0, '127.0.0.1', resolve));

async function sdk(peer, options, headers = {}) {
  class Page extends WebSocket {
    constructor(url, protocols) {
      super(url, protocols, { origin: 'https://eu.shop.example', headers });
    }
  }
  const client = new Centrifuge(`ws://${peer.clientAddr}/live/connection/websocket`, { websocket: Page, ...options });
  client.got = [];
  client.on('publication', ({ data }) => client.got.push(data)).connect();
  await client.ready(20_000);
  client.follow = (channel) =>
    new Promise((resolve) => {
      const sub = client.newSubscription(channel).on('publication', ({ data }) => client.got.push(data));
      sub.on('subscribed', (ctx) => resolve({ sub, ...ctx })).on('unsubscribed', resolve).subscribe();
    });
  return client;
}

/** What the application does, whichever sample describes it. */
async function useShop(peer) {
  const ann = await sdk(peer, { token: jwt(SECRET, { sub: 'ann' }) });
  const bob = await sdk(peer, {}, { Cookie: 'session=bob' });
  assert.equal(asked.at(-1)['x-from'], 'realtime');
  assert.equal((await bob.follow('chat:lobby')).recoverable, true);
  await (await ann.follow('chat:lobby')).sub.publish('hello');
  assert.ok((await bob.follow('orders:bob')).sub);
  assert.equal((await ann.follow('orders:bob')).code, 403);
  assert.equal((await ann.follow('news')).code, 103);
  await call({ url: `${peer.url}/live` }, 'publish', { channel: 'inbox:#bob', data: 'mail' }, { headers: { 'X-API-Key': KEY } });
  await until('bob has both', 10_000, () => bob.got.includes('hello') && bob.got.includes('mail'));
  await assert.rejects(new Raw(peer, { origin: 'https://other.example' }).opened, /403/);
  for (const client of [ann, bob]) client.disconnect();
}

const SAMPLES = {
  'v5.json': {
    notes: [
      /^Different here: admin, admin_password, admin_secret: /m,
      /^Different here: allowed_origins: https:\/\/shop.example\/ is left out/m,
      /^Different here: engine: /m,
      /^No counterpart: namespaces.chat.channel_regex: /m,
      /^No counterpart: namespaces.orders.alow_history_for_client: unknown/m,
      /^No counterpart: proxy_http_headers: the header Content-Type/m,
      /^Not needed: namespaces.inbox.allow_recovery: /m,
      /^Not needed: redis_address: /m,
    ],
  },
  'v6.yaml': {
    env: {
      CENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY: SECRET,
      CENTRIFUGO_HTTP_API_KEY: KEY,
      CENTRIFUGO_CHANNEL_NAMESPACES_CHAT_ALLOW_PUBLISH_FOR_SUBSCRIBER: 'true',
      CENTRIFUGO_URL: 'for the application',
    },
    notes: [
      /^Different here: http_server.internal_port: /m,
      /^Different here: proxies.shop.endpoint: the proxies have different headers/m,
      /^No counterpart: api_key: version 6 ignores/m,
      /^No counterpart: CENTRIFUGO_URL: unknown/m,
      /^Not needed: client.token.hmac_secret_key: overridden/m,
    ],
  },
  'v6.toml': { notes: [/^Different here: history_ttl: /m] },
};

for (const [name, { env, notes }] of Object.entries(SAMPLES))
  story(`${name} passes --check and serves the SDK`, async () => {
    const original = file(name, sample(name).replaceAll('backend.test', `127.0.0.1:${backend.address().port}`));
    const refusal = await run(dunlind, ['--config', original]).exited;
    assert.equal(refusal.status, 78);
    assert.match(refusal.stderr.split('\n')[0], /dunlin import-centrifugo /);

    const it = await imported([original], { env });
    assert.equal(it.status, 0, it.stderr);
    for (const note of notes) assert.match(it.notes, note);
    assert.doesNotMatch(it.stderr, /hunter|not-for|5f0c7a52|c1b7e3d0/);
    assert.match(it.yaml, /history_ttl: 90m\n/);
    const windows = `\ufeff${readFileSync(original, 'utf8').replaceAll('\n', '\r\n')}`;
    assert.equal((await imported(['-'], { env, input: windows })).stdout, it.stdout);
    const check = await run(dunlind, ['--check', '--config', file('dunlin.yaml', it.stdout)]).exited;
    assert.equal(check.status, 0, check.stderr);
    await useShop((await startCluster({ peers: 1, config: it.stdout })).peers[0]);
  });

story('variables alone, and named proxies of version 5', async () => {
  const old = await imported([], {
    env: {
      CENTRIFUGO_API_KEY: KEY,
      CENTRIFUGO_ALLOWED_ORIGINS: 'https://a.example https://b.example',
      CENTRIFUGO_GRANULAR_PROXY_MODE: 'true',
      CENTRIFUGO_PROXIES: '[{"name":"p","endpoint":"http://127.0.0.1:1/p","static_http_headers":{"X-A":"1"}}]',
      CENTRIFUGO_NAMESPACES: '[{"name":"a.b","publish_proxy_name":"p"}]',
    },
  });
  assert.deepEqual([old.status, old.stderr], [0, '']);
  for (const part of ['- "https://b.example"', 'publish_url: "http://127.0.0.1:1/p"', 'X-A: "1"', '- name: a.b\n    publish_proxy_enabled: true'])
    assert.ok(old.yaml.includes(part), `${part} in ${old.yaml}`);
  const env = { CENTRIFUGO_CHANNEL_NAMESPACES: 'one my-two', CENTRIFUGO_CHANNEL_NAMESPACES_MY_TWO_PRESENCE: '1' };
  assert.match((await imported([], { env })).yaml, /- name: one\n {2}- name: my-two\n {4}presence: true\n$/);
  assert.match((await importedJson({ proxies: [] }, env)).yaml, /- name: one\n/); // a key of both versions
  assert.match((await imported(['--from', '5'], { env })).notes, /CENTRIFUGO_CHANNEL_NAMESPACES: version 5 ignores/);
});

story('keys and certificates in the file keep working', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const { cert, key } = makeCertificate(scratchDir());
  const odd = 'a "secret" with ${x}, {{y}}, \\ and ü';
  const it = await importedJson({
    client: { token: { rsa_public_key: publicKey.export({ type: 'spki', format: 'pem' }), hmac_secret_key: odd } },
    http_server: { tls: { enabled: true, cert_pem: cert, key_pem: readFileSync(key).toString('base64') } },
  });
  assert.deepEqual([it.status, it.stderr], [0, '']);
  const [peer] = (await startCluster({ peers: 1, config: it.stdout })).peers;
  for (const token of [jwt(odd, { sub: 'ann' }), await new SignJWT({ sub: 'ann' }).setProtectedHeader({ alg: 'RS256' }).sign(privateKey)])
    (await connected({ ws: peer.ws.replace('ws:', 'wss:') }, { token })).close();
});

story('what needs a change gives status 1, and is named', async () => {
  const proxied = (name) => ({ name, subscribe_proxy_enabled: true, subscribe_proxy_name: name });
  const proxy = (name) => ({ name, endpoint: `http://127.0.0.1:1/${name}` });
  for (const [config, note] of [
    [{ token_hmac_secret_key: 'tiny', api_key: 'wee' }, /token_hmac_secret_key: this secret is too short.*\n.*: api_key: this secret is too short/],
    [{ proxy_connect_endpoint: 'grpc://127.0.0.1:1' }, /proxy_connect_endpoint: there is no gRPC/],
    [{ proxy_publish_endpoint: 'grpc://127.0.0.1:1', proxy_publish: true }, /dunlind refuses: publish_proxy_enabled/],
    [{ proxies: ['a', 'b'].map(proxy), channel: { namespaces: ['a', 'b'].map(proxied) } }, /namespaces.b.subscribe_proxy_enabled: its proxy is not/],
    [{ token_issuer_regex: '^a' }, /token_issuer_regex: /],
    [{ channel_private_prefix: '!' }, /channel_private_prefix: /],
    [{ api_insecure: true }, /api_insecure: the API needs a key/],
    [{ client: { proxy: { connect: { http: { status_to_code_transforms: [{ status_code: 401 }] } } } } }, /status_code: any status but 200/],
    [{ proxies: [{ name: 'a', http: { tls: { cert_pem: 'a.pem' } } }], client: { insecure: false } }, /cert_pem: a peer shows the backend no/],
    [{ config: { client: { allowed_origins: ['*'] } } }, /values of a Helm chart/],
    [{ history_size: 'many' }, /history_size: is left out, because it is not a whole number/],
    [{ websocket_handler_prefix: '/ws' }, /websocket_handler_prefix: only one prefix/],
    [{ tls: true, tls_cert_pem: '-----BEGIN CERTIFICATE-----' }, /tls_cert_pem: save the certificate/],
    [{ token_jwks_public_endpoint: 'http://login.example/keys' }, /dunlind refuses: token.jwks_url: .*https/],
  ]) {
    const it = await importedJson(config);
    assert.equal(it.status, 1, JSON.stringify(config));
    assert.match(it.notes, new RegExp(`^Change before you start: .*${note.source}`, 'm'));
    assert.doesNotMatch(it.stderr, /tiny|wee/);
  }
});

story('the result admits nobody whom the original refused', async () => {
  assert.match((await importedJson({ client_insecure: true })).yaml, /^api:\n {2}key: "?[0-9a-f]{48}/m);
  const inside = await importedJson({ client_insecure: true, api_insecure: true, internal_port: 9000 });
  assert.deepEqual([inside.status, /^api:\n {2}key: /m.test(inside.yaml)], [1, true]);
  assert.doesNotMatch((await importedJson({ client_insecure: true, api_insecure: true })).yaml, /^api:/m);
  assert.doesNotMatch((await importedJson({ user_personal_single_connection: true })).yaml, /single_connection/);
  assert.doesNotMatch((await importedJson({ api_key: KEY, api_disable: true })).yaml, /^api:/m);
  const jwks = await importedJson({ token_jwks_public_endpoint: 'https://login.example/keys', token_hmac_secret_key: SECRET });
  assert.doesNotMatch(jwks.yaml, /hmac_secret/);
  assert.doesNotMatch((await importedJson({ client_insecure: true, client: { channel_limit: 9 } })).yaml, /insecure/);
});

story('a file that cannot be read is refused with the place', async () => {
  for (const [name, content, message] of [
    ['a.json', '{\n"a": 1,\n}', /invalid JSON at line 3, column 1/],
    ['a.toml', '[client]\nping_interval = 25s\n', /invalid TOML at line 2: .*needs quotes/],
    ['a.yaml', 'a: [1\nb: 2\n', /invalid YAML at line 2/],
    ['b.yaml', 'a: &a [*a]\n', /nested too deeply/],
    ['c.yaml', '', /nothing to import/],
  ]) {
    const it = await imported([file(name, content)]);
    assert.deepEqual([it.status, it.stdout], [64, '']);
    assert.match(it.stderr, message);
  }
});
