// The clients of one_name.mjs, in Node and in Chromium. Runs on the lab's machine `client`, with its name servers.
// Arguments: URL CHANNEL. Prints a line of JSON for each subscription and message, and ends with its input.
import { fileURLToPath } from 'node:url';
import { createClient, events } from '../../clients/js/index.js';
import { Browser, servePages } from '../e2e/lib/browser.mjs';
import { sleep, until } from '../e2e/lib/wait.mjs';
import { Centrifuge } from '../e2e/node_modules/centrifuge/build/index.mjs';
import { EventSource } from '../e2e/node_modules/eventsource/dist/index.js';
import WebSocket from '../e2e/node_modules/ws/wrapper.mjs';

/** This also runs in the page. */
function follow(place, [url, channel], options, lines) {
  const note = (kind) => ({ data }) => lines.push({ kind: `${kind} in ${place}`, data, at: Date.now() });
  for (const transport of ['websocket', 'http_stream']) {
    const client = createClient(Centrifuge, url, { ...options, transports: [transport] });
    client.newSubscription(channel).on('subscribed', note(transport)).on('publication', note(transport)).subscribe();
    client.connect();
  }
  events(url, channel, { open: note('events'), message: note('events') }, options);
}

const args = process.argv.slice(2);
const html = `<script type="module">
  import { Centrifuge } from '/tests/e2e/node_modules/centrifuge/build/index.mjs';
  import { createClient, events } from '/clients/js/index.js';
  (${follow})('Chromium', ${JSON.stringify(args)}, {}, (window.lines = []));
</script>`;
const browser = await Browser.start();
const page = await browser.open(await servePages({ '/': html }, { '/': fileURLToPath(new URL('../..', import.meta.url)) }));
await until('the page has subscribed', 90_000, () => page.value('window.lines?.length > 0'));
const lines = [];
for (const n of [1, 2, 3]) follow(`Node #${n}`, args, { websocket: WebSocket, eventsource: EventSource }, lines);
for (process.stdin.resume(); !process.stdin.readableEnded; await sleep(200))
  for (const line of [...lines.splice(0), ...(await page.value('lines.splice(0)'))]) console.log(JSON.stringify(line));
await browser.close();
process.exit(0);
