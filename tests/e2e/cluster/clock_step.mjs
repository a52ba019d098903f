// Setting the wall clock affects neither the timers of the peer ports (transport/link/nng/link_clock.c), nor any expiry.
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { join } from 'node:path';
import { LIBRARY, setClock } from '../../chaos/skew.mjs';
import { useDirectory } from '../lib/disk.mjs';
import { dunlin } from '../lib/env.mjs';
import { call, eventStream } from '../lib/http.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { Cluster, run, scratchDir, startCluster, startOrPrintLogs, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const HOUR_S = 3600;

const clock = join(scratchDir(), 'clock');
setClock(clock, 0);
const env = { LD_PRELOAD: LIBRARY, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_NO_CACHE: '1', FAKETIME_DONT_FAKE_MONOTONIC: '1' };
const { peers: [first, ...others] } = await startCluster({ env });

/** Sends @text to each peer port of the others, and waits until they have closed those connections. */
function strangers(text) {
  const visit = (port) =>
    new Promise((resolve) => connect({ host: '127.0.0.1', port }).on('error', () => {}).on('close', resolve).resume().write(text));
  const ports = others.flatMap((peer) => [peer.ports.gossip, peer.ports.replication]);
  return within('the strangers are sent away', 20_000, Promise.all(ports.map(visit)));
}

story('after the clock is set back, peers get in and silent strangers are sent away', async () => {
  await strangers('no greeting'); // now the listeners rest for 100 ms
  setClock(clock, -HOUR_S);
  await first.terminate(); // libfaketime leaves files behind if it is killed
  assert.deepEqual(first.log.filter((line) => line.includes(' link_stuck ')), []);
  await first.start();
  await first.ready();
  const logged = Date.parse(first.log.findLast((line) => /^\d{4}-/.test(line)).split(' ')[0]);
  assert.ok(Date.now() - logged >= HOUR_S * 1000, 'the clock of the peers was not set back');
  await strangers('');
});

story('an MQTT message expires by the time that has passed, however the clocks are set', async () => {
  const own = join(scratchDir(), 'clock');
  setClock(own, 0);
  const { all } = await startMqtt({ edges: 1, env: { ...env, FAKETIME_TIMESTAMP_FILE: own }, tree: { last_value: true } });
  const publisher = await mqttClient(all[0]);
  for (const step of [HOUR_S, -HOUR_S]) {
    setClock(own, step);
    await publisher.publish(`step${step}`, 'x', { retain: true, properties: { messageExpiryInterval: 600 } });
    for (const peer of all) {
      const client = await mqttClient(peer);
      await until(`the message ages at ${peer.name}`, 20_000, async () => {
        await client.subscribe(`step${step}`, { qos: 1 });
        const left = (await client.take('publish')).properties.messageExpiryInterval;
        assert.ok(left > 500, `only ${left} s are left at ${peer.name}`);
        return left < 600;
      }, { every: 200 });
    }
  }
});

story('after NTP has corrected all clocks, connection events have the time of day', async () => {
  const own = join(scratchDir(), 'event-clock');
  setClock(own, -HOUR_S);
  const config = { client: { insecure: true }, mqtt: { events_topic: 'events' } };
  const { peers, edges } = await startMqtt({ edges: 1, config, env: { ...env, FAKETIME_TIMESTAMP_FILE: own } });
  const events = [];
  const watcher = await mqttClient(peers[0], { onMessage: ({ payload }) => events.push(JSON.parse(payload)) });
  await watcher.subscribe('events', { qos: 1 });
  setClock(own, 0);
  const isRight = ({ time_ms: time }) => Math.abs(Date.now() - time) < 60_000;
  await until('the events of a device at an edge are right', 30_000, async () => {
    await (await mqttClient(edges[0])).disconnect();
    return events.length > 0 && isRight(events.at(-1));
  }, { every: 200 });
  await mqttClient(edges[0]);
  await edges[0].kill();
  assert.ok(isRight(await until('the primary ends its connection', 60_000, () => events.find(({ reason }) => reason === 'peer_died'))));
});

story('after NTP has corrected all clocks, messages have the time of day, and outlast a restart', async () => {
  const own = join(scratchDir(), 'slow-clock');
  setClock(own, -HOUR_S);
  const config = 'client: {insecure: true}\nnamespaces: [{name: "", history_size: 10, history_ttl: 5m}, {name: "@t", last_value: true}]';
  const cluster = await new Cluster({ edges: 1, config, env: { ...env, FAKETIME_TIMESTAMP_FILE: own } }).plan();
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  const { peers, all } = await startOrPrintLogs(cluster);
  const message = { channel: '@t:news', data: 1, retain: true, idempotency_key: 'first' };
  const before = Date.now();
  const { offset } = await call(peers[0], 'publish', message);
  const after = Date.now();
  const isRight = ({ time }) => time > before - 2000 && time < after + 2000;
  const expectTimes = async () => {
    for (const peer of all) {
      await until(`${peer.name} tells the time of day`, 20_000, async () => {
        const { publications } = await call(peer, 'history', { channel: '@t:news', limit: -1 });
        const { values } = await call(peer, 'values', { pattern: '@t:#' });
        return publications.length === 1 && isRight(publications[0]) && isRight(values[0]);
      });
    }
  };
  setClock(own, 0);
  await expectTimes();

  await Promise.all(peers.map((peer) => peer.terminate()));
  const salvaged = JSON.parse((await run(dunlin, ['store', 'salvage', peers[0].dir]).exited).stdout);
  assert.ok(isRight(salvaged), `salvage printed the time ${salvaged.time}`);
  await Promise.all(peers.map((peer) => peer.start().ready()));
  await expectTimes();
  assert.equal((await call(peers[1], 'publish', message)).offset, offset);

  for (const peer of all) {
    const stream = await eventStream(`${peer.url}/connection/uni_sse?cf_connect=${encodeURIComponent('{"subs":{"live":{}}}')}`).opened;
    await until('the client is subscribed', 20_000, () => stream.text.includes('"connect"'));
    const { offset: live } = await call(peer, 'publish', { channel: 'live', data: 2 });
    const [, time] = await until('the push arrives', 20_000, () => stream.text.match(new RegExp(`"offset":${live},"time":(\\d+)`)));
    assert.ok(Math.abs(Date.now() - time) < 60_000, `${peer.name} pushed the time ${time}`);
    stream.close();
  }
});
