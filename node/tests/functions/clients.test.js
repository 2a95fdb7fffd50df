'use strict';
// Every official package calls functions, and functions are told who calls.

const test = require('node:test');
const assert = require('node:assert/strict');
const { inspect } = require('node:util');
const { call, deploy, deployWithoutPackages, dev, failure, isLatest, newFunction, newName, packages, sdk, options, together } = require('./harness');
const { newUser, newWechatUser, pages, servers } = require('./callers');

const [echo, who, many] = [newFunction(), newFunction(), newFunction()];
/** Looks twice, as code does that asks for its user late. */
const WHO = `
  const now = () => process.env.TCB_UUID
  exports.main = async ({ n }) => {
    const first = now()
    await new Promise((resolve) => setTimeout(resolve, n % 3))
    return { n, first, second: now() }
  }`;

test.before(() => {
  deployWithoutPackages('login', 'refund', 'total');
  deploy({ [echo]: 'exports.main = async (event) => event', [who]: WHO, [many]: { source: WHO, concurrency: 20 } });
});

/** Whatever a package says of a failure, in one text. */
const said = (error) => inspect(error, { depth: 5 });

const VALUES = { text: '你好 "\\\u2028', n: -1.5, big: 2 ** 40, list: [null, true, { $inc: 1 }], none: null, deep: { a: { b: [] } } };

for (const [name, callFunction] of Object.entries(servers)) {
  test(`${name}: FN01 FN02: values go there and back, and failures say what the function said`, async () => {
    // node-sdk 4 adds this member to every body that it signs.
    const added = name === '@cloudbase/node-sdk 4' ? { envName: dev.env } : {};
    assert.deepEqual(await callFunction(echo, VALUES), { ...VALUES, ...added });
    assert.deepEqual(await callFunction(echo), added);
    assert.equal((await callFunction(echo, { env: 'of the app' })).env, 'of the app');
    assert.deepEqual(await callFunction('total', { prices: [1, 2.5] }), { total: 3.5 });
    assert.match(said(await failure(callFunction('refund', { orderId: 'A7' }))), /order A7 cannot be refunded/);
    assert.match(said(await failure(callFunction('total', { prices: 1 }))), /prices must be an array/);
    assert.match(said(await failure(callFunction('no-such-function', {}))), /no-such-function|FUNCTION_NOT_FOUND/);
  });
}

for (const [name, signedIn] of Object.entries(pages)) {
  test(`${name}: FN01 FN02 FN03: users call through every node, and the function knows them`, async () => {
    const [user, follower] = await Promise.all([newUser(), newWechatUser()]);
    for (const node of dev.http) {
      const callFunction = await signedIn(user.token, node);
      assert.deepEqual(await callFunction(echo, VALUES), VALUES);
      assert.deepEqual(await callFunction(who, { n: 1 }), { n: 1, first: user.uid, second: user.uid });
    }
    const login = await (await signedIn(follower.token))('login', { openid: 'forged', userInfo: { openId: 'forged' } });
    const { openid, appid, unionid } = follower;
    assert.deepEqual({ openid: login.openid, appid: login.appid, unionid: login.unionid, env: login.env }, { openid, appid, unionid, env: dev.env });
    assert.deepEqual(login.event, { openid: 'forged', userInfo: { appId: appid, openId: openid } });
    const callFunction = await signedIn(user.token);
    assert.match(said(await failure(callFunction('refund', { orderId: 'B8' }))), /order B8 cannot be refunded/);
    assert.match(said(await failure(callFunction('no-such-function', {}))), /FUNCTION_NOT_FOUND|FUNCTIONS_EXECUTE_FAIL/);
  });
}

test('FN02: each package has its code for a failure', async () => {
  const thrown = await failure(sdk.init(options()).callFunction({ name: 'refund', data: { orderId: 1 } }));
  assert.equal(thrown.code, isLatest ? 'FUNCTION_INVOCATION_FAILED' : 'FUNCTIONS_EXECUTE_FAIL');
  assert.ok(thrown.requestId);
  const cloud = packages('wx-server-sdk-3');
  cloud.init(options());
  const mapped = await failure(cloud.callFunction({ name: 'refund', data: { orderId: 1 } }));
  assert.equal(mapped.errCode, -504002);
  const plain = await failure(call('refund', { orderId: 1 }));
  assert.deepEqual([plain.code, plain.status], ['FUNCTION_INVOCATION_FAILED', 500]);
  const missing = await failure(call('no-such-function'));
  assert.deepEqual([missing.code, missing.status], ['FUNCTION_NOT_FOUND', 404]);
  const version = await failure(call(echo, {}, { headers: { 'x-qualifier': '99' } }));
  assert.deepEqual([version.code, version.status], ['FUNCTION_QUALIFIER_NOT_FOUND', 404]);
  const nobody = await failure(call(echo, {}, { token: 'nobody' }));
  assert.equal(nobody.status, 401);
});

test('FN03: an administrator is nobody to a function', async () => {
  const { openid, unionid } = await call('login', {});
  assert.ok(!openid && !unionid);
  assert.ok(!(await call(who, { n: 0 })).first);
});

test('FN03: two users at once are never taken for each other', async () => {
  const users = await Promise.all([newUser(), newUser()]);
  const calls = process.env.YUNBASE_TEST_FULL ? 1000 : 100;
  // One call at a time in a process, and twenty.
  for (const [name, count] of [[who, calls], [many, 2 * calls]]) {
    await together(count, 24, async (n) => {
      const { uid, token } = users[n % 2];
      assert.deepEqual(await call(name, { n }, { token }), { n, first: uid, second: uid });
    });
  }
});

test('FN03: an idempotency key leads nobody to the result of another', async () => {
  const users = await Promise.all([newUser(), newUser()]);
  const headers = { 'idempotency-key': newName() };
  // The last one is the administrator.
  const tokens = [...users.map((user) => user.token), undefined];
  for (const again of [false, true]) {
    for (const [n, token] of tokens.entries()) {
      const { n: seen, first } = await call(who, { n: again ? 'again' : n }, { token, headers });
      assert.deepEqual([seen, first], [n, users[n]?.uid]);
    }
  }
});
