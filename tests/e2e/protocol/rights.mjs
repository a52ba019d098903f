// Runs every row of the tables in docs/reference/rights.md on every transport, with
// and without client.insecure. The expected results are read from that page, so the two cannot differ.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { createClient } from '../../../clients/js/index.js';
import { startBackend } from '../lib/backend.mjs';
import { dunlin, pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { inSeconds, jwt } from '../lib/raw.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'a secret that signs the tokens of this test';
const KEY = { headers: { 'X-API-Key': 'the key of the server API in this test' } };
const KINDS = ['two-way', 'one-way', 'stream'];
const PAST = inSeconds(-5); // within the grace period of a grant that is already held
const FUTURE = inSeconds(3600);
const SOON_S = pick(5, 3);

const allow = (who) => ['publish', 'history', 'presence'].map((right) => `allow_${right}_for_${who}`);
const OPEN = 'allow_subscribe_for_client';
const NAMESPACES = {
  closed: [],
  open: [OPEN],
  anonymous: [OPEN, 'allow_subscribe_for_anonymous', ...allow('client'), ...allow('anonymous')],
  limited: ['allow_user_limited_channels'],
  asks: [OPEN, 'subscribe_proxy_enabled'],
  proxied: [OPEN, 'publish_proxy_enabled'],
  forced: [OPEN, 'force_recovery'],
  recovery: [OPEN, 'allow_recovery'],
  clients: [OPEN, ...allow('client')],
  subscribers: [OPEN, ...allow('subscriber')],
  pushed: [OPEN, 'force_push_join_leave'],
};
const LISTS = { subscribe_patterns: ['{user}/#', 'all/+'], publish_patterns: ['{user}/+'] };
const TREES = [
  { name: '@closed' },
  { name: '@open', [OPEN]: true },
  { name: '@listed', ...LISTS },
  { name: '@anonymous', ...LISTS, allow_subscribe_for_anonymous: true },
  { name: '@asks', [OPEN]: true, subscribe_proxy_enabled: true, subscribe_patterns: ['all/+'] },
];

// What the backend replies, by user and kind of request. Without a plan it grants the request.
const plans = new Map();
const backend = await startBackend(({ kind, body }) => ({
  result: plans.get(body.user ?? body.name)?.[kind]?.() ?? {},
}));

function startPeer(insecure, asksBackend) {
  const kinds = ['subscribe', 'publish', 'rpc', 'refresh', ...(asksBackend ? ['connect'] : [])];
  const namespaces = Object.entries(NAMESPACES).map(([name, options]) => ({
    name,
    history_size: 10,
    history_ttl: '300s',
    force_recovery: false,
    ...Object.fromEntries(['presence', 'join_leave', ...options].map((option) => [option, true])),
  }));
  const config = JSON.stringify({
    client: { insecure, allowed_origins: ['https://app.example'] },
    token: { hmac_secret: SECRET },
    api: { key: KEY.headers['X-API-Key'] },
    backend: { timeout: '20s', ...Object.fromEntries(kinds.map((kind) => [`${kind}_url`, `${backend.url}/${kind}`])) },
    namespaces: [...namespaces, ...TREES],
  });
  return startCluster({ peers: 1, config }).then(({ peers }) => peers[0]);
}

const result = (reply) => reply.refused ?? 'yes';
let users = 0;

/** One case: a user of its own, on one transport. Its methods return a cell of the table. */
class Case {
  user = `u${++users}`;
  connections = [];

  constructor(peers, transport) {
    Object.assign(this, { peers, transport, peer: peers.plain });
  }

  /** A channel that no other case uses; "$open" and "open#" give the private ones. */
  channel(namespace) {
    return namespace.endsWith('#') ? `${namespace.slice(0, -1)}:${this.user}#other` : `${namespace}:${this.user}`;
  }

  /** A pattern that no other case uses. */
  pattern(tree) {
    return `${tree}:${this.user}/+`;
  }

  token(claims = {}) {
    return jwt(SECRET, { sub: this.user, ...claims });
  }

  api(method, body) {
    return call(this.peer, method, body, KEY);
  }

  open(headers, transport = this.transport) {
    this.connection = new Connection(this.peer, transport, headers);
    this.connections.push(this.connection);
    return this.connection;
  }

  /** Connects, and subscribes to @channel if there is one, in the way of the transport. */
  async enter({ token = this.token(), channel, subToken, since, wishes, headers } = {}) {
    const connection = this.open(headers);
    if (this.transport.kind === 'stream') {
      const status = await connection.listen(channel ?? this.channel('anonymous'), subToken ?? token, since);
      return status === 200 ? 'yes' : status;
    }
    const position = since ? { recover: true, ...since } : {};
    const reply = await connection.connect({ token, name: this.user, subs: channel && { [channel]: position } });
    if (reply.refused || channel === undefined || reply.connect.subs?.[channel]) return result(reply);
    if (this.transport.kind === 'one-way') return 'skipped';
    const subscribe = { channel, token: subToken, recoverable: Boolean(since), ...position, ...wishes };
    return result(await connection.ask({ subscribe }));
  }

  subscribe(namespace, claims) {
    return this.enter({ channel: this.channel(namespace), token: this.token(claims) });
  }

  withToken(namespace, claims, more) {
    const channel = this.channel(namespace);
    return this.enter({ channel, subToken: this.token({ channel, ...claims }), ...more });
  }

  withSubs(namespace, terms, more) {
    const channel = this.channel(namespace);
    return this.enter({ channel, token: this.token({ subs: { [channel]: terms } }), ...more });
  }

  byBackend(granted, channel) {
    this.peer = this.peers.asking;
    plans.set(this.user, { ...plans.get(this.user), connect: () => ({ user: this.user, ...granted() }) });
    return this.enter({ token: '', channel });
  }

  /** Stays connected; a poll does so only if it has a position. */
  async stay() {
    const channel = this.channel('forced');
    const since = await this.api('publish', { channel, data: 1 });
    assert.equal(await this.enter({ channel, since }), 'yes');
    return channel;
  }

  /** Waits until the connection has received @text, or has ended. */
  async receives(text) {
    const { connection } = this;
    await until(`${text} or the end`, 10_000, () => connection.text.includes(text) || connection.endCode);
    return connection.text.includes(text) ? 'yes' : connection.endCode;
  }
}

// ---- scenarios: each takes a Case, and returns a cell ----

/** Resumes from before a message. @enter(c, { since }) subscribes. */
const resume = (namespace, enter) => async (c) => {
  const channel = c.channel(namespace);
  const { epoch } = await c.api('publish', { channel, data: 'missed' });
  const since = { epoch, offset: 0 };
  assert.equal(await (enter?.(c, { since }) ?? c.enter({ channel, since })), 'yes');
  if (c.transport.route === 'poll') {
    await until('the poll ends', 10_000, () => c.connection.ended);
  } else {
    // A stream with an id gets its head at once, and its gap covers all that is published until it is placed.
    await until('the missed message or the gap', 10_000, () => /"missed"|not_allowed/.test(c.connection.text));
    await c.api('publish', { channel, data: 'live' });
    assert.equal(await c.receives('"live"'), 'yes');
  }
  const [missed, gap] = ['"missed"', 'not_allowed'].map((part) => c.connection.text.includes(part));
  assert.notEqual(missed, gap, c.connection.text);
  return missed ? 'yes' : 'gap';
};

const overrideRecovery = (namespace, value) => {
  const terms = { override: { force_recovery: { value } } };
  const bySubs = (c, more) => c.withSubs(namespace, terms, more);
  const byToken = (c, more) => (c.transport.kind === 'one-way' ? bySubs(c, more) : c.withToken(namespace, terms, more));
  return { bySubs: resume(namespace, bySubs), byToken: resume(namespace, byToken) };
};

/** Each of @names as a command, in a channel of @namespace. */
const commands = (namespace, { subscribed, sub, names = ['publish', 'history', 'presence', 'presence_stats'] } = {}) =>
  names.map((name) => async (c) => {
    const channel = c.channel(namespace);
    const token = c.token({ ...(sub !== undefined && { sub }), channels: subscribed ? [channel] : [] });
    assert.equal(await c.enter({ token }), 'yes');
    return result(await c.connection.ask({ [name]: { channel, ...(name === 'publish' && { data: 1 }) } }));
  });
const PUBLISH = { names: ['publish'] };

/** Asks for joins, and lets another client join. */
const joins = (namespace) => async (c) => {
  const channel = c.channel(namespace);
  assert.equal(await c.enter({ channel, wishes: { join_leave: true } }), 'yes');
  const { connection } = c;
  // A subscriber that gets joins in any case shows when the join has gone out.
  const subs = { [channel]: { override: { force_push_join_leave: { value: true } } } };
  const witness = c.open({}, TRANSPORTS[0]);
  await witness.connect({ token: c.token({ subs }) });
  await c.open({}, TRANSPORTS[0]).connect({ token: c.token({ info: 'newcomer', channels: [channel] }) });
  await until('the join goes out', 10_000, () => witness.text.includes('newcomer'));
  await c.api('publish', { channel, data: 'live' });
  await until('the message comes', 10_000, () => connection.text.includes('"live"'));
  return connection.text.includes('newcomer') ? 'yes' : 'ignored';
};

const inGet = (command) => async (c) => {
  if (!c.transport.get) return undefined;
  const channel = c.channel('clients');
  const reply = await c.open().connect({ token: c.token() }, [{ [command]: { channel, data: 1 } }]);
  assert.equal((await c.api('history', { channel })).offset ?? 0, 0);
  return result(reply);
};

const refresh = (claims) => async (c) => {
  assert.equal(await c.enter({ token: c.token({ exp: FUTURE }) }), 'yes');
  return result(await c.connection.ask({ refresh: { token: c.token(claims) } }));
};

const subRefresh = (claims) => async (c) => {
  const channel = c.channel('closed');
  assert.equal(await c.withToken('closed', { exp: FUTURE }), 'yes');
  const { client } = c.connection.messages[0].connect;
  return result(await c.connection.ask({ sub_refresh: { channel, token: c.token({ channel, client, ...claims }) } }));
};

async function refreshWithEndedSubs(c) {
  assert.equal(await c.withSubs('closed', {}), 'yes');
  const token = c.token({ subs: { [c.channel('closed')]: { expire_at: PAST } } });
  return result(await c.connection.ask({ refresh: { token } }));
}

/** The connection goes on if the backend is asked a second time. */
const backendRefresh = (reply) =>
  Object.assign(
    async (c) => {
      let asked = 0;
      plans.set(c.user, { refresh: () => (++asked === 1 ? reply() : { expire_at: FUTURE }) });
      assert.equal(await c.byBackend(() => ({ expire_at: inSeconds(SOON_S) })), 'yes');
      await until('a second refresh or the end', 15_000, () => asked > 1 || c.connection.endCode);
      return asked > 1 ? 'yes' : c.connection.endCode;
    },
    { waits: true },
  );

const apiRefresh = (terms) => async (c) => {
  const channel = await c.stay();
  assert.equal((await c.api('refresh', { user: c.user, ...terms })).num_clients, 1);
  await c.api('publish', { channel, data: 'live' });
  return c.receives('"live"');
};

const apiSubscribe = (terms, tree) => async (c) => {
  await c.stay();
  const channel = tree ? c.pattern(tree) : c.channel('$closed');
  const reply = (await api(c.peer, 'subscribe', { user: c.user, channel, ...terms }, KEY)).json();
  return reply.error?.code ?? (reply.result.num_clients === 1 ? c.receives(channel) : 'skipped');
};

const subscribeByBackend = (granted) => (c) => {
  plans.set(c.user, { subscribe: () => granted });
  return c.subscribe('asks');
};

const from = (headers) => (c) => c.enter({ headers });
const connectWith = (claims) => (c) => c.enter({ token: c.token(claims) });
const backendSubs = (terms) => (c) => c.byBackend(() => ({ subs: { [c.channel('closed')]: terms } }), c.channel('closed'));

/** In the scenarios below, ME stands for the user's id in names and claims. */
const fill = (c, value) => JSON.parse(JSON.stringify(value).replaceAll('ME', c.user));
const acl = (...subscribe) => ({ acl: { subscribe } });
const subscribeTo = (name, claims = {}) => (c) => c.enter({ channel: fill(c, name), token: c.token(fill(c, claims)) });
const backendGrants = (name, result) => (c) => c.byBackend(() => fill(c, result), fill(c, name));
const patternToken = (tree) => (c) => c.enter({ channel: c.pattern(tree), subToken: c.token({ channel: c.pattern(tree) }) });
const namedInToken = (name) => [subscribeTo(name, { channels: [name] }), subscribeTo(name, { subs: { [name]: {} } })];

/** Connects with @claims, renews the token with @renewed if that is given, and sends the command @name. */
const command = (name, channel, claims = {}, renewed = undefined) => async (c) => {
  assert.equal(await c.enter({ token: c.token({ exp: FUTURE, ...fill(c, claims) }) }), 'yes');
  if (renewed) assert.equal(result(await c.connection.ask({ refresh: { token: c.token(fill(c, renewed)) } })), 'yes');
  return result(await c.connection.ask({ [name]: { channel: fill(c, channel), ...(name === 'publish' && { data: 1 }) } }));
};

const renewAcl = (renewed) => async (c) => {
  assert.equal(await subscribeTo('@closed:a/+', { exp: FUTURE, ...acl('@closed:a/#') })(c), 'yes');
  return result(await c.connection.ask({ refresh: { token: c.token(renewed) } }));
};

async function patternBesideBackend(c) {
  const outcome = await subscribeTo('@asks:ME/+')(c);
  assert.ok(!backend.requests.some(({ body }) => body.channel === c.pattern('@asks')));
  return outcome;
}

/** The scenarios for each row, by the text of its first cell. */
const ROWS = {
  'The client connects with a valid token.': [
    connectWith({}),
    connectWith({ exp: FUTURE }),
    connectWith({ exp: FUTURE, expire_at: 0 }),
    from({ Origin: 'https://app.example', 'Sec-Fetch-Site': 'cross-site' }),
    from({ 'Sec-Fetch-Site': 'same-origin' }),
    from({ 'Sec-Fetch-Site': 'none' }),
  ],
  'A web page connects from an origin that is not allowed.': [
    from({ Origin: 'https://other.example' }),
    from({ Origin: 'null' }),
    from({ 'Sec-Fetch-Site': 'cross-site' }),
    from({ 'Sec-Fetch-Site': 'same-site' }),
  ],
  'The client connects without a token.': [(c) => c.enter({ token: '' })],
  'The client connects with a wrongly signed token.': [(c) => c.enter({ token: jwt(`not ${SECRET}`, { sub: c.user }) })],
  'The client connects with a token whose `exp` has passed.': [connectWith({ exp: PAST }), connectWith({ exp: PAST, expire_at: FUTURE })],
  'The client connects with a token whose `expire_at` has passed.': [connectWith({ expire_at: PAST }), connectWith({ exp: FUTURE, expire_at: 1 })],
  'Your backend admits a client that has no token.': [(c) => c.byBackend(() => ({}))],
  'Your backend admits a client, but with an `expire_at` in the past.': [
    (c) => c.byBackend(() => ({ expire_at: PAST })),
    (c) => c.byBackend(() => ({ expired: true })),
    (c) => (c.transport.kind === 'stream' ? undefined : backendSubs({ expire_at: PAST })(c)),
  ],
  'A namespace option allows the client to subscribe.': [
    (c) => c.subscribe('open'),
    (c) => c.subscribe('anonymous', { sub: '' }),
    (c) => c.enter({ channel: `limited:a#other,${c.user}` }),
  ],
  'Neither a token nor a namespace option allows the client to subscribe.': [
    (c) => c.subscribe('closed'),
    (c) => c.subscribe('open', { sub: '' }),
    (c) => c.subscribe('limited#'),
    (c) => c.enter({ channel: `open:a#${c.user}` }),
  ],
  'The client subscribes to a `$` channel without a token for it.': [(c) => c.subscribe('$open'), (c) => c.subscribe('$asks')],
  'The connection token names the channel in `channels` or `subs`.': [
    (c) => c.subscribe('$closed', { channels: [c.channel('$closed')] }),
    (c) => c.withSubs('$closed', { expire_at: FUTURE }),
    (c) => (c.transport.kind === 'stream' ? undefined : backendSubs({})(c)),
  ],
  'The connection token names the channel in `subs`, with an `expire_at` in the past.': ['closed', 'open'].map((namespace) => (c) => c.withSubs(namespace, { expire_at: PAST })),
  'The client has a valid subscription token.': [(c) => c.withToken('$closed', { exp: FUTURE }), (c) => c.withToken('asks')],
  'The subscription token is for another channel or connection.': [
    (c) => c.withToken('open', { channel: 'open:other' }),
    (c) => c.withToken('open', { client: 'other' }),
  ],
  "The subscription token's `exp` has passed.": [(c) => c.withToken('open', { exp: PAST })],
  "The subscription token's `expire_at` has passed.": [(c) => c.withToken('open', { expire_at: PAST })],
  'The client subscribes in a namespace with `subscribe_proxy_enabled`, and your backend would allow the subscription.': [subscribeByBackend({}), subscribeByBackend({ expire_at: FUTURE })],
  'Your backend allows a subscription, but with an `expire_at` in the past.': [
    subscribeByBackend({ expire_at: PAST }),
    subscribeByBackend({ expired: true }),
  ],
  'Your backend subscribes the client through the HTTP API.': [apiSubscribe({}), apiSubscribe({ expire_at: FUTURE })],
  "Your backend calls the HTTP API's `subscribe` with an `expire_at` in the past; the error goes to your backend.": [apiSubscribe({ expire_at: PAST })],
  'The client resumes in a namespace with `force_recovery`, which is the default, or with `allow_recovery`.': [
    resume('forced'),
    resume('recovery'),
    ...Object.values(overrideRecovery('open', true)),
  ],
  "The client resumes in a namespace without `force_recovery` or `allow_recovery`, but may read the channel's history.": [resume('clients'), resume('subscribers')],
  "The client resumes in a namespace without `force_recovery` or `allow_recovery`, and may not read the channel's history.": [resume('open'), overrideRecovery('forced', false).byToken],
  "The client resumes a channel, but its token's `subs` claim turns `force_recovery` off for that channel.": [overrideRecovery('forced', false).bySubs],
  'The client publishes, or reads history or presence, and a namespace option allows that.': [
    ...commands('clients'),
    ...commands('anonymous', { sub: '' }),
    ...commands('subscribers', { subscribed: true }),
    ...commands('$clients', { subscribed: true }),
    ...commands('proxied', PUBLISH),
    ...commands('$proxied', { ...PUBLISH, subscribed: true }),
  ],
  'The client publishes, or reads history or presence, without permission. If the channel name contains `#`, permission also requires a subscription.': [
    ...commands('open', { subscribed: true }),
    ...commands('subscribers'),
    ...commands('clients', { sub: '' }),
    ...commands('subscribers', { sub: '', subscribed: true }),
    ...commands('clients#'),
    ...commands('proxied#', PUBLISH),
  ],
  'The client publishes, or reads history or presence, without being subscribed, and the channel name begins with `$`.': [...commands('$clients'), ...commands('$proxied', PUBLISH)],
  'The client puts a `publish`, `rpc` or `send` command into the URL that opens the `sse` transport.': ['publish', 'rpc', 'send'].map(inGet),
  'Join and leave events are requested by a client that may read presence, or forced by `force_push_join_leave`.': ['clients', 'subscribers', 'pushed'].map(joins),
  'The client asks for join and leave events, but may not read presence.': [joins('open')],
  'The client renews its connection or subscription with a valid token.': [refresh({ exp: FUTURE }), subRefresh({ exp: FUTURE })],
  'The client renews with a token whose `expire_at` has passed.': [refresh({ expire_at: PAST }), subRefresh({ expire_at: PAST }), refreshWithEndedSubs],
  'The client renews with a token for another user, connection or channel.': [
    refresh({ sub: 'other' }),
    subRefresh({ sub: 'other' }),
    subRefresh({ client: 'other' }),
    subRefresh({ channel: 'closed:other' }),
  ],
  'The client renews its connection with a token whose `exp` has passed.': [refresh({ exp: PAST })],
  'The client renews a subscription with a token whose `exp` has passed.': [subRefresh({ exp: PAST })],
  'Your backend responds at `backend.refresh_url` with an `expire_at` in the future.': [backendRefresh(() => ({ expire_at: inSeconds(SOON_S) }))],
  'Your backend responds at `backend.refresh_url` with a `result` that has no `expire_at` in the future.': [{}, { expire_at: 0 }, { expire_at: PAST }, { expired: true, expire_at: FUTURE }].map(
    (reply) => backendRefresh(() => reply),
  ),
  "The HTTP API's `refresh` extends the client's connection.": [{ expire_at: FUTURE }, { expire_at: 0 }, { info: 1 }].map(apiRefresh),
  "The HTTP API's `refresh` is called with `expired: true`, or an `expire_at` in the past.": [{ expire_at: PAST }, { expired: true }].map(apiRefresh),
  'The client subscribes to a pattern in a tree whose options let it subscribe to every channel.': [subscribeTo('@open:#'), subscribeTo('@open:ME/+')],
  "An entry of `subscribe_patterns`, or of the token's `acl`, covers the pattern or channel that the client subscribes to.": [
    subscribeTo('@listed:ME/+/a'),
    subscribeTo('@listed:ME'),
    subscribeTo('@anonymous:all/+', { sub: '' }),
    subscribeTo('@asks:all/+'),
    subscribeTo('@closed:ME/+', acl('@closed:other', '@closed:+/#')),
    subscribeTo('@closed:ME/a', { sub: '', ...acl('@closed:ME/+') }),
    ...['$closed:ME', 'open:ME#other', 'asks:ME'].map((name) => subscribeTo(name, acl(name))),
  ],
  'Your backend admits a client with an `acl` that covers the pattern or channel.': [backendGrants('@closed:ME/+', acl('@closed:#')), backendGrants('$closed:ME', acl('$closed:ME'))],
  'No namespace option and no single entry grants the pattern or channel.': [
    subscribeTo('@listed:other/a'),
    subscribeTo('@listed:all/#'),
    subscribeTo('@listed:+/a', { sub: '+' }),
    subscribeTo('@listed:all/+', { sub: '' }),
    subscribeTo('@open:#', { sub: '' }),
    subscribeTo('@closed:ME/#', acl('@closed:ME', '@closed:ME/+/#')),
    subscribeTo('@closed:ME/+', { acl: { publish: ['@closed:#'] } }),
  ],
  'The tree has `subscribe_proxy_enabled`, and no entry covers the pattern. Your backend is not asked.': [patternBesideBackend],
  'A token names a pattern in `channel`, `channels` or `subs`, and an entry of `subscribe_patterns` covers it.': [...namedInToken('@listed:ME/+'), patternToken('@listed')],
  'A subscription token names a pattern that the client is not otherwise granted.': [patternToken('@closed')],
  '`channels` or `subs` names a pattern that the client is not otherwise granted. The whole `connect` fails.': [
    ...namedInToken('@closed:ME/+'),
    (c) => (c.transport.kind === 'stream' ? undefined : backendGrants('@closed:ME/+', { channels: ['@closed:ME/+'] })(c)),
  ],
  'The HTTP API subscribes the client to a pattern that the client is granted.': [apiSubscribe({}, '@listed')],
  'The HTTP API subscribes the client to a pattern that the client is not granted.': [apiSubscribe({}, '@closed')],
  "The client publishes to a channel that an entry of `publish_patterns`, or of the token's `acl`, covers.": [
    command('publish', '@listed:ME/a'),
    command('publish', '@closed:ME/a', { acl: { publish: ['@closed:+/a'] } }),
    command('publish', '$closed:ME', { acl: { publish: ['$closed:ME'] } }),
  ],
  'The client publishes to a channel that no option or entry grants, or reads history with only an entry as its permission.': [
    command('publish', '@listed:ME/a/b'),
    command('publish', '@closed:ME', acl('@closed:#')),
    command('publish', '@closed:ME', { acl: { publish: ['@closed:#'] } }, {}),
    command('history', '@listed:ME/a'),
  ],
  'The client renews with a token whose `acl` grants at least the same subscriptions.': [renewAcl(acl('@closed:a/#')), command('subscribe', '@closed:b/+', acl('@closed:a/+'), acl('@closed:#'))],
  'The client renews with a token whose `acl` grants fewer subscriptions.': [renewAcl(acl('@closed:a/+')), renewAcl({})],
};

// ---- the table ----

/** What a scenario returns for each outcome that the page gives in words. '–' is a case that does not exist. */
const OUTCOMES = {
  works: 'yes',
  'n/a': '–',
  'stays connected without the channel': 'skipped',
  'is told of a gap': 'gap',
  'gets no such events': 'ignored',
};

/** For each text of the last column, the outcomes with client.insecure by KINDS; a missing one does not change. */
const INSECURE = {
  'no effect': [],
  'the peer allows it': ['yes', 'yes', 'yes'],
  'the peer allows it, except for one-way clients': ['yes', undefined, 'yes'],
  'the peer allows it, except for event streams and long polls': ['yes', 'yes', undefined],
  'the peer allows it only for event streams and long polls': [undefined, undefined, 'yes'],
  'connections never expire': ['–', '–', '–'],
};

function outcomeOf(cell) {
  const outcome = /^(?:error (?=1\d\d$)|HTTP (?=4\d\d$)|close code (?=3\d{3}$))(\d+)/.exec(cell)?.[1] ?? OUTCOMES[cell];
  assert.ok(outcome, `docs/reference/rights.md has the unknown outcome "${cell}"`);
  return outcome;
}

/** [{ row, secure, insecure }], each of the last two with a cell for each of KINDS. */
function readTable() {
  const page = readFileSync(new URL('../../../docs/reference/rights.md', import.meta.url), 'utf8');
  const lines = page.match(/^\| (?!situation ).*/gm);
  return lines.map((line) => {
    const [row, ...cells] = line.split('|').slice(1, -1).map((cell) => cell.trim());
    const secure = cells.slice(0, 3).map(outcomeOf);
    const changed = INSECURE[cells[3]];
    assert.ok(changed, `docs/reference/rights.md has the unknown outcome "${cells[3]}"`);
    return { row, secure, insecure: secure.map((cell, i) => (cell === '–' ? cell : (changed[i] ?? cell))) };
  });
}

/** Returns what differs from @want, or '' if nothing does; undefined if the case does not exist. */
async function runCase({ peers, transport, scenario, want, name }) {
  const c = new Case(peers, transport);
  const got = await Promise.resolve(scenario(c)).catch((error) => error.message);
  for (const connection of c.connections) connection.close();
  if (got === undefined) return undefined;
  return String(got) === want ? '' : `${name} ${JSON.stringify(transport)}: documented ${want}, got ${got}`;
}

story('every transport grants what docs/reference/rights.md says', async () => {
  const table = readTable();
  assert.deepEqual(table.map(({ row }) => row), Object.keys(ROWS));
  const cases = [];
  for (const mode of ['secure', 'insecure']) {
    const peers = { plain: await startPeer(mode === 'insecure', false), asking: await startPeer(mode === 'insecure', true) };
    for (const { row, [mode]: cells } of table)
      for (const [i, scenario] of ROWS[row].entries())
        for (const transport of TRANSPORTS) {
          const want = cells[KINDS.indexOf(transport.kind)];
          if (want !== '–') cases.push({ peers, transport, scenario, want, name: `${mode}, "${row}" #${i}` });
        }
  }
  // The cases that wait for an expiry all wait together.
  const results = await Promise.all(cases.filter(({ scenario }) => scenario.waits).map(runCase));
  const quick = cases.filter(({ scenario }) => !scenario.waits).values();
  const work = async () => {
    for (const one of quick) results.push(await runCase(one));
  };
  await Promise.all(Array.from({ length: 24 }, work));
  const ran = results.filter((fault) => fault !== undefined);
  const faults = ran.filter(Boolean);
  console.log(`rights: ${ran.length} cases in ${table.length} rows, ${faults.length} differ`);
  assert.equal(faults.length, 0, faults.join('\n'));
});

story('the tool and dunlin-client report that a resume is not allowed', async (t) => {
  const peer = await startPeer(false, false);
  const { epoch } = await call(peer, 'publish', { channel: 'open:a', data: 1 }, KEY);
  const token = jwt(SECRET, { sub: 'anna' });
  const tool = run(dunlin, ['sub', 'open:a', '--since', `${epoch}:0`, '--token', token, '--server', peer.url]);
  await until('the tool reports the gap', 10_000, () => tool.stderr.includes('messages 1 to 1, reason not_allowed'));

  const gaps = [];
  const client = createClient(Centrifuge, peer.ws, { websocket: WebSocket, token, onGap: (gap) => gaps.push(gap) });
  t.after(() => client.disconnect());
  client.newSubscription('open:a', { since: { epoch, offset: 0 } }).subscribe();
  client.connect();
  await until('dunlin-client reports the gap', 10_000, () => gaps.length > 0);
  assert.deepEqual(gaps, [{ channel: 'open:a', from: 1, to: 1, reason: 'not_allowed' }]);
});
