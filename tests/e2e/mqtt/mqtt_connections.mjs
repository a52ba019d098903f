// The life of an MQTT connection with a clean session: CONNECT, keep alive, takeover, DISCONNECT and wills.
import assert from 'node:assert/strict';
import { encode, startMqtt } from '../lib/mqtt.mjs';
import { bytes, conforms, endsWith, field, rawPacket, sized, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { sleep } from '../lib/wait.mjs';

const [n1, n2, n3] = (await startMqtt()).peers;

async function watch(connect, filter, options = { qos: 2 }) {
  const watcher = await connect(n3);
  await watcher.subscribe(filter, options);
  return watcher;
}

conforms('CONNECT gets one CONNACK, and PINGREQ a PINGRESP',
  'MQTT-3.1.3-5 MQTT-3.1.4-4 MQTT-3.2.0-1 MQTT-3.2.2-1 MQTT-3.12.4-1',
  'MQTT-3.1.3-5 MQTT-3.1.4-5 MQTT-3.2.0-1 MQTT-3.2.0-2 MQTT-3.2.2-1 MQTT-3.2.2-2 MQTT-3.12.4-1', async ({ version, t, open }) => {
  for (const clientId of [`${version}`, t.padEnd(23, 'aZ09'), `${t} é/+#`, t.padEnd(128, 'x')]) {
    const client = await open(n1);
    client.send(client.connectPacket({ clientId }), { cmd: 'pingreq' });
    await client.take('pingresp');
    const seen = client.inbox.map((p) => [p.cmd, p.reasonCode ?? p.returnCode, p.sessionPresent]);
    assert.deepEqual(seen, [['connack', 0, false]], clientId);
    assert.equal((await client.disconnect()).length, 1);
  }
});

conforms('CONNACK withholds no feature, and tells the largest packet', null, 'MQTT-3.1.2-28 MQTT-4.12.0-6', async ({ connect }) => {
  const client = await connect(n1);
  const { properties } = client.connack;
  for (const name of ['retainAvailable', 'wildcardSubscriptionAvailable', 'subscriptionIdentifiersAvailable'])
    assert.notEqual(properties[name], false, name);
  for (const name of ['maximumQoS', 'responseInformation', 'assignedClientIdentifier', 'authenticationMethod'])
    assert.equal(properties[name], undefined, name);
  assert.ok(properties.maximumPacketSize >= 1 << 20, `${properties.maximumPacketSize}`);
  assert.deepEqual(await client.disconnect(), []);
});

conforms('a CONNECT may arrive byte by byte', '', '', async ({ version, open }) => {
  const client = await open(n1);
  for (const byte of encode(client.connectPacket(), version)) {
    client.send(bytes(byte));
    await sleep(1);
  }
  await client.take('connack');
  await client.ping();
});

conforms('clients without an id get different ones', 'MQTT-3.1.3-6', 'MQTT-3.1.3-6 MQTT-3.1.3-7 MQTT-3.2.2-16', async ({ version, connect }) => {
  const clients = await Promise.all([n1, n1, n2].map((peer) => connect(peer, { clientId: '' })));
  for (const client of clients) await client.ping();
  if (version === 4) return;
  const ids = clients.map((client) => client.connack.properties.assignedClientIdentifier);
  assert.equal(new Set(ids.filter(Boolean)).size, 3);
  await connect(n3, { clientId: ids[0] });
  await endsWith(clients[0], 0x8e);
});

conforms('an empty id needs a clean session', 'MQTT-3.1.3-7 MQTT-3.1.3-8 MQTT-3.2.2-4 MQTT-3.2.2-5', null, async ({ open }) => {
  const client = await open(n1);
  client.send(rawPacket(0x10, field('MQTT'), 4, 0, [0, 0], field('')));
  assert.deepEqual((await client.closed()).map((p) => [p.cmd, p.returnCode, p.sessionPresent]), [['connack', 2, false]]);
});

conforms('a client id may have 1,024 bytes, and no more', 'MQTT-3.1.3-9', 'MQTT-3.1.3-8 MQTT-3.2.2-8', async ({ version, t, connect, open }) => {
  await connect(n1, { clientId: t.padEnd(1024, 'x') });
  const client = await open(n1);
  const { code } = await client.connect({ clientId: t.padEnd(1025, 'x') });
  assert.deepEqual([code, await client.closed()], [version === 5 ? 0x85 : 2, []]);
});

// The server cannot know which form of CONNACK such a client reads, so it sends the older one.
conforms('an unknown protocol level is refused', 'MQTT-3.1.2-2', 'MQTT-3.1.2-2', async ({ version, open }) => {
  for (const level of [2, 6]) {
    const client = await open(n1, { version: 4 });
    client.send(rawPacket(0x10, field('MQTT'), level, 2, [0, 0], version === 5 ? sized() : [], field('id')));
    assert.deepEqual((await client.closed()).map((p) => [p.cmd, p.returnCode]), [['connack', 1]], `level ${level}`);
  }
});

conforms('an authentication method is refused', null, 'MQTT-3.2.2-6 MQTT-3.2.2-7 MQTT-4.12.0-1', async ({ open }) => {
  const client = await open(n1);
  const connack = await client.connect({ properties: { authenticationMethod: 'SCRAM-SHA-1' } });
  assert.deepEqual([connack.code, connack.sessionPresent, await client.closed()], [0x8c, false, []]);
});

conforms('a reply that cannot fit the Maximum Packet Size ends the connection', null, 'MQTT-3.1.2-24', async ({ t, connect, open }) => {
  const properties = { maximumPacketSize: 20 };
  const nameless = await open(n1);
  assert.deepEqual([(await nameless.connect({ clientId: '', properties })).code, await nameless.closed()], [0x95, []]);
  const client = await connect(n1, { properties });
  client.send({ cmd: 'subscribe', messageId: 1, subscriptions: Array.from({ length: 20 }, (_, i) => ({ topic: `${t}/${i}`, qos: 0 })) });
  await endsWith(client, 0x95);
});

conforms('a clean session inherits no subscription', 'MQTT-3.1.2-6', 'MQTT-3.1.2-4', async ({ t, connect }) => {
  const first = await connect(n1, { clientId: t });
  await first.subscribe(`${t}/#`, { qos: 1 });
  first.drop();
  const second = await connect(n1, { clientId: t });
  assert.equal(second.connack.sessionPresent, false);
  await second.subscribe(`${t}/new`);
  await second.publish(`${t}/old`, 'unwanted');
  assert.deepEqual(await textsUntilNow(second, second, `${t}/new`), []);
});

conforms('packets that are sent before CONNACK take effect in order', '', '', async ({ t, open }) => {
  const client = await open(n1);
  client.send(
    client.connectPacket(),
    { cmd: 'subscribe', messageId: 11, subscriptions: [{ topic: `${t}/a`, qos: 0 }] },
    { cmd: 'publish', topic: `${t}/a`, payload: 'one', qos: 0 },
    { cmd: 'publish', topic: `${t}/a`, payload: 'two', qos: 1, messageId: 12 },
  );
  await client.take('puback', { messageId: 12 });
  assert.equal(client.inbox[0].cmd, 'connack');
  assert.deepEqual((await client.take('suback')).granted, [0]);
  assert.deepEqual(await textsUntilNow(client, client, `${t}/a`), ['one', 'two']);
});

conforms('a client may publish and close without reading', '', '', async ({ t, connect, open }) => {
  const texts = Array.from({ length: 200 }, (_, i) => `${i}`);
  for (const waits of [false, true])
    for (const polite of [false, true]) {
      const topic = `${t}/${waits}/${polite}`;
      const watcher = await watch(connect, topic);
      const client = await open(n1);
      const hello = { will: { topic, payload: 'will' } };
      if (waits) await client.connect(hello);
      else client.send(client.connectPacket(hello));
      client.send(...texts.map((payload) => ({ cmd: 'publish', topic, payload })), ...(polite ? [{ cmd: 'disconnect' }] : []));
      client.socket.end();
      const wanted = polite ? texts : [...texts, 'will'];
      assert.deepEqual((await watcher.messages(wanted.length)).map((m) => m.text), wanted, topic);
      assert.deepEqual(await textsUntilNow(watcher, watcher, topic), [], topic);
    }
});

conforms('nothing after DISCONNECT takes effect', '', '', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const client = await connect(n1);
  client.send({ cmd: 'disconnect' }, { cmd: 'publish', topic: t, payload: 'late' });
  assert.deepEqual(await client.closed(), []);
  assert.deepEqual(await textsUntilNow(watcher, await connect(n1), t), []);
});

