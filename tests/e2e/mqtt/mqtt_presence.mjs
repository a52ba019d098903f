// Who is online: connection events, and wills through a peer's death and through a rolling restart.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { channelOf, mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { CONFIG, insistentClient, range } from '../lib/mqtt_faults.mjs';
import { story } from '../lib/peers.mjs';
import { sleep, until } from '../lib/wait.mjs';

const EVENTS = '$SYS/connections';
const willOf = (name) => ({ topic: `status/${name}`, payload: 'offline', qos: 1, retain: true });

/** Follows the events and the statuses at @peer. Both `events` and `statuses` return a device's list. */
async function watch(peer) {
  const lists = new Map();
  const listOf = (key) => lists.get(key) ?? lists.set(key, []).get(key);
  const onMessage = ({ topic, text }) => {
    if (topic !== EVENTS) return listOf(topic).push(text);
    const { event, client_id: id, reason } = JSON.parse(text);
    return listOf(id).push(reason ?? event);
  };
  const client = await mqttClient(peer, { onMessage, clean: false, properties: { sessionExpiryInterval: 600 } });
  await client.subscribe([EVENTS, 'status/#'], { qos: 1 });
  return {
    events: listOf,
    statuses: (name) => listOf(`status/${name}`),
    async catchUp() {
      const count = listOf('status/mark').length;
      await client.publish('status/mark', '');
      await until('the watcher is current', 60_000, () => listOf('status/mark').length > count);
    },
  };
}

story('events name each end of a connection, and nobody else publishes to their topic', async () => {
  const cluster = await startMqtt({ edges: 2, config: { ...CONFIG, mqtt: { events_topic: EVENTS } } });
  const { peers: [n1, n2], edges: [e1, e2] } = cluster;
  const watcher = await watch(n1);
  const expected = ['disconnect', 'connection_lost', 'keep_alive', 'refused', 'operator', 'taken_over', 'peer_stopped', 'peer_died'];
  const connect = (peer, fields) => insistentClient(peer, { version: 4, clientId: 'd', clean: false, ...fields });
  const ends = (count) => until(`${count} events`, 30_000, () => watcher.events('d').length >= 2 * count);

  await (await connect(n2)).disconnect();
  (await connect(e1)).drop();
  await ends(2);
  await connect(n2, { keepalive: 1 });
  await ends(3);
  const forger = await connect(n2);
  await forger.publish(EVENTS, '{"event":"forged","client_id":"d"}');
  forger.send({ cmd: 'publish', topic: 'malformed/#', payload: '' });
  await ends(4);
  await connect(n2);
  await call(n1, 'sessions_remove', { user: '', client_id: 'd' });
  await connect(n2);
  await connect(e1);
  await e1.terminate();
  await connect(e2);
  await e2.kill();
  await ends(expected.length);
  assert.deepEqual(watcher.events('d'), expected.flatMap((reason) => ['connected', reason]));

  assert.equal((await (await mqttSocket(n1)).connect({ will: { topic: EVENTS, payload: '{}' } })).code, 0x87);
  assert.equal((await api(n1, 'publish', { channel: channelOf(EVENTS), data: {} })).json().error.code, 103);

  e1.extra = ['--set', 'mqtt.events_topic=other'];
  await e1.start().ready();
  await until('the difference is reported', 30_000, async () => (await n1.status()).namespaces_differ);
});

story('after a kill, a device that is back under a new client id stays online', async () => {
  const { peers: [n1, n2, n3] } = await startMqtt({ config: CONFIG });
  const watcher = await watch(n3);
  const come = async (peer, name) => {
    const client = await insistentClient(peer, { version: 4, will: willOf(name) });
    await client.publish(`status/${name}`, 'online', { retain: true });
  };
  await Promise.all([come(n1, 'back'), come(n1, 'gone')]);
  await n1.kill();
  await come(n2, 'back');
  n1.start();
  await until('the true will', 30_000, () => watcher.statuses('gone').includes('offline'));
  await until('only two sessions are left', 30_000, async () => /^dunlin_mqtt_sessions 2$/m.test(await n3.metrics()));
  await watcher.catchUp();
  assert.deepEqual(watcher.statuses('back'), ['online', 'online']);
  const late = await mqttClient(n2);
  await late.subscribe(['status/back', 'status/gone']);
  assert.deepEqual((await late.messages(2)).map((m) => `${m.topic} ${m.text}`).sort(), ['status/back online', 'status/gone offline']);
});

