// Prints the messages of the channel "news". The SDK reconnects and recovers by itself.
import { Centrifuge } from 'centrifuge';

const url = process.env.URL ?? 'ws://127.0.0.1:8000/connection/websocket';
const client = new Centrifuge(url, { token: process.env.TOKEN ?? '' });
client.on('disconnected', ({ reason }) => console.log('disconnected:', reason));

const sub = client.newSubscription('news');
sub.on('subscribed', ({ wasRecovering, recovered }) =>
  console.log(wasRecovering && !recovered ? 'messages are lost' : 'subscribed'),
);
sub.on('publication', ({ offset, data }) => console.log(offset, JSON.stringify(data)));
sub.subscribe();
client.connect();
