// Setting the wall clock affects neither the timers of the peer ports (transport/link/nng/link_clock.c), nor MQTT's expiry.
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { join } from 'node:path';
import { LIBRARY, setClock } from '../../chaos/skew.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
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
