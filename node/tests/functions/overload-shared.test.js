'use strict';
// One node with more calls for a shared worker than it can hold.

const test = require('node:test');
const assert = require('node:assert/strict');

const ORIGIN = 'https://shop.example';
const REQUESTS_MAX = 512;
require('../js/own-cluster')({ portOffset: 490, count: 1, env: { YUNBASE_CONCURRENT_REQUESTS_MAX: String(REQUESTS_MAX) } });
const { call, cli, db, deploy, nextNode, pause } = require('./harness');
const { newUser } = require('./callers');

const HOLDS = `const db = require('@cloudbase/node-sdk').init().database();
let released;
async function poll() {
  while ((await db.collection('flags').get()).data.length === 0) await new Promise((resolve) => setTimeout(resolve, 200));
}
exports.main = async ({ n }) => {
  if (n !== undefined) await (released ??= poll());
  return n ?? null;
};`;

test('a full queue refuses further calls, leaves room for other requests, and is then served', async () => {
  cli('policy', 'set', 'shared_workers=true');
  await db().createCollection('flags');
  deploy({ holds: { source: HOLDS, timeout: 60, concurrency: 50 } });
  const { token } = await newUser();
  await call('holds', {}, { token });

  const [calls, refusals] = [[], []];
  while (calls.length < REQUESTS_MAX + 50) {
    const n = calls.length;
    calls.push(call('holds', { n }, { token }).then((result) => assert.equal(result, n), (error) => refusals.push(error)));
    await pause(2);
  }
  const event = { action: 'functions.invokeFunction', function_name: 'holds', access_token: token };
  for (const [route, headers, status, code] of [
    ['/v1/functions/holds', {}, 429, 'FUNCTION_EXCEED_RESOURCE_LIMIT'],
    ['/v1/functions/holds', { 'idempotency-key': 'k', 'x-yunbase-attempt': '2' }, 429, 'EXCEED_CONCURRENT_REQUEST_LIMIT'],
    ['/web', {}, 200, 'EXCEED_CONCURRENT_REQUEST_LIMIT'],
  ]) {
    const response = await fetch(nextNode() + route, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, origin: ORIGIN, ...headers },
      body: JSON.stringify({ ...event, padding: 'x'.repeat(200_000) }),
    });
    assert.deepEqual([response.status, (await response.json()).code], [status, code]);
    assert.deepEqual(['retry-after', 'access-control-allow-origin', 'connection'].map((name) => response.headers.get(name)), ['2', ORIGIN, null]);
  }
  await db().collection('flags').add({});
  await Promise.all(calls);
  assert.deepEqual([...new Set(refusals.map(({ code }) => code))], ['FUNCTION_EXCEED_RESOURCE_LIMIT']);
  assert.ok(refusals.length < REQUESTS_MAX / 2, `${refusals.length} were refused`);
  assert.ok(refusals.some(({ message }) => /has not started/.test(message)), 'some are refused before the session is checked');
  assert.equal(await call('holds', { n: 1 }, { token }), 1);
  assert.match(await (await fetch(`${nextNode()}/metrics`)).text(), /overload_refusals_total\{bottleneck="function"\} [1-9]/);
  assert.throws(() => cli('doctor', '-o', 'json'), (error) => /function_overloaded/.test(error.stdout + error.message));
});
