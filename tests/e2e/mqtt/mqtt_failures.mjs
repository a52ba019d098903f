// MQTT's wills and connections when a peer dies or freezes, when a fleet connects at once, and under the operator's tools.
import assert from 'node:assert/strict';
import { dunlin, pick } from '../lib/env.mjs';
import { total } from '../lib/idlers.mjs';
import { channelOf, MqttClient, mqttClient, mqttSocket, startMqtt, VERSIONS } from '../lib/mqtt.mjs';
import { CONFIG, insistentClient, primaryOf, range } from '../lib/mqtt_faults.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { succeeds } from '../lib/voters.mjs';
import { until, within } from '../lib/wait.mjs';

const statusOf = (id) => `status/${id}`;
const device = (id, i = 0) => ({
  version: VERSIONS[i % 2],
  clientId: id,
  will: { topic: statusOf(id), payload: 'offline', qos: 1, retain: true },
});

/** Subscribes to the status of all devices. `of(id)` lists the payloads that came for one device. */
async function watch(peer) {
  const texts = new Map();
  const of = (id) => texts.get(statusOf(id)) ?? [];
  const onMessage = ({ topic, text }) => texts.set(topic, [...(texts.get(topic) ?? []), text]);
  const client = await mqttClient(peer, { onMessage });
  assert.deepEqual(await client.subscribe(statusOf('+'), { qos: 1 }), [1]);
  let marks = 0;
  return {
    of,
    sees: (ids, text) => until(`${ids.length} devices are ${text}`, 60_000, () => ids.every((id) => of(id).at(-1) === text)),
    /** A subscription keeps the order of commits, so all that was committed before has arrived after this. */
    async catchUp() {
      const mark = `${client.clientId}-${++marks}`;
      assert.equal(await client.publish(statusOf(mark), 'now'), 0);
      await this.sees([mark], 'now');
    },
  };
}

async function comeOnline(peer, id, i) {
  const client = await insistentClient(peer, device(id, i));
  assert.equal(await client.publish(statusOf(id), 'online', { retain: true }), 0);
  return client;
}

/** Connects a few at a time, because a client that gives up on a slow CONNACK would cause a will of its own. */
async function allOnline(peer, ids) {
  const clients = [];
  for (let first = 0; first < ids.length; first += 200)
    clients.push(...(await Promise.all(ids.slice(first, first + 200).map((id, i) => comeOnline(peer, id, i)))));
  return clients;
}

const secondsSince = (begun) => ((performance.now() - begun) / 1000).toFixed(1);

story("a killed edge's wills arrive once each, although the primary dies while it publishes them", async () => {
  const { peers, edges: [doomed, other] } = await startMqtt({ edges: 2, config: CONFIG });
  const primary = await primaryOf(peers);
  const survivor = peers.find((peer) => peer !== primary);
  const watchers = [await watch(other), await watch(survivor)];
  const ids = range(pick(300, 400, 10_000)).map((i) => `d${i}`);
  const clients = await allOnline(doomed, ids);
  const bystander = await comeOnline(other, 'bystander');
  const [early, late] = [ids.slice(0, 20), ids.slice(20)];

  await doomed.kill();
  const begun = performance.now();
  await Promise.all(clients.map((client) => client.closed()));
  const back = await Promise.all(early.map((id, i) => comeOnline(other, id, i)));
  await until('the first will arrives', 60_000, () => watchers[0].of(late[0]).length > 1, { every: 1 });
  await primary.kill();
  for (const watcher of watchers) await watcher.sees(late, 'offline');
  console.log(`${late.length} wills had arrived ${secondsSince(begun)} s after the kill`);

  // If a record had stayed behind, the next connection with its client id would publish the will again.
  await doomed.start().ready();
  back.push(...(await allOnline(doomed, late)));
  for (const watcher of watchers) {
    await watcher.catchUp();
    for (const id of ids) assert.deepEqual(watcher.of(id), ['online', 'offline', 'online'], id);
    assert.deepEqual(watcher.of('bystander'), ['online']);
  }
  await Promise.all([bystander, ...back].map((client) => client.ping()));
});

