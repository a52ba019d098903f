// Trees as the tools show them: the dunlin tool, dunlin-client, and the dashboard's live tail.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { dunlin } from '../lib/env.mjs';
import { follow } from '../lib/follow_all_ways.mjs';
import { call, request } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';
const token = jwt(SECRET, { sub: 'ann' });
const headers = { 'X-API-Key': KEY };
const { peers: [n1, n2, n3], edges: [e1] } = await startCluster({
  edges: 1,
  config: `
api:
  key: ${KEY}
  keys: {a: the key for history, b: the key for channels, c: the key for both of them}
  scopes: {a: history, b: channels, c: "history,channels"}
token: {hmac_secret: "${SECRET}"}
workers: 1
namespaces:
  - {name: "@iot", last_value: true, allow_subscribe_for_client: true}
  - {name: "@board", last_value: true, conflation: 20ms}
  - {name: "@exact", allow_wildcards: false, allow_subscribe_for_client: true}
  - {name: price, last_value: true, allow_subscribe_for_client: true}
`,
});

const publish = (channel, data, more = {}) => call(n1, 'publish', { channel, data, ...more }, { headers });
const start = (servers, ...args) => run(dunlin, [...args, '--server', servers, '--api-key', KEY, '--token', token]);
const tool = (peer, ...args) => within(`dunlin ${args.join(' ')}`, 20_000, start(peer.url, ...args).exited);
const linesOf = (it) => it.stdout.split('\n').slice(0, -1);

async function succeeds(peer, ...args) {
  const it = await tool(peer, ...args);
  assert.equal(it.status, 0, it.stderr);
  return it;
}

story('pub says what is retained, and sub and history print it', async () => {
  await succeeds(n1, 'pub', '@iot:a/1', '1');
  await publish('@iot:other', 0);
  const passing = JSON.parse((await succeeds(n1, 'pub', '@iot:a/1', '2', '--retain', 'false', '--json')).stdout);
  await publish('@iot:a/2', undefined, { b64data: btoa('plain text') });
  const { offset: top, epoch } = await publish('@iot:a/3\n', undefined, { b64data: 'AP8=' });
  for (const peer of [n2, e1]) {
    const text = await succeeds(peer, 'sub', '@iot:a/+', '--count', '3');
    assert.deepEqual(linesOf(text), ['0 @iot:a/1 1', '0 @iot:a/2 "plain text"', `${top} @iot:a/3\\n base64:AP8=`]);
    assert.match(text.stderr, /^subscribed on \S+; the last values come first\n$/);
    const { channel, pattern, retained, data } = JSON.parse((await succeeds(peer, 'sub', '@iot:a/+', '--count', '1', '--json')).stdout);
    assert.deepEqual([channel, pattern, retained, data], ['@iot:a/1', '@iot:a/+', true, 1]);
    const missed = await succeeds(peer, 'sub', '@iot:a/1', '--count', '2', '--since', `${epoch}:1`);
    assert.deepEqual(linesOf(missed), [`${passing.seq - 2} 1`, `${passing.seq} 2`]);
    assert.match(missed.stderr, /^recovered at \w+:1 on \S+\n$/);
    for (const options of [[], ['--all'], ['--since', `${epoch}:1`]]) {
      const history = await succeeds(peer, 'history', '@iot:a/1', ...options);
      assert.deepEqual([history.stdout, history.stderr], [missed.stdout, '']);
    }
    const none = await succeeds(peer, 'history', '@iot:a/1', '--since', `${epoch}:${passing.seq}`);
    assert.equal(none.stdout + none.stderr, '');
    assert.deepEqual(linesOf(await succeeds(peer, 'history', '@iot:a/3\n')), [`${top} base64:AP8=`]);
  }
  assert.deepEqual(linesOf(await succeeds(n1, 'values', 'list', '--pattern', '@iot:a/+')).slice(1), ['@iot:a/2 "plain text"', '@iot:a/3  base64:AP8=']);
  await succeeds(n1, 'pub', '@exact:kept', '3', '--retain', 'true');
  assert.equal(JSON.parse((await succeeds(n1, 'sub', '@exact:kept', '--count', '1', '--json')).stdout).retained, true);
});

