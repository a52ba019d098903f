// The list of channels, the busiest ones, and one channel: its options, its presence, and a form to publish.
import { ApiError, call, may, messageOf, post, resultOf, scopeNote } from './api.js';
import { bar, byId, el, heading, inputOf, link, onButton, onSubmit, table, update, userLink } from './dom.js';
import { sleep, untilVisible } from './feed.js';
import { count, duration, hasWildcard, isPattern, number, time } from './format.js';
import { initMessages, showHistory, showMessages } from './messages.js';

const BUSIEST_MS = 1000;
const PRESENCE_ROWS_MAX = 100;
const NOT_AVAILABLE = 108;

let channel = '';
let watching = new AbortController();
/** @type {{ body: string, key: string } | undefined} a publish that may have taken effect */
let unconfirmed;
/** @type {Map<string, Promise<boolean>>} whether a namespace has Kafka patterns; asked once for each view */
const wildcards = new Map();

/**
 * @param {string} name
 * @param {Element[]} details
 */
function channelItem(name, ...details) {
  const attributes = { href: `#channels/${encodeURIComponent(name)}`, 'aria-current': name === channel && 'true' };
  return el('li', {}, el('a', attributes, el('bdi', {}, name), ...details));
}

/**
 * Outside trees, only the options of its namespace tell whether a name is a pattern.
 * @param {string} name
 * @returns {Promise<boolean>}
 */
async function askIsPattern(name) {
  if (isPattern(name) || !hasWildcard(name) || !may('options')) return isPattern(name);
  const key = name.startsWith('/') ? '/' : name.slice(0, name.indexOf(':'));
  const answer = wildcards.get(key) ?? call('options', { channel: name }).then(({ options }) => Boolean(options.kafka && options.allow_wildcards));
  wildcards.set(key, answer);
  return answer.catch(() => false);
}

/** @param {{ channels?: Record<string, { num_clients: number, history?: { messages: number, time: number } }>, cut?: boolean, partial?: boolean }} result */
async function listBody({ channels = {}, cut, partial }) {
  const rows = Object.entries(channels).sort(([, a], [, b]) => (b.history?.time ?? 0) - (a.history?.time ?? 0) || b.num_clients - a.num_clients);
  const patterns = await Promise.all(rows.map(([name]) => askIsPattern(name)));
  const items = rows.map(([name, { num_clients: subscribers, history }], i) => {
    const facts = [subscribers > 0 && `${cut ? 'at least ' : ''}${count(subscribers, 'subscriber')}`, history && count(history.messages, 'message')];
    const kind = patterns[i] ? el('span.tag', {}, 'pattern') : el('time', {}, history && time(history.time));
    return channelItem(name, kind, el('small.muted', {}, facts.filter(Boolean).join(', ')));
  });
  // The Tab key passes the list in one step; the arrow keys move within it.
  for (const item of items.slice(1)) item.firstElementChild?.setAttribute('tabindex', '-1');
  const cutText = 'This list is cut. It has the channels that were published to last, and some with subscribers. Open any other by its name.';
  return [
    cut && el('p.muted.note', {}, cutText),
    partial && el('p.down.note', {}, 'A peer did not answer, so its subscribers are missing.'),
    items.length > 0 ? el('ol', {}, ...items) : !cut && !partial && el('p.empty', {}, 'No channel has history or subscribers.'),
  ];
}

