// `dunlin token` sets the claims that a peer asks for, and refuses those that a peer would ignore.
import assert from 'node:assert/strict';
import { dunlin } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';

const token = (...args) => run(dunlin, ['token', '--secret', SECRET, '--user', 'ann', ...args]).exited;

story('a peer admits the audience and the issuer, shows the info, and grants the lists', async () => {
  const config = `
client: {insecure: false}
api: {key: ${KEY}}
token: {hmac_secret: ${SECRET}, audience: 'the "shop"', issuer: https://login.example/}
namespaces: [{name: "", presence: true}]`;
  const [peer] = (await startCluster({ peers: 1, config })).peers;
  const origin = ['--aud', 'the "shop"', '--iss', 'https://login.example/'];
  const made = await token(...origin, '--info', ' {\r\n"name": "Änne"}\n', '--acl', '{"subscribe": ["$orders"], "publish": ["chat"]}');
  const client = await connected(peer, { token: made.stdout.trim() });
  const forChannel = await token(...origin, '--channel', '$own');
  for (const [method, params, error] of [
    ['subscribe', { channel: '$orders' }],
    ['subscribe', { channel: '$own', token: forChannel.stdout.trim() }],
    ['subscribe', { channel: 'chat' }, 103],
    ['publish', { channel: 'chat', data: 1 }],
    ['publish', { channel: 'news', data: 1 }, 103],
  ])
    assert.equal((await client.ask({ [method]: params })).error?.code, error, JSON.stringify(params));
  const { presence } = await call(peer, 'presence', { channel: '$orders' }, { headers: { 'X-API-Key': KEY } });
  assert.deepEqual(Object.values(presence).map((one) => one.conn_info), [{ name: 'Änne' }]);
  client.close();
});

story('a claim that cannot work is refused, with its place', async () => {
  for (const { args, says } of [
    { args: ['--aud', ''], says: /--aud is empty/ },
    { args: ['--iss', ''], says: /--iss is empty/ },
    { args: ['--info', '{name: "Ann"}'], says: /--info: invalid JSON at line 1, column 2/ },
    { args: ['--info', ''], says: /--info: JSON ends too early/ },
    { args: ['--info', JSON.stringify('x'.repeat(13_000))], says: /a peer accepts 16384/ },
    { args: ['--acl', 'news'], says: /--acl: invalid JSON/ },
    { args: ['--acl', '["news"]'], says: /must be an object/ },
    { args: ['--acl', '{"publish": [], "subcribe": ["a"]}'], says: /"subcribe" would be ignored/ },
    { args: ['--acl', '{"publish": ["a"], "publish": ["b"]}'], says: /"publish" would be ignored/ },
    { args: ['--acl', '{"subscribe": "a"}'], says: /subscribe must be an array/ },
    { args: ['--acl', '{"publish": ["a", 7]}'], says: /entry 2 of publish: write a channel/ },
    { args: ['--acl', '{"subscribe": ["@iot:a/*"]}'], says: /entry 1 of subscribe: \* is no wildcard/ },
    { args: ['--acl', '{"subscribe": ["@iot:{user}/#"]}'], says: /write the user's id/ },
    { args: ['--acl', JSON.stringify({ publish: Array(65).fill('a') })], says: /more than 64 entries/ },
    { args: ['--acl', '{"publish": ["a"]}', '--channel', 'a'], says: /only in a connection token/ },
  ]) {
    const { status, stdout, stderr } = await token(...args);
    assert.match(stderr, says);
    assert.deepEqual([status, stdout], [64, '']);
  }
});

story('no depth of --info makes a token that is too deep', async () => {
  let depth = 1;
  const nested = () => token('--info', '['.repeat(depth) + ']'.repeat(depth));
  while ((await nested()).status === 0) depth++;
  assert.match((await nested()).stderr, /--info is nested too deeply/);
});
