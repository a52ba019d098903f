// Packets that break MQTT's rules end their own connection, with the standard's reason code and a log line.
import assert from 'node:assert/strict';
import { encode, startMqtt } from '../lib/mqtt.mjs';
import { bytes, conforms, endsWith, field, rawPacket, sized, textsUntilNow, varint } from '../lib/mqtt_statements.mjs';

const [n1] = (await startMqtt({ peers: 1 })).peers;

const MALFORMED = [0x81];
const PROTOCOL_ERROR = [0x82];
// For some faults the standard does not say which of the two they are.
const EITHER = [0x81, 0x82];
const ID = [0, 1];
const NOT_UTF8 = { 'a stray byte': [0x61, 0xff], 'an overlong form': [0xc0, 0xaf], 'a surrogate': [0xed, 0xa0, 0x80], 'U+0000': [0x61, 0] };

/** The properties of a packet in MQTT 5, and nothing in 3.1.1. */
const props = (version, ...parts) => (version === 5 ? sized(...parts) : []);
const publish = (version, topic, ...properties) => rawPacket(0x30, field(topic), props(version, ...properties), 'payload');
const subscribe = (version, filter, options = 0) => rawPacket(0x82, ID, props(version), field(filter), options);
const hello = (version, flags, payload, ...properties) =>
  rawPacket(0x10, field('MQTT'), version, flags, [0, 0], props(version, ...properties), ...payload);
const will = (version, topic) => [field('id'), props(version), field(topic), field('will')];

conforms('the log tells of a malformed packet', '', null, async ({ connect }) => {
  const client = await connect(n1, { clientId: 'culprit' });
  client.send(rawPacket(0x36, field('a'), ID));
  await client.closed();
  await n1.logged(/mqtt.*culprit/);
});

