// Each namespace's memory, and how far back its history reaches.
import { bar, byId, el, heading, table, update } from './dom.js';
import { bytes, duration, number } from './format.js';

/**
 * @param {import('./feed.js').Usage} usage
 * @param {number} total the bytes of all namespaces
 */
function rowOf(usage, total) {
  const limit = usage.bytes_max;
  const title = limit ? 'The bar is its share of its own max_memory.' : 'The bar is its share of all namespaces.';
  const reach = usage.reach_s === 0 ? 'under 1 s' : duration(usage.reach_s * 1000);
  return [
    el('span.name', {}, usage.namespace || el('span.muted', {}, 'default')),
    usage.source,
    number(usage.channels),
    number(usage.messages),
    number(usage.evicted),
    el('div.memory', { title }, bytes(usage.bytes), limit && el('span.muted', {}, ` of ${bytes(limit)}`), bar(usage.bytes / (limit ?? total))),
    usage.short ? el('span.pill.warning', {}, `${reach}, cut short`) : usage.messages > 0 ? reach : '–',
  ];
}

/** @param {import('./feed.js').Cluster} cluster */
export function showNamespaces({ name, history = [] }) {
  const used = history.filter(({ channels }) => channels > 0);
  const total = used.reduce((sum, usage) => sum + usage.bytes, 0);
  const columns = ['Namespace', 'Source', 'Channels#', 'Messages#', 'Evicted#', 'Memory', 'Reaches back'];
  byId('namespaces').hidden = used.length === 0;
  update(byId('namespaces'), heading('Namespaces', `${bytes(total)} at ${name}`), table(columns, used.map((usage) => rowOf(usage, total))));
}
