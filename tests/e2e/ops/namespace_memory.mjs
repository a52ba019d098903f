// The operator sees each namespace's memory and history, and can limit it with max_memory.
import assert from 'node:assert/strict';
import { dunlind } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { reload } from '../lib/reload.mjs';
import { says, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const MIB = 2 ** 20;
const configOf = (limit) => `
client: {insecure: true}
workers: 1
store: {max_memory: 8MiB}
namespaces:
  - {name: chat, history_size: 1000, history_ttl: 1h}
  - {name: logs, history_size: 1000, history_ttl: 1h, max_memory: "${limit}"}
  - {name: flood, history_size: 1000, history_ttl: 1h}
`;

const usageAt = async (peer, name) => (await peer.status()).history.find(({ namespace }) => namespace === name);
const shortageAt = async (peer) => (await peer.status()).health.findings.find(({ code }) => code === 'history_short');
const fill = (peer, name) => call(peer, 'broadcast', { channels: Array.from({ length: 20 }, (_, i) => `${name}:${i}`), data: 'x'.repeat(20_000) });
const filling = (peer, names, what, check) =>
  until(what, 30_000, async () => {
    for (const name of names) await fill(peer, name);
    return check();
  }, { every: 100 });

story('a namespace keeps to its own limit without a warning, and a full store names who loses', async () => {
  const { all: [n1, e1] } = await startCluster({ peers: 1, edges: 1, config: configOf('${LIMIT}'), env: { LIMIT: '2MiB' } });
  await call(n1, 'publish', { channel: 'chat:room', data: 1 });
  await filling(n1, ['logs'], 'logs loses messages', async () => (await usageAt(n1, 'logs')).evicted > 0);
  const logs = await usageAt(n1, 'logs');
  assert.ok(logs.bytes > MIB && logs.bytes <= 2 * MIB && logs.bytes_max === 2 * MIB, JSON.stringify(logs));
  await reload(n1, configOf('1MiB'), /reloaded changed=namespaces.logs.max_memory/);
  await until('the lower limit holds', 10_000, async () => (await usageAt(n1, 'logs')).bytes <= MIB);
  await reload(n1, configOf('9MiB'), /reload_refused/);
  assert.equal(await shortageAt(n1), undefined);
  assert.equal((await n1.readyz()).json().warning, undefined);

  const { reason } = await filling(n1, ['logs', 'flood'], 'the edge reports the shortage', () => shortageAt(e1));
  assert.match(reason, /at n1: in the namespace 'flood', history is dropped after \d+ s/);
  assert.deepEqual(n1.log.flatMap((line) => / history_short .* namespace="(\w*)"/.exec(line)?.[1] ?? []), ['flood']);
  await says(n1, 'status', /^namespace: "chat" takes 0\.\d KiB at n1, and reaches back [1-9]\w+\nnamespace: "logs" takes .* of 1\.0 MiB .*s\nnamespace: "flood" .* \(cut short\)$/m);
  const metrics = await n1.metrics();
  assert.match(metrics, /^dunlin_namespace_messages\{name="chat",source="cluster"\} 1$/m);
  assert.match(metrics, /^dunlin_namespace_history_seconds\{name="chat",source="cluster"\} [1-9]/m);

  assert.deepEqual((await e1.status()).history, []);
  assert.match((await tool([e1, n1], 'status')).stdout, /^namespace: "chat" .* at n1/m);
  const { history } = (await request(`${e1.admin}/dashboard/data`, { agent: false })).json();
  assert.deepEqual(history.map(({ namespace }) => namespace).sort(), ['', 'chat', 'flood', 'logs']);

  await reload(n1, configOf('7MiB'), /reloaded changed=namespaces.logs.max_memory/);
  await filling(n1, ['logs'], 'a limit is no reservation', async () => (await usageAt(n1, 'logs')).short);
});

story('a limit that cannot work is refused with its remedy', async () => {
  const kafka = ['kafka.brokers=127.0.0.1:1', 'namespaces.a.kafka_topic=t'];
  const cases = [
    [0, /^ +max_memory: 64MiB /m, '64MiB'],
    [0, /^ +max_memory: 1GiB /m, '1GiB', 'join=127.0.0.1:1'],
    [78, /max_memory: namespace "a" needs room .* at least 1024KiB/, '64KiB'],
    [78, /max_memory: namespace "a" cannot have more than store.max_memory/, '1GiB'],
    [78, /cannot have more than kafka.history_memory/, '300MiB', ...kafka],
    [78, /only writes to Kafka/, '64MiB', ...kafka, 'namespaces.a.kafka_direction=out'],
    [78, /the newest record of every key/, '64MiB', ...kafka, 'namespaces.a.kafka_latest=true'],
  ];
  for (const [expected, pattern, limit, ...more] of cases) {
    const flags = ['name=n1', `namespaces.a.max_memory=${limit}`, ...more].flatMap((setting) => ['--set', setting]);
    const { status, stdout, stderr } = await run(dunlind, ['--print-config', ...flags]).exited;
    assert.equal(status, expected, stderr);
    assert.match(stdout + stderr, pattern);
  }
});
