// The checker must find what it is there to find. Run by `scripts/chaos --self-test`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { setTimeout as timeout } from 'node:timers/promises';
import { Checker, RULES } from './checker.mjs';
import { Chance, quantiles } from './clock.mjs';
import { FAULTS } from './faults.mjs';
import { deadInUse } from './faults_link.mjs';
import { brokenByStop } from './faults_stop.mjs';
import { Honest } from './honest.mjs';
import { Minority } from './minority.mjs';
import { openKinds } from './open.mjs';
import { Resident } from './resident.mjs';
import { allowanceMs, drain, UPLINKS } from './uplink.mjs';
import { WebSocketServer } from '../e2e/node_modules/ws/wrapper.mjs';
import { sleep } from '../e2e/lib/wait.mjs';

const CH = 'price';
const E = 'e1';
const at = (epoch, offset, recovered = false) => ({ epoch, offset, recovered });
const pub = (offset, id = `m${offset}`, epoch = E) => ({ epoch, offset, id });

/** What a reader at @peer gets of messages @from to @to, when the channel ends at @offset. */
const read = (peer, from, to, offset = to, epoch = E) => ({
  peer,
  epoch,
  offset,
  after: from - 1,
  limit: 100,
  pubs: Array.from({ length: to - from + 1 }, (_, i) => ({ offset: from + i, id: `m${from + i}` })),
});

/** Messages 1..n acknowledged; a and b subscribed from 0 on, and a has all. */
function calm(n) {
  const c = new Checker();
  for (const who of ['a', 'b']) c.subscribed(who, CH, at(E, 0));
  for (let o = 1; o <= n; o++) {
    c.ack(CH, `m${o}`, o, E);
    c.delivered('a', CH, pub(o));
  }
  return c;
}

const give = (c, ...offsets) => offsets.forEach((o) => c.delivered('b', CH, pub(o)));

/** All are told of @epoch, and get its first message, @id. */
function begin(c, epoch, id = 'x') {
  c.ack(CH, id, 1, epoch);
  for (const who of ['a', 'b']) {
    c.subscribed(who, CH, { ...at(epoch, 0), reason: 'epoch_changed' });
    c.delivered(who, CH, pub(1, id, epoch));
  }
}

/** The same where offsets have holes: 1, 4, 9, ... */
function holes(...marks) {
  const c = new Checker({ sparse: true });
  for (const who of ['a', 'b']) c.subscribed(who, CH, at(E, 0));
  for (const n of marks) {
    c.ackUnplaced(CH, `m${n}`);
    c.delivered('a', CH, pub(n * n, `m${n}`));
  }
  return c;
}

function verdict(c) {
  c.finish();
  return [c.lost, c.duplicated, c.reordered, c.misled];
}

/** MQTT's messages 1 to 3 were acknowledged, and the session b gets @numbers. Message n was sent at the time n. */
function session({ mqtt }, numbers, more) {
  mqtt.expect(['b'], ['t']);
  for (const n of [1, 2, 3]) mqtt.ack({ topic: 't', n, sentAt: n });
  for (const [i, n] of numbers.entries()) mqtt.delivered({ who: 'b', connection: i, filters: 1, topic: 't', n, sentAt: n, qos: 2, packetId: n, ...more?.[i] });
}

/** A device was online at the time 2, and must end as @ends. The cluster has retained @state. */
function presence({ mqtt }, ends, state) {
  mqtt.online({ who: 'd', ends, t: 2 });
  if (state !== undefined) mqtt.retained({ who: 'd', state });
}

/** The device d gets the events in @signs: + is "connected", and - is "disconnected". Event i is packet i. */
function announce({ mqtt }, signs, more) {
  for (const [i, sign] of [...signs].entries())
    mqtt.event({ who: 'd', event: sign === '+' ? 'connected' : 'disconnected', timeMs: 0, packetId: i, ...more?.[i] });
}

/** The device d has the events in @signs, and the right presence @ends. */
function withEvents(c, ends, signs, more) {
  c.mqtt.expectEvents('watcher', 'other');
  presence(c, ends, ends);
  announce(c, signs, more);
  return c;
}

