// Persistent sessions of MQTT: their life, what they keep for an absent client, and their limits.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { startMqtt } from '../lib/mqtt.mjs';
import { kept, numbers, pubacksOf, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { conforms, endsWith, field, messagesUntilNow, rawPacket, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { run } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const insecure = { client: { insecure: true } };
const [n1, n2, n3] = (await startMqtt({ tree: { history_size: 10_000, history_ttl: '1h' } })).peers;

/** Leaves a session behind that has subscribed to @filters. */
async function leaveSession(connect, fields, filters, options = { qos: 1 }, peer = n1) {
  const client = await connect(peer, fields);
  for (const code of await client.subscribe(filters, options)) assert.ok(code <= 2, `code ${code}`);
  await client.disconnect();
}

async function resume(connect, peer, fields) {
  const client = await connect(peer, fields);
  assert.equal(client.connack.sessionPresent, true, 'Session Present');
  return client;
}

const isPresent = async (connect, peer, fields) => (await connect(peer, fields)).connack.sessionPresent;
const lateWill = (topic, payload, willDelayInterval) => ({ topic, payload, qos: 1, properties: { willDelayInterval } });

async function watch(connect, filter, peer = n3) {
  const watcher = await connect(peer);
  await watcher.subscribe(filter, { qos: 2 });
  return watcher;
}

conforms('a session is present at every peer until a clean start',
  'MQTT-3.1.2-4 MQTT-3.1.2-6 MQTT-3.1.2-7 MQTT-3.1.3-2 MQTT-3.1.4-3 MQTT-3.2.2-1 MQTT-3.2.2-2 MQTT-3.2.2-3',
  'MQTT-3.1.2-4 MQTT-3.1.2-5 MQTT-3.1.2-6 MQTT-3.1.2-23 MQTT-3.1.3-2 MQTT-3.1.4-4 MQTT-3.2.2-2 MQTT-3.2.2-3', async ({ t, connect }) => {
  const first = await connect(n1, kept(t));
  assert.equal(first.connack.sessionPresent, false);
  await first.disconnect();
  assert.equal(await isPresent(connect, n2, kept(`${t}-other`)), false);
  const second = await resume(connect, n2, kept(t));
  await second.subscribe(`${t}/old`, { qos: 1 });
  second.drop();
  await (await resume(connect, n3, kept(t))).disconnect();
  const publisher = await connect(n1);
  await publisher.publish(`${t}/old`, 'retained', { retain: true });

  const clean = await connect(n1, { clientId: t });
  assert.equal(clean.connack.sessionPresent, false);
  assert.deepEqual(await clean.disconnect(), []);
  const last = await connect(n2, kept(t));
  assert.equal(last.connack.sessionPresent, false);
  await last.subscribe(`${t}/+`, { qos: 1 });
  assert.deepEqual(await textsUntilNow(last, publisher, `${t}/old`), ['retained']);
});

conforms('Clean Start and the expiry are independent, also with an assigned id', null, 'MQTT-3.1.2-23 MQTT-3.1.3-7', async ({ t, connect }) => {
  const first = await connect(n1, { ...kept(''), clean: true });
  const id = first.connack.properties.assignedClientIdentifier;
  await first.subscribe(t, { qos: 1 });
  await first.disconnect();
  const publisher = await connect(n3);
  await publisher.publish(t, 'queued');
  const second = await resume(connect, n2, kept(id, 0));
  assert.deepEqual(await textsUntilNow(second, publisher, t), ['queued']);
  await second.disconnect();
  assert.equal(await isPresent(connect, n1, kept(id)), false);
});

conforms('an absent client gets its messages in order, except those with QoS 0',
  'MQTT-3.1.2-5 MQTT-4.1.0-1 MQTT-4.5.0-1 MQTT-4.6.0-6', 'MQTT-4.5.0-1 MQTT-4.6.0-6', async ({ t, connect }) => {
  const first = await connect(n1, kept(t));
  assert.deepEqual(await first.subscribe(`${t}/+`, { qos: 2 }), [1]);
  await first.subscribe([`${t}/gone/+`, `${t}/lowered/+`], { qos: 1 });
  assert.deepEqual(await first.subscribe(`${t}/lowered/+`, { qos: 0 }), [0]);
  await first.unsubscribe(`${t}/gone/+`);
  await first.disconnect();
  const publisher = await connect(n3);
  for (const qos of [0, 1, 2]) await publisher.publish(`${t}/${qos}`, `${qos}`, { qos, retain: true });
  for (const level of ['gone', 'lowered']) await publisher.publish(`${t}/${level}/a`, level);

  const second = await resume(connect, n2, kept(t));
  const queued = await messagesUntilNow(second, publisher, `${t}/end`);
  assert.deepEqual(queued.map((m) => [m.text, m.qos, m.retain]), [['1', 1, false], ['2', 1, false]]);
  assert.deepEqual(await textsUntilNow(second, publisher, `${t}/lowered/a`), []);
  await second.disconnect();
  assert.deepEqual(await textsUntilNow(await resume(connect, n3, kept(t)), publisher, `${t}/end`), []);
});

conforms('a subscription keeps its options and its identifier', null, 'MQTT-3.3.1-13 MQTT-3.3.4-3 MQTT-3.8.3-3', async ({ t, connect }) => {
  await leaveSession(connect, kept(t), t, { qos: 1, nl: true, rap: true, properties: { subscriptionIdentifier: 268_435_455 } });
  const publisher = await connect(n3);
  await publisher.publish(t, 'queued', { retain: true, properties: { contentType: 'text/plain' } });
  const client = await resume(connect, n2, kept(t));
  await client.publish(t, 'own');
  const seen = (await messagesUntilNow(client, publisher, t)).map((m) => [m.text, m.retain, { ...m.properties }]);
  assert.deepEqual(seen, [['queued', true, { contentType: 'text/plain', subscriptionIdentifier: 268_435_455 }]]);
});

conforms('unacknowledged messages come again at any peer, with DUP and their identifiers',
  'MQTT-3.3.1-1 MQTT-4.4.0-1 MQTT-4.6.0-1', 'MQTT-3.3.1-1 MQTT-4.4.0-1', async ({ t, connect }) => {
  const fields = { ...kept(t), acks: false };
  let client = await connect(n1, fields);
  await client.subscribe(`${t}/#`, { qos: 1 });
  const publisher = await connect(n3);
  await publishAll(publisher, (text) => `${t}/${text % 2}`, numbers(6));
  const sent = await client.messages(6);
  assert.ok(sent.every((m) => !m.dup));
  for (const peer of [n2, n3, n3]) {
    client.send(...pubacksOf(sent.splice(0, 1)));
    await client.disconnect();
    client = await resume(connect, peer, fields);
    const again = await client.messages(sent.length);
    assert.deepEqual(again.map((m) => [m.text, m.messageId, m.dup]), sent.map((m) => [m.text, m.messageId, true]));
  }
  await publisher.publish(`${t}/0`, 'new');
  const { text, dup } = await client.take('publish');
  assert.deepEqual([text, dup], ['new', false]);
});

conforms('a message that is sent for the first time has no DUP', 'MQTT-4.3.2-1', 'MQTT-4.3.2-2', async ({ t, connect }) => {
  await leaveSession(connect, kept(t), t);
  await (await connect(n3)).publish(t, 'queued');
  assert.equal((await (await resume(connect, n2, kept(t))).take('publish')).dup, false);
});

conforms('a rejected message does not come again, and a new connection has its own Receive Maximum',
  null, 'MQTT-4.4.0-2 MQTT-4.9.0-1 MQTT-4.9.0-2', async ({ t, connect }) => {
  const first = await connect(n1, { ...kept(t), acks: false });
  await first.subscribe(t, { qos: 1 });
  await publishAll(await connect(n3), t, numbers(5));
  first.send({ cmd: 'puback', messageId: (await first.messages(5))[0].messageId, reasonCode: 0x80 });
  await first.disconnect();
  const second = await resume(connect, n2, { ...kept(t, 600, { receiveMaximum: 2 }), acks: false });
  for (const wanted of [['1', '2'], ['3', '4']]) {
    const messages = await second.messages(2);
    await second.ping();
    assert.deepEqual([textsOf(messages), second.inbox], [wanted, []]);
    second.send(...pubacksOf(messages));
  }
});

conforms('a connection takes over a session that is in use', 'MQTT-3.1.4-2 MQTT-4.4.0-1', 'MQTT-3.1.4-3 MQTT-4.4.0-1', async ({ t, connect }) => {
  const watcher = await watch(connect, `${t}/will`);
  const fields = { ...kept(t), acks: false, will: { topic: `${t}/will`, payload: 'offline' } };
  let old = await connect(n1, fields);
  await old.subscribe(t, { qos: 1 });
  await watcher.publish(t, 'pending');
  const { messageId } = await old.take('publish');
  for (const peer of [n1, n2, n3]) {
    const client = await resume(connect, peer, fields);
    await endsWith(old, 0x8e);
    const again = await client.take('publish');
    assert.deepEqual([again.text, again.messageId, again.dup], ['pending', messageId, true]);
    old = client;
  }
  assert.deepEqual(await textsUntilNow(watcher, old, `${t}/will`), ['offline', 'offline', 'offline']);
});

conforms("a connection without a will does not inherit the session's last one", 'MQTT-3.1.2-12', 'MQTT-3.1.2-10', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  (await connect(n1, { ...kept(t), will: { topic: t, payload: 'will' } })).drop();
  await watcher.take('publish');
  (await resume(connect, n2, kept(t))).drop();
  assert.deepEqual(await textsUntilNow(watcher, await connect(n3, { clientId: t }), t), []);
});

conforms('a client may subscribe and leave without reading', '', '', async ({ t, connect }) => {
  const first = await connect(n1, kept(t));
  first.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: t, qos: 1 }] }, { cmd: 'disconnect' });
  await first.closed();
  const publisher = await connect(n3);
  await publisher.publish(t, 'queued');
  assert.deepEqual(await textsUntilNow(await resume(connect, n2, kept(t)), publisher, t), ['queued']);
});

