// The connections of the cluster, of one user or of one device, and disconnecting one of them.
import { call, may, messageOf, scopeNote } from './api.js';
import { deviceTable, findDevices } from './device.js';
import { byId, chips, el, inputOf, link, onButton, onSubmit, table, update, userLink } from './dom.js';
import { count, number } from './format.js';

/** @typedef {{ user?: string, state?: { node?: string, address?: string, client_id?: string, num_channels?: number, channels?: string[] } }} Connection */

const ROWS_MAX = 300;
const CHANNELS_MAX = 8;

let searches = 0; // Only the latest search may show its result.
let chosen = '';
/** @type {Map<string, Connection>} by the id of the client */
let connections = new Map();
/** @type {import('./device.js').Device[]} */
let devices = [];

/**
 * @param {string} level
 * @param {string} text
 */
function note(level, text) {
  update(byId('clients-note'), el(`span.${level}`, {}, text));
}

/** @param {string} client */
const nameOf = (client) => connections.get(client)?.state?.client_id ?? client;

/** @param {string} client */
const buttonOf = (client) => may('disconnect') && el('button.danger', { value: client, 'aria-label': `Disconnect ${nameOf(client)}` }, 'Disconnect');

function draw() {
  const rows = [...connections].slice(0, ROWS_MAX).map(([client, { user, state = {} }]) => [
    state.client_id ? link('device', state.client_id) : el('code', {}, client),
    userLink(user),
    state.node,
    state.address,
    chips((state.channels ?? []).slice(0, CHANNELS_MAX).map((name) => link('channels', name)), state.num_channels ?? 0),
    buttonOf(client),
  ]);
  const list = devices.length > 0 ? deviceTable(devices, buttonOf) : rows.length > 0 && table(['Client', 'User', 'Peer', 'Address', 'Channels', ''], rows);
  update(byId('connections'), list);
}

/**
 * @param {string} user
 * @param {string} id
 */
function beginSearch(user, id) {
  const search = ++searches;
  inputOf('user-input').value = user;
  inputOf('device-input').value = id;
  connections = new Map();
  devices = [];
  draw();
  note('muted', 'Asking all peers…');
  return () => search === searches;
}

/** @param {string} name "": any user, or none */
export async function showClients(name) {
  const isLatest = beginSearch(name, '');
  if (!may('connections')) update(byId('clients-note'), scopeNote('connections'));
  if (!may('connections')) return;
  try {
    const result = await (name === '' ? call('some_clients') : call('connections', { user: name }));
    if (!isLatest()) return;
    connections = new Map(Object.entries(result.connections ?? {}));
    const total = connections.size + (result.omitted ?? 0);
    const shown = Math.min(connections.size, ROWS_MAX);
    const cut = shown < total ? ` The list is cut to ${number(shown)} of them.` : '';
    const hint = name === '' ? ' To find those of one user, enter the “sub” of that user’s token.' : '';
    note('muted', `${count(total, 'connection')}${result.partial ? ', but a peer did not answer' : ''}.${cut}${hint}`);
    draw();
  } catch (error) {
    if (isLatest()) note('down', messageOf(error));
  }
}

/** @param {string} id */
export async function showDevice(id) {
  const isLatest = beginSearch('', id);
  const found = await findDevices(id, isLatest);
  if (!isLatest()) return;
  ({ devices } = found);
  for (const device of devices) if (device.client) connections.set(device.client, device);
  const hint = devices.length === 0 ? 'The id must match exactly. A clean session ends with its connection.' : '';
  note('muted', `Found ${count(devices.length, 'device')}. ${found.notes || hint}`);
  draw();
}

/** @param {string} client */
async function disconnect(client) {
  const name = nameOf(client);
  try {
    const { num_clients: ended = 0, partial } = await call('disconnect', { client });
    if (ended === 0 && partial) {
      note('down', 'A peer did not answer, so the client may still be connected. Try again.');
      return;
    }
    connections.delete(client);
    devices = devices.filter((device) => device.client !== client);
    draw();
    note('ok', ended > 0 ? `Disconnected ${name}.` : `${name} had already gone.`);
    byId('clients-note').focus(); // the button now belongs to another client
  } catch (error) {
    note('down', messageOf(error));
  }
}

export function initClients() {
  const dialog = /** @type {HTMLDialogElement} */ (byId('confirm'));
  for (const [field, view, show] of /** @type {const} */ ([['user', 'clients', showClients], ['device', 'device', showDevice]]))
    onSubmit(`${field}-form`, () => {
      const [name, before] = [inputOf(`${field}-input`).value, location.hash];
      location.hash = `${view}/${encodeURIComponent(name)}`;
      if (location.hash === before) show(name);
    });
  onButton('connections', (client) => {
    chosen = client;
    const { user: owner, state } = connections.get(client) ?? {};
    const whose = owner ? [' of ', el('bdi', {}, owner)] : [];
    if (state?.client_id) update(byId('confirm-text'), el('bdi', {}, state.client_id), ...whose, ' loses its connection, and may connect again.');
    else update(byId('confirm-text'), el('code', {}, client), ...whose, ' is told not to reconnect.', owner && ' Its token stays valid.');
    dialog.returnValue = '';
    dialog.showModal();
  });
  dialog.addEventListener('close', () => dialog.returnValue === 'yes' && disconnect(chosen));
}
