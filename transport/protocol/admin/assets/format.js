// Numbers and times for people.

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' });

/** @param {number} n */
export function number(n) {
  return n >= 100_000 || (n < 10 && n > 0) ? short.format(Number(n.toFixed(2))) : whole.format(n);
}

/** @param {number} n */
export function compact(n) {
  return short.format(n);
}

/**
 * @param {number} n
 * @param {string} noun
 */
export function count(n, noun) {
  return `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
}

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, n)) / 10));
  const value = n / 1024 ** power;
  return `${value < 10 ? Number(value.toFixed(1)) : Math.round(value)} ${units[power]}`;
}

/** @param {number} ms */
export function duration(ms) {
  /** @type {[number, string][]} */
  const units = [[86_400_000, 'd'], [3_600_000, 'h'], [60_000, 'min'], [1000, 's']];
  const [size, name] = units.find(([unit]) => ms >= unit) ?? [1, 'ms'];
  return `${Number((ms / size).toFixed(ms / size < 10 ? 1 : 0))} ${name}`;
}

/** @param {number} seconds */
export const age = (seconds) => (seconds === 0 ? 'under 1 s' : duration(seconds * 1000));

/** @param {number} ms since 1970 */
export function time(ms) {
  const date = new Date(ms);
  const day = date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString()} `;
  return day + clock.format(date);
}

/** @param {string} code such as "epoch_changed" */
export function words(code) {
  return code.replaceAll('_', ' ');
}

/**
 * Drops the beginning that all names share, if they are longer than `max`.
 * @param {string[]} names
 * @param {number} max
 */
export function shorten(names, max) {
  if (names.every((name) => name.length <= max)) return names;
  let shared = 0;
  while (names.every((name) => name.length > shared + 1 && name[shared] === names[0][shared])) shared++;
  // The last part of a pod's name stays whole if it fits.
  const part = names[0].lastIndexOf('-', shared) + 1;
  if (part > 0 && part < shared && names.every((name) => name.length - part <= max)) shared = part;
  return names.map((name) => name.slice(shared).slice(-max));
}

/**
 * Whether a name is in a tree, and has a level that is a wildcard.
 * @param {string} name
 */
export function isPattern(name) {
  return name.startsWith('@') && hasWildcard(name);
}

/**
 * Whether a name has a level + or #. Outside trees, that is a wildcard only in a Kafka namespace that allows them.
 * @param {string} name
 */
export function hasWildcard(name) {
  return /^(\/|[^/$][^:]*:)([^]*\/)?[+#](\/|$)/.test(name);
}
