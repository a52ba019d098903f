// Records the surface of a release: builds its commit, observes it, and writes surfaces/NAME.txt.
// Usage: node tests/release/record.mjs COMMIT
// NAME is the version of the commit.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { binDir } from '../e2e/lib/env.mjs';
import { build, unpack } from '../e2e/lib/previous.mjs';
import { observe } from './observe.mjs';

const [commit, ...rest] = process.argv.slice(2);
if (!/^[0-9a-f]{7,40}$/.test(commit ?? '') || rest.length > 0) {
  console.error('Usage: node tests/release/record.mjs COMMIT\nCOMMIT is a hash.');
  process.exit(64);
}

const source = join(binDir, 'recorded', commit);
unpack(commit, source);
const bin = build(source, ['dunlind', 'dunlin', 'dunlin-bench']);
const [, version] = /project\(dunlin VERSION (\S+)/.exec(readFileSync(join(source, 'CMakeLists.txt'), 'utf8'));

// A fact that depends on the timing of one run would make the test fail at random.
const first = await observe({ source, bin });
const second = await observe({ source, bin });
const facts = [...first].filter((fact) => second.has(fact)).sort();
for (const fact of new Set([...first, ...second]))
  if (!facts.includes(fact)) console.log(`left out, as only one of two runs showed it: ${fact}`);

const file = fileURLToPath(new URL(`surfaces/${version}.txt`, import.meta.url));
const head = `# Written by: node tests/release/record.mjs ${commit}`;
writeFileSync(file, `${[head, ...facts].join('\n')}\n`);
console.log(`${facts.length} facts in ${file}`);
