// While publishers wait for their turns (transport/hub/publish/pace.c), every request of every protocol gets its
// reply. No client sends anything while it waits, because more input would hide a turn that wakes nobody.
import assert from 'node:assert/strict';
import { api, call } from '../lib/http.mjs';
import { total } from '../lib/idlers.mjs';
import { mqttClient, startMqtt, VERSIONS } from '../lib/mqtt.mjs';
import { kept, numbers, publishAll, textsOf } from '../lib/mqtt_sessions.mjs';
import { story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { Connection, TRANSPORTS } from '../lib/transports.mjs';
import { until } from '../lib/wait.mjs';

const config = { client: { insecure: true }, workers: 1, namespaces: [{ name: '', presence: true, history_size: 10, history_ttl: '1m', force_recovery: true }] };

/** Runs @requests while each of @floods is called again and again. */
async function whileFlooded(peer, floods, requests) {
  const pauses = () => total([peer], 'dunlin_publishers_held_total');
  let done = false;
  const flooding = floods.map(async (flood) => {
    while (!done) await flood();
  });
  try {
    await until('publishers are paused', 10_000, async () => (await pauses()) > 0);
    await requests();
  } finally {
    done = true;
    await Promise.all(flooding);
  }
}

async function askEverythingOfMqtt(peer, version, over, clean) {
  const name = `${over}-${version}-${clean}`;
  const options = { version, over, ...(clean ? { clientId: name } : kept(name)), will: { topic: 'wills', payload: name } };
  const client = await mqttClient(peer, options);
  for (const filter of [`${name}/in`, `${name}/#`, `$share/all/${name}/in`]) {
    assert.deepEqual(await client.subscribe(filter, { qos: 1 }), [1]);
    for (const qos of [0, 1, 2]) assert.equal(await client.publish(`${name}/in`, `${qos}`, { qos }), 0);
    assert.deepEqual(textsOf(await client.messages(3)), numbers(3));
    await client.unsubscribe(filter);
  }
  assert.equal(await client.publish(`${name}/state`, 'on', { retain: true }), 0);
  await client.ping();
  const successor = await mqttClient(peer, options);
  await client.closed();
  await successor.disconnect();
}

story('every packet of MQTT is answered', async () => {
  const { peers: [peer] } = await startMqtt({ config: { ...config, replication: { max_inflight: 32 } } });
  const gateways = await Promise.all(numbers(4).map(() => mqttClient(peer, { version: 4 })));
  const floods = gateways.map((gateway) => () => publishAll(gateway, 'log', numbers(500)));
  await whileFlooded(peer, floods, () =>
    Promise.all(VERSIONS.flatMap((version) =>
      ['tcp', 'ws'].flatMap((over) => [true, false].map((clean) => askEverythingOfMqtt(peer, version, over, clean))))));
});

async function askEverythingOver(peer, transport, channel) {
  const client = new Connection(peer, transport);
  if (transport.kind === 'stream') assert.equal(await client.listen(channel), 200);
  else assert.equal((await client.connect({})).refused, undefined);
  for (const method of transport.kind === 'two-way' ? ['subscribe', 'history', 'presence', 'presence_stats', 'unsubscribe'] : []) {
    // Only a client with a publish in flight has to wait.
    const replies = await Promise.all([client.ask({ publish: { channel, data: 1 } }), client.ask({ [method]: { channel } })]);
    assert.deepEqual(replies.filter((reply) => reply.refused), [], method);
  }
  client.close();
}

async function askEverythingOfApi(peer) {
  const channel = 'api';
  await call(peer, 'publish', { channel, data: 1 });
  await call(peer, 'broadcast', { channels: [channel, 'other'], data: 1 });
  for (const method of ['history', 'presence', 'history_remove']) await call(peer, method, { channel });
  for (const option of [{}, { parallel: true }, { pipeline: true }]) {
    const commands = [channel, channel, 'other'].map((to) => ({ publish: { channel: to, data: 1 } }));
    const { replies } = (await api(peer, 'batch', { commands, ...option })).json();
    assert.equal(replies.filter((reply) => reply.publish).length, commands.length);
  }
}

story('so are the requests of the other transports, and of the server API', async () => {
  const { peers: [peer] } = await startMqtt({ config });
  const publishers = await Promise.all(numbers(4).map(() => connected(peer)));
  const floods = publishers.map((publisher) => async () => {
    const ids = numbers(20).flatMap(() => publisher.batch(...Array(50).fill({ publish: { channel: 'log', data: 1 } })));
    await publisher.reply(ids.at(-1));
    publisher.replies.length = 0;
  });
  await whileFlooded(peer, floods, () =>
    Promise.all([askEverythingOfApi(peer), ...TRANSPORTS.map((transport, i) => askEverythingOver(peer, transport, `own${i}`))]));
});
