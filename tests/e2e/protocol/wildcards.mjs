// Trees and patterns, as every transport and the HTTP API show them. rights.mjs tests who may use a pattern, and
// ../cluster/patterns.mjs what patterns survive.
import assert from 'node:assert/strict';
import { startBackend } from '../lib/backend.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected, jwt } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';
import { publishAll } from '../lib/watcher.mjs';

const SECRET = 'a secret that signs the tokens of this test';
const KEY = { headers: { 'X-API-Key': 'the key of the server API in this test' } };
const QUOTA = 3;
const OPEN = { allow_subscribe_for_client: true, allow_publish_for_client: true, allow_history_for_client: true };

const backend = await startBackend(({ kind, body }) => ({ result: kind === 'publish' ? { retain: body.data === 'kept' } : {} }));
const configWith = (lists) =>
  JSON.stringify({
    token: { hmac_secret: SECRET },
    api: { key: KEY.headers['X-API-Key'] },
    backend: { events_url: `${backend.url}/events`, publish_url: `${backend.url}/publish` },
    workers: 1, // the quota counts a pattern once for each worker
    namespaces: [
      { name: 'plain', history_size: 10, history_ttl: '1m', ...OPEN },
      { name: '@iot', ...OPEN },
      { name: '@state', last_value: true, allow_tags_filter: true, ...OPEN },
      { name: '@proxied', allow_subscribe_for_client: true, publish_proxy_enabled: true },
      { name: '@names', allow_wildcards: false, ...OPEN },
      { name: '@seen', presence: true, force_push_join_leave: true, occupancy_events: true, allow_presence_for_client: true, ...OPEN },
      ...['@patterns', '@channels', '@fair', '@granted'].map((name) => ({ name, new_channels_per_minute: QUOTA, ...OPEN })),
      { name: '@listed', ...lists },
    ],
  });
const [peer] = (await startCluster({ peers: 1, config: configWith({ subscribe_patterns: ['old/{user}/#'] }) })).peers;

const range = (count) => Array.from({ length: count }, (_, i) => i);
const tokenOf = (sub, claims) => jwt(SECRET, { sub, ...claims });
const client = (user = 'anna') => connected(peer, { token: tokenOf(user) });
const publish = (channel, data, more) => call(peer, 'publish', { channel, data, ...more }, KEY);
const get = (route, channel) => request(`${peer.url}/${route}/${encodeURIComponent(channel)}?token=${tokenOf('anna')}`);
const pairs = (pubs) => pubs.map(({ channel, data }) => [channel, data]);
let users = 0;

/** A subscription on one transport. It hides how the transport carries messages, gaps and positions. */
class Subscriber {
  user = `u${++users}`;
  #seen = { pubs: [], gap: undefined, position: undefined }; // by the connections that have ended

  /** @by: 'token' or 'api' if the peer is to subscribe the client. */
  constructor(transport, name, by) {
    Object.assign(this, { transport, name, by, label: JSON.stringify({ ...transport, by }) });
  }

  async open(since) {
    const { transport, name, by, user } = this;
    const token = tokenOf(user, by === 'token' && { channels: [name] });
    const resume = since && { recover: true, ...since };
    this.connection = new Connection(peer, transport);
    if (transport.kind === 'stream') {
      assert.equal(await this.connection.listen(name, token, since), 200, this.label);
      return this;
    }
    const inConnect = by === 'token' || (by === undefined && transport.kind === 'one-way');
    assert.ok((await this.connection.connect({ token, ...(inConnect && { subs: { [name]: resume ?? {} } }) })).connect, this.label);
    if (by === 'api') assert.equal((await call(peer, 'subscribe', { user, channel: name, recover_since: since }, KEY)).num_clients, 1);
    else if (!inConnect) assert.ok((await this.connection.ask({ subscribe: { channel: name, ...resume } })).subscribe, this.label);
    return this;
  }

  /** Waits until the client has a position, and @count messages. Returns { pubs, gap, position }. */
  async read(count = 0) {
    return until(`${this.label} has ${count} messages`, 20_000, async () => {
      const seen = this.transport.kind === 'stream' ? this.#readEvents() : this.#readPushes();
      if (seen.position !== undefined && seen.pubs.length >= count) return seen;
      if (this.transport.route === 'poll' && this.connection.messages.length > 0) {
        this.#seen = seen;
        await this.open(seen.position);
      }
      return undefined;
    }, { every: 50 });
  }

