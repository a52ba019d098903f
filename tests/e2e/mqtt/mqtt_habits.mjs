// What well-known programs ask of a broker, at their sizes and under the default limits, and what users of other
// brokers miss. The habits of ESPHome and Telegraf are in mqtt_sessions.mjs.
import assert from 'node:assert/strict';
import { useDirectory } from '../lib/disk.mjs';
import { full } from '../lib/env.mjs';
import { mqttClient, planMqtt, startMqtt } from '../lib/mqtt.mjs';
import { insistentClient } from '../lib/mqtt_faults.mjs';
import { kept, numbers, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { conforms, messagesUntilNow } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';

const login = { username: 'home', password: 'password-of-home' };
const config = { mqtt: { users: { home: { password: login.password, acl: { publish: ['#'], subscribe: ['#'] } } } } };
const { peers: [n1, n2, n3], edges: [edge] } = await startMqtt({ edges: 1, config });
const retain = true;

conforms('Home Assistant subscribes to 500 filters at a time, and sorts messages by identifier', null, '', async ({ t, connect }) => {
  const device = await connect(n1, login);
  const entities = numbers(1500);
  const topicOf = (entity) => `${t}/${entity}/state`;
  const filterOf = (entity) => (entity % 2 ? topicOf(entity) : `${t}/${entity}/+`);
  const batches = [0, 500, 1000].map((first) => entities.slice(first, first + 500));
  const identified = async (client) => (await client.messages(entities.length)).map((m) => `${m.text} ${m.properties?.subscriptionIdentifier} ${m.retain}`).sort();
  const wanted = (retained) => batches.flatMap((batch, i) => batch.map((entity) => `${entity} ${i + 1} ${retained}`)).sort();

  for (const batch of batches) await publishAll(device, topicOf, batch, { retain });
  const assistant = await connect(n2, login);
  const granted = await Promise.all(batches.map((batch, i) => assistant.subscribe(batch.map(filterOf), { properties: { subscriptionIdentifier: i + 1 } })));
  assert.deepEqual(granted.flat(), entities.map(() => 0));
  assert.deepEqual(await identified(assistant), wanted(true));
  for (const batch of batches) await publishAll(device, topicOf, batch, { retain });
  assert.deepEqual(await identified(assistant), wanted(false));
});

conforms('Zigbee2MQTT retains a large list, and creates and deletes discovery topics in bursts', '', '', async ({ t, connect }) => {
  const bridge = await connect(n1, login);
  const subscriber = async () => {
    const client = await connect(n2, login);
    assert.deepEqual(await client.subscribe(`${t}/#`), [0]);
    return client;
  };
  const contents = async (client) => (await messagesUntilNow(client, bridge, t)).map((m) => `${m.topic} ${m.text}`).sort();
  const list = JSON.stringify(numbers(40_000)); // 300 KB
  const topics = numbers(2000).map((i) => `${t}/sensor/${i}/config`);
  // It publishes with QoS 0, so nothing slows it down, and nothing would tell it of a refusal.
  const burst = (some, payload) => bridge.send(...some.map((topic) => ({ cmd: 'publish', topic, payload, retain })));
  const lines = (some, payload) => some.map((topic) => `${topic} ${payload}`).sort();

  const early = await subscriber();
  burst(topics, '{}');
  assert.deepEqual(await contents(early), lines(topics, '{}'));
  burst(topics.slice(100), '');
  assert.deepEqual(await contents(early), lines(topics.slice(100), ''));
  burst([`${t}/devices`], list);
  assert.deepEqual(await contents(early), [`${t}/devices ${list}`]);
  assert.deepEqual(await contents(await subscriber()), [`${t}/devices ${list}`, ...lines(topics.slice(0, 100), '{}')]);
});

conforms('Node-RED asks for QoS 2, identifiers and Retain As Published at once', null, '', async ({ t, connect }) => {
  const [device, flows] = [await connect(n1, login), await connect(n2, login)];
  for (const [i, filter] of [`${t}/#`, `${t}/lamp`].entries())
    assert.deepEqual(await flows.subscribe(filter, { qos: 2, rap: true, properties: { subscriptionIdentifier: i + 1 } }), [2]);
  for (const flag of [true, false]) {
    assert.equal(await device.publish(`${t}/lamp`, 'on', { qos: 2, retain: flag }), 0);
    const copies = (await flows.messages(2)).map((m) => [m.properties.subscriptionIdentifier, m.qos, m.retain]);
    assert.deepEqual(copies.sort(), [[1, 2, flag], [2, 2, flag]]);
  }
});

conforms('no peer leaves a new subscriber with a stale retained message', null, '', async ({ t, connect }) => {
  const clients = await Promise.all([n1, n2, n3, edge].map((peer) => connect(peer, login)));
  // This subscriber makes the edge keep a copy.
  await (await connect(edge, login)).subscribe(`${t}/+`);
  for (const text of numbers(40)) {
    assert.equal(await clients[text % clients.length].publish(`${t}/state`, text, { retain }), 0);
    const filter = text < 20 ? `${t}/+` : `${t}/state`;
    await Promise.all(clients.map(async (client) => {
      await client.subscribe(filter);
      const message = await client.take('publish');
      assert.deepEqual([message.text, message.retain], [text, true], `at ${client.peer.name}`);
      await client.unsubscribe(filter);
    }));
  }
});

// The cluster waits five seconds before it publishes these wills.
if (full)
  story('devices that do not come back after a power cut are "offline", by their retained wills', async () => {
    const cluster = await planMqtt();
    for (const peer of cluster.peers) useDirectory(peer, 'always');
    await cluster.start();
    const ids = numbers(12);
    for (const id of ids) {
      const will = { topic: `tele/${id}/LWT`, payload: 'offline', qos: 1, retain };
      const device = await mqttClient(cluster.peers[id % 3], { version: 4, will, ...(id % 2 && kept(id)) });
      await device.publish(will.topic, 'online', { retain });
    }
    await cluster.killAll();
    await cluster.start();
    const watcher = await insistentClient(cluster.peers[0]);
    await watcher.subscribe('tele/+/LWT');
    const offline = new Set();
    while (offline.size < ids.length) {
      const { topic, text } = await watcher.take('publish', { ms: 60_000 });
      if (text === 'offline') offline.add(topic);
    }
    const late = await insistentClient(cluster.peers[1]);
    await late.subscribe('tele/+/LWT');
    assert.deepEqual(textsOf(await late.messages(ids.length)), ids.map(() => 'offline'));
  });
