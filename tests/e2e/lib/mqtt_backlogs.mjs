// What the tests of backlogs have in common: sessions that sleep, and what they get when they wake.
import assert from 'node:assert/strict';
import { mqttClient } from './mqtt.mjs';
import { kept } from './mqtt_sessions.mjs';

const DAY_S = 86_400;

export const hasGap = (message) => message.properties?.userProperties?.['dunlin-gap'] !== undefined;

/** The payloads of @messages without their padding, and 'GAP' before each that reports a loss. */
export const textsAndGaps = (messages) => messages.flatMap((message) => [...(hasGap(message) ? ['GAP'] : []), message.text.trimEnd()]);

/** A client with a new persistent session, which has subscribed to @filter with QoS 1. */
export async function subscriber(peer, id, filter, { receiveMaximum, ...options } = {}) {
  const client = await mqttClient(peer, { ...kept(id, DAY_S, receiveMaximum && { receiveMaximum }), ...options });
  assert.deepEqual(await client.subscribe(filter, { qos: 1 }), [1], `the SUBACK of ${id}`);
  return client;
}

export const leaveSleeper = async (peer, id, filter) => (await subscriber(peer, id, filter)).disconnect();

export async function wake(peer, id, options) {
  const client = await mqttClient(peer, { ...kept(id, DAY_S), ...options });
  assert.equal(client.connack.sessionPresent, true, `Session Present for ${id}`);
  return client;
}

/** Calls @fn for each number below @count, with up to @width calls under way. */
export async function forMany(count, fn, width = 100) {
  let next = 0;
  const work = async () => {
    while (next < count) await fn(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}