  /** Disconnects, and forgets what it has received. */
  close() {
    this.connection.close();
    this.#seen = { pubs: [] };
  }

  #readEvents() {
    const { messages, text } = this.connection;
    const polls = this.transport.route === 'poll';
    const events = polls ? (messages[0]?.events ?? []) : messages;
    const id = polls ? messages[0]?.id : text.slice(0, text.lastIndexOf('\n\n')).match(/^id: .+/gm)?.at(-1);
    const [epoch, offset] = id?.split(':').slice(-2) ?? [];
    return {
      pubs: [...this.#seen.pubs, ...events.filter((event) => 'data' in event)],
      gap: this.#seen.gap ?? events.find((event) => event.gap)?.gap,
      position: id === undefined ? this.#seen.position : { epoch, offset: Number(offset) },
    };
  }

  #readPushes() {
    const messages = this.connection.messages.map((message) => message.push ?? message);
    const start = messages.map((message) => message.subscribe ?? message.connect?.subs?.[this.name]).find(Boolean);
    const pubs = messages.filter(({ channel, pub }) => channel === this.name && pub).map(({ pub }) => ({ ...pub, channel: pub.tags?.channel }));
    if (this.transport.binary) for (const pub of pubs) pub.data = pub.channel.includes('raw') ? pub.data : JSON.parse(pub.data);
    const offset = pubs.findLast((pub) => pub.offset)?.offset ?? start?.offset ?? 0;
    return { pubs, gap: start?.gap, position: start && { epoch: start.epoch, offset } };
  }
}

/** A subscriber of @pattern in every way that there is. */
function everyWay(pattern) {
  const commanded = TRANSPORTS.filter(({ kind }) => kind !== 'stream');
  return [
    ...TRANSPORTS.map((transport) => new Subscriber(transport, pattern)),
    ...['token', 'api'].flatMap((by) => commanded.map((transport) => new Subscriber(transport, pattern, by))),
  ];
}

const each = (subscribers, fn) => Promise.all(subscribers.map(fn));

/** Opens each subscriber anew at @since, and calls @check with what it gets once it has @count messages. */
const visit = (subscribers, since, count, check) =>
  each(subscribers, async (subscriber) => {
    const seen = await (await subscriber.open(since)).read(count);
    subscriber.close();
    try {
      check(seen, subscriber);
    } catch (error) {
      throw new Error(`${subscriber.label}: ${error.message}`, { cause: error });
    }
  });

story('every transport names the channel of each message, and resumes a pattern', async () => {
  const subscribers = everyWay('@iot:live/+/temp');
  await each(subscribers, async (subscriber) => (await subscriber.open()).read());
  const first = await publish('@iot:live/1/temp', 20, { tags: { unit: 'C', channel: 'forged', retained: 'true' } });
  await publish('@iot:live/1/humidity', 50);
  const second = await publish('@iot:live/2/temp', 21);
  await each(subscribers, async (subscriber) => {
    const { pubs, gap, position } = await subscriber.read(2);
    assert.deepEqual(pubs.map(({ channel, data, offset, tags }) => ({ channel, data, offset, tags })), [
      { channel: '@iot:live/1/temp', data: 20, offset: first.offset, tags: { channel: '@iot:live/1/temp', unit: 'C' } },
      { channel: '@iot:live/2/temp', data: 21, offset: second.offset, tags: { channel: '@iot:live/2/temp' } },
    ], subscriber.label);
    assert.deepEqual({ gap, position }, { gap: undefined, position: second }, subscriber.label);
    subscriber.close();
  });
  const third = await publish('@iot:live/3/temp', 22);
  await visit(subscribers, first, 2, ({ pubs, gap, position }) => {
    assert.deepEqual(pairs(pubs), [['@iot:live/2/temp', 21], ['@iot:live/3/temp', 22]]);
    assert.deepEqual({ gap, position }, { gap: undefined, position: third });
  });
});