/** A majority lost its memory between the times @from and @to. */
function forgot(c, from, to) {
  c.mqtt.wentOn(from, from);
  c.majorityLost();
  c.mqtt.wentOn(to, to);
  return c;
}

const MQTT_STORIES = [
  ['repeats are allowed', (c) => session(c, [1, 2, 1, 2, 3]), [0, 0, 0]],
  ['but not out of order in one connection', (c) => session(c, [1, 2, 3, 2, 1], { 4: { connection: 3 } }), [0, 0, 1]],
  ['unless the publisher may have repeated', (c) => session(c, [1, 2, 3, 2], { 3: { connection: 2, qos: 1 } }), [0, 0, 0]],
  ['a missing message is lost', (c) => session(c, [1, 3]), [1, 0, 0]],
  ['a session that got nothing lost all', (c) => session(c, []), [3, 0, 0]],
  ['a late first delivery is out of order', (c) => session(c, [1, 3, 2]), [0, 0, 1]],
  ['QoS 2 may not be committed twice', (c) => session(c, [1, 2, 3, 3], { 3: { packetId: 4 } }), [0, 1, 0]],
  ['QoS 1 may', (c) => session(c, [1, 2, 3, 3], { 2: { qos: 1 }, 3: { qos: 1, packetId: 4 } }), [0, 0, 0]],
  ['a gap needs a loss of memory', (c) => session(c, [1, 2, 3], { 1: { gap: true } }), [0, 0, 0, 1]],
  ['a loss of memory excuses its time', (c) => session(forgot(c, 0, 3), [3, 2, 2], { 2: { packetId: 4, gap: true } }), [0, 0, 0]],
  ['but nothing before or after', (c) => session(forgot(c, 1, 2), []), [2, 0, 0]],
  ['a dead device is offline', (c) => presence(c, 'offline', 'offline'), [0, 0, 0]],
  ['a connected device may not be offline', (c) => presence(c, 'online', 'offline'), [0, 0, 0, 1]],
  ['nor missing after a loss of memory', (c) => presence(forgot(c, 1, 3), 'online'), [0, 0, 0, 1]],
  ['a dead device may be missing then', (c) => presence(forgot(c, 1, 3), 'offline'), [0, 0, 0]],
  ['but not online', (c) => presence(forgot(c, 1, 3), 'offline', 'online'), [0, 0, 0, 1]],
  ['nor missing if it came later', (c) => presence(forgot(c, 0, 1), 'offline'), [0, 0, 0, 1]],
  ['events alternate', (c) => withEvents(c, 'online', '+-+'), [0, 0, 0]],
  ['their deliveries may be repeated', (c) => withEvents(c, 'offline', '+--', { 2: { packetId: 1 } }), [0, 0, 0]],
  ['but a connection ends only once', (c) => withEvents(c, 'offline', '+--'), [0, 0, 0, 1]],
  ['and ends before the next begins', (c) => withEvents(c, 'online', '++'), [0, 0, 0, 1]],
  ['and begins before it ends', (c) => withEvents(c, 'online', '-+'), [0, 0, 0, 1]],
  ['the last event agrees with the presence', (c) => withEvents(c, 'offline', '+'), [0, 0, 0, 1]],
  ['a device needs an event', (c) => withEvents(c, 'offline', ''), [0, 0, 0, 1]],
  ['and so does each of its connections', (c) => presence(withEvents(c, 'online', '+'), 'online'), [1, 0, 0]],
  ['events have no gap', (c) => withEvents(c, 'online', '+', { 0: { gap: true } }), [0, 0, 0, 1]],
  ['a loss of memory may take the last event', (c) => forgot(withEvents(c, 'offline', '+'), 1, 3), [0, 0, 0]],
  ['or one between others', (c) => announce(forgot(withEvents(c, 'online', '+'), 1, 3), '+', { 0: { timeMs: 4 } }), [0, 0, 0]],
  ['but later events alternate', (c) => withEvents(forgot(c, 0, 1), 'online', '++'), [0, 0, 0, 1]],
  ['and the last of them counts', (c) => withEvents(forgot(c, 0, 1), 'offline', '+'), [0, 0, 0, 1]],
].map(([name, play, want]) => [
  `MQTT: ${name}`,
  (c) => {
    give(c, 1, 2, 3, 4, 5);
    play(c);
  },
  want,
]);

