// This build still offers all that was recorded of earlier ones, in surfaces/. It may offer more.
// A fact that is missing breaks somebody's program: restore it, or list it in removed.txt. Do not edit the record.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { binDir } from '../e2e/lib/env.mjs';
import { story } from '../e2e/lib/peers.mjs';
import { observe } from './observe.mjs';

const source = fileURLToPath(new URL('../..', import.meta.url));
const folder = join(source, 'tests/release/surfaces');
const factsIn = (text) => text.split('\n').filter((line) => /^[a-z]/.test(line));
const removed = factsIn(readFileSync(join(source, 'tests/release/removed.txt'), 'utf8'));

story('the build has the surface of every recorded release', async () => {
  const facts = await observe({ source, bin: binDir });
  const lost = [];
  const names = readdirSync(folder);
  const previous = readFileSync(join(source, 'tests/release/previous_release'), 'utf8').slice(0, 7);
  const texts = names.map((name) => readFileSync(join(folder, name), 'utf8'));
  assert.ok(
    texts.some((text) => text.includes(`record.mjs ${previous}`)),
    `the previous release is not recorded; run: node tests/release/record.mjs ${previous}`,
  );
  for (const [i, name] of names.entries()) {
    const recorded = factsIn(texts[i]);
    assert.ok(recorded.length > 100, `${name} has only ${recorded.length} facts`);
    lost.push(...recorded.filter((fact) => !facts.has(fact) && !removed.includes(fact)).map((fact) => `${name}: ${fact}`));
    console.log(`${name}: ${recorded.length} facts`);
  }
  assert.ok(lost.length === 0, `this build has lost:\n${lost.join('\n')}`);
  const stale = removed.filter((fact) => facts.has(fact) || !texts.some((text) => text.includes(`\n${fact}\n`)));
  assert.deepEqual(stale, [], 'removed.txt lists what this build still has, or what no release had');
});