conforms('a silent client is closed, but not a client that pings or has no keep alive',
  'MQTT-3.1.2-24', 'MQTT-3.1.2-22 MQTT-3.2.2-22', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const timeless = await connect(n1, { keepalive: 0 });
  const lively = await connect(n1, { keepalive: 2 });
  const began = performance.now();
  const silent = await connect(n1, { keepalive: 1, will: { topic: t, payload: 'silent' } });
  assert.equal(silent.connack.properties?.serverKeepAlive, undefined);
  const silence = endsWith(silent, 0x8d).then(() => performance.now() - began);
  const pings = async () => {
    while (performance.now() - began < 3200) await Promise.all([lively.ping(), sleep(200)]);
  };
  const [ms] = await Promise.all([silence, pings()]);
  console.log(`a keep alive of 1 s ended after ${Math.round(ms)} ms`);
  assert.ok(ms >= 1450, `closed after only ${ms} ms`);
  assert.equal((await watcher.take('publish')).text, 'silent');
  await timeless.ping();
});

conforms('a will is published once, with its QoS and RETAIN flag',
  'MQTT-3.1.2-8 MQTT-3.1.2-10 MQTT-3.1.2-16 MQTT-3.1.2-17',
  'MQTT-3.1.2-7 MQTT-3.1.2-8 MQTT-3.1.2-10 MQTT-3.1.2-14 MQTT-3.1.2-15', async ({ t, connect }) => {
  const watcher = await watch(connect, `${t}/#`);
  const payload = bytes(0, 0xff, 0xc0);
  for (const qos of [0, 1, 2]) {
    (await connect(n1, { clientId: t, will: { topic: `${t}/${qos}`, payload, qos, retain: qos === 1 } })).drop();
    const will = await watcher.take('publish');
    assert.deepEqual([will.topic, will.payload, will.qos, will.retain], [`${t}/${qos}`, payload, qos, false]);
  }
  const again = await connect(n2, { clientId: t });
  assert.deepEqual(await textsUntilNow(watcher, again, `${t}/end`), []);
  const late = await watch(connect, `${t}/#`);
  assert.equal((await late.take('publish')).topic, `${t}/1`);
  assert.deepEqual(await textsUntilNow(late, late, `${t}/end`), []);
});

