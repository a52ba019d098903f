// Very many subscriptions, spread over as few raw connections as a client's limit of channels allows.
import WebSocket from 'ws';
import { within } from './wait.mjs';

const PER_CONNECTION = 125;
const CONNECTING_MAX = 8;

export const range = (count) => Array.from({ length: count }, (_, i) => i);

export class PatternCrowd {
  /** Each of `subs` has its newest position, its last subscribe reply, and all messages as [channel, data]. */
  constructor(patterns, position = {}) {
    this.subs = patterns.map((channel) => ({ channel, epoch: position.epoch, offset: position.offset, got: [] }));
    this.messages = 0;
    this.faults = [];
    this.sockets = [];
  }

  /** Subscribes all at @peers in turn. Those with a position resume. Resolves once each has @expected messages. */
  async subscribe(peers, expected = 0) {
    let next = 0;
    const lane = async () => {
      while (next * PER_CONNECTION < this.subs.length) {
        const index = next++;
        const subs = this.subs.slice(index * PER_CONNECTION, (index + 1) * PER_CONNECTION);
        await within('the subscribes of a connection', 60_000, this.#connect(peers[index % peers.length], subs, expected));
      }
    };
    await Promise.all(range(CONNECTING_MAX).map(lane));
    return this;
  }

  #connect(peer, subs, expected) {
    const socket = new WebSocket(peer.ws);
    const byName = new Map(subs.map((sub) => [sub.channel, sub]));
    const commands = subs.map(({ channel, epoch, offset }) => ({ subscribe: { channel, recover: epoch !== undefined, epoch, offset } }));
    let repliesDue = subs.length;
    const take = (line) => {
      const { id, subscribe, push, error } = JSON.parse(line);
      if (line === '{}') socket.send(line);
      if (error !== undefined) throw new Error(`${peer.name} refuses: ${line}`);
      if (subscribe !== undefined) {
        Object.assign(subs[id - 2], { reply: subscribe, epoch: subscribe.epoch, offset: subscribe.offset });
        repliesDue--;
      } else if (push?.pub !== undefined) {
        const sub = byName.get(push.channel);
        sub.got.push([push.pub.tags?.channel, push.pub.data]);
        sub.offset = push.pub.offset ?? sub.offset;
        this.messages++;
      } else if (push !== undefined) {
        throw new Error(`${peer.name} pushes: ${line}`);
      }
    };
    this.sockets.push(socket);
    return new Promise((resolve, reject) => {
      socket.on('open', () => socket.send([{ connect: {} }, ...commands].map((command, i) => JSON.stringify({ id: i + 1, ...command })).join('\n')));
      socket.on('message', (data) => {
        try {
          data.toString().split('\n').forEach(take);
        } catch (error) {
          this.faults.push(error.message);
          reject(error);
        }
        if (repliesDue === 0 && subs.every(({ got }) => got.length >= expected)) resolve();
      });
      socket.on('error', reject);
      socket.on('close', (code) => reject(new Error(`${peer.name} closed a connection with ${code}`)));
    });
  }

  get connections() {
    return this.sockets.filter(({ readyState }) => readyState === WebSocket.OPEN).length;
  }

  close() {
    for (const socket of this.sockets.splice(0)) socket.terminate();
  }
}