story('the tool repeats why the server refuses a name', async () => {
  for (const [status, why, ...args] of [
    [1, /107 bad request: .*level/, 'sub', '@iot:a+'],
    [1, /108 .*allow_wildcards: false\n$/, 'sub', '@exact:#'],
    [1, /103 .*subscribe_patterns.* open to the client\n$/, 'sub', '@board:#'],
    [1, /not published: .*without \+ or #/, 'pub', '@iot:a/+', '1'],
    [1, /a pattern has no history/, 'history', '@iot:a/+'],
    [64, /must be true or false/, 'pub', '@iot:a', '1', '--retain', 'yes'],
    [64, /needs a channel in a tree/, 'pub', 'news', '1', '--retain', 'true'],
  ]) {
    const it = await tool(n1, ...args);
    assert.equal(it.status, status, it.stderr);
    assert.match(it.stderr, why);
  }
});

story('the tool warns that * is no wildcard, and takes it for a name', async () => {
  await publish('@iot:star/*', 1);
  const { stdout, stderr } = await succeeds(n1, 'sub', '@iot:star/*', '--count', '1');
  assert.match(stdout, /^\d+ 1\n$/);
  assert.match(stderr, /^\* is no wildcard; write \+ /);
});

story('the tool warns that + is no wildcard in an ordinary namespace, and takes it for a name', async () => {
  for (const channel of ['price:+', 'price:EUR', '@iot:warned/1']) await publish(channel, 1);
  for (const channel of ['price:+', 'price:EUR', '@iot:warned/+']) {
    const { stdout, stderr } = await succeeds(n1, 'sub', channel, '--count', '1');
    assert.match(stdout, / 1\n$/);
    assert.equal(stderr.includes('wildcards only in a tree'), channel === 'price:+', stderr);
  }
});

const tailOptions = (channel, key) => ({ method: 'POST', headers: { 'X-API-Key': key }, body: JSON.stringify({ channel }) });

/** The lines of a live tail so far. */
async function tail(peer, channel, key) {
  const response = await fetch(`${peer.admin}/dashboard/api/tail`, tailOptions(channel, key));
  let text = '';
  (async () => {
    for await (const part of response.body.pipeThrough(new TextDecoderStream())) text += part;
  })().catch(() => {}); // it ends with its peer
  return () => text.split('\n').slice(0, -1).map((line) => JSON.parse(line));
}

story('the live tail of a pattern names each channel, and leaves out the values', async () => {
  for (const tree of ['@iot', '@board']) {
    await call(n1, 'broadcast', { channels: Array.from({ length: 60 }, (_, i) => `${tree}:t/${i}`), data: 0 }, { headers });
    const tails = [await tail(n2, `${tree}:t/+`, 'the key for both of them'), await tail(e1, `${tree}:t/#`, KEY)];
    const single = await tail(n2, `${tree}:t/7`, 'the key for history');
    await until('the tails are live', 10_000, () => [...tails, single].every((lines) => lines()[0]?.live));
    await publish(`${tree}:elsewhere`, 1);
    await publish(`${tree}:t/7`, 2, { tags: { channel: 'forged' } });
    await until('the message has come', 10_000, () => [...tails, single].every((lines) => lines().length > 1));
    const shown = (lines) => lines().slice(1).map(({ channel, text }) => [channel, text]);
    for (const lines of tails) assert.deepEqual(shown(lines), [[`${tree}:t/7`, '2']]);
    assert.deepEqual(shown(single), [[undefined, '2']]);
  }
});

story('the live tail refuses bad names, and keys without both scopes', async () => {
  for (const [code, channel, key = KEY] of [
    ...['@iot:', '@iot:a+', '@iot:#/a', `@iot:${'+/'.repeat(9)}`, `@iot:${'a/'.repeat(33)}#`, `@iot:${'a'.repeat(300)}/#`].map((name) => [107, name]),
    [102, '@unknown:#'],
    [108, '@exact:#'],
    [103, '@iot:#', 'the key for history'],
    [103, '@iot:#', 'the key for channels'],
  ]) {
    const { error } = (await request(`${n1.admin}/dashboard/api/tail`, tailOptions(channel, key))).json();
    assert.equal(error.code, code, channel);
    assert.ok(error.detail, channel);
  }
});

story('a subscriber that is cut off among the values is told so, and gets them all again', async () => {
  const names = Array.from({ length: 1000 }, (_, i) => `@iot:v/${1000 + i}`);
  await call(n1, 'broadcast', { channels: names, data: 0 }, { headers });
  // The link stops at 20 kB of each connection, so that the cut comes among the values on any machine.
  const sockets = [];
  const link = net.createServer((near) => {
    const far = net.connect(n2.ports.client, '127.0.0.1');
    let left = 20_000;
    near.pipe(far);
    far.on('data', (bytes) => {
      near.write(bytes.subarray(0, Math.max(left, 0)));
      left -= bytes.length;
    });
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  const { followers, stop } = follow([`http://127.0.0.1:${link.address().port}`, e1.url], '@iot:v/+', token);
  await until('the values have begun', 10_000, () => followers.every(({ got }) => got.length > 0));
  link.close();
  for (const socket of sockets) socket.destroy();
  await until('the last value has come', 20_000, () => followers.every(({ got }) => got.at(-1)[0] === names.at(-1)));
  for (const { got, gaps } of followers) {
    assert.deepEqual(got.slice(-names.length), names.map((name) => [name, 0, true]));
    assert.deepEqual(gaps, ['unknown_position']);
  }
  stop();
});

story('a pattern and a channel resume across a kill, with no gap although their offsets skip', async () => {
  for (const level of ['a', 'b', 'c']) await publish(`@iot:k/${level}`, level);
  const [pattern, single] = ['@iot:k/+', '@iot:k/b'].map((name) => follow([n3.url, e1.url], name, token));
  const wanted = ['a', 'b', 'c'].map((level) => [`@iot:k/${level}`, level, true]);
  const allHaveCome = async () => {
    for (const [{ followers }, messages] of [[pattern, wanted], [single, wanted.filter(([channel]) => channel === '@iot:k/b')]]) {
      await until('all messages have come', 20_000, () => followers.every(({ got }) => got.length >= messages.length));
      for (const { got, gaps } of followers) assert.deepEqual([got, gaps], [messages, []]);
    }
  };
  const send = async (count) => {
    for (let i = 0; i < count; i++) {
      const message = [`@iot:k/${'abc'[i % 3]}`, wanted.length, false];
      for (const channel of ['@iot:elsewhere', message[0]])
        await until('a publish succeeds', 20_000, () => publish(channel, message[1], { idempotency_key: `k${message[1]}`, tags: { channel: 'forged' } }));
      wanted.push(message);
    }
  };
  await allHaveCome();
  await send(3);
  await allHaveCome();
  await n3.kill();
  await send(9);
  await allHaveCome();
  pattern.stop();
  single.stop();
});
