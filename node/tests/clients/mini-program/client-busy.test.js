'use strict';
// Function calls that a node refuses for lack of capacity, simulated by a proxy, and the failures that must not be retried.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const vm = require('node:vm');
const { retry } = require('../../lib/wait');
const { cli, createEnv, deploy, fails, launch, urls } = require('./client-harness');
const { createProxy } = require('./client-proxy');

const NO_WORKER = 'FUNCTION_EXCEED_RESOURCE_LIMIT';
const TOO_MANY = 'EXCEED_CONCURRENT_REQUEST_LIMIT';

before(async () => {
  await createEnv();
  await deploy({
    one: 'async () => 1',
    two: 'async () => 2',
    throws: `async () => { throw Object.assign(new Error('refused'), { code: '${NO_WORKER}' }) }`,
    endless: "async () => { const cloud = require('wx-server-sdk'); cloud.init(); return cloud.callFunction({ name: 'endless' }) }",
  }, { concurrency: 16, timeout: 50 });
});

/** Starts a signed-in app whose pauses are recorded and end at once. */
async function start(count = 1) {
  const proxies = await Promise.all(Array.from({ length: count }, () => createProxy(urls[0])));
  const app = launch({ install: { urls: proxies.map((proxy) => proxy.url) } });
  await app.cloud.callFunction({ name: 'one' });
  const [pauses, earlier] = [[], app.wx.phone.requests.length];
  app.globals.setTimeout = (callback, ms) => {
    pauses.push(ms);
    return Number(setTimeout(callback));
  };
  const call = (name = 'one') => app.cloud.callFunction({ name });
  const sent = () => app.wx.phone.requests.slice(earlier).filter(({ url }) => !url.endsWith('/healthz'));
  /** Each request as the number of its key and of its attempt. */
  const attempts = () => {
    const keys = [...new Set(sent().map(({ header }) => header['idempotency-key']))];
    return sent().map(({ header }) => `${keys.indexOf(header['idempotency-key']) + 1}.${header['x-yunbase-attempt']}`);
  };
  return { ...app, proxies, pauses, call, sent, attempts };
}

test('a call that found no worker starts anew at the next address', async () => {
  const { proxies, call, sent, attempts } = await start(2);
  for (const proxy of proxies) proxy.refusals = [NO_WORKER];
  assert.equal((await call()).result, 1);
  assert.deepEqual(attempts(), ['1.1', '2.1', '3.1']);
  assert.deepEqual(sent().map(({ url }) => new URL(url).origin), [0, 1, 0].map((at) => proxies[at].url));
});

test('each pause is random around a mean that doubles, and the third refusal fails the call', async () => {
  const { proxies, globals, pauses, call, sent } = await start();
  proxies[0].refusals = Array(9).fill(TOO_MANY);
  // The idempotency key takes random numbers too, so the fixed ones begin after the first request.
  proxies[0].onRefusal = () => {
    proxies[0].onRefusal = undefined;
    vm.runInContext('{ const parts = [0, 0.75]; Math.random = () => parts.shift() ?? 0.5; }', globals);
  };
  await fails(call(), -501004);
  assert.deepEqual(pauses, [1000, 5000]);
  assert.equal(sent().length, 3);
});

test('a refused call is not retried after its 60 seconds', async () => {
  const { proxies, advance, pauses, call, sent } = await start();
  Object.assign(proxies[0], { refusals: [NO_WORKER], onRefusal: () => advance(60000) });
  await fails(call(), -501004);
  assert.deepEqual([sent().length, pauses], [1, []]);
});

test('a call fails at once if the node asks for a long pause, and the next one tries another address', async () => {
  const { proxies, pauses, call, sent } = await start(2);
  Object.assign(proxies[0], { refusals: [NO_WORKER, NO_WORKER], retryAfterS: 30 });
  await fails(call(), -501004);
  assert.equal((await call()).result, 1);
  assert.deepEqual([sent().length, pauses], [2, []]);
});

test('after a refusal, such calls fail without a request until the pause has ended', async () => {
  for (const [overload, other] of [['function=600', 2], ['node=600', -501004]]) {
    const { proxies, advance, call, sent } = await start();
    Object.assign(proxies[0], { refusals: [NO_WORKER], retryAfterS: 30, overload });
    await fails(call(), -501004);
    for (let count = 0; count < 10; count++) await fails(call(), -501004, /was not sent/);
    assert.equal(sent().length, 1);
    assert.equal(await call('two').then(({ result }) => result, ({ errCode }) => errCode), other);
    advance(900_000);
    assert.equal((await call()).result, 1);
  }
});

test('a refusal with a pause of zero withholds no call', async () => {
  const { proxies, call } = await start();
  Object.assign(proxies[0], { refusals: [NO_WORKER], retryAfterS: 30, overload: 'node=0' });
  await fails(call(), -501004);
  assert.equal((await call()).result, 1);
});

test('a remembered refusal stops neither a granted retry nor a call to another address', async () => {
  const single = await start();
  Object.assign(single.proxies[0], { refusals: [NO_WORKER], overload: 'node=600' });
  assert.equal((await single.call()).result, 1);

  const { proxies, advance, call, attempts } = await start(2);
  Object.assign(proxies[0], { refusals: [NO_WORKER], retryAfterS: 30, overload: 'node=6000' });
  Object.assign(proxies[1], { refusals: [NO_WORKER], retryAfterS: 30, overload: 'node=1' });
  await fails(call(), -501004);
  await fails(call(), -501004);
  advance(1500);
  assert.equal((await call()).result, 1);
  assert.deepEqual(attempts(), ['1.1', '2.1', '3.1']);
});

test('a refused query pauses as long as a refused call, and is repeated only twice', async () => {
  const { cloud, proxies, pauses, sent } = await start();
  Object.assign(proxies[0], { refusals: Array(9).fill(TOO_MANY), overload: 'node=2' });
  await fails(cloud.database().collection('goods').get(), -501004);
  assert.deepEqual([sent().length, pauses.filter((ms) => ms >= 1000).length], [3, 2]);
});

test('a call keeps its key once an attempt may have run', async () => {
  const lost = await start(2);
  lost.proxies[0].lose = /one/;
  lost.proxies[1].refusals = [NO_WORKER];
  await lost.call();
  assert.deepEqual(lost.attempts(), ['1.1', '1.2', '1.3']);

  // A node also answers with this code when it has no room for the result.
  const unsent = await start();
  unsent.proxies[0].refusals = [TOO_MANY, NO_WORKER];
  await unsent.call();
  assert.deepEqual(unsent.attempts(), ['1.1', '1.2', '1.3']);
});

test('a function that fails, also at the limit on depth, is not called again', async () => {
  const { call, attempts } = await start();
  await fails(call('throws'), -504002, /refused/);
  await fails(call('endless'), -504002, /depth reached the limit/);
  assert.deepEqual(attempts(), ['1.1', '2.1']);
});

test('a call over a quota is not retried', async () => {
  const { call, pauses } = await start();
  for (const quota of ['user.requests_per_minute', 'user.calls_per_day']) {
    await cli('policy', 'set', `${quota}=1`);
    await retry(() => fails(call(), -501003, new RegExp(quota)));
    await cli('policy', 'unset', quota);
  }
  assert.deepEqual(pauses, []);
});
