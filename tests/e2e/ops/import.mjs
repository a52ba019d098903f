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
  writeFileSync(path, content, { mode: 0o600 });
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
      /^Not needed: engine.redis.address: there is no engine/m,
    ],
  },
  'v6.toml': { notes: [/^Different here: history_ttl: /m] },
  'v6.env': { notes: [/^Different here: CENTRIFUGO_ADMIN_PASSWORD: /m, /^Not needed: variables without CENTRIFUGO_/m] },
  'values-v5.yaml': {
    notes: [
      /^Different here: replicaCount, service, ingress: /m,
      /^Different here: admin, secrets.adminPassword: /m,
      /^Different here: the chart's gRPC port: /m,
      /^Not needed: CENTRIFUGO_REDIS_PASSWORD: /m,
    ],
  },
};

for (const [name, { env, notes }] of Object.entries(SAMPLES))
  story(`${name} passes --check and serves the SDK`, async () => {
    const original = file(name, sample(name).replaceAll('backend.test', `127.0.0.1:${backend.address().port}`));
    const refusal = await run(dunlind, ['--config', original]).exited;
    assert.equal(refusal.status, 78);
    assert.match(refusal.stderr.split('\n')[0], /dunlin import-centrifugo [^>]*$/);

    const it = await imported([original], { env });
    assert.equal(it.status, 0, it.stderr);
    for (const note of notes) assert.match(it.notes, note);
    assert.doesNotMatch(it.stderr, /hunter|not-for|5f0c7a52|c1b7e3d0/);
    assert.match(it.yaml, /history_ttl: 90m\n/);
    const windows = `\ufeff${readFileSync(original, 'utf8').replaceAll('\n', '\r\n')}`;
    assert.equal((await imported(['-'], { env, input: windows })).stdout, it.stdout);
    const powershell = Buffer.from(windows, 'utf16le');
    assert.equal((await imported([file(`utf16-${name}`, powershell)], { env })).stdout, it.stdout);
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
  assert.equal(it.status, 0);
  assert.deepEqual(it.stderr.replaceAll('\n  ', ' ').match(/^- .*/gm), [
    '- client.token.rsa_public_key: a token with the claim aud is refused, unless you set token.audience to it',
  ]);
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
    [{ history_size: 'many' }, /history_size: is left out, because it is not a whole number/],
    [{ websocket_handler_prefix: '/ws' }, /websocket_handler_prefix: only one prefix/],
    [{ tls: true, tls_cert_pem: '-----BEGIN CERTIFICATE-----' }, /tls_cert_pem: save the certificate/],
    [{ http_api: { key: '${CENTRIFUGO_VAR_api-key}' } }, /http_api.key: is left out, because dunlind would not expand/],
    [{ http_api: { key: '$${CENTRIFUGO_VAR_key}' } }, /http_api.key: is left out, because dunlind would not expand/],
    [{ http_api: { key: 'a-long-start-with-a-sign!${CENTRIFUGO_VAR_k}' } }, /the variable CENTRIFUGO_VAR_k is not set/],
    [{ token_jwks_public_endpoint: 'http://login.example/keys', token_audience: 'app' }, /dunlind refuses: token.jwks_url: .*https/],
    [{ token_jwks_public_endpoint: 'https://login.example/keys' }, /token_jwks_public_endpoint: .* set token.audience/],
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

story('a reference in any letters stays one, and the text around it stays out of the values', async () => {
  const connect = { enabled: true, endpoint: 'http://${CENTRIFUGO_VAR_App}/c?key=hidden' };
  const input = JSON.stringify({ http_api: { key: '${CENTRIFUGO_VAR_key}' }, client: { token: { hmac_secret_key: 'hidden"${CENTRIFUGO_VAR_key}' }, proxy: { connect } } });
  const output = (kind) => imported(['-', '--output', kind], { input, env: { CENTRIFUGO_VAR_key: KEY, CENTRIFUGO_VAR_App: 'app' } });
  const [config, values, secret] = [await output('config'), await output('values'), await output('secret')];
  assert.equal(config.status, 0, config.stderr);
  assert.match(config.yaml, /key: "\$\{CENTRIFUGO_VAR_key\}"/);
  assert.doesNotMatch(config.yaml + values.stdout, /!literal/);
  assert.doesNotMatch(values.stdout + values.stderr, /hidden|c1b7e3d0/);
  assert.match(values.yaml, /hmac_secret: "\$\{TOKEN_HMAC_SECRET_PART_1\}\$\{CENTRIFUGO_VAR_key\}"/);
  assert.match(secret.yaml, /TOKEN_HMAC_SECRET_PART_1: "hidden\\""\n[^]*BACKEND_CONNECT_URL_PART_2: "\/c\?key=hidden"/);
});

story('recovery is forced only where Centrifugo forces it', async () => {
  const history = { history_size: 5, history_ttl: '1m' };
  const namespaces = [{ name: 'aa', ...history }, { name: 'bb', ...history, force_recovery: false }, { name: 'cc', ...history, force_recovery: true }, { name: 'dd' }];
  const it = await importedJson({ channel: { namespaces } });
  assert.deepEqual([it.status, it.yaml.match(/force_recovery: .*/g)], [0, [false, false, true].map((on) => `force_recovery: ${on}`)]);
  assert.doesNotMatch(it.stderr, /force_recovery/);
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

story('an environment file is read as dotenv, systemd and Docker read it', async () => {
  const secretOf = async (lines, env) => {
    const it = await imported(['-'], { input: `CENTRIFUGO_API_KEY=${KEY}\n${lines}`, env });
    assert.equal(it.status, 0, `${lines}\n${it.stderr}`);
    const text = /hmac_secret: (.*)/.exec(it.yaml)[1];
    return text.startsWith('"') ? JSON.parse(text) : text;
  };
  const NAME = 'CENTRIFUGO_TOKEN_HMAC_SECRET_KEY';
  for (const [lines, secret, env] of [
    [`${NAME}=${SECRET}#x==`, `${SECRET}#x==`],
    [`; systemd\n\t${NAME}=${SECRET} \t\n`, SECRET],
    [`${NAME}=${SECRET}\\\n-more\n`, `${SECRET}-more`],
    [`set -a\nexport ${NAME}='${SECRET} # $x \\n "'  # why\nset +a\n`, `${SECRET} # $x \\n "`],
    [`${NAME}="${SECRET}\\n\\"\\\\\\$x"\r`, `${SECRET}\n"\\$x`],
    [`declare -x ${NAME}="${SECRET}"`, SECRET],
    [`${NAME}: ${SECRET}`, SECRET],
    [`${NAME}=first\n${NAME}=${SECRET}\nexport ${NAME}`, SECRET],
    [`${NAME}\n`, SECRET, { [NAME]: SECRET }],
    [`${NAME}=\${UNSET}\n`, SECRET, { [NAME]: SECRET }],
    [`CENTRIFUGO_PORT=tcp://10.0.0.1:8000\nCENTRIFUGO_SERVICE_PORT_GRPC=10000\n${NAME}=${SECRET}`, SECRET],
  ])
    assert.equal(await secretOf(lines, env), secret);

  for (const [value, status, message] of [
    [`=${SECRET}$word`, 1, /KEY: has a \$/],
    [`="\${SECRET:-${SECRET}}"`, 1, /KEY: has a \$/],
    ['=$(cat /run/secrets/token)', 1, /KEY: has a \$/],
    [`=${SECRET}\\x`, 1, /KEY: has a backslash/],
    [`=\u201c${SECRET}\u201d`, 1, /KEY: begins with a typographic quote/],
    [`=ENC[AES256_GCM,data:${SECRET}]`, 1, /KEY: this only stands for a secret/],
    ['', 1, /KEY: has no value/],
    [`="${SECRET}`, 64, /line 2 .*never closed/],
    [`="${SECRET}"x"`, 64, /line 2 .*follows the closing quote/],
    [`=${SECRET} CENTRIFUGO_PORT=1`, 64, /line 2 .*second variable/],
    [`=${SECRET}\nclient:\n  insecure: true`, 64, /line 3 .*neither NAME=VALUE/],
    [` ${SECRET}`, 64, /line 2 .*neither NAME=VALUE/],
  ]) {
    const it = await imported([file('production', `CENTRIFUGO_API_KEY=${KEY}\r\n${NAME}${value}\r\n`)]);
    assert.equal(it.status, status, value);
    assert.match(it.stderr, message);
    assert.doesNotMatch(it.stderr, /5f0c7a52/);
  }

  const both = await imported([file('a.env', 'CENTRIFUGO_HTTP_SERVER_PORT=8001'), file('both.json', '{"http_server": {"port": 8002, "address": "::1"}}')]);
  assert.match(both.yaml, /"\[::1\]:8001"/);
});

story('Helm values take the Secrets that they name from other files', async () => {
  const json = (name, value) => file(name, JSON.stringify(value));
  const object = (kind, name, data) => {
    const encode = (text) => (kind === 'Secret' ? Buffer.from(text).toString('base64') : text);
    return { apiVersion: 'v1', kind, metadata: { name }, data: Object.fromEntries(Object.entries(data).map(([k, v]) => [k, encode(v)])) };
  };
  const config = { client: { allowed_origins: ['*'] }, http_api: { key: 'overridden by the variable' } };
  const token = { name: 'CENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY', secretKeyRef: { name: 'rt', key: 'client.token' } };
  for (const [values, missing, objects] of [
    [{ existingSecret: 'rt', secrets: { apiKey: 'the chart ignores this' } }, 'existingSecret', object('Secret', 'rt', { apiKey: KEY, tokenHmacSecretKey: SECRET })],
    [{ existingSecret: 'rt' }, 'existingSecret', object('Secret', 'rt', { CENTRIFUGO_HTTP_API_KEY: KEY, [token.name]: SECRET })],
    [{ envSecret: [token], env: { CENTRIFUGO_HTTP_API_KEY: KEY } }, token.name, object('Secret', 'rt', { 'client.token': SECRET })],
    [
      { envFrom: [{ secretRef: { name: 'rt' } }, { prefix: 'CENTRIFUGO_', configMapRef: { name: 'rt' } }] },
      'envFrom',
      { apiVersion: 'v1', kind: 'List', items: [object('ConfigMap', 'rt', { HTTP_API_KEY: KEY }), object('Secret', 'rt', { [token.name]: SECRET })] },
    ],
  ]) {
    const path = json('values.json', { config, ...values });
    const alone = await imported([path]);
    assert.equal(alone.status, 1);
    assert.match(alone.notes, new RegExp(`^Change before you start: ${missing}: .*kubectl get secret rt -o yaml`, 'm'));
    const [owner] = Object.keys(values);
    assert.match(alone.notes, new RegExp(`--accept ${owner}, you must give dunlind .* DUNLIN_API_KEY`));
    for (const names of new Set([missing, owner, `${missing},${owner}`])) {
      const accepted = await imported([path, '--accept', names]);
      assert.equal(accepted.status, 0, names);
      assert.doesNotMatch(accepted.notes, /names nothing/);
    }
    const it = await imported([path, json('objects.json', objects)]);
    assert.equal(it.status, 0, it.stderr);
    assert.match(it.yaml, new RegExp(`hmac_secret: "${SECRET}"\napi:\n {2}key: ${KEY}\n`));
    const other = await imported([path, json('other.json', object('Secret', 'other', {}))]);
    assert.deepEqual([other.status, /name no Secret/.test(other.stderr)], [64, true]);
  }

  for (const [values, result] of [
    [`USER-SUPPLIED VALUES:\nsecrets:\n  apiKey: ${KEY}\n`, new RegExp(`":8000"\n.*":9000"\napi:\n {2}key: ${KEY}`)],
    [`postgresql: {}\ncentrifugo:\n  image: {tag: v6.2.0}\n  secrets: {apiKey: ${KEY}}\n`, /Centrifugo 6[^]*key: c1b7/],
    ['service: {port: 81}\ninternalService: {port: 82}\nconfig: {port: 83}', /":81"\n.*":82"\n/],
    ['service: {port: 443}\nservers: {internal: {port: 82}}\nconfig: {log: {level: debug}}', /":8000"\n.*":82"\n/],
  ]) {
    const it = await imported(['-'], { input: values });
    assert.equal(it.status, 0, it.stderr);
    assert.match(it.stdout, result);
  }
});

story("for Dunlin's chart, every secret goes into the Secret and none into the values", async () => {
  const connect = { enabled: true, endpoint: 'http://app/connect?key=hidden', http: { static_headers: { X_Auth: 'Bearer hidden', 'X-Own': '${CENTRIFUGO_VAR_OWN}' } } };
  const config = {
    client: { token: { hmac_secret_key: `${SECRET}\n`, hmac_previous_secret_key: `{%x%}!${SECRET}` }, proxy: { connect } },
    http_api: { key: KEY },
    http_server: { internal_port: 9000 },
    channel: { namespaces: [{ name: 'no' }] },
  };
  const output = (kind, from = config) => imported(['-', '--output', kind], { input: JSON.stringify(from), env: { CENTRIFUGO_VAR_OWN: 'own' } });
  const [values, secret] = [await output('values'), await output('secret')];
  assert.doesNotMatch(values.stdout + values.stderr + secret.stderr, /5f0c7a52|c1b7e3d0|hidden/);
  assert.doesNotMatch(values.yaml, /listen|api:|token:|client:/);
  assert.match(values.yaml, /^\nexistingSecret: dunlin\nconfig:\n[^]*X_Auth: "\$\{BACKEND_HEADER_1\}"\n.*X-Own: "\$\{CENTRIFUGO_VAR_OWN\}"[^]*name: "no"/);
  assert.doesNotMatch(values.notes, /literal|both ports/);
  const entries = [...secret.yaml.matchAll(/^ {2}([A-Z_\d]+): (.*)/gm)].map(([, name, text]) => [name, text[0] === '"' ? JSON.parse(text) : text]);
  const { DUNLIN_CLUSTER_KEY, ...moved } = Object.fromEntries(entries);
  assert.match(DUNLIN_CLUSTER_KEY, /^[0-9a-f]{64}$/);
  assert.deepEqual(moved, {
    DUNLIN_API_KEY: KEY,
    DUNLIN_TOKEN_HMAC_SECRET: `${SECRET}\n`,
    DUNLIN_TOKEN_HMAC_SECRET_PREVIOUS: `{%x%}!${SECRET}`,
    BACKEND_HEADER_1: 'Bearer hidden',
    BACKEND_CONNECT_URL: 'http://app/connect?key=hidden',
  });
  const tls = { http_server: { tls: { enabled: true, cert_pem: 'cert.pem', key_pem: '-----BEGIN PRIVATE KEY-----\nhidden\n' } } };
  const refusedUrls = ['https://ann:hidden@login.test/keys', 'https://login.test:0/keys?key=hidden'].map((url) => ({
    client: { token: { jwks_public_endpoint: url }, proxy: { connect: { enabled: true, endpoint: url } } },
  }));
  for (const other of [tls, ...refusedUrls]) assert.doesNotMatch((await output('values', other)).stdout, /hidden/);
  assert.match((await output('secret', tls)).yaml, /DUNLIN_CLIENT_TLS_KEY_PEM: ".*\\nhidden\\n"/);
  const literal = await output('values', { client: { token: { issuer: 'a{{b}}' } } });
  assert.deepEqual([literal.status, /Helm drops the tag/.test(literal.notes)], [1, true]);
  assert.equal((await output('chart')).status, 64);
});

story('a setting whose loss stops messages gives status 1 until it is accepted', async () => {
  const v6 = (more) => ({ http_api: { key: KEY }, ...more });
  const v5 = (more) => ({ api_key: KEY, ...more });
  const feed = (options) => v6({ channel: { namespaces: [{ name: 'feed', ...options }] } });
  const accepts = async ([config, name]) => {
    const input = typeof config === 'string' ? `CENTRIFUGO_HTTP_API_KEY=${KEY}\n${config}` : JSON.stringify(config);
    const it = await imported(['-'], { input });
    assert.equal(it.status, 1, input);
    assert.match(it.notes, new RegExp(`^Change before you start: ${name}[:._]`, 'm'));
    assert.match(it.stderr, /--accept/);
    const accepted = await imported(['-', '--accept', `unrelated,${name}`], { input });
    assert.deepEqual([accepted.status, accepted.yaml], [0, it.yaml], input);
    assert.match(accepted.notes, new RegExp(`^Accepted: ${name}[:._]`, 'm'));
  };
  for (const row of [
    [v6({ consumers: [{ name: 'jobs', enabled: true, type: 'redis_stream', redis_stream: { streams: ['a'] } }] }), 'consumers'],
    [v5({ consumers: [{ name: 'orders', type: 'kafka' }] }), 'consumers.orders'],
    ['CENTRIFUGO_CONSUMERS=box\nCENTRIFUGO_CONSUMERS_BOX_ENABLED=true', 'consumers.box'],
    [v6({ grpc_api: { enabled: true } }), 'grpc_api'],
    [v5({ grpc_api_key: KEY }), 'grpc_api_key'],
    [{ secrets: { apiKey: KEY, grpcApiKey: KEY } }, 'secrets.grpcApiKey'],
    [{ config: v6(), serviceGrpc: { useSeparate: true } }, 'serviceGrpc'],
    [{ config: v6(), extraArgs: ['--uni_grpc.enabled'] }, 'extraArgs'],
    [{ config: v5(), image: { tag: 'v3.2.2' } }, 'image.tag'],
    [{ config: v5(), env: { CENTRIFUGO_PROXY_RPC_ENDPOINT: 'http://127.0.0.1/$(PATH)' } }, 'CENTRIFUGO_PROXY_RPC_ENDPOINT'],
    ['CENTRIFUGO_OPTS="--grpc_api.enabled"', 'CENTRIFUGO_OPTS'],
    ['CENTRIFUGO_UNI_GRPC_ENABLED=true', 'CENTRIFUGO_UNI_GRPC'],
    [v5({ sockjs: true }), 'sockjs'],
    [v6({ webtransport: { enabled: true } }), 'webtransport'],
    [v5({ redis_api: true }), 'redis_api'],
    [v5({ engine: 'tarantool' }), 'engine'],
    [v6({ broker: { enabled: true, type: 'postgres' } }), 'broker'],
    [v6({ broker: { enabled: true, type: 'nats', nats: { raw_mode: { enabled: true } } } }), 'broker.nats'],
    [feed({ subscribe_stream_proxy_enabled: true }), 'channel.namespaces.feed'],
    [feed({ sub_refresh_proxy_enabled: true }), 'channel.namespaces.feed'],
    [feed({ subscription_type: 'map' }), 'channel.namespaces.feed'],
    [v5({ namespaces: [{ name: 'feed', proxy_subscribe_stream: true }] }), 'namespaces.feed'],
    [v6({ websocket: { message_size_limit: 500000 } }), 'websocket.message_size_limit'],
    [v6({ http_server: { internal_port: 9000, internal_tls: { enabled: true } } }), 'http_server.internal_tls'],
    // What was not understood.
    [v6({ token_hmac_secret_key: SECRET }), 'token_hmac_secret_key'],
    [v5({ namespaces: [{ name: 'old', publish: true }] }), 'namespaces.old.publish'],
    [v6({ push_notifications: { enabled: true } }), 'push_notifications'],
    [v6({ license: 'x', channel: { patterns: true } }), 'channel.patterns'],
    ['CENTRIFUGO_TOKEN_SECRET=x', 'CENTRIFUGO_TOKEN_SECRET'],
    ['CENTRIFUGO_CHANNEL_NAMESPACES_CHAT_PRESENCE=true', 'CENTRIFUGO_CHANNEL_NAMESPACES_CHAT_PRESENCE'],
    [{ name: 'shop', version: '1.0.0' }, 'version'],
  ])
    await accepts(row);

  for (const config of [
    v6({ consumers: [{ name: 'jobs', type: 'kafka', kafka: { topics: ['a'] } }] }),
    v5({ consumers: [{ name: 'jobs', type: 'kafka', disabled: true }] }),
    v6({ grpc_api: { enabled: false, key: KEY, port: 10000 }, uni_grpc: { port: 11000 }, broker: { type: 'postgres' } }),
    v6({ websocket: { message_size_limit: 1024 }, swagger: { enabled: true }, shutdown: { timeout: '5s' } }),
    feed({ subscription_type: 'stream', sub_refresh_proxy_name: 'default' }),
  ])
    assert.equal((await importedJson(config)).status, 0, JSON.stringify(config));
  assert.equal((await imported(['-'], { input: 'x-on: &on {presence: true}\nchannel: {without_namespace: {<<: *on}}' })).status, 0);
  assert.equal((await imported(['-', '--from', '6'], { input: JSON.stringify(v6({ token_hmac_secret_key: SECRET })) })).status, 0);
  assert.equal((await imported(['-', '--from', '5'], { input: JSON.stringify(v6()) })).status, 1);
  assert.equal((await imported(['-', '--accept', 'api_key,dunlind refuses'], { input: '{"api_key": "short"}' })).status, 1);
});

story('a file of another kind is named, and nothing is printed', async () => {
  const configMap = 'apiVersion: v1\nkind: ConfigMap\ndata:\n  .env: |\n    CENTRIFUGO_PORT=1\n';
  for (const [content, message] of [
    [configMap, /ConfigMap or Secret/],
    [`${configMap}---\n${configMap}`, /several objects of Kubernetes/],
    ['apiVersion: apps/v1\nkind: Deployment\n', /object of Kubernetes/],
    ['services:\n  rt:\n    environment:\n      - CENTRIFUGO_PORT=1\n', /Compose file/],
    ['[Service]\nEnvironment=CENTRIFUGO_PORT=1\n', /unit of systemd/],
    ['api_key: ENC[x]\nsops: {mac: x}\n', /encrypted/],
    [(await importedJson({ api_key: KEY })).stdout, /for Dunlin already/],
    ['replicaCount: 3\nconfig:\n  token: {hmac_secret: x}\n', /for Dunlin already/],
    ['replicaCount: 3\nimage: {repository: nginx}\n', /Helm values, but/],
    ['scrape_configs:\n  - job_name: a\nredis: {host: a}\n', /none of its keys/],
    ['export DATABASE_URL=x\n', /no variable that begins with CENTRIFUGO_/],
    ['CENTRIFUGO_URL=x\nCENTRIFUGO_API_KEY=\n', /none of its variables/],
    ['# only a comment\n', /is empty/],
    ['{}', /is empty/],
    ['some words\n', /neither keys/],
  ]) {
    const it = await imported(['-'], { input: content, env: { CENTRIFUGO_URL: 'for the application' } });
    assert.deepEqual([it.status, it.stdout], [64, ''], content);
    assert.match(it.stderr, message);
  }
  const one = file('one.json', '{"port": 1}');
  assert.match((await imported([one, one])).stderr, /second configuration/);
  assert.match((await imported([one, file('empty.env', '')])).stderr, /empty.env: is empty/);
});

story('the environment file of the manual is imported', async () => {
  const page = readFileSync(new URL('../../../docs/reference/importer.md', import.meta.url), 'utf8');
  const it = await imported(['-'], { input: /## Environment files[^]*?```sh\n([^]*?)```/.exec(page)[1] });
  assert.equal(it.status, 0, it.stderr);
  assert.match(it.yaml, /connect_url: "http:\/\/app:3000\/connect"[^]*name: chat\n {4}presence: true/);
});

story('dunlind takes no file of its own for one of Centrifugo', async () => {
  for (const content of [(await importedJson({ api_key: 'short', engine: 'redis' })).stdout, '# was api_key: x\napi: {key: short} # engine: none\n']) {
    const check = await run(dunlind, ['--check', '--config', file('dunlin.yaml', content)]).exited;
    assert.equal(check.status, 78);
    assert.match(check.stderr, /under 16 bytes/);
    assert.doesNotMatch(check.stderr, /Centrifugo/);
  }
});
