// Event streams over an EventSource and time that the test controls.
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { events } from '../../../../clients/js/events.js';
import { Wire, fetches, pass, settle } from './fake.mjs';

const servers = ['wss://a.example/connection/websocket', 'https://b.example'];
let stream;
afterEach(() => {
  stream.close();
  Wire.all.splice(0);
});

/** A stream whose handlers note what they are told. */
async function open(options, list = servers, channel = 'a b/ü') {
  const told = [];
  const note = (kind) => (what) => told.push([kind, what]);
  const handlers = { message: note('message'), gap: note('gap'), error: note('error') };
  stream = events(list, channel, handlers, { eventsource: Wire, ...options });
  await settle();
  return told;
}

test('a silent stream goes on at another server, after the last position', async () => {
  const told = await open();
  const first = Wire.last;
  assert.equal(first.url.pathname, '/events/a%20b%2F%C3%BC');
  assert.equal(first.url.search, '?ping_interval=1');
  first.event('position', {}, 'e:4');
  first.event('message', { text: 'five' }, 'e:5');
  await pass(39_999);
  first.event('ping', {}, 'e:5');
  await pass(39_999);
  assert.equal(Wire.all.length, 1);
  await pass(1);
  assert.ok(first.closed);
  await pass(100);
  assert.equal(Wire.all.length, 2);
  assert.notEqual(Wire.last.url.host, first.url.host);
  assert.equal(Wire.last.url.searchParams.get('last_event_id'), 'e:5');
  first.event('message', 'late', 'e:6'); // of the stream that was left
  assert.deepEqual(told[0], ['message', { data: { text: 'five' }, epoch: 'e', offset: 5 }]);
  assert.match(told[1][1].error.message, /no ping in time/);
  assert.equal(told.length, 2);
});

test('with a ping each second, a dead server is left within 3 s, and one that replies to a probe is not', async () => {
  await open();
  const first = Wire.last;
  first.event('ping', { interval: 1 });
  await pass(1750);
  assert.equal(fetches.findLast(({ url }) => url.host === first.url.host).url.pathname, '/healthz');
  fetches.findLast(({ url }) => url.host === first.url.host).respond();
  await pass(1900);
  assert.equal(first.closed, undefined);
  first.event('ping', { interval: 1 });
  fetches.splice(0);
  while (fetches.length < 2) await pass(10);
  fetches[1].respond();
  await pass(550);
  assert.ok(first.closed && fetches[0].signal.aborted);
  assert.equal(Wire.last.url.host, fetches[1].url.host);
});

test('a server that does not answer is left after 2 s', async () => {
  await open();
  const first = Wire.last;
  await pass(2000);
  await pass(100);
  assert.notEqual(Wire.last.url.host, first.url.host);
});

test('a gap is told, and the stream goes on after it', async () => {
  const told = await open({ lastEventId: 'e:1' });
  assert.equal(Wire.last.url.searchParams.get('last_event_id'), 'e:1');
  const gap = { from: 2, to: 7, reason: 'expired' };
  Wire.last.event('gap', { gap }, 'e:7');
  assert.deepEqual(told, [['gap', gap]]);
  assert.equal(stream.lastEventId, 'e:7');
});

test('each connection gets a token of its own; without one nobody is asked', async () => {
  let n = 0;
  const told = await open({
    token: async () => {
      if (++n === 2) throw new Error('no token today');
      return `token-${n}`;
    },
  });
  assert.equal(Wire.last.url.searchParams.get('token'), 'token-1');
  Wire.last.onerror({});
  while (told.at(-1)[1].error.message !== 'no token today') await pass(1);
  assert.equal(Wire.all.length, 1);
  await pass(1000);
  assert.equal(Wire.last.url.searchParams.get('token'), 'token-3');
});

for (const [when, event] of [['at once', 'open'], ['after the first event', 'position']])
  test(`servers that end each stream ${when} are asked ever less often`, async () => {
    await open();
    for (let second = 0; second < 600; second++) {
      Wire.last.event(event, {});
      Wire.last.onerror({});
      await pass(1000);
    }
    assert.ok(Wire.all.length > 20 && Wire.all.length < 120, `${Wire.all.length} streams in 10 minutes`);
  });

