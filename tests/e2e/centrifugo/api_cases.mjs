// Calls of the server API. A case is a name and a function of a Side, which returns what it saw.
import { inSeconds } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';
import { KEY } from './servers.mjs';

export const cases = [];
const add = (name, run) => cases.push({ name: `api ${name}`, run });
const json = JSON.stringify;
const all = (s, channel) => s.api('history', { channel, limit: -1 });

// ---- publish ----

// The members after the channel, as text. Each is published, delivered, and read from the history.
for (const members of [
  '"data":{"a":1}', '"data":[1,[2]]', '"data":"text"', '"data":""', '"data":0', '"data":false', '"data":null', '"data":{}',
  '"data":"\\u00e4\\ud83d\\ude00\\n<>&"', '"data": {\n"a" : 1\r\n}', '"data":1,"data":2', '"data":1,"unknown":[]', '"Data":1',
  '"other":1', '"b64data":"eyJhIjoxfQ=="', '"b64data":"eyJhIjoxfQ"', '"b64data":"Mg==","data":1', '"b64data":"","data":1', '"b64data":"!"',
  '"data":1,"tags":{"a":"b","c":""}', '"data":1,"tags":{}', '"data":1,"tags":null', '"data":1,"tags":{"a":1}', '"data":1,"tags":{"a":null}',
  '"data":1,"tags":[]', '"data":1,"idempotency_key":""', '"data":1,"idempotency_key":null', '"data":1,"idempotency_key":5',
  '"data":1,"skip_history":true', '"data":1,"skip_history":false', '"data":1,"skip_history":null', '"data":1,"skip_history":"true"',
  '"data":1,"skip_history":true,"tags":{"a":"b"}', '"data":1,"delta":true', '"data":1,"version":0', '"data":1,"version":null',
  '"data":1,"version":7', '"data":1,"version":18446744073709551615', '"data":1,"version":"7"', '"data":1,"version":-1', '"data":1,"version":1.5',
  '"data":1,"version_epoch":"a"',
])
  add(`publish ${json(members).slice(1, -1).replaceAll('\\"', '"')}`, async (s) => {
    const channel = s.channel('log');
    const client = await s.subscriber(channel);
    const reply = await s.api('publish', `{"channel":"${channel}",${members}}`);
    return { reply, pushes: await s.drain(client, channel), history: await all(s, channel) };
  });

const CHANNELS = ['', 'nowhere:a', 'bare', ':a', 'log:', 'log:a:b', 'log:ä b', '$log:a', 'log:a#1', '/a/b', `log:${'x'.repeat(251)}`, `log:${'x'.repeat(252)}`];
for (const channel of CHANNELS)
  add(`publish to "${channel.length > 99 ? `${channel.length} bytes` : channel}"`, (s) => s.api('publish', { channel, data: 1 }));
add('publish 100 KB', (s) => s.api('publish', { channel: s.channel('log'), data: 'x'.repeat(100_000) }));
add('publish with a key of 200 bytes', (s) => s.api('publish', { channel: s.channel('log'), data: 1, idempotency_key: 'k'.repeat(200) }));
for (const namespace of ['log', 'bytes'])
  add(`publish bytes to ${namespace}`, async (s) => [
    await s.api('publish', { channel: s.channel(namespace), b64data: '/wAB' }),
    await s.api('history', { channel: s.channel(namespace) }),
  ]);

// Several publishes in a row.
const SEQUENCES = {
  'one key': [{ idempotency_key: 'a' }, { idempotency_key: 'b' }, { idempotency_key: 'a' }],
  'rising versions': [{ version: 1 }, { version: 2 }, { version: 9 }],
  'old versions': [{ version: 5 }, { version: 5 }, { version: 4 }, { version: 6 }],
  'version epochs': [{ version: 5, version_epoch: 'a' }, { version: 4, version_epoch: 'a' }, { version: 3, version_epoch: 'b' }, { version: 2 }, { version: 4 }, { version: 1, version_epoch: 'b' }],
  'no version in between': [{ version: 5 }, {}, { version: 4 }],
  'the key of an old version': [{ version: 5 }, { version: 4, idempotency_key: 'a' }, { version: 6, idempotency_key: 'a' }],
  'skipped in between': [{}, { skip_history: true }, {}],
  'skipped with one key': [{ skip_history: true, idempotency_key: 'a' }, { skip_history: true, idempotency_key: 'a' }, { idempotency_key: 'a' }],
  'skipped with versions': [{ version: 5 }, { skip_history: true, version: 4 }, { skip_history: true, version: 9 }, { version: 6 }],
};
for (const [name, steps] of Object.entries(SEQUENCES))
  for (const namespace of ['rec', 'plain'])
    add(`${name} in ${namespace}`, async (s) => {
      const channel = s.channel(namespace);
      const client = await s.subscriber(channel);
      const replies = [];
      for (const [data, step] of steps.entries()) replies.push(await s.api('publish', { channel, data, ...step }));
      return { replies, pushes: await s.drain(client, channel) };
    });
