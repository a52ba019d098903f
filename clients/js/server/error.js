// The error of a call to the server API, which says whether the call took effect.

/** @typedef {{ code?: number, status?: number, channel?: string, idempotencyKey?: string,
 *              failures?: ApiError[], result?: unknown }} Details */

const OUTCOMES = { refused: 'was refused', unknown: 'may or may not have taken effect', partial: 'took effect in part' };

export class ApiError extends Error {
  /** @param {string} method @param {keyof typeof OUTCOMES} outcome @param {string} reason @param {Details} details */
  constructor(method, outcome, reason, details = {}) {
    super(`${method}${details.channel ? ` for ${JSON.stringify(details.channel)}` : ''} ${OUTCOMES[outcome]}: ${reason}`);
    this.name = 'ApiError';
    this.outcome = outcome;
    this.code = details.code;
    this.status = details.status;
    this.channel = details.channel;
    this.idempotencyKey = details.idempotencyKey;
    this.failures = details.failures ?? [];
    this.result = details.result;
    /** @type {number | undefined} */
    this.index = undefined;
  }
}

/**
 * Returns `result` if every part of a broadcast or batch has succeeded, and otherwise one error for all parts.
 * @param {string} method @param {unknown[]} parts @param {object} result @param {string} [idempotencyKey]
 */
export function combine(method, parts, result, idempotencyKey) {
  const failures = parts.flatMap((part, index) => (part instanceof ApiError ? [Object.assign(part, { index })] : []));
  if (failures.length === 0) return result;
  const outcomes = parts.map((part) => (part instanceof ApiError ? part.outcome : 'done'));
  const known = outcomes.every((outcome) => outcome === 'refused') ? 'refused' : 'partial';
  const [{ message, code, status }] = failures;
  const reason = `${failures.length} of ${parts.length} failed; the first: ${message}`;
  return new ApiError(method, outcomes.includes('unknown') ? 'unknown' : known, reason, { code, status, failures, result, idempotencyKey });
}

/** A misspelt name must not be ignored. @param {string} what @param {object} given @param {string[]} known */
export function checkNames(what, given, known) {
  if (typeof given !== 'object' || given === null) throw new TypeError(`give each ${what} in an object: { ${known.join(', ')} }`);
  for (const name of Object.keys(given))
    if (!known.includes(name)) throw new TypeError(`${name} is no ${what}; there are ${known.join(', ')}`);
}
