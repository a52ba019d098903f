// A headless Chromium, driven by its DevTools protocol, and a web server for its pages.
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { extname, join } from 'node:path';
import WebSocket from 'ws';
import { run, scratchDir } from './peers.mjs';
import { until, within } from './wait.mjs';

const TYPES = { '.js': 'text/javascript', '.mjs': 'text/javascript', '.html': 'text/html', '.css': 'text/css' };

/** Serves @pages (path -> text) and @folders (prefix -> directory) on localhost. */
export async function servePages(pages, folders) {
  const server = http.createServer((req, res) => {
    const path = new URL(req.url, 'http://localhost').pathname;
    const folder = Object.keys(folders).find((prefix) => path.startsWith(prefix));
    try {
      const body = pages[path] ?? readFileSync(join(folders[folder], path.slice(folder.length)));
      res.writeHead(200, { 'Content-Type': TYPES[extname(path)] ?? 'text/html' });
      res.end(body);
    } catch {
      res.writeHead(404).end();
    }
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  server.unref();
  return `http://localhost:${server.address().port}`;
}

export class Browser {
  #socket;
  #calls = new Map();
  #id = 0;

  static async start() {
    const browser = new Browser();
    const flags = ['--headless', '--disable-gpu', '--disable-background-networking'];
    flags.push('--no-first-run', '--disable-dev-shm-usage', '--remote-debugging-port=0');
    if (process.getuid() === 0) flags.push('--no-sandbox'); // it refuses to start as root otherwise
    browser.process = run('chromium', [...flags, `--user-data-dir=${join(scratchDir(), 'chromium')}`]);
    const [, url] = await until('Chromium is up', 30_000, () =>
      /DevTools listening on (ws:\S+)/.exec(browser.process.stderr),
    );
    browser.#socket = new WebSocket(url);
    browser.#socket.on('message', (text) => {
      const { id, result, error } = JSON.parse(text);
      const call = browser.#calls.get(id);
      this.#answer(call, result, error);
    });
    await within('DevTools', 10_000, new Promise((r) => browser.#socket.once('open', r)));
    return browser;
  }

  static #answer(call, result, error) {
    if (error !== undefined) call?.reject(new Error(error.message));
    else call?.resolve(result);
  }

  send(method, params = {}, sessionId = undefined) {
    const id = ++this.#id;
    const answer = new Promise((resolve, reject) => this.#calls.set(id, { resolve, reject }));
    this.#socket.send(JSON.stringify({ id, method, params, sessionId }));
    return within(method, 10_000, answer);
  }

  async open(url) {
    const { targetId } = await this.send('Target.createTarget', { url });
    const { sessionId } = await this.send('Target.attachToTarget', { targetId, flatten: true });
    const page = (method, params) => this.send(method, params, sessionId);
    return {
      /** Any command of the DevTools protocol, for this page. */
      send: page,
      /** The value of @expression in the page. */
      async value(expression) {
        const { result } = await page('Runtime.evaluate', { expression, returnByValue: true });
        return result.value;
      },
      async screenshot() {
        return Buffer.from((await page('Page.captureScreenshot')).data, 'base64');
      },
    };
  }

  async close() {
    await this.send('Browser.close');
    await within('Chromium ends', 10_000, this.process.exited);
  }
}
