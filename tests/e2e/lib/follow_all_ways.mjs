// Follows one channel or pattern in each way that Dunlin ships: createClient, events and `dunlin sub`.
import { Centrifuge } from 'centrifuge';
import { EventSource } from 'eventsource';
import WebSocket from 'ws';
import { createClient, events, messageOf } from '../../../clients/js/index.js';
import { dunlin } from './env.mjs';
import { run } from './peers.mjs';

/** All begin at the first of @urls. Each follower has `got`, as [channel, data, retained], and the reasons of its `gaps`. */
export function follow(urls, name, token) {
  const servers = urls.map((url, i) => ({ url, weight: i === 0 ? 1 : 0 }));
  const [sdk, stream] = [{ got: [], gaps: [] }, { got: [], gaps: [] }];
  const fields = ({ channel, data, retained = false }) => [channel, data, retained];
  const client = createClient(Centrifuge, servers, { websocket: WebSocket, token, onGap: ({ reason }) => sdk.gaps.push(reason) });
  const subscription = client.newSubscription(name).on('publication', (ctx) => sdk.got.push(fields(messageOf(ctx))));
  subscription.subscribe();
  client.connect();
  const handlers = { message: (message) => stream.got.push(fields(message)), gap: ({ reason }) => stream.gaps.push(reason) };
  const source = events(servers, name, handlers, { eventsource: EventSource, token });
  const sub = run(dunlin, ['sub', name, '--json', '--token', token, '--server', servers.map(({ url, weight }) => `${url}=${weight}`).join()]);
  const byTool = {
    get got() {
      return sub.stdout.split('\n').slice(0, -1).map((line) => fields(JSON.parse(line)));
    },
    get gaps() {
      return sub.stderr.match(/(?<=^gap .* reason )\w*/gm) ?? [];
    },
  };
  const hasBegun = () => subscription.state === 'subscribed' && source.lastEventId !== '' && sub.stderr.includes('subscribed');
  const stop = () => {
    client.disconnect();
    source.close();
    sub.child.kill();
  };
  return { followers: [sdk, stream, byTool], hasBegun, stop };
}
