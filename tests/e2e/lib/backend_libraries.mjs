// The backend libraries behind one interface, so that each test holds all of them to the same rules.
// create() gives api(method, args, fields), with the method's name in the HTTP API. The option tls names files.
// api.start() is the same, but asyncio begins such calls in one event loop, in their order.
import { spawn } from 'node:child_process';
import dns from 'node:dns';
import { once } from 'node:events';
import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import http from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { request } from './http.mjs';
import { scratchDir } from './peers.mjs';

export const KEY = 'the-key-of-the-server-api';
export const inCheckout = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
export const PYTHON = inCheckout('build/sdk/python/bin/python');
export const PYTHON_ENV = { PYTHONPATH: inCheckout('clients/python'), PYTHONDONTWRITEBYTECODE: '1' };
const DEFAULTS = { apiKey: `${KEY}\n`, timeout: 25_000 };

// The library finds jose only where an application has it.
const application = `${scratchDir()}/application`;
cpSync(inCheckout('clients/js'), `${application}/dunlin-client`, { recursive: true });
symlinkSync(inCheckout('tests/e2e/node_modules'), `${application}/node_modules`);
const { createApi, signToken } = await import(`${application}/dunlin-client/server/index.js`);

const waiting = [];
let driver;

function startDriver() {
  const env = { ...process.env, ...PYTHON_ENV };
  driver = spawn(PYTHON, [inCheckout('tests/e2e/sdk/backend_driver.py')], { env, stdio: ['pipe', 'pipe', 'inherit'] });
  for (const handle of [driver, driver.stdin, driver.stdout]) handle.unref();
  driver.on('exit', () => waiting.forEach(({ reject }) => reject(new Error('Python has ended; run tests/e2e/sdk/build'))));
  createInterface(driver.stdout).on('line', (line) => {
    const { id, result, error } = JSON.parse(line);
    if (error) waiting[id].reject(Object.assign(new Error(), error));
    else waiting[id].resolve(result);
  });
}

function askPython(...words) {
  if (!driver) startDriver();
  driver.stdin.write(`${JSON.stringify([waiting.length, ...words], (_, value) => value ?? null)}\n`);
  return new Promise((resolve, reject) => waiting.push({ resolve, reject }));
}

const node = {
  name: 'node',
  sign: signToken,
  async create(servers, options = {}) {
    const tls = options.tls && Object.fromEntries(Object.entries(options.tls).map(([name, path]) => [name, readFileSync(path)]));
    const api = createApi(servers, { ...DEFAULTS, ...options, tls });
    const call = (method, args = [], fields = undefined) => api[method.replace(/_(.)/, (_, first) => first.toUpperCase())](...args, fields);
    return Object.assign(call, { start: call });
  },
};

const python = (name) => ({
  name,
  sign: (key, claims, options = {}) => askPython('sign', key, claims, options),
  async create(servers, options) {
    const client = await askPython('create', servers, { ...DEFAULTS, ...options }, name === 'asyncio');
    const [call, start] = ['call', name === 'asyncio' ? 'start' : 'call'].map((action) =>
      (method, args = [], fields = {}) => askPython(action, client, method, args, fields));
    return Object.assign(call, { start });
  },
});

/** Runs @fn for all libraries at once. */
export function eachLibrary(fn) {
  return Promise.all([node, python('python'), python('asyncio')].map((library) =>
    fn(library).catch((cause) => Promise.reject(new Error(`${library.name}: ${cause.stack}\n${cause.message}`)))));
}

const names = {};
const { lookup } = dns.promises;
dns.promises.lookup = async (host, options) => names[host]?.map((address) => ({ address })) ?? lookup(host, options);

/** Sets what the system's resolver returns for @name. */
export function setAddresses(name, addresses) {
  names[name] = addresses;
  return askPython('names', names);
}

/**
 * A proxy with a path prefix for each peer. A library chooses its peer at random, so each of `faults` meets the next
 * API request at any peer. A fault gets { body, forward, res, silence }, and returns the reply, if there is to be one.
 */
export async function faultyProxy(peers) {
  const it = { faults: [], requests: [], probes: 0, connections: 0 };
  const silent = new Set();
  const server = http.createServer(async (req, res) => {
    const [, index, path] = /^\/peer(\d)(.*)/.exec(req.url);
    const headers = { 'x-api-key': req.headers['x-api-key'] ?? '' };
    const sent = await text(req).catch(() => '');
    const body = sent && JSON.parse(sent);
    if (body) it.requests.push({ index, path, body });
    else it.probes++;
    if (silent.has(index)) return;
    if (!body) return res.end('ok');
    const forward = async (changed = body) =>
      (await request(peers[index].url + path, { method: 'POST', headers, body: JSON.stringify(changed) })).json();
    const fault = it.faults.shift() ?? (() => forward());
    const reply = await fault({ body, forward, res, silence: () => void silent.add(index) });
    if (reply) res.end(JSON.stringify(reply));
  });
  server.keepAliveTimeout = 0;
  server.on('connection', () => it.connections++);
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  it.urls = peers.map((_, index) => `http://127.0.0.1:${server.address().port}/peer${index}`);
  return it;
}