conforms('an empty retained will deletes the retained message', 'MQTT-3.3.1-10', 'MQTT-3.3.1-6', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const device = await connect(n1, { will: { topic: t, payload: '', retain: true } });
  await device.publish(t, 'online', { retain: true });
  device.drop();
  assert.deepEqual((await watcher.messages(2)).map((m) => m.text), ['online', '']);
  const late = await watch(connect, t);
  assert.deepEqual(await textsUntilNow(late, late, t), []);
});

conforms('DISCONNECT discards the will', 'MQTT-3.1.2-10 MQTT-3.14.4-3', 'MQTT-3.1.2-10 MQTT-3.14.4-3', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const client = await connect(n1, { will: { topic: t, payload: 'discarded', qos: 1 } });
  assert.deepEqual(await client.disconnect(), []);
  (await connect(n1, { will: { topic: t, payload: 'due', qos: 1 } })).drop();
  assert.equal((await watcher.take('publish')).text, 'due');
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), []);
});

conforms('DISCONNECT with another reason than 0 keeps the will', null, 'MQTT-3.1.2-8', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  for (const reasonCode of [0x04, 0x80]) {
    await (await connect(n1, { will: { topic: t, payload: `${reasonCode}` } })).disconnect({ reasonCode });
    assert.equal((await watcher.take('publish')).text, `${reasonCode}`);
  }
});

