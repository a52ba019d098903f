// Provokes each finding of docs/reference/findings.md, and sees it in all six places, at voters and at edges.
// The slow ones need DUN_TEST_FULL=1. With DUN_SCREENSHOTS=DIR, that form keeps a picture of each.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { rmdirSync, statfsSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { LIBRARY } from '../../chaos/skew.mjs';
import { throttle } from '../lib/cpu_limit.mjs';
import { diskCluster, setFault, useDirectory } from '../lib/disk.mjs';
import { dunlin, dunlinBench, full } from '../lib/env.mjs';
import { call } from '../lib/http.mjs';
import { mqttClient, planMqtt, startMqtt } from '../lib/mqtt.mjs';
import { Cluster, freePort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { allIsWell, checkAlerts, closeBrowser, documented, shownEverywhere } from '../lib/verdict.mjs';
import { startAll, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const set = (...settings) => settings.flatMap((setting) => ['--set', setting]);
const withCertificate = ({ cert, key }) => set(`client.tls.cert=${cert}`, `client.tls.key=${key}`);
const provoked = new Set();

/** A story that must see exactly @codes, through the function that @body gets. */
function provokes(codes, body, runs = true) {
  for (const code of codes) provoked.add(code);
  if (!runs) return;
  story(codes.join(', '), async () => {
    const seen = new Set();
    await body((code, ...peers) => {
      seen.add(code);
      return shownEverywhere(code, peers);
    });
    assert.deepEqual(seen, new Set(codes));
    checkAlerts();
  });
}

const provokesInFull = (codes, body) => provokes(codes, body, full);

provokes(['edges_dead', 'no_edges', 'voter_missing', 'no_majority', 'not_ready', 'edge_not_ready'], async (sees) => {
  const { peers: [n1, n2, n3], edges: [e1, e2, e3, e4] } = await new Cluster({ edges: 4 }).plan();
  await startAll([n1, n2, n3, e1, e2, e3]);
  assert.equal((await tool([n1], 'status')).status, 0, 'it waits for the first reports');
  assert.equal((await tool([n1], 'status', '--fail-on', 'ok')).status, 64);
  await e3.terminate();
  await allIsWell([n1, e1]);
  await e2.kill();
  assert.match((await sees('edges_dead', n1, e1)).reason, /^e2 died .* 1 of 2 /);
  assert.equal((await tool([n1], 'status', '--fail-on', 'down')).status, 0);
  await e1.kill();
  await sees('no_edges', n1);
  assert.equal((await tool([n1], 'status')).status, 0, 'the voters are whole');
  await startAll([e1, e4]);
  await allIsWell([n1, e4]);
  await n3.kill();
  await sees('voter_missing', n1, e1);
  await n2.kill();
  await sees('no_majority', n1, e1);
  await sees('not_ready', n1);
  await sees('edge_not_ready', e1);
});

provokes(['no_edges'], async (sees) => {
  const { all: [n1, e1] } = await startCluster({ peers: 1, edges: 1, dev: true, config: 'workers: 1\n' });
  await e1.terminate();
  await reload(n1, 'workers: 1\nedge: {required: true}\n', /changed=edge.required/);
  await sees('no_edges', n1);
});

provokes(['storage_differs', 'primaries_differ', 'disk_low', 'zone_majority', 'namespaces_differ', 'certificate_expiring', 'kafka_failing'], async (sees) => {
  const cluster = await new Cluster({ edges: 2 }).plan();
  const [n1, n2, n3, e1, e2] = cluster.all;
  n1.extra = set('cluster.primaries=together');
  useDirectory(n2, 'background');
  const { blocks, bsize } = statfsSync(n2.dir);
  n2.extra.push(...set(`store.max_memory=${Math.ceil((blocks * bsize) / 2 ** 32) + 1}GiB`));
  n3.extra = set(`kafka.brokers=127.0.0.1:${await freePort()}`, 'kafka.topics=prices');
  e2.extra = withCertificate(makeCertificate(scratchDir(), 'soon', { days: 30, ageDays: 28 }));
  for (const [i, peer] of cluster.all.entries()) peer.extra.push(...set(`zone=${'aabcc'[i]}`));
  await cluster.start();
  for (const code of ['storage_differs', 'primaries_differ', 'disk_low', 'zone_majority', 'namespaces_differ', 'kafka_failing']) await sees(code, n1, e1);
  assert.equal((await sees('certificate_expiring', e1, n1)).peer, 'e2');
});

provokes(['file_differs', 'file_lacks_voters'], async (sees) => {
  const { all: [n1, n2, n3, e1] } = await startCluster({ edges: 1, dev: true, config: 'workers: 1\n' });
  await allIsWell([e1]);
  const logged = e1.log.length;
  await succeeds([n1], 'voters', 'replace', 'n3', 'e1');
  await n3.becomes('edge');
  await sees('file_differs', n1, n3);
  await sees('file_lacks_voters', n2, n3);
  assert.deepEqual(e1.log.slice(logged).filter((line) => line.includes('voters_missing')), []);
  await reload(e1, 'workers: 1\nvoters: [e1, n1, n2]\n', /reload/);
  await until('the remedy works', 20_000, async () => (await n1.status()).health.findings.map(({ code }) => code).join() === 'file_differs,file_differs');
  assert.match((await n1.status()).health.findings.find(({ peer }) => peer === 'n3').remedy, /^stop it if it was replaced/);
});

provokes(['not_joined', 'other_cluster'], async (sees) => {
  const { peers: [, , n3] } = await startCluster({ extra: set('cluster.name=shop') });
  await n3.kill();
  Object.assign(n3, { extra: set('cluster.name=shpo') }).start();
  await sees('not_joined', n3);
  await sees('other_cluster', n3);
  const { checks } = JSON.parse((await tool([n3], 'doctor', '--json')).stdout);
  for (const { remedy } of checks.filter(({ result }) => result === 'fail')) assert.match(remedy, /cluster\.name/);
});

provokes(['few_voters', 'history_short', 'history_set_aside', 'files_set_aside'], async (sees) => {
  const cluster = await (await diskCluster({ peers: 1, edges: 1, sync: 'background', extra: set('store.max_memory=1MiB') })).start();
  const [n1, e1] = cluster.all;
  await sees('few_voters', n1, e1);
  for (let i = 0; i < 40; i++) await call(n1, 'publish', { channel: 'long', data: 'x'.repeat(60_000) });
  await whilePublishing(n1, 'x'.repeat(60_000), () => sees('history_short', n1, e1));
  await n1.terminate();
  n1.extra.push(...set('namespaces..history_size=1'));
  await sees('history_set_aside', n1.start());
  await n1.terminate();
  assert.equal((await run(dunlin, ['store', 'reset', n1.dir]).exited).status, 0);
  await sees('files_set_aside', n1.start());
});

provokes(['keeps_less'], async (sees) => {
  const cluster = await new Cluster({ edges: 1 }).plan();
  const [n1, , n3, e1] = cluster.all;
  n3.extra = set('store.max_memory=64MiB');
  await cluster.start();
  assert.equal((await sees('keeps_less', n1, e1)).peer, 'n3');
});

for (const [code, tree] of [['owed_lost', { max_memory: '1MiB' }], ['owed_expired', { history_ttl: '2s' }]])
  provokes([code], async (sees) => {
    const { all: [n1, e1] } = await startMqtt({ peers: 1, edges: 1, tree, extra: set('store.max_message_size=64KiB') });
    const sleeper = await mqttClient(e1, { clean: false, properties: { sessionExpiryInterval: 3600 } });
    await sleeper.subscribe('#', { qos: 1 });
    await sleeper.disconnect();
    const camera = await mqttClient(n1);
    for (let i = 0; i < 40; i++) await camera.publish('picture', 'x'.repeat(50_000));
    assert.match((await sees(code, n1, e1)).reason, new RegExp(`^n1 has dropped \\d+ .* because of ${Object.keys(tree)}$`));
    assert.match((await tool([n1], 'status')).stdout, /^backlog: "#" last lost a message to /m);
  });

provokes(['route_stalled', 'route_loss', 'routes_differ'], async (sees) => {
  const cluster = await planMqtt({ peers: 1, edges: 1, tree: { max_memory: '1MiB' }, extra: set('store.max_message_size=64KiB') });
  const [n1, e1] = cluster.all;
  const kafka = set(`kafka.brokers=127.0.0.1:${await freePort()}`, 'kafka.max_memory=16MiB');
  n1.extra = [...n1.extra, ...kafka, ...set('mqtt.to_kafka.all.filter=#', 'mqtt.to_kafka.all.topic=all')];
  await cluster.start();
  assert.equal((await sees('routes_differ', n1, e1)).reason, 'e1 serves MQTT without the routes of n1');
  assert.match((await sees('route_stalled', n1, e1)).reason, /^the route all has been stalled at n1 for \d+ s: ./);
  const camera = await mqttClient(n1);
  for (let i = 0; i < 400; i++) await camera.publish('picture', 'x'.repeat(50_000));
  assert.match((await sees('route_loss', n1, e1)).reason, /^the route all, which n1 holds, lost messages/);
  assert.match((await tool([e1], 'status')).stdout, /^route: all \(export\) is stalled at n1, with a lag of \d+ and [1-9]\d* loss/m);
  const [{ name, way, holder, losses }] = JSON.parse((await tool([n1], 'status', '--json')).stdout).routes;
  assert.deepEqual([name, way, holder, losses > 0], ['all', 'export', 'n1', true]);
});

provokes(['values_full'], async (sees) => {
  const cluster = await startCluster({ edges: 1, extra: set('namespaces..last_value=true', 'store.state_memory=10KiB') });
  await call(cluster.peers[0], 'publish', { channel: 'large', data: 'x'.repeat(9000) });
  await sees('values_full', cluster.peers[0], cluster.edges[0]);
});

provokesInFull(['tree_full'], async (sees) => {
  const { all: [n1, e1] } = await startCluster({ peers: 1, edges: 1, extra: set('namespaces.@iot.history_size=1', 'store.max_memory=1GiB') });
  for (let first = 0; first < 786_432; first += 1000)
    await call(n1, 'broadcast', { channels: Array.from({ length: 1000 }, (_, i) => `@iot:d/${first + i}`), data: 1 });
  assert.match((await sees('tree_full', n1, e1)).reason, /'@iot' has 787\d{3} of at most 1048576 channels/);
});

provokes(['secrets_differ', 'key_rotation', 'reload_refused', 'restart_needed'], async (sees) => {
  // Peers compare fingerprints of 16 bits, so two random secrets would now and then pass as equal.
  const [key, nextKey, tokens, otherTokens] = [...'abcd'].map((digit) => `${digit}123456789abcdef`.repeat(4));
  const configWith = (keys, tokenSecret) => (peer) => {
    const file = join(scratchDir(), `${peer.name}.key`);
    writeFileSync(file, `${keys.join('\n')}\n`, { mode: 0o600 });
    return `cluster: {key_file: "${file}"}\ntoken: {hmac_secret: "${tokenSecret}"}\n`;
  };
  const { all: [n1, n2, , e1] } = await startCluster({ edges: 1, config: configWith([key], tokens) });
  await reload(n2, configWith([key, nextKey], otherTokens), /reload/);
  assert.match((await sees('secrets_differ', n1, e1)).reason, /token\.hmac_secret/);
  await sees('key_rotation', n1, e1);
  await reload(n2, 'stoer: 1\n', /reload_refused/);
  assert.equal((await sees('reload_refused', n1, e1)).peer, 'n2');
  await reload(n2, (peer) => `${configWith([key], tokens)(peer)}client: {trusted_addresses: [10.0.0.1]}\n`, /restart_needed/);
  assert.equal((await sees('restart_needed', n1, e1)).peer, 'n2');
  await reload(n2, configWith([key], tokens), /reload/);
  await allIsWell([n1, e1]);
});

provokesInFull(['renewal_failed'], async (sees) => {
  const { all, peers, peers: [n1], edges: [e1] } = await new Cluster({ edges: 1 }).plan();
  const file = join(scratchDir(), 'renewed.key');
  const key = randomBytes(32).toString('hex');
  writeFileSync(file, key, { mode: 0o600 });
  for (const peer of peers) peer.extra = set(`token.hmac_secret=${key}`);
  e1.extra = set(`token.hmac_secret_file=${file}`);
  await startAll(all);
  writeFileSync(file, '');
  await e1.logged(/ error renewal_failed kind=token .*renewed\.key is empty/, 60_000);
  assert.equal((await sees('renewal_failed', n1, e1)).peer, 'e1');
  writeFileSync(file, key);
  await allIsWell([n1, e1]);
});

provokesInFull(['clock_skew', 'certificate_expired'], async (sees) => {
  const cluster = await new Cluster({ peers: 1, edges: 2 }).plan();
  const [n1, e1, e2] = cluster.all;
  await startAll([n1, e1]);
  cluster.env = { LD_PRELOAD: LIBRARY, FAKETIME: '+3d', FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  e2.extra = withCertificate(makeCertificate(scratchDir(), 'past', { days: 2 }));
  await e2.start().ready();
  await sees('clock_skew', n1, e1, e2);
  await sees('certificate_expired', n1, e1, e2);
});

provokes(['cpu_short'], async (sees) => {
  const cluster = await startCluster({ edges: 1, extra: set('workers=1') });
  const { peers: [n1], edges: [e1] } = cluster;
  const group = throttle(e1.process.pid, 0.1);
  const load = run(dunlinBench, ['fanout', '--server', e1.url, '--subscribers', '4000', '--messages', '1000000']);
  try {
    assert.match((await sees('cpu_short', n1)).reason, /^e1 is short of processor time: .* waits for a processor \d+ %/);
    load.child.kill();
    await allIsWell([n1]);
  } finally {
    await cluster.killAll();
    rmdirSync(group);
  }
}, full && process.getuid() === 0);
if (full && process.getuid() !== 0) console.log('skipped: only root can limit the processor time of a peer');

provokesInFull(['disk_slow', 'two_clusters'], async (sees) => {
  const cluster = await (await diskCluster({ extra: set('store.max_memory=16MiB') })).start();
  const [n1, , n3] = cluster.peers;
  await allIsWell([n1]);
  setFault(n3, 'slow 700');
  await whilePublishing(n1, 1, () => sees('disk_slow', n1));
  setFault(n3, undefined);
  await cluster.killAll();
  for (const peer of cluster.peers) useDirectory(peer, undefined);
  await cluster.start();
  await n1.terminate();
  useDirectory(n1, 'always');
  await sees('two_clusters', n1.start());
});

/** Publishes @data to the channel "a" five times a second, until @body has ended. */
async function whilePublishing(peer, data, body) {
  const timer = setInterval(() => call(peer, 'publish', { channel: 'a', data }).catch(() => {}), 200);
  await body().finally(() => clearInterval(timer));
}

/** Lets about 50 kB a second reach the replication port of @peer, from its next start on. Returns a switch for the link. */
async function narrowLinkTo(peer) {
  const port = await freePort();
  const link = { isCut: false };
  net.createServer((near) => {
    const far = net.connect(peer.ports.replication, '127.0.0.1');
    far.pipe(near);
    near.on('data', (bytes) => {
      if (link.isCut) near.destroy();
      else far.write(bytes);
      near.pause();
      setTimeout(() => near.resume(), bytes.length / 50);
    });
    for (const [one, other] of [[near, far], [far, near]]) one.on('error', () => {}).on('close', () => other.destroy());
  }).listen(port, '127.0.0.1').unref();
  peer.extra = set(`replication.advertise=127.0.0.1:${port}`);
  return link;
}

provokesInFull(['edge_channels_full', 'edge_behind'], async (sees) => {
  const cluster = await new Cluster({ peers: 1, edges: 2, extra: set('store.max_memory=16MiB') }).plan();
  const [n1, e1, e2] = cluster.all;
  await narrowLinkTo(e2);
  await cluster.start();
  const clients = [await connected(e2)];
  await clients[0].ask({ subscribe: { channel: 'a' } });
  await whilePublishing(n1, 'x'.repeat(30_000), () => sees('edge_behind', n1, e1));
  while (!clients.at(-1).replies.some(({ error }) => error)) {
    const client = await connected(e1);
    clients.push(client);
    client.batch(...Array.from({ length: 127 }, (_, i) => ({ subscribe: { channel: `${clients.length}-${i}`.padEnd(255, 'x') } })));
    await until('all subscribes have replies', 20_000, () => client.replies.length === 128, { every: 2 });
  }
  await sees('edge_channels_full', n1, e1);
  for (const client of clients) client.close();
});

provokesInFull(['changing', 'change_stuck'], async (sees) => {
  const { all: [n1, n2, n3, e1, e2] } = await new Cluster({ edges: 2 }).plan();
  const link = await narrowLinkTo(e2);
  await startAll([n1, n2, n3, e1, e2]);
  for (let i = 0; i < 100; i++) await call(n1, 'publish', { channel: `c${i}`, data: 'x'.repeat(30_000) });
  await allIsWell([n1]);
  assert.equal((await tool([n1], 'voters', 'replace', 'n3', 'e2', '--timeout', '1')).status, 75);
  await sees('changing', n2, e1);
  link.isCut = true;
  const { reason, remedy } = await sees('change_stuck', e1, n2);
  assert.match(`${reason}; ${remedy}`, /to e2,n1,n2.* wait for e2.*dunlin voters cancel/);
  await succeeds([n1], 'voters', 'cancel');
  await e2.terminate();
  await allIsWell([n2, e1]);
});

provokesInFull(['drained', 'all_drained'], async (sees) => {
  const { peers: [n1], edges: [e1, e2] } = await startCluster({ edges: 2 });
  await until('e1 has heard that e2 is ready', 10_000, () => call(e1, 'drain', { peer: '@', dry_run: true }));
  await succeeds([n1], 'drain', 'e1');
  assert.match((await sees('drained', n1, e1, e2)).remedy, /run dunlin drain e1 --undo$/);
  const names = ['e1', 'e2', 'n1', 'n2', 'n3'];
  for (const name of names) await succeeds([n1], 'drain', name, '--force', '--no-wait');
  await sees('all_drained', n1, e1);
  for (const name of names) await succeeds([n1], 'drain', name, '--undo');
  await allIsWell([n1, e1]);
});

story('each code of the peer is in the manual, and has a provocation', async () => {
  await closeBrowser();
  const { peers: [peer] } = await startCluster({ peers: 1 });
  const codes = new Set((await peer.metrics()).match(/(?<=^dunlin_finding\{code=")\w+/gm));
  assert.deepEqual(new Set(documented.keys()), codes);
  assert.deepEqual(provoked, codes);
});
