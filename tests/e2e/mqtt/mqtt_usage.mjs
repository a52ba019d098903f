// What operators see of backlogs and of the state's users, and who may see their names.
// DUN_SCREENSHOTS names a folder for pictures of the dashboard.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Browser } from '../lib/browser.mjs';
import { dunlin } from '../lib/env.mjs';
import { api, call, request } from '../lib/http.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { openPage } from '../lib/page.mjs';
import { run, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 20_000;
const SECRET = 'the secret of the tokens';
const KEY = 'the key of the operator';
const MONITOR_KEY = 'the key of the monitoring';
const TOPIC = 'private/<img src=x>"ä"';
const USER = '<b>private</b>\n\u001b[2J\u009b';
const PERSISTENT = { clean: false, properties: { sessionExpiryInterval: 3600 } };

const config = {
  api: { key: KEY, keys: { monitor: MONITOR_KEY }, scopes: { monitor: 'info' } },
  token: { hmac_secret: SECRET },
  store: { max_memory: '16MiB' },
};
const tree = { allow_subscribe_for_client: true, allow_publish_for_client: true };
const { all: [n1, e1] } = await startMqtt({ config, tree, peers: 1, edges: 1 });

const withKey = (key) => ({ headers: { 'X-API-Key': key } });
const ask = (method, body = {}) => call(n1, method, body, withKey(KEY));
const connect = (user, options) => mqttClient(e1, { username: 'token', password: jwt(SECRET, { sub: user }), ...options });

async function printed(peer, key, ...words) {
  const { status, stdout, stderr } = await run(dunlin, [...words, '--server', peer.url], { env: key ? { DUNLIN_API_KEY: key } : {} }).exited;
  assert.deepEqual([status, stderr], [0, '']);
  return stdout;
}

const usageOnce = (what, wanted) => until(what, SOON, () => ask('sessions_usage').then((usage) => wanted(usage) && usage));

story('the API, the tool and the metrics show the largest backlogs, and who is behind', async () => {
  assert.doesNotMatch(await printed(n1, KEY, 'status'), /backlog/);
  for (const [clientId, filter] of [['archive', `${TOPIC}/#`], ['worker', '$share/team/jobs'], ['idle', 'quiet']]) {
    const sleeper = await connect('fleet', { ...PERSISTENT, clientId });
    await sleeper.subscribe(filter, { qos: 1 });
    await sleeper.disconnect();
  }
  const publisher = await connect('fleet');
  for (let i = 0; i < 23; i++) await publisher.publish(i < 3 ? 'jobs' : TOPIC, 'x'.repeat(1000));
  await publisher.disconnect();

  const { backlogs } = await usageOnce('all have waited for a second', (it) => it.owed_messages === 23 && it.backlogs[0].behind_s >= 1);
  assert.deepEqual(backlogs.map((it) => [it.filter, it.messages, it.subscribers]), [[`${TOPIC}/#`, 20, 1], ['jobs', 3, 1]]);
  const { sessions } = await ask('sessions', { offline_s: 0 });
  assert.deepEqual(sessions.map((it) => [it.client_id, it.owed, it.behind_s >= 1]).sort(), [['archive', 20, true], ['idle', undefined, false], ['worker', 3, true]]);
  assert.match(await printed(n1, KEY, 'sessions', 'list'), /OWED +BEHIND\n[^]*team\/jobs +3 +\d+s\n/);
  assert.match(await printed(n1, KEY, 'status'), /^backlog: "private.* has 20 messages .*\nbacklog: "jobs" has 3 messages .* for 1 subscriber,/m);
  assert.match(await n1.metrics(), /^dunlin_backlog_messages\{rank="1"\} 20\n.*"2"\} 3\n.*"3"\} 0$/m);
  await until('the edge knows the total', SOON, async () => /^backlog: .* KiB .* ask a voter/m.test(await printed(e1, KEY, 'status')));
  assert.match((await api(e1, 'sessions_usage', {}, withKey(KEY))).json().error.detail, /ask a voter/);
});

story('the user that has filled the state is named, in text that cannot control a terminal', async () => {
  const camera = await connect(USER);
  let pictures = 0;
  await until('the camera is refused', SOON, async () => (await camera.publish(`picture/${pictures++}`, 'x'.repeat(60_000), { retain: true })) >= 0x80, { every: 1 });
  const { users } = await usageOnce('the usage shows that', (it) => it.users[0].refused);
  assert.deepEqual(users.map((it) => [it.user, it.refused]), [[USER, true], ['fleet', false]]);
  assert.ok((await n1.metrics()).includes(`dunlin_state_user_bytes{rank="1"} ${users[0].bytes}\n`));
  for (const words of [['status'], ['sessions', 'usage']])
    assert.match(await printed(n1, KEY, ...words), /^state: user "<b>private<\/b>\\n\\u001b\[2J\\u009b" takes .* MiB, and may not grow$/m);
  assert.match((await n1.status()).health.reason, /refused, at least those of the largest user/);
});

story('filters and users are named only to a key with the scope', async () => {
  for (const path of ['status', 'metrics', 'dashboard/data', 'dashboard/status'])
    assert.doesNotMatch((await request(`${n1.admin}/${path}`)).text, /private/);
  for (const key of [undefined, MONITOR_KEY]) {
    const text = await printed(n1, key, 'status');
    assert.match(text, /^backlog: .* with an API key/m);
    assert.doesNotMatch(text, /private/);
  }
  assert.match(await n1.metrics(), /^dunlin_api_keys_refused_total 0$/m);
  assert.equal((await api(n1, 'sessions_usage', {}, withKey(MONITOR_KEY))).json().error.code, 103);
});

story('the dashboard shows the names as text, and follows a removal', async () => {
  const browser = await Browser.start();
  const page = await openPage(browser, `${n1.admin}/#sessions`);
  await page.shows('#key', 'API key');
  await page.type('#key-input', KEY);
  await page.press('Enter');
  await page.shows('#sessions', /<img src=x>[^]*jobs[^]*<b>private<\/b>[^]*refused[^]*fleet/);
  assert.equal(await page.count('#sessions :is(img, b)'), 0);
  for (const width of [375, 1280]) {
    await page.screen({ width });
    assert.ok((await page.value('document.documentElement.scrollWidth')) <= width);
    if (process.env.DUN_SCREENSHOTS) writeFileSync(join(process.env.DUN_SCREENSHOTS, `sessions-${width}.png`), await page.wholeScreenshot());
  }
  assert.deepEqual(await ask('sessions_prune', { user: 'fleet', offline_s: 0 }), { num_sessions: 3 });
  await page.shows('#sessions', 'No message waits');
  assert.deepEqual(await page.faults(), []);
  await browser.close();
});
