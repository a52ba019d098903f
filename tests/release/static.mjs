// The part of a build's surface that needs no cluster: commands, flags, variables and keys.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const UNKNOWN = /unknown option|unrecognized option/i;

/** Runs @words, whose first is the name of one of the programs of @build. */
function run(build, [name, ...args]) {
  const script = name === 'rolling-restart';
  const program = script ? join(build.source, 'scripts', name) : join(build.bin, name);
  const options = { encoding: 'utf8', env: { PATH: process.env.PATH }, input: '', timeout: 60_000 };
  const result = spawnSync(program, args, options);
  if (result.error) throw result.error;
  return result;
}

/** The parser decides, not the help text. A flag that needs a value takes the first --help as that. */
function accepts(build, words, flag) {
  return !UNKNOWN.test(run(build, [...words, flag, '--help', '--help']).stderr);
}

function addCommand(facts, build, words) {
  const { status, stdout: help } = run(build, [...words, '--help']);
  if (status !== 0) return;
  const name = words.join(' ');
  facts.add(`command ${name}`);
  if (/^Usage: .* (COMMAND|NAME) \[OPTION/.test(help)) {
    if (words.length === 1 && run(build, [...words, '--version']).status === 0)
      facts.add(`flag ${name} --version`);
    for (const [, command] of help.matchAll(/^ {2}([a-z][a-z-]*) {2}/gm))
      addCommand(facts, build, [...words, command]);
    return;
  }
  if (accepts(build, words, '--no-such-flag')) throw new Error(`${name} seems to accept any flag`);
  for (const [line] of help.matchAll(/^ {2}-.*?(?= {2}|$)/gm))
    for (const [, flag, value] of line.matchAll(/(--[a-z][a-z-]*)( [A-Z])?/g))
      if (accepts(build, words, flag)) facts.add(`flag ${name} ${flag}${value ? ' VALUE' : ''}`);
  for (const [, variable] of help.matchAll(/from the variable (DUNLIN_\w+)/g))
    facts.add(`variable ${name} ${variable}`);
}

/** The commands and flags of @programs, as far as the build has them. */
export function addCommandLine(facts, build, programs) {
  for (const name of programs)
    if (name === 'rolling-restart' || existsSync(join(build.bin, name))) addCommand(facts, build, [name]);
}

/** dunlind prints the same table of keys that it parses with. */
export function addKeys(facts, build) {
  const path = [];
  for (const line of run(build, ['dunlind', '--print-config', '--dev']).stdout.split('\n')) {
    const found = /^( *)([a-z_]+):/.exec(line.replace(/^( *)# /, '$1').replace(/^ {2}- /, '    '));
    if (found === null) continue;
    path.length = found[1].length / 2;
    path.push(found[2]);
    facts.add(`key ${path.filter(Boolean).join('.')}`);
  }
}
