// Plays a story at one broker. Each publish is committed before the next step, so all brokers see one order of events.
// Deliveries are awaited only where a step depends on them, so they race with the steps that follow.
import { isDeepStrictEqual } from 'node:util';
import { patience } from './env.mjs';
import { Reader } from './judge_reader.mjs';
import { Session } from './judge_session.mjs';
import { withEnding } from './judge_story.mjs';
import { avoided } from './judge_tolerated.mjs';
import { Difference, World } from './judge_world.mjs';
import { mqttClient } from './mqtt.mjs';

const EXPIRY_S = 3600;
const WRITE_MAX = 500;
const ENDS = { connect: 'a takeover', drop: 'a drop', disconnect: 'a DISCONNECT' };
let plays = 0;

class Play {
  world = new World();
  step = 0;
  /** For each step, the server's answer, and the messages of the session that it began. */
  record = [];
  #name = `story${++plays}`;
  prefix = `${this.#name}/`;
  #readers = new Map();
  #sessions = new Map();
  #everyReader = [];
  /** A client outside the story, which sees when a will has been published. */
  #witness;
  #wills = new Set();
  #fault;
  #waiter;

  constructor(story, broker, ms, expected) {
    Object.assign(this, withEnding(story), { broker, ms, expected });
  }

  fail(error) {
    this.#fault ??= Object.assign(error, { step: this.step });
    this.wake();
  }

  wake() {
    this.#waiter?.();
  }

  async until(isDone, differenceIfLate) {
    let timer;
    await new Promise((resolve) => {
      // After a pause of this process, the sockets are read before the deadline counts.
      const late = () => setImmediate(() => isDone() || this.fail(differenceIfLate()));
      timer = setTimeout(late, patience(this.ms));
      this.#waiter = () => {
        // Hundreds of messages take long to pass a window of one, so only silence counts.
        timer.refresh();
        if (this.#fault !== undefined || isDone()) resolve();
      };
      this.wake();
    });
    clearTimeout(timer);
    this.#waiter = undefined;
    if (this.#fault !== undefined) throw this.#fault;
  }

  async run() {
    try {
      for (const step of this.steps) {
        this.record.push({});
        const published = this.world.publishes;
        this.#readers.get(step.who)?.stall(false);
        await this[step.does](step, this.#readers.get(step.who));
        if (this.expected === undefined) await this.#settle(step.who, this.world.publishes > published);
        if (this.#fault !== undefined) throw this.#fault;
        this.step++;
      }
      for (const reader of this.#readers.values()) await reader.catchUp(Infinity);
    } catch (error) {
      this.fail(error instanceof Difference ? error : new Difference('no answer', `${this.steps[this.step]?.who ?? 'A client'}: ${error.message}`));
    }
    const difference = this.#fault;
    await this.#cleanUp();
    return { record: this.record, difference };
  }

  /** The record says during which step Mosquitto sent each message. Only a publish concerns other clients than @who. */
  #settle(who, hasPublished) {
    const concerned = [...this.#readers.values()].filter(({ session, isStalled }) =>
      session.hasSubscribed && !isStalled && (hasPublished || session.who === who));
    return Promise.all(concerned.map((reader) => reader.settle()));
  }

  /** Thousands of stories share a broker, so none leaves sessions or retained messages behind. */
  async #cleanUp() {
    for (const reader of this.#everyReader) reader.abandon();
    this.#witness?.drop();
    const kept = [...this.#sessions.values()].filter((session) => session.isPersistent);
    for (const { who } of kept) await (await mqttClient(this.broker.peer('n1'), { clientId: `${this.#name}-${who}` })).disconnect();
    const client = await mqttClient(this.broker.peer('n1'));
    client.send(...this.world.valuesOf('#').map(({ topic }) => ({ cmd: 'publish', topic: this.prefix + topic, payload: '', retain: true })));
    await client.publish(`${this.#name}-fence`, '');
    client.drop();
  }

  #answer(who, packet, answer) {
    this.record[this.step].answer = answer;
    const expected = this.expected?.[this.step].answer;
    if (this.expected === undefined || isDeepStrictEqual(answer, expected)) return;
    throw new Difference(packet, `${who} got ${packet} with ${JSON.stringify(answer)}, and from Mosquitto with ${JSON.stringify(expected)}.`);
  }

  async #catchUp(reader) {
    // At Mosquitto, what comes now counts for the step before, so that the second play waits for it here.
    const { step } = this;
    if (this.expected === undefined) this.step = step - 1;
    await reader.catchUp(step);
    this.step = step;
  }

  /** Lets all messages come that wait for @reader. It keeps withholding acknowledgements if the window allows that. */
  async #drain(reader) {
    await this.#catchUp(reader);
    if (!reader.isFull) return;
    reader.release();
    await this.#catchUp(reader);
  }

  #fields({ topic, text, size = 0, qos, retain = false }) {
    return { topic: this.prefix + topic, payload: text.padEnd(size), qos, retain };
  }

