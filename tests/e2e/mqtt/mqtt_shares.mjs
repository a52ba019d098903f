// Shared subscriptions of MQTT, and topic aliases.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { startMqtt } from '../lib/mqtt.mjs';
import { kept, numbers, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { conforms, endsWith, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { until } from '../lib/wait.mjs';

const { peers } = await startMqtt({ tree: { history_size: 100_000, history_ttl: '1h' } });
const [n1, n2, n3] = peers;

/** Adds a member to a share. Its messages go to the array @got, and to its own `got`. */
async function join(connect, peer, filter, got, fields) {
  const own = [];
  function onMessage(message) {
    got.push(message);
    own.push(message);
  }
  const member = await connect(peer, { ...fields, onMessage });
  assert.deepEqual(await member.subscribe(filter, { qos: 2 }), [1]);
  return Object.assign(member, { got: own });
}

/** Waits until @got has all @texts, and checks that it has each only once, and no other. */
async function hasOnce(got, texts) {
  await until('all messages have come', 20_000, () => {
    const seen = new Set(textsOf(got));
    const missing = texts.filter((text) => !seen.has(text));
    assert.equal(missing.length, 0, `${missing.length} are missing, such as ${missing.slice(0, 5)}`);
    return true;
  });
  assert.equal(got.length, texts.length, 'the number of messages');
}

/** Publishes until each of @members has got a message, and returns the payloads. */
async function feedAll(publisher, topic, members) {
  const texts = [];
  await until('each member gets messages', 20_000, async () => {
    const more = numbers(64, texts.length);
    texts.push(...more);
    await publishAll(publisher, topic, more);
    return members.every((member) => member.got.length > 0);
  });
  return texts;
}

conforms('each share gets each message once, and all its members have work', '', 'MQTT-4.8.2-3', async ({ t, connect }) => {
  const shares = [`$share/a/${t}/+`, `$share/b/${t}/+`, `$share/a/${t}/#`].map((filter) => ({ filter, got: [] }));
  const members = await Promise.all(shares.flatMap(({ filter, got }) => peers.map((peer) => join(connect, peer, filter, got))));
  const plain = [];
  const outsider = await connect(n1, { onMessage: (message) => plain.push(message) });
  await outsider.subscribe(`${t}/+`);
  const texts = await feedAll(await connect(n2), `${t}/job`, members);
  for (const got of [plain, ...shares.map((share) => share.got)]) await hasOnce(got, texts);
  assert.ok(shares[0].got.every((m) => m.topic === `${t}/job` && m.qos === 1 && !m.dup));
});

conforms('a member gets its own QoS and identifier, beside its other subscriptions', null, 'MQTT-3.3.4-3 MQTT-4.8.2-3', async ({ t, connect }) => {
  const client = await connect(n1);
  assert.deepEqual(await client.subscribe(`$share/g/${t}`, { qos: 0, properties: { subscriptionIdentifier: 1 } }), [0]);
  await client.subscribe(t, { qos: 2, properties: { subscriptionIdentifier: 2 } });
  const seen = async (count) => (await client.messages(count)).map((m) => `${m.properties.subscriptionIdentifier} ${m.qos} ${m.text}`).sort();
  await client.publish(t, 'a', { qos: 2 });
  assert.deepEqual(await seen(2), ['1 0 a', '2 2 a']);
  assert.deepEqual(await client.subscribe(`$share/g/${t}`, { qos: 1, properties: { subscriptionIdentifier: 3 } }), [1]);
  assert.deepEqual(await client.unsubscribe([t, `$share/other/${t}`]), [0, 0x11]);
  for (const qos of [0, 2]) await client.publish(t, 'b', { qos });
  assert.deepEqual(await seen(2), ['3 0 b', '3 1 b']);
});

conforms('a share gets a message with QoS 0 that follows its SUBACK at once', '', '', async ({ t, connect }) => {
  const publisher = await connect(n1);
  const got = [];
  const texts = [];
  for (const peer of [n1, n2, n3, n1, n2, n3]) {
    await join(connect, peer, `$share/g/${t}`, got);
    const more = numbers(50, texts.length);
    texts.push(...more);
    publisher.send(...more.map((payload) => ({ cmd: 'publish', topic: t, payload })));
  }
  await hasOnce(got, texts);
});

conforms('a share gets no retained message, and ends with its last member', '', '', async ({ t, connect }) => {
  const publisher = await connect(n3);
  const filter = `$share/g/${t}`;
  await publisher.publish(t, 'retained', { retain: true });
  for (const leave of [(member) => member.unsubscribe(filter), (member) => member.disconnect(), () => {}]) {
    const member = await connect(n1);
    for (const time of ['first', 'again']) assert.deepEqual(await member.subscribe(filter, { qos: 1 }), [1], time);
    await publisher.publish(t, 'live', { retain: true });
    const { text, retain } = await member.take('publish');
    assert.deepEqual([text, retain], ['live', false]);
    assert.deepEqual(await textsUntilNow(member, publisher, t), []);
    await leave(member);
    await publishAll(publisher, t, numbers(64));
  }
});

conforms("one user takes no message from another user's share", '', '', async ({ t, connect }) => {
  const acl = { subscribe: ['#'], publish: ['#'] };
  const users = { anna: { password: 'password-of-anna', acl }, bob: { password: 'password-of-bob', acl } };
  const [peer] = (await startMqtt({ peers: 1, config: { mqtt: { users } } })).peers;
  const members = [];
  for (const [username, { password }] of Object.entries(users)) members.push(await join(connect, peer, `$share/g/${t}`, [], { username, password }));
  await publishAll(members[0], t, numbers(64));
  for (const member of members) await hasOnce(member.got, numbers(64));
});

conforms('a share with a wrong name is refused', '', 'MQTT-4.8.2-1 MQTT-4.8.2-2', async ({ version, t, connect }) => {
  const client = await connect(n1);
  const wrong = ['$share/', '$share/g', '$share/g/', '$share//a', '$share/+/a', '$share/#', '$share/a+/b', '$share/a#/b'];
  for (const filter of wrong) assert.deepEqual(await client.subscribe(filter), [version === 5 ? 0x8f : 0x80], filter);
  assert.deepEqual(await client.subscribe([`$share/é $/${t}`, `$share/g//${t}`, `$shared/${t}`]), [0, 0, 0]);
});

conforms('No Local on a share is a protocol error', null, 'MQTT-3.8.3-4', async ({ t, connect }) => {
  const client = await connect(n1);
  client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: `$share/g/${t}`, qos: 0, nl: true }] });
  await endsWith(client, 0x82);
});

