// examples/chat, started by its own command and used in a real browser while peers die. It has fixed ports, so it needs a
// network namespace. tests/e2e/sdk/build installs its packages. DUN_E2E_SCREENSHOTS names a folder for pictures.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { Browser } from '../lib/browser.mjs';
import { binDir, dunlin } from '../lib/env.mjs';
import { openPage } from '../lib/page.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const SITE = 'http://127.0.0.1:3000';
const PEER = 'http://127.0.0.1:8000';
const PASSWORD = 'a long password';
const data = join(scratchDir(), 'chat');

// With this the test can cut a page off from the peers, and hold back the response that has a room's latest messages.
const NETWORK = `window.sockets = [];
  window.WebSocket = class extends WebSocket {
    constructor(url, protocols) {
      super(window.cutOff ? new URL('/nowhere', url) : url, protocols);
      sockets.push(this);
    }
  };
  const realFetch = fetch;
  window.fetch = async (url, init) => {
    const response = await realFetch(url, window.hold ? { ...init, signal: null } : init);
    if (window.hold && url.endsWith('/latest')) await new Promise((resolve) => (window.release = resolve));
    return response;
  };`;

const becomes = (get, wanted) => until(`${get}`, 60_000, async () => assert.deepEqual(await get(), wanted) ?? true);
const texts = (page) => page.value(`[...document.querySelectorAll('.feed li p')].map((p) => p.textContent)`);

async function dev(...words) {
  const { status, stderr } = await run(dunlin, ['dev', ...words]).exited;
  assert.equal(status, 0, stderr);
}

/** A user without a browser. With a body, a call is a POST. */
function visitor() {
  async function call(path, body, headers = { 'X-Requested-With': 'test' }) {
    const response = await fetch(`${SITE}/api${path}`, {
      method: body ? 'POST' : 'GET',
      headers: { 'Content-Type': 'application/json', Cookie: call.cookie?.split(';')[0] ?? '', ...headers },
      body: JSON.stringify(body),
    });
    if (response.ok && /login|signup/.test(path)) call.cookie = response.headers.get('set-cookie');
    return { status: response.status, body: await response.json() };
  }
  call.status = async (...args) => (await call(...args)).status;
  return call;
}

async function fill(page, selector, text) {
  await page.send('Page.bringToFront');
  await until(`${selector} is there`, 30_000, async () => (await page.count(`form:not([aria-busy=true]) ${selector}`)) > 0);
  await page.type(selector, text);
}

async function submit(page, selector, text) {
  await fill(page, selector, text);
  await page.press('Enter');
}

async function enter(page, route, name, password = PASSWORD) {
  await fill(page, '[autocomplete=username]', name);
  await fill(page, '[type=password]', password);
  await page.click(`[value=${route}]`);
}

async function picture(page, name, screen) {
  if (!process.env.DUN_E2E_SCREENSHOTS) return;
  await page.send('Page.bringToFront');
  await page.screen(screen);
  writeFileSync(join(process.env.DUN_E2E_SCREENSHOTS, `chat-${name}.png`), await page.screenshot());
  await page.screen({ width: 900 });
}

const [say, inviteField] = ['[aria-label=Message]', '[placeholder=Name]'];
const cy = visitor();
const all = []; // every message of room 1

async function cySays(text, key = randomUUID()) {
  assert.equal(await cy.status('/rooms/1/messages', { text, key }), 200);
  all.push(text);
}

