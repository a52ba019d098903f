// Each kind of state that the voters keep for MQTT: one function makes it, and the other checks that it still works.
// The samples hold this state, so what is checked here must not change. Give a new kind functions of its own.
import assert from 'node:assert/strict';
import { call } from '../e2e/lib/http.mjs';
import { NAMESPACE, mqttClient } from '../e2e/lib/mqtt.mjs';
import { hasGap } from '../e2e/lib/mqtt_backlogs.mjs';
import { kept, textsOf } from '../e2e/lib/mqtt_sessions.mjs';
import { textsUntilNow } from '../e2e/lib/mqtt_statements.mjs';
import { until } from '../e2e/lib/wait.mjs';

/** @typedef {import('../e2e/lib/peers.mjs').Peer} Peer */

const DECADES_S = 900_000_000; // nothing in a sample may expire
const BINARY = Buffer.from([0, 0xff, 0x80]);
const PROPERTIES = { contentType: 'a/b', responseTopic: 'reply', correlationData: BINARY, userProperties: { unit: 'K' } };
const ONCE = { cmd: 'publish', payload: 'once', qos: 2, messageId: 77 };

/** The clients use WebSocket, so the peers need no further port. */
export const MQTT_FLAGS = [
  `mqtt.namespace=${NAMESPACE}`,
  'mqtt.listen=none',
  `mqtt.session_expiry_max=${DECADES_S}s`,
  `namespaces.${NAMESPACE}.history_ttl=${DECADES_S}s`,
].flatMap((setting) => ['--set', setting]);

const connect = (peer, fields) => mqttClient(peer, { over: 'ws', ...fields });
const session = (peer, id, fields) => connect(peer, { ...kept(id, DECADES_S), ...fields });
const willFor = (topic, properties) => ({ will: { topic, payload: 'gone', qos: 1, retain: true, properties } });

/**
 * Makes the state, with topics and client ids that begin with `name`. One client with a will stays connected.
 * @param {Peer} peer
 * @param {string} name
 */
export async function makeMqttState(peer, name) {
  const publisher = await session(peer, `${name}-publisher`);
  await publisher.publish(`${name}/kept/a`, BINARY, { retain: true, properties: PROPERTIES });
  for (const payload of ['deleted', '']) await publisher.publish(`${name}/kept/b`, payload, { retain: true });
  await publisher.publish(`${name}/news/a`, 'before the subscriptions');

  const subscribers = [['v4', 4, `${name}/news/+`], ['v5', 5, `${name}/news/#`], ['member', 5, `$share/team/${name}/jobs`]];
  for (const [id, version, filter] of subscribers) {
    const client = await session(peer, `${name}-${id}`, { version });
    assert.deepEqual(await client.subscribe(filter, { qos: 1, properties: { subscriptionIdentifier: 7 } }), [1]);
    await client.disconnect();
  }
  for (const payload of ['1', '2', '3'])
    for (const topic of ['news/a', 'jobs']) await publisher.publish(`${name}/${topic}`, payload);
  publisher.send({ ...ONCE, topic: `${name}/news/b` });
  await publisher.take('pubrec');
  await publisher.disconnect();

  const delayed = await session(peer, `${name}-delayed`, willFor(`${name}/will/delayed`, { willDelayInterval: DECADES_S }));
  await delayed.disconnect({ reasonCode: 4 }); // this reason keeps the will
  await connect(peer, { clientId: `${name}-connected`, ...willFor(`${name}/will/connected`) });
}

/**
 * Checks the state, and uses it up. The peer at which it was made must have stopped since.
 * @param {Peer} peer
 * @param {string} name
 */
export async function expectMqttState(peer, name) {
  async function resume(id, fields) {
    const client = await session(peer, `${name}-${id}`, fields);
    assert.ok(client.connack.sessionPresent, `the session ${name}-${id} is lost`);
    return client;
  }
  const publisher = await resume('publisher');
  publisher.send({ ...ONCE, topic: `${name}/news/b`, dup: true });
  await publisher.take('pubrec');
  for (const version of [4, 5]) {
    const client = await resume(`v${version}`, { version });
    const waiting = await client.messages(4);
    assert.deepEqual(textsOf(waiting), ['1', '2', '3', 'once']);
    assert.equal(waiting[0].properties?.subscriptionIdentifier, version === 5 ? 7 : undefined);
    if (version === 4) assert.deepEqual(await textsUntilNow(client, publisher, `${name}/news/a`), []);
  }
  assert.deepEqual(textsOf(await (await resume('member')).messages(3, 30_000)).sort(), ['1', '2', '3']);

  const reader = await connect(peer);
  await reader.subscribe(`${name}/kept/+`, { qos: 1 });
  const { topic, payload, retain, properties } = await reader.take('publish');
  assert.deepEqual([topic, payload, retain], [`${name}/kept/a`, BINARY, true]);
  assert.deepEqual({ ...properties, userProperties: { ...properties.userProperties } }, PROPERTIES);
  assert.deepEqual(await textsUntilNow(reader, publisher, `${name}/kept/c`), []);

  async function expectWill(kind) {
    const will = await reader.take('publish', { ms: 60_000 });
    assert.deepEqual([will.topic, will.text], [`${name}/will/${kind}`, 'gone']);
    assert.deepEqual(await textsUntilNow(reader, publisher, `${name}/will/none`), []);
  }
  await reader.subscribe(`${name}/will/+`, { qos: 1 });
  await expectWill('connected');
  assert.deepEqual(await call(peer, 'sessions_remove', { client_id: `${name}-delayed` }), { removed: true });
  await expectWill('delayed');
}

const OWED = Array.from({ length: 1100 }, (_, i) => `${i}`); // A topic's history keeps 1,000 messages.

/**
 * Leaves a session and a share that are owed more messages than the history has.
 * @param {Peer} peer
 * @param {string} name
 */
export async function makeBacklogs(peer, name) {
  const topic = `${name}/owed`;
  for (const [id, filter] of [['sleeper', topic], ['shift', `$share/shift/${topic}`]]) {
    const client = await session(peer, `${name}-${id}`);
    assert.deepEqual(await client.subscribe(filter, { qos: 1 }), [1]);
    await client.disconnect();
  }
  const publisher = await connect(peer);
  for (const payload of OWED) await publisher.publish(topic, payload);
  await publisher.disconnect();
  await until('only the backlogs have the oldest messages', 60_000, async () => {
    const { publications } = await call(peer, 'history', { channel: `${NAMESPACE}:${topic}`, limit: -1 });
    return publications.length < OWED.length;
  }, { every: 500 });
}

/**
 * @param {Peer} peer
 * @param {string} name
 * @param {{ restored?: boolean }} options A restore begins a new epoch, of which the first message tells.
 */
export async function expectBacklogs(peer, name, { restored = false } = {}) {
  for (const id of ['sleeper', 'shift']) {
    const waiting = await (await session(peer, `${name}-${id}`)).messages(OWED.length, 60_000);
    assert.deepEqual(textsOf(waiting), OWED, id);
    assert.ok(!waiting.slice(restored ? 1 : 0).some(hasGap), id);
  }
}