story('every transport gets a whole round, and no position before its end', async () => {
  const names = range(1100).map((i) => `@state:round/${String(i).padStart(4, '0')}`); // a poll usually ends at 1,000
  await publishAll(peer, [...names].reverse().map((name) => [name, 1]), {}, KEY);
  const top = await publish('@state:elsewhere', 1);
  await visit(everyWay('@state:round/#'), undefined, names.length, ({ pubs, gap, position }, { transport, connection }) => {
    assert.deepEqual(pubs.map(({ channel }) => channel), names);
    assert.ok(pubs.every(({ tags }) => tags.retained === 'true'));
    assert.equal(pubs.findIndex(({ offset }) => offset), names.length - 1);
    assert.deepEqual({ gap, position }, { gap: undefined, position: top });
    if (transport.route === 'poll') assert.equal(connection.messages[0].events.length, names.length);
    if (!['events', 'uni_sse'].includes(transport.route)) return;
    const ids = connection.text.match(/^id: .+/gm).map((id) => Number(id.split(':').at(-1)));
    assert.deepEqual(ids.filter(Boolean), [top.offset]);
    assert.equal(ids.at(-1), top.offset);
  });
});

story('every transport tells a gap, and then gives the values or the rest', async () => {
  for (const [tree, retained] of [['@iot', undefined], ['@state', 'true']]) {
    const subscribers = everyWay(`${tree}:gap/+`);
    const since = await publish(`${tree}:gap/a`, 'had');
    const lost = await publish(`${tree}:gap/a`, 'lost');
    const kept = await publish(`${tree}:gap/b`, 'kept');
    await call(peer, 'history_remove', { channel: `${tree}:gap/a` }, KEY);
    const last = { ...kept, offset: kept.offset + (retained ? 1 : 0) }; // The deletion of a value takes an offset.
    await visit(subscribers, since, 1, ({ pubs, gap, position }) => {
      assert.deepEqual(gap, { from: lost.offset, to: (retained ? last : lost).offset, reason: 'expired' });
      assert.deepEqual(pubs.map(({ data, tags }) => [data, tags.retained]), [['kept', retained]]);
      assert.deepEqual(position, last);
    });
  }
  // A client that left during a round has offset 0.
  const { epoch } = await publish('@state:elsewhere', 1);
  await visit(everyWay('@state:gap/+'), { epoch, offset: 0 }, 1, ({ pubs, gap }) => {
    assert.equal(gap.reason, 'unknown_position');
    assert.deepEqual(pairs(pubs), [['@state:gap/b', 'kept']]);
  });
});

story('data that is not JSON comes as a string, or as it is with Protocol Buffers', async () => {
  const payloads = [Buffer.from('22 °C\n'), Buffer.from([0, 255, 1]), Buffer.from('{"a":1}')];
  const asJson = [['22 °C\n', 'text'], ['AP8B', 'base64'], [{ a: 1 }, undefined]];
  const check = ({ pubs }, { transport }) =>
    assert.deepEqual(pubs.map(({ data, tags }) => [data, tags.encoding]), transport.binary ? payloads.map((bytes) => [bytes, undefined]) : asJson);
  const live = TRANSPORTS.map((transport) => new Subscriber(transport, '@state:raw/+'));
  await each(live, async (subscriber) => (await subscriber.open()).read());
  const since = await publish('@state:elsewhere', 1);
  for (const [i, bytes] of payloads.entries()) await publish(`@state:raw/${i}`, undefined, { b64data: bytes.toString('base64'), tags: { encoding: 'forged' } });
  for (const subscriber of live) {
    check(await subscriber.read(3), subscriber);
    subscriber.close();
  }
  await visit(live, since, 3, check);
  await visit(live, undefined, 3, check);

  const { history } = await (await client()).ask({ history: { channel: '@state:raw/1', limit: 1 } });
  assert.deepEqual([history.publications[0].data, history.publications[0].tags], ['AP8B', { encoding: 'base64' }]);
  assert.equal((await call(peer, 'history', { channel: '@state:raw/1', limit: 1 }, KEY)).publications[0].b64data, 'AP8B');
});

