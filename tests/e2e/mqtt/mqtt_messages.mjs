// MQTT's messages between clients of different peers: QoS, order, filters, windows and properties.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { encode, startMqtt } from '../lib/mqtt.mjs';
import { bytes, conforms, field, messagesUntilNow, rawPacket, sized, textsUntilNow } from '../lib/mqtt_statements.mjs';

const [n1, n2] = (await startMqtt()).peers;
const numbers = (count) => Array.from({ length: count }, (_, i) => `${i}`);
const texts = (messages) => messages.map((message) => message.text);

/** A subscriber of @filter at one peer, and a publisher at another. */
async function pair(connect, filter, options = {}, subscriberOptions = {}) {
  const [subscriber, publisher] = await Promise.all([connect(n2, subscriberOptions), connect(n1)]);
  assert.deepEqual(await subscriber.subscribe(filter, options), [options.qos ?? 0]);
  return [subscriber, publisher];
}

conforms('a message has the lower of the published and the granted QoS',
  'MQTT-2.3.1-5 MQTT-2.3.1-6 MQTT-3.3.4-1 MQTT-3.8.4-6 MQTT-4.3.1-1 MQTT-4.3.2-1',
  'MQTT-2.2.1-2 MQTT-2.2.1-5 MQTT-3.3.4-1 MQTT-3.8.4-8 MQTT-4.3.1-1 MQTT-4.3.2-2 MQTT-4.3.2-4 MQTT-4.3.3-2', async ({ t, connect }) => {
  for (const granted of [0, 1, 2]) {
    const [subscriber, publisher] = await pair(connect, `${t}/${granted}`, { qos: granted });
    for (const qos of [0, 1, 2]) {
      assert.equal(await publisher.publish(`${t}/${granted}`, `${qos}`, { qos }), 0);
      const m = await subscriber.take('publish');
      assert.deepEqual([m.text, m.qos, m.dup, m.messageId > 0], [`${qos}`, Math.min(qos, granted), false, m.qos > 0]);
    }
    await publisher.ping();
    assert.deepEqual(publisher.inbox, []);
  }
});

conforms('an acknowledged identifier is free again, and DUP is not passed on',
  'MQTT-3.3.1-3 MQTT-4.3.2-2', 'MQTT-3.3.1-3 MQTT-4.3.2-5', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t, { qos: 1 });
  for (const dup of [false, true]) {
    publisher.send({ cmd: 'publish', topic: t, payload: 'same', qos: 1, messageId: 65_535, dup });
    await publisher.take('puback', { messageId: 65_535 });
  }
  assert.deepEqual((await messagesUntilNow(subscriber, publisher, t)).map((m) => m.dup), [false, false]);
});

conforms('a QoS 2 message that is repeated before PUBREL is published once',
  'MQTT-4.3.3-2', 'MQTT-4.3.3-8 MQTT-4.3.3-10 MQTT-4.3.3-11 MQTT-4.3.3-12', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t);
  for (const payload of ['first', 'second']) {
    const packet = { cmd: 'publish', topic: t, payload, qos: 2, messageId: 700 };
    publisher.send(packet, { ...packet, dup: true });
    for (let i = 0; i < 3; i++) {
      assert.equal((await publisher.take('pubrec', { messageId: 700 })).reasonCode ?? 0, 0);
      if (i === 1) publisher.send({ ...packet, dup: true });
    }
    publisher.send({ cmd: 'pubrel', messageId: 700 });
    await publisher.take('pubcomp', { messageId: 700 });
  }
  assert.deepEqual(await textsUntilNow(subscriber, publisher, t), ['first', 'second']);
});

conforms('an unknown PUBREL gets PUBCOMP', 'MQTT-4.3.3-2', 'MQTT-3.7.2-1 MQTT-4.3.3-11', async ({ version, connect }) => {
  const client = await connect(n1);
  client.send({ cmd: 'pubrel', messageId: 9 });
  assert.equal((await client.take('pubcomp', { messageId: 9 })).reasonCode, version === 5 ? 0x92 : undefined);
});

