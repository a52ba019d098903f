// Follows every recipe of docs/run/operations.md under load. The commands and files come from the page, and
// only their names, addresses and paths are replaced. The full form does so three times in a row on one
// cluster, with and without data directories and edges. At the end all peers restart from their files.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import { binDir, full, pick } from '../lib/env.mjs';
import { NET4 } from '../lib/lan.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { enterNetwork, namesOf, sideBySide } from '../lib/site.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { planCluster, says, settled, startAll, tool } from '../lib/voters.mjs';
import { until, within } from '../lib/wait.mjs';

await enterNetwork(import.meta.url);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const ROUNDS = pick(1, 1, 3);
const VARIANTS = full
  ? [false, true].flatMap((directories) => [0, 2].map((edges) => ({ directories, edges })))
  : [{ directories: false, edges: 1 }];

// ---- the page ----

/** { heading, language, text, used } of each block of commands or settings. */
function readBlocks() {
  const blocks = [];
  let heading;
  // Drains, edges and cluster identity have their own tests.
  const page = readFileSync(`${ROOT}/docs/run/operations.md`, 'utf8').split('\n## Moving clients\n')[0];
  for (const [, title, language, text] of page.matchAll(/^#+ ([^\n]+)|^ *```(\w*)\n(.*?)^ *```/gms)) {
    heading = title ?? heading;
    if (language && language !== 'text') blocks.push({ heading, language, text, used: false });
  }
  return blocks;
}
const blocks = readBlocks();

function blockOf(heading, language) {
  const block = blocks.find((b) => b.heading === heading && b.language === language);
  assert.ok(block, `the page has no ${language} block under "${heading}"`);
  block.used = true;
  return block.text;
}

/** Runs a command line. All machines share this host, so --server stands for the host of @at. */
function shell(site, at, line) {
  const server = line.startsWith('dunlin ') && !line.includes('--server') ? ` --server ${at.admin}` : '';
  const env = { PATH: `${site.dir}:${binDir}:${process.env.PATH}` };
  if (!line.includes('--api-key-file')) env.DUNLIN_API_KEY_FILE = site.apiKeyFile;
  return within(`${line} ends`, 150_000, run('sh', ['-c', line + server], { env, cwd: ROOT }).exited);
}

/** Runs the commands under @heading, and returns their output. @cast has the page's n1, n2 and so on.
 *  A command must succeed at once, unless it meets the refusal @passing, which the page announces. */
async function follow(site, heading, at, cast, passing) {
  const text = blockOf(heading, 'sh')
    .replace(/\bn(\d)\b/g, (_, n) => cast[n - 1].name)
    .replace(/\b10\.0\.0\.1(\d)\b/g, (_, n) => cast[n - 1].host)
    .replaceAll('PEER', at.host)
    .replaceAll('FILE', site.apiKeyFile);
  let printed = '';
  for (const line of text.trim().split('\n')) {
    const { status, stdout, stderr } = await until(`${line} is taken`, 40_000, async () => {
      const it = await shell(site, at, line);
      if (it.status === 1 && passing?.test(it.stderr)) throw new Error(it.stderr);
      return it;
    }, { every: 300 });
    assert.equal(status, 0, `${line}, at ${at.name}:\n${stdout}${stderr}`);
    printed += stdout;
  }
  return printed;
}

// ---- the steps that the page gives in prose ----

const listFile = (site, voters) => site.file(`[${namesOf(voters)}]`, voters.map(({ gossipAddr }) => gossipAddr).join(', '));

async function writeList(site, voters) {
  await settled(site.serving, namesOf(voters));
  for (const voter of voters) {
    voter.configure(listFile(site, voters));
    voter.signal('SIGHUP');
    await until(`${voter.name} has the list`, 20_000, async () => !(await voter.status()).cluster.file_differs);
  }
  return voters;
}

/** Starts @machines, and waits until `dunlin status` would list them at all the others. */
async function join(site, ...machines) {
  site.launch(...machines);
  for (const peer of [...site.serving])
    await until(`${peer.name} sees ${namesOf(machines)}`, 30_000, async () => {
      const { role, others } = await peer.status();
      return role === 'edge' || machines.every(({ name }) => others.some((other) => other.name === name));
    }, { every: 100 });
  return machines;
}

const namesake = (site, { file, name }) => site.add(file, { name });

const isUnready = (peer, code) =>
  until(`${peer.name} reports ${code}`, 30_000, async () => (await peer.readyz()).json().code === code, { every: 100 });

/** Runs @fn under load. The clients must get a new epoch, and the history of @survivor must stay. */
async function withLoss(site, survivor, fn) {
  const earlier = [...site.loads];
  const messages = async (peer) => (await site.histories(peer, earlier)).map(({ publications }) => publications);
  const before = await messages(survivor);
  const load = await site.startLoad();
  const voters = await fn();
  await settled(site.serving, namesOf(voters));
  await load.finishAfterLoss();
  assert.deepEqual(await messages(voters[1]), before);
  return voters;
}

// ---- the recipes: each takes the voters, and returns the next ones ----

async function restartInTurn(site, voters) {
  const restarted = [];
  const systemd = createServer((request, response) => {
    const machine = voters.find(({ host }) => request.url === `/${host}/systemctl/restart/dunlind`);
    restarted.push(site.halt('terminate', machine).then(() => site.serve(machine)));
    restarted.at(-1).then(() => response.end(), () => response.destroy());
  });
  await once(systemd.listen(0, '127.0.0.1').unref(), 'listening');
  const ssh = `#!/bin/sh\nexec curl -sS --noproxy '*' "http://127.0.0.1:${systemd.address().port}/$3/$4/$5/$6"\n`;
  writeFileSync(`${site.dir}/ssh`, ssh, { mode: 0o755 });
  await follow(site, 'Rolling restarts', voters[0], voters);
  systemd.close();
  assert.deepEqual(namesOf((await Promise.all(restarted)).flat()), namesOf(voters));
  await settled(site.serving, namesOf(voters));
  return voters;
}

async function growAndShrink(site, voters, { edge }) {
  const added = await site.serve(...(await join(site, site.add(voters[0].file), site.add(voters[0].file))));
  const five = [...voters, ...added];
  const grown = await follow(site, 'Grow', added[0], five);
  const [from, to] = [namesOf(voters), namesOf(five)];
  assert.match(grown, new RegExp(`^Would change the voters from ${from} to ${to}\\.\nChanging .*64 of 64 groups done\nThe voters are ${to}\\.$`, 'ms'));
  await says(voters[0], 'status', /^voters: the cluster can lose 2 more voters$/m);
  await says(added[0], 'status', new RegExp(`^file_differs: .* differs from the present voters, ${to}`, 'm'));
  await writeList(site, five);
  assert.match(await follow(site, 'Grow', voters[1], five), /already/);

  five.reverse(); // the oldest go
  await follow(site, 'Shrink', edge ?? five[4], five);
  await site.halt('terminate', ...five.slice(3));
  return writeList(site, five.slice(0, 3));
}

async function replaceMachine(site, [n1, n2, n3], { edge }) {
  const [n4] = await site.serve(...(await join(site, site.add(n1.file))));
  await follow(site, 'Replace a machine', edge ?? n1, [n1, n2, n3, n4]);
  if (n3.running) await site.halt('terminate', n3);
  const voters = await writeList(site, [n4, n1, n2]);
  assert.match(await follow(site, 'Replace a machine', n4, [n1, n2, n3, n4]), /already/);
  return voters;
}

async function takeOverName(site, [n1, n2, n3]) {
  await site.halt('kill', n3);
  return writeList(site, [...(await site.serve(namesake(site, n3))), n1, n2]);
}

async function cancelChange(site, voters, { edge }) {
  const [n1, n2, n3] = voters;
  const [n4] = await join(site, site.add(n1.file).blockReplication());
  const waiting = shell(site, n1, `dunlin voters replace ${n3.name} ${n4.name}`);
  for (const voter of voters) await until(`${voter.name} shows the change`, 20_000, async () => (await voter.status()).cluster.changing);
  assert.match((await shell(site, n3, `dunlin voters remove ${n2.name}`)).stderr, /refuses: busy: /);
  await follow(site, 'Cancel a change', edge ?? n2, voters);
  const { status, stderr } = await waiting;
  assert.match(`${status} ${stderr}`, /^1 .* cancelled: /s);
  await site.halt('kill', n4);
  await settled(site.serving, namesOf(voters));
  return voters;
}

async function loseMajority(site, [n1, n2, n3]) {
  await site.halt('kill', n2, n3);
  const added = await join(site, site.add(n1.file), site.add(n1.file));
  await isUnready(n1, 'no_majority');
  await says(n1, 'status', new RegExp(`^voters: no majority of ${namesOf([n1, n2, n3])} `, 'm'));
  assert.match((await shell(site, n1, `dunlin voters set ${namesOf([n1, ...added])}`)).stderr, /no_majority: .*--force/);
  await follow(site, 'Lose a majority', n1, [n1, n2, n3, ...added], /voter_alive/);
  return writeList(site, [...(await site.serve(...added)), n1]);
}

async function loseMajorityAndKeepNames(site, [n1, n2, n3]) {
  await site.halt('kill', n2, n3);
  return writeList(site, [...(await site.serve(namesake(site, n2), namesake(site, n3))), n1]);
}

async function forgetVoter(site, [n1, lost, n3], { edge }) {
  await site.halt('kill', lost, n3);
  const n2 = namesake(site, lost);
  site.launch(n2);
  await isUnready(n1, 'waiting_for_voters');
  await follow(site, 'When the others wait for a voter', edge ?? n2, [n1, n2, n3], /voter_alive|gossip|in contact/);
  await site.serve(n2, ...site.serving);
  return replaceMachine(site, [n1, n2, n3], { edge });
}

const addEdges = (site, count) => Array.from({ length: count }, () => site.add(site.file()));

story('the recipes for a list of voters', () =>
  sideBySide(VARIANTS, async (site, variant) => {
    let voters = [site.add(''), site.add(''), site.add('')];
    for (const voter of voters) voter.configure(listFile(site, voters));
    const edges = addEdges(site, variant.edges);
    await site.serve(...voters, ...edges);
    await site.settle(3);
    for (let round = 0; round < ROUNDS; round++) {
      const options = { edge: edges[round] }; // it takes the commands; in the last round a voter does
      await site.withoutLoss(async () => {
        for (const recipe of [restartInTurn, growAndShrink, cancelChange, replaceMachine, takeOverName])
          voters = await recipe(site, voters, options);
      });
      for (const recipe of [loseMajority, forgetVoter, ...(full ? [loseMajorityAndKeepNames] : [])])
        voters = await withLoss(site, voters[0], () => recipe(site, voters, options));
      console.log(`${JSON.stringify(variant)}: round ${round + 1} ended after ${Math.round(process.uptime())} s`);
    }
    await site.restartAll();
    await settled(site.serving, namesOf(voters));
  }));

const groupFile = (site) => blockOf('Voters without a list', 'yaml').replace('dunlin.internal', site.domain).replaceAll('/etc/dunlin', site.dir);

// With directories, the default would make each machine take a minute.
story('the group without a list replaces all its machines', () =>
  sideBySide(VARIANTS.map((variant) => ({ ...variant, replaceAfter: variant.directories && '2s' })), async (site, { edges }) => {
    const file = groupFile(site);
    const group = [site.add(file), site.add(file), site.add(file)];
    await site.serve(...group, ...addEdges(site, edges));
    assert.equal(await follow(site, 'Voters without a list', group[0], []), 'The cluster exists already.\n');
    await site.withoutLoss(async () => {
      for (let i = 0; i < 3 * ROUNDS; i++) {
        await site.halt('terminate', group.shift());
        group.push(...(await site.serve(site.add(file))));
      }
    });
    await site.restartAll();
  }));

// The hook's address is that of its own host, which here is the machine's loopback address.
story('the group without a list grows, and loses two machines at once through its hook', () =>
  sideBySide(VARIANTS.map((variant) => ({ ...variant, replaceAfter: variant.directories && '2s' })), async (site, { edges }) => {
    const file = groupFile(site);
    const hook = async (machine) => {
      const line = blockOf('Scale in', 'sh').trim().replace('127.0.0.1', machine.host);
      const { status, stdout, stderr } = await shell(site, machine, line);
      assert.equal(status, 0, `at ${machine.name}: ${stdout}${stderr}`);
      await site.halt('terminate', machine);
    };
    await site.serve(site.add(file), site.add(file), site.add(file), ...addEdges(site, edges));
    await site.withoutLoss(async () => {
      for (let round = 0; round < ROUNDS; round++) {
        const voters = await site.settle(3);
        await site.serve(site.add(file), site.add(file));
        await Promise.all(voters.slice(0, 2).map(hook));
        await site.settle(3);
        await hook(...(await site.serve(site.add(file)))); // the last spare
      }
    });
  }));

story('the page has no other commands or files', () => assert.deepEqual(blocks.filter(({ used }) => !used), []));

story("with api.client_ca, forget and a reservation work only on the peer's own host", async () => {
  const tls = makeCertificate(scratchDir());
  const { peers } = await planCluster(1, 1, { tls, extra: ['--set', `api.client_ca=${tls.cert}`] });
  const [{ ports }] = peers;
  peers[0].adminAddr = `0.0.0.0:${ports.admin}`;
  await startAll(peers);
  assert.match((await tool([{ admin: `http://${NET4}.1:${ports.admin}` }], 'voters', 'forget', 'n3')).stderr, /403|client_ca/);
  assert.match((await tool(peers, 'voters', 'forget', 'n3')).stderr, /no other voter has this name/);
  const remote = await tool([{ admin: `http://${NET4}.1:${ports.admin}` }], 'status', '--can-stop', '@', '--reserve', '1', '--wait', '3600');
  assert.match(remote.stderr, /--reserve works only on the peer's host/);
});
