// The last minutes of the whole cluster.
import { byId, el, update } from './dom.js';
import { WINDOW_MS } from './feed.js';
import { compact, duration, number, time, words } from './format.js';

/** @typedef {import('./feed.js').Sample} Sample */
/** @typedef {import('./feed.js').Cluster} Cluster */
/** @typedef {{ name: string, kind: string, of: (sample: Sample) => number | undefined }} Series */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {string} unit
 * @property {Series[]} series
 * @property {boolean} [bars] its values are counts: they are stacked, and the figure is their sum
 */
/** @typedef {{ from: number, span: number, samples: Sample[], marks: number[], pointed?: Sample }} Frame */

const WIDTH = 300;
const HEIGHT = 100;
const MINUTE_MS = 60_000;
const HOLE_MS = 3500; // samples further apart are not joined
const GAP_REASONS = ['expired', 'evicted', 'epoch_changed', 'unknown_position', 'unreadable', 'over_limit', 'not_allowed'];

/** @type {number | undefined} where the pointer is on the time axis, from 0 to 1 */
let pointer;

/**
 * @param {string} title
 * @param {string} unit
 * @param {Series['of']} of
 * @returns {Chart}
 */
function simple(title, unit, of) {
  return { title, unit, series: [{ name: title, kind: 'accent', of }] };
}

/** @param {Sample[]} samples */
function chartsOf(samples) {
  const reasons = GAP_REASONS.map((reason, i) => ({ name: words(reason), kind: `gap-${i}`, of: (/** @type {Sample} */ s) => s.gaps[reason] ?? 0 }));
  /** @type {Chart[]} */
  const charts = [
    simple('Publishes', '/s', (s) => s.publishes),
    simple('Deliveries', '/s', (s) => s.deliveries),
    simple('Connections', '', (s) => s.clients),
    {
      title: 'Commit latency',
      unit: 'ms',
      series: [
        { name: 'median', kind: 'accent', of: (s) => s.commit_p50_ms },
        { name: 'p99', kind: 'second', of: (s) => s.commit_p99_ms },
      ],
    },
    { title: 'Recoveries', unit: 'without loss', bars: true, series: [{ name: 'Recoveries', kind: 'good', of: (s) => s.recoveries }] },
    { title: 'Gaps', unit: 'told to clients', bars: true, series: reasons.filter(({ of }) => samples.some(of)) },
  ];
  if (samples.some((s) => s.kafka_lag !== undefined)) charts.push(simple('Kafka lag', 'records', (s) => s.kafka_lag));
  if (samples.some((s) => s.sync_ms !== undefined)) charts.push(simple('Disk sync', 'ms', (s) => s.sync_ms));
  return charts;
}

/** @param {(number | undefined)[]} values */
function sum(values) {
  return values.reduce((/** @type {number} */ total, value) => total + (value ?? 0), 0);
}

/**
 * A round number above all values.
 * @param {Chart} chart
 * @param {Sample[]} samples
 */
function topOf({ series, bars }, samples) {
  const values = samples.map((s) => series.map(({ of }) => of(s) ?? 0));
  const max = Math.max(1, ...values.map((row) => (bars ? sum(row) : Math.max(...row)) * 1.1));
  const power = 10 ** Math.floor(Math.log10(max));
  return power * ([1, 2, 3, 4, 5, 6, 8].find((step) => step * power >= max) ?? 10);
}

/**
 * @param {Frame} frame
 * @param {number} at
 */
function xOf({ from, span }, at) {
  return (((at - from) / span) * WIDTH).toFixed(1);
}

/**
 * @param {Series} series
 * @param {Frame} frame
 * @param {number} top
 */
function linePaths({ kind, of }, frame, top) {
  /** @type {string[][][]} */
  const runs = [];
  let last = -Infinity;
  for (const sample of frame.samples) {
    const value = of(sample);
    if (value === undefined) continue;
    if (sample.at - last > HOLE_MS) runs.push([]);
    runs[runs.length - 1].push([xOf(frame, sample.at), (HEIGHT * (1 - value / top)).toFixed(1)]);
    last = sample.at;
  }
  const line = runs.map((run) => `M${run.join('L')}h0`).join('');
  const area = runs.map((run) => `M${run[0][0]},${HEIGHT}L${run.join('L')}V${HEIGHT}Z`).join('');
  return [el(`path.area.${kind}`, { d: area }), el(`path.line.${kind}`, { d: line })];
}