test('a stream goes home once that serves it, and tells each message once', async () => {
  const told = await open();
  const first = Wire.last;
  first.event('position', {}, 'e:4');
  first.onerror({});
  await pass(100);
  const second = Wire.last;
  second.event('position', {}, 'e:4');
  const visit = async () => {
    const before = Wire.all.length;
    while (Wire.all.length === before) {
      second.event('ping', {});
      await pass(1000);
    }
    assert.equal(Wire.last.url.host, first.url.host);
    assert.equal(second.closed, undefined);
    return Wire.last;
  };
  for (const no of [(wire) => wire.onerror({}), (wire) => wire.event('gap', {}, 'e:9'), () => pass(16_000)]) {
    const wire = await visit();
    await no(wire);
    assert.ok(wire.closed);
  }
  const third = await visit();
  assert.equal(third.url.searchParams.get('last_event_id'), 'e:4');
  second.event('message', 'five', 'e:5');
  third.event('position', {}, 'e:4');
  assert.ok(second.closed && third.closed);
  second.event('message', 'six', 'e:6'); // too late, but the next stream has it
  third.event('message', 'five', 'e:5');
  await settle();
  assert.deepEqual([Wire.last.url.host, Wire.last.url.searchParams.get('last_event_id')], [first.url.host, 'e:5']);
  const atHome = Wire.last;
  atHome.event('message', 'six', 'e:6');
  assert.deepEqual(
    told.filter(([kind]) => kind === 'message').map(([, { data }]) => data),
    ['five', 'six'],
  );
  assert.equal(told.filter(([kind]) => kind === 'gap').length, 0);
  await pass(40_000); // silence is noticed there too
  assert.ok(atHome.closed);
});

for (const [what, options, id] of [['has no history', {}, ''], ['is not recoverable', { recoverable: false }, 'e:4']])
  test(`a stream that ${what} does not go home`, async () => {
    await open(options);
    Wire.last.event('ping', {}, id);
    Wire.last.onerror({});
    await pass(100);
    for (let i = 0; i < 100; i++) {
      Wire.last.event('ping', {}, id);
      await pass(15_000);
    }
    assert.deepEqual([Wire.all.length, Wire.last.closed], [2, undefined]);
  });

test('a refusal is told from a lost connection', async () => {
  const told = await open();
  for (const [readyState, event] of [[0, {}], [2, {}], [2, { code: 401 }]]) {
    const wire = Object.assign(Wire.last, { readyState });
    wire.onerror(event);
    while (Wire.last === wire) await pass(100);
  }
  assert.deepEqual(told.map(([, { error }]) => [/refused the stream/.test(error.message), error.status]), [[false, undefined], [true, undefined], [true, 401]]);
});

const treeId = (offset) => `%40t%3A%23:e:${offset}`;

test('a pattern hands on values without offsets, and offsets that skip, each with its channel', async () => {
  const told = await open({}, servers, '@t:#');
  const wire = Wire.last;
  assert.equal(wire.url.pathname, '/events');
  assert.equal(wire.url.searchParams.get('channel'), '@t:#');
  wire.event('position', {}, treeId(0));
  wire.event('message', { channel: '@t:a', data: 1, tags: { retained: 'true' } }, treeId(0));
  wire.event('message', { channel: '@t:b', offset: 7, data: 2, tags: { retained: 'true' } }, treeId(7));
  wire.event('message', { channel: '@t:a', offset: 90, data: 'AA==', tags: { encoding: 'base64' } }, treeId(90));
  // A conflated client that is behind gets the newest messages without offsets, and keeps its position.
  wire.event('message', { channel: '@t:b', data: 4 }, treeId(90));
  assert.deepEqual(told, [
    ['message', { channel: '@t:a', data: 1, retained: true }],
    ['message', { channel: '@t:b', data: 2, retained: true, offset: 7, epoch: 'e' }],
    ['message', { channel: '@t:a', data: 'AA==', retained: false, offset: 90, epoch: 'e', encoding: 'base64' }],
    ['message', { channel: '@t:b', data: 4, retained: false }],
  ]);
  assert.equal(stream.lastEventId, treeId(90));
});

