// HTTP requests to one address.
// A timeout cannot tell a slow request from a dead peer, so a second connection probes the peer while a reply is late.
import { Buffer } from 'node:buffer';
import http from 'node:http';
import https from 'node:https';
import { isIP } from 'node:net';
import { clearTimeout, setTimeout } from 'node:timers';

export const PROBE_MS = 1000;
const IDLE_MS = 30_000; // This is below the idle timeouts of the usual proxies and NAT gateways.
const RESPONSE_BYTES_MAX = 64 << 20;

/** @typedef {{ status: number, text: string }} Response */
/** @typedef {{ reason: string, sent: boolean, untrusted?: boolean }} NoResponse */
/** @typedef {{ done: Promise<Response | NoResponse>, abort: (reason: string) => void, responding: () => boolean }} Exchange */

/** @param {URL} url */
export const hostOf = (url) => url.hostname.replace(/^\[|\]$/g, '');

/** OpenSSL has these words for a reply that is not TLS. @param {Error} error */
const describe = ({ message }) =>
  /wrong version number|packet length too long/.test(message) ? 'this port does not speak TLS; write http://, or set client.tls.cert at the peer' : message.trim();

export class Peer {
  rank = Math.random(); // Each process prefers another peer, which spreads the load.
  failedAt = 0; // This is 0 while the peer works.
  #receivedAt = 0;
  /** @type {Promise<NoResponse | undefined> | undefined} */
  #probe;
  #url;
  #module;
  #calls;
  #probes;

  /** @param {URL} url @param {string} address @param {import('node:tls').SecureContext} [secureContext] */
  constructor(url, address, secureContext) {
    const host = hostOf(url);
    this.address = address;
    this.label = host === address ? url.host : `${url.host} (${address})`;
    this.#url = url;
    this.#module = url.protocol === 'https:' ? https : http;
    const options = { keepAlive: true, timeout: IDLE_MS, secureContext, servername: isIP(host) ? '' : host };
    this.#calls = new this.#module.Agent(options);
    this.#probes = new this.#module.Agent(options);
  }

  /** @param {string} path @param {http.RequestOptions} options @param {number} ms @param {Buffer} [body] @returns {Exchange} */
  #exchange(path, options, ms, body) {
    const { port, host, pathname } = this.#url;
    const headers = { ...options.headers, host };
    const request = this.#module.request({ ...options, host: this.address, port, path: pathname + path, headers });
    let sent = false;
    let responding = false;
    /** @type {PromiseWithResolvers<Response | NoResponse>} */
    const { promise: done, resolve: finish } = Promise.withResolvers();
    const abort = (/** @type {string} */ reason) => {
      const socket = /** @type {import('node:tls').TLSSocket | null} */ (request.socket);
      finish({ reason, sent, untrusted: !sent && Boolean(socket?.authorizationError) });
      request.destroy();
    };
    const timer = setTimeout(abort, Math.max(ms, 1), 'no reply in time').unref();
    request.on('error', (error) => abort(describe(error)));
    request.on('socket', (socket) => {
      socket.unref();
      if (socket.connecting) socket.once(this.#module === https ? 'secureConnect' : 'connect', () => (sent = true));
      else sent = true;
    });
    request.on('response', (response) => {
      /** @type {Buffer[]} */
      const chunks = [];
      let size = 0;
      sent = responding = true;
      response.on('data', (chunk) => {
        this.#receivedAt = performance.now();
        chunks.push(chunk);
        if ((size += chunk.length) > RESPONSE_BYTES_MAX) abort('the reply is over 64 MiB');
      });
      response.on('error', () => abort('the reply was cut short'));
      response.on('end', () => finish({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() }));
    });
    request.end(body);
    return { done: done.finally(() => clearTimeout(timer)), abort, responding: () => responding };
  }

  /** Gives nothing if the peer is alive. Any status counts, because a proxy may forward only the API. @param {number} ms */
  probe(ms) {
    return (this.#probe ??= this.#exchange('healthz', { agent: this.#probes }, ms).done.then((outcome) => {
      this.#probe = undefined;
      return 'status' in outcome ? undefined : { ...outcome, sent: false };
    }));
  }

  /** @param {string} method @param {Record<string, string>} headers @param {Buffer} body @param {number} ms */
  post(method, headers, body, ms) {
    return this.#exchange(`api/${method}`, { method: 'POST', agent: this.#calls, headers }, ms, body);
  }

  /**
   * Waits for `exchange`, but ends it if the peer is silent for `probeMs`. It also ends if no reply has begun after
   * `stuckMs`, because a load balancer may pass the probes to another peer.
   * @param {Exchange} exchange @param {number} probeMs @param {number} stuckMs
   */
  async watch(exchange, probeMs, stuckMs) {
    const began = performance.now();
    for (;;) {
      const early = await within(PROBE_MS, exchange.done);
      if (early) return early;
      const probedAt = performance.now();
      const late = await within(probeMs, Promise.race([exchange.done, this.#showsLife(probeMs, exchange)]));
      if (typeof late === 'object') return late;
      if (!late && this.#receivedAt < probedAt) exchange.abort('the peer is silent');
      else if (!exchange.responding() && performance.now() - began > stuckMs) exchange.abort('no reply in time');
    }
  }

  /** A failed probe proves nothing yet: a stopping peer closes its port, but still replies. @param {number} ms @param {Exchange} exchange */
  async #showsLife(ms, exchange) {
    return (await this.probe(ms)) ? exchange.done : true;
  }

  close() {
    this.#calls.destroy();
    this.#probes.destroy();
  }
}

/** Gives undefined after `ms`. @template T @param {number} ms @param {Promise<T>} promise @returns {Promise<T | undefined>} */
export function within(ms, promise) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, Math.max(ms, 1), undefined).unref();
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
