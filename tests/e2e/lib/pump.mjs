// Publishes to one channel over one WebSocket, at thousands a second. Message n has `n` in its data.
import WebSocket from 'ws';
import { until } from './wait.mjs';

const BATCH_BYTES = 48_000; // of commands in one message

export class Pump {
  constructor(channel, size) {
    this.channel = channel;
    this.fill = 'x'.repeat(size);
    this.sent = 0;
    this.answered = 0;
    this.offset = 0; // messages acknowledged
    this.refused = 0;
    this.waitMaxMs = 0;
    this.sentAt = new Map();
    this.closed = undefined;
  }

  async open(peer) {
    this.socket = new WebSocket(peer.ws);
    this.socket.on('open', () => this.socket.send('{"id":1,"connect":{}}'));
    this.socket.on('message', (data) => this.#message(data.toString()));
    this.socket.on('error', () => {});
    this.socket.on('close', (code) => {
      this.closed = code;
    });
    await until('the publisher is connected', 10_000, () => this.connected);
    return this;
  }

  #message(text) {
    const now = performance.now();
    for (const line of text.split('\n')) {
      const { id, error } = JSON.parse(line);
      if (id === undefined) this.socket.send('{}');
      if (id === 1) this.connected = true;
      if (!this.sentAt.has(id)) continue;
      this.waitMaxMs = Math.max(this.waitMaxMs, now - this.sentAt.get(id));
      this.sentAt.delete(id);
      this.answered++;
      if (error === undefined) this.offset++;
      else this.refused++;
    }
    this.more?.();
  }

  /** Sends up to @count messages, with at most @window unanswered. */
  #send(count, window) {
    let text = '';
    for (let left = count; left > 0 && this.sent - this.answered < window; left--) {
      const id = ++this.sent + 1;
      this.sentAt.set(id, performance.now());
      text += `{"id":${id},"publish":{"channel":"${this.channel}","data":{"n":${this.sent},"fill":"${this.fill}"}}}\n`;
      if (text.length + this.fill.length < BATCH_BYTES) continue;
      this.socket.send(text);
      text = '';
    }
    if (text !== '') this.socket.send(text);
  }

  /** As fast as possible, until @count messages are acknowledged. */
  async burst(count, ms) {
    this.more = () => this.#send(count + this.refused - this.sent, 400);
    this.more();
    await until(`${count} messages are published`, ms, () => this.offset >= count);
    this.more = undefined;
  }

  /** At @rate a second, or less if the cluster is slower, until stop(). */
  start(rate) {
    let last = performance.now();
    let due = 0;
    this.timer = setInterval(() => {
      const now = performance.now();
      due += (Math.min(now - last, 100) * rate) / 1000;
      last = now;
      this.#send(Math.floor(due), 500);
      due %= 1;
    }, 5);
    return this;
  }

  async stop() {
    clearInterval(this.timer);
    await until('every publish is answered', 20_000, () => this.answered === this.sent);
    this.socket.removeAllListeners('close').terminate();
  }
}