add('a version outlives history_remove', async (s) => {
  const channel = s.channel('log');
  await s.api('publish', { channel, data: 1, version: 5 });
  await s.api('history_remove', { channel });
  return [await s.api('publish', { channel, data: 2, version: 4 }), await all(s, channel)];
});

for (const [name, body] of Object.entries({
  'two channels': (s) => ({ channels: [s.channel('log'), s.channel('plain')], data: 1 }),
  'an unknown channel': (s) => ({ channels: ['nowhere:a', s.channel('log')], data: 1 }),
  'an empty name': (s) => ({ channels: [s.channel('log'), ''], data: 1 }),
  'no channels': () => ({ channels: [], data: 1 }),
  'null channels': () => ({ channels: null, data: 1 }),
  'a number as channel': () => ({ channels: [1], data: 1 }),
  'no data': (s) => ({ channels: [s.channel('log')] }),
  b64data: (s) => ({ channels: [s.channel('log')], b64data: 'MQ==' }),
  'a key': (s) => ({ channels: [s.channel('log'), s.channel('rec')], data: 1, idempotency_key: 'a' }),
  'a version': (s) => ({ channels: [s.channel('log'), s.channel('rec')], data: 1, version: 3, version_epoch: 'a' }),
  skip_history: (s) => ({ channels: [s.channel('log'), s.channel('plain')], data: 1, skip_history: true }),
}))
  add(`broadcast with ${name}`, async (s) => [await s.api('broadcast', body(s)), await s.api('broadcast', body(s))]);

// ---- history ----

export const HISTORY_QUERIES = [
  {}, { limit: 0 }, { limit: 2 }, { limit: -1 }, { limit: -5 }, { limit: 99 }, { limit: 2, reverse: true }, { limit: -1, reverse: true },
  { limit: '2' }, { limit: 1.5 }, { limit: null }, { limit: -1, since: null }, { limit: -1, since: {} },
  ...[0, 1, 2, 4, 7, 8, 99].flatMap((offset) => [false, true].map((reverse) => ({ limit: -1, reverse, since: { offset, epoch: 'same' } }))),
  { limit: 0, since: { offset: 4, epoch: 'same' } }, { limit: 1, since: { offset: 4 } }, { limit: -1, since: { offset: 4, epoch: 'other' } },
];
export const withEpoch = (query, { epoch }) => (query.since?.epoch === 'same' ? { ...query, since: { ...query.since, epoch } } : query);
for (const query of HISTORY_QUERIES)
  add(`history ${json(query)}`, async (s) => {
    const channel = s.channel('log');
    return s.api('history', { channel, ...withEpoch(query, await s.fill(channel, 7)) });
  });
for (const method of ['history', 'history_remove', 'presence', 'presence_stats'])
  for (const namespace of ['closed', 'plain', 'nowhere', undefined])
    add(`${method} of an unused channel in ${namespace}`, (s) => s.api(method, { channel: namespace && s.channel(namespace) }));
add('history_remove', async (s) => {
  const channel = s.channel('log');
  await s.fill(channel, 3);
  return [await s.api('history_remove', { channel }), await all(s, channel), await s.fill(channel, 1), await all(s, channel)];
});
for (const [count, bytes] of [[1500, 1000], [200, 60_000]])
  add(`history of ${count} messages of ${bytes} bytes`, async (s) => {
    const channel = s.channel('big');
    for (let i = 0; i < count; i += 10) await s.fill(channel, 10, () => ({ data: 'x'.repeat(bytes) }));
    const { result } = await all(s, channel);
    return { ...result, publications: result.publications.length };
  });
