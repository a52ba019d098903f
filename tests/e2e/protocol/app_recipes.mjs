// docs/build/recipes.md: its quotes are in examples/chat, which example_chat.mjs runs. Its own JavaScript, and what it
// says about old tokens, are tested with real peers and the real SDK.
import assert from 'node:assert/strict';
import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import * as sdk from 'centrifuge';
import WebSocket from 'ws';
import * as clientLibrary from '../../../clients/js/index.js';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { API_KEY, TOKEN_SECRET, blocks, config } from '../lib/recipe_blocks.mjs';
import { until } from '../lib/wait.mjs';

// The library finds jose only if it lies beside the installed packages.
cpSync(new URL('../../../clients/js', import.meta.url), `${scratchDir()}/library`, { recursive: true });
symlinkSync(new URL('../node_modules', import.meta.url), `${scratchDir()}/node_modules`);
const serverLibrary = await import(`${scratchDir()}/library/server/index.js`);

globalThis.WebSocket = WebSocket;
const { peers } = await startCluster({ config });
const PEERS = peers.map(({ url }) => url);
const api = serverLibrary.createApi(PEERS, { apiKey: API_KEY });

/** Runs all blocks of @side with the variables in @scope, and returns what they declare. */
function evaluate(side, scope) {
  const source = blocks('js').filter((text) => text.startsWith(`// ${side}\n`)).join('');
  const names = [...source.matchAll(/^(?:async )?function (\w+)/gm)].map(([, name]) => name);
  return new Function(...Object.keys(scope), `'use strict';${source}return { ${names} };`)(...Object.values(scope));
}

const [lists, races] = [{}, new Map()];

/** Runs what a story has scheduled for this moment inside the database, once. */
async function race(moment) {
  const action = races.get(moment);
  races.delete(moment);
  await action?.();
}

const db = {
  async rows(id) {
    await race('before the read');
    const rows = Object.values(lists[id] ?? {});
    await race('after the read');
    return rows;
  },
  async save(id, row) {
    const saved = { ...row, version: (lists[id]?.[row.id]?.version ?? 0) + 1 };
    lists[id] = { ...lists[id], [row.id]: saved };
    await race('after the commit');
    return saved;
  },
};
const backend = evaluate('Backend', { api, db });
const pages = [];

async function get(path) {
  const id = path.replace('/lists/', '');
  if (id === 'refused') throw new sdk.UnauthorizedError();
  return backend.loadList(id);
}
const { followList } = evaluate('Page', { get, UnauthorizedError: sdk.UnauthorizedError });

function open(user, servers = PEERS) {
  const client = clientLibrary.createClient(sdk.Centrifuge, servers, { token: jwt(TOKEN_SECRET, { sub: user }) });
  client.connect();
  const shown = [];
  pages.push({ client, shown, show: (value) => shown.push(value) });
  return pages.at(-1);
}

function recipe(name, test) {
  story(name, () => test().finally(() => {
    for (const { client } of pages.splice(0)) {
      for (const subscription of Object.values(client.subscriptions())) subscription.unsubscribe();
      client.disconnect();
    }
  }));
}

const becomes = (get, wanted) => until(`${get}`, 60_000, () => assert.deepEqual(get(), wanted) ?? true);
const subscribed = (page, channel) => becomes(() => page.client.getSubscription(channel).state, 'subscribed');

function listen(page, channel, options) {
  page.client.newSubscription(channel, options).on('publication', ({ data }) => page.show(data)).subscribe();
  return subscribed(page, channel);
}

async function whileAway(page, action) {
  page.client.disconnect();
  await action();
  page.client.connect();
}

recipe('every block is run, and every history is recovered', async () => {
  for (const text of blocks('js')) assert.match(text, /^\/\/ (Backend|Page)\n/);
  for (const text of blocks('yaml')) assert.doesNotMatch(text, /force_recovery: false/);
});

