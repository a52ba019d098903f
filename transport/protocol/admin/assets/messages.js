// The messages of one channel: its history, and its live tail. A pattern has only the tail.
import { ApiError, call, may, messageOf, post, resultOf, scopeNote } from './api.js';
import { byId, el, heading, onButton, update } from './dom.js';
import { sleep, untilVisible } from './feed.js';
import { bytes, time } from './format.js';

/** @typedef {{ channel?: string, offset?: number, time?: number, text?: string, bytes?: number, cut?: boolean, note?: string }} Message */

const PAGE = 20;
const TAIL_MAX = 100;
const TEXT_MAX = 2048;
const RETRY_MS = 2000;
const NOT_AVAILABLE = 108;

/** @type {Record<string, string>} why the tail has a hole */
const ENDS = {
  too_fast: 'Messages skipped: the channel is faster than this tail.',
  renew: 'The tail reconnected here, as it does each minute.',
  gap: 'Messages skipped: the history no longer has them.',
};

let channel = '';
let following = new AbortController();
let paused = false;
let tailState = '';
let drawDue = false;
/** @type {Message[]} newest first */
let tail = [];
/** @type {{ offset: number, epoch: string } | undefined} where the next older page of the history begins */
let older;

/**
 * @param {Message[]} messages
 * @param {string} label
 */
function messageList(messages, label) {
  const items = messages.map(({ channel: origin, offset, time: at, text, bytes: size = 0, cut, note }) => {
    if (note !== undefined) return el('li.muted', {}, note);
    const link = origin !== undefined && el('a', { href: `#channels/${encodeURIComponent(origin)}`, tabindex: -1 }, el('bdi', {}, origin));
    const about = el('div.about', {}, el('span', {}, link, offset ? `#${offset}` : ''), el('time', {}, at ? time(at) : ''));
    const body = text === undefined ? el('span.muted', {}, `binary data, ${bytes(size)}`) : el('code', {}, text);
    return el('li', {}, about, body, text !== undefined && cut && el('span.muted', {}, ` … ${bytes(size)} in all`));
  });
  return el('ol.messages', { tabindex: 0, 'aria-label': label }, ...items);
}

function drawTail() {
  drawDue = false;
  if (!may('tail')) {
    update(byId('tail'), heading('Live tail'), scopeNote('history'));
    return;
  }
  const state = el(`span.pill.${tailState === 'live' ? 'ok' : 'idle'}`, {}, paused ? 'paused' : tailState);
  const list = tail.length > 0 ? messageList(tail, 'New messages') : el('p.empty', {}, 'New messages appear here.');
  update(byId('tail'), heading('Live tail', state, el('button', {}, paused ? 'Resume' : 'Pause')), list);
}

/** @param {Message} message */
function addToTail(message) {
  if (message.note !== undefined && tail[0]?.note === message.note) return;
  tail = [message, ...tail.slice(0, TAIL_MAX - 1)];
  if (!drawDue) requestAnimationFrame(drawTail);
  drawDue = true;
}

/**
 * Reads one response to its end, and returns why it ended.
 * @param {AbortSignal} signal
 * @returns {Promise<string>}
 */
async function readTail(signal) {
  const response = await post('tail', JSON.stringify({ channel }), signal);
  if (response.headers.get('Content-Type') === 'application/json') await resultOf(response); // an error
  const reader = /** @type {NonNullable<Response['body']>} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ; ) {
    const { value, done } = await reader.read();
    if (done || signal.aborted) return 'unavailable';
    const lines = (rest + value).split('\n');
    rest = lines.pop() ?? '';
    for (const item of lines.map((line) => JSON.parse(line))) {
      if (item.end !== undefined) return item.end;
      if (item.live) tailState = 'live';
      if (item.live) drawTail();
      else addToTail(item);
    }
  }
}

/** @param {AbortSignal} signal */
async function followTail(signal) {
  while (!signal.aborted) {
    const end = await readTail(signal).catch((error) => (error instanceof ApiError && error.code !== 503 ? error : 'unavailable'));
    if (signal.aborted) return;
    if (end instanceof ApiError) {
      update(byId('tail'), heading('Live tail'), el('p.empty', {}, end.message));
      return;
    }
    if (end === 'unavailable') tailState = 'reconnecting';
    if (end !== 'renew' || tail.length > 0 || document.hidden) addToTail({ note: ENDS[end] ?? 'The tail was interrupted here.' });
    drawTail();
    if (end !== 'renew') await sleep(RETRY_MS);
    await untilVisible();
  }
}

function restartTail() {
  following.abort();
  following = new AbortController();
  tailState = 'connecting';
  drawTail();
  if (may('tail') && !paused) followTail(following.signal);
}

/** @param {{ data?: unknown, b64data?: string, offset: number, time?: number }} publication */
function fromHistory({ data, b64data, offset, time: at }) {
  if (b64data !== undefined) return { offset, time: at, bytes: atob(b64data).length };
  const text = JSON.stringify(data);
  return { offset, time: at, text: text.slice(0, TEXT_MAX), cut: text.length > TEXT_MAX, bytes: new Blob([text]).size };
}

/** @param {typeof older} since */
export async function showHistory(since = undefined) {
  const asked = channel;
  let body = scopeNote('history');
  older = undefined;
  try {
    if (may('history')) {
      const { publications = [], epoch, more, gap } = await call('history', { channel, limit: PAGE, reverse: true, since });
      if (asked !== channel) return;
      const last = publications.at(-1)?.offset;
      if ((more || publications.length === PAGE) && last > 1) older = { offset: last, epoch };
      const none = el('p.empty', {}, since ? 'The history has no older messages.' : 'The history is empty.');
      /** @type {Message[]} */
      const messages = publications.map(fromHistory);
      // In a tree, the hole follows the last value, which is the oldest message. In Kafka it precedes them all.
      if (gap) messages.splice(channel.startsWith('@') ? -1 : messages.length, 0, { note: ENDS.gap });
      body = messages.length > 0 ? messageList(messages, 'History') : none;
    }
  } catch (error) {
    if (asked !== channel) return;
    body = el('p.empty', {}, error instanceof ApiError && error.code === NOT_AVAILABLE ? 'This namespace keeps no history.' : messageOf(error));
  }
  const buttons = [el('button', { value: 'newest' }, 'Newest'), el('button', { value: 'older', 'aria-disabled': String(!older) }, 'Older')];
  update(byId('history'), heading('History', ...(may('history') ? buttons : [])), body);
}

/** @param {string} name "": none */
export function showMessages(name) {
  following.abort();
  channel = name;
  tail = [];
  paused = false;
  update(byId('history'), heading('History'));
  if (name === '') return;
  restartTail();
}

export function initMessages() {
  onButton('history', (value) => (value === 'newest' ? showHistory() : older && showHistory(older)));
  onButton('tail', () => {
    paused = !paused;
    if (paused) addToTail({ note: 'The tail was paused here.' });
    restartTail();
  });
}
