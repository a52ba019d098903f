// Prints the processor time that a peer spends on one connect, by the algorithm of its token: from accepting the socket
// to closing it. It is a measurement, not a test.
// Usage: DUN_BIN=build/release node tests/e2e/overload/token_cost.mjs [CONNECTS]
import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { scratchDir, startCluster } from '../lib/peers.mjs';
import { Raw, jwt } from '../lib/raw.mjs';
import { quantile } from '../lib/wait.mjs';

const CONNECTS = Number(process.argv[2] ?? 1000);
const ROUNDS = 5;
const AT_ONCE = 20;
const SECRET = 'the secret of this measurement';
const claims = { sub: 'ann' };
const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

const tokens = { HS256: jwt(SECRET, claims) };
const files = [];
for (const [alg, hash, pair] of [
  ['RS256', 'sha256', generateKeyPairSync('rsa', { modulusLength: 2048 })],
  ['ES256', 'sha256', generateKeyPairSync('ec', { namedCurve: 'P-256' })],
  ['EdDSA', null, generateKeyPairSync('ed25519')],
]) {
  const text = `${part({ alg })}.${part(claims)}`;
  const signature = sign(hash, Buffer.from(text), { key: pair.privateKey, dsaEncoding: 'ieee-p1363' });
  tokens[alg] = `${text}.${signature.toString('base64url')}`;
  files.push(join(scratchDir(), `${alg}.pem`));
  writeFileSync(files.at(-1), pair.publicKey.export({ type: 'spki', format: 'pem' }));
}

const config = JSON.stringify({ workers: 1, token: { hmac_secret: SECRET, public_keys: files } });
const cluster = await startCluster({ peers: 1, config });
const [peer] = cluster.peers;

function cpuUs() {
  const tasks = `/proc/${peer.process.pid}/task`;
  return readdirSync(tasks).reduce((sum, id) => sum + parseInt(readFileSync(`${tasks}/${id}/schedstat`, 'utf8')), 0) / 1000;
}

async function connectOnce(token) {
  const raw = await new Raw(peer).opened;
  raw.batch({ connect: { token } });
  await Promise.race([raw.closed, new Promise((resolve) => raw.socket.once('message', resolve))]);
  assert.ok(raw.replies[0]?.connect, 'the token is accepted');
  raw.close();
  await raw.closed;
}

// The algorithms take turns, so that a change in the machine's load affects all alike.
const costs = Object.fromEntries(Object.keys(tokens).map((alg) => [alg, []]));
for (let round = 0; round < ROUNDS; round++) {
  for (const [alg, token] of Object.entries(tokens)) {
    const start = cpuUs();
    let done = 0;
    for (; done < CONNECTS; done += AT_ONCE) await Promise.all(Array.from({ length: AT_ONCE }, () => connectOnce(token)));
    costs[alg].push((cpuUs() - start) / done);
  }
}
const median = (alg) => quantile(costs[alg], 0.5);
for (const alg of Object.keys(tokens))
  console.log(`${alg}: ${median(alg).toFixed(0)} µs a connect, ${(median(alg) / median('HS256')).toFixed(2)} times HS256`);
await cluster.killAll();
