// One client for every way in which commands can reach a peer: transport, encoding and framing.
import http from 'node:http';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';
import WebSocket from 'ws';
import { request } from './http.mjs';
import { until } from './wait.mjs';

const PROTO = fileURLToPath(new URL('../../../transport/codec/centrifuge/client.proto', import.meta.url));
const schema = new protobuf.Root().loadSync(PROTO, { keepCase: true });
const [Command, Reply, Post] = ['Command', 'Reply', 'EmulationRequest'].map((name) => schema.lookupType(name));

// decode() returns the complete replies in its bytes, and the remaining bytes.
const json = {
  name: 'JSON',
  type: 'application/json',
  payload: (text) => JSON.parse(text),
  encode: (commands) => Buffer.from(commands.map((command) => JSON.stringify(command)).join('\n')),
  post: (fields, bytes) => Buffer.from(JSON.stringify({ ...fields, data: bytes.toString() })),
  decode(bytes) {
    const end = bytes.lastIndexOf('\n') + 1;
    const lines = bytes.subarray(0, end).toString().replace(/^data: ?/gm, '').split('\n');
    return [lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line)), bytes.subarray(end)];
  },
};

const binary = {
  name: 'Protobuf',
  type: 'application/octet-stream',
  binary: true,
  payload: (text) => Buffer.from(text),
  encode: (commands) => Buffer.concat(commands.map((command) => Command.encodeDelimited(command).finish())),
  post: (fields, data) => Buffer.from(Post.encode({ ...fields, data }).finish()),
  decode(bytes) {
    const replies = [];
    const reader = protobuf.Reader.create(bytes);
    let used = 0;
    try {
      for (; reader.pos < reader.len; used = reader.pos) replies.push(Reply.toObject(Reply.decodeDelimited(reader)));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error; // else the rest has not arrived yet
    }
    return [replies, bytes.subarray(used)];
  },
};

const waysOf = (transport, codecs, framings) =>
  codecs.flatMap((codec) =>
    framings.map((framing) => ({ name: `${transport}, ${codec.name}, ${framing}`, transport, codec, framing })),
  );

export const WAYS = [
  ...waysOf('websocket', [json, binary], ['plain', 'fragmented', 'compressed']),
  ...waysOf('http_stream', [json, binary], ['plain', 'chunked']),
  ...waysOf('sse', [json], ['plain', 'chunked']),
];

/** The headers that make node send @body plain or chunked. */
export const framingHeaders = (framing, body) =>
  framing === 'chunked' ? { 'Transfer-Encoding': 'chunked' } : { 'Content-Length': Buffer.byteLength(body) };

export class WayClient {
  replies = [];
  ended; // 'close CODE' or 'HTTP STATUS'
  #unread = Buffer.alloc(0);
  #nextId = 1;
  #socket;
  #stream;

  constructor(peer, way) {
    this.peer = peer;
    this.way = way;
    this.codec = way.codec;
  }

  /** The size of @command if it is sent next. */
  sizeOf(command) {
    return this.codec.encode([{ id: this.#nextId, ...command }]).length;
  }

  /** Sends @commands at once. Returns 'ok', the first error as 'error CODE', or how the connection ended. */
  async ask(...commands) {
    const numbered = commands.map((command) => ({ id: this.#nextId++, ...command }));
    const mine = () => this.replies.filter(({ id }) => id >= numbered[0].id);
    const bytes = this.codec.encode(numbered);
    if (this.way.transport === 'websocket') await this.#sendMessage(bytes);
    else if (this.#stream === undefined) this.#openStream(bytes);
    else await this.post(this.postBody(bytes));
    await until('the replies', 10_000, () => this.ended ?? mine().length === commands.length, { every: 1 });
    const error = mine().find((reply) => reply.error)?.error;
    return this.ended ?? (error ? `error ${error.code}` : 'ok');
  }

  postBody(commands) {
    const { session, node } = this.replies[0].connect;
    return this.codec.post({ session, node }, commands);
  }

  async post(body) {
    const { status } = await request(`${this.peer.url}/emulation`, { method: 'POST', headers: this.#headers(body), body });
    if (status !== 204) this.ended = `HTTP ${status}`;
    return this.ended ?? 'ok';
  }

  close() {
    this.#socket?.terminate();
    this.#stream?.destroy();
  }

  #headers(body) {
    return { 'Content-Type': this.codec.type, ...framingHeaders(this.way.framing, body) };
  }

  #receive(bytes) {
    const [replies, rest] = this.codec.decode(Buffer.concat([this.#unread, bytes]));
    this.#unread = rest;
    this.replies.push(...replies);
    const disconnect = replies.find((reply) => reply.push?.disconnect)?.push.disconnect;
    if (disconnect) this.ended = `close ${disconnect.code}`;
  }

  #openStream(body) {
    const url = `${this.peer.url}/connection/${this.way.transport}`;
    this.#stream = http.request(url, { method: 'POST', headers: this.#headers(body), agent: false }, (response) => {
      response.on('error', () => {});
      if (response.statusCode === 200) response.on('data', (bytes) => this.#receive(bytes));
      else this.ended = `HTTP ${response.statusCode}`;
    });
    this.#stream.on('error', (error) => (this.ended ??= error.message)).end(body);
  }

  async #sendMessage(bytes) {
    const { framing, codec } = this.way;
    if (this.#socket === undefined) {
      const perMessageDeflate = framing === 'compressed' && { threshold: 0 };
      this.#socket = new WebSocket(this.peer.ws, codec.binary ? ['centrifuge-protobuf'] : [], { perMessageDeflate });
      this.#socket.on('message', (data) => this.#receive(codec.binary ? data : Buffer.from(`${data}\n`)));
      this.#socket.on('close', (code) => (this.ended = `close ${code}`));
      await new Promise((resolve, reject) => this.#socket.once('open', resolve).on('error', reject));
    }
    const cut = framing === 'fragmented' ? bytes.length >> 1 : 0;
    if (cut > 0) this.#socket.send(bytes.subarray(0, cut), { binary: Boolean(codec.binary), fin: false });
    this.#socket.send(bytes.subarray(cut), { binary: Boolean(codec.binary) });
  }
}