/** @param {KeyboardEvent} event */
function moveInList(event) {
  const item = /** @type {Element} */ (event.target).closest('li');
  const next = { ArrowDown: item?.nextElementSibling, ArrowUp: item?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector('a')?.focus();
}

/** The list is loaded only on demand, because every peer has to answer. */
async function showList() {
  const { signal } = watching;
  const draw = (/** @type {import('./dom.js').Child[]} */ body) =>
    signal.aborted || update(byId('channel-list'), heading('With history or subscribers', may('some_channels') && el('button', {}, 'Refresh')), ...body);
  if (!may('some_channels')) draw([scopeNote('channels')]);
  else draw(await call('some_channels').then(listBody, (error) => [el('p.empty', {}, messageOf(error))]));
}

/** @param {{ span_ms: number, rate: number, channels: { channel: string, rate: number }[], only_here?: boolean }} result */
function drawBusiest({ span_ms: span, rate, channels, only_here: onlyHere }) {
  const items = channels.map((row) => channelItem(row.channel, el('b', {}, number(row.rate)), bar(row.rate / channels[0].rate)));
  const why = span === 0 ? 'Counting…' : rate < 0.1 ? 'No messages in the last seconds.' : 'No channel stands out: the messages are spread over many.';
  update(
    byId('busiest'),
    heading('Busiest', `of ${number(rate)} messages/s`),
    items.length > 0 ? el('ol', {}, ...items) : el('p.empty', {}, why),
    onlyHere && el('p.muted.note', {}, 'No voter answers this edge, so these are only the channels of its own clients.'),
  );
}

/** @param {AbortSignal} signal */
async function watchBusiest(signal) {
  if (!may('busiest')) update(byId('busiest'), heading('Busiest'), scopeNote('channels'));
  while (!signal.aborted && may('busiest')) {
    await call('busiest').then(drawBusiest, (error) => update(byId('busiest'), heading('Busiest'), el('p.empty', {}, messageOf(error))));
    await sleep(BUSIEST_MS);
    await untilVisible();
  }
}

/**
 * @param {string} name
 * @param {unknown} value
 */
function optionText(name, value) {
  if (name.endsWith('_ms')) return `${name.slice(0, -3)}: ${duration(Number(value))}`;
  return value === true ? name : `${name}: ${value}`;
}

/** @param {boolean} pattern */
async function showOptions(pattern) {
  const asked = channel;
  const title = () => el('h2.channel', {}, el('bdi', {}, asked), pattern && el('span.tag', {}, 'pattern'));
  update(byId('options'), title(), !may('options') && scopeNote('channels'));
  if (!may('options')) return;
  try {
    const { namespace, options } = await call('options', { channel });
    const chips = Object.entries(options).map(([name, value]) => el('li', {}, optionText(name, value)));
    const where = el('li.muted', {}, namespace === '' ? 'default namespace' : `namespace ${namespace}`);
    if (asked === channel) update(byId('options'), title(), el('ul.chips', {}, where, ...chips));
  } catch (error) {
    if (asked === channel) update(byId('options'), title(), el('p.down', {}, messageOf(error)));
  }
}

/** It is asked for only on demand, because every peer has to answer. */
async function showPresence() {
  const asked = channel;
  const draw = (/** @type {string} */ summary, /** @type {Element} */ body) =>
    asked === channel && update(byId('presence'), heading('Presence', summary, may('presence') && el('button', {}, 'Refresh')), body);
  if (!may('presence')) {
    draw('', scopeNote('presence'));
    return;
  }
  try {
    const { presence = {}, partial } = await call('presence', { channel });
    /** @type {{ user?: string, client: string }[]} */
    const clients = Object.values(presence);
    // Presence has no MQTT client ids, which only the scope "connections" may see.
    const mayHaveIds = asked.startsWith('@') && may('connections');
    const { connections } = mayHaveIds ? await call('connections', { channel: asked }).catch(() => ({})) : {};
    const rows = clients.slice(0, PRESENCE_ROWS_MAX).map(({ user, client }) => {
      const id = connections?.[client]?.state.client_id;
      return [userLink(user), id ? link('device', id) : el('code', {}, client)];
    });
    const shown = rows.length < clients.length ? `${rows.length} of ` : '';
    const body = rows.length > 0 ? table(['User', 'Client'], rows) : el('p.empty', {}, 'Nobody is subscribed.');
    draw(`${shown}${count(clients.length, 'client')}${partial ? ', but a peer did not answer' : ''}`, body);
  } catch (error) {
    draw('', el('p.empty', {}, error instanceof ApiError && error.code === NOT_AVAILABLE ? 'This namespace has no presence.' : messageOf(error)));
  }
}

/** The data goes as it was typed. Sending it again after an error publishes it once. */
async function publish() {
  const note = (/** @type {string} */ level, /** @type {string} */ text) => update(byId('publish-note'), el(`span.${level}`, {}, text));
  const data = inputOf('publish-input').value;
  try {
    JSON.parse(data);
  } catch {
    note('down', 'This is not JSON. Put a text in double quotes.');
    return;
  }
  const body = `"channel":${JSON.stringify(channel)},"data":${data}`;
  if (unconfirmed?.body !== body) unconfirmed = { body, key: crypto.getRandomValues(new Uint32Array(4)).join('-') };
  note('muted', 'Publishing…');
  try {
    const { offset } = await resultOf(await post('publish', `{${body},"idempotency_key":"${unconfirmed.key}"}`));
    unconfirmed = undefined;
    note('ok', offset ? `Published as #${offset}.` : 'Published.');
    showHistory();
  } catch (error) {
    note('down', error instanceof ApiError ? error.message : 'No answer. Send it again: it is published only once.');
  }
}

/** @param {string | undefined} name "": no channel is open; undefined: the view is closed */
export async function showChannels(name) {
  watching.abort();
  wildcards.clear();
  watching = new AbortController();
  channel = name ?? '';
  showMessages(channel);
  if (name === undefined) return;
  showList();
  watchBusiest(watching.signal);
  inputOf('channel-input').value = name;
  byId('channel').hidden = name === '';
  byId('no-channel').hidden = name !== '';
  if (name === '') return;
  const { signal } = watching;
  const pattern = hasWildcard(name) && (await askIsPattern(name));
  if (signal.aborted) return;
  showOptions(pattern);
  // A pattern has no history, presence or publish.
  byId('channel').classList.toggle('pattern', pattern);
  if (pattern) return;
  showHistory();
  inputOf('publish-button').disabled = !may('publish');
  update(byId('publish-note'), !may('publish') && el('span.muted', {}, 'This needs a key with the scope “publish”.'));
  update(byId('presence'), heading('Presence'));
  showPresence();
}

export function initChannels() {
  initMessages();
  onButton('channel-list', showList);
  byId('channel-list').addEventListener('keydown', moveInList);
  onButton('presence', showPresence);
  onSubmit('publish-form', publish);
  onSubmit('channel-form', () => {
    location.hash = `channels/${encodeURIComponent(inputOf('channel-input').value)}`;
  });
}
