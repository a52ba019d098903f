// The part of a build's surface that a running cluster shows: routes, JSON fields and metrics.
// Some fields appear only after a failure, so the cluster loses one peer and then its majority.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { join } from 'node:path';
import { request } from '../e2e/lib/http.mjs';
import { devPort, run, scratchDir } from '../e2e/lib/peers.mjs';
import { until, within } from '../e2e/lib/wait.mjs';

const ROUTES = [
  ...['/', '/health', '/healthz', '/readyz', '/status', '/can-stop', '/metrics', '/api/openapi.json'],
  ...['/events/news', '/poll/news', '/events', '/poll', '/emulation'],
  ...['websocket', 'sse', 'http_stream'].flatMap((t) => [`/connection/${t}`, `/connection/uni_${t}`]),
];
// In this order. The subscriber of "news" is the only client, and has the user "anna".
const CALLS = [
  ['publish', { channel: 'news', data: 1, tags: { lang: 'en' }, idempotency_key: 'k' }],
  ['broadcast', { channels: ['news', 'unknown:x'], data: 2 }],
  ['history', { channel: 'news', limit: -1 }],
  ['history', { channel: 'unknown:x' }],
  ['presence', { channel: 'news' }],
  ['presence_stats', { channel: 'news' }],
  ['channels', {}],
  ['connections', {}],
  ['info', {}],
  ['batch', { commands: [{ publish: { channel: 'other', data: 3 } }] }],
  ['subscribe', { channel: 'other', user: 'anna' }],
  ['unsubscribe', { channel: 'other', user: 'anna' }],
  ['refresh', { user: 'anna', expire_at: 4_000_000_000 }],
  ['history_remove', { channel: 'other' }],
  ['rpc', { method: 'm', params: {} }],
  ['voters_forget', { name: 'n9' }],
  ['publish', {}],
  ['disconnect', { user: 'anna' }],
];
const SECRET = 'a secret of sixteen bytes and more';
// Keys that are data: ids of clients, names of peers, and close codes.
const DATA_KEY = /^([0-9a-f-]{16,}|n\d|\d+)$/;
// Fields that come and go with the timing of a run.
const TRANSIENT = /\.(skew_ms|skew_peer|partial|comparing|kafka\.why|kafka\.remedy|closes\.\*|errors\.\*|figures\.(published|delivered|gaps|commits|store))$/;

/** One fact for each field of @value, with its type. */
function addJson(facts, where, value, path = '') {
  if (TRANSIENT.test(path)) return;
  const type = Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value;
  if (path !== '') facts.add(`json ${where} ${path} ${type}`);
  if (type === 'array') for (const item of value) addJson(facts, where, item, `${path}[]`);
  if (type !== 'object') return;
  for (const [key, item] of Object.entries(value))
    addJson(facts, where, item, `${path}.${DATA_KEY.test(key) ? '*' : key}`);
}

/** The status of a response, without waiting for the end of a stream. */
async function statusOf(method, url) {
  const req = http.request(url, { method, agent: false });
  req.end(method === 'POST' ? '{}' : undefined);
  const [res] = await within(`${method} ${url}`, 30_000, once(req, 'response'));
  req.on('error', () => {}).destroy();
  return res.statusCode;
}

class Probe {
  constructor(facts, build, port) {
    this.facts = facts;
    this.dunlin = join(build.bin, 'dunlin');
    this.bench = [join(build.bin, 'dunlin-bench')];
    this.port = port;
    this.urls = [0, 1, 2].map((i) => `http://127.0.0.1:${port + i}`);
    this.admin = `http://127.0.0.1:${port - 52}`;
  }

  async start(options, shape) {
    const secret = ['--set', `token.hmac_secret=${SECRET}`];
    this.dev = run(this.dunlin, ['dev', '--port', `${this.port}`, ...shape, '--', ...secret, ...options]);
    await until('the cluster is ready', 60_000, () => /^ready$/m.test(this.dev.stdout));
    const line = /^peer=n1 .*/m.exec(this.dev.stdout)[0];
    for (const [, name] of line.matchAll(/(\w+)=/g)) this.facts.add(`output dunlin dev ${name}=`);
  }

  pid(name) {
    return new RegExp(`^peer=${name} pid=(\\d+)`, 'm').exec(this.dev.stdout)[1];
  }

  async json([program, ...first], ...args) {
    const words = [...first, ...args, '--json'].map(String);
    const it = await within(words.join(' '), 60_000, run(program, words).exited);
    if (it.stdout === '') throw new Error(`${words.join(' ')} prints nothing: ${it.stderr}`);
    return JSON.parse(it.stdout.split('\n')[0]);
  }

  async tool(command, ...args) {
    const value = await this.json([this.dunlin, command], ...args);
    addJson(this.facts, `dunlin ${command}`, value);
    return value;
  }

  async benchmark(name, ...args) {
    const value = await this.json(this.bench, name, ...args, '--server', this.urls.join());
    addJson(this.facts, `bench ${name}`, value);
  }

  /** Adds the fields of the admin port's @path, as soon as @settled holds for them. */
  async page(path, settled) {
    const value = await until(`${path} settles`, 30_000, async () => {
      const body = (await request(this.admin + path, { agent: false })).json();
      return settled(body) && body;
    });
    addJson(this.facts, path, value);
  }
}

async function addTool(p) {
  const server = ['--server', p.urls[0]];
  await p.tool('keygen');
  await p.tool('token', '--secret', SECRET);
  const { epoch } = await p.tool('pub', 'tool', 1, ...server);
  await p.tool('sub', 'tool', '--since', `${epoch}:0`, '--count', 1, ...server);
  await p.tool('status', ...server);
}

