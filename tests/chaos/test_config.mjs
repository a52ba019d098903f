// The configuration of deploy/vagrant: dunlind takes each file, and they differ only where machines
// do. The same for the five peers that are made from it.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileOf, textOf } from '../lab/config.mjs';
import { dunlin, dunlind } from '../e2e/lib/env.mjs';

const dir = mkdtempSync(join(tmpdir(), 'dunlin-config-'));
const key = join(dir, 'cluster.key');
execFileSync(dunlin, ['keygen', '--out', key], { stdio: 'ignore' });
const env = { ...process.env, DUNLIN_CLUSTER_KEY_FILE: key, DUNLIN_API_KEY: 'the key of the API' };

for (const count of [3, 5]) {
  const names = Array.from({ length: count }, (_, i) => `node${i + 1}`);
  for (const name of names)
    test(`${name} of ${count}`, () => {
      const file = fileOf(name, names, dir);
      assert.equal(readFileSync(file, 'utf8'), textOf(name, names));
      const said = spawnSync(dunlind, ['--check', '--config', file], { env, encoding: 'utf8' });
      assert.match(said.stdout, /configuration ok/, said.stderr);
      assert.ok([0, 71].includes(said.status)); // 71: this host has other addresses
    });
}

test('an edge has the same file without the voters', () => {
  const file = fileOf('edge1', ['node1', 'node2', 'node3'], dir, undefined, '192.168.56.31');
  assert.doesNotMatch(readFileSync(file, 'utf8'), /^voters:|listen: 192.168.56.11/m);
  const said = spawnSync(dunlind, ['--check', '--config', file], { env, encoding: 'utf8' });
  assert.match(said.stdout, /configuration ok/, said.stderr);
});

test('a file that dunlind refuses is found', () => {
  const bad = { ...env, DUNLIN_GOSSIP_LISTEN: 'nowhere' };
  const args = ['--check', '--config', fileOf('node1', ['node1', 'node2', 'node3'], dir)];
  assert.throws(() => execFileSync(dunlind, args, { env: bad, stdio: 'pipe' }), { status: 78 });
});

process.on('exit', () => rmSync(dir, { recursive: true }));
