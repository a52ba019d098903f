// The newest value of each channel of a subscription (docs/build/last-values.md).
// A round is shown only when it is complete. So it costs one copy, and after a gap the old values stay until then.
import { messageOf } from '../index.js';

/** @type {{ values: ReadonlyMap<string, unknown>, ready: boolean }} */
export const NO_VALUES = { values: new Map(), ready: false };
const EMPTY_AFTER_MS = 2000;

/**
 * Only trees and patterns have rounds, and only there does messageOf() accept the tag `retained`.
 * @param {string} channel
 */
const hasRounds = (channel) => messageOf({ channel, data: null, tags: { channel, retained: 'true' } }).retained;

export class Values {
  /** @type {'new' | 'awaiting' | 'presumed empty' | 'in round' | 'complete' | 'missed'} */
  #phase = 'new';
  /** @type {Map<string, unknown>} */
  #newest = new Map();
  #shown = NO_VALUES.values;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #name;
  #changed;

  /**
   * @param {string} name
   * @param {(size: number) => void} changed
   */
  constructor(name, changed) {
    this.#name = name;
    this.#changed = changed;
  }

  get size() {
    return this.#newest.size;
  }

  /** The last values were not seen or not kept. Only a new subscription or a gap brings them again. */
  get missed() {
    return this.#phase === 'missed';
  }

  view() {
    const ready = this.#phase === 'complete' || this.#phase === 'presumed empty';
    if (ready) this.#shown = new Map(this.#newest);
    return { values: this.#shown, ready };
  }

  reset() {
    this.#phase = 'new';
    this.#newest.clear();
    this.#changed(0);
  }

  /** Drops the map that is shown while the values are incomplete. */
  hide() {
    this.#shown = NO_VALUES.values;
  }

  miss() {
    this.reset();
    this.#phase = 'missed';
  }

  /** @type {(resumed: boolean, position?: { offset: number }) => void} */
  begin(resumed, position) {
    if (!resumed) {
      this.reset();
      this.#phase = position?.offset || !hasRounds(this.#name) ? 'complete' : 'awaiting';
    }
    if (this.#phase === 'new') this.miss();
    if (this.#phase !== 'awaiting' || (position && this.#name.startsWith('@'))) return;
    // In an empty Kafka topic, or without positions, the reply looks the same whether or not a round follows.
    this.#timer = setTimeout(() => {
      this.#phase = 'presumed empty';
      this.#changed(0);
    }, EMPTY_AFTER_MS);
  }

  stopWaiting() {
    clearTimeout(this.#timer);
  }

  /** @param {import('./index.js').ChannelMessage} message */
  take({ channel, data, offset, deleted }) {
    if (this.missed) return;
    if (deleted) this.#newest.delete(channel);
    else this.#newest.set(channel, data);
    if (this.#phase === 'in round' && !offset) return;
    // After the round, a conflated message may lack an offset too.
    if (this.#phase !== 'complete') {
      this.stopWaiting();
      this.#phase = offset ? 'complete' : 'in round';
    }
    this.#changed(this.size);
  }
}