conforms('a QoS 2 message is published once, however often its connection breaks',
  'MQTT-4.3.3-2', 'MQTT-4.3.3-10 MQTT-4.3.3-11 MQTT-4.3.3-12', async ({ version, t, connect }) => {
  const watcher = await watch(connect, t);
  async function exchange(client, packet, reply, code = 0) {
    client.send({ messageId: 65_535, ...packet });
    assert.equal((await client.take(reply, { messageId: 65_535 })).reasonCode ?? 0, code);
    client.drop();
  }
  const message = (payload, dup) => ({ cmd: 'publish', topic: t, payload, qos: 2, dup });
  await exchange(await connect(n1, kept(t)), message('first', false), 'pubrec');
  await exchange(await resume(connect, n2, kept(t)), message('first', true), 'pubrec');
  await exchange(await resume(connect, n3, kept(t)), { cmd: 'pubrel' }, 'pubcomp');
  await exchange(await resume(connect, n1, kept(t)), { cmd: 'pubrel' }, 'pubcomp', version === 5 ? 0x92 : 0);
  await exchange(await resume(connect, n2, kept(t)), message('second', false), 'pubrec');
  await exchange(await connect(n3, { ...kept(t), clean: true }), message('third', false), 'pubrec');
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), ['first', 'second', 'third']);
});

