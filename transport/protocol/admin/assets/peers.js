// The peers, the edges, and the groups by their primary.
import { bar, byId, el, heading, onButton, table, update } from './dom.js';
import { bytes, compact, count, duration, number, shorten, words } from './format.js';

/** @typedef {import('./feed.js').Peer} Peer */
/** @typedef {import('./feed.js').Cluster} Cluster */

const COLOURS = 7;
const LOST_NAME_MAX = 16;
const TROUBLED_EDGES_MAX = 10;
const SHORT_LABEL_MAX = 10; // characters of a peer's name and zone, with which its row fits beside the groups
let listAllEdges = false;

/** @param {Cluster} cluster */
export function votersOf(cluster) {
  return cluster.peers.filter(({ role }) => role === 'voter');
}

/**
 * @param {Cluster} cluster
 * @param {string | undefined} name
 */
function colourOf(cluster, name) {
  const index = votersOf(cluster).findIndex((voter) => voter.name === name);
  return index < 0 ? 'no-colour' : `colour-${index % COLOURS}`;
}

/**
 * @param {Peer} peer
 * @returns {{ level: 'ok' | 'warning' | 'down' | 'idle', text: string }}
 */
export function conditionOf({ role, state, missing, report }) {
  if (state === 'left') return { level: role === 'voter' ? 'down' : 'idle', text: 'stopped' };
  if (missing !== undefined) return { level: missing === 'starting' ? 'warning' : 'down', text: words(missing) };
  if (state !== 'alive') return { level: state === 'suspect' ? 'warning' : 'down', text: state };
  if (report === undefined) return { level: 'idle', text: 'no report' };
  if (report.code === 'draining') return { level: role === 'voter' ? 'warning' : 'idle', text: 'stopping' };
  if (!report.ready) return { level: 'warning', text: words(report.code ?? 'not ready') };
  if (report.drained) return { level: 'idle', text: report.clients > 0 ? 'draining' : 'drained' };
  return report.kafka?.state === 'failing' ? { level: 'warning', text: 'Kafka fails' } : { level: 'ok', text: 'ready' };
}

/** @param {Peer} peer */
export function dashboardOf({ report }) {
  return report?.admin !== undefined && /^[\w.:[\]-]+$/.test(report.admin) ? `http://${report.admin}/` : undefined;
}

/** @param {Peer} peer */
function memoryOf({ report }) {
  const used = Math.max(report?.figures?.store ?? 0, report?.edge?.cache_bytes ?? 0);
  const max = report?.figures?.store_max;
  return max === undefined ? undefined : { used, max, share: used / max };
}

/** @param {Peer} peer */
function memoryCell(peer) {
  const memory = memoryOf(peer);
  if (memory === undefined) return '–';
  const title = `Messages, against their limit. The process has ${bytes(peer.report?.figures?.resident ?? 0)}.`;
  const text = [bytes(memory.used), el('span.muted', {}, ` of ${bytes(memory.max)}`)];
  return el('div.memory', { title }, ...text, bar(memory.share, memory.share > 0.9 ? 'warning' : 'plain'));
}

/** @param {Peer} peer */
function diskCell({ report }) {
  if (report?.disk === undefined) return '–';
  const { unused, bytes: used = 0, free_bytes: free = 0, aside_bytes: aside = 0, sync_ms: sync = 0 } = report.disk;
  if (unused) return el('span.muted', { title: unused }, 'not in use');
  return el('div.disk', {}, bytes(used), el('span.muted', {}, `, ${bytes(free)} free`), el('div.muted', {}, `sync ${duration(sync)}`),
    aside > 0 && el('span.pill.warning', {}, `${bytes(aside)} set aside`));
}

/**
 * @param {Cluster} cluster
 * @param {Peer} peer
 */
function linksCell(cluster, { name, role, report }) {
  if (report === undefined) return '–';
  if (role === 'edge') {
    const { voter, behind_ms: behind = 0 } = report.edge ?? {};
    return voter ? `${voter}, ${duration(behind)} behind` : el('span.down', {}, 'no voter');
  }
  const others = votersOf(cluster).filter((voter) => voter.name !== name);
  const lost = Object.entries(report.missing ?? {});
  if (others.length === 0) return '–';
  const title = lost.map(([voter, cause]) => `${voter}: ${words(cause)}`).join(', ');
  const text = `${others.length - lost.length} of ${others.length}`;
  if (lost.length === 0) return el('span.links', {}, text);
  const labels = shorten([...lost.map(([voter]) => voter), name], LOST_NAME_MAX).slice(0, -1);
  const names = labels.map((label, i) => (label === lost[i][0] ? label : `…${label}`));
  return el('span.down', { title }, el('span.links', {}, text), el('span.lost', {}, `lost ${names.join(', ')}`));
}

/**
 * @param {Cluster} cluster
 * @param {Peer[]} peers
 */
function peerTable(cluster, peers) {
  const hasDisk = peers.some(({ report }) => report?.disk !== undefined);
  const columns = ['Peer', 'State', 'Role', 'Zone', 'Version', 'Clients#', 'Memory', ...(hasDisk ? ['Disk'] : []), 'Links'];
  const rows = peers.map((peer) => {
    const { name, role, zone, report } = peer;
    const { level, text } = conditionOf(peer);
    const href = name === (cluster.via ?? cluster.name) ? undefined : dashboardOf(peer);
    const swatch = el(`i.swatch.${colourOf(cluster, role === 'edge' ? report?.edge?.voter : name)}`);
    return [
      el('span.name', {}, swatch, el(href ? 'a' : 'span', { href }, name)),
      el(`span.pill.${level}`, {}, text),
      role,
      zone ?? '–',
      report ? el('span', { title: `commit ${report.commit ?? 'unknown'}, up for ${duration(report.uptime_s * 1000)}` }, report.version.replace(/^dunlin /, '')) : '–',
      report ? number(report.clients) : '–',
      memoryCell(peer),
      ...(hasDisk ? [diskCell(peer)] : []),
      linksCell(cluster, peer),
    ];
  });
  const troubles = peers.flatMap(({ name, report }) => [report?.reason, report?.kafka?.why].filter(Boolean).map((why) => `${name}: ${why}`));
  return el('div', {}, table(columns, rows), ...troubles.map((text) => el('p.muted.note', {}, text)));
}

