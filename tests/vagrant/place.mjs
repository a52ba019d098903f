// The machines of the Vagrantfile as a place for stories (tests/lab/story.mjs), with the clients on this host.
// Harm is done by what runs the machines, so that the moment is known; Vagrant brings them back.
import { execFile, spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { within } from '../e2e/lib/wait.mjs';
import { MACHINES, NAME, PEERS } from '../lab/machines.mjs';
import { fault, peers, way } from '../lab/plot.mjs';

const COMMAND_MS = 900_000; // emulated machines boot for minutes
const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The output of a program that is not asked anything. */
async function run(program, ...args) {
  const running = promisify(execFile)(program, args, { cwd: ROOT, timeout: COMMAND_MS });
  running.child.stdin.end();
  return (await running).stdout;
}

const vagrant = (...args) => run('vagrant', ...args);

/** Who runs @machine, and by which id: Vagrant has written it down. */
function identify(machine) {
  const folder = resolve(ROOT, process.env.VAGRANT_DOTFILE_PATH ?? '.vagrant', 'machines', machine);
  for (const provider of readdirSync(folder)) {
    try {
      return { provider, id: readFileSync(`${folder}/${provider}/id`, 'utf8') };
    } catch {
      // It was prepared for this provider once, but is not there.
    }
  }
  throw new Error(`${machine} does not exist; vagrant up makes it.`);
}

const manage = (verb, ...args) => (id) => run('VBoxManage', 'controlvm', id, verb, ...args);
const virsh = (...args) => run('virsh', '--connect', 'qemu:///system', ...args);

/** The card of the private network is the second one. */
async function link(id, state) {
  const cards = (await virsh('domiflist', id)).match(/([0-9a-f]{2}:){5}[0-9a-f]{2}/g);
  await virsh('domif-setlink', id, cards[1], state);
}

/** What providers do for `vagrant halt -f` and `vagrant suspend`, at once: Vagrant itself needs seconds to begin. */
const providers = {
  virtualbox: {
    halt: manage('poweroff'),
    suspend: manage('pause'),
    unplug: manage('setlinkstate2', 'off'),
    plug: manage('setlinkstate2', 'on'),
  },
  libvirt: {
    halt: (id) => virsh('destroy', id),
    suspend: (id) => virsh('suspend', id),
    unplug: (id) => link(id, 'down'),
    plug: (id) => link(id, 'up'),
  },
};

const act = (action) => (machine) => {
  const { provider, id } = identify(machine);
  if (providers[provider] === undefined) throw new Error(`Nothing is known of machines of ${provider}.`);
  return providers[provider][action](id);
};

const shells = new Map(); // by machine. They stay open, as a login takes seconds

function openShell(machine) {
  const [program, ...args] = place.words('vagrant', 'ssh', machine, '--', '-T', 'sudo sh');
  const child = spawn(program, args, { cwd: ROOT, stdio: ['pipe', 'pipe', 'inherit'] });
  child.stdin.on('error', () => {}); // its output ends too
  return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
}

export function closeShell(machine) {
  shells.get(machine)?.child.kill();
  shells.delete(machine);
}

/** A function that runs @command as root on a machine. */
const asRoot = (command) => async (machine) => {
  if (!shells.has(machine)) shells.set(machine, openShell(machine));
  const { child, lines } = shells.get(machine);
  child.stdin.write(`{ ${command}; } </dev/null >&2; echo $?\n`);
  const { value = 'no connection' } = await within(`${command} ends on ${machine}`, COMMAND_MS, lines.next());
  if (value !== '0') throw new Error(`${command} failed on ${machine}: ${value}`);
};

export const service = (verb) => asRoot(`systemctl ${verb} dunlind`);
const findPeer = asRoot('pid=$(systemctl show -P MainPID dunlind) && [ "$pid" != 0 ]');

/** The new machine has the name and the address of the old one, and an empty disk. */
async function rebuild(machine) {
  await vagrant('destroy', '--force', machine);
  await vagrant('up', machine);
}

export const faults = {
  halt: fault('halt', 0, act('halt'), (machine) => vagrant('up', machine), closeShell),
  replace: fault('replace', 0, act('halt'), rebuild, closeShell),
  suspend: fault('suspend', 2500, act('suspend'), (machine) => vagrant('resume', machine)),
  unplug: fault('unplug', 2500, act('unplug'), act('plug')),
  kill: fault('kill', 1000, asRoot('kill -9 "$pid"'), () => {}, findPeer), // systemd starts it again
  restart: fault('restart', 0, service('restart'), () => {}, findPeer),
};

/** `dunlin` asks the resolver of this host, which does not know the name. */
const addresses = peers.map(({ url }) => url);
export const byName = way('dns', `http://${NAME}:8000`, addresses);
export const byBalancer = way('haproxy', `http://${MACHINES.lb.address}`);

/** Clients end with us. */
export const place = {
  peers,
  nameServers: PEERS.map((name) => MACHINES[name].address),
  headers: {},
  words: (...words) => ['setpriv', '--pdeathsig', 'KILL', '--', ...words],
};