conforms('retained messages that were not acknowledged come again', 'MQTT-4.4.0-1', 'MQTT-4.4.0-1', async ({ t, connect }) => {
  const publisher = await connect(n3);
  await publishAll(publisher, (text) => `${t}/${text}`, numbers(5), { retain: true });
  const first = await connect(n1, { ...kept(t), acks: false });
  await first.subscribe(`${t}/#`, { qos: 1 });
  const sent = await first.messages(5);
  first.drop();
  await publisher.publish(`${t}/live`, 'queued');
  const second = await resume(connect, n2, kept(t));
  const all = await second.messages(6);
  const again = all.filter((m) => m.text !== 'queued');
  assert.deepEqual(again.map((m) => [m.text, m.messageId, m.retain, m.dup]), sent.map((m) => [m.text, m.messageId, true, true]));
  await second.disconnect();
  assert.deepEqual(await textsUntilNow(await resume(connect, n3, kept(t)), publisher, `${t}/live`), []);
});

conforms('a client that subscribes at every connect, like ESPHome, gets its backlog and the retained messages',
  'MQTT-3.8.4-3', 'MQTT-3.8.4-3 MQTT-3.8.4-4', async ({ t, connect, open }) => {
  await leaveSession(connect, kept(t), `${t}/#`);
  const publisher = await connect(n3);
  await publisher.publish(`${t}/state`, 'state', { retain: true });
  for (const [round, peer] of [n2, n3, n1].entries()) {
    const backlog = numbers(100, 100 * round);
    await publishAll(publisher, `${t}/command`, backlog);
    const client = await open(peer);
    client.send(client.connectPacket(kept(t)), { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: `${t}/#`, qos: 1 }] });
    const wanted = [...(round === 0 ? ['state'] : []), ...backlog, 'retained state'];
    assert.deepEqual((await client.messages(wanted.length)).map((m) => (m.retain ? 'retained ' : '') + m.text), wanted);
    await client.take('suback');
    assert.deepEqual((await client.disconnect()).map((p) => p.cmd), ['connack']);
  }
});

