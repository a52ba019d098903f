// What the environment says: which binaries, and how much time there is.
// DUN_TEST_SHORT marks sanitizer builds, which are several times slower; deadlines stretch with it.
import { accessSync, constants } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../../..');

export const short = process.env.DUN_TEST_SHORT === '1';
// A soak is the full form with more rounds of the same cases. The manual's figures come from it.
export const soak = process.env.DUN_SOAK === '1';
export const full = soak || process.env.DUN_TEST_FULL === '1';
// Every peer that a test talks to is an edge, of a voter that the test does not see.
export const atEdge = process.env.DUN_AT_EDGE === '1';
export const binDir = resolve(process.env.DUN_BIN ?? join(root, 'build/release'));
// The programs of the tarball or the image, if these are under test. The tests' own helpers stay in binDir.
export const bundle = process.env.DUN_BUNDLE;
export const dunlind = join(bundle ?? binDir, 'dunlind');
export const dunlin = join(bundle ?? binDir, 'dunlin');
export const dunlinBench = join(bundle ?? binDir, 'dunlin-bench');

for (const program of [dunlind, dunlin]) {
  try {
    accessSync(program, constants.X_OK);
  } catch {
    console.error(`${program} is not there; build it, or set DUN_BIN to the build directory`);
    process.exit(1);
  }
}

/** The value for the short, the usual or the full run, or for a soak. */
export function pick(inShort, usual, inFull = usual, inSoak = inFull) {
  if (soak) return inSoak;
  return full ? inFull : short ? inShort : usual;
}

/** A deadline that makes room for a slow build. */
export function patience(ms) {
  return short ? ms * 4 : ms;
}
