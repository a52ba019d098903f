// A real Mosquitto on a free loopback port, in the form that the clients of mqtt.mjs take for a peer.
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort, run, scratchDir } from './peers.mjs';
import { until } from './wait.mjs';

const FETCHED = fileURLToPath(new URL('../../../build/tools/mosquitto/sbin', import.meta.url));

function findProgram() {
  const folders = [FETCHED, ...process.env.PATH.split(delimiter), '/usr/sbin'];
  return process.env.DUN_MOSQUITTO ?? folders.map((folder) => join(folder, 'mosquitto')).find(existsSync);
}

/** It drops no message for lack of room, and gives overlapping filters a copy each in MQTT 3.1.1 too.
 *  @more: further lines of its configuration, such as a bridge's. */
export async function startMosquitto(more = []) {
  const program = findProgram();
  assert.ok(program, 'mosquitto is missing; scripts/test --second gets it');
  const port = await freePort();
  const file = join(scratchDir(), `mosquitto-${port}.conf`);
  const settings = [
    `listener ${port} 127.0.0.1`,
    'allow_anonymous true',
    'allow_duplicate_messages true',
    'max_inflight_messages 1024',
    'max_queued_messages 1000000',
    'set_tcp_nodelay true',
    'connection_messages false',
    // Root would become another user, and the kernel would then no longer end it with the test.
    `user ${userInfo().username}`,
    ...more,
  ];
  writeFileSync(file, `${settings.join('\n')}\n`);
  const server = run(program, ['-c', file]);
  const [, version] = await until('Mosquitto runs', 10_000, () => {
    assert.equal(server.status, undefined, server.stderr);
    return server.stderr.match(/mosquitto version (\S+) running/);
  });
  return { name: `Mosquitto ${version}`, ports: { mqtt: port }, signal: (name) => server.child.kill(name) };
}
