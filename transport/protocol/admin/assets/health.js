// The verdict at the top of the page, whether it is current, and the events that led to it.
import { byId, el, heading, update } from './dom.js';
import { duration, time, words } from './format.js';
import { conditionOf, dashboardOf, votersOf } from './peers.js';

/** @typedef {import('./feed.js').Cluster} Cluster */

const STALE_MS = 4000;

/** @type {Record<string, string>} */
const ICONS = { ok: 'M6 12.5l4 4 8-9', warning: 'M12 6v7.5M12 18v0', down: 'M7 7l10 10M17 7L7 17', stale: 'M12 6v6l4 3' };

/** @type {Record<string, [string, (names: string) => string]>} the level and the text of each type */
const EVENTS = {
  started: ['idle', (names) => `${names} started`],
  joined: ['ok', (names) => `${names} joined`],
  restarted: ['ok', (names) => `${names} restarted`],
  returned: ['ok', (names) => `${names} came back`],
  left: ['warning', (names) => `${names} stopped`],
  died: ['down', (names) => `${names} died`],
  voters: ['idle', (names) => `The voters are now ${names}`],
  majority_lost: ['down', () => 'The majority was lost'],
  majority_back: ['ok', () => 'The majority is back'],
  era: ['down', () => 'A new era began: messages may have been lost'],
};

/**
 * @param {string} level
 * @param {string} headline
 * @param {import('./dom.js').Child[]} lines
 * @param {import('./dom.js').Child} aside
 */
function drawVerdict(level, headline, lines, aside) {
  byId('health').className = level;
  update(
    byId('health'),
    el('svg.icon', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, el('path', { d: ICONS[level] })),
    el('div.verdict', {}, el('h1', { 'aria-live': 'polite' }, headline), ...lines),
    aside,
  );
}

/** @param {Cluster} cluster */
function showStale(cluster) {
  const server = cluster.via ?? cluster.name;
  const others = votersOf(cluster).filter((peer) => peer.name !== server && dashboardOf(peer));
  const links = others.map((peer) => el('li', {}, el('a', { href: dashboardOf(peer) }, `Open ${peer.name}`)));
  const lines = [
    el('p', {}, `${server} has not answered since ${time(cluster.at)}. Everything below is from then.`),
    el('p.remedy', {}, 'This page keeps trying. Any other peer shows the same cluster.'),
  ];
  drawVerdict('stale', 'This data is stale', lines, el('ul.voters', {}, ...links));
}

/**
 * A remedy has its commands between backticks.
 * @param {string} text
 */
const withCommands = (text) => text.split('`').map((part, i) => (i % 2 === 1 ? el('code', {}, part) : part));

/**
 * Findings in a row share their remedy. Without findings, the reason says that all is well.
 * @param {import('./feed.js').Health} health
 */
function findingLines({ findings = [], ...health }) {
  if (findings.length === 0) return [el('p', {}, health.reason)];
  return findings.flatMap(({ level, code, reason, remedy }, i) => [
    el('p', {}, `${reason} `, el(`span.pill.${level === 'notice' ? 'idle' : level}`, {}, code)),
    remedy !== findings[i + 1]?.remedy && el('p.remedy', {}, ...withCommands(`${remedy[0].toUpperCase()}${remedy.slice(1)}.`)),
  ]);
}

/** @param {Cluster | undefined} cluster */
export function showHealth(cluster) {
  if (cluster === undefined) {
    drawVerdict('stale', 'Waiting for data', [el('p', {}, 'This peer has not answered yet.')], false);
    return;
  }
  const age = Date.now() - cluster.at;
  const stale = age > STALE_MS;
  const { level, headline, edges = 0, edges_ready: ready } = cluster.health;
  document.body.classList.toggle('is-stale', stale);
  document.title = `${stale ? 'Stale' : headline} · Dunlin ${cluster.via ?? cluster.name}`;
  const freshness = stale ? `Stale for ${duration(Math.round(age / 1000) * 1000)}` : `Live from ${cluster.name}${cluster.via ? ` via ${cluster.via}` : ''}`;
  update(byId('freshness'), el(`span.pill.${stale ? 'warning' : 'ok'}`, {}, freshness));
  if (stale) {
    showStale(cluster);
    return;
  }
  const voters = votersOf(cluster).map((peer) => {
    const condition = conditionOf(peer);
    return el(`li.${condition.level}`, {}, el('b', {}, peer.name), el('span', {}, condition.text));
  });
  if (edges > 0 && !cluster.only_here)
    voters.push(el(`li.${ready === edges ? 'ok' : ready ? 'warning' : 'down'}`, {}, el('b', {}, 'Edges'), el('span', {}, `${ready} of ${edges}`)));
  const lines = [...findingLines(cluster.health), cluster.only_here && el('p.muted', {}, 'No voter answers this edge, so the figures lack the other edges.')];
  drawVerdict(level, headline, lines, el('ul.voters', {}, ...voters));
}

/** @param {Cluster} cluster */
export function showEvents({ events, name }) {
  const items = [...events].reverse().map(({ type, names = name, count = 0, at }) => {
    const [level, text] = EVENTS[type] ?? ['idle', () => words(type)];
    const who = count > 3 ? `${names.split(', ', 2).join(', ')} and ${count - 2} more` : names;
    return el(`li.${level}`, {}, el('span', { title: names }, text(who)), el('time', {}, time(at)));
  });
  update(byId('events'), heading('Events'), el('ol', { tabindex: 0, 'aria-label': 'Events, the newest first' }, ...items));
}
