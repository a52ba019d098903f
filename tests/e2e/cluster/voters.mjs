// What `dunlin voters` prints and refuses. recipes.mjs follows the procedures of the manual.
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { api, call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { CONFIG, planCluster, says, settled, startAll, startLoad, statusOf, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

async function refused(peer, status, pattern, ...args) {
  const it = await tool([peer], 'voters', ...args);
  assert.equal(it.status, status, it.stdout + it.stderr);
  assert.match(it.stderr, pattern);
}

story('two commands at once both take effect, a typo is no repeat, and old files do no harm', async () => {
  const { peers } = await planCluster(3, 5);
  const [n1, n2, n3, n4, n5] = await startAll(peers);
  const load = await startLoad(peers);
  await Promise.all([succeeds([n1], 'voters', 'replace', 'n2', 'n4'), succeeds([n2], 'voters', 'replace', 'n3', 'n5')]);
  await settled(peers, ['n1', 'n4', 'n5']);
  assert.equal((await succeeds([n2], 'voters', 'list')).stdout, 'n1\nn4\nn5\n');
  for (const peer of [n2, n5]) {
    await refused(peer, 1, /unknown_voter: n33 is no voter/, 'remove', 'n33');
    assert.match((await succeeds([peer], 'voters', 'remove', 'n3')).stdout, /already/);
  }
  assert.match((await succeeds([n1], 'voters', 'remove', 'n4,n5', '--dry-run')).stderr, /warning: a single voter/);
  assert.match((await succeeds([n1], 'voters', 'replace', 'n4', 'n5', '--dry-run')).stderr, /n5 votes already/);
  assert.match((await succeeds([n3], 'voters', 'cancel')).stdout, /^No change is under way/);

  // The new voters count, and a peer with the old list in its file finds the running one.
  await Promise.all([n1.kill(), n3.kill()]);
  await says(n4, 'status', /^voters: the cluster can lose 0 more voters$/m);
  await load.goesOn();
  await startAll([n1, n3]);
  await settled(peers, ['n1', 'n4', 'n5']);
  await load.finish();
  load.publisher.checkNoErrors();
});

story('weaker storage is refused, unless it is allowed', async () => {
  const { peers } = await planCluster(1, 3);
  const [n1, n2] = peers;
  for (const peer of [n1, n2]) peer.extra = ['--set', `store.dir=${mkdtempSync(`${scratchDir()}/data-`)}`];
  n2.extra.push('--set', 'store.sync=background');
  await startAll(peers);
  await says(n1, 'status', /^n2 +ready .*\nn3 +ready /m);
  await refused(n1, 1, /weaker_storage: n2 has store.sync: background/, 'replace', 'n1', 'n2', '--keep-storage');
  await refused(n2, 1, /weaker_storage: n3 has no data directory.* --allow-weaker-storage/, 'replace', 'n1', 'n3');
  await refused(n2, 64, /contradicts/, 'replace', 'n1', 'n3', '--keep-storage', '--allow-weaker-storage');
  assert.match((await api(n1, 'voters_change', { set: ['n3'] })).json().error.detail, /^weaker_storage: /);
  assert.match((await succeeds([n2], 'voters', 'replace', 'n1', 'n3', '--allow-weaker-storage')).stderr, /warning: .*n3 has no data directory/);
  await settled(peers, ['n3']);
});

story('less memory is refused, unless it is allowed', async () => {
  const { peers } = await planCluster(1, 2);
  const [n1, n2] = peers;
  n2.extra = ['--set', 'store.max_memory=64MiB'];
  await startAll(peers);
  await says(n1, 'status', /^n2 +ready /m);
  await refused(n1, 1, /weaker_storage: n2 has less store.max_memory/, 'replace', 'n1', 'n2');
  assert.match((await succeeds([n1], 'voters', 'replace', 'n1', 'n2', '--allow-weaker-storage')).stderr, /warning: .*n2 has less store.max_memory/);
  await settled(peers, ['n2']);
  assert.doesNotMatch((await succeeds([n2], 'voters', 'replace', 'n2', 'n1', '--keep-storage')).stderr, /max_memory/);
});

story('a peer without voters waits for the cluster, serves clients, and is no voter', async () => {
  const { peers } = await planCluster(1, 3);
  const [n1, n2, n3] = peers;
  n2.start();
  await n2.logged(/ unready name=n2 code=\w+.* why=".*voters/, 20_000);
  await until('n2 responds', 20_000, () => n2.readyz()); // it logs before its admin listener opens
  assert.deepEqual((await statusOf(n2)).cluster.names, []);
  await refused(n2, 1, /voters_unknown/, 'add', 'n2');
  await startAll([n1, n3]);
  await n2.ready();
  const raw = await connected(n2);
  await raw.ask({ subscribe: { channel: 'a' } });
  const { epoch } = await call(n3, 'publish', { channel: 'a', data: 1 });
  await until('its client gets the message', 10_000, () => raw.pubs('a').length === 1);
  await until('a voter counts its client', 10_000, async () => (await call(n1, 'presence_stats', { channel: 'a' })).num_clients === 1);
  await says(n1, 'status', /^n1 +ready +voter .*\nn2 +ready +(learner|edge) /m);
  assert.deepEqual(await gauge(peers, 'dunlin_voter'), [1, 0, 0]);

  await refused(n1, 1, /unknown_peer: .*n9/, 'add', 'n9');
  await refused(n1, 1, /unknown_voter: n9 is no voter/, 'replace', 'n9', 'n2');
  await refused(n1, 1, /would_lose_majority/, 'remove', 'n1');
  await refused(n1, 1, /named twice/, 'set', 'n1,n1');
  await refused(n1, 64, /too many words; write voters set NAME,\.\.\./, 'set', 'n1', 'n2');
  await refused(n1, 64, /neither --dry-run nor --force/, 'forget', 'n2', '--dry-run');
  assert.match((await api(n1, 'voters_change', { add: ['n2'], dryrun: true })).json().error.detail, /the members are/);
  const dry = await succeeds([n1], 'voters', 'add', 'n2', '--dry-run', '--json');
  assert.match(dry.stderr, /warning: an even number/);
  const { voters, present, done } = JSON.parse(dry.stdout).result;
  assert.deepEqual([voters, present, done], [['n1', 'n2'], ['n1'], false]);
  await settled(peers, ['n1']);

  // A cluster of one grows, and goes on without its founder.
  await succeeds([n1], 'voters', 'set', 'n3,n2,n1');
  await settled(peers, ['n1', 'n2', 'n3']);
  await n1.kill();
  const next = await until('a publish is taken', 20_000, () => call(n3, 'publish', { channel: 'a', data: 2, idempotency_key: 'k' }));
  assert.deepEqual(next, { epoch, offset: 2 });
  await until('the client gets it', 10_000, () => raw.pubs('a').length === 2);
});

story('a reload ends the warning about the file, and asks for no restart', async () => {
  let voters = 'n1';
  const cluster = await planCluster(0, 2, { config: (peer) => `${CONFIG}${peer.name === 'n1' ? `voters: [${voters}]\n` : ''}` });
  const [n1, n2] = await startAll(cluster.peers);
  await succeeds([n1], 'voters', 'replace', 'n1', 'n2');
  await n1.logged(/ voters_differ name=n1 running=n2 /, 10_000);
  await says(n2, 'doctor', /file_differs +n1 does not vote, and its setting of voters differs from the present voters, n2/);
  voters = 'n2';
  cluster.configFile(n1);
  n1.signal('SIGHUP');
  await until('the warning ends', 10_000, async () => !(await statusOf(n1)).cluster.file_differs);
  assert.ok(!n1.log.some((line) => / restart_needed /.test(line)));
});

story('cluster.loss_timeout ends the wait for a voter, which gets its seat back', async () => {
  const { peers } = await planCluster(3, 3, { extra: ['--set', 'cluster.loss_timeout=2s'] });
  const [n1, n2, n3] = await startAll(peers);
  const { epoch } = await call(n1, 'publish', { channel: 'a', data: 1 });
  await Promise.all([n2.kill(), n3.kill()]);
  await startAll([n2]);
  await n1.ready();
  assert.notEqual((await call(n2, 'publish', { channel: 'a', data: 2 })).epoch, epoch);
  await startAll([n3]);
  await settled(peers, ['n1', 'n2', 'n3']);
});
