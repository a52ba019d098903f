// The transports http_stream and sse in the shape of a WebSocket, so that socket.js treats all transports alike.
// (1) The socket is open once /emulation has replied. That creates no session, so it also serves as a probe.
// (2) The first command, the connect, opens the stream. The others wait for the session in its reply.
// (3) Commands keep their order, because a post begins only when the session has confirmed the one before.
import { Frames, emulationRequest } from './frames.js';
import { sessionOf } from './gaps.js';
import { routeUrl } from './urls.js';

const [CONNECTING, OPEN, CLOSED] = [0, 1, 3];
const BROKEN = 1006;
const TOO_BIG = 1009;
const PONG_BYTES = 3; // Any other command is longer. It does no harm if a pong is overtaken.
const WITHOUT_STREAM_PARAMETERS = { last_event_id: undefined, ping_interval: undefined, direct_pings: undefined, light_pings: undefined };

/**
 * @typedef {object} Means
 * @property {boolean} binary
 * @property {(url: string, init: RequestInit) => Promise<Response>} fetch
 * @property {(url: string) => EventSource} [listen] It is given for sse only.
 * @typedef {((event: object) => void) | null | undefined} Handler
 */

export class HttpSocket {
  readyState = CONNECTING;
  /** @type {Handler} */ onopen;
  /** @type {Handler} */ onmessage;
  /** @type {Handler} */ onclose;
  /** @type {EventSource | undefined} */ #source;
  /** @type {{ node: string, session: string } | undefined} */ #session;
  /** @type {Uint8Array[]} */ #commands = [];
  /** @type {Set<AbortController>} One signal for all requests would collect a listener for each. */
  #requests = new Set();
  #url;
  #means;
  #streaming = false;
  #posting = false;

  /** @param {string} url The URL for a WebSocket. @param {Means} means */
  constructor(url, means) {
    this.#url = url;
    this.#means = means;
    // A peer rejects an empty post with 400 if it serves, and with 503 if not. Unlike /readyz, proxies route this path.
    this.#post(this.#emulationUrl(), undefined, async (response) => {
      await response.arrayBuffer();
      if (response.status !== 400 || this.readyState === CLOSED) return this.#end(BROKEN);
      this.readyState = OPEN;
      this.onopen?.({});
    });
  }

  /** @param {string | Uint8Array} data */
  send(data) {
    if (this.readyState !== OPEN) return;
    const bytes = typeof data === 'string' ? new TextEncoder().encode(`${data}\n`) : data;
    const commands = new Frames(this.#means.binary).push(bytes);
    const connect = this.#streaming ? undefined : commands.shift();
    for (const command of commands) this.#commands.push(command);
    if (connect !== undefined) this.#openStream(connect);
    this.#flush();
  }

  close() {
    this.readyState = CLOSED;
    this.#source?.close();
    for (const request of this.#requests) request.abort();
  }

  /** @param {string} [confirm] */
  #emulationUrl(confirm) {
    return routeUrl(this.#url, '/emulation', { ...WITHOUT_STREAM_PARAMETERS, confirm });
  }

  /** @param {string} to @param {BodyInit | undefined} body @param {(response: Response) => Promise<void>} read */
  async #post(to, body, read) {
    const request = new AbortController();
    const type = this.#means.binary ? 'application/octet-stream' : 'application/json';
    const init = { method: 'POST', body, headers: body ? { 'Content-Type': type } : undefined, signal: request.signal };
    this.#requests.add(request);
    try {
      await read(await this.#means.fetch(to, init));
    } catch {
      this.#end(BROKEN);
    }
    this.#requests.delete(request);
  }

  /** @param {Uint8Array<ArrayBuffer>} connect */
  #openStream(connect) {
    this.#streaming = true;
    if (this.#means.listen === undefined) {
      this.#post(routeUrl(this.#url, '/connection/http_stream', {}), connect, (response) => this.#readStream(response));
      return;
    }
    const to = routeUrl(this.#url, '/connection/sse', { cf_connect: new TextDecoder().decode(connect).trimEnd() });
    this.#source = this.#means.listen(to);
    this.#source.onmessage = ({ data }) => this.#deliver(data);
    this.#source.onerror = () => this.#end(BROKEN);
  }

  /** @param {Response} response */
  async #readStream({ ok, status, headers, body }) {
    // A filtering proxy may send a page of its own.
    if (!ok || !body || headers.get('Content-Type')?.includes('html')) return this.#end(status === 413 ? TOO_BIG : BROKEN);
    const { binary } = this.#means;
    const [reader, frames, decoder] = [body.getReader(), new Frames(binary), new TextDecoder()];
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read())
      for (const frame of frames.push(chunk.value)) this.#deliver(binary ? frame.buffer : decoder.decode(frame).trim());
    this.#end(BROKEN);
  }

  /** @param {string | ArrayBuffer} data */
  #deliver(data) {
    if (this.readyState !== OPEN || data === '') return;
    this.#session ??= sessionOf(data);
    this.#flush();
    try {
      this.onmessage?.({ data });
    } catch (error) {
      Promise.reject(error); // an error in the application's handler must be seen, and is not the connection's fault
    }
  }

  #flush() {
    if (this.#posting || this.#session === undefined || this.#commands.length === 0 || this.readyState !== OPEN) return;
    this.#posting = true;
    const commands = this.#commands.splice(0);
    const body = emulationRequest(this.#session, commands, this.#means.binary);
    const to = this.#emulationUrl(commands.some(({ length }) => length > PONG_BYTES) ? '1' : undefined);
    this.#post(to, body, async ({ ok, status }) => {
      if (!ok) return this.#end(status === 413 ? TOO_BIG : BROKEN);
      this.#posting = false;
      this.#flush();
    });
  }

  /** @param {number} code */
  #end(code) {
    if (this.readyState === CLOSED) return;
    this.close();
    // The SDK must first handle the last message, which may tell it not to reconnect.
    setTimeout(() => this.onclose?.({ code, reason: '', wasClean: false }), 0);
  }
}
