// MQTT's retained messages, and the expiry of messages.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { channelOf, mqttClient, planMqtt, startMqtt } from '../lib/mqtt.mjs';
import { conforms, messagesUntilNow, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';
import { sleep, until } from '../lib/wait.mjs';

const [n1, n2] = (await startMqtt()).peers;
const retain = true;
const flags = (messages) => messages.map((message) => [message.text, message.retain]);

/** What a new subscription to @filter gets. The filter must match @topic. */
async function retainedFor(client, filter, topic = filter, options = { qos: 2 }) {
  await client.subscribe(filter, options);
  const messages = await messagesUntilNow(client, client, topic);
  await client.unsubscribe(filter);
  return messages;
}

conforms('the newest retained message stays, with its QoS, and outlives its publisher',
  'MQTT-3.1.2-7 MQTT-3.3.1-5 MQTT-3.3.1-6 MQTT-3.3.1-7 MQTT-3.3.1-8 MQTT-3.3.1-12', 'MQTT-3.3.1-5 MQTT-3.3.1-8 MQTT-3.3.1-9', async ({ t, connect }) => {
  const publisher = await connect(n1);
  for (const qos of [0, 1, 2]) {
    await publisher.publish(`${t}/${qos}`, 'old', { retain });
    await publisher.publish(`${t}/${qos}`, `new ${qos}`, { qos, retain });
    await publisher.publish(`${t}/${qos}`, 'not retained');
    await publisher.publish(`${t}/${qos}`, '');
  }
  await publisher.disconnect();
  const client = await connect(n2);
  for (const granted of [0, 1, 2]) {
    const got = (await retainedFor(client, `${t}/+`, `${t}/end`, { qos: granted })).map((m) => [m.text, m.qos, m.retain]);
    assert.deepEqual(got.sort(), [0, 1, 2].map((qos) => [`new ${qos}`, Math.min(qos, granted), true]));
  }
  assert.deepEqual(flags(await retainedFor(client, `${t}/1`)), [['new 1', true]]);
});

conforms('an empty retained message is delivered, and deletes the value',
  'MQTT-3.3.1-9 MQTT-3.3.1-10 MQTT-3.3.1-11', 'MQTT-3.3.1-6 MQTT-3.3.1-7 MQTT-3.3.1-12', async ({ t, connect }) => {
  const [publisher, live] = await Promise.all([connect(n1), connect(n2)]);
  await live.subscribe(`${t}/#`);
  for (const [topic, payload] of [['a', 'value'], ['a', ''], ['never', '']]) await publisher.publish(`${t}/${topic}`, payload, { retain });
  assert.deepEqual(flags(await messagesUntilNow(live, publisher, t)), [['value', false], ['', false], ['', false]]);
  assert.deepEqual(await retainedFor(publisher, `${t}/#`, t), []);
  assert.deepEqual(await retainedFor(publisher, `${t}/a`), []);
  await publisher.publish(`${t}/a`, 'back', { retain });
  assert.deepEqual(flags(await retainedFor(publisher, `${t}/a`)), [['back', true]]);
});

conforms('subscribing again repeats the retained messages', 'MQTT-3.8.4-3', 'MQTT-3.8.4-4', async ({ t, connect }) => {
  const client = await connect(n1);
  for (const [topic, filter] of [[`${t}/a`, `${t}/a`], [`${t}/b/c`, `${t}/b/#`]]) {
    await client.publish(topic, 'value', { retain });
    for (const qos of [0, 1, 1]) {
      await client.subscribe(filter, { qos });
      const m = await client.take('publish');
      assert.deepEqual([m.text, m.retain, m.qos], ['value', true, qos]);
    }
    assert.deepEqual(await textsUntilNow(client, client, topic), []);
  }
});

conforms('Retain Handling 1 sends them only to a new subscription, and 2 never', null, 'MQTT-3.3.1-9 MQTT-3.3.1-10 MQTT-3.3.1-11', async ({ t, connect }) => {
  const client = await connect(n1);
  await client.publish(`${t}/a`, 'value', { retain });
  for (const filter of [`${t}/a`, `${t}/+`])
    for (const steps of [[[1, 1], [1, 0], [2, 0], [0, 1]], [[2, 0], [1, 0]]]) {
      for (const [rh, count] of steps) {
        await client.subscribe(filter, { rh });
        assert.deepEqual(flags(await client.messages(count)), Array(count).fill(['value', true]));
        assert.deepEqual(await textsUntilNow(client, client, `${t}/a`), [], `${filter} with ${rh}`);
      }
      await client.unsubscribe(filter);
    }
});

conforms('Retain As Published keeps the flag of live messages', null, 'MQTT-3.3.1-12 MQTT-3.3.1-13', async ({ t, connect }) => {
  const [publisher, keeps, clears] = await Promise.all([connect(n1), connect(n2), connect(n2)]);
  await keeps.subscribe(t, { rap: true });
  await clears.subscribe(t, { rap: false });
  const sent = [['a', true], ['b', false], ['', true]];
  for (const [payload, flag] of sent) await publisher.publish(t, payload, { retain: flag });
  assert.deepEqual(flags(await keeps.messages(3)), sent);
  assert.deepEqual(flags(await clears.messages(3)), sent.map(([payload]) => [payload, false]));
});

conforms("a retained message has its properties and the subscription's identifier", null, 'MQTT-3.3.2-17 MQTT-3.3.4-3', async ({ t, connect }) => {
  const client = await connect(n1);
  await client.publish(t, 'value', { retain, properties: { contentType: 'text/plain', userProperties: { unit: 'K' } } });
  const [{ properties }] = await retainedFor(client, t, t, { properties: { subscriptionIdentifier: 77 } });
  assert.deepEqual([properties.contentType, properties.userProperties.unit, properties.subscriptionIdentifier], ['text/plain', 'K', 77]);
});

conforms('No Local also hides what an earlier connection of the client has retained', null, 'MQTT-3.8.3-3', async ({ t, connect }) => {
  const [earlier, other] = await Promise.all([connect(n1, { clientId: t }), connect(n1)]);
  await earlier.publish(`${t}/own`, 'own', { retain });
  await other.publish(`${t}/foreign`, 'foreign', { retain });
  const client = await connect(n1, { clientId: t });
  await client.subscribe(`${t}/+`, { nl: true });
  assert.deepEqual(await textsUntilNow(client, other, `${t}/end`), ['foreign']);
});

conforms('a retained or waiting message expires, and the others lose the time that they waited',
  null, 'MQTT-3.3.2-5 MQTT-3.3.2-6 MQTT-4.3.3-7 MQTT-4.3.3-13', async ({ t, connect }) => {
  const [publisher, slow] = await Promise.all([connect(n1), connect(n2, { acks: false, properties: { receiveMaximum: 1 } })]);
  await slow.subscribe(`${t}/+`, { qos: 1 });
  await publisher.publish(`${t}/brief`, 'replaced', { retain });
  const { messageId } = await slow.take('publish');
  const began = performance.now();
  await publisher.publish(`${t}/brief`, 'brief', { retain, properties: { messageExpiryInterval: 1 } });
  await publisher.publish(`${t}/long`, 'long', { retain, properties: { messageExpiryInterval: 1000 } });
  // An exchange with QoS 2 that has begun outlasts its message's expiry, in both directions.
  const midway = await connect(n2, { acks: false });
  await midway.subscribe(t, { qos: 2 });
  const [incoming, outgoing] = await until('a message is delivered before it expires', 20_000, async () => {
    midway.send({ cmd: 'publish', topic: t, payload: 'x', qos: 2, messageId: midway.nextId(), properties: { messageExpiryInterval: 1 } });
    return [await midway.take('pubrec'), await midway.take('publish', { ms: 1000 })];
  });
  await sleep(2100); // The passing of time is what this tests, and expiry counts in whole seconds.
  midway.send({ cmd: 'pubrec', messageId: outgoing.messageId }, { cmd: 'pubrel', messageId: incoming.messageId });
  for (const cmd of ['pubrel', 'pubcomp']) assert.equal((await midway.take(cmd)).reasonCode ?? 0, 0, cmd);
  slow.send({ cmd: 'puback', messageId });
  const waited = await slow.take('publish');
  const retained = await retainedFor(publisher, `${t}/+`, `${t}/end`);
  assert.deepEqual(flags([waited, ...retained]), [['long', false], ['long', true]]);
  for (const { properties: { messageExpiryInterval: left } } of [waited, ...retained])
    assert.ok(left <= 998 && left >= 999 - (performance.now() - began) / 1000, `${left} s are left`);
  assert.deepEqual(await retainedFor(publisher, `${t}/brief`), []);
});

conforms('a web page learns that a retained message has expired, and a device gets no message for that', null, '', async ({ t, connect }) => {
  const [publisher, device] = await Promise.all([connect(n1), connect(n2)]);
  const stream = eventStream(`${n2.url}/events/${encodeURIComponent(channelOf(t))}`);
  await stream.opened;
  await device.subscribe(t, { qos: 1 });
  await publisher.publish(t, 'brief', { retain, properties: { messageExpiryInterval: 2 } });
  assert.equal((await device.take('publish')).text, 'brief');
  await until('the page is told', 20_000, () => stream.events.some(({ type }) => type === 'deleted')).finally(() => stream.close());
  const { publications, gap } = await call(n2, 'history', { channel: channelOf(t), limit: -1, since: { offset: 1 } });
  assert.deepEqual([publications.map(({ data, tags }) => [data, tags]), gap], [[[null, { deleted: 'true' }]], undefined]);
  assert.deepEqual(await textsUntilNow(device, publisher, t), []);
});

story('a retained message is deleted at its expiry although the peers have different namespaces', async () => {
  const cluster = await planMqtt({ peers: 1, edges: 1 });
  cluster.all.at(-1).extra = [...cluster.all.at(-1).extra, '--set', 'namespaces.other.presence=true'];
  const { peers: [peer] } = await cluster.start();
  await until('the difference is known', 20_000, async () => (await peer.status()).health.findings.some(({ code }) => code === 'namespaces_differ'));
  await (await mqttClient(peer)).publish('a', 'brief', { retain, properties: { messageExpiryInterval: 1 } });
  await until('it is deleted', 20_000, async () => (await call(peer, 'history', { channel: channelOf('a'), limit: 1 })).publications[0]?.tags?.deleted);
});

// The store keeps this value for 16 s.
conforms('the API and web pages lose a retained message when it expires', null, '', async ({ t, connect }) => {
  const [brief, all] = [channelOf(`${t}/brief`), channelOf(`${t}/#`)];
  const device = await connect(n1);
  const began = performance.now();
  await device.publish(`${t}/brief`, '"brief"', { retain, properties: { messageExpiryInterval: 9 } });
  await device.publish(`${t}/long`, '"long"', { retain, properties: { messageExpiryInterval: 1000 } });
  const listed = async (peer, selector) => JSON.stringify(await call(peer, 'values', selector));
  const streamed = async (peer, channel) => {
    const stream = eventStream(`${peer.url}/events/${encodeURIComponent(channel)}`);
    await until('a live message follows the values', 10_000, async () => {
      await device.publish(`${t}/brief`, '"live"');
      return stream.events.some((event) => event.data.includes('"live"'));
    }).finally(() => stream.close());
    return stream.events.map((event) => event.data).join();
  };
  const shown = async (data) => {
    const texts = await Promise.all([n1, n2].flatMap((peer) => [
      listed(peer, { channel: brief }), streamed(peer, brief), listed(peer, { pattern: all }), streamed(peer, all),
    ]));
    return texts.filter((text) => text.includes(data)).length;
  };
  await until('all readers show the value', 8000, async () => (await shown('"brief"')) === 8);
  await until('no reader shows it', 20_000, async () => (await shown('"brief"')) === 0, { every: 250 });
  const seconds = (performance.now() - began) / 1000;
  assert.ok(seconds > 8.9 && seconds < 15, `it lasted ${seconds} s`);
  assert.equal(await shown('"long"'), 4);
});

conforms('one wildcard gets all of 12,500 retained messages', null, 'MQTT-3.3.1-9', async ({ t, connect }) => {
  const count = pick(2500, 12_500);
  const publisher = await connect(n1);
  for (let at = 0; at < count; at += 500) {
    const batch = Array.from({ length: 500 }, (_, i) => ({ cmd: 'publish', topic: `${t}/${at + i}/config`, payload: `${at + i}`, qos: 1, messageId: i + 1, retain }));
    publisher.send(...batch);
    for (let i = 0; i < 500; i++) assert.equal((await publisher.take('puback')).reasonCode ?? 0, 0);
  }
  for (const options of [{ version: 4, qos: 0 }, { version: 5, qos: 1 }]) {
    const client = await connect(n2, { version: options.version });
    const got = await retainedFor(client, `${t}/#`, t, { qos: options.qos });
    assert.equal(got.length, count);
    assert.equal(new Set(got.filter((m) => m.retain && m.topic === `${t}/${m.text}/config`).map((m) => m.text)).size, count);
  }
});
