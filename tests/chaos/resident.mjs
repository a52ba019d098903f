// A client that stays at one peer for a whole round. It subscribes to a channel, and publishes to it without retries.
// The other clients leave a silent peer and retry elsewhere, so they cannot show what a single peer did.
// The checker gets the outcome of every publish. The peer may also promise:
//   stays        not to close the connection or end the subscription;
//   pauseMs      to deliver again after so long at the latest;
//   refusesNone  to acknowledge every publish.
import { Agent } from 'node:http';
import { api } from '../e2e/lib/http.mjs';
import { connected } from '../e2e/lib/raw.mjs';
import { sleep } from '../e2e/lib/wait.mjs';
import { now } from './clock.mjs';
import { API_HEADERS } from './peer.mjs';

const EVERY_MS = 250;
const CLOSELY_MS = 20; // where no publish may be refused, because such a refusal lasts only moments
const ANSWER_MS = 10_000;
const UNKNOWN = 1000;

let publishes = 0;

/** The promises that were broken. @seen: { closed, pushes, pauseMs, failures }; @slackMs: for a busy machine. */
function brokenPromises({ stays, pauseMs, refusesNone }, seen, slackMs) {
  const broken = [];
  const ending = seen.pushes.find((push) => push.pub === undefined);
  if (stays && seen.closed !== undefined) broken.push(`closed its client with ${seen.closed.code} ${seen.closed.reason}`);
  else if (stays && ending !== undefined) broken.push(`sent its client ${JSON.stringify(ending)}`);
  else if (pauseMs !== undefined && seen.pauseMs > pauseMs + slackMs)
    broken.push(`delivered nothing for ${seen.pauseMs.toFixed(0)} ms`);
  if (refusesNone && seen.failures.length > 0)
    broken.push(`did not acknowledge ${seen.failures.length} publishes: ${[...new Set(seen.failures)].join('; ')}`);
  return broken;
}

export class Resident {
  running = true;
  agent = new Agent({ keepAlive: true });
  seen = { closed: undefined, pushes: [], pauseMs: 0, failures: [] };

  constructor(run, peer, channel, promises) {
    Object.assign(this, { run, peer, channel, promises });
  }

  async start() {
    if (this.promises.stays) await this.#subscribe();
    this.done = this.#publishAgainAndAgain();
    return this;
  }

  async #subscribe() {
    this.client = await connected(this.peer);
    const { error } = await this.client.ask({ subscribe: { channel: this.channel } });
    if (error !== undefined) throw new Error(`${this.peer.name} refused a subscription: ${JSON.stringify(error)}`);
    this.seen.pushes = this.client.pushes;
    this.client.closed.then((how) => (this.seen.closed = how));
    this.heardAt = now();
    this.client.socket.on('message', () => this.#notePause());
  }

  #notePause() {
    this.seen.pauseMs = Math.max(this.seen.pauseMs, now() - this.heardAt);
    // A ping shows that the connection lives, and not that the channel does.
    if (this.client.pushes.length !== this.pushCount) this.heardAt = now();
    this.pushCount = this.client.pushes.length;
  }

  async #publishAgainAndAgain() {
    while (this.running) {
      await this.#publish(`resident-${publishes++}`);
      await sleep(this.promises.refusesNone ? CLOSELY_MS : EVERY_MS);
    }
  }

  async #publish(id) {
    const { channel, peer, agent } = this;
    const { checker } = this.run;
    const { result, error } = await api(peer, 'publish', { channel, data: { id } }, { agent, headers: API_HEADERS, timeoutMs: ANSWER_MS })
      .then((res) => res.json())
      .catch(({ message }) => ({ error: { code: UNKNOWN, message } }));
    if (result !== undefined) return checker.ack(channel, id, result.offset, result.epoch);
    if (error.code !== UNKNOWN) checker.publishRefused(channel, id);
    this.seen.failures.push(JSON.stringify(error));
    if (this.promises.stays) this.run.note(`resident at ${peer.name}`, `${id}: ${JSON.stringify(error)}`);
  }

  /** Judges the round. */
  async stop() {
    const { run, peer } = this;
    this.running = false;
    await this.done;
    if (this.client !== undefined) this.#notePause();
    for (const text of brokenPromises(this.promises, this.seen, run.options.slackMs + run.roundLagMs))
      run.problem(`${peer.name}, which had a majority, ${text}`);
    this.client?.close();
    this.agent.destroy();
  }
}