const STORIES = [
  ['nothing is wrong', (c) => give(c, 1, 2, 3, 4, 5), [0, 0, 0]],
  ['a step over one message is a loss', (c) => give(c, 1, 2, 4, 5), [1, 0, 0]],
  ['a missing end is a loss', (c) => give(c, 1, 2, 3), [2, 0, 0]],
  ['a subscriber that got nothing lost all', () => {}, [5, 0, 0]],
  ['a repeat is a duplicate', (c) => give(c, 1, 2, 2, 3, 4, 5), [0, 1, 0]],
  ['what comes late is out of order, and was stepped over', (c) => give(c, 1, 3, 2, 4, 5), [1, 0, 1]],
  [
    'a gap that was told of is no loss, but no truth either',
    (c) => {
      give(c, 1, 2);
      c.subscribed('b', CH, at(E, 4, false));
      give(c, 5);
    },
    [0, 0, 0, 1],
  ],
  [
    'so is one told of on another channel of events, before or after',
    (c) => {
      give(c, 1, 2, 5);
      c.gap('b', CH, { from: 3, to: 4, epoch: E, next: E, reason: 'expired' });
    },
    [0, 0, 0, 1],
  ],
  [
    'a recovery that left something out is a loss',
    (c) => {
      give(c, 1, 2);
      c.subscribed('b', CH, at(E, 4, true));
      give(c, 5);
    },
    [2, 0, 0],
  ],
  [
    'a subscription that begins again further back went back',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.subscribed('b', CH, at(E, 3, false));
    },
    [0, 0, 1, 1],
  ],
  [
    'two messages in one place are two orders',
    (c) => {
      give(c, 1, 2, 3, 4);
      c.delivered('b', CH, pub(5, 'other'));
    },
    [0, 0, 1],
  ],
  [
    'one message in two places is a duplicate',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      for (const who of ['a', 'b']) c.delivered(who, CH, pub(6, 'm2'));
    },
    [0, 1, 0],
  ],
  [
    'one message in two epochs is a duplicate',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.subscribed('b', CH, at('e2', 0, false));
      c.delivered('b', CH, pub(1, 'm5', 'e2'));
    },
    [5, 1, 0, 1], // the first epoch goes on without it
  ],
  [
    'another epoch without a word is a loss',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.delivered('b', CH, pub(1, 'x', 'e2'));
    },
    [6, 0, 0], // the word, and the messages of the epoch that goes on
  ],
  [
    'recovered across epochs is a lie',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.subscribed('b', CH, at('e2', 5, true));
    },
    [1, 0, 0],
  ],
  [
    'an acknowledged message that nobody saw is lost, gaps told or not',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ack(CH, 'm6', 6, E);
      for (const who of ['a', 'b']) c.subscribed(who, CH, at(E, 6, false));
    },
    [1, 0, 0, 2],
  ],
  [
    'an acknowledgement without a place counts too',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ackUnplaced(CH, 'm3');
      c.ackUnplaced(CH, 'm9');
      c.ackUnplaced('elsewhere', 'm10');
    },
    [2, 0, 0],
  ],
  [
    'two acknowledgements of one place are two orders',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ack(CH, 'm7', 5, E);
      c.ack(CH, 'm5', 5, E);
    },
    [0, 0, 2],
  ],
  [
    'another message than the acknowledged one is two orders',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ack(CH, 'm6', 6, E);
      for (const who of ['a', 'b']) c.delivered(who, CH, pub(6, 'other'));
    },
    [0, 0, 1],
  ],
  [
    'what was never acknowledged may come or not',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.delivered('a', CH, pub(6));
    },
    [0, 0, 0],
  ],
  [
    'what was refused may not come',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      for (const id of ['m5', 'm6']) c.publishRefused(CH, id);
    },
    [0, 0, 0, 1],
  ],
  [
    'a power cut of voters that sync excuses neither a lost message nor a new epoch',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ack(CH, 'm6', 6, E);
      begin(c, 'e2');
    },
    [1, 0, 0, 2],
  ],
  [
    'an epoch that was left does not come again',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      for (const who of ['a', 'b']) {
        c.subscribed(who, CH, at('e2', 0, false));
        c.subscribed(who, CH, at(E, 5, false));
      }
    },
    [0, 0, 2, 4],
  ],
  [
    'readers at several peers, one of them behind, see what all see',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, read('n1', 1, 5));
      c.read('r', CH, read('n2', 1, 3));
      c.read('r', CH, read('n2', 2, 5));
      assert.equal(c.staleReads, 1);
      assert.equal(c.stalest, 2);
    },
    [0, 0, 0],
  ],
  [
    'the end of a channel went back at a peer',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, read('n1', 1, 5));
      c.read('r', CH, read('n1', 1, 4));
    },
    [1, 0, 0],
  ],
  [
    'an epoch went back at a peer',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, read('n1', 1, 5));
      c.read('r', CH, read('n1', 1, 0, 0, 'e2'));
      c.read('r', CH, read('n1', 1, 5));
    },
    [0, 0, 1, 2],
  ],
  [
    'a majority lost its memory: the end is gone, and all were told',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.ack(CH, 'm6', 6, E);
      c.ackUnplaced(CH, 'm7');
      c.majorityLost();
      c.read('r', CH, read('n1', 1, 5));
      c.refused('r', CH, { peer: 'n2', epoch: E });
      begin(c, 'e2');
      assert.equal(c.lostTold, 0, 'counted at the end');
    },
    [0, 0, 0],
    { lostTold: 2, majorityLosses: 1 },
  ],
  [
    'a majority lost its memory: a message comes again, as its key was forgotten',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      begin(c, 'e2', 'm5');
    },
    [0, 0, 0],
    { againTold: 1 },
  ],
  [
    'a majority lost its memory, but one subscriber was told nothing',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      c.ack(CH, 'x', 1, 'e2');
      c.subscribed('a', CH, at('e2', 0));
      for (const who of ['a', 'b']) c.delivered(who, CH, pub(1, 'x', 'e2'));
    },
    [1, 0, 0],
  ],
  [
    'a majority lost its memory, and one subscriber stays in the old epoch',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      c.ack(CH, 'x', 1, 'e2');
      c.subscribed('a', CH, at('e2', 0));
      c.delivered('a', CH, pub(1, 'x', 'e2'));
    },
    [1, 0, 0],
  ],
  [
    'what was lost before a majority lost its memory is lost all the same',
    (c) => {
      c.ack(CH, 'm7', 7, E);
      c.ack(CH, 'm6', 6, E);
      c.ackUnplaced(CH, 'm8');
      for (const who of ['a', 'b']) c.subscribed(who, CH, at(E, 6));
      for (const who of ['a', 'b']) c.delivered(who, CH, pub(7));
      c.calm();
      c.majorityLost();
      begin(c, 'e2');
    },
    [2, 0, 0, 2],
  ],
  [
    'a majority lost its memory once, and two epochs began',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      begin(c, 'e2');
      begin(c, 'e3', 'y');
    },
    [0, 0, 0, 2],
  ],
  [
    'told that messages have expired when a majority lost its memory',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      c.told(CH, { epoch: E, next: 'e2', reason: 'expired', text: 'v' });
      begin(c, 'e2');
    },
    [0, 0, 0, 1],
  ],
  [
    'what comes in a new epoch before the subscribers do can be read',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.majorityLost();
      for (const o of [1, 2, 3]) c.ack(CH, `m${o}`, o, 'e2');
      for (const who of ['a', 'b']) c.subscribed(who, CH, at('e2', 3));
      assert.deepEqual(c.unseen(CH), { epoch: 'e2', offset: 1 });
      c.read('r', CH, read('n1', 1, 2, 3, 'e2'));
      assert.deepEqual(c.unseen(CH), { epoch: 'e2', offset: 3 });
    },
    [2, 0, 0], // the third cannot be read, and nobody saw it
  ],
  [
    'a reader was refused, but nothing had ended',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.refused('r', CH, { peer: 'n1', epoch: E });
    },
    [0, 0, 0, 1],
  ],
  [
    'a message that was read is gone from the middle',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      const all = read('n1', 1, 5);
      c.read('r', CH, { ...all, pubs: all.pubs.filter((pub) => pub.offset !== 3) });
    },
    [1, 0, 0],
  ],
  [
    'a message that was read is gone from the end',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, read('n1', 1, 3, 5));
    },
    [2, 0, 0],
  ],
  [
    'a reader got another message than the subscribers',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      const all = read('n1', 1, 5);
      all.pubs[1].id = 'other';
      c.read('r', CH, all);
    },
    [0, 0, 1],
  ],
  [
    'the subscribers got another message than a reader before',
    (c) => {
      const all = read('n1', 6, 6);
      all.pubs[0].id = 'other';
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, all);
      for (const who of ['a', 'b']) c.delivered(who, CH, pub(6));
    },
    [0, 0, 1],
  ],
  [
    'what was read comes to the subscribers too, acknowledged or not',
    (c) => {
      give(c, 1, 2, 3, 4, 5);
      c.read('r', CH, read('n1', 6, 6));
      c.delivered('a', CH, pub(6));
    },
    [1, 0, 0],
  ],
];

