// An exported record has the time of day, although its group's clock began at a wrong one.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { LIBRARY, setClock } from '../../chaos/skew.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { holderOf, SOON, startRoutes } from '../lib/routes.mjs';

const kafka = await startKafka();

story('after a first boot two hours ahead, records have the time of their publish', async () => {
  const clock = join(scratchDir(), 'clock');
  setClock(clock, 7200);
  const env = { LD_PRELOAD: LIBRARY, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_NO_CACHE: '1', FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  const config = { client: { insecure: true }, store: { dir: scratchDir() } };
  // The first boot is without Kafka, because librdkafka's timed waits escape libfaketime.
  await (await startMqtt({ peers: 1, env, config })).peers[0].terminate();

  const route = { name: 'alarms', filter: 'cars/#', topic: await kafka.createTopic('alarms') };
  const { peers } = await startRoutes(kafka.bootstrap, { to_kafka: [route] }, { peers: 1, config });
  await holderOf(peers, route.name);
  const before = Date.now();
  await (await mqttClient(peers[0])).publish('cars/7/alarm', 'low');
  const after = Date.now();
  const [{ time }] = await kafka.consume(route.topic, { count: 1, timeout: SOON / 1000 });
  assert.ok(time > before - 2000 && time < after + 2000, `${time} is not from ${before} to ${after}`);
});
