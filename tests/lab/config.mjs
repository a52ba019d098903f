// The addresses and configuration files of the machines of deploy/vagrant. Three peers run those
// files as they are; for five, the file of node1 is written anew with the other names and addresses.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const NETWORK = '192.168.56';
export const PORTS = { gossip: 7946, replication: 7947 }; // as in those files
const FOLDER = fileURLToPath(new URL('../../deploy/vagrant', import.meta.url));
const COMMITTED = ['node1', 'node2', 'node3'];

export const addressOf = (index) => `${NETWORK}.${11 + index}`;

const joinOf = (names) => `join: [${names.map((_, i) => `${addressOf(i)}:${PORTS.gossip}`).join(', ')}]`;

/** @text with @from for @to; what is not there once or more is an error, so a file cannot drift. */
function change(text, from, to) {
  if (!text.includes(from)) throw new Error(`deploy/vagrant/node1.yaml has no "${from}"`);
  return text.replaceAll(from, to);
}

const voters = (names) => `voters: [${names.join(', ')}]`;
const committed = (name) => join(FOLDER, `${name}.yaml`);

/** The file of peer @name in a cluster of @names, made from that of node1. */
export function textOf(name, names) {
  const own = addressOf(names.indexOf(name));
  let text = readFileSync(committed('node1'), 'utf8');
  text = change(text, 'name: node1\n', `name: ${name}\n`);
  text = change(text, `listen: ${addressOf(0)}:`, `listen: ${own}:`);
  text = change(text, voters(COMMITTED), voters(names));
  return change(text, joinOf(COMMITTED), joinOf(names));
}

/** The file of a peer at @address that has no list of voters, and joins the cluster of @names. */
function joinerTextOf(name, names, address) {
  let text = textOf('node1', names);
  text = change(text, 'name: node1\n', `name: ${name}\n`);
  text = change(text, `listen: ${addressOf(0)}:`, `listen: ${address}:`);
  return change(text, `${voters(names)}\n`, '');
}

/**
 * The path of the same: the file as it is in deploy/vagrant, or one that is put in @dir. @more: { top,
 * namespace }, lines that it has besides. A peer that is not among @names needs an @address.
 */
export function fileOf(name, names, dir, more, address) {
  const founds = names.includes(name);
  if (founds && more === undefined && names.join() === COMMITTED.join()) return committed(name);
  const file = join(dir, `${name}.yaml`);
  let text = founds ? textOf(name, names) : joinerTextOf(name, names, address);
  if (more !== undefined) text = change(text, 'namespaces:\n', `${more.top}\nnamespaces:\n  - ${more.namespace}\n`);
  writeFileSync(file, text);
  return file;
}
