// A Centrifugo and a peer with the same settings, and the means of a case to talk to either.
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import WebSocket from 'ws';
import { patience } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { freePort, run, scratchDir, startCluster } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

export const VERSION = 'v6.9.1';
export const KEY = 'the-key-of-the-server-api';
export const SECRET = 'the secret that signs the tokens';
export const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
export const ecdsa = generateKeyPairSync('ec', { namedCurve: 'P-256' });
export const root = fileURLToPath(new URL('../../..', import.meta.url));

export async function mustRun(program, args, options) {
  const { status, stdout, stderr } = await run(program, args, options).exited;
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: status ${status}\n${stdout}${stderr}`);
  return stdout;
}

/** The program that DUN_CENTRIFUGO names, or else one that Go builds once. */
export async function centrifugoProgram() {
  if (process.env.DUN_CENTRIFUGO) return process.env.DUN_CENTRIFUGO;
  const GOBIN = join(root, 'build', `centrifugo-${VERSION}`);
  const program = join(GOBIN, 'centrifugo');
  if (existsSync(program)) return program;
  await mustRun('go', ['install', `github.com/centrifugal/centrifugo/v6@${VERSION}`], { env: { GOBIN } });
  return program;
}

let files = 0;
export function scratchFile(suffix, text) {
  const path = join(scratchDir(), `${files++}.${suffix}`);
  writeFileSync(path, text);
  return path;
}

const HISTORY = { history_size: 5, history_ttl: '300s' };
const SUBSCRIBE = { allow_subscribe_for_client: true };
const rights = (who) => Object.fromEntries(['publish', 'history', 'presence'].map((what) => [`allow_${what}_for_${who}`, true]));
const OPEN = { ...SUBSCRIBE, ...rights('client') };
const NAMESPACES = {
  plain: OPEN,
  closed: { ...HISTORY, presence: true },
  log: { ...OPEN, ...HISTORY },
  subs: { ...SUBSCRIBE, ...HISTORY, presence: true, ...rights('subscriber') },
  anon: { ...OPEN, ...HISTORY, presence: true, allow_subscribe_for_anonymous: true, ...rights('anonymous') },
  rec: { ...OPEN, ...HISTORY, force_recovery: true, allow_tags_filter: true, allowed_delta_types: ['fossil'] },
  may: { ...SUBSCRIBE, ...HISTORY, allow_recovery: true, allow_positioning: true },
  pos: { ...SUBSCRIBE, ...HISTORY, force_positioning: true },
  cache: { ...OPEN, ...HISTORY, force_recovery: true, force_recovery_mode: 'cache', allow_tags_filter: true },
  big: { ...OPEN, history_size: 2000, history_ttl: '300s', force_recovery: true },
  brief: { ...OPEN, history_size: 50, history_ttl: '3s' },
  room: { ...OPEN, presence: true, join_leave: true },
  loud: { ...OPEN, presence: true, join_leave: true, force_push_join_leave: true },
  users: { allow_user_limited_channels: true },
  bytes: { ...OPEN, ...HISTORY, publication_data_format: 'binary' },
  asked: { ...HISTORY, subscribe_proxy_enabled: true, publish_proxy_enabled: true },
};
// The default of force_recovery differs, so both servers get it written out.
const namespaces = Object.entries(NAMESPACES).map(([name, options]) => ({ name, force_recovery: false, ...options }));
const pem = (pair) => pair.publicKey.export({ type: 'spki', format: 'pem' });
const ROUTES = ['websocket', 'sse', 'http_stream', 'uni_websocket', 'uni_sse', 'uni_http_stream'];
const STATIC_HEADERS = { 'X-Static': 'a fixed value' };

/** @client: keys that both servers have. @logins: the backend decides on connects and refreshes. */
function theirConfig({ client = {}, logins, prefix = '', perUser, token }, backend, port) {
  const proxy = (kind) => ({ endpoint: `${backend}/${kind}`, http: { static_headers: STATIC_HEADERS }, http_headers: ['X-Passed'] });
  const enabled = (kind) => ({ enabled: true, ...proxy(kind) });
  const routes = ROUTES.map((name) => [name, { ...(name !== 'websocket' && { enabled: true }), handler_prefix: `${prefix}/connection/${name}` }]);
  return {
    ...Object.fromEntries(routes),
    http_server: { address: '127.0.0.1', port },
    usage_stats: { disabled: true },
    health: { enabled: true },
    emulation: { handler_prefix: `${prefix}/emulation` },
    http_api: { key: KEY, handler_prefix: `${prefix}/api` },
    client: {
      ...client,
      user_connection_limit: perUser,
      token: { hmac_secret_key: SECRET, rsa_public_key: pem(rsa), ecdsa_public_key: pem(ecdsa), ...token },
      ...(logins && { proxy: { connect: enabled('connect'), refresh: enabled('refresh') } }),
    },
    channel: { without_namespace: OPEN, namespaces, proxy: { subscribe: proxy('subscribe'), publish: proxy('publish') } },
    rpc: { without_namespace: { proxy_enabled: true }, proxy: proxy('rpc') },
  };
}

/** @alike: keys of `backend` that give the behaviour of Centrifugo. */
function ourConfig({ client = {}, logins, prefix, perUser, token, alike }, backend) {
  const kinds = ['subscribe', 'publish', 'rpc', ...(logins ? ['connect', 'refresh'] : [])];
  return {
    workers: 1,
    client: { ...client, path_prefix: prefix, max_per_user: perUser },
    api: { key: KEY },
    token: { hmac_secret: SECRET, public_keys: [rsa, ecdsa].map((pair) => scratchFile('pem', pem(pair))), ...token },
    backend: {
      ...Object.fromEntries(kinds.map((kind) => [`${kind}_url`, `${backend}/${kind}`])),
      static_headers: STATIC_HEADERS,
      headers: ['X-Passed'],
      ...alike,
    },
    namespaces: [{ name: '', ...OPEN }, ...namespaces.map((ns) => ({ ...ns, allowed_delta_types: ns.allowed_delta_types?.[0] }))],
  };
}

/** Returns { theirs, ours }, each with its address. @backends: likewise. */
export async function startBoth(program, settings, backends) {
  const port = await freePort();
  const config = scratchFile('json', JSON.stringify(theirConfig(settings, backends.theirs.url, port)));
  const process = run(program, ['--config', config], { cwd: scratchDir() });
  const cluster = await startCluster({ peers: 1, config: JSON.stringify(ourConfig(settings, backends.ours.url), null, 1) });
  await until('Centrifugo listens', 30_000, async () => {
    if (process.status !== undefined) throw new Error(process.stdout + process.stderr);
    return (await request(`http://127.0.0.1:${port}/health`)).status === 200;
  });
  const prefix = settings.prefix ?? '';
  return {
    theirs: { name: 'theirs', program, clientAddr: `127.0.0.1:${port}${prefix}`, backend: backends.theirs },
    ours: { name: 'ours', clientAddr: cluster.peers[0].clientAddr + prefix, backend: backends.ours },
    stop: () => process.child.kill('SIGKILL'),
  };
}

