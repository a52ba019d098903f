// /metrics of live peers, and what operators get with it: deploy/alerts.yaml, deploy/grafana.json and
// docs/reference/metrics.md speak of metrics that exist. promtool has the say about form and rules.
// `node metrics.mjs --write` writes the tables of docs/reference/metrics.md anew.
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dunlin } from '../lib/env.mjs';
import { eventStream, request } from '../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { promtool } from '../lib/promtool.mjs';
import { until } from '../lib/wait.mjs';

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../../..');
const read = (path) => readFileSync(join(root, path), 'utf8');
// With a Kafka that is not there: its metrics are, and nothing else suffers.
const cluster = await startCluster({
  extra: [
    ...['kafka.brokers=127.0.0.1:1', 'kafka.topics=prices', 'namespaces.@mqtt.allow_wildcards=true'],
    ...['mqtt.namespace=@mqtt', 'mqtt.listen=none', 'mqtt.to_kafka.all.filter=#', 'mqtt.to_kafka.all.topic=all'],
  ].flatMap((setting) => ['--set', setting]),
});
const [n1, n2, n3] = cluster.peers;
const metrics = async (peer) =>
  (await request(`${peer.admin ?? peer.url}/metrics`, { agent: false })).text;

/** The value of a sample; undefined if there is none. */
function value(text, sample) {
  const line = text.split('\n').find((l) => l.startsWith(`${sample} `));
  return line === undefined ? undefined : Number(line.slice(sample.length + 1));
}

/** In the order of the answer. */
function families(text) {
  const found = [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$/gm)];
  return found.map(([, name, help, type]) => ({ name, help, type }));
}

function tableOf(list) {
  const rows = list.map(
    ({ name, type, help }) => `| \`${name}\` | ${type} | ${help.replaceAll('|', '\\|')} |`,
  );
  return ['| metric | type | meaning |', '|---|---|---|', ...rows].join('\n');
}

const DOC = 'docs/reference/metrics.md';
const TABLE = /\| metric \| type \| meaning \|\n(?:\|.*\n)+/g;

story('promtool finds no fault in the answer', async () => {
  assert.equal(promtool(['check', 'metrics'], await metrics(n1)), '');
});

story('docs/reference/metrics.md has every metric with its meaning', async () => {
  const all = families(await metrics(n1));
  const want = [false, true].map((ofRoutes) => `${tableOf(all.filter(({ name }) => name.startsWith('dunlin_route_') === ofRoutes))}\n`);
  if (process.argv.includes('--write')) {
    let i = 0;
    writeFileSync(join(root, DOC), read(DOC).replace(TABLE, () => want[i++]));
  }
  assert.deepEqual(read(DOC).match(TABLE), want, 'run tests/e2e/ops/metrics.mjs --write');
});

story('alerts and dashboard ask for metrics that exist', async () => {
  const known = new Set();
  for (const { name, type } of families(await metrics(n1)))
    for (const end of type === 'histogram' ? ['_bucket', '_sum', '_count'] : ['']) known.add(name + end);
  const asked = (text) => text.match(/\b(?:dunlin|process)_[a-z_]+/g) ?? [];
  const queries = JSON.parse(read('deploy/grafana.json')).panels.flatMap((panel) =>
    (panel.targets ?? []).map((target) => target.expr),
  );
  assert.ok(queries.length > 20);
  for (const name of [...queries.flatMap(asked), ...asked(read('deploy/alerts.yaml'))])
    assert.ok(known.has(name), `${name} is no metric`);
  // promtool reads the queries too, with Grafana's variables filled in.
  const plain = (q) => q.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'dunlin');
  const rules = queries.map((q, i) => ({ record: `panel:${i}`, expr: plain(q) }));
  const file = join(scratchDir(), 'panels.yaml');
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'panels', rules }] }));
  assert.match(promtool(['check', 'rules', file]), new RegExp(`${queries.length} rules found`));
});

story('alerts fire when they should, and not in a rolling restart', async () => {
  const test = join(scratchDir(), 'alerts.test.yaml');
  copyFileSync(join(root, 'deploy/alerts.yaml'), join(scratchDir(), 'alerts.yaml'));
  copyFileSync(join(root, 'tests/e2e/ops/alerts.test.yaml'), test);
  promtool(['check', 'rules', join(scratchDir(), 'alerts.yaml')]);
  promtool(['test', 'rules', test]);
  const anchors = read('docs/run/troubleshooting.md')
    .match(/^## .*$/gm)
    .map((title) => title.slice(3).toLowerCase().replace(/[^\w\s-]/g, '').replaceAll(' ', '-'));
  const runbooks = [...read('deploy/alerts.yaml').matchAll(/runbook: docs\/run\/troubleshooting.md#(.*)/g)];
  assert.equal(runbooks.length, read('deploy/alerts.yaml').match(/- alert:/g).length);
  for (const [, anchor] of runbooks) assert.ok(anchors.includes(anchor), `no section #${anchor}`);
});

story('a publish is timed, and a resume is counted', async () => {
  const count = async (sample) => value(await metrics(n1), sample);
  const publish = async () => {
    const res = await request(`${n1.url}/api/publish`, {
      method: 'POST',
      body: '{"channel":"a","data":1}',
    });
    return JSON.parse(res.text).result;
  };
  const { epoch, offset } = await publish();
  await publish();
  await until('both are timed', 5000, async () => {
    const text = await metrics(n1);
    const seconds = value(text, 'dunlin_publish_commit_seconds_sum');
    return value(text, 'dunlin_publish_commit_seconds_count') === 2 && seconds > 0 && seconds < 10;
  });
  const stream = eventStream(`${n1.url}/events/a`, {
    headers: { 'Last-Event-ID': `${epoch}:${offset}` },
  });
  await stream.opened;
  await until('it recovered', 5000, () => count('dunlin_recoveries_total{result="recovered"}'));
  stream.close();
});

story('without Kafka a peer serves, and says what is wrong', async () => {
  await until('Kafka is failing', 20_000, async () => (await n1.readyz()).json().kafka === 'failing');
  assert.equal((await n1.readyz()).json().ready, true);
  assert.equal(value(await metrics(n1), 'dunlin_kafka_failing'), 1);
  await n1.logged(/ kafka_down why=".*" remedy="start the brokers, or correct kafka.brokers/);
  const page = (await request(n1.admin, { agent: false })).text;
  assert.match(page, /<h2>kafka<\/h2>.*<td>failing<tr><td>why<td>[^<]+brokers/);
  const tool = run(dunlin, ['status', '--server', n1.admin]);
  assert.equal((await tool.exited).status, 0, tool.stderr);
  assert.match(tool.stdout, /^kafka: n2 cannot use Kafka \(.*brokers.*\); .* \[warning kafka_failing\]$/m);
});

story('a peer that is gone is missing, by name and cause', async () => {
  assert.equal(value(await metrics(n1), 'dunlin_peer_in_contact{peer="n3"}'), 1);
  await n3.kill();
  await until('n1 and n2 miss n3', 20_000, async () => {
    const texts = [await metrics(n1), await metrics(n2)];
    return texts.every((text) => value(text, 'dunlin_peer_in_contact{peer="n3",cause="dead"}') === 0);
  });
  const text = await metrics(n1);
  assert.equal(value(text, 'dunlin_peer_in_contact{peer="n2"}'), 1);
  const silent = (peer) => value(text, `dunlin_peer_silent_seconds{peer="${peer}",plane="replication"}`);
  assert.ok(silent('n3') > silent('n2'), `${silent('n3')} > ${silent('n2')}`);
  assert.equal(promtool(['check', 'metrics'], text), '');
});
