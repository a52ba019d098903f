// The stories of mqtt_judge.mjs in words.

const SESSIONS = { clean: 'a clean session', kept: 'a persistent session', new: 'Clean Start and a persistent session' };
const LISTED_MAX = 12;

const words = (...parts) => parts.filter(Boolean).join(', ');

export function listed(texts) {
  if (texts.length <= LISTED_MAX) return texts.join('; ');
  return `${texts.slice(0, LISTED_MAX / 2).join('; ')}; ${texts.length - LISTED_MAX} more; ${texts.slice(-LISTED_MAX / 2).join('; ')}`;
}

export function messageText({ topic, text, qos, retain, size, awkward, identifier, dup }) {
  const notes = words(`QoS ${qos}`, retain && 'retain', size && `${size} bytes`, awkward && 'awkward', identifier && `identifier ${identifier}`, dup && 'DUP');
  return `${topic}=${text || '""'} (${notes})`;
}

const STEPS = {
  connect: ({ peer, session, will, skips, holds }) =>
    words(`connects to ${peer} with ${SESSIONS[session]}`, will && `will ${messageText(will)}`,
      skips && 'acknowledges no awkward message', holds && 'withholds its acknowledgements'),
  disconnect: () => 'disconnects',
  drop: () => 'drops its connection',
  subscribe: ({ filters, handling, identifier, stalls }) =>
    words(`subscribes to ${filters.map(({ filter, qos }) => `${filter} (QoS ${qos})`).join(' and ')}`,
      handling && `Retain Handling ${handling}`, identifier && `identifier ${identifier}`, stalls && 'stops reading until its next step'),
  unsubscribe: ({ filters }) => `unsubscribes from ${filters.map(({ filter }) => filter).join(' and ')}`,
  publish: ({ messages }) => `publishes ${listed(messages.map(messageText))}`,
  hold: () => 'withholds its acknowledgements',
  release: () => 'acknowledges everything from now on',
};

export function storyText({ clients, steps }) {
  const cast = Object.entries(clients).filter(([name]) => steps.some((step) => step.who === name));
  const lines = cast.map(([name, { version, window, noLocal, asPublished }]) =>
    `    ${name}: ${words(version === 5 ? 'MQTT 5' : 'MQTT 3.1.1', window && `Receive Maximum ${window}`, noLocal && 'No Local', asPublished && 'Retain As Published')}`);
  return [...lines, ...steps.map((step, i) => `${`${i + 1}.`.padStart(6)} ${step.who} ${STEPS[step.does](step)}`)].join('\n');
}
