// Watches peers that are cut off from the majority: they must refuse publishes with the temporary
// error within 2 s, or say that the outcome is unknown while they cannot know yet; say 503 at /readyz as soon, and send their clients away.
import { now } from './clock.mjs';
import { Honest, NOTICES_MS } from './honest.mjs';

const TEMPORARY = 100;
const UNKNOWN_MS = 5000; // after slow round trips, it waits so long for what it had taken
const UNKNOWN = 1000; // for what was on its way to another peer when the cut came

export class Minority extends Honest {
  refusals = []; // ms each
  late = []; // of these, those over their limit

  /** A publish asked for at @begun has waited @ms. */
  #overdue(begun, ms) {
    return ms > this.limit(begun - this.at < this.limit(NOTICES_MS) ? UNKNOWN_MS : NOTICES_MS);
  }

  answered({ result, error, text }, ms) {
    if (this.#overdue(now() - ms, ms)) this.late.push(ms);
    if (result !== undefined) this.broken('acknowledged a publish');
    else if (error?.code === TEMPORARY) this.refusals.push(ms);
    else if (error?.code === UNKNOWN && now() - ms - this.at < this.limit(NOTICES_MS))
      this.refusals.push(ms);
    else if (/ECONNREFUSED|ECONNRESET/.test(text)) this.refusals.push(ms); // it has shut its client port
    else if (error !== undefined) this.broken(`refused with ${text}`);
    else this.broken(`gave no answer to a publish: ${text}`);
  }

  get what() {
    return 'cut off';
  }

  /** Judged just before the cut is healed; @here: clients still connected to it. */
  async stop(here) {
    this.running = false;
    const limit = this.limit(NOTICES_MS);
    const waiting = [...this.waiting.values()].filter((begun) => this.#overdue(begun, now() - begun));
    const slow = [...this.late, ...waiting.map((begun) => now() - begun)];
    if (slow.length > 0)
      this.broken(`took ${slow.map((ms) => ms.toFixed(0)).join(', ')} ms and more to refuse publishes`);
    if (this.refusals.length === 0) this.broken('refused no publish');
    if (this.unreadyMs === undefined) this.broken('never said 503 at /readyz');
    else if (this.unreadyMs > limit)
      this.broken(`said 503 at /readyz only after ${this.unreadyMs.toFixed(0)} ms`);
    if (here.length > 0) this.broken(`kept its clients ${here.join(', ')}`);
    await this.done;
  }
}
