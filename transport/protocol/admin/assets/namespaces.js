// Each namespace's memory, and how far back its history reaches.
import { bar, byId, el, heading, table, update } from './dom.js';
import { age, bytes, number } from './format.js';

/**
 * @param {import('./feed.js').Usage} usage
 * @param {number} [storeMax] store.max_memory, which does not limit Kafka's namespaces
 */
function rowOf(usage, storeMax) {
  const limit = usage.bytes_max ?? (usage.source === 'cluster' ? storeMax : undefined);
  const title = limit && `The limit is ${usage.bytes_max ? 'its own ' : 'store.'}max_memory.`;
  const reach = age(usage.reach_s);
  return [
    el('span.name', {}, usage.namespace || el('span.muted', {}, 'default')),
    usage.source,
    number(usage.channels),
    number(usage.messages),
    number(usage.evicted),
    el('div.memory', { title }, bytes(usage.bytes), limit && el('span.muted', {}, ` of ${bytes(limit)}`), limit && bar(usage.bytes / limit)),
    usage.short ? el('span.pill.warning', {}, `${reach}, cut short`) : usage.messages > 0 ? reach : '–',
  ];
}

/** @param {import('./feed.js').Cluster} cluster */
export function showNamespaces({ name, peers, history }) {
  const used = history.filter(({ channels }) => channels > 0);
  const total = used.reduce((sum, usage) => sum + usage.bytes, 0);
  const storeMax = peers.find((peer) => peer.name === name)?.report?.figures?.store_max;
  const columns = ['Namespace', 'Source', 'Channels#', 'Messages#', 'Evicted#', 'Memory', 'Reaches back'];
  byId('namespaces').hidden = used.length === 0;
  update(byId('namespaces'), heading('Namespaces', `${bytes(total)} at ${name}`), table(columns, used.map((usage) => rowOf(usage, storeMax))));
}
