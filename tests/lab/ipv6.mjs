// The lab on IPv6 alone, with the peers' default listeners: clients by DNS and by HAProxy stay whole while a peer is
// killed, an edge joins, and nginx, the tool and the firewall of deploy/ work too. Started by with_lab --ipv6.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { addressAt, hostOf } from './family.mjs';
import { MACHINES, NAME } from './machines.mjs';
import { byBalancer, byName, faults, lab, place } from './place.mjs';
import { tell } from './story.mjs';

function on(machine, words, input) {
  const [program, ...args] = lab.net.words(machine, ...words);
  return execFileSync(program, args, { encoding: 'utf8', input });
}

function atClient(...words) {
  const [program, ...args] = place.words(...words);
  return execFileSync(program, args, { encoding: 'utf8' });
}

for (const machine of Object.keys(MACHINES)) assert.equal(on(machine, ['ip', '-4', 'address', 'show', 'scope', 'global']), '');

// With the firewall, peers and the balancer reach node1 as before, but a client does not.
const firewall = readFileSync(new URL('../../deploy/nftables.conf', import.meta.url), 'utf8')
  .replaceAll('2001:db8::', addressAt(''))
  .replace('define inside6 = {', `define inside6 = { ${MACHINES.edge1.address},`);
const admin = ['curl', '-sf', '--max-time', '5', `http://${hostOf(MACHINES.node1.address)}:7948/readyz`];
on('node1', ['nft', '-f', '-'], firewall);
await lab.up(['edge1']);
for (const machine of ['node2', 'lb']) assert.match(on(machine, admin), /"ready":true/);
assert.throws(() => on('client', [...admin, '--connect-timeout', '0.3']));
on('node1', ['nft', 'delete', 'table', 'inet', 'dunlin']);

const kept = await tell(
  { ...place, ways: [byName, byBalancer('haproxy')] },
  { channels: 2, rate: 20, sdk: 3, sse: 2, mqtt: 4 },
  [faults.kill('node1')],
);

assert.match(atClient('dunlin', 'status', '--server', `${NAME}.`), /^node1 +ready /m);
await lab.balancer('nginx');
assert.match(atClient('curl', '-sf', `${byBalancer('nginx').url}/readyz`, '--cacert', process.env.NODE_EXTRA_CA_CERTS), /"ready":true/);
process.exitCode = kept ? 0 : 1;
