// The routes between MQTT and Kafka, as the peers report them.
import { byId, el, heading, table, update } from './dom.js';
import { age, number } from './format.js';

/** @typedef {{ name: string, way: string, holds?: boolean, lag?: number, losses?: number, loss_age_s?: number, stalled_s?: number, why?: string }} Route */

/** @param {Route & { holder: string }} route */
function rowOf({ name, way, holds, holder, lag = 0, losses = 0, loss_age_s = 0, stalled_s, why }) {
  if (!holds) return [el('span.name', {}, name), el('span.pill.warning', {}, 'no holder'), way, '–', '–', '–', '–'];
  return [
    el('span.name', {}, name),
    stalled_s ? el('span.pill.warning', { title: why }, `stalled for ${age(stalled_s)}`) : el('span.pill.ok', {}, 'running'),
    way,
    holder,
    number(lag),
    number(losses),
    losses > 0 ? `${age(loss_age_s)} ago` : '–',
  ];
}

/** @param {import('./feed.js').Cluster} cluster */
export function showRoutes({ peers }) {
  const all = peers.flatMap(({ name, report }) => (report?.routes?.at ?? []).map((route) => ({ ...route, holder: name })));
  // The last entry of a name stays, which is its holder's if there is one.
  const byName = new Map([...all, ...all.filter(({ holds }) => holds)].map((route) => [route.name, route]));
  const routes = [...byName.values()].sort((a, b) => a.name.localeCompare(b.name));
  const columns = ['Route', 'State', 'Way', 'Holder', 'Lag#', 'Losses#', 'Last loss'];
  byId('routes').hidden = routes.length === 0;
  update(byId('routes'), heading('Routes', 'between MQTT and Kafka'), table(columns, routes.map(rowOf)));
}
