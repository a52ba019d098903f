// The official SDK for JavaScript; see ../sdks.mjs for what it is told and says.
import { createInterface } from 'node:readline';
import { Centrifuge as Json } from 'centrifuge';
import { Centrifuge as Protobuf } from 'centrifuge/build/protobuf';
import WebSocket from 'ws';

const [, , address, channel, framing] = process.argv;
const binary = framing === 'protobuf';
const say = (e, members) => console.log(JSON.stringify({ e, ...members }));

const client = new (binary ? Protobuf : Json)(address, { websocket: WebSocket, maxReconnectDelay: 500 });
const sub = client.newSubscription(channel, { recoverable: true });
sub.on('subscribed', ({ wasRecovering, recovered }) => say('sub', { recovering: wasRecovering, recovered }));
sub.on('publication', ({ offset, data }) =>
  say('pub', { offset, data: binary ? JSON.parse(new TextDecoder().decode(data)) : data }),
);
sub.on('unsubscribed', ({ code, reason }) => say('fault', { text: `unsubscribed: ${code} ${reason}` }));
sub.subscribe();
client.connect();
createInterface({ input: process.stdin })
  .on('line', (line) => {
    const n = Number(line);
    const data = { by: 'js', n };
    sub.publish(binary ? new TextEncoder().encode(JSON.stringify(data)) : data).then(
      () => say('ack', { n }),
      ({ message }) => say('refused', { n, text: message }),
    );
  })
  .on('close', () => process.exit(0));