async function meet(ann, bob) {
  await ann.shows('.login', 'Flock');
  await picture(ann, 'login', { width: 375, height: 640 });
  await enter(ann, 'signup', 'ann');
  await enter(bob, 'signup', 'bob');
  assert.equal(await cy.status('/signup', { name: 'cy', password: PASSWORD }), 200);
  await bob.shows('.account', 'online');

  await submit(ann, '[placeholder="New room"]', 'Shore walk');
  await submit(ann, inviteField, 'nobody');
  await ann.shows('.invite [role=alert]', 'Nobody is called nobody.');
  for (const name of ['bob', 'cy']) await submit(ann, inviteField, name);
  await bob.shows('.invitation', 'ann invites you to Shore walk');
  await picture(bob, 'invitation', { width: 375, height: 640 });
  await bob.click('[value=join]');
  for (const page of [ann, bob]) await page.shows('.online', /^ann, bob$/);
  await becomes(async () => (await cy('/rooms')).body, [{ id: 1, name: 'Shore walk', invited_by: 'ann' }]);
  assert.equal(await cy.status('/rooms/1/latest'), 403, 'an invitation alone gives no access');
  await cy('/rooms/1/join', {});

  for (const [page, text] of [[bob, 'Low tide is at seven tomorrow. Who is coming?'], [ann, 'Me! I will bring the telescope.']]) {
    await submit(page, say, text);
    all.push(text);
    await becomes(() => texts(ann), all);
  }
  await cySays('There were 2,000 dunlins on the mudflats today.');
  await until('Ann sees that Bob types', 30_000, async () => {
    await fill(bob, say, `See you there ${Date.now()}`);
    return (await ann.text('.typing')) === 'bob is typing…';
  });
  await picture(ann, 'wide', { width: 800, height: 420 });
  await picture(ann, 'narrow', { width: 375, height: 640, scheme: 'dark' });
  assert.doesNotMatch(await bob.text('.typing'), /bob/);
  await becomes(() => ann.text('.typing'), '');
  // No response can arrive between these two, and the first must not stay in the field.
  await ann.send('Runtime.evaluate', { expression: `{
    const real = fetch, held = new Promise((resolve) => (window.release = resolve));
    window.fetch = (...args) => held.then(() => real(...args));
  }` });
  for (const text of ['first', 'second line']) {
    await submit(ann, say, text);
    all.push(text);
  }
  await ann.send('Runtime.evaluate', { expression: 'release()' });
  await becomes(() => texts(bob), all);
  await cySays('<b>not bold</b>');
  await becomes(() => texts(bob), all);
}

async function checkRefusals() {
  const eve = visitor();
  for (const path of ['/token', '/rooms', '/rooms/1/latest']) assert.equal(await eve.status(path), 401, path);
  assert.equal(await eve.status('/signup', { name: 'ann', password: 'another password' }), 409);
  assert.equal(await eve.status('/signup', { name: 'eve,ann', password: PASSWORD }), 422);
  assert.equal(await eve.status('/signup', { name: 'eve', password: 'short' }), 422);
  assert.equal(await eve.status('/signup', { name: 'eve', password: PASSWORD }), 200);
  assert.match(eve.cookie, /HttpOnly.*SameSite=strict/);
  for (const path of ['latest', 'messages', 'token/room', 'token/activity']) assert.equal(await eve.status(`/rooms/1/${path}`), 403, path);
  const message = { text: 'refused', key: randomUUID() };
  for (const path of ['messages', 'invite', 'join']) assert.equal(await eve.status(`/rooms/1/${path}`, { ...message, name: 'eve' }), 403, path);

  assert.equal(await cy.status('/rooms/1/messages', message, {}), 403);
  for (const text of [' ', 'x'.repeat(2001), '\ud800']) assert.equal(await cy.status('/rooms/1/messages', { ...message, text }), 422);
  assert.equal(await cy.status('/rooms/1/messages', { ...message, text: 'x'.repeat(33_000) }), 413);
  for (const path of ['/rooms/1/token/user', `/rooms/${'9'.repeat(30)}/latest`]) assert.equal(await cy.status(path), 422, path);

  assert.equal((await fetch(`${PEER}/api/info`, { method: 'POST', body: '{}' })).status, 401);
  const client = new Centrifuge('ws://127.0.0.1:8000/connection/websocket', { websocket: WebSocket, token: (await cy('/token')).body });
  const codes = [];
  for (const channel of ['room:1', 'activity:1', 'user:#ann'])
    client.newSubscription(channel).on('unsubscribed', ({ code }) => codes.push(code)).subscribe();
  client.connect();
  await becomes(() => codes, [103, 103, 103]);
  client.removeSubscription(client.getSubscription('room:1'));
  const room = client.newSubscription('room:1', { token: (await cy('/rooms/1/token/room')).body });
  room.subscribe();
  await assert.rejects(room.publish({ id: 1000, user: 'ann', text: 'not from Ann' }), { code: 103 });
  client.disconnect();

  const stored = readdirSync(data).filter((name) => name.startsWith('chat.db')).map((name) => readFileSync(join(data, name), 'latin1')).join('');
  assert.ok(stored.includes('Shore walk'));
  for (const secret of [PASSWORD, /=(.*?);/.exec(eve.cookie)[1]]) assert.ok(!stored.includes(secret));
}

