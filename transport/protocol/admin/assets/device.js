// Joins the sessions and the connections of one MQTT client id.
import { call, may, messageOf } from './api.js';
import { chips, el, table, userLink } from './dom.js';
import { age, count, time, words } from './format.js';

/**
 * @typedef {{ user: string, node?: string, offline_s?: number, expiry_s?: number, owed?: number, behind_s?: number,
 *   left_ms?: number, left_reason?: string, filters: string[], num_filters: number }} Session
 * @typedef {{ session?: Session, client?: string } & import('./clients.js').Connection} Device
 */

const DEVICES_MAX = 100;
const FILTERS_MAX = 50;

/**
 * Several users may have the same id. The notes say what the result may lack.
 * @param {string} id
 * @param {() => boolean} isWanted
 */
export async function findDevices(id, isWanted) {
  /** @type {Map<string, Device>} by user */
  const found = new Map();
  const searches = {
    async connections() {
      const { connections, partial } = await call('connections', { client_id: id });
      for (const [client, { user, state }] of Object.entries(connections)) found.set(user, { ...found.get(user), user, client, state });
      return partial && 'A peer did not answer.';
    },
    async sessions() {
      let page;
      do {
        page = await call('sessions', { client_id: id, cursor: page?.cursor });
        for (const s of page.sessions) found.set(s.user, { ...found.get(s.user), user: s.user, session: s });
      } while (page.cursor && found.size <= DEVICES_MAX && isWanted());
    },
  };
  const notes = await Promise.all(Object.entries(searches).map(([name, search]) =>
    may(name) ? search().catch((error) => `The ${name} are missing (${messageOf(error)}).`) : `To see ${name}, use a key with that scope.`));
  if (found.size > DEVICES_MAX) notes.push('The list is cut.');
  return { devices: [...found.values()].slice(0, DEVICES_MAX), notes: notes.filter(Boolean).join(' ') };
}

/** @param {Device} device */
function filtersOf({ session, state }) {
  const stored = session?.filters ?? [];
  // The store has only the shares of a clean session. Its peer names each share by the bare filter.
  const live = session?.expiry_s ? [] : (state?.channels ?? []).map((name) => name.slice(name.indexOf(':') + 1));
  for (const share of stored) {
    const at = live.indexOf(share.replace(/^\$share\/[^/]*\//, ''));
    if (at >= 0) live.splice(at, 1);
  }
  const items = [...stored, ...live].slice(0, FILTERS_MAX).map((filter) => el('bdi', {}, filter));
  return items.length > 0 ? chips(items, Math.max(session?.num_filters ?? 0, state?.num_channels ?? 0)) : '–';
}

const lines = (first = '–', second = '') => el('div', {}, first, el('div.muted', {}, second));

/**
 * @param {Device[]} devices
 * @param {(client: string) => Element | false} buttonOf
 */
export function deviceTable(devices, buttonOf) {
  return table(['User', 'State', 'Peer', 'Session', 'Filters', 'Backlog', 'Last left', ''], devices.map((device) => {
    const { user, session: s, client, state } = device;
    const peer = state?.node ?? s?.node;
    return [
      userLink(user),
      peer ? el('span.pill.ok', {}, 'connected') : el('span.pill.idle', {}, `absent for ${age(s?.offline_s ?? 0)}`),
      lines(peer, state?.address),
      s?.expiry_s ? lines('persistent', `expiry ${age(s.expiry_s)}`) : s ? 'clean' : '–',
      filtersOf(device),
      s?.owed ? lines(count(s.owed, 'message'), `${age(s.behind_s ?? 0)} behind`) : s ? 'none' : '–',
      s?.left_ms ? lines(time(s.left_ms), words(s.left_reason ?? '')) : '–',
      client && buttonOf(client),
    ];
  }));
}
