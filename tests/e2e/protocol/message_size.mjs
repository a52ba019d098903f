// store.max_message_size: messages of up to 1 MiB are published, replicated, delivered and recovered.
import assert from 'node:assert/strict';
import { disconnectAll, Record, sdkClient } from '../lib/client.mjs';
import { api, call, eventStream } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, Raw } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const MIB = 1 << 20;
const text = (bytes, letter = 'x') => letter.repeat(bytes - 2); // as JSON it has so many bytes
const configOf = (size) =>
  `client: {insecure: true}\nstore: {max_message_size: ${size}}\nnamespaces:\n` +
  '  - {name: "", history_size: 100, history_ttl: 1h, force_recovery: true}\n  - {name: plain}\n' +
  '  - {name: bytes, history_size: 1, history_ttl: 1h, publication_data_format: binary}\n';

function subscribe(peer, channel, options) {
  const client = sdkClient([peer]);
  client.connect();
  return new Record(client, channel, options);
}

const errorOf = async (peer, body) => (await api(peer, 'publish', body)).json().error;
const publishWhenAgreed = (peer, body) =>
  until('all voters take large messages', 10_000, async () => (await errorOf(peer, body)) === undefined);

story('messages of 1 MiB reach every peer and client, and a restarted peer', async (t) => {
  t.after(disconnectAll);
  const { peers } = await startCluster({ config: configOf('1MiB') });
  const [n1, n2, n3] = peers;
  const [kept, plain] = ['big', 'plain:big'].map((channel) => subscribe(n2, channel));
  const stream = await eventStream(`${n2.url}/events/big`).opened;
  await until('they are subscribed', 10_000, () => kept.subscribed && plain.subscribed);
  for (const peer of peers) await publishWhenAgreed(peer, { channel: 'other', data: text(MIB) });

  const sent = [text(MIB, 'a'), text(MIB, 'b'), text(MIB, 'c')];
  await call(n1, 'publish', { channel: 'big', data: sent[0] });
  await call(n2, 'broadcast', { channels: ['big'], data: sent[1] });
  assert.deepEqual((await (await connected(n3)).ask({ publish: { channel: 'big', data: sent[2] } })).publish, {});
  await Promise.all(sent.map((data) => call(n1, 'publish', { channel: 'plain:big', data })));
  await until('all arrive', 20_000, () => kept.got.length === 3 && plain.got.length === 3);
  assert.ok(kept.got.every(([offset, data]) => data === sent[offset - 1]));
  await until('the event stream has them', 20_000, () => stream.events.some(({ data }) => data?.includes(sent[2])));
  const b64data = Buffer.alloc(MIB - 1, 0xfe).toString('base64');
  await call(n1, 'publish', { channel: 'bytes:a', b64data });
  assert.match((await errorOf(n1, { channel: 'big', data: text(MIB + 1) })).detail, /store.max_message_size/);

  await n1.kill();
  await n1.start().ready();
  const late = subscribe(n1, 'big', { since: { offset: 0, epoch: kept.epoch } });
  await until('a client recovers them there', 20_000, () => late.got.length === 3);
  assert.ok(late.got.every(([offset, data]) => data === sent[offset - 1]));
});

story('a lower limit holds, and nobody sends a large message before connect', async () => {
  const [small] = (await startCluster({ peers: 1, config: configOf('2KiB') })).peers;
  assert.equal(await errorOf(small, { channel: 'a', data: text(2048) }), undefined);
  assert.equal((await errorOf(small, { channel: 'a', data: text(2049) })).code, 107);
  const { error } = await (await connected(small)).ask({ publish: { channel: 'a', data: text(2049) } });
  assert.match(error.message, /larger than the server allows/);

  const [large] = (await startCluster({ peers: 1, config: configOf('1MiB') })).peers;
  const stranger = await new Raw(large).opened;
  stranger.batch({ connect: { data: text(100_000) } });
  assert.equal((await stranger.end()).code, 1009);
});