conforms('members join and leave under load, and no message is lost or repeated', '', '', async ({ t, connect }) => {
  const filter = `$share/g/${t}/+`;
  const got = [];
  const texts = [];
  const members = [await join(connect, n1, filter, got)];
  const publisher = await connect(n2);
  let isDone = false;
  async function load() {
    while (!isDone) {
      const more = numbers(20, texts.length);
      texts.push(...more);
      await publishAll(publisher, (text) => `${t}/${text % 5}`, more);
    }
  }
  // What is on its way to a member that leaves goes to another one. So this member first stops taking messages.
  function leave(member, round) {
    Object.assign(member, { acks: false, onMessage: () => {} });
    return round % 2 ? member.disconnect() : member.unsubscribe(filter);
  }
  async function churn() {
    for (let round = 0; round < pick(9, 9, 100); round++) {
      const member = await join(connect, peers[round % 3], filter, got);
      await until('the new member has work', 20_000, () => member.got.length > 0);
      members.push(member);
      if (members.length > 3) await leave(members.shift(), round);
    }
  }
  await Promise.all([load(), churn().finally(() => (isDone = true))]);
  await hasOnce(got, texts);
});

conforms('what a member has not acknowledged at a break goes to another, unless it was rejected', '', 'MQTT-4.8.2-6', async ({ version, t, connect }) => {
  const filter = `$share/g/${t}`;
  const got = [];
  const healthy = await join(connect, n1, filter, got);
  const broken = await join(connect, n2, filter, [], { acks: false });
  const texts = await feedAll(await connect(n3), t, [healthy, broken]);
  const [done] = broken.got;
  broken.send({ cmd: 'puback', messageId: done.messageId, reasonCode: version === 5 ? 0x80 : 0 });
  await broken.ping();
  broken.drop();
  await hasOnce(got, texts.filter((text) => text !== done.text));
});

conforms('what a member has not acknowledged when it unsubscribes goes to another', '', '', async ({ t, connect }) => {
  const filter = `$share/g/${t}`;
  const got = [];
  const staying = await join(connect, n1, filter, got);
  const leaving = await join(connect, n2, filter, [], { acks: false });
  const texts = await feedAll(await connect(n3), t, [staying, leaving]);
  await leaving.unsubscribe(filter);
  await hasOnce(got, texts);
});

