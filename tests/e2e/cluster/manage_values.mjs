// Last values are listed and removed through the API and the tool, at voters and at an edge, and subscribers learn of a
// deletion unless announce_deletions is off.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { sdkClient } from '../lib/client.mjs';
import { diskCluster } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until, within } from '../lib/wait.mjs';

const SOON = 20_000;
const withKey = (name) => ({ headers: { 'X-API-Key': `the key of ${name}, long enough` } });
const ADMIN = withKey('admin');
const config = `
client: {insecure: true}
workers: 2
api:
  key: "the key of admin, long enough"
  keys: {old: "the key of old, long enough", reader: "the key of reader, long enough"}
  scopes: {old: publish history history_remove channels, reader: values}
namespaces:
  - {name: "", last_value: true}
  - {name: quiet, last_value: true, announce_deletions: false}
  - {name: "@quiet", last_value: true, announce_deletions: false}
  - {name: told, last_value: true}
  - {name: "@told", last_value: true}
  - {name: slow, last_value: true, conflation: 10ms}
  - {name: noresume, last_value: true, force_recovery: false}
  - {name: slowquiet, last_value: true, announce_deletions: false, conflation: 10ms}
  - {name: deltaquiet, last_value: true, announce_deletions: false, allowed_delta_types: fossil}
  - {name: deltatold, last_value: true, allowed_delta_types: fossil}
`;
const { peers, all, edges: [e1] } = await startCluster({ edges: 1, config });
const [n1, n2] = peers;

const ask = (peer, method, body) => call(peer, method, body, ADMIN);
const errorOf = async (peer, method, body, key = ADMIN) => (await api(peer, method, body, key)).json().error;
const names = (count, nameOf) => Array.from({ length: count }, (_, i) => nameOf(i)).sort();
const start = (peer, ...args) => run(dunlin, [...args, '--server', peer.url, '--api-key', ADMIN.headers['X-API-Key']]);
const tool = (peer, ...args) => within('the tool ends', SOON, start(peer, 'values', ...args).exited);

/** Asks another one of @at for each page. Returns the sorted names. */
async function allPages(at, method, body) {
  const found = [];
  for (let i = 0, cursor = ''; cursor !== undefined; i++) {
    const page = await ask(at[i % at.length], method, { ...body, cursor });
    const channels = page.channels ?? page.values.map(({ channel }) => channel);
    assert.ok(channels.length <= (body.limit ?? 100));
    found.push(...channels);
    cursor = page.cursor;
  }
  return found.sort();
}

for (const ns of ['quiet', '@quiet'])
  story(`${ns}: pages continue at any peer, and a removal takes only what it selects`, async () => {
    const [temps, loads] = ['temp', 'load'].map((kind) => names(1100, (i) => `${ns}:d/${i}/${kind}`));
    await ask(n1, 'broadcast', { channels: [...temps, ...loads, `${ns}:d`, `${ns}:dx`], data: 1 });
    const pattern = `${ns}:d/+/temp`;
    assert.deepEqual(await allPages(all, 'values', { pattern, limit: 37 }), temps);
    assert.deepEqual(await allPages(all, 'values_remove', { pattern, dry_run: true }), temps);
    assert.deepEqual(await allPages([e1, n2], 'values_remove', { pattern, limit: 1000 }), temps);
    assert.deepEqual(await allPages(all, 'values', { pattern: `${ns}:d/#` }), [`${ns}:d`, ...loads]);
    assert.deepEqual(await allPages([n2, e1], 'values_remove', { prefix: `${ns}:d/`, limit: 1000 }), loads);
    assert.deepEqual(await allPages([e1], 'values', { prefix: `${ns}:d` }), [`${ns}:d`, `${ns}:dx`]);
    assert.deepEqual((await ask(e1, 'history', { channel: temps[0], limit: -1 })).publications.map((pub) => pub.data), [1]);
    for (const peer of all) {
      const message = { channel: `${ns}:d`, data: peer.name, tags: { a: 'b' } };
      const position = await ask(n1, 'publish', message);
      const { values } = await ask(peer, 'values', { channel: message.channel });
      assert.deepEqual(values, [{ ...message, ...position, time: values[0].time }]);
    }
  });