const found = new Set();

for (const [name, play, want, counts = {}] of [...STORIES, ...MQTT_STORIES]) {
  test(name, () => {
    const c = calm(5);
    play(c);
    const [lost, duplicated, reordered, misled = 0] = want;
    assert.deepEqual(verdict(c), [lost, duplicated, reordered, misled], c.problems.join('\n'));
    for (const [count, n] of Object.entries(counts)) assert.equal(c[count], n, count);
    for (const rule of c.broken) found.add(rule);
    const wanted = want.some((n) => n > 0);
    assert.equal(c.problems.length > 0, wanted, 'each finding has its line');
  });
}

test('where offsets have holes, only messages can be stepped over', () => {
  const all = holes(1, 2, 3);
  for (const n of [1, 2, 3]) all.delivered('b', CH, pub(n * n, `m${n}`));
  assert.deepEqual(verdict(all), [0, 0, 0, 0]);
  const middle = holes(1, 2, 3);
  for (const n of [1, 3]) middle.delivered('b', CH, pub(n * n, `m${n}`));
  assert.deepEqual(verdict(middle), [1, 0, 0, 0]);
  const end = holes(1, 2, 3);
  end.delivered('b', CH, pub(1));
  assert.equal(end.behind().length, 1);
  end.ackUnplaced(CH, 'm4');
  assert.ok(verdict(end)[0] > 1);
});

