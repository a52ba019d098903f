// A subscription of the unchanged Centrifuge SDK to a pattern, which records what it gets.
import assert from 'node:assert/strict';
import { api } from './http.mjs';

export class Watcher {
  constructor(client, pattern) {
    this.got = []; // { channel, data, offset, retained }
    this.latest = new Map();
    this.starts = []; // the context of each "subscribed"
    this.sub = client.newSubscription(pattern);
    this.sub.on('subscribed', (ctx) => this.starts.push(ctx));
    this.sub.on('publication', ({ data, offset, tags }) => {
      const channel = tags?.channel ?? pattern;
      this.got.push({ channel, data, offset, retained: tags?.retained === 'true' });
      this.latest.set(channel, data);
    });
    this.sub.subscribe();
    client.connect();
  }

  get gaps() {
    return this.starts.filter((start) => start.wasRecovering && !start.recovered).length;
  }
}

/** Publishes [channel, data] pairs in order, in batches. @options: of the HTTP request. */
export async function publishAll(peer, messages, more = {}, options = {}) {
  for (let at = 0; at < messages.length; at += 1000) {
    const commands = messages.slice(at, at + 1000).map(([channel, data]) => ({ publish: { channel, data, ...more } }));
    const { replies } = (await api(peer, 'batch', { commands, pipeline: true }, options)).json();
    assert.deepEqual(replies.filter((reply) => reply.error !== undefined), []);
  }
}
