// What a backend's answers mean, and when it is asked.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { startBackend } from '../lib/backend.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, inSeconds, jwt } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const SECRET = 'the secret of the tokens';
const GRACE_S = 25;
const held = new Map(); // by channel: what lets its answer go
const refreshes = new Map(); // by user: the answer

// The data of a command says what the backend is to answer.
const backend = await startBackend(({ kind, body }, res) => {
  if (kind === 'refresh') return refreshes.get(body.user)(res);
  if (body.channel?.startsWith('held')) return new Promise((go) => held.set(body.channel, () => go({ result: {} })));
  res.statusCode = body.data?.status ?? 200;
  return body.data?.answer ?? { result: { user: 'anna' } };
});

async function startPeer(options = {}) {
  const urls = ['connect', 'refresh', 'subscribe', 'publish', 'rpc'].map((kind) => [`${kind}_url`, `${backend.url}/${kind}`]);
  const proxied = { subscribe_proxy_enabled: true, publish_proxy_enabled: true };
  const config = JSON.stringify({
    workers: 1,
    token: { hmac_secret: SECRET },
    client: { subscribe_to_user_personal_channel: { enabled: true } },
    backend: { timeout: '20s', ...Object.fromEntries(urls), ...options },
    namespaces: [{ name: '', ...proxied }, { name: 'limited', allow_user_limited_channels: true, ...proxied }],
  });
  return (await startCluster({ peers: 1, config })).peers[0];
}
const usual = await startPeer();
const lenient = await startPeer({ accept_2xx: true, empty_answer_grants: true, refresh_tokens: 'always', refresh_grace: '1h' });

/** What a client gets for a command of this type: "yes", an error code, or a close code. */
async function outcome(peer, type, data) {
  const raw = type === 'connect' ? await new Raw(peer).opened : await connected(peer);
  const [id] = raw.batch({ [type]: ['connect', 'rpc'].includes(type) ? { data } : { channel: 'c', data } });
  let end;
  raw.closed.then((closed) => (end = closed));
  const got = await until('a reply or the end', 10_000, () => raw.replies.find((reply) => reply.id === id) ?? end);
  raw.close();
  return got.code ?? got.error?.code ?? 'yes';
}
const outcomes = (peer, data) => Promise.all(['connect', 'subscribe', 'publish', 'rpc'].map((type) => outcome(peer, type, data)));

story('answers that are written for Centrifugo keep their meaning', async () => {
  const all = (want) => [want, want, want, want];
  for (const [answer, want] of [
    ['{}', [3501, 103, 103, 'yes']],
    ['null', [3501, 103, 103, 'yes']],
    ['{"result":null,"error":null,"detail":"forbidden"}', [3501, 103, 103, 'yes']],
    ['{"Result":{}}', all('yes')],
    ['{"result":{"code":"a","message":{},"channel":7,"client":{}}}', all('yes')],
    ['{"result":{},"ERROR":{"Code":403}}', all(403)],
    ['{"error":{"code":4001}}', all(4001)],
    ['{"error":{"code":4294967295}}', all(4294967295)],
    ['{"error":{"code":7}}', all(7)],
    ['{"error":{"message":"no"}}', all(103)],
    [`{"error":{"code":403,"message":"a${'é'.repeat(2000)}"}}`, all(403)],
    [`{"Disconnect":{"Code":4501,"Reason":"${'é'.repeat(200)}"}}`, all(4501)],
    ['{"disconnect":{"code":4501,"reason":"401"}}', all(4501)],
    ['{"disconnect":{"code":1008}}', all(1008)],
    ['{"disconnect":{"code":401}}', all(3503)],
    ['{"disconnect":{"code":70037}}', all(3503)],
    ['[]', [100, 100, 100, 1000]],
  ])
    assert.deepEqual(await outcomes(usual, { answer }), want, answer.slice(0, 70));
  await usual.logged(/backend_failed .*set backend\.empty_answer_grants/);
  assert.deepEqual(await outcomes(lenient, { answer: '{}' }), [3501, 'yes', 'yes', 'yes']);

  const answer = { Result: { User: 'bert', Data: { Mine: 1 }, Subs: { Room: { B64Data: 'WzEs\nMl0=\n' } } } };
  const raw = await connected(usual, { data: { answer } });
  assert.deepEqual([raw.result.data, raw.result.subs.Room.data], [{ Mine: 1 }, [1, 2]]);
  assert.deepEqual(Object.keys(raw.result.subs).sort(), ['#bert', 'Room']);
  const both = await connected(usual, { data: { answer: { result: { user: 'cleo', User: { id: 3 } } } } });
  assert.deepEqual(Object.keys(both.result.subs), ['#cleo']);
});

story('any 2xx status grants, unless backend.accept_2xx is off or empty answers grant', async () => {
  const strict = [await startPeer({ accept_2xx: false }), await startPeer({ empty_answer_grants: true })];
  for (const status of [201, 202, 203, 206]) {
    for (const peer of [usual, lenient]) assert.deepEqual(await outcomes(peer, { status }), ['yes', 'yes', 'yes', 'yes']);
    for (const peer of strict) assert.deepEqual(await outcomes(peer, { status }), [100, 100, 100, 'yes']);
    assert.deepEqual(await outcomes(usual, { status, answer: '{}' }), [3501, 103, 103, 'yes']);
  }
  assert.deepEqual((await outcomes(usual, { status: 204 })).slice(0, 3), [100, 100, 100], 'no body grants nothing');
  for (const peer of strict) await peer.logged(/backend_failed .*status is 201; respond with 200, or set backend\.accept_2xx/);
});

