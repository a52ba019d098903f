// A real validator with the schema of `dunlind --print-schema` judges a file as `dunlind --check` does.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import Ajv from 'ajv';
import YAML from 'yaml';
import { dunlind } from '../lib/env.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { sourceFiles } from '../lib/sources.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const read = (path) => readFileSync(join(root, path), 'utf8');
const env = { WORD: 'all', NUMBER: '5', LIST: 'a,b' };
const ask = (...args) => spawnSync(dunlind, args, { env, encoding: 'utf8' });

const schema = JSON.parse(ask('--print-schema').stdout);
const ajv = new Ajv({ strictTypes: false, allErrors: true, keywords: ['errorMessage', 'patternErrorMessage'] });
const validate = ajv.compile(schema);
const customTags = [{ tag: '!literal', resolve: (text) => text }];
const parse = (text, version = '1.2') => YAML.parse(text, { version, merge: true, customTags });

function assertVerdict(text, valid) {
  for (const version of ['1.1', '1.2'])
    assert.equal(validate(parse(text, version)), valid, `YAML ${version}: ${text}\n${JSON.stringify(validate.errors)}`);
}

const file = join(scratchDir(), 'dunlin.yaml');
const secretFile = join(scratchDir(), 'secret');
writeFileSync(secretFile, '0123456789abcdefghij', { mode: 0o600 });

function askAbout(text, option) {
  writeFileSync(file, text, { mode: 0o600 });
  return ask('--config', file, option);
}

function assertAgreement(text, valid) {
  const { status, stderr } = askAbout(text, '--check');
  // Status 71 is for a valid file that this host cannot run.
  assert.ok((valid ? [0, 71] : [78]).includes(status), `${text}\nstatus ${status}: ${stderr}`);
  assertVerdict(text, valid);
}

