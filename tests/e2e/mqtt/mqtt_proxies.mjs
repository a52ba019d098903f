// The examples of deploy/ for MQTT, in the real HAProxy and nginx, set up as deploy/README.md says.
// The devices are mosquitto_pub and mosquitto_sub. They log in by password on port 1883, and by certificate on 8883.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { request } from '../lib/http.mjs';
import { planMqtt } from '../lib/mqtt.mjs';
import { freePort, run, scratchDir, startOrPrintLogs, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { succeeds } from '../lib/voters.mjs';
import { until, within } from '../lib/wait.mjs';

const WAIT_MS = 20_000;
const DEVICE_ADDRESS = '127.0.0.77';
const PASSWORD = 'password-of-anna';
process.env.DUNLIN_API_KEY = 'the key of the peers and the tool';
const server = makeCertificate(scratchDir());
const device = makeCertificate(scratchDir(), 'device'); // It is its own authority, and its user is "a test".
const LOGINS = {
  mqtt: ['-u', 'anna', '-P', PASSWORD],
  mqtts: ['--cafile', server.cert, '--cert', device.cert, '--key', device.key],
};
const PORTS = Object.keys(LOGINS);
// Both methods of balancing spread three connections on each port over all peers.
const ROUND = PORTS.flatMap((port) => [port, port, port]);

const deployed = (name) => readFileSync(new URL(`../../../deploy/${name}`, import.meta.url), 'utf8');

/** The directives in deploy/README.md that match @pattern, for the test's certificate. */
function advised(pattern) {
  const [text] = pattern.exec(deployed('README.md'));
  return text.replace('/etc/ssl/certs/ca-certificates.crt', server.cert).replace('push.example', 'localhost');
}

/** The file @name with the ports of @peers and of the proxy, @front. The proxy serves neither HTTPS nor IPv6. */
function localized(name, peers, front) {
  const ours = { 80: 'client', 8000: 'client', 1883: 'mqtt', 8883: 'mqtts', 8884: 'proxied' };
  return deployed(name)
    .replace(/^ +(bind :::|bind :443|listen \[|listen 443|ssl_).*\n/gm, '')
    .replace(/^( +bind | +listen ):?(\d+)/gm, (_, word, port) => `${word}127.0.0.1:${front[ours[port]]}`)
    .replace(/^( +server .*)192\.168\.56\.1(\d):(\d+)/gm, (_, words, n, port) => `${words}127.0.0.1:${peers[n - 1].ports[ours[port]]}`);
}

/** Each starts the proxy without privileges. */
const PROXIES = {
  haproxy(peers, front) {
    const file = join(scratchDir(), 'haproxy.cfg');
    const http = localized('haproxy.cfg', peers, front)
      .replace(/^ +(user|group|chroot|stats) .*\n/gm, '')
      .replace(/^(?= +server node1)/m, `${advised(/default-server ssl [^`]+/)}\n`);
    const mqtt = localized('haproxy-mqtt.cfg', peers, front).replace(/^ +server node(\d).*/gm, (line, n) => `${line} port ${peers[n - 1].ports.admin}`);
    writeFileSync(file, http + mqtt);
    return run('/usr/sbin/haproxy', ['-db', '-f', file]);
  },
  nginx(peers, front) {
    const file = join(scratchDir(), 'nginx.conf');
    const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((it) => `${it}_temp_path ${file}.tmp;`);
    const http = localized('nginx.conf', peers, front)
      .replace('# include', 'include')
      .replace(/^(user|pid|error_log|worker_rlimit_nofile) .*\n/gm, '')
      .replace('\nhttp {', `$& ${folders.join(' ')}`)
      .replace('server {', `$& ${advised(/proxy_ssl_verify [^`]+/)}`)
      .replaceAll('proxy_pass http:', 'proxy_pass https:');
    writeFileSync(file, http);
    writeFileSync(join(scratchDir(), 'nginx-mqtt.conf'), localized('nginx-mqtt.conf', peers, front));
    return run('/usr/sbin/nginx', ['-e', 'stderr', '-c', file, '-g', `pid ${file}.pid; daemon off; master_process off;`]);
  },
};

async function start(t, name) {
  const mqtt = { client_ca: device.cert, users: { anna: { password: PASSWORD } } };
  const tree = { subscribe_patterns: ['open/#'], publish_patterns: ['open/#'] };
  const cluster = await planMqtt({ tls: server, tree, config: { api: { key: process.env.DUNLIN_API_KEY }, mqtt } });
  const { peers } = cluster;
  for (const peer of peers) {
    peer.ports.proxied = await freePort();
    peer.extra = ['--set', `mqtt.proxy_protocol=127.0.0.1:${peer.ports.proxied}`];
  }
  await startOrPrintLogs(cluster);
  const front = { client: await freePort(), mqtt: await freePort(), mqtts: await freePort() };
  const proxy = PROXIES[name](peers, front);
  t.after(() => proxy.child.kill());
  await until(`${name} still serves HTTP`, WAIT_MS, async () => {
    assert.equal(proxy.status, undefined, proxy.stderr);
    return (await request(`http://127.0.0.1:${front.client}/readyz`, { agent: false })).status === 200;
  });

  const mosquitto = (program, port, ...args) =>
    run(`mosquitto_${program}`, ['-h', '127.0.0.1', '-p', `${front[port]}`, '-A', DEVICE_ADDRESS, ...LOGINS[port], ...args]);
  /** Resolves to whether the publish was acknowledged. */
  async function publish(port, topic, text, ...args) {
    const pub = mosquitto('pub', port, '-t', topic, '-m', text, '-q', '1', ...args);
    return (await within('mosquitto_pub ends', WAIT_MS, pub.exited)).status === 0;
  }
  return { peers, proxy, mosquitto, publish };
}

/** Devices with persistent sessions and a keep alive of 20 minutes. */
async function subscribe(t, { mosquitto, publish }) {
  assert.ok(await publish('mqtt', 'open/hello', 'hello', '-r'));
  const subs = [];
  for (const port of ROUND) {
    const args = ['-t', 'open/#', '-q', '1', '-c', '-i', `sub${subs.length}`, '-k', '1200'];
    const runs = [mosquitto('sub', port, ...args)];
    t.after(() => runs.at(-1).child.kill('SIGKILL'));
    const has = (text) => {
      // mosquitto_sub exits instead of reconnecting if its connection ends without TLS's closing alert.
      if (runs.at(-1).status !== undefined) runs.push(mosquitto('sub', port, ...args));
      return runs.some(({ lines }) => lines.includes(text));
    };
    await until(`a device has subscribed by ${port}`, WAIT_MS, () => has('hello'));
    subs.push({ has });
  }
  return subs;
}

/** A publish on each port reaches all @subs. */
async function assertDelivers({ publish }, subs, when) {
  for (const port of PORTS) {
    const text = `${when} by ${port}`;
    await until(`a publish ${text}`, WAIT_MS, () => publish(port, 'open/news', text));
    await until(`all devices have "${text}"`, WAIT_MS, () => subs.every((sub) => sub.has(text)));
  }
}

for (const name of Object.keys(PROXIES)) {
  story(`${name} serves both ports through a drain and a kill`, async (t) => {
    const site = await start(t, name);
    const { peers, publish } = site;
    const [n1, n2] = peers;
    const subs = await subscribe(t, site);
    await assertDelivers(site, subs, 'at first');

    await publish('mqtts', 'forbidden', 'x');
    const refusal = new RegExp(` mqtt_dropped .*user="a test" from=${DEVICE_ADDRESS} `);
    await until("a peer logs the certificate's user and the device's address", WAIT_MS, () =>
      peers.some((peer) => peer.log.some((line) => refusal.test(line))),
    );

    await succeeds([n1], 'drain', 'n3');
    await assertDelivers(site, subs, 'after the drain');
    // nginx cannot know of the drain, so a device may need a second try there.
    for (const port of ROUND) {
      const attempt = () => publish(port, 'open/more', 'x');
      assert.ok((await attempt()) || (name === 'nginx' && (await attempt())), `a new device gets past the drained peer by ${port}`);
    }
    await succeeds([n1], 'drain', 'n3', '--undo');

    await n2.kill();
    await assertDelivers(site, subs, 'after the kill');
  });
}

story('HAProxy moves devices with a long keep alive off a frozen peer', async (t) => {
  const site = await start(t, 'haproxy');
  const subs = await subscribe(t, site);
  await site.peers[0].pause();
  await until('HAProxy has noticed', WAIT_MS, () => PORTS.every((port) => site.proxy.stdout.includes(`${port}/node1 is DOWN`)));
  await assertDelivers(site, subs, 'after the freeze');
});