/** A WebSocket whose waits end with what happened, whatever that is, so that it can be compared. */
class Client {
  messages = [];
  end; // { closed, reason }, or { status } of a refused handshake
  #wake = () => {};
  #nextId = 1;

  constructor(url, options) {
    this.socket = new WebSocket(url, options);
    const note = (end) => {
      this.end ??= end;
      this.#wake();
    };
    this.socket.on('open', () => this.#wake());
    this.socket.on('error', () => {});
    this.socket.on('close', (closed, reason) => note({ closed, reason: String(reason) }));
    this.socket.on('unexpected-response', (_, res) => note({ status: res.statusCode }));
    this.socket.on('message', (data) => {
      if (String(data) === '{}') this.socket.send('{}');
      const lines = String(data).split('\n').filter((line) => line !== '' && line !== '{}');
      this.messages.push(...lines.map((line) => JSON.parse(line)));
      this.#wake();
    });
  }

  /** What @find returns once it is truthy; or else the end of the connection, or 'nothing'. */
  async wait(find, ms = patience(5000)) {
    const deadline = performance.now() + ms;
    while (!find() && this.end === undefined && performance.now() < deadline) {
      let timer;
      await new Promise((resolve) => {
        this.#wake = resolve;
        timer = setTimeout(resolve, deadline - performance.now());
      });
      clearTimeout(timer);
    }
    return find() || this.end || 'nothing';
  }

  /** The reply without its id. */
  async ask(command) {
    const id = this.#nextId++;
    return this.askText(JSON.stringify({ id, ...command }), id);
  }

  async askText(text, id) {
    await this.wait(() => this.socket.readyState === WebSocket.OPEN);
    if (this.end === undefined) this.socket.send(text);
    const reply = await this.wait(() => this.messages.find((message) => message.id === id));
    return reply.id === undefined ? reply : { ...reply, id: undefined };
  }

  get pushes() {
    return this.messages.filter((message) => message.push).map((message) => message.push);
  }

  nextPushes(count) {
    return this.wait(() => this.pushes.length >= count && this.pushes.slice(0, count));
  }

  ended(ms) {
    return this.wait(() => false, ms);
  }

  /** 'open', or how the connection has ended. */
  async state() {
    return (await this.ask({ unsubscribe: { channel: 'none' } })).unsubscribe ? 'open' : this.end;
  }
}

/** One case's view of one server. Its user and its channels are its own. */
export class Side {
  #clients = [];

