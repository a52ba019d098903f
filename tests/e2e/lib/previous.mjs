// Programs of earlier commits, built from the history of the repository, since no package of them
// need be at hand. tests/release/previous_release names the last release: change it at each release.
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { binDir } from './env.mjs';

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../../..');
const commit = readFileSync(join(root, 'tests/release/previous_release'), 'utf8').trim();
const SKIPPED = 77;

function command(program, args, options = {}) {
  return execFileSync(program, args, { maxBuffer: 64 << 20, stdio: 'pipe', ...options });
}

/** Replaces the directory @src by the files of @revision. */
export function unpack(revision, src) {
  const source = command('git', ['-C', root, 'archive', revision]);
  rmSync(src, { recursive: true, force: true });
  mkdirSync(src, { recursive: true });
  command('tar', ['-x', '-C', src], { input: source });
}

/** Builds @targets as quickly as possible, and returns the directory that has them. */
export function build(src, targets) {
  const out = join(src, 'build');
  const env = {
    ...process.env,
    // With relative paths, every clone on this machine finds the same objects in ccache.
    CCACHE_BASEDIR: src,
    CCACHE_NOHASHDIR: '1',
    CCACHE_DEPEND: '1', // a miss then needs no extra run of the preprocessor
    // Otherwise the build would take the commit of the clone around it for its own.
    GIT_CEILING_DIRECTORIES: dirname(src),
  };
  const options = [
    '-DCMAKE_BUILD_TYPE=Debug',
    '-DCMAKE_C_FLAGS_DEBUG=-O0 -w', // a newer compiler may have new warnings
  ];
  try {
    if (!existsSync(out)) {
      // No option turns off link-time optimisation or the tests, which would both only cost time.
      const lists = join(src, 'CMakeLists.txt');
      const text = readFileSync(lists, 'utf8');
      writeFileSync(lists, text.replace(/-flto(=auto)?/g, '-fno-lto').replace('add_subdirectory(tests)', ''));
      command('cmake', ['-S', src, '-B', out, '-G', 'Ninja', ...options], { env });
    }
    command('cmake', ['--build', out, '--target', ...targets], { env });
  } catch (error) {
    throw new Error(`${src} does not build: ${error.stdout}${error.stderr}`);
  }
  return out;
}

/** The sources of @revision; ends the process as skipped if the history does not reach back to it. */
function sourcesOf(revision, dir) {
  const src = join(dir, 'src');
  try {
    unpack(revision, src);
  } catch {
    console.log(`skipped: commit ${revision} is not here; fetch the whole history (git fetch --unshallow)`);
    process.exit(SKIPPED);
  }
  return src;
}

/** Gives the packets in @src a version that nobody knows. Only the files that use the version will be compiled again. */
function changeWireVersion(src) {
  const wire = join(src, 'cluster/wire.h');
  const text = readFileSync(wire, 'utf8');
  const other = text.replace(/\b(WIRE_VERSION\w*) = (\d+)\b(?! <<)/g, '$1 = 9$2');
  if (other === text) throw new Error(`${wire} has no WIRE_VERSION`);
  writeFileSync(wire, other);
  utimesSync(wire, 1, 1);
  const users = command('grep', ['-rl', '--include=*.c', 'WIRE_VERSION', src], { encoding: 'utf8' });
  command('touch', users.trim().split('\n'));
}

/** { dunlind, dunlin, foreign }: the programs of the previous release. Nobody can read the packets
 *  of `foreign`. Tests that call this need LOCK previous. The tests of scripts/test --previous use these files too. */
export function release() {
  const dir = join(binDir, 'previous', commit);
  const programs = Object.fromEntries(['dunlind', 'dunlin', 'foreign'].map((name) => [name, join(dir, name)]));
  if (existsSync(join(dir, 'done'))) return programs;
  const src = sourcesOf(commit, dir);
  const out = build(src, ['dunlind', 'dunlin']);
  for (const name of ['dunlind', 'dunlin']) copyFileSync(join(out, name), programs[name]);
  changeWireVersion(src);
  copyFileSync(join(build(src, ['dunlind']), 'dunlind'), programs.foreign);
  writeFileSync(join(dir, 'done'), '');
  return programs;
}
