// Steps of an upgrade: peers change their program one at a time.
import assert from 'node:assert/strict';
import { until } from './wait.mjs';

export const whole = (peers) =>
  until('all are ready and miss nobody', 60_000, async () => {
    for (const peer of peers) {
      const { ready, missing } = (await peer.readyz()).json();
      assert.deepEqual({ name: peer.name, ready, missing }, { name: peer.name, ready: true, missing: [] });
    }
    return true;
  }, { every: 100 });

/** Stops @peer in good order, or with @kill by SIGKILL, and starts @program in its place. */
export async function replace(peer, program, { kill = false } = {}) {
  if (kill) await peer.kill();
  else assert.equal(await peer.terminate(), 0);
  peer.program = program;
  peer.log.length = 0; // so that `logged` finds only what the new program says
  peer.start();
}

/** Replaces @peer; then waits until all of @peers are whole again, and @load goes on. */
export async function step(peers, load, peer, program, options) {
  await replace(peer, program, options);
  await whole(peers);
  await load.goesOn();
}
