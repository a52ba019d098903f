// Every command that changes something has the exit status 75 if its request may have arrived, and no peer has
// confirmed it. The server is a mock, because a real proxy cannot be told when to fail.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { dunlin } from '../lib/env.mjs';
import { run, story } from '../lib/peers.mjs';
import { until } from '../lib/wait.mjs';

const REFUSAL = { error: { code: 107, message: 'bad request', detail: 'not today' } };
const report = (clients) => ({ ready: true, clients });
const STATUS = { name: 'n1', health: {}, voters: [{ name: 'n1', report: report(100) }, { name: 'n2', report: report(0) }] };

/** Gives the API calls the @replies in turn, and then the last one for ever. Each is a status, a body or 'close'. */
async function startMock(t, replies) {
  const mock = { calls: 0 };
  const server = createServer((req, res) => req.resume().on('end', () => {
    if (req.method === 'GET') return res.end(JSON.stringify(STATUS));
    const reply = replies[Math.min(mock.calls++, replies.length - 1)];
    if (reply === 'close') return req.socket.destroy();
    if (typeof reply === 'object') return res.end(JSON.stringify(reply));
    return res.writeHead(reply).end('<html>a page of the proxy</html>');
  }));
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  mock.url = `http://127.0.0.1:${server.address().port}`;
  return mock;
}

let lastStart = Promise.resolve();

async function expectStatus(t, command, replies, status) {
  const mock = await startMock(t, replies);
  // Starting a process blocks this one, so the mocks get a turn between two starts.
  await (lastStart = lastStart.then(() => new Promise(setImmediate)));
  const it = run(dunlin, [...command.split(' '), '--server', mock.url]);
  await until(`dunlin ${command} ends`, 120_000, () => it.status !== undefined);
  const label = `dunlin ${command} after ${JSON.stringify(replies)}: ${it.stderr}`;
  assert.ok(mock.calls >= replies.length, label);
  assert.equal(it.status, status, label);
  return { stderr: it.stderr, label };
}

// Each command has its released status for HTTP 503, which says that nothing was done.
const CHANGING = {
  'pub news 1': 1,
  'disconnect --user alice': 69,
  'sessions remove --client kitchen': 69,
  'sessions remove --user sensors --offline-for 1h': 69,
  'values remove --channel @t:a': 69,
  'drain n1 --force': 75,
  'drain n1 --undo': 75,
  rebalance: 75,
  'voters add n4': 1,
  'voters cancel': 1,
  'voters forget n3': 1,
  'cluster upgrade': 1,
};

story('a change that may have arrived has an unknown outcome, whatever follows', async (t) => {
  await Promise.all(Object.entries(CHANGING).flatMap(([command, afterBusy]) => [
    expectStatus(t, command, [401], 1),
    expectStatus(t, command, [REFUSAL], 1),
    expectStatus(t, command, [503], afterBusy),
    ...[['close'], [502], [504], [504, 503], [504, 401], ['close', REFUSAL]].map(async (replies) => {
      const { stderr, label } = await expectStatus(t, command, replies, 75);
      assert.match(stderr, /outcome unknown/, label);
      assert.doesNotMatch(stderr, /did not forget|not published/, label);
    }),
  ]));
});

story('a confirmation ends the doubt, and a question leaves none', async (t) => {
  const questions = ['history news', 'voters add n4 --dry-run', 'values remove --channel @t:a --dry-run'];
  await Promise.all([
    ...['pub news 1', 'disconnect --user alice', 'voters forget n3', 'cluster upgrade'].map((command) =>
      expectStatus(t, command, [504, { result: { done: true } }], 0)),
    ...questions.flatMap((command) => [expectStatus(t, command, ['close'], 69), expectStatus(t, command, [504], 1)]),
  ]);
});
