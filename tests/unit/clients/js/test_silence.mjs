// A dead server is left within 3 s, and a slow link is not: createClient() over a network that the test controls.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { afterEach, test } from 'node:test';
import { createClient } from '../../../../clients/js/index.js';
import { Wire, clock, pass, settle, wakeAfter } from './fake.mjs';

const LIST = [{ url: 'wss://a', weight: 1e12 }, 'wss://b', { url: 'wss://c', weight: 0 }];
const HELLO = '{"id":1,"connect":{"client":"c","ping":1,"pong":true}}';

const REFUSES = -1;

let handshakeMs; // by host; a host without one is dead
let socket;

class Link extends Wire {
  constructor(url) {
    super(url);
    const ms = handshakeMs[this.url.host];
    if (ms === REFUSES) setTimeout(() => this.onerror?.({}), 1);
    else if (ms !== undefined) setTimeout(() => this.onopen?.({}), ms);
  }

  send() {}
}

class Sdk extends EventEmitter {
  constructor(_endpoint, options) {
    super();
    this.options = options;
  }

  newSubscription() {
    return new EventEmitter();
  }
}

afterEach(() => {
  socket?.close();
  Wire.all.splice(0);
});

/** A client that is connected to wss://a, where all handshakes take @ms. */
async function connect(ms, { hello = HELLO, list = LIST, ...options } = {}) {
  handshakeMs = { a: ms, b: ms, c: ms };
  const client = createClient(Sdk, list, { websocket: Link, ...options });
  client.dial = async () => {
    socket = new client.options.websocket();
    socket.onclose = () => (client.endedAt ??= clock());
    await settle();
    return Wire.last;
  };
  client.wire = await client.dial();
  await pass(ms * 1.5);
  client.wire.onmessage({ data: hello });
  client.heardAt = clock();
  return client;
}

for (const [format, hello] of [['JSON', HELLO], ['Protocol Buffers', Uint8Array.of(6, 8, 1, 42, 2, 56, 1).buffer]])
  test(`a dead server is left for the one that replied, in ${format}`, async () => {
    const client = await connect(100, { hello });
    assert.equal(client.wire.url.search, '?ping_interval=1&light_pings=1');
    handshakeMs = { c: 100 }; // b is dead too
    await pass(2600);
    assert.ok(client.endedAt && Wire.all.every(({ closed }) => closed));
    assert.equal((await client.dial()).url.host, 'c');
  });

test('servers that refuse while they elect new primaries are probed again', async () => {
  const client = await connect(10);
  handshakeMs = { b: REFUSES, c: REFUSES };
  await pass(2200);
  handshakeMs = { b: 10, c: 10 };
  await pass(1800);
  assert.ok(client.endedAt);
});

test('a device that was offline stays with its server, whenever it is back', async () => {
  for (let offlineMs = 1500; offlineMs < 12_000; offlineMs += 250) {
    const client = await connect(10);
    handshakeMs = { a: REFUSES, b: REFUSES, c: REFUSES };
    await pass(offlineMs);
    handshakeMs = { a: 10, b: 10, c: 10 };
    await pass(15_000);
    assert.equal(client.endedAt, undefined, `back after ${offlineMs} ms`);
    assert.ok(Wire.all.splice(0).length < 25);
    socket.close();
  }
});

test('pings that come in time cause no probe, also where timers are throttled', async () => {
  const client = await connect(100);
  for (let i = 0; i < 100; i++) {
    await (i < 50 ? pass : wakeAfter)(1400);
    client.wire.onmessage({ data: '{}' });
  }
  assert.deepEqual([Wire.all.length, client.endedAt], [1, undefined]);
});

test('1 MiB may cross a slow link, whose queue delays the probes unevenly', async () => {
  const client = await connect(1200);
  handshakeMs = { a: 7000, b: 3000, c: 3000 };
  await pass(84_000);
  assert.equal(client.endedAt, undefined);
  assert.ok(Wire.all.length < 25, `${Wire.all.length} connections`);
  await pass(40_000);
  assert.equal(Math.round(client.endedAt - client.heardAt), 120_000);
});

test('a first handshake that was slow does not delay the verdict for ever', async () => {
  const client = await connect(1200);
  handshakeMs = { a: 10, b: 10, c: 10 };
  for (let i = 0; i < 35; i++) {
    await pass(1000);
    client.wire.onmessage({ data: '{}' });
  }
  assert.equal(Wire.all.length, 2);
  delete handshakeMs.a;
  await pass(2400);
  assert.ok(client.endedAt);
});

test('a distant server is not left for a near one', async () => {
  const client = await connect(1200);
  handshakeMs = { a: 2500, b: 10, c: 10 };
  await pass(60_000);
  assert.equal(client.endedAt, undefined);
});

for (const [what, links] of [['no server replies', {}], ['its server replies to probes', { a: 10, b: 10 }]])
  test(`if ${what}, a silent connection ends after 35 s`, async () => {
    const client = await connect(10);
    handshakeMs = links;
    await pass(36_000);
    assert.equal(Math.round(client.endedAt - client.heardAt), 35_000);
  });

