// Runs this package's ES modules where require() cannot: in Node before 20.19 or 22.12, and in Jest.
// Why: a compiled copy would need a build script in an install from git, which package managers block.
// (1) Only the statements import and export are rewritten, and every line keeps its number for stack traces.
// (2) This is no general compiler. It takes named exports, in statements that begin a line, and no cycles.
// (3) Each entry point first tries a plain require(), which bundlers follow. They include this file too, so it gets
//     Node's modules from the entry point's `module`, where they do not look.
'use strict';

const IMPORT = /^import (?:(\w+),? )?(?:\* as (\w+) |(\{[^}]*\}) )?from ('[^']+');/gm;
const EXPORT_FROM = /^export (\*|\{[^}]*\}) from ('[^']+');/gm;
const EXPORT_LIST = /^export \{([^}]*)\};/gm;
const EXPORT_DECLARATION = /^export (?=(?:const|class|(?:async )?function\*?) (\w+))/gm;

/** @type {Map<string, object | null>} The exports by file, or null while the file loads. */
const modules = new Map();

/** Turns `{ a, b as c }` into the pairs [a, a] and [b, c]. @param {string} list */
const pairsOf = (list) => [...list.matchAll(/(\w+)(?: as (\w+))?/g)].map(([, name, alias = name]) => [name, alias]);

/** Returns the body of a function that takes `$import`, and returns the exports. @param {string} source */
function rewrite(source) {
  /** @type {string[]} */
  const stars = [];
  /** @type {string[]} */
  const named = [];
  const lineBreaks = (/** @type {string} */ statement) => statement.replace(/[^\n]/g, '');
  const body = source
    .replace(IMPORT, (_, byDefault, namespace, list, from) => {
      const targets = [byDefault, namespace, list?.replaceAll(' as ', ': ')].filter(Boolean);
      return targets.map((target) => `const ${target} = $import(${from});`).join(' ');
    })
    .replace(EXPORT_FROM, (statement, list, from) => {
      if (list === '*') stars.push(`...$import(${from})`);
      for (const [name, alias] of pairsOf(list)) named.push(`${alias}: $import(${from}).${name}`);
      return lineBreaks(statement);
    })
    .replace(EXPORT_LIST, (statement, list) => {
      for (const [name, alias] of pairsOf(list)) named.push(`${alias}: ${name}`);
      return lineBreaks(statement);
    })
    .replace(EXPORT_DECLARATION, (_, name) => {
      named.push(name);
      return '';
    })
    // Jest has no import(), but only import() can load a package that has nothing but ES modules.
    .replace(/\bawait import\(('[^']+')\)/g, 'await (async () => $import($1))().catch(() => import($1))');
  return `'use strict'; ${body}\nreturn { ${[...stars, ...named].join(', ')} };`;
}

/**
 * @param {any} entry The entry point's `module`.
 * @param {string} name The ES module, relative to `importer`.
 * @returns {object}
 */
function load(entry, name, importer = entry.filename) {
  const file = entry.require('node:path').resolve(importer, '..', name);
  const known = modules.get(file);
  if (known) return known;
  if (known === null) throw new Error(`${file} is in a cycle of imports, which require() cannot load`);

  const $import = (/** @type {string} */ other) => (other.startsWith('.') ? load(entry, other, file) : entry.require(other));
  modules.set(file, null);
  try {
    const body = rewrite(entry.require('node:fs').readFileSync(file, 'utf8'));
    // Unlike the module vm, eval stays in Jest's sandbox, so the code sees the test's timers and WebSocket.
    const run = (0, eval)(`(function ($import) { ${body} })\n//# sourceURL=${encodeURI(file)}`);
    const exported = Object.defineProperty(run($import), '__esModule', { value: true });
    modules.set(file, exported);
    return exported;
  } catch (error) {
    modules.delete(file);
    throw error;
  }
}

module.exports = load;
