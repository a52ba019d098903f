// With log.format: json, every line of a running peer is one JSON object.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlin, dunlind, patience } from '../lib/env.mjs';
import { devPort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { reload } from '../lib/reload.mjs';
import { sourceFiles } from '../lib/sources.mjs';
import { until } from '../lib/wait.mjs';

const AS_JSON = ['--set', 'log.format=json'];

/**
 * @param {string} log
 * @returns {Record<string, any>[]}
 */
function entriesOf(log) {
  return log.trimEnd().split('\n').map((line) => {
    assert.match(line, /^\{"time":"[\d-]{10}T[\d:.]{12}Z","level":"(debug|info|warning|error)","event":"\w+"/);
    assert.ok(Buffer.byteLength(line) < 4096);
    return JSON.parse(line);
  });
}

story('a start, a death, reloads and a stop are logged with typed members', async () => {
  const config = 'log: {format: json, level: debug}\n';
  const [n1, , n3] = (await startCluster({ dev: true, config })).peers;
  await n3.kill();
  await n1.logged(/"event":"voters_missing","name":"n1","missing":"n3","causes":"\w+","why":/, patience(60_000));
  await reload(n1, `${config}wrong: 1\n`, /"event":"reload_refused","faults":1,/);
  await reload(n1, 'log: {format: text}\n', /"event":"restart_needed","keys":"log.format"/);
  await n1.terminate();
  const entries = entriesOf(n1.process.stderr);
  const listening = entries.find(({ event }) => event === 'listening');
  assert.deepEqual([listening?.client, typeof listening?.workers, typeof listening?.boot], [n1.clientAddr, 'number', 'string']);
  assert.equal(entries.at(-1)?.event, 'stopped');
});

story('errors at the start are JSON too, whatever text they quote', async () => {
  /** @param {string} path */
  const faultOf = async (path) => {
    // A shell makes the path, since Node cannot pass bytes that are not UTF-8.
    const script = 'exec "$0" --set log.format=json --name n1 --config "$(printf "$1")"';
    const { status, stderr } = await run('sh', ['-c', script, dunlind, path]).exited;
    assert.equal(status, 78);
    assert.ok(!stderr.includes('\ufffd'), 'invalid UTF-8 was written');
    return entriesOf(stderr)[0];
  };
  const fault = await faultOf('é" user="x","level":"info\\377\\033');
  assert.deepEqual(Object.keys(fault), ['time', 'level', 'event', 'why']);
  assert.ok(fault.why.startsWith('é" user="x","level":"info\\xff\u001b: '), fault.why);
  for (const letter of ['a', '"', '€']) assert.equal((await faultOf(letter.repeat(5000))).truncated, true);
  const refused = await run(dunlind, [...AS_JSON, '--dev', '--restored']).exited;
  assert.equal(entriesOf(refused.stderr)[0].event, 'fatal');
  assert.match((await run(dunlind, [...AS_JSON, '--check', '--set', 'wrong=1']).exited).stderr, /^dunlind: --set: wrong/);
});

story("a process's last words are JSON", async () => {
  const conf = join(scratchDir(), 'openssl.cnf');
  writeFileSync(conf, 'openssl_conf = a\n[a]\nproviders = b\n[b]\nbase = c\n[c]\nactivate = 1\n');
  const [key, cert] = ['key.pem', 'cert.pem'].map((name) => join(scratchDir(), name));
  await run('openssl', ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=a', '-keyout', key, '-out', cert]).exited;
  const tls = ['--set', `client.tls.cert=${cert}`, '--set', `client.tls.key=${key}`];
  const { stderr } = await run(dunlind, [...AS_JSON, '--dev', ...tls], { env: { OPENSSL_CONF: conf } }).exited;
  assert.match(entriesOf(stderr)[0].why, /^OpenSSL cannot set up TLS.*"$/);
});

story('dunlin dev shows only the lines that matter', async () => {
  const doubtful = ['--set', 'store.sync=background'];
  const port = String(await devPort(1));
  const dev = run(dunlin, ['dev', '--peers', '1', '--port', port, '--dir', scratchDir(), '--', ...AS_JSON, ...doubtful]);
  await until('it is ready', patience(60_000), () => /^ready/m.test(dev.stdout));
  dev.child.kill('SIGINT');
  await dev.exited;
  assert.match(dev.stderr, /^n1 \{.*"event":"config_warning"/m);
  assert.doesNotMatch(dev.stderr, /"event":"(listening|insecure)"/);
  assert.ok(entriesOf(readFileSync(join(scratchDir(), 'n1.log'), 'utf8')).some(({ event }) => event === 'listening'));
});

story('every format in the sources spells out its fields, and each name has one type', async () => {
  const sources = sourceFiles(/^(base|cluster|cmd|store|transport)\/.*\.c$/);
  const alwaysText = sources.map(({ text }) => / text_names\[\] = (.*)/.exec(text)?.[1]).join();
  /** @type {Map<string, boolean>} */
  const isNumber = new Map();
  for (const { path, text } of sources)
    for (const [, literals] of text.matchAll(/\bdun_log\([^";]*((?:"(?:[^"\\]|\\.)*"\s*(?:[A-Z]\w+\s*)?)+)/g)) {
      const parts = [...literals.matchAll(/"((?:[^"\\]|\\.)*)"|PRI(.)/g)];
      const format = parts.map((part) => part[1] ?? part[2]).join('').replaceAll('\\"', '"');
      assert.match(format, /^[\w%]+( (\w+|%s)=("[^"]*"|(?!%s%s)[^ "]+))*$/, `${path}: write NAME=VALUE in: ${format}`);
      const fields = [...format.matchAll(/ (\w+)=("[^"]*"|\S+)/g)];
      assert.equal(new Set(fields.map((field) => field[1])).size, fields.length, `${path}: a name repeats in: ${format}`);
      for (const [, name, value] of fields) {
        const number = /^(%[lz]*[ud]|\d)$/.test(value) && !alwaysText.includes(`"${name}"`);
        assert.equal(isNumber.get(name) ?? number, number, `${path}: ${name} has another type elsewhere; rename it`);
        isNumber.set(name, number);
      }
    }
  assert.ok(isNumber.size > 50, 'the search has missed formats');
});
