// The official SDKs, each as an application uses it: one address, over TLS, and whatever framing it has. All subscribe to
// one channel and publish into it, while peers are killed. Everyone has to get everything once, in one order.
//
// Each is a program in sdk/, started with an address, a channel and a framing. It publishes {"by", "n"} for each line,
// a number, of its input, and says in lines of JSON: sub {recovering, recovered}; pub {offset, data}; ack {n};
// refused {n, text}; fault {text}. For comeback.mjs, the programs in Python, Go and Java take @FILE in place of the channel.
// The file has a channel, a space and an optional token on each line, and their pub also has the channel.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { join } from 'node:path';
import { pick } from '../lib/env.mjs';
import { forward } from '../lib/forward.mjs';
import { call } from '../lib/http.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { FRAMINGS, sdkPrograms } from '../lib/sdk_programs.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { sleep, until } from '../lib/wait.mjs';

const CHANNEL = 'all';
const EVERY_MS = 40; // between two publishes of a client
const KILLS = pick(1, 2, 3, 9);
const CALM_MS = pick(500, 1000);
const TERMINAL_MS = 30_000;
const NUMBERS = 1_000_000; // of each client, so that no two publish the same

// What the platforms read the certificates from that they trust.
const files = makeCertificate(scratchDir());
const store = join(scratchDir(), 'trusted.p12');
const PASSWORD = 'changeit';
execFileSync('keytool', ['-importcert', '-noprompt', '-alias', 'test', '-file', files.cert, '-keystore', store,
  '-storetype', 'PKCS12', '-storepass', PASSWORD], { stdio: 'ignore' });
const env = { ...process.env, SSL_CERT_FILE: files.cert, NODE_EXTRA_CA_CERTS: files.cert };
const JAVA_TRUST = [`-Djavax.net.ssl.trustStore=${store}`, `-Djavax.net.ssl.trustStorePassword=${PASSWORD}`];

const PROGRAMS = sdkPrograms(JAVA_TRUST);

class Client {
  constructor(language, framing, address, channel = CHANNEL) {
    this.name = `${language}, ${framing}`;
    this.got = []; // [offset, "by n"]
    this.faults = [];
    this.acked = new Set();
    this.resumes = 0;
    this.subscribed = false;
    const [program, ...args] = PROGRAMS[language];
    const stdio = ['pipe', 'pipe', 'pipe'];
    this.child = spawn(program, [...args, address, channel, framing], { env, stdio });
    this.child.stdin.on('error', () => {});
    this.child.once('exit', (code, signal) => {
      this.ended = code ?? signal;
    });
    createInterface({ input: this.child.stdout }).on('line', (line) => this.#heard(JSON.parse(line)));
    this.errors = '';
    this.child.stderr.on('data', (text) => {
      this.errors += text;
    });
  }

  #heard({ e, ...event }) {
    if (e === 'pub') this.got.push([event.offset, `${event.data.by} ${event.data.n}`]);
    else if (e === 'ack') this.acked.add(event.n);
    else if (e === 'fault') this.faults.push(event.text);
    else if (e === 'sub') {
      this.subscribed = true;
      if (event.recovering) this.resumes++;
      if (event.recovering && !event.recovered) this.faults.push('came back, and was not recovered');
    }
  }

  async publish(first) {
    for (let n = first; !this.quiet; n++) {
      this.child.stdin.write(`${n}\n`);
      await sleep(EVERY_MS);
    }
  }

  problems(all) {
    const list = this.faults.map((fault) => `${this.name}: ${fault}`);
    if (this.ended !== undefined) list.push(`${this.name} ended: ${this.ended} ${this.errors.slice(-2000)}`);
    const wrong = this.got.findIndex(([offset, text], i) => offset !== i + 1 || text !== all[i]);
    if (wrong >= 0) list.push(`${this.name}: message ${wrong + 1} is ${this.got[wrong]}, not ${all[wrong]}`);
    return list;
  }
}

const cluster = await startCluster({ tls: files, extra: ['--set', 'namespaces.@state.last_value=true'] });
const { peers } = cluster;
const balancer = await forward(peers.map((peer) => peer.ports.client));
const address = `wss://localhost:${balancer.port}/connection/websocket`;

