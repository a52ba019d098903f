// The README as a newcomer follows it: its tour, step by step, with curl and a cluster of
// `dunlin dev`; and its file for a real cluster.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlin, dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { devPort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const UPGRADE = {
  Connection: 'Upgrade',
  Upgrade: 'websocket',
  'Sec-WebSocket-Version': '13',
  'Sec-WebSocket-Key': 'AAAAAAAAAAAAAAAAAAAAAA==',
};

async function curl(...args) {
  const it = run('curl', ['-s', ...args]);
  return (await within('curl ends', 10_000, it.exited)).stdout;
}

story('the tour of the README holds', async () => {
  const port = await devPort(3);
  const at = (i) => `http://127.0.0.1:${port + i}`;
  const dev = run(dunlin, ['dev', '--peers', '3', '--port', `${port}`]);
  await until('ready', 30_000, () => /^ready$/m.test(dev.stdout));

  // A page that is open: at the second peer.
  const stream = run('curl', ['-sN', `${at(1)}/events/news`]);
  await until('the stream is open', 10_000, () => stream.stdout.includes('id: '));
  const answer = await curl(
    '-d',
    '{"channel":"news","data":{"text":"hello"}}',
    `${at(0)}/api/publish`,
  );
  const { result } = JSON.parse(answer);
  assert.equal(result.offset, 1);
  await until('hello arrives', 5000, () => stream.stdout.includes('data: {"text":"hello"}'));

  const [, pid] = /^peer=n3 pid=(\d+)/m.exec(dev.stdout);
  process.kill(Number(pid), 'SIGKILL');
  await until('publishing goes on', 10_000, async () => {
    const body = '{"channel":"news","data":{"text":"still here"},"idempotency_key":"tour"}';
    return JSON.parse(await curl('-d', body, `${at(0)}/api/publish`)).result;
  });
  await until('it arrives', 5000, () => stream.stdout.includes('{"text":"still here"}'));
  assert.ok(stream.stdout.includes(`id: ${result.epoch}:2`));
  process.kill(stream.pid);

  await curl('-d', '{"channel":"news","data":"missed"}', `${at(1)}/api/publish`);
  const back = run('curl', [
    '-sN',
    '-H',
    `Last-Event-ID: ${result.epoch}:2`,
    `${at(0)}/events/news`,
  ]);
  await until('exactly what was missed', 5000, () => back.stdout.includes('data: "missed"'));
  assert.equal([...back.stdout.matchAll(/^data: "/gm)].length, 1);
  process.kill(back.pid);

  assert.match(await curl(`http://127.0.0.1:${port - 52}/`), /<html/);
  process.kill(dev.pid, 'SIGINT');
  await within('Ctrl-C ends all', 30_000, dev.exited);
});

story('without --server, every command goes on after n1 was killed', async () => {
  // The default ports may be taken on this machine, so the cluster gets a network of its own.
  const script = 'ip link set lo up && exec "$0" dev';
  const dev = run('unshare', ['--map-root-user', '--net', 'sh', '-c', script, dunlin]);
  await until('ready', 30_000, () => {
    assert.equal(dev.status, undefined, dev.stderr);
    return /^ready$/m.test(dev.stdout);
  });
  const enter = ['--target', `${dev.pid}`, '--user', '--net', '--preserve-credentials', dunlin];
  const tool = (...args) => within(args.join(' '), 60_000, run('nsenter', [...enter, ...args]).exited);
  const pid = (name) => new RegExp(`^peer=${name} pid=(\\d+)`, 'm').exec(dev.stdout)[1];
  const kill = (name) => {
    process.kill(Number(pid(name)), 'SIGKILL');
    return until(`${name} is dead`, 10_000, () => dev.stdout.includes(`died=${name}`));
  };
  const works = async (...args) => {
    const it = await tool(...args);
    assert.equal(it.status, 0, `${args.join(' ')}: ${it.stderr}`);
    return it.stdout;
  };
  const shows = (pattern, ...args) =>
    until(`dunlin ${args.join(' ')} shows ${pattern}`, 20_000, async () => {
      const it = await tool(...args);
      return pattern.test(it.stdout + it.stderr) && it;
    });

  const first = JSON.parse(await works('pub', 'news', '1', '--json'));
  assert.equal(first.server, 'http://127.0.0.1:8000', 'the others are only reserves');
  const whole = await shows(/"whole":true}\n/, 'status', '--json');
  assert.deepEqual(JSON.parse(whole.stdout).servers.map((s) => s.server), [first.server]);

  await kill('n1');
  assert.match(await works('pub', 'news', '2'), /^seq=2 /);
  assert.equal(await works('sub', 'news', '--since', `${first.epoch}:1`, '--count', '1'), '2 2\n');
  assert.equal((await shows(/^n1 +MISSING .*\nn2 +ready /m, 'status')).status, 1);
  await shows(/n2 misses n1 \(dead\)/, 'doctor');
  await shows(/7958|7968/, 'voters', 'forget', 'n9');
  await works('bench', 'publish', '--count', '10');
  await works('bench', 'fanout', '--subscribers', '4', '--messages', '5');
  await works('bench', 'connections', '--pid', pid('n2'), '--connections', '4');

  // The last peer closes its client port, and only its admin port can say why.
  await kill('n2');
  await shows(/cannot connect.*8002/, 'pub', 'news', '3', '--timeout', '100');
  assert.equal((await shows(/^n3 +NOT READY /m, 'status')).status, 1);
  process.kill(dev.pid, 'SIGINT');
  await within('Ctrl-C ends all', 30_000, dev.exited);
});

const PAGE = 'docs/run/configuration.md';

/** The configuration file that @page shows. */
function exampleOf(page) {
  const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8');
  const [, yaml] = /^```yaml\n(.*?)^```$/ms.exec(text);
  return yaml;
}

story('the file of the documents is refused for its three secrets only', async () => {
  const file = join(scratchDir(), 'pasted.yaml');
  writeFileSync(file, exampleOf(PAGE));
  const { status, stderr } = await run(dunlind, ['--check', '--config', file]).exited;
  assert.equal(status, 78);
  for (const key of ['cluster.key_file', 'api.key', 'token.hmac_secret'])
    assert.match(stderr, new RegExp(`pasted\\.yaml:\\d+: ${key}: `));
  assert.equal(stderr.trim().split('\n').length, 3, stderr);
});

story('the file of the package serves, once its three secrets are filled in', async () => {
  const [apiKey, secret] = [1, 2].map(() => randomBytes(32).toString('hex'));
  const key = join(scratchDir(), 'cluster.key');
  assert.equal((await run(dunlin, ['keygen', '--out', key]).exited).status, 0);
  const config = readFileSync(new URL('../../../deploy/package/dunlin.yaml', import.meta.url), 'utf8')
    .replace('key_file: /etc/dunlin/cluster.key', `key_file: ${key}`)
    .replace('key: "..."', `key: "${apiKey}"`)
    .replace('hmac_secret: "..."', `hmac_secret: "${secret}"`)
    .replace('allowed_origins: []', 'allowed_origins: ["https://app.example"]');
  const withDir = () => config.replace('dir: /var/lib/dunlin', `dir: ${mkdtempSync(join(scratchDir(), 'data-'))}`);
  const cluster = await startCluster({ config: withDir }); // with addresses of this host
  const [n1, n2, n3] = cluster.peers;

  const env = { DUNLIN_API_KEY: apiKey, DUNLIN_TOKEN_HMAC_SECRET: secret };
  const made = await run(dunlin, ['token', '--user', 'anna'], { env }).exited;
  const token = made.stdout.trim();
  env.DUNLIN_TOKEN = token;
  const sub = run(dunlin, ['sub', 'news', '--server', n1.url, '--count', '1'], { env });
  await until('it is subscribed', 10_000, () => /subscribed|news/.test(sub.stderr));
  const page = { headers: { Origin: 'https://app.example' } };
  const browser = await connected(n3, { token }, page);
  const { subscribe } = await browser.ask({ subscribe: { channel: 'news' } });
  assert.equal(subscribe?.recoverable, true);
  const events = run('curl', ['-sN', `${n2.url}/events/news?token=${token}`]);
  await until('the stream is open', 10_000, () => events.stdout.includes('id: '));

  const pub = ['pub', 'news', '"hello"', '--server', n2.url];
  assert.equal((await run(dunlin, pub, { env }).exited).status, 0);
  await within('dunlin sub has it', 10_000, sub.exited);
  assert.match(sub.stdout, /^1 "hello"$/m);
  await until('so has the browser', 5000, () => browser.pushes.some((p) => p.pub?.data === 'hello'));
  await until('and the event stream', 5000, () => events.stdout.includes('data: "hello"'));
  process.kill(events.pid);
  browser.close();

  const stranger = await request(`${n1.url}/connection/websocket`, {
    headers: { ...UPGRADE, Origin: 'https://evil.example' },
  });
  assert.equal(stranger.status, 403);
  assert.equal((await run(dunlin, [...pub, '--api-key', 'wrong']).exited).status, 1);
});

story('the file of the package has no MQTT, until you follow its comment', async () => {
  const [dir, secret] = [scratchDir(), randomBytes(32).toString('hex')];
  const packaged = readFileSync(new URL('../../../deploy/package/dunlin.yaml', import.meta.url), 'utf8')
    .replaceAll('/etc/dunlin', dir).replaceAll('"..."', `"${secret}"`).replace('dir: /var/lib/dunlin', '');
  const [, section, namespace] = packaged.match(/add (mqtt: .*)\n# and the namespace (\{.*?\})/);
  writeFileSync(join(dir, 'cluster.key'), (await run(dunlin, ['keygen']).exited).stdout, { mode: 0o600 });
  writeFileSync(join(dir, 'mqtt-users.yaml'), `sensor: {password: "${secret}"}\n`, { mode: 0o600 });
  for (const [text, isOn] of [[packaged, false], [`${packaged}  - ${namespace}\n${section}\n`, true]]) {
    writeFileSync(join(dir, 'packaged.yaml'), text);
    const { status, stdout, stderr } = await run(dunlind, ['--print-config', '--config', join(dir, 'packaged.yaml')]).exited;
    assert.equal(status, 0, stderr);
    assert.equal(/^ {2}namespace: "@mqtt"/m.test(stdout), isOn, stdout);
  }
});
