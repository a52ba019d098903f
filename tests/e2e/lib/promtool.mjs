// Runs promtool, which must succeed, and returns what it printed.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export function promtool(args, input) {
  const own = fileURLToPath(new URL('../../../build/tools/promtool', import.meta.url));
  const { error, status, stdout, stderr } = spawnSync(existsSync(own) ? own : 'promtool', args, {
    input,
    encoding: 'utf8',
  });
  assert.equal(error, undefined, 'promtool is missing; scripts/test gets it');
  assert.equal(`${stdout}${stderr}`.match(/FAILED.*/s)?.[0], undefined);
  assert.equal(status, 0, stdout + stderr);
  return stdout + stderr;
}
