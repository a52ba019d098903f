// What differs outside browsers: a server that only renders, and React Native's globals.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { pingOf } from '../../../../clients/js/gaps.js';
import { createClient, events, messageOf } from '../../../../clients/js/index.js';
import { Wire, pass } from './fake.mjs';

const require = createRequire(new URL('../../../e2e/', import.meta.url));
const { Centrifuge } = require('centrifuge');

function setGlobal(t, name, value) {
  const before = Object.getOwnPropertyDescriptor(globalThis, name) ?? { value: undefined };
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  t.after(() => Object.defineProperty(globalThis, name, before));
}

test('only a connect needs a WebSocket class', async (t) => {
  setGlobal(t, 'WebSocket', undefined);
  const client = createClient(Centrifuge, 'ws://a');
  assert.throws(() => client.connect(), /there is no WebSocket here; pass one/);
  assert.equal(client.state, 'disconnected');
  globalThis.WebSocket = Wire;
  client.connect();
  await pass(0);
  assert.equal(Wire.all.at(-1).url.href, 'ws://a/connection/websocket');
  client.disconnect();
});

/** The class of React Native 0.76 throws in its getters too. */
class NativeUrl {
  constructor(text) {
    this.href = text.endsWith('/') ? text : `${text}/`;
  }
}

for (const Url of [URL, NativeUrl])
  test(`servers have the same addresses with the class ${Url.name}`, async (t) => {
    setGlobal(t, 'URL', Url);
    let dialled;
    class Recorder extends EventTarget {
      constructor(url) {
        super();
        dialled = url;
      }
      send() {}
      close() {}
    }
    for (const [server, socket, stream] of [
      ['HTTPS://a.test:8443', 'wss://a.test:8443/connection/websocket', 'https://a.test:8443/events/c?token=x%26y'],
      ['ws://[::1]:81/', 'ws://[::1]:81/connection/websocket', 'http://[::1]:81/events/c?token=x%26y'],
      ['ws://u:p@a/b/connection/websocket?token=1&k=v', 'ws://u:p@a/b/connection/websocket?token=1&k=v', 'http://u:p@a/b/events/c?k=v&token=x%26y'],
    ]) {
      const client = createClient(Centrifuge, server, { websocket: Recorder });
      client.connect();
      await pass(0);
      assert.equal(dialled, socket);
      client.disconnect();
      const source = events(server, 'c', {}, { eventsource: Recorder, token: 'x&y' });
      await pass(0);
      assert.equal(dialled, stream);
      source.close();
    }
    for (const wrong of ['a:8000', 'ftp://a', 'ws://', 'ws://a b', 'ws://a:port', 'ws://a/#b', undefined])
      assert.throws(() => createClient(Centrifuge, [wrong]), /write it as wss:/);
  });

test('Protocol Buffers need no TextDecoder', (t) => {
  setGlobal(t, 'TextDecoder', undefined);
  // The reply to a connect has a ping of 25 s, and a subscription to the channel "é".
  assert.equal(pingOf(Uint8Array.of(10, 42, 8, 50, 4, 10, 2, 0xc3, 0xa9, 56, 25)), 25);
  assert.equal(messageOf({ channel: 'a', data: Uint8Array.of(110, 117, 108, 108), tags: { deleted: 'true' } }).deleted, true);
});

test('a misspelt option is named in the console, and no option of the SDK is', (t) => {
  const warned = [];
  t.mock.method(console, 'warn', (text) => warned.push(/: (\S+) is ignored. Did you mean (\w+)/.exec(text).slice(1)));
  const misspelt = { ongap: 'onGap', get_token: 'getToken', tokne: 'token', transport: 'transports', dtaa: 'data', pingIntervalMs: 'pingInterval' };
  createClient(Centrifuge, 'wss://a.example', misspelt);
  assert.deepEqual(warned.splice(0), Object.entries(misspelt));
  for (const name of [...Object.keys(new Centrifuge('wss://a.example')._config), 'meta', 'getState', 'ofLaterSdk'])
    createClient(Centrifuge, 'wss://a.example', { [name]: undefined });
  const handlers = { onMessage() {}, errors: [], error() {} };
  events('https://a.example', 'a', handlers, { eventsource: Wire, lastEventID: '' }).close();
  assert.deepEqual(warned, [['onMessage', 'message'], ['lastEventID', 'lastEventId']]);
});
