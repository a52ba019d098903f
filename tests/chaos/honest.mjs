// Watches a peer that may or may not reach a majority: while it says that it is ready it must take
// publishes, and serve the clients that it keeps. Asked from the hub, which reaches every peer
// whatever is cut.
import { sleep } from '../e2e/lib/wait.mjs';
import { now } from './clock.mjs';
import { allowanceMs, NOTICE_TRIPS } from './uplink.mjs';

export const NOTICES_MS = 2000; // that long a peer may not know that it is cut off
const MOVES_MS = 1000; // and so long its clients may need to go elsewhere
const GRACE_MS = 5500; // more if it hears nobody: client.unready_grace, and a slower pace
const PUBLISH_EVERY_MS = 250;
const ASK_EVERY_MS = 50; // at /readyz; a peer is charged for up to this much of our own delay
const PATIENCE_MS = 8000;

export class Honest {
  constructor(run, peer) {
    this.run = run;
    this.peer = peer;
    this.at = now();
    this.running = true;
    this.waiting = new Map(); // number of a publish -> when it was asked for
    this.unreadyMs = undefined;
    this.wellAt = this.at; // when it last took a publish, or said that it cannot
    this.worstMs = 0;
    this.n = 0;
    this.done = this.#watch();
  }

  async #watch() {
    let publishAt = this.at;
    while (this.running) {
      if (now() >= publishAt) {
        publishAt = now() + PUBLISH_EVERY_MS;
        this.#publish(this.n++);
      }
      const status = await this.peer.readyStatus();
      if (status === 503) this.unreadyMs ??= now() - this.at;
      if (status !== 200) this.wellAt = now();
      this.worstMs = Math.max(this.worstMs, now() - this.wellAt);
      await sleep(ASK_EVERY_MS);
    }
  }

  async #publish(n) {
    const begun = now();
    this.waiting.set(n, begun);
    const body = {
      channel: `cut-${this.peer.name}`,
      data: { id: `cut-${this.peer.name}-${Math.round(this.at)}-${n}` },
    };
    let answer;
    try {
      const res = await this.peer.publish(body, PATIENCE_MS);
      answer = { ...res.json(), text: res.text };
    } catch (error) {
      answer = { text: error.message };
    }
    this.waiting.delete(n);
    // What was asked for in the fault may be taken, rightly, when it is over.
    if (this.running) this.answered(answer, now() - begun);
  }

  answered({ result }) {
    if (result !== undefined) this.wellAt = now();
  }

  broken(text) {
    const after = (now() - this.at).toFixed(0);
    this.run.problem(`${this.peer.name}, ${this.what} for ${after} ms, ${text}`);
  }

  get what() {
    return 'heard by some only';
  }

  limit(ms) {
    return ms + allowanceMs(this.peer.uplink, { trips: NOTICE_TRIPS }) + this.run.options.slackMs + this.run.roundLagMs;
  }

  /** Judged just before the fault ends; @silent(ms): its clients that got nothing for so long. */
  async stop(silent, hearsNobody) {
    this.running = false;
    if (this.worstMs > this.limit(NOTICES_MS))
      this.broken(`said it was ready, but took no publish for ${this.worstMs.toFixed(0)} ms`);
    const left = silent(this.limit(NOTICES_MS + MOVES_MS + (hearsNobody ? GRACE_MS : 0)));
    if (left.length > 0) this.broken(`kept clients that got nothing: ${left.join(', ')}`);
    await this.done;
  }
}