story('a page is bounded in bytes and in work', async () => {
  const large = names(30, (i) => `@quiet:large/${i}`);
  await ask(n1, 'broadcast', { channels: large, data: 'x'.repeat(60_000) });
  for (const peer of [n2, e1]) assert.ok((await ask(peer, 'values', { prefix: '@quiet:large/' })).values.length < 10);
  assert.deepEqual(await allPages([e1, n2], 'values', { prefix: '@quiet:large/' }), large);
  // A wildcard skips these names, but the index cannot.
  for (const part of 'abc') await ask(n1, 'broadcast', { channels: names(3000, (i) => `@told:$${part}${i}`), data: 1 });
  await ask(n1, 'publish', { channel: '@told:last', data: 1 });
  for (const at of [[n2, e1], [e1, n2]]) {
    assert.deepEqual((await ask(at[0], 'values', { pattern: '@told:+' })).values, []);
    assert.deepEqual(await allPages(at, 'values', { pattern: '@told:+' }), ['@told:last']);
  }
});

story('no mistake and no other scope removes a value', async () => {
  const channels = names(3, (i) => `told:safe/${i}`);
  const prefix = 'told:safe';
  await ask(n1, 'broadcast', { channels, data: 1 });
  const { cursor } = await ask(n1, 'values', { prefix: 'told:', limit: 1 });
  for (const [body, detail] of [
    [{}, /exactly one/],
    [{ prefix: '' }, /exactly one/],
    [{ prefix, channel: channels[0] }, /exactly one/],
    [{ prefix, dryRun: true }, /unknown member/],
    [{ prefix: 'told:' }, /whole namespace/],
    [{ pattern: 'told:+/#' }, /whole namespace/],
    [{ pattern: 'told:safe/#/1' }, /last level/],
    [{ pattern: 'told:*' }, /give a prefix/],
    [{ channel: '@told:a/#' }, /as a pattern/],
    [{ prefix, cursor }, /cursor is not/],
    [{ prefix, limit: 1001 }, /limit/],
  ])
    assert.match((await errorOf(n1, 'values_remove', body)).detail, detail);
  assert.equal((await api(n1, 'values_remove', { prefix, dry_run: 'true' }, ADMIN)).status, 400);
  await ask(n1, 'publish', { channel: 'toldo', data: 1 });
  assert.deepEqual(await allPages([n1], 'values_remove', { prefix: 'told' }), ['toldo']);
  assert.deepEqual(await allPages([n1], 'values_remove', { pattern: '#', all: true }), []);
  assert.match((await ask(n1, 'values', { channel: 'told:+/1' })).warning, /without wildcards/);
  assert.match((await ask(n1, 'values', { prefix: 'tolt:' })).warning, /not configured/);
  for (const [key, method, code] of [['old', 'values', 103], ['old', 'values_remove', 103], ['reader', 'values_remove', 103], ['reader', 'values']])
    assert.equal((await errorOf(n1, method, { prefix }, withKey(key)))?.code, code);
  assert.deepEqual(await allPages(all, 'values', { prefix }), channels);
});

story('the methods work in a batch and in the tool', async () => {
  const channel = 'quiet:tool/"a"';
  const commands = [{ publish: { channel, data: 1 } }, { values_remove: { channel } }, { values_remove: { channel } }, { values: { channel } }];
  for (const peer of [n2, e1]) {
    const { replies } = (await api(peer, 'batch', { commands }, ADMIN)).json();
    assert.deepEqual(replies.slice(1), [{ values_remove: { channels: [channel] } }, { values_remove: { channels: [] } }, { values: { values: [] } }]);
  }
  await ask(n1, 'broadcast', { channels: [channel, ...names(1200, (i) => `quiet:tool/${i}`)], data: [7] });
  assert.equal((await tool(e1, 'list', '--channel', channel)).stdout, `${channel} [7]\n`);
  assert.deepEqual(JSON.parse((await tool(n1, 'list', '--prefix', 'quiet:tool', '--count', '1', '--json')).stdout).data, [7]);
  assert.match((await tool(n1, 'remove', '--prefix', 'quiet:')).stderr, /--all/);
  assert.match((await tool(n1, 'remove', '--pattern', 'quiet:tool/+', '--dry-run')).stderr, /would remove 1201\n/);
  assert.match((await tool(e1, 'remove', '--pattern', 'quiet:tool/+')).stderr, /removed 1201\n/);
  assert.equal((await tool(n2, 'list', '--prefix', 'quiet:tool')).stdout, '');
});

