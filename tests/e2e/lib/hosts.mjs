// A peer with an /etc/hosts of its own, which only root can arrange.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlind } from './env.mjs';

/** Writes a program into @dir that runs dunlind with the file @hosts as its /etc/hosts. Returns its path. */
export function dunlindWithHosts(dir, hosts) {
  const program = join(dir, 'with_hosts');
  const inner = `mount --bind ${hosts} /etc/hosts && exec ${dunlind} "$@"`;
  writeFileSync(program, `#!/bin/sh\nexec unshare --mount sh -c '${inner}' sh "$@"\n`, { mode: 0o755 });
  return program;
}
