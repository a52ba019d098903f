// MQTT's persistent sessions and shared subscriptions outlive any peer, all peers, and the voters that stored them.
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { historyOf, useDirectory } from '../lib/disk.mjs';
import { dunlin, pick } from '../lib/env.mjs';
import { channelOf, mqttClient, planMqtt, startMqtt, VERSIONS } from '../lib/mqtt.mjs';
import { anyOf, persistent } from '../lib/mqtt_devices.mjs';
import { CONFIG, insistentClient, primaryOf, range } from '../lib/mqtt_faults.mjs';
import { Load, SLOW_MS } from '../lib/mqtt_load.mjs';
import { strictCheck } from '../lib/open_faults.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { settled, startAll, succeeds } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const OPTIONS = { config: CONFIG, tree: { history_size: 1_000_000 } };

story('under kills, persistent subscribers lose no QoS 1 message, and no QoS 2 publish is committed twice', async (t) => {
  const cluster = await startMqtt({ edges: 1, ...OPTIONS });
  const load = new Load(t, cluster.all);
  for (const holdMs of [0, 0, SLOW_MS, SLOW_MS]) await load.addReceiver({ filter: 'load/#', holdMs });
  const absent = await load.addReceiver({ filter: 'load/+' });
  await absent.stop();
  for (const sender of load.senders) sender.start();

  const present = load.devices.filter((device) => device !== absent);
  for (const i of range(pick(4, 4, 100))) {
    await load.kill(cluster.all[i % cluster.all.length], present.filter(() => Math.random() < 0.6));
    await settled(cluster.peers, cluster.names);
  }
  await load.addReceiver({ id: absent.id, version: absent.version, isSubscribed: true });
  const receivers = load.receivers.filter((receiver) => receiver !== absent);
  await load.expectAll(receivers.map((receiver) => [receiver]));

  for (const { topic, qos, sent } of load.senders) {
    for (const { id, got } of receivers) {
      const firstCopies = new Set(got.filter(([from]) => from === topic).map(([, number]) => number));
      assert.deepEqual([...firstCopies], range(sent), `the order of ${topic} at ${id}`);
    }
    const { messages } = await historyOf(cluster.peers[0], channelOf(topic));
    if (qos === 2) assert.deepEqual([...messages.values()], range(sent), `the commits of ${topic}`);
  }
});

/** Leaves a session with an unacknowledged message, a queued one, an unreleased QoS 2 publish and a will.
 *  Returns a function that resumes the session at a peer, and checks all of that. */
async function leaveSession(peer, name, version) {
  const id = `${name}${version}`;
  const will = { topic: `${id}/will`, payload: 'offline', qos: 1, retain: true };
  const options = { version, acks: false, ...persistent(id, version) };
  const once = { cmd: 'publish', topic: `${id}/once`, payload: '1', qos: 2, messageId: 9 };
  const client = await insistentClient(peer, { ...options, will });
  const sender = await mqttClient(peer);
  assert.deepEqual(await client.subscribe(`${id}/in/#`, { qos: 1 }), [1]);
  assert.equal(await sender.publish(`${id}/in/a`, 'sent'), 0);
  const sent = await client.take('publish');
  client.send(once);
  await client.take('pubrec');
  assert.equal(await sender.publish(`${id}/in/b`, 'queued'), 0);

  return async (other) => {
    const resumed = await insistentClient(other, options);
    assert.ok(resumed.connack.sessionPresent, `${id} finds its session`);
    const [again, queued] = await resumed.messages(2);
    assert.deepEqual([again.text, again.dup, again.messageId, queued.text], ['sent', true, sent.messageId, 'queued']);
    resumed.send({ ...once, dup: true });
    await resumed.take('pubrec');
    resumed.send({ cmd: 'pubrel', messageId: once.messageId });
    assert.equal((await resumed.take('pubcomp')).reasonCode ?? 0, 0);
    assert.equal(await resumed.publish(`${id}/in/c`, 'new'), 0);
    assert.equal((await resumed.take('publish')).text, 'new');
    for (const { topic } of [once, will]) assert.equal((await historyOf(other, channelOf(topic))).messages.size, 1, topic);
  };
}

async function leaveSessions(peer, name) {
  const checks = await Promise.all(VERSIONS.map((version) => leaveSession(peer, name, version)));
  return (other) => Promise.all(checks.map((check) => check(other)));
}

story('sessions resume after a change of voters', async () => {
  const cluster = await planMqtt({ peers: 2, edges: 1, ...OPTIONS });
  const [n1, n2] = cluster.peers;
  cluster.voters = ['n1'];
  n2.voters = [];
  await startAll(cluster.all);
  const resume = await leaveSessions(n1, 'moved');
  const atEdge = await leaveSessions(cluster.edges[0], 'edge');
  await succeeds([n1], 'voters', 'replace', 'n1', 'n2');
  await settled(cluster.peers, ['n2']);
  await n1.kill();
  await resume(cluster.edges[0]);
  await atEdge(n2);
});

