// The hooks of dunlin-client/react in Chromium, under StrictMode, against peers that are killed.
// DUN_SCREENSHOT names a file for a picture of the README's example.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { Browser, servePages } from '../lib/browser.mjs';
import { pick } from '../lib/env.mjs';
import * as http from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { bundle, html, openHooks, snippet } from '../lib/react.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';
const OPEN = 'allow_subscribe_for_client: true';
const tokenOf = (sub, claims) => jwt(SECRET, { sub, ...claims });
const pages = { '/': html(), '/token': tokenOf('ann') };
const origin = await servePages(pages, {});
const { peers } = await startCluster({
  config: `
api: {key: ${KEY}}
workers: 1
token: {hmac_secret: "${SECRET}"}
client: {allowed_origins: ["${origin}"]}
${snippet('yaml')}
  - {name: bare, ${OPEN}}
  - {name: quiet, ${OPEN}, presence: true, allow_presence_for_subscriber: true}
  - {name: private, presence: true, allow_presence_for_subscriber: true}
  - {name: price, ${OPEN}, last_value: true}
  - {name: "@empty", ${OPEN}, last_value: true, conflation: 20ms}
`,
});
const [n1] = peers;
pages['/page.js'] = await bundle(peers);
const browser = await Browser.start();

const call = (peer, method, body) => http.call(peer, method, body, { headers: { 'X-API-Key': KEY } });

let published = 0;
function publish(channel, data, peer = n1) {
  const body = { channel, data, idempotency_key: `${++published}` };
  return until(`a publish to ${channel}`, 30_000, () => call(peer, 'publish', body));
}

const login = (page, token, options) => page.call('login', n1.ws, { token, ...options });

async function open(claims, options) {
  const page = await openHooks(browser, origin);
  await login(page, tokenOf('ann', claims), options);
  return page;
}

async function enter(peer, user, channel) {
  const raw = await connected(peer, { token: tokenOf(user) });
  assert.equal((await raw.ask({ subscribe: { channel } })).error, undefined);
}

async function whileOffline(page, action) {
  await page.value('offline = true; socket.close()');
  await page.holds("client.state === 'connecting'");
  await action();
  await page.value('offline = false');
}

story('components share a subscription, and a new channel or user shows nothing of the old', async () => {
  const page = await open();
  const on = (channel) => ({ a: ['useSubscription', channel], who: ['usePresence', channel], last: ['useValues', channel] });
  await page.show({ bad: ['useSubscription', 'chat:a', { throws: 'my bug' }], ...on('chat:a') });
  await page.has('who', { users: ['ann'] });
  const first = await publish('chat:a', 1);
  await page.has('a', { got: [1] });
  assert.deepEqual(await page.value('faults.splice(0)'), ['Uncaught Error: my bug']);
  await page.show({ b: ['useSubscription', 'chat:a', { since: first }] });
  await publish('chat:a', 2);
  await page.has('b', { got: [2] });
  await page.show({ ...on('chat:a'), behind: ['useSubscription', 'chat:a', { since: first }] });
  await page.has('behind', { got: ['gap'] });
  await page.has('who', { users: ['ann'] });
  assert.deepEqual(await page.value("['connect', 'subscribe', 'unsubscribe'].map(count)"), [1, 1, 0]);

  const blank = (state) => {
    const empty = { state, error: null, ready: false, size: 0 };
    return { a: { state, error: null }, who: empty, last: empty };
  };
  assert.deepEqual(await page.show(on('chat:b')), blank('subscribing'));
  await page.has('who', { users: ['ann'] });
  assert.deepEqual(await page.value('Object.keys(client.subscriptions())'), ['chat:b']);
  await login(page, tokenOf('bob'));
  assert.deepEqual(await page.show(on('chat:b')), blank('subscribing'));
  await page.has('who', { users: ['bob'] });
  assert.deepEqual(await page.show(on(null)), blank('unsubscribed'));
  await page.show({ loaded: ['useSubscription', 'chat:a', { since: first }] });
  await page.has('loaded', { got: [2] });
  await page.value('old = client; client = null');
  assert.deepEqual(await page.show(on('chat:a')), blank('unsubscribed'));
  await page.holds("old.state === 'disconnected'");
  await page.close();
});

