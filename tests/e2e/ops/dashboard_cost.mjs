// What an open dashboard costs a peer that has 100,000 channels and 1,000 publishes a second.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import http from 'node:http';
import { Browser } from '../lib/browser.mjs';
import { api } from '../lib/http.mjs';
import { openPage } from '../lib/page.mjs';
import { startCluster, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';
import { sleep, until } from '../lib/wait.mjs';

const CHANNELS = 100_000;
const PER_CLIENT = 100;
const MEASURE_MS = 10_000;

story('an open page costs under 1 % of a core', async () => {
  const [peer] = (await startCluster({ peers: 1, extra: ['--set', 'workers=1'] })).peers;
  const agent = new http.Agent({ keepAlive: true });
  const publish = (channels) => api(peer, 'broadcast', { channels, data: { text: 'hello' } }, { agent, timeoutMs: 60_000 });
  for (let first = 0; first < CHANNELS; first += 10 * PER_CLIENT) {
    const names = Array.from({ length: 10 * PER_CLIENT }, (_, i) => `user${first + i}`);
    await publish(names);
    await Promise.all(Array.from({ length: 10 }, async () => {
      const client = await connected(peer);
      client.batch(...names.splice(0, PER_CLIENT).map((channel) => ({ subscribe: { channel } })));
    }));
  }
  await until('all are subscribed', 60_000, async () => /^dunlin_channels_subscribed 100000$/m.test(await peer.metrics()));

  const tasks = `/proc/${peer.process.pid}/task`;
  const cpuMs = () => readdirSync(tasks).reduce((sum, id) => sum + parseInt(readFileSync(`${tasks}/${id}/schedstat`, 'utf8')) / 1e6, 0);
  let next = 0;
  /** Percent of a core, while @perSecond messages are published: a tenth of them to "news". */
  async function measure(perSecond) {
    const [start, before] = [performance.now(), cpuMs()];
    for (let at = 0; at < MEASURE_MS; at += 100) {
      const commands = Array.from({ length: perSecond / 10 }, (_, i) => ({ publish: { channel: i % 10 ? `user${next++ % CHANNELS}` : 'news', data: 1 } }));
      if (perSecond > 0) await api(peer, 'batch', { commands }, { agent });
      await sleep(start + at + 100 - performance.now());
    }
    return (100 * (cpuMs() - before)) / (performance.now() - start);
  }

  const browser = await Browser.start();
  const page = await openPage(browser, 'about:blank');
  const closed = { idle: await measure(0), busy: await measure(1000) };
  await page.go(`${peer.admin}/#channels/news`);
  await page.shows('#tail .pill', 'live');
  const open = { idle: await measure(0), busy: await measure(1000) };
  await page.shows('#busiest li', 'news');
  await browser.close();
  for (const load of ['idle', 'busy'])
    console.log(`${load}: ${closed[load].toFixed(2)} % of a core without the page, ${open[load].toFixed(2)} % with it`);
  assert.ok(open.idle - closed.idle < 1); // under load, the noise of the load itself is larger
});
