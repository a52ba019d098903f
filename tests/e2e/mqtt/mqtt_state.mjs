// A user that fills the state's memory is refused, and the others go on.
import assert from 'node:assert/strict';
import { call } from '../lib/http.mjs';
import { channelOf, mqttClient, mqttSocket, startMqtt } from '../lib/mqtt.mjs';
import { kept, numbers } from '../lib/mqtt_sessions.mjs';
import { textsUntilNow } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';

const LIMIT = 4 << 20;
const QUOTA_EXCEEDED = 0x97;
const password = 'the-password-of-all';
const users = Object.fromEntries(['camera', 'fleet', 'door'].map((name) => [name, { password, acl: { subscribe: ['#'], publish: ['#'] } }]));
const as = (username, fields) => ({ username, password, ...fields });
const config = { api: { key: password }, store: { max_memory: '16MiB' }, mqtt: { users } };
const start = async () => (await startMqtt({ tree: { new_channels_per_minute: 10_000 }, config })).peers;

/** Publishes @count retained messages at once, of which each costs 0.5 % of the limit. Returns the percent that is kept. */
async function retain(client, prefix, count) {
  const payload = 'x'.repeat(LIMIT / 200 - 400);
  const codes = await Promise.all(numbers(count).map((i) => client.publish(`${prefix}/${i}`, payload, { retain: true })));
  assert.deepEqual(codes.filter((code) => code !== 0 && code !== QUOTA_EXCEEDED), []);
  return codes.filter((code) => code === 0).length / 2;
}

async function expectRoomForOthers(peer) {
  const door = await mqttClient(peer, as('door', kept('door')));
  assert.deepEqual(await door.subscribe('status/#', { qos: 1 }), [1]);
  assert.equal(await door.publish('status/door', 'open', { retain: true, qos: 2 }), 0);
  await call(peer, 'publish', { channel: channelOf('status/api'), data: 1, retain: true }, { headers: { 'x-api-key': password } });
  assert.deepEqual(await textsUntilNow(door, door, 'status/end'), ['open', '1']);
  return door;
}

story('a camera stops at 68 % beside a fleet with 40 %, which stops at 45 %', async () => {
  const [n1, n2, n3] = await start();
  const fleet = await mqttClient(n1, as('fleet'));
  const camera = await mqttClient(n2, as('camera', { will: { topic: 'status/camera', payload: 'gone', retain: true } }));
  assert.equal(await retain(fleet, 'fleet', 80), 40);
  const held = [await retain(camera, 'camera', 200), 40 + (await retain(fleet, 'more', 40))];
  console.log(`the camera holds ${held[0]} %, and the fleet ${held[1]} %`);
  assert.ok(Math.abs(held[0] - 68) <= 1 && Math.abs(held[1] - 45) <= 1);
  const door = await expectRoomForOthers(n3);

  assert.equal(await retain(camera, 'camera', 2), 1, 'a refused user still replaces its values');
  camera.drop();
  assert.equal((await door.take('publish')).text, 'gone');
  await fleet.subscribe('status/camera');
  assert.deepEqual(await textsUntilNow(fleet, fleet, 'status/camera'), [], 'its will is not retained');
});

story('abandoned sessions lock out only their own user', async () => {
  const [n1, n2, n3] = await start();
  for (let id = 0; ; id++) {
    assert.ok(id < 60, 'the user is refused in the end');
    const client = await mqttSocket(n1);
    if ((await client.connect(as('camera', kept(`c${id}`)))).code === QUOTA_EXCEEDED) break;
    await client.subscribe(numbers(60).map((i) => `$share/c${id}/jobs/${i}`), { qos: 1 });
    await client.disconnect();
  }
  await expectRoomForOthers(n3);

  assert.ok((await mqttClient(n2, as('camera', kept('c0')))).connack.sessionPresent);
  const clean = await mqttClient(n2, as('camera'));
  assert.deepEqual(await clean.subscribe(numbers(8).map((i) => `$share/few/${i}`)), Array(8).fill(0));
  assert.deepEqual(await clean.subscribe(['$share/few/more', 'plain']), [QUOTA_EXCEEDED, 0]);
});
