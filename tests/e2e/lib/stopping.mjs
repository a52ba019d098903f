// Publishes on connections that were open before a peer got SIGTERM.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { api, request } from './http.mjs';
import { connected } from './raw.mjs';
import { until, within } from './wait.mjs';

const CLIENTS = 39; // two are closed in each step of the stop, so that it takes its whole second
const WINDOW = 16; // publishes that the client without a pause keeps in flight

/** An agent with one idle connection to @peer. */
export async function keptAlive(peer) {
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  assert.equal((await request(`${peer.url}/readyz`, { agent })).status, 200);
  return agent;
}

/** A connection that has had one response. It is in no agent, because an agent hides how a free socket ends. */
async function idleSocket(peer) {
  const { hostname, port } = new URL(peer.url);
  const socket = net.connect(port, hostname);
  socket.write(`GET /readyz HTTP/1.1\r\nHost: ${hostname}\r\n\r\n`);
  const [response] = await within('the response', 5000, once(socket, 'data'));
  assert.match(`${response}`, /^HTTP\/1.1 200 /);
  assert.doesNotMatch(`${response}`, /connection: close/i);
  return socket.resume();
}

export const refusesConnections = (peer) =>
  until(`${peer.name} refuses new connections`, 5000, async () => {
    const refused = await request(`${peer.url}/healthz`, { agent: false }).catch((e) => e);
    return refused.code === 'ECONNREFUSED';
  });

function publishWithoutPause(raw, publish) {
  const refill = () => {
    while (raw.nextId - raw.replies.length <= WINDOW) raw.batch({ publish });
  };
  raw.socket.on('message', refill);
  refill();
}

/** Stops @peer, which must serve HTTP and WebSocket publishes to @channel meanwhile. Returns the offsets of the former. */
export async function stopWhilePublishing(peer, channel) {
  const publish = { channel, data: { n: 0 } };
  const pool = await Promise.all(Array.from({ length: 4 }, () => keptAlive(peer)));
  const unusedEnds = once(await idleSocket(peer), 'end'); // rejects on a reset
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connected(peer)));
  const [busy, ...quiet] = clients;
  publishWithoutPause(busy, publish);

  const from = performance.now();
  const stopped = peer.terminate();
  await refusesConnections(peer);
  for (const raw of quiet) raw.batch({ publish });
  const responses = await Promise.all(pool.map((agent) => api(peer, 'publish', publish, { agent })));
  for (const res of responses) {
    assert.ok(res.json().result, res.text);
    assert.equal(res.headers.connection, 'close');
  }
  for (const raw of clients) assert.equal((await raw.end()).code, 3001);
  assert.deepEqual(clients.flatMap(({ replies }) => replies.filter(({ error }) => error)), []);
  const served = quiet.filter(({ replies }) => replies.some((reply) => reply.publish)).length;
  assert.ok(served > 0, 'no client has published during the stop');
  await within('the idle connection ends', 5000, unusedEnds);
  assert.equal(await stopped, 0);
  console.log(`${peer.name} served ${served} of ${quiet.length} clients, and stopped after ${(performance.now() - from).toFixed(0)} ms`);
  return responses.map((res) => res.json().result.offset);
}
