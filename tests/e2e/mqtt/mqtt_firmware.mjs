// Firmware that cannot change: it repeats refused publishes, offers an old subprotocol, or has a slow radio.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import WebSocket from 'ws';
import { full } from '../lib/env.mjs';
import { encode, mqttClient, mqttSocket, mqttUrl, startMqtt } from '../lib/mqtt.mjs';
import { textsUntilNow } from '../lib/mqtt_statements.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { sleep } from '../lib/wait.mjs';

const login = { username: 'meter', password: 'password-of-meter' };
const users = { meter: { password: login.password, acl: { publish: ['meters/#'], subscribe: ['meters/#'] } } };
const start = (mqtt, store) => startMqtt({ peers: 1, config: { workers: 3, store: { max_message_size: '4KiB', ...store }, mqtt: { users, ...mqtt } } });
const meter = (peer, clientId, fields) => mqttClient(peer, { version: 4, clean: false, clientId, ...login, ...fields });

const REFUSED = {
  forbidden: { topic: 'debug', payload: 'x' },
  long: { topic: `meters/${'x'.repeat(250)}`, payload: 'x' },
  large: { topic: 'meters/picture', payload: 'x'.repeat(20_000) },
  event: { topic: 'meters/events', payload: 'x' },
};

async function expectClose(client, message) {
  client.send({ cmd: 'publish', qos: 1, messageId: 1, ...message });
  assert.deepEqual(await client.closed(), []);
}

story('a publish that can never succeed is acknowledged and dropped, and what follows it arrives', async () => {
  const { peers: [n1] } = await start({ events_topic: REFUSED.event.topic });
  const office = await mqttClient(n1, login);
  await office.subscribe(['meters/reading', 'meters/picture', 'meters/last']);
  let drops = 0;
  for (const [name, message] of Object.entries(REFUSED))
    for (const [qos, over, version] of [[1, 'tcp', 4], [2, 'tcp', 4], [1, 'ws', 4], [1, 'tcp', 3]]) {
      const id = `${name}-${qos}-${over}-${version}`;
      const device = await meter(n1, id, { over, version, ...(version === 3 && { protocolId: 'MQIsdp' }) });
      device.send({ cmd: 'publish', ...message });
      const codes = await Promise.all([device.publish(message.topic, message.payload, { qos }), device.publish('meters/reading', id, { qos })]);
      assert.deepEqual(codes, [0, 0]);
      assert.deepEqual(await textsUntilNow(office, device, 'meters/last'), [id]);
      await n1.logged(new RegExp(` warning mqtt_dropped client="${id}" user="meter" `));
      drops++;
    }
  assert.match(await n1.metrics(), new RegExp(`^dunlin_mqtt_dropped_total ${drops}$`, 'm'));
  assert.match(await n1.metrics(), new RegExp(`^dunlin_mqtt_refused_total ${2 * drops}$`, 'm'));

  // A packet may arrive in pieces that end within its topic.
  const slow = await meter(n1, 'slow');
  const packet = encode({ cmd: 'publish', qos: 1, messageId: 7, ...REFUSED.large }, 4);
  slow.send(packet.subarray(0, 9));
  await office.ping();
  slow.send(packet.subarray(9));
  await slow.take('puback', { messageId: 7 });

  for (let i = 0; i < 2; i++) assert.equal(await (await meter(n1, 'new', { version: 5 })).publish('debug', 'x'), 0x87);
});

story('a publish that breaks the standard closes one connection, and its repeat blocks nothing', async () => {
  const { peers: [n1] } = await start();
  const invalid = ['meters/+', 'meters/7\n', ''].map((topic) => ({ topic, payload: 'x' }));
  for (const [version, messages] of [[4, invalid], [5, [...invalid, REFUSED.large]]])
    for (const message of messages)
      for (const [qos, reply] of [[1, 'puback'], [2, 'pubrec']]) {
        const packet = { cmd: 'publish', qos, messageId: 99, ...message };
        const first = await meter(n1, 'broken', { version });
        first.send(packet);
        await first.closed();
        const again = await meter(n1, 'broken', { version });
        again.send({ ...packet, dup: true });
        assert.equal((await again.take(reply, { messageId: 99 })).reasonCode >= 0x80, version === 5);
        assert.equal(await again.publish('meters/reading', 'x'), 0);
        await again.disconnect();
      }
});

story('a refusal that may pass is never acknowledged', async () => {
  const { peers: [n1] } = await start({}, { state_memory: '1KiB' });
  await (await mqttClient(n1, login)).publish('meters/first', 'x'.repeat(3000), { retain: true });
  for (let i = 0; i < 3; i++)
    await expectClose(await meter(n1, 'full', { clean: true }), { topic: 'meters/state', payload: 'x'.repeat(3000), retain: true });
  await n1.logged(/mqtt_refused client="full" .*no memory is left/);
});

story('with mqtt.drop_refused off, each refusal closes', async () => {
  const { peers: [n1] } = await start({ drop_refused: false, events_topic: REFUSED.event.topic });
  for (const message of Object.values(REFUSED))
    for (const dup of [false, true]) await expectClose(await meter(n1, 'strict'), { ...message, dup });
});

story('WebSocket takes the subprotocol of MQTT 3.1, and prefers the present one', async () => {
  const { peers: [n1] } = await start();
  for (const [offers, chosen] of [[['mqttv3.1'], 'mqttv3.1'], [['mqttv3.1', 'mqtt'], 'mqtt']]) {
    const socket = new WebSocket(mqttUrl(n1, 'ws'), offers);
    await once(socket, 'open');
    assert.equal(socket.protocol, chosen);
    socket.send(encode({ cmd: 'connect', protocolId: 'MQIsdp', protocolVersion: 3, clientId: 'old', ...login }, 3));
    assert.deepEqual([...(await once(socket, 'message'))[0]], [0x20, 2, 0, 0]);
    socket.terminate();
  }
});

story('a slow radio has time for its handshake and its CONNECT, and a silent connection still ends', async () => {
  const SLOW_MS = 12_000; // A browser gets 10 s.
  const cluster = await startMqtt({ peers: 1, tls: makeCertificate(scratchDir()) });
  const [n1] = cluster.peers;
  const unencrypted = (port) => mqttSocket({ name: n1.name, ports: { mqtt: port } });
  const [plain, silent, ...links] = await Promise.all([n1.ports.mqtt, n1.ports.mqtt, n1.ports.mqtts, n1.ports.client].map(unencrypted));
  const web = await mqttSocket(n1, { over: 'ws' });
  await sleep(SLOW_MS);
  for (const client of [plain, web]) assert.equal((await client.connect()).code, 0);
  for (const link of links) assert.ok(!link.isClosed, 'a handshake is cut off');
  for (const client of full ? [silent, ...links] : []) await client.closed(60_000);
});

if (full)
  story('a device in a tunnel stays connected within its keep alive', async () => {
    const { peers: [n1] } = await startMqtt({ peers: 1 });
    const [office, tracker] = [await mqttClient(n1), await mqttClient(n1, { keepalive: 1200 })];
    await tracker.subscribe('commands');
    const nft = (command) => execFileSync('nft', [command]);
    nft(`add table ip tunnel; add chain ip tunnel c { type filter hook input priority 0; }; add rule ip tunnel c tcp dport ${tracker.socket.localPort} drop`);
    await office.publish('commands', 'report');
    await sleep(50_000); // Other clients are dropped after 45 s.
    nft('delete table ip tunnel');
    assert.equal((await tracker.take('publish', { ms: 130_000 })).text, 'report');
  });
