// One process of listeners.mjs. Its clients are bare sockets, so that they cost less than the peers.
import net from 'node:net';

const UPGRADE =
  'GET /connection/websocket HTTP/1.1\r\nHost: dunlin\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n' +
  'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n';
const CONNECTING_MAX = 500;
const RETRY_MS = 100;
const TEXT = 1;
const CLOSE = 8;
const PUSH = /^\{"push":\{"channel":"([^"]+)","pub":\{"data":\{"n":(\d+)/;

const clients = [];
const waiting = [];
const state = { live: 0, closes: 0, recovered: 0, deliveries: 0, pings: 0, faults: [] };
let connecting = 0;
let dials = true;
let goal; // { deliveries, id } of an open `reach`

function fault(text) {
  if (state.faults.length < 20) state.faults.push(text);
}

/** With a mask of zeroes. */
function frame(text) {
  const body = Buffer.from(text);
  const length = body.length < 126 ? [0x80 | body.length] : [0x80 | 126, body.length >> 8, body.length & 255];
  return Buffer.concat([Buffer.from([0x80 | TEXT, ...length, 0, 0, 0, 0]), body]);
}

function dialSome() {
  while (dials && connecting < CONNECTING_MAX && waiting.length > 0) waiting.shift().dial();
}

class Client {
  constructor({ ports, channels }) {
    this.ports = ports;
    this.turn = 0;
    this.subs = channels.map((channel) => ({ channel, n: 0, offset: 0, epoch: undefined }));
    this.heardAt = 0;
    this.pauseMs = 0;
  }

  dial() {
    connecting++;
    this.replies = 0;
    this.live = false;
    this.upgraded = false;
    this.rest = undefined;
    this.port = this.ports[this.turn++ % this.ports.length];
    this.socket = net.connect({ host: '127.0.0.1', port: this.port, noDelay: true });
    this.socket.on('data', (bytes) => this.#read(bytes));
    this.socket.on('error', () => {});
    this.socket.on('close', () => this.#closed());
    this.socket.write(UPGRADE);
  }

  #closed() {
    if (this.live) {
      state.live--;
      state.closes++;
    } else {
      connecting--;
    }
    const again = () => {
      waiting.push(this);
      dialSome();
    };
    if (this.live) again();
    else setTimeout(again, RETRY_MS);
    this.live = false;
    dialSome();
  }

  #greet() {
    const commands = this.subs.map(({ channel, offset, epoch }, i) => ({
      id: i + 2,
      subscribe: epoch === undefined ? { channel } : { channel, recover: true, offset, epoch },
    }));
    this.socket.write(frame([{ id: 1, connect: {} }, ...commands].map((c) => JSON.stringify(c)).join('\n')));
  }

  #read(chunk) {
    let bytes = this.rest === undefined ? chunk : Buffer.concat([this.rest, chunk]);
    if (!this.upgraded) {
      const end = bytes.indexOf('\r\n\r\n');
      this.rest = bytes;
      if (end < 0) return;
      if (bytes.toString('latin1', 9, 12) !== '101') return void this.socket.destroy();
      this.upgraded = true;
      this.#greet();
      bytes = bytes.subarray(end + 4);
    }
    let at = 0;
    while (at + 2 <= bytes.length) {
      const size = bytes[at + 1];
      const start = at + (size < 126 ? 2 : size === 126 ? 4 : 10);
      if (start > bytes.length) break;
      const end = start + (size < 126 ? size : size === 126 ? bytes.readUInt16BE(at + 2) : bytes.readUInt32BE(at + 6));
      if (end > bytes.length) break;
      if ((bytes[at] & 15) === CLOSE) {
        state.closeCode = bytes.readUInt16BE(start);
        return void this.socket.destroy();
      }
      for (const line of bytes.toString('latin1', start, end).split('\n')) this.#line(line);
      at = end;
    }
    this.rest = at < bytes.length ? bytes.subarray(at) : undefined;
  }

  #line(line) {
    const push = PUSH.exec(line);
    if (push !== null) return this.#message(this.subs.find(({ channel }) => channel === push[1]), Number(push[2]));
    if (line === '{}') {
      state.pings++;
      return this.socket.write(frame('{}'));
    }
    const { id, subscribe, error } = JSON.parse(line);
    if (error?.temporary) return this.socket.destroy();
    if (id === undefined || error !== undefined) return fault(`unexpected: ${line}`);
    if (subscribe !== undefined) this.#subscribed(this.subs[id - 2], subscribe);
    if (++this.replies <= this.subs.length) return undefined;
    this.live = true;
    state.live++;
    connecting--;
    return dialSome();
  }

  #subscribed(sub, result) {
    if (sub.epoch === undefined) {
      sub.epoch = result.epoch;
      sub.offset = result.offset ?? 0;
    } else if (result.recovered) {
      state.recovered++;
    } else {
      fault(`${sub.channel} was not recovered: ${JSON.stringify(result)}`);
    }
    for (const { data } of result.publications ?? []) this.#message(sub, data.n);
  }

  #message(sub, n) {
    if (n !== sub.n + 1) fault(`${sub.channel} at port ${this.port}: ${n} came after ${sub.n}`);
    sub.n = n;
    sub.offset++;
    const now = performance.now();
    if (this.heardAt > 0) this.pauseMs = Math.max(this.pauseMs, now - this.heardAt);
    this.heardAt = now;
    state.deliveries++;
    if (goal !== undefined && state.deliveries >= goal.deliveries) {
      process.send({ id: goal.id });
      goal = undefined;
    }
  }
}

process.on('disconnect', () => process.exit(0));
process.on('message', ({ id, add, reach, pauses, last }) => {
  if (last) dials = false;
  if (add !== undefined) {
    for (const plan of add) waiting.push(clients[clients.push(new Client(plan)) - 1]);
    dialSome();
  }
  if (reach !== undefined && state.deliveries < reach) {
    goal = { id, deliveries: reach };
    return;
  }
  process.send({ id, ...state, pauses: pauses && clients.map(({ pauseMs }) => pauseMs) });
  if (pauses) for (const client of clients) client.pauseMs = 0;
});
