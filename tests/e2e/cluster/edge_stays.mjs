// The clients of an edge stay, and get every message once and in order, while its voters are killed,
// fall silent or stop, and while the edge becomes a voter and an edge again. No publisher repeats
// anything here, no publish has an idempotency key, and every one must be acknowledged.
import assert from 'node:assert/strict';
import { pick } from '../lib/env.mjs';
import { api, call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { sleep, spread, until } from '../lib/wait.mjs';

const config = `
client: {insecure: true}
workers: 2
namespaces:
  - {name: long, history_size: 100000, history_ttl: 1h, force_recovery: true}
  - {name: short, history_size: 2, history_ttl: 1h, force_recovery: true}
  - {name: none}
`;
const LANES = ['long', 'short', 'none'].flatMap((ns) => [{ channel: `${ns}:a` }, { channel: `${ns}:b` }]);
LANES.push({ channel: 'long:skipped', skip_history: true });
const UNKNOWN = 1000; // the error of a publish whose outcome is not known

/** Publishes to each lane through each of @edges, and listens to all lanes at each. */
class Load {
  running = true;
  sent = new Map(); // id -> 'taken', 'refused' or 'unknown'
  failures = []; // the errors of publishes since the last checkAllTaken()
  clients = [];
  senders = [];

  async start(edges) {
    for (const edge of [...edges, ...edges]) await this.listen(edge);
    this.senders = edges.flatMap((edge) => LANES.map((lane) => this.#send(edge, lane)));
    return this;
  }

  async listen(edge) {
    const client = Object.assign(await connected(edge), { edge, times: [] });
    client.closed.then((why) => { client.ended = why; });
    client.socket.on('message', () => client.times.push(performance.now()));
    for (const { channel } of LANES) assert.ok((await client.ask({ subscribe: { channel } })).subscribe, channel);
    this.clients.push(client);
  }

  async #send(edge, lane) {
    for (let n = 0; this.running; n++) {
      await this.#publish(edge, lane, `${lane.channel} ${edge.name} ${n}`);
      await sleep(pick(100, 50, 10));
    }
  }

  /** Resolves to whether it was acknowledged. */
  async #publish(edge, lane, id) {
    const { error } = (await api(edge, 'publish', { ...lane, data: id }, { timeoutMs: 30_000 })).json();
    this.sent.set(id, error === undefined ? 'taken' : error.code === UNKNOWN ? 'unknown' : 'refused');
    if (error !== undefined) this.failures.push(`${edge.name}: ${error.code} ${error.detail ?? error.message}`);
    return error === undefined;
  }

  /** No publish since the last call was refused, or left with an unknown outcome. */
  checkAllTaken(scenario) {
    const failures = this.failures.splice(0);
    assert.equal(failures.length, 0, `${scenario}: ${failures.length} publishes failed: ${[...new Set(failures)].join('; ')}`);
  }

  /** Waits until every client has a message of each lane that was published after now. */
  async flows() {
    const marks = [];
    for (const lane of LANES) {
      const id = await until(`${lane.channel} takes a publish`, 30_000, async () => {
        const data = `${lane.channel} mark ${this.sent.size}`;
        return (await this.#publish(this.clients[0].edge, lane, data)) && data;
      });
      marks.push([lane.channel, id]);
    }
    const has = (client) => marks.every(([channel, id]) => client.pubs(channel).some((pub) => pub.data === id));
    await until('messages flow', 30_000, () => this.clients.every((client) => client.ended || has(client)), { every: 100 });
    assert.deepEqual(this.clients.map((client) => client.ended).filter(Boolean), []);
  }

  /** The longest time without a message at a client of @edge, from @since on. */
  pause(edge, since) {
    const times = [since, ...this.clients.find((client) => client.edge === edge).times.filter((at) => at > since)];
    return Math.max(...times.slice(1).map((at, i) => at - times[i]));
  }

  /** Ends the last @scenario. */
  async finish(scenario) {
    this.running = false;
    await Promise.all(this.senders);
    await this.flows();
    for (const { channel } of LANES) {
      const got = this.clients[0].pubs(channel).map((pub) => pub.data);
      const once = new Set(got);
      assert.equal(once.size, got.length, `${channel} has a message twice`);
      for (const [id, outcome] of this.sent)
        if (id.startsWith(`${channel} `) && outcome !== 'unknown') assert.equal(once.has(id), outcome === 'taken', `${id} was ${outcome}`);
      for (const client of this.clients) assert.deepEqual(client.pubs(channel).map((pub) => pub.data), got, client.edge.name);
    }
    for (const client of this.clients) {
      assert.deepEqual(client.pushes.filter((push) => !push.pub), []);
      client.close();
    }
    const count = (outcome) => [...this.sent.values()].filter((it) => it === outcome).length;
    console.log(`publishes: ${count('taken')} taken, ${count('refused')} refused, ${count('unknown')} unknown`);
    this.checkAllTaken(scenario);
  }
}

const voterOf = (cluster, edge) => until(`${edge.name} has a voter`, 20_000, async () => cluster.get((await edge.status()).edge.voter));

const whole = (cluster) =>
  until('all voters are ready, and one may fail', 40_000, async () => {
    for (const peer of cluster.peers) if ((await peer.ready()) && (await peer.status()).cluster.spare < 1) return false;
    return true;
  }, { every: 100 });

story('clients of edges stay while their voters are killed, fall silent and stop', async () => {
  const cluster = await startCluster({ config, edges: 2 });
  const [edge] = cluster.edges;
  const load = await new Load().start(cluster.edges);
  const faults = {
    killed: [(voter) => voter.kill(), (voter) => voter.start()],
    silent: [(voter) => voter.pause(), (voter) => voter.resume()],
    stopped: [(voter) => voter.terminate(), (voter) => voter.start()],
  };
  await whole(cluster);
  for (const [name, [fail, mend]] of Object.entries(faults)) {
    const pauses = [];
    for (let round = 0; round < pick(1, 1, 5, 10); round++) {
      const voter = await voterOf(cluster, edge);
      const since = performance.now();
      await fail(voter);
      await load.flows();
      pauses.push(load.pause(edge, since));
      await until(`${edge.name} names another voter`, 20_000, async () => (await voterOf(cluster, edge)) !== voter);
      mend(voter);
      await whole(cluster);
      await load.flows();
    }
    console.log(`pause in ms when the voter is ${name}: ${spread(pauses)}`);
    if (name !== 'stopped') load.checkAllTaken(name);
  }
  await load.finish('stopped');
});

story('an edge becomes a voter and an edge again, and keeps its clients', async () => {
  const cluster = await startCluster({ config, edges: 1 });
  const [other, , third, edge] = cluster.all;
  const load = await new Load().start([edge, third]); // they trade places
  const change = async (set, role) => {
    await until(`the voters are ${set}`, 40_000, async () => (await call(cluster.peers[0], 'voters_change', { set })).done, { every: 100 });
    await edge.becomes(role);
    await third.becomes(role === 'edge' ? 'voter' : 'edge');
    await load.flows();
  };
  for (let round = 0; round < pick(1, 1, 2, 5); round++) {
    for (const [set, role] of [[['n1', 'n2', 'e1'], 'voter'], [['n1', 'n2', 'n3'], 'edge']]) {
      const since = performance.now();
      await change(set, role);
      console.log(`pause in ms on the way to ${role}: ${load.pause(edge, since).toFixed(0)}`);
      // What was published before the change can be resumed after it.
      const { epoch, publications } = await call(other, 'history', { channel: 'long:a', limit: 5 });
      const client = await connected(edge);
      const { subscribe } = await client.ask({ subscribe: { channel: 'long:a', recover: true, epoch, offset: 0 } });
      assert.deepEqual(subscribe.publications.slice(0, publications.length), publications);
      client.close();
    }
  }
  await load.finish('roles');
});