story('tokens open a channel, and errors are shown', async () => {
  const page = await open();
  const who = ['usePresence', 'private:a'];
  await page.show({ who, off: ['usePresence', 'bare:a'], down: ['useSubscription', 'private:b', { fetched: 'fails' }] });
  await page.has('who', { state: 'unsubscribed', code: 103, error: /^private:a: permission denied/ });
  await page.has('off', { state: 'subscribed', code: 103, error: /set presence/ });
  await page.has('down', { state: 'subscribing', error: /backend down/ });
  const granted = {
    who,
    a: ['useSubscription', 'private:a', { token: tokenOf('ann', { channel: 'private:a' }) }],
    down: ['useSubscription', 'private:b', { fetched: tokenOf('ann', { channel: 'private:b' }) }],
  };
  await page.show(granted);
  await page.has('who', { users: ['ann'], error: null });
  await page.has('down', { state: 'subscribed', error: null });
  const subscribes = await page.call('count', 'subscribe');
  await page.show(granted);
  await call(n1, 'unsubscribe', { user: 'ann', channel: 'private:a' });
  await page.has('who', { state: 'unsubscribed', code: 2000, users: [] });
  assert.equal(await page.call('count', 'subscribe'), subscribes);
  await login(page, 'no token');
  await page.show({ who });
  await page.has('who', { state: 'unsubscribed', code: 3500 });
  await page.show({ typo: ['useValues', 'bare:a', { gettoken: 1 }] });
  assert.match(await page.value('faults.splice(0).join()'), /gettoken is no option/);
  await page.close();
});

story('a refused channel gets another try from a hook that mounts or has a new token', async () => {
  const page = await open();
  const on = (channel, options = {}) => ['usePresence', channel, options];
  const refused = { badge: on('private:c'), first: on('private:d'), second: on('private:d') };
  const entered = { state: 'subscribed', users: ['ann'], error: null };
  await page.show(refused);
  for (const id in refused) await page.has(id, { state: 'unsubscribed', code: 103 });
  await page.show({ ...refused, early: on('private:c') });
  await page.holds("count('subscribe') === 3");
  await page.has('early', { state: 'unsubscribed', code: 103 });
  const invited = {
    ...refused,
    room: on('private:c', { fetched: tokenOf('ann', { channel: 'private:c' }) }),
    second: on('private:d', { token: tokenOf('ann', { channel: 'private:d' }) }),
  };
  await page.show(invited);
  for (const id in invited) await page.has(id, entered);

  // The options of the new hook count, although an older hook has a token too.
  await call(n1, 'unsubscribe', { user: 'ann', channel: 'private:d' });
  await page.has('first', { state: 'unsubscribed', code: 2000 });
  const subscribes = await page.call('count', 'subscribe');
  const fresh = tokenOf('ann', { channel: 'private:d', info: 'again' });
  await page.show({ ...invited, third: on('private:d', { fetched: fresh }) });
  await page.has('first', entered);
  assert.deepEqual(await page.value(`sent.filter(({ subscribe }) => subscribe).slice(${subscribes}).map(({ subscribe }) => subscribe.token)`), [fresh]);
  await page.close();
});

for (const early of [false, true])
  story(`subscriptions of the server and the program, connected by the ${early ? 'program' : 'provider'}`, async () => {
    for (const channel of ['@iot:server/1', '@iot:program/1', 'price:server']) await publish(channel, 1);
    const page = await open({ channels: ['chat:server', '@iot:server/+', 'price:server'] });
    await page.value("got = 0; client.on('publication', () => got++); client.newSubscription('@iot:program/+').on('publication', () => got++).subscribe()");
    const a = ['useSubscription', 'chat:server'];
    await (early ? page.value('client.connect()') : page.show({ a }));
    await page.holds('got === 3');
    const values = { server: ['useValues', '@iot:server/+'], program: ['useValues', '@iot:program/+'], one: ['useValues', 'price:server'] };
    await page.show({ a, ...values });
    for (const id in values) await page.has(id, early ? { ready: false, error: /let useValues/ } : { ready: true, values: [1] });
    await page.has('a', { state: 'subscribed', error: null });
    await whileOffline(page, () => publish('chat:server', 1));
    await page.has('a', { got: [1] });
    await page.value('old = client; client = null; show({})');
    assert.deepEqual(await page.value("[count('unsubscribe'), old.state]"), [0, early ? 'connected' : 'disconnected']);
    await page.close();
  });