story("the tool shows an error's detail as text, but lets it control no terminal", async () => {
  const error = { code: 107, message: 'bad request', detail: 'write "a\\b"\u001b[2J\u009b' };
  const server = createServer((_, response) => response.end(JSON.stringify({ error }))).listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  for (const args of [['values', 'list', '--prefix', 'a'], ['pub', 'a', '1'], ['voters', 'add', 'a'], ['voters', 'forget', 'a'], ['drain', 'a']]) {
    const { stderr } = await within('the tool ends', SOON, start({ url: `http://127.0.0.1:${server.address().port}` }, ...args).exited);
    assert.ok(stderr.includes('write "a\\b" [2J\\u009b'), stderr);
  }
});

/** seen() returns the data of each message, and "deleted" for a deletion. */
async function subscribe(peer, channel, since) {
  const raw = await connected(peer);
  const { subscribe: reply } = await raw.ask({ subscribe: { channel, ...(since && { recover: true, ...since }) } });
  if (since) assert.equal(reply.recovered, true);
  const seen = () => [...(reply.publications ?? []), ...raw.pubs(channel)].map((pub) => (pub.tags?.deleted === 'true' ? 'deleted' : pub.data));
  const reaches = (last) => until(`${channel} at ${peer.name} gets ${last}`, SOON, () => seen().includes(last));
  return { raw, seen, reaches };
}

for (const name of ['told:ID/a', '@told:ID/a', '@told:ID/+', 'slow:ID/a', 'slowquiet:ID/a', 'quiet:ID/a', '@quiet:ID/a', '@quiet:ID/+'])
  story(`${name}: live and resuming subscribers see a deletion if it is announced, and new ones never`, async () => {
    const subject = name.replace('ID', name.endsWith('+') ? 'many' : 'one');
    const channel = subject.replace('+', 'a');
    const deletion = name.includes('quiet') ? [] : ['deleted'];
    const atBoth = (since) => Promise.all([n2, e1].map((peer) => subscribe(peer, subject, since)));
    const position = await ask(n1, 'publish', { channel, data: 'old' });
    const live = await atBoth();
    const tools = [n2, e1].map((peer) => start(peer, 'sub', subject, '--count', `${2 + deletion.length}`));
    for (const each of live) await each.reaches('old');
    await until('the tools have the value', SOON, () => tools.every(({ stdout }) => stdout.includes('old')));
    assert.deepEqual(await ask(e1, 'values_remove', { channel }), { channels: [channel] });
    const [resumed, fresh] = [await atBoth(position), await atBoth()];
    if (deletion.length > 0) {
      for (const each of [...live, ...resumed]) await each.reaches('deleted');
      await until('the tools have the deletion', SOON, () => tools.every(({ stdout }) => stdout.includes('null')));
    }
    await ask(n1, 'publish', { channel, data: 'new' });
    if (!name.startsWith('slow')) {
      resumed.push(...(await atBoth(position)));
      tools.push(start(n2, 'sub', subject, '--since', `${position.epoch}:${position.offset}`, '--count', `${1 + deletion.length}`));
    }
    for (const [group, before] of [[live, ['old', ...deletion]], [resumed, deletion], [fresh, []]])
      for (const each of group) {
        await each.reaches('new');
        assert.deepEqual(each.seen(), [...before, 'new']);
        each.raw.close();
      }
    for (const each of tools) {
      const { status, stdout, stderr } = await within('dunlin sub ends', SOON, each.exited);
      assert.doesNotMatch(stdout + stderr, /gap|skipped/i);
      assert.match(stdout, /new/);
      assert.equal(status, 0);
    }
  });

story('a subscriber that cannot resume gets the deletion, since it may still have the value', async () => {
  await ask(n1, 'publish', { channel: 'noresume:a', data: 'old' });
  await ask(n1, 'values_remove', { channel: 'noresume:a' });
  for (const peer of [n2, e1]) await (await subscribe(peer, 'noresume:a')).reaches('deleted');
});

story('the event stream of one channel tells a deletion from a published null', async () => {
  for (const channel of ['told:stream', '@told:stream']) {
    await ask(n1, 'publish', { channel, data: null });
    const streams = [n2, e1].map((peer) => eventStream(`${peer.url}/events/${channel}`));
    const seen = ({ events }) => events.map(({ type, data }) => (type === 'message' ? data : type));
    await until('the streams have the value', SOON, () => streams.every((stream) => seen(stream).length === 1));
    await ask(n1, 'values_remove', { channel });
    await until('the streams have the deletion', SOON, () => streams.every((stream) => seen(stream).length === 3));
    for (const stream of streams) {
      assert.deepEqual(seen(stream), ['null', 'deleted', 'null']);
      stream.close();
    }
  }
});

