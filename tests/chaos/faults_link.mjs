// Links that lose no connection attempt, but are slow, narrow or forgetful. faults.mjs explains the members of a kind.
import { until } from '../e2e/lib/wait.mjs';
import { restoreDelay, restoreRate } from './uplink.mjs';

const REDIALS_MS = 30_000; // by then a forgotten connection must be out of use
const READY_MS = 20_000;

async function delay(run, edge, memo, range) {
  const delayMs = Math.max(run.chance.range(...range), edge.uplink.delayMs ?? 0);
  memo.how = `with round trips of ${delayMs} ms`;
  await run.net.unhold(edge.port);
  await run.net.hold(edge.port, { delayMs, jitterMs: 0, overtake: 0, seed: 0 });
}

async function undelay(run, [edge]) {
  run.note(`hold ${edge.name}`, await run.net.unhold(edge.port));
  await restoreDelay(run.net, edge);
}

const keyOf = ({ here, there }) => `${here} to ${there}`;
const connectionsOf = (run) => run.serving.flatMap((peer) => run.net.connections(peer.port));

/** The connections among @current that were @forgotten, and on which a peer still waits for its bytes to arrive. */
export function deadInUse(forgotten, current) {
  const dead = new Set(forgotten.map(keyOf));
  return current.filter((one) => one.unacked > 0 && dead.has(keyOf(one))).map(keyOf);
}

const AT_EDGE = { requires: ['edges'], atEdge: true };

export const LINKS = {
  slow: {
    what: 'the round trips of an edge take 100 to 600 ms; it keeps its clients',
    ...AT_EDGE,
    needs: 'hold',
    keepsClients: true,
    ms: [6000, 10_000],
    begin: (run, [edge], memo) => delay(run, edge, memo, [100, 600]),
    end: undelay,
  },
  far: {
    what: 'an edge starts behind round trips of 300 to 600 ms; it gets ready there',
    ...AT_EDGE,
    needs: 'hold',
    ms: [3000, 6000],
    async begin(run, [edge], memo) {
      await edge.kill();
      await delay(run, edge, memo, [300, 600]);
      edge.start();
      const ready = async () => (await edge.readyStatus(5000)) === 200;
      await until(`${edge.name} is ready ${memo.how}`, READY_MS, ready, { every: 200 }).catch((error) => run.problem(error.message));
    },
    end: undelay,
  },
  narrow: {
    what: 'the link of an edge carries 1 to 2 Mbit/s each way, and 1 MB is published at once; it keeps its clients',
    ...AT_EDGE,
    needs: 'tbf',
    keepsClients: true,
    lags: true,
    ms: [8000, 12_000],
    begin(run, [edge], memo) {
      const kbit = run.chance.range(1000, 2000);
      memo.how = `at ${kbit} kbit/s`;
      run.net.narrow(edge.port, kbit);
      run.clients.burst();
    },
    end(run, [edge]) {
      run.net.widen(edge.port);
      restoreRate(run.net, edge);
    },
  },
  firewall: {
    what: 'a firewall forgets all connections between peers: their packets vanish, and new connections pass',
    needs: 'ports',
    takes: (f) => 2 * f + 1,
    ms: [1000, 2000],
    async begin(run, harmed, memo) {
      const forgotten = connectionsOf(run); // each of them twice, once from either end
      if (forgotten.length === 0) throw new Error('ss shows no connection between the peers');
      memo.how = `(${forgotten.length / 2} connections)`;
      run.net.dropConnections(memo.owner, forgotten);
      await run.goesOn();
      const replaced = async () => {
        await run.whole(run.peers, 0);
        const dead = deadInUse(forgotten, connectionsOf(run));
        if (dead.length > 0) throw new Error(`${dead.length} are still in use, such as ${dead[0]}`);
        return true;
      };
      await until('the forgotten connections are replaced', REDIALS_MS, replaced, { every: 1000 }).catch((error) => run.problem(error.message));
    },
    end: (run, harmed, memo) => run.net.heal(memo.owner),
  },
};