conforms('a client that holds 1,000 messages and subscribes again, like Telegraf, loses none', 'MQTT-3.8.4-3', 'MQTT-3.8.4-4', async ({ t, connect }) => {
  const fields = { ...kept(t), acks: false };
  await leaveSession(connect, fields, `${t}/#`);
  const publisher = await connect(n3);
  await publishAll(publisher, (text) => `${t}/${text % 7}`, numbers(2200));
  let client;
  for (const [peer, first, writes] of [[n2, 0, false], [n3, 0, true], [n1, 1000, true]]) {
    await client?.disconnect();
    client = await resume(connect, peer, fields);
    assert.deepEqual(await client.subscribe(`${t}/#`, { qos: 1 }), [1]);
    const batch = await client.messages(1000);
    assert.deepEqual(textsOf(batch), numbers(1000, first));
    if (writes) client.send(...pubacksOf(batch));
  }
  assert.deepEqual(await textsUntilNow(client, publisher, `${t}/0`), numbers(200, 2000));
});

conforms('after a gap, a session gets all that is left, and a quiet topic has lost nothing', '', '', async ({ version, t, connect }) => {
  const [peer] = (await startMqtt({ peers: 1, config: { ...insecure, store: { max_memory: '2MiB', max_message_size: '64KiB' } } })).peers;
  const filters = { all: `${t}/#`, busy: `${t}/busy`, shared: `$share/g/${t}/#`, quiet: '+/quiet' };
  for (const [id, filter] of Object.entries(filters)) await leaveSession(connect, kept(id), filter, { qos: 1 }, peer);
  const publisher = await connect(peer);
  await publisher.publish(`${t}/quiet`, 'command');
  const sent = numbers(80);
  for (const text of sent) await publisher.publish(`${t}/busy`, text.padEnd(40_000));
  for (const id of Object.keys(filters)) {
    const hasGap = id !== 'quiet';
    const messages = await messagesUntilNow(await resume(connect, peer, kept(id)), publisher, `${t}/${hasGap ? 'busy' : id}`);
    const gaps = messages.filter((m) => m.properties?.userProperties?.['dunlin-gap'] !== undefined);
    assert.equal(gaps.length, version === 5 && hasGap ? 1 : 0, id);
    const texts = textsOf(messages).map((text) => text.trim()).filter((text) => !text.startsWith('the last'));
    if (id !== 'busy') assert.equal(texts.shift(), 'command', id);
    // The memory holds about 50 of these messages, and each further publish may evict one.
    assert.ok(hasGap ? texts.length > 30 && texts.length < sent.length : texts.length === 0, `${id}: ${texts.length} are left`);
    assert.deepEqual(texts, sent.slice(sent.length - texts.length), id);
  }
  await peer.logged(/ mqtt_gap client="all" /);
});