test('a Kafka pattern hands on the epoch of each message, and resumes with the last', async () => {
  const told = await open({}, servers, 'k:#');
  const wire = Wire.last;
  const message = (channel, more, tags) => ({ channel, data: 1, ...more, tags: { channel, ...tags } });
  wire.event('position', {}, 'k%3A%23:e.1.2:0');
  wire.event('message', message('k:a', {}, { retained: 'true' }), 'k%3A%23:e.1.2:0');
  wire.event('message', message('k:b', { offset: 3 }, { retained: 'true' }), 'k%3A%23:e.1.2:3');
  wire.event('message', message('k:a', { offset: 7 }, { encoding: 'text' }), 'k%3A%23:e.5.2:7');
  assert.deepEqual(told, [
    ['message', { channel: 'k:a', data: 1, retained: true }],
    ['message', { channel: 'k:b', data: 1, retained: true, offset: 3, epoch: 'e.1.2' }],
    ['message', { channel: 'k:a', data: 1, retained: false, offset: 7, encoding: 'text', epoch: 'e.5.2' }],
  ]);
  wire.onerror({});
  await pass(100);
  assert.equal(Wire.last.url.searchParams.get('last_event_id'), 'k%3A%23:e.5.2:7');
});

test('a pattern goes home with one stream at a time', async () => {
  const told = await open({}, servers, '@t:#');
  const first = Wire.last;
  first.event('position', {}, treeId(4));
  first.onerror({});
  await pass(100);
  const second = Wire.last;
  while (Wire.last === second) {
    second.event('ping', {}, treeId(4));
    await pass(1000);
  }
  const visit = Wire.last;
  second.event('message', { channel: '@t:a', offset: 9, data: 'newer' }, treeId(9));
  visit.event('position', {}, treeId(4));
  visit.event('message', { channel: '@t:a', data: 'older' }, treeId(4));
  await settle();
  assert.ok(second.closed && visit.closed);
  assert.equal(Wire.last.url.host, first.url.host);
  assert.equal(Wire.last.url.searchParams.get('last_event_id'), treeId(9));
  Wire.last.event('message', { channel: '@t:a', offset: 12, data: 'newest' }, treeId(12));
  assert.deepEqual(told.slice(1).map(([, { data }]) => data), ['newer', 'newest']);
});

test('a plain channel tells a deletion from a published null', async () => {
  const told = await open();
  Wire.last.event('deleted', {}, 'e:2');
  Wire.last.event('message', null, 'e:3');
  Wire.last.event('message', null, 'e:4');
  assert.deepEqual(told.map(([, message]) => message), [{ data: null, epoch: 'e', offset: 3, deleted: true }, { data: null, epoch: 'e', offset: 4 }]);
});

test('with the option deletions, a plain channel marks them', async () => {
  const told = await open({ deletions: true });
  assert.equal(Wire.last.url.pathname, '/events');
  Wire.last.event('message', { channel: 'a', offset: 3, data: null, tags: { deleted: 'true' } }, 'a:e:3');
  assert.deepEqual(told, [['message', { channel: 'a', data: null, retained: false, deleted: true, offset: 3, epoch: 'e' }]]);
});

test('a closed stream stays closed', async () => {
  await open();
  stream.close();
  assert.ok(Wire.last.closed);
  Wire.last.onerror?.({});
  await pass(100_000);
  assert.equal(Wire.all.length, 1);
  await open({}, servers);
  Wire.last.onerror({});
  stream.close(); // while it waits
  await pass(100_000);
  assert.equal(Wire.all.length, 2);
});

test('when the network is back, the next attempt follows at once', async () => {
  const network = new EventTarget();
  globalThis.addEventListener = network.addEventListener.bind(network);
  globalThis.removeEventListener = network.removeEventListener.bind(network);
  await open();
  for (let i = 0; i < 10; i++) {
    Wire.last.onerror({});
    if (i < 9) await pass(20_000);
  }
  const before = Wire.all.length;
  network.dispatchEvent(new Event('online'));
  await settle();
  assert.equal(Wire.all.length, before + 1);
  network.dispatchEvent(new Event('online')); // it is already connecting
  await pass(0);
  assert.equal(Wire.all.length, before + 1);
  stream.close();
  network.dispatchEvent(new Event('online'));
  await settle();
  assert.equal(Wire.all.length, before + 1);
});

test('a stream that is not recoverable names no position', async () => {
  await open({ recoverable: false });
  Wire.last.event('message', 5, 'e:5');
  Wire.last.onerror();
  await pass(100);
  assert.deepEqual([Wire.all.length, Wire.last.url.searchParams.has('last_event_id')], [2, false]);
  await assert.rejects(open({ recoverable: false, lastEventId: 'e:5' }), /does not resume/);
});