story('a frozen edge and a frozen primary wake, and change nothing', async () => {
  const { peers, edges: [edge] } = await startMqtt({ edges: 1, config: CONFIG });
  const frozen = [edge, await primaryOf(peers)];
  const healthy = peers.find((peer) => !frozen.includes(peer));
  const watcher = await watch(healthy);
  // Some devices move at once, and the others stay until the cluster has given up on their peer.
  const devices = [];
  for (const peer of frozen)
    for (const moves of [true, false])
      for (const last of ['qos0', 'qos1', 'qos2', 'drop', 'disconnect', 'nothing'])
        for (const i of range(2)) {
          const id = `${peer.name}-${moves ? 'moves' : 'stays'}-${last}-${i}`;
          devices.push({ id, i, moves, last, old: await comeOnline(peer, id, i) });
        }
  const ids = devices.map(({ id }) => id);
  await watcher.sees(ids, 'online');

  await Promise.all(frozen.map((peer) => peer.pause()));
  for (const { id, last, old } of devices) {
    const qos = Number(last.at(-1));
    if (qos >= 0) old.send({ cmd: 'publish', topic: statusOf(id), payload: 'stale', retain: true, qos, messageId: 7 });
    if (last === 'disconnect') old.send({ cmd: 'disconnect' });
    if (last === 'drop') old.drop();
  }
  const moved = await Promise.all(devices.filter((d) => d.moves).map(({ id, i }) => comeOnline(healthy, id, i)));
  await watcher.sees(devices.filter((d) => !d.moves).map((d) => d.id), 'offline');

  for (const peer of frozen) peer.resume();
  for (const { id, old } of devices) {
    const rest = await old.closed(30_000);
    assert.deepEqual(rest.filter((packet) => packet.cmd !== 'disconnect'), [], `what ${id} got from the woken peer`);
  }
  // A peer sends its commands in order, so those for the old connections are through after these.
  for (const peer of frozen)
    await until(`${peer.name} serves again`, 60_000, () => Promise.all(range(8).map((i) => comeOnline(peer, `${peer.name}-new-${i}`, i))));
  await watcher.catchUp();
  const latecomer = await watch(edge);
  await latecomer.catchUp();
  for (const { id, moves } of devices) {
    const expected = moves ? ['online', 'offline', 'online'] : ['online', 'offline'];
    assert.deepEqual(watcher.of(id), expected, id);
    assert.deepEqual(latecomer.of(id), expected.slice(-1), `the retained message of ${id}`);
  }
  await Promise.all(moved.map((client) => client.ping()));
});

const PERSISTENT = { version: 5, properties: { sessionExpiryInterval: 600 } };
const publishing = (id, payload, more) => ({ cmd: 'publish', topic: statusOf(id), payload, ...more });

/** Sends a CONNECT with a clean start and a will, and then each of @packets. */
function hurry(client, id, ...packets) {
  client.send(client.connectPacket({ ...device(id), ...PERSISTENT }));
  for (const packet of packets) client.send(packet);
}

async function hangUp(client, how) {
  if (how === 'close frame') return client.socket.close();
  await new Promise((resolve) => (client.over === 'ws' ? client.socket.ping(resolve) : client.socket.write('', resolve)));
  return how === 'reset' ? client.socket.resetAndDestroy() : client.drop();
}

/** Waits until @peer has dealt with the CONNECTs that it has got, and has only @count clients. */
async function settle(peer, count) {
  await (await insistentClient(peer)).disconnect();
  await until(`${peer.name} has ${count} clients`, 30_000, async () => (await total([peer], 'dunlin_mqtt_clients')) === count);
  await (await insistentClient(peer)).disconnect();
}