add('history_ttl of a busy channel', async (s) => {
  const channel = s.channel('brief');
  const { offset } = await s.fill(channel, 1);
  const end = performance.now() + 6000;
  await until('twice the history_ttl has passed', 20_000, async () => (await s.fill(channel, 1)) && performance.now() > end, { every: 300 });
  return { hasFirst: (await all(s, channel)).result.publications[0].offset === offset };
});

// ---- clients ----

add('presence', async (s) => {
  const channel = s.channel('room');
  await s.subscriber(channel, { token: s.token({ channel, info: { b: 2 } }) }, { info: { a: 1 } });
  return s.api('presence', { channel });
});
add('presence_stats', async (s) => {
  const channel = s.channel('room');
  for (const sub of [s.user, s.user, 'another']) await s.subscriber(channel, {}, { sub });
  return s.api('presence_stats', { channel });
});
for (const end of ['*', '-a', '-?', '-[ab]', '-{a,b}', '-none'])
  add(`channels like ${end}`, async (s) => {
    for (const name of ['a', 'a', 'b']) await s.subscriber(`${s.channel('plain')}.-${name}`);
    return s.api('channels', { pattern: `${s.channel('plain')}.${end}` });
  });
add('info', async (s) => {
  // A zero may be left out of the reply, and Centrifugo counts only every few seconds.
  await s.subscriber(s.channel('anon'));
  const counted = (node) => node.uptime > 0 && node.num_subs > 0;
  const node = await until('the server has counted', 20_000, async () => (await s.api('info', {})).result.nodes.find(counted));
  return Object.fromEntries(Object.entries(node).map(([key, value]) => [key, typeof value]));
});
add('connections', async (s) => ({ status: (await s.http('/api/connections', json({ user: s.user }))).status }));
add('rpc', async (s) => s.api('rpc', { method: 'a', params: { answer: '{"result":{"data":1}}' } }));
add('rpc without a method', (s) => s.api('rpc', {}));

for (const more of [
  {}, { disconnect: { code: 4000, reason: 'why' } }, { disconnect: { code: 4500 } }, { disconnect: { reason: 'why' } }, { disconnect: {} },
  { disconnect: null }, { disconnect: { code: 1000, reason: 'why' } }, { disconnect: { code: 4000, reason: 'why', reconnect: true } }, { whitelist: [] },
  { Disconnect: null, ClientWhitelist: null }, { Disconnect: { code: 4000, reason: 'why', reconnect: false } }, // as the Go client writes it
])
  add(`disconnect ${json(more)}`, async (s) => {
    const client = await s.client();
    const reply = await s.api('disconnect', { user: s.user, ...more });
    return { reply, end: reply.result ? await client.ended() : await client.state() };
  });
for (const [name, select] of Object.entries({
  'by client': (s, ids) => ({ user: s.user, client: ids[0] }),
  'with a whitelist': (s, ids) => ({ user: s.user, whitelist: [ids[1]] }),
}))
  add(`disconnect ${name}`, async (s) => {
    const clients = [await s.client(), await s.client()];
    const reply = await s.api('disconnect', select(s, clients.map((client) => client.hello.connect.client)));
    return { reply, end: await clients[0].ended(), other: await clients[1].state() };
  });
for (const method of ['disconnect', 'subscribe', 'unsubscribe', 'refresh']) {
  add(`${method} of an absent user`, (s) => s.api(method, { user: s.user, channel: s.channel('plain') }));
  add(`${method} without a user`, (s) => s.api(method, { channel: s.channel('plain') }));
}
for (const method of ['subscribe', 'unsubscribe'])
  for (const channel of ['', 'nowhere:a'])
    add(`${method} to "${channel}"`, (s) => s.api(method, { user: s.user, channel }));

for (const [namespace, more] of [
  ['plain', {}], ['rec', {}], ['pos', {}], ['may', {}], ['closed', { data: { a: 1 } }], ['closed', { b64data: 'MQ==' }], ['closed', { Data: 1, Override: { Force_Recovery: { Value: true } } }],
  ['closed', { override: { force_recovery: { value: true } } }], ['rec', { override: { force_recovery: { value: false } } }],
  ['rec', { recover_since: { offset: 1, epoch: 'same' } }], ['plain', { expire_at: 1 }],
])
  add(`subscribe in ${namespace} ${json(more)}`, async (s) => {
    const channel = s.channel(namespace);
    const { epoch } = await s.fill(channel, 2);
    const client = await s.client();
    const reply = await s.api('subscribe', { user: s.user, channel, ...more, ...(more.recover_since && { recover_since: { offset: 1, epoch } }) });
    return { reply, pushes: reply.result && (await s.drain(client, channel)) };
  });
