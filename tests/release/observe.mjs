// The surface of a build: all that programs can depend on, as a set of facts of one line each.
import { addLive } from './live.mjs';
import { addCommandLine, addKeys } from './static.mjs';

/** In @build, `source` and `bin` are directories. */
export async function observe(build) {
  const facts = new Set();
  addCommandLine(facts, build, ['dunlin', 'dunlin-bench', 'dunlind', 'rolling-restart']);
  addKeys(facts, build);
  await addLive(facts, build);
  return facts;
}