story('one stream carries several patterns and a channel, and resumes them all', async () => {
  const names = ['@state:many/a/+', '@iot:many/#', 'plain:many'];
  const query = new URLSearchParams([...names.map((name) => ['channel', name]), ['token', tokenOf('anna')]]);
  const read = async (stream, count) => {
    await until(`${count} events`, 10_000, () => stream.events.length >= count);
    stream.close();
    return pairs(stream.events.map(({ data }) => JSON.parse(data))).sort();
  };
  const send = async (data) => {
    const messages = ['@iot:many/b', '@state:many/a/2', 'plain:many'].map((channel) => [channel, data]);
    await publishAll(peer, messages, {}, KEY);
    return messages;
  };
  await publish('@state:many/a/1', 'value');
  const first = await eventStream(`${peer.url}/events?${query}`).opened;
  const live = await send('live');
  assert.deepEqual(await read(first, 4), [...live, ['@state:many/a/1', 'value']].sort());
  const missed = await send('missed');
  assert.deepEqual(await read(eventStream(`${peer.url}/events?${query}`, { lastEventId: first.id }), 3), missed);
});

story('the API subscribes a client to a pattern that it may have, and unsubscribes it', async () => {
  const [own, other] = [await client('berta'), await client('carl')];
  const channel = '@listed:old/berta/+';
  const subscribed = async (user) => (await call(peer, 'subscribe', { user, channel }, KEY)).num_clients ?? 0;
  assert.deepEqual([await subscribed('carl'), await subscribed('berta')], [0, 1]);
  await until('the client is told', 10_000, () => own.pushes.some((push) => push.subscribe));
  await publish('@listed:old/berta/1', 1);
  await until('the message comes', 10_000, () => own.pubs(channel).length === 1);
  assert.equal((await call(peer, 'unsubscribe', { user: 'berta', channel }, KEY)).num_clients, 1);
  await until('the client is told', 10_000, () => own.pushes.some((push) => push.channel === channel && push.unsubscribe?.code === 2000));
  assert.deepEqual(other.pushes, []);
});

story('a filter applies to a round, and sees the tags of the peer', async () => {
  for (const [i, kind] of ['a', 'b', 'a', 'b'].entries()) await publish(`@state:filter/${i}`, i, { tags: { kind } });
  const top = await publish('@state:elsewhere', 1);
  const cases = [
    { tf: { key: 'kind', cmp: 'eq', val: 'a' }, round: [0, 2], live: [4] },
    { tf: { key: 'channel', cmp: 'ew', val: '/1' }, round: [1], live: [4] },
    { tf: { key: 'retained', cmp: 'nex' }, round: [], live: [4] },
    { tf: { key: 'retained', cmp: 'eq', val: 'true' }, round: [0, 1, 2, 3], live: [] },
  ];
  const channel = '@state:filter/+';
  for (const one of cases) {
    one.raw = await client();
    const { subscribe } = await one.raw.ask({ subscribe: { channel, tf: one.tf } });
    assert.equal(subscribe.offset, one.round.length === 0 ? top.offset : undefined);
  }
  const { offset } = await publish('@state:filter/1', 4, { tags: { kind: 'a' } });
  for (const { raw, round, live } of cases) {
    await until('the messages come', 10_000, () => raw.pubs(channel).length >= round.length + live.length);
    const values = round.map((data) => [data, data === round.at(-1) ? top.offset : undefined]);
    assert.deepEqual(raw.pubs(channel).map((pub) => [pub.data, pub.offset]), [...values, ...live.map((data) => [data, offset])]);
  }
});

/** The last values that a new subscriber of @pattern gets. */
async function valuesOf(pattern) {
  const subscriber = await new Subscriber(TRANSPORTS[0], pattern).open();
  const { pubs } = await until('the round ends', 10_000, async () => {
    const seen = await subscriber.read();
    return seen.position.offset > 0 && seen;
  });
  subscriber.close();
  return pairs(pubs);
}

story('retain overrules last_value, in publish, broadcast and the reply of the backend', async () => {
  for (const [tree, retain] of [['@iot', true], ['@state', false]]) {
    const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((level) => `${tree}:retain/${level}`);
    await publish(a, 1, { retain });
    await call(peer, 'broadcast', { channels: [b, c], data: 2, retain }, KEY);
    await publish(c, 3);
    await publish(d, 4, { retain: null });
    assert.deepEqual(await valuesOf(`${tree}:retain/+`), retain ? [[a, 1], [b, 2], [c, 2]] : [[c, 3], [d, 4]]);
  }
  const raw = await client();
  for (const data of ['kept', 'passing']) assert.ok((await raw.ask({ publish: { channel: `@proxied:${data}`, data } })).publish);
  assert.deepEqual(await valuesOf('@proxied:#'), [['@proxied:kept', 'kept']]);

  await publish('plain:retain', 1, { retain: true });
  assert.match(await peer.metrics(), /^dunlin_\w*options_ignored_total 1$/m);
});

