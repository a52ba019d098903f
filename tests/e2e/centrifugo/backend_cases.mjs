// Answers of the application's backend, and what it is asked. A client's `data` dictates the answer.
import { startBackend } from '../lib/backend.mjs';
import { inSeconds } from '../lib/raw.mjs';
import { sleep, until } from '../lib/wait.mjs';

export const cases = [];
const add = (name, run, settings) => cases.push({ name: `backend ${name}`, run, settings });
const json = JSON.stringify;
const LOGINS = { logins: true };
const ALIKE = { logins: true, alike: { empty_answer_grants: true, refresh_tokens: 'always', refresh_grace: '8760h' } };

export async function startObedientBackend() {
  const refreshes = new Map(); // the answer for each user
  const backend = await startBackend(async ({ kind, body }, res) => {
    const { answer = '{"result":{}}', status = 200, delayMs = 0 } = (kind === 'refresh' ? refreshes.get(body.user) : body.data) ?? {};
    await sleep(delayMs);
    res.statusCode = status;
    res.end(answer.replaceAll('LATER', inSeconds(10_000)));
  });
  return Object.assign(backend, { refreshes });
}

/** Each sends a command that the backend is asked about, and returns what came of it. */
const ASK = {
  async connect(s, data) {
    return s.open({ headers: { 'X-Passed': 'on', 'X-Other': 'not' } }).ask({ connect: { data, name: 'a', version: '1' } });
  },
  async subscribe(s, data) {
    return (await s.subscriber(s.channel('asked'), { data })).start;
  },
  async publish(s, data) {
    const channel = s.channel('asked');
    const reply = await (await s.client()).ask({ publish: { channel, data } });
    return { reply, history: await s.api('history', { channel, limit: -1 }) };
  },
  async rpc(s, data) {
    return (await s.client()).ask({ rpc: { method: 'a', data } });
  },
};

const ANY_KIND = [
  '{}', 'null', '', '[]', 'text', '{"detail":"no"}', '{"result":{}}', '{"Result":{}}', '{"result":null}', '{"result":[]}', '{"result":{},"error":null,"disconnect":null}',
  '{"error":{"code":403,"message":"no"}}', '{"error":{"code":4001,"message":"no"}}', '{"error":{"code":1000,"message":"no","temporary":true}}', '{"error":{"code":403}}',
  '{"error":{"message":"no"}}', '{"error":"no"}', '{"error":{"code":"403","message":"no"}}', '{"error":{"code":403,"message":"no"},"result":{}}',
  '{"disconnect":{"code":4501,"reason":"no"}}', '{"disconnect":{"code":4001,"reason":"no","reconnect":false}}', '{"disconnect":{"code":4501}}',
  '{"disconnect":{"code":5,"reason":"no"}}', '{"disconnect":{"code":4501,"reason":"{}"}}',
  '{"disconnect":{"code":4501,"reason":"no"},"error":{"code":403,"message":"no"}}',
];
const RESULTS = {
  connect: [
    '"user":"a"', '"User":"a"', '"user":""', '"user":null', '"user":1', '"user":"a","expire_at":LATER', '"user":"a","expire_at":1', '"user":"a","expire_at":0', '"user":"a","expired":true',
    '"user":"a","data":{"a":1}', '"user":"a","data":null', '"user":"a","b64data":"MQ=="', '"user":"a","info":{"a":1},"meta":{"b":1}', '"user":"a","channels":["a","rec:b"]',
    '"user":"a","channels":null', '"user":"a","channels":["nowhere:a"]', '"user":"a","subs":{"a":{"data":1}}', '"user":"a","unknown":1',
  ],
  subscribe: ['"data":{"a":1}', '"b64data":"MQ=="', '"info":{"a":1}', '"expire_at":LATER', '"expire_at":1', '"override":{"force_recovery":{"value":true}}', '"override":null'],
  publish: [
    '"data":{"a":1}', '"data":null', '"b64data":"MQ=="', '"data":1,"skip_history":true', '"data":1,"skip_history":false', '"data":1,"tags":{"a":"b"}', '"data":1,"tags":null',
    '"data":1,"tags":{"a":1}', '"data":1,"Tags":{"A":"b"}', '"data":1,"delta":true', '"data":1,"version":"7"',
  ],
  rpc: ['"data":{"a":1}', '"data":null', '"b64data":"MQ=="'],
};
for (const [kind, ask] of Object.entries(ASK)) {
  const settings = kind === 'connect' ? LOGINS : undefined;
  for (const answer of [...ANY_KIND, ...RESULTS[kind].map((members) => `{"result":{${members}}}`)])
    add(`${kind} answers ${answer}`, (s) => ask(s, { answer }), settings);
  for (const status of [201, 204, 403, 500])
    add(`${kind} answers with status ${status}`, (s) => ask(s, { status }), settings);
  add(`${kind} request`, async (s) => {
    await ask(s, { mark: s.id });
    const { body, headers } = s.backend.requests.find((request) => request.body.data?.mark === s.id);
    return { body, headers: Object.fromEntries(['content-type', 'x-static', 'x-passed', 'x-other'].map((name) => [name, headers[name]])) };
  }, settings);
}

