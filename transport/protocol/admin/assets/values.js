// The last values that a prefix or pattern selects, and removing them.
import { call, may, messageOf, scopeNote } from './api.js';
import { byId, el, inputOf, link, onButton, onSubmit, table, update } from './dom.js';
import { count } from './format.js';

/** @typedef {{ channel: string, data?: unknown, b64data?: string, time?: number }} Value */
/** @typedef {{ channel?: string, prefix?: string, pattern?: string }} Selection */

const PAGE_ROWS = 100;
const REMOVE_LIMIT = 1000;
const DATA_CHARS_MAX = 200;

/** Each search has its own object, so that a late reply to an earlier one is dropped. */
let search = { text: '', cursor: '', values: /** @type {Value[]} */ ([]) };
/** @type {Selection} what the dialog asks about */
let chosen = {};

/**
 * @param {string} text
 * @returns {Selection}
 */
function selectionOf(text) {
  return /(^|[:/])[+#](\/|$)/.test(text) ? { pattern: text } : { prefix: text };
}

/**
 * @param {string} level
 * @param {string} text
 */
function note(level, text) {
  update(byId('values-note'), el(`span.${level}`, {}, text));
}

function draw() {
  const rows = search.values.map(({ channel, data, b64data, time }) => {
    const text = b64data === undefined ? JSON.stringify(data) : `base64:${b64data}`;
    return [
      link('channels', channel),
      el('code', {}, text.length > DATA_CHARS_MAX ? `${text.slice(0, DATA_CHARS_MAX)}…` : text),
      time && new Date(time).toLocaleString(),
      may('values_remove') && el('button.danger', { value: channel, 'aria-label': `Remove the value of ${channel}` }, 'Remove'),
    ];
  });
  update(byId('value-list'), rows.length > 0 && table(['Channel', 'Value', 'Published', ''], rows));
  byId('values-next').hidden = search.cursor === '';
  byId('values-remove').hidden = rows.length === 0 || !may('values_remove');
}

/**
 * @param {string} text a prefix or pattern; "": none has been entered
 * @param {string} cursor
 */
export async function showValues(text, cursor = '') {
  const own = (search = { text, cursor: '', values: /** @type {Value[]} */ ([]) });
  inputOf('values-input').value = text;
  draw();
  note('muted', text === '' ? 'Enter how the channels’ names begin, with their namespace, or a pattern with + or #.' : 'Searching…');
  if (!may('values')) update(byId('values-note'), scopeNote('values'));
  if (!may('values') || text === '') return;
  try {
    let page = { values: [], cursor, warning: '' };
    do {
      page = await call('values', { ...selectionOf(text), cursor: page.cursor, limit: PAGE_ROWS - own.values.length });
      if (own !== search) return;
      own.values.push(...page.values);
    } while (page.cursor && own.values.length < PAGE_ROWS);
    own.cursor = page.cursor ?? '';
    const where = cursor || own.cursor ? ' on this page' : '';
    note('muted', `${count(own.values.length, 'value')}${where}${page.warning ? `; ${page.warning}` : ''}.`);
    draw();
  } catch (error) {
    if (own === search) note('down', messageOf(error));
  }
}

/**
 * Returns the number of values with the peer's warning, or undefined after it has shown an error.
 * @param {Selection} selection
 * @param {boolean} dryRun
 */
async function removePages(selection, dryRun) {
  let total = 0;
  let warning = '';
  try {
    for (let cursor = ''; cursor !== undefined; ) {
      note('muted', `${dryRun ? 'Counted' : 'Removed'} ${count(total, 'value')} so far…`);
      const page = await call('values_remove', { ...selection, cursor, limit: REMOVE_LIMIT, dry_run: dryRun, all: true });
      total += page.channels.length;
      cursor = page.cursor;
      if (page.warning && page.channels.length > 0) warning = ` Warning: ${page.warning}.`;
    }
    return { total, warning };
  } catch (error) {
    note('down', `${dryRun || total === 0 ? '' : `Stopped after ${count(total, 'value')}: `}${messageOf(error)}`);
    return undefined;
  }
}

/**
 * @param {HTMLDialogElement} dialog
 * @param {Selection} selection
 */
async function askToRemove(dialog, selection) {
  const own = search;
  const counted = await removePages(selection, true);
  if (counted === undefined || own !== search || dialog.open) return;
  const { total, warning } = counted;
  const [[kind, text]] = Object.entries(selection);
  chosen = selection;
  note('muted', `The ${kind} has ${count(total, 'value')}.`);
  update(byId('remove-title'), `Remove ${count(total, 'value')}?`);
  const effect = ', and cannot be undone. In a Kafka namespace, it deletes the keys for all consumers of the topic.';
  update(byId('remove-text'), `This removes every last value of the ${kind} `, el('code', {}, text), effect + warning);
  dialog.returnValue = '';
  dialog.showModal();
}

/** @param {Selection} selection */
async function remove(selection) {
  const own = search;
  const total = (await removePages(selection, false))?.total;
  if (total === undefined) return;
  // A new search could still find the values of a Kafka topic, until the peer has read their tombstones.
  own.values = own.values.filter(({ channel }) => selection.channel !== undefined && channel !== selection.channel);
  if (selection.channel === undefined) own.cursor = '';
  draw();
  note('ok', `Removed ${count(total, 'value')}.`);
  byId('values-note').focus();
}

export function initValues() {
  const dialog = /** @type {HTMLDialogElement} */ (byId('remove'));
  onSubmit('values-form', () => {
    const text = inputOf('values-input').value;
    if (text === search.text) showValues(text);
    else location.hash = `values/${encodeURIComponent(text)}`;
  });
  onButton('values-next', () => showValues(search.text, search.cursor));
  onButton('values-remove', () => askToRemove(dialog, selectionOf(search.text)));
  onButton('value-list', (channel) => askToRemove(dialog, { channel }));
  dialog.addEventListener('close', () => dialog.returnValue === 'yes' && remove(chosen));
}
