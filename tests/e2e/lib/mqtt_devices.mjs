// MQTT clients that keep their half of a session, and connect again at any peer whenever their connection ends.
import assert from 'node:assert/strict';
import { mqttSocket } from './mqtt.mjs';
import { sleep } from './wait.mjs';

export const anyOf = (list) => list[Math.floor(Math.random() * list.length)];

/** The fields of a CONNECT that asks for a persistent session. */
export const persistent = (clientId, version) => ({
  clientId,
  clean: false,
  ...(version === 5 && { properties: { sessionExpiryInterval: 3600 } }),
});

class Device {
  /** The current connection, once it has been accepted. */
  client;
  connections = 0;
  /** The first broken promise of the server. */
  fault;
  #nextPeer;
  #stopped = false;

  constructor(peers, { id, version, clean = false }) {
    Object.assign(this, { peers, id, version, clean });
  }

  start() {
    this.done = this.#run().catch((error) => (this.fault ??= error));
    return this;
  }

  async #run() {
    while (!this.#stopped) {
      const client = await this.#connect();
      if (client !== undefined) {
        assert.equal(client.connack.code, 0, `the CONNACK of ${this.id}`);
        if (this.connections++ > 0) assert.equal(client.connack.sessionPresent, !this.clean, `${this.id} finds its session`);
        this.client = client;
        this.resumed();
        while (!client.isClosed && !this.#stopped) {
          this.step();
          await sleep(10);
        }
        this.client = undefined;
        client.drop();
      }
      await sleep(10);
    }
  }

  async #connect() {
    const peer = this.#nextPeer ?? anyOf(this.peers);
    this.#nextPeer = undefined;
    const client = await mqttSocket(peer, { version: this.version, acks: false }).catch(() => {});
    try {
      await client?.connect(this.clean ? { clientId: this.id } : persistent(this.id, this.version));
      return client;
    } catch {
      client.drop();
      return undefined;
    }
  }

  /** Breaks the connection, and makes the next one to @peer. */
  moveTo(peer) {
    this.#nextPeer = peer;
    this.client?.drop();
  }

  /** Breaks the connection for good. */
  stop() {
    this.#stopped = true;
    return this.done;
  }
}

/** Publishes the numbers from 0 to `topic`, and repeats after a reconnect what the standard tells it to. */
export class Sender extends Device {
  sent = 0;
  isPaused = false;
  /** The packets that wait for a reply, by their identifiers, oldest first. */
  inFlight = new Map();

  constructor(peers, { qos, ...options }) {
    super(peers, options);
    Object.assign(this, { qos, topic: `load/${this.id}` });
  }

  resumed() {
    for (const packet of this.inFlight.values()) this.client.send(packet.cmd === 'publish' ? { ...packet, dup: true } : packet);
  }

  #send(packet) {
    this.inFlight.set(packet.messageId, packet);
    this.client.send(packet);
  }

  step() {
    for (const { cmd, messageId, reasonCode = 0 } of this.client.inbox.splice(0)) {
      if (cmd === 'disconnect') return;
      // A repeated PUBREL may find its identifier released already.
      assert.ok(reasonCode === 0 || (cmd === 'pubcomp' && reasonCode === 0x92), `${this.id} got ${cmd} with ${reasonCode}`);
      assert.ok(this.inFlight.delete(messageId), `${this.id} got ${cmd} for the unused identifier ${messageId}`);
      if (cmd === 'pubrec') this.#send({ cmd: 'pubrel', messageId });
    }
    // Identifiers are used again at once, so a release that the cluster forgets swallows a message.
    const messageId = [1, 2, 3, 4].find((id) => !this.inFlight.has(id));
    if (messageId === undefined || this.isPaused) return;
    this.#send({ cmd: 'publish', topic: this.topic, payload: `${this.sent++}`, qos: this.qos, messageId });
  }
}

/** Subscribes with QoS 1, only once in a persistent session. It keeps each message for @holdMs before it
 *  acknowledges it, and forgets what it holds when the connection ends, as a program does that crashes. */
export class Receiver extends Device {
  /** The messages that it has acknowledged, as pairs of topic and number. */
  got = [];
  #held = [];

  constructor(peers, { filter, holdMs = 0, isSubscribed = false, ...options }) {
    super(peers, options);
    Object.assign(this, { filter, holdMs, isSubscribed });
  }

  resumed() {
    this.#held = [];
    if (this.clean) this.isSubscribed = false;
    if (!this.isSubscribed) this.client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: this.filter, qos: 1 }] });
  }

  step() {
    const now = performance.now();
    for (const packet of this.client.inbox.splice(0)) {
      if (packet.cmd === 'publish') this.#held.push({ packet, due: now + this.holdMs });
      if (packet.cmd !== 'suback') continue;
      assert.deepEqual(packet.granted, [1], `the SUBACK of ${this.id}`);
      this.isSubscribed = true;
    }
    while (this.#held[0]?.due <= now) {
      const { topic, text, messageId, properties } = this.#held.shift().packet;
      assert.equal(properties?.userProperties?.['dunlin-gap'], undefined, `${this.id} is told of a gap`);
      this.got.push([topic, Number(text)]);
      this.client.send({ cmd: 'puback', messageId });
    }
  }
}