test('every rule has been broken above', () => {
  assert.deepEqual([...found].sort(), Object.keys(RULES).sort());
});

const REFUSED = { error: { code: 100, message: 'internal server error' } };

/** @Watch watches a peer that answers as told and ends with @verdict; what was found broken. */
async function watch(Watch, story) {
  const { ready = 503, answer = REFUSED, lateMs = 0, verdict: found, forMs = 1000 } = story;
  const broken = [];
  const options = { slackMs: 0 };
  const run = { options, roundLagMs: 0, problem: (text) => broken.push(text) };
  const peer = {
    name: 'n1',
    readyStatus: async () => (typeof ready === 'function' ? ready() : ready),
    publish: async () => {
      await timeout(lateMs, undefined, { ref: false }); // a reply that never comes must not hold the process
      if (answer === null) throw new Error('no answer');
      return { json: () => answer, text: JSON.stringify(answer) };
    },
  };
  const watching = new Watch(run, peer);
  await sleep(forMs);
  await watching.stop(found);
  return broken.join('\n');
}

/** 200 for @ms from the first question on, then 503. */
function readyFor(ms) {
  let end;
  return () => (performance.now() < (end ??= performance.now() + ms) ? 200 : 503);
}

const UNKNOWN = { error: { code: 1000, message: 'outcome unknown' } };

