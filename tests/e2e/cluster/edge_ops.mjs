// Edges with different voters: presence and commands between them, and what an operator sees and does.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge';
import { fileURLToPath } from 'node:url';
import { startBackend } from '../lib/backend.mjs';
import { dunlin } from '../lib/env.mjs';
import { call, request } from '../lib/http.mjs';
import { gauge, total } from '../lib/idlers.mjs';
import { Listeners } from '../lib/listeners.mjs';
import { Cluster, devPort, run, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { until, within } from '../lib/wait.mjs';

const PATIENCE_MS = 30_000;
const events = [];
const backend = await startBackend(({ body }) => {
  events.push(...body.events);
  return '';
});
const cluster = await new Cluster({
  edges: 4,
  config: `
client: {insecure: true}
workers: 2
backend: {events_url: "${backend.url}", disconnect_events: true}
namespaces:
  - {name: "", history_size: 1000, history_ttl: 10m, force_recovery: true}
  - {name: who, presence: true, occupancy_events: true, force_push_join_leave: true}
`,
}).plan();
const { peers, edges } = cluster;
// The voters first, or all edges would begin at the one that is ready first.
for (const group of [peers, edges]) await Promise.all(group.map((peer) => peer.start().ready()));
const voterOf = async (edge) => cluster.get((await edge.status()).edge.voter);
const tool = (...args) => run(dunlin, args).exited;
const pushed = (raw, kind) => raw.pushes.filter((push) => push[kind]).map((push) => push[kind].info.client);

async function member(peer, channel) {
  const raw = await connected(peer);
  assert.ok((await raw.ask({ subscribe: { channel } })).subscribe);
  return Object.assign(raw, { id: raw.result.client });
}

/** Two edges that do not have the same voter. */
const apart = () =>
  until('the edges spread over the voters', PATIENCE_MS, async () => {
    const voters = await Promise.all(edges.map(voterOf));
    const other = voters.findIndex((voter) => voter !== voters[0]);
    return other > 0 && [edges[0], edges[other]];
  });

story('status, doctor and the metrics know the edges', async () => {
  const row = (edge, voter) => new RegExp(`^${edge.name} +ready +edge .* ${voter.name} +\\d+ms +-$`, 'm');
  await until('a voter shows each edge with its voter', PATIENCE_MS, async () => {
    const { status, stdout } = await tool('status', '--server', peers[0].admin);
    for (const edge of edges) assert.match(stdout, row(edge, await voterOf(edge)));
    assert.match(stdout, /^edges: 4 of 4 are ready$/m);
    assert.equal(await total(peers, 'dunlin_edges'), 4);
    return status === 0;
  }, { every: 200 });
  await until('an edge shows the cluster', PATIENCE_MS, async () => {
    const { status, stdout } = await tool('status', '--server', edges[0].url);
    assert.match(stdout, /^n3 +ready +voter .*\ne1 +ready +edge .*ms +-\ne2 +ready +edge /m);
    assert.match(stdout, /the cluster can lose 1 more voter/);
    return status === 0;
  }, { every: 200 });
  const doctor = await tool('doctor', '--server', edges[0].admin);
  assert.match(doctor.stdout, /^ok +edges.* 4 of 4 are ready/m);
  assert.equal(doctor.status, 0, doctor.stdout);
  assert.deepEqual(await gauge([edges[0], peers[0]], 'dunlin_edge'), [1, 0]);
  assert.match(await edges[0].metrics(), /^dunlin_edge_voter\{voter="n\d"\} 1$/m);
});

story('status names an edge whose namespaces differ', async () => {
  const odd = edges.at(-1);
  const restart = async (extra) => {
    await odd.kill();
    await Object.assign(odd, { extra }).start().ready();
  };
  await restart(['--set', 'namespaces.who.history_size=1', '--set', 'namespaces.who.history_ttl=1s']);
  await until('a voter sees it', PATIENCE_MS, async () => {
    const { stdout } = await tool('status', '--server', peers[0].admin);
    return /^namespaces differ: n1 has \w+, n2 has \w+, n3 has \w+, e4 has \w+;/m.test(stdout);
  }, { every: 200 });
  await restart([]);
});

story('commands posted to one edge reach a stream at another, however long', async (t) => {
  const [a, b] = await apart();
  const client = new Centrifuge([{ transport: 'http_stream', endpoint: `${a.url}/connection/http_stream` }], {
    emulationEndpoint: `${b.url}/emulation`,
  });
  t.after(() => client.disconnect());
  client.connect();
  await within('it connects', PATIENCE_MS, client.ready());
  const data = 'x'.repeat(65_200); // with its envelope, more than a plain cast may have
  await client.publish('long', data);
  assert.equal((await call(peers[0], 'history', { channel: 'long', limit: 1 })).publications[0].data, data);
});

story('clients of an edge leave when it dies, not when its voter does', async () => {
  const [a, b] = await apart();
  const first = await voterOf(a);
  const stays = peers.find((peer) => peer !== first);
  const watchers = [await member(b, 'who:hall'), await member(stays, 'who:hall')];
  const [victim, banned, witness] = [await member(a, 'who:hall'), await member(a, 'who:cellar'), await member(first, 'who:hall')];
  await until('all see it join', PATIENCE_MS, () => watchers.every((raw) => pushed(raw, 'join').includes(victim.id)));
  await until('the backend hears of it', PATIENCE_MS, () => events.some(({ channel }) => channel === 'who:cellar'));

  await first.kill();
  await call(b, 'disconnect', { client: banned.id }); // while its edge moves
  await banned.end();
  const left = (...ids) => watchers.every((raw) => pushed(raw, 'leave').join() === ids.join());
  await until("only the voter's own client leaves", PATIENCE_MS, () => left(witness.id));
  await until('the dead voter can have no clients', PATIENCE_MS, async () => !(await call(b, 'presence', { channel: 'who:hall' })).partial);
  const { presence, partial } = await call(b, 'presence', { channel: 'who:hall' });
  assert.deepEqual([Object.keys(presence).sort(), partial], [[victim, ...watchers].map(({ id }) => id).sort(), undefined]);

  await a.kill();
  await until("the edge's client leaves", PATIENCE_MS, () => left(witness.id, victim.id));
  await until('the backend is told', PATIENCE_MS, () => events.some(({ client }) => client === victim.id));
  await Promise.all([first, a].map((peer) => peer.start().ready()));
  for (const raw of watchers) raw.close();
});

story("SIGTERM spreads an edge's clients over the others", async (t) => {
  const [leaver, ...others] = edges;
  const plans = Array.from({ length: 90 }, (_, i) => ({ peers: [leaver, others[i % 3]], channels: ['news'] }));
  const clients = await new Listeners().start(plans);
  t.after(() => clients.stop());
  const stop = clients.keepPublishing(others, ['news'], 50);
  const stopped = leaver.terminate();
  const counts = new Set();
  await until('all have left', PATIENCE_MS, async () => counts.add((await clients.state()).closes).has(plans.length));
  assert.ok(counts.size > 2, `they left all at once: ${[...counts]}`);
  assert.equal(await stopped, 0);
  await clients.allLive();
  await stop();
  assert.equal((await clients.check()).recovered, plans.length);
  await leaver.start().ready();
});

story('the rolling restart takes edges too', async () => {
  const script = fileURLToPath(new URL('../../../scripts/rolling-restart', import.meta.url));
  const [edge] = edges;
  const named = [...peers, edge].map(({ name, admin }) => `${name}=${admin}`);
  const it = run(script, ['--only', edge.name, '--restart', `kill ${edge.process.pid}`, ...named]);
  edge.expectExit = true;
  await within('the script stops the edge', PATIENCE_MS, Promise.race([edge.process.exited, it.exited]));
  assert.equal(it.status, undefined, it.stderr);
  edge.start();
  assert.equal((await it.exited).status, 0, it.stderr);
});

story('an edge blames no key while its voters hear each other and wait for the third', async () => {
  await Promise.all(peers.slice(1).map((peer) => peer.kill()));
  peers[1].start();
  const [edge] = edges;
  const code = await until('the edge knows of two unready voters', PATIENCE_MS, async () => {
    const waits = (await peers[0].readyz()).json().code === 'waiting_for_voters';
    const said = (await edge.readyz()).json();
    return waits && !said.ready && said.voters_heard === 2 && said.code;
  });
  assert.equal(code, 'no_majority');
  const doctor = await tool('doctor', '--server', peers[0].admin);
  assert.match(doctor.stdout, /ready +n1 is not ready \(waiting_for_voters\): all voters are needed/);
  peers[2].start();
  await Promise.all([...peers, ...edges].map((peer) => peer.ready()));
});

story('with all voters gone, status and doctor at an edge say so', async () => {
  await Promise.all(peers.map((peer) => peer.kill()));
  await until('status misses them all', PATIENCE_MS, async () => {
    const { stdout } = await tool('status', '--server', edges[0].admin);
    for (const { name } of peers) assert.match(stdout, new RegExp(`^${name} +MISSING `, 'm'));
    assert.match(stdout, /^voters: no majority of n1,n2,n3 .*start the missing ones/m);
    assert.doesNotMatch(stdout, /lives|replication port/);
    return true;
  }, { every: 200 });
  const doctor = await tool('doctor', '--server', edges[0].admin);
  assert.match(doctor.stdout, /^fail +voters +no majority/m);
  assert.equal(doctor.status, 1);
});

story('dunlin dev starts edges', async () => {
  const port = await devPort(1);
  const dev = run(dunlin, ['dev', '--peers', '1', '--edges', '2', '--port', `${port}`]);
  await until('dev says ready', PATIENCE_MS, () => dev.lines.includes('ready'));
  const [, client, admin] = /^peer=e2 .*client=(\S+) .*admin=(\S+)$/m.exec(dev.stdout);
  assert.equal(client, `127.0.0.1:${port + 11}`);
  await until('e2 is an edge of n1', PATIENCE_MS, async () => (await request(`http://${admin}/status`)).json().edge.voter === 'n1');
  dev.child.kill('SIGTERM');
  assert.equal((await dev.exited).status, 0);
});