/** @param {Cluster} cluster */
function showEdges(cluster) {
  const edges = cluster.peers.filter(({ role }) => role === 'edge');
  edges.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  byId('edges').hidden = edges.length === 0;
  const labels = shorten(edges.map(({ name }) => name), 8);
  const tiles = edges.map((peer, i) => {
    const { level, text } = conditionOf(peer);
    const detail = level === 'ok' ? compact(peer.report?.clients ?? 0) : text;
    const title = [peer.name, peer.zone, text, peer.report && count(peer.report.clients, 'client')].filter(Boolean).join(', ');
    const colour = colourOf(cluster, peer.report?.edge?.voter);
    return el(`li.${level}`, { title }, el('b', {}, labels[i] === peer.name ? peer.name : `…${labels[i]}`), el('span', {}, detail), bar(memoryOf(peer)?.share ?? 0, colour));
  });
  const troubled = edges.filter((peer) => ['warning', 'down'].includes(conditionOf(peer).level));
  const ready = edges.filter((peer) => conditionOf(peer).level === 'ok').length;
  const listed = listAllEdges ? edges : troubled.slice(0, TROUBLED_EDGES_MAX);
  const toggle = el('button', { value: 'toggle' }, listAllEdges ? 'Show tiles' : 'Show table');
  update(
    byId('edges'),
    heading('Edges', `${ready} of ${edges.length} ready`, toggle),
    !listAllEdges && el('ul.tiles', {}, ...tiles),
    !listAllEdges && el('p.muted.note', {}, 'Each tile has the clients of an edge, and its memory in the colour of its voter.'),
    listed.length > 0 && peerTable(cluster, listed),
  );
}

/**
 * The primary of each group, as the working voters report it.
 * @param {Peer[]} voters
 */
function primariesOf(voters) {
  const size = Math.max(0, ...voters.map(({ report }) => report?.figures?.groups ?? 0)) || 64;
  const working = voters.filter(({ missing, report }) => missing === undefined && report?.ready);
  return Array.from({ length: size }, (_, group) =>
    working.find(({ report }) => (parseInt(report?.figures?.leads?.[group >> 2] ?? '0', 16) >> (group & 3)) & 1),
  );
}

/** @param {Cluster} cluster */
function showGroups(cluster) {
  const voters = votersOf(cluster);
  const primaries = primariesOf(voters);
  const labels = shorten(voters.map(({ name }) => name), 2);
  // Reports are up to a second apart, so a group that moves can be in none.
  const [vacantKind, vacantText] = cluster.health.level === 'down' ? ['vacant', 'no primary'] : ['no-colour', 'moving'];
  const cells = primaries.map((voter, group) => {
    const title = `Group ${group}: ${voter?.name ?? vacantText}`;
    return el(`i.${voter ? colourOf(cluster, voter.name) : vacantKind}`, { title }, voter && labels[voters.indexOf(voter)]);
  });
  const shares = voters.map((voter) => ({ kind: colourOf(cluster, voter.name), name: voter.name, n: primaries.filter((p) => p === voter).length }));
  const vacant = primaries.filter((voter) => voter === undefined).length;
  if (vacant > 0) shares.push({ kind: vacantKind, name: vacantText, n: vacant });
  update(
    byId('groups'),
    heading('Groups', `${primaries.length}, by primary`),
    el('div.cells', { 'aria-hidden': 'true' }, ...cells),
    el('ul.legend', {}, ...shares.map(({ kind, name, n }) => el('li', {}, el(`i.swatch.${kind}`), name, ' ', el('b', {}, n)))),
  );
}

/**
 * Each peer counts its own clients, but each voter has all sessions.
 * @param {Cluster} cluster
 */
function mqttNote({ peers }) {
  const reports = peers.flatMap(({ report }) => report?.mqtt ?? []);
  const clients = reports.reduce((sum, mqtt) => sum + mqtt.clients, 0);
  const sessions = Math.max(0, ...reports.map((mqtt) => mqtt.sessions ?? 0));
  return reports.length > 0 && el('p.note', {}, el('b', {}, 'MQTT: '), `${count(clients, 'client')} connected, ${count(sessions, 'session')}`);
}

/** @param {Cluster} cluster */
export function showPeers(cluster) {
  const others = cluster.peers.filter(({ role }) => role !== 'voter' && role !== 'edge');
  const voters = votersOf(cluster);
  const edges = cluster.peers.length - voters.length - others.length;
  const summary = [count(voters.length, 'voter'), edges > 0 && count(edges, 'edge'), others.length > 0 && count(others.length, 'other')];
  const isLong = (/** @type {Peer} */ { name, zone = '', report }) => name.length + zone.length > SHORT_LABEL_MAX || report?.disk !== undefined;
  byId('cluster').classList.toggle('long-rows', [...voters, ...others].some(isLong));
  update(byId('peers'), heading('Peers', summary.filter(Boolean).join(', ')), peerTable(cluster, [...voters, ...others]), mqttNote(cluster));
  showGroups(cluster);
  showEdges(cluster);
}

/** @param {() => void} redraw */
export function initPeers(redraw) {
  onButton('edges', () => {
    listAllEdges = !listAllEdges;
    redraw();
  });
}
