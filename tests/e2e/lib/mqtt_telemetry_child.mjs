// A process with some of the devices of mqtt_full_store.mjs, since one process may not open enough files for all.
// It answers each order of its parent when the work is done, and ends with an error if a device is refused or closed.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { encode } from './mqtt.mjs';
import { forMany } from './mqtt_backlogs.mjs';

const QOS_OF_TOPICS = Object.entries({ signal: 0, heat: 1, power: 1, place: 1, state: 1 });
const CONNACK = encode({ cmd: 'connack', returnCode: 0 }, 4);
const PUBACKS = Buffer.concat([1, 2, 3, 4].map((messageId) => encode({ cmd: 'puback', messageId }, 4)));
const devices = [];
let turn = 0;

async function exchange({ id, socket }, packets, expected) {
  socket.write(Buffer.concat(packets.map((packet) => encode(packet, 4))));
  let got = Buffer.alloc(0);
  while (got.length < expected.length) got = Buffer.concat([got, ...(await once(socket, 'data'))]);
  assert.deepEqual(got, expected, `the answer to ${id}`);
}

const orders = {
  connect: ({ first, count, ports }) =>
    forMany(count, (i) => {
      // With one address for all, the kernel would search long for each free port.
      const socket = net.connect({ host: '127.0.0.1', port: ports[i % ports.length], localAddress: `127.0.1.${1 + (i % 250)}` });
      const device = { id: `device${first + i}`, socket };
      socket.on('close', () => assert.fail(`${device.id} was disconnected`));
      devices.push(device);
      return exchange(device, [{ cmd: 'connect', clientId: device.id, keepalive: 0 }], CONNACK);
    }),

  /** Each of the next @count devices publishes @size bytes to each of its topics. */
  report({ count, size }) {
    const payload = Buffer.alloc(size, 'x');
    return forMany(count, () => {
      const device = devices[turn++ % devices.length];
      const packets = QOS_OF_TOPICS.map(([name, qos], messageId) => ({ cmd: 'publish', topic: `telemetry/${device.id}/${name}`, payload, qos, messageId }));
      return exchange(device, packets, PUBACKS);
    });
  },
};

process.on('disconnect', () => process.exit());
process.on('message', async ({ order, ...values }) => {
  await orders[order](values);
  process.send('done');
});
