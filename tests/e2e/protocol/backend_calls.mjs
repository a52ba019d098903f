// The backend libraries for Node and Python with a healthy peer: calls, tokens, TLS, mistakes and the READMEs.
import assert from 'node:assert/strict';
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeJwt, decodeProtectedHeader } from 'jose';
import { startBackend } from '../lib/backend.mjs';
import { KEY, PYTHON, PYTHON_ENV, eachLibrary, inCheckout, setAddresses } from '../lib/backend_libraries.mjs';
import { request } from '../lib/http.mjs';
import { newKeyPair } from '../lib/keys.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const dir = scratchDir();
const SECRET = 'the secret of the tokens, from a file, with é\r\n';
writeFileSync(join(dir, 'secret'), SECRET);
const pairs = [['rsa', { modulusLength: 2048 }], ['ec', { namedCurve: 'P-256' }], ['ec', { namedCurve: 'P-521' }], ['ed25519', {}]]
  .map((kind) => newKeyPair(...kind));
const publicKeys = pairs.map(({ publicKey }) => publicKey.export({ type: 'spki', format: 'pem' }));
const privateKeys = pairs.map(({ privateKey }) => privateKey.export({ type: 'pkcs8', format: 'pem' }));
const backend = await startBackend(({ body }) => ({ result: { data: body.data } }));
const config = `
api: {key: ${KEY}}
token: {hmac_secret_file: ${dir}/secret, public_keys: ${JSON.stringify(publicKeys)}}
backend: {rpc_url: "${backend.url}/rpc", timeout: 20s}
namespaces:
  - {name: "", history_size: 100, history_ttl: 1h, presence: true}
  - {name: bytes, history_size: 10, history_ttl: 1h, last_value: true, publication_data_format: binary}
`;
const { peers: [peer] } = await startCluster({ peers: 1, config });

async function outputOf(program, args, options) {
  const { status, stdout, stderr } = await run(program, args, options).exited;
  assert.equal(status, 0, stderr);
  return stdout;
}

story('messages and values', () =>
  eachLibrary(async ({ name, create }) => {
    const api = await create(`${peer.url}/api/`);
    const channel = `bytes:${name}`;
    await api('publish', [channel, Buffer.from([0, 255, 1])]);
    assert.equal((await api('values', [], { channel })).values[0].b64data, 'AP8B');
    assert.deepEqual((await api('values_remove', [], { channel })).channels, [channel]);
    await api('history_remove', [channel]);
    assert.deepEqual((await api('history', [channel], { limit: 9 })).publications.map(({ tags }) => tags), [{ deleted: 'true' }]);
    assert.deepEqual(await api('rpc', ['echo', ['é']]), { data: ['é'] });
    assert.equal((await api('info')).nodes.length, 1);
    assert.deepEqual([await api('broadcast', [[], 1]), await api('batch', [[]])], [{ responses: [] }, { replies: [] }]);
    const many = Array.from({ length: 1100 }, (_, n) => ({ publish: { channel: `${name}${n}`, data: n < 20 ? 'x'.repeat(60_000) : n } }));
    assert.equal((await api('batch', [many], { pipeline: true })).replies.length, many.length);
  }));

story('the peer accepts the tokens, and their clients can be managed', () =>
  eachLibrary(async ({ name: user, create, sign }) => {
    for (const key of [Buffer.from(SECRET), ...privateKeys]) (await connected(peer, { token: await sign(key, { sub: 42 }) })).close();
    const before = Date.now() / 1000;
    const token = await sign(SECRET, { sub: 0 }, { keyId: 'first' });
    const { sub, exp } = decodeJwt(token);
    assert.deepEqual([sub, decodeProtectedHeader(token).kid], ['0', 'first']);
    assert.ok(exp >= before + 3600 && exp <= Date.now() / 1000 + 3602);

    const api = await create(peer.url);
    const channel = `$${user}`;
    const client = await connected(peer, { token: await sign(SECRET, { sub: user }) });
    assert.ok((await client.ask({ subscribe: { channel, token: await sign(SECRET, { sub: user, channel }) } })).subscribe);
    const queries = [['presence', [channel]], ['channels', [], { pattern: channel }], ['connections', [], { user }]];
    for (const query of queries) await until(query[0], 20_000, async () => Object.keys((await api(...query))[query[0]]).length === 1);
    assert.equal((await api('presence_stats', [channel])).num_users, 1);
    assert.deepEqual(await api('subscribe', [user], { user }), { num_clients: 1 });
    for (let n = 0; n < 2; n++) await api('publish', [user, 'once'], { skip_history: true, idempotency_key: 'same' });
    await api('publish', [user, 'last']);
    await until('the last message arrives', 20_000, () => client.pubs(user).some(({ data }) => data === 'last'));
    assert.equal(client.pubs(user).length, 2);
    for (const [method, ...args] of [['unsubscribe', user], ['refresh'], ['disconnect']])
      assert.deepEqual(await api(method, args, { user }), { num_clients: 1 });
  }));

