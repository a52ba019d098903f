// dunlin-client installed into an application outside the checkout, in both ways that its README gives.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { after, test } from 'node:test';
import { URL, fileURLToPath, pathToFileURL } from 'node:url';

const checkout = fileURLToPath(new URL('../../../../', import.meta.url));
const tools = join(checkout, 'tests/e2e/node_modules');
const scratch = mkdtempSync(join(tmpdir(), 'dunlin-install-'));
after(() => rmSync(scratch, { recursive: true, force: true }));

const env = { ...process.env, npm_config_cache: join(scratch, 'cache'), npm_config_update_notifier: 'false' };
const run = (cwd, program, ...args) => execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: 'pipe' });

const PROGRAM = `
import { Centrifuge } from 'centrifuge';
import { createClient, events } from 'dunlin-client';
import { createApi } from 'dunlin-client/server';
await createApi('http://127.0.0.1:1').close();
const client = createClient(Centrifuge, ['ws://127.0.0.1:1'], { websocket: class {} });
console.log(client instanceof Centrifuge, typeof events);
`;

const REQUIRING_PROGRAM = `
const names = [require('dunlin-client').createClient, require('dunlin-client/react').useValues, require('dunlin-client/server').createApi];
console.log(names.map((value) => typeof value).join());
`;
const REQUIRING_TYPES = `
export { createClient } from 'dunlin-client';
export { useValues } from 'dunlin-client/react';
export { createApi } from 'dunlin-client/server';
`;
// Newer versions of Node can require an ES module, unlike Node 18 and Jest.
const AS_NODE_18 = process.features.require_module ? ['--no-experimental-require-module'] : [];

/** Makes an empty application. */
function application(name) {
  const app = join(scratch, name);
  mkdirSync(app);
  writeFileSync(join(app, 'package.json'), '{"private": true, "type": "module"}\n');
  return app;
}

/** Installs the package, then imports and requires it, and checks its types. Returns the folder of the package. */
function installAndUse(app, ...spec) {
  run(app, 'npm', 'install', '--offline', '--no-audit', '--no-fund', ...spec);
  const packages = readdirSync(join(app, 'node_modules')).filter((name) => !name.startsWith('.'));
  assert.deepEqual(packages, ['dunlin-client']);

  // The SDK is copied, so that the test needs no registry.
  cpSync(join(tools, 'centrifuge'), join(app, 'node_modules/centrifuge'), { recursive: true });
  writeFileSync(join(app, 'main.js'), PROGRAM);
  assert.equal(run(app, process.execPath, 'main.js'), 'true function\n');
  for (const name of ['react', '@types']) symlinkSync(join(tools, name), join(app, 'node_modules', name));
  writeFileSync(join(app, 'main.cjs'), REQUIRING_PROGRAM);
  for (const flags of [[], AS_NODE_18]) assert.equal(run(app, process.execPath, ...flags, 'main.cjs'), 'function,function,function\n');

  cpSync(new URL('types.ts', import.meta.url), join(app, 'types.ts'));
  cpSync(new URL('server_types.ts', import.meta.url), join(app, 'server_types.ts'));
  const options = ['--strict', '--noEmit', '--skipLibCheck', '--target', 'es2022', '--lib', 'es2022', '--types', 'react'];
  const compile = (compiler, ...args) => run(app, process.execPath, join(tools, compiler, 'bin/tsc'), ...options, ...args);
  writeFileSync(join(app, 'required.cts'), REQUIRING_TYPES);
  for (const compiler of ['typescript', 'typescript-5']) compile(compiler, '--module', 'node16', 'server_types.ts', 'types.ts', 'required.cts');
  compile('typescript-5', '--module', 'commonjs', '--moduleResolution', 'node10', 'required.cts');
  return join(app, 'node_modules/dunlin-client');
}

/** A repository of the working tree, so that changes are tested before they are committed. */
function snapshot() {
  const repository = join(scratch, 'dunlin.git');
  run(scratch, 'git', 'init', '--quiet', '--bare', repository);
  const git = ['git', '--git-dir', repository, '--work-tree', checkout, '-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  run(checkout, ...git, 'add', '--all');
  run(checkout, ...git, 'commit', '--quiet', '--no-gpg-sign', '--no-verify', '--message', 'snapshot');
  return repository;
}

test('it installs from a packed tarball', () => {
  const app = application('from-tarball');
  const tarball = run(app, 'npm', 'pack', join(checkout, 'clients/js')).trim();
  const installed = installAndUse(app, `./${tarball}`);
  assert.ok(existsSync(join(installed, 'index.js')), 'pages without a bundler import this path');
});

test('it installs from a git URL, without the rest of the repository', () => {
  const installed = installAndUse(application('from-git'), '--allow-git=root', `git+${pathToFileURL(snapshot())}`);
  assert.deepEqual(readdirSync(installed).sort(), ['LICENSE', 'README.md', 'clients', 'package.json']);
  assert.ok(existsSync(join(installed, 'clients/js/index.js')), 'pages without a bundler import this path');
});

test('both package.json files describe the same package', () => {
  const [root, own] = ['.', 'clients/js'].map((dir) => JSON.parse(readFileSync(join(checkout, dir, 'package.json'))));
  for (const key of ['name', 'version', 'license', 'sideEffects', 'engines', 'dependencies', 'peerDependencies', 'peerDependenciesMeta'])
    assert.deepEqual(root[key], own[key], key);
  assert.equal(JSON.stringify(root.exports), JSON.stringify(own.exports).replaceAll(':"./', ':"./clients/js/'));
  // With scripts or workspaces npm would build the clone. With a type, every .js file here would have it.
  for (const key of ['scripts', 'workspaces', 'type']) assert.equal(root[key], undefined, key);
});

test('npm install in the folders where people run it leaves the root alone', () => {
  for (const dir of ['examples', 'tests/e2e']) assert.equal(run(join(checkout, dir), 'npm', 'prefix').trim(), join(checkout, dir));
});
