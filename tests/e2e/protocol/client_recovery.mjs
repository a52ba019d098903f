// dunlin-client asks for recovery unless it is told not to, and asking does no harm where recovery is not allowed.
import assert from 'node:assert/strict';
import { Centrifuge } from 'centrifuge';
import WebSocket from 'ws';
import { createClient } from '../../../clients/js/index.js';
import { call } from '../lib/http.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { jwt } from '../lib/raw.mjs';
import { until } from '../lib/wait.mjs';

const SECRET = 'a-secret-that-is-long-enough-for-a-peer';
const HISTORY = 'allow_subscribe_for_client: true, history_size: 10, history_ttl: 1h';
const UNFORCED = `${HISTORY}, force_recovery: false`;
const config = `
token: {hmac_secret: ${SECRET}}
api: {key: ${SECRET}}
namespaces:
  - {name: usual, ${HISTORY}}
  - {name: allowed, ${UNFORCED}, allow_recovery: true}
  - {name: readable, ${UNFORCED}, allow_history_for_subscriber: true}
  - {name: denied, ${UNFORCED}}
  - {name: none, allow_subscribe_for_client: true}
`;
// Each row has the channel, the options of the client and of the subscription, and whether it recovers.
const CASES = [
  ['usual:a', {}, undefined, true],
  ['usual:b', { recoverable: false }, {}, true],
  ['allowed:a', {}, undefined, true],
  ['readable:a', {}, { recoverable: undefined }, true],
  ['allowed:b', {}, { recoverable: false }, false],
  ['allowed:c', { recoverable: false }, {}, false],
  ['allowed:d', { recoverable: false }, { recoverable: true }, true],
  ['denied:a', {}, {}, false],
  ['denied:b', { onGap: undefined }, {}, false],
  ['denied:c', { onGap: undefined }, { getState: async () => ({ offset: 0, epoch: '' }) }, false],
  ['denied:d', { onGap: undefined, resume: null }, {}, false],
  ['none:a', {}, {}, false],
];

story('a subscription recovers wherever that is allowed and wanted', async (t) => {
  const [peer] = (await startCluster({ peers: 1, config })).peers;
  const warned = [];
  t.mock.method(console, 'warn', (text) => warned.push(text.match(/(\S+) has no recovery/)[1]));
  for (const [channel, ofClient, ofSubscription, recovers] of CASES) {
    const got = [];
    const note = (what) => got.push(what);
    const options = { websocket: WebSocket, token: jwt(SECRET, { sub: 'ann' }), onGap: note, ...ofClient };
    const client = createClient(Centrifuge, peer.url, options);
    t.after(() => client.disconnect());
    const sub = client.newSubscription(channel, ofSubscription).on('publication', ({ data }) => note(data));
    let positioned;
    sub.on('subscribed', (context) => (positioned = context.positioned)).subscribe();
    const publish = (data) => call(peer, 'publish', { channel, data }, { headers: { 'X-API-Key': SECRET } });
    for (const data of [1, 3]) {
      client.connect();
      await sub.ready(30_000);
      await publish(data);
      await until(`${channel} delivers ${data}`, 30_000, () => got.includes(data));
      client.disconnect();
      await publish(data + 1);
    }
    // Without recovery, a message that is still on its way to an edge may arrive as a live one.
    assert.deepEqual(recovers ? got : got.filter((data) => data !== 2), recovers ? [1, 2, 3] : [1, 3], channel);
    assert.equal(positioned, recovers, channel);
  }
  assert.deepEqual(warned, ['denied:a', 'denied:c', 'denied:d', 'none:a']);
});
