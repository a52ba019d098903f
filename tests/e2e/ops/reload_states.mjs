// A reload applies some keys and not others. The mix must be a valid state, and what it applies
// holds for connections that are already open.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { join } from 'node:path';
import { api } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected, inSeconds, jwt, Raw } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until } from '../lib/wait.mjs';

const KEY = 'the key of the server API';
const SECRET = 'the secret of the tokens';
const WITH_KEY = `api: {key: ${KEY}}\n`;
const WITH_SECRET = `token: {hmac_secret: ${SECRET}}\n`;
const [tls, first, second] = ['server', 'first', 'second'].map((name) => makeCertificate(scratchDir(), name));

const start = async (config, more) => (await startCluster({ peers: 1, config, ...more })).peers[0];
const info = async (peer, headers, agent) => (await api(peer, 'info', {}, { headers, agent })).status;

async function refused(peer, config, fault) {
  const before = peer.log.length;
  const line = await reload(peer, config, / reload_refused | reloaded /);
  assert.match(line, / reload_refused .*old values/);
  assert.match(peer.log.slice(before).join('\n'), fault);
}

story('a mix that --check forbids, or that locks everybody out, is refused', async () => {
  const cookies = 'backend: {headers: [Cookie]}\n';
  const peer = await start(WITH_KEY + WITH_SECRET + cookies);
  for (const any of ['*', 'https://*', 'https://*example.com', 'https://*.com:*'])
    await refused(peer, `${WITH_KEY}${WITH_SECRET}client: {allowed_origins: ["${any}"]}\n`, /Cookie in backend\.headers/);
  const certified = `api: {key: ${KEY}, client_ca: ${first.cert}}\nclient: {tls: {cert: ${tls.cert}, key: ${tls.key}}}\n`;
  await refused(peer, certified + WITH_SECRET, /api\.client_ca: .* only with TLS/);
  await refused(peer, `${WITH_SECRET}client: {insecure: true}\n`, /the API would refuse all/);
  await refused(peer, `${WITH_KEY}token: {audience: app, jwks_url: "http://127.0.0.1:1/"}\n`, /no client could connect/);
  assert.equal(await info(peer, { 'X-API-Key': KEY }), 200);
  await reload(peer, WITH_SECRET + cookies, / reloaded changed=api\.key$/); // the operator means it
});

story('a mix that opens the API is refused', async () => {
  const peer = await start(`${WITH_KEY}client: {insecure: true}\n`);
  await refused(peer, WITH_SECRET, /the API would be open to all/);
  assert.equal(await info(peer), 401);
});

story('issuer and audience change, also for open connections and subscription tokens', async () => {
  const config = (name) => `token: {hmac_secret: ${SECRET}, issuer: ${name}, audience: ${name}}\n`;
  const token = (iss, aud, more) => jwt(SECRET, { sub: 'ann', exp: inSeconds(600), iss, aud, ...more });
  const peer = await start(config('old'), { extra: ['--set', 'workers=1'] });
  const ann = await connected(peer, { token: token('old', 'old') });
  const connects = async (iss, aud) => {
    const raw = new Raw(peer);
    await raw.opened;
    raw.batch({ connect: { token: token(iss, aud) } });
    const end = await Promise.race([raw.closed, raw.reply(1)]);
    raw.close();
    return end.connect !== undefined;
  };
  await reload(peer, config('new'), / reloaded changed=token\.issuer,token\.audience$/);
  await until('the new names count', 5000, () => connects('new', 'new'));
  assert.deepEqual([await connects('old', 'new'), await connects('new', 'old')], [false, false]);
  assert.equal((await ann.closed).code, 3005);
  const renewed = await connected(peer, { token: token('new', 'new') });
  const subscribe = (channel, name) => renewed.ask({ subscribe: { channel, token: token(name, name, { channel }) } });
  assert.equal((await subscribe('a', 'new')).error, undefined);
  assert.equal((await subscribe('b', 'old')).error.code, 109); // so that the SDK fetches another
});

story('an open connection loses the API with its authority, and only then', async () => {
  const file = join(scratchDir(), 'authorities.pem');
  const config = `api: {key: ${KEY}, client_ca: ${file}}\n`;
  const trust = (...all) => writeFileSync(file, all.map(({ cert }) => readFileSync(cert)).join(''));
  trust(first);
  const peer = await start(config, { tls });
  const [one, two] = [first, second].map(
    ({ cert, key }) => new https.Agent({ keepAlive: true, cert: readFileSync(cert), key: readFileSync(key) }),
  );
  const call = (agent) => info(peer, { 'X-API-Key': KEY }, agent);
  const socket = () => Object.values(one.freeSockets)[0][0];
  assert.deepEqual([await call(one), await call(two)], [200, 403]);
  const open = socket();

  trust(first, second);
  await reload(peer, config, / reloaded /);
  await until('the new authority counts', 5000, async () => (await call(two)) === 200);
  assert.equal(await call(one), 200);
  assert.ok(socket() === open, 'the connection is the same');

  trust(second);
  await reload(peer, config, / reloaded /);
  await until('the old authority is gone', 5000, async () => (await call(one)) === 403);
  assert.equal(await call(two), 200);
  two.destroy();
});
