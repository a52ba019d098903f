// An edge with the wrong cluster key says so, however it came to have it.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dunlin } from '../lib/env.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

story('an edge with another key reports wrong_key', async () => {
  const dir = scratchDir();
  const [first, second] = [0, 1].map(() => randomBytes(32).toString('base64'));
  const give = (name, ...keys) => writeFileSync(join(dir, `${name}.key`), `${keys.join('\n')}\n`, { mode: 0o600 });
  give('n1', first);
  give('e1', first);
  const cluster = await startCluster({
    peers: 1,
    edges: 1,
    config: ({ name }) => `client: {insecure: true}\ncluster: {key_file: "${join(dir, `${name}.key`)}"}\n`,
  });
  const [voter] = cluster.peers;
  const [edge] = cluster.edges;
  const blamesKey = (when) => until(`wrong_key ${when}`, 40_000, async () => (await edge.readyz()).json().code === 'wrong_key');

  give('n1', second, first);
  voter.signal('SIGHUP');
  await blamesKey('after a missed rotation');
  assert.deepEqual((await edge.readyz()).json().causes, { n1: 'other_key' });
  await edge.logged(/unready name=e1 code=wrong_key missing=n1 causes=other_key/, 20_000);
  const doctor = run(dunlin, ['doctor', '--server', edge.admin]);
  await doctor.exited;
  assert.match(doctor.lines.join('\n'), /e1 misses n1 \(other_key\)[^]*e1 is not ready \(wrong_key\)/);

  await edge.kill();
  edge.start();
  await blamesKey('after a start that knows no voter');

  await Promise.all([edge.kill(), voter.kill()]);
  give('n1', second);
  await voter.start().ready();
  edge.start();
  await blamesKey('although the voter sends it nothing');

  give('e1', second);
  edge.signal('SIGHUP');
  await edge.ready(30_000);
  assert.deepEqual((await edge.readyz()).json().missing, []);
});