conforms('an unknown PUBREC gets PUBREL, and other unknown acknowledgements are ignored', '', 'MQTT-3.6.2-1', async ({ version, connect }) => {
  const client = await connect(n1, { acks: false });
  client.send(...['puback', 'pubcomp', 'pubrec'].map((cmd) => ({ cmd, messageId: 9 })));
  assert.equal((await client.take('pubrel', { messageId: 9 })).reasonCode, version === 5 ? 0x92 : undefined);
  assert.deepEqual(await client.disconnect(), []);
});

conforms('the server sends PUBREL after PUBREC, and gives each open message its own identifier',
  'MQTT-2.3.1-4 MQTT-4.3.3-1 MQTT-4.6.0-4', 'MQTT-2.2.1-4 MQTT-4.3.2-1 MQTT-4.3.3-1 MQTT-4.3.3-4 MQTT-4.3.3-6', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t, { qos: 2 }, { acks: false });
  for (const text of numbers(10)) await publisher.publish(t, text, { qos: 1 + (text % 2) });
  const messages = await subscriber.messages(10);
  assert.equal(new Set(messages.map((m) => m.messageId)).size, 10);
  await subscriber.ping();
  assert.deepEqual(subscriber.inbox, []);
  subscriber.send(...messages.reverse().map(({ qos, messageId }) => ({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId })));
  for (const { messageId } of messages.filter((m) => m.qos === 2)) {
    assert.equal((await subscriber.take('pubrel')).messageId, messageId);
    subscriber.send({ cmd: 'pubcomp', messageId });
  }
  assert.deepEqual(await textsUntilNow(subscriber, publisher, t), []);
});

conforms('a burst keeps its order over all topics, and so do its acknowledgements',
  'MQTT-4.6.0-2 MQTT-4.6.0-3 MQTT-4.6.0-5 MQTT-4.6.0-6', 'MQTT-4.6.0-5 MQTT-4.6.0-6', async ({ t, connect }) => {
  for (const qos of [0, 1, 2]) {
    const [subscriber, publisher] = await pair(connect, `${t}/${qos}/#`, { qos });
    const all = numbers(Math.min(pick(300, 1500, 10_000), (qos > 0 && publisher.connack.properties?.receiveMaximum) || Infinity));
    publisher.send(...all.map((payload, i) => ({ cmd: 'publish', topic: `${t}/${qos}/${i % 20}`, payload, qos, messageId: i + 1 })));
    for (let id = 1; qos > 0 && id <= all.length; id++) {
      const { messageId, reasonCode = 0 } = await publisher.take(qos === 1 ? 'puback' : 'pubrec');
      assert.deepEqual([messageId, reasonCode], [id, 0]);
      if (qos === 2) publisher.send({ cmd: 'pubrel', messageId });
    }
    assert.deepEqual(texts(await subscriber.messages(all.length)), all);
  }
});

conforms('a payload may be empty, large, or any bytes', '', '', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t);
  const everyByte = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  for (const payload of [Buffer.alloc(0), everyByte, Buffer.from(' { "a" : 1 }\n'), Buffer.alloc(1_000_000, everyByte)]) {
    assert.equal(await publisher.publish(t, payload), 0);
    assert.ok((await subscriber.take('publish')).payload.equals(payload), `${payload.length} bytes`);
  }
});

conforms('filters match level by level, and byte by byte',
  'MQTT-1.5.3-3 MQTT-3.3.2-3 MQTT-4.7.3-4', 'MQTT-1.5.4-3 MQTT-3.3.2-3 MQTT-4.7.3-4', async ({ t, connect }) => {
  const odd = ['A', 'a b', '\u00e9', 'e\u0301', '\ufeffa', '$a', 'a:b', '"\\', '\u{1f426}'];
  const topics = ['a', 'a/', 'a/b', 'a//b', 'a/b/c', '/a', '', ...odd];
  const filters = {
    '#': topics,
    'a/#': ['a', 'a/', 'a/b', 'a//b', 'a/b/c'],
    '+': ['a', '', ...odd],
    'a/+': ['a/', 'a/b'],
    '+/+': ['a/', 'a/b', '/a'],
    'a/+/b': ['a//b'],
    '/+': ['/a'],
    '+/b/#': ['a/b', 'a/b/c'],
    ...Object.fromEntries(topics.map((topic) => [topic, [topic]])),
  };
  const publisher = await connect(n1);
  const subscribers = await Promise.all(Object.keys(filters).map(async (filter) => {
    const subscriber = await connect(n2);
    assert.deepEqual(await subscriber.subscribe(`${t}/${filter}`), [0], filter);
    return subscriber;
  }));
  for (const topic of topics) await publisher.publish(`${t}/${topic}`, 'x');
  // These mark the end for each filter, whose first match among them follows all that it got before.
  for (const topic of topics) await publisher.publish(`${t}/${topic}`, 'end');
  for (const [i, [filter, wanted]] of Object.entries(filters).entries()) {
    const got = (await subscribers[i].messages(wanted.length + 1)).map((m) => (m.text === 'end' ? 'end' : m.topic));
    assert.deepEqual(got, [...wanted.map((topic) => `${t}/${topic}`), 'end'], filter);
  }
});

