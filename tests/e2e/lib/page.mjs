// A page in the Browser, used as a person uses it: by keys, by clicks and by what is visible.
import { until } from './wait.mjs';

const KEY_CODES = { Tab: 9, Enter: 13, Escape: 27, ArrowDown: 40 };
const WATCH = `window.faults = [];
  addEventListener('error', (e) => faults.push(String(e.message)));
  addEventListener('unhandledrejection', (e) => faults.push(String(e.reason?.stack ?? e.reason)));
  addEventListener('securitypolicyviolation', (e) => faults.push(e.violatedDirective + ' ' + e.blockedURI));`;

export async function openPage(browser, url) {
  const tab = await browser.open('about:blank');
  await tab.send('Page.enable');
  await tab.send('Emulation.setScrollbarsHidden', { hidden: true });
  await tab.send('Page.addScriptToEvaluateOnNewDocument', { source: WATCH });
  const find = (selector) => `document.querySelector(${JSON.stringify(selector)})`;
  const page = {
    ...tab,
    go: (to) => tab.send('Page.navigate', { url: to }),
    /** Errors, and what the Content-Security-Policy has refused, since the page was loaded. */
    faults: () => tab.value('faults'),
    text: (selector) => tab.value(`${find(selector)}?.checkVisibility() ? ${find(selector)}.innerText : ''`),
    count: (selector) => tab.value(`document.querySelectorAll(${JSON.stringify(selector)}).length`),
    /** Waits until the visible text of @selector matches @wanted, or includes it. */
    shows: (selector, wanted, ms = 30_000) =>
      until(`${selector} shows ${wanted}`, ms, async () => {
        const text = await page.text(selector);
        if (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text)) return text;
        throw new Error(`${text} ${await page.faults()}`);
      }, { every: 150 }),
    click: (selector) => tab.value(`${find(selector)}.click()`),
    async press(key) {
      const event = { key, code: key, windowsVirtualKeyCode: KEY_CODES[key] };
      await tab.send('Input.dispatchKeyEvent', { type: 'keyDown', text: key === 'Enter' ? '\r' : undefined, ...event });
      await tab.send('Input.dispatchKeyEvent', { type: 'keyUp', ...event });
    },
    /** Presses Tab until the focus is on @selector. */
    async tabTo(selector) {
      for (let i = 0; !(await tab.value(`document.activeElement.matches(${JSON.stringify(selector)})`)); i++) {
        if (i === 80) throw new Error(`the Tab key does not reach ${selector}`);
        await page.press('Tab');
      }
    },
    async type(selector, text) {
      await page.tabTo(selector);
      await tab.value('document.activeElement.select()');
      await tab.send('Input.insertText', { text });
    },
    async screen({ width, height = 800, scheme = 'light', scale = 1 }) {
      await tab.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: scale, mobile: width < 600 });
      await tab.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] });
    },
    async wholeScreenshot() {
      const { cssContentSize: size } = await tab.send('Page.getLayoutMetrics');
      const { data } = await tab.send('Page.captureScreenshot', { captureBeyondViewport: true, clip: { ...size, scale: 1 } });
      return Buffer.from(data, 'base64');
    },
  };
  await page.go(url);
  return page;
}
