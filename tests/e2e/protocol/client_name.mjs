// dunlin-client in Node with one name for several peers, over TLS. tests/lab/one_name.mjs has a real name server.
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { readFileSync } from 'node:fs';
import https from 'node:https';
import tls from 'node:tls';
import { Centrifuge } from 'centrifuge';
import { EventSource } from 'eventsource';
import WebSocket from 'ws';
import { Route } from '../../../clients/js/addresses.js';
import { createClient, events } from '../../../clients/js/index.js';
import { call } from '../lib/http.mjs';
import { obstacle } from '../lib/obstacle.mjs';
import { freePort, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const NAME = 'push.localhost';
const certificate = makeCertificate(scratchDir(), 'server', { names: [`DNS:${NAME}`, 'IP:127.0.0.1'] });
const { peers } = await startCluster({ tls: certificate });

let records = [];
const system = dns.lookup;
dns.lookup = (name, options, done) => {
  if (name !== NAME) system(name, options, done);
  else if (options.all) setImmediate(done, null, records.map((address) => ({ address, family: 4 })));
  else setImmediate(done, null, records[0], 4);
};

/** The SDK's manual adds options to the class in this way, so one more argument would displace them. */
const withOptions = (options) =>
  class extends WebSocket {
    constructor(...args) {
      super(...args, [], options);
    }
  };

function follow(t, url, options) {
  const self = { got: [], begun: false };
  const [open, message] = [() => (self.begun = true), ({ data }) => self.got.push(data)];
  if (options.websocket || options.transports) {
    const client = createClient(Centrifuge, url, options);
    client.newSubscription('news').on('subscribed', open).on('publication', message).subscribe();
    client.connect();
    t.after(() => client.disconnect());
    return self;
  }
  const stream = events(url, 'news', { message }, options);
  t.after(() => stream.close());
  return Object.defineProperty(self, 'begun', { get: () => stream.lastEventId !== '' });
}

story('clients of every class leave silent addresses for one that the name has gained', async (t) => {
  const port = await freePort();
  const hosts = ['127.0.0.11', '127.0.0.12', '127.0.0.13'];
  const ways = await Promise.all(hosts.map((host, i) => obstacle(peers[i], { host, port })));
  records = hosts.slice(0, 2);
  const clients = [
    ...[WebSocket, withOptions({}), globalThis.WebSocket].filter(Boolean).map((websocket) => ({ websocket })),
    ...[EventSource, globalThis.EventSource].filter(Boolean).map((eventsource) => ({ eventsource })),
    { transports: ['http_stream'] },
    { transports: ['sse'], eventsource: EventSource },
  ].map((options) => follow(t, `https://${NAME}:${port}`, options));
  await until('all are subscribed', 30_000, () => clients.every(({ begun }) => begun));
  for (const data of [1, 2]) {
    const begun = performance.now();
    await until('it is published', 30_000, () => call(peers[2], 'publish', { channel: 'news', data, idempotency_key: `${data}` }));
    await until('all have it', 150_000, () => clients.every(({ got }) => got.includes(data)));
    console.log(`${clients.length} clients had message ${data} after ${Math.round(performance.now() - begun)} ms`);
    records = hosts;
    ways[0].silent = ways[1].silent = true;
  }
  for (const { got } of clients) assert.deepEqual(got, [1, 2]);
});

story("an application's own agent is used, although no address of the name serves", async (t) => {
  records = ['127.0.0.21', '127.0.0.22'];
  const agent = new https.Agent();
  agent.createConnection = () => tls.connect(peers[0].ports.client, '127.0.0.1');
  const client = follow(t, `https://${NAME}:${await freePort()}`, { websocket: withOptions({ agent }) });
  await until('it is subscribed', 30_000, () => client.begun);
});

story('SNI, Host and the certificate check go by the name, and a dispatcher with settings stays', async (t) => {
  const port = await freePort();
  const files = { cert: readFileSync(certificate.cert), key: readFileSync(certificate.key) };
  const server = https.createServer(files, (req, res) => res.end(`${req.socket.servername} ${req.headers.host}`));
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  const run = (name, connect) => {
    const url = new URL(`https://${name}:${port}`);
    return new Route({ url, address: '127.0.0.1', family: 4 }).run(() => connect(url));
  };
  assert.equal(await (await run(NAME, fetch)).text(), `${NAME} ${NAME}:${port}`);
  await assert.rejects(run('other.localhost', fetch), ({ cause }) => cause.code === 'ERR_TLS_CERT_ALTNAME_INVALID');

  const key = [2, 1].map((version) => Symbol.for(`undici.globalDispatcher.${version}`)).find((each) => globalThis[each]);
  const [usual, lookup] = [globalThis[key], dns.lookup];
  assert.throws(() => run(NAME, () => assert.fail()));
  assert.ok(globalThis[key] === usual && dns.lookup === lookup);
  const own = new usual.constructor({ connect: { ca: files.cert } });
  globalThis[key] = own;
  assert.equal(run(NAME, () => globalThis[key]), own);
  globalThis[key] = usual;
});
