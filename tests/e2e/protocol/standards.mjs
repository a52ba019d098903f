// What the standards of HTTP, WebSocket and TLS ask of a server, and only `*` in a pattern.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { promisify } from 'node:util';
import { deflateRawSync } from 'node:zlib';
import { Sender } from 'ws';
import { call, eventStream, request } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, jwt } from '../lib/raw.mjs';
import { makeCertificate } from '../lib/tls.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the server API';
const ORIGIN = 'https://app.example';
const token = jwt(SECRET, { sub: 'anna' });
const config = JSON.stringify({
  client: { allowed_origins: [ORIGIN], compression: true },
  token: { hmac_secret: SECRET },
  api: { key: KEY },
  namespaces: [{ name: '', allow_subscribe_for_client: true }],
});
const certificate = makeCertificate(scratchDir());
const [peer] = (await startCluster({ peers: 1, config })).peers;
const [secure] = (await startCluster({ peers: 1, config, tls: certificate })).peers;

function exchange(bytes, port = peer.ports.client) {
  const socket = connect(port, '127.0.0.1');
  socket.write(bytes);
  return text(socket);
}

story('every response has a Date, and a 401 says how to authenticate', async () => {
  const isNow = (date) => new Date(date).toUTCString() === date && Math.abs(new Date(date) - Date.now()) < 60_000;
  const stream = await eventStream(`${peer.url}/events/a?token=${token}`).opened;
  stream.close();
  const api = await request(`${peer.url}/api/info`, { method: 'POST', body: '{}' });
  const events = await request(`${peer.url}/events/a`);
  for (const { headers } of [stream, api, events, await request(`${peer.url}/nothing`), await peer.readyz()])
    assert.ok(isNow(headers.date), headers.date);
  assert.ok(isNow(/Date: (.*)/.exec(await exchange('GET / HTTP/1.1\r\n\r\n', secure.ports.client))[1]));
  assert.deepEqual([api.status, api.headers['www-authenticate']], [401, 'apikey realm="dunlin"']);
  assert.deepEqual([events.status, events.headers['www-authenticate']], [401, 'Bearer realm="dunlin"']);
});

story('a page of an allowed origin can read the errors of the HTTP parser too', async () => {
  const post = (origin, rest) => `POST /api/info HTTP/1.1\r\nHost: h\r\nOrigin: ${origin}\r\nX-API-Key: ${KEY}\r\n${rest}`;
  const cases = [
    [400, 'Content-Length: 1\r\nContent-Length: 2\r\n\r\n'],
    [400, 'Transfer-Encoding: chunked\r\n\r\nnot a size\r\n'],
    [408, 'Cookie: the rest never comes'],
    [413, 'Content-Length: 999999999\r\n\r\n'],
    [417, 'Expect: more\r\n\r\n'],
    [431, `Cookie: ${'a'.repeat(20_000)}\r\n\r\n`],
    [501, 'Transfer-Encoding: gzip, chunked\r\n\r\n'],
  ];
  await Promise.all(
    cases.map(async ([status, rest]) => {
      const origins = [ORIGIN, 'https://other.example', `${ORIGIN}\rA: b`];
      const [allowed, ...others] = await Promise.all(origins.map((origin) => exchange(post(origin, rest))));
      assert.ok(allowed.startsWith(`HTTP/1.1 ${status} `), allowed);
      assert.equal(allowed.split(`Access-Control-Allow-Origin: ${ORIGIN}\r\n`).length, 2, allowed);
      for (const other of others) assert.doesNotMatch(other, /Access-Control/);
    }),
  );
});

story('a compressed message may go on after a final block', async () => {
  const raw = await new Raw(peer).opened;
  const command = JSON.stringify({ id: 1, connect: { token } });
  const blocks = [deflateRawSync(command.slice(0, 30)), deflateRawSync(command.slice(30)), Buffer.of(0)];
  raw.socket._socket.write(Buffer.concat(Sender.frame(Buffer.concat(blocks), { fin: true, rsv1: true, opcode: 1, mask: true })));
  assert.ok((await raw.reply(1)).connect);
});

story('TLS refuses a list of protocols without one of ours', async () => {
  async function agreed(ALPNProtocols) {
    const socket = tls.connect({ port: secure.ports.client, host: '127.0.0.1', ALPNProtocols });
    await once(socket, 'secureConnect');
    socket.destroy();
    return socket.alpnProtocol;
  }
  assert.deepEqual([await agreed(['h2', 'http/1.1']), await agreed(['http/1.0']), await agreed()], ['http/1.1', 'http/1.0', false]);
  await assert.rejects(agreed(['h2', 'smtp']), /no application protocol/);
});

// Python's unwrap() sends close_notify, and fails unless one comes back.
const CLOSES_FIRST = `
import socket, ssl, sys
for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
    context = ssl.create_default_context(cafile=sys.argv[2])
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    context.maximum_version = version
    s = context.wrap_socket(socket.create_connection(("127.0.0.1", sys.argv[1])), server_hostname="localhost")
    s.sendall(b"GET /healthz HTTP/1.1\\r\\nHost: h\\r\\n\\r\\n")
    s.recv(65536)
    s.unwrap()
`;

story('close_notify is answered with close_notify', async () => {
  await promisify(execFile)('python3', ['-c', CLOSES_FIRST, secure.ports.client, certificate.cert], { timeout: 30_000 });
});

story('only * is special in the pattern of channels', async () => {
  const raw = await connected(peer, { token });
  const names = ['a?c', 'a[b]c', 'a\\c', 'abc', 'abcbc', 'ac'];
  for (const channel of names) await raw.ask({ subscribe: { channel } });
  for (const [pattern, want] of [
    ['a?c', ['a?c']],
    ['a[b]*', ['a[b]c']],
    ['a\\*', ['a\\c']],
    ['*bc', ['abc', 'abcbc']],
    ['a*bc*bc', ['abcbc']],
    ['ab*bc', ['abcbc']],
    ['a**c', names],
    ['a', []],
  ]) {
    const { channels } = await call(peer, 'channels', { pattern }, { headers: { 'X-API-Key': KEY } });
    assert.deepEqual(Object.keys(channels).sort(), want, pattern);
  }
});