async function killPeers(...pages) {
  for (const peer of ['n1', 'n2', 'n3']) {
    await Promise.all([dev('kill', peer), (async () => {
      for (let i = 0; i < 5; i++) await cySays(`${peer} dies ${i}`);
    })()]);
    await cySays(`${peer} is dead`);
    for (const page of pages) await becomes(() => texts(page), all);
    await dev('start', peer);
  }
  for (const page of pages) assert.ok((await page.value('sockets.length')) > 1, 'the page never lost its peer');

  // Without a majority, the outbox keeps the message. Sending it again with its key adds none.
  for (const peer of ['n2', 'n3']) await dev('kill', peer);
  const key = randomUUID();
  await cySays('saved during the outage', key);
  assert.equal(await cy.status('/rooms/1/messages', { text: all.at(-1), key }), 200);
  await Promise.all(['n2', 'n3'].map((peer) => dev('start', peer)));
  for (const page of pages) await becomes(() => texts(page), all);
  for (const page of pages) await page.shows('.online', /^ann, bob$/, 60_000);
}

/** Bob misses more than the history keeps. While he loads again, one message is new and one is published twice. */
async function leaveGap(ann, bob) {
  await bob.send('Page.bringToFront');
  await bob.value('cutOff = hold = true; sockets.forEach((socket) => socket.close())');
  for (let i = 0; i < 105; i++) await cySays(`missed ${i}`);
  await becomes(() => texts(ann), all);
  await bob.value('cutOff = false');
  await becomes(() => bob.value('typeof release'), 'function');

  const headers = { 'X-API-Key': readFileSync(join(data, 'api.key'), 'utf8').trim() };
  const body = JSON.stringify({ channel: 'room:1', data: (await cy('/rooms/1/latest')).body.messages.at(-1) });
  assert.ok((await (await fetch(`${PEER}/api/publish`, { method: 'POST', headers, body })).json()).result.offset > 105);
  await cySays('sent during the load');
  await becomes(() => texts(ann), all);
  await bob.value('hold = false; release()');
  for (const count of [51, 101]) {
    await becomes(() => texts(bob), all.slice(-count));
    await bob.click('.earlier button');
  }
  await becomes(() => texts(bob), all);
  assert.equal(await bob.count('.earlier'), 0);
}

async function part(ann, bob) {
  await bob.click('.leave button');
  await bob.shows('.empty', 'Open a room');
  await ann.shows('.online', /^ann$/);

  const otherDevice = visitor();
  await otherDevice('/login', { name: 'ann', password: PASSWORD });
  assert.equal(await otherDevice.status('/logout', {}), 200);
  await ann.shows('.login', 'Log in');
  assert.equal(await otherDevice.status('/token'), 401);
  await enter(ann, 'login', 'ann', 'a wrong password');
  await ann.shows('[role=alert]', 'Wrong name or password.');
  await enter(ann, 'login', 'ann');
  await ann.shows('.rooms', 'Shore walk');
  await ann.click('.rooms button');
  await cySays('welcome back');
  await becomes(async () => (await texts(ann)).slice(-50), all.slice(-50));
  await bob.click('.account button');
  await bob.shows('.login', 'Log in');

  // An attempt counts even if it is malformed, which spares this test the hashing.
  await becomes(() => otherDevice.status('/login', {}), 429);
  assert.equal(await otherDevice.status('/login', { name: 'ann', password: PASSWORD }), 429);
}

story('the chat keeps its rooms private, and shows each message once through dead peers and a gap', async () => {
  const start = fileURLToPath(new URL('../../../examples/chat/start', import.meta.url));
  const chat = run(start, [], { env: { PATH: `${binDir}:${process.env.PATH}`, CHAT_DATA: data } });
  try {
    const browser = await Browser.start();
    await until('the chat has started', 120_000, () => chat.status !== undefined || (/^ready/m.test(chat.stdout) && /running on/.test(chat.stderr)));
    assert.equal(chat.status, undefined);
    const pages = [];
    for (const url of ['http://localhost:3000', SITE]) { // each host has its own cookie
      const page = await openPage(browser, 'about:blank');
      await page.send('Page.addScriptToEvaluateOnNewDocument', { source: NETWORK });
      await page.screen({ width: 900 });
      await page.go(url);
      pages.push(page);
    }
    for (const step of [meet, checkRefusals, killPeers, leaveGap, part]) {
      console.time(step.name);
      await step(...pages);
      console.timeEnd(step.name);
    }
    for (const page of pages) assert.deepEqual(await page.faults(), []);
    assert.doesNotMatch(chat.stderr, /Traceback/);
    await browser.close();
  } finally {
    chat.child.kill('SIGTERM');
    await within('the chat stops', 30_000, chat.exited).finally(() => console.log(chat.stdout + chat.stderr));
  }
  for (const url of [SITE, PEER]) await assert.rejects(fetch(url));
});
