// Unchanged clients keep their sessions when their peer is killed: MQTT.js in Chromium, and in the full run also
// Paho for Go and HiveMQ's client for Java, from ../sdk/mqtt.
//
// Each is a device that is given a TOPIC, a password and two peers. It connects to the first with a persistent session,
// and subscribes to TOPIC/in only once. It publishes "online" to TOPIC/state at every connect, and its will there is
// "offline". It echoes each message to TOPIC/out with the QoS that the first character names, and marks retained ones.
//
// Eclipse Tahu's Sparkplug client is here too, because its hosts rely on one order across their filters.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import mqtt from 'mqtt';
import sparkplug from 'sparkplug-client';
import { Browser, servePages } from '../lib/browser.mjs';
import { full } from '../lib/env.mjs';
import { mqttClient, mqttUrl, startMqtt, VERSIONS } from '../lib/mqtt.mjs';
import { numbers, publishAll } from '../lib/mqtt_sessions.mjs';
import { run, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const built = here('../../../build/sdk');
const login = { username: 'anna', password: 'password-of-anna' };

const PAGE = `<script type="module">
import mqtt from '/mqtt/mqtt.esm.js';
const { topic, password, version, ports } = Object.fromEntries(new URLSearchParams(location.search));
const client = mqtt.connect({
  protocol: 'ws', path: '/mqtt', servers: ports.split(',').map((port) => ({ host: '127.0.0.1', port })),
  protocolVersion: Number(version), clientId: topic, username: 'anna', password,
  clean: false, properties: { sessionExpiryInterval: 600 }, resubscribe: false, reconnectPeriod: 100,
  will: { topic: topic + '/state', payload: 'offline', qos: 1 },
});
client.on('connect', () => client.publish(topic + '/state', 'online', { qos: 1 }));
client.once('connect', () => client.subscribe(topic + '/in', { qos: 1 }));
client.on('message', (_, payload, { retain }) => {
  const text = payload + (retain ? ' retained' : '');
  client.publish(topic + '/out', text, { qos: Number(text[0]) });
});
</script>`;
const origin = await servePages({ '/': PAGE }, { '/mqtt/': here('../node_modules/mqtt/dist') });

/** @start gets the topic and the two peers, starts the device, and returns a function that ends it abruptly. */
async function outlivesItsPeer(topic, start) {
  const { peers: [n1], edges: [doomed] } = await startMqtt({
    peers: 1,
    edges: 1,
    tree: { allow_subscribe_for_client: true, allow_publish_for_client: true },
    config: { client: { allowed_origins: [origin] }, mqtt: { users: { anna: { password: login.password } } } },
  });
  const [states, echoes] = [[], new Map()];
  const onMessage = ({ topic: from, text, qos }) => (from.endsWith('/out') ? echoes.set(text, qos) : states.push(text));
  const office = await mqttClient(n1, { ...login, onMessage });
  assert.deepEqual(await office.subscribe([`${topic}/out`, `${topic}/state`], { qos: 2 }), [2, 2]);
  const send = (texts) => publishAll(office, `${topic}/in`, texts);
  async function echoed(texts) {
    await until('all messages are echoed', 30_000, () => {
      assert.deepEqual(texts.filter((text) => !echoes.has(text)), []);
      return true;
    });
    for (const text of texts) assert.equal(echoes.get(text), Number(text[0]), `the QoS of "${text}"`);
  }

  assert.equal(await office.publish(`${topic}/in`, '1 kept', { retain: true }), 0);
  const crash = await start(topic, [doomed, n1]);
  await echoed(['1 kept retained']);
  await send(['0', '1', '2']);
  await echoed(['0', '1', '2']);

  // The first part is under way when the peer freezes, and the second cannot have reached the device before the kill.
  const texts = numbers(300).map((i) => `${1 + (i % 2)} ${i}`);
  await send(texts.slice(0, 100));
  await doomed.pause();
  await send(texts.slice(100, 200));
  await doomed.kill();
  await send(texts.slice(200));
  await echoed(texts);

  await until('the device is back', 10_000, () => states.length >= 3);
  await crash();
  await until('its will arrives', 10_000, () => states.length >= 4);
  assert.deepEqual(states, ['online', 'offline', 'online', 'offline']);
}

story('MQTT.js in Chromium, with MQTT 3.1.1 and 5', async () => {
  const browser = await Browser.start();
  for (const version of VERSIONS)
    await outlivesItsPeer(`page${version}`, async (topic, peers) => {
      const query = new URLSearchParams({ topic, password: login.password, version, ports: peers.map((peer) => peer.ports.client) });
      const page = await browser.open(`${origin}/?${query}`);
      return () => page.send('Page.close');
    });
  await browser.close();
});

story("a Sparkplug host with a filter for each kind of message gets an edge node's numbers in order", async (t) => {
  const cluster = await startMqtt({ peers: 1, edges: 1 });
  const KINDS = ['NBIRTH', 'NDATA', 'NDEATH', 'DBIRTH', 'DDATA', 'DDEATH'];
  const reading = () => ({ timestamp: Date.now(), metrics: [{ name: 'bar', type: 'Int32', value: 7 }] });
  for (const peer of cluster.all) {
    const filters = KINDS.map((kind) => `spBv1.0/${peer.name}/${kind}/${kind[0] === 'N' ? 'press' : '+/+'}`);
    const hosts = await Promise.all(cluster.all.flatMap((at) => [0, 1].map(async (qos) => {
      const client = await mqtt.connectAsync(mqttUrl(at), { reconnectPeriod: 0 });
      t.after(() => client.end(true));
      const host = { name: `the host at ${at.name} with QoS ${qos}`, got: [] };
      client.on('message', (topic, payload) => host.got.push([topic.split('/')[2], payload]));
      await client.subscribeAsync(filters, { qos });
      return host;
    })));

    const node = sparkplug.newClient({
      serverUrl: mqttUrl(peer), username: '', password: '', groupId: peer.name, edgeNode: 'press', clientId: 'press',
      keepalive: 60, publishDeath: true, mqttOptions: { reconnectPeriod: 0 },
    });
    await within('the edge node connects', 10_000, once(node, 'birth'));
    const kinds = ['NBIRTH'];
    node.publishNodeBirth(reading());
    for (const i of numbers(100)) {
      node.publishDeviceBirth(`valve${i}`, reading());
      node.publishDeviceData(`valve${i}`, reading());
      node.publishNodeData(reading());
      node.publishDeviceDeath(`valve${i}`, { timestamp: Date.now() });
      kinds.push('DBIRTH', 'DDATA', 'NDATA', 'DDEATH');
    }
    node.stop();

    const expected = [...kinds.map((kind, i) => `${kind} ${i % 256}`), 'NDEATH'];
    for (const { name, got } of hosts) {
      await until(`${name} has all messages`, 30_000, () => got.length >= expected.length);
      const seen = got.map(([kind, payload]) => (kind === 'NDEATH' ? kind : `${kind} ${node.decodePayload(payload).seq}`));
      assert.deepEqual(seen, expected, `${name}, from the node at ${peer.name}`);
    }
  }
});

const program = (command, ...words) => (topic, peers) => {
  const { child } = run(command, [...words, topic, login.password, ...peers.map((peer) => `${peer.ports.mqtt}`)]);
  child.stderr.pipe(process.stderr);
  return () => child.kill('SIGKILL');
};

if (full) {
  const java = program('java', '-Xmx64m', '-cp', `${built}/mqtt-java:${built}/mqtt-java/libs/*`, 'MqttDevice');
  story("HiveMQ's client for Java, with MQTT 5", () => outlivesItsPeer('java', java));
  story('Paho for Go, with MQTT 3.1.1', () => outlivesItsPeer('go', program(`${built}/mqtt-go`)));
}
