// The largest backlogs of MQTT sessions, and the largest users of the state.
import { call, may, messageOf, scopeNote } from './api.js';
import { bar, byId, el, heading, table, update } from './dom.js';
import { age, bytes, count, number } from './format.js';

/**
 * @typedef {object} Usage
 * @property {string} node
 * @property {number} owed_messages
 * @property {number} owed_bytes
 * @property {{ filter: string, messages: number, bytes: number, behind_s: number, subscribers: number }[]} backlogs
 * @property {{ filter: string, cause: string, ago_s: number }} [last_loss]
 * @property {number} state_bytes
 * @property {number} state_bytes_max
 * @property {{ user?: string, bytes: number, refused: boolean }[]} users
 */

let isAsking = false;

/** @param {import('./dom.js').Child[]} children */
const card = (...children) => el('section.card', {}, ...children);

/** @param {Usage} usage */
function backlogsOf({ node, owed_messages: messages, owed_bytes: total, backlogs, last_loss: loss }) {
  const rows = backlogs.map((it) => [el('bdi.name', {}, it.filter), number(it.subscribers), number(it.messages), bytes(it.bytes), age(it.behind_s)]);
  return card(
    heading('Largest backlogs', `${count(messages, 'message')}, ${bytes(total)} at ${node}`),
    rows.length > 0 ? table(['Filter', 'Subscribers#', 'Messages#', 'Memory#', 'Behind'], rows) : el('p.empty', {}, 'No message waits for an MQTT session.'),
    loss && el('p.warning', {}, '“', el('bdi', {}, loss.filter), `” last lost a message to ${loss.cause} ${age(loss.ago_s)} ago.`),
  );
}

/** @param {Usage} usage */
function usersOf({ state_bytes: total, state_bytes_max: limit, users }) {
  const rows = users.map(({ user, bytes: size, refused }) => [
    user ? el('bdi.name', {}, user) : el('span.muted', {}, user === '' ? 'anonymous' : 'values of no MQTT user'),
    el('div.memory', {}, bytes(size), bar(size / limit)),
    refused ? el('span.pill.warning', {}, 'refused') : 'allowed',
  ]);
  return card(
    heading('Largest users of the state', `${bytes(total)} of ${bytes(limit)}`),
    rows.length > 0 ? table(['User', 'Memory', 'Growth'], rows) : el('p.empty', {}, 'There are no sessions or last values.'),
  );
}

export async function showSessions() {
  if (!may('sessions_usage')) update(byId('sessions'), card(scopeNote('sessions_usage')));
  if (!may('sessions_usage') || isAsking) return;
  isAsking = true;
  try {
    const usage = await call('sessions_usage');
    update(byId('sessions'), backlogsOf(usage), usersOf(usage));
  } catch (error) {
    update(byId('sessions'), card(el('p.empty', {}, messageOf(error))));
  } finally {
    isAsking = false;
  }
}