// Each row has a title, the statements of 3.1.1 and 5, the reason codes, and the packets for a version.
const AFTER_CONNACK = [
  ['a second CONNECT', 'MQTT-3.1.0-2', 'MQTT-3.1.0-2', PROTOCOL_ERROR, (v) => [hello(v, 2, [field('other')])]],
  ['the packet type 0', 'MQTT-4.8.0-1', 'MQTT-4.13.1-1', EITHER, () => [rawPacket(0)]],
  ['AUTH without a method', 'MQTT-4.8.0-1', 'MQTT-4.12.0-7 MQTT-4.13.1-1', EITHER, () => [rawPacket(0xf0)]],
  ['a packet that only servers send', 'MQTT-4.8.0-1', 'MQTT-4.13.1-1', EITHER,
    (v) => [rawPacket(0x20, 0, 0, props(v)), rawPacket(0x90, ID, props(v), 0), rawPacket(0xb0, ID, props(v)), rawPacket(0xd0)]],
  ['a wrong reserved flag', 'MQTT-2.2.2-1 MQTT-2.2.2-2 MQTT-3.6.1-1 MQTT-3.8.1-1 MQTT-3.10.1-1 MQTT-3.14.1-1',
    'MQTT-2.1.3-1 MQTT-3.6.1-1 MQTT-3.8.1-1 MQTT-3.10.1-1 MQTT-3.14.1-1', MALFORMED,
    (v) => [rawPacket(0x41, ID), rawPacket(0x52, ID), rawPacket(0x60, ID), rawPacket(0x78, ID), rawPacket(0xc1), rawPacket(0xe2),
      rawPacket(0x80, ID, props(v), field('a'), 0), rawPacket(0xa0, ID, props(v), field('a'))]],
  ['a flag in AUTH', null, 'MQTT-3.15.1-1', MALFORMED, () => [rawPacket(0xf1), rawPacket(0xf8)]],
  ['a DISCONNECT with an unknown reason', null, 'MQTT-3.14.2-1', EITHER, () => [rawPacket(0xe0, 0x05)]],
  ['a missing length of the properties', null, 'MQTT-2.2.2-1', MALFORMED, () => [rawPacket(0x30, field('a')), rawPacket(0x82, ID)]],
  ['a length of five bytes', 'MQTT-4.8.0-1', 'MQTT-4.13.1-1', MALFORMED, () => [bytes(0x30, 0x80, 0x80, 0x80, 0x80, 1)]],
  ['a length with needless bytes', null, 'MQTT-1.5.5-1', MALFORMED, () => [bytes(0xc0, 0x80, 0)]],
  ['a field that ends after its packet', 'MQTT-4.8.0-1', 'MQTT-4.13.1-1', MALFORMED,
    (v) => [rawPacket(0x30, [0, 9], 'a'), rawPacket(0x32, field('a'), 0), rawPacket(0x40, 0), rawPacket(0x82, ID, props(v), field('a'))]],
  ['a PINGREQ with a body', 'MQTT-4.8.0-1', 'MQTT-4.13.1-1', MALFORMED, () => [rawPacket(0xc0, 0)]],
  ['QoS 3', 'MQTT-3.3.1-4', 'MQTT-3.3.1-4', MALFORMED, (v) => [rawPacket(0x36, field('a'), ID, props(v))]],
  ['DUP with QoS 0', 'MQTT-3.3.1-2', 'MQTT-3.3.1-2', EITHER, (v) => [rawPacket(0x38, field('a'), props(v))]],
  ['the packet identifier 0', 'MQTT-2.3.1-1', 'MQTT-2.2.1-3', EITHER,
    (v) => [rawPacket(0x32, field('a'), [0, 0], props(v)), rawPacket(0x82, [0, 0], props(v), field('a'), 0), rawPacket(0xa2, [0, 0], props(v), field('a'))]],
  ['a topic that is not UTF-8', 'MQTT-1.5.3-1 MQTT-1.5.3-2 MQTT-3.3.2-1 MQTT-4.7.3-2', 'MQTT-1.5.4-1 MQTT-1.5.4-2 MQTT-3.3.2-1 MQTT-4.7.3-2',
    MALFORMED, (v) => Object.values(NOT_UTF8).map((topic) => publish(v, topic))],
  ['a filter that is not UTF-8', 'MQTT-3.8.3-1 MQTT-3.10.3-1', 'MQTT-3.8.3-1 MQTT-3.10.3-1', MALFORMED,
    (v) => Object.values(NOT_UTF8).flatMap((filter) => [subscribe(v, filter), rawPacket(0xa2, ID, props(v), field(filter))])],
  ['a property that is not UTF-8', null, 'MQTT-1.5.7-1 MQTT-3.3.2-13 MQTT-3.3.2-19', MALFORMED,
    (v) => [[0x03], [0x08], [0x26, field('name')]].map((start) => publish(v, 'a', ...start, field([0xff])))],
  ['a topic with a wildcard', 'MQTT-3.3.2-2 MQTT-4.7.1-1', 'MQTT-3.3.2-2 MQTT-4.7.0-1', [...EITHER, 0x90],
    (v) => ['a/+', '#', 'a+b'].map((topic) => publish(v, topic))],
  ['an empty topic', 'MQTT-4.7.3-1', 'MQTT-4.7.3-1', [0x82, 0x90], (v) => [publish(v, '')]],
  ['a response topic with a wildcard', null, 'MQTT-3.3.2-14', [...EITHER, 0x90], (v) => [publish(v, 'a', 0x08, field('a/#'))]],
  ['a subscription identifier in a PUBLISH', null, 'MQTT-3.3.4-6', EITHER, (v) => [publish(v, 'a', 0x0b, 1)]],
  ['the topic alias 0', null, 'MQTT-3.3.2-8', [0x82, 0x94], (v) => [publish(v, 'a', 0x23, [0, 0])]],
  ['a property that is unknown or out of place', null, 'MQTT-4.13.1-1', MALFORMED,
    (v) => [publish(v, 'a', 0x7f, 0), publish(v, 'a', 0x11, [0, 0, 0, 1])]],
  ['a repeated property', null, 'MQTT-4.13.1-1', PROTOCOL_ERROR, (v) => [publish(v, 'a', 0x03, field('x'), 0x03, field('x'))]],
  ['SUBSCRIBE or UNSUBSCRIBE without a filter', 'MQTT-3.8.3-3 MQTT-3.10.3-2', 'MQTT-3.8.3-2 MQTT-3.10.3-2', PROTOCOL_ERROR,
    (v) => [rawPacket(0x82, ID, props(v)), rawPacket(0xa2, ID, props(v))]],
  ['a reserved subscription option', 'MQTT-3.8.3-4', 'MQTT-3.8.3-5', MALFORMED,
    (v) => (v === 5 ? [0x40, 0x80] : [0x04, 0x80]).map((options) => subscribe(v, 'a', options))],
  ['a subscription with QoS 3 or Retain Handling 3', 'MQTT-3.8.3-4', 'MQTT-4.13.1-1', EITHER, (v) => [subscribe(v, 'a', 3), subscribe(v, 'a', 0x30)]],
  ['the subscription identifier 0', null, 'MQTT-4.13.1-1', PROTOCOL_ERROR, () => [rawPacket(0x82, ID, sized(0x0b, 0), field('a'), 0)]],
  ['the header of a huge packet', '', 'MQTT-3.2.2-15', [0x95], () => [bytes(0x30, varint(268_435_455))]],
];

