// Namespaces change by a reload, one peer after the other. While peers differ, the tool says so, and
// no client skips a message without a gap.
import assert from 'node:assert/strict';
import { atEdge, dunlin } from '../lib/env.mjs';
import { api, call, eventStream, request } from '../lib/http.mjs';
import { run, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { reload } from '../lib/reload.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';

const history = (size) => `history_size: ${size}, history_ttl: 600s, force_recovery: true`;
const text = (...namespaces) =>
  `client: {insecure: true}\nnamespaces:\n${namespaces.map((ns) => `  - {${ns}}\n`).join('')}`;
const publish = (peer, channel, data) => call(peer, 'publish', { channel, data });
const status = async (peer) => (await request(`${peer.admin}/status`)).json();
const offsets = async (peer, channel) =>
  ((await call(peer, 'history', { channel, limit: -1 })).publications ?? []).map((p) => p.offset);

/** Waits until @peer has applied all publishes to @channel: its own comes after them. */
const catchUp = (peer, channel) => publish(peer, channel, 'last');

async function resume(peer, transport, channel, { epoch, offset }) {
  const connection = new Connection(peer, transport);
  const position = { recover: true, epoch, offset };
  if (transport.kind === 'stream') assert.equal(await connection.listen(channel, undefined, { epoch, offset }), 200);
  else if (transport.kind === 'one-way') await connection.connect({ subs: { [channel]: position } });
  else await connection.connect({}, [{ subscribe: { channel, ...position } }]);
  return connection;
}

story('a position from a peer with more history gets a gap on every transport', async () => {
  const there = { bare: '', short: history(1), closed: 'history_size: 9, history_ttl: 600s, force_recovery: false' };
  const config = (peer) =>
    text(...Object.entries(there).map(([name, less]) => `name: ${name}, ${peer.name === 'n1' ? history(9) : less}`));
  const [n1, n2] = (await startCluster({ config })).peers;
  for (const name of ['bare', 'short']) {
    const channel = `${name}:a`;
    const position = await publish(n1, channel, 1);
    await publish(n1, channel, 2);
    await catchUp(n2, channel);
    for (const transport of TRANSPORTS) {
      const connection = await resume(n2, transport, channel, position);
      await until(`a gap in ${channel} by ${JSON.stringify(transport)}`, 5000, () => connection.text.includes('expired'));
      connection.close();
    }
  }

  // Without the right to recover, a client that has missed nothing still keeps its position.
  const position = await publish(n1, 'closed:a', 1);
  const uni = await resume(n2, { kind: 'one-way', route: 'uni_sse' }, 'closed:a', position);
  await publish(n1, 'closed:a', 2);
  await until('its id moves on', 5000, () => uni.text.includes(`${position.epoch}:2\n`));
  uni.close();
});

story('a stream that passes through a peer without history gets each message once', async () => {
  const config = (peer) => text(`name: "", ${['n1', 'voter'].includes(peer.name) ? history(9) : ''}`);
  const [n1, n2] = (await startCluster({ config })).peers;
  const { epoch } = await publish(n1, 'a', 1);
  const fresh = await eventStream(`${n2.url}/events/a`).opened;
  const away = await eventStream(`${n2.url}/events/a`, { lastEventId: `${epoch}:1` }).opened;
  await until('it has begun', 5000, () => away.id);
  await publish(n1, 'a', 2);
  await until('both have it', 5000, () => away.events.length > 0 && fresh.events.length > 0);
  assert.deepEqual(away.events, [{ id: `${epoch}:2`, type: 'message', data: '2' }]);
  assert.equal(fresh.id, undefined, 'a client that came without a position gets none');
  for (const stream of [fresh, away]) stream.close();
  await publish(n1, 'a', 3);
  const back = eventStream(`${n1.url}/events/a`, { lastEventId: away.id });
  await until('it resumes', 5000, () => back.events.length > 0);
  assert.deepEqual(back.events, [{ id: `${epoch}:3`, type: 'message', data: '3' }]);
  back.close();
});

async function reloadVoters() {
  const { peers } = await startCluster({ config: text('name: ""') });
  const [n1, n2] = peers;
  const tool = (command) => run(dunlin, [command, '--server', n2.admin]).exited;
  const client = await connected(n1);
  await client.ask({ subscribe: { channel: 'a' } });
  await publish(n1, 'a', 1);
  assert.equal((await status(n2)).namespaces_differ, undefined);

  const next = [`name: "", ${history(5)}`, `name: chat, ${history(5)}, join_leave: true, presence: true`];
  assert.match(await reload(n1, text(...next), / reloaded /), /namespaces\.chat,namespaces\.\.history_size,/);
  await until('n2 knows of it', 10_000, async () => (await status(n2)).namespaces_differ);
  const [one, two, three] = (await status(n2)).voters.map((voter) => voter.namespaces);
  assert.ok(one !== two && two === three);
  assert.match((await tool('status')).stdout, new RegExp(`^namespaces differ: n1 has ${one}, n2 has ${two}, n3 `, 'm'));
  assert.match((await tool('doctor')).stdout, /namespaces .*differ.* n1 has /);
  await publish(n1, 'chat:a', 1);
  assert.deepEqual(await offsets(n1, 'chat:a'), [1]);
  assert.equal((await api(n2, 'history', { channel: 'chat:a' })).json().error.code, 102);

  for (const peer of peers.slice(1)) await reload(peer, text(...[...next].reverse()), / reloaded /);
  await until('all agree, in any order', 10_000, async () => !(await status(n2)).namespaces_differ);
  assert.doesNotMatch((await tool('status')).stdout, /namespaces/);
  for (const data of [2, 3, 4]) for (const channel of ['a', 'chat:a']) await publish(n2, channel, data);
  for (const channel of ['a', 'chat:a']) assert.deepEqual(await offsets(n2, channel), [2, 3, 4]);

  await reload(n1, text('name: ""', next[1].replace(history(5), history(1))), / reloaded /);
  await until('the history has shrunk', 10_000, async () => (await offsets(n1, 'chat:a')).length === 1);
  assert.equal((await api(n1, 'history', { channel: 'a' })).json().error.code, 108);
  await publish(n2, 'a', 5);
  await until('the client has all', 5000, () => client.pubs('a').length === 5);
  assert.deepEqual(client.pubs('a').map((pub) => pub.data), [1, 2, 3, 4, 5]);
  assert.ok(!peers.some((peer) => peer.log.some((line) => / restart_needed /.test(line))));
  client.close();
}

async function reloadEdge() {
  const { peers: [edge], all } = await startCluster({ peers: 1, config: text('name: ""') });
  const client = await connected(edge);
  await client.ask({ subscribe: { channel: 'a' } });
  await publish(edge, 'a', 1);
  for (const peer of all) await reload(peer, text(`name: "", ${history(5)}`, `name: chat, ${history(5)}`), / reloaded /);
  assert.ok((await client.ask({ subscribe: { channel: 'chat:a' } })).subscribe.recoverable);
  for (const data of [2, 3]) for (const channel of ['a', 'chat:a']) await publish(edge, channel, data);
  assert.deepEqual([await offsets(edge, 'a'), await offsets(edge, 'chat:a')], [[2, 3], [1, 2]]);
  await until('the client has all', 5000, () => client.pushes.length === 5);
  assert.deepEqual(['a', 'chat:a'].map((channel) => client.pubs(channel).map((pub) => pub.data)), [[1, 2, 3], [2, 3]]);
  client.close();
}

if (atEdge) story('reloads of an edge and its voter add a namespace and a history', reloadEdge);
else story('reloads add a namespace and change a history, and the tool shows the difference', reloadVoters);

story('a new namespace that needs a restart does not hold up the rest of a reload', async () => {
  const [peer] = (await startCluster({ peers: 1, config: text('name: ""') })).peers;
  const more = `log: {level: debug}\nbackend: {subscribe_url: "${peer.url}/unused"}\n`;
  const line = await reload(peer, more + text('name: ""', 'name: b, subscribe_proxy_enabled: true'), / restart_needed /);
  assert.match(line, / keys=backend\.subscribe_url,namespaces\.b /);
  await peer.logged(/ reloaded changed=log\.level$/);
});
