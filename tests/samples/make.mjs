// Makes the sample of the release whose programs are in DUN_BIN; see README.md.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { checkStore, diskCluster } from '../e2e/lib/disk.mjs';
import { dunlin } from '../e2e/lib/env.mjs';
import { call } from '../e2e/lib/http.mjs';
import { startKafka } from '../e2e/lib/kafka.mjs';
import { story } from '../e2e/lib/peers.mjs';
import { until } from '../e2e/lib/wait.mjs';
import { MQTT_FLAGS, makeBacklogs, makeMqttState } from './mqtt_state.mjs';
import { createTopics, makeRouteState, publishReading, routeFlags } from './route_state.mjs';

const CHANNELS = ['plain', 'keyed', 'versioned', 'tagged', 'removed', 'state:door', '@iot:1/temp', '@iot:2/temp'];
const NAMESPACES = ['state', '@iot'].flatMap((name) =>
  ['last_value=true', 'history_size=100', 'history_ttl=260000h'].flatMap((it) => ['--set', `namespaces.${name}.${it}`]),
);

async function publishEachKind(peer, n) {
  await call(peer, 'publish', { channel: 'plain', data: { n, text: 'grüß' } });
  await call(peer, 'publish', { channel: 'keyed', data: n, idempotency_key: `key-${n}` });
  await call(peer, 'publish', { channel: 'versioned', data: n, version: n, version_epoch: 'e' });
  await call(peer, 'publish', { channel: 'tagged', data: n, tags: { colour: 'red' } });
  for (const channel of ['state:door', '@iot:1/temp', '@iot:2/temp']) await call(peer, 'publish', { channel, data: n });
  await call(peer, 'publish', { channel: 'removed', data: n });
  await call(peer, 'history_remove', { channel: 'removed' });
}

story('a directory with each kind of message and MQTT state in a snapshot and in the log, and a change of voters', async () => {
  const extra = [...NAMESPACES, ...MQTT_FLAGS];
  const kafka = await startKafka();
  await createTopics(kafka);
  const small = ['--set', 'store.max_memory=8MiB', '--set', 'store.max_message_size=64KiB'];
  const cluster = await (await diskCluster({ extra: [...small, ...extra, ...routeFlags(kafka.bootstrap)] })).start();
  const [n1, n2] = cluster.peers;
  await publishEachKind(n1, 1);
  await publishEachKind(n2, 2);
  await makeRouteState(cluster.peers, kafka);
  await publishReading(n1, 'snapshot');
  await makeBacklogs(n1, 'snapshot');
  await makeMqttState(n2, 'snapshot');
  await until('the log was replaced by snapshots', 60_000, async () => {
    await call(n1, 'publish', { channel: 'filler', data: 'x'.repeat(60_000), skip_history: true });
    return /^dunlin_disk_snapshots_total 64$/m.test(await n1.metrics());
  });
  await publishEachKind(n2, 3);
  execFileSync(dunlin, ['voters', 'set', 'n1', '--server', n1.url]);
  await publishEachKind(n1, 4);
  await publishReading(n1, 'log');
  await makeBacklogs(n1, 'log');
  await makeMqttState(n2, 'log');
  const histories = {};
  for (const channel of CHANNELS) histories[channel] = await call(n1, 'history', { channel, limit: 100 });
  await n2.pause(); // its clients stay connected, so their wills are in the files
  await n1.terminate();
  const check = await checkStore(n1.dir);
  const places = ['snapshot', 'log'];
  const expected = { extra, check, histories, mqtt: places, backlogs: places, routes: places };
  writeFileSync(join(n1.dir, 'expected.json'), `${JSON.stringify(expected, null, 2)}\n`);
  const [, version] = execFileSync(dunlin, ['--version'], { encoding: 'utf8' }).split(/\s/);
  const sample = fileURLToPath(new URL(`${version}.tar.gz`, import.meta.url));
  execFileSync('tar', ['-C', n1.dir, '--owner=0', '--group=0', '-czf', sample, '.']);
  execFileSync(dunlin, ['store', 'backup', n1.dir, `${n1.dir}.backup`]);
  writeFileSync(sample.replace('.tar.gz', '.backup.gz'), gzipSync(readFileSync(`${n1.dir}.backup`)));
});