// A will is due when its session ends, so these tests need no pause to know that the time has passed.
conforms('sessions and queued messages expire, but not while the client is connected',
  null, 'MQTT-3.1.2-8 MQTT-3.3.2-5 MQTT-3.3.2-6 MQTT-4.1.0-1 MQTT-4.1.0-2', async ({ t, connect }) => {
  const watcher = await watch(connect, `${t}/will`);
  const staying = await connect(n1, kept(`${t}-stays`, 1));
  await leaveSession(connect, kept(`${t}-long`), t);
  await (await connect(n1, kept(`${t}-raised`, 1))).disconnect({ properties: { sessionExpiryInterval: 600 } });
  await (await connect(n1, kept(`${t}-zero`))).disconnect({ properties: { sessionExpiryInterval: 0 } });
  assert.equal(await isPresent(connect, n2, kept(`${t}-zero`)), false);
  for (const messageExpiryInterval of [1, 600]) await watcher.publish(t, `${messageExpiryInterval}`, { properties: { messageExpiryInterval } });
  const lowered = await connect(n1, { ...kept(`${t}-lowered`), will: lateWill(`${t}/will`, 'lowered', 600) });
  const short = await connect(n2, { ...kept(`${t}-short`, 2), will: lateWill(`${t}/will`, 'short', 600) });
  const began = performance.now();
  short.drop();
  await lowered.disconnect({ reasonCode: 4, properties: { sessionExpiryInterval: 1 } });
  assert.deepEqual(textsOf(await watcher.messages(2)).sort(), ['lowered', 'short']);
  const ms = performance.now() - began;
  console.log(`a session with an expiry of 2 s ended after ${Math.round(ms)} ms`);
  assert.ok(ms >= 1950, `after only ${ms} ms`);

  await staying.ping();
  for (const [name, wanted] of Object.entries({ short: false, lowered: false, raised: true, stays: true }))
    assert.equal(await isPresent(connect, n3, kept(`${t}-${name}`)), wanted, name);
  const [message, ...others] = await messagesUntilNow(await resume(connect, n2, kept(`${t}-long`)), watcher, t);
  assert.deepEqual([message.text, others], ['600', []]);
  const left = message.properties.messageExpiryInterval;
  assert.ok(left > 500 && left < 600, `${left}`);
});

