// Wall clocks that are wrong: each peer reads its time through libfaketime, from a file of its own.
// Why: hosts differ by minutes, are set by hand, and are replaced by others whose clock is behind.
// (1) The monotonic clock stays as it is, as it does when a host's time is set.
// (2) libfaketime leaves files in /dev/shm if it is killed; so a peer has a /dev/shm of its own,
//     which ends with it.
import { execFileSync } from 'node:child_process';
import { renameSync, writeFileSync } from 'node:fs';

export const LIBRARY = '/usr/$LIB/faketime/libfaketimeMT.so.1'; // the loader knows what $LIB is here
const OWN_SHM = 'mount -t tmpfs tmpfs /dev/shm && exec "$@"';
export const SEEN_WITHIN_MS = 1000; // how long a peer may go on with the time that it has read

/** The words that run a program with the clock in @file, and with the libraries @preloads. */
export function skewed(file, preloads, ...words) {
  const env = [
    `LD_PRELOAD=${[LIBRARY, ...preloads].join(':')}`,
    `FAKETIME_TIMESTAMP_FILE=${file}`,
    `FAKETIME_CACHE_DURATION=${SEEN_WITHIN_MS / 1000}`,
    'FAKETIME_DONT_FAKE_MONOTONIC=1',
  ];
  return ['unshare', '--mount', 'sh', '-c', OWN_SHM, 'sh', 'env', ...env, ...words];
}

/** The clock in @file is @seconds ahead from now on, or behind. Whole at any moment. */
export function setClock(file, seconds) {
  writeFileSync(`${file}.new`, `${seconds < 0 ? '-' : '+'}${Math.abs(seconds)}\n`);
  renameSync(`${file}.new`, file);
}

/** Whether this machine can do it; @file is written to. */
export function canSkew(file) {
  const ahead = 1_000_000;
  try {
    setClock(file, ahead);
    const [program, ...args] = skewed(file, [], 'date', '+%s');
    const text = execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    return Number(text) > Date.now() / 1000 + ahead / 2;
  } catch {
    return false;
  }
}

/** "2 days ahead", for people. */
export function inWords(seconds) {
  const size = Math.abs(seconds);
  const [unit, name] = size < 7200 ? [60, 'min'] : size < 172_800 ? [3600, 'h'] : [86_400, 'days'];
  return `${Math.round(size / unit)} ${name} ${seconds < 0 ? 'behind' : 'ahead'}`;
}