story('values: an empty round, deletions, a gap, and a client that resumes', async () => {
  for (const n of [1, 2, 3]) await publish(`@iot:v/${n}`, n);
  await publish('price:a', 5);
  const page = await open({}, { resume: null });
  const values = { v: ['useValues', '@iot:v/+'], empty: ['useValues', '@empty:#'], one: ['useValues', 'price:a'] };
  await page.show({ ...values, all: ['useSubscription', '@iot:v/+'], bare: ['useSubscription', 'bare:a'] });
  await page.has('v', { ready: true, values: [1, 2, 3] });
  await page.has('one', { ready: true, values: [5] });
  await page.has('empty', { ready: true, values: [] });
  await page.has('bare', { state: 'subscribed' });
  assert.equal(await page.call('count', 'subscribe'), 4);
  for (let n = 0; n < 10; n++) await publish(`@empty:${n % 2}`, n);
  await page.has('empty', { ready: true, values: [8, 9] });
  await call(n1, 'values_remove', { channel: '@iot:v/1' });
  await page.has('v', { values: [2, 3] });
  await whileOffline(page, async () => {
    await publish('@iot:v/2', 4);
    await call(n1, 'history_remove', { channel: '@iot:v/2' });
  });
  await page.has('v', { ready: true, values: [3] });
  await page.has('all', { got: [1, 2, 3, null, 'gap', 3] });
  await page.has('bare', { got: ['gap'] });
  await login(page, tokenOf('ann'), { resume: await page.value('client.resumeToken()') });
  await page.show(values);
  await page.has('v', { ready: true, values: [3] });
  await page.has('one', { ready: true, values: [5] });
  await page.close();
});

story('presence converges without joins and leaves', async () => {
  const page = await open();
  await enter(n1, 'early', 'quiet:a');
  await page.show({ who: ['usePresence', 'quiet:a'] });
  await page.has('who', { users: ['ann', 'early'] });
  await call(n1, 'disconnect', { user: 'early' });
  for (const peer of peers) await enter(peer, 'late', 'quiet:a');
  await page.has('who', { users: ['ann', 'late'], size: 4 });
  await page.close();
});

story('many values take a few renders, and a later component has them at once', async () => {
  const count = pick(5000, 5000, 50_000);
  for (let first = 0; first < count; first += 1000)
    await call(n1, 'broadcast', { channels: Array.from({ length: 1000 }, (_, i) => `@iot:many/${first + i}`), data: 0 });
  const page = await open();
  const many = ['useValues', '@iot:many/+'];
  const start = performance.now();
  await page.show({ many });
  await page.has('many', { ready: true, size: count });
  const sizes = await page.value('probes.many.frames.map(({ size }) => size)');
  console.log(`${count} values: ${Math.round(performance.now() - start)} ms, ${sizes.length / 2} renders`);
  assert.deepEqual([...new Set(sizes)], [0, count]);
  assert.ok(sizes.length < 50, `${sizes.length} renders`);
  assert.equal((await page.show({ late: many })).late.size, count);
  await page.close();
});

story("the README's example renders on a server, hydrates, and survives its peer", async () => {
  const program = `import { renderToString } from 'react-dom/server'; import { createElement } from 'react'; import { App } from 'readme';
    process.stdout.write(renderToString(createElement(App, { user: null, room: 'lobby' })));`;
  const { stdout, stderr } = await run(process.execPath, [], { input: await bundle(peers, program, 'node') }).exited;
  assert.equal(stderr, '');
  assert.match(stdout, /subscribing/);
  pages['/example'] = html(stdout);
  await publish('@iot:devices/7/temp', 21.5);
  const page = await openHooks(browser, `${origin}/example`);
  await page.call('hydrate', { user: 'ann', room: 'lobby' });
  await page.shows('ul', '21.5 °C');
  const port = await page.value('Number(new URL(socket.url).port)');
  const victim = peers.find(({ ports }) => ports.client === port);
  const other = peers.find((peer) => peer !== victim);
  for (const [peer, user] of [[victim, 'bob'], [other, 'bob'], [victim, 'cy']]) await enter(peer, user, 'chat:lobby');
  await page.shows('p', /^Online: ann, bob, cy$/);

  const lines = Array.from({ length: 12 }, (_, i) => `message ${i + 1}`);
  for (const text of lines) {
    await publish('chat:lobby', { text }, other);
    if (text === lines[3]) await page.value('offline = true').then(() => victim.kill());
    if (text === lines[7]) await publish('@iot:devices/8/temp', 19, other).then(() => page.value('offline = false'));
  }
  await page.shows('ul', /21.5 °C\n.*19 °C/, 60_000);
  await page.shows('p', /^Online: ann, bob$/, 60_000);
  assert.equal(await page.shows('ol', lines.at(-1)), lines.join('\n'));
  if (process.env.DUN_SCREENSHOT) writeFileSync(process.env.DUN_SCREENSHOT, await page.screenshot());
  await page.call('example', { user: null, room: 'lobby' });
  assert.doesNotMatch(await page.text('main'), /ann|message|°C/);
  await page.close();
  await browser.close();
});
