// /api/openapi.json is true: it has every method, and Schemathesis finds no answer that contradicts it.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { startBackend } from '../lib/backend.mjs';
import { atEdge, pick } from '../lib/env.mjs';
import { request } from '../lib/http.mjs';
import { startMqtt } from '../lib/mqtt.mjs';
import { run, scratchDir, story } from '../lib/peers.mjs';
import { connected } from '../lib/raw.mjs';

const KEY = 'the key of the API';
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const backend = await startBackend(({ body }) => ({ result: { data: body.method } }));
const { peers: [peer] } = await startMqtt({ peers: 1, dev: true, config: {}, extra: ['--set', `api.key=${KEY}`, '--set', `backend.rpc_url=${backend.url}`] });
const url = `${peer.url}/api/openapi.json`;

story('it has every method, each with an example that works', async () => {
  const operations = Object.entries((await request(url)).json().paths).map(([path, { post }]) => ({ path, ...post }));
  const table = readFileSync(here('../../../transport/protocol/api/api_method.c'), 'utf8').matchAll(/\{"(\w+)", (?:api_)?\1,/g);
  assert.deepEqual(operations.map(({ operationId }) => operationId).sort(), ['batch', 'commands', ...[...table].map(([, name]) => name)].sort());
  for (const { path, operationId, requestBody } of operations) {
    const body = JSON.stringify(requestBody.content['application/json'].example);
    const res = await request(peer.url + path, { method: 'POST', body, headers: { 'X-API-Key': KEY } });
    assert.equal(res.json().error?.code, { voters_forget: 107, ...(atEdge && { sessions: 108, sessions_usage: 108 }) }[operationId], operationId);
  }
});

story('random requests get the answers that it describes', async () => {
  await (await connected(peer)).ask({ subscribe: { channel: 'news' } }); // so that lists have entries
  const checks = 'not_a_server_error,content_type_conformance,response_schema_conformance,ignored_auth';
  const words = ['run', url, '-H', `X-API-Key: ${KEY}`, '--checks', checks, '--phases', 'examples,fuzzing'];
  words.push('--max-examples', `${pick(20, 20, 60, 500)}`, '--generation-deterministic', '--suppress-health-check', 'all');
  const { status, stdout, stderr } = await run(here('../../../build/sdk/python/bin/schemathesis'), words, { cwd: scratchDir() }).exited;
  console.log(stdout.slice(-600));
  assert.equal(status, 0, stdout + stderr);
});
