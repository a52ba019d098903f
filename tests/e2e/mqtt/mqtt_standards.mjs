// Accounts for every normative statement of the OASIS standards MQTT 3.1.1 (with Errata 01) and MQTT 5.0: a test in
// this folder names it, or a list below has it. Each row has the numbers of 3.1.1, and then those of 5.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import test from 'node:test';

// The standards misprint three numbers, which are 3.1.2-7 and 3.8.3-4 of 3.1.1 and 4.2.0-1 of 5 here.
const ALL = [
  `1.5.3-1..3 2.2.2-1..2 2.3.1-1..7 3.1.0-1..2 3.1.2-1..24 3.1.3-1..11 3.1.4-1..5 3.2.0-1 3.2.2-1..6 3.3.1-1..12
   3.3.2-1..3 3.3.4-1 3.3.5-1..2 3.6.1-1 3.8.1-1 3.8.3-1..4 3.8.4-1..6 3.9.3-1..2 3.10.1-1 3.10.3-1..2 3.10.4-1..6
   3.12.4-1 3.14.1-1 3.14.4-1..3 4.1.0-1..2 4.3.1-1 4.3.2-1..2 4.3.3-1..2 4.4.0-1 4.5.0-1..2 4.6.0-1..6 4.7.1-1..3
   4.7.2-1 4.7.3-1..4 4.8.0-1..2 6.0.0-1..4 7.0.0-1..2 7.1.1-1 7.1.2-1`,
  `1.5.4-1..3 1.5.5-1 1.5.7-1 2.1.3-1 2.2.1-2..6 2.2.2-1 3.1.0-1..2 3.1.2-1..30 3.1.3-1..12 3.1.4-1..6 3.2.0-1..2
   3.2.2-1..22 3.3.1-1..13 3.3.2-1..20 3.3.4-1..10 3.4.2-1..3 3.5.2-1..3 3.6.1-1 3.6.2-1..3 3.7.2-1..3 3.8.1-1
   3.8.3-1..5 3.8.4-1..8 3.9.2-1..2 3.9.3-1..2 3.10.1-1 3.10.3-1..2 3.10.4-1..6 3.11.2-1..2 3.11.3-1..2 3.12.4-1
   3.14.0-1 3.14.1-1 3.14.2-1..4 3.14.4-1..3 3.15.1-1 3.15.2-1..3 4.1.0-1..2 4.2.0-1 4.3.1-1 4.3.2-1..5 4.3.3-1..13
   4.4.0-1..2 4.5.0-1..2 4.6.0-1..6 4.7.0-1 4.7.1-1..2 4.7.2-1 4.7.3-1..4 4.8.2-1..6 4.9.0-1..3 4.12.0-1..7
   4.12.1-1..2 4.13.1-1 4.13.2-1 6.0.0-1..4`,
];

// These bind only clients. Where a test shows that the server refuses a client that breaks a rule, it counts as tested.
const CLIENTS = [
  '2.3.1-2..3 3.1.2-23 3.14.4-1..2 4.5.0-2 6.0.0-3 7.1.2-1',
  `3.1.2-20..21 3.1.2-30 3.2.2-4..5 3.2.2-11 3.2.2-14 3.2.2-18 3.2.2-21 3.3.2-10 3.3.4-8 4.5.0-2 4.6.0-1..4 4.12.0-3
   4.12.1-1 6.0.0-3`,
];

const LEFT_OUT = {
  'There is no extended authentication.': ['', '3.15.2-1..3 4.12.0-2 4.12.0-4..5 4.12.1-2'],
  'A share is granted QoS 1 at most.': ['', '4.8.2-4..5'],
  'A topic or filter has at most 249 bytes.': ['4.7.3-3', '4.7.3-3'],
  'There are no bridges, so the server is never a client.': ['7.0.0-1', ''],
  'Overlapping subscriptions never share one copy of a message.': ['', '3.3.4-4'],
  'Only PUBLISH carries user properties from the server.': ['', '3.2.2-20 3.4.2-3 3.5.2-3 3.6.2-3 3.7.2-3 3.9.2-2 3.11.2-2 3.14.2-4'],
  'These are for servers that lack wildcards, QoS 2 or retained messages.': ['3.8.3-2', '3.2.2-9..10 3.2.2-12..13'],
};

