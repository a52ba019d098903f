// A peer at a Kafka that has only IPv6, and advertises its address and no name. The history is so short that a client's old
// messages have to come from Kafka again, so the consumer, the producer and the backfill's consumer all connect.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlindWithHosts } from '../lib/hosts.mjs';
import { eventStream } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { Cluster, scratchDir, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 30_000;

const kafka = await startKafka({ host: '::1', tls: true });
if (!kafka.own) {
  console.log('KAFKA_BOOTSTRAP is set: its address is not ours to choose');
  process.exit(77);
}

const TLS = `{security.protocol: ssl, ssl.ca.location: "${kafka.ca}"}`;

async function startPeer(brokers, topic, settings) {
  const config = `
kafka: {brokers: ["${brokers}"], topics: [${topic}], librdkafka: ${settings}}
namespaces: [{name: /, history_size: 3, kafka_direction: both}]
`;
  const cluster = await new Cluster({ peers: 1, dev: true, config }).plan();
  if (brokers.startsWith('localhost')) {
    const dir = scratchDir();
    writeFileSync(join(dir, 'hosts'), '::1 localhost\n');
    cluster.peers[0].program = dunlindWithHosts(dir, join(dir, 'hosts'));
  }
  return (await cluster.start()).peers[0];
}

story('with TLS, the log says that the first broker needs a name', async () => {
  const peer = await startPeer(kafka.tls, 'any', TLS);
  await peer.logged(/ kafka_tls_failed .*remedy="give kafka\.brokers by name/, SOON);
});

for (const [name, brokers, settings] of [
  ['plain', kafka.bootstrap, '{}'],
  ['tls', kafka.tls.replace('[::1]', 'localhost'), TLS],
])
  story(`${name}: a peer writes, reads and backfills over IPv6`, async () => {
    if (name === 'tls' && process.getuid() !== 0) return console.log('skipped: only root may replace /etc/hosts for a process');
    await kafka.createTopic(name);
    const peer = await startPeer(brokers, name, settings);
    const channel = `/${name}/k`;
    await until('it reads', SOON, async () => (await peer.readyz()).json().kafka === 'ok');
    const first = eventStream(`${peer.url}/events?channel=${channel}`);
    const id = await until('it has a position', SOON, () => first.id);
    const values = Array.from({ length: 20 }, (_, i) => i);
    for (const data of values) {
      const response = await fetch(`${peer.url}/api/publish`, { method: 'POST', body: JSON.stringify({ channel, data }) });
      assert.equal((await response.json()).error, undefined);
    }
    await until('the live client has all', SOON, () => first.events.length === values.length);
    first.close();
    const back = eventStream(`${peer.url}/events?channel=${channel}&last_event_id=${encodeURIComponent(id)}`);
    await until('the returning client has all', SOON, () => back.events.length === values.length);
    assert.deepEqual(back.events.map(({ data }) => JSON.parse(data).data), values);
    assert.match(await peer.metrics(), /^dunlin_kafka_refills_total [1-9]/m);
    back.close();
  });
