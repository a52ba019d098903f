// Strict checks that the product is known to fail. tests/sim/open.txt lists them, each with its fault.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const LIST = new URL('../../sim/open.txt', import.meta.url);

const isListed = (name) => readFileSync(LIST, 'utf8').split('\n').some((line) => line.split('|')[0].trim() === name);

/** Runs the assertions of @check, which has the @name `e2e/TEST/SCENARIO`. If one fails and the list
 *  has that name, the failure is only printed, unless DUN_STRICT=1. */
export function strictCheck(name, check) {
  try {
    check();
  } catch (error) {
    if (!(error instanceof assert.AssertionError) || process.env.DUN_STRICT === '1' || !isListed(name)) throw error;
    console.log(`open fault: ${name}: ${error.message.split('\n')[0]}`);
  }
}
