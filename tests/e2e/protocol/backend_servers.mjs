// The way to a backend: real servers, TLS, names with several addresses, headers and deadlines.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { startBackend } from '../lib/backend.mjs';
import { dunlin, dunlind } from '../lib/env.mjs';
import { dunlindWithHosts } from '../lib/hosts.mjs';
import { request } from '../lib/http.mjs';
import { newKeyPair } from '../lib/keys.mjs';
import { Cluster, freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { sleep, until } from '../lib/wait.mjs';

const dir = scratchDir();
const admit = () => ({ result: { user: 'anna' } });
const times = (n, fn) => Promise.all(Array.from({ length: n }, (_, i) => fn(i)));
const isRoot = process.getuid() === 0;

function configOf(url, backend = {}, workers = 1) {
  const urls = ['connect', 'subscribe', 'publish', 'rpc'].map((kind) => [`${kind}_url`, `${url}/${kind}`]);
  return JSON.stringify({
    workers,
    backend: { timeout: '20s', ...Object.fromEntries(urls), ...backend },
    namespaces: [{ name: '', subscribe_proxy_enabled: true, publish_proxy_enabled: true }],
  });
}

async function startPeer(config, env) {
  return (await startCluster({ peers: 1, config, env })).peers[0];
}

function check(backend) {
  const file = join(dir, 'checked.yaml');
  writeFileSync(file, JSON.stringify({ backend }));
  const { stdout, stderr } = spawnSync(dunlind, ['--dev', '--config', file, '--print-config'], { encoding: 'utf8' });
  return stdout + stderr;
}

story('Django under uWSGI answers every request, and runs no call or publish twice', async (t) => {
  const address = `127.0.0.1:${await freePort()}`;
  const app = fileURLToPath(new URL('../lib/django_backend.py', import.meta.url));
  const uwsgi = run('uwsgi', ['--plugin', 'python3', '--http-socket', address, '--wsgi-file', app, '--threads', '4', '--need-app']);
  t.after(() => uwsgi.child.kill('SIGKILL'));
  const ask = () => request(`http://${address}/rpc`, { method: 'POST', body: '{}', agent: false });
  const { headers } = await until('uWSGI serves', 60_000, ask, { every: 200 });
  assert.deepEqual([headers.connection, 'content-length' in headers], [undefined, true], 'it looks like keep-alive');

  const peer = await startPeer(configOf(`http://${address}`, { headers: ['Cookie'], connections: 4 }));
  await times(6, async (i) => {
    for (let n = i * 100; n < i * 100 + 20; n++) {
      const raw = await connected(peer, {}, { headers: { Cookie: 'user=anna' } });
      const ids = raw.batch({ subscribe: { channel: `c${n}` } }, { publish: { channel: `c${n}`, data: n } }, { rpc: { data: n } });
      const replies = await Promise.all(ids.map((id) => raw.reply(id)));
      assert.deepEqual(replies.filter(({ error }) => error), []);
      assert.deepEqual(replies[2].rpc.data, { sent: n, runs: 1 });
      assert.deepEqual((await until('the publication', 5000, () => raw.pubs(`c${n}`)[0])).data, { sent: n, runs: 1 });
      raw.close();
    }
  });
  assert.doesNotMatch(await peer.metrics(), /^dunlin_backend_failures_total\S* [1-9]/m);
});

story('calls share connections that stay open, until that has cost a call', async () => {
  let drops = false;
  const backend = await startBackend((_, res) => {
    res.socket.served = (res.socket.served ?? 0) + 1;
    return drops && res.socket.served > 1 ? void res.destroy() : { result: { data: res.socket.served } };
  });
  const peer = await startPeer(configOf(backend.url));
  const raw = await connected(peer);
  const call = (data) => raw.ask({ rpc: { data } });
  await until('a connection is reused', 20_000, async () => (await call(0)).rpc.data > 1);
  drops = true;
  let id = 0;
  await until('a call is lost', 20_000, async () => (await call(++id)).error?.code === 1000);
  assert.equal(backend.requests.filter(({ body }) => body.data === id).length, 1);
  for (const end = Date.now() + 1000; Date.now() < end; ) assert.equal((await call(0)).rpc.data, 1);
  for (let i = 0; i < 5; i++) await connected(peer); // these are sent again
});

story('the first requests of many workers reach an https backend', async () => {
  const tls = makeCertificate(dir, 'public');
  const backend = await startBackend(admit, tls);
  const bundle = join(dir, 'bundle.pem'); // as long as a host's, so that reading it takes a while
  writeFileSync(bundle, [...rootCertificates, readFileSync(tls.cert)].join('\n'));
  for (let start = 0; start < 2; start++) {
    const peer = await startPeer(configOf(backend.url, {}, 4), { SSL_CERT_FILE: bundle });
    const raws = await times(16, () => new Raw(peer).opened);
    const replies = await Promise.all(raws.map((raw, i) => sleep(i * 15).then(() => raw.ask({ connect: {} })))); // some while one reads it
    assert.deepEqual(replies.filter(({ error }) => error), []);
    await peer.kill();
  }
});

story('backend.ca_file names a private authority, and the log advises it', async () => {
  const [tls, other] = [makeCertificate(dir, 'private'), makeCertificate(dir, 'other')];
  const backend = await startBackend(admit, tls);
  await connected(await startPeer(configOf(backend.url, { ca_file: tls.cert })));
  const wary = await startPeer(configOf(backend.url, { ca_file: other.cert }), { SSL_CERT_FILE: tls.cert });
  await assert.rejects(connected(wary), /"code":100/);
  await wary.logged(/backend_failed .*certificate is refused: .*; name who signed it with backend\.ca_file"/);
  assert.match(check({ ca_file: tls.key }), /backend\.ca_file: \S+ has no certificate in PEM/);
});

story('token.jwks_ca_file does the same for token.jwks_url', async (t) => {
  const tls = makeCertificate(dir, 'provider');
  const keys = [newKeyPair('ed25519').publicKey.export({ format: 'jwk' })];
  const server = https.createServer({ cert: readFileSync(tls.cert), key: readFileSync(tls.key) }, (_, res) => res.end(JSON.stringify({ keys })));
  const port = await freePort();
  server.listen(port, '127.0.0.1');
  t.after(() => server.close());
  const start = (more) => startPeer(JSON.stringify({ token: { audience: 'app', jwks_url: `https://127.0.0.1:${port}/keys`, ...more } }));
  await (await start({ jwks_ca_file: tls.cert })).logged(/jwks_loaded/);
  await (await start({})).logged(/jwks_failed .*name who signed it with token\.jwks_ca_file"/);
});

story('a name is tried at all its addresses, and resolved again when it moves', async () => {
  if (!isRoot) return console.log('skipped: only root may replace /etc/hosts for a process');
  let crashes = false;
  const answer = (_, res) => (crashes ? void res.destroy() : void res.setHeader('Connection', 'close').end(JSON.stringify(admit())));
  const first = await startBackend(answer);
  const hosts = join(dir, 'hosts');
  writeFileSync(hosts, '::1 app.test\n127.0.0.1 app.test\n');
  const program = dunlindWithHosts(dir, hosts);
  const cluster = await new Cluster({ peers: 1, config: configOf(`http://app.test:${first.port}`) }).plan();
  const [peer] = cluster.peers;
  peer.program = program;
  await cluster.start();
  for (let i = 0; i < 5; i++) { // a failure at one address must not leave only the other one
    crashes = true;
    await assert.rejects(connected(peer), /"code":100/);
    crashes = false;
    await connected(peer);
  }
  // As a container's port forwarder does whose server has only IPv4.
  const forwarder = createServer((socket) => socket.destroy()).listen(first.port, '::1');
  await once(forwarder, 'listening');
  await times(32, () => connected(peer));
  forwarder.close();

  const second = await startBackend(answer, undefined, { host: '127.0.0.2', port: first.port });
  writeFileSync(hosts, '127.0.0.2 app.test\n');
  first.stop();
  await connected(peer);
  assert.equal(second.requests.length, 1);
});

story('a backend may have an IPv6 address, or a name with a final dot', async () => {
  if (!isRoot) return console.log('skipped: only root may replace /etc/hosts for a process');
  const tls = makeCertificate(dir, 'six', { names: ['DNS:app.test', 'IP:::1'] });
  const backend = await startBackend(admit, tls, { host: '::1' });
  const hosts = join(dir, 'dotted_hosts');
  writeFileSync(hosts, '::1 app.test.\n');
  const program = dunlindWithHosts(dir, hosts);
  for (const [host, sent] of [['[::1]', '[::1]'], ['app.test.', 'app.test']]) {
    const cluster = await new Cluster({ peers: 1, config: configOf(`https://${host}:${backend.port}`, { ca_file: tls.cert }) }).plan();
    cluster.peers[0].program = program;
    await cluster.start();
    await connected(cluster.peers[0]);
    assert.equal(backend.requests.at(-1).headers.host, `${sent}:${backend.port}`);
  }
});

story('requests have a User-Agent, the static headers, and no default port in Host', async () => {
  const tls = makeCertificate(dir, 'usual');
  const backend = await startBackend(admit, tls, isRoot ? { port: 443 } : {});
  writeFileSync(join(dir, 'bearer'), 'Bearer 1\n', { mode: 0o600 });
  const static_headers = { 'X-Tenant': 'ours', 'X-Stage': 'file', Authorization_file: join(dir, 'bearer') };
  const config = configOf(backend.url.replace(/:443$/, ''), { ca_file: tls.cert, static_headers, headers: ['X-Tenant', 'User-Agent'] });
  const peer = await startPeer(config, { DUNLIN_BACKEND_STATIC_HEADERS_X_STAGE: 'variable' });
  await connected(peer);
  const { headers } = backend.requests.at(-1);
  assert.match(headers['user-agent'], /^dunlin\/\d+\.\d+\.\d+$/);
  assert.equal(headers.host, isRoot ? '127.0.0.1' : `127.0.0.1:${backend.port}`);
  assert.deepEqual([headers['x-tenant'], headers['x-stage'], headers.authorization], ['ours', 'variable', 'Bearer 1']);
  await connected(peer, {}, { headers: { 'X-Tenant': 'theirs', 'User-Agent': 'a browser' } });
  const passed = backend.requests.at(-1).headers;
  assert.deepEqual([passed['x-tenant'], passed['user-agent']], ['theirs', 'a browser']);

  assert.match(check({ static_headers: { 'X-Token': 'not shown' } }), /# x-token: hidden/);
  assert.match(check({ static_headers: { Host: 'a' } }), /static_headers\.host: the peer decides on this header/);
  assert.match(check({ static_headers: { A: 'b\r\nC: d' } }), /static_headers\.a: has a line break/);
  assert.match(check({ connect_url: 'https://ann:hunter2@app.example/' }), /^(?![^]*hunter2)[^]*go into backend\.static_headers/);
});

story('a request goes out as it was written, and a redirect or a cookie has no effect', async () => {
  const backend = await startBackend(({ kind }, res) => {
    res.setHeader('Set-Cookie', 'a=b');
    return kind === 'rpc' ? void res.writeHead(307, { Location: '/elsewhere' }).end() : admit();
  });
  const path = 'a/../b/./%7e%2F//c?d=%2f&';
  const home = scratchDir();
  writeFileSync(join(home, '.netrc'), 'default login ann password hunter2\n');
  const config = configOf(backend.url, { connect_url: `${backend.url}/${path}`, headers: ['X-Empty'] });
  const raw = await connected(await startPeer(config, { HOME: home }), {}, { headers: { 'X-Empty': '' } });
  assert.equal((await raw.ask({ rpc: { data: 'a'.repeat(60_000) } })).error.code, 1000);
  assert.deepEqual(backend.requests.map(({ kind }) => kind), [path, 'rpc']);
  for (const { headers } of backend.requests) {
    const names = Object.keys(headers).filter((name) => name !== 'connection');
    assert.deepEqual(names.sort(), ['content-length', 'content-type', 'host', 'user-agent', 'x-empty']);
  }
  await run(dunlin, ['pub', 'news', '-', '--server', backend.url], { input: `"${'a'.repeat(1_048_570)}"` }).exited;
  const long = backend.requests.at(-1).headers;
  assert.ok(long['content-length'] > 2 ** 20, 'libcurl would send Expect with a body of this size');
  assert.equal(long.expect, undefined);
});

story('a certificate for another host is refused, and so is a port without TLS', async () => {
  const tls = makeCertificate(dir, 'elsewhere', { names: ['DNS:elsewhere.test'] });
  const backend = await startBackend(admit, tls);
  const peer = await startPeer(configOf(backend.url, { ca_file: tls.cert }));
  await assert.rejects(connected(peer), /"code":100/);
  await peer.logged(/backend_failed .*its certificate is refused: hostname mismatch/);
  assert.deepEqual(backend.requests, []);
  const mistaken = await startPeer(configOf((await startBackend(admit)).url.replace('http:', 'https:')));
  await assert.rejects(connected(mistaken), /"code":100/);
  await mistaken.logged(/backend_failed .*no TLS: wrong version number/);
});

story('key sets come through https_proxy, and nothing else does', async (t) => {
  // libcurl takes a name below localhost for the loopback address, and asks no name server.
  const tls = makeCertificate(dir, 'proxied', { names: ['DNS:keys.localhost', 'IP:127.0.0.1'] });
  const keys = [newKeyPair('ed25519').publicKey.export({ format: 'jwk' })];
  const answer = ({ kind }) => (kind === 'keys' ? { keys } : admit());
  const [plain, secure] = [await startBackend(answer), await startBackend(answer, tls)];
  const asked = [];
  const proxy = http.createServer((req, res) => res.writeHead(502).end(void asked.push(req.url)));
  proxy.on('connect', (req, socket) => {
    asked.push(req.url);
    socket.on('error', () => {});
    if (req.headers['proxy-authorization'] !== `Basic ${btoa('ann:hunter2')}`) return void socket.end('HTTP/1.1 407 No\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(connect(secure.port, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket);
  });
  await once(proxy.listen(await freePort(), '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const address = `127.0.0.1:${proxy.address().port}`;
  const variables = (url) => ({ http_proxy: url, https_proxy: url, all_proxy: url, no_proxy: '', NO_PROXY: '' });
  const env = variables(`http://ann:hunter2@${address}`);
  const start = (jwks_url, more, backend) =>
    startPeer(JSON.stringify({ backend, token: { audience: 'app', jwks_url, jwks_ca_file: tls.cert } }), { ...env, ...more });
  const named = `https://keys.localhost:${secure.port}/keys`;

  await (await start(named)).logged(/jwks_loaded/);
  assert.deepEqual(asked.splice(0), [`keys.localhost:${secure.port}`]);

  await (await start(named, { no_proxy: 'example.test,keys.localhost' })).logged(/jwks_loaded/);
  for (const { url } of [plain, secure]) {
    const peer = await start(`${url}/keys`, {}, { connect_url: `${url}/connect`, ca_file: tls.cert });
    await peer.logged(/jwks_loaded/);
    await connected(peer);
    const { status, stderr } = await run(dunlin, ['status', '--server', peer.statusUrl], { env }).exited;
    assert.equal(status, 0, stderr);
  }
  assert.deepEqual(asked, []);

  for (const [url, why] of [
    [`http://ann:hunter3@${address}`, /jwks_failed .*https_proxy.*the proxy responds with HTTP 407/],
    [`wrong://ann:hunter3@${address}`, /jwks_failed .*https_proxy/],
    ['http://ann:hunter3@127.0.0.1:9', /jwks_failed .*https_proxy.*connection refused .*127\.0\.0\.1 port 9\b/],
  ]) {
    const peer = await start(named, variables(url));
    await peer.logged(why);
    assert.doesNotMatch(peer.log.join('\n'), /hunter/);
  }
  const untrusting = await startPeer(JSON.stringify({ token: { audience: 'app', jwks_url: named } }), env);
  await untrusting.logged(/jwks_failed .*name who signed it with token\.jwks_ca_file"/);
});

story('a name server that is silent holds up neither clients nor the stop', async (t) => {
  if (!isRoot) return console.log('skipped: only root may replace /etc/hosts for a process');
  let questions = '';
  const address = `127.77.${(process.pid >> 8) & 255}.${process.pid & 255}`; // two builds may be tested at once
  const silent = createSocket({ type: 'udp4', reuseAddr: true }, (packet) => (questions += packet));
  await once(silent.bind(53, address), 'listening');
  t.after(() => silent.close());
  const [resolver, program] = [join(dir, 'resolv.conf'), join(dir, 'with_resolver')];
  writeFileSync(resolver, `nameserver ${address}\noptions timeout:30 attempts:5\n`);
  const inner = `mount --bind ${resolver} /etc/resolv.conf && exec ${dunlind} "$@"`;
  writeFileSync(program, `#!/bin/sh\nexec unshare --mount sh -c '${inner}' sh "$@"\n`, { mode: 0o755 });
  const backend = { connect_url: (await startBackend(admit)).url, rpc_url: 'http://application.test/' };
  const config = JSON.stringify({ workers: 1, backend, token: { audience: 'app', jwks_url: 'https://keys.test/' } });
  const cluster = await new Cluster({ peers: 1, config, env: { https_proxy: 'http://gateway.test:3128', no_proxy: '', NO_PROXY: '' } }).plan();
  const [peer] = cluster.peers;
  peer.program = program;
  await cluster.start();
  (await connected(peer)).batch({ rpc: { data: 1 } });
  await until('both names are asked for', 20_000, () => questions.includes('gateway') && questions.includes('application'));
  await connected(peer);
  await peer.terminate(60_000); // the lookups take 150 s
});

story('the log says when an answer has too many headers', async () => {
  const many = Object.fromEntries(Array.from({ length: 70 }, (_, i) => [`X-${i}`, 'a']));
  const peer = await startPeer(configOf((await startBackend((_, res) => void res.writeHead(200, many).end())).url));
  await assert.rejects(connected(peer), /"code":100/);
  await peer.logged(/backend_failed .*more than 64 headers/);
});

story('the time in the queue counts towards backend.timeout, and a long queue still gets answers', async () => {
  const backend = await startBackend(({ kind, body }) => (kind === 'rpc' ? sleep(body.data, { result: {} }) : admit()));
  const peer = await startPeer(configOf(backend.url, { timeout: '2s', connections: 1 }));
  const raws = [];
  for (let i = 0; i < 12; i++) raws.push(await connected(peer));
  const call = async (raw, ms) => (await raw.ask({ rpc: { data: ms } })).error?.code;
  const calls = () => backend.requests.filter(({ kind }) => kind === 'rpc');
  // The second is sent after 1.1 s or more, so that its answer would come after 2.2 s.
  const outcomes = await Promise.all([call(raws[0], 1100), call(raws[1], 1100)]);
  assert.ok(outcomes.some((code) => code === 1000 || code === 100), `${outcomes}`);

  const before = calls().length;
  const waiting = [call(raws[0], 1000)];
  await until('it is sent', 5000, () => calls().length > before);
  for (const raw of raws.slice(1, -1)) waiting.push(call(raw, 1000));
  await sleep(300); // so that the next one is the newest
  await Promise.all([...waiting, call(raws.at(-1), 0)]);
  assert.equal(calls()[before + 1].body.client, raws.at(-1).result.client);
});