const UNITS = [...read('cmd/units.c').matchAll(/\{"(\w+)", /g)].map(([, unit]) => `0${unit}`);

// A key, its good values, and its bad values.
const VALUES = [
  ['client.compression', ['true', 'YES', 'off', '1', '"0"'], ['2', 'ture', '', '[true]']],
  ['client.metrics', ['none', 'NONE', '"${WORD}"'], ['nonee', '""', '1', 'false']],
  ['client.tls.ktls', ['off', 'False'], ['true']],
  ['client.assign', ['ip'], ['port']],
  ['log.level', ['WARN', 'debug'], ['trace']],
  ['cluster.loss_timeout', ['0', '"00"', '1m 30s', '1.5 min', '.5s', '"${NUMBER}s"', UNITS.join('')], ['30', '"30"', '1M', 'auto']],
  ['edge.cache_memory', ['auto', '0', '1.5 gib', '64M', '70000000B'], ['70000000', '1GiBs']],
  ['client.max_per_user', ['0', '1000000', '10_000', '"7"'], ['1000001', '-1', '1.5', 'auto', 'true']],
  ['workers', ['auto', '2'], ['0', '65', 'many']],
  ['name', ['7', 'no'], ['""', '[a]', '{a: b}']],
  ['zone', ['""', '1.5', '!literal "{{a}}"'], ['~']],
  ['admin.listen', ['none', '"127.0.0.1:0"'], ['7948']],
  ['client.listen', ['"127.0.0.1:0"', '["127.0.0.1:0"]'], ['[]', '[[a]]']],
  ['client.allowed_origins', ['[]', '[null, "*"]'], ['"*"', '', '1']],
  ['backend.headers', ['"${LIST}"'], ['"a,${LIST}"']],
  ['voters', ['1', '"1"'], ['n1', '[]']],
  ['api.key_file', [secretFile], ['""']],
  ['api.keys', ['', '{}'], ['a', '{Shop: 0123456789abcdefghij}', '{shop: [a]}']],
  ['backend.static_headers', [`{X-App: 1, X-Auth_file: ${secretFile}}`], ['{X App: 1}']],
  ['client', ['', '{tls: }'], ['1', '{alowed_origins: []}', '{tls: {crt: a}}', '{tls.ktls: off}']],
  ['namespaces', ['[]', '[{name: 1}]'], ['', '{name: a}', '[a]', '[{presence: true}]', '[{name: a, presense: true}]']],
];

story('the schema and dunlind agree on each kind of value', async () => {
  for (const [key, good, bad] of VALUES) {
    for (const value of [...good, ...bad]) {
      const text = key.split('.').reduceRight((inner, name) => `{${name}: ${inner}}`, value);
      assertAgreement(text, good.includes(value));
    }
  }
  const users = {
    '': true,
    '{Ann B.: {password: 1234, acl: {subscribe: ["{client}/#"], publish: "${LIST}"}}}': true,
    [`{a: {password_file: ${secretFile}}}`]: true,
    '[a]': false,
    '{a: b}': false,
    '{a: {pasword: b}}': false,
    '{a: {password: b, acl: {publish: c}}}': false,
    '{a: {password: b, acl: {read: [c]}}}': false,
  };
  for (const [value, valid] of Object.entries(users))
    assertAgreement(`namespaces: [{name: "@m"}]\nmqtt: {namespace: "@m", users: ${value}}`, valid);
  const routes = {
    'to_kafka: [], from_kafka: ': true,
    'to_kafka: [{name: 1, filter: a/+, topic: "${WORD}", key: "{level:2}", direct: yes}]': true,
    'from_kafka: [{name: a, topic: b, to: "c/{key}", expiry: 1d, retain: true, start: oldest}]': true,
    'to_kafka: {a: {filter: a, topic: b}}': false,
    'to_kafka: [{filter: a, topic: b}]': false,
    'to_kafka: [{name: a, filter: a, topic: b, retain: true}]': false,
    'from_kafka: [{name: a, topic: b, to: c, start: first}]': false,
  };
  for (const [keys, valid] of Object.entries(schema.properties.kafka ? routes : {}))
    assertAgreement(`kafka: {brokers: ["127.0.0.1:1"]}\nnamespaces: [{name: "@m"}]\nmqtt: {namespace: "@m", ${keys}}`, valid);
  for (const [value, valid] of Object.entries({ off: true, No: true, SLOW: true, '50ms': true, 0: true, on: false, 50: false }))
    assertAgreement(`namespaces: [{name: a, last_value: true, conflation: ${value}}]`, valid);
});

story('they agree on anchors, and on keys at the top', async () => {
  for (const holder of ['x-chat', '.chat', 'defaults'])
    assertAgreement(`${holder}: &chat {presence: yes}\nnamespaces: [{name: a, <<: *chat}]`, true);
  assertAgreement('x-chat: &chat {presense: yes}\nnamespaces: [{name: a, <<: *chat}]', false);
  for (const text of ['stroe: {max_memory: 1GiB}', 'store.max_memory: 1GiB', 'history_size: 1', '[a]'])
    assertAgreement(text, false);
});

story('each default is the one that dunlind uses', async () => {
  const text = 'kafka: {brokers: ["127.0.0.1:1"]}\nnamespaces: [{name: plain}, {name: feed, kafka_topic: feed}]';
  const { stdout, stderr } = askAbout(text, '--print-config');
  assert.notEqual(stdout, '', stderr);
  assertVerdict(stdout, true);
  const defaultsOf = (section) =>
    Object.fromEntries(
      Object.entries(section.properties).map(([name, key]) => [name, key.properties ? defaultsOf(key) : key.default]),
    );
  const explicit = defaultsOf(schema);
  const options = Object.entries(defaultsOf(schema.properties.namespaces.items));
  const optionsFor = (kafka) => Object.fromEntries(options.filter(([name]) => name.startsWith('kafka_') === kafka));
  explicit.kafka.brokers = ['127.0.0.1:1'];
  explicit.namespaces = [
    { ...optionsFor(false), name: 'plain' },
    { ...optionsFor(true), name: 'feed', kafka_topic: 'feed' },
  ];
  assertVerdict(JSON.stringify(explicit), true);
  const again = askAbout(JSON.stringify(explicit), '--print-config');
  assert.equal(again.status, 0, again.stderr);
  assert.deepEqual(parse(again.stdout), parse(stdout));
});

// Most of these name files and hosts that do not exist here, so only the validator judges them.
story('the configurations in deploy/, the examples and the manual are valid', async () => {
  const paths = sourceFiles(/^(README\.md$|docs\/|deploy\/|examples\/)/).map(({ path }) => path);
  const files = paths.filter((path) => /(\/dunlin|\/vagrant\/\w+)\.yaml$/.test(path)).map(read);
  const chart = parse(read('deploy/helm/dunlin/values.yaml'));
  const ours = (key) => key in schema.properties && !(key in chart);
  const blocks = paths
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) => [...read(path).matchAll(/```yaml\n(.*?) *```/gs)].map(([, block]) => block))
    .filter((block) => Object.keys(parse(block)).some(ours));
  assert.ok(files.length >= 8 && blocks.length >= 10);
  for (const text of [...files, ...blocks, YAML.stringify(chart.config)]) assertVerdict(text, true);
  console.log(`${files.length} files and ${blocks.length} examples`);
});

story('--print is still short for --print-config', async () => {
  assert.match(ask('--print').stdout, /^name: /);
});
