// Every difference between Dunlin and Mosquitto that mqtt_judge.mjs tolerates. Nothing else may differ.
// The `rank` of a message is the moment of its publish, or of the SUBSCRIBE that made it come as a retained one.
import { matches } from './judge_world.mjs';

const FIRST_WINDOW = 20;

/** Whether @round brought the last message of @seen, or may still wait for its turn. A later message with QoS 0 does
 *  not show that the turn has come, because it may have passed the window. */
function mayWaitAt(round, seen) {
  const lastRank = seen.at(-1)?.rank;
  const hasBegun = seen.some(({ rank, qos }) => rank === round.rank || (rank > round.rank && qos > 0));
  return lastRank === round.rank || (lastRank < round.rank && !hasBegun);
}

/** Differences in what a client gets. */
export const tolerated = {
  /** The copies for overlapping filters come in any order, and so do retained messages among themselves. */
  anyOrder: (one, other) => one.rank === other.rank || (one.round !== undefined && other.round !== undefined),

  /** A retained message that is replaced before its turn is left out. Its replacement is expected like any message. */
  replacedValue: (message, world) => message.round !== undefined && world.changedSince(message.topic, message.resumedAt ?? message.rank),

  /** Mosquitto lets QoS 0 pass a full window at once. In Dunlin it keeps its place at first, */
  qos0Waits: (waiting, earlier) => waiting.qos === 0 && earlier.qos > 0 && earlier.rank < waiting.rank,
  /** and after a second it passes all that the window holds back, with the QoS 0 that is behind that in its filter. */
  qos0Passes: (passing, waiting, unsent, reader) =>
    passing.qos === 0 && reader.mayHaveBeenFull && (waiting.qos > 0 || unsent.some(({ qos, rank }) => qos > 0 && rank <= waiting.rank)),
  /** If the connection ends while it waits, it belongs to the absence. */
  qos0OfAbsence: (message, reader) => message.qos === 0 && reader.isFull,
  /** So does the replacement with QoS 0 of a retained message that is owed again, unless its filter's round cannot have
   *  ended, because the window has held back another of its messages. */
  qos0Replacement: (owed, heldBack, world, reader) =>
    world.valuesOf(owed.topic).some((value) => value.text !== owed.text && tolerated.qos0OfAbsence(value, reader)) &&
    !heldBack.some(({ round, topic }) => round === owed.round && round.filters.every((filter) => !matches(filter, topic) || matches(filter, owed.topic))),

  /** A connection that breaks inside the retained messages of a SUBSCRIBE gets all of them again when it resumes.
   *  With a full window, a client cannot tell whether the last of them has ended the round, or whether an empty round
   *  has had its turn. One that has left out a replaced message lasts until after the replacement. */
  brokenRound: (round, { unsent, seen, isFull }) =>
    unsent.some((message) => message.round === round) || (isFull && mayWaitAt(round, seen)) || round.hasLeftOut,

  /** An unacknowledged message is not repeated if its subscription has ended, or now has QoS 0. */
  endedSubscription: (newQos) => newQos === undefined || newQos === 0,

  /** With No Local, Mosquitto still sends a client its own retained messages. Dunlin follows the standard. */
  ownValue: (origin, who, noLocal) => noLocal && origin.who === who,

  /** A client's own will falls between two of its connections. With QoS 0, either broker may send it or not. */
  ownWill: (message, origin, who) => message.qos === 0 && Boolean(origin?.isWill) && origin.who === who,

  /** If an unacknowledged retained message has been replaced, the newer ones with QoS 0 of its filter come, once each. */
  replacedRepeat: (repeat, message, { filter, resumedAt, topics }, world) =>
    message.retain && message.qos === 0 && matches(filter, message.topic) && !topics.has(message.topic) &&
    world.changedSince(repeat.topic, repeat.rank) && world.wasValueSince(message, resumedAt) &&
    world.originOf(message).qos === 0 && world.originOf(message).rank > world.originOf(repeat).rank,

  /** Among the repeats, a retained message has the place of its publish, not that of its SUBSCRIBE. */
  valueAmongRepeats: (one, other) => one.round !== undefined || other.round !== undefined,

  /** A retained message that waits twice for one filter, because the client has subscribed again, may come only once. */
  sharedValue: (earlier, later) => earlier.topic === later.topic && earlier.text === later.text && earlier.round !== later.round &&
    Boolean(earlier.round?.filters.some((filter) => matches(filter, later.topic) && later.round?.filters.includes(filter))),

  /** Without a DISCONNECT, the next connection may begin before the last acknowledgements have been saved. */
  unsavedAcks: (end) => end !== 'a DISCONNECT',

  /** Packet identifiers differ, and DUP may be set on a new message. So only these fields are compared. */
  comparedFields: ({ topic, text, size, qos, retain, identifier }) => `${topic} ${text} ${size} ${qos} ${retain} ${identifier}`,

  /** Without a Receive Maximum, Dunlin's window begins small. The judge does not wait for it to grow. */
  window: (receiveMaximum) => receiveMaximum ?? FIRST_WINDOW,
};

/** Differences that the judge steers around, because all that follows them would differ too. */
export const avoided = {
  /** Dunlin grants a persistent session QoS 1 at most, so Mosquitto is asked for no more. */
  askedQos: (qos, isPersistent, broker) => (broker.isMosquitto && isPersistent ? Math.min(qos, 1) : qos),

  /** Dunlin passes a QoS 2 message on at its PUBLISH, and Mosquitto at its PUBREL. So no lower QoS follows it in one write. */
  endsWrite: (message, next) => message.qos === 2 && next.qos < 2,

  /** Mosquitto fixes a message's QoS and identifier when it queues it, and still sends it after an UNSUBSCRIBE. Dunlin
   *  goes by the subscription when it sends. So a client reads all that waits before it changes or ends one. */
  changesSubscription: (old, next) => old !== undefined && (next === undefined || old.qos !== next.qos || old.identifier !== next.identifier),

  /** Mosquitto drops the will of a connection whose persistent session is taken over, against the standard. So there
   *  the old connection breaks first. */
  dropsWillAtTakeover: (broker, resumes) => broker.isMosquitto && resumes,
};
