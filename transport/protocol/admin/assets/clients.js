// The connections of the cluster or of one user, and disconnecting one of them.
import { call, may, messageOf, scopeNote } from './api.js';
import { byId, el, inputOf, onButton, onSubmit, table, update } from './dom.js';
import { count, number } from './format.js';

/** @typedef {{ user?: string, state?: { node?: string, address?: string, num_channels?: number, channels?: string[] } }} Connection */

const ROWS_MAX = 300;
const CHANNELS_MAX = 8;

let user = '';
let chosen = '';
/** @type {Map<string, Connection>} by the id of the client */
let connections = new Map();

/**
 * @param {string} level
 * @param {string} text
 */
function note(level, text) {
  update(byId('clients-note'), el(`span.${level}`, {}, text));
}

function draw() {
  const rows = [...connections].slice(0, ROWS_MAX).map(([client, { user: owner, state = {} }]) => {
    const names = (state.channels ?? []).slice(0, CHANNELS_MAX);
    const more = (state.num_channels ?? 0) - names.length;
    const links = names.map((name) => el('li', {}, el('a', { href: `#channels/${encodeURIComponent(name)}` }, el('bdi', {}, name))));
    return [
      el('code', {}, client),
      owner ? el('a', { href: `#clients/${encodeURIComponent(owner)}` }, el('bdi', {}, owner)) : el('span.muted', {}, 'anonymous'),
      state.node,
      state.address,
      el('ul.chips', {}, ...links, more > 0 && el('li.muted', {}, `${more} more`)),
      may('disconnect') && el('button.danger', { value: client, 'aria-label': `Disconnect ${client}` }, 'Disconnect'),
    ];
  });
  update(byId('connections'), rows.length > 0 && table(['Client', 'User', 'Peer', 'Address', 'Channels', ''], rows));
}

/** @param {string} name "": any user, or none */
export async function showClients(name) {
  user = inputOf('user-input').value = name;
  connections = new Map();
  draw();
  note('muted', 'Asking all peers…');
  if (!may('connections')) update(byId('clients-note'), scopeNote('connections'));
  if (!may('connections')) return;
  try {
    const result = await (name === '' ? call('some_clients') : call('connections', { user }));
    if (name !== user) return;
    connections = new Map(Object.entries(result.connections ?? {}));
    const total = connections.size + (result.omitted ?? 0);
    const shown = Math.min(connections.size, ROWS_MAX);
    const cut = shown < total ? ` The list is cut to ${number(shown)} of them.` : '';
    const hint = name === '' ? ' To find those of one user, enter the “sub” of that user’s token.' : '';
    note('muted', `${count(total, 'connection')}${result.partial ? ', but a peer did not answer' : ''}.${cut}${hint}`);
    draw();
  } catch (error) {
    if (name === user) note('down', messageOf(error));
  }
}

/** @param {string} client */
async function disconnect(client) {
  try {
    const { num_clients: ended = 0, partial } = await call('disconnect', { client });
    if (ended === 0 && partial) {
      note('down', 'A peer did not answer, so the client may still be connected. Try again.');
      return;
    }
    connections.delete(client);
    draw();
    note('ok', ended > 0 ? `Disconnected ${client}.` : `${client} had already gone.`);
    byId('clients-note').focus(); // the button now belongs to another client
  } catch (error) {
    note('down', messageOf(error));
  }
}

export function initClients() {
  const dialog = /** @type {HTMLDialogElement} */ (byId('confirm'));
  onSubmit('user-form', () => {
    const name = inputOf('user-input').value;
    if (name === user) showClients(name);
    else location.hash = `clients/${encodeURIComponent(name)}`;
  });
  onButton('connections', (client) => {
    chosen = client;
    const owner = connections.get(client)?.user;
    const whose = owner ? [' of ', el('bdi', {}, owner)] : [];
    update(byId('confirm-text'), el('code', {}, client), ...whose, ' is told not to reconnect.', owner && ' Its token stays valid.');
    dialog.returnValue = '';
    dialog.showModal();
  });
  dialog.addEventListener('close', () => dialog.returnValue === 'yes' && disconnect(chosen));
}
