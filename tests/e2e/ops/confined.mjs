// A host that limits the threads of a peer.
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { dunlind } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { freePort, run, scratchDir, story } from '../lib/peers.mjs';
import { until, within } from '../lib/wait.mjs';

const SOON = 60_000;
const ended = (it) => within('the program ends', SOON, it.exited);

/** Starts a lone voter through the command @wrapper, and waits until it is ready or has ended. */
async function startPeer(wrapper, more = []) {
  const dir = mkdtempSync(join(scratchDir(), 'data-'));
  chmodSync(dir, 0o777);
  const args = ['--dev', '--name=n1', '--voters=n1', '--set=workers=1', `--set=store.dir=${dir}`, ...more];
  const ports = {};
  for (const name of ['client', 'gossip', 'replication', 'admin']) {
    ports[name] = await freePort();
    args.push(`--${name}=127.0.0.1:${ports[name]}`);
  }
  const it = run(wrapper[0], [...wrapper.slice(1), dunlind, ...args]);
  const isReady = async () => (await request(`http://127.0.0.1:${ports.client}/readyz`)).status === 200;
  await until('the peer is ready or has ended', SOON, () => it.status !== undefined || isReady());
  return { it, dir, ports };
}

story('whichever thread the host refuses, the peer ends with a remedy', async () => {
  // The limit counts all threads of a user, and does not apply to root. So the peer gets a user of its own.
  const user = 100_000 + process.pid;
  const asOwnUser =
    process.getuid() === 0
      ? ['setpriv', `--reuid=${user}`, '--inh-caps=+dac_override', '--ambient-caps=+dac_override', '--pdeathsig=KILL']
      : ['unshare', '--map-current-user'];
  const kafka = [`--set=kafka.brokers=127.0.0.1:${await freePort()}`, '--set=kafka.topics=prices'];
  const purposes = new Set();
  for (let limit = 1; ; limit++) {
    assert.ok(limit < 1000, 'the peer never starts');
    const { it } = await startPeer([...asOwnUser, 'prlimit', `--nproc=${limit}`], kafka);
    it.child.kill('SIGTERM');
    if ((await ended(it)).status === 0) break;
    const [, purpose] = /^dunlind: cannot start a thread for (.+?): .*TasksMax=/m.exec(it.stderr) ?? [];
    assert.ok(it.status === 71 && purpose, `with ${limit} threads, status ${it.status}:\n${it.stderr}`);
    purposes.add(purpose);
  }
  console.log(`refused: ${[...purposes].join(', ')}`);
  for (const purpose of ['gossip (NNG)', 'Kafka (librdkafka)', 'a worker', 'the admin port', 'writing to store.dir'])
    assert.ok(purposes.has(purpose), purpose);
});