// These statements have tests, but do not hold in the case that is named.
const EXCEPTIONS = {
  'Two users with the same client id are different clients.': ['3.1.3-2 3.1.4-2', '3.1.3-2 3.1.4-3 3.8.3-3'],
  'A session loses the messages that leave the history.': ['3.1.2-5 4.5.0-1', '4.5.0-1'],
  'A session ends after mqtt.session_expiry_max, or when its user has lost a right.': ['3.1.2-4', '3.1.2-5'],
  'A resumed session may repeat acknowledged messages, and set DUP on new ones.': ['3.3.1-3 4.3.2-1', '3.3.1-3 4.3.2-2 4.4.0-1'],
  'An unacknowledged message is not repeated once its subscription is gone or has QoS 0.': ['3.10.4-3 4.4.0-1', '3.10.4-3 4.4.0-1'],
  'An unacknowledged message is not repeated once it has expired.': ['', '4.4.0-1'],
  'Identical filters that are subscribed at once may share one copy of their retained messages.': ['3.8.4-3..4', '3.8.4-4..5'],
  'A live message from the HTTP API never has RETAIN set.': ['', '3.3.1-13'],
  'A will is published if the next CONNECT overtakes the DISCONNECT.': ['3.14.4-3', '3.14.4-3'],
  'A Maximum Packet Size below 5 is refused with a CONNACK of 5 bytes.': ['', '3.1.2-24'],
};

/** The single numbers of a list, in which 1.5.3-1..3 stands for three. */
function expand(list) {
  return (list.match(/\S+/g) ?? []).flatMap((range) => {
    const [section, first, last = first] = range.split(/-|\.\./);
    return Array.from({ length: last - first + 1 }, (_, i) => `${section}-${Number(first) + i}`);
  });
}

/** The numbers that the tests name for each standard, in the pairs of arguments that conforms() takes. */
function namedByTests() {
  const PAIR = /(null|'(?:MQTT-[^']*)?'),\s+(null|'(?:MQTT-[^']*)?')/g;
  const folder = new URL('.', import.meta.url);
  const named = [[], []];
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.mjs') && !import.meta.url.endsWith(`/${name}`))) {
    const rest = readFileSync(new URL(file, folder), 'utf8').replace(PAIR, (_, ...lists) => {
      for (const [i, numbers] of named.entries()) numbers.push(...(lists[i].match(/(?<=MQTT-)[^ ']+/g) ?? []));
      return '';
    });
    assert.equal(rest.match(/'MQTT-\d.*/)?.[0], undefined, `${file} names a statement, but not its standard`);
  }
  return named;
}

for (const [i, standard] of ['3.1.1', '5'].entries())
  test(`each statement of MQTT ${standard} is tested, binds only clients, or is left out`, () => {
    const column = (table) => Object.values(table).flatMap((row) => expand(row[i]));
    const all = expand(ALL[i]);
    const [tested, clients, leftOut] = [[...new Set(namedByTests()[i])], expand(CLIENTS[i]), column(LEFT_OUT)];
    const listed = [...tested, ...clients, ...leftOut];
    assert.deepEqual(listed.filter((number) => !all.includes(number)), [], 'the standard has no such statements');
    assert.deepEqual(all.filter((number) => !listed.includes(number)), [], 'these need a test, or a place in a list');
    assert.deepEqual(listed.filter((number, at) => listed.indexOf(number) < at), [], 'these are accounted for twice');
    const excepted = [...new Set(column(EXCEPTIONS))];
    assert.deepEqual(excepted.filter((number) => !tested.includes(number)), [], 'these have an exception, but no test');
    console.log(`MQTT ${standard} has ${all.length} statements: ${tested.length} tested (${excepted.length} with an exception), ` +
      `${clients.length} only for clients, ${leftOut.length} left out`);
  });