story('a peer that wakes serves what abandoned connections have published, and harms no session', async () => {
  const config = { ...CONFIG, workers: 1 };
  const { peers: [n1], edges: [edge] } = await startMqtt({ peers: 1, edges: 1, config, tls: makeCertificate(scratchDir()) });
  const watcher = await watch(n1);
  const ends = [['tcp', 'end'], ['tcp', 'reset'], ['tls', 'end'], ['ws', 'end'], ['ws', 'close frame']];
  const pings = Buffer.alloc(70_000, Buffer.from([0xc0, 0])); // These exceed one read of the peer.
  const sends = {
    nothing: () => [],
    ping: () => [{ cmd: 'pingreq' }],
    subscribe: () => [{ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'other', qos: 1 }] }],
    qos2: (id) => [publishing(id, 'repeated', { qos: 2, messageId: 1 })],
    publish: (id) => [publishing(id, 'late')],
    long: (id) => [pings, publishing(id, 'late')],
  };
  const devices = [];
  for (const [over, how] of ends)
    for (const what of Object.keys(sends))
      for (const then of ['stays', 'sleeps']) {
        // A reset discards what the socket has not sent yet, and the peer does not look so far for a close frame.
        if (how !== 'end' && what === 'long') continue;
        devices.push({ id: `${over}-${how}-${what}-${then}`, how, what, then, old: await mqttSocket(edge, { over }) });
      }

  await edge.pause();
  await Promise.all(devices.map(async (d) => {
    hurry(d.old, d.id, ...sends[d.what](d.id));
    await hangUp(d.old, d.how);
    d.client = await mqttClient(n1, { ...device(d.id), ...PERSISTENT });
    if (d.then === 'sleeps') await d.client.disconnect();
  }));
  edge.resume();
  const publishers = devices.filter(({ what }) => what === 'publish' || what === 'long');
  await watcher.sees(publishers.map(({ id }) => id), 'late');
  await settle(edge, 0);
  await watcher.catchUp();
  for (const d of devices) {
    assert.deepEqual(watcher.of(d.id), publishers.includes(d) ? ['late'] : [], d.id);
    if (d.then === 'stays') await d.client.ping();
    else assert.ok((await mqttClient(n1, { ...PERSISTENT, clientId: d.id, clean: false })).connack.sessionPresent, d.id);
  }
});

story('an attach that is in flight when its client gives up harms no session', async () => {
  const { peers: [n1], edges: [slow, other] } = await startMqtt({ peers: 1, edges: 2, config: { ...CONFIG, workers: 1 } });
  const watcher = await watch(other);
  const owners = await Promise.all(['tcp', 'ws'].map((over) => mqttClient(other, device(over))));
  await settle(slow, 0);
  await n1.pause();
  const abandoned = await Promise.all(['tcp', 'ws', 'tcp'].map((over) => mqttSocket(slow, { over })));
  for (const [i, id] of ['tcp', 'ws', 'new'].entries()) hurry(abandoned[i], id);
  await until('they have logged in', 10_000, async () => (await total([slow], 'dunlin_mqtt_clients')) === 3);
  for (const client of abandoned) await hangUp(client, client.over === 'ws' ? 'close frame' : 'end');
  n1.resume();
  await settle(slow, 0);
  await watcher.catchUp();
  assert.deepEqual(['tcp', 'ws', 'new'].flatMap(watcher.of), []);
  for (const owner of owners) await owner.ping();
});

