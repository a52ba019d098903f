// Web pages of other origins cannot read the admin port, nor metrics and status at the client port,
// nor the channels of an insecure peer.
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { eventStream, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';

const config = 'client: {allowed_origins: ["*", "http://listed.example:7948"], advertise: "push.corp.example:443", metrics: trusted}\n';
const [peer] = (await startCluster({ peers: 1, config })).peers;
const URLS = [
  ...['/', '/metrics', '/status', '/readyz'].map((path) => peer.admin + path),
  ...['/', '/metrics'].map((path) => peer.url + path),
];
const BROWSER = { 'User-Agent': 'Mozilla/5.0 (X11; Linux x86_64)', 'Accept-Language': 'en' };
const AS_NODE = { 'accept-language': '*', 'user-agent': 'node' };

const { lookup } = dns;
dns.lookup = (name, ...rest) => lookup(name === 'peer.example' ? '127.0.0.1' : name, ...rest);

/** The status that this Node's own fetch gets by a public name. Its headers differ from those for an address. */
async function fetchByName(address, method) {
  const response = await fetch(Object.assign(new URL(address), { hostname: 'peer.example' }), { method });
  await response.body?.cancel();
  return response.status;
}

/** The names are only headers: every request goes to the peer's loopback address. */
async function expect(status, headers, method) {
  for (const url of URLS) {
    const res = await request(url, { headers, method });
    assert.equal(res.status, status, `${url} ${JSON.stringify(headers)}`);
    assert.equal(res.headers['access-control-allow-origin'], undefined, url);
  }
}

story('a page of another origin gets no CORS headers, although clients may come from there', async () => {
  const page = { ...BROWSER, Origin: 'https://app.example' };
  await expect(403, page);
  await expect(403, { ...page, 'Access-Control-Request-Method': 'GET' }, 'OPTIONS');
  await expect(200, { ...BROWSER, Host: peer.adminAddr, Origin: peer.admin });
  const ready = await request(`${peer.url}/readyz`, { headers: page });
  assert.equal(ready.headers['access-control-allow-origin'], page.Origin);
});

story('a browser must use a name that no stranger can point at the peer', async () => {
  for (const Host of ['rebound.example:7948', '127.rebound.example', 'n1.rebound.example', 'listed.example:1'])
    await expect(403, { ...BROWSER, Host });
  await expect(403, { 'User-Agent': 'curl/8', 'Accept-Language': '*', Host: 'rebound.example' });
  for (const Host of ['localhost:7948', '[::1]:7948', '10.0.0.11:7948', 'node1:7948', 'listed.example:7948'])
    await expect(200, { ...BROWSER, Host });
});

story('a browser may use a private domain, and the name that the peer advertises', async () => {
  for (const name of ['push.corp.example', 'n1.corp.internal', 'dunlin-0.dunlin.shop.svc.cluster.local', 'pi.home.arpa', 'n1.localhost'])
    for (const end of ['', '.']) await expect(200, { ...BROWSER, Host: `${name}${end}:7948` });
  for (const Host of ['push.corp.example.rebound.example', 'push.corp', 'x.push.corp.example', 'n1.internal.example', 'rebound.notlocal', 'rebound.example.', 'example.'])
    await expect(403, { ...BROWSER, Host });
});

story('programs may use any name', async () => {
  const Host = 'node1.internal.example:7948';
  await expect(200, { Host });
  await expect(200, { Host, 'User-Agent': 'Prometheus/2.53.0', 'Accept-Encoding': 'gzip' });
  await expect(200, { Host, 'User-Agent': 'Mozilla/5.0 (compatible; a monitor)' });
  await expect(200, { Host, 'User-Agent': 'Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.20348; en-US) PowerShell/7.4.6' });
  await expect(200, { Host, 'User-Agent': 'node', 'Accept-Language': '*', 'Sec-Fetch-Mode': 'cors' });
  await expect(200, { host: Host, connection: 'keep-alive', ...AS_NODE });
  for (const url of URLS) for (const method of ['GET', 'HEAD']) assert.equal(await fetchByName(url, method), 200, `${method} ${url}`);
});

story("a page cannot pass for Node's fetch, directly or through a balancer", async () => {
  const host = 'rebound.example:7948';
  await expect(403, { Host: host, Connection: 'keep-alive', ...AS_NODE });
  await expect(403, { host, ...AS_NODE, connection: 'close' });
  await expect(403, { host, connection: 'keep-alive', ...BROWSER });
});

story('an insecure peer gives no channel to a rebound page, and still serves programs by any name', async () => {
  const extra = ['--set', 'client.allowed_origins=https://*.app.example', '--set', 'client.path_prefix=/push'];
  const [open] = (await startCluster({ peers: 1, extra })).peers;
  const connect = encodeURIComponent('{"id":1,"connect":{}}');
  const streams = ['/events/a', '/events?channel=a', '/push/events/a', '/connection/uni_sse', `/connection/sse?cf_connect=${connect}`];
  const expectOf = async (paths, status, headers) => {
    for (const path of paths) {
      const stream = await eventStream(open.url + path, { headers }).opened;
      stream.close();
      assert.equal(stream.status, status, `${path} ${JSON.stringify(headers)}`);
    }
  };
  const Host = 'rebound.example:8000';
  for (const page of [BROWSER, { 'User-Agent': 'PowerShell/7', 'Accept-Language': '' }, { ...BROWSER, Origin: `http://${Host}` }])
    await expectOf([...streams, '/poll/a'], 403, { ...page, Host });
  const posted = { method: 'POST', body: '{}', headers: { ...BROWSER, Host, Origin: `http://${Host}` } };
  for (const url of [`${open.url}/api/channels`, `${open.url}/emulation`, `${open.url}/connection/uni_http_stream`, `${open.admin}/dashboard/api/history`])
    assert.equal((await request(url, posted)).status, 403, url);

  for (const name of [open.clientAddr, 'localhost:8000', 'dunlin:8000', 'www.app.example'])
    await expectOf(streams, 200, { ...BROWSER, Host: name });
  await expectOf(streams, 200, { ...BROWSER, Host, Origin: 'https://www.app.example' });
  await expectOf(streams, 200, { Host, 'User-Agent': 'curl/8' });
  await expectOf(streams, 200, { Host, 'User-Agent': 'node', 'Accept-Language': '*', 'Sec-Fetch-Mode': 'cors' });
  for (const path of streams) assert.equal(await fetchByName(open.url + path), 200, path);
  await expectOf(['/readyz'], 200, { ...BROWSER, Host });
  const app = { Host, 'User-Agent': 'App/1 CFNetwork/1490', 'Accept-Language': 'en' };
  assert.equal((await request(`${open.url}/api/channels`, { ...posted, headers: app })).status, 200);
  (await connected(open, {}, { headers: app })).close();
});
