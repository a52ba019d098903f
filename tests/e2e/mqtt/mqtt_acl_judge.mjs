// Gives random ACL files to a real Mosquitto and to Dunlin, and compares who can publish, read and leave a will where.
// Dunlin must never grant more. It may grant less only to a client whose name has a / or a leading $.
// DUN_SEED is the first file's seed, and DUN_FILES their number.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pick } from '../lib/env.mjs';
import { dice } from '../lib/judge_story.mjs';
import { startMosquitto } from '../lib/mosquitto.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { messagesUntilNow } from '../lib/mqtt_statements.mjs';
import { scratchDir, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const FIRST_SEED = Number(process.env.DUN_SEED ?? 1);
const FILES = Number(process.env.DUN_FILES ?? pick(5, 25, 1000, 5000));
const USERS = ['a', 'b', 'a b', 'a/b', '+', '#', '$x'];
const CLIENT_IDS = ['a', 'b', 'c', 'a', 'b', 'c', 'a/b', '+', 'a#', '$x', '%u'];
const LEVELS = ['a', 'b', 'c', 'a', 'b', 'a b', '', '%u', 'xa'];
const FIRST_LEVELS = [...LEVELS, '$x', '$SYS'];
// For $x/#, Mosquitto leaves out the retained message of $x, whatever the rights.
const FILTERS = ['#', '$x', '$x/#', '$SYS/#'];
const ODD_TOPICS = ['$SYS/broker/connection/a/state', '$share/a/b', 'a/b', 'a/b/c', 'c/a/b'];
const END = 'end';
const WITH_WILL = 0x04;
// A user's own grants come before the patterns, so no random rule can stop this user.
const WRITER = ['user writer', ...['#', '$x/#', '$SYS/#'].map((filter) => `topic ${filter}`)];

const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const isPlain = (name = '') => !/\/|^\$/.test(name);

function caseOf(seed) {
  const { between, chance, oneOf } = dice(seed);
  const blanks = () => oneOf([' ', ' ', ' ', '  ']);
  function rule(keyword) {
    const special = keyword === 'pattern' ? ['+', '%c', '%c', '%u', 'x%c'] : ['+'];
    const levels = times(between(0, 3), (i) => (chance(0.5) ? oneOf(special) : oneOf(i === 0 ? FIRST_LEVELS : LEVELS)));
    const filter = [...levels, ...(chance(0.5) ? ['#'] : [])].join('/') || '#';
    const access = oneOf(['read', 'write', 'readwrite', 'deny', ...(filter.includes(' ') ? [] : [''])]);
    // Every client must be able to read the topic that ends its messages.
    if (access === 'deny' && ['#', '+', '+/#'].includes(filter)) return '# nothing';
    return [keyword, access, filter].filter(Boolean).join(blanks()) + oneOf(['', '', ' ', '\t']);
  }
  const section = () => [`topic read ${END}`, ...times(between(0, 5), () => rule(chance(0.2) ? 'pattern' : 'topic')), ''];
  const users = [...USERS, oneOf(USERS)].flatMap((user) => [`user${blanks()}${user}`, ...section()]);
  const topics = times(40, () => times(between(1, 3), (i) => oneOf(i === 0 ? FIRST_LEVELS : LEVELS)).join('/') || '/');
  return {
    text: [...section(), ...users, ...WRITER].join(oneOf(['\n', '\r\n'])),
    topics: [...new Set([...topics, ...ODD_TOPICS])],
    clients: [undefined, ...USERS, 'a', 'b'].map((username) => ({ username, clientId: oneOf(CLIENT_IDS) })),
  };
}

/** The set of all that the clients could do at @peer, one after another, since Mosquitto has one id for all users. */
async function grantsAt(peer, { topics, clients }) {
  const grants = new Set();
  const writer = await mqttClient(peer, { username: 'writer', password: 'p' });
  const publishAll = (client, payload, retain) => Promise.all(topics.map((topic) => client.publish(topic, payload, { retain })));
  await publishAll(writer, 'retained', true);
  for (const [index, { username, clientId }] of clients.entries()) {
    const will = { topic: topics[index], payload: 'will' };
    const client = await mqttClient(peer, { clientId, will, ...(username && { username, password: 'p' }) });
    const codes = await publishAll(client, 'own', false);
    for (const [i, code] of codes.entries()) if (code < 0x80) grants.add(`${index} write ${topics[i]}`);
    assert.deepEqual(await client.subscribe(FILTERS), FILTERS.map(() => 0));
    await publishAll(writer, 'live', false);
    for (const { topic, text } of await messagesUntilNow(client, writer, END)) {
      if (topics.includes(topic)) grants.add(`${index} read-${text} ${topic}`);
    }
    await writer.subscribe([will.topic, END], { rh: 2 });
    await client.disconnect({ reasonCode: WITH_WILL });
    for (const { text } of await messagesUntilNow(writer, writer, END)) grants.add(`${index} ${text} ${will.topic}`);
    await writer.unsubscribe([will.topic, END]);
  }
  await publishAll(writer, '', true);
  await writer.disconnect();
  return grants;
}

story(`${FILES} ACL files from seed ${FIRST_SEED} grant no more than at Mosquitto`, async () => {
  const file = join(scratchDir(), 'acl');
  writeFileSync(file, 'topic a\n', { mode: 0o600 });
  const mosquitto = await startMosquitto([`acl_file ${file}`]);
  const users = Object.fromEntries([...USERS, 'writer'].map((name) => [name, { password: 'p' }]));
  // With one worker, one client can tell that a reload is complete.
  const config = { workers: 1, client: { allow_anonymous_connect_without_token: true }, mqtt: { users, acl_file: file } };
  const [peer] = (await startMqtt({ peers: 1, config })).peers;
  const total = { same: 0, less: 0 };
  for (let seed = FIRST_SEED; seed < FIRST_SEED + FILES; seed++) {
    const test = caseOf(seed);
    // The file names a topic of its own, which shows when a broker has read it.
    writeFileSync(file, `topic write $seed${seed}\n${test.text}`);
    const [theirs, ours] = await Promise.all([mosquitto, peer].map(async (broker) => {
      broker.signal('SIGHUP');
      await until(`${broker.name} has reloaded`, 10_000, async () => {
        const probe = await mqttClient(broker);
        const code = await probe.publish(`$seed${seed}`, 'x');
        await probe.disconnect();
        return code < 0x80;
      });
      return grantsAt(broker, test);
    }));
    const explain = (what) => `Seed ${seed}: Dunlin grants ${what}, of the clients ${JSON.stringify(test.clients)}:\n${test.text}`;
    assert.deepEqual([...ours].filter((grant) => !theirs.has(grant)), [], explain('more'));
    const less = [...theirs].filter((grant) => !ours.has(grant));
    const isExplained = (grant) => !Object.values(test.clients[parseInt(grant, 10)]).every(isPlain);
    assert.deepEqual(less.filter((grant) => !isExplained(grant)), [], explain('less'));
    total.same += ours.size;
    total.less += less.length;
  }
  console.log(`Both granted ${total.same}. ${mosquitto.name} granted ${total.less} more, to names with a / or a leading $.`);
  assert.ok(total.same > 0);
});
