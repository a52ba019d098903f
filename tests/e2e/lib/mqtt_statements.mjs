// Tests that are named with the normative statements of MQTT that they check, and packets built byte by byte.
import assert from 'node:assert/strict';
import { mqttClient, mqttSocket } from './mqtt.mjs';
import { story } from './peers.mjs';

const NAMES = { 4: '3.1.1', 5: '5' };
let runs = 0;

/** A story that runs @check for MQTT 3.1.1 and 5 side by side. The two standards number their statements
 *  differently, so @in311 and @in5 list them for each. Null leaves a version out. mqtt_standards.mjs reads these two
 *  from the source, so they must be literals.
 *  @check gets the `version`, a first topic level `t` of its own, and `connect` and `open`, which are mqttClient()
 *  and mqttSocket() for that version. Their connections end with the story. */
export function conforms(title, in311, in5, check) {
  const versions = Object.entries({ 4: in311, 5: in5 }).filter(([, statements]) => statements !== null);
  const cited = versions.map(([version, statements]) => NAMES[version] + (statements && `: ${statements}`));
  story(`${title} [${cited.join('; ')}]`, async () => {
    const results = await Promise.allSettled(versions.map(([version]) => checkVersion(Number(version), check)));
    const failed = results.findIndex((result) => result.status === 'rejected');
    if (failed < 0) return;
    const cause = results[failed].reason;
    throw new Error(`in MQTT ${NAMES[versions[failed][0]]}: ${cause.stack}`, { cause });
  });
}

async function checkVersion(version, check) {
  const clients = [];
  const tracked = (make) => async (peer, options) => {
    const client = await make(peer, { version, ...options });
    clients.push(client);
    return client;
  };
  try {
    await check({ version, t: `t${++runs}`, connect: tracked(mqttClient), open: tracked(mqttSocket) });
  } finally {
    for (const client of clients) client.drop();
  }
}

/** The payloads of all messages that @subscriber gets before one that @publisher now sends to @topic.
 *  A subscription keeps the order of its messages, so this shows without a pause that no other was on its way. */
export async function textsUntilNow(subscriber, publisher, topic) {
  return (await messagesUntilNow(subscriber, publisher, topic)).map((message) => message.text);
}

/** As textsUntilNow(), but returns the packets. */
export async function messagesUntilNow(subscriber, publisher, topic) {
  const last = `the last message ${++runs}`;
  assert.equal(await publisher.publish(topic, last), 0);
  const messages = [];
  for (;;) {
    const message = await subscriber.take('publish');
    if (message.text === last) return messages;
    messages.push(message);
  }
}

/** Waits until the server has closed the connection. In MQTT 5 it must first send DISCONNECT with one of @codes. */
export async function endsWith(client, ...codes) {
  const rest = await client.closed();
  assert.deepEqual(rest.map((packet) => packet.cmd), client.version === 5 ? ['disconnect'] : []);
  if (client.version !== 5) return;
  assert.ok(codes.includes(rest[0].reasonCode), `reason 0x${rest[0].reasonCode.toString(16)}`);
  assert.equal(rest[0].properties?.sessionExpiryInterval, undefined);
}

/** Joins bytes, arrays of bytes and Buffers. */
export const bytes = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(typeof part === 'number' ? [part] : part)));

/** A string or binary field, with its length. */
export function field(value) {
  const body = Buffer.from(value);
  return bytes(body.length >> 8, body.length & 0xff, body);
}

export function varint(n) {
  return n < 128 ? bytes(n) : bytes(0x80 | (n & 0x7f), varint(n >> 7));
}

/** @parts behind their length, as a packet's body or its properties. */
export function sized(...parts) {
  const body = bytes(...parts);
  return bytes(varint(body.length), body);
}

export const rawPacket = (first, ...parts) => bytes(first, sized(...parts));
