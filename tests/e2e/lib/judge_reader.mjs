// One connection in a play of a story. It hands messages to its session, and acknowledges them as the story says.
import { tolerated } from './judge_tolerated.mjs';
import { MqttClient } from './mqtt.mjs';

const ackOf = ({ qos, id }) => ({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId: id });

export class Reader {
  /** The messages whose acknowledgements it withholds, oldest first. */
  unacknowledged = [];
  isStalled = false;
  #hasLeft = false;
  /** How many messages may have been in the window together, since it was last known to have room. */
  #inWindow = 0;
  #count = 0;
  #awaitsRelease = 0;

  constructor(play, session, peer, { version, window }, { will, skips, holds }) {
    Object.assign(this, { play, session, will, skips, holds, window: tolerated.window(window), hasFixedWindow: window !== undefined });
    this.client = new MqttClient(peer, { version, acks: false, onMessage: (packet) => this.#receive(packet) });
    // This listener runs after the client's own, so the inbox has the packets of the same bytes.
    this.client.socket.on('data', () => this.#complete());
    this.client.socket.on('close', () => this.#hasLeft || play.fail(session.difference('closed', 'lost its connection.')));
  }

  get isFull() {
    return this.unacknowledged.length >= this.window;
  }

  get mayHaveBeenFull() {
    return this.#inWindow >= this.window;
  }

  #receive({ topic, text, qos, retain, dup, messageId, properties }) {
    if (this.#hasLeft) return;
    const name = text.trimEnd();
    const size = name === text ? 0 : text.length;
    const message = { topic: topic.slice(this.play.prefix.length), text: name, size, qos, retain, dup, id: messageId, identifier: properties?.subscriptionIdentifier };
    this.#count++;
    try {
      this.session.receive(message, this, this.play.step);
    } catch (error) {
      this.play.fail(error);
    }
    if (qos === 0) return;
    this.#inWindow++;
    if (this.holds || (this.skips && this.play.world.originOf(message)?.awkward)) this.unacknowledged.push(message);
    else this.#acknowledge([message]);
  }

  #acknowledge(messages) {
    this.#awaitsRelease += messages.filter(({ qos }) => qos === 2).length;
    this.#sendSoon(messages.map(ackOf));
  }

  /** The answers to one read go out in one write, which saves most of the test's system calls. */
  #sendSoon(packets) {
    this.client.socket.cork();
    this.client.send(...packets);
    process.nextTick(() => this.client.socket.uncork());
  }

  #complete() {
    const releases = this.client.inbox.filter(({ cmd }) => cmd === 'pubrel');
    if (releases.length > 0) {
      this.client.inbox = this.client.inbox.filter(({ cmd }) => cmd !== 'pubrel');
      this.#sendSoon(releases.map(({ messageId }) => ({ cmd: 'pubcomp', messageId })));
      this.#awaitsRelease -= releases.length;
      this.#count++;
    }
    this.play.wake();
  }

  release() {
    this.holds = this.skips = false;
    this.#acknowledge(this.unacknowledged.splice(0));
  }

  stall(isStalled) {
    this.isStalled = isStalled;
    if (isStalled) this.client.socket.pause();
    else this.client.socket.resume();
  }

  /** Mosquitto has one thread and one queue. So it has sent all that it can, once nothing comes before a PINGRESP. */
  async settle() {
    for (let before; before !== this.#count; ) {
      before = this.#count;
      await this.client.ping();
    }
  }

  /** Waits for what Mosquitto had sent before @step, as far as the window lets it come. */
  async catchUp(step) {
    const missing = () => (this.isFull ? undefined : this.session.missing(step));
    if (this.session.records) await this.settle();
    await this.play.until(() => missing() === undefined && this.#awaitsRelease === 0,
      () => this.session.missingDifference(missing()));
    if (this.isFull) return;
    // The server may still count a message whose acknowledgement is on its way.
    if (!this.session.records) await this.client.ping();
    if (!this.isFull) this.#inWindow = this.unacknowledged.length;
  }

  /** After this the server has read each acknowledgement that the client will ever send. */
  async leave() {
    this.holds = true;
    await this.client.ping();
    this.#hasLeft = true;
  }

  abandon() {
    this.#hasLeft = true;
    this.client.drop();
  }
}
