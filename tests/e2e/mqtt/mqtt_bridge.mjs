// Two sites run the real Mosquitto, and bridge `shared/#` to the cluster as a user who has no other rights.
// The bridges have their default settings: MQTT 3.1.1, try_private, a persistent session, and notifications under $SYS.
import assert from 'node:assert/strict';
import mqtt from 'mqtt';
import { startMosquitto } from '../lib/mosquitto.mjs';
import { mqttClient, mqttSocket, mqttUrl, startMqtt } from '../lib/mqtt.mjs';
import { story } from '../lib/peers.mjs';
import { sleep, until } from '../lib/wait.mjs';

const WAIT_MS = 30_000;
const NOT_AUTHORIZED = 5;
const STATE = '$SYS/broker/connection/ordinary/state';
const SITE = { username: 'site', password: 'password-of-the-sites' };
const OFFICE = { username: 'office', password: 'password-of-the-office' };
const users = {
  site: { password: SITE.password, acl: { publish: ['shared/#'], subscribe: ['shared/#'] } },
  office: { password: OFFICE.password, acl: { publish: ['shared/#'], subscribe: ['shared/#', '$SYS/#'] } },
};
const { peers } = await startMqtt({ config: { mqtt: { users } } });
const [n1, , n3] = peers;

/** A place has a broker, and one client there that publishes, and that records all messages of @filters. */
async function openPlace(name, broker, filters, login) {
  const client = await mqtt.connectAsync(mqttUrl(broker), { ...login, clientId: name, clean: false, reconnectPeriod: 100 });
  const got = [];
  client.on('message', (topic, payload) => got.push({ topic, text: String(payload) }));
  await client.subscribeAsync(filters, { qos: 1 });
  return {
    name,
    broker,
    login,
    client,
    got,
    publish: (topic, text, retain = false) => client.publishAsync(topic, text, { qos: 1, retain }),
    texts: (topic) => got.filter((one) => one.topic === topic).map(({ text }) => text),
  };
}

/** Its bridge begins at n1. */
async function openSite(name) {
  const broker = await startMosquitto([
    `connection ${name}`,
    `addresses ${peers.map(({ ports }) => `127.0.0.1:${ports.mqtt}`).join(' ')}`,
    `remote_username ${SITE.username}`,
    `remote_password ${SITE.password}`,
    'topic shared/# both 1',
    'restart_timeout 1',
  ]);
  const site = await openPlace(name, broker, ['shared/#']);
  await until(`the bridge of ${name} has subscribed`, WAIT_MS, () => site.texts('shared/hello').length > 0);
  return site;
}

const office = await openPlace('office', n3, ['shared/#', '$SYS/#'], OFFICE);
await office.publish('shared/hello', 'hello', true);
const sites = [await openSite('north'), await openSite('south')];
const places = [office, ...sites];
let marks = 0;

/** Every path keeps its order. So all earlier messages have arrived after one round of marks, and their echoes after two. */
async function catchUp() {
  for (let round = 0; round < 2; round++) {
    const topic = `shared/mark/${++marks}`;
    await Promise.all(places.map((place) => place.publish(topic, place.name)));
    await until(`all have ${topic} of all`, WAIT_MS, () => places.every((place) => new Set(place.texts(topic)).size === places.length));
  }
}

/** The texts that a new subscriber to @filter at @place gets as retained messages. */
async function retainedAt(place, filter) {
  const client = await mqttClient(place.broker, place.login);
  assert.deepEqual(await client.subscribe([filter, 'shared/end'], { qos: 1 }), [1, 1]);
  await client.publish('shared/end', client.clientId);
  const texts = [];
  for (;;) {
    const { text, retain } = await client.take('publish');
    if (text === client.clientId) break;
    if (retain) texts.push(text);
  }
  await client.disconnect();
  return texts.sort();
}

const NAMES = places.map(({ name }) => name).sort();

story('a message arrives once everywhere, also at its own site', async () => {
  for (const place of places) await place.publish('shared/toggle', place.name);
  await catchUp();
  for (const place of places) assert.deepEqual(place.texts('shared/toggle').sort(), NAMES, place.name);
});

story('RETAIN crosses the bridges in both directions, and so does a deletion', async () => {
  for (const place of places) await place.publish(`shared/state/${place.name}`, place.name, true);
  for (const place of places) await place.publish(`shared/state/live/${place.name}`, 'not retained');
  await catchUp();
  for (const place of places) assert.deepEqual(await retainedAt(place, 'shared/state/#'), NAMES, place.name);
  for (const place of places) await place.publish(`shared/state/${place.name}`, '', true);
  await catchUp();
  for (const place of places) assert.deepEqual(await retainedAt(place, 'shared/state/#'), [], place.name);
});

story('under $SYS, an ordinary client is refused, but a bridge is not', async () => {
  assert.deepEqual(peers.flatMap(({ log }) => log.filter((line) => / mqtt_(refused|closed) /.test(line))), []);
  const withWill = await mqttSocket(n1, { version: 4 });
  assert.equal((await withWill.connect({ ...SITE, will: { topic: STATE, payload: '0' } })).code, NOT_AUTHORIZED);
  const publisher = await mqttClient(n1, { version: 4, ...SITE });
  await publisher.publish(STATE, '1');
  await n1.logged(/ mqtt_dropped .* reason=0x87 /);
  await publisher.disconnect();
});

story("no message is lost when the bridges' peer is killed under traffic", async (t) => {
  assert.match(await n1.metrics(), /^dunlin_mqtt_clients 2$/m);
  const sent = new Map(places.map((place) => [place, []]));
  const topicOf = ({ name }) => `shared/load/${name}`;
  let isOver = false;
  t.after(() => (isOver = true));
  const traffic = places.map(async (place) => {
    for (let n = 0; !isOver; n++) {
      await place.publish(topicOf(place), `${n}`);
      sent.get(place).push(`${n}`);
      await sleep(5);
    }
  });
  await catchUp();

  // While the peer stands still, the bridges send it messages that it will never acknowledge.
  await n1.pause();
  const before = sites.map((site) => sent.get(site).length);
  await until('the sites go on publishing', WAIT_MS, () => sites.every((site, i) => sent.get(site).length > before[i] + 10));
  await n1.kill();
  await catchUp();
  isOver = true;
  await Promise.all(traffic);
  await catchUp();

  for (const from of places) {
    for (const to of places) {
      const texts = to.texts(topicOf(from));
      // QoS 1 may repeat a message that crosses the cluster. A second copy at its own site would be an echo.
      assert.deepEqual(from === to && to !== office ? texts : [...new Set(texts)], sent.get(from), `from ${from.name} to ${to.name}`);
    }
  }
});

story("the bridges' state messages and wills were dropped", async (t) => {
  t.after(() => places.forEach(({ client }) => client.end(true)));
  assert.deepEqual(office.got.filter(({ topic }) => topic.startsWith('$SYS/')), []);
});
