// The servers that one name stands for, with a resolver and time that the test controls.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { events } from '../../../../clients/js/events.js';
import { Servers } from '../../../../clients/js/servers.js';
import { Wire, chance, pass } from './fake.mjs';

const V4 = ['192.0.2.1', '192.0.2.2', '192.0.2.3'];
const V6 = ['2001:db8::1', '2001:db8::2', '2001:db8::3'];

/** Without @addresses, lookups fail. */
function resolveTo(addresses, ms = 1) {
  const found = addresses?.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }));
  const lookup = (_name, _options, done) => setTimeout(() => done(found ? null : new Error('no reply'), found), ms);
  process.getBuiltinModule = () => ({ lookup });
}

/** The addresses of @count attempts that fail. */
async function attempts(servers, count) {
  const tried = [];
  while (tried.length < count) {
    const [server] = await Promise.all([servers.next(), pass(2500)]);
    servers.failed(server);
    tried.push(server.address);
  }
  return tried;
}

test('every address is tried, and the families take turns', async () => {
  resolveTo([...V6, ...V4]);
  const tried = await attempts(new Servers('wss://a'), 6);
  assert.deepEqual(tried.map((address) => V6.includes(address)), [true, false, true, false, true, false]);
  assert.equal(new Set(tried).size, 6);
});

test('clients spread over the addresses, whatever their order', async () => {
  resolveTo(V4);
  const [random, first] = [chance(1), new Set()];
  for (let i = 0; i < 30; i++) first.add(...(await attempts(new Servers('wss://a', { random }), 1)));
  assert.equal(first.size, 3);
});

test('one host with both families stays one server', async () => {
  resolveTo(['::1', '127.0.0.1', '127.0.0.1']);
  assert.deepEqual(await attempts(new Servers('ws://localhost'), 2), [undefined, undefined]);
});

test('new records replace the old ones, which outlast a dead resolver', async () => {
  const servers = new Servers('wss://a');
  for (const [records, wanted] of [[V4, V4], [undefined, V4], [V6, V6]]) {
    resolveTo(records);
    assert.deepEqual((await attempts(servers, 3)).sort(), wanted);
  }
});

test('the name itself is used until a slow resolver has replied', async () => {
  resolveTo(V4, 4000);
  assert.deepEqual((await attempts(new Servers('wss://a'), 3)).map(Boolean), [false, false, true]);
});

test('for a class that finds its own way, as through a proxy, the name is one server again', async () => {
  resolveTo(V4);
  const opened = [];
  const stream = events('https://b', 'news', { open: (at) => opened.push(at) }, { eventsource: Wire });
  await pass(10);
  Wire.last.event('open');
  Wire.last.onerror();
  await pass(200);
  assert.deepEqual([opened, Wire.all.length, Wire.last.url.search], [[{ server: 'https://b/' }], 2, '']);
  stream.close();
});
