// What the tests of MQTT under faults share: a way to find the primary, and clients that try again.
import { call } from './http.mjs';
import { channelOf, mqttSocket } from './mqtt.mjs';
import { sleep, until } from './wait.mjs';

export const CONFIG = {
  workers: 2,
  client: { insecure: true, max_per_address: 1_000_000, connects_per_address: 1_000_000 },
};

export const range = (count) => Array.from({ length: count }, (_, i) => i);

/** The primary of MQTT's tree among three @voters. No peer reports it, but it is the only voter without which a
 *  publish stalls. The pauses are shorter than the time after which the others would replace it. */
export function primaryOf(voters) {
  const STALL_MS = 150;
  return until('a publish needs exactly one voter', 60_000, async () => {
    const needed = [];
    for (const [i, voter] of voters.entries()) {
      const publish = () => call(voters[(i + 1) % voters.length], 'publish', { channel: channelOf('probe'), data: 0 });
      await publish();
      await voter.pause();
      const done = publish().catch(() => {});
      if (!(await Promise.race([done, sleep(STALL_MS)]))) needed.push(voter);
      voter.resume();
      await done;
    }
    return needed.length === 1 && needed[0];
  });
}

/** As mqttClient(), but tries again when the peer closes without a CONNACK, as it may during a failover. */
export async function insistentClient(peer, { version, acks, onMessage, ...fields } = {}) {
  const client = await until(`${peer.name} replies to a CONNECT`, 60_000, async () => {
    const attempt = await mqttSocket(peer, { version, acks, onMessage });
    await attempt.connect(fields).catch((error) => {
      attempt.drop();
      throw error;
    });
    return attempt;
  });
  if (client.connack.code !== 0) throw new Error(`${peer.name} refused ${client.clientId} with ${client.connack.code}`);
  return client;
}
