// The voters change while the cluster serves: the procedures of docs/operations.md, and what the
// tool refuses.
import assert from 'node:assert/strict';
import { api, call } from '../lib/http.mjs';
import { gauge } from '../lib/idlers.mjs';
import { story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { CONFIG, followManual, planCluster, settled, startAll, startLoad, statusOf, succeeds, tool } from '../lib/voters.mjs';
import { until } from '../lib/wait.mjs';

const says = (peer, command, pattern) =>
  until(`dunlin ${command} says ${pattern}`, 20_000, async () => {
    const { stdout } = await tool([peer], command);
    assert.match(stdout, pattern);
    return stdout;
  }, { every: 200 });

async function refused(peer, status, pattern, ...args) {
  const it = await tool([peer], 'voters', ...args);
  assert.equal(it.status, status, it.stdout + it.stderr);
  assert.match(it.stderr, pattern);
}

story('grow, shrink and replace a machine, as the manual says, under load', async () => {
  const { peers } = await planCluster(3, 5);
  const [n1, n2, n3, n4, n5] = peers;
  await startAll([n1, n2, n3]);
  const load = await startLoad(peers);
  await startAll([n4, n5]);

  const grown = await followManual('operations.md', 'Grow', [n4]);
  assert.match(grown, /^Would change the voters from n1,n2,n3 to n1,n2,n3,n4,n5\.\nChanging .*64 of 64 groups done\nThe voters are n1,n2,n3,n4,n5\.$/ms);
  await settled(peers, ['n1', 'n2', 'n3', 'n4', 'n5']);
  await says(n1, 'status', /^voters: the cluster can lose 2 more voters$/m);
  await says(n4, 'status', /^file_differs: n1,n2,n3 have other voters configured than the running n1,n2,n3,n4,n5;/m);
  assert.match((await succeeds([n2], 'voters', 'add', 'n4,n5')).stdout, /already/);
  await load.goesOn();

  await followManual('operations.md', 'Shrink', [n5]);
  await settled(peers, ['n1', 'n2', 'n3']);
  assert.equal(await n5.terminate(), 0);
  await load.goesOn();

  await n3.kill();
  await says(n1, 'status', /^voters: the cluster can lose 0 more voters$/m);
  await followManual('operations.md', 'Replace a machine', [n1]);
  await settled([n1, n2, n4], ['n1', 'n2', 'n4']);
  assert.match((await succeeds([n1], 'voters', 'replace', 'n3', 'n4')).stdout, /already/);
  assert.equal((await succeeds([n2], 'voters', 'list')).stdout, 'n1\nn2\nn4\n');

  // The new voter counts, and a peer with the old list in its file finds the running one.
  await n1.kill();
  await load.goesOn();
  await startAll([n1, n3]);
  await settled([n1, n2, n3, n4], ['n1', 'n2', 'n4']);
  await load.finish();
  load.publisher.checkNoErrors(({ peer, code }) => peer === n5 && code === 100); // it was stopped by SIGTERM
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
  await says(n2, 'doctor', /file_differs +n1 has other voters/);
  voters = 'n2';
  cluster.configFile(n1);
  n1.signal('SIGHUP');
  await until('the warning ends', 10_000, async () => !(await statusOf(n1)).cluster.file_differs);
  assert.ok(!n1.log.some((line) => / restart_needed /.test(line)));
});

story('lose a majority, as the manual says: the history of the survivor stays, under a new epoch', async () => {
  const { peers } = await planCluster(3, 5);
  const [n1, n2, n3, n4, n5] = peers;
  await startAll([n1, n2, n3]);
  const before = await call(n1, 'publish', { channel: 'a', data: 1 });
  await Promise.all([n2.kill(), n3.kill()]);
  for (const peer of [n4, n5]) peer.start();
  await until('n1 sees the new peers', 20_000, async () => (await statusOf(n1)).others.length === 2);
  await until('n1 is not ready', 20_000, async () => (await n1.readyz()).json().code === 'no_majority');
  await says(n1, 'status', /^voters: no majority of n1,n2,n3 /m);
  await refused(n1, 1, /no_majority: .*--force/, 'set', 'n1,n4,n5');
  await followManual('operations.md', 'Lose a majority', [n1]);
  await settled([n1, n4, n5], ['n1', 'n4', 'n5']);
  const after = await call(n4, 'history', { channel: 'a', limit: 10 });
  assert.notEqual(after.epoch, before.epoch);
  assert.deepEqual(after.publications.map(({ data }) => data), [1]);
  await call(n5, 'publish', { channel: 'a', data: 2 });
});

for (const way of ['voters forget', 'cluster.loss_timeout'])
  story(`${way} ends the wait for a voter, which gets its seat back`, async () => {
    const timed = way === 'cluster.loss_timeout';
    const { peers } = await planCluster(3, 3, { extra: timed ? ['--set', `${way}=2s`] : [] });
    const [n1, n2, n3] = await startAll(peers);
    const { epoch } = await call(n1, 'publish', { channel: 'a', data: 1 });
    await Promise.all([n2.kill(), n3.kill()]);
    n2.start();
    if (!timed) {
      await until('n1 waits for n3', 20_000, async () => {
        const { code, causes } = (await n1.readyz()).json();
        return code === 'waiting_for_voters' && causes.n3 === 'dead';
      });
      await until('n3 is declared gone', 20_000, async () => (await tool([n1], 'voters', 'forget', 'n3')).status === 0, { every: 200 });
    }
    await Promise.all([n1.ready(), n2.ready()]);
    assert.notEqual((await call(n2, 'publish', { channel: 'a', data: 2 })).epoch, epoch);
    await startAll([n3]);
    await settled(peers, ['n1', 'n2', 'n3']);
  });
