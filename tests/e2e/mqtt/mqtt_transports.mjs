// MQTT over TLS and WebSocket, and the same topics in the HTTP API and in event streams.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import WebSocket from 'ws';
import { call, eventStream } from '../lib/http.mjs';
import { channelOf, encode, mqttUrl, startMqtt } from '../lib/mqtt.mjs';
import { bytes, conforms, endsWith, messagesUntilNow, rawPacket, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const [n1, n2] = (await startMqtt({ tls: makeCertificate(scratchDir()) })).peers;
const TRANSPORTS = ['tcp', 'tls', 'ws'];

conforms('small and large messages pass between all transports', 'MQTT-6.0.0-1 MQTT-7.1.1-1', 'MQTT-4.2.0-1 MQTT-6.0.0-1', async ({ t, connect }) => {
  const subscribers = await Promise.all(TRANSPORTS.flatMap((over) => [0, 2].map(async (qos) => {
    const subscriber = await connect(n2, { over });
    await subscriber.subscribe(t, { qos });
    return subscriber;
  })));
  for (const over of TRANSPORTS) {
    const publisher = await connect(n1, { over });
    for (const size of [0, 120, 200_000]) {
      const payload = Buffer.alloc(size, bytes(over, 0xff));
      assert.equal(await publisher.publish(t, payload, { qos: 2 }), 0);
      for (const subscriber of subscribers)
        assert.ok((await subscriber.take('publish')).payload.equals(payload), `${size} bytes from ${over} to ${subscriber.over}`);
    }
  }
});

conforms('every transport publishes its will, and tells why it closes', 'MQTT-3.1.2-8', 'MQTT-3.1.2-8 MQTT-4.13.2-1', async ({ t, connect }) => {
  const watcher = await connect(n2);
  await watcher.subscribe(t);
  const ends = {
    dropped: (client) => client.drop(),
    closed: (client) => (client.over === 'ws' ? client.socket.close(1000) : client.socket.end()),
    malformed: (client) => {
      client.send(rawPacket(0xc1));
      return endsWith(client, 0x81);
    },
  };
  for (const over of ['tls', 'ws'])
    for (const [how, end] of Object.entries(ends)) {
      await end(await connect(n1, { over, will: { topic: t, payload: `${over} ${how}` } }));
      assert.equal((await watcher.take('publish')).text, `${over} ${how}`);
    }
});

conforms('a client of TLS or WebSocket may publish and close at once', '', '', async ({ t, connect, open }) => {
  const watcher = await connect(n2);
  await watcher.subscribe(t);
  for (const over of ['tls', 'ws']) {
    const client = await open(n1, { over });
    client.send(client.connectPacket({ will: { topic: t, payload: 'will' } }));
    for (const payload of ['one', 'two']) client.send({ cmd: 'publish', topic: t, payload });
    client.send({ cmd: 'disconnect' });
    if (over === 'ws') client.socket.close(1000);
    else client.socket.end();
    assert.deepEqual((await watcher.messages(2)).map((m) => m.text), ['one', 'two'], over);
  }
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), []);
});

conforms('the server chooses the subprotocol mqtt', 'MQTT-6.0.0-4', 'MQTT-6.0.0-4', async () => {
  for (const offered of [['mqtt'], ['other', 'mqtt']]) {
    const socket = new WebSocket(mqttUrl(n1, 'ws'), offered);
    await within('the WebSocket opens', 10_000, once(socket, 'open'));
    assert.equal(socket.protocol, 'mqtt');
    socket.terminate();
  }
});

conforms('packets need not end where frames do', 'MQTT-6.0.0-2', 'MQTT-6.0.0-2', async ({ version, t, open }) => {
  for (const [size, fragments] of [[1, false], [7, false], [7, true], [1000, false]]) {
    const client = await open(n1, { over: 'ws' });
    const topic = `${t}/${size}/${fragments}`;
    const stream = Buffer.concat([
      client.connectPacket(),
      { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 0 }] },
      { cmd: 'publish', topic, payload: 'a\nb'.repeat(50) },
    ].map((packet) => encode(packet, version)));
    client.socket.send(Buffer.alloc(0));
    for (let at = 0; at < stream.length; at += size) {
      client.socket.send(stream.subarray(at, at + size), { fin: !fragments || at + size >= stream.length });
      if (at === 0) client.socket.ping();
    }
    assert.equal((await client.take('publish')).text, 'a\nb'.repeat(50));
  }
});

conforms('a text frame ends the connection', 'MQTT-6.0.0-1', 'MQTT-6.0.0-1', async ({ t, connect }) => {
  const client = await connect(n1, { over: 'ws' });
  client.socket.send(encode({ cmd: 'publish', topic: t, payload: 'text' }, client.version), { binary: false });
  await client.closed();
});

story('plain MQTT at the TLS port gets a line with its address', async () => {
  net.connect(n2.ports.mqtts, '127.0.0.1').on('error', () => {}).write(encode({ cmd: 'connect', clientId: 'plain' }, 4));
  await n2.logged(/tls_refused .* from=127\.0\.0\.1 port=mqtt /);
});

story('TLS keeps to a maximum fragment length, which small devices ask for', async () => {
  const args = ['s_client', '-connect', `127.0.0.1:${n1.ports.mqtts}`, '-tls1_2', '-maxfraglen', '1024', '-tlsextdebug'];
  const { stdout } = await within('openssl ends', 10_000, run('openssl', args, { input: '' }).exited);
  assert.match(stdout, /TLS server extension "max fragment length"/);
});

conforms('a message of the HTTP API has the QoS of the subscription, and may be retained', '', '', async ({ t, connect }) => {
  const client = await connect(n1);
  for (const qos of [0, 1, 2]) {
    await client.subscribe(`${t}/live`, { qos });
    await call(n2, 'publish', { channel: channelOf(`${t}/live`), data: { qos }, tags: { qos: '0' } });
    const m = await client.take('publish');
    assert.deepEqual([m.topic, m.text, m.qos, m.retain], [`${t}/live`, `{"qos":${qos}}`, qos, false]);
  }
  await call(n1, 'publish', { channel: channelOf(`${t}/kept`), b64data: 'AP8=', retain: true });
  await client.subscribe(`${t}/kept`);
  assert.deepEqual((await messagesUntilNow(client, client, `${t}/kept`)).map((m) => [m.payload, m.retain]), [[bytes(0, 0xff), true]]);
});

conforms('event streams and the history have what MQTT publishes, without its properties', '', '', async ({ version, t, connect }) => {
  const device = await connect(n1);
  const channel = channelOf(`${t}/temp`);
  await device.publish(`${t}/temp`, '{"c":20}', { retain: true });
  const stream = eventStream(`${n2.url}/events/${encodeURIComponent(channel)}`);
  await until('the retained message arrives', 10_000, () => stream.events.length === 1);
  await device.publish(`${t}/temp`, '{"c":21}', { qos: 2, ...(version === 5 && { properties: { userProperties: { a: 'b' } } }) });
  await device.publish(`${t}/temp`, 'ON');
  await until('the live messages arrive', 10_000, () => stream.events.length === 3);
  stream.close();
  assert.deepEqual(stream.events.map((event) => event.data), ['{"c":20}', '{"c":21}', '"ON"']);
  const { publications } = await call(n2, 'history', { channel, limit: 10 });
  assert.deepEqual(publications.slice(0, 2).map((p) => [p.data, p.tags]), [[{ c: 20 }, undefined], [{ c: 21 }, undefined]]);
});