conforms('an absent member gets no work while another is there, but keeps the share', '', '', async ({ t, connect }) => {
  const filter = `$share/g/${t}`;
  const got = [];
  const publisher = await connect(n3);
  await (await join(connect, n1, filter, got, kept(t))).disconnect();
  await publishAll(publisher, t, numbers(100));
  const other = await join(connect, n2, filter, got);
  await publishAll(publisher, t, numbers(100, 100));
  await hasOnce(got, numbers(200));
  await other.disconnect();

  await publishAll(publisher, t, numbers(100, 200));
  const back = await connect(n2, { ...kept(t), onMessage: (message) => got.push(message) });
  assert.equal(back.connack.sessionPresent, true);
  await hasOnce(got, numbers(300));
  await back.disconnect();
  await publishAll(publisher, t, numbers(100, 300));
  const clean = await connect(n1, { clientId: t });
  await clean.subscribe(filter, { qos: 1 });
  assert.deepEqual(await textsUntilNow(clean, publisher, t), []);
});

conforms('the only member gets its unacknowledged messages again, in order',
  'MQTT-4.4.0-1 MQTT-4.6.0-1', 'MQTT-4.4.0-1', async ({ t, connect }) => {
  const fields = { ...kept(t), acks: false };
  let member = await connect(n1, fields);
  await member.subscribe(`$share/g/${t}`, { qos: 1 });
  await publishAll(await connect(n3), t, numbers(100));
  const sent = await member.messages(100);
  assert.deepEqual(textsOf(sent), numbers(100));
  for (const peer of [n2, n3]) {
    if (peer === n2) await member.disconnect();
    member = await connect(peer, fields);
    assert.deepEqual((await member.messages(100)).map((m) => [m.text, m.messageId, m.dup]), sent.map((m) => [m.text, m.messageId, true]));
  }
});

conforms('a share may have more members than get messages at a time', null, '', async ({ t, connect }) => {
  const got = [];
  const members = await Promise.all(numbers(40).map((i) => join(connect, peers[i % 3], `$share/g/${t}`, got, { properties: { receiveMaximum: 1 } })));
  const publisher = await connect(n1);
  await publishAll(publisher, t, numbers(300));
  await hasOnce(got, numbers(300));
  await Promise.all(members.slice(0, 38).map((member) => member.disconnect()));
  await publishAll(publisher, t, numbers(300, 300));
  await hasOnce(got, numbers(600));
});

conforms('topic aliases are set, used and replaced, and never reach a subscriber',
  null, 'MQTT-3.1.2-26 MQTT-3.1.2-27 MQTT-3.3.2-11 MQTT-3.3.2-12', async ({ t, connect }) => {
  const watchers = [await connect(n2), await connect(n2, { properties: { topicAliasMaximum: 1 } })];
  for (const watcher of watchers) await watcher.subscribe(`${t}/#`, { qos: 1 });
  const [client, other] = [await connect(n1), await connect(n1)];
  const max = client.connack.properties.topicAliasMaximum;
  assert.equal(max, 64);
  const wanted = [];
  async function publish(from, topic, topicAlias, meant, qos = 1) {
    assert.equal(await from.publish(topic, `${wanted.length}`, { qos, properties: { topicAlias } }), 0);
    wanted.push([meant, `${wanted.length}`, undefined]);
  }
  for (const alias of [1, 2, max]) await publish(client, `${t}/${alias}`, alias, `${t}/${alias}`);
  await publish(other, `${t}/other`, 1, `${t}/other`);
  for (const [qos, alias] of [1, 2, max].entries()) await publish(client, '', alias, `${t}/${alias}`, qos);
  for (const topic of [`${t}/replaced`, '']) await publish(client, topic, 1, `${t}/replaced`);
  for (const watcher of watchers)
    assert.deepEqual((await watcher.messages(wanted.length)).map((m) => [m.topic, m.text, m.properties?.topicAlias]), wanted);
});

conforms('an alias ends with its connection, and has a maximum', null, 'MQTT-3.2.2-17 MQTT-3.3.2-7 MQTT-3.3.2-9', async ({ t, connect }) => {
  const first = await connect(n1, kept(t));
  await first.publish(t, 'x', { properties: { topicAlias: 1 } });
  await first.disconnect();
  for (const [topic, topicAlias, code] of [['', 1, 0x82], [t, 65, 0x94]]) {
    const client = await connect(n1, kept(t));
    client.send({ cmd: 'publish', topic, payload: 'x', properties: { topicAlias } });
    await endsWith(client, code);
  }
});
