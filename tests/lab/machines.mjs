// The machines of the lab: the same as those of the Vagrantfile, with the same names, addresses and files.
import { execFileSync } from 'node:child_process';
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dunlin, dunlind } from '../e2e/lib/env.mjs';
import { IPV6, addressAt, translate } from './family.mjs';

export const NAME = 'dunlin.test';
export const HOST = 'host'; // this one holds the bridge
export const HOST_ADDRESS = addressAt(1);
const CERTIFICATE = 'ssl/private/dunlin.pem';

/** The first program is what a machine is for: that is what is killed, stopped and restarted. */
export const MACHINES = {
  node1: { address: addressAt(11), programs: ['dunlind', 'dnsmasq'] },
  node2: { address: addressAt(12), programs: ['dunlind', 'dnsmasq'] },
  node3: { address: addressAt(13), programs: ['dunlind', 'dnsmasq'] },
  lb: { address: addressAt(10), programs: ['haproxy'] },
  client: { address: addressAt(14), programs: [] },
  node4: { address: addressAt(24), programs: ['dunlind'], spare: true }, // runs only when it is asked for
  edge1: { address: addressAt(31), programs: ['dunlind'], spare: true },
  edge2: { address: addressAt(32), programs: ['dunlind'], spare: true },
};
export const PEERS = Object.keys(MACHINES).filter((name) => MACHINES[name].programs.includes('dnsmasq'));

/** How each program runs, as its service does on a real machine, but in the foreground. */
export const PROGRAMS = {
  dunlind: [dunlind, '--config', '/etc/dunlin/dunlin.yaml'],
  dnsmasq: [
    ...['dnsmasq', '--keep-in-foreground', '--conf-file=/etc/dnsmasq.d/dunlin.conf'],
    ...['--log-facility=-', '--pid-file', '--no-resolv', '--no-hosts', '--user=root'],
  ],
  haproxy: ['haproxy', '-W', '-db', '-f', '/etc/haproxy/haproxy.cfg'],
  nginx: ['nginx', '-c', '/etc/nginx/nginx.conf', '-g', 'daemon off;'],
};

const deployed = (file) => fileURLToPath(new URL(`../../deploy/${file}`, import.meta.url));

const nameServers = PEERS.map((name) => `nameserver ${MACHINES[name].address}\n`).join('');

const HOSTS = [
  '127.0.0.1 localhost',
  '::1 localhost',
  `${HOST_ADDRESS} ${HOST}`,
  ...Object.entries(MACHINES).map(([name, { address }]) => `${address} ${name}`),
];

/** A certificate for the balancer that it has signed itself, and its key, in one file. */
function certify(file) {
  const subject = ['-subj', `/CN=${NAME}`];
  const names = `subjectAltName=DNS:${NAME},IP:${MACHINES.lb.address}`;
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-noenc', '-days', '30'];
  const args = ['req', '-x509', ...kind, ...subject, '-addext', names, '-keyout', file, '-out', `${file}.crt`];
  execFileSync('openssl', args, { stdio: ['ignore', 'ignore', 'pipe'] });
  writeFileSync(file, readFileSync(`${file}.crt`, 'utf8') + readFileSync(file, 'utf8'));
}

/** The files of all machines, in a folder each of @dir. */
export function install(dir) {
  const key = join(dir, 'cluster.key');
  execFileSync(dunlin, ['keygen', '--out', key], { stdio: 'ignore' });
  for (const name of [HOST, ...Object.keys(MACHINES)]) {
    const place = (file, from) => {
      const path = join(dir, name, 'etc', file);
      mkdirSync(dirname(path), { recursive: true });
      if (from !== undefined) writeFileSync(path, translate(readFileSync(from, 'utf8'), file.endsWith('.yaml')));
      return path;
    };
    const { programs = [] } = MACHINES[name] ?? {};
    const local = programs.includes('dnsmasq') ? `nameserver ${IPV6 ? '::1' : '127.0.0.1'}\n` : nameServers;
    writeFileSync(place('resolv.conf'), `${local}options timeout:1 attempts:2\n`);
    writeFileSync(place('hosts'), `${HOSTS.join('\n')}\n`);
    writeFileSync(place('hostname'), `${name}\n`);
    if (programs.length > 0) {
      mkdirSync(join(dir, name, 'run/haproxy'), { recursive: true });
      mkdirSync(join(dir, name, 'log/nginx'), { recursive: true });
    }
    if (programs.includes('dunlind')) {
      appendFileSync(place('dunlin/dunlin.yaml', deployed(`vagrant/${name}.yaml`)), readFileSync(deployed('vagrant/mqtt.part')));
      chmodSync(place('dunlin/cluster.key', key), 0o600);
      place('dnsmasq.d/dunlin.conf', deployed('vagrant/dnsmasq.conf'));
    }
    if (programs.includes('haproxy')) {
      place('haproxy/haproxy.cfg', deployed('haproxy.cfg'));
      place('nginx/nginx.conf', deployed('nginx.conf'));
      certify(place(CERTIFICATE));
    }
  }
}

/** What a client needs to trust the balancer. */
export const certificateOf = (dir) => join(dir, 'lb/etc', `${CERTIFICATE}.crt`);
