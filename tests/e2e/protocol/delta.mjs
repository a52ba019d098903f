// Deltas: the official SDK gets what has changed since the last message, and sees whole messages.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge';
import { Centrifuge as Binary } from 'centrifuge/build/protobuf';
import WebSocket from 'ws';
import { call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const cluster = await startCluster({
  config: `
client: {insecure: true}
namespaces:
  - {name: "", history_size: 1000, history_ttl: 300s, force_recovery: true, allowed_delta_types: fossil}
  - {name: live, allowed_delta_types: fossil}
  - {name: plain, history_size: 100, history_ttl: 300s, force_recovery: true}
  - {name: raw, history_size: 100, history_ttl: 300s, allowed_delta_types: fossil, publication_data_format: binary}
`,
});
const [n1, n2, n3] = cluster.peers;

/** The next state of a table of prices, as an object of some kilobytes. */
function stateOf(n) {
  const prices = Array.from({ length: 60 }, (_, i) => ({ name: `Grüße ${i} €`, price: i === n % 60 ? n * 7 : i }));
  return { n, prices };
}

function connect(peer, Kind = Centrifuge) {
  let bytes = 0;
  class Counting extends WebSocket {
    constructor(...args) {
      super(...args);
      this.on('message', (data) => {
        bytes += data.length ?? data.byteLength;
      });
    }
  }
  const one = new Kind(peer.ws, { websocket: Counting, minReconnectDelay: 50 });
  one.connect();
  return { one, bytes: () => bytes };
}

async function listen({ one }, channel, options = { delta: 'fossil' }) {
  const got = [];
  const sub = one.newSubscription(channel, options);
  sub.on('publication', ({ data }) => got.push(data instanceof Uint8Array ? JSON.parse(new TextDecoder().decode(data)) : data));
  sub.subscribe();
  await within(`subscribed to ${channel}`, 5000, sub.ready());
  return got;
}

for (const [name, Kind] of [['JSON', Centrifuge], ['Protocol Buffers', Binary]]) {
  story(`${name}: all messages come whole, in far fewer bytes, also after a resume`, async () => {
    for (const prefix of ['', 'live:']) {
      const channel = `${prefix}${name.length}`;
      const lean = connect(n1, Kind);
      const whole = connect(n1, Kind);
      const got = await listen(lean, channel);
      const all = await listen(whole, channel, {});
      const sent = [];
      const send = async (count) => {
        for (const end = sent.length + count; sent.length < end; ) {
          sent.push(stateOf(sent.length));
          await call(n2, 'publish', { channel, data: sent.at(-1) });
        }
      };
      await send(50);
      await until('all come', 5000, () => got.length === 50 && all.length === 50);
      assert.deepEqual(got, sent);
      assert.deepEqual(all, sent);
      console.log(`${name}, ${prefix || 'with history'}: ${lean.bytes()} bytes instead of ${whole.bytes()}`);
      assert.ok(lean.bytes() < whole.bytes() / 5);
      if (prefix === '') {
        lean.one.disconnect();
        await send(10);
        lean.one.connect();
        await until('it has resumed', 5000, () => got.length === 60);
        await send(10);
        await until('it goes on', 5000, () => got.length === 70);
        assert.deepEqual(got, sent);
      }
      lean.one.disconnect();
      whole.one.disconnect();
    }
  });
}

story('messages of every kind follow each other', async () => {
  const one = connect(n3);
  const got = await listen(one, 'mixed');
  const sent = ['', 'a', 'é'.repeat(500), 'é'.repeat(499), 1, null, { a: '"\\\n\u0001' }, [], stateOf(1), stateOf(1), 'x'.repeat(60_000)];
  for (const data of [...sent, ...[...sent].reverse()]) await call(n1, 'publish', { channel: 'mixed', data });
  await until('all come', 5000, () => got.length === 2 * sent.length);
  assert.deepEqual(got, [...sent, ...[...sent].reverse()]);
  one.one.disconnect();
});

story('without the option, and for other bytes, messages are sent as ever', async () => {
  const one = connect(n1);
  const got = await listen(one, 'plain:1');
  for (const n of [1, 2]) await call(n2, 'publish', { channel: 'plain:1', data: stateOf(n) });
  await until('both come', 5000, () => got.length === 2);
  assert.deepEqual(got, [stateOf(1), stateOf(2)]);
  one.one.disconnect();
  const binary = connect(n1, Binary);
  const raw = [];
  const sub = binary.one.newSubscription('raw:1', { delta: 'fossil' });
  sub.on('publication', ({ data }) => raw.push(Buffer.from(data).toString('base64')));
  sub.subscribe();
  await within('subscribed', 5000, sub.ready());
  const sent = Array.from({ length: 20 }, (_, i) => Buffer.alloc(3000, Buffer.from([0, 255, 200, 128, i < 10 ? 1 : i])).toString('base64'));
  for (const b64data of sent) await call(n2, 'publish', { channel: 'raw:1', b64data });
  await until('all come', 5000, () => raw.length === sent.length);
  assert.deepEqual(raw, sent);
  binary.one.disconnect();
});