conforms('a will waits for its delay, unless its session goes on or ends', null, 'MQTT-3.1.2-8 MQTT-3.1.3-9', async ({ t, connect }) => {
  const watcher = await watch(connect, t);
  const device = (name, delay, expiry) => connect(n1, { ...kept(`${t}-${name}`, expiry), will: lateWill(t, name, delay) });
  (await device('no session', 600, 0)).drop();
  assert.equal((await watcher.take('publish')).text, 'no session');
  await (await device('clean start', 600)).disconnect({ reasonCode: 4 });
  await connect(n2, { clientId: `${t}-clean start` });
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), ['clean start']);
  await (await device('returns', 600)).disconnect({ reasonCode: 4 });
  await (await resume(connect, n2, kept(`${t}-returns`, 0))).disconnect();
  await device('taken over', 1);
  await resume(connect, n2, kept(`${t}-taken over`));
  await (await device('polite', 1)).disconnect();

  const late = await device('late', 2);
  const began = performance.now();
  late.drop();
  assert.equal((await watcher.take('publish')).text, 'late');
  const ms = performance.now() - began;
  console.log(`a will with a delay of 2 s came after ${Math.round(ms)} ms`);
  assert.ok(ms >= 1950, `after only ${ms} ms`);
  await (await resume(connect, n2, kept(`${t}-late`, 0))).disconnect();
  assert.deepEqual(await textsUntilNow(watcher, watcher, t), []);
});

conforms('mqtt.session_expiry_max limits the expiry of CONNECT and of DISCONNECT, but ends no session in use',
  'MQTT-4.1.0-2', 'MQTT-4.1.0-1 MQTT-4.1.0-2', async ({ t, connect }) => {
  for (const [asked, told] of [[0xffff_ffff, 7 * 86_400], [600, undefined]])
    assert.equal((await connect(n1, { ...kept(t, asked), version: 5 })).connack.properties.sessionExpiryInterval, told);
  const [peer] = (await startMqtt({ peers: 1, config: { ...insecure, mqtt: { session_expiry_max: '1s' } } })).peers;
  const watcher = await watch(connect, t, peer);
  await connect(peer, kept('stays'));
  await (await connect(peer, kept('leaves'))).disconnect();
  const client = await connect(peer, { ...kept(t), version: 5, will: lateWill(t, 'ended', 600) });
  assert.equal(client.connack.properties.sessionExpiryInterval, 1);
  await client.disconnect({ reasonCode: 4, properties: { sessionExpiryInterval: 600 } });
  await watcher.take('publish');
  for (const id of [t, 'leaves', 'stays']) assert.equal(await isPresent(connect, peer, kept(id)), id === 'stays', id);
});

conforms('a session goes on without the topics whose right its user has lost', '', '', async ({ connect }) => {
  const acl = { subscribe: ['open/#', 'secret/#'], publish: ['#'] };
  const login = { username: 'anna', password: 'password-of-anna' };
  const cluster = await startMqtt({ peers: 1, config: { mqtt: { users: { anna: { password: login.password, acl } } } } });
  const [peer] = cluster.peers;
  const sessions = { harmless: ['open/a'], plain: ['open/a', 'secret/a'], shared: ['$share/g/secret/a'] };
  for (const [id, filters] of Object.entries(sessions)) await leaveSession(connect, { ...kept(id), ...login }, filters, { qos: 1 }, peer);
  acl.subscribe.pop();
  cluster.configFile(peer);
  peer.signal('SIGHUP');
  await peer.logged(/ reloaded changed=mqtt\.users$/);
  await until('the right is gone', 10_000, async () => (await (await connect(peer, login)).subscribe('secret/a'))[0] >= 0x80);
  const publisher = await connect(peer, login);
  for (const topic of ['secret/a', 'open/a']) await publisher.publish(topic, topic);
  for (const id of Object.keys(sessions)) {
    const client = await connect(peer, { ...kept(id), ...login });
    assert.equal(client.connack.sessionPresent, true, id);
    assert.deepEqual(await client.subscribe('open/a', { qos: 1 }), [1]);
    const texts = await textsUntilNow(client, publisher, 'open/a');
    assert.deepEqual(texts.filter((text) => text.endsWith('/a')), id === 'shared' ? [] : ['open/a'], id);
  }
});

