// The list of usePresence, in virtual time: the races and the numbers of clients that a real cluster does not give on demand.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Presence } from '../../../../clients/js/react/presence.js';

const info = (user) => ({ client: user, user });

function start(t) {
  let timer, query;
  const it = { now: 0, changes: 0, due: () => timer?.at };
  t.mock.method(performance, 'now', () => it.now);
  t.mock.method(globalThis, 'setTimeout', (run, ms) => void (timer = { run, at: it.now + ms }));
  it.presence = new Presence(() => new Promise((resolve, reject) => (query = { resolve, reject })), () => it.changes++);
  /** Runs the next query, which gets @result, a list of users or entries, or an error. Returns the users that are shown then. */
  it.reply = async (result, meanwhile = () => {}) => {
    const { run, at } = timer;
    [timer, it.now] = [undefined, at];
    run();
    meanwhile();
    if (result.code) query.reject(result);
    else query.resolve({ clients: Object.fromEntries(result.map((user) => (user.client ? [user.client, user] : [user, info(user)]))) });
    await setImmediate();
    return it.presence.view().users.map(({ user }) => user).join();
  };
  it.presence.start();
  return it;
}

test('joins and leaves overrule a result that is older, even if it comes late', async (t) => {
  const it = start(t);
  it.presence.note(info('gone'), false);
  const meanwhile = () => {
    it.now += 4000;
    it.presence.note(info('new'), true);
  };
  assert.equal(await it.reply(['a', 'gone'], meanwhile), 'a,new');
  assert.equal(await it.reply(['a']), 'a,new');
});

test('one partial result removes nobody, and lost events are made up for within 30 s', async (t) => {
  const it = start(t);
  for (const result of [['a', 'b'], ['a'], ['a', 'b'], ['b']]) assert.equal(await it.reply(result), 'a,b');
  it.presence.note(info('c'), true);
  while (it.now < 300_000) await it.reply(['a', 'b', 'c']);
  const lostAt = it.now;
  await it.reply(['a', 'd']);
  assert.equal(await it.reply(['a', 'd']), 'a,d');
  assert.ok(it.now - lostAt < 30_000);
});

test('1,000 clients that come and go cause at most eight queries in ten minutes', async (t) => {
  const it = start(t);
  for (let queries = 1; it.due() < 600_000; queries++) {
    assert.ok(queries <= 8);
    const users = Array.from({ length: 1000 }, (_, i) => `${queries + i}`);
    await it.reply(users);
    for (const user of users) it.presence.note(info(user), true);
  }
});

test('a temporary error is shown and retried, and a permanent one is only shown', async (t) => {
  const { presence, reply, due } = start(t);
  await reply({ code: 111 });
  assert.equal(presence.failure.code, 111);
  assert.deepEqual([await reply(['a']), presence.failure], ['a', undefined]);
  await reply({ code: 103 });
  assert.deepEqual([presence.failure.code, due()], [103, undefined]);
});

test('a result that comes after the subscription has ended is dropped', async (t) => {
  const { presence, reply, due } = start(t);
  assert.deepEqual([await reply(['a'], () => presence.stop()), due()], ['', undefined]);
});

test('a result updates the info of a known client, unless that has just joined', async (t) => {
  const it = start(t);
  const shown = () => it.presence.view().clients.map(({ connInfo, chanInfo }) => [connInfo, chanInfo]);
  await it.reply([{ ...info('a'), connInfo: { mood: 'free' } }]);
  const busy = { ...info('a'), connInfo: { mood: 'busy' } };
  for (const [entry, changes] of [[busy, 3], [busy, 3], [{ ...busy, chanInfo: 'host' }, 4]]) {
    await it.reply([entry]);
    assert.deepEqual([shown(), it.changes], [[[entry.connInfo, entry.chanInfo]], changes]);
  }
  await it.reply([busy], () => it.presence.note({ ...info('a'), connInfo: 'newer' }, true));
  assert.deepEqual(shown(), [['newer', undefined]]);
});

test('a refused query is repeated only on request', async (t) => {
  const it = start(t);
  await it.reply({ code: 103 });
  it.presence.start();
  assert.equal(it.due(), undefined);
  it.presence.forgetRefusal();
  it.presence.start();
  assert.equal(await it.reply(['a']), 'a');
  assert.equal(it.presence.failure, undefined);
});
