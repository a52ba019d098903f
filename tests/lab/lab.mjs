// What can be done to the machines of a lab. We are in the network namespace of its host, and one of many:
// each command of scripts/lab is a process of its own, and so is a test. So everything that lasts is in the
// kernel (namespaces, links, processes) or in the lab's folder.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { request } from '../e2e/lib/http.mjs';
import { until } from '../e2e/lib/wait.mjs';
import { hostOf } from './family.mjs';
import { HOST_ADDRESS, MACHINES, PROGRAMS, install } from './machines.mjs';
import { Net } from './net.mjs';
import { Program } from './program.mjs';

const SERVES_MS = 30_000;
const ANSWER_MS = 1000;

const CLIENTS = 8000;
const ADMIN = 7948; // open also while the other is not

/** What /readyz of a peer says: "ready", its code, or that it does not answer. */
async function readiness(address, port = CLIENTS) {
  try {
    const res = await request(`http://${hostOf(address)}:${port}/readyz`, { timeoutMs: ANSWER_MS, agent: false });
    return res.status === 200 && port === CLIENTS ? 'ready' : (res.json().code ?? 'not ready');
  } catch (error) {
    if (error.code !== 'ECONNREFUSED') return 'silent';
    return port === CLIENTS ? readiness(address, ADMIN) : 'refuses clients';
  }
}

const listens = (host, port) =>
  new Promise((resolve) => {
    const socket = connect({ host, port });
    const end = (answer) => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => end(true));
    socket.once('error', () => end(false));
    socket.setTimeout(ANSWER_MS, () => end(false));
  });

const PORT = { dnsmasq: 53, haproxy: 80, nginx: 80 };

async function serves({ machine, name }) {
  const { address } = MACHINES[machine];
  return name === 'dunlind' ? (await readiness(address)) === 'ready' : listens(address, PORT[name]);
}

const frozen = ({ name, machine }) =>
  new Error(`${name} on ${machine} is frozen; scripts/lab cont ${machine} lets it go on.`);

export class Lab {
  constructor(name) {
    this.dir = `/run/dunlin-lab/${name}`;
    this.net = new Net(`dunlab-${name}-`);
    this.balancerFile = join(this.dir, 'lb/balancer'); // if it is not the usual one
  }

  /** The machines, with nothing running yet. */
  make() {
    install(this.dir);
    this.net.start(HOST_ADDRESS);
    for (const [name, { address }] of Object.entries(MACHINES)) this.net.add(name, address);
  }

  #programs(machine) {
    const other = machine === 'lb' && existsSync(this.balancerFile);
    const names = other ? [readFileSync(this.balancerFile, 'utf8')] : MACHINES[machine].programs;
    const place = { machine, space: this.net.space(machine), folder: join(this.dir, machine) };
    return names.map((name) => new Program({ ...place, name, words: PROGRAMS[name] }));
  }

  /** What @machine is for: its peer, or its balancer. */
  #main(machine) {
    return this.#programs(machine)[0];
  }

  /** All machines, but a spare only once it has been started. */
  #inUse() {
    return Object.keys(MACHINES).filter((name) => !MACHINES[name].spare || existsSync(this.#main(name).logFile));
  }

  /** Starts what does not run on @machines; returns after how many ms all of it served. */
  async up(machines = this.#inUse()) {
    const programs = machines.flatMap((machine) => this.#programs(machine));
    for (const { machine, name, state } of programs) {
      if (state === 'frozen') throw frozen({ name, machine });
      if (!this.net.plugged(machine))
        throw new Error(`${machine} is cut off; scripts/lab heal ${machine} plugs it in.`);
    }
    for (const program of programs) await program.start();
    const begun = performance.now();
    for (const program of programs) await this.#served(program);
    return performance.now() - begun;
  }

  async #served(program) {
    const { machine, name, logFile } = program;
    const what = `${name} on ${machine} serves`;
    const over = () => program.failed || program.pid === undefined;
    let why;
    try {
      await until(what, SERVES_MS, async () => over() || (await serves(program)));
      if (!over()) return;
      why = `${name} on ${machine} has ended`;
    } catch (error) {
      why = error.message;
    }
    throw new Error(`${why}. Its last words (${logFile}):\n${program.lastWords()}`);
  }

  /** A record a machine. */
  status() {
    // plugged() blocks, so it must not run while a peer's time for an answer passes.
    const cables = this.#inUse().map((name) => [name, this.net.plugged(name) ? 'plugged' : 'cut']);
    const entries = cables.map(async ([name, cable]) => {
      const { address } = MACHINES[name];
      const record = { name, address, cable };
      const main = this.#main(name);
      if (main === undefined) return record;
      const { state, pid } = main;
      const peer = main.name === 'dunlind' && state === 'running' ? await readiness(address) : undefined;
      return { ...record, program: main.name, state, pid, peer };
    });
    return Promise.all(entries);
  }

  kill(machine) {
    return this.#main(machine).end('SIGKILL');
  }

  stop(machine) {
    this.#main(machine).signal('SIGSTOP');
  }

  cont(machine) {
    this.#main(machine).signal('SIGCONT');
  }

  async restart(machine) {
    const main = this.#main(machine);
    if (main.state === 'frozen') throw frozen(main);
    if (main.pid !== undefined) await main.end('SIGTERM');
    await main.start();
  }

  cut(machine) {
    this.net.unplug(machine);
  }

  heal(machine) {
    this.net.plug(machine);
  }

  /** @name is to run on lb from now on. */
  async balancer(name) {
    const old = this.#main('lb');
    if (old.pid !== undefined) await old.end('SIGKILL');
    writeFileSync(this.balancerFile, name);
    await this.up(['lb']);
  }
}