story('after a stall of a voter or an edge, a device that is back under a new client id stays online', async () => {
  const { peers: [n1, n2, n3], edges: [e1] } = await startMqtt({ edges: 1, config: CONFIG });
  const watcher = await watch(n3);
  const come = async (peer, name) => {
    const client = await insistentClient(peer, { version: 4, will: willOf(name) });
    await client.publish(`status/${name}`, 'online', { retain: true });
    return client;
  };
  for (const peer of [e1, n1]) {
    const [back, gone] = [`back-${peer.name}`, `gone-${peer.name}`];
    const clients = [await come(peer, back), await come(peer, gone)];
    peer.signal('SIGSTOP');
    await sleep(1300); // A worker cannot tell a shorter stall from the pause between its ticks.
    for (const client of clients) client.drop();
    await come(n2, back);
    peer.signal('SIGCONT');
    await until('the true will', 30_000, () => watcher.statuses(gone).includes('offline'));
    const sessions = new RegExp(`^dunlin_mqtt_sessions ${peer === e1 ? 2 : 3}$`, 'm');
    await until('the old sessions have ended', 30_000, async () => sessions.test(await n3.metrics()));
    await watcher.catchUp();
    assert.deepEqual(watcher.statuses(back), ['online', 'online']);
  }
});

story('with mqtt.will_grace, a rolling restart fires no false will, and every true one', async () => {
  const [count, graceS] = pick([100, 15], [400, 8], [10_000, 60]);
  const cluster = await startMqtt({ edges: 1, config: { ...CONFIG, mqtt: { will_grace: `${graceS}s`, events_topic: EVENTS } } });
  const watcher = await watch(cluster.edges[0]);
  let isRunning = true;

  // Every tenth device dies when its peer closes it, and one in four takes a new client id each time.
  const devices = range(count).map((i) => ({ name: `d${i}`, turn: i, dies: i % 10 === 0, isNameless: i % 4 === 1, clean: i % 4 !== 2 }));
  async function live(device) {
    while (isRunning) {
      const client = await mqttSocket(cluster.peers[device.turn++ % 3], { version: 4 }).catch(() => {});
      try {
        await client.connect({ clientId: device.isNameless ? undefined : device.name, clean: device.clean, will: willOf(device.name) });
        await client.publish(`status/${device.name}`, 'online', { retain: true });
        device.client = client;
        await client.closed(3_600_000);
        if (device.dies) return;
      } catch {
        client?.drop();
        await sleep(50);
      }
    }
  }
  const isOnline = (device) => device.client?.isClosed === false;
  try {
    for (let first = 0; first < count; first += 500) {
      const batch = devices.slice(first, first + 500);
      batch.forEach(live);
      await until('the devices are online', 60_000, () => batch.every(isOnline));
    }
    for (const peer of cluster.peers) {
      await peer.terminate(60_000);
      await peer.start().ready(60_000);
      await until('the devices are back', 60_000, () => devices.every((device) => device.dies || isOnline(device)));
    }
    const living = devices.filter((device) => !device.dies);
    const sessions = new RegExp(`^dunlin_mqtt_sessions ${living.length + 1 + devices.filter((d) => d.dies && !d.clean).length}$`, 'm');
    await until('the true wills', (graceS + 30) * 1000, () => devices.every((d) => !d.dies || watcher.statuses(d.name).includes('offline')), { every: 200 });
    await until('no will waits', (graceS + 30) * 1000, async () => sessions.test(await cluster.peers[0].metrics()), { every: 200 });
    await watcher.catchUp();
    for (const { name, dies, isNameless } of devices) {
      assert.equal(watcher.statuses(name).filter((status) => status === 'offline').length, Number(dies), name);
      const events = watcher.events(name);
      assert.ok(isNameless || (events.length % 2 === Number(!dies) && events.every((event, i) => (event === 'connected') === (i % 2 === 0))), `${name}: ${events}`);
    }

    // A device that breaks by itself gets no grace.
    isRunning = false;
    const began = performance.now();
    living[0].client.drop();
    await until('its will', graceS * 1000, () => watcher.statuses(living[0].name).includes('offline'));
    console.log(`${count} devices, ${count - living.length} true wills; a broken connection's came after ${Math.round(performance.now() - began)} ms`);
  } finally {
    isRunning = false;
    for (const device of devices) device.client?.drop();
  }
});
