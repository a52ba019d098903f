// createClient on networks that block WebSocket, while one peer falls silent and another is killed.
// The full run repeats that in Chromium.
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { Centrifuge } from 'centrifuge';
import { Centrifuge as Binary } from 'centrifuge/build/protobuf';
import { EventSource } from 'eventsource';
import WebSocket from 'ws';
import { createClient } from '../../../clients/js/index.js';
import { Browser, servePages } from '../lib/browser.mjs';
import { full } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { obstacle } from '../lib/obstacle.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { Connection } from '../lib/transports.mjs';
import { sleep, until } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const CLASSES = { websocket: WebSocket, eventsource: EventSource };
// Each row has the transports of a client, of which the network lets only the last one through, and what it does to the others.
const NETWORKS = [
  [['websocket', 'http_stream'], 'refuse'],
  [['websocket', 'http_stream'], 'drop'],
  [['websocket', 'sse'], 'drop'],
  [['websocket', 'http_stream', 'sse'], 'refuse'],
];

/** This also runs in the page. */
function follow(Sdk, servers, options) {
  const client = createClient(Sdk, servers, options);
  const seen = { got: [] };
  const sub = client.newSubscription('news').on('subscribed', () => (seen.begun = true));
  sub.on('publication', ({ offset }) => seen.got.push(offset)).subscribe();
  client.on('connected', ({ transport }) => (seen.transport = transport)).connect();
  return { client, seen };
}

/** @start(servers, transports) starts a client, and returns a function that tells what it has seen. */
async function survive(networks, start) {
  const { peers } = await startCluster();
  const clients = [];
  for (const [transports, verdict, Sdk] of networks) {
    const judge = (text) => transports.slice(0, -1).some((name) => text.includes(`/connection/${name}`)) && verdict;
    const ways = await Promise.all(peers.map((peer) => obstacle(peer, { judge })));
    const servers = ways.map(({ url }, i) => ({ url, weight: [1e9, 1, 0][i] }));
    clients.push({ ways, transports, look: await start(servers, transports, Sdk) });
  }
  const all = (what, holds) => Promise.all(clients.map(({ look }) => until(what, 60_000, async () => holds(await look()))));
  const deliver = async (data, when) => {
    const begun = performance.now();
    await until('it is published', 30_000, () => call(peers[2], 'publish', { channel: 'news', data, idempotency_key: when }));
    await all(`all have the message ${when}`, ({ got }) => got.includes(data));
    console.log(`all had the message ${when} in ${Math.round(performance.now() - begun)} ms`);
  };
  await all('all are subscribed', ({ begun }) => begun);
  await deliver(1, 'at first');
  for (const { ways } of clients) ways[0].silent = true;
  await deliver(2, 'after a silence');
  for (const { ways } of clients) ways[0].silent = false;
  await peers[1].kill();
  await deliver(3, 'after a kill');
  for (const { look, transports } of clients)
    assert.deepEqual(await look(), { begun: true, got: [1, 2, 3], transport: transports.at(-1) });
}

story('clients in Node fall back, fail over and miss nothing', (t) =>
  survive([...NETWORKS, [...NETWORKS[0], Binary]], (servers, transports, Sdk = Centrifuge) => {
    const { client, seen } = follow(Sdk, servers, { ...CLASSES, transports });
    t.after(() => client.disconnect());
    return () => seen;
  }),
);

story('commands keep their order, and resume tokens, gaps and refusals work over HTTP', async (t) => {
  const [peer] = (await startCluster({ peers: 1, extra: ['--set', `token.hmac_secret=${SECRET}`] })).peers;
  for (const [i, [Sdk, transport]] of [[Centrifuge, 'sse'], [Centrifuge, 'http_stream'], [Binary, 'http_stream']].entries()) {
    const channel = `own-${i}`;
    const connect = (options) => {
      const token = jwt(SECRET, { sub: 'ann', channels: [channel] });
      const client = createClient(Sdk, peer.url, { ...CLASSES, transports: [transport], name: 'a b+ü', token, ...options });
      t.after(() => client.disconnect());
      client.connect();
      return client;
    };
    const first = connect({ resume: null });
    await until('there is a position', 30_000, () => first.resumeToken());
    const resume = first.resumeToken();
    const sent = Array.from({ length: 20 }, (_, n) => `"${n} ${'ü'.repeat(200)}"`);
    await Promise.all(sent.map((text) => first.publish(channel, Sdk === Binary ? Buffer.from(text) : text)));
    const [got, gaps] = [[], []];
    connect({ resume }).on('publication', ({ data }) => got.push(Buffer.from(data).toString()));
    const stale = connect({ resume: 'other:0123456789abcdef:5', onGap: (gap) => gaps.push(gap.channel) });
    stale.newSubscription('other').subscribe();
    const refused = connect({ token: jwt('another secret', { sub: 'ann' }) });
    await until('the messages and the gap arrive', 30_000, () => got.length >= sent.length && gaps.includes('other'));
    await until('the refused client gives up', 30_000, () => refused.state === 'disconnected');
    assert.deepEqual(got, sent);
  }
});