conforms('a topic or filter may have 249 bytes, and no more', '', '', async ({ version, t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t.padEnd(249, 'x'));
  await publisher.publish(t.padEnd(249, 'x'), 'fits');
  assert.equal((await subscriber.take('publish')).text, 'fits');
  for (const topic of [t.padEnd(250, 'x'), t.padEnd(65_535, 'x')]) {
    const client = await connect(n1);
    assert.deepEqual(await client.subscribe(topic), [version === 5 ? 0x8f : 0x80]);
    assert.equal(await client.publish(topic, 'x'), version === 5 ? 0x90 : 0);
    if (version === 4) await n1.logged(new RegExp(` mqtt_dropped client="${client.clientId}" .* reason=0x90 `));
  }
  assert.deepEqual(await textsUntilNow(subscriber, publisher, t.padEnd(249, 'x')), []);
});

conforms('a wildcard in the first level skips topics that begin with $', 'MQTT-4.7.2-1', 'MQTT-4.7.2-1', async ({ t, connect }) => {
  const [dollar, publisher] = await pair(connect, `$${t}/#`);
  const others = [(await pair(connect, '#'))[0], (await pair(connect, `+/${t}`))[0]];
  await publisher.publish(`$${t}/${t}`, 'hidden');
  assert.equal((await dollar.take('publish')).text, 'hidden');
  for (const other of others) assert.ok(!(await textsUntilNow(other, publisher, `/${t}`)).includes('hidden'));
});

conforms('SUBACK has a code for each of 500 filters, in their order',
  'MQTT-2.3.1-7 MQTT-3.8.4-1 MQTT-3.8.4-2 MQTT-3.8.4-4 MQTT-3.8.4-5 MQTT-3.9.3-1',
  'MQTT-2.2.1-6 MQTT-3.8.4-1 MQTT-3.8.4-2 MQTT-3.8.4-5 MQTT-3.8.4-6 MQTT-3.8.4-7 MQTT-3.9.3-1', async ({ t, connect }) => {
  const client = await connect(n2);
  const subscriptions = numbers(500).map((i) => ({ topic: i % 2 ? `${t}/${i}/+` : `${t}/${i}/x`, qos: i % 3 }));
  client.send({ cmd: 'subscribe', messageId: 4660, subscriptions });
  assert.deepEqual((await client.take('suback', { messageId: 4660 })).granted, subscriptions.map((s) => s.qos));
  for (const i of [0, 250, 499]) {
    await client.publish(`${t}/${i}/x`, `${i}`, { qos: 2 });
    const m = await client.take('publish');
    assert.deepEqual([m.text, m.qos], [`${i}`, i % 3]);
  }
});

conforms('subscribing again replaces the subscription, and loses nothing', 'MQTT-3.8.4-3', 'MQTT-3.8.4-3 MQTT-3.8.4-4', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, `${t}/+`);
  const all = numbers(200);
  for (let at = 0; at < all.length; at += 20) {
    publisher.send(...all.slice(at, at + 20).map((payload) => ({ cmd: 'publish', topic: `${t}/a`, payload })));
    assert.deepEqual(await subscriber.subscribe(`${t}/+`, { qos: 1 }), [1]);
  }
  assert.deepEqual(await textsUntilNow(subscriber, publisher, `${t}/a`), all);
  await publisher.publish(`${t}/a`, 'higher', { qos: 2 });
  assert.deepEqual((await messagesUntilNow(subscriber, publisher, `${t}/a`)).map((m) => m.qos), [1]);
});

