// When a client goes back to its home, the server that it drew by weight.
// Why: whoever loses a server goes elsewhere. If nobody came back, the one restarted last would stay empty.
// (1) Each client goes at a random moment of its own, so that they never come all together.
// (2) It asks first, beside the connection that it has: a home that does not serve costs nothing.
// (3) A home that does not keep it for long is left alone for twice as long each time, up to 8 times.
// (4) A client stays where it is while a move could cost it a message.

const WITHIN_MS = 300_000;
const SOONEST = 1 / 5; // of that: a server that has just come back may fall again
const DOUBLINGS_MAX = 3;

export class WayHome {
  #servers;
  #within;
  #at; // the server that serves us
  #since; // when it began to
  #timer;
  #returns = 0; // since a home kept us for long

  /** @within: ms, or false for never. @canResume tells whether the client would miss nothing after a reconnect. */
  constructor(servers, within = WITHIN_MS, canResume = () => true) {
    if (within !== false && !(Number.isFinite(within) && within > 0 && within < 2 ** 28))
      throw new TypeError(`returnWithin ${within}: write milliseconds, up to 3 days, or false for never`);
    this.#servers = servers;
    this.#within = within;
    this.canResume = canResume;
  }

  /** @server serves us. Unless it is home, @go(home) is called later: it moves us there, and resolves with
   *  whether it could. May be called with each message. */
  at(server, go) {
    if (this.#at === server) return;
    this.left();
    this.#at = server;
    this.#since = this.#servers.now();
    if (this.#within !== false && server !== this.#servers.home) this.#plan(go);
  }

  /** The server serves us no more, whoever ended it. */
  left() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#at === undefined) return;
    const keptMs = this.#servers.now() - this.#since;
    if (this.#at === this.#servers.home && keptMs >= this.#within) this.#returns = 0;
    this.#at = undefined;
  }

  #plan(go) {
    const latest = this.#within * 2 ** Math.min(this.#returns, DOUBLINGS_MAX);
    const soonest = latest * SOONEST;
    const timer = setTimeout(async () => {
      const home = await this.#servers.renewedHome();
      if (timer !== this.#timer || home === this.#at) return;
      if (this.canResume() && (await go(home))) this.#returns++;
      else if (timer === this.#timer) this.#plan(go);
    }, soonest + this.#servers.upTo(latest - soonest));
    this.#timer = timer;
  }
}
