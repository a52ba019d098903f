// One small client for every transport, so that a test can put the same question to all of them.
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';
import WebSocket from 'ws';
import { moduleOf, request } from './http.mjs';
import { until } from './wait.mjs';

const proto = fileURLToPath(new URL('../../../transport/codec/centrifuge/client.proto', import.meta.url));
const types = new protobuf.Root().loadSync(proto, { keepCase: true }).lookup('dunlin.client');
const BINARY = { 'Content-Type': 'application/octet-stream' };

export const TRANSPORTS = [
  { kind: 'two-way', route: 'websocket' },
  { kind: 'two-way', route: 'websocket', binary: true },
  { kind: 'two-way', route: 'sse', get: true },
  { kind: 'two-way', route: 'sse' },
  { kind: 'two-way', route: 'http_stream' },
  { kind: 'two-way', route: 'http_stream', binary: true },
  { kind: 'one-way', route: 'uni_websocket' },
  { kind: 'one-way', route: 'uni_sse', get: true },
  { kind: 'one-way', route: 'uni_sse' },
  { kind: 'one-way', route: 'uni_http_stream' },
  { kind: 'stream', route: 'events' },
  { kind: 'stream', route: 'events', many: true },
  { kind: 'stream', route: 'poll' },
  { kind: 'stream', route: 'poll', many: true },
];

/** What one connection has received. */
export class Connection {
  text = ''; // all bytes
  messages = []; // the JSON lines, events or Protocol Buffers among them
  status; // of the HTTP response
  closeCode;
  ended = false;
  #rest = Buffer.alloc(0);
  #nextId = 2;
  #socket;
  #request;

  constructor(peer, transport, headers = {}) {
    Object.assign(this, { peer, transport, headers });
  }

  /** Opens a route under /connection/. @more: commands that go with the connect. */
  connect(connect, more = []) {
    const { kind, route, get, binary } = this.transport;
    const commands = [{ connect }, ...more].map((command, i) => ({ id: i + 1, ...command }));
    const first = kind === 'one-way' ? JSON.stringify(connect) : this.#encode(commands);
    const path = `/connection/${route}`;
    if (route.endsWith('websocket')) this.#openSocket(path, first);
    else if (get) this.#openHttp(`${path}?cf_connect=${encodeURIComponent(first)}`);
    else this.#openHttp(path, first, binary ? BINARY : {});
    return this.#answer((message) => message.id === 1 || message.connect !== undefined);
  }

  /** Opens /events or /poll, and returns the HTTP status. */
  listen(channel, token, since) {
    const { route, many } = this.transport;
    const name = encodeURIComponent(channel);
    const query = new URLSearchParams({ ...(many && { channel }), ...(token && { token }) });
    const isPattern = /^@.*[+#]/.test(channel);
    const prefix = many || route === 'poll' || isPattern ? `${name}:` : '';
    if (since) query.set('last_event_id', `${prefix}${since.epoch}:${since.offset}`);
    this.#openHttp(`/${route}${many ? '' : `/${name}`}?${query}`);
    return until('the response begins', 10_000, () => this.status);
  }

  /** Sends a command on a two-way transport. Returns its reply, or { refused: code }. */
  async ask(command) {
    const id = this.#nextId++;
    await this.#send({ id, ...command });
    return this.#answer((message) => message.id === id);
  }

  /** The code with which the peer has ended or refused the connection, if it has. */
  get endCode() {
    if (this.status >= 400) return this.status;
    const last = this.messages.at(-1);
    const told = (last?.push ?? last)?.disconnect?.code ?? last?.code;
    // An event stream names a code that allows a reconnect only by its text, in a comment.
    return this.closeCode ?? told ?? (/^: ?connection expired$/m.test(this.text) ? 3005 : undefined);
  }

  close() {
    this.#socket?.terminate();
    this.#request?.destroy();
  }

  async #send(command) {
    const data = this.#encode([command]);
    if (this.#socket === undefined) await this.#emulate(data);
    else this.#socket.send(data);
  }

  /** The peer sends a long backlog only as fast as pongs confirm it. A pong may fail because the connection has ended. */
  #take(message) {
    this.messages.push(message);
    if (this.transport.kind === 'two-way' && Object.keys(message).length === 0) this.#send({}).catch(() => {});
  }

  async #answer(matches) {
    await until('a reply or the end', 10_000, () => this.messages.some(matches) || this.endCode);
    const reply = this.messages.find(matches);
    return reply === undefined || reply.error ? { refused: reply?.error.code ?? this.endCode } : reply;
  }

  #encode(commands) {
    if (!this.transport.binary) return commands.map((command) => JSON.stringify(command)).join('\n');
    const withBytes = (command) =>
      JSON.parse(JSON.stringify(command), (key, value) =>
        key === 'data' ? Buffer.from(JSON.stringify(value)) : value,
      );
    return Buffer.concat(commands.map((command) => types.Command.encodeDelimited(withBytes(command)).finish()));
  }

  async #emulate(data) {
    const { session, node } = this.messages[0].connect;
    const { binary } = this.transport;
    const post = { session, node, data };
    const body = binary ? types.EmulationRequest.encode(post).finish() : JSON.stringify(post);
    const res = await request(`${this.peer.url}/emulation`, { method: 'POST', body, headers: binary ? BINARY : {} });
    if (res.status !== 204) throw new Error(`/emulation: HTTP ${res.status} ${res.text}`);
  }

  #openSocket(path, first) {
    const { binary } = this.transport;
    const protocols = binary ? ['centrifuge-protobuf'] : [];
    const scheme = this.peer.url.startsWith('https:') ? 'wss' : 'ws';
    this.#socket = new WebSocket(`${scheme}://${this.peer.clientAddr}${path}`, protocols, { headers: this.headers });
    this.#socket.on('open', () => this.#socket.send(first));
    this.#socket.on('message', (bytes) => this.#receive(binary ? bytes : Buffer.from(`${bytes}\n`)));
    this.#socket.on('unexpected-response', (_, res) => (this.status = res.statusCode));
    this.#socket.on('close', (code) => Object.assign(this, { closeCode: code, ended: true }));
    this.#socket.on('error', () => {});
  }

  #openHttp(path, body, headers = {}) {
    const options = { method: body ? 'POST' : 'GET', headers: { ...this.headers, ...headers }, agent: false };
    this.#request = moduleOf(this.peer.url).request(this.peer.url + path, options, (res) => {
      this.status = res.statusCode;
      res.on('data', (bytes) => this.status === 200 && this.#receive(bytes));
      res.on('close', () => (this.ended = true));
      res.on('error', () => {});
    });
    this.#request.on('error', () => {}).end(body);
  }

  #receive(bytes) {
    this.text += bytes.toString('latin1');
    this.#rest = Buffer.concat([this.#rest, bytes]);
    for (let used; (used = this.transport.binary ? this.#takeBinary() : this.#takeLine()) > 0; )
      this.#rest = this.#rest.subarray(used);
  }

  #takeLine() {
    const used = this.#rest.indexOf('\n') + 1;
    const line = this.#rest.toString('utf8', 0, used).replace(/^data: ?/, '');
    if (line.startsWith('{')) this.#take(JSON.parse(line));
    return used;
  }

  #takeBinary() {
    if (!this.#rest.some((byte) => byte < 0x80)) return 0; // the length is incomplete
    const reader = protobuf.Reader.create(this.#rest);
    const length = reader.uint32();
    if (reader.pos + length > reader.len) return 0;
    this.#take(types.Reply.toObject(types.Reply.decode(reader, length), { longs: Number }));
    return reader.pos;
  }
}