for (const [title, in311, in5, codes, packets] of AFTER_CONNACK)
  conforms(`${title} ends the connection, and its will is published`, in311, in5, async ({ version, t, connect }) => {
    const watcher = await connect(n1);
    await watcher.subscribe(t);
    for (const packet of packets(version)) {
      const client = await connect(n1, { will: { topic: t, payload: 'will' } });
      client.send(packet, { cmd: 'publish', topic: t, payload: 'too late' });
      await endsWith(client, ...codes).catch((cause) => assert.fail(`after ${packet.toString('hex')}: ${cause.message}`));
      assert.equal((await watcher.take('publish')).text, 'will');
    }
    assert.deepEqual(await textsUntilNow(watcher, watcher, t), []);
  });

// Without codes, the server cannot know that the client speaks MQTT 5, and need not reply.
const AS_FIRST_PACKET = [
  ['another packet than CONNECT', 'MQTT-3.1.0-1', 'MQTT-3.1.0-1 MQTT-3.14.0-1', [], (v) => [rawPacket(0xc0), publish(v, 'a'), subscribe(v, 'a')]],
  ['another protocol', 'MQTT-3.1.2-1', 'MQTT-3.1.2-1', [],
    (v) => [rawPacket(0x10, field('MQTX'), v, 2, [0, 0], props(v), field('id')), bytes('GET / HTTP/1.1\r\nHost: a\r\n\r\n')]],
  ['the header of a huge CONNECT', '', '', [], () => [bytes(0x10, varint(268_435_455))]],
  ['the reserved flag of CONNECT', 'MQTT-3.1.2-3 MQTT-3.1.4-1', 'MQTT-3.1.2-3 MQTT-3.1.4-1', MALFORMED, (v) => [hello(v, 3, [field('id')])]],
  ['QoS or RETAIN for no will', 'MQTT-3.1.2-11 MQTT-3.1.2-13 MQTT-3.1.2-15', 'MQTT-3.1.2-11 MQTT-3.1.2-13', EITHER,
    (v) => [0x0a, 0x22].map((flags) => hello(v, flags, [field('id')]))],
  ['a will with QoS 3', 'MQTT-3.1.2-14', 'MQTT-3.1.2-12', MALFORMED, (v) => [hello(v, 0x1e, will(v, 'a'))]],
  ['a flag without its field', 'MQTT-3.1.2-9 MQTT-3.1.2-19 MQTT-3.1.2-21 MQTT-3.1.3-3', 'MQTT-3.1.2-9 MQTT-3.1.2-17 MQTT-3.1.2-19 MQTT-3.1.3-3',
    MALFORMED, (v) => [hello(v, 2, []), hello(v, 0x06, [field('id')]), hello(v, 0x82, [field('id')]), hello(v, 0xc2, [field('id'), field('user')])]],
  ['a field without its flag', 'MQTT-3.1.2-18 MQTT-3.1.2-20', 'MQTT-3.1.2-16 MQTT-3.1.2-18', MALFORMED,
    (v) => [hello(v, 2, [field('id'), field('user')]), hello(v, 0x82, [field('id'), field('user'), field('password')])]],
  ['a password without a user name', 'MQTT-3.1.2-22', null, [], (v) => [hello(v, 0x42, [field('id'), field('password')])]],
  ['a name that is not UTF-8', 'MQTT-3.1.3-4 MQTT-3.1.3-10 MQTT-3.1.3-11', 'MQTT-3.1.3-4 MQTT-3.1.3-11 MQTT-3.1.3-12', MALFORMED,
    (v) => [hello(v, 2, [field([0xff])]), hello(v, 0x06, will(v, [0xff])), hello(v, 0x82, [field('id'), field([0xff])])]],
  ['a will whose topic is empty or has a wildcard', 'MQTT-4.7.1-1 MQTT-4.7.3-1', 'MQTT-4.7.0-1 MQTT-4.7.3-1', [...EITHER, 0x90],
    (v) => ['', 'a/#'].map((topic) => hello(v, 0x06, will(v, topic)))],
  ['a Receive Maximum or Maximum Packet Size of 0', null, 'MQTT-4.13.1-1', PROTOCOL_ERROR,
    (v) => [hello(v, 2, [field('id')], 0x21, [0, 0]), hello(v, 2, [field('id')], 0x27, [0, 0, 0, 0])]],
];