story('a channel of a tree has a history of its own, which history_remove deletes with its value', async () => {
  const [a, b] = ['@state:history/a', '@state:history/b'];
  const at = [];
  for (const [i, channel] of [a, b, a, b, a].entries()) at.push(await publish(channel, i));
  const history = async (more) => (await call(peer, 'history', { channel: a, limit: -1, ...more }, KEY)).publications?.map(({ data, offset }) => [data, offset]) ?? [];
  const messages = (...places) => places.map((i) => [i, at[i].offset]);
  assert.deepEqual(await history(), messages(0, 2, 4));
  assert.deepEqual(await history({ since: at[1] }), messages(2, 4));
  assert.deepEqual(await history({ since: at[0], limit: 1 }), messages(2));
  assert.deepEqual(await history({ since: at[3], reverse: true }), messages(2, 0));
  await call(peer, 'history_remove', { channel: a }, KEY);
  assert.deepEqual(await history(), [[null, at[4].offset + 1]]);
  assert.deepEqual(await valuesOf('@state:history/+'), [[b, 3]]);
});

story('each refusal says what is wrong, to SDKs, event streams and the API', async () => {
  const raw = await client();
  const byClient = async (command, channel, code, text) => {
    const { error } = await raw.ask({ [command]: { channel, ...(command === 'publish' && { data: 1 }) } });
    assert.equal(error?.code, code, `${command} ${channel}`);
    assert.match(error.message, text);
  };
  const byApi = async (method, channel, code, text, more) => {
    const reply = (await api(peer, method, { channel, channels: [channel], data: 1, user: 'anna', ...more }, KEY)).json();
    const { error } = reply.result?.responses?.[0] ?? reply;
    assert.equal(error?.code, code, `${method} ${channel}`);
    assert.match(error.detail, text);
  };
  const subscribes = [
    ['@iot:', 107, 400, /needs a name after the ':'/],
    ['@iot:a+', 107, 400, /must fill a whole level/],
    ['@iot:chat#7,8', 107, 400, /must fill a whole level/],
    ['@iot:#/a', 107, 400, /only be the last level/],
    [`@iot:${'a/'.repeat(32)}+`, 107, 400, /at most 32 levels/],
    [`@iot:${'+/'.repeat(9)}a`, 107, 400, /at most eight \+/],
    ['@names:a/+', 108, 400, /allow_wildcards: false/],
  ];
  for (const [channel, code, status, text] of [...subscribes, ['@listed:#', 103, 403, /subscribe_patterns or of the token's acl/]]) {
    await byClient('subscribe', channel, code, text);
    for (const route of ['events', 'poll']) {
      const res = await get(route, channel);
      assert.equal(res.status, status, channel);
      assert.match(res.text, text);
    }
  }
  for (const [channel, code, , text] of subscribes) await byApi('subscribe', channel, code, text);
  for (const channel of [`@iot:${'a/'.repeat(31)}+`, `@iot:${'+/'.repeat(8)}a`, '@names:a/b'])
    assert.ok((await raw.ask({ subscribe: { channel } })).subscribe, channel);

  await byClient('publish', '@seen:a/+', 107, /one channel, without \+ or #/);
  for (const method of ['publish', 'broadcast']) {
    for (const channel of ['@seen:a/+', '@seen:a#b']) await byApi(method, channel, 107, /one channel, without \+ or #/);
    await byApi(method, '@seen:', 107, /name of one channel/);
    await byApi(method, '@iot:a', 108, /skip_history .* in a tree/, { skip_history: true });
  }
  for (const command of ['history', 'presence', 'presence_stats']) await byClient(command, '@seen:a/+', 107, /no history or presence/);
  for (const method of ['history', 'history_remove', 'presence', 'presence_stats']) await byApi(method, '@seen:a/+', 107, /no history or presence/);
  await byClient('subscribe', '$@iot:a', 102, /^unknown channel: .*no private channels/);
  await byClient('subscribe', '@unknown:#', 102, /^unknown channel: the namespace '@unknown' is not configured/);
  await byClient('subscribe', 'unknown:a', 102, /^unknown channel$/);
  await byApi('publish', '$@iot:a', 102, /no private channels/);
});

story('an acl with a mistake refuses no token, and the log names the mistake at a denial', async () => {
  const mistakes = () => peer.log.filter((line) => line.includes(' claim_ignored claim=acl '));
  for (const [acl, why] of [
    [{ subscribe: '@listed:#' }, /arrays of at most 64 strings/],
    [{ subscribe: ['b/#'] }, /begin with its namespace/],
    [{ subscribe: ['@listed:b/*'] }, /no wildcard/],
    [{ subscribe: ['@listed:other', '@listed:#/a'] }, /only be the last level/],
  ]) {
    const before = mistakes().length;
    const raw = await connected(peer, { token: tokenOf('anna', { acl }) });
    assert.ok((await raw.ask({ subscribe: { channel: '@iot:a/+' } })).subscribe);
    assert.equal((await raw.ask({ subscribe: { channel: '@listed:b/a' } })).error.code, 103);
    const line = await until('the mistake is logged', 5000, () => mistakes()[before]);
    assert.match(line, / denials=1 /);
    assert.match(line, why);
    raw.close();
  }
});

story("a publisher's tag channel is replaced only for a pattern", async () => {
  const raw = await client();
  for (const channel of ['@iot:tagged/a', '@iot:tagged/+']) await raw.ask({ subscribe: { channel } });
  await publish('@iot:tagged/a', 1, { tags: { channel: 'mine', retained: 'true', encoding: 'text' } });
  const tagsOf = async (channel) => (await until('the message arrives', 5000, () => raw.pubs(channel)[0])).tags;
  assert.deepEqual(await tagsOf('@iot:tagged/a'), { channel: 'mine' });
  assert.deepEqual(await tagsOf('@iot:tagged/+'), { channel: '@iot:tagged/a' });
});

story('a query with a + that would be read as a space is refused', async () => {
  const poll = (channel) => request(`${peer.url}/poll?token=${tokenOf('anna')}&channel=${channel}`);
  for (const channel of ['@iot:+', '@iot:a/+/b', '%40iot%3Aa%2F+%2F%23']) {
    const { status, text } = await poll(channel);
    assert.equal(status, 400, channel);
    assert.match(text, /%2B/);
  }
  for (const channel of ['@iot:a/%2B/b', '@iot:a/%20/b', '@iot:living+room/%2B', 'plain:a/+/b']) assert.equal((await poll(channel)).status, 200, channel);
});

/** Calls @attempt with new numbers until it is refused, and returns the error. The minute of the quota may end once. */
async function exhaust(attempt) {
  for (let accepted = 0; accepted <= 2 * QUOTA; accepted++) {
    const { error } = await attempt(++users);
    if (error !== undefined) return { ...error, accepted };
  }
  return assert.fail('the quota did not apply');
}

story('new patterns and new channels count in the quota', async () => {
  const raw = await client();
  const held = '@patterns:held/+';
  const { subscribe: position } = await raw.ask({ subscribe: { channel: held } });
  const refused = await exhaust((n) => raw.ask({ subscribe: { channel: `@patterns:${n}/+` } }));
  assert.deepEqual([refused.code, refused.temporary], [106, true]);
  assert.match(refused.message, /new_channels_per_minute/);
  assert.ok(refused.accepted >= QUOTA - 1);
  const byPoll = await exhaust(async (n) => {
    const { status, text } = await get('poll', `@patterns:${n}/+`);
    return { error: status === 200 ? undefined : { status, text } };
  });
  assert.equal(byPoll.status, 503);
  assert.match(byPoll.text, /new_channels_per_minute/);
  const other = await client();
  for (const subscribe of [{ channel: held }, { channel: '@patterns:name' }, { channel: '@patterns:back/+', recover: true, epoch: position.epoch, offset: position.offset }])
    assert.ok((await other.ask({ subscribe })).subscribe, subscribe.channel);

  // A subscription must not make a channel look as if it existed.
  await publish('@channels:old', 1);
  const publishTo = async (channel) => {
    await raw.ask({ subscribe: { channel } });
    return raw.ask({ publish: { channel, data: 1 } });
  };
  const full = await exhaust((n) => raw.ask({ publish: { channel: `@channels:${n}`, data: 1 } }));
  assert.equal(full.code, 106);
  assert.ok(full.accepted >= QUOTA);
  assert.equal((await exhaust((n) => publishTo(`@channels:${n}`))).code, 106);
  assert.ok((await raw.ask({ publish: { channel: '@channels:old', data: 1 } })).publish);
  assert.ok((await publishTo('@channels:old')).publish);
});

story('the quota is charged to the user who uses it up, on all its connections', async () => {
  const ask = async (user, command) => (await client(user)).ask(command);
  const open = (user, n) => ask(user, { subscribe: { channel: `@fair:${n}/+` } });
  const create = (user, n) => ask(user, { publish: { channel: `@fair:${n}`, data: 1 } });
  await exhaust((n) => create('greedy', n));
  await exhaust((n) => open('greedy', n));
  assert.ifError((await open('ben', ++users)).error);
  assert.ifError((await create('cleo', ++users)).error);
  await until('the log names the user', 5000, () => peer.log.some((line) => /new_channels_refused namespace="@fair" user="greedy" .*its share/.test(line)));

  for (const n of range(2 * QUOTA)) await connected(peer, { token: tokenOf(`granted${n}`, { channels: [`@granted:${n}/+`] }) });
  assert.ifError((await ask('ben', { subscribe: { channel: '@granted:ben/+' } })).error);
});

story('the subscribers of a pattern are in no presence, and cause no events', async () => {
  const told = () => backend.requests.flatMap(({ kind, body }) => (kind === 'events' ? body.events : [])).map(({ type, channel }) => `${type} ${channel}`);
  const [watcher, second, member] = [await client('watcher'), await client('second'), await client('member')];
  for (const raw of [watcher, second]) await raw.ask({ subscribe: { channel: '@seen:room/+' } });
  await member.ask({ subscribe: { channel: '@seen:room/1' } });
  await until('the channel is occupied', 10_000, () => told().length > 0);
  const { presence } = await call(peer, 'presence', { channel: '@seen:room/1' }, KEY);
  assert.deepEqual(Object.values(presence).map(({ user }) => user), ['member']);
  await second.ask({ unsubscribe: { channel: '@seen:room/+' } });
  await member.ask({ subscribe: { channel: '@seen:room/2' } });
  await until('another channel is occupied', 10_000, () => told().length > 1);
  assert.deepEqual(told(), ['occupied @seen:room/1', 'occupied @seen:room/2']);
  await publish('@seen:room/1', 'last');
  await until('the message comes', 10_000, () => watcher.pushes.length > 0);
  assert.deepEqual(watcher.pushes.map(({ pub }) => pub?.data), ['last']);
});

story('a reload changes the lists, and ends the subscriptions that they do not grant', async () => {
  const [before, after] = [await client('dora'), await client('dora')];
  const outcomes = async (raw) => {
    const commands = ['old', 'new'].flatMap((level) => [{ subscribe: { channel: `@listed:${level}/dora/#` } }, { publish: { channel: `@listed:${level}/dora/1`, data: 1 } }]);
    return Promise.all(commands.map(async (command) => (await raw.ask(command)).error?.code ?? 'yes'));
  };
  assert.deepEqual(await outcomes(before), ['yes', 103, 103, 103]);
  await reload(peer, configWith({ subscribe_patterns: ['new/{user}/#'], publish_patterns: ['+/{user}/+'] }), /reloaded/);
  await until('the worker has the lists', 10_000, async () => (await after.ask({ publish: { channel: '@listed:any/dora/1', data: 1 } })).publish);
  assert.deepEqual(await outcomes(after), [103, 'yes', 'yes', 'yes']);
  await until('the old subscription ends', 10_000, () => before.pushes.length > 0);
  assert.deepEqual(before.pushes.map(({ channel, unsubscribe }) => [channel, unsubscribe?.code]), [['@listed:old/dora/#', 2000]]);
});
