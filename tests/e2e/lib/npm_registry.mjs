// An npm registry on the loopback, with every version of a package that the tests have installed.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';

const project = join(import.meta.dirname, '..');
const readJson = (...path) => JSON.parse(readFileSync(join(project, ...path)));

/** The folders that have the package, under its own name or an alias. */
function foldersOf(name, installed) {
  return Object.keys(installed).filter((folder) => (installed[folder].name ?? folder.split('node_modules/').at(-1)) === name);
}

/** Returns its URL. It runs in this process, so npm must not be called synchronously. */
export async function serveRegistry() {
  const installed = readJson('node_modules/.package-lock.json').packages;
  const server = http.createServer((req, res) => {
    const [, name, isTarball] = /^\/(.*?)(\.tgz)?$/.exec(decodeURIComponent(req.url));
    if (isTarball) return spawn('tar', ['-c', '-C', join(project, name), '--exclude=node_modules', '--transform=s,^\\.,package,', '.']).stdout.pipe(res);
    const versions = {};
    for (const folder of foldersOf(name, installed))
      versions[installed[folder].version] = { ...readJson(folder, 'package.json'), dist: { tarball: `http://${req.headers.host}/${folder}.tgz` } };
    if (Object.keys(versions).length === 0) return res.writeHead(404).end();
    return res.end(JSON.stringify({ name, 'dist-tags': { latest: installed[`node_modules/${name}`]?.version }, versions }));
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  server.unref();
  return `http://127.0.0.1:${server.address().port}/`;
}
