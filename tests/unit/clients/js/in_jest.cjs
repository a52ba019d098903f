// An application's tests, which test_install.mjs runs in Jest. There the package is its CommonJS copy.
/* global test, expect, jest */
const { Buffer } = require('node:buffer');
const dns = require('node:dns');
const { Centrifuge } = require('centrifuge');
const { createClient } = require('dunlin-client');
const { useValues } = require('dunlin-client/react');
const { ApiError, createApi, signToken } = require('dunlin-client/server');

test("a client looks up its server's addresses, and takes the test's WebSocket", async () => {
  const lookup = jest.spyOn(dns, 'lookup').mockImplementation((_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]));
  const dialled = Promise.withResolvers();
  globalThis.WebSocket = class {
    constructor(url) {
      dialled.resolve(url);
    }
    close() {}
  };
  const client = createClient(Centrifuge, 'ws://push.localhost');
  client.connect();
  expect(await dialled.promise).toMatch('ws://push.localhost/connection/websocket');
  client.disconnect();
  expect(lookup.mock.calls[0][0]).toBe('push.localhost');
  lookup.mockRestore();
});

test('the hooks load', () => expect(useValues).toBeInstanceOf(Function));

test('a backend signs tokens, and gets errors of the exported class', async () => {
  const [, claims] = (await signToken('a secret', { sub: 'ann' })).split('.');
  expect(JSON.parse(Buffer.from(claims, 'base64url')).sub).toBe('ann');
  const api = createApi('http://127.0.0.1:1', { timeout: 100 });
  await expect(api.publish('news', 1)).rejects.toBeInstanceOf(ApiError);
  await api.close();
});
