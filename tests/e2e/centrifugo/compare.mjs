// What differs between two observations, apart from the values that differ in every run.

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const ARBITRARY = new Set(['epoch', 'session', 'node', 'uid']);

/** Numbers the ids and epochs as they occur, so that it still shows which of them are equal. */
export function normalize(observation) {
  const [ids, others] = [new Map(), new Map()];
  const nameIn = (names, text) => names.get(text) ?? names.set(text, `<${names.size + 1}>`).get(text);
  const walk = (value, key) => {
    if (typeof value === 'string' && value !== '' && ARBITRARY.has(key)) return nameIn(others, value);
    if (typeof value === 'string' && UUID.test(value)) return nameIn(ids, value);
    if (typeof value === 'number' && key === 'time') return Math.abs(value - Date.now()) < 600_000 ? '<now>' : value;
    if (typeof value === 'number' && key === 'ttl') return Math.round(value / 100) * 100;
    if (value === null || typeof value !== 'object') return value;
    if (Array.isArray(value)) return value.map((item) => walk(item));
    const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(members.map(([name, item]) => [walk(name), walk(item, name)]));
  };
  return walk(JSON.parse(JSON.stringify(observation)));
}

const show = (value) => (value === undefined ? 'none' : JSON.stringify(value).slice(0, 200));
const isObject = (value) => value !== null && typeof value === 'object';

/** Lines like `.error.code: 107 / 102`, with their value first. */
export function differences(theirs, ours, path = '') {
  if (JSON.stringify(theirs) === JSON.stringify(ours)) return [];
  const whole = [`${path}: ${show(theirs)} / ${show(ours)}`];
  if (!isObject(theirs) || !isObject(ours) || Array.isArray(theirs) !== Array.isArray(ours)) return whole;
  const [a, b] = [Object.keys(theirs), Object.keys(ours)];
  const unrelated = Array.isArray(ours) ? a.length !== b.length : a.length * b.length > 0 && !a.some((key) => key in ours);
  if (unrelated) return whole;
  return [...new Set([...a, ...b])].flatMap((key) => differences(theirs[key], ours[key], `${path}.${key}`));
}