story('the backend decides on a # channel, unless that lists users or is personal', async () => {
  const raw = await connected(usual);
  const subscribe = async (channel, answer) => (await raw.ask({ subscribe: { channel, data: { answer } } })).error?.code;
  assert.equal(await subscribe('order#1234'), undefined);
  assert.equal(await subscribe('order#anna', { error: { code: 403 } }), 403);
  const asked = backend.requests.length;
  for (const closed of ['limited:order#1234', '#bert', '$order#1234']) assert.equal(await subscribe(closed), 103, closed);
  assert.equal(await subscribe('limited:order#anna'), undefined);
  assert.equal(backend.requests.length, asked);
});

story('the 40 subscriptions of an SDK are asked about 8 at a time', async (t) => {
  const client = new Centrifuge(usual.ws, { websocket: WebSocket, timeout: 60_000 });
  t.after(() => client.disconnect());
  const subs = Array.from({ length: 40 }, (_, i) => client.newSubscription(`held${i}`));
  for (const sub of subs) sub.subscribe();
  client.connect();
  for (let round = 1; round <= 5; round++) {
    await until('8 are asked', 10_000, () => held.size >= 8);
    const answers = [...held.values()];
    assert.equal(answers.length, 8);
    held.clear();
    for (const answer of answers.reverse()) answer();
  }
  await until('all are subscribed', 10_000, () => subs.every(({ state }) => state === 'subscribed'));
  assert.equal(backend.requests.filter(({ body }) => /^held\d/.test(body.channel)).length, 40);
});

story('only a subscribe to another channel passes one that waits', async () => {
  const raw = await connected(usual);
  const subscribe = (channel, data) => ({ subscribe: { channel, data } });
  const [slow, fast, again, leave] = raw.batch(subscribe('heldA'), subscribe('b'), subscribe('heldA'), { unsubscribe: { channel: 'heldA' } });
  const [long, last] = raw.batch(subscribe('c', 'x'.repeat(5000)), subscribe('d'));
  await raw.reply(fast);
  (await until('it is asked', 5000, () => held.get('heldA')))();
  await raw.reply(last);
  assert.deepEqual(
    raw.replies.slice(1).map(({ id, error }) => [id, error?.code]),
    [fast, slow, again, leave, long, last].map((id) => [id, id === again ? 105 : undefined]),
  );
  raw.batch(subscribe('heldB'), subscribe('heldC'), subscribe('e', { answer: { disconnect: { code: 4501 } } }));
  assert.equal((await raw.end()).code, 4501);
  (await until('it is asked', 5000, () => held.get('heldB')))(); // for a client that has gone
  await connected(usual);
});

story('the refresh backend is asked for clients with tokens, and its outage has a grace period', async () => {
  const never = await startPeer({ refresh_tokens: 'never' });
  const extend = () => ({ result: { expire_at: inSeconds(3600) } });
  const fail = (res) => void res.writeHead(503).end();
  const begun = inSeconds(0);
  async function client(peer, user, answer, withToken = true) {
    refreshes.set(user, answer);
    const terms = withToken
      ? { token: jwt(SECRET, { sub: user, exp: begun + 4 }) }
      : { data: { answer: { result: { user, expire_at: begun + 4 } } } };
    const raw = await connected(peer, terms);
    raw.asked = () => backend.requests.filter(({ kind, body }) => kind === 'refresh' && body.user === user).length;
    raw.ended = raw.closed.then(({ code }) => ({ code, inGrace: inSeconds(0) < begun + 4 + GRACE_S }));
    return raw;
  }
  const [late, refused, lateFails, fails, unasked, always, expired, outage] = await Promise.all([
    client(usual, 'late', extend),
    client(usual, 'refused', () => ({ disconnect: { code: 4501 } })),
    client(usual, 'lateFails', fail),
    client(usual, 'fails', fail, false),
    client(never, 'unasked', extend),
    client(lenient, 'always', extend),
    client(lenient, 'expired', () => ({})),
    client(lenient, 'outage', fail),
  ]);
  assert.deepEqual([late.result.expires, always.result.expires], [true, undefined]);
  assert.deepEqual(await within('it is closed', 20_000, expired.ended), { code: 3005, inGrace: true });
  for (const raw of [refused, lateFails, fails, unasked])
    assert.deepEqual(await within('it is closed', 60_000, raw.ended), { code: 3005, inGrace: false });
  assert.deepEqual([late, always, refused, unasked].map((raw) => raw.asked()), [1, 1, 1, 0]);

  const asked = outage.asked();
  refreshes.set('outage', extend);
  await until('the backend is asked again', 30_000, () => outage.asked() > asked);
  for (const raw of [late, always, outage]) assert.ok((await raw.ask({ rpc: {} })).rpc);
});
