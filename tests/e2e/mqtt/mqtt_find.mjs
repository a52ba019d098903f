// An operator finds a device by its client id, with the API, the tool and the dashboard.
// DUN_SCREENSHOTS names a folder for pictures of the dashboard.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Browser } from '../lib/browser.mjs';
import { dunlin } from '../lib/env.mjs';
import { api, call, request } from '../lib/http.mjs';
import { channelOf, mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { kept } from '../lib/mqtt_sessions.mjs';
import { openPage } from '../lib/page.mjs';
import { run, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 20_000;
const SECRET = 'the secret of the tokens';
const ODD_ID = '<img src=x>/"ä"%41\u001b[2J\u009b';
const keyOf = (name) => `the API key for ${name}`;
const SCOPES = ['connections', 'sessions', 'presence'];
const config = {
  api: { key: keyOf('all'), keys: Object.fromEntries(SCOPES.map((it) => [it, keyOf(it)])), scopes: Object.fromEntries(SCOPES.map((it) => [it, it])) },
  token: { hmac_secret: SECRET },
  workers: 2,
  store: { max_memory: '512MiB' },
};
const tree = { allow_subscribe_for_client: true, allow_publish_for_client: true, presence: true };
const { all: [n1, e1] } = await startMqtt({ config, tree, peers: 1, edges: 1 });

const withKey = (name) => ({ headers: { 'X-API-Key': keyOf(name) } });
const connect = (peer, user, options) => mqttClient(peer, { username: 'token', password: jwt(SECRET, { sub: user }), ...options });
const tool = (url, ...words) => run(dunlin, [...words, '--server', url], { env: { DUNLIN_API_KEY: keyOf('all') } }).exited;

async function found(peer, body) {
  const { connections, partial } = await call(peer, 'connections', body, withKey('all'));
  assert.equal(partial, undefined);
  return Object.values(connections).map(({ user, state }) => `${user} ${state.node}`).sort();
}

const door = await connect(e1, 'ann', { clientId: 'door' });
await door.subscribe(['open/+', '$share/team/jobs']);
const otherDoor = await connect(n1, 'bob', kept('door'));
await otherDoor.subscribe('close/#', { qos: 1 });
const odd = await connect(n1, 'ann', { clientId: ODD_ID });
await odd.subscribe('news');
const lamp = await connect(e1, 'ann', kept('lamp'));
await lamp.subscribe('lamp/#', { qos: 1 });
await lamp.disconnect();
for (let i = 0; i < 3; i++) await door.publish('lamp/on', 'x');

story('any peer finds the connections of a client id, among others that come and go', async () => {
  const longId = 'x'.repeat(1024);
  const ids = [longId, ...Array.from({ length: 300 }, (_, i) => `other-${i}`)];
  const others = await Promise.all(ids.map((clientId) => connect(n1, 'fleet', { clientId })));
  for (const peer of [n1, e1]) {
    assert.deepEqual(await found(peer, { client_id: 'door' }), ['ann e1', 'bob n1']);
    assert.deepEqual(await found(peer, { client_id: 'door', user: 'bob' }), ['bob n1']);
    assert.deepEqual(await found(peer, { client_id: 'door', channel: channelOf('open/+') }), ['ann e1']);
    assert.deepEqual(await found(peer, { client_id: longId }), ['fleet n1']);
    for (const id of ['doo', 'lamp', 'ann']) assert.deepEqual(await found(peer, { client_id: id }), []);
  }
  await Promise.all(others.map((client) => client.disconnect()));
  await until('one that has left is not found', SOON, async () => (await found(n1, { client_id: 'other-7' })).length === 0);
  const ask = (id) => api(n1, 'connections', { client_id: id }, withKey('all'));
  assert.equal((await ask(`${longId}x`)).json().error.code, 107);
  for (const id of ['door\0', 7]) assert.equal((await ask(id)).status, 400);
  await call(n1, 'publish', { channel: channelOf('unread'), data: 1, client_id: 7 }, withKey('all'));
});

story('the tool finds a device, and its id cannot control a terminal', async () => {
  const { stdout } = await tool(e1.url, 'connections', '--client-id', ODD_ID);
  assert.match(stdout, /^CLIENT .*\n\S+ +ann +n1 +\S+ +<img src=x>\S+\\u001b\[2J\\u009b +@mqtt:news\n$/);
  const absent = await tool(n1.url, 'connections', '--client-id', 'lamp');
  assert.equal(absent.status, 0);
  assert.match(absent.stderr, /found none; dunlin sessions list --client/);
  assert.match((await tool(n1.url, 'sessions', 'list', '--client', 'door')).stderr, /clean session, run dunlin connections --client-id/);
});

story('a persistent session tells when and why it last left, also once it is back', async () => {
  const session = async () => (await call(n1, 'sessions', { client_id: 'pump' }, withKey('all'))).sessions[0];
  const pump = await connect(e1, 'ann', kept('pump'));
  assert.equal((await session()).left_ms, undefined);
  const before = Date.now();
  pump.drop();
  const left = await until('it has left', SOON, () => session().then((it) => it.node === undefined && it));
  assert.equal(left.left_reason, 'connection_lost');
  assert.ok(Math.abs(left.left_ms - before) < SOON);
  const back = await connect(n1, 'ann', kept('pump'));
  const when = `${new Date(left.left_ms).toISOString().slice(0, 19)}Z`;
  const { stdout } = await tool(n1.url, 'sessions', 'list', '--client', 'pump');
  assert.match(stdout, new RegExp(`OWED +BEHIND +LEFT +REASON\nann +pump +n1 .* ${when} +connection_lost\n$`));
  await back.disconnect();
});

story('the dashboard finds devices, and shows what the key may see', async () => {
  const browser = await Browser.start();
  const page = await openPage(browser, `${n1.admin}/`);
  async function picture(name) {
    for (const [width, scheme] of [[375, 'light'], [375, 'dark'], [1280, 'dark'], [1280, 'light']]) {
      await page.screen({ width, scheme });
      assert.ok((await page.value('document.documentElement.scrollWidth')) <= width);
      if (process.env.DUN_SCREENSHOTS) writeFileSync(join(process.env.DUN_SCREENSHOTS, `${name}-${width}-${scheme}.png`), await page.wholeScreenshot());
    }
    assert.deepEqual(await page.faults(), []);
  }
  async function open(url, scope) {
    await page.click('#forget-key');
    await page.go(url);
    await page.shows('#key', 'API key');
    await page.type('#key-input', keyOf(scope));
    await page.press('Enter');
  }
  async function search(id) {
    await page.type('#device-input', id);
    await page.press('Enter');
  }

  await page.shows('#namespaces', /KiB of 512 MiB/);
  assert.equal(await page.value(`document.querySelector('#namespaces .bar rect').getAttribute('width')`), '2.0%');
  await picture('cluster');

  await open(`${n1.admin}/#clients`, 'all');
  await page.shows('#connections', /door\s+ann\s+e1/);
  await picture('clients');
  await page.click('#connections a[href^="#device/%3C"]');
  await page.shows('#connections', /ann\s+connected\s+n1\s+127.0.0.1\s+clean\s+news\s+none/);
  assert.equal(await page.value(`document.querySelector('#device-input').value`), ODD_ID);
  await search('door');
  await page.shows('#connections', /ann\s+connected\s+e1\s+\S+\s+clean\s+\$share\/team\/jobs\s+open\/\+\s+none/);
  await page.shows('#connections', /bob\s+connected\s+n1\s+\S+\s+persistent\s+expiry 10 min\s+close\/#\s+none/);
  await picture('device-connected');
  await search('lamp');
  await page.shows('#connections', /ann\s+absent for [^]*lamp\/#\s+3 messages\s+.* behind\s+.*\d\d:\d\d:\d\d\s+disconnect/);
  await picture('device-absent');
  await search('lam');
  await page.shows('#clients-note', 'Found 0 devices. The id must match exactly.');
  await page.click('nav a[href="#sessions"]');
  await page.shows('#sessions', 'lamp/#');
  await picture('sessions');

  const news = `${n1.admin}/#channels/${encodeURIComponent(channelOf('news'))}`;
  await page.go(news);
  await page.shows('#presence', '<img src=x>');
  await picture('presence');
  await page.click('#presence a[href^="#device"]');
  await page.shows('#connections', 'connected');
  await page.click('#connections button');
  await page.shows('#confirm', '<img src=x>');
  assert.equal(await page.count('main img, dialog img'), 0);
  await page.press('Escape');
  await open(news, 'presence');
  await page.shows('#presence', /ann\s+[0-9a-f-]{36}/);

  await open(`${n1.admin}/#device/door`, 'connections');
  await page.shows('#clients-note', 'Found 2 devices. To see sessions, use a key with that scope.');
  const refused = await request(`${n1.admin}/dashboard/api/sessions`, { method: 'POST', body: '{}', ...withKey('connections') });
  assert.equal(refused.json().error.code, 103);
  await open(`${n1.admin}/#device/lamp`, 'sessions');
  await page.shows('#clients-note', 'Found 1 device. To see connections, use a key with that scope.');

  await open(`${e1.admin}/#device/${encodeURIComponent(ODD_ID)}`, 'all');
  await page.shows('#clients-note', /Found 1 device.*ask a voter/);
  await picture('device-at-edge');
  await page.click('#connections button');
  await page.click('#confirm .danger');
  await odd.closed();
  await page.shows('#clients-note', 'Disconnected <img src=x>');
  await browser.close();
});
