// A peer that would refuse what the voters accept is not ready, and no rotation makes a peer unready.
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';
import { dunlin } from '../lib/env.mjs';
import { call, eventStream, request } from '../lib/http.mjs';
import { Cluster, run, scratchDir, story } from '../lib/peers.mjs';
import { reload } from '../lib/reload.mjs';
import { until } from '../lib/wait.mjs';

const PATIENCE_MS = 30_000;
const [OLD, NEW, API, KEY_1, KEY_2] = [...'abcde'].map((digit) => `${digit}123456789abcdef`.repeat(4));
const BARE = { workers: 1, cluster: { key: KEY_1 } };
const WHOLE = { ...BARE, api: { key: API }, token: { hmac_secret: OLD } };
// Peers compare fingerprints of 16 bits, so two random values would now and then pass as equal.
const EC_KEYS = [
  { x: 'Y7Q4NvfYvRiwJUy85TL-VvSlhz5HRdqP_flu6Xfn5LQ', y: 'VBscNejgZ3MO2EystC8zbo402pcp0Nc99ylMnjd5pos' },
  { x: 'GCG80U9xBQOEoO9ibq2VMSnRDrrx6Z88ttKDjXpxOxc', y: 'Uzc7Q-jPrehbYkrjnGywtTnkkmSHrm6mPpBads09EbE' },
].map((point) => createPublicKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', ...point } }));
const ED_KEYS = ['WkAxO7nHmKDoeaPoc11f4agecIuQt_NN8J9-xTJw3Dc', '-HkhZtbDqV8TPStKLbH10vnfHhnuqhkJLZy99uqHJ9Y']
  .map((x) => ({ kty: 'OKP', crv: 'Ed25519', x }));

function write(name, text) {
  writeFileSync(join(scratchDir(), name), text, { mode: 0o600 });
  return join(scratchDir(), name);
}

const config = (peer) => JSON.stringify(peer.settings);
const start = (peer, settings) => Object.assign(peer, { settings }).start();
const change = (peer, settings) => reload(Object.assign(peer, { settings }), config, /reloaded/);
const refusals = (peer) => peer.log.filter((line) => line.includes('code=credentials_differ'));
const lacks = (peer, setting) =>
  until(`${peer.name} names ${setting}`, PATIENCE_MS, async () => {
    const res = await peer.readyz();
    assert.equal(res.json().code, 'credentials_differ');
    assert.ok(res.json().reason.includes(setting), res.text);
    return res.status === 503;
  }, { every: 100 });

story('the file that the manual shows for an edge serves a client and a backend', async () => {
  const page = readFileSync(new URL('../../../docs/run/operations.md', import.meta.url), 'utf8');
  const manual = page.match(/```yaml\n(join:[^`]*)```/)[1];
  write('cluster.key', KEY_1);
  write('api.key', API);
  write('token.secret', OLD);
  const file = (peer) =>
    manual.replaceAll('/etc/dunlin', scratchDir()).replace('voters.example.com.:7946', peer.cluster.peers[0].gossipAddr);
  const [edge] = (await new Cluster({ peers: 1, edges: 1, config: file }).start()).edges;
  const token = (await run(dunlin, ['token', '--user', 'anna', '--secret', OLD]).exited).stdout.trim();
  const stream = eventStream(`${edge.url}/events/news?token=${token}`);
  await until('the stream begins', PATIENCE_MS, () => stream.id !== undefined);
  await call(edge, 'publish', { channel: 'news', data: 1 }, { headers: { 'X-API-Key': API } });
  await until('the message arrives', PATIENCE_MS, () => stream.events.length === 1);
  stream.close();
});

story('a peer names each setting that it lacks, and a reload cures it', async () => {
  const [right, wrong] = EC_KEYS;
  const pem = (key) => [key.export({ type: 'spki', format: 'pem' })];
  const token = { hmac_secret: OLD, public_keys: pem(right), issuer: 'us', audience: 'app' };
  const { peers, edges: [edge, own] } = await new Cluster({ edges: 2, config }).plan();
  for (const peer of [peers[0], edge, own]) start(peer, BARE);
  await Promise.all(peers.slice(1).map((peer) => start(peer, { ...WHOLE, token }).ready()));
  for (const peer of [peers[0], edge, own]) await lacks(peer, 'token.hmac_secret');
  for (const [key, value] of Object.entries({ public_keys: pem(wrong), hmac_secret: NEW, issuer: 'x', audience: 'x' })) {
    await change(edge, { ...WHOLE, token: { ...token, [key]: value } });
    await lacks(edge, `token.${key}`);
  }
  await change(edge, { ...WHOLE, token, api: { key: NEW } });
  await lacks(edge, 'api.key');
  assert.deepEqual([...edge.log, ...peers[0].log].filter((line) => / ready name=/.test(line)), []);
  const set = write('keys.json', JSON.stringify({ keys: [right.export({ format: 'jwk' })] }));
  await change(edge, { ...WHOLE, token: { hmac_secret: OLD, jwks_file: set, audience: 'none' } });
  await change(own, { ...BARE, cluster: { key: KEY_1, own_credentials: true } });
  for (const peer of [edge, own]) await peer.ready();

  await peers[1].kill(); // the unready voter still votes
  await until('a publish succeeds', PATIENCE_MS, () =>
    call(edge, 'publish', { channel: 'a', data: 1 }, { headers: { 'X-API-Key': API } }));
  await change(peers[0], { ...WHOLE, token });
  await peers[0].ready();
});

story('a mirror of the key set and a backend of its own will do', async () => {
  const [right, wrong] = ED_KEYS;
  // Under KEY_1, no port gives the addresses of /keys and /other the same fingerprint.
  const server = http.createServer((req, res) => res.end(JSON.stringify({ keys: [req.url === '/other' ? wrong : right] })));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const url = (path) => `http://127.0.0.1:${server.address().port}/${path}`;
  const using = (path) => ({ ...BARE, token: { jwks_url: url(path), audience: 'app' }, backend: { connect_url: url(path) } });
  const { peers: [voter], edges } = await new Cluster({ peers: 1, edges: 3, config }).plan();
  await start(voter, using('keys')).ready();
  await start(edges[0], using('mirror')).ready();
  await lacks(start(edges[1], using('other')), 'token.jwks_url');
  await lacks(start(edges[2], { ...using('keys'), backend: undefined }), 'backend.connect_url');
});