async function addBenchmarks(p) {
  await p.benchmark('fanout', '--subscribers', 3, '--messages', 5);
  await p.benchmark('publish', '--count', 10);
  await p.benchmark('connections', '--pid', p.pid('n1'), '--connections', 3);
  const small = ['--watched', 3, '--load', 3, '--seconds', 1, '--rounds', 1, '--channel', 'load'];
  await p.benchmark('overload', 'crowd', '--pid', p.pid('n1'), ...small);
}

async function addApiTool(p) {
  const server = ['--server', p.urls[0]];
  for (const command of ['history', 'presence']) await p.tool(command, 'news', ...server);
  for (const command of ['channels', 'connections']) await p.tool(command, ...server);
  await p.tool('disconnect', '--user', 'nobody', ...server);
  for (const words of [['voters', 'list'], ['voters', 'set', 'n1,n2,n3'], ['cluster', 'upgrade']])
    addJson(p.facts, `dunlin ${words.slice(0, 2).join(' ')}`, await p.json([p.dunlin, ...words], '--server', p.admin));
}

/** What a voter reports of an edge, and `store check` of the sample directory. */
async function addEdgeAndStore(facts, build) {
  const serves = ({ others: [{ ready, report }] }) => ready && report.ready && report.edge.voter;
  await withCluster(facts, build, [], (p) => p.page('/status', serves), ['--peers', '1', '--edges', '1']);
  execFileSync('tar', ['-C', scratchDir(), '-xzf', join(build.source, 'tests/samples/format-1.tar.gz')]);
  await new Probe(facts, build, 0).tool('store', 'check', scratchDir());
}

async function addApi(p) {
  const { token } = await p.json([p.dunlin, 'token'], '--secret', SECRET, '--user', 'anna');
  const sub = run(p.dunlin, ['sub', 'news', '--token', token, '--server', p.urls[0]]);
  await until('the client is subscribed', 20_000, () => sub.stderr.includes('subscribed at'));
  for (const [method, body] of CALLS) {
    // The tool's commands need the subscriber, which the last call disconnects.
    if (method === 'disconnect' && p.facts.has('command dunlin history')) await addApiTool(p);
    const options = { method: 'POST', body: JSON.stringify(body), agent: false };
    const res = await request(`${p.urls[0]}/api/${method}`, options);
    if (res.status === 200) addJson(p.facts, `/api/${method}`, res.json());
  }
  sub.child.kill();
}

/** The description also has the fields of requests; tests/e2e/protocol/openapi.mjs checks that it is true. */
async function addRoutes(p) {
  const api = (await request(`${p.urls[0]}/api/openapi.json`, { agent: false })).json();
  for (const [name, schema] of Object.entries(api.components.schemas))
    for (const field of Object.keys(schema.properties ?? {})) p.facts.add(`schema ${name}.${field}`);
  for (const [port, url] of Object.entries({ client: p.urls[0], admin: p.admin }))
    for (const path of [...ROUTES, ...Object.keys(api.paths)])
      for (const method of ['GET', 'POST']) {
        const status = await statusOf(method, url + path);
        if (status !== 404 && status !== 405) p.facts.add(`route ${port} ${method} ${path}`);
      }
}

async function addMetrics(p) {
  const { text } = await request(`${p.admin}/metrics`, { agent: false });
  for (const [, name, type] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm))
    p.facts.add(`metric ${name} ${type}`);
  for (const [, name, labels] of text.matchAll(/^(\w+)\{(.*)\} \S+$/gm))
    for (const [, label] of labels.matchAll(/(\w+)="(?:[^"\\]|\\.)*"/g))
      p.facts.add(`label ${name} ${label}`);
}

/** Ends with the death of n3. */
async function addRecovery(p) {
  await p.benchmark('recover', '--pid', p.pid('n3'), '--clients', 6, '--after', 2000);
  await p.tool('status', '--server', p.urls[2]);
}

async function addLostMajority(p) {
  await p.page('/status', (body) => body.voters.some((voter) => voter.missing));
  await p.tool('doctor', '--server', p.admin, '--config', '/dev/null');
  process.kill(Number(p.pid('n2')), 'SIGKILL');
  await p.page('/readyz', (body) => !body.ready && body.missing.length > 0);
  await p.page('/status', (body) => body.voters[0].report.ready === false);
  await p.tool('pub', 'tool', 2, '--timeout', 100, '--server', p.urls[2]);
  await p.tool('voters', 'forget', 'n9', '--server', p.admin);
}

async function withCluster(facts, build, options, steps, shape = []) {
  const p = new Probe(facts, build, await devPort(3));
  try {
    await p.start(options, shape);
    await steps(p);
  } finally {
    p.dev.child.kill('SIGKILL'); // the peers die with it
  }
}

export async function addLive(facts, build) {
  // A broker that never responds is enough for Kafka's fields and metrics to appear.
  const broker = net.createServer((socket) => socket.on('error', () => {}).unref());
  await once(broker.listen(0, '127.0.0.1').unref(), 'listening');
  const kafka = [`kafka.brokers=127.0.0.1:${broker.address().port}`, 'kafka.topics=prices'];
  const options = kafka.flatMap((setting) => ['--set', setting]);
  await withCluster(facts, build, options, async (p) => {
    await p.page('/status', (body) => body.whole);
    await p.page('/readyz', (body) => body.ready);
    await addTool(p);
    await addApi(p);
    await addRoutes(p);
    await addBenchmarks(p);
    await addMetrics(p);
    await addRecovery(p);
    await addLostMajority(p);
  });
  await addEdgeAndStore(facts, build);
}