conforms('a session that ends with its connection cannot get an expiry at DISCONNECT', null, 'MQTT-4.13.1-1', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const client = await connect(n1, { will: { topic: t, payload: 'will' } });
  client.send(rawPacket(0xe0, 0, sized(0x11, [0, 0, 0, 60])));
  await endsWith(client, 0x82);
  assert.equal((await watcher.take('publish')).text, 'will');
});

conforms('a client that has left in good order and returns at once loses no message, and causes no will',
  'MQTT-3.14.4-3', 'MQTT-3.14.4-3', async ({ t, connect, open }) => {
  const watcher = await watch(connect, t);
  const texts = Array.from({ length: 60 }, (_, i) => `${i}`);
  let client;
  for (const [i, payload] of texts.entries()) {
    const next = await open([n1, n1, n2][i % 3]);
    await client?.disconnect();
    client = next;
    await client.connect({ clientId: t, will: { topic: t, payload: 'will' } });
    await client.publish(t, payload, { qos: 0 });
  }
  assert.deepEqual(await textsUntilNow(watcher, client, t), texts);
});

conforms('a will has its properties', null, 'MQTT-3.1.3-10', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const properties = { payloadFormatIndicator: true, contentType: 'text/plain', responseTopic: 'reply', correlationData: bytes(0, 1) };
  const userProperties = { z: ['2', '1'], a: '3' };
  const will = { topic: t, payload: 'will', properties: { ...properties, userProperties, willDelayInterval: 0, messageExpiryInterval: 600 } };
  (await connect(n1, { will })).drop();
  const { userProperties: pairs, messageExpiryInterval, ...others } = (await watcher.take('publish')).properties;
  assert.deepEqual(others, properties);
  assert.deepEqual(Object.entries(pairs), Object.entries(userProperties));
  assert.ok(messageExpiryInterval > 500 && messageExpiryInterval <= 600, `${messageExpiryInterval}`);
});

conforms('a new connection takes over at any peer, and "offline" never follows "online"',
  'MQTT-3.1.4-2', 'MQTT-3.1.4-3 MQTT-3.14.2-1 MQTT-3.14.2-2 MQTT-3.14.4-1 MQTT-3.14.4-2', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const wanted = [];
  let old;
  for (const [i, peer] of [n1, n1, n2, n3, n1, n2].entries()) {
    const client = await connect(peer, { clientId: t, will: { topic: t, payload: `offline ${i}`, qos: 1 } });
    await client.publish(t, `online ${i}`);
    if (old) await endsWith(old, 0x8e);
    wanted.push(...(old ? [`offline ${i - 1}`] : []), `online ${i}`);
    old = client;
  }
  assert.deepEqual(await textsUntilNow(watcher, old, t), wanted);
});

conforms('one of many simultaneous connections with the same id survives', 'MQTT-3.1.4-2', 'MQTT-3.1.4-3', async ({ t, open }) => {
  const clients = await Promise.all([n1, n2, n3, n1, n2, n3].map((peer) => open(peer)));
  for (const client of clients) client.send(client.connectPacket({ clientId: t }));
  const ends = new Map(clients.map((client) => [client, client.closed().then(() => client)]));
  for (const end of ends.values()) end.catch(() => {});
  while (ends.size > 1) ends.delete(await Promise.race(ends.values()));
  const [survivor] = ends.keys();
  assert.equal(await survivor.publish(t, 'alive'), 0);
});
