// MQTT devices that publish and receive while a story disturbs the cluster.
import assert from 'node:assert/strict';
import { VERSIONS } from './mqtt.mjs';
import { anyOf, Receiver, Sender } from './mqtt_devices.mjs';
import { range } from './mqtt_faults.mjs';
import { until } from './wait.mjs';

// This is longer than the second after which a peer saves positions.
export const SLOW_MS = 1300;
const WINDOW = 1024;

/** Senders of both versions and QoS levels, and the receivers that a story adds. */
export class Load {
  receivers = [];

  constructor(t, peers) {
    this.peers = peers;
    this.senders = VERSIONS.flatMap((version) => [1, 2].map((qos) => new Sender(peers, { id: `v${version}q${qos}`, version, qos })));
    t.after(() => Promise.all(this.devices.map((device) => device.stop())));
  }

  get devices() {
    return [...this.senders, ...this.receivers];
  }

  /** As until(), but gives up as soon as a device has seen a fault. */
  async until(what, condition, moreMs = 0) {
    const fault = () => this.devices.find((device) => device.fault)?.fault;
    await until(what, 60_000 + moreMs, () => fault() ?? condition());
    assert.ifError(fault());
  }

  async addReceiver({ peers = this.peers, ...options }) {
    const count = this.receivers.length;
    const receiver = new Receiver(peers, { id: `r${count}`, version: VERSIONS[count % 2], ...options }).start();
    this.receivers.push(receiver);
    await this.until(`${receiver.id} is subscribed`, () => receiver.isSubscribed);
    return receiver;
  }

  goesOn(count = 20) {
    const before = this.senders.map((sender) => sender.sent);
    return this.until('all senders go on', () => this.senders.every((sender, i) => sender.sent >= before[i] + count));
  }

  /** Kills @victim while @visitors are connected to it, and starts it again. */
  async kill(victim, visitors) {
    for (const device of visitors) device.moveTo(victim);
    await this.until(`the visitors are at ${victim.name}`, () => {
      for (const device of visitors) if (device.client !== undefined && device.client.peer !== victim) device.moveTo(victim);
      return visitors.every((device) => device.client?.peer === victim);
    });
    await this.goesOn(20 + anyOf(range(100)));
    await victim.kill();
    await this.goesOn();
    await victim.start().ready(60_000);
  }

  /** Pauses the senders, and waits until each of @groups of receivers has every message. Returns the number of repeats. */
  async expectAll(groups) {
    for (const sender of this.senders) sender.isPaused = true;
    await this.until('all publishes are complete', () => this.senders.every((sender) => sender.inFlight.size === 0));
    const all = this.senders.flatMap(({ topic, sent }) => range(sent).map((number) => `${topic},${number}`));
    let repeats = 0;
    for (const group of groups) {
      const got = () => group.flatMap((receiver) => receiver.got);
      // A slow receiver takes one window in SLOW_MS. Each new connection starts with a small one, so kills leave it far behind.
      const backlogMs = Math.floor(Math.max(all.length - got().length, 0) / WINDOW) * SLOW_MS;
      await this.until(`${group.map(({ id }) => id)} got everything`, () => {
        const keys = new Set(got().map(String));
        const missing = all.filter((key) => !keys.has(key));
        assert.equal(missing.length, 0, `${missing.length} of ${all.length} are missing: ${missing.slice(0, 8).join(' ')}`);
        return true;
      }, backlogMs);
      repeats += got().length - all.length;
    }
    console.log(`${all.length} messages, ${repeats} repeated deliveries`);
    return repeats;
  }
}