  constructor(server, number) {
    Object.assign(this, server, { url: `http://${server.clientAddr}`, user: `u${number}`, id: `c${number}` });
  }

  channel(namespace) {
    return `${namespace}:${this.id}`;
  }

  token(claims) {
    return jwt(SECRET, { sub: this.user, ...claims });
  }

  open(options, route = 'websocket') {
    this.#clients.push(new Client(`ws://${this.clientAddr}/connection/${route}`, options));
    return this.#clients.at(-1);
  }

  /** Its `hello` is the reply to connect. */
  async client(claims, connect) {
    const client = this.open();
    client.hello = await client.ask({ connect: { token: this.token(claims), ...connect } });
    return client;
  }

  /** Its `start` is the reply to subscribe. */
  async subscriber(channel, options, claims) {
    const client = await this.client(claims);
    client.start = await client.ask({ subscribe: { channel, ...options } });
    return client;
  }

  /** { status }, with `body` if that is JSON. Several lines of JSON become an array. */
  async http(path, body, options) {
    const res = await request(this.url + path, { method: 'POST', headers: { 'X-API-Key': KEY }, body, ...options });
    if (!res.text.startsWith('{')) return { status: res.status };
    const lines = res.text.trim().split('\n').map((line) => JSON.parse(line));
    return { status: res.status, body: lines.length === 1 ? lines[0] : lines };
  }

  /** The body of a response with status 200; any other as http() gives it. */
  async api(method, body) {
    const res = await this.http(`/api/${method}`, typeof body === 'string' ? body : JSON.stringify(body));
    return res.status === 200 ? res.body : res;
  }

  /** Publishes 1 to @count, and returns the last position. */
  async fill(channel, count, more = () => ({})) {
    const commands = Array.from({ length: count }, (_, i) => ({ publish: { channel, data: i + 1, ...more(i + 1) } }));
    let last;
    while (commands.length > 0) last = await this.api('batch', { commands: commands.splice(0, 250) });
    return last.replies.at(-1).publish;
  }

  /** All pushes of @client so far. A last message shows that no more are on their way. */
  async drain(client, channel, more) {
    await this.api('publish', { channel, data: 'last', ...more });
    const isLast = (push) => push.pub?.data === 'last' || push.pub?.data === '"last"';
    return client.wait(() => client.pushes.some(isLast) && client.pushes);
  }

  close() {
    for (const client of this.#clients) client.socket.terminate();
  }
}