  /** Prepares the end of a connection. The record must have all of a session that will not resume. */
  async #leave(who, reader) {
    const next = this.steps.slice(this.step).find((step) => step.who === who && step.does === 'connect');
    if (reader.session.isPersistent && next.session === 'kept') await this.#catchUp(reader);
    else await this.#drain(reader);
    await reader.leave();
    reader.session.suspend(reader, this.step, ENDS[this.steps[this.step].does]);
    this.#readers.delete(who);
  }

  async #watchWill({ topic }) {
    const onMessage = ({ text }) => {
      this.#wills.add(text);
      this.wake();
    };
    this.#witness ??= await mqttClient(this.broker.peer('n1'), { onMessage });
    await this.#witness.subscribe(this.prefix + topic, { rh: 2 });
  }

  async #awaitWill(who, will) {
    if (will !== undefined) await this.until(() => this.#wills.has(will.text), () => new Difference('no will', `The will of ${who} was not published.`));
  }

  async connect(step, old) {
    const { who, will } = step;
    const { version, window, noLocal } = this.clients[who];
    const resumes = step.session === 'kept' && Boolean(this.#sessions.get(who)?.isPersistent);
    if (old !== undefined) await this.#leave(who, old);
    if (old?.will !== undefined) this.world.publish(who, { ...old.will, isWill: true });
    if (old?.will !== undefined && avoided.dropsWillAtTakeover(this.broker, resumes)) {
      old.abandon();
      await this.#awaitWill(who, old.will);
    }
    if (will !== undefined) await this.#watchWill(will);
    if (resumes) this.#sessions.get(who).resume();
    else this.#sessions.set(who, new Session({ who, noLocal, isPersistent: step.session !== 'clean' }, this.world, this.expected?.[this.step].messages));
    const session = this.#sessions.get(who);
    if (!resumes) this.record[this.step].messages = session.record;

    const reader = new Reader(this, session, this.broker.peer(step.peer), this.clients[who], step);
    this.#readers.set(who, reader);
    this.#everyReader.push(reader);
    await reader.client.opened;
    const properties = { sessionExpiryInterval: session.isPersistent ? EXPIRY_S : 0, ...(window && { receiveMaximum: window }) };
    const { code, sessionPresent } = await reader.client.connect({
      clientId: `${this.#name}-${who}`,
      clean: step.session !== 'kept',
      ...(will && { will: this.#fields(will) }),
      ...(version === 5 && { properties }),
    });
    this.#answer(who, 'CONNACK', { code, sessionPresent });
    await old?.client.closed();
    await this.#awaitWill(who, old?.will);
  }

  async disconnect({ who }, reader) {
    await this.#leave(who, reader);
    await reader.client.disconnect();
  }

  async drop({ who }, reader) {
    await this.#leave(who, reader);
    if (reader.will !== undefined) this.world.publish(who, { ...reader.will, isWill: true });
    reader.abandon();
    await this.#awaitWill(who, reader.will);
  }

  async subscribe({ who, filters, handling, identifier, stalls }, reader) {
    const { client, session } = reader;
    const { noLocal, asPublished } = this.clients[who];
    const wanted = filters.map(({ filter, qos }) => ({ filter, qos, identifier }));
    // With Retain As Published, a waiting message could not be told from the retained copy that this step brings.
    if (asPublished || wanted.some((next) => avoided.changesSubscription(session.subscriptions.get(next.filter), next))) await this.#drain(reader);
    session.subscribe(wanted, handling, reader.unacknowledged);
    const subscriptions = filters.map(({ filter, qos }) =>
      ({ topic: this.prefix + filter, qos: avoided.askedQos(qos, session.isPersistent, this.broker), nl: noLocal, rap: asPublished, rh: handling }));
    const messageId = client.nextId();
    client.send({ cmd: 'subscribe', messageId, subscriptions, properties: identifier && { subscriptionIdentifier: identifier } });
    this.#answer(who, 'SUBACK', (await client.take('suback', { messageId })).granted);
    reader.stall(Boolean(stalls));
  }

  async unsubscribe({ who, filters }, reader) {
    if (filters.some(({ filter }) => avoided.changesSubscription(reader.session.subscriptions.get(filter)))) await this.#drain(reader);
    this.#answer(who, 'UNSUBACK', await reader.client.unsubscribe(filters.map(({ filter }) => this.prefix + filter)));
    for (const { filter } of filters) reader.session.change(filter, undefined, reader.unacknowledged);
  }

  async publish({ who, messages }, { client }) {
    let write = [];
    for (const [i, message] of messages.entries()) {
      this.world.publish(who, message);
      write.push(this.#fields(message));
      if (i + 1 < messages.length && write.length < WRITE_MAX && !avoided.endsWrite(message, messages[i + 1])) continue;
      await this.#commit(client, write);
      write = [];
    }
  }

  async #commit(client, write) {
    // QoS 0 has no answer, so a message that nobody reads follows it.
    if (write.at(-1).qos === 0) write.push({ topic: `${this.#name}-fence`, payload: '', qos: 1 });
    const packets = write.map((fields) => ({ cmd: 'publish', ...fields, messageId: client.nextId() }));
    client.send(...packets);
    for (const { qos, messageId } of packets.filter((packet) => packet.qos > 0)) {
      const { reasonCode } = await client.take(qos === 1 ? 'puback' : 'pubrec', { messageId });
      if (reasonCode >= 0x80) throw new Error(`a publish was refused with ${reasonCode}`);
    }
    const releases = packets.filter(({ qos }) => qos === 2).map(({ messageId }) => ({ cmd: 'pubrel', messageId }));
    if (releases.length > 0) client.send(...releases);
    for (const { messageId } of releases) await client.take('pubcomp', { messageId });
  }

  hold(_step, reader) {
    reader.holds = true;
  }

  release(_step, reader) {
    reader.release();
  }
}

/** Plays @story at @mosquitto and then at @broker, and returns the first Difference, if there is one.
 *  A broker has `peer(name)` and `isMosquitto`. A message counts as missing after @ms of silence. */
export async function differenceOf(story, mosquitto, broker, ms) {
  const { record, difference } = await new Play(story, mosquitto, ms).run();
  if (difference !== undefined) return Object.assign(difference, { kind: `at Mosquitto itself: ${difference.kind}` });
  return (await new Play(story, broker, ms, record).run()).difference;
}
