// What a newcomer meets first: a namespace that is not configured, a wrong origin, a missing token,
// times with units, exit statuses, and leaving `top`.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dunlin, dunlinBench } from '../lib/env.mjs';
import { api, request } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { within } from '../lib/wait.mjs';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const finish = (program, ...args) => within(args.join(' '), 60_000, run(program, args.map(String)).exited);
const errorOf = async (peer, method, body) => (await api(peer, method, body)).json().error;

story('an unknown namespace is named on every path, under the fixed code and message', async () => {
  const config = 'namespaces:\n  - {name: log, history_size: 9, history_ttl: 1m}\n  - {name: bare}\n';
  const [peer] = (await startCluster({ peers: 1, dev: true, config })).peers;
  const named = /the namespace 'chat' is not configured/;
  for (const method of ['publish', 'history', 'history_remove', 'presence', 'presence_stats', 'subscribe']) {
    const { detail, ...fixed } = await errorOf(peer, method, { channel: 'chat:1', data: 1, user: 'u' });
    assert.deepEqual(fixed, { code: 102, message: 'unknown channel' }, method);
    assert.match(detail, named, method);
  }
  const commands = [{ publish: { channel: 'chat:1', data: 1 } }, { history: { channel: 'chat:1' } }];
  const { replies } = (await api(peer, 'batch', { commands })).json();
  assert.deepEqual(replies.map(({ error }) => named.test(error.detail)), [true, true]);
  const { responses } = (await api(peer, 'broadcast', { channels: ['log:1', 'chat:1'], data: 1 })).json().result;
  assert.equal(responses[0].result.offset, 1);
  assert.match(responses[1].error.detail, /namespace.* is not configured/);

  const stream = await request(`${peer.url}/events/chat:1`);
  assert.equal(stream.status, 404);
  assert.match(stream.text, named);
  assert.match((await request(`${peer.url}/events/%3Cb%3E%C3%A9:1`)).text, /^unknown channel: the channel's namespace is not/);
  const client = await connected(peer);
  assert.deepEqual((await client.ask({ subscribe: { channel: 'chat:1' } })).error, { code: 102, message: 'unknown channel' });
  client.close();

  for (const [pattern, ...args] of [
    [/^dunlin: pub: not published: unknown channel: the namespace 'chat' is not configured[^\n]*\n$/, 'pub', 'chat:1', 1],
    [named, 'history', 'chat:1'],
    [named, 'presence', 'chat:1'],
    [/unknown channel; the channel's namespace/, 'sub', 'chat:1'],
    [/namespace 'bare' keeps no history; it needs history_size/, 'history', 'bare:1'],
    [/namespace 'bare' has no presence/, 'presence', 'bare:1'],
    [/another epoch.*leave out --since/, 'history', 'log:1', '--since', 'abc:1'],
  ]) {
    const it = await finish(dunlin, ...args, '--server', peer.url);
    assert.equal(it.status, 1, it.stderr);
    assert.match(it.stderr, pattern);
  }
});

story('a refused web page is logged, once for each cause, with its headers made harmless', async () => {
  const config = 'client: {allowed_origins: ["http://localhost:3000"]}\n';
  const [peer] = (await startCluster({ peers: 1, dev: true, config })).peers;
  const refused = async (url, headers) => assert.equal((await request(url, { headers })).status, 403);
  const upgrade = { Connection: 'Upgrade', Upgrade: 'websocket', 'Sec-WebSocket-Version': '13', 'Sec-WebSocket-Key': `${'A'.repeat(22)}==` };
  await refused(`${peer.url}/connection/websocket`, { ...upgrade, Origin: 'http://app.example:3000' });
  await peer.logged(/ warning origin_refused origin="http:..app.example:3000" .*remedy=".*client\.allowed_origins/);
  for (let i = 0; i < 20; i++) await refused(`${peer.url}/events/news`, { Origin: `http://app${i}.example` });
  await refused(`${peer.url}/events/news`, { 'Sec-Fetch-Site': 'cross-site' });
  await peer.logged(/ origin_refused origin="" .*did not name its origin/);
  await refused(`${peer.admin}/metrics`, { Origin: `http://a" b="\t\x9b\\${'x'.repeat(900)}` });
  await peer.logged(/ origin_refused origin="http:..a\\" b=\\"\\u0009\\x9b\\\\x{184}" host=.*may not read the status.* remedy="[^"]+"$/);
  await refused(`${peer.admin}/metrics`, { Host: 'other.example', 'Sec-Fetch-Site': 'same-origin' });
  await peer.logged(/ origin_refused origin="" host="other.example" .*unknown host name/);
  assert.equal(peer.log.filter((line) => line.includes('origin_refused')).length, 4);
});

story('sub and the benchmarks name --token if it is missing or wrong', async () => {
  const secret = randomUUID();
  const config = `client: {insecure: false}\ntoken: {hmac_secret: "${secret}"}\n`;
  const [peer] = (await startCluster({ peers: 1, dev: true, config })).peers;
  const wrong = (await finish(dunlin, 'token', '--secret', 'x'.repeat(32))).stdout.trim();
  for (const command of [
    [dunlin, 'sub', 'news'],
    [dunlinBench, 'publish'],
    [dunlinBench, 'fanout', '--subscribers', 2],
    [dunlinBench, 'connections', '--connections', 2, '--pid', peer.process.pid],
    [dunlinBench, 'recover', '--clients', 2, '--pid', peer.process.pid],
    [dunlinBench, 'overload', 'slow', '--watched', 4, '--load', 2],
  ]) {
    for (const [pattern, ...token] of [[/needs a --token/], [/invalid token.*check that --token/, '--token', wrong]]) {
      const begun = performance.now();
      const it = await finish(...command, '--server', `${peer.url},${peer.url}`, ...token);
      assert.ok(performance.now() - begun < 15_000, `${command[1]} fails at once`);
      assert.notEqual(it.status, 0);
      assert.match(it.stderr, pattern, `${command[1]}: ${it.stderr}`);
    }
  }
  const right = (await finish(dunlin, 'token', '--user', 'ann', '--secret', secret)).stdout.trim();
  assert.match((await finish(dunlin, 'sub', 'news', '--server', peer.url, '--token', right)).stderr, /103 .*allow_subscribe_for_client/);
});

story('a misspelt command or option gets a suggestion, and any command takes both secrets as files', async () => {
  for (const [words, meant] of [['import', 'import-centrifugo'], ['staus', 'status'], ['dev --datadir=x', '--data-dir'], ['sub -count 1', '--count']]) {
    const it = await finish(dunlin, ...words.split(' '));
    assert.equal(it.status, 64);
    assert.ok(it.stderr.includes(`; did you mean ${meant}?`), it.stderr);
  }
  const anyText = fileURLToPath(import.meta.url);
  for (const command of ['sub', 'pub', 'history', 'status'])
    assert.equal((await finish(dunlin, command, '--api-key-file', anyText, '--token-file', anyText, '--help')).status, 0, command);
});

story('every command that can exit with 75 says so in its help', async () => {
  for (const command of 'dev pub channels presence connections disconnect drain rebalance voters cluster'.split(' '))
    assert.match((await finish(dunlin, command, '--help')).stdout, /Exit status[^]*\b75\b/, command);
});

story('every flag that takes a time takes units, and refuses what it cannot represent', async () => {
  const lifetime = async (time) => {
    const before = Math.floor(Date.now() / 1000);
    const { stdout } = await finish(dunlin, 'token', '--secret', 'x'.repeat(32), '--exp', time);
    const { exp } = JSON.parse(Buffer.from(stdout.split('.')[1], 'base64url'));
    return Math.round((exp - before) / 60) * 60;
  };
  for (const time of ['5400', '5400s', '90m', '1.5h', '1h30m', '5400000ms']) assert.equal(await lifetime(time), 5400, time);

  // The limits in a refusal show the unit that a flag gives to a bare number.
  const script = join(HERE, '../../../scripts/rolling-restart');
  for (const [program, words, largest, bare] of [
    [dunlin, 'pub --timeout', '1h', 3_600_000],
    [dunlin, 'status --wait', '1d', 86_400],
    [dunlin, 'status --delay', '1d', 86_400],
    [dunlin, 'status --reserve', '1h', 3600],
    [dunlin, 'voters --timeout', '1d', 86_400],
    [dunlin, 'cluster --timeout', '1d', 86_400],
    [dunlin, 'token --exp', '36600d', 36_600 * 86_400],
    [dunlinBench, 'connections --hold', '1h', 3600],
    [dunlinBench, 'recover --after', '10m', 600_000],
    [dunlinBench, 'overload --seconds', '10m', 600],
    [script, '--timeout', '1d3h46m39s', 99_999],
  ]) {
    const parse = (time) => finish(program, ...words.split(' '), time, '--help');
    for (const time of [largest, bare, '2s', '2000ms']) {
      const { status, stdout } = await parse(time);
      assert.equal(status, 0, `${words} ${time}`);
      assert.match(stdout, /a bare number is (milli)?seconds/);
    }
    for (const time of [bare + 1, `${largest}1s`, '1us', '0.0000000001s', '-1s', '2x', 's', '']) {
      const { status, stderr } = await parse(time);
      assert.equal(status, 64, `${words} ${time}`);
      assert.ok(stderr.includes(`"${time}" is not`), stderr);
    }
  }
  for (const args of [[dunlin, 'token', '--exp'], [dunlin, 'sub', '--ping-interval'], [script, '--timeout']])
    for (const time of ['500ms', '1500ms']) assert.match((await finish(...args, time)).stderr, /in whole seconds/);
  assert.equal((await finish(dunlin, 'sub', '--ping-interval', '2s', '--help')).status, 0);

  const begun = performance.now();
  const paused = await finish(dunlin, 'status', '--can-stop', 'n1', '--delay', '500ms', '--server', '127.0.0.1:1');
  assert.equal(paused.status, 69);
  assert.ok(performance.now() - begun >= 500);
});

story('q leaves top, and every way out restores the terminal', async () => {
  const [peer] = (await startCluster({ peers: 1, dev: true })).peers;
  const it = await finish(join(HERE, 'top_keys.py'), peer.process.pid, dunlin, '--server', peer.admin);
  assert.equal(it.status, 0, it.stderr);
});
