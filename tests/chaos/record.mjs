// Writes a run into a Markdown page such as tests/chaos/README.md. A page has one section for each
// cluster size, with and without Kafka and --links. A run replaces its section, so the page holds no past runs.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, release, totalmem } from 'node:os';
import { dunlind } from '../e2e/lib/env.mjs';
import { FAULTS, possible, unmet } from './faults.mjs';
import { table } from './table.mjs';

const medianAndMax = ({ p50, max }, empty = '-') => (max === null ? empty : `${p50}/${max}`);

const COLUMNS = [
  ['kind of fault', (r) => r.fault],
  ['times injected', (r) => r.rounds],
  ['pause in publishing, ms (median/max)', (r) => medianAndMax(r.publish_gap_ms)],
  ['time until a client resumed, ms (median/max)', (r) => medianAndMax(r.resume_ms, 'no resume needed')],
  ['longest silence of a subscription, ms (median/max)', (r) => medianAndMax(r.stall_ms)],
  ['time until all peers were ready again, ms (median/max)', (r) => medianAndMax(r.ready_ms)],
];

function command({ peers, minutes, seed, rate, slackMs, only, kafka, uneven, together, edges, links, store, 'except-open': exceptOpen }) {
  const kinds = (only ?? []).map((kind) => ` --only ${kind}`).join('') + (exceptOpen ? ' --except-open' : '');
  const slack = slackMs > 0 ? ` --slack ${slackMs}` : '';
  return `scripts/chaos --peers ${peers} ${links ? `--links ${links}` : `--edges ${edges}`} --store ${store} --minutes ${minutes} --seed ${seed} --rate ${rate}${slack}${kafka ? ' --kafka' : ''}${uneven ? ' --uneven' : ''}${together ? ' --together' : ''}${kinds}`;
}

/** The faults that did not run, and those that this kernel could only imitate. */
function coverageLines(options, records) {
  const { can, kafka, leftOut: open } = options;
  const relevant = Object.keys(FAULTS)
    .filter((kind) => kafka || FAULTS[kind].needs !== 'kafka')
    .filter((kind) => unmet(kind, options) === undefined && !open.includes(kind));
  const untested = relevant.filter((kind) => !records.some((r) => r.fault === kind && r.rounds > 0));
  const imitated = relevant
    .filter((kind) => !untested.includes(kind) && possible(kind, can).what !== FAULTS[kind].what)
    .map((kind) => `${kind} (${possible(kind, can).what})`);
  return [
    ...(open.length > 0 ? [`- Left out, because they are known to fail: ${open.join(', ')}.`] : []),
    ...(untested.length > 0 ? [`- Not tested: ${untested.join(', ')}.`] : []),
    ...(imitated.length > 0 ? [`- The kernel lacks the network emulator netem, so these faults were injected by other means: ${imitated.join('; ')}.`] : []),
  ];
}

function cutOffLines(records) {
  const longest = (field) => Math.max(...records.map((r) => r[field]?.max ?? -1), -1);
  const [refused, unready] = [longest('refusal_ms'), longest('unready_ms')];
  if (refused < 0) return [];
  const ending = unready < 0 ? '' : `, and its \`/readyz\` returned 503 within ${unready} ms`;
  return [`- A peer cut off from the majority refused publishes within ${refused} ms${ending}.`];
}

const lossLine = (sum) =>
  `- A majority lost its memory ${sum.majority_losses} times; ${sum.lost_told} acknowledged messages were lost and ` +
  `${sum.again_told} repeated, and clients were told.`;

const kafkaLine = (sum) =>
  `- **Through Kafka, lost: ${sum.lost}. Duplicated: ${sum.duplicated}. Reordered: ${sum.reordered}. False reports: ` +
  `${sum.misled}.** Publishes acknowledged: ${sum.acked}; publishing gap: ${medianAndMax(sum.publish_gap_ms)} ms`;

function recordOf(run) {
  const { checker, report, options, broken, lagMs } = run;
  const sum = report.sum(run);
  const records = report.records(checker);
  const version = execFileSync(dunlind, ['--version'], { encoding: 'utf8' }).trim();
  const gib = (totalmem() / 2 ** 30).toFixed(0);
  const sentAway = records.reduce((total, r) => total + r.sent_away, 0);
  return [
    `- Command: \`${command(options)}\``,
    `- Binary: \`${version}\``,
    `- Machine: ${cpus().length} x ${cpus()[0].model.trim()}, ${gib} GiB, Linux ${release()}`,
    `- Faults injected: ${sum.faults}; messages acknowledged: ${sum.acked}; deliveries: ${sum.delivered}`,
    `- Besides those, MQTT publishes acknowledged: ${sum.mqtt_acked}; MQTT deliveries: ${sum.mqtt_delivered}`,
    `- **Lost: ${sum.lost}. Duplicated: ${sum.duplicated}. Reordered: ${sum.reordered}. False reports: ${sum.misled}.** Violations of the other requirements: ${sum.broken}.`,
    ...(run.kafka === undefined ? [] : [kafkaLine(run.kafka.sum())]),
    ...[...broken, ...checker.problems].map((line) => `- **Broken:** ${line}`),
    `- The run changed the voters ${sum.changes} times and cut the power ${sum.power_cuts} times. The cuts discarded ${sum.discarded_bytes} unsynced bytes.`,
    ...(sum.majority_losses === 0 ? [] : [lossLine(sum)]),
    ...cutOffLines(records),
    `- Client connections that ended although no fault was injected at their peer (client timeouts included): ${sentAway}.`,
    ...coverageLines(options, records),
    '',
    `The test harness (\`scripts/chaos\`) itself stalled for up to ${lagMs.toFixed(0)} ms, which can lengthen the times below.`,
    '',
    table(COLUMNS, records),
  ].join('\n');
}

/** Returns @page with @body as its section @title, which is added at the end if there is none. */
export function withSection(page, title, body) {
  const sections = page.split(/^(?=## )/m).map((section) => section.trimEnd()).filter(Boolean);
  const at = sections.findIndex((section) => section.split('\n')[0] === `## ${title}`);
  sections[at < 0 ? sections.length : at] = `## ${title}\n\n${body}`;
  return `${sections.join('\n\n')}\n`;
}

export function saveRecord(path, run) {
  const { peers, kafka, links } = run.options;
  const title = `${peers === 3 ? 'Three' : 'Five'} voters${kafka ? ' with Kafka' : ''}${links ? ', edges on uneven links' : ''}`;
  const page = existsSync(path) ? readFileSync(path, 'utf8') : '';
  writeFileSync(path, withSection(page, title, recordOf(run)));
}
