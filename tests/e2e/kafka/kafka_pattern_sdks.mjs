// Patterns over Kafka topics in the official SDKs; ../protocol/sdks.mjs describes their programs. With several
// partitions, an SDK resumes only if it keeps the epoch of each message. Any other must be told of a gap.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { forward } from '../lib/forward.mjs';
import { startKafka } from '../lib/kafka.mjs';
import { scratchDir, startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { FRAMINGS, sdkPrograms } from '../lib/sdk_programs.mjs';
import { until } from '../lib/wait.mjs';

const SOON = 60_000;
const kafka = await startKafka();
const topics = { single: await kafka.createTopic('single', { partitions: 1 }), several: await kafka.createTopic('several', { partitions: 3 }) };
const namespaces = Object.entries(topics).map(([name, topic]) => ({ name, kafka_topic: topic, allow_wildcards: true, kafka_latest: true }));
const { peers } = await startCluster({ config: JSON.stringify({ client: { insecure: true }, kafka: { brokers: [kafka.bootstrap] }, namespaces }) });

/** Starts each SDK. Each of a client's `subs` is a subscribe reply, with the numbers of the messages after it as `got`. */
function startClients(port, pattern) {
  const file = join(scratchDir(), 'pattern');
  writeFileSync(file, `${pattern} \n`);
  return Object.entries(sdkPrograms()).map(([language, [program, ...args]]) => {
    const words = [`ws://127.0.0.1:${port}/connection/websocket`, language === 'js' ? pattern : `@${file}`, FRAMINGS[language].at(-1)];
    const child = spawn(program, [...args, ...words], { stdio: ['pipe', 'pipe', 'ignore'] });
    const subs = [];
    process.on('exit', () => child.kill('SIGKILL'));
    createInterface({ input: child.stdout }).on('line', (line) => {
      const { e, ...event } = JSON.parse(line);
      if (e === 'sub') subs.push({ ...event, got: [] });
      if (e === 'pub') subs.at(-1).got.push(event.data.n);
    });
    return { language, child, subs };
  });
}

for (const [name, topic] of Object.entries(topics))
  story(`every SDK gets the values of the topic ${name}, and after a cut the rest or a gap`, async () => {
    const pattern = `${name}:d/+`;
    const produce = (...numbers) => kafka.produce(topic, numbers.map((n) => ({ key: `d/${n}`, value: JSON.stringify({ n }) })));
    await produce(1, 2, 3, 4);
    for (const peer of peers) {
      const probe = await connected(peer);
      await until(`${peer.name} reads the topic`, SOON, async () => (await probe.ask({ subscribe: { channel: pattern } })).subscribe);
      await until(`${peer.name} has the values`, SOON, () => probe.pubs(pattern).length === 4);
      probe.close();
    }
    const front = await forward(peers.map((peer) => peer.ports.client));
    const clients = startClients(front.port, pattern);
    await until('all have the values', SOON, () => clients.every(({ subs }) => subs[0]?.got.length === 4));
    await produce(5);
    await until('all have a live record', SOON, () => clients.every(({ subs }) => subs[0].got.length === 5));
    front.cut();
    await produce(6);
    for (const { language, child, subs } of clients) {
      const { recovering, recovered, got } = await until(`${language} is back`, SOON, () => subs[1]);
      const wanted = recovered ? [6] : [1, 2, 3, 4, 5, 6];
      await until(`${language} has all`, SOON, () => got.length >= wanted.length);
      assert.deepEqual([recovering, [...got].sort()], [true, wanted], language);
      assert.ok(recovered || (name === 'several' && language !== 'js'), `${language} was told of a gap`);
      console.log(`# ${language}: ${recovered ? 'resumed' : 'told of a gap'}`);
      child.stdin.end();
    }
    front.close();
  });