conforms('overlapping subscriptions get a copy each, with their own QoS and identifier',
  'MQTT-3.3.5-1', 'MQTT-3.3.4-2 MQTT-3.3.4-3 MQTT-3.3.4-5', async ({ version, t, connect }) => {
  const [subscriber, publisher] = await Promise.all([connect(n2), connect(n1)]);
  const ids = version === 5 ? [undefined, 1, 268_435_455] : [undefined, undefined, undefined];
  for (const [qos, filter] of [`${t}/a`, `${t}/+`, `${t}/#`].entries())
    await subscriber.subscribe(filter, { qos, properties: ids[qos] && { subscriptionIdentifier: ids[qos] } });
  await publisher.publish(`${t}/a`, 'x', { qos: 2 });
  const copies = (await subscriber.messages(3)).sort((a, b) => a.qos - b.qos);
  assert.deepEqual(copies.map((m) => [m.qos, m.properties?.subscriptionIdentifier]), ids.map((id, qos) => [qos, id]));
});

conforms('subscribing again changes or removes the identifier', null, 'MQTT-3.8.4-3', async ({ t, connect }) => {
  const client = await connect(n1);
  for (const id of [5, 200, undefined]) {
    await client.subscribe(t, { properties: id && { subscriptionIdentifier: id } });
    await client.publish(t, 'x');
    assert.equal((await client.take('publish')).properties?.subscriptionIdentifier, id);
  }
});

conforms('UNSUBSCRIBE removes exactly the filters that it names',
  'MQTT-2.3.1-7 MQTT-3.10.4-1 MQTT-3.10.4-2 MQTT-3.10.4-4 MQTT-3.10.4-5 MQTT-3.10.4-6',
  'MQTT-2.2.1-6 MQTT-3.10.4-1 MQTT-3.10.4-2 MQTT-3.10.4-4 MQTT-3.10.4-5 MQTT-3.10.4-6 MQTT-3.11.3-1 MQTT-3.11.3-2', async ({ version, t, connect }) => {
  const client = await connect(n1);
  await client.subscribe([`${t}/a`, `${t}/b/+`, `${t}/c`]);
  const codes = await client.unsubscribe([`${t}/a`, `${t}/#`, `${t}/b/+`, `${t}/a`]);
  assert.deepEqual(codes, version === 5 ? [0, 0x11, 0, 0x11] : undefined);
  assert.deepEqual(await client.unsubscribe(`${t}/never`), version === 5 ? [0x11] : undefined);
  for (const topic of ['a', 'b/x', 'c']) await client.publish(`${t}/${topic}`, topic);
  assert.deepEqual(await textsUntilNow(client, client, `${t}/c`), ['c']);
});

conforms('a delivery is completed after UNSUBSCRIBE', 'MQTT-3.10.4-3', 'MQTT-3.10.4-3', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t, { qos: 2 }, { acks: false });
  await publisher.publish(t, 'x', { qos: 2 });
  const { messageId } = await subscriber.take('publish');
  await subscriber.unsubscribe(t);
  subscriber.send({ cmd: 'pubrec', messageId });
  assert.equal((await subscriber.take('pubrel', { messageId })).reasonCode ?? 0, 0);
});

