// scripts/lab as people use it: two labs side by side, what one sees on the machines, harm and its end,
// mistakes, and that nothing is left.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { until } from '../e2e/lib/wait.mjs';

const SCRIPT = fileURLToPath(new URL('../../scripts/lab', import.meta.url));
const SKIPPED = 77;
const one = `one_${process.pid}`;
const two = `two_${process.pid}`;

const run = (...args) => spawnSync(SCRIPT, args, { encoding: 'utf8' });

function expect(status, said, ...args) {
  const it = run(...args);
  assert.equal(it.status, status, `${args.join(' ')}: ${it.stdout}${it.stderr}`);
  assert.match(it.stdout + it.stderr, said);
  return it.stdout;
}

const left = (name) =>
  existsSync(`/run/dunlin-lab/${name}`) || spawnSync('ip', ['netns', 'list']).stdout.includes(`dunlab-${name}-`);

function mistakes() {
  expect(0, /Usage/, '--help');
  expect(64, /what is it to do/);
  expect(64, /unknown command "begin"/, 'begin');
  expect(64, /kill needs a machine: node1, node2, node3, node4, edge1, edge2, lb\./, 'kill');
  expect(64, /stop "n1": the machines are/, 'stop', 'n1');
  expect(64, /up to 32 letters/, '--name', '../x', 'down');
  expect(64, /no running process/, '--owner', '4194305', 'up');
  expect(64, /--ipv6 goes with up/, '--ipv6', 'status');
  expect(64, /balancer is haproxy or nginx/, 'balancer', 'pound');
  expect(1, /there is no lab/, '--name', one, 'status');
  expect(0, /^$/, '--name', one, 'down');
}

/** What the machines look like from the inside. */
function inside() {
  const on = (machine, ...words) => run('--name', one, 'exec', machine, ...words).stdout;
  assert.equal(on('node2', 'hostname'), 'node2\n');
  assert.match(on('node2', 'cat', '/etc/dunlin/dunlin.yaml'), /^name: node2$/m);
  assert.match(on('client', 'getent', 'ahostsv4', 'dunlin.test'), /192\.168\.56\.1[123]/);
  assert.match(on('client', 'curl', '-s', 'http://192.168.56.10/readyz'), /"ready":true/);
  assert.match(on('client', 'dunlin', 'status', '--server', 'dunlin.test'), /^node1 +ready /m);
  assert.match(on('host', 'ip', 'address'), /192\.168\.56\.1\/24/);
  assert.equal(run('--name', one, 'exec', 'client', 'sh', '-c', 'exit 5').status, 5);
}

/** On a busy host, `ip` is slow. That must not count against the time that a peer has for its answer. */
function slowHost() {
  const folder = mkdtempSync(`${tmpdir()}/lab-`);
  const { PATH } = process.env;
  const slow = `#!/bin/sh\n[ "$1" != -json ] || sleep 0.6\nPATH='${PATH}:/usr/sbin:/sbin' exec ip "$@"\n`;
  writeFileSync(`${folder}/ip`, slow, { mode: 0o755 });
  process.env.PATH = `${folder}:${PATH}`;
  try {
    expect(0, /^node1 .* ready$/m, '--name', one, 'status');
  } finally {
    process.env.PATH = PATH;
    rmSync(folder, { recursive: true });
  }
}

function harm() {
  const status = () => JSON.parse(run('--name', one, 'status', '--json').stdout);
  const states = () => status().map(({ state, cable }) => `${state ?? '-'} ${cable}`);
  for (const [command, machine] of [['stop', 'node1'], ['kill', 'node2'], ['cut', 'node3']])
    expect(0, /^$/, '--name', one, command, machine);
  const well = 'running plugged';
  assert.deepEqual(states(), ['frozen plugged', 'dead plugged', 'running cut', well, '- plugged']);
  for (const words of [['up'], ['restart', 'node1']])
    expect(1, /node1 is frozen; scripts\/lab cont node1/, '--name', one, ...words);
  expect(0, /^$/, '--name', one, 'cont', 'node1');
  expect(1, /node3 is cut off; scripts\/lab heal node3/, '--name', one, 'up');
  expect(0, /^$/, '--name', one, 'heal', 'node3');
  expect(1, /dunlind does not run on node2/, '--name', one, 'kill', 'node2');
  expect(0, /all serve/, '--name', one, 'up');
  assert.deepEqual(states(), [well, well, well, well, '- plugged']);
  expect(0, /ready name=node2/, '--name', one, 'logs', 'node2');
}

/** `restart` starts a peer or a balancer again, whether it ran, was killed or has crashed. */
async function restarts() {
  const record = (machine) => JSON.parse(run('--name', one, 'status', '--json').stdout).find(({ name }) => name === machine);
  const kill = (machine) => expect(0, /^$/, '--name', one, 'kill', machine);
  async function crash(machine) {
    process.kill(-record(machine).pid, 'SIGKILL'); // unlike `kill`, this leaves the pid file
    await until(`${machine} is dead`, 30_000, () => record(machine).state === 'dead');
  }
  for (const [machine, end] of [['node2', kill], ['lb', kill], ['node3', crash], ['lb', () => {}]]) {
    const before = record(machine).pid;
    await end(machine);
    expect(0, /^$/, '--name', one, 'restart', machine);
    const { state, pid } = record(machine);
    assert.equal(state, 'running');
    assert.notEqual(pid, before);
    expect(0, /all serve/, '--name', one, 'up');
    assert.equal(record(machine).pid, pid, `the restarted program on ${machine} did not last`);
  }
}

async function edge() {
  expect(0, /^edge1 .* ready$/m, '--name', one, 'up', 'edge1');
  const status = ['dunlin', 'status', '--server', 'edge1:7948'];
  await until("the edge has the voters' reports", 20_000, () => {
    expect(0, /^edge1 +ready +edge .* node\d +\d+ms/m, '--name', one, 'exec', 'client', ...status);
    return true;
  });
}

/** The fourth machine takes the seat of a dead one. */
function spare() {
  expect(0, /^node4 .* ready$/m, '--name', one, 'up', 'node4');
  expect(0, /^$/, '--name', one, 'kill', 'node3');
  const replace = ['dunlin', 'voters', 'replace', 'node3', 'node4', '--server', 'node1:7948'];
  expect(0, /^The voters are node1,node2,node4\.$/m, '--name', one, 'exec', 'client', ...replace);
}

mistakes();
const owner = spawn('sleep', ['600']);
const first = run('--name', one, '--owner', `${process.pid}`, 'up');
if (first.status === SKIPPED) {
  console.log(first.stderr);
  owner.kill();
  process.exit(SKIPPED);
}
try {
  assert.equal(first.status, 0, first.stderr);
  expect(0, /all serve/, '--name', two, '--owner', `${owner.pid}`, 'up');
  inside();
  owner.kill();
  await new Promise((resolve) => owner.once('exit', resolve));
  expect(0, new RegExp(`removing the lab ${two}`), '--name', one, 'up');
  assert.equal(left(two), false);
  slowHost();
  harm();
  await restarts();
  await edge();
  spare();
} finally {
  for (const name of [one, two]) run('--name', name, 'down');
}
assert.equal(left(one), false);
