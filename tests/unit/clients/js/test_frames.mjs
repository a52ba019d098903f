// Fuzzes the framing of HTTP streams: where a stream is cut must make no difference.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Frames, concat } from '../../../../clients/js/frames.js';
import { sessionOf } from '../../../../clients/js/gaps.js';
import { chance } from './fake.mjs';

function read(binary, bytes, nextSize) {
  const [frames, found] = [new Frames(binary), []];
  try {
    for (let at = 0; at < bytes.length; ) found.push(...frames.push(bytes.subarray(at, (at += nextSize()))));
  } catch (error) {
    assert.match(error.message, /too long/);
    return [];
  }
  return found;
}

test('frames end where their length or newline says', () => {
  const frames = [Uint8Array.of(0), concat([[130, 1], new Uint8Array(130)]), Uint8Array.of(1, 10)];
  assert.deepEqual(read(true, concat(frames), () => 1), frames);
  assert.deepEqual(read(false, concat([...frames, [7]]), () => 1), [concat(frames)]);
  assert.throws(() => new Frames(true).push(new Uint8Array(6).fill(255)), RangeError);
});

test('a number in the place of a message is passed over', () => {
  const reply = [5 << 3, ...new Array(7).fill(255), 1];
  const session = [(5 << 3) | 2, 3, (9 << 3) | 2, 1, 's'.charCodeAt(0)];
  assert.equal(sessionOf(concat([[reply.length], reply, [session.length], session]))?.session, 's');
});

test('random bytes give the same frames in any pieces', () => {
  const random = chance(1);
  for (let i = 0; i < 1000; i++) {
    const bytes = Uint8Array.from({ length: 200 }, () => random() ** 4 * 256);
    const whole = read(i % 2 === 0, bytes, () => Infinity);
    assert.deepEqual(read(i % 2 === 0, bytes, () => 1 + Math.floor(random() * 9)), whole);
    assert.deepEqual(concat(whole), bytes.slice(0, concat(whole).length));
    sessionOf(bytes);
  }
});