conforms('Receive Maximum holds back messages, and no other packet',
  null, 'MQTT-3.3.4-9 MQTT-3.3.4-10 MQTT-4.3.2-3 MQTT-4.3.3-3 MQTT-4.3.3-5 MQTT-4.4.0-2 MQTT-4.9.0-1 MQTT-4.9.0-2 MQTT-4.9.0-3', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t, { qos: 2 }, { acks: false, properties: { receiveMaximum: 2 } });
  const witness = (await pair(connect, t))[0];
  for (const [i, qos] of [1, 2, 2, 1, 1, 1].entries()) await publisher.publish(t, `${i}`, { qos });
  await witness.messages(6);
  const onlyNext = async (...wanted) => {
    const messages = await subscriber.messages(wanted.length);
    await subscriber.ping();
    assert.deepEqual([texts(messages), subscriber.inbox], [wanted, []]);
    return messages.map((m) => m.messageId);
  };
  const [first, second] = await onlyNext('0', '1');
  await subscriber.subscribe(`${t}/other`);
  assert.equal(await subscriber.publish(`${t}/up`, 'x'), 0);
  subscriber.send({ cmd: 'puback', messageId: first });
  const [third] = await onlyNext('2');
  subscriber.send({ cmd: 'pubrec', messageId: second });
  await subscriber.take('pubrel');
  await onlyNext();
  subscriber.send({ cmd: 'pubcomp', messageId: second });
  const [fourth] = await onlyNext('3');
  // A refusal also frees the message's place in the window, and gets no PUBREL.
  subscriber.send({ cmd: 'pubrec', messageId: third, reasonCode: 0x80 });
  await onlyNext('4');
  subscriber.send({ cmd: 'puback', messageId: fourth, reasonCode: 0x80 });
  await onlyNext('5');
});

conforms('a message above the Maximum Packet Size is skipped for that client alone', null, 'MQTT-3.1.2-24 MQTT-3.1.2-25', async ({ t, connect }) => {
  for (const qos of [0, 1]) {
    const topic = `${t}/${qos}`;
    const [small, publisher] = await pair(connect, topic, { qos }, { properties: { maximumPacketSize: 100, receiveMaximum: 1 } });
    const large = (await pair(connect, topic, { qos }))[0];
    const room = 100 - encode({ cmd: 'publish', topic, qos, messageId: 1, payload: '' }, 5).length;
    const payloads = [room + 1, room, 5000, 1].map((size) => 'x'.repeat(size));
    for (const payload of payloads) await publisher.publish(topic, payload);
    assert.deepEqual(texts(await large.messages(4)), payloads);
    assert.deepEqual(await textsUntilNow(small, publisher, topic), [payloads[1], payloads[3]]);
  }
});

conforms('No Local hides only the messages of the same client id', null, 'MQTT-3.8.3-3', async ({ t, connect }) => {
  const [client, other] = await pair(connect, t, { nl: true });
  await other.subscribe(t);
  await client.publish(t, 'own');
  await other.publish(t, 'foreign');
  assert.deepEqual(texts(await other.messages(2)), ['own', 'foreign']);
  assert.deepEqual(await textsUntilNow(client, other, t), ['foreign']);
});

conforms('properties reach subscribers of MQTT 5 unchanged, and those of 3.1.1 not at all',
  null, 'MQTT-3.3.2-4 MQTT-3.3.2-15 MQTT-3.3.2-16 MQTT-3.3.2-17 MQTT-3.3.2-18 MQTT-3.3.2-20', async ({ t, connect }) => {
  const [subscriber, publisher] = await pair(connect, t);
  const old = (await pair(connect, t, {}, { version: 4 }))[0];
  const wire = [];
  subscriber.socket.prependListener('data', (part) => wire.push(part));
  // mqtt-packet groups user properties by name, so their order is checked in the bytes.
  const pairs = bytes(...[['z', '1'], ['a', ''], ['z', '0'], ['', 'é'], ['z', '1']].map(([k, v]) => bytes(0x26, field(k), field(v))));
  const properties = sized(0x01, 1, 0x03, field('text/plain'), 0x08, field('reply/to'), 0x09, field([0, 0xff]), pairs);
  publisher.send(rawPacket(0x30, field(t), properties, 'hello'));
  const { text, properties: { userProperties, ...others } } = await subscriber.take('publish');
  assert.equal(text, 'hello');
  assert.deepEqual(others, { payloadFormatIndicator: true, contentType: 'text/plain', responseTopic: 'reply/to', correlationData: bytes(0, 0xff) });
  assert.deepEqual(Object.keys(userProperties), ['z', 'a', '']);
  assert.ok(Buffer.concat(wire).includes(pairs));
  assert.equal((await old.take('publish')).text, 'hello');
  await old.publish(t, 'plain');
  const plain = await subscriber.take('publish');
  assert.deepEqual([plain.text, plain.properties], ['plain', undefined]);
});
