// Commands of clients, and their tokens. A case with `settings` gets servers that have these.
import { createHmac, sign } from 'node:crypto';
import { dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { run } from '../lib/peers.mjs';
import { inSeconds, jwt } from '../lib/raw.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';
import { HISTORY_QUERIES, withEpoch } from './api_cases.mjs';
import { ecdsa, rsa, scratchFile, SECRET } from './servers.mjs';

export const cases = [];
const add = (name, run, settings) => cases.push({ name: `client ${name}`, run, settings });
const json = JSON.stringify;
const hello = (s, connect, options) => s.open(options).ask({ connect });

// ---- connect, and the form of commands ----

for (const more of [{}, { name: 'a', version: '1' }, { name: 'n'.repeat(99) }, { data: { a: 1 } }, { subs: {} }, { subs: { a: {} } }, { headers: { a: 'b' } }, { unknown: 1 }, { name: null }, { name: 1 }])
  add(`connect ${json(more).slice(0, 30)}`, (s) => hello(s, { token: s.token(), ...more }));
for (const connect of [{}, { token: '' }, { token: null }, { token: 'text' }, { token: 'a.b.c' }, { token: 1 }])
  add(`connect with only ${json(connect)}`, (s) => hello(s, connect));
add('connect twice', async (s) => (await s.client()).ask({ connect: { token: s.token() } }));
add('subscribe before connect', (s) => s.open().ask({ subscribe: { channel: 'a' } }));

const PROBE = '{"id":9,"unsubscribe":{"channel":"a"}}';
for (const text of [
  '{"id":5}', '{"id":5,"nothing":{}}', '{"id":5,"ping":{}}', '{"id":5,"subscribe":null}', '{"subscribe":{"channel":"a"}}', '{"id":0,"subscribe":{"channel":"a"}}',
  '{"id":"5","subscribe":{"channel":"a"}}', '{"id":-5,"subscribe":{"channel":"a"}}', '{"id":4294967295,"subscribe":{"channel":"a"}}', '{"id":5,"subscribe":{"channel":1}}',
  '{"id":5,"subscribe":{"channel":"a"},"publish":null}', '{"id":5,"subscribe":{"channel":"a"},"unknown":1}', '{"id":5,"subscribe":{"channel":"a"},"presence":{"channel":"a"}}',
  '{"id":5,"method":1,"params":{"channel":"a"}}', '{"send":{"data":1}}', '{}', '[]', 'text', '{"id":5,"subscribe":{"channel":"a"}}\r', ' {"id":5, "subscribe": {"channel": "a"}} ',
  '{"id":5,"subscribe":{"channel":"a"}}\n', '{"id":5,"subscribe":{"channel":"a","offset":"1"}}', '{"id":5,"subscribe":{"channel":"a","recover":null,"epoch":null,"tf":null}}',
  ...['subscribe', 'unsubscribe', 'publish', 'history', 'presence', 'presence_stats', 'refresh', 'sub_refresh'].map((name) => `{"id":5,"${name}":{}}`),
])
  add(`sends ${json(text).slice(1, -1).replaceAll('\\"', '"')}`, async (s) => {
    const client = await s.client();
    client.socket.send(text);
    const probe = await client.askText(PROBE, 9);
    // A server may close with replies unsent, or reply while it is closing.
    const state = probe.unsubscribe ? await client.ended(300) : probe;
    return state === 'nothing' ? { replies: client.messages.slice(1, -1) } : state;
  });
add('sends commands in one message', async (s) => {
  const client = s.open();
  const commands = [{ connect: { token: s.token() } }, { subscribe: { channel: s.channel('rec') } }, { unsubscribe: { channel: s.channel('rec') } }];
  await client.askText(commands.map((command, i) => json({ id: i + 1, ...command })).join('\n'), 3);
  return client.messages;
});
add('sends 100 KB', async (s) => (await s.client()).ask({ publish: { channel: 'a', data: 'x'.repeat(100_000) } }));

// ---- rights ----

for (const namespace of ['plain', 'closed', 'log', 'subs', 'anon', 'room', '$anon', 'nowhere'])
  for (const who of ['a user', 'an anonymous client', 'a subscriber with a token'])
    add(`rights of ${who} in ${namespace}`, async (s) => {
      const channel = s.channel(namespace);
      const client = await s.client(who.includes('anonymous') ? { sub: '' } : {});
      const outcome = async (command) => {
        const reply = await client.ask(command);
        return reply.error?.code ?? reply.closed ?? 'allowed';
      };
      const tryAll = async () => ({
        history: await outcome({ history: { channel } }),
        presence: await outcome({ presence: { channel } }),
        stats: await outcome({ presence_stats: { channel } }),
        publish: await outcome({ publish: { channel, data: 1 } }),
      });
      const before = await tryAll();
      const subscribe = await outcome({ subscribe: { channel, token: who.includes('token') ? s.token({ channel }) : undefined } });
      return { before, subscribe, after: await tryAll() };
    });
for (const name of ['users:a#ME', 'users:a#1,ME', 'users:a#1', 'users:#ME', 'users:a#', 'users:a', 'users:a#1#ME', 'users:a#ME#1', '$users:a#ME', 'plain:a#ME', 'plain:a#1', 'bare', ':a', 'plain:', 'plain:ä b', `plain:${'x'.repeat(250)}`])
  add(`subscribe to ${name.slice(0, 20)}`, async (s) => (await s.subscriber(name.replace('ME', s.user))).start);
add('subscribe twice', async (s) => (await s.subscriber('a')).ask({ subscribe: { channel: 'a' } }));
add('subscribe to 129 channels', async (s) => {
  const client = await s.client();
  for (let i = 0; i < 128; i++) await client.ask({ subscribe: { channel: `${s.id}-${i}` } });
  return client.ask({ subscribe: { channel: 'a' } });
});
add('unsubscribe from an unknown channel', async (s) => (await s.client()).ask({ unsubscribe: { channel: 'nowhere:a' } }));

// ---- positions and recovery ----

for (const namespace of ['plain', 'log', 'may', 'pos', 'rec', 'subs'])
  for (const wish of [{}, { recoverable: true }, { positioned: true }, { recover: true }])
    add(`subscribe in ${namespace} ${json(wish)}`, async (s) => {
      await s.fill(s.channel(namespace), 2);
      const client = await s.subscriber(s.channel(namespace), wish);
      return { start: client.start, pushes: await s.drain(client, s.channel(namespace)) };
    });
const TAGGED = (n) => ({ tags: { parity: n % 2 === 0 ? 'even' : 'odd', n: String(n) } });
const even = { key: 'parity', cmp: 'eq', val: 'even' };
for (const namespace of ['rec', 'cache'])
  for (const from of [
    ...[0, 1, 2, 5, 6, 7, 8].map((offset) => ({ offset })), { offset: 5, epoch: '' }, { offset: 0, epoch: '' }, { offset: 5, epoch: 'other' }, { offset: 1, flag: 2 },
    ...[0, 3, 6, 7].map((offset) => ({ offset, tf: even })), { offset: 0, epoch: '', tf: even }, { offset: 3, tf: { ...even, val: 'none' } },
  ])
    add(`recover in ${namespace} ${json(from)}`, async (s) => {
      const channel = s.channel(namespace);
      const { epoch } = await s.fill(channel, 7, TAGGED);
      const client = await s.subscriber(channel, { recover: true, epoch, ...from });
      return { start: client.start, pushes: client.start.subscribe && (await s.drain(client, channel, { tags: { parity: from.tf?.val ?? '' } })) };
    });
for (const namespace of ['rec', 'cache']) {
  add(`recover an unused channel in ${namespace}`, async (s) => (await s.subscriber(s.channel(namespace), { recover: true })).start);
  add(`recover after history_remove in ${namespace}`, async (s) => {
    const channel = s.channel(namespace);
    const { epoch } = await s.fill(channel, 3);
    await s.api('history_remove', { channel });
    return [(await s.subscriber(channel, { recover: true, epoch, offset: 2 })).start, (await s.subscriber(channel, { recover: true, epoch, offset: 3 })).start];
  });
  add(`recover past a skipped message in ${namespace}`, async (s) => {
    const { epoch } = await s.fill(s.channel(namespace), 3, (n) => ({ skip_history: n === 2 }));
    return (await s.subscriber(s.channel(namespace), { recover: true, epoch, offset: 1 })).start;
  });
}
add('recover 400 messages', async (s) => {
  const { epoch } = await s.fill(s.channel('big'), 400);
  const client = await s.subscriber(s.channel('big'), { recover: true, epoch, offset: 0 });
  const { recovered = false, publications = [] } = client.start.subscribe;
  return { recovered, received: publications.length + (await s.drain(client, s.channel('big'))).length - 1 };
});
for (const tf of [
  ...['eq', 'neq', 'sw', 'ew', 'ct', 'lt', 'lte', 'gt', 'gte'].flatMap((cmp) => ['n', 'absent'].map((key) => ({ key, cmp, val: '2' }))),
  ...['in', 'nin'].flatMap((cmp) => [{ key: 'n', cmp, vals: ['1', '3'] }, { key: 'absent', cmp, vals: ['1'] }, { key: 'n', cmp, vals: [] }]),
  { key: 'n', cmp: 'ex' }, { key: 'n', cmp: 'nex' }, { key: 'n', cmp: 'gt', val: '1.5' }, { key: 'parity', cmp: 'gt', val: '1' }, { key: 'n', cmp: 'gt', val: 'text' },
  { key: 'n', cmp: 'eq', val: '' }, { key: 'n', cmp: 'ex', val: '1' }, { key: 'n', cmp: 'like', val: '1' }, { cmp: 'eq', val: '1' }, {},
  { op: 'not', nodes: [even] }, { op: 'not', nodes: [even, even] }, { op: 'and', nodes: [] }, { op: 'and', nodes: [even] }, { op: 'or', nodes: [even, { key: 'n', cmp: 'eq', val: '1' }] },
])
  add(`filter ${json(tf)}`, async (s) => {
    const { epoch } = await s.fill(s.channel('rec'), 4, TAGGED);
    const { start } = await s.subscriber(s.channel('rec'), { recover: true, epoch, offset: 0, tf });
    return start.subscribe ? (start.subscribe.publications ?? []).map((p) => p.data) : (start.error?.code ?? start);
  });
for (const [namespace, wish] of [['log', { tf: even }], ['log', { delta: 'fossil' }], ['rec', { delta: 'other' }], ['rec', { delta: 'fossil', tf: even }], ['rec', { type: 1 }], ['rec', { type: 4 }], ['rec', { flag: 1 }]])
  add(`subscribe in ${namespace} ${json(wish)}`, async (s) => (await s.subscriber(s.channel(namespace), wish)).start);
for (const delta of [true, false])
  add(`deltas of publishes with delta ${delta}`, async (s) => {
    const client = await s.subscriber(s.channel('rec'), { delta: 'fossil' });
    await s.fill(s.channel('rec'), 2, (n) => ({ data: { text: 'the same text '.repeat(20), n }, delta }));
    return { start: client.start, deltas: (await client.nextPushes(2)).map(({ pub }) => pub.delta ?? false) };
  });

// ---- publish, history, presence ----

for (const data of [{ a: 1 }, 'text', 0, null, undefined])
  add(`publish ${json(data)}`, async (s) => {
    const channel = s.channel('log');
    const client = await s.subscriber(channel, { token: s.token({ channel, info: { b: 2 } }) }, { info: { a: 1 } });
    const reply = await client.ask({ publish: { channel, data } });
    return { reply, history: await s.api('history', { channel, limit: -1 }) };
  });
for (const query of HISTORY_QUERIES)
  add(`history ${json(query)}`, async (s) => {
    const channel = s.channel('log');
    const position = await s.fill(channel, 7);
    return (await s.client()).ask({ history: { channel, ...withEpoch(query, position) } });
  });
for (const limit of [-1, 300, 350])
  add(`history of 400 messages with limit ${limit}`, async (s) => {
    await s.fill(s.channel('big'), 400);
    const { history } = await (await s.client()).ask({ history: { channel: s.channel('big'), limit } });
    return { ...history, publications: history.publications.length };
  });
for (const command of ['presence', 'presence_stats'])
  for (const subscribed of [true, false])
    add(`${command} with ${Number(subscribed)} subscribers`, async (s) => {
      const client = await s.subscriber(s.channel(subscribed ? 'room' : 'plain'), {}, { info: { a: 1 } });
      return client.ask({ [command]: { channel: s.channel('room') } });
    });
for (const [namespace, wish] of [['room', { join_leave: true }], ['loud', {}]])
  add(`joins and leaves in ${namespace}`, async (s) => {
    const channel = s.channel(namespace);
    const client = await s.subscriber(channel, wish);
    await client.nextPushes(1);
    const other = await s.subscriber(channel, {}, { sub: 'other', info: { a: 1 } });
    await client.nextPushes(2);
    await other.ask({ unsubscribe: { channel } });
    return client.nextPushes(3);
  });

// ---- tokens ----

const SOON = inSeconds(10_000);
for (const claims of [
  { sub: undefined }, { sub: '' }, { sub: null }, { sub: 42 }, { sub: true }, { sub: 'ä:#,' }, { exp: SOON }, { exp: SOON + 0.5 }, { exp: String(SOON) }, { exp: 1 }, { exp: 0 }, { exp: null },
  { exp: 2 ** 33 }, { nbf: 1 }, { nbf: inSeconds(9000) }, { nbf: null }, { iat: SOON }, { iat: 'text' }, { expire_at: SOON }, { exp: SOON, expire_at: 0 }, { expire_at: 1 }, { expire_at: null },
  { aud: 'a' }, { aud: ['a', 'b'] }, { aud: null }, { iss: 'a' }, { jti: 'a' }, { info: 1 }, { info: null }, { b64info: 'MQ==' }, { b64info: '!' }, { meta: { a: 1 } }, { channel: 'a' },
  { channels: [] }, { channels: null }, { channels: 'a' }, { channels: ['plain:t', 'rec:t', 'may:t'] }, { channels: ['a', 'a'] }, { channels: ['nowhere:a'] }, { channels: [''] },
  { subs: {} }, { subs: null }, { subs: { a: {} } }, { subs: { a: null } }, { subs: { a: { data: { b: 1 } } } }, { subs: { a: {} }, channels: ['b'] },
  { subs: { 'log:t': { override: { force_recovery: { value: true } } } } },
])
  add(`token ${json(claims).replace(/\d{10}/g, (time) => (time > SOON ? 'FAR' : 'LATER'))}`, async (s) => (await s.client(claims)).hello);

const part = (object) => Buffer.from(json(object)).toString('base64url');
function signed(header, claims) {
  const text = `${part(header)}.${part(claims)}`;
  const hash = `sha${header.alg.slice(2)}`;
  const keys = { RS: rsa.privateKey, PS: { key: rsa.privateKey, padding: 6, saltLength: 32 }, ES: { key: ecdsa.privateKey, dsaEncoding: 'ieee-p1363' } };
  const key = keys[header.alg.slice(0, 2)];
  return `${text}.${(key ? sign(hash, Buffer.from(text), key) : createHmac(hash, SECRET).update(text).digest()).toString('base64url')}`;
}
for (const header of [...['HS256', 'HS384', 'HS512', 'RS256', 'RS384', 'RS512', 'PS256', 'ES256', 'hs256'].map((alg) => ({ alg })), { alg: 'HS256', kid: 'a' }, { alg: 'RS256', kid: 'a' }, { alg: 'HS256', typ: 'at+jwt' }])
  add(`token with the header ${json(header)}`, (s) => hello(s, { token: signed(header, { sub: s.user }) }));
for (const [name, spoil] of Object.entries({
  'of another secret': () => jwt('another secret, as long as ours', { sub: 'a' }),
  'without a signature': () => jwt(SECRET, { sub: 'a' }, { alg: 'none' }),
  'with padding': (token) => `${token}=`,
  'with a line end': (token) => `${token}\n`,
  'after Bearer': (token) => `Bearer ${token}`,
}))
  add(`token ${name}`, (s) => hello(s, { token: spoil(s.token()) }));
const NAMED = { token: { issuer: 'us', audience: 'them' } };
for (const claims of [{ iss: 'us', aud: 'them' }, { iss: 'us', aud: ['a', 'them'] }, { iss: 'us' }, { aud: 'them' }, { iss: 'US', aud: 'them' }])
  add(`token for an audience ${json(claims)}`, async (s) => (await s.client(claims)).hello, NAMED);

for (const [name, claims] of Object.entries({
  'that expires': { exp: SOON }, 'that has expired': { exp: 1 }, 'with expire_at': { expire_at: SOON }, 'with expire_at 0': { exp: SOON, expire_at: 0 }, 'without an end': {},
  'of another user': { sub: 'another' }, 'without a user': { sub: undefined }, 'of another channel': { channel: 'another' }, 'without a channel': { channel: undefined },
  'with an override': { override: { force_recovery: { value: true } } }, 'with channels': { channels: ['a'] }, 'that is no token': undefined,
})) {
  const token = (s, more) => (claims ? s.token({ ...more, ...claims }) : 'text');
  add(`subscription token ${name}`, async (s) => (await s.subscriber(s.channel('closed'), { token: token(s, { channel: s.channel('closed') }) })).start);
  add(`sub_refresh with a token ${name}`, async (s) => {
    const channel = s.channel('closed');
    const client = await s.subscriber(channel, { token: s.token({ channel, exp: inSeconds(500) }) });
    return client.ask({ sub_refresh: { channel, token: token(s, { channel }) } });
  });
  add(`refresh with a token ${name}`, async (s) => (await s.client({ exp: inSeconds(500) })).ask({ refresh: { token: token(s) } }));
}
add('sub_refresh without a subscription', async (s) => (await s.client()).ask({ sub_refresh: { channel: 'a', token: s.token({ channel: 'a' }) } }));
add('recover a channel of the token', async (s) => {
  const channel = s.channel('rec');
  const { epoch } = await s.fill(channel, 3);
  return (await s.client({ channels: [channel] }, { subs: { [channel]: { recover: true, epoch, offset: 1 } } })).hello;
});

// ---- transports ----

const PREFIXED = {
  prefix: '/realtime',
  client: {
    allow_anonymous_connect_without_token: true,
    disallow_anonymous_connection_tokens: true,
    connect_include_server_time: true,
    channel_limit: 2,
    allowed_origins: ['https://*.example.com', 'http://localhost:*', '*.example.org', 'https://app.example'],
  },
};
for (const settings of [undefined, PREFIXED])
  for (const transport of TRANSPORTS.filter(({ kind }) => kind !== 'stream'))
    add(`over ${json(transport)}${settings ? ' below a prefix' : ''}`, async (s) => {
      const channel = s.channel('rec');
      const connection = new Connection(s, transport);
      await connection.connect({ token: s.token({ channels: [channel] }) });
      if (transport.kind === 'two-way') await connection.ask({ history: { channel } });
      const before = connection.messages.length;
      await s.api('publish', { channel, data: 1, tags: { a: 'b' } });
      await until('the message arrives', 5000, () => connection.messages.length > before);
      connection.close();
      return connection.messages.filter((message) => Object.keys(message).length > 0);
    }, settings);

// ---- options ----

for (const connect of [{}, { token: '' }]) add(`anonymous connect ${json(connect)}`, (s) => hello(s, connect), PREFIXED);
add('anonymous token that is not allowed', async (s) => (await s.client({ sub: '' })).hello, PREFIXED);
for (const namespace of ['anon', 'plain'])
  add(`anonymous subscribe in ${namespace}`, async (s) => {
    const client = s.open();
    await client.ask({ connect: {} });
    return client.ask({ subscribe: { channel: s.channel(namespace) } });
  }, PREFIXED);
add('channel_limit', async (s) => {
  const client = await s.client({ channels: ['a'] });
  return [await client.ask({ subscribe: { channel: 'b' } }), await client.ask({ subscribe: { channel: 'c' } })];
}, PREFIXED);
add('channel_limit in a token', async (s) => (await s.client({ channels: ['a', 'b', 'c'] })).hello, PREFIXED);
add('a path without the prefix', async (s) => (await request(`${new URL(s.url).origin}/api/info`, { method: 'POST' })).status, PREFIXED);
for (const settings of [undefined, PREFIXED])
  for (const origin of ['https://a.example.com', 'https://a.b.example.com', 'https://A.Example.com', 'https://example.com', 'http://a.example.com', 'https://a.example.com:8443',
    'http://localhost:3000', 'http://localhost', 'app://a.example.org', 'https://app.example', 'https://app.example.other.test', 'null', 'its own'])
    add(`origin ${origin}${settings ? ' with patterns' : ''}`, async (s) => {
      const reply = await hello(s, { token: s.token() }, { origin: origin === 'its own' ? new URL(s.url).origin : origin });
      return reply.status ?? 'connected';
    }, settings);

const personal = (more) => ({ client: { subscribe_to_user_personal_channel: { enabled: true, personal_channel_namespace: 'room', ...more } } });
add('personal channel', async (s) => [(await s.client()).hello, (await s.client({ sub: '' })).hello], personal());
add('single_connection', async (s) => {
  const clients = [await s.client(), await s.client({ sub: 'another' }), await s.client()];
  return [await clients[0].ended(), await clients[1].state(), await clients[2].state()];
}, personal({ single_connection: true }));
add('connection_limit', async (s) => [await (await s.client()).state(), await (await s.client()).state(), (await s.client()).hello], { client: { connection_limit: 2 } });
add('user_connection_limit', async (s) => [await (await s.client()).state(), (await s.client()).hello], { perUser: 1 });
const INSECURE = { client: { insecure: true } };
for (const namespace of ['closed', '$closed', 'nowhere'])
  add(`insecure subscribe in ${namespace}`, async (s) => {
    const client = s.open();
    return [await client.ask({ connect: {} }), await client.ask({ subscribe: { channel: s.channel(namespace) } })];
  }, INSECURE);

// Features that stay out. The peer has to refuse their keys.
for (const [name, config] of Object.entries({
  'gRPC API': { grpc_api: { enabled: true } },
  'gRPC transport': { uni_grpc: { enabled: true } },
  WebTransport: { webtransport: { enabled: false } },
  'keys for subscription tokens': { client: { subscription_token: { enabled: true, hmac_secret_key: SECRET } } },
  channel_regex: { namespace: { channel_regex: '^a$' } },
  auto_cache_recover: { namespace: { auto_cache_recover: false } },
  'sub_refresh backend': { namespace: { sub_refresh_proxy_enabled: false } },
  'subscription streams': { namespace: { subscribe_stream_proxy_enabled: false } },
  'named backends': { proxies: [{ name: 'a-name', endpoint: 'http://127.0.0.1:1' }] },
  consumers: { consumers: [] },
}))
  add(`configuration of ${name}`, async (s) => {
    const namespaces = config.namespace && [{ name: 'ns', ...config.namespace }];
    const own = s.name === 'ours' ? { namespaces } : { channel: { namespaces } };
    const file = scratchFile('json', json(namespaces ? own : config));
    const check = s.name === 'ours' ? run(dunlind, ['--check', '--config', file]) : run(s.program, ['checkconfig', '--strict', '--config', file]);
    return (await check.exited).status === 0 ? 'accepted' : 'refused';
  });