story('a client that means to close at once gets its own session', async () => {
  const { peers: [n1] } = await startMqtt({ peers: 1, config: CONFIG });
  const watcher = await watch(n1);
  const owner = await mqttClient(n1, { version: 5, clientId: 'polite' });
  await n1.pause();
  const [polite, hasty, reader, probe] = await Promise.all(range(4).map(() => mqttSocket(n1)));
  hurry(polite, 'polite', publishing('polite', 'hello'), { cmd: 'disconnect' });
  hurry(hasty, 'hasty', publishing('hasty', 'hello'));
  hurry(reader, 'reader', { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'commands', qos: 1 }] });
  probe.send(probe.connectPacket({ clientId: '' }));
  for (const client of [polite, hasty, reader, probe]) await new Promise((resolve) => client.socket.end(resolve));
  n1.resume();
  assert.equal((await probe.take('connack')).reasonCode, 0);
  await endsFor(owner, 0x8e);
  await watcher.sees(['polite'], 'hello');
  await watcher.sees(['hasty', 'reader'], 'offline');
  assert.deepEqual(watcher.of('hasty'), ['hello', 'offline']);
  await watcher.catchUp();
  assert.equal(await (await mqttClient(n1)).publish('commands', 'open'), 0);
  const back = await mqttClient(n1, { ...PERSISTENT, clientId: 'reader', clean: false });
  assert.equal((await back.take('publish')).text, 'open');
});

story('a fleet connects, subscribes and publishes at once, and nobody is turned away', async () => {
  // A fleet of 100,000 needs several processes, and is W17 of scripts/rivals.
  const count = pick(500, 3000, 15_000);
  // Voters that wait for the CPU lose contact, and close connections. Only the full run has the machine to itself.
  const cluster = await startMqtt({ peers: pick(1, 1, 3), edges: 1, config: CONFIG });
  const watcher = await watch(cluster.peers[0]);
  const ids = range(count).map((i) => `d${i}`);
  const clients = [];
  while (clients.length < count) {
    const batch = range(Math.min(500, count - clients.length));
    const open = (i) => new MqttClient(cluster.all[i % cluster.all.length], { version: VERSIONS[(i >> 2) % 2] });
    clients.push(...batch.map(open));
    await within('the sockets are open', 60_000, Promise.all(clients.slice(-batch.length).map((client) => client.opened)));
    // A larger fleet cannot wait for its last socket, because a peer closes silent connections.
    if (clients.length % 5000 === 0 || clients.length === count) greet(clients, ids);
  }
  const begun = performance.now();
  await Promise.all(clients.map(async (client) => {
    const connack = await client.take('connack', { ms: 120_000 });
    assert.equal(connack.reasonCode ?? connack.returnCode, 0);
    assert.deepEqual((await client.take('suback', { ms: 120_000 })).granted, [1]);
    assert.equal((await client.take('puback', { ms: 120_000 })).reasonCode ?? 0, 0);
  }));
  console.log(`${count} devices were online ${secondsSince(begun)} s after the last CONNECT`);
  assert.equal(await total(cluster.all, 'dunlin_mqtt_clients'), count + 1);
  await watcher.sees(ids, 'online');
  for (const client of clients) client.drop();
  await watcher.sees(ids, 'offline');
  await watcher.catchUp();
  for (const id of ids) assert.deepEqual(watcher.of(id), ['online', 'offline'], id);
});

/** Sends all that a device sends at its start, for those of @clients that have sent nothing yet. */
function greet(clients, ids) {
  for (const [i, client] of clients.entries()) {
    if (client.clientId !== undefined) continue;
    client.send(
      client.connectPacket(device(ids[i])),
      { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: `commands/${ids[i]}/#`, qos: 1 }] },
      { cmd: 'publish', messageId: 2, topic: statusOf(ids[i]), payload: 'online', qos: 1, retain: true },
    );
  }
}

/** Waits for the end of @client's connection, for which MQTT 5 must give the reason @code. */
async function endsFor(client, code) {
  assert.deepEqual((await client.closed()).map((packet) => packet.reasonCode), client.version === 5 ? [code] : []);
}