add('subscribe with info', async (s) => {
  await s.client();
  await s.api('subscribe', { user: s.user, channel: s.channel('room'), info: { a: 1 } });
  return s.api('presence', { channel: s.channel('room') });
});
add('subscribe twice', async (s) => {
  const client = await s.subscriber(s.channel('plain'));
  return { reply: await s.api('subscribe', { user: s.user, channel: s.channel('plain') }), pushes: await s.drain(client, s.channel('plain')) };
});
add('unsubscribe', async (s) => {
  const client = await s.subscriber(s.channel('plain'));
  return { reply: await s.api('unsubscribe', { user: s.user, channel: s.channel('plain') }), pushes: await client.nextPushes(1) };
});
add('refresh as expired', async (s) => {
  const client = await s.client();
  return { reply: await s.api('refresh', { user: s.user, expired: true }), end: await client.ended() };
});
add('refresh into the past', async (s) => {
  const client = await s.client();
  return { reply: await s.api('refresh', { user: s.user, expire_at: 1 }), end: await client.ended() };
});
add('refresh into the future', async (s) => {
  const client = await s.client({ exp: inSeconds(100) });
  const reply = await s.api('refresh', { user: s.user, expire_at: inSeconds(1000) });
  return { reply, state: await client.state(), pushes: client.pushes };
});

// ---- batches, and POST /api ----

for (const [name, body] of Object.entries({
  'in order': (channel) => ({ commands: [{ publish: { channel, data: 1 } }, { history: { channel, limit: -1 } }, { history_remove: { channel } }] }),
  'with errors': (channel) => ({ commands: [{ publish: { channel: 'nowhere:a', data: 1 } }, { publish: { channel } }, { presence: { channel } }] }),
  'in parallel': (channel) => ({ parallel: true, commands: [{ publish: { channel, data: 1 } }, { broadcast: { channels: [`${channel}b`], data: 1 } }] }),
  'that is empty': () => ({ commands: [] }),
  'without commands': () => ({}),
  'with an unknown method': () => ({ commands: [{ nothing: {} }] }),
  'with an empty command': () => ({ commands: [{}] }),
  'with null for other methods': (channel) => ({ commands: [{ broadcast: null, publish: { channel, data: 1 }, history: null }] }),
  'with an id': (channel) => ({ commands: [{ id: 1, publish: { channel, data: 1 } }] }),
  'with two methods in a command': (channel) => ({ commands: [{ publish: { channel, data: 1 }, history: { channel } }] }),
  'with a wrong type': (channel) => ({ commands: [{ publish: { channel, data: 1, tags: 1 } }] }),
  'of 1025 commands': () => ({ commands: Array(1025).fill({ presence: { channel: 'plain:a' } }) }),
}))
  add(`batch ${name}`, (s) => s.api('batch', body(s.channel('log'))));

