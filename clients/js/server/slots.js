// Limits the requests that are under way. A step's wait for its turn costs no work, and does not count against a peer.
import { within } from './peer.js';

export class Slots {
  /** @type {Set<() => void>} */
  #waiting = new Set();
  #free;

  /** @param {number} count */
  constructor(count) {
    this.#free = count;
  }

  /** Gives false if no slot is free within `ms`. @param {number} ms */
  async take(ms) {
    if (this.#free > 0) return this.#free-- > 0;
    let wake = () => {};
    await within(ms, new Promise((resolve) => this.#waiting.add((wake = () => resolve(true)))));
    return !this.#waiting.delete(wake);
  }

  give() {
    const [wake] = this.#waiting;
    if (this.#waiting.delete(wake)) wake();
    else this.#free++;
  }
}