story('history_remove announces the deletion to live and resuming subscribers', async () => {
  for (const channel of ['told:erased', '@told:erased']) {
    const position = await ask(n1, 'publish', { channel, data: 'old' });
    const live = await Promise.all([n2, e1].map((peer) => subscribe(peer, channel)));
    for (const each of live) await each.reaches('old');
    await ask(n1, 'history_remove', { channel });
    for (const peer of [n2, e1]) live.push(await subscribe(peer, channel, position));
    for (const each of live) await each.reaches('deleted');
  }
});

story('deltas stay right across a deletion', async () => {
  const valueOf = (n) => ({ n, text: 'the same in every message '.repeat(20) });
  for (const [ns, deletion] of [['deltaquiet', []], ['deltatold', [null]]])
    for (const peer of [n2, e1]) {
      const channel = `${ns}:${peer.name}`;
      const client = sdkClient([peer]);
      const got = [];
      const wanted = [valueOf(0)];
      const sub = client.newSubscription(channel, { delta: 'fossil' }).on('publication', ({ data }) => got.push(data));
      await ask(n1, 'publish', { channel, data: valueOf(0) });
      client.connect();
      sub.subscribe();
      for (const n of [1, 2, 3]) {
        await until('the client is current', SOON, () => got.length >= wanted.length);
        if (n === 2) client.disconnect();
        await ask(n1, 'publish', { channel, data: valueOf(-n) });
        await ask(n1, 'values_remove', { channel });
        await ask(n1, 'publish', { channel, data: valueOf(n) });
        wanted.push(valueOf(-n), ...deletion, valueOf(n));
        client.connect();
      }
      await until('the client has all', SOON, () => got.length >= wanted.length);
      assert.deepEqual(got, wanted);
      client.disconnect();
    }
});

story('no transport shows a deleted value, or its unannounced deletion', async () => {
  const channel = 'quiet:transports';
  for (const peer of [n2, e1])
    for (const transport of TRANSPORTS) {
      const position = await ask(n1, 'publish', { channel, data: 'former' });
      await ask(n1, 'values_remove', { channel });
      const connection = new Connection(peer, transport);
      if (transport.kind === 'stream') await connection.listen(channel);
      else if (transport.kind === 'one-way') await connection.connect({ subs: { [channel]: {} } });
      else await connection.connect({}, [{ subscribe: { channel } }]);
      await until('it is subscribed', SOON, () => connection.text.length > 0);
      if (transport.route === 'poll') {
        await until('the first poll ends', SOON, () => connection.text.includes('"id"'));
        await connection.listen(channel, undefined, position);
      }
      await ask(n1, 'publish', { channel, data: 'later' });
      await until(`${JSON.stringify(transport)} has the next value`, SOON, () => connection.text.includes('later'));
      assert.doesNotMatch(connection.text, /former|deleted/);
      connection.close();
    }
});

story('a full store gets room, also from namespaces that are off or gone, and a restart keeps the deletions', async () => {
  const cluster = await (await diskCluster({ peers: 1, config: 'client: {insecure: true}\nstore: {state_memory: 64KiB}\n' })).start();
  const [peer] = cluster.peers;
  const usual = peer.extra;
  const restart = async (...settings) => {
    await peer.kill();
    peer.extra = [...usual, ...settings.flatMap((setting) => ['--set', `namespaces.${setting}`])];
    await peer.start().ready();
  };
  const spaces = ['off', 'gone', '@gone'];
  await restart(...spaces.map((ns) => `${ns}.last_value=true`));
  for (const ns of spaces) await ask(peer, 'publish', { channel: `${ns}:a`, data: 'x'.repeat(25_000) });
  await restart('off.last_value=false', 'on.last_value=true');
  assert.match((await errorOf(peer, 'publish', { channel: 'on:a', data: 1 })).detail, /state_memory.*values_remove/);
  for (const ns of spaces) assert.deepEqual(await allPages([peer], 'values_remove', { prefix: `${ns}:`, all: true }), [`${ns}:a`]);
  await ask(peer, 'publish', { channel: 'on:a', data: 1 });
  await restart();
  for (const ns of [...spaces, 'on']) assert.deepEqual(await allPages([peer], 'values', { prefix: `${ns}:` }), ns === 'on' ? ['on:a'] : []);
});
