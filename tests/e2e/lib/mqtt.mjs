// Clusters with MQTT turned on, and a client that sends and receives single packets.
// Packets have the form of the npm package mqtt-packet.
import assert from 'node:assert/strict';
import net from 'node:net';
import tls from 'node:tls';
import mqttPacket from 'mqtt-packet';
import WebSocket from 'ws';
import { stringify } from 'yaml';
import { Cluster, freePort, startOrPrintLogs } from './peers.mjs';
import { within } from './wait.mjs';

export const NAMESPACE = '@mqtt';
/** The protocol levels of MQTT 3.1.1 and MQTT 5. */
export const VERSIONS = [4, 5];
const WAIT_MS = 10_000;

export const channelOf = (topic) => `${NAMESPACE}:${topic}`;
export const encode = (packet, version) => mqttPacket.generate(packet, { protocolVersion: version });

/** A cluster that has not started yet. Each peer has `ports.mqtt`, and with @tls also `ports.mqtts`.
 *  @config: the configuration as an object, whose `mqtt` and `namespaces` add to what MQTT needs. It is read at
 *  each start of a peer. By default everybody may do everything.
 *  @tree: more options for MQTT's namespace. The other options are those of Cluster. */
export async function planMqtt({ config = { client: { insecure: true } }, tree = {}, ...options } = {}) {
  const text = (peer) =>
    stringify({
      ...config,
      namespaces: [{ name: NAMESPACE, ...tree }, ...(config.namespaces ?? [])],
      mqtt: {
        namespace: NAMESPACE,
        listen: `127.0.0.1:${peer.ports.mqtt}`,
        ...(options.tls && { tls_listen: `127.0.0.1:${peer.ports.mqtts}` }),
        ...config.mqtt,
      },
    }, { aliasDuplicateObjects: false });
  const cluster = await new Cluster({ ...options, config: text }).plan();
  for (const peer of cluster.all) {
    peer.ports.mqtt = await freePort();
    if (options.tls) peer.ports.mqtts = await freePort();
  }
  return cluster;
}

/** As startCluster(), with the options of planMqtt(). */
export const startMqtt = async (options) => startOrPrintLogs(await planMqtt(options));

/** The URL of @peer for the transport @over: 'tcp', 'tls' or 'ws'. */
export function mqttUrl(peer, over = 'tcp') {
  if (over === 'ws') return `${peer.url.replace('http', 'ws')}/mqtt`;
  return over === 'tls' ? `mqtts://127.0.0.1:${peer.ports.mqtts}` : `mqtt://127.0.0.1:${peer.ports.mqtt}`;
}

let clientIds = 0;

export class MqttClient {
  /** The packets that have arrived, and that take() has not returned yet. */
  inbox = [];
  isClosed = false;
  #lastId = 0;
  #waiters = new Set();
  #fault;

  /** Opens a connection, and sends nothing yet. With @acks, the client acknowledges the messages that it gets.
   *  With @onMessage, they go to that function instead of the inbox. @socketOptions are for connect() of
   *  node:net or node:tls, or for the WebSocket. */
  constructor(peer, { version = 5, over = 'tcp', acks = true, onMessage, socketOptions } = {}) {
    Object.assign(this, { peer, version, over, acks, onMessage });
    const parser = mqttPacket.parser({ protocolVersion: version });
    parser.on('packet', (packet) => this.#receive(packet));
    parser.on('error', (error) => this.#fail(error));
    if (over === 'ws') {
      this.socket = new WebSocket(mqttUrl(peer, over), 'mqtt', { perMessageDeflate: false, ...socketOptions });
      this.socket.on('message', (bytes, binary) => (binary ? parser.parse(bytes) : this.#fail(new Error('a text frame'))));
    } else {
      const port = over === 'tls' ? peer.ports.mqtts : peer.ports.mqtt;
      this.socket = (over === 'tls' ? tls : net).connect({ host: '127.0.0.1', port, ...socketOptions }).setNoDelay(true);
      this.socket.on('data', (bytes) => parser.parse(bytes));
    }
    this.opened = new Promise((resolve, reject) => {
      this.socket.once({ tcp: 'connect', tls: 'secureConnect', ws: 'open' }[over], resolve);
      this.socket.on('error', reject);
    });
    this.socket.once('close', () => {
      this.isClosed = true;
      this.#wake();
    });
  }

  #fail(error) {
    this.#fault ??= error;
    this.#wake();
  }

  #wake() {
    for (const waiter of this.#waiters) waiter();
  }

  #receive(packet) {
    const { cmd, qos, messageId } = packet;
    if (cmd === 'publish') packet.text = packet.payload.toString();
    if (this.acks && cmd === 'publish' && qos > 0) this.send({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId });
    if (this.acks && cmd === 'pubrel') this.send({ cmd: 'pubcomp', messageId });
    else if (this.onMessage && cmd === 'publish') this.onMessage(packet);
    else this.inbox.push(packet);
    this.#wake();
  }

  /** Resolves with the first truthy result of @look, which runs whenever something happens on the connection. */
  async #wait(what, ms, look) {
    let waiter;
    const found = new Promise((resolve, reject) => {
      waiter = () => {
        const result = this.#fault === undefined && look();
        if (result) resolve(result);
        else if (this.#fault !== undefined || this.isClosed) reject(this.#fault ?? new Error(`closed before ${what}`));
        else return;
        this.#waiters.delete(waiter);
      };
    });
    this.#waiters.add(waiter);
    waiter();
    try {
      return await within(what, ms, found);
    } catch (error) {
      const unread = this.inbox.slice(-5).map((p) => `${p.cmd} ${p.topic ?? p.reasonCode ?? p.returnCode ?? ''}`);
      throw new Error(`${error.message}; ${this.inbox.length} packets unread: ${unread.join(', ')}`, { cause: error });
    } finally {
      this.#waiters.delete(waiter);
    }
  }

  /** Sends packets or Buffers in one write, or in one WebSocket frame. */
  send(...packets) {
    const bytes = Buffer.concat(packets.map((p) => (Buffer.isBuffer(p) ? p : encode(p, this.version))));
    if (this.over === 'ws') this.socket.send(bytes);
    else if (this.socket.writable) this.socket.write(bytes);
  }

  /** Removes the oldest packet of the type @cmd from the inbox, and returns it. */
  take(cmd, { messageId, ms = WAIT_MS } = {}) {
    const wanted = (p) => p.cmd === cmd && (messageId === undefined || p.messageId === messageId);
    return this.#wait(cmd, ms, () => {
      const at = this.inbox.findIndex(wanted);
      return at >= 0 && this.inbox.splice(at, 1)[0];
    });
  }

