// Centrifugo and a peer get the same commands, API calls, tokens and backend answers. Whatever differs in
// their replies has to be in the table of docs/reference/centrifugo.md, and whatever is in the table has to differ.
// DUN_CENTRIFUGO names its program, if Go is not to build it. DUN_CASES is an expression that selects cases.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { story } from '../lib/peers.mjs';
import { cases as apiCases } from './api_cases.mjs';
import { cases as backendCases, startObedientBackend } from './backend_cases.mjs';
import { cases as clientCases } from './client_cases.mjs';
import { differences, normalize } from './compare.mjs';
import { KNOWN } from './known.mjs';
import { centrifugoProgram, KEY, mustRun, root, Side, startBoth, VERSION } from './servers.mjs';

const AT_ONCE = 4;
const centrifugo = await centrifugoProgram();
const selected = new RegExp(process.env.DUN_CASES ?? '');

async function libraryCase() {
  const venv = join(root, 'build/cent');
  if (!existsSync(join(venv, 'bin/pip'))) await mustRun('python3', ['-m', 'venv', venv]);
  await mustRun(join(venv, 'bin/pip'), ['install', '--quiet', '--disable-pip-version-check', 'cent==4.1.0']);
  const run = async (s) => {
    await s.subscriber(s.channel('anon'));
    const args = [join(root, 'tests/e2e/centrifugo/older_client.py'), `${s.url}/api`, KEY, s.channel('anon')];
    return JSON.parse(await mustRun(join(venv, 'bin/python'), args));
  };
  return { name: 'api through the library cent', run };
}

async function observe(server, { run, number }) {
  const side = new Side(server, number);
  try {
    return normalize(await run(side));
  } finally {
    side.close();
  }
}

/** Lines like `NAME | .error.code: 107 / 102`. */
async function compareAll(cases) {
  const backends = { theirs: await startObedientBackend(), ours: await startObedientBackend() };
  const found = [];
  for (const settings of new Set(cases.map((c) => c.settings))) {
    const { theirs, ours, stop } = await startBoth(centrifugo, settings ?? {}, backends);
    const waiting = cases.filter((c) => c.settings === settings);
    const work = async () => {
      for (let c; (c = waiting.shift()); ) {
        const seen = await Promise.all([observe(theirs, c), observe(ours, c)]).catch((cause) => assert.fail(`${c.name}: ${cause.stack}`));
        found.push(...differences(...seen).map((line) => `${c.name} | ${line}`));
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    stop();
  }
  return found;
}

/** The first cells of the table under "Differences". */
function documented() {
  const section = readFileSync(join(root, 'docs/reference/centrifugo.md'), 'utf8');
  const rows = section.split('\n').filter((line) => line.startsWith('| ')).slice(1).map((line) => line.split(' | '));
  for (const cells of rows) assert.ok(cells.length === 4 && cells[3].length > 4, `no reason is given: ${cells[0]}`);
  return rows.map(([subject]) => subject.slice(2));
}

story(`the answers are those of Centrifugo ${VERSION}, or the manual has the difference`, async () => {
  const all = [...apiCases, ...clientCases, ...backendCases, await libraryCase()].map((c, number) => ({ ...c, number }));
  const names = all.map((c) => c.name);
  assert.deepEqual(names.filter((name, i) => names.indexOf(name) !== i), [], 'each case has a name of its own');
  const cases = all.filter((c) => selected.test(c.name));
  const found = await compareAll(cases);
  const patterns = Object.entries(KNOWN).flatMap(([subject, list]) => list.map((pattern) => ({ subject, pattern })));
  const faults = found.filter((line) => !patterns.some(({ pattern }) => pattern.test(line))).map((line) => `not documented: ${line}`);
  if (cases.length === all.length)
    for (const { subject, pattern } of patterns)
      if (!found.some((line) => pattern.test(line))) faults.push(`no longer occurs: ${subject}: ${pattern}`);
  console.log(faults.sort().join('\n'));
  assert.equal(faults.length, 0, 'the lines above give the value of Centrifugo first, and then ours');
  const table = documented();
  assert.deepEqual([...table].sort(), Object.keys(KNOWN).sort(), 'the table and known.mjs have the same subjects');
  console.log(`${cases.length} comparisons, ${table.length} documented differences`);
});