const PARAMS = '"params":{"channel":"CHANNEL","data":1}';
const PUBLISH = `{"method":"publish",${PARAMS}}`;
for (const body of [
  PUBLISH, `${PUBLISH}\n`, `${PUBLISH}\n${PUBLISH}`, `${PUBLISH}\r\n\r\n${PUBLISH}\r\n`, PUBLISH + PUBLISH, `{\n"method": "publish",\n${PARAMS}\n}`,
  `{"id":7,"method":"publish",${PARAMS}}`, `{"id":0,${PARAMS}}`, `{"id":"7",${PARAMS}}`, `{"method":"PUBLISH",${PARAMS}}`, `{"method":0,${PARAMS}}`,
  `{"method":6,${PARAMS}}`, `{"method":99,${PARAMS}}`, `{"method":"nothing",${PARAMS}}`, `{"method":"",${PARAMS}}`, `{"method":null,${PARAMS}}`,
  `{"method":"batch",${PARAMS}}`, '{"method":"publish"}', '{"method":"publish","params":null}', '{"method":"publish","params":[]}',
  '{"method":"publish","params":{"channel":1}}', '{"method":"publish","params":{"channel":"nowhere:a","data":1}}', '{}', '', '\n', '[]', `[${PUBLISH}]`, `${PUBLISH}\n{`,
  '{"method":"broadcast","params":{"channels":["CHANNEL"],"data":1}}', '{"method":"channels","params":{"pattern":"CHANNEL"}}',
  ...['history', 'history_remove', 'presence', 'presence_stats'].map((method) => `{"method":"${method}",${PARAMS}}`),
  ...['disconnect', 'subscribe', 'unsubscribe', 'refresh'].map((method) => `{"method":"${method}","params":{"user":"nobody","channel":"CHANNEL"}}`),
])
  add(`lines ${json(body).replaceAll('\\"', '"')}`, async (s) => {
    const channel = s.channel('closed');
    const response = await s.http('/api', body.replaceAll('CHANNEL', channel));
    return { response, published: (await s.api('history', { channel })).result.offset };
  });
for (const params of ['', ',"params":{}', ',"params":null'])
  for (const method of ['info', 'channels'])
    add(`lines {"method":"${method}"${params}}`, async (s) => {
      const { body } = await s.http('/api', `{"method":"${method}"${params}}`);
      return body.error ?? Object.keys(body.result);
    });

// ---- HTTP ----

for (const path of ['/api/publish', '/api'])
  for (const [name, headers, query = ''] of [
    ['no key', {}], ['a wrong key', { 'X-API-Key': 'wrong' }], ['apikey', { Authorization: `apikey ${KEY}` }], ['APIKEY', { Authorization: `APIKEY ${KEY}` }],
    ['apikey and two blanks', { Authorization: `apikey  ${KEY}` }], ['Bearer', { Authorization: `Bearer ${KEY}` }], ['a key in the query', {}, `?api_key=${KEY}`],
    ['Basic and a key in the query', { Authorization: 'Basic YTpi' }, `?api_key=${KEY}`], ['an empty X-API-Key and apikey', { 'X-API-Key': '', Authorization: `apikey ${KEY}` }],
    ['a form type', { 'X-API-Key': KEY, 'Content-Type': 'application/x-www-form-urlencoded' }], ['chunks', { 'X-API-Key': KEY, 'Transfer-Encoding': 'chunked' }],
  ])
    add(`${path} with ${name}`, (s) => s.http(path + query, '{"channel":"a","data":1,"params":{"channel":"a","data":1}}', { headers }));
for (const body of ['', 'null', '[]', '{', '{"channel":1}', '{"channel":null}', '{"channel":"a","data":1} x', '{"channel":"a","data":01}', ' {"channel":"a","data":1}\n'])
  add(`publish of the body ${json(body).replaceAll('\\"', '"')}`, (s) => s.api('publish', body));
for (const body of ['', 'null', '[]']) add(`info of the body "${body}"`, async (s) => (await s.http('/api/info', body)).status);
for (const [method, path] of [['GET', '/api'], ['GET', '/api/info'], ['PUT', '/api/info'], ['POST', '/api/'], ['POST', '/api/info/'], ['POST', '/api/INFO'], ['POST', '/api/nothing'], ['GET', '/nothing'], ['GET', '/health']])
  add(`${method} ${path}`, async (s) => (await s.http(path, method === 'GET' ? undefined : '{}', { method })).status);
for (const [method, body] of [
  ['publish', { channel: 'a', data: 1 }], ['publish', { channel: 'nowhere:a', data: 1 }], ['publish', {}], ['history', { channel: 'plain:a' }],
  ['history', { channel: 'log:a', since: { offset: 1, epoch: 'other' } }], ['broadcast', { channels: ['nowhere:a'], data: 1 }], ['batch', { commands: [{ publish: {} }] }],
])
  add(`transport errors of ${method} ${json(body)}`, (s) =>
    s.http(`/api/${method}`, json(body), { headers: { 'X-API-Key': KEY, 'X-Centrifugo-Error-Mode': 'transport' } }));
for (const method of ['map_publish', 'map_read_state', 'shared_poll_publish'])
  add(`method ${method}`, async (s) => (await s.http(`/api/${method}`, '{}')).status);