story('mistakes are named, and secrets are not', () =>
  eachLibrary(async ({ name, create, sign }) => {
    const api = await create(peer.url);
    const stranger = await create(peer.url, { apiKey: 'hunter2' });
    const mistakes = [
      [() => sign(SECRET, { sub: undefined }), /sub must be/],
      [() => sign(SECRET, { sub: 1, channel: undefined }), /channel must be/],
      [() => sign(SECRET, { sub: 1 }, { expiresIn: '1h' }), /number of seconds/],
      [() => sign(SECRET, { sub: 1 }, { expiresIn: Date.now() }), /exp must be seconds since 1970, not milliseconds/],
      [() => sign(SECRET, { sub: 1, exp: `${Date.now()}` }), /exp must be seconds/],
      [() => sign(SECRET, { sub: 1, nbf: Date.now() }), /nbf must be seconds/],
      [() => sign(SECRET, { sub: 1, subs: { a: null, b: { expire_at: Date.now() } } }), /expire_at must be seconds/],
      [() => sign(undefined, { sub: 1 }), /secret is missing/],
      [() => sign(publicKeys[0], { sub: 1 }), /no private key/],
      [() => create([]), /empty/],
      [() => create(`http://user:hunter2@${peer.clientAddr}`), /server 1: write it as/],
      [() => create(peer.url, { apiKey: 'hunter2\nhunter2' }), /one line/],
      [() => create(peer.url, { timeout: 60_000 }), /publish twice/],
      [() => stranger('publish', ['a', 1]), /refused.*401/],
      [() => api('publish', ['a', 1], { idempotencyKey: 'a' }), /is no field/],
      [() => api('publish', ['a', 1], { skip_history: 'yes' }), /refused.*400.*type/],
      [() => api('publish', ['a', 1], { version: 1.5 }), /version must be/],
      [() => api('broadcast', ['news', 1]), /of channels/],
      [() => api('connections', [], { user: undefined }), /user must be/],
      [() => api('unsubscribe', [{ channel: 'a', user: '1' }]), /channel of unsubscribe/],
      [() => api('call', ['misspelt']), /refused.*404/],
    ];
    for (const [mistake, text] of mistakes)
      await assert.rejects(mistake, ({ message }) => text.test(message) && !message.includes('hunter2'), `${mistake}`);
    const commands = [{ broadcast: { channels: [name, 'none:a'], data: 1 } }, { publish: { channel: name, data: 2 } }];
    const { outcome, failures, result } = await api('batch', [commands]).catch((error) => error);
    assert.deepEqual([outcome, failures.length, failures[0].failures[0].channel], ['partial', 1, 'none:a']);
    assert.ok(result.replies[0] === null && result.replies[1].publish.offset > 0);
  }));

story('an error names the field, the limit or the scheme', async () => {
  await eachLibrary(async ({ create }) => {
    const api = await create(peer.url);
    await assert.rejects(api('publish', ['a', 1], { skip_history: 'yes' }), { status: 400, message: /skip_history has the wrong type; it must be true or false/ });
    await assert.rejects(api('history', ['a'], { limit: '9' }), { status: 400, message: /limit has the wrong type; it must be an integer/ });
    await assert.rejects(api('publish', ['a', 'x'.repeat(1 << 20)]), { status: 413, message: /too large.*1 MiB.*store\.max_message_size/ });
    const plain = await create(`https://${peer.clientAddr}`, { timeout: 300 });
    await until('the error names the scheme', 20_000, () => plain('info').catch(({ message }) => /does not speak TLS; write http:/.test(message)));
  });
  const post = (method, body, more) => request(`${peer.url}/api/${method}`, { method: 'POST', headers: { 'X-API-Key': KEY, ...more }, body });
  const { replies } = (await post('batch', '{"commands":[{"publish":{"data":1,"Channel":7}}]}')).json();
  assert.match(replies[0].error.detail, /^channel has the wrong type; it must be a string/);
  const large = await post('publish', '', { 'Content-Length': 2 << 20 });
  assert.match(`${large.status} ${large.text}`, /^413 .* 1048576 bytes.*store\.max_message_size/);
});

