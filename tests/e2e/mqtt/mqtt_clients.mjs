// Unchanged real clients of MQTT: mosquitto_pub and mosquitto_sub, MQTT.js, and Paho for Python.
// mqtt_sdks.mjs has more.
import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import mqtt from 'mqtt';
import { startBackend } from '../lib/backend.mjs';
import { binDir } from '../lib/env.mjs';
import { mqttClient, mqttUrl, startMqtt } from '../lib/mqtt.mjs';
import { conforms, textsUntilNow } from '../lib/mqtt_statements.mjs';
import { devPort, run, scratchDir, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

const login = { username: 'anna', password: 'password-of-anna' };
const options = {
  tree: { allow_subscribe_for_client: true, allow_publish_for_client: true },
  config: { mqtt: { users: { anna: { password: login.password } } } },
};
const certificate = makeCertificate(scratchDir());
const [n1, n2] = (await startMqtt(options)).peers;
const [secure] = (await startMqtt({ ...options, peers: 1, tls: certificate })).peers;

function mosquitto(program, peer, version, args, { input, password = login.password } = {}) {
  const port = peer === secure ? ['-p', peer.ports.mqtts, '--cafile', certificate.cert] : ['-p', peer.ports.mqtt];
  const words = ['-h', '127.0.0.1', ...port, '-V', version === 5 ? '5' : '311', '-u', login.username, '-P', password, ...args];
  return run(`mosquitto_${program}`, words.map(String), { input });
}

async function succeeds(program) {
  const { status, stdout, stderr } = await within('the client ends', 20_000, program.exited);
  assert.deepEqual([status, stderr], [0, '']);
  return stdout;
}

conforms('mosquitto_sub gets what mosquitto_pub sends, over TCP and TLS', '', '', async ({ version, t }) => {
  await Promise.all([[n1, n2], [secure, secure]].map(async ([from, to]) => {
    await succeeds(mosquitto('pub', from, version, ['-t', `${t}/state`, '-m', 'kept', '-r', '-q', 1]));
    const sub = mosquitto('sub', to, version, ['-t', `${t}/#`, '-q', 2, '-C', 7, '-F', '%t %q %r %p']);
    const printed = (count) => until(`${count} lines`, 10_000, () => sub.lines.length >= count);
    await printed(1);
    for (const qos of [0, 1, 2]) {
      await succeeds(mosquitto('pub', from, version, ['-t', `${t}/one`, '-m', 'live', '-q', qos]));
      await printed(2 + qos);
    }
    await succeeds(mosquitto('pub', from, version, ['-t', `${t}/lines`, '-l', '-q', 1], { input: 'a\nb\nc\n' }));
    const wanted = ['state 1 1 kept', 'one 0 0 live', 'one 1 0 live', 'one 2 0 live', 'lines 1 0 a', 'lines 1 0 b', 'lines 1 0 c'];
    assert.equal(await succeeds(sub), wanted.map((line) => `${t}/${line}\n`).join(''));
  }));
});

conforms('mosquitto_pub tells of a wrong password', '', '', async ({ version, t }) => {
  const pub = mosquitto('pub', n1, version, ['-t', t, '-n'], { password: 'wrong' });
  assert.notEqual((await within('the client ends', 20_000, pub.exited)).status, 0);
  assert.match(pub.stderr, /bad user name or password/i);
});

conforms('MQTT.js publishes and subscribes over TCP and WebSocket, with and without TLS', '', '', async ({ version, t }) => {
  for (const [i, url] of [mqttUrl(n1), mqttUrl(n1, 'ws'), mqttUrl(secure, 'tls'), mqttUrl(secure, 'ws')].entries()) {
    const client = mqtt.connect(url, { ...login, protocolVersion: version, reconnectPeriod: 0 });
    const got = [];
    client.on('message', (topic, payload, { qos }) => got.push(`${topic} ${qos} ${payload}`));
    client.on('error', (error) => got.push(error.message));
    try {
      await within(`MQTT.js subscribes at ${url}`, 10_000, client.subscribeAsync(`${t}/${i}/+`, { qos: 2 }));
      const sent = [0, 1, 2].map((qos) => client.publishAsync(`${t}/${i}/a`, 'hello', { qos }));
      await within('MQTT.js publishes', 10_000, Promise.all(sent));
      await until('three messages', 10_000, () => got.length >= 3);
      assert.deepEqual(got.sort(), [0, 1, 2].map((qos) => `${t}/${i}/a ${qos} hello`));
      await within('MQTT.js unsubscribes', 10_000, client.unsubscribeAsync(`${t}/${i}/+`));
    } finally {
      client.end(true);
    }
  }
});

// Debian's package is for Debian's Python, which need not be the first in PATH.
const paho = (...args) => run('/usr/bin/python3', [fileURLToPath(new URL('paho_client.py', import.meta.url)), ...args.map(String)]);

conforms('Paho for Python answers with each QoS, leaves a will, and publishes in passing', '', '', async ({ version, t, connect }) => {
  await Promise.all([['tcp', n1.ports.mqtt], ['websockets', n1.ports.client]].map(async ([transport, port]) => {
    const topic = `${t}/${transport}`;
    const client = await connect(n2, login);
    await client.subscribe(`${topic}/out`, { qos: 2 });
    const echo = paho(port, transport, version, topic);
    const first = await Promise.race([client.take('publish', { ms: 20_000 }), echo.exited]);
    assert.equal(first.text, 'online', echo.stderr);
    const properties = version === 5 ? { contentType: 'text/plain' } : undefined;
    for (const qos of [0, 1, 2]) {
      await client.publish(`${topic}/in`, 'hello', { qos, properties });
      const reply = await client.take('publish');
      assert.deepEqual([reply.text, reply.qos, reply.properties], ['hello', qos, properties]);
    }
    echo.child.kill('SIGKILL');
    assert.equal((await client.take('publish')).text, 'offline');
    await succeeds(paho(port, transport, version, `${topic}/out`, 'once'));
    assert.equal((await client.take('publish')).text, 'once');
    assert.deepEqual(await textsUntilNow(client, client, `${topic}/out`), []);
  }));
});

// Both give up for good after a refusing CONNACK, as Home Assistant does.
conforms('MQTT.js and mosquitto_sub try again until a failing backend is back', '', '', async ({ version, t }) => {
  const failed = new Set();
  const backend = await startBackend(({ body: { data } }, res) => {
    if (failed.has(data.client_id)) return { result: { user: 'anna' } };
    failed.add(data.client_id);
    return void res.writeHead(500).end();
  });
  const config = { backend: { connect_url: `${backend.url}/connect` } };
  const [peer] = (await startMqtt({ peers: 1, tree: options.tree, config })).peers;
  const client = mqtt.connect(mqttUrl(peer), { ...login, clientId: 'js', protocolVersion: version, reconnectPeriod: 100 });
  client.on('error', (error) => console.log(`MQTT.js: ${error.message}`));
  try {
    const sub = mosquitto('sub', peer, version, ['-i', 'sub', '-t', t, '-C', 1]);
    await within('MQTT.js publishes', 20_000, client.publishAsync(t, 'back', { qos: 1, retain: true }));
    assert.equal(await succeeds(sub), 'back\n');
    assert.deepEqual([...failed].sort(), ['js', 'sub']);
  } finally {
    client.end(true);
  }
});

story('scripts/quickstart --mqtt serves MQTT at three peers', async () => {
  // In this copy of the tree, the steps that install and build do nothing, and the programs are those under test.
  const root = `${scratchDir()}/tree`;
  for (const folder of ['scripts/lib', 'build']) mkdirSync(`${root}/${folder}`, { recursive: true });
  copyFileSync(new URL('../../../scripts/quickstart', import.meta.url), `${root}/scripts/quickstart`);
  writeFileSync(`${root}/scripts/lib/packages.sh`, 'packages_build=(); packages_ensure() { :; }\n');
  writeFileSync(`${root}/scripts/lib/build.sh`, 'build_preset() { :; }\n');
  symlinkSync(binDir, `${root}/build/release`);
  const port = await devPort(3);
  const dev = run('bash', [`${root}/scripts/quickstart`, '--mqtt', '--port', `${port}`], { env: { DUNLIN_WORKERS: '1' } });
  await until('it says ready', 30_000, () => dev.status !== undefined || dev.lines.includes('ready'));
  assert.equal(dev.status, undefined, dev.stderr);
  for (const usual of [1883, 1884, 1885]) (await mqttClient({ name: `port ${usual}`, ports: { mqtt: usual + port - 8000 } })).drop();
  dev.child.kill('SIGINT');
  await within('Ctrl-C ends all', 30_000, dev.exited);
});
