// A value means what it seems to: variables are expanded, placeholders refused, secrets trimmed.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { dunlin, dunlind, patience } from '../lib/env.mjs';
import { api } from '../lib/http.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { Raw, connected, jwt } from '../lib/raw.mjs';
import { within } from '../lib/wait.mjs';

const secret = () => randomBytes(16).toString('hex');
const finish = (program, args, env) => within('the program ends', patience(15_000), run(program, args, { env }).exited);

function file(content, extension = 'txt') {
  const path = join(scratchDir(), `${secret()}.${extension}`);
  writeFileSync(path, content, { mode: 0o600 });
  return path;
}

const print = (yaml, env = {}, ...args) => finish(dunlind, ['--config', file(yaml), '--print-config', ...args], env);

async function printed(yaml, env, ...args) {
  const { status, stdout, stderr } = await print(yaml, env, ...args);
  assert.equal(status, 0, stderr);
  return stdout;
}

async function refused(pattern, yaml, env, ...args) {
  const { status, stderr } = await print(yaml, env, ...args);
  assert.equal(status, 78, `${yaml} ${JSON.stringify(env)}`);
  assert.match(stderr, pattern);
}

story('a value that is not UTF-8 is printed so that it can be read again', async () => {
  const script = 'exec "$0" --print-config --set "token.issuer=$(printf "caf\\351")"';
  const { stdout } = await finish('sh', ['-c', script, dunlind], {});
  assert.match(stdout, /issuer: !base64 Y2Fm6Q== /);
  assert.match(await printed(stdout), /issuer: !base64 Y2Fm6Q== /);
  for (const wrong of ['caf!', 'YQBi']) await refused(/:1: token\.issuer: is not the base64/, `token: {issuer: !base64 ${wrong}}\n`);
});

story('variables are expanded in values, lists and namespaces', async () => {
  const yaml =
    'name: n${N}\nvoters: ${ALL}\njoin: ["${HOST}:7946"]\ntoken: {issuer: "$${N} costs $5, ${RAW}"}\n' +
    'namespaces:\n  - name: ${NS}\n    history_size: ${N}0\n    history_ttl: 1m\n';
  const text = await printed(yaml, { N: '1', ALL: 'n1,n2,n3', HOST: '127.0.0.1', NS: 'chat', RAW: '${N}' });
  const issuer = 'issuer: !literal "${N} costs $5, ${N}" ';
  for (const part of ['name: n1 ', 'voters: [n1, n2, n3] ', '["127.0.0.1:7946"] ', issuer, 'name: chat\n', 'history_size: 10 '])
    assert.ok(text.includes(part), part);
  assert.ok((await printed(text)).includes(issuer), 'the print means the same');

  await refused(/:2: token\.hmac_secret: the variable UNSET is not set/, 'token:\n  hmac_secret: ${UNSET}\n');
  await refused(/join: the variable UNSET is not set/, 'join: ["${UNSET}"]\n');
  await refused(/only \$\{NAME\} is expanded/, 'name: ${N:-n1}\n', { N: 'n1' });
  await refused(/in quotes/, 'token: {hmac_secret: ${N}}\n');
  await refused(/more than 64 KiB/, 'name: ${BIG}${BIG}\n', { BIG: 'x'.repeat(40_000) });
});

