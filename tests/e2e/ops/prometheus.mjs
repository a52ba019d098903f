// A real Prometheus scrapes a cluster through the death of one voter and then of a majority. deploy/alerts.yaml and
// the queries of deploy/grafana.json run as they stand, so this takes as long as the alerts wait: seven minutes.
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { api, eventStream, request } from '../lib/http.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { Cluster, freePort, run, scratchDir, story } from '../lib/peers.mjs';
import { sleep, until } from '../lib/wait.mjs';

const at = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const MINUTE = 60_000;
const SLOWLY = { every: 1000 };

async function startPrometheus(peers) {
  const file = join(scratchDir(), 'prometheus.json');
  const config = {
    global: { scrape_interval: '2s', evaluation_interval: '2s' },
    scrape_configs: [{ job_name: 'dunlin', static_configs: [{ targets: peers.map((peer) => peer.adminAddr) }] }],
    rule_files: [at('deploy/alerts.yaml')],
  };
  writeFileSync(file, JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const own = at('build/tools/prometheus'); // scripts/test puts it there
  const flags = [`--config.file=${file}`, `--web.listen-address=${address}`];
  run(existsSync(own) ? own : 'prometheus', [...flags, `--storage.tsdb.path=${join(scratchDir(), 'tsdb')}`]);
  const start = Date.now() / 1000;
  const ask = async (path, query = {}) => {
    const reply = (await request(`http://${address}/api/v1/${path}?${new URLSearchParams(query)}`)).json();
    assert.equal(reply.status, 'success', `${JSON.stringify(query)}: ${reply.error}`);
    return reply.data;
  };
  const now = async (query) => (await ask('query', { query })).result;
  const ever = async (query) => (await ask('query_range', { query, start, end: Date.now() / 1000, step: 2 })).result;
  await until('all peers are scraped', MINUTE, async () => (await now('up == 1')).length === peers.length, SLOWLY);
  return { ask, now, ever };
}

/** What a cluster in use does each second: publishes, also into Kafka, a client that resumes, one that is sent away. */
function keepBusy(peer) {
  let busy = true;
  const client = new Centrifuge(peer.ws, { websocket: WebSocket });
  let id;
  client.on('error', () => {}).on('connected', (context) => (id = context.client));
  client.newSubscription('news').subscribe();
  client.connect();
  const done = (async () => {
    let lastEventId;
    while (busy) {
      try {
        const stream = await eventStream(`${peer.url}/events/news`, { lastEventId }).opened;
        await api(peer, 'publish', { channel: 'news', data: 1 });
        await api(peer, 'publish', { channel: 'orders:1', data: 1 });
        await sleep(1000);
        lastEventId = stream.id;
        stream.close();
        await api(peer, 'disconnect', { client: id, disconnect: { code: 4000, reason: 'come back' } });
      } catch {
        await sleep(1000); // the cluster has lost its majority
      }
    }
    client.disconnect();
  })();
  return () => {
    busy = false;
    return done;
  };
}

async function checkPanels(prometheus) {
  const dashboard = JSON.parse(readFileSync(at('deploy/grafana.json'), 'utf8'));
  const variable = dashboard.templating.list.find(({ name }) => name === 'job');
  const [, metric, label] = /^label_values\((\w+), (\w+)\)$/.exec(variable.query.query);
  assert.deepEqual(await prometheus.ask(`label/${label}/values`, { 'match[]': metric }), ['dunlin']);
  const targets = dashboard.panels.flatMap(({ title, targets = [] }) => targets.map((one) => ({ title, ...one })));
  const problems = [];
  for (const { title, expr, legendFormat = '' } of targets) {
    const series = await prometheus.ever(expr.replaceAll('$__rate_interval', '20s').replaceAll('$job', 'dunlin'));
    if (!series.some(({ values }) => values.some(([, value]) => Number.isFinite(Number(value)))))
      problems.push(`${title}: no data for ${expr}`);
    for (const [, name] of legendFormat.matchAll(/{{(\w+)}}/g))
      if (series.some((one) => !(name in one.metric))) problems.push(`${title}: the legend's ${name} is no label`);
  }
  assert.deepEqual(problems, []);
  console.log(`all ${targets.length} queries of the dashboard have data`);
}

story('the right alerts fire, and every panel has data', async () => {
  const kafka = await startKafka();
  const topic = await kafka.createTopic('orders');
  const commands = await kafka.createTopic('commands');
  const config = `kafka: {brokers: ["${kafka.bootstrap}"]}
mqtt: {namespace: "@mqtt", listen: none, from_kafka: [{name: commands, topic: ${commands}, to: "cars/{key}"}]}
namespaces:
  - {name: "@mqtt"}
  - {name: "", history_size: 100, history_ttl: 5m, force_recovery: true}
  - {name: orders, kafka_topic: ${topic}, kafka_direction: both, history_size: 100, history_ttl: 5m}`;
  const cluster = await new Cluster({ dev: true, config, edges: 1 }).plan();
  const [n1, n2, n3] = cluster.peers;
  n1.extra = ['--set', `store.dir=${mkdtempSync(join(scratchDir(), 'data-'))}`]; // the others lose their history
  await cluster.start();
  const prometheus = await startPrometheus(cluster.all);
  const stop = keepBusy(cluster.edges[0]);
  const fired = async () => {
    const series = await prometheus.now('count_over_time(ALERTS{alertstate="firing"}[1h])');
    return [...new Set(series.map(({ metric }) => metric.alertname))].sort();
  };
  const firing = (name) => prometheus.now(`ALERTS{alertstate="firing", alertname="${name}"}`);
  const fires = (name, ms) => until(`${name} fires`, ms, async () => (await firing(name))[0]?.metric, SLOWLY);

  await n2.terminate();
  await n2.start().ready();
  await n3.kill();
  assert.equal((await fires('DunlinPeerMissing', 7 * MINUTE)).peer, 'n3');
  assert.equal((await firing('DunlinPeerMissing')).length, 1);
  assert.deepEqual(await fired(), ['DunlinPeerMissing'], 'a restart and one dead voter');

  await kafka.produce(topic, [{ key: 'a', value: 'no JSON' }]);
  assert.equal((await fires('DunlinKafkaRecordsDropped', MINUTE)).topic, topic);

  await n2.kill();
  await fires('DunlinNoPeerServes', 3 * MINUTE);
  assert.deepEqual(await fired(), ['DunlinKafkaRecordsDropped', 'DunlinNoPeerServes', 'DunlinPeerMissing']);

  for (const peer of [n2, n3]) peer.start();
  for (const peer of [n1, n2, n3]) await peer.ready(MINUTE);
  await fires('DunlinHistoryLost', MINUTE);
  const open = 'ALERTS{alertname=~"DunlinNoPeerServes|DunlinPeer.*"}';
  await until('the other alerts end', MINUTE, async () => (await prometheus.now(open)).length === 0, SLOWLY);
  assert.equal((await fired()).length, 4);
  await stop();

  const { groups } = await prometheus.ask('rules');
  for (const { name, health, lastError } of groups.flatMap(({ rules }) => rules))
    assert.equal(health, 'ok', `${name}: ${lastError}`);
  await checkPanels(prometheus);
});
