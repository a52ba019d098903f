// What the tests of persistent sessions and of shares have in common.
import assert from 'node:assert/strict';

/** The fields of a CONNECT for a persistent session. MQTT 3.1.1 has no properties, so its encoder leaves them out. */
export const kept = (clientId, sessionExpiryInterval = 600, properties = {}) =>
  ({ clientId, clean: false, properties: { sessionExpiryInterval, ...properties } });

export const numbers = (count, first = 0) => Array.from({ length: count }, (_, i) => `${first + i}`);
export const textsOf = (messages) => messages.map((message) => message.text);
export const pubacksOf = (messages) => messages.map(({ messageId }) => ({ cmd: 'puback', messageId }));

/** Publishes @payloads with QoS 1 in one write, and waits until all are committed. @topic may be a function of the payload. */
export async function publishAll(client, topic, payloads, fields) {
  const topicOf = typeof topic === 'function' ? topic : () => topic;
  client.send(...payloads.map((payload) => ({ cmd: 'publish', topic: topicOf(payload), payload, qos: 1, messageId: client.nextId(), ...fields })));
  for (let i = 0; i < payloads.length; i++) assert.equal((await client.take('puback')).reasonCode ?? 0, 0);
}
