// Changes of voters, by the commands of docs/run/operations.md. faults.mjs explains the members of a kind.
// Each kind ends with a second change, back to the founders. So the other kinds need not ask who votes,
// and an edge, which has no directory, never votes during a power cut.
import { execFile } from 'node:child_process';
import { dunlin } from '../e2e/lib/env.mjs';
import { sleep } from '../e2e/lib/wait.mjs';
import { now } from './clock.mjs';
import { powerOff, powerOn } from './faults_stop.mjs';
import { API_KEY } from './peer.mjs';

const TIMEOUT_S = 60;
const HITS_MS = [0, 500]; // when a second fault follows the command: a change takes about that long
// These refusals pass by themselves, for example once gossip has spread a new peer.
const PASSING = / refuses: (busy|no_majority|voter_absent|voter_not_ready|unknown_peer|would_lose_majority):/;
const INTERRUPTED = [69, 75]; // exit statuses: no server was reached; the outcome is unknown

const timeoutS = (run) => TIMEOUT_S + Math.ceil(run.copyMs / 1000);
const names = (peers) => peers.map((peer) => peer.name).join();
const without = (peers, gone) => peers.filter((peer) => !gone.includes(peer));
/** An edge has no data directory, so it takes a seat only if that is allowed. */
const consentFor = (run, heirs) => (heirs.some((heir) => run.edges.includes(heir)) ? ['--allow-weaker-storage'] : []);

function tool(run, words) {
  const servers = run.peers.filter((peer) => peer.child !== undefined).map((peer) => peer.admin);
  const args = ['voters', ...words, '--server', servers.join(), '--api-key', API_KEY, '--timeout', `${timeoutS(run)}`];
  return new Promise((resolve) => {
    execFile(dunlin, args, (error, stdout, stderr) => resolve({ status: error?.code ?? error?.signal ?? 0, stderr }));
  });
}

/** Runs `dunlin voters @words` until it succeeds, as an operator would. @mayBreak: a fault may interrupt it. */
async function command(run, words, { mayBreak = false } = {}) {
  const end = now() + timeoutS(run) * 1000;
  for (;;) {
    const { status, stderr } = await tool(run, words);
    const text = `dunlin voters ${words.join(' ')} ended with ${status}: ${stderr.trim().split('\n').at(-1)}`;
    run.note('voters', text);
    if (status === 0) break;
    const passes = PASSING.test(stderr) || (mayBreak && INTERRUPTED.includes(status));
    if (!passes || now() > end) throw new Error(text);
    await sleep(200);
  }
  run.changes++;
}

/** The same, and then all peers must agree that @voters vote. */
async function change(run, words, voters, options) {
  await command(run, words, options);
  await run.whole(voters);
}

const replace = (run, old, heir, options) =>
  change(run, ['replace', old.name, heir.name, ...consentFor(run, [heir])], [...without(run.peers, [old]), heir], options);

const reinstate = (run, founder, standIn) => change(run, ['replace', standIn.name, founder.name], run.peers);

/** Replaces @old by @heir, and calls @fault while that goes on. */
async function replaceDuring(run, old, heir, fault) {
  const faulty = sleep(run.chance.range(...HITS_MS)).then(fault);
  // Neither may still be running when the round ends, even if the other has failed.
  const outcomes = await Promise.allSettled([command(run, ['replace', old.name, heir.name, ...consentFor(run, [heir])], { mayBreak: true }), faulty]);
  for (const { status, reason } of outcomes) if (status === 'rejected') throw reason;
  await run.allReady();
  await run.whole([...without(run.peers, [old]), heir]);
}

async function startSpare(run) {
  run.spare.newDisk();
  run.spare.start();
  await run.allReady([run.spare]);
}

async function retireSpare(run, founder) {
  await run.allReady([founder]);
  await reinstate(run, founder, run.spare);
  await run.spare.terminate();
}

function chooseEdge(run, memo) {
  [memo.edge] = run.chance.shuffle(run.edges);
  memo.how = `by ${memo.edge.name}`;
  run.allowCopies([memo.edge]);
  return memo.edge;
}

const SMOOTH = { keepsClients: true, refusesNone: true, ms: [1000, 3000] };

export const CHANGES = {
  grow: {
    what: 'one or two edges are added to the voters, and removed again',
    requires: ['edges'],
    takes: () => 0,
    ...SMOOTH,
    begin(run, harmed, memo) {
      memo.added = run.chance.shuffle(run.edges).slice(0, run.chance.range(1, 2));
      memo.how = `by ${names(memo.added)}`;
      run.allowCopies(memo.added);
      return change(run, ['add', names(memo.added), ...consentFor(run, memo.added)], [...run.peers, ...memo.added]);
    },
    end: (run, harmed, memo) => change(run, ['remove', names(memo.added)], run.peers),
  },
  shrink: {
    what: 'one or two voters are removed, serve on without a vote, and are added again',
    takes: () => 0,
    ...SMOOTH,
    begin(run, harmed, memo) {
      memo.removed = run.chance.shuffle(run.peers).slice(0, run.chance.range(1, 2));
      memo.how = `by ${names(memo.removed)}`;
      return change(run, ['remove', names(memo.removed)], without(run.peers, memo.removed));
    },
    end: (run, harmed, memo) => change(run, ['add', names(memo.removed)], run.peers),
  },
  swap: {
    what: 'an edge replaces a voter, and they change back',
    requires: ['edges'],
    takes: () => 1,
    ...SMOOTH,
    begin: (run, [voter], memo) => replace(run, voter, chooseEdge(run, memo)),
    end: (run, [voter], memo) => reinstate(run, voter, memo.edge),
  },
  swapkill: {
    what: 'an edge replaces a voter, while this or another voter is killed and comes back',
    requires: ['edges'],
    takes: () => 1,
    ms: [1000, 3000],
    begin(run, [victim], memo) {
      const edge = chooseEdge(run, memo);
      [memo.old] = run.chance.shuffle(run.peers);
      memo.how = `killed, ${memo.old.name} replaced ${memo.how}`;
      const downMs = run.chance.range(300, 3000);
      return replaceDuring(run, memo.old, edge, async () => {
        await victim.kill();
        await sleep(downMs);
        victim.start();
      });
    },
    end: (run, harmed, memo) => reinstate(run, memo.old, memo.edge),
  },
  renew: {
    what: 'a voter dies with its disk, and a new machine replaces it; then the same in reverse, without a death',
    takes: () => 1,
    ms: [1000, 3000],
    async begin(run, [voter]) {
      await voter.kill();
      voter.newDisk();
      await startSpare(run);
      await replace(run, voter, run.spare);
    },
    async end(run, [voter]) {
      voter.start();
      await retireSpare(run, voter);
    },
  },
  renewcut: {
    what: 'all voters lose power while a new machine replaces one of them',
    requires: ['disk'],
    takes: (f) => 2 * f + 1,
    forgets: ['background'],
    ms: [1000, 3000],
    async begin(run, harmed, memo) {
      memo.how = `while ${harmed[0].name} is replaced`;
      await startSpare(run);
      const machines = [...harmed, run.spare];
      const offMs = run.chance.range(300, 2000);
      await replaceDuring(run, harmed[0], run.spare, async () => {
        await powerOff(run, machines, memo);
        await sleep(offMs);
        powerOn(run, machines);
      });
    },
    end: (run, [voter]) => retireSpare(run, voter),
  },
};
