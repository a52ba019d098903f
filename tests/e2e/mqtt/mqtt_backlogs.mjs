// A QoS 1 message waits for its persistent sessions and shares while there is memory, even if it leaves the history.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { filesOf, useDirectory } from '../lib/disk.mjs';
import { atEdge, dunlin, pick } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { total } from '../lib/idlers.mjs';
import { channelOf, mqttClient, planMqtt } from '../lib/mqtt.mjs';
import { forMany, hasGap, leaveSleeper, subscriber, textsAndGaps, wake } from '../lib/mqtt_backlogs.mjs';
import { numbers, pubacksOf, publishAll } from '../lib/mqtt_sessions.mjs';
import { messagesUntilNow } from '../lib/mqtt_statements.mjs';
import { run, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const STORE_BYTES = 4 << 20;
const SMALL = { max_memory: `${STORE_BYTES >> 20}MiB`, max_message_size: '64KiB' };
const LARGE_BYTES = 16 << 10;
const STORE_FULL = STORE_BYTES / LARGE_BYTES; // So many large messages fill the small store.
const TEN = numbers(10);

const plan = (store, options) => planMqtt({ peers: 1, config: { client: { insecure: true }, store }, ...options });

/** Clients connect to `peer`, and `voter` has the store. `office` is a client that publishes. */
async function start(store, tree) {
  const { peers: [peer], hidden } = await (await plan(store, { tree })).start();
  return { peer, voter: hidden ?? peer, office: await mqttClient(peer) };
}

/** The three kinds of filter that match @topic. Each is also the client id of its session. */
const filtersFor = (topic) => [topic, `${topic}/#`, `$share/g/+/${topic.split('/')[1]}`];
const leaveSleepers = (peer, topic) => Promise.all(filtersFor(topic).map((filter) => leaveSleeper(peer, filter, filter)));

/** Wakes the sleepers of @topic. They acknowledge nothing, so the same messages still wait afterwards. */
async function expectWaiting(peer, topic, expected) {
  for (const filter of filtersFor(topic)) {
    const where = `${filter} at ${peer.name}`;
    const client = await wake(peer, filter, { acks: false });
    const got = await client.messages(expected.filter((text) => text !== 'GAP').length).catch((error) => assert.fail(`${where}: ${error.message}`));
    assert.deepEqual({ [where]: textsAndGaps(got) }, { [where]: expected });
    await client.disconnect();
  }
}

/** Publishes @texts, padded to @size, and waits until they are committed. */
async function flood(office, topicOf, texts, { qos = 0, size = LARGE_BYTES } = {}) {
  for (let at = 0; at < texts.length; at += 50) {
    await Promise.all(texts.slice(at, at + 50).map(async (text) => assert.equal(await office.publish(topicOf(text), text.padEnd(size), { qos }), 0)));
    if (qos === 0) assert.equal(await office.publish('committed', ''), 0);
  }
}

const historyLength = async (voter, topic) => (await call(voter, 'history', { channel: channelOf(topic), limit: -1 })).publications?.length ?? 0;

/** Replaces all history in a small store. Each message has its own topic, because long histories are evicted first. */
async function evictHistory(office, voters, topic) {
  await flood(office, (text) => `noise/${text}`, numbers(2 * STORE_FULL));
  for (const voter of voters) assert.equal(await historyLength(voter, topic), 0, `the history of ${topic} at ${voter.name}`);
}

/** Acknowledges the messages in the inbox of @client, and all further ones. */
function beginToAcknowledge(client) {
  client.acks = true;
  client.send(...pubacksOf(client.inbox.filter((packet) => packet.cmd === 'publish' && packet.qos === 1)));
}

story('a flood with QoS 0 evicts neither an alarm on its own topic nor the commands', async () => {
  const { peer, voter, office } = await start(SMALL);
  for (const topic of ['boiler/heat', 'lamp/set']) await leaveSleepers(peer, topic);
  await publishAll(office, 'lamp/set', TEN);
  for (const text of ['alarm', 'all clear']) {
    await office.publish('boiler/heat', text);
    await flood(office, () => 'boiler/heat', numbers(2 * STORE_FULL));
  }
  await expectWaiting(peer, 'boiler/heat', ['alarm', 'all clear']);
  await evictHistory(office, [voter], 'lamp/set');
  await expectWaiting(peer, 'boiler/heat', ['alarm', 'all clear']);
  await expectWaiting(peer, 'lamp/set', TEN);
});

story('only an abandoned # loses messages, and a browser still has history', async () => {
  const { peer, voter, office } = await start(SMALL);
  await leaveSleeper(peer, 'abandoned', '#');
  for (const topic of ['lamp/set', 'door/lock']) await leaveSleepers(peer, topic);
  await publishAll(office, 'lamp/set', TEN);
  const sent = numbers(6000);
  await flood(office, (text) => `meter/${text}`, sent, { qos: 1, size: 1000 });
  await until('the oldest topics are dropped', 30_000, async () => (await total([voter], 'dunlin_store_channels')) < sent.length - 100);
  assert.equal(await historyLength(voter, 'lamp/set'), 0);

  await expectWaiting(peer, 'lamp/set', TEN);
  await office.publish('door/lock', 'first');
  await expectWaiting(peer, 'door/lock', ['first']);

  const got = textsAndGaps(await messagesUntilNow(await wake(peer, 'abandoned'), office, 'end'));
  assert.ok(got.length * 1000 > STORE_BYTES / 2, `only ${got.length} messages are left`);
  assert.deepEqual(got, ['GAP', ...sent.slice(2 - got.length), 'first']);
  await peer.logged(/ mqtt_gap client="abandoned" /);
  assert.deepEqual(peer.log.filter((line) => / mqtt_gap client="(?!abandoned)/.test(line)), []);

  const browser = await connected(peer);
  const { history } = await browser.ask({ history: { channel: channelOf(`meter/${sent.at(-100)}`), limit: 10 } });
  assert.deepEqual(history.publications?.map(({ data }) => `${data}`), [sent.at(-100)]);
});

story('a broadcast to many sleepers is stored once, and reaches each', async () => {
  const count = pick(200, 1000, 500_000);
  const { peer, voter, office } = await start({ max_memory: '1GiB', state_memory: '512MiB' });
  // A reset leaves no socket in TIME_WAIT, of which so many would take all ports.
  await forMany(count, async (i) => (await subscriber(peer, `sleeper${i}`, i % 2 ? 'all/#' : 'all/update')).socket.resetAndDestroy());
  const stored = () => total([voter], 'dunlin_namespace_bytes{.*"@mqtt".*}');
  const before = await stored();
  await office.publish('all/update', 'update'.padEnd(1000));
  const cost = await until('the message is counted', 10_000, async () => (await stored()) - before);
  console.log(`a broadcast of 1000 bytes to ${count} sleepers takes ${cost} bytes`);
  assert.ok(cost > 1000 && cost < 4000);
  await forMany(count, async (i) => {
    const sleeper = await wake(peer, `sleeper${i}`);
    assert.deepEqual(textsAndGaps(await sleeper.messages(1)), ['update']);
    sleeper.socket.resetAndDestroy();
  });
});

story('10,000 jobs wait for a slow share, and a history_size that is written limits no session', async () => {
  // A tree spares young messages from history_size, so two clusters share that wait.
  const [{ peer, voter, office }, limited] = await Promise.all([start({}), start({}, { history_size: 3 })]);
  await leaveSleepers(limited.peer, 'lamp/set');
  await publishAll(limited.office, 'lamp/set', TEN);
  const jobs = numbers(10_000);
  const join = (filter) => Promise.all([1, 2].map((n) => subscriber(peer, `${n}${filter}`, filter, { acks: false, receiveMaximum: 20 })));
  const shares = await Promise.all(['$share/a/jobs/print', '$share/b/jobs/+'].map(join));
  await leaveSleeper(peer, 'auditor', 'jobs/#');
  await publishAll(office, 'jobs/print', jobs);
  await until('history_size applies', 60_000, async () =>
    (await historyLength(limited.voter, 'lamp/set')) === 3 && (await historyLength(voter, 'jobs/print')) === 1000, { every: 200 });

  await expectWaiting(limited.peer, 'lamp/set', TEN);
  for (const members of shares) {
    members.forEach(beginToAcknowledge);
    const got = () => members.flatMap((member) => member.inbox);
    await until('the share has all jobs', 60_000, () => got().length >= jobs.length || got().some(hasGap));
    assert.deepEqual(textsAndGaps(got()).sort((a, b) => a - b), jobs);
  }
  assert.deepEqual(textsAndGaps(await messagesUntilNow(await wake(peer, 'auditor'), office, 'jobs/end')), jobs);
});

story('a message that firmware never acknowledges comes again, and its growing backlog harms nobody else', async () => {
  const { peer, voter, office } = await start(SMALL);
  await leaveSleepers(peer, 'lamp/set');
  await publishAll(office, 'lamp/set', TEN);
  for (const [topic, filter] of [['pump/run', 'pump/run'], ['fan/run', 'fan/+']]) {
    let firmware = await subscriber(peer, topic, filter, { acks: false });
    await publishAll(office, topic, ['odd', ...TEN]);
    firmware.send(...pubacksOf((await firmware.messages(11)).slice(1)));
    await firmware.disconnect();
    await evictHistory(office, [voter], topic);

    firmware = await wake(peer, topic, { acks: false });
    assert.deepEqual(textsAndGaps(await firmware.messages(1)), ['odd']);
    beginToAcknowledge(firmware); // The odd message is no longer in the inbox.
    await messagesUntilNow(firmware, office, topic);
    for (let at = 0; at < 2 * STORE_FULL; at += 32) {
      await flood(office, () => topic, numbers(32, at), { qos: 1 });
      assert.deepEqual(textsAndGaps(await firmware.messages(32)), numbers(32, at));
    }
  }
  await expectWaiting(peer, 'lamp/set', TEN);
});

story('history_remove also removes the owed messages that have left the history', async () => {
  const { peer, voter, office } = await start(SMALL);
  for (const topic of ['lamp/set', 'door/lock']) {
    await leaveSleepers(peer, topic);
    await publishAll(office, topic, TEN);
  }
  await evictHistory(office, [voter], 'lamp/set');
  await office.publish('lamp/set', 'in the history');
  await call(peer, 'history_remove', { channel: channelOf('lamp/set') });
  await office.publish('lamp/set', 'later');
  await expectWaiting(peer, 'lamp/set', ['GAP', 'later']);
  await expectWaiting(peer, 'door/lock', TEN);
});

for (const replaces of [false, true])
  story(`a session that is slow to take retained messages misses nothing that follows${replaces ? ', nor their replacements' : ''}`, async () => {
    const { peer, voter, office } = await start(SMALL);
    const newest = new Map();
    const owed = [];
    const retain = (room, text, qos) => {
      newest.set(`home/${room}`, text);
      return office.publish(`home/${room}`, text.padEnd(2000), { qos, retain: true });
    };
    // The values take more than one page of a round.
    await Promise.all(numbers(300, 100).map((room) => retain(room, 'old', 1)));
    const slow = await subscriber(peer, 'slow', 'home/#', { acks: false, receiveMaximum: 1 });
    await until('the round has begun', 10_000, () => slow.inbox.length > 0);
    for (let room = 100; room < 400; room += 10) {
      owed.push(`owed event ${room}`);
      await office.publish('home/events', owed.at(-1));
      if (!replaces) continue;
      await retain(room, 'new', 0);
      for (const text of [`owed value ${room}`, `owed newer value ${room}`]) {
        owed.push(text);
        await retain(room + 1, text, 1);
      }
    }
    // These push the messages out of the pattern's own log too.
    await flood(office, () => 'home/camera', numbers(2 * STORE_FULL));
    await evictHistory(office, [voter], 'home/events');
    owed.push('owed last');
    await office.publish('home/events', owed.at(-1));

    beginToAcknowledge(slow);
    await until('the last message arrives', 30_000, () => slow.inbox.some(({ text }) => text === owed.at(-1)));
    await until('the newest values arrive', 10_000, () => {
      const known = new Map(slow.inbox.map(({ topic, text }) => [topic, text.trimEnd()]));
      assert.deepEqual([...newest].filter(([topic, text]) => known.get(topic) !== text), []);
      return true;
    });
    assert.deepEqual(textsAndGaps(slow.inbox.filter((message) => hasGap(message) || (message.qos === 1 && !message.retain))), owed);
  });

// This needs three voters, so it brings its own edge.
if (!atEdge)
  story('owed messages survive a restart from snapshots, a wiped voter and a restore', async () => {
    const cluster = await plan(SMALL, { peers: 3, edges: 1 });
    const { peers: voters, peers: [n1, n2] } = cluster;
    for (const voter of voters) useDirectory(voter, 'always');
    await cluster.start();
    const office = await mqttClient(n1);
    await leaveSleepers(n1, 'lamp/set');
    await leaveSleeper(n1, 'abandoned', 'camera');
    await publishAll(office, 'lamp/set', TEN);
    await flood(office, () => 'camera', numbers(STORE_FULL), { qos: 1 });
    const expectEverywhere = async () => {
      for (const peer of cluster.all) {
        await expectWaiting(peer, 'lamp/set', TEN);
        const abandoned = await wake(peer, 'abandoned', { acks: false });
        assert.ok(hasGap(await abandoned.take('publish')), `${peer.name} still knows of the abandoned session's loss`);
        await abandoned.disconnect();
      }
    };
    const store = async (...words) => {
      const { status, stderr } = await run(dunlin, ['store', ...words]).exited;
      assert.equal(status, 0, stderr);
    };

    await evictHistory(office, voters, 'lamp/set');
    const logs = voters.flatMap((voter) => filesOf(voter, 'log-').map((name) => `${voter.dir}/${name}`));
    await until('snapshots have replaced the logs', 60_000, async () => {
      await evictHistory(office, voters, 'lamp/set');
      return !logs.some((path) => fs.existsSync(path));
    });
    await cluster.killAll();
    await cluster.start();
    await expectEverywhere();

    await n2.kill();
    fs.rmSync(n2.dir, { recursive: true });
    useDirectory(n2, 'always');
    await n2.start().ready();
    await expectEverywhere();

    const backup = `${n2.dir}.backup`;
    await store('backup', n2.dir, backup);
    await cluster.killAll();
    for (const voter of voters) await store('restore', voter.dir, backup, '--replace');
    await cluster.start();
    // Whatever was published after the backup is lost, so every session is told of a gap.
    await expectWaiting(n1, 'lamp/set', ['GAP', ...TEN]);
  });
