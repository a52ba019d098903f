// The kinds of faults that are known to fail: the entries "chaos/KIND | COMMAND | FAULT" of tests/sim/open.txt.
import { existsSync, readFileSync } from 'node:fs';

const LIST = new URL('../sim/open.txt', import.meta.url);

/** Returns a Map from each kind in @text to the sentence that describes its fault. */
export function openKinds(text = existsSync(LIST) ? readFileSync(LIST, 'utf8') : '') {
  const entries = text.matchAll(/^chaos\/(\S+) *\|.*?\| *(.*)$/gm);
  return new Map([...entries].map(([, kind, fault]) => [kind, fault]));
}
