// What an idle client with one subscription costs a peer, as dunlin-bench measures it.
import assert from 'node:assert/strict';
import { dunlinBench, full } from '../lib/env.mjs';
import { run, scratchDir, startCluster, story } from '../lib/peers.mjs';
import { makeCertificate } from '../lib/tls.mjs';

// The figure is for OpenSSL's defaults. A host's openssl.cnf may choose larger keys.
process.env.OPENSSL_CONF = '/dev/null';

async function bytesForEach(tls) {
  const cluster = await startCluster({ peers: 1, tls, extra: ['--set', 'workers=2'] });
  const [peer] = cluster.peers;
  const args = ['--server', `localhost:${peer.ports.client}`, '--pid', `${peer.process.pid}`, '--json'];
  args.push('--connections', '15000'); // so many that what a peer needs only once hardly counts
  if (tls) args.push('--tls', '--ca', tls.cert);
  const { status, stdout, stderr } = await run(dunlinBench, ['connections', ...args]).exited;
  assert.equal(status, 0, stderr);
  console.log(stdout);
  return JSON.parse(stdout).bytes_per_connection;
}

// The margin is for the buffers that a busy machine touches while the clients connect.
story('about 700 bytes without TLS', async () => assert.ok((await bytesForEach()) <= 720));
if (full) // 15,000 handshakes take most of a minute
  story('4 KiB with TLS', async () => assert.ok((await bytesForEach(makeCertificate(scratchDir()))) <= 4 * 1024));
