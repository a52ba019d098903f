// Web pages of other origins cannot read the admin port, nor metrics and status at the client port.
import assert from 'node:assert/strict';
import { request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';

const config = 'client: {allowed_origins: ["*", "http://listed.example:7948"], advertise: "push.corp.example:443"}\n';
const [peer] = (await startCluster({ peers: 1, config })).peers;
const URLS = [
  ...['/', '/metrics', '/status', '/readyz'].map((path) => peer.admin + path),
  ...['/', '/metrics'].map((path) => peer.url + path),
];
const BROWSER = { 'User-Agent': 'Mozilla/5.0 (X11; Linux x86_64)', 'Accept-Language': 'en' };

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
    await expect(200, { ...BROWSER, Host: `${name}:7948` });
  for (const Host of ['push.corp.example.rebound.example', 'push.corp', 'x.push.corp.example', 'n1.internal.example', 'rebound.notlocal'])
    await expect(403, { ...BROWSER, Host });
});

story('programs may use any name', async () => {
  const Host = 'node1.internal.example:7948';
  await expect(200, { Host });
  await expect(200, { Host, 'User-Agent': 'Prometheus/2.53.0', 'Accept-Encoding': 'gzip' });
  await expect(200, { Host, 'User-Agent': 'Mozilla/5.0 (compatible; a monitor)' });
  await expect(200, { Host, 'User-Agent': 'node', 'Accept-Language': '*', 'Sec-Fetch-Mode': 'cors' });
});
