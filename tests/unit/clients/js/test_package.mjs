// What `npm publish` would send, and that it is all that an application needs.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const folder = new URL('../../../../clients/js/', import.meta.url);

test('the package has its modules, types, page and licence, and nothing else', () => {
  const args = ['pack', '--dry-run', '--json', '--offline', '--ignore-scripts']; // test_install.mjs has the files that the script adds.
  const options = { cwd: fileURLToPath(folder), stdio: ['ignore', 'pipe', 'ignore'] };
  const [{ files }] = JSON.parse(execFileSync('npm', args, options));
  const modules = new Set(['index.js']);
  for (const name of modules)
    for (const [, other] of readFileSync(new URL(name, folder), 'utf8').matchAll(/ from '(.*?)';/g))
      modules.add(other.replace('./', ''));
  const wanted = ['LICENSE', 'README.md', 'index.d.ts', 'index.d.cts', 'package.json', ...modules];
  wanted.push(...globSync('index.cjs', { cwd: folder })); // An earlier pack may have left it.
  wanted.push(...readdirSync(new URL('server', folder)).map((name) => `server/${name}`));
  wanted.push(...readdirSync(new URL('react', folder)).map((name) => `react/${name}`));
  assert.deepEqual(files.map(({ path }) => path).sort(), wanted.sort());
});
