// examples/sensors as it stands, in a real browser. DUN_E2E_SCREENSHOTS names a folder for pictures.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Browser, servePages } from '../lib/browser.mjs';
import { mqttUrl, startMqtt } from '../lib/mqtt.mjs';
import { run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const at = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));

async function saveScreenshots(page) {
  const folder = process.env.DUN_E2E_SCREENSHOTS;
  for (const [width, height, value] of folder === undefined ? [] : [[375, 760, 'dark'], [1000, 860, 'light']]) {
    await page.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false });
    await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] });
    writeFileSync(join(folder, `sensors-${value}.png`), await page.screenshot());
  }
}

story('the page shows which sensors are online, through the death of their peer', async () => {
  const { peers } = await startMqtt();
  const site = await servePages({}, { '/': at('') });
  const browser = await Browser.start();
  const open = async () => {
    const page = await browser.open(`${site}/examples/sensors/index.html?servers=${peers.map(({ url }) => url)}`);
    page.texts = (selector) => page.value(`[...document.querySelectorAll('${selector}')].map((e) => e.textContent)`);
    page.shows = (selector, wanted) =>
      until(`${selector} is ${wanted}`, 60_000, async () => {
        assert.deepEqual(await page.texts(selector), wanted);
        return true;
      }, { every: 100 });
    return page;
  };
  const page = await open();
  const input = readFileSync(at('examples/sensors/sensors.mjs')); // so that it finds the packages of this folder
  const env = { BROKERS: peers.map((peer) => mqttUrl(peer)).join() };
  const sensors = run(process.execPath, ['--input-type=module'], { env, input, cwd: at('tests/e2e') });
  await page.shows('#online, #offline', ['24', '0']);
  await until('each has a reading', 60_000, async () => (await page.texts('li span')).every((text) => text.endsWith('°C')));

  await peers[0].kill();
  await page.shows('.offline b', ['room-13', 'room-16', 'room-19', 'room-22']);
  await until('the others have moved', 60_000, async () => {
    const places = await page.texts('.online .good');
    return places.length === 20 && !places.includes(`online at ${peers[0].ports.mqtt}`);
  }, { every: 100 });
  await saveScreenshots(page);
  await peers[0].start().ready();
  await page.shows('#online, #offline, #gaps, #problem', ['24', '0', '0', '']);

  process.kill(sensors.pid, 'SIGKILL');
  await page.shows('#online, #offline', ['0', '24']);
  await (await open()).shows('#online, #offline', ['0', '24']);
});