test('a process that was paused reads before it judges, whenever the pause began', async () => {
  for (let silentMs = 0; silentMs <= 2000; silentMs += 100) {
    const client = await connect(10);
    delete handshakeMs.a;
    await pass(silentMs);
    await wakeAfter(600_000);
    await pass(100);
    client.wire.onmessage({ data: '{}' });
    await pass(1000);
    assert.equal(client.endedAt, undefined, `paused after ${silentMs} ms`);
    socket.close();
  }
});

test('a dead server is left although every timer is late', async () => {
  const client = await connect(10);
  handshakeMs = { b: 0, c: 0 };
  for (let i = 0; i < 7; i++) await wakeAfter(1000);
  assert.ok(client.endedAt);
});

test('a peer that grants no faster pings is not probed between its pings', async () => {
  const client = await connect(10, { hello: HELLO.replace('"ping":1', '"ping":25') });
  await pass(26_000);
  assert.deepEqual([Wire.all.length, client.endedAt], [1, undefined]);
});

test('pongs do not keep a client from going home', async () => {
  const client = await connect(10, { returnWithin: 5000 });
  client.wire.onclose({ code: 1006 });
  const away = await client.dial();
  for (let i = 0; i < 12 && !away.closed; i++) {
    away.onmessage({ data: '{}' });
    socket.send('{}');
    await pass(500);
  }
  assert.ok(away.closed);
});

const SUBSCRIPTIONS = {
  'its own subscription': async (client, recoverable) => {
    const subscription = client.newSubscription('a');
    subscription.emit('subscribed', { channel: 'a', recoverable });
    return subscription;
  },
  "a token's subscription": async (client, recoverable) => {
    client.emit('connected', {});
    client.emit('subscribed', { channel: 'a', recoverable });
    return client;
  },
  "the API's subscription": async (client, recoverable) => {
    client.emit('connected', {});
    await settle();
    client.emit('subscribed', { channel: 'a', recoverable });
    return client;
  },
};

for (const [kind, subscribe] of Object.entries(SUBSCRIPTIONS))
  for (const recoverable of [false, true])
    test(`a client goes home only if nothing is lost: ${kind}, recoverable: ${recoverable}`, async () => {
      const client = await connect(10, { returnWithin: 5000 });
      client.wire.onclose({ code: 1006 });
      const away = await client.dial();
      await pass(15);
      const source = await subscribe(client, recoverable);
      const leaves = async () => {
        for (let i = 0; i < 24 && !away.closed; i++) {
          away.onmessage({ data: '{}' });
          await pass(500);
        }
        return Boolean(away.closed);
      };
      assert.equal(await leaves(), recoverable && !kind.includes('API'));
      source.emit('unsubscribed', { channel: 'a' });
      assert.ok(await leaves());
    });

test('the options decide what is asked for', async () => {
  for (const [options, search] of [
    [{ pingInterval: 5000 }, '?ping_interval=5&light_pings=1'],
    [{ pingInterval: false }, ''],
    [{ maxServerPingDelay: 2000 }, ''],
    [{ list: ['wss://a'] }, ''],
  ]) {
    assert.equal((await connect(10, options)).wire.url.search, search);
    socket.close();
  }
  for (const pingInterval of [1, 1500, 0, '1000', true])
    await assert.rejects(connect(10, { pingInterval }), /pingInterval .*: write whole seconds/);
});

const LONE = { list: 'wss://a', pingInterval: 1000 };

test('a lone server is left if new connections open promptly, but not twice for one large message', async () => {
  const client = await connect(50, LONE);
  await pass(3500);
  assert.ok(client.endedAt);
  const again = await client.dial();
  await pass(75);
  again.onmessage({ data: HELLO });
  await pass(30_000);
  assert.equal(again.closed, undefined);
});

test('a page with one name follows that rule by default, unless the peer has seen a proxy', async (t) => {
  const { versions } = process;
  Object.defineProperty(process, 'versions', { value: {} });
  t.after(() => Object.defineProperty(process, 'versions', { value: versions }));
  for (const ping of [1, 5]) {
    const client = await connect(50, { list: 'wss://a', hello: HELLO.replace('"ping":1', `"ping":${ping}`) });
    assert.equal(client.wire.url.search, '?direct_pings=1&light_pings=1');
    await pass(ping === 1 ? 3500 : 14_000);
    assert.equal(client.endedAt !== undefined, ping === 1);
    socket.close();
  }
  assert.equal((await connect(50, { list: 'wss://192.0.2.1' })).wire.url.search, '');
});

test('a lone server is not left on a link that is full or down, or after a pause', async () => {
  for (const ms of [700, REFUSES, undefined]) {
    const client = await connect(50, LONE);
    handshakeMs = { a: ms };
    await pass(30_000);
    assert.equal(client.endedAt, undefined);
    socket.close();
  }
  const client = await connect(50, LONE);
  await wakeAfter(20_000);
  for (let i = 0; i < 5; i++) {
    await pass(1000);
    client.wire.onmessage({ data: '{}' });
  }
  assert.equal(client.endedAt, undefined);
});

test('transports that cannot work are refused with advice', async () => {
  await assert.rejects(connect(10, { transports: ['sockjs'] }), /some of websocket, http_stream, sse/);
  await assert.rejects(connect(10, { transports: ['sse'], emulationEndpoint: '/e' }), /leave it out/);
  await assert.rejects(connect(10, { list: [{ transport: 'sse', endpoint: 'https://a' }] }), /must end in/);
});
