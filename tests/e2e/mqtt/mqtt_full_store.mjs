// Three voters on the default settings, whose store is kept full by 50,000 connected devices and an abandoned session.
// The commands for sleeping devices must outlast that. With DUN_SOAK=1, the store stays full for half an hour.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { pick } from '../lib/env.mjs';
import { gauge, total } from '../lib/idlers.mjs';
import { mqttClient, startMqtt } from '../lib/mqtt.mjs';
import { forMany, hasGap, leaveSleeper, textsAndGaps, wake } from '../lib/mqtt_backlogs.mjs';
import { numbers } from '../lib/mqtt_sessions.mjs';
import { messagesUntilNow } from '../lib/mqtt_statements.mjs';
import { story } from '../lib/peers.mjs';
import { sleep, within } from '../lib/wait.mjs';

const SECONDS = pick(45, 45, 180, 1800);
const DEVICES = 50_000;
const PROCESSES = 4;
const REPORTS_PER_SECOND = 500; // A report has five messages.
const SLEEPERS = 1000;
const COMMANDS = 10;
const STORE_MIB = 512;

/** Connects the devices. With report(), the next `count` of them publish `size` bytes to each of their topics. */
async function connectDevices(t, peers) {
  const children = Array.from({ length: PROCESSES }, () => fork(new URL('../lib/mqtt_telemetry_child.mjs', import.meta.url)));
  t.after(() => children.forEach((child) => child.kill()));
  const ended = Promise.race(children.map((child) => once(child, 'exit')));
  const tell = async (order, all, values) => {
    const count = all / PROCESSES;
    children.forEach((child, i) => child.send({ order, first: i * count, count, ...values }));
    const done = Promise.all(children.map((child) => once(child, 'message')));
    await within(`${all} devices ${order}`, 300_000, Promise.race([done, ended.then(() => assert.fail('a device has failed; see its error above'))]));
  };
  await tell('connect', DEVICES, { ports: peers.map((peer) => peer.ports.mqtt) });
  return {
    report: (count, size) => tell('report', count, { size }),
    stop: () => Promise.all(children.map((child) => child.kill() && once(child, 'exit'))),
  };
}

/** "Memory of a peer" in docs/reference/limits.md, without the additions for the worst case. */
async function plannedMib(peer) {
  const workers = (await peer.metrics()).match(/^dunlin_worker_clients\b/gm).length;
  const [connections] = await gauge([peer], 'dunlin_mqtt_clients');
  return Math.round(32 + 1.25 * STORE_MIB + 64 * workers + (8 * connections) / 1024);
}

const memoryMib = (peer, field) =>
  Math.round(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${peer.process.pid}/status`, 'utf8'))[1] / 1024);

async function expectFull(peers, when) {
  const stored = (await gauge(peers, 'dunlin_store_bytes')).map((bytes) => Math.round(bytes / 2 ** 20));
  const history = Math.min(...(await gauge(peers, 'dunlin_store_messages')));
  const resident = peers.map((peer) => memoryMib(peer, 'VmRSS'));
  console.log(`${process.uptime().toFixed(0)} s, ${when}: ${stored.join(', ')} MiB stored; ${resident.join(', ')} MiB resident; ${history} messages of history`);
  assert.ok(stored.every((mib) => mib > 0.9 * STORE_MIB), 'the store is full');
  assert.ok(history > 10_000, 'the backlogs leave room for history');
}

story('every command for a sleeper outlasts a full store, and memory stays within the plan', async (t) => {
  const { peers } = await startMqtt();
  const office = await mqttClient(peers[0]);
  const command = (text) => forMany(SLEEPERS, async (i) => assert.equal(await office.publish(`commands/${i}/set`, text), 0));
  await leaveSleeper(peers[0], 'abandoned', '#');
  await forMany(SLEEPERS, (i) => leaveSleeper(peers[i % 3], `sleeper${i}`, `commands/${i}/${i % 2 ? '#' : 'set'}`));
  const devices = await connectDevices(t, peers);
  const plans = await Promise.all(peers.map(plannedMib));

  const [first, ...later] = numbers(COMMANDS);
  await command(first);
  for (let round = 0; round < 2; round++) await devices.report(DEVICES, 1200);
  await expectFull(peers, 'filled');
  for (const text of later) {
    await command(text);
    // The pause sets the rate of the telemetry.
    for (let s = 0; s < SECONDS / later.length; s++) await Promise.all([devices.report(REPORTS_PER_SECOND, 200), sleep(1000)]);
    await expectFull(peers, `after command ${text}`);
  }

  assert.equal(await total(peers, 'dunlin_mqtt_clients'), DEVICES + 1);
  await forMany(SLEEPERS, async (i) => {
    const sleeper = await wake(peers[(i + 1) % 3], `sleeper${i}`);
    const got = await messagesUntilNow(sleeper, office, `commands/${i}/set`);
    assert.deepEqual({ sleeper: i, got: textsAndGaps(got) }, { sleeper: i, got: numbers(COMMANDS) });
    await sleeper.disconnect();
  });
  const abandoned = await wake(peers[1], 'abandoned', { acks: false });
  assert.ok(hasGap(await abandoned.take('publish')), 'the abandoned session is told of its loss');

  const peaks = peers.map((peer) => memoryMib(peer, 'VmHWM'));
  console.log(`at most ${peaks.join(', ')} MiB were resident, of the planned ${plans.join(', ')}`);
  for (const peer of peers) assert.equal(/.*(state=dead|mqtt_all_closed).*/.exec(peer.process.stderr)?.[0], undefined);
  peers.forEach((peer, i) => assert.ok(peaks[i] <= plans[i], `${peer.name} took ${peaks[i]} MiB, and the plan has ${plans[i]}`));
  await devices.stop();
});