story('commands keep their order if a balancer gives each post to another peer', async (t) => {
  const { peers } = await startCluster();
  let posts = 0;
  function balanced(url, init) {
    const peer = url.includes('/emulation') ? peers[++posts % peers.length] : peers[0];
    return fetch(url.replace(peers[0].url, peer.url), init);
  }
  const client = createClient(Centrifuge, peers[0].url, { ...CLASSES, transports: ['http_stream'], fetch: balanced });
  t.after(() => client.disconnect());
  const [got, published] = [[], []];
  const sub = client.newSubscription('turns').on('publication', ({ data }) => got.push(data));
  sub.subscribe();
  client.connect();
  await sub.ready(30_000);
  while (posts < 100) {
    published.push(client.publish('turns', published.length));
    await sleep(1);
  }
  await Promise.all(published);
  await until('all messages arrive', 30_000, () => got.length >= published.length);
  assert.deepEqual(got, [...published.keys()]);
});

story('a post that asks for confirmation succeeds only if its session has got it', async () => {
  const { peers: [n1, n2] } = await startCluster();
  const connection = new Connection(n1, { kind: 'two-way', route: 'http_stream' });
  const { session, node } = (await connection.connect({})).connect;
  const data = JSON.stringify({ id: 9, publish: { channel: 'turns', data: 1 } });
  const long = Array(5000).fill(data).join('\n'); // A peer hands on such a post in parts.
  const post = async (query, to, commands = data) =>
    (await request(`${n2.url}/emulation${query}`, { method: 'POST', body: JSON.stringify({ session: to, node, data: commands }) })).status;
  const gone = '0'.repeat(session.length);
  const posts = [post('?confirm=1', session), post('?confirm=1', gone), post('', gone), post('?confirm=1', gone, long), post('', gone, long)];
  assert.deepEqual(await Promise.all(posts), [204, 504, 204, 504, 204]);
  connection.close();
});

if (full)
  story('pages in Chromium fall back, fail over and miss nothing', async () => {
    const html = `<script type="module">
      import { Centrifuge } from '/tests/e2e/node_modules/centrifuge/build/index.mjs';
      import { createClient } from '/clients/js/index.js';
      window.seen = [];
      window.start = (servers, transports) => seen.push((${follow})(Centrifuge, servers, { transports }).seen) - 1;
    </script>`;
    const browser = await Browser.start();
    const page = await browser.open(await servePages({ '/': html }, { '/': fileURLToPath(new URL('../../..', import.meta.url)) }));
    await until('the page has loaded', 30_000, () => page.value('Boolean(window.start)'));
    await survive(NETWORKS, async (servers, transports) => {
      const index = await page.value(`start(...${JSON.stringify([servers, transports])})`);
      return () => page.value(`seen[${index}]`);
    });
    await browser.close();
  });

story("the SDK's own list of transports and endpoints works too", async () => {
  const { peers: [peer] } = await startCluster({ peers: 1 });
  const { url } = await obstacle(peer, { judge: (text) => text.includes('/connection/websocket') && 'refuse' });
  const endpoints = ['websocket', 'sse'].map((transport) => ({ transport, endpoint: `${url}/connection/${transport}` }));
  const { client, seen } = follow(Centrifuge, endpoints, { ...CLASSES, emulationEndpoint: `${url}/emulation` });
  await until('it is subscribed', 60_000, () => seen.begun).finally(() => client.disconnect());
  assert.equal(seen.transport, 'sse');
});