async function store(...words) {
  const { status, stdout, stderr } = await run(dunlin, ['store', ...words]).exited;
  assert.equal(status, 0, stderr);
  return stdout;
}

story('sessions resume after all peers were killed, and from a backup', async () => {
  const cluster = await planMqtt(OPTIONS);
  const [n1, n2, n3] = cluster.peers;
  for (const peer of cluster.peers) useDirectory(peer, 'always');
  await cluster.start();
  const afterKill = await leaveSessions(n1, 'killed');
  await cluster.killAll();
  await cluster.start();
  await afterKill(n2);

  // An orderly stop writes checkpoints, so these sessions do not come from the log.
  const afterStop = await leaveSessions(n2, 'stopped');
  await Promise.all(cluster.peers.map((peer) => peer.terminate()));
  await cluster.start();
  await afterStop(n3);

  const fromBackup = await leaveSessions(n3, 'saved');
  const till = await mqttClient(n3, persistent('till', 5));
  const sale = (payload, messageId) => ({ cmd: 'publish', topic: 'sales', payload, qos: 2, messageId });
  for (const messageId of [1, 2]) {
    till.send(sale('old', messageId));
    await till.take('pubrec');
  }
  const file = `${n3.dir}.backup`;
  // A data directory may lag behind the commits, so the test waits for a backup with a later message.
  await (await mqttClient(n3)).publish('mark', 'in the backup');
  const copy = mkdtempSync(`${scratchDir()}/copy-`);
  await until('the backup has the mark', 20_000, async () => {
    await store('backup', n3.dir, file);
    await store('restore', copy, file, '--replace');
    return (await store('salvage', copy)).includes(channelOf('mark'));
  });
  for (const messageId of [1, 2]) {
    till.send({ cmd: 'pubrel', messageId });
    await till.take('pubcomp');
  }
  await mqttClient(n1, persistent('newer', 5));
  await cluster.killAll();
  for (const peer of cluster.peers) await store('restore', peer.dir, file, '--replace');
  await cluster.start();
  await fromBackup(n1);
  // The backup has the identifiers of these publishes as unreleased.
  const restored = await insistentClient(n2, persistent('till', 5));
  const salesAfter = async (packet) => {
    restored.send(packet);
    await restored.take('pubrec');
    return (await historyOf(n2, channelOf('sales'))).messages.size;
  };
  assert.equal(await salesAfter(sale('new', 1)), 3);
  // The first copy of this one died with the cluster.
  const sales = await salesAfter({ ...sale('new', 2), dup: true });
  if (sales !== 4) await n2.logged(/mqtt_skipped client="till" .*topic="sales"/);
  strictCheck('e2e/mqtt_kills/reused_identifier', () => assert.equal(sales, 4, 'a new publish with DUP is lost'));
  assert.ok(!(await mqttClient(n1, persistent('newer', 5))).connack.sessionPresent);
});

story('members of a share join and die under load, and nothing is lost', async (t) => {
  const cluster = await startMqtt({ edges: 1, ...OPTIONS });
  const load = new Load(t, cluster.all);
  const primary = await primaryOf(cluster.peers);
  const join = (options) => load.addReceiver({ filter: '$share/workers/load/#', ...options });
  // A share ends with its last member's session, so this one is persistent.
  const founder = await join({ holdMs: 100 });
  for (const sender of load.senders) sender.start();
  const members = [];
  for (const i of range(4)) {
    await load.goesOn();
    members.push(await join({ holdMs: 100 * i, clean: i > 1 }));
  }
  await load.until('every member has work', () => members.every((member) => member.got.length > 0));
  const repeats = await load.expectAll([load.receivers]);
  assert.ok(repeats === 0 || load.devices.some((device) => device.connections > 1), 'only a broken connection repeats messages');

  for (const sender of load.senders) sender.isPaused = false;
  for (const i of range(pick(1, 1, 100))) {
    await members.shift().stop();
    members.push(await join({ holdMs: anyOf([0, 100, SLOW_MS]), clean: i % 2 === 0 }));
    await load.kill(i === 0 ? primary : anyOf(cluster.all), [founder, anyOf(members)]);
    await settled(cluster.peers, cluster.names);
  }
  // This member does not come back, so its slots return only when the cluster gives up on its peer.
  const [edge] = cluster.edges;
  const last = await join({ holdMs: SLOW_MS, peers: [edge] });
  await load.until('the last member has work', () => last.got.length > 0);
  await edge.kill();
  await load.goesOn();
  await load.expectAll([load.receivers]);
});
