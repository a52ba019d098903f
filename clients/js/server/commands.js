// Commands of the server API: their encoding, which of them may be repeated, and which may share a request.
import { Buffer } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { types } from 'node:util';
import { checkNames } from './error.js';
import { userId } from './token.js';

const QUERIES = ['history', 'values', 'presence', 'presence_stats', 'channels', 'connections', 'info'];
export const CONTROLS = ['subscribe', 'unsubscribe', 'disconnect', 'refresh'];
const REMOVALS = ['history_remove', 'values_remove'];
export const REPEATABLE = ['publish', 'broadcast', ...QUERIES, ...CONTROLS];
const GROUPED = REPEATABLE.filter((method) => method !== 'broadcast' && method !== 'refresh');
const MESSAGE_FIELDS = ['data', 'b64data', 'tags', 'idempotency_key', 'version', 'version_epoch', 'skip_history', 'retain'];
export const GROUP_COMMANDS_MAX = 1024;
const GROUP_BYTES_MAX = 900 << 10; // This leaves room for the methods' names in a request of 1 MiB.
const DATED_BYTES_MAX = 4000; // This leaves room for `called` in a control command, which may have 4,096 bytes.

/** @typedef {Record<string, any>} Fields */
/** @typedef {{ wallMs: number, monotonicMs: number }} CallTime */
/** `json` lacks a broadcast's channels, because a retry names only those that failed.
 *  @typedef {{ method: string, json: string, channels: (string | undefined)[], key?: string, called?: CallTime }} Command */

/** @param {string} method @param {Fields} fields */
function completeMessage(method, fields) {
  checkNames(`field of ${method}`, fields, [method === 'publish' ? 'channel' : 'channels', ...MESSAGE_FIELDS]);
  // The peers ignore a malformed version, and would then publish an outdated message.
  if (!/^\d+$/.test(fields.version ?? 0)) throw new TypeError('version must be an integer, 0 or greater');
  const data = types.isAnyArrayBuffer(fields.data) ? new Uint8Array(fields.data) : fields.data;
  if (ArrayBuffer.isView(data)) {
    fields.b64data = Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString('base64');
    delete fields.data;
  }
  // The peers take an empty key for none.
  if ((fields.idempotency_key ?? '') === '') fields.idempotency_key = randomUUID();
}

/** Encodes at once, so that every attempt sends the same data. @param {string} method @param {Fields} given @returns {Command} */
export function prepare(method, given) {
  if (!/^[a-z_]+$/.test(method) || method === 'batch') throw new TypeError(`${method} is no command; write it like presence_stats`);
  if (typeof given !== 'object' || given === null) throw new TypeError(`${method} takes an object of fields`);
  const fields = { ...given };
  if (typeof (fields.channel ?? '') !== 'string') throw new TypeError(`the channel of ${method} must be a string, and comes before the fields`);
  if ('user' in fields) fields.user = userId(fields.user, 'user');
  if (method === 'publish' || method === 'broadcast') completeMessage(method, fields);
  const key = fields.idempotency_key;
  if (CONTROLS.includes(method)) {
    const json = JSON.stringify(fields);
    const dated = json !== '{}' && !('called' in fields) && Buffer.byteLength(json) <= DATED_BYTES_MAX;
    return { method, json, channels: [fields.channel], key, called: dated ? { wallMs: Date.now(), monotonicMs: performance.now() } : undefined };
  }
  if (method !== 'broadcast') return { method, json: JSON.stringify(fields), channels: [fields.channel], key };
  const { channels, ...rest } = fields;
  if (!Array.isArray(channels)) throw new TypeError('broadcast takes an array of channels');
  return { method, json: JSON.stringify(rest), channels: [...channels], key };
}

/** The writes to a channel keep their order. A removal by prefix or pattern names none. @param {Command} command */
export function isOrdered({ method, channels }) {
  return method === 'publish' || method === 'broadcast' || (REMOVALS.includes(method) && channels[0] !== undefined);
}

/** A control command says when it was called, so that a late attempt spares the user's next login. @param {Command} command */
export function encodeAttempt({ json, called }) {
  if (!called) return json;
  return `{"called":{"at_ms":${called.wallMs},"ago_ms":${Math.floor(performance.now() - called.monotonicMs)}},${json.slice(1)}`;
}

/** @param {Fields[]} commands */
export function prepareBatch(commands) {
  if (!Array.isArray(commands)) throw new TypeError('batch takes an array of commands');
  return commands.map((command, index) => {
    const entries = Object.entries(command ?? {});
    if (entries.length !== 1) throw new TypeError(`commands[${index}] must name one method, as in { publish: { channel, data } }`);
    return prepare(...entries[0]);
  });
}

/** Splits a batch into groups of one method, each of which fits into a request. @param {Command[]} commands */
export function split(commands) {
  /** @type {Command[][]} */
  const groups = [];
  let bytes = 0;
  for (const command of commands) {
    const last = groups.at(-1) ?? [];
    const size = Buffer.byteLength(command.json);
    const isAlike = last[0]?.method === command.method && GROUPED.includes(command.method);
    if (isAlike && last.length < GROUP_COMMANDS_MAX && bytes + size <= GROUP_BYTES_MAX) {
      last.push(command);
    } else {
      groups.push([command]);
      bytes = 0;
    }
    bytes += size;
  }
  return groups;
}