story('one name with dead addresses, a private CA and a client certificate', async () => {
  const [server, client] = ['peers', 'backend'].map((name) => makeCertificate(dir, name, { names: [`DNS:${name}.test`] }));
  const secure = await startCluster({ peers: 1, tls: server, config: `api: {key: ${KEY}, client_ca: ${client.cert}}` });
  await setAddresses('peers.test', ['127.0.0.2', '::1', '127.0.0.1', '127.0.0.3']);
  await setAddresses('other.test', ['127.0.0.1']);
  await eachLibrary(async ({ create }) => {
    const publish = async (host, tls) => (await create(`https://${host}:${secure.peers[0].ports.client}`, { tls }))('publish', ['a', 1]);
    const refused = { outcome: 'refused', message: /certificate/ };
    await publish('peers.test', { ca: server.cert, ...client });
    await assert.rejects((await create(`http://${secure.peers[0].clientAddr}`))('info'), { message: /speaks TLS: write https:/ });
    await assert.rejects(publish('peers.test', { ca: server.cert }), refused);
    for (const host of ['other.test', '127.0.0.1']) await assert.rejects(publish(host, { ca: server.cert, ...client }), refused);
  });
});

/** The examples of a README print what their comments say, and the program ends by itself. */
async function runExamples(folder, language, program, args, env) {
  const blocks = readFileSync(inCheckout(`${folder}/README.md`), 'utf8').matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'));
  const input = [...blocks].map(([, code]) => code).join('').replace(/\b800\d\b/g, peer.ports.client);
  const wanted = [...input.matchAll(/ (?:\/\/|#) (.*\n)/g)].map(([, line]) => line).join('');
  assert.notEqual(wanted, '');
  assert.equal(await outputOf(program, args, { cwd: dir, input, env: { API_KEY: KEY, TOKEN_SECRET: SECRET, ...env } }), wanted);
}

story('the README for Node, without jose and with it', async () => {
  cpSync(inCheckout('clients/js'), join(dir, 'node_modules/dunlin-client'), { recursive: true });
  const examples = () => runExamples('clients/js/server', 'js', process.execPath, ['--input-type=module']);
  await assert.rejects(examples, /npm install jose/);
  symlinkSync(inCheckout('tests/e2e/node_modules/jose'), join(dir, 'node_modules/jose'));
  await examples();
});

story('the README for Python, installed from a wheel and from a git URL', async () => {
  const cwd = join(dir, 'repository');
  cpSync(inCheckout('clients/python'), join(cwd, 'clients/python'), { recursive: true });
  for (const command of ['init', 'add .', '-c user.name=test -c user.email=test@example.org commit --no-gpg-sign -nm snapshot'])
    await outputOf('git', command.split(' '), { cwd });
  await outputOf(PYTHON, ['-m', 'flit_core.wheel', '--outdir', dir, 'clients/python'], { cwd });
  const { version } = JSON.parse(readFileSync(inCheckout('package.json')));
  const sources = { wheel: `${dir}/dunlin_client-${version}-py3-none-any.whl`, git: `git+file://${cwd}#subdirectory=clients/python` };
  for (const [name, source] of Object.entries(sources)) {
    const target = join(dir, name);
    await outputOf(PYTHON, ['-m', 'pip', 'install', '--no-index', '--no-deps', '--no-build-isolation', '--no-cache-dir', '--target', target, source]);
    readFileSync(join(target, 'dunlin_client/py.typed'));
    await runExamples('clients/python', 'python', PYTHON, ['-'], { PYTHONPATH: target });
  }
});

story('threads and forked processes share a Python client', () =>
  outputOf(PYTHON, [inCheckout('tests/e2e/sdk/backend_forks.py'), peer.url, KEY], { env: PYTHON_ENV }));

story('Python publishes under gevent without an event loop, and while it exits', async () =>
  assert.equal(await outputOf(PYTHON, [inCheckout('tests/e2e/sdk/backend_hosts.py'), peer.url, KEY], { env: PYTHON_ENV }), '201\n'));
