// Subscriptions that the server makes when a client connects: by its token, and to its user's own channel.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge';
import { Centrifuge as Binary } from 'centrifuge/build/protobuf';
import WebSocket from 'ws';
import { movingSocket } from '../lib/client.mjs';
import { call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, inSeconds, jwt, Raw } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const KEY = 'the key of the API';
const cluster = await startCluster({
  config: `
client: {insecure: false, subscribe_to_user_personal_channel: {enabled: true}}
api: {key: ${KEY}}
token: {hmac_secret: "${SECRET}"}
namespaces:
  - {name: "", history_size: 100, history_ttl: 300s, force_recovery: true, presence: true, force_push_join_leave: true}
  - {name: short, history_size: 3, history_ttl: 300s, force_recovery: false, allow_recovery: true}
  - {name: live}
  - {name: team, allow_user_limited_channels: true}
`,
});
const { peers } = cluster;
const [n1, n2, n3] = peers;
const headers = { 'X-API-Key': KEY };
const publish = (peer, channel, data) => call(peer, 'publish', { channel, data }, { headers });
const tokenOf = (claims) => jwt(SECRET, { sub: 'anna', exp: inSeconds(600), ...claims });

const addressOf = (Kind, peer) => (Kind === Binary ? `${peer.ws}?format=protobuf` : peer.ws);

function connect(Kind, claims, options = {}) {
  const websocket = movingSocket(peers.map((peer) => addressOf(Kind, peer)));
  const client = new Kind('ws://unused', {
    websocket,
    token: tokenOf(claims),
    minReconnectDelay: 50,
    maxReconnectDelay: 500,
    ...options,
  });
  const seen = { messages: {}, starts: [], joins: [], ends: [], closes: [] };
  client.on('publication', ({ channel, data }) => {
    seen.messages[channel] ??= [];
    seen.messages[channel].push(JSON.parse(data instanceof Uint8Array ? new TextDecoder().decode(data) : JSON.stringify(data)));
  });
  client.on('subscribed', (ctx) => seen.starts.push([ctx.channel, ctx.wasRecovering, ctx.recovered]));
  client.on('join', ({ channel, info }) => seen.joins.push([channel, info.user]));
  client.on('unsubscribed', ({ channel }) => seen.ends.push(channel));
  client.on('connecting', ({ code }) => seen.closes.push(code));
  client.on('disconnected', ({ code }) => seen.closes.push(code));
  client.connect();
  return { client, seen, home: () => peers.find((peer) => addressOf(Kind, peer) === websocket.state.server) };
}

for (const [name, Kind] of [['JSON', Centrifuge], ['Protocol Buffers', Binary]]) {
  story(`${name}: a client gets its channels with the connection, and nothing is lost when its peer dies`, async () => {
    const news = `news-${name.length}`;
    const { client, seen, home: homeOf } = connect(Kind, { subs: { [news]: { info: { a: 1 } }, 'short:é': {}, 'live:1': {} } });
    await until('all have begun', 10_000, () => seen.starts.length === 4);
    assert.deepEqual(seen.starts.map(([channel]) => channel).sort(), ['#anna', 'live:1', news, 'short:é'].sort());
    await until('it sees itself join', 5000, () => seen.joins.some(([channel]) => channel === news));
    const { presence } = await call(n2, 'presence', { channel: news }, { headers });
    assert.deepEqual(Object.values(presence).map((info) => [info.user, info.chan_info]), [['anna', { a: 1 }]]);
    for (const channel of [news, 'short:é', 'live:1', '#anna']) await publish(n3, channel, 1);
    await until('all come', 5000, () => Object.keys(seen.messages).length === 4);
    const home = homeOf();
    seen.starts.length = 0;
    await home.kill();
    const other = peers.find((peer) => peer !== home);
    const repeat = { headers, timeout: 20_000 };
    for (let n = 2; n <= 8; n++)
      for (const channel of [news, '#anna', 'short:é'])
        await until('it is published', 20_000, () =>
          call(other, 'publish', { channel, data: n, idempotency_key: `${name}${channel}${n}` }, repeat).then(() => true, () => false));
    await until('all come', 20_000, () => seen.messages[news].length === 8 && seen.messages['#anna'].length === 8);
    assert.deepEqual(seen.messages[news], [1, 2, 3, 4, 5, 6, 7, 8]);
    assert.deepEqual(seen.messages['#anna'], [1, 2, 3, 4, 5, 6, 7, 8]);
    const last = seen.starts.findLast(([channel]) => channel === news);
    assert.deepEqual(last, [news, true, true]);
    client.disconnect();
    await home.start().ready();
  });
}