story('connections, disconnect and client.max_per_user know MQTT clients', async () => {
  const password = 'a password for the test';
  const config = { ...CONFIG, client: { insecure: true, max_per_user: 2 }, mqtt: { users: { anna: { password } } } };
  const { peers: [n1], edges: [e1] } = await startMqtt({ peers: 1, edges: 1, config });
  const json = async (...words) => {
    const { status, stdout, stderr } = await run(dunlin, [...words, '--json', '--server', n1.url]).exited;
    assert.equal(status, 0, stderr);
    return JSON.parse(stdout);
  };
  const anna = (id, i) => ({ ...device(id, i), username: 'anna', password });
  const watcher = await watch(n1);
  const clients = [await mqttClient(e1, anna('a0', 0)), await mqttClient(e1, anna('a1', 1))];
  await clients[1].subscribe('lamp');

  // Clients give up after a refusing CONNACK, so a limit that passes closes without one.
  for (const version of VERSIONS) {
    const third = await mqttSocket(e1, { version });
    third.send(third.connectPacket({ clientId: 'a2', username: 'anna', password }));
    assert.deepEqual(await third.closed(), []);
  }
  assert.equal(await total([e1], 'dunlin_user_connections_refused_total'), 2);

  assert.equal(Object.keys((await json('connections', '--user', 'anna')).connections).length, 2);
  const [id, ...others] = Object.keys((await json('connections', '--channel', channelOf('lamp'))).connections);
  assert.deepEqual(others, []);
  assert.deepEqual(await json('disconnect', '--client', id), { num_clients: 1 });
  await endsFor(clients[1], 0x98);
  await watcher.sees(['a1'], 'offline');

  clients[1] = await insistentClient(e1, anna('a2', 1));
  assert.deepEqual(await json('disconnect', '--user', 'anna'), { num_clients: 2 });
  for (const client of clients) await endsFor(client, 0x98);
  await watcher.sees(['a0', 'a2'], 'offline');
});

story('a drain and a stop move MQTT clients, and each will comes once', async () => {
  const { peers: [n1], edges: [e1, e2] } = await startMqtt({ peers: 1, edges: 2, config: CONFIG });
  const watcher = await watch(n1);
  const ids = range(40).map((i) => `d${i}`);
  const clients = await Promise.all(ids.map((id, i) => comeOnline(e1, id, i)));
  const move = (to, code) => Promise.all(ids.map(async (id, i) => {
    await endsFor(clients[i], code);
    clients[i] = await comeOnline(to, id, i);
  }));

  // The drain is refused until e1 has heard that e2 is ready.
  const drain = await until('e1 is drained', 30_000, () => succeeds([n1], 'drain', 'e1', '--rate', '200'), { every: 200 });
  await move(e2, 0x9c);
  assert.match(drain.stdout, /^Draining e1: 40 clients.*e1 is drained/s);
  const refused = await mqttSocket(e1);
  refused.send(refused.connectPacket());
  assert.deepEqual(await refused.closed(), []);

  await succeeds([n1], 'drain', 'e1', '--undo');
  const [status] = await Promise.all([e2.terminate(), move(e1, 0x8b)]);
  assert.equal(status, 0);
  await watcher.catchUp();
  for (const id of ids) assert.deepEqual(watcher.of(id), ['online', 'offline', 'online', 'offline', 'online'], id);
});

story('a client that resets its connection loses nothing that it has sent before', async () => {
  const { peers: [n1] } = await startMqtt({ peers: 1, config: CONFIG });
  const watcher = await watch(n1);
  const texts = range(1500).map(String);
  for (const [i, id] of ['hasty0', 'hasty1'].entries()) {
    const client = await insistentClient(n1, device(id, i));
    // The frozen peer finds all packets and the reset at once, and none of its PUBACKs can be written.
    await n1.pause();
    const publishes = texts.map((payload, k) => ({ cmd: 'publish', topic: statusOf(id), payload, qos: 1, messageId: k + 1 }));
    client.send(...publishes, { cmd: 'disconnect' });
    client.socket.resetAndDestroy();
    await client.closed();
    n1.resume();
    await until(`${id} has left`, 30_000, async () => (await total([n1], 'dunlin_mqtt_clients')) === 1);
    await watcher.catchUp();
    assert.deepEqual(watcher.of(id), texts);
  }
});
