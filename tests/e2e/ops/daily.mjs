// The tool's commands for daily work, and the dashboard's routes as a program sees them.
import assert from 'node:assert/strict';
import http from 'node:http';
import { dunlin, dunlind } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { freePort, run, startCluster, story } from '../lib/peers.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';
const READER_KEY = 'the key that only reads';
const headers = { 'X-API-Key': KEY };
const cluster = await startCluster({
  config: `
api: {key: ${KEY}, keys: {reader: ${READER_KEY}}, scopes: {reader: history}}
token: {hmac_secret: "${SECRET}"}
workers: 2
namespaces:
  - {name: "", history_size: 2000, history_ttl: 300s, presence: true, allow_subscribe_for_client: true}
  - {name: kept, history_size: 10, history_ttl: 300s, force_recovery: true, allow_subscribe_for_client: true}
  - {name: plain, publication_data_format: binary}
`,
});
const [n1, n2, n3] = cluster.peers;

const start = (args, env = {}) => run(dunlin, args.includes('--server') ? args : [...args, '--server', n1.url], { env: { DUNLIN_API_KEY: KEY, ...env } });
const tool = (...args) => within(`dunlin ${args[0]} ends`, 30_000, start(args).exited);

async function lines(...args) {
  const { status, stdout, stderr } = await tool(...args);
  assert.equal(status, 0, stderr);
  return stdout.split('\n').slice(0, -1);
}
const objects = async (...args) => (await lines(...args, '--json')).map((line) => JSON.parse(line));

async function fails(status, pattern, ...args) {
  const it = await tool(...args);
  assert.equal(it.status, status, it.stderr);
  assert.match(it.stderr, pattern);
  return it;
}

async function client(peer, user, ...channels) {
  const raw = await connected(peer, { token: jwt(SECRET, { sub: user, info: { plan: 'free' } }) });
  for (const channel of channels) await raw.ask({ subscribe: { channel } });
  return raw;
}

async function publishMany(channel, count, data = (i) => i) {
  for (let from = 0; from < count; from += 500) {
    const commands = Array.from({ length: Math.min(500, count - from) }, (_, i) => ({ publish: { channel, data: data(from + i + 1) } }));
    await request(`${n2.url}/api/batch`, { method: 'POST', headers, body: JSON.stringify({ commands }), timeoutMs: 60_000 });
  }
}

