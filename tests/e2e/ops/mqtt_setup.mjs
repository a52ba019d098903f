// Turning MQTT on: its listeners, a reload of its users, and `dunlin dev --mqtt`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import tls from 'node:tls';
import { dunlin } from '../lib/env.mjs';
import { mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { devPort, run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';
import { until, within } from '../lib/wait.mjs';

story('without mqtt.namespace, no port for MQTT opens', async () => {
  const [peer] = (await startCluster({ peers: 1, dev: true })).peers;
  assert.doesNotMatch(await peer.logged(/ listening /), /mqtt/);
});

story('the log names the bound ports, and each TLS port agrees only on its own protocol', async () => {
  const any = '127.0.0.1:0';
  const config = { client: { insecure: true }, mqtt: { listen: 'none', tls_listen: any, proxy_protocol: any } };
  const [peer] = (await startMqtt({ peers: 1, config, tls: makeCertificate(scratchDir()) })).peers;
  const [, port] = / address=127\.0\.0\.1:(\d+)$/.exec(await peer.logged(/ mqtt_listener key=mqtt.tls_listen /));
  await peer.logged(/ mqtt_listener key=mqtt.proxy_protocol address=\S+:[1-9]\d*$/);
  assert.deepEqual(peer.log.filter((line) => line.includes(' key=mqtt.listen ')), []);
  async function agreed(at, ALPNProtocols) {
    const socket = tls.connect({ port: Number(at), host: '127.0.0.1', ALPNProtocols });
    await once(socket, 'secureConnect');
    socket.destroy();
    return socket.alpnProtocol;
  }
  assert.deepEqual([await agreed(port, ['mqtt']), await agreed(port)], ['mqtt', false]);
  await assert.rejects(agreed(port, ['http/1.1']), /no application protocol/);
  await assert.rejects(agreed(peer.ports.client, ['mqtt']), /no application protocol/);
});

story('a reload replaces a password, and the log never shows one', async () => {
  const users = { ann: { password: 'hunter-one' } };
  const cluster = await startMqtt({ peers: 1, config: { mqtt: { users } } });
  const [peer] = cluster.peers;
  async function isAccepted(password) {
    const client = await mqttSocket(peer);
    const { code } = await client.connect({ username: 'ann', password });
    client.drop();
    return code === 0;
  }
  assert.ok(await isAccepted('hunter-one'));
  users.ann.password = 'hunter-two';
  cluster.configFile(peer);
  peer.signal('SIGHUP');
  await peer.logged(/ reloaded changed=mqtt\.users$/);
  await until('only the new password is good', 10_000, async () => (await isAccepted('hunter-two')) && !(await isAccepted('hunter-one')));
  assert.doesNotMatch(peer.log.join('\n'), /hunter|no_secrets/);
});

story('dunlin dev --mqtt gives each peer a port, which --port shifts', async () => {
  const port = await devPort(3);
  const dev = run(dunlin, ['dev', '--mqtt', '--port', `${port}`], { env: { DUNLIN_WORKERS: '1' } });
  await until('dev says ready', 30_000, () => dev.status !== undefined || dev.lines.includes('ready'));
  assert.equal(dev.status, undefined, dev.stderr);
  const ports = [...dev.stdout.matchAll(/^peer=.* mqtt=127\.0\.0\.1:(\d+)$/gm)].map(([, text]) => Number(text));
  assert.deepEqual(ports, [1883, 1884, 1885].map((usual) => usual + port - 8000));
  for (const mqtt of ports) (await mqttClient({ name: `port ${mqtt}`, ports: { mqtt } })).drop();
  dev.child.kill('SIGTERM');
  await within('dev ends', 30_000, dev.exited);

  const low = await within('dev refuses', 30_000, run(dunlin, ['dev', '--mqtt', '--port', '6000']).exited);
  assert.equal(low.status, 64);
  assert.match(low.stderr, /write a higher --port/);
});
