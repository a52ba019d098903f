// What an MQTT client has not acknowledged: how much that may be, what comes again, and who gets it in a share.
import assert from 'node:assert/strict';
import { startMqtt } from '../lib/mqtt.mjs';
import { kept, numbers, pubacksOf, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { conforms, messagesUntilNow } from '../lib/mqtt_statements.mjs';
import { until } from '../lib/wait.mjs';

const { peers } = await startMqtt({ tree: { history_size: 100_000 } });
const [n1, n2, n3] = peers;

conforms('only a message without its PUBACK comes again, with its identifier', '', '', async ({ t, connect }) => {
  const publisher = await connect(n1);
  let client = await connect(n1, { ...kept(t), acks: false });
  await client.subscribe(`${t}/+`, { qos: 1 });
  await publishAll(publisher, `${t}/command`, numbers(21));
  const [skipped, ...others] = await client.messages(21);
  client.send(...pubacksOf(others));
  for (const peer of [n2, n3, n1]) {
    await client.disconnect();
    client = await connect(peer, { ...kept(t), acks: false });
    await publisher.publish(`${t}/command`, 'new');
    const [again, next] = await client.messages(2);
    assert.deepEqual([again.text, again.messageId, again.dup, next.text], ['0', skipped.messageId, true, 'new']);
    client.send(...pubacksOf([next]));
  }
});

conforms('so does a retained message, without the others', '', '', async ({ t, connect }) => {
  const [publisher, client] = await Promise.all([connect(n1), connect(n2, { ...kept(t), acks: false })]);
  await publishAll(publisher, (text) => `${t}/${text}`, numbers(10), { retain: true });
  await client.subscribe(`${t}/+`, { qos: 1 });
  const values = await client.messages(10);
  const [skipped] = values.splice(4, 1);
  client.send(...pubacksOf(values));
  await client.disconnect();
  const again = await messagesUntilNow(await connect(n3, kept(t)), publisher, `${t}/end`);
  assert.deepEqual(again.map((m) => [m.text, m.messageId, m.retain]), [[skipped.text, skipped.messageId, true]]);
});

conforms('an unacknowledged retained message that is replaced repeats no other', '', null, async ({ t, connect }) => {
  const [publisher, client] = await Promise.all([connect(n1), connect(n2, { ...kept(t), acks: false })]);
  await publisher.publish(`${t}/mode`, 'skipped', { retain: true });
  await client.subscribe(`${t}/+`, { qos: 1 });
  await client.take('publish');
  await publisher.publish(`${t}/command`, 'done', { retain: true });
  client.send(...pubacksOf(await client.messages(1)));
  await client.disconnect();
  // The session gets no message with QoS 0 from its absence, but it must not stay without a mode.
  await publisher.publish(`${t}/mode`, 'new', { retain: true, qos: 0 });
  await publisher.publish(`${t}/command`, 'next', { retain: true });
  assert.deepEqual(textsOf(await messagesUntilNow(await connect(n3, kept(t)), publisher, `${t}/end`)), ['new', 'next']);
});

conforms('a SUBSCRIBE does not widen the repeats of retained messages', null, '', async ({ t, connect }) => {
  const [publisher, client] = await Promise.all([connect(n1), connect(n2, { ...kept(t), acks: false })]);
  await publishAll(publisher, (text) => `${t}/${text}`, numbers(10), { retain: true });
  await client.subscribe(`${t}/+`, { qos: 1 });
  client.send(...pubacksOf((await client.messages(10)).slice(2)));
  await client.disconnect();
  // The window holds the second repeat back until the SUBSCRIBE is done.
  const resumed = await connect(n3, { ...kept(t, 600, { receiveMaximum: 1 }), acks: false });
  const first = await resumed.take('publish');
  await resumed.subscribe(`${t}/+`, { qos: 1 });
  resumed.acks = true;
  resumed.send(...pubacksOf([first]));
  assert.deepEqual(textsOf(await messagesUntilNow(resumed, publisher, `${t}/end`)), ['1', ...numbers(10)]);
});

conforms('a change to QoS 0 ends the repeats of retained messages', '', null, async ({ t, connect }) => {
  const [publisher, client] = await Promise.all([connect(n1), connect(n2, { ...kept(t), acks: false })]);
  await publisher.publish(`${t}/mode`, 'eco', { retain: true });
  for (const qos of [1, 0]) {
    await client.subscribe(`${t}/+`, { qos });
    await client.take('publish');
  }
  await client.disconnect();
  assert.deepEqual(await messagesUntilNow(await connect(n3, kept(t)), publisher, `${t}/end`), []);
});

conforms('a subscription goes on when its identifiers come round to one that is unacknowledged', '', null, async ({ t, connect }) => {
  const [publisher, client] = await Promise.all([connect(n1), connect(n2, { acks: false })]);
  await client.subscribe(t, { qos: 1 });
  await publisher.publish(t, 'skipped');
  const skipped = await client.take('publish');
  // An identifier follows from the offset, which the messages of other topics use up too.
  const filler = Array(5000).fill({ cmd: 'publish', topic: `${t}/other`, payload: '', qos: 0 });
  for (let sent = 0; sent < 65_000; sent += filler.length) {
    publisher.send(...filler);
    await publisher.publish(`${t}/other`, '');
  }
  client.acks = true;
  await publishAll(publisher, t, numbers(1000));
  const later = await client.messages(1000);
  assert.deepEqual(textsOf(later), numbers(1000));
  assert.ok(later.every((message) => message.messageId !== skipped.messageId));
});

conforms('a PINGRESP waits behind few messages, and the window grows to 1,024 for a client that needs it', '', '', async ({ t, connect }) => {
  const client = await connect(n2, { ...kept(t), acks: false });
  await client.subscribe(t, { qos: 1 });
  await client.disconnect();
  await publishAll(await connect(n1), t, numbers(2100));
  const resumed = await connect(n2, { ...kept(t), acks: false });
  const first = await resumed.take('publish');
  resumed.send({ cmd: 'pingreq' });
  await until('the PINGRESP', 10_000, () => resumed.inbox.some((packet) => packet.cmd === 'pingresp'));
  assert.ok(resumed.inbox.findIndex((packet) => packet.cmd === 'pingresp') < 128);
  // Telegraf acknowledges only whole batches.
  const batch = [first, ...(await resumed.messages(1023))];
  resumed.send(...pubacksOf(batch));
  assert.deepEqual(textsOf([...batch, ...(await resumed.messages(1024))]), numbers(2048));
});

async function join(connect, peer, t, fields) {
  const got = [];
  const member = await connect(peer, { onMessage: (message) => got.push(message), ...fields });
  assert.deepEqual(await member.subscribe(`$share/g/${t}`, { qos: 1 }), [1]);
  return Object.assign(member, { got });
}

const textsOfAll = (members) => members.flatMap((member) => textsOf(member.got)).sort((a, b) => a - b);

conforms('a hung member keeps only what it was sent, until its connection ends', '', '', async ({ t, connect }) => {
  const publisher = await connect(n1);
  const hung = await join(connect, n1, t, { acks: false });
  await publishAll(publisher, t, numbers(1000));
  await until('the hung member has work', 10_000, () => hung.got.length > 0);
  const healthy = await Promise.all([n2, n3].map((peer) => join(connect, peer, t)));
  await publishAll(publisher, t, numbers(1000, 1000));
  await until('the others have the rest', 30_000, () => textsOfAll([hung, ...healthy]).length >= 2000);
  assert.deepEqual(textsOfAll([hung, ...healthy]), numbers(2000));
  hung.drop();
  await until('the others have all', 30_000, () => textsOfAll(healthy).length >= 2000);
  assert.deepEqual(textsOfAll(healthy), numbers(2000));
});

conforms('a slow member leaves most of the work to a quick one, and gets work again later', null, '', async ({ t, connect }) => {
  const publisher = await connect(n1);
  const slow = await join(connect, n2, t, { acks: false, properties: { receiveMaximum: 1 } });
  const quick = await join(connect, n3, t);
  let done = 0;
  const work = setInterval(() => done < slow.got.length && slow.send(...pubacksOf([slow.got[done++]])), 100).unref();
  let count = 2000;
  await publishAll(publisher, t, numbers(count));
  await until('all jobs are taken', 30_000, () => slow.got.length + quick.got.length >= count);
  const taken = slow.got.length;
  assert.ok(taken < count / 4, `the slow member took ${taken}`);
  await until('the slow member works again', 30_000, async () => {
    await publisher.publish(t, `${count++}`);
    return slow.got.length > taken;
  });
  await until('all jobs are taken', 30_000, () => slow.got.length + quick.got.length >= count);
  clearInterval(work);
  assert.deepEqual(textsOfAll([slow, quick]), numbers(count));
});

conforms('the pings of idle devices commit nothing', '', null, async ({ t, connect }) => {
  const cluster = await startMqtt({ peers: 1 });
  const [peer] = cluster.peers;
  const committed = async () => Number(/^dunlin_ops_committed_total (\d+)/m.exec(await (cluster.hidden ?? peer).metrics())[1]);
  const publisher = await connect(peer);
  const devices = await Promise.all(numbers(20).map((name) => connect(peer, kept(`${t}-${name}`))));
  for (const device of devices) await device.subscribe(`${device.clientId}/+`, { qos: 1 });
  // The rounds span more than the second after which a peer saves positions.
  let [quiet, before] = [0, 0];
  await until('ten rounds in a row commit only their publish', 20_000, async () => {
    await publisher.publish('elsewhere', 'moves the offsets on');
    await Promise.all(devices.map((device) => device.ping()));
    const now = await committed();
    [quiet, before] = [now === before + 1 ? quiet + 1 : 0, now];
    return quiet === 10;
  }, { every: 200 });
});