conforms('a full state memory refuses only what makes a persistent session grow', null, '', async ({ t, connect, open }) => {
  const [peer] = (await startMqtt({ peers: 1, config: { ...insecure, store: { state_memory: '64KiB' } } })).peers;
  await leaveSession(connect, kept(t), t, { qos: 1 }, peer);
  const publisher = await connect(peer);
  for (const name of ['a', 'b']) await publisher.publish(name, 'x'.repeat(40_000), { retain: true });
  let tries = 0;
  const isRefused = async () => (await (await open(peer)).connect(kept(`new${tries++}`))).code === 0x97;
  await until('a new session is refused', 10_000, isRefused);
  const old = await open(peer, { version: 4 });
  old.send(old.connectPacket(kept('old')));
  assert.deepEqual(await old.closed(), []);
  assert.deepEqual(await (await connect(peer)).subscribe(t, { qos: 1 }), [1]);

  await publisher.publish(t, 'queued');
  const client = await resume(connect, peer, kept(t));
  assert.deepEqual(await client.subscribe([t, 'more'], { qos: 1 }), [1, 0x97]);
  assert.deepEqual(await textsUntilNow(client, publisher, t), ['queued']);
  assert.equal(await publisher.publish('a', '', { retain: true }), 0);
  await until('there is room again', 10_000, async () => (await client.subscribe('more', { qos: 1 }))[0] === 1);
  assert.equal(await isRefused(), false);
});

conforms('a session keeps very many subscriptions', null, '', async ({ t, connect }) => {
  const count = pick(1000, 1000, 10_000);
  const filters = numbers(count).map((i) => `${t}/${i}/${i % 2 ? '+' : 'state'}`);
  const first = await connect(n1, kept(t));
  for (let i = 0; i < count; i += 500) assert.deepEqual(await first.subscribe(filters.slice(i, i + 500), { qos: 1 }), Array(500).fill(1));
  if (count === 10_000) assert.deepEqual(await first.subscribe('one/more', { qos: 1 }), [0x97]);
  await first.disconnect();
  const texts = numbers(count).filter((i) => i % 9 === 0);
  await publishAll(await connect(n3), (text) => `${t}/${text}/state`, texts);
  const second = await resume(connect, n2, kept(t));
  assert.deepEqual(textsOf(await second.messages(texts.length)).sort(), texts.sort());
  assert.deepEqual(await second.disconnect(), []);
});

conforms('MQTT 3.1 resumes without the flag Session Present, and may repeat a SUBSCRIBE with DUP', '', null, async ({ t, connect, open }) => {
  const hello = rawPacket(0x10, field('MQIsdp'), 3, 0, [0, 0], field(t));
  const first = await open(n1);
  first.send(hello, rawPacket(0x8a, [0, 1], field(t), 1));
  assert.deepEqual((await first.take('suback')).granted, [1]);
  await first.disconnect();
  await (await connect(n3)).publish(t, 'queued');
  const second = await open(n2);
  second.send(hello);
  const { returnCode, sessionPresent } = await second.take('connack');
  assert.deepEqual([returnCode, sessionPresent, (await second.take('publish')).text], [0, false, 'queued']);
});

conforms('mosquitto_sub -c gets what it has missed, in MQTT 3.1, 3.1.1 and 5', 'MQTT-7.0.0-2', null, async () => {
  await Promise.all(['mqttv31', 'mqttv311', 'mqttv5'].map(async (version) => {
    async function mosquitto(program, peer, ...args) {
      const words = ['-h', '127.0.0.1', '-p', `${peer.ports.mqtt}`, '-V', version, '-t', version, '-q', '2', ...args];
      const { status, stdout, stderr } = await within(`mosquitto_${program} ends`, 20_000, run(`mosquitto_${program}`, words).exited);
      assert.deepEqual([status, stderr], [0, ''], version);
      return stdout;
    }
    await mosquitto('sub', n1, '-c', '-i', version, '-E');
    for (const text of ['one', 'two']) await mosquitto('pub', n3, '-m', text);
    assert.equal(await mosquitto('sub', n2, '-c', '-i', version, '-C', '2'), 'one\ntwo\n');
  }));
});
