// A peer at a guarded Kafka: TLS, SCRAM, and no rights but READ and DESCRIBE. Its history is so short that
// a client's old messages have to come from Kafka again.
import assert from 'node:assert/strict';
import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { bundle } from '../lib/env.mjs';
import { eventStream } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { mqttClient } from '../lib/mqtt.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { holderOf, startRoutes } from '../lib/routes.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 30_000;

// Debian 12's librdkafka cannot log in to Kafka 4 with SCRAM.
const kafka = await startKafka({ version: bundle ? undefined : '3.9.2', sasl: true, tls: true, acl: true });
if (!kafka.own) {
  console.log('KAFKA_BOOTSTRAP is set: its users are not ours');
  process.exit(77);
}
await kafka.createTopic('prices');
await kafka.changeTopic('allow', 'prices', { to: 'read,describe' });
const cluster = await startCluster({
  peers: 1,
  dev: true,
  config: `
kafka:
  brokers: ["${kafka.sasl_tls}"]
  topics: [prices]
  librdkafka:
    security.protocol: sasl_ssl
    ssl.ca.location: ${kafka.ca}
    sasl.mechanisms: SCRAM-SHA-512
    sasl.username: ${kafka.user}
    sasl.password: ${kafka.password}
namespaces: [{name: /, history_size: 3}]
`,
});
const [peer] = cluster.peers;

story('a client gets old records and new ones without a seam', async () => {
  const values = Array.from({ length: 21 }, (_, i) => `${i}`);
  const say = (some) => kafka.produce('prices', some.map((value) => ({ key: 'k', value })));
  const url = `${peer.url}/events?channel=/prices/k`;
  await until('it reads', SOON, async () => (await peer.readyz()).json().kafka === 'ok');
  const first = eventStream(url);
  const id = await until('it has a position', SOON, () => first.id);
  first.close();
  await say(values.slice(0, -1));
  await until('the peer has read them', SOON, async () => /kafka_position.* 20\n/.test(await peer.metrics()));
  const back = eventStream(`${url}&last_event_id=${encodeURIComponent(id)}`);
  await say(values.slice(-1));
  await until('it has all', SOON, () => {
    assert.equal(back.events.length, values.length, back.text);
    return true;
  });
  assert.deepEqual(back.events.map(({ data }) => `${JSON.parse(data).data}`), values);
  assert.match(await peer.metrics(), /^dunlin_kafka_refills_total [1-9]/m);
  back.close();
});

story('an export that is taken while its CA file is missing says so, and starts when the file is back', async () => {
  const [topic, ca] = [await kafka.createTopic('alarms'), join(scratchDir(), 'ca.pem')];
  await kafka.changeTopic('allow', topic, { to: 'write,describe' });
  copyFileSync(kafka.ca, ca);
  const librdkafka = {
    'security.protocol': 'sasl_ssl', 'ssl.ca.location': ca, 'sasl.mechanisms': 'SCRAM-SHA-512',
    'sasl.username': kafka.user, 'sasl.password': kafka.password,
  };
  const routes = { to_kafka: [{ name: 'alarms', filter: 'alarms/#', topic }] };
  const { peers } = await startRoutes(kafka.sasl_tls, routes, { config: { kafka: { librdkafka } } });
  const first = await holderOf(peers, 'alarms');
  await (await mqttClient(first)).publish('alarms/1', 'before');
  await kafka.consume(topic, { count: 1, timeout: SOON / 1000 });
  rmSync(ca);
  await first.kill();
  const next = await holderOf(peers, 'alarms');
  await (await mqttClient(next)).publish('alarms/1', 'meanwhile');
  await until('the finding names the cause', SOON, async () =>
    (await next.status()).health.findings.some((f) => f.code === 'route_stalled' && /ssl\.ca\.location/.test(f.reason)), { every: 200 });
  copyFileSync(kafka.ca, ca);
  await until('the message is exported', SOON, async () => (await kafka.consume(topic)).some((r) => r.value === 'meanwhile'), { every: 200 });
});