const CUT_OFF = [
  ['refuses at once', {}, /^$/],
  ['acknowledges', { answer: { result: {} } }, /acknowledged a publish/],
  ['gives no answer', { answer: null }, /gave no answer/],
  ['refuses for good', { answer: { error: { code: 102 } } }, /refused with/],
  ['is slow only with what it took before it could know', { lateMs: 2100, forMs: 3000 }, /^$/],
  ['refuses later ones too late', { lateMs: 2100, forMs: 5000 }, /took \d+.* ms and more to refuse/],
  ['has not answered a later one after 2 s', { lateMs: 60_000, forMs: 5000 }, /took \d+.* to refuse/],
  ['never refuses', { lateMs: 60_000 }, /refused no publish/],
  ['says it is ready', { ready: 200 }, /never said 503/],
  ['says so just in time', { ready: readyFor(1800), forMs: 2500 }, /^$/],
  ['says so too late', { ready: readyFor(2300), forMs: 3000 }, /503 at .readyz only after 2\d+ ms/],
  ['keeps clients', { verdict: ['sdk1'] }, /kept its clients sdk1/],
  ['does not know at first what became of a publish', { answer: UNKNOWN }, /^$/],
  ['never knows it', { answer: UNKNOWN, forMs: 2500 }, /refused with/],
];

const PARTLY_HEARD = [
  ['serves', { ready: 200, answer: { result: {} }, forMs: 2500 }, /^$/],
  ['says that it cannot', { forMs: 2500 }, /^$/],
  ['is ready, and takes nothing', { ready: 200, forMs: 2500 }, /ready, but took no publish for 2\d+/],
  ['is ready, and silent', { ready: 200, lateMs: 60_000, forMs: 2500 }, /ready, but took no publish/],
  ['keeps silent clients', { verdict: () => ['sdk1'] }, /kept clients that got nothing: sdk1/],
];

/** A test for each of @stories, all at once, as each takes seconds. */
const watched = (Watch, stories, usual) => async (t) => {
  const all = stories.map(([name, story, want]) =>
    t.test(name, async () =>
      assert.match(await watch(Watch, { verdict: usual, ...story }), want),
    ),
  );
  await Promise.all(all);
};

test('a peer that is cut off', { concurrency: true }, watched(Minority, CUT_OFF, []));
test('a peer that some hear', { concurrency: true }, watched(Honest, PARTLY_HEARD, () => []));

/** What a resident with @promises finds at a peer that replies with @answer, and does @act to its socket. */
async function reside(promises, { answer = { result: { epoch: E, offset: 1 } }, act, delivers = true }) {
  const server = createServer((req, res) => res.end(JSON.stringify(answer))).listen(0, '127.0.0.1');
  const push = (socket, members) => socket.send(JSON.stringify({ push: { channel: CH, ...members } }));
  new WebSocketServer({ server }).on('connection', (socket) => {
    const timer = setInterval(() => (delivers ? push(socket, { pub: {} }) : socket.send('{}')), 20);
    socket.on('close', () => clearInterval(timer));
    socket.on('message', (text) => {
      const { id, subscribe } = JSON.parse(text);
      if (id !== undefined) socket.send(JSON.stringify({ id }));
      if (subscribe !== undefined) act?.(socket, push);
    });
  });
  await once(server, 'listening');
  const host = `127.0.0.1:${server.address().port}`;
  const broken = [];
  const checker = new Checker();
  const run = { checker, options: { slackMs: 0 }, roundLagMs: 0, problem: (text) => broken.push(text), note() {} };
  const resident = await new Resident(run, { name: 'n1', url: `http://${host}`, ws: `ws://${host}` }, CH, promises).start();
  await sleep(1500);
  await resident.stop();
  server.close();
  return { broken: broken.join('\n'), refusals: checker.refusals.length };
}