for (const [title, in311, in5, codes, packets] of AS_FIRST_PACKET)
  conforms(`${title} is refused at the start`, in311, in5, async ({ version, open }) => {
    for (const packet of packets(version)) {
      const client = await open(n1);
      client.send(packet);
      const sent = `after ${packet.toString('hex')}`;
      const rest = await client.closed().catch((cause) => assert.fail(`${sent}: ${cause.message}`));
      const replies = version === 5 && codes.length > 0;
      assert.deepEqual(rest.map((p) => p.cmd), replies ? ['connack'] : [], sent);
      if (replies) assert.ok(codes.includes(rest[0].reasonCode), `${sent}: reason 0x${rest[0].reasonCode.toString(16)}`);
    }
  });

conforms('an invalid filter is refused', 'MQTT-4.7.1-2 MQTT-4.7.1-3 MQTT-4.7.3-1', 'MQTT-4.7.1-1 MQTT-4.7.1-2 MQTT-4.7.3-1', async ({ version, connect }) => {
  for (const filter of ['', 'a#', 'a/#/b', '#/', 'a+', 'a/+b/c']) {
    const client = await connect(n1);
    client.send(subscribe(version, filter));
    const suback = await client.take('suback').catch(() => undefined);
    if (suback === undefined) await endsWith(client, ...EITHER, 0x8f);
    else assert.deepEqual(suback.granted, [version === 5 ? 0x8f : 0x80], filter);
  }
});

conforms('what precedes a malformed packet is published', '', '', async ({ t, connect }) => {
  const watcher = await connect(n1);
  await watcher.subscribe(t);
  const client = await connect(n1, { will: { topic: t, payload: 'will' } });
  client.send({ cmd: 'publish', topic: t, payload: 'good' }, rawPacket(0));
  assert.deepEqual((await watcher.messages(2)).map((m) => m.text), ['good', 'will']);
});

conforms('a packet may have the size that CONNACK allows, and no byte more', null, 'MQTT-3.2.2-15', async ({ t, connect }) => {
  const client = await connect(n1);
  const limit = client.connack.properties.maximumPacketSize;
  const packet = (size) => encode({ cmd: 'publish', topic: t, qos: 1, messageId: 1, payload: Buffer.alloc(size, 'x') }, 5);
  const room = limit - (packet(limit).length - limit);
  client.send(packet(room));
  assert.equal((await client.take('puback')).reasonCode ?? 0, 0);
  client.send(packet(room + 1));
  await endsWith(client, 0x95);
});

conforms('an oversized message is not delivered', '', '', async ({ version, t, connect }) => {
  const watcher = await connect(n1);
  await watcher.subscribe(t);
  const client = await connect(n1);
  client.send({ cmd: 'publish', topic: t, qos: 1, messageId: 1, payload: Buffer.alloc(2 << 20) });
  await (version === 5 ? endsWith(client, 0x95) : client.take('puback'));
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), []);
});

conforms("more unreleased messages than the server's Receive Maximum end the connection", null, 'MQTT-3.3.4-7', async ({ t, connect }) => {
  const client = await connect(n1);
  const { receiveMaximum } = client.connack.properties;
  const packet = (i) => encode({ cmd: 'publish', topic: t, payload: '', qos: 2, messageId: i + 1 }, 5);
  client.send(Buffer.concat(Array.from({ length: receiveMaximum }, (_, i) => packet(i))));
  for (let i = 0; i < receiveMaximum; i++) await client.take('pubrec');
  client.send(packet(receiveMaximum));
  await endsWith(client, 0x93);
});
