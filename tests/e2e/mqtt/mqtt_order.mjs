// An MQTT client gets one queue: its filters, their retained messages and its backlog keep one order.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { startMqtt } from '../lib/mqtt.mjs';
import { kept, numbers, pubacksOf, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { conforms, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { until } from '../lib/wait.mjs';

const { peers } = await startMqtt({ tree: { history_size: 100_000 } });
const [n1, n2, n3] = peers;
const retain = true;
const FILTERS = ['birth/+', 'data/#', 'death', '+/command'];
const TOPICS = ['birth/a', 'data/a/1', 'data/b', 'death', 'a/command', 'data/a/1', 'birth/b'];

const spread = (t) => (text) => `${t}/${TOPICS[Number(text) % TOPICS.length]}`;
const filtersOf = (t) => FILTERS.map((filter) => `${t}/${filter}`);

/** The next @count messages of a client that acknowledges nothing by itself. It acknowledges each as it takes it. */
async function workOff(client, count) {
  const messages = [];
  while (messages.length < count) {
    messages.push(await client.take('publish'));
    client.send(...pubacksOf(messages.slice(-1)));
  }
  return messages;
}

conforms('several filters keep the order of one publisher', '', '', async ({ t, connect }) => {
  const texts = numbers(pick(200, 2000, 20_000));
  const readers = await Promise.all([0, 1, 2].map((qos) => connect(peers[qos]).then((client) => ({ client, qos }))));
  for (const { client, qos } of readers) await client.subscribe(filtersOf(t), { qos });
  await publishAll(await connect(n1), spread(t), texts, { qos: 1 });
  for (const { client } of readers) assert.deepEqual(textsOf(await client.messages(texts.length)), texts);
});

conforms('a slow client and a resumed one get that order too', '', '', async ({ t, connect }) => {
  const texts = numbers(600);
  const [slow, absent] = await Promise.all([connect(n2, { acks: false }), connect(n2, kept(t))]);
  for (const client of [slow, absent]) await client.subscribe(filtersOf(t), { qos: 1 });
  await absent.disconnect();
  const publisher = await connect(n1);
  await publishAll(publisher, spread(t), texts.slice(0, 400));
  const [resumed] = await Promise.all([connect(n3, kept(t)), publishAll(publisher, spread(t), texts.slice(400))]);
  assert.deepEqual(textsOf(await resumed.messages(texts.length)), texts);
  assert.deepEqual(textsOf(await workOff(slow, texts.length)), texts);
});

conforms('overlapping filters get a copy each, side by side', '', '', async ({ t, connect }) => {
  const client = await connect(n2, { acks: false });
  await client.subscribe([`${t}/#`, `${t}/+`], { qos: 1 });
  await publishAll(await connect(n1), `${t}/a`, numbers(100));
  assert.deepEqual(textsOf(await workOff(client, 200)), numbers(100).flatMap((text) => [text, text]));
});

conforms('retained messages come after what was published before their SUBSCRIBE', '', '', async ({ t, connect }) => {
  const [client, publisher] = await Promise.all([connect(n2, { acks: false }), connect(n1)]);
  await publisher.publish(`${t}/state`, 'retained', { retain });
  await client.subscribe(`${t}/events`, { qos: 1 });
  await publishAll(publisher, `${t}/events`, numbers(100));
  await client.subscribe(`${t}/state`, { qos: 1 });
  await publishAll(publisher, `${t}/events`, numbers(100, 100));
  assert.deepEqual(textsOf(await workOff(client, 201)), [...numbers(100), 'retained', ...numbers(100, 100)]);
});

conforms('subscribing again skips no message that waits', '', '', async ({ t, connect }) => {
  const [client, publisher] = await Promise.all([connect(n2, { ...kept(t), acks: false }), connect(n1)]);
  await publisher.publish(`${t}/state`, 'retained', { retain });
  await client.subscribe(`${t}/+`, { qos: 1 });
  await publishAll(publisher, `${t}/orders`, numbers(100));
  await client.subscribe(`${t}/+`, { qos: 1 });
  await publishAll(publisher, `${t}/orders`, numbers(100, 100));
  assert.deepEqual(textsOf(await workOff(client, 202)), ['retained', ...numbers(100), 'retained', ...numbers(100, 100)]);
});

for (const [kind, fields] of Object.entries({ clean: () => ({}), persistent: kept }))
  conforms(`a ${kind} session gets every retained topic that changes while it subscribes`, '', '', async ({ t, connect }) => {
    const [client, publisher] = await Promise.all([connect(n2, { ...fields(t), acks: false }), connect(n1)]);
    const names = numbers(500);
    const topicOf = (text) => `${t}/${parseInt(text, 10)}`;
    await publishAll(publisher, topicOf, names.map((name) => `${name} old`.padEnd(2000)), { retain });
    await client.subscribe(`${t}/+`, { qos: 1 });
    await publishAll(publisher, topicOf, names.map((name) => `${name} new`), { retain });
    await publisher.publish(`${t}/end`, 'end');
    const newest = new Map();
    while (!newest.has(`${t}/end`)) for (const { topic, text } of await workOff(client, 1)) newest.set(topic, text);
    assert.deepEqual(names.map((name) => newest.get(topicOf(name))), names.map((name) => `${name} new`));
  });

conforms('an UNSUBSCRIBE that follows at once lets the retained messages come first', '', '', async ({ t, connect }) => {
  const [client, publisher] = await Promise.all([connect(n2), connect(n1)]);
  await publishAll(publisher, (text) => `${t}/${text}`, numbers(200), { retain });
  client.send(
    { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: `${t}/+`, qos: 0 }] },
    { cmd: 'unsubscribe', messageId: 2, unsubscriptions: [`${t}/+`] },
  );
  await client.take('unsuback');
  assert.equal(client.inbox.filter((packet) => packet.cmd === 'publish').length, 200);
});

conforms('a window that stays full lets QoS 0 of another filter pass', null, '', async ({ t, connect }) => {
  const [client, publisher] = await Promise.all([connect(n2, { acks: false, properties: { receiveMaximum: 2 } }), connect(n1)]);
  await client.subscribe(`${t}/jobs`, { qos: 1 });
  await client.subscribe(`${t}/stop`, { qos: 0 });
  await publishAll(publisher, `${t}/jobs`, numbers(5));
  await publisher.publish(`${t}/stop`, 'stop');
  const first = await client.messages(3);
  assert.deepEqual(textsOf(first), ['0', '1', 'stop']);
  client.send(...pubacksOf(first.slice(0, 2)));
  assert.deepEqual(textsOf(await workOff(client, 3)), ['2', '3', '4']);
});

conforms('a session with thousands of filters resumes in order', null, '', async ({ t, connect }) => {
  const count = pick(1000, 10_000, 10_000);
  const [client, publisher] = await Promise.all([connect(n2, kept(t)), connect(n1)]);
  for (let first = 0; first < count; first += 1000) await client.subscribe(numbers(1000, first).map((name) => `${t}/${name}`), { qos: 1 });
  await client.disconnect();
  const texts = numbers(2000);
  await publishAll(publisher, (text) => `${t}/${(Number(text) * 7919) % count}`, texts);
  const got = [];
  const resumed = await connect(n3, { ...kept(t), onMessage: (message) => got.push(message.text) });
  await until('all messages have come', 30_000, () => got.length >= texts.length);
  assert.deepEqual(got, texts);
  resumed.onMessage = undefined;
  assert.deepEqual(await textsUntilNow(resumed, publisher, `${t}/0`), []);
});