const STAYS = { stays: true, pauseMs: 60_000, refusesNone: true };
const RESIDENT = [
  ['serves', STAYS, {}, /^$/],
  ['closes it', STAYS, { act: (socket) => socket.close(3011, 'not ready') }, /closed its client with 3011/],
  ['unsubscribes it', STAYS, { act: (socket, push) => push(socket, { unsubscribe: {} }) }, /sent its client .*unsubscribe/],
  ['only pings it', { ...STAYS, pauseMs: 1000 }, { delivers: false }, /delivered nothing for \d+ ms/],
  ['may lag', { ...STAYS, pauseMs: undefined }, { delivers: false }, /^$/],
  ['refuses', STAYS, { answer: REFUSED }, /did not acknowledge \d+ publishes: .*100/, true],
  ['does not know the outcome', STAYS, { answer: UNKNOWN }, /did not acknowledge \d+ publishes: .*1000/],
  ['may refuse', { stays: true }, { answer: REFUSED }, /^$/, true],
];

test('a peer with a client that stays', { concurrency: true }, (t) =>
  Promise.all(
    RESIDENT.map(([name, promises, story, want, refuses = false]) =>
      t.test(name, async () => {
        const { broken, refusals } = await reside(promises, story);
        assert.match(broken, want);
        assert.equal(refusals > 0, refuses, 'the checker learns of refusals, and not of unknown outcomes');
      }),
    ),
  ),
);

test('a peer that gets SIGTERM ends in time, with status 0, and tells its clients', () => {
  const good = { status: 0, ms: 3200, code: 3001 };
  assert.deepEqual(brokenByStop(good, 0), []);
  assert.deepEqual(brokenByStop({ ...good, status: 'SIGABRT' }, 0), ['ended with SIGABRT']);
  assert.deepEqual(brokenByStop({ ...good, ms: 3300 }, 0), ['took 3300 ms to end']);
  assert.deepEqual(brokenByStop({ ...good, code: 1006 }, 0), ['closed its client with 1006, not 3001']);
});

test('a forgotten connection is in use while bytes wait on it', () => {
  const [used, idle, fresh] = [1, 2, 3].map((port) => ({ here: `a:${port}`, there: 'b:7947', unacked: port === 2 ? 0 : 90 }));
  assert.deepEqual(deadInUse([used, idle], [used, idle, fresh]), ['a:1 to b:7947']);
});

test('with store.sync: always, no kind of fault excuses a loss', () => {
  assert.deepEqual(Object.keys(FAULTS).filter((kind) => FAULTS[kind].forgets?.includes('always')), []);
});

test('the open faults are kinds that exist', () => {
  const list = '# chaos/kill | a | comment\nsim/ready | b | other\nchaos/far | scripts/chaos --only far | Never ready.\n';
  assert.deepEqual([...openKinds(list)], [['far', 'Never ready.']]);
  assert.deepEqual([...openKinds().keys()].filter((kind) => FAULTS[kind] === undefined), []);
});

test('a seed decides', () => {
  const draw = (seed) => {
    const chance = new Chance(seed);
    return [chance.range(1, 6), chance.next(), chance.shuffle([1, 2, 3, 4, 5, 6])];
  };
  assert.deepEqual(draw(7), draw(7));
  assert.notDeepEqual(draw(7), draw(8));
});

test('quantiles', () => {
  assert.deepEqual(quantiles([]), { p50: null, p90: null, p99: null, max: null });
  const hundred = Array.from({ length: 100 }, (_, i) => 100 - i);
  assert.deepEqual(quantiles(hundred), { p50: 50, p90: 90, p99: 99, max: 100 });
});

test('only a link that is not perfect extends a limit', () => {
  const work = { trips: 2, bytes: 10 << 17 };
  assert.deepEqual(Object.values(UPLINKS).map((uplink) => allowanceMs(uplink, work)), [0, 400 + 2098, 600 + 3000]);
});

test('a wait tells messages that are late from those that never come', async () => {
  const fallingTo = (end, count = 5) => () => Math.max(end, count--);
  assert.equal(await drain(fallingTo(0), { limitMs: 60_000, stallMs: 0 }), undefined);
  assert.match(await drain(fallingTo(0), { limitMs: 1, stallMs: 60_000 }), /^slow/);
  assert.match(await drain(fallingTo(5), { limitMs: 1, stallMs: 50 }), /^stuck: 5 /);
});
