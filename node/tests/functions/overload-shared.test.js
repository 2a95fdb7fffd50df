'use strict';
// One node with more calls for a shared worker than it can hold.

const test = require('node:test');
const assert = require('node:assert/strict');

const ORIGIN = 'https://shop.example';
const REQUESTS_MAX = 512;
require('../clients/js/own-cluster')({ portOffset: 490, count: 1, env: { YUNBASE_CONCURRENT_REQUESTS_MAX: String(REQUESTS_MAX), YUNBASE_FUNCTIONS_WORKERS_MAX: '4' } });
const { call, cli, cliAside, db, deploy, nextNode, pause } = require('./harness');
const { newUser } = require('./callers');
const { until } = require('../lib/wait');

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
    const advice = ['retry-after', 'access-control-allow-origin', 'connection'].map((name) => response.headers.get(name));
    // The node has served too little to grant a retry, except of a call that may have run.
    assert.deepEqual(advice, [headers['x-yunbase-attempt'] ? '2' : '30', ORIGIN, null]);
    assert.match(response.headers.get('x-yunbase-overload'), /^function=[24]$/);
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

const CONNECTS = `const [net, { once }] = [require('net'), require('events')];
const server = net.createServer((peer) => peer.pipe(peer)).listen(0, '127.0.0.1').unref();
const listening = once(server, 'listening');
let socket;
exports.main = async () => {
  await listening;
  socket ??= net.connect(server.address().port, '127.0.0.1');
  socket.write('ping');
  await once(socket, 'data');
};`;
const STARTS = `const app = require('@cloudbase/node-sdk').init();
exports.main = async () => { app.callFunction({ name: 'slow' }).catch(() => {}); };`;
const SLOW = 'exports.main = () => new Promise((resolve) => setTimeout(resolve, 58_000));';

/** Calls a function until both its queue and the gateway have refused a call for `cause`. Returns those messages and the findings of `doctor`. */
async function overload(name, cause) {
  const [{ token }, stop, messages] = [await newUser(), new AbortController(), new Map()];
  await call(name, {}, { token });
  const send = async () => {
    const headers = { authorization: `Bearer ${token}` };
    const response = await fetch(`${nextNode()}/v1/functions/${name}`, { method: 'POST', headers, signal: AbortSignal.any([stop.signal]) });
    const text = await response.text();
    if (response.status === 429 && cause.test(text)) messages.set(/has not started/.test(text), text);
  };
  await until(() => {
    for (let count = 0; count < 20; count++) send().catch(() => {});
    return messages.size === 2;
  }).finally(() => stop.abort());
  const { stdout } = await cliAside('doctor', '-o', 'json').catch((failure) => failure);
  const about = (wanted) => JSON.parse(stdout).filter(({ subject }) => subject === wanted).map(({ check, fix }) => `${check}: ${fix}`).join('\n');
  return { messages: [...messages.values()], about, stdout };
}

test('a refusal and doctor name an open connection, and no setting that is on', async () => {
  cli('policy', 'set', 'shared_workers=true');
  deploy({ connects: { source: CONNECTS, timeout: 60 } });
  const { messages, about, stdout } = await overload('connects', /a connection.*callbackWaitsForEmptyEventLoop = false/);
  assert.match(about('connects'), /^held_by_connection: .*callbackWaitsForEmptyEventLoop = false.*$/);
  assert.doesNotMatch(messages.join() + stdout, /shared_workers/);
});

test('a refusal and doctor name work that was not awaited, and shared workers', async () => {
  cli('policy', 'set', 'shared_workers=false');
  deploy({ starts: { source: STARTS, timeout: 60 }, slow: { source: SLOW, timeout: 60, concurrency: 50 } });
  const { about } = await overload('starts', /did not await.*`shared_workers`/);
  assert.match(about('starts'), /^held_by_work: .*$/);
  assert.match(about('shared_workers'), /^capacity_setting_off: .*shared_workers=true/);
});