for (const [name, results] of Object.entries({
  'one key': [{ idempotency_key: 'a' }, { idempotency_key: 'a' }, { idempotency_key: 'b' }],
  versions: [{ version: 5 }, { version: 4 }, { version: 1, version_epoch: 'a' }],
  skip_history: [{}, { skip_history: true, tags: { a: 'b' } }],
}))
  add(`publish with ${name}`, async (s) => {
    const channel = s.channel('asked');
    const client = await s.subscriber(channel);
    const replies = [];
    for (const [data, result] of results.entries())
      replies.push(await client.ask({ publish: { channel, data: { answer: json({ result: { data, ...result } }) } } }));
    return { replies, pushes: await s.drain(client, channel) };
  });

for (const name of ['asked:order#1234', '$asked:a']) {
  add(`subscribe to ${name}`, async (s) => (await s.subscriber(name)).start);
  add(`publish to ${name}`, async (s) => (await s.client()).ask({ publish: { channel: name, data: 1 } }));
}
add('subscribe to the personal channel of another', async (s) => (await s.subscriber('asked:#another')).start, {
  client: { subscribe_to_user_personal_channel: { enabled: true, personal_channel_namespace: 'asked' } },
});
add('subscribe to a slow and a fast channel', async (s) => {
  const client = await s.client();
  const command = (id, delayMs) => json({ id, subscribe: { channel: `${s.channel('asked')}-${id}`, data: { delayMs } } });
  await client.askText(`${command(2, 700)}\n${command(3, 0)}`, 3);
  return { fastIsFirst: client.messages[1].id === 3 };
});
add('connect answers user twice', async (s) => {
  const client = s.open();
  await client.ask({ connect: { data: { answer: '{"result":{"user":"lower","User":"upper"}}' } } });
  await client.ask({ rpc: { method: 'a', data: { mark: s.id } } });
  return s.backend.requests.find((request) => request.body.data?.mark === s.id).body.user;
}, LOGINS);
add('rpc without a method', async (s) => (await s.client()).ask({ rpc: { data: {} } }));
add('connect with a token', async (s) => (await s.client({ exp: inSeconds(10_000) })).hello, LOGINS);
add('connect with a token and refresh_tokens', async (s) => (await s.client({ exp: inSeconds(10_000) })).hello, ALIKE);
for (const kind of ['subscribe', 'publish'])
  add(`${kind} answers {} with empty_answer_grants`, (s) => ASK[kind](s, { answer: '{}' }), ALIKE);
for (const settings of [LOGINS, ALIKE])
  add(`refresh fails${settings.alike ? ' with refresh_grace' : ''}`, async (s) => {
    s.backend.refreshes.set(s.user, { status: 500 });
    const client = s.open();
    await client.ask({ connect: { data: { answer: json({ result: { user: s.user, expire_at: inSeconds(2) } }) } } });
    return { end: await client.ended(32_000) };
  }, settings);

for (const answer of ['{"result":{"expire_at":LATER}}', '{"result":{"expired":true}}', '{"result":{}}', '{}', '{"disconnect":{"code":4501,"reason":"no"}}', '{"error":{"code":500,"temporary":true}}'])
  add(`refresh answers ${answer}`, async (s) => {
    s.backend.refreshes.set(s.user, { answer });
    const client = s.open();
    await client.ask({ connect: { data: { answer: json({ result: { user: s.user, expire_at: inSeconds(2) } }) } } });
    const { body } = await until('the backend is asked', 30_000, () => s.backend.requests.find((r) => r.kind === 'refresh' && r.body.user === s.user));
    return { body, end: await client.ended(1000) };
  }, LOGINS);
