// Devices with an unchanged MQTT.js. Each has a retained will, and retains "online" whenever it has connected.
// Travellers have persistent sessions, publish to three topics each, subscribe to all those topics, and change peers.
// With task.splitsFilters, most of them have several filters, of which one matches each topic.
// Mortals stay at one peer for one fault, and then vanish without a DISCONNECT.
// With task.watcher, one more persistent session reports the cluster's connection events.
import { createRequire } from 'node:module';
import { sleep } from '../e2e/lib/wait.mjs';
import { Chance, now } from './clock.mjs';
import { listen, order, say, task } from './say.mjs';

const mqtt = createRequire(new URL('../e2e/', import.meta.url))('mqtt');

const PUBLISH_EVERY_MS = task.everyMs ?? 250;
const WAITING_MAX = 4; // After a reconnect, MQTT.js repeats unacknowledged publishes one at a time.
const LOOK_EVERY_MS = 200;
const NOT_FOUND = 0x92; // A PUBCOMP may have this reason if its PUBREL was repeated.
const LEAVES = ['a', 'b', 'c/d'];
const SPLIT_FILTERS = [...task.travellers.map((who) => `load/${who}/a`), 'load/+/b', 'load/+/c/#'];
const RETAINED = { qos: 1, retain: true };
const PERSISTENT = { clean: false, properties: { sessionExpiryInterval: 7 * 86_400 } };

const chance = new Chance(task.seed);
let stopping = false;
let mortals = [];
let born = 0;

function connect(i, options) {
  const servers = order(i).map(({ url }) => ({ host: new URL(url).hostname, port: 1883 }));
  const patience = { keepalive: 2, connectTimeout: 3000, reconnectPeriod: 100 };
  return mqtt.connect({ protocol: 'mqtt', servers, protocolVersion: 4 + (i % 2), resubscribe: false, ...patience, ...options });
}

/** @ends: the presence that the device must have at the end of the run. */
function device(who, i, ends, options) {
  const topic = `presence/${who}`;
  const client = connect(i, { clientId: who, will: { topic, payload: 'offline', ...RETAINED }, ...options });
  client.on('connect', ({ sessionPresent }) =>
    client.publish(topic, 'online', RETAINED, (error) => {
      if (!error) say('mqtt_online', { who, ends, host: client.options.host, sessionPresent });
    }),
  );
  client.on('error', ({ message }) => say('mqtt_error', { who, message }));
  return client;
}

class Traveller {
  isUp = false;
  isSubscribed = false;
  connection = 0;
  sent = 0;
  waiting = 0;

  constructor(who, i) {
    this.who = who;
    // Four travellers have all pairs of version and QoS. Any others stay longer, so that faults find them connected.
    this.qos = 1 + ((i >> 1) % 2);
    this.stayMs = task.roamMs.map((ms) => (i < 4 ? ms : 10 * ms));
    this.filters = task.splitsFilters && i % 3 !== 0 ? SPLIT_FILTERS : ['load/#'];
    const client = device(this.who, i, 'online', PERSISTENT);
    this.client = client;
    // MQTT.js emits 'connect' only after it has repeated its publishes, and messages may come before that.
    client.on('packetreceive', ({ cmd }) => cmd === 'connack' && this.connection++);
    client.on('connect', () => this.#arrive());
    client.on('close', () => {
      this.isUp = false;
      clearTimeout(this.timer);
    });
    client.on('message', (_, payload, { messageId, properties }) => {
      const gap = properties?.userProperties?.['dunlin-gap'] !== undefined;
      const { connection, filters } = this;
      say('mqtt_got', { who, connection, filters: filters.length, ...JSON.parse(payload), packetId: messageId, gap });
    });
  }

  #arrive() {
    this.isUp = true;
    // A cluster that has lost its latest writes may have the session without its subscription.
    if (!this.isSubscribed || task.mayForget)
      this.client.subscribe(this.filters, { qos: 1 }, (error) => (this.isSubscribed ||= !error));
    this.timer = setTimeout(() => this.#leave(), chance.range(...this.stayMs));
  }

  /** Breaks the connection in the middle of a publish. MQTT.js then goes on at its next server. */
  #leave() {
    if (stopping) return;
    this.publish();
    this.timer = setTimeout(() => this.client.stream.destroy(), chance.range(0, 20));
  }

  publish() {
    if (!this.isUp || this.waiting >= WAITING_MAX || !travellers.every((one) => one.isSubscribed)) return;
    const message = { topic: `load/${this.who}`, n: ++this.sent, sentAt: now(), qos: this.qos };
    this.waiting++;
    this.client.publish(`${message.topic}/${LEAVES[message.n % LEAVES.length]}`, JSON.stringify(message), { qos: this.qos }, (error) => {
      this.waiting--;
      if (!error || error.code === NOT_FOUND) say('mqtt_ack', message);
      else say('mqtt_error', { who: this.who, message: `publish ${message.n}: ${error.message}` });
    });
  }
}

function bury() {
  for (const client of mortals) client.stream.destroy();
  mortals = [];
}

function populate() {
  mortals = task.peers.map((_, i) => device(`mortal${++born}`, i, 'offline', { reconnectPeriod: 0 }));
}

/** Subscribes again and again, because only a new subscription shows what is retained. */
async function watchPresence() {
  const client = connect(chance.range(0, task.peers.length - 1));
  const known = new Map();
  client.on('message', (topic, payload, { retain }) => {
    const state = String(payload);
    if (!retain || known.get(topic) === state) return;
    known.set(topic, state);
    say('mqtt_retained', { who: topic.split('/')[1], state });
  });
  for (;;) {
    if (client.connected) await client.subscribeAsync('presence/#').catch(() => {}); // The next turn tries again.
    await sleep(LOOK_EVERY_MS);
  }
}

/** Resolves when it has subscribed. It uses MQTT 5, which reports gaps. */
function watchEvents({ who, events, topic }) {
  const client = connect(1, { clientId: who, ...PERSISTENT });
  const filters = [events, `${topic}/#`];
  let connection = 0;
  let isSubscribed = false;
  client.on('packetreceive', ({ cmd }) => cmd === 'connack' && connection++);
  client.on('error', ({ message }) => say('mqtt_error', { who, message }));
  client.on('message', (name, payload, { messageId, properties }) => {
    const delivery = { packetId: messageId, gap: properties?.userProperties?.['dunlin-gap'] !== undefined };
    const body = JSON.parse(payload);
    if (name !== events) say('mqtt_got', { who, connection, filters: filters.length, ...body, ...delivery });
    else if (body.client_id !== who)
      say('mqtt_event', { who: body.client_id, event: body.event, reason: body.reason, timeMs: body.time_ms, ...delivery });
  });
  return new Promise((resolve) => {
    client.on('connect', () => {
      if (isSubscribed && !task.mayForget) return;
      client.subscribe(filters, { qos: 1 }, (error) => {
        isSubscribed ||= !error;
        if (isSubscribed) resolve();
      });
    });
  });
}

if (task.watcher !== undefined) await watchEvents(task.watcher);
const travellers = task.travellers.map((who, i) => new Traveller(who, i));
const publishing = setInterval(() => travellers.forEach((one) => one.publish()), PUBLISH_EVERY_MS);
populate();

listen({
  bury,
  home: populate,
  quiet() {
    stopping = true;
    clearInterval(publishing);
    bury();
    watchPresence();
    say('end', {});
  },
});
