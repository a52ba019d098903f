// docs/start/tutorial.md, followed block by block in a real browser. It uses the page's own ports, so it needs a network namespace.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { Browser } from '../lib/browser.mjs';
import { binDir, dunlin, dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { serveRegistry } from '../lib/npm_registry.mjs';
import { openPage } from '../lib/page.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const at = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const tutorial = readFileSync(at('docs/start/tutorial.md'), 'utf8');
const blocks = [...tutorial.matchAll(/(?:as\s+`([\w.]+)`:\n\n)?^```(\w+)\n(.*?)^```$/gms)].map(([, file, language, text]) => ({ file, language, text }));
const checkout = join(scratchDir(), 'dunlin');
const project = join(scratchDir(), 'chat');

const env = {
  PATH: `${binDir}:${process.env.PATH}`,
  npm_config_registry: await serveRegistry(),
  npm_config_cache: join(scratchDir(), 'npm'),
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
  no_proxy: '127.0.0.1,localhost',
};

function nextBlock(language) {
  const block = blocks.shift();
  assert.equal(block?.language, language);
  return block;
}

function saveFile(language) {
  const { file, text } = nextBlock(language);
  writeFileSync(join(project, file), text);
}

/** Runs the next block to its end. Its comment lines, if it has any, are what it must print. */
async function runCommands(cwd = project) {
  const { text } = nextBlock('sh');
  const { status, stdout, stderr } = await within(text, 120_000, run('sh', ['-ec', text], { env, cwd }).exited);
  assert.equal(status, 0, `${text}${stdout}${stderr}`);
  const promised = [...text.matchAll(/^# (.*\n)/gm)].map(([, line]) => line).join('');
  if (promised !== '') assert.equal(stdout, promised);
}

/** Starts the next block, which is one command that keeps running, and waits for its output to match. */
async function startCommand(output) {
  const child = run('sh', ['-c', `exec ${nextBlock('sh').text}`], { env, cwd: project });
  await until(`it prints ${output}`, 60_000, () => output.test(child.stdout) || assert.fail(child.stdout + child.stderr));
  return child;
}

let backend;

story('the chat of the tutorial requires its secrets, and survives the kill of each peer', async () => {
  mkdirSync(checkout);
  cpSync(at('clients/js'), join(checkout, 'clients/js'), { recursive: true });
  await runCommands(checkout);
  await runCommands();
  saveFile('yaml');
  const cluster = await startCommand(/^ready/m);
  await runCommands();
  const forged = jwt('not the secret of the peers', { sub: 'ann' });
  assert.equal((await request(`http://127.0.0.1:8001/events/chat:lobby?token=${forged}`)).status, 401);
  saveFile('js');
  saveFile('html');
  backend = await startCommand(/^open/);

  const browser = await Browser.start();
  const page = await openPage(browser, /^Open <(.*?)>/m.exec(tutorial)[1]);
  await page.shows('#state', /^subscribed$/);
  await page.type('input', '<b>hi</b>');
  await page.press('Enter');
  await page.shows('#messages', '1. ann: <b>hi</b>');
  await runCommands();

  await page.value(`window.changes = 0; new MutationObserver(() => changes++).observe(document.querySelector('#state'), { childList: true })`);
  await runCommands();
  const all = `1. ann: <b>hi</b>\n2. bob: hello, Ann\n${nextBlock('text').text}`.trim();
  assert.equal(await page.shows('#messages', all), all);
  assert.ok((await page.value('changes')) > 0, 'the page never lost its peer');
  assert.deepEqual(await page.faults(), []);
  if (process.env.DUN_SCREENSHOTS) writeFileSync(join(process.env.DUN_SCREENSHOTS, 'tutorial.png'), await page.screenshot());

  const dashboard = await openPage(browser, /\[dashboard\]\S+ at <(.*?)>/.exec(tutorial)[1]);
  await dashboard.shows('#peers', /n1\s+ready[^]*n2\s+ready[^]*n3\s+ready/);
  await dashboard.click('nav a[href="#channels"]');
  await dashboard.shows('#key', 'API key');
  await dashboard.type('#key-input', readFileSync(join(project, 'api.key'), 'utf8').trim());
  await dashboard.press('Enter');
  await dashboard.shows('#channel-list', /chat:lobby[^]*5 messages/);
  await dashboard.click('nav a[href="#clients"]');
  await dashboard.shows('#connections', /ann[^]*chat:lobby/);

  await browser.close();
  cluster.child.kill('SIGINT');
  await within('the cluster stops', 30_000, cluster.exited);
});

// This needs no container engine: one peer gets the arguments and variables of its service, and a cluster of its own.
story('with the files for Compose, a peer takes the secrets of the backend and the origin of the page', async () => {
  const keygen = (...flags) => execFileSync(dunlin, ['keygen', ...flags], { encoding: 'utf8' }).trim();
  const secrets = { DUNLIN_CLUSTER_KEY: keygen(), DUNLIN_API_KEY: keygen('--secret'), DUNLIN_TOKEN_HMAC_SECRET: keygen('--secret') };
  writeFileSync(join(checkout, '.env'), Object.entries(secrets).map(([name, value]) => `${name}=${value}\n`).join(''));
  await runCommands(checkout);
  const { file, text } = nextBlock('yaml');
  assert.deepEqual(blocks, []);
  assert.ok(tutorial.includes(`COMPOSE_FILE=compose.yaml:${file}`));

  const base = parse(readFileSync(at('compose.yaml'), 'utf8'), { merge: true }).services;
  const added = parse(text).services;
  assert.deepEqual(Object.keys(added), Object.keys(base));
  assert.deepEqual(Object.keys(base.n1.environment), Object.keys(secrets));
  const [source, target] = added.n1.volumes[0].split(':');
  const mounted = join(scratchDir(), 'mounted.yaml'); // the files of the secrets do not lie beside it
  cpSync(join(checkout, source), mounted);
  const words = [...added.n1.entrypoint.slice(1), ...base.n1.command].filter((word) => !/^--(voters|join)=/.test(word));
  mkdirSync(join(scratchDir(), 'volume'));
  const args = words.map((word) => word.replace(target, mounted).replace('/var/lib/dunlin', join(scratchDir(), 'volume')));
  const peer = run(dunlind, ['--name=n1', '--voters=n1', ...args], { env: secrets, cwd: scratchDir() });

  // The backend of the story above has the old secrets.
  backend.child.kill();
  await backend.exited;
  const restarted = run(process.execPath, ['server.mjs'], { cwd: project });
  await until('the backend publishes', 60_000, async () => {
    assert.equal(peer.status, undefined, peer.stderr);
    return (await fetch('http://127.0.0.1:3000/say', { method: 'POST', body: 'hello' })).ok;
  });
  const token = await (await fetch('http://127.0.0.1:3000/token')).text();
  const events = await fetch(`http://127.0.0.1:8000/events/chat:lobby?token=${token}`, { headers: { Origin: 'http://localhost:3000' } });
  assert.deepEqual([events.status, events.headers.get('access-control-allow-origin')], [200, 'http://localhost:3000']);
  await events.body.cancel();
  for (const { child } of [restarted, peer]) child.kill('SIGKILL');
});