story('a tree and its lists can be set on the command line, and are printed so that they read the same', async () => {
  const yaml = 'namespaces: [{name: "@a", subscribe_patterns: ["#", "{user}/a,b"]}]\n';
  const text = await printed(yaml, {}, '--set', 'namespaces.@b.publish_patterns=a/#,+/{user}');
  for (const part of ['name: "@a"\n', 'subscribe_patterns: ["#", "{user}/a,b"] ', 'publish_patterns: ["a/#", "+/{user}"] '])
    assert.ok(text.includes(part), part);
  const values = (print) => print.replace(/ +# .*/g, '');
  assert.equal(values(await printed(text)), values(text));
});

story('booleans have the spellings of YAML', async () => {
  const text = await printed('client: {compression: True, insecure: FALSE}\n');
  assert.match(text, /compression: true .*\n +insecure: false /);
});

story('values are written as other programs write them', async () => {
  const text = await printed(
    'client: {compression: yes, ping_interval: 0.5m, max_per_user: 10_000, metrics: All, tls: {ktls: false}}\n' +
      'store: {max_memory: 1Gi}\nlog: {level: WARN}\ncluster: {loss_timeout: 1h30m}\n' +
      'namespaces: [{name: a, history_size: 1, history_ttl: 1.5h}]\n',
  );
  const wanted = ['compression: true', 'ping_interval: 30s', 'max_per_user: 10000', 'metrics: all', 'max_memory: 1GiB'];
  for (const part of [...wanted, 'level: warning', 'loss_timeout: 90m', 'history_ttl: 90m']) assert.ok(text.includes(`${part} `), part);
  assert.match(await printed('store: {max_memory: 512MB}\n'), /max_memory: 500000KiB /);
});

story('merge keys and anchors share options', async () => {
  const text = await printed(
    'x-shared:\n  kept: &kept {history_size: 7, history_ttl: 1m}\n  open: &open {<<: *kept, history_size: 8, presence: true}\n' +
      'namespaces:\n  - &a {name: a, <<: [*kept, *open]}\n  - <<: *a\n    name: b\n    history_ttl: 2m\n  - {name: c, <<: *open}\n',
  );
  const options = (name) => /history_size: (\w+)[^]*?history_ttl: (\w+)[^]*? presence: (\w+)/.exec(text.split(`- name: ${name}\n`)[1]).slice(1).join();
  assert.deepEqual(['a', 'b', 'c'].map(options), ['7,1m,true', '7,2m,true', '8,1m,true']);
  await refused(/:1: unknown key "x-shared"/, 'x-shared: &unused {presence: true}\nname: n1\n');
  assert.match((await print('tokens: {issuer: &a n1, audience: b}\nname: *a\n')).stderr, /:1: "tokens" only holds anchors.*did you mean token\?/);
  assert.doesNotMatch((await print('base: {peer: &a n1}\nname: *a\n')).stderr, /anchors/);
  await refused(/:2: << takes keys/, 'client:\n  <<: 7\n');
  await refused(/:1: << names keys that it is itself among/, 'client: &loop {<<: *loop}\n');
  await refused(/:1: presnce: no namespace option/, 'x: &a {presnce: true}\nnamespaces: [{name: a, <<: *a}]\n');
});

story('a relative path is found beside the file, and an indented cluster key counts', async () => {
  const key = () => randomBytes(32).toString('hex');
  const keys = basename(file(`\ufeff  ${key()}\r\n\t${key()} ${key()}\r\n  rotated in May\r\n`));
  const yaml = `cluster: {key_file: ${keys}}\napi: {keys: {shop_file: ${basename(file(secret()))}}, scopes: {shop: all}}\n`;
  const { status, stdout, stderr } = await print(yaml);
  assert.equal(status, 0, stderr);
  assert.ok(stdout.includes(join(scratchDir(), keys)), stdout);
  assert.match(stderr, /:2: the second key of this line is left out[^]*:3: this line is no key/);
  const damaged = await print(`cluster: {key_file: ${file(`${key()} ${key().slice(1)}\n  ${key().slice(1)}\n`)}}\n`);
  assert.match(damaged.stderr, /:1: the second key of this line is left out[^]*:2: this line is no key.*a damaged one/);
  const mixed = await print(`cluster: {key_file: ${file(` ${key()}\n${key()}\n`)}}\n`);
  assert.match(mixed.stderr, /:2: this key encrypts, because those before it are indented/);
  await refused(/more than 4 keys/, `cluster: {key_file: ${file(`${key()}\n${` ${key()}\n`.repeat(4)}`)}}\n`);
});

story('YAML that would take long to load is refused at once', async () => {
  const many = (count, item) => Array.from({ length: count }, (_, i) => item(i.toString(36))).join('');
  for (const [pattern, yaml] of [
    [/2: this is nested more than 64 deep/, `name: a\nb: ${'['.repeat(130_000)}`],
    [/nested more than 64 deep/, `a: ${'{a: '.repeat(30_000)}`],
    [/nested more than 64 deep/, '- '.repeat(60_000)],
    [/too many anchors/, `a: [${many(15_000, (i) => `&${i} 1,`)}]`],
    [/over 10,000 keys/, many(15_000, (i) => `x-${i}:\n`)],
    [/%TAG directives/, `${many(8000, (i) => `%TAG !${i}! a\n`)}---\n`],
  ]) {
    await refused(pattern, yaml);
    assert.match((await finish(dunlin, ['import-centrifugo', file(yaml, 'yaml')])).stderr, pattern);
  }
});

story('placeholders are refused from every source', async () => {
  const unrendered = /unrendered template|only \$\{NAME\}/;
  const forms = ['{{ dunlin_secret }}', '{{.Values.secret}}', '${{ secrets.DUNLIN }}', '<%= @dunlin_secret %>'];
  for (const text of [...forms, '$DUNLIN_THE_SECRET', '$(DUNLIN_THE_SECRET)', '<your secret goes here>']) {
    await refused(unrendered, `token: {hmac_secret: "${text}"}\n`);
    await refused(unrendered, 'name: n1\n', { DUNLIN_API_KEY: text });
  }
  await refused(unrendered, 'name: n1\n', { DUNLIN_API_KEY_FILE: file('${THE_SECRET_OF_DUNLIN}\n') });
  await refused(unrendered, 'name: n1\n', {}, '--set', 'token.issuer=https://{{ host }}/');
  await refused(unrendered, 'token: {audience: "{% if a %}b{% endif %}"}\n');
  await refused(/YAML tag/, 'api: {key: !vault the_name_of_a_secret}\n');
  await printed('api: {key: !literal "{{ dunlin_secret }}"}\n');
  await printed('api: {key: "a$b{c}d${1}e{{f$$g%h"}\n');
  await printed('api: {key: "${KEY}"}\n', { KEY: 'random${with}{{marks}}' });
});

story('the dollars and braces of Kafka keep their meaning', async (t) => {
  if (!(await printed('name: n1\n')).includes('\nkafka:')) return t.skip('built without Kafka');
  const yaml = (channel) =>
    'kafka: {brokers: ["127.0.0.1:9092"], topics: ["re:^${STAGE}-a{2,3}$"]}\n' +
    `namespaces: [{name: a, kafka_topic: a, kafka_channel: "${channel}"}]\n`;
  const env = { STAGE: 'live', key: 'wrong', topic: 'wrong' };
  for (const channel of ['a:${key}', 'a:$${topic}/{key}', 'a:{{x}}/{key}', 'a:${{{key}}}', 'a:${header:h}']) {
    const text = await printed(yaml(channel), env);
    assert.ok(text.includes('"re:^live-a{2,3}$"') && text.includes(`"${channel}"`), channel);
  }
  await refused(/unrendered template/, yaml('a:{{ stage }}/{key}'), env);

  const login = (password) => ({ ...env, DUNLIN_KAFKA_LIBRDKAFKA_SASL_PASSWORD: password });
  for (const password of ['$ECRET1', '@DMIN2024@']) await printed(yaml('a:{key}'), login(password));
  await refused(/unrendered template/, yaml('a:{key}'), login('{{ password }}'));
});

story('a line break after a secret is dropped, by the peer and by the tool', async () => {
  const [key, scoped, hmac] = [secret(), secret(), secret()];
  const cluster = await startCluster({
    peers: 1,
    config: `api:\n  key: |\n    ${key}\n  scopes: {b: all}\ntoken:\n  hmac_secret: \${HMAC}\n`,
    env: { HMAC: `${hmac}\r\n` },
    extra: ['--set', `api.keys.b=${scoped}\n`],
  });
  const [peer] = cluster.peers;
  for (const given of [key, scoped])
    assert.equal((await api(peer, 'info', {}, { headers: { 'X-API-Key': given } })).status, 200);
  (await connected(peer, { token: jwt(hmac, { sub: 'ann' }) })).close();
  for (const [args, env] of [
    [['--secret', `${hmac}\n`], {}],
    [[], { DUNLIN_TOKEN_HMAC_SECRET: `${hmac}\r\n` }],
    [['--secret-file', file(`\ufeff${hmac}\r\n`)], {}],
  ]) {
    const { stdout } = await finish(dunlin, ['token', '--user', 'ann', ...args], env);
    (await connected(peer, { token: stdout.trim() })).close();
  }
  await refused(/api\.key: .*line break/, `api:\n  key: |\n    ${key}\n    ${key}\n`);

  const doctor = await finish(dunlin, ['doctor', '--config', cluster.configFile(peer)]);
  assert.match(doctor.stdout, /\.yaml is valid/, 'the doctor has the variables of the running peer');
});

story('a backend may sign with the line break that ends a token secret', async () => {
  const [now, previous] = [secret(), secret()];
  const env = { DUNLIN_TOKEN_HMAC_SECRET: `${now}\n` };
  const [peer] = (await startCluster({ peers: 1, config: `token:\n  hmac_secret_previous: |\n    ${previous}\n`, env })).peers;
  for (const key of [now, `${now}\n`, previous, `${previous}\n`]) (await connected(peer, { token: jwt(key, { sub: 'ann' }) })).close();
  const raw = await new Raw(peer).opened;
  raw.batch({ connect: { token: jwt(`${now}\n\n`, { sub: 'ann' }) } });
  assert.equal((await raw.end()).code, 3500);
});

story('a random secret in the file may hold the marks of a template by accident', async () => {
  for (const [i, marks] of ['${k8#]Z}', '${Qz}', '{{x;7}}', '<%a^%>'].entries()) {
    const key = `u7!Rw+2f${marks}9pL&c4Xe${i}`;
    const config = JSON.stringify({ api: { key, keys: { b: `b${key}` }, scopes: { b: 'all' } }, token: { hmac_secret: key } });
    const [peer] = (await startCluster({ peers: 1, config })).peers;
    for (const given of [key, `b${key}`])
      assert.equal((await api(peer, 'info', {}, { headers: { 'X-API-Key': given } })).status, 200, marks);
    (await connected(peer, { token: jwt(key, { sub: 'ann' }) })).close();
    const warning = await peer.logged(/token\.hmac_secret: .*is taken as written/);
    assert.ok(!warning.includes(marks), warning);
  }
  for (const guessable of ['the-shop-in-production-{{ secret }}', 'the_shop_in_production.${UNSET}', 'p@ss!${A_VARIABLE_THAT_IS_NOT_SET}'])
    await refused(/unrendered template|is not set/, `api: {key: "${guessable}"}\n`);
  await refused(/unrendered template/, 'token: {issuer: "https://login.example/?tenant={{ tenant }}"}\n');
});