recipe('every quote is in the chat', async () => {
  const read = (path) => readFileSync(new URL(`../../../examples/chat/${path}`, import.meta.url), 'utf8');
  const unindented = (text) => text.replace(/^ +/gm, '');
  const quotes = ['python', 'ts', 'tsx'].flatMap(blocks);
  assert.ok(quotes.length >= 10);
  for (const quote of quotes) {
    const [, path, text] = /^(?:#|\/\/) (\S+)\n(.+)/s.exec(quote);
    assert.ok(unindented(read(path)).includes(unindented(text)), `${path} no longer has:\n${text}`);
  }
  for (const text of blocks('yaml')) assert.ok(text.includes('name: list') || read('dunlin.yaml').includes(text), text);
});

recipe('a removed member is unsubscribed at once, but the old token still reads the history', async () => {
  const bob = open('bob');
  const token = jwt(TOKEN_SECRET, { sub: 'bob', channel: 'room:1' });
  await listen(bob, 'room:1', { token });
  await api.unsubscribe('room:1', { user: 'bob' });
  await becomes(() => bob.client.getSubscription('room:1').state, 'unsubscribed');
  const { epoch } = await api.publish('room:1', 'afterwards');
  const again = open('bob');
  await listen(again, 'room:1', { token, since: { epoch, offset: 0 } });
  await becomes(() => [bob.shown, again.shown], [[], ['afterwards']]);
});

const save = (list, id, more) => backend.saveRow(list, { id, ...more });
const lose = (list) => api.batch([{ history_remove: { channel: `list:${list}` } }]);

/** Opens a page that shows each state of @list as ids and versions, such as "a2,b1". */
function follow(list) {
  const page = open('ann');
  followList(page.client, list, (rows) => page.show(rows.map(({ id, version }) => id + version).sort().join()));
  return page;
}

recipe('a write during the load is not missed, even the first of its channel', async () => {
  const empty = follow('empty');
  await subscribed(empty, 'list:empty');
  await whileAway(empty, () => save('empty', 'a'));
  await becomes(() => empty.shown, ['', 'a1']);

  for (const wanted of ['a1', 'a2']) {
    races.set('after the read', () => save('raced', 'a'));
    const page = follow('raced');
    await becomes(() => page.shown.at(-1), wanted);
  }
  races.set('after the read', () => save('lost', 'a').then(() => lose('lost')));
  const page = follow('lost');
  await becomes(() => page.shown.at(-1), 'a1');
});

recipe('a row never goes back to an older version', async () => {
  races.set('before the read', () => save('order', 'a').then(() => save('order', 'a')));
  const page = follow('order');
  await subscribed(page, 'list:order');
  races.set('after the commit', () => save('order', 'a'));
  await save('order', 'a');
  await save('order', 'b');
  await becomes(() => [...new Set(page.shown)], ['a2', 'a4', 'a4,b1']);
});

recipe('after a gap the state is loaded again, although a load fails and a write races with the next', async () => {
  await save('gap', 'a');
  const page = follow('gap');
  await subscribed(page, 'list:gap');
  await whileAway(page, async () => {
    await save('gap', 'a', { deleted: true });
    for (let i = 0; i < 101; i++) await save('gap', 'b');
    races.set('before the read', () => assert.fail('the database is down, as planned'));
    races.set('after the read', () => save('gap', 'c'));
  });
  await becomes(() => page.shown.at(-1), 'b101,c1');
});

recipe('a list that the backend refuses is given up', async () => {
  const page = follow('refused');
  await becomes(() => page.client.getSubscription('list:refused').state, 'unsubscribed');
});

recipe('a logout disconnects all pages, and the old token works only until it expires', async () => {
  const [tab, other, bob] = [open('dan', [PEERS[0]]), open('dan', [PEERS[1]]), open('bob')];
  const states = () => [tab, other, bob].map(({ client }) => client.state);
  await becomes(states, ['connected', 'connected', 'connected']);
  await api.disconnect({ user: 'dan' });
  await becomes(states, ['disconnected', 'disconnected', 'connected']);

  tab.client.connect();
  await listen(tab, 'user:#dan');
  await api.publish('user:#dan', 'still readable');
  await becomes(() => tab.shown, ['still readable']);

  other.client.setToken(jwt(TOKEN_SECRET, { sub: 'dan', exp: 1 }));
  other.client.on('error', ({ error }) => other.show(error.code)).connect();
  await becomes(() => other.shown[0], 109);
});
