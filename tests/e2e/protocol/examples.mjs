// The programs in examples/, as they stand: all clients print a message, and resume after their peer's death.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { createApi } from '../../../clients/js/server/index.js';
import { Browser, servePages } from '../lib/browser.mjs';
import { call } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const at = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const env = { API_KEY: 'the key of the API', TOKEN_SECRET: 'the secret of the tokens', no_proxy: '*' };
const origin = await servePages({}, { '/': at('') });
const { peers } = await startCluster({
  config: `
client: {allowed_origins: ["${origin}"]}
api: {key: ${env.API_KEY}}
token: {hmac_secret: ${env.TOKEN_SECRET}}
namespaces:
  - {name: "", history_size: 100, history_ttl: 300s, force_recovery: true, allow_subscribe_for_client: true}
`,
});

function startClients() {
  const input = readFileSync(at('examples/subscribe.mjs')); // so that it finds the packages of this folder
  return [
    run(process.execPath, ['--input-type=module'], { env, input, cwd: at('tests/e2e') }),
    run(at('build/sdk/python/bin/python'), [at('examples/subscribe.py')], { env }),
    run('java', ['-cp', `${at('build/sdk/java/libs')}/*`, at('examples/Subscribe.java')], { env }),
    run(at('build/sdk/go-example'), [], { env }), // see sdk/build
  ];
}

story('every example gets what is published, also while its peer is dead', async () => {
  env.SERVERS = peers.map(({ url }) => url).join();
  env.URL = peers[1].ws;
  env.TOKEN = jwt(env.TOKEN_SECRET, { sub: 'anna' });
  const api = createApi(env.SERVERS.split(','), { apiKey: env.API_KEY });
  const clients = startClients();
  const browser = await Browser.start();
  const page = await browser.open(`${origin}/examples/browser.html?servers=${env.SERVERS}&token=${env.TOKEN}`);
  const printed = (text) => {
    for (const { stdout, stderr } of clients) assert.equal(stdout, text, stdout + stderr);
    return true;
  };
  const shown = async (text) => (await page.value(`document.querySelector('ol').textContent`)) === text;
  await until('all are subscribed', 60_000, async () => {
    const { channels } = await call(peers[1], 'channels', {}, { headers: { 'X-API-Key': env.API_KEY } });
    return printed('subscribed\n') && channels.news.num_clients === clients.length + 1;
  });
  await api.publish('news', 'hello');
  await until('all have it', 30_000, () => printed('subscribed\n1 "hello"\n') && shown('"hello"'));
  await peers[1].kill();
  await api.publish('news', 'again');
  await peers[1].start().ready();
  await until('all have both', 90_000, () => {
    // A client may subscribe more than once while its peer starts.
    for (const { stdout } of clients) assert.equal(stdout.replaceAll('subscribed\n', ''), '1 "hello"\n2 "again"\n');
    return shown('"hello""again"');
  });
  if (process.env.DUN_E2E_SCREENSHOT) writeFileSync(process.env.DUN_E2E_SCREENSHOT, await page.screenshot());
  for (const { child } of clients) child.kill('SIGKILL');
  await browser.close();
});