const dashboard = (peer, name, body = {}, options = {}) =>
  request(`${peer.admin}/dashboard/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body), ...options });

story('channels, presence, connections and disconnect see all peers', async () => {
  const anna = await client(n2, 'anna', 'news', 'chat');
  const anna2 = await client(n3, 'anna', 'news');
  const odd = await client(n1, 'b\u001b[2J\u009b1m', 'news');
  assert.deepEqual(await lines('channels'), ['CHANNEL  CLIENTS', 'chat     1', 'news     3']);
  assert.deepEqual(await objects('channels', 'n*'), [{ channels: { news: { num_clients: 3 } } }]);
  const present = (await lines('presence', 'news')).join('\n');
  assert.match(present, new RegExp(`^${anna.result.client} +anna +\\{"plan":"free"\\} +-$`, 'm'));
  assert.ok(present.includes('b\\u001b[2J\\u009b1m'), 'control characters are escaped');
  assert.deepEqual(await objects('presence', 'news', '--stats'), [{ num_clients: 3, num_users: 2 }]);
  assert.match((await lines('connections', '--channel', 'chat'))[1], new RegExp(`^${anna.result.client} +anna +n2 +127.0.0.1 +chat,news$`));
  assert.equal(Object.keys((await objects('connections', '--user', 'anna'))[0].connections).length, 2);

  assert.deepEqual(await lines('disconnect', '--client', odd.result.client, '--code', '4501', '--reason', 'banned'), ['disconnected 1 client']);
  assert.deepEqual(await odd.end(), { code: 4501, reason: 'banned' });
  assert.deepEqual(await objects('disconnect', '--user', 'anna'), [{ num_clients: 2 }]);
  assert.equal((await anna2.end()).code, 3503);
});

story('history prints the newest, all, or those after a position, across pages', async () => {
  await publishMany('log', 1100);
  const range = (from, to) => Array.from({ length: to - from + 1 }, (_, i) => `${from + i} ${from + i}`);
  assert.deepEqual(await lines('history', 'log'), range(1081, 1100));
  assert.deepEqual(await lines('history', 'log', '--count', '1050'), range(51, 1100));
  assert.deepEqual(await lines('history', 'log', '--all'), range(1, 1100));
  const [{ epoch, time, ...last }] = await objects('history', 'log', '--count', '1');
  assert.deepEqual(last, { channel: 'log', seq: 1100, data: 1100 });
  assert.ok(time > 0);
  assert.deepEqual(await lines('history', 'log', '--since', `${epoch}:7`, '--count', '2'), range(8, 9));
  assert.deepEqual(await lines('history', 'empty'), []);
  await call(n1, 'history_remove', { channel: 'log' }, { headers });
  await fails(0, /none of the positions 8 to 1100/, 'history', 'log', '--since', `${epoch}:7`);
});

story('no text of a user controls a terminal, and a pipe gets it unchanged', async () => {
  const text = 'ä€\u009b2J\u007f\u202e';
  const shown = 'ä€\\u009b2J\\u007f\\u202e';
  const onTerminal = async (...words) => {
    const command = words.map((word) => `'${word}'`).join(' ');
    const { stdout } = await within('it ends', 30_000, run('script', ['-qec', command, '/dev/null'], { env: { DUNLIN_API_KEY: KEY } }).exited);
    assert.doesNotMatch(stdout.replaceAll('\r\n', ''), /[\p{Cc}\u202e]/u);
    return stdout;
  };
  // Each write of the output ends at another place of the text.
  const { epoch } = await call(n1, 'publish', { channel: 'kept:odd', data: text.repeat(3000) }, { headers });
  const sub = ['sub', 'kept:odd', '--since', `${epoch}:0`, '--count', '1', '--token', jwt(SECRET, { sub: 'anna' })];
  for (const args of [['history', 'kept:odd'], ['history', 'kept:odd', '--json'], sub])
    assert.ok((await onTerminal(dunlin, ...args, '--server', n1.url)).includes(shown.repeat(3000)), args[0]);
  assert.ok((await lines(...sub))[0].includes(text.repeat(3000)));
  assert.ok((await onTerminal(dunlin, `\u001b[2J${text}`)).includes(`\\u001b[2J${shown}`));
  assert.ok((await onTerminal(dunlind, '--check', '--config', `\u001b[2J${text}`)).includes(`[2J${shown}`));
});

story('a refusal says what to do', async () => {
  await fails(1, /needs history_size and history_ttl/, 'history', 'plain:a');
  await fails(1, /needs presence: true/, 'presence', 'plain:a');
  await fails(1, /another epoch/, 'history', 'log', '--since', '1234:1');
  await fails(1, /needs an API key.*If the peer has no api\.key/, 'channels', '--api-key', 'a key that nobody has');
  await fails(1, /client port/, 'channels', '--server', n1.admin);
  const denied = await fails(1, /api.scopes/, 'connections', '--api-key', READER_KEY, '--json');
  assert.equal(JSON.parse(denied.stdout).error.code, 103);
  await fails(64, /say whom/, 'disconnect');
  await fails(64, /--user must have/, 'disconnect', '--user', '');
  await fails(69, /no server answered/, 'top', '--server', `127.0.0.1:${await freePort()}`);
});

story('the calls of the dashboard need a key and its scope', async () => {
  const reader = { headers: { 'X-API-Key': READER_KEY } };
  assert.deepEqual((await dashboard(n1, 'calls', {}, { headers: {} })).json().result, { needs_key: true });
  assert.deepEqual((await dashboard(n1, 'calls', {}, reader)).json().result.calls, ['tail', 'history']);
  for (const name of ['busiest', 'options', 'tail', 'history', 'presence', 'publish', 'connections', 'disconnect']) {
    for (const wrong of [{}, { 'X-API-Key': 'wrong' }]) assert.equal((await dashboard(n1, name, {}, { headers: wrong })).status, 401, name);
    assert.equal((await dashboard(n1, name, {}, reader)).json().error.code, ['tail', 'history'].includes(name) ? 107 : 103, name);
  }
  assert.equal((await dashboard(n1, 'batch')).status, 404);
  const large = await dashboard(n1, 'publish', { channel: 'large', data: 'x'.repeat(60_000) });
  assert.equal(large.json().result.offset, 1);
  assert.match((await request(`${n1.admin}/`)).text, /<h1>Dunlin n1<\/h1><p>ready/);
  assert.equal((await request(`${n1.url}/dashboard/data`)).status, 404);
  assert.equal((await request(`${n1.admin}/dashboard/data?after=x`)).status, 400);
});

story('an insecure peer needs no key from its own host', async () => {
  const [peer] = (await startCluster({ peers: 1 })).peers;
  assert.equal((await dashboard(peer, 'publish', { channel: 'a', data: 1 }, { headers: {} })).json().result.offset, 1);
});

story('a tail shows any message, is no client, and gives up on a fast channel', async () => {
  const got = [];
  const ended = new Promise((resolve) => {
    let text = '';
    const read = (res) => res.setEncoding('utf8').on('end', resolve).on('data', (part) => {
      text += part;
      got.splice(0, got.length, ...text.split('\n').slice(0, -1).map((line) => JSON.parse(line)));
    });
    http.request(`${n1.admin}/dashboard/api/tail`, { method: 'POST', headers }, read).end('{"channel":"plain:a"}');
  });
  await until('the tail is live', 10_000, () => got[0]?.live);
  assert.deepEqual((await call(n1, 'connections', { channel: 'plain:a' }, { headers })).connections, {});
  await call(n2, 'publish', { channel: 'plain:a', b64data: '/wAB' }, { headers });
  await call(n2, 'publish', { channel: 'plain:a', data: 'é'.repeat(5000) }, { headers });
  await until('both have come', 10_000, () => got.length === 3);
  assert.deepEqual([got[1].bytes, got[1].text], [3, undefined]);
  assert.deepEqual([got[2].bytes, got[2].cut, got[2].text], [10_002, true, `"${'é'.repeat(1023)}`]);
  await until('the tail ends', 30_000, async () => (await publishMany('plain:a', 200)) ?? got.at(-1).end);
  await within('its connection ends', 10_000, ended);
  assert.equal(got.at(-1).end, 'too_fast');
});

story('an edge shows the other edges, and the channels that it does not have', async () => {
  const { peers: [voter], edges: [e1, e2] } = await startCluster({ peers: 1, edges: 2 });
  const top = async () => (await objects('top', '--server', e1.admin))[0];
  const subscriber = await connected(e2);
  await subscriber.ask({ subscribe: { channel: 'elsewhere' } });
  await until('e1 shows the client and the channel of e2', 30_000, async () => {
    await call(e2, 'publish', { channel: 'elsewhere', data: 1 });
    const { peers, figures, busiest, only_here: onlyHere } = await top();
    const { role, report } = peers.find(({ name }) => name === 'e2');
    return !onlyHere && role === 'edge' && report.edge.voter === 'n1' && figures.clients === 1 && busiest.channels[0].channel === 'elsewhere';
  });
  assert.equal((await dashboard(e1, 'publish', { channel: 'new', data: 7 })).json().result.offset, 1);
  assert.equal((await dashboard(e1, 'history', { channel: 'new', limit: 1 })).json().result.publications[0].data, 7);
  await voter.kill();
  await until('e1 answers by itself', 30_000, async () => {
    const { health, only_here: onlyHere } = await top();
    return onlyHere && health.level === 'down' && /n1 has stopped responding/.test(health.reason);
  });
});

story('top shows the load, and goes on at another peer when its own dies', async () => {
  await client(n3, 'carl', 'busy');
  const watching = start(['top', '--json', '--count', '1000', '--server', `${n1.url},${n2.admin}`]);
  const newest = () => JSON.parse(watching.stdout.split('\n').at(-2));
  await until('top shows the load', 30_000, async () => {
    await publishMany('busy', 20);
    const { name, health, figures, busiest } = newest();
    const loaded = figures.publishes > 0 && figures.deliveries > 0 && figures.commit_p99_ms > 0 && figures.clients === 1;
    return name === 'n1' && health.spare === 1 && loaded && busiest.channels[0].channel === 'busy';
  }, { every: 200 });
  const text = (await lines('top')).join('\n');
  assert.match(text, /^Can lose 1 more voter, says n1\n[^]*^publishes\/s +\d[^]*^n3 +ready +voter +- +1 [^]*^busy +\d/m);
  assert.match((await lines('top', '--api-key', READER_KEY)).join('\n'), /no busiest channels: they need an --api-key/);

  await n1.kill();
  await until('top reports the death', 30_000, () => {
    const { name, health, events } = newest();
    return name === 'n2' && health.spare === 0 && events.some(({ type, names }) => type === 'died' && names === 'n1');
  });
  watching.child.kill('SIGINT');
  assert.equal((await within('top ends', 10_000, watching.exited)).status, 0);
});
