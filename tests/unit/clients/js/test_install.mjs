// dunlin-client installed into an application outside the checkout, in both ways that its README gives.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { after, test } from 'node:test';
import { URL, fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { serveRegistry } from '../../../e2e/lib/npm_registry.mjs';

const checkout = fileURLToPath(new URL('../../../../', import.meta.url));
const tools = join(checkout, 'tests/e2e/node_modules');
const scratch = mkdtempSync(join(tmpdir(), 'dunlin-install-'));
after(() => rmSync(scratch, { recursive: true, force: true }));

const env = {
  ...process.env,
  npm_config_registry: await serveRegistry(), // Packing needs esbuild.
  npm_config_cache: join(scratch, 'cache'),
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
  no_proxy: '127.0.0.1',
};
const run = async (cwd, program, ...args) => (await promisify(execFile)(program, args, { cwd, env })).stdout;

const PROGRAM = `
import { Centrifuge } from 'centrifuge';
import { createClient, events } from 'dunlin-client';
import { createApi } from 'dunlin-client/server';
await createApi('http://127.0.0.1:1').close();
const client = createClient(Centrifuge, ['ws://127.0.0.1:1'], { websocket: class {} });
console.log(client instanceof Centrifuge, typeof events);
`;

// Two copies of the package would have two React contexts, and two classes ApiError.
const REQUIRING_PROGRAM = `
const required = [require('dunlin-client'), require('dunlin-client/react'), require('dunlin-client/server')];
Promise.all([import('dunlin-client'), import('dunlin-client/react'), import('dunlin-client/server')]).then((imported) =>
  console.log(['createClient', 'useValues', 'ApiError'].map((name, i) => name in imported[i] && required[i][name] === imported[i][name]).join()));
`;
const REQUIRING_TYPES = `
export { createClient } from 'dunlin-client';
export { useValues } from 'dunlin-client/react';
export { createApi } from 'dunlin-client/server';
`;

/** Makes an empty application. */
function application(name) {
  const app = join(scratch, name);
  mkdirSync(app);
  writeFileSync(join(app, 'package.json'), '{"private": true, "type": "module"}\n');
  return app;
}

/** Installs the package, then uses it from Node, a bundle, Jest and TypeScript. Returns the folder of the package. */
async function installAndUse(app, ...spec) {
  await run(app, 'npm', 'install', ...spec);
  const packages = readdirSync(join(app, 'node_modules')).filter((name) => !name.startsWith('.'));
  assert.deepEqual(packages, ['dunlin-client']);

  cpSync(join(tools, 'centrifuge'), join(app, 'node_modules/centrifuge'), { recursive: true });
  writeFileSync(join(app, 'main.js'), PROGRAM);
  assert.equal(await run(app, process.execPath, 'main.js'), 'true function\n');
  for (const name of ['react', '@types']) symlinkSync(join(tools, name), join(app, 'node_modules', name));
  writeFileSync(join(app, 'main.cjs'), REQUIRING_PROGRAM);
  await run(app, join(tools, '.bin/esbuild'), 'main.cjs', '--bundle', '--platform=node', '--outfile=bundle.cjs');
  for (const file of ['main.cjs', 'bundle.cjs']) assert.equal(await run(app, process.execPath, file), 'true,true,true\n', file);

  // Jest cannot load later versions of jose, which have only ES modules.
  symlinkSync(join(tools, 'jose-5'), join(app, 'node_modules/jose'));
  cpSync(new URL('in_jest.cjs', import.meta.url), join(app, 'client.test.cjs'));
  await run(app, join(tools, '.bin/jest'), '--no-watchman', `--cacheDirectory=${scratch}/jest`, 'client.test.cjs');

  cpSync(new URL('types.ts', import.meta.url), join(app, 'types.ts'));
  cpSync(new URL('server_types.ts', import.meta.url), join(app, 'server_types.ts'));
  const options = ['--strict', '--noEmit', '--skipLibCheck', '--target', 'es2022', '--lib', 'es2022', '--types', 'react'];
  const compile = (compiler, ...args) => run(app, process.execPath, join(tools, compiler, 'bin/tsc'), ...options, ...args);
  writeFileSync(join(app, 'required.cts'), REQUIRING_TYPES);
  for (const compiler of ['typescript', 'typescript-5'])
    await compile(compiler, '--module', 'node16', 'server_types.ts', 'types.ts', 'required.cts');
  await compile('typescript-5', '--module', 'commonjs', '--moduleResolution', 'node10', 'required.cts');
  return join(app, 'node_modules/dunlin-client');
}

/** A repository of the working tree, so that changes are tested before they are committed. */
async function snapshot() {
  const repository = join(scratch, 'dunlin.git');
  await run(scratch, 'git', 'init', '--quiet', '--bare', repository);
  const git = ['git', '--git-dir', repository, '--work-tree', checkout, '-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  await run(checkout, ...git, 'add', '--all');
  await run(checkout, ...git, 'commit', '--quiet', '--no-gpg-sign', '--no-verify', '--message', 'snapshot');
  return repository;
}

test('it installs from a packed tarball', async () => {
  const app = application('from-tarball');
  // Packing writes into the folder, which other tests read.
  const source = join(scratch, 'source');
  cpSync(join(checkout, 'clients/js'), source, { recursive: true, filter: (path) => !path.endsWith('.cjs') });
  await run(app, 'npm', 'pack', source);
  const installed = await installAndUse(app, ...globSync('*.tgz', { cwd: app }).map((name) => `./${name}`));
  assert.ok(existsSync(join(installed, 'index.js')), 'pages without a bundler import this path');
});

test('it installs from a git URL, without the rest of the repository', async () => {
  const installed = await installAndUse(application('from-git'), '--allow-git=root', `git+${pathToFileURL(await snapshot())}`);
  assert.deepEqual(readdirSync(installed).sort(), ['LICENSE', 'README.md', 'clients', 'package.json']);
  assert.ok(existsSync(join(installed, 'clients/js/index.js')), 'pages without a bundler import this path');
});

test('both package.json files describe the same package', () => {
  const [root, own] = ['.', 'clients/js'].map((dir) => JSON.parse(readFileSync(join(checkout, dir, 'package.json'))));
  for (const key of ['name', 'version', 'license', 'sideEffects', 'engines', 'dependencies', 'peerDependencies', 'peerDependenciesMeta'])
    assert.deepEqual(root[key], own[key], key);
  assert.equal(JSON.stringify(root.exports), JSON.stringify(own.exports).replaceAll(':"./', ':"./clients/js/'));
  assert.equal(root.type, undefined, 'every .js file of the repository would have that type');
});

test('npm install in the folders where people run it leaves the root alone', async () => {
  for (const dir of ['examples', 'tests/e2e']) assert.equal((await run(join(checkout, dir), 'npm', 'prefix')).trim(), join(checkout, dir));
});
