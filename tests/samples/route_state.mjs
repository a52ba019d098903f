// The saved positions of an export and an import: some functions make them, and one checks that both go on there.
// The samples hold this state, so what is checked here must not change.
import assert from 'node:assert/strict';
import { call } from '../e2e/lib/http.mjs';
import { channelOf, mqttClient } from '../e2e/lib/mqtt.mjs';
import { SOON, holderOf, routeMetric } from '../e2e/lib/routes.mjs';
import { until } from '../e2e/lib/wait.mjs';

/** @typedef {import('../e2e/lib/peers.mjs').Peer} Peer */
/** @typedef {import('../e2e/lib/kafka.mjs').Kafka} Kafka */

const [EXPORTED, IMPORTED] = ['sample-readings', 'sample-commands'];
const FIRST_MS = 1_700_000_000_000; // An import knows its topic by the times of the records.

/** @param {number} n */
const command = (n) => ({ key: 'car', value: `${n}`, time: FIRST_MS + 1000 * n });

/** @param {string} brokers */
export const routeFlags = (brokers) =>
  [
    `kafka.brokers=${brokers}`,
    ...['filter=readings/#', `topic=${EXPORTED}`].map((field) => `mqtt.to_kafka.readings.${field}`),
    ...['to=commands/{key}', `topic=${IMPORTED}`, 'start=oldest'].map((field) => `mqtt.from_kafka.commands.${field}`),
  ].flatMap((setting) => ['--set', setting]);

/**
 * Creates the topics, with the records that a sample has imported.
 * @param {Kafka} kafka
 */
export async function createTopics(kafka) {
  for (const topic of [EXPORTED, IMPORTED]) await kafka.createTopic(topic, { config: { 'retention.ms': -1 } });
  await kafka.produce(IMPORTED, [1, 2].map(command));
}

/**
 * @param {Peer} peer
 * @param {number[]} wanted
 */
async function expectImported(peer, wanted) {
  const imported = await until('the records are imported', SOON, async () => {
    const { publications = [] } = await call(peer, 'history', { channel: channelOf('commands/car'), limit: -1 });
    return publications.at(-1)?.data === wanted.at(-1) && publications;
  });
  assert.deepEqual(imported.map(({ data }) => data), wanted);
}

/**
 * @param {Peer} peer
 * @param {string} text
 */
export async function publishReading(peer, text) {
  const device = await mqttClient(peer, { over: 'ws' });
  assert.equal(await device.publish('readings/car', text), 0);
  await device.disconnect();
}

/**
 * Lets both routes work, and then kills the broker, so that later readings wait for the export.
 * @param {Peer[]} peers
 * @param {Kafka} kafka
 */
export async function makeRouteState(peers, kafka) {
  const holder = await holderOf(peers, 'readings');
  await publishReading(holder, 'exported');
  await kafka.consume(EXPORTED, { count: 1, timeout: SOON / 1000 });
  await until('the position is saved', SOON, async () => (await routeMetric(holder, 'readings', 'lag')) === 0);
  await expectImported(holder, [1, 2]);
  await kafka.kill();
}

/**
 * `kafka` has the topics of createTopics(), and `waiting` names the readings that it has yet to get.
 * @param {Peer} peer
 * @param {Kafka} kafka
 * @param {string[]} waiting
 */
export async function expectRouteState(peer, kafka, waiting) {
  await kafka.produce(IMPORTED, [command(3)]);
  await expectImported(peer, [1, 2, 3]);
  await publishReading(peer, 'new');
  const records = await kafka.consume(EXPORTED, { count: waiting.length + 1, timeout: SOON / 1000 });
  assert.deepEqual(records.map(({ value }) => value), [...waiting, 'new']);
  for (const name of ['readings', 'commands']) assert.equal(await routeMetric(peer, name, 'losses'), 0, name);
}