story('a loss is told, and a long absence too', async () => {
  const { client, seen } = connect(Centrifuge, { channels: ['short:loss'] });
  await until('it has begun', 10_000, () => seen.starts.length === 2);
  await publish(n1, 'short:loss', 0);
  await until('it comes', 5000, () => seen.messages['short:loss']?.length === 1);
  client.disconnect();
  for (let n = 1; n <= 9; n++) await publish(n1, 'short:loss', n);
  seen.starts.length = 0;
  client.connect();
  await until('it has begun again', 10_000, () => seen.starts.length === 2);
  assert.deepEqual(seen.starts.find(([channel]) => channel === 'short:loss'), ['short:loss', true, false]);
  client.disconnect();
});

story('a new token with other channels brings the client back', async () => {
  const tokens = [tokenOf({ channels: ['one'], exp: inSeconds(3) }), tokenOf({ channels: ['one', 'two'] }), tokenOf({ channels: ['one', 'two'] })];
  const { client, seen } = connect(Centrifuge, {}, { token: tokens.shift(), getToken: async () => tokens.shift() });
  await until('the new channel has begun', 30_000, () => seen.starts.some(([channel]) => channel === 'two'));
  assert.ok(seen.closes.includes(3010));
  const { num_clients } = await call(n2, 'unsubscribe', { user: 'anna', channel: 'two' }, { headers });
  assert.equal(num_clients, 1);
  await until('it is told', 5000, () => seen.ends.includes('two'));
  client.disconnect();
});

story('what is too long for one message comes after the connection', async () => {
  const channels = ['long1', 'long2', 'long3', 'long4'];
  const { client, seen } = connect(Centrifuge, { channels });
  await until('all have begun', 10_000, () => seen.starts.length === 5);
  client.disconnect();
  const data = 'x'.repeat(12_000);
  for (let n = 0; n < 30; n++) for (const channel of channels) await publish(n1, channel, `${n} ${data}`);
  client.connect();
  await until('all have come', 10_000, () => channels.every((channel) => seen.messages[channel]?.length === 30));
  for (const channel of channels) {
    assert.deepEqual(seen.messages[channel].map((text) => Number.parseInt(text, 10)), Array.from({ length: 30 }, (_, n) => n));
    assert.deepEqual(seen.starts.findLast(([name]) => name === channel), [channel, true, true]);
  }
  client.disconnect();
});

story('a refreshed token changes nothing that the server ended meanwhile', async () => {
  const claims = { sub: 'a:b', channels: ['kept', 'ended'] };
  const tokens = [tokenOf({ ...claims, exp: inSeconds(4) }), tokenOf(claims)];
  const { client, seen } = connect(Centrifuge, {}, { token: tokens.shift(), getToken: async () => tokens.shift() });
  await until('both have begun', 10_000, () => seen.starts.length === 2); // such a user has no channel of its own
  await call(n2, 'unsubscribe', { user: 'a:b', channel: 'ended' }, { headers });
  await until('it is told', 5000, () => seen.ends.includes('ended'));
  await until('the token is refreshed', 20_000, () => tokens.length === 0);
  await publish(n1, 'kept', 1);
  await until('it goes on', 5000, () => seen.messages.kept?.length === 1);
  assert.deepEqual(seen.closes.filter((code) => code >= 3000), []);
  client.disconnect();
});

story('what cannot be granted is refused', async () => {
  const cases = [
    [{ subs: {}, channels: ['nowhere:1'] }, 102],
    [{ channels: [''] }, 107],
    [{ channels: ['x'.repeat(256)] }, 107],
    [{ channels: Array.from({ length: 129 }, (_, i) => `c${i}`) }, 106],
  ];
  for (const [claims, code] of cases) {
    const raw = new Raw(n1);
    await raw.opened;
    assert.equal((await raw.ask({ connect: { token: tokenOf(claims) } })).error.code, code);
    raw.close();
  }
});

story('only the users in its name may come to a limited channel', async () => {
  const anna = await connected(n1, { token: tokenOf({}) });
  const subscribe = async (channel) => (await anna.ask({ subscribe: { channel } })).error?.code;
  assert.equal(await subscribe('team:a#bob,anna'), undefined);
  assert.equal(await subscribe('team:b#anna'), undefined);
  for (const channel of ['team:c#bob', 'team:d#annabel', 'team:e#', 'team:f', 'other#anna', '#bob', 'team:g#bob#'])
    assert.equal(await subscribe(channel), 103, channel);
  anna.close();
});
