// An application's HTTP backend, whose answers a test decides.
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { json } from 'node:stream/consumers';
import { freePort } from './peers.mjs';

/** @answer(request, res) returns the body, or nothing if it sees to @res itself. @tls: { cert, key }, files. */
export async function startBackend(answer, tls, { host = '127.0.0.1', port } = {}) {
  port ??= await freePort();
  const it = { url: `${tls ? 'https' : 'http'}://${host}:${port}`, port, requests: [], connections: 0 };
  const server = tls ? https.createServer({ cert: readFileSync(tls.cert), key: readFileSync(tls.key) }) : http.createServer();
  server.on('connection', () => it.connections++);
  server.on('request', async (req, res) => {
    const request = { kind: req.url.slice(1), headers: req.headers, body: req.method === 'GET' ? {} : await json(req).catch(() => undefined) };
    if (request.body === undefined) return; // its peer was killed
    it.requests.push(request);
    const body = await answer(request, res);
    if (body !== undefined) res.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  it.start = () => new Promise((resolve) => server.listen(port, host, resolve).unref());
  it.stop = () => {
    server.close();
    server.closeAllConnections();
  };
  await it.start();
  return it;
}