story('rotations make no peer unready, and an edge that was left out steps aside', async () => {
  const { peers, edges: [first, second] } = await new Cluster({ edges: 2, config }).plan();
  const all = [first, ...peers, second];
  const step = (keys, token) => ({ ...WHOLE, token, cluster: { key_file: write(keys.map((k) => k[0]).join(''), keys.join('\n')) } });
  const restart = async (peer, settings) => {
    await peer.kill();
    await start(peer, settings).ready();
  };
  const initial = step([KEY_1], WHOLE.token);
  await Promise.all(all.map((peer) => start(peer, initial).ready()));
  for (const settings of [
    step([KEY_1, KEY_2], WHOLE.token),
    step([KEY_2, KEY_1], { hmac_secret: NEW, hmac_secret_previous: OLD }),
    step([KEY_2], { hmac_secret: NEW }),
  ]) {
    await restart(first, settings);
    for (const peer of all.slice(1)) await change(peer, settings);
  }
  const replaced = step([KEY_2], WHOLE.token);
  for (const peer of peers) await restart(peer, replaced);
  assert.deepEqual(peers.concat(second).flatMap(refusals), []);
  await until('that is an outage', PATIENCE_MS, async () => (await peers[0].status()).health.findings[0]?.code === 'no_edges');
  const plan = await call(peers[0], 'voters_change', { add: ['e2'], dry_run: true }, { headers: { 'X-API-Key': API } });
  assert.match(plan.warning, /e2 refuses tokens/);
  await change(first, replaced);
  await until('e2 is no substitute', PATIENCE_MS, async () => (await request(`${first.admin}/can-stop`)).json().code === 'last_edge', { every: 100 });
  await lacks(second, 'token.hmac_secret');
  await first.terminate();
  await second.ready();
});

story('a candidate with another secret is not chosen as a voter', async () => {
  const cluster = await new Cluster({ edges: 2, config, extra: ['--set', 'voters=3', '--set', 'replace_after=1s'] }).plan();
  const { peers, edges: [wrong, right] } = cluster;
  cluster.voters = [];
  await Promise.all(peers.map((peer) => start(peer, WHOLE).ready()));
  await peers[2].terminate();
  await lacks(start(wrong, { ...WHOLE, token: { hmac_secret: NEW } }), 'token.hmac_secret');
  await start(right, WHOLE).becomes('voter', 2 * PATIENCE_MS);
  assert.equal((await wrong.status()).role, 'edge');
});
