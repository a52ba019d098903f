// A client for the benchmarks of edges. It keeps no messages, so that its garbage does not cause pauses.
import { once } from 'node:events';
import WebSocket from '../e2e/node_modules/ws/wrapper.mjs';

const BATCH = 128; // commands in one WebSocket message

export class Client {
  lastId = 0;
  waiting = new Map(); // id -> the function that gets the reply
  ended = false; // the peer has closed the connection, or ended a subscription

  /** @onMessage(channel, publication) */
  static async connect(peer, onMessage = () => {}) {
    const client = Object.assign(new Client(), { socket: new WebSocket(peer.ws), onMessage });
    client.socket.on('message', (data) => client.#receive(data.toString()));
    client.socket.on('close', () => client.#end()).on('error', () => {});
    await once(client.socket, 'open');
    await client.#require([{ connect: {} }]);
    return client;
  }

  #receive(text) {
    for (const line of text.split('\n')) {
      const reply = JSON.parse(line);
      if (line === '{}') this.socket.send(line);
      else if (reply.push?.pub !== undefined) this.onMessage(reply.push.channel, reply.push.pub);
      else if (reply.push !== undefined) this.ended = true;
      this.waiting.get(reply.id)?.(reply);
      this.waiting.delete(reply.id);
    }
  }

  #end() {
    this.ended = true;
    for (const onReply of this.waiting.values()) onReply({ error: { message: 'closed' } });
    this.waiting.clear();
  }

  /** Calls @onReply once for each of @commands, with an error if the connection ends first. */
  send(commands, onReply) {
    const lines = commands.map((command) => {
      this.waiting.set(++this.lastId, onReply);
      return JSON.stringify({ id: this.lastId, ...command });
    });
    if (this.socket.readyState !== WebSocket.OPEN) this.#end();
    else while (lines.length > 0) this.socket.send(lines.splice(0, BATCH).join('\n'));
  }

  #require(commands) {
    let left = commands.length;
    return new Promise((resolve, reject) => {
      this.send(commands, ({ error }) => {
        if (error !== undefined) reject(new Error(`${this.socket.url} refuses: ${JSON.stringify(error)}`));
        if (--left === 0) resolve();
      });
    });
  }

  async subscribe(channels) {
    for (let at = 0; at < channels.length; at += BATCH)
      await this.#require(channels.slice(at, at + BATCH).map((channel) => ({ subscribe: { channel } })));
    return this;
  }

  close() {
    this.socket.terminate();
  }
}

/** Resolves to the results of @work(0) to @work(@count - 1), of which 32 run at a time. */
export async function inLanes(count, work) {
  const results = [];
  let next = 0;
  const lane = async () => {
    for (let i = next++; i < count; i = next++) results[i] = await work(i);
  };
  await Promise.all(Array.from({ length: 32 }, lane));
  return results;
}

/** The channels of connection @i, if @total channels are dealt in turn to @connections. */
export const channelsOf = (i, connections, total) =>
  Array.from({ length: Math.ceil((total - i) / connections) }, (_, k) => `user-${i + k * connections}`);

/** The value of the option @name, a whole number of at least @min. */
export function wholeNumber(name, text, min = 1) {
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
  console.error(`--${name} takes whole numbers from ${min} on, not "${text}"`);
  return process.exit(64);
}