  /** The next @count PUBLISH packets. Each has its payload also as `text`. */
  async messages(count, ms = WAIT_MS) {
    const all = [];
    while (all.length < count) all.push(await this.take('publish', { ms }));
    return all;
  }

  /** Waits until the connection has ended, and returns the packets that are still in the inbox. */
  closed(ms = WAIT_MS) {
    return this.#wait('the end of the connection', ms, () => this.isClosed && this.inbox);
  }

  nextId() {
    this.#lastId = (this.#lastId % 65_535) + 1;
    return this.#lastId;
  }

  /** A CONNECT packet for a clean session, with a new client id and without keep alive, unless @fields differ. */
  connectPacket(fields = {}) {
    this.clientId = fields.clientId ?? `client${++clientIds}`;
    return { cmd: 'connect', protocolVersion: this.version, clean: true, keepalive: 0, ...fields, clientId: this.clientId };
  }

  /** Returns the CONNACK, whose `code` is the reason code or the return code. */
  async connect(fields) {
    this.send(this.connectPacket(fields));
    this.connack = await this.take('connack');
    this.connack.code = this.connack.reasonCode ?? this.connack.returnCode;
    return this.connack;
  }

  /** Returns the codes of the SUBACK. @options: qos, nl, rap and rh for all @filters, and the packet's properties. */
  async subscribe(filters, { properties, ...options } = {}) {
    const messageId = this.nextId();
    const subscriptions = [filters].flat().map((topic) => ({ topic, qos: 0, ...options }));
    this.send({ cmd: 'subscribe', messageId, subscriptions, properties });
    return (await this.take('suback', { messageId })).granted;
  }

  /** Returns the codes of the UNSUBACK, which only MQTT 5 has. */
  async unsubscribe(filters) {
    const messageId = this.nextId();
    this.send({ cmd: 'unsubscribe', messageId, unsubscriptions: [filters].flat() });
    return (await this.take('unsuback', { messageId })).granted;
  }

  /** Completes the exchange that the QoS demands, and returns the reason code of the PUBACK or PUBREC, or 0. */
  async publish(topic, payload, { qos = 1, ...fields } = {}) {
    const messageId = qos > 0 ? this.nextId() : undefined;
    this.send({ cmd: 'publish', topic, payload, qos, messageId, ...fields });
    if (qos === 0) return 0;
    const { reasonCode = 0 } = await this.take(qos === 1 ? 'puback' : 'pubrec', { messageId });
    if (qos === 2 && reasonCode < 0x80) {
      this.send({ cmd: 'pubrel', messageId });
      assert.equal((await this.take('pubcomp', { messageId })).reasonCode ?? 0, 0);
    }
    return reasonCode;
  }

  async ping() {
    this.send({ cmd: 'pingreq' });
    await this.take('pingresp');
  }

  /** Sends DISCONNECT, and waits until the server has closed the connection. */
  disconnect(fields) {
    this.send({ cmd: 'disconnect', ...fields });
    return this.closed();
  }

  /** Ends the connection without DISCONNECT. */
  drop() {
    if (this.over === 'ws') this.socket.terminate();
    else this.socket.destroy();
  }
}

/** An open connection that has sent nothing. */
export async function mqttSocket(peer, options) {
  const client = new MqttClient(peer, options);
  await within(`a connection to ${peer.name}`, WAIT_MS, client.opened);
  return client;
}

/** A client whose CONNECT was accepted. It takes the options of MqttClient; the others are fields of the CONNECT. */
export async function mqttClient(peer, { version, over, acks, onMessage, ...fields } = {}) {
  const client = await mqttSocket(peer, { version, over, acks, onMessage });
  assert.equal((await client.connect(fields)).code, 0, 'the code of the CONNACK');
  return client;
}