/**
 * @param {Series[]} series
 * @param {Frame} frame
 * @param {number} top
 */
function barPaths(series, frame, top) {
  const width = Math.max(2, (WIDTH * 800) / frame.span).toFixed(1);
  return series.map(({ kind, of }, i) => {
    const bars = frame.samples.filter(of).map((sample) => {
      const below = sum(series.slice(0, i).map((lower) => lower.of(sample)));
      const height = Math.max(3, (HEIGHT * (of(sample) ?? 0)) / top).toFixed(1);
      return `M${xOf(frame, sample.at)},${(HEIGHT * (1 - below / top)).toFixed(1)}v-${height}h-${width}v${height}Z`;
    });
    return el(`path.bars.${kind}`, { d: bars.join('') });
  });
}

/**
 * @param {Chart} chart
 * @param {Frame} frame
 */
function drawChart(chart, frame) {
  const { title, unit, series, bars } = chart;
  const { samples, pointed } = frame;
  const top = topOf(chart, samples);
  const current = pointed ?? samples.at(-1);
  const values = series.map(({ of }) => (bars && !pointed ? sum(samples.map(of)) : current && of(current)));
  const show = (/** @type {number | undefined} */ value) => (value === undefined ? '–' : number(value));
  const vertical = (/** @type {string} */ kind, /** @type {number} */ at) => el(`path.${kind}`, { d: `M${xOf(frame, at)},0V${HEIGHT}` });
  const named = series.length > 1 || series[0]?.name !== title;
  const legend = named ? series.map(({ name, kind }, i) => el('li', {}, el(`i.swatch.${kind}`), name, ' ', el('b', {}, show(values[i])))) : [];
  const drawing = el(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `${title} over time` },
    el('path.grid', { d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0,${y}H${WIDTH}`).join('') }),
    ...(bars ? barPaths(series, frame, top) : series.flatMap((one) => linePaths(one, frame, top))),
    ...frame.marks.map((at) => vertical('mark', at)),
    pointed && vertical('pointer', pointed.at),
  );
  return el(
    'div.card.chart',
    {},
    el('h2', {}, title),
    el('div.figure', {}, el('b', {}, show(bars ? sum(values) : values[0])), el('span.muted', {}, unit)),
    el('div.plot', {}, el('span.scale', {}, compact(top)), drawing),
    el('div.axis', {}, el('span', {}, `${duration(frame.span)} ago`), el('span', {}, pointed ? time(pointed.at) : 'now')),
    legend.length > 0 && el('ul.legend', {}, ...legend),
  );
}

/** @param {Cluster} cluster */
export function showCharts({ samples, events }) {
  const end = samples.at(-1)?.at ?? Date.now();
  const span = Math.min(WINDOW_MS, Math.max(MINUTE_MS, end - (samples[0]?.at ?? end)));
  const from = end - span;
  const marks = events.filter(({ type, voter, at }) => voter && at >= from && (type === 'died' || type === 'left')).map(({ at }) => at);
  const wanted = pointer === undefined ? Infinity : from + pointer * span;
  const pointed = samples.find(({ at }) => Math.abs(at - wanted) <= 600);
  const charts = chartsOf(samples);
  byId('charts').dataset.count = String(charts.length);
  update(byId('charts'), ...charts.map((chart) => drawChart(chart, { from, span, samples, marks, pointed })));
}

/** @param {() => void} redraw */
export function initCharts(redraw) {
  /** @param {PointerEvent} event */
  const point = (event) => {
    const plot = event.type === 'pointermove' ? /** @type {Element} */ (event.target).closest('.plot') : null;
    const box = plot?.getBoundingClientRect();
    const next = box && (event.clientX - box.left) / box.width;
    if (next === pointer) return;
    pointer = next;
    redraw();
  };
  byId('charts').addEventListener('pointermove', point);
  byId('charts').addEventListener('pointerleave', point);
}