story('every SDK gets everything once and in order while peers are killed', async () => {
  const languages = Object.keys(PROGRAMS);
  const clients = languages.flatMap((one) => FRAMINGS[one].map((framing) => new Client(one, framing, address)));
  process.on('exit', () => clients.forEach(({ child }) => child.kill('SIGKILL')));
  await until('all are subscribed', TERMINAL_MS, () => {
    const missing = clients.filter(({ subscribed }) => !subscribed);
    if (missing.length === 0) return true;
    throw new Error(missing.map(({ name, errors, ended }) => `${name} ${ended ?? ''} ${errors.slice(-500)}`).join('; '));
  });
  const publishing = clients.map((client, i) => client.publish(i * NUMBERS + 1));
  const all = () => clients.every(({ acked }) => acked.size > 5);
  await until('all publish', TERMINAL_MS, all);
  for (let i = 0; i < KILLS; i++) {
    const peer = peers[i % peers.length];
    const before = clients.map(({ acked }) => acked.size);
    await peer.kill();
    await until('all go on elsewhere', TERMINAL_MS, () => clients.every(({ acked }, k) => acked.size > before[k] + 5));
    await peer.start().ready();
    await sleep(CALM_MS);
  }
  for (const client of clients) client.quiet = true;
  await Promise.all(publishing);

  // An SDK may still have publishes in its queue, and they follow the end. All that are acknowledged by now precede it.
  const acknowledged = clients.flatMap(({ name, acked }) => [...acked].map((n) => `${name.split(',')[0]} ${n}`));
  const body = { channel: CHANNEL, data: { by: 'end', n: 0 }, idempotency_key: 'end' };
  const { offset } = await until('the end is published', TERMINAL_MS, () => call(peers[0], 'publish', body));
  await until('all have everything', TERMINAL_MS, () => clients.every(({ got }) => got.length >= offset));
  const foremost = clients.reduce((a, b) => (b.got.length > a.got.length ? b : a));
  const order = foremost.got.map(([, text]) => text);
  assert.equal(clients.flatMap((client) => client.problems(order)).join('; '), '');
  assert.equal(new Set(order).size, order.length, 'a publish came twice');
  const atAll = new Set(order.slice(0, offset));
  for (const text of acknowledged) assert.ok(atAll.has(text), `${text} was acknowledged, and nobody got it`);
  const resumes = clients.reduce((sum, client) => sum + client.resumes, 0);
  console.log(`${offset} messages to ${clients.length} clients, ${resumes} resumes`);
  assert.ok(resumes >= KILLS);
  for (const { child } of clients) child.stdin.end();
  balancer.close();
});

story('every SDK gets a round of last values, and resumes its pattern from the end of the round', async () => {
  const [pattern, file] = ['@state:d/+', join(scratchDir(), 'pattern')];
  writeFileSync(file, `${pattern} \n`);
  const publish = async (n) => {
    const body = { channel: `@state:d/${n}`, data: { by: 'api', n }, idempotency_key: `k${n}` };
    return (await until('a publish succeeds', TERMINAL_MS, () => call(peers[1], 'publish', body))).offset;
  };
  await publish(2);
  const top = await publish(1);
  const front = await forward(peers.map((peer) => peer.ports.client));
  const at = `wss://localhost:${front.port}/connection/websocket`;
  const clients = Object.keys(PROGRAMS).map((one) => new Client(one, FRAMINGS[one].at(-1), at, one === 'js' ? pattern : `@${file}`));
  process.on('exit', () => clients.forEach(({ child }) => child.kill('SIGKILL')));
  await until('all have the values', TERMINAL_MS, () => clients.every(({ got }) => got.length === 2));
  front.cut();
  const missed = await publish(3);
  await until('all have resumed', TERMINAL_MS, () => clients.every(({ got, resumes }) => resumes > 0 && got.length >= 3));
  for (const { name, got, faults, child } of clients) {
    assert.deepEqual(got.map(([offset, text]) => [Number(offset ?? 0), text]), [[0, 'api 1'], [top, 'api 2'], [missed, 'api 3']], name);
    assert.deepEqual(faults, [], name);
    child.stdin.end();
  }
  front.close();
});
