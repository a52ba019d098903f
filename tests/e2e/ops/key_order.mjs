// After a step of a key rotation that came too early, both sides name the key, and nobody advises --force.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { dunlin } from '../lib/env.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const [OLD, NEW] = [0, 1].map(() => randomBytes(32).toString('base64'));
const AFTER_STEP = [[OLD], [OLD, NEW], [NEW, OLD], [NEW]];
const fileOf = (name) => join(scratchDir(), `${name}.key`);

function writeKeys(name, step) {
  writeFileSync(fileOf('next'), `${AFTER_STEP[step].join('\n')}\n`, { mode: 0o600 });
  renameSync(fileOf('next'), fileOf(name));
}

function goToStep(step, ...peers) {
  for (const peer of peers) {
    writeKeys(peer.name, step);
    peer.signal('SIGHUP');
  }
}

const misses = (peer, causes) =>
  until(`${peer.name} reports ${JSON.stringify(causes)}`, 40_000, async () => isDeepStrictEqual((await peer.readyz()).json().causes ?? {}, causes));

async function toolSays(peer, ...args) {
  const tool = run(dunlin, [...args, '--server', peer.admin]);
  await tool.exited;
  return tool.lines.join('\n');
}

for (const name of ['n1', 'n2', 'n3', 'e1']) writeKeys(name, 0);
const config = ({ name }) => `client: {insecure: true}\ncluster: {key_file: "${fileOf(name)}"}\n`;
const { peers: [n1, n2, n3], edges: [e1] } = await startCluster({ edges: 1, dev: true, config });

async function repair() {
  goToStep(1, n1, n2, n3, e1);
  for (const peer of [n1, n2, n3, e1]) await Promise.all([misses(peer, {}), peer.ready(40_000)]);
}

for (const [alone, others] of [[2, 0], [1, 3], [0, 2], [3, 0]]) {
  story(`one voter has done ${alone} steps, and the others ${others}`, async () => {
    goToStep(others, n2, n3, e1);
    goToStep(alone, n1);
    await misses(n1, { n2: 'other_key', n3: 'other_key' });
    await misses(n2, { n1: 'other_key' });
    assert.equal((await n1.readyz()).json().code, 'wrong_key');
    for (const text of await Promise.all([toolSays(n1, 'status'), toolSays(n1, 'voters', 'set', 'n1', '--dry-run')])) {
      assert.match(text, /another cluster key/);
      assert.doesNotMatch(text, /--force|\bdead\b|are lost/);
    }
    await repair();
  });
}

story('an edge does step 2 too early', async () => {
  goToStep(0, n1, n2, n3);
  goToStep(2, e1);
  await misses(e1, { n1: 'other_key', n2: 'other_key', n3: 'other_key' });
  await until('the voters name the key', 40_000, async () => /e1 lost contact through another cluster key/.test(await toolSays(n1, 'status')));
  await repair();
});

story('voters that die during a correct rotation are dead', async () => {
  goToStep(2, n1);
  await Promise.all([n2.kill(), n3.kill()]);
  await misses(n1, { n2: 'dead', n3: 'dead' });
  assert.match((await n1.readyz()).json().reason, /--force/);
});
