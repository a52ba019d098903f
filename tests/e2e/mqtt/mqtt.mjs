// MQTT in brief: clients at different peers exchange messages, retained messages and wills.
import assert from 'node:assert/strict';
import { call } from '../lib/http.mjs';
import { channelOf, startMqtt } from '../lib/mqtt.mjs';
import { conforms } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';

const [n1, n2, n3] = (await startMqtt()).peers;

story('a peer logs where it listens for MQTT', async () => {
  assert.match(await n1.logged(/ mqtt_listener key=mqtt.listen /), new RegExp(` address=127.0.0.1:${n1.ports.mqtt}\\b`));
});

conforms('a device is seen from another peer until its will', 'MQTT-3.1.2-8', 'MQTT-3.1.2-8', async ({ t, connect }) => {
  const watcher = await connect(n1, { over: 'ws' });
  assert.deepEqual(await watcher.subscribe(`${t}/#`, { qos: 2 }), [2]);
  const device = await connect(n2, { will: { topic: `${t}/state`, payload: 'offline', qos: 1, retain: true } });
  await device.publish(`${t}/state`, 'online', { retain: true });
  for (const qos of [0, 1, 2]) await device.publish(`${t}/temp`, `2${qos}.5`, { qos });
  const seen = async (client, count) => (await client.messages(count)).map((m) => [m.topic, m.text, m.qos, m.retain]);
  assert.deepEqual(await seen(watcher, 4), [
    [`${t}/state`, 'online', 1, false],
    [`${t}/temp`, '20.5', 0, false],
    [`${t}/temp`, '21.5', 1, false],
    [`${t}/temp`, '22.5', 2, false],
  ]);

  await device.subscribe(`${t}/command`, { qos: 1 });
  await call(n3, 'publish', { channel: channelOf(`${t}/command`), data: { off: true } });
  assert.deepEqual(await seen(device, 1), [[`${t}/command`, '{"off":true}', 1, false]]);
  await watcher.messages(1);

  device.drop();
  assert.deepEqual(await seen(watcher, 1), [[`${t}/state`, 'offline', 1, false]]);
  const late = await connect(n1);
  await late.subscribe(`${t}/+`, { qos: 1 });
  assert.deepEqual(await seen(late, 1), [[`${t}/state`, 'offline', 1, true]]);
});
