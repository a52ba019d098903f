// Every secret can come from a variable or from a file, as containers and systemd provide them.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHmac, randomBytes } from 'node:crypto';
import { chmodSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { dunlin, dunlind } from '../lib/env.mjs';
import { api } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const secret = () => randomBytes(32).toString('hex');

let files = 0;
function file(content, mode = 0o600) {
  const path = join(scratchDir(), `secret${files++}.txt`);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

async function check(env, yaml = 'name: n1\n', ...args) {
  const it = run(dunlind, ['--config', file(yaml), '--print-config', ...args], { env });
  const { status, stdout, stderr } = await within('dunlind ends', 15_000, it.exited);
  return { status, stdout, stderr, all: stdout + stderr };
}

function token(key) {
  const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const text = `${part({ alg: 'HS256', typ: 'JWT' })}.${part({ sub: 'ann' })}`;
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}

const publish = async (peer, key) =>
  (await api(peer, 'publish', { channel: 'news', data: 1 }, { headers: { 'X-API-Key': key } })).status;

const withKafka = (await check({})).stdout.includes('\nkafka:');
const SCOPES = 'name: n1\napi: {scopes: {billing: publish}}\n';
const VARIABLES = [
  'DUNLIN_CLUSTER_KEY',
  'DUNLIN_API_KEY',
  'DUNLIN_API_KEYS_BILLING',
  'DUNLIN_TOKEN_HMAC_SECRET',
  'DUNLIN_TOKEN_HMAC_SECRET_PREVIOUS',
  'DUNLIN_BACKEND_KEY',
  ...(withKafka ? ['DUNLIN_KAFKA_LIBRDKAFKA_SASL_PASSWORD'] : []),
];

story('each secret has both forms, the same errors, and is never printed', async () => {
  for (const name of VARIABLES) {
    const value = secret();
    const expect = async (env, status, pattern) => {
      const it = await check(env, SCOPES);
      assert.equal(it.status, status, `${name}: ${it.stderr}`);
      assert.match(it.stderr, pattern, name);
      assert.ok(!it.all.includes(value), `${name} is printed`);
      return it;
    };
    const from = (path) => ({ [`${name}_FILE`]: path });
    await expect({ [name]: value }, 0, /^$/);
    const path = file(`\ufeff${value}\r\n`);
    assert.ok((await expect(from(path), 0, /^$/)).stdout.includes(`_file: ${path} `), name);
    await expect(from(file(value, 0o444)), 0, /warning: .*all users of this host may read/);
    await expect(from(file(value, 0o666)), 78, /all users of this host may change/);
    await expect({ ...from(path), [name]: value }, 78, new RegExp(`${name}_FILE: .*set too, by ${name};`));
    await expect(from(join(scratchDir(), 'none')), 78, /cannot read \S+none: No such file/);
    await expect(from(value), 78, /cannot read the file/); // the secret in place of its file
    await expect(from(scratchDir()), 78, /Is a directory/);
    await expect(from(file('\n')), 78, /is empty|holds no key/);
    await expect(from(file(value.repeat(2000))), 78, /larger than 64 KiB/);
    await expect(from(file(Buffer.from(`\ufeff${value}\r\n`, 'utf16le'))), 0, /^$/);
    await expect(from(file(Buffer.from(value, 'utf16le'))), 78, /is binary/);
    await expect(from(file(`${value}\nmore\n`)), 78, /more than one line|:2: not a key/);
    await expect(from(file('...\n')), 78, /placeholder|not a key/);
  }
});

story('a secret in a wrong place is not printed either', async () => {
  for (const value of [secret(), 'Zk3v-9QpL_0sXe5R-t1Yb7NcW']) {
    const printed = [];
    for (const yaml of [
      `api: {key=${value}}`,
      `api: {${value}}`,
      `api: {keys: {${value}}}`,
      `api: {key: ${secret()},${value}}`,
      `api: {kye: ${value}}`,
      `api:\n  key: "${value}\n`,
      `api: {key_file: ${value}.x}`,
      `api: {key_file: /${value}}`,
      `api: {scopes: {a: ${value}}}`,
      `client: {insecure: ${value}}`,
      `client: {tls: {cert: a.pem, key: ${value}}}`,
      `token: {public_key_files: [${value}]}`,
      `backend: {headers: "Authorization: Bearer ${value}"}`,
      `backend: {headers: ["Authorization: Bearer ${value}"]}`,
      `backend: {connect_url: "http://app/c?key=${value}"}`,
      `token: {audience: a, jwks_url: "https://login.example/keys?key=${value}"}`,
      `join: ["ann:${value}@peer:7946"]`,
      `kafka: {brokers: [127.0.0.1:1], topics: [t], librdkafka: {sasl.pasword: ${value}}}`,
    ])
      printed.push((await check({}, yaml)).all);
    for (const args of [['--set', 'api.key', value], ['--set', `api.key:${value}`], [`--api-key=${value}`], [value]])
      printed.push((await check({}, undefined, ...args)).all);
    for (const args of [['--server', `http://ann:${value},x@peer`], ['--server', `peer/?key=${value}`], ['--api-key-file', value], [value]])
      printed.push((await run(dunlin, ['cluster', 'upgrade', ...args]).exited).stderr);
    assert.deepEqual(printed.filter((text) => text.includes(value)), []);
  }
});

story('the log shows no query of a URL', async () => {
  const url = `"http://127.0.0.1:${await freePort()}/a?key=hidden"`;
  const [peer] = (await startCluster({ peers: 1, config: `backend: {connect_url: ${url}}\ntoken: {audience: a, jwks_url: ${url}}\n` })).peers;
  await assert.rejects(connected(peer, {}));
  for (const event of ['jwks_failed', 'backend_failed']) await peer.logged(new RegExp(`${event} url=\\S+/a\\?\\*{3} `));
  assert.doesNotMatch(peer.log.join(), /hidden/);
});

story('a file that all can read gets a warning if a secret is written in it, with a command that works', async () => {
  const path = join(scratchDir(), "it's $a #1*.yaml");
  const mqtt = (text) => `namespaces: [{name: "@m"}]\nmqtt: {namespace: "@m", ${text}}`;
  const warnings = async (yaml, config = path) => {
    writeFileSync(path, yaml);
    chmodSync(path, 0o644);
    const { status, stderr } = await run(dunlind, ['--check', '--config', config], { env: { KEY: secret() } }).exited;
    assert.equal(status, 0, stderr);
    return [...stderr.matchAll(/all users of this host may read .*: (chmod .*)/g)].map(([, command]) => command);
  };
  const usersFile = file(mqtt(`users_file: "${path}"`));
  for (const [yaml, config] of [
    [`api: {key: ${secret()}}\ntoken: {hmac_secret: ${secret()}}`],
    ['backend: {static_headers: {Authorization: Bearer abc}}'],
    ['backend: {connect_url: "http://app/c?api_key=abc"}'],
    [mqtt('users: {ann: {password: abc}}')],
    ['ann: {password: abc}', usersFile],
  ]) {
    const commands = await warnings(yaml, config);
    assert.equal(commands.length, 1, yaml);
    execFileSync('sh', ['-c', commands[0]]);
    assert.equal(statSync(path).mode & 0o777, 0o640);
  }
  for (const [yaml, config] of [
    [`api: {key: "\${KEY}"}\ntoken: {hmac_secret_file: ${file(secret())}}`],
    ['backend: {connect_url: "http://app/c?tenant=a", static_headers: {Authorization: "Bearer ${KEY}"}}'],
    [`ann: {password: "\${KEY}", disabled: false}\nbob: {password_file: ${file('abc')}}`, usersFile],
  ])
    assert.deepEqual(await warnings(yaml, config), [], yaml);
});

story('what is hardly meant as a part of a secret gets a warning; blank lines get none', async () => {
  const value = secret();
  for (const name of VARIABLES.filter((one) => one !== 'DUNLIN_CLUSTER_KEY')) {
    const warns = async (env, pattern) => {
      const it = await check(env, SCOPES);
      assert.equal(it.status, 0, `${name}: ${it.stderr}`);
      assert.match(it.stderr, pattern, name);
      assert.ok(!it.all.includes(value), `${name} is printed`);
    };
    await warns({ [`${name}_FILE`]: file(`${value} \r\n`) }, /^[^\n]*warning: .*secret\d+\.txt ends with a blank; [^\n]*\n$/);
    await warns({ [name]: `"${value}"` }, /^[^\n]*warning: .*the value has quotes around it; [^\n]*\n$/);
    await warns({ [`${name}_FILE`]: file(`\ufeff\r\n${value}\r\n \t\r\n\r\n`) }, /^$/);
  }
});

story('no key in the file of cluster keys is left out without a warning', async () => {
  const [first, second] = [secret(), secret()];
  for (const [content, pattern] of [
    [`${first}\n\t${second.slice(0, 9)}\n`, /:2: this line is no key/],
    [`${first}  next: ${second.slice(1)}\n`, /:1: the second key of this line is left out/],
    [`${first}\t${second.slice(0, 9)} ${second.slice(9)}\n`, /:1: the second key of this line is left out/],
    [`${first}\r# next\r${second}\r`, /:1: a carriage return ends no line/],
    [`${first} since May, see https://wiki.example/keys # was ${second}\r\n \r\n`, /^$/],
  ]) {
    const it = await check({ DUNLIN_CLUSTER_KEY_FILE: file(content) });
    assert.equal(it.status, 0, it.stderr);
    assert.match(it.stderr, pattern);
  }
});

story('a secret keeps its blanks, and an API key also works without them', async () => {
  const [key, scoped, hmac] = [secret(), secret(), secret()];
  const [keyFile, hmacFile] = [file(`${key} \r\n`), file(`\r\n${hmac} \r\n`)];
  const keys = `{a: "\\t${scoped}", b: "${scoped}", c: "abc${' '.repeat(13)}"}`;
  const config = `api: {key_file: ${keyFile}, keys: ${keys}, scopes: {a: all, b: info, c: all}}\ntoken: {hmac_secret_file: ${hmacFile}}\n`;
  const [peer] = (await startCluster({ peers: 1, config })).peers;
  await peer.logged(/config_warning why=".*hmac_secret_file: \S+ ends with a blank/);
  assert.equal(await publish(peer, key), 200);
  assert.equal(await publish(peer, 'abc'), 401, 'without its blanks, this key could be guessed');
  const call = (path, headers) => api(peer, path, { channel: 'news', data: 1 }, { headers });
  assert.equal((await call(`publish?api_key=${key}%20`, {})).status, 200);
  assert.equal((await call('publish', { 'X-API-Key': scoped })).json().error.code, 103, 'the exact key decides');

  const tool = (...args) => run(dunlin, args).exited;
  const made = await tool('token', '--user', 'ann', '--exp', '0', '--secret-file', hmacFile);
  assert.match(made.stderr, /warning: --secret-file: the secret ends with a blank/);
  assert.equal(made.stdout.trim(), token(`${hmac} `));
  (await connected(peer, { token: made.stdout.trim() })).close();
  const published = await tool('pub', 'news', '1', '--server', peer.url, '--api-key-file', keyFile);
  assert.deepEqual([published.status, published.stderr], [0, '']);
  const wide = (text) => tool('token', '--user', 'ann', '--exp', '0', '--secret-file', file(Buffer.from(text, 'utf16le')));
  assert.equal((await wide(`\ufeff\r\n${hmac}\r\n`)).stdout.trim(), token(hmac));
  const unmarked = await wide(hmac);
  assert.deepEqual([unmarked.status, unmarked.stdout], [64, '']);
  assert.match(unmarked.stderr, /is binary/);
});

if (withKafka)
  story('a file with a token for Kafka may have a byte order mark, and be UTF-16 with one', async () => {
    const login = 'librdkafka: {security.protocol: sasl_ssl, sasl.mechanisms: OAUTHBEARER}';
    const yaml = (content) => `kafka: {brokers: [127.0.0.1:1], topics: [t], oauth_token_file: ${file(content)}, ${login}}\n`;
    const checked = (content) => run(dunlind, ['--dev', '--check', '--config', file(yaml(content))]).exited;
    assert.equal((await checked('\ufeff abc\r\n')).status, 0);
    assert.match((await checked('\ufeff\r\n')).stderr, /oauth_token_file: \S+ empty/);
    assert.equal((await checked(Buffer.from('\ufeffabc', 'utf16le'))).status, 0);
    assert.match((await checked(Buffer.from('abc', 'utf16le'))).stderr, /oauth_token_file: \S+ it is binary/);
  });

story('a later source overrides either form; one source cannot have both', async () => {
  const path = file(secret());
  const both = await check({}, `api: {key: ${secret()}, key_file: ${path}}\n`);
  assert.match(both.stderr, /api\.key_file: api\.key is set too/);
  const value = await check({ DUNLIN_API_KEY: secret() }, 'api: {key_file: /nonexistent}\n');
  assert.match(value.stdout, /# key: hidden +# DUNLIN_API_KEY\n +# key_file: not set/);
  const filed = await check({ DUNLIN_API_KEY_FILE: path }, `api: {key: ${secret()}}\n`);
  assert.match(filed.stdout, /\n {2}key_file: \S+ +# DUNLIN_API_KEY_FILE\n/);
  assert.equal((await check({}, filed.stdout)).status, 0, 'the print is a configuration');
  const key = await check({ DUNLIN_CLUSTER_KEY: `${secret()}, ${secret()}` }, 'cluster: {key_file: /none}\n');
  assert.match(key.stdout, /listen: ":7946"/, key.stderr);
});

story('an API key whose own name ends in _file stays a key', async () => {
  const yaml = (value) => `api: {keys: {upload_file: ${value}}, scopes: {upload_file: all}}\n`;
  assert.match((await check({}, yaml(secret()))).stdout, /# upload_file: hidden/);
  assert.match((await check({}, yaml('short'))).stderr, /under 16 bytes/);
});

story('a cluster runs on secrets from files and variables, and reloads the files', async () => {
  const [clusterKey, apiKey, billing, hmac, next] = Array.from({ length: 5 }, secret);
  const apiFile = file(`\ufeff${apiKey}\r\n`, 0o644);
  const keyFile = file(`\ufeff${clusterKey}\r\n`, 0o444);
  const cluster = await startCluster({
    config: (peer) =>
      `api: {keys: {billing_file: ${file(`${billing}\n`)}}, scopes: {billing: publish}}\n` +
      `cluster: {${peer.name === 'n1' ? `key_file: ${keyFile}` : `key: "${clusterKey}"`}}\n`,
    env: { DUNLIN_API_KEY_FILE: apiFile, DUNLIN_TOKEN_HMAC_SECRET_FILE: file(`${hmac}\n`) },
  });
  const [n1] = cluster.peers;
  await n1.logged(/warning config_warning why=".*api\.key_file: all users/);
  await n1.logged(/warning config_warning why=".*cluster\.key_file: all users/);
  assert.equal(await publish(n1, apiKey), 200);
  assert.equal(await publish(n1, billing), 200);
  assert.equal(await publish(n1, next), 401);
  (await connected(n1, { token: token(hmac) })).close();

  writeFileSync(apiFile, `${next}\n`);
  n1.signal('SIGHUP');
  await n1.logged(/ reloaded changed=api\.key$/);
  await until('the old key is refused', 5000, async () => (await publish(n1, apiKey)) === 401);
  await until('the new key works', 5000, async () => (await publish(n1, next)) === 200);

  rmSync(apiFile);
  execFileSync('mkfifo', ['-m', '600', apiFile]); // nobody will ever write to it
  n1.signal('SIGHUP');
  await n1.logged(/config_fault why=".*api\.key_file: \S+ is a pipe/);
  assert.equal(await publish(n1, next), 200);
  const log = cluster.peers.flatMap((peer) => peer.log).join('\n');
  for (const value of [clusterKey, apiKey, billing, hmac, next]) assert.ok(!log.includes(value));
});

story('the private key for TLS can be in a variable', async () => {
  const [cert, key] = [file(''), file('')];
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost';
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const pem = readFileSync(key, 'utf8');
  const env = { DUNLIN_CLIENT_TLS_CERT: cert, DUNLIN_CLIENT_TLS_KEY_PEM: pem };
  const [peer] = (await startCluster({ peers: 1, env })).peers;
  await new Promise((resolve, reject) => {
    const to = { host: '127.0.0.1', port: peer.ports.client, servername: 'localhost' };
    const socket = tls.connect({ ...to, ca: readFileSync(cert) }, () => resolve(socket.destroy()));
    socket.on('error', reject);
  });
  for (const [given, pattern] of [
    [env, /^$/],
    [{ ...env, DUNLIN_CLIENT_TLS_KEY: key }, /client\.tls\.key_pem is set too/],
    [{ ...env, DUNLIN_CLIENT_TLS_KEY_PEM: pem.slice(30) }, /client\.tls\.key_pem has no key in PEM/],
    [{ DUNLIN_CLIENT_TLS_CERT: cert, DUNLIN_CLIENT_TLS_KEY: pem }, /give the key itself in/],
    [{ DUNLIN_CLIENT_TLS_CERT: cert, DUNLIN_CLIENT_TLS_KEY: file(pem, 0o644) }, /warning: .*may read/],
  ]) {
    const it = await check(given);
    assert.match(it.stderr, pattern);
    assert.ok(!it.all.includes(pem.split('\n')[1]), 'the key is printed');
  }
});
