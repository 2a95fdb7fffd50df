'use strict';
// Who reaches which function under the production preset, and what a function and its traces get to see.

const assert = require('node:assert/strict');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { startStandIn } = require('../wechat/stand-in');

const PORT = 23500;
const APPID = 'wx00000000000001';
const url = `http://127.0.0.1:${PORT + 10}`;
const cluster = new Cluster(PORT, url, { public_url: url });
const KEY = `${cluster.secretId}.${cluster.secretKey}`;
const ECHO = 'exports.main = async (event) => event';
const pathsOf = (name) => [{ type: 'http', path: `/${name}/open` }, { type: 'http', path: `/${name}/member`, auth: true }];
const ORDERING = `const cloud = require('wx-server-sdk');
  cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
  exports.main = async ({ order }) => order ? cloud.cloudPay.unifiedOrder(order) : 'called'`;
/** Passes its event on, or writes a notice itself, as for a payment from a balance. */
const RELAY = `exports.main = async (event) => {
  const { to, own, ...data } = event.body ? JSON.parse(event.body) : event;
  const called = require('@cloudbase/node-sdk').init().callFunction({ name: to, data: own ? { resultCode: 'SUCCESS', outTradeNo: own, nonceStr: 'n'.repeat(32) } : data });
  return { outcome: await called.then(({ result }) => result, ({ code }) => code) };
}`;
/** Writes a notice, and sends it without the SDK. */
const UNMARKED = `exports.main = async () => {
  const { TCB_CONTEXT_CNFG, TENCENTCLOUD_SECRETID: id, TENCENTCLOUD_SECRETKEY: secret } = process.env;
  const headers = { authorization: 'Bearer ' + id + '.' + secret, 'content-type': 'application/json' };
  const body = JSON.stringify({ resultCode: 'SUCCESS', outTradeNo: 'no-1' });
  return (await fetch(new URL('/v1/functions/paid?env=prod', JSON.parse(TCB_CONTEXT_CNFG).URL), { method: 'POST', headers, body })).status;
}`;
const passingTo = (name) => `exports.main = async (event) => {
  const called = require('@cloudbase/node-sdk').init().callFunction({ name: '${name}', data: event.body ? JSON.parse(event.body) : event });
  return { errcode: 0, outcome: await called.then(() => 'served', ({ code }) => code), order: event.outTradeNo };
}`;
const CLOSE_ORDER = "require('@cloudbase/node-sdk').init().database().collection('orders').where({ no: event.outTradeNo, state: 'open' }).update({ state: 'closed' })";
const NOTICE = { resultCode: 'SUCCESS', outTradeNo: 'no-1', nonceStr: 'a'.repeat(32) };
const REPOSITORY = ['--repo', path.join(scratch, 'backups'), '--password-file', write('password', 'a long password 1'), '--env', 'prod'];

const payments = {};
let wechat, ann, visitor;

async function post(route, token, body = {}, headers = {}) {
  const own = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(url + route, { method: 'POST', headers: { ...own, ...headers }, body: JSON.stringify(body) });
  return { status: response.status, body: await response.json() };
}
const call = (name, ...rest) => post(`/v1/functions/${name}?env=prod`, ...rest);
const auth = async (route, body, token) => (await post(`/auth/v1/${route}?client_id=prod`, token, body)).body;
const invoke = async (token, members) => (await post('/web?env=prod', undefined,
  { action: 'functions.invokeFunction', env: 'prod', access_token: token, request_data: '{}', ...members })).body;

async function signIn(openid) {
  const { provider_token } = await auth('provider/token', { provider_id: APPID, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid: APPID } });
  return (await auth('signin/with/provider', { provider_token })).access_token;
}

/** Runs a command that must succeed, and returns its warnings. */
async function warningsOf(...words) {
  const { status, stderr } = await cluster.attempt(words);
  assert.equal(status, 0, stderr);
  return stderr;
}

async function placeOrder(functionName) {
  const order = { body: 'tea', outTradeNo: `no-${functionName}`, totalFee: 990, spbillCreateIp: '127.0.0.1', envId: 'prod', functionName };
  const { body } = await call('checkout', ann, { order });
  assert.equal(body.resultCode, 'SUCCESS');
  payments[functionName] = body.payment;
}

async function openFunctions() {
  const findings = JSON.parse((await cluster.attempt(['doctor', '-o', 'json'])).stdout);
  return findings.filter(({ env, check }) => env === 'prod' && /_open$|^functions_/.test(check)).map(({ check, subject }) => `${check} ${subject}`).sort();
}

const serverOf = (version) => `require('http').createServer((request, response) => response.end(JSON.stringify({ version: ${version}, headers: request.headers }))).listen(9000)`;

before(async () => {
  wechat = await startStandIn({ apps: { [APPID]: 'secret' } });
  await cluster.bootstrap();
  write('functions/server/scf_bootstrap', '#!/bin/bash\nnode index.js\n');
  await cluster.deploy({
    coupon: { source: 'exports.main = async () => 1' },
    server: { source: serverOf(1), triggers: pathsOf('server') },
    page: { source: ECHO, triggers: pathsOf('page') },
    counter: { source: 'let runs = 0; exports.main = async ({ who }) => [who, ++runs]' },
    sender: { source: 'exports.main = async (event) => { if (event.code) throw new Error(JSON.stringify(event)); }' },
    receiver: { source: ECHO },
    paid: { source: ECHO },
    checkout: { source: ORDERING },
    byNumber: { source: 'exports.main = async ({ outTradeNo }) => ({ errcode: 0 })' },
    bySource: { source: "exports.main = async () => process.env.TCB_SOURCE === 'wx_paycallback' ? 'paid' : 'listed'" },
    byStatus: { source: "exports.main = async (event) => event.resultCode === 'SUCCESS' ? 'paid' : event.action === 'list' ? 'listed' : " + CLOSE_ORDER, triggers: pathsOf('byStatus') },
    support: { source: "exports.main = async (event) => event.MsgType === 'text' ? 'stored' : event.action === 'list' && 'listed'" },
    lookup: { source: 'exports.main = async ({ outTradeNo }) => outTradeNo' },
    relay: { source: RELAY, triggers: pathsOf('relay') },
    hook: { source: passingTo('paid'), triggers: pathsOf('hook') },
    handing: { source: passingTo('settle') },
    settle: { source: `exports.main = async (event) => event.now ? ${CLOSE_ORDER} : 'later'` },
    unmarked: { source: UNMARKED },
    orders: { source: "exports.main = async () => require('wx-server-sdk').getWXContext().OPENID" },
  });
  await cluster.deploy({ coupon: { source: 'exports.main = async () => 2' }, server: { source: serverOf(2), triggers: pathsOf('server') } });
  await cluster.cli('auth', 'wechat', 'set', APPID, '--secret-file', write('secret', 'secret'), '--base-url', wechat.url);
  await cluster.cli('policy', 'set', ...['coupon', 'server', 'page', 'counter', 'relay'].map((name) => `invoke.${name}=true`));
  visitor = JSON.parse(await cluster.cli('key', 'create', '--publishable', '--env', 'prod', '-o', 'json')).key;
  ann = await signIn('o-ann');
});
after(() => wechat.close());

test('users and visitors get only the live version', async () => {
  for (const route of ['/v1/functions/coupon', '/v1/functions/server?webfn=true', '/v1/cloudrun/server/']) {
    const outcome = async (token, qualifier) => {
      const { status, body } = await post(route, token, {}, { 'x-qualifier': qualifier });
      return status === 200 ? body.version ?? body : `${status} ${body.code}`;
    };
    for (const token of [ann, visitor]) {
      const outcomes = await Promise.all(['1', '99', '2', '$LATEST'].map((qualifier) => outcome(token, qualifier)));
      assert.deepEqual(outcomes, ['403 PERMISSION_DENIED', '403 PERMISSION_DENIED', 2, 2], route);
    }
    assert.equal(await outcome(KEY, '1'), 1, route);
  }
  assert.equal((await invoke(ann, { function_name: 'coupon', qualifier: '1' })).code, 'PERMISSION_DENIED');
});

test('a publishable key does not pass `auth`', async () => {
  const statuses = (route) => Promise.all([undefined, visitor, ann, KEY].map(async (token) => (await post(route, token)).status));
  for (const name of ['page', 'server']) {
    assert.deepEqual(await statuses(`/http/prod/${name}/member`), [401, 401, 200, 200]);
    assert.deepEqual(await statuses(`/http/prod/${name}/open`), [200, 200, 200, 200]);
  }
  assert.equal((await post('/http/prod/page/member', undefined, {}, { 'x-yunbase-authorization': `Bearer ${visitor}` })).status, 401);
  for (const route of ['/v1/functions/server/server/member/a?webfn=true', '/v1/cloudrun/server/server/member']) {
    assert.deepEqual(await statuses(route), [401, 401, 200, 200]);
  }
  assert.deepEqual(await statuses('/v1/cloudrun/server/server/open'), [401, 200, 200, 200]);
});

test('every entry refuses a user who has signed out', async () => {
  const bob = await signIn('o-bob');
  const routes = ['/v1/functions/coupon', '/v1/functions/server?webfn=true', '/v1/cloudrun/server/', '/http/prod/page/member', '/http/prod/server/member'];
  const outcomes = () => Promise.all([...routes.map(async (route) => (await post(route, bob)).status), invoke(bob, { function_name: 'coupon' }).then(({ code }) => code)]);
  assert.deepEqual(await outcomes(), [200, 200, 200, 200, 200, undefined]);
  await auth('user/signout', {}, bob);
  assert.deepEqual(await outcomes(), [401, 401, 401, 401, 401, 'INVALID_ACCESS_TOKEN']);
});

test('a secret key never reaches a function, and a token of its own does', async () => {
  await cluster.cli('env', 'create', 'other');
  const made = JSON.parse(await cluster.cli('key', 'create', '--env', 'other', '-o', 'json'));
  const otherKey = `${made.secret_id}.${made.secret_key}`;
  assert.equal((await post('/v1/functions/absent?env=other', otherKey)).status, 404);
  const seen = async (route, token, headers) => {
    const { status, body } = await post(route, token, {}, headers);
    assert.equal(status, 200);
    return body.headers.authorization ?? body.multiValueHeaders?.authorization;
  };
  const asAnn = { 'x-yunbase-authorization': `Bearer ${ann}` };
  for (const [route, headers] of [['/http/prod/page/open'], ['/http/prod/server/open'], ['/http/prod/server/member', asAnn], ['/v1/cloudrun/server/', asAnn]]) {
    assert.deepEqual(await Promise.all([KEY, otherKey, 'own.token'].map((token) => seen(route, token, headers))), [undefined, undefined, 'Bearer own.token'], route);
  }
});

test('visitors share a stored outcome only for the same event', async () => {
  const results = [];
  for (const who of ['ann', 'bob', 'ann']) results.push((await call('counter', visitor, { who }, { 'idempotency-key': 'k1' })).body);
  assert.deepEqual(results, [['ann', 1], ['bob', 2], ['ann', 1]]);
});

test('enabling another sign-in method, and doctor, name the open functions that read OPENID', async () => {
  assert.deepEqual(await openFunctions(), []);
  assert.match(await warningsOf('policy', 'set', 'sign_up_by_code=true'), /`orders` reads OPENID.*auth\.loginType == 'WECHAT'/);
  assert.deepEqual(await openFunctions(), ['openid_function_open orders']);
  assert.match(await warningsOf('policy', 'set', 'sign_up_by_code=false', 'sign_up=true'), /`orders` reads OPENID/);
  const { access_token } = await auth('signup', { username: 'carol', password: 'a long password 1' });
  assert.match(await warningsOf('auth', 'ticket-key', 'create'), /`orders` reads OPENID/);

  await cluster.cli('policy', 'set', "invoke_default=auth.loginType == 'WECHAT'");
  assert.deepEqual(await openFunctions(), []);
  // The rules that `migrate` writes.
  assert.deepEqual([(await call('lookup', access_token)).status, (await call('lookup', ann)).status], [403, 200]);
  await cluster.cli('policy', 'set', "invoke.lookup='ANONYMOUS' != auth.loginType");
  assert.deepEqual([(await call('lookup', access_token)).status, (await call('lookup', visitor)).status], [200, 403]);
  await cluster.cli('policy', 'unset', 'invoke_default', 'invoke.lookup');
  await cluster.cli('policy', 'set', "invoke.orders=auth.loginType == 'WECHAT'");
  assert.deepEqual(await openFunctions(), []);
  assert.deepEqual([(await call('orders', access_token)).status, (await call('orders', ann)).body], [403, 'o-ann']);
});

const doctor = async () => {
  const { stdout, stderr } = await cluster.attempt(['doctor', '-o', 'json']);
  return { notes: stderr, named: (name) => JSON.parse(stdout).filter(({ check }) => check === name).map(({ subject }) => subject) };
};
/** Deploys all functions with these lists, and returns the outcome of the command. */
function declare(lists, ...words) {
  const functions = Object.fromEntries(Object.entries(lists).map(([name, callers]) => [name, { callers }]));
  return cluster.attempt(['deploy', path.dirname(write('functions/yunbase.json', JSON.stringify({ functionRoot: '.', policy: { compatibility: '0.6' }, functions }))), ...words]);
}
const LISTS = {
  ...Object.fromEntries(['byNumber', 'handing', 'receiver'].map((name) => [name, ['@wechat']])),
  ...Object.fromEntries(['bySource', 'byStatus', 'checkout', 'support'].map((name) => [name, ['@wechat', '@users']])),
  paid: ['@wechat', 'balance'],
  settle: ['handing'],
  lookup: ['@users'],
};

test('a push route needs a list, and code senders, push handlers and payment callbacks are closed to users', async () => {
  const statuses = (token) => Promise.all(['sender', 'receiver', 'paid', 'checkout'].map(async (name) => (await call(name, token)).status));
  assert.deepEqual(await statuses(ann), [200, 200, 200, 200]);
  assert.equal((await call('paid', ann, NOTICE)).status, 403, 'a notice for a function without a list');
  const setSender = ['auth', 'sender', 'set', 'sms', '--function', 'sender'];
  const setPush = ['auth', 'wechat', 'push', 'set', APPID, '--token-file', write('token', 'token1'), '--aes-key-file', write('aes', 'A'.repeat(43)), '--route', '*=receiver', '--route', 'text=support'];
  await assert.rejects(cluster.cli(...setPush), /"receiver": \{"callers": \["@wechat"\]\}/);
  await cluster.cli('backup', 'create', ...REPOSITORY);
  assert.equal((await declare(LISTS)).status, 0);
  for (const words of [setSender, setPush]) await cluster.cli(...words);
  const merchant = wechat.pay.credentials;
  await cluster.cli('auth', 'wechat', 'pay', 'set', merchant.mchId, '--private-key-file', write('key.pem', merchant.privateKey), '--certificate-serial', merchant.certificateSerial,
    '--api-v3-key-file', write('v3', merchant.apiV3Key), '--public-key-file', write('pub.pem', merchant.publicKey), '--public-key-id', merchant.publicKeyId, '--base-url', wechat.url);
  for (const name of ['paid', 'checkout', 'bySource', 'byStatus', 'byNumber', 'handing']) await placeOrder(name);
  await retry(async () => assert.deepEqual(await statuses(ann), [403, 403, 403, 200]));
  assert.deepEqual(await statuses(KEY), [200, 200, 200, 200]);
  const routed = async (to, token) => (await call('relay', token, { to, outTradeNo: 'no-1' })).body.outcome;
  assert.deepEqual([await routed('paid', ann), await routed('lookup', ann), await routed('paid', KEY)], ['PERMISSION_DENIED', 'no-1', { outTradeNo: 'no-1' }]);
  const closed = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json')).filter((row) => row.closed_as);
  assert.deepEqual(closed.map((row) => `${row.function} ${row.closed_as}`), ['sender code_sender']);
  assert.deepEqual(await openFunctions(), []);

  await cluster.cli('policy', 'set', 'invoke_triggered=true', 'invoke.receiver=true');
  assert.match(await warningsOf(...setSender), /users can call the code sender `sender`/);
  assert.deepEqual(await openFunctions(), ['code_sender_open sender']);
  assert.deepEqual(await statuses(ann), [200, 403, 403, 200], 'no invoke rule widens a list');
  await cluster.cli('policy', 'unset', 'invoke_triggered');
});

test('deploy and doctor warn of a library that loses the caller, unless the concurrency is 1', async () => {
  const folder = path.dirname(write('batching/index.js', "exports.main = () => require('q')()"));
  for (const concurrency of [2, 1]) {
    write('batching/config.json', JSON.stringify({ concurrency }));
    const texts = [await warningsOf('fn', 'deploy', folder), (await cluster.attempt(['doctor', '-o', 'jsonl'])).stdout];
    for (const text of texts) assert.equal(/`batching` can run as the wrong user, because `q`.*`concurrency` to 1/.test(text), concurrency > 1, text);
  }
});

test('the error of a code sender shows no code in its trace or its log', async () => {
  await cluster.cli('policy', 'set', 'sign_up_by_code=true');
  await post('/auth/v1/verification?client_id=prod', undefined, { phone_number: '13800000000' }, { 'x-request-id': 'sends-a-code' });
  for (const words of [['fn', 'logs', 'sender', '--errors'], ['trace', 'sends-a-code']]) {
    await retry(async () => assert.match(await cluster.cli(...words), /code[\\":]+\*{6}/));
    assert.doesNotMatch(await cluster.cli(...words, '-o', 'json'), /code[\\":]+\d{6}/);
  }
});

const calling = (name, data) => `exports.main = async () => {
  const resultCode = 'SUCCESS', userInfo = JSON.parse('{"openId":"o-member"}');
  return require('@cloudbase/node-sdk').init().callFunction({ name: '${name}', data: ${data} }).then(({ result }) => result, ({ message }) => message);
}`;

test('a refusal names the declaration with which the call works', async () => {
  await cluster.deploy({ balance: { source: calling('paid', "{ resultCode, outTradeNo: 'no-1' }") }, member: { source: calling('page', '{ userInfo }') }, list: { source: calling('page', '[1]') } });
  await cluster.cli('policy', 'set', 'callers.paid=@wechat', 'invoke.member=true');
  const parcel = { action: 'return', outTradeNo: 'no-1' };
  assert.equal((await call('bySource', ann, parcel)).body, 'listed');
  for (const forged of [{ returnCode: 'SF123' }, { returnCode: 'SUCCESS' }, { returnCode: 'FAIL' }, { tradeState: 'SUCCESS' }]) {
    assert.match((await call('bySource', ann, { ...parcel, ...forged })).body.message, /list "@users:any-event" among the `callers` of `bySource`/);
  }
  assert.match((await call('balance', ann)).body, /list "balance" among the `callers` of `paid`/);
  assert.deepEqual((await call('member', visitor)).body.userInfo, {});
  const advice = ['"balance" among the `callers` of `paid`', '"member" among the `callers` of `page`', '"@users:any-event" among the `callers` of `bySource`'];
  const before = await doctor();
  assert.deepEqual(advice.filter((text) => before.notes.includes(text)), advice);

  const lists = { paid: LISTS.paid, page: ['@users', 'member'], bySource: ['@wechat', '@users:any-event'], support: ['@wechat', '@users:any-event'] };
  assert.equal((await declare(lists)).status, 0);
  assert.equal((await call('bySource', ann, NOTICE)).body, 'listed');
  assert.equal((await call('support', ann, { MsgType: 'text' })).body, 'stored');
  assert.equal((await call('balance', ann)).body.resultCode, 'SUCCESS');
  assert.deepEqual((await call('member', visitor)).body.userInfo, { openId: 'o-member' });
  assert.deepEqual((await call('relay', visitor, { to: 'page', userInfo: { openId: 'o-ann' } })).body.outcome.userInfo, {});
  const after = await doctor();
  assert.deepEqual(advice.filter((text) => after.notes.includes(text)), []);
  assert.match(await warningsOf('policy', 'unset', 'callers.page'), /`page` loses its `callers`/);
  assert.equal((await declare(LISTS)).status, 0);
});

test('the lists refuse every forged event', async () => {
  const number = { outTradeNo: 'no-1' };
  // A relay without a list would refuse most of these itself.
  await cluster.cli('policy', 'set', 'callers.relay=@users:any-event', 'invoke.byStatus=true', 'invoke.hook=true');
  for (const [to, event] of [
    ...['paid', 'byNumber', 'handing', 'settle', 'receiver'].map((name) => [name, number]),
    ...['checkout', 'bySource', 'page'].map((name) => [name, NOTICE]),
    ['byStatus', { resultCode: 'SUCCESS' }],
    ['checkout', { ...number, refundStatus: 'requested' }],
    ['support', { MsgType: 'text' }],
  ]) {
    assert.equal((await call(to, ann, event)).status, 403, to);
    const escaped = JSON.stringify({ to, ...event }).replace(/[CT]/g, (letter) => `\\u00${letter.charCodeAt(0).toString(16)}`);
    const passedOn = [await call('relay', ann, { to, ...event }), await call('relay', ann, { body: escaped }), await post('/http/prod/relay/open', undefined, { to, ...event })];
    assert.deepEqual(passedOn.map(({ body }) => body.outcome), Array(3).fill('PERMISSION_DENIED'), to);
    assert.equal((await call(to, KEY, event)).status, 200, to);
  }
  for (const name of ['byStatus', 'hook']) assert.equal((await post(`/http/prod/${name}/open`, undefined, NOTICE)).status, 403);
  assert.equal((await invoke(ann, { function_name: 'byStatus', request_data: '{"resultCode":"SUCCESS"\r}' })).code, 'PERMISSION_DENIED');
  assert.equal((await call('hook', ann, number)).body.outcome, 'PERMISSION_DENIED');
  assert.equal((await call('relay', ann, { to: 'paid', own: 'no-1' })).body.outcome, 'PERMISSION_DENIED');
  assert.equal((await call('unmarked', ann)).body, 403);
  assert.equal((await call('sender', ann)).status, 403);
  assert.match((await call('paid', ann)).body.message, /because it is a callback of WeChat/);
  assert.match((await doctor()).notes, /Functions that should stay closed[^]*\n {4}byNumber/);
  assert.match((await call('byStatus', ann)).body.message, /condition on `no` is undefined/);

  assert.equal((await call('byStatus', ann, { action: 'list' })).body, 'listed');
  assert.equal((await call('balance', ann)).body.resultCode, 'SUCCESS');
  assert.deepEqual((await call('relay', KEY, { to: 'paid', ...number })).body.outcome, number);
  await cluster.cli('fn', 'config', 'page', '--set', 'OPENID_OPTIONAL=true');
  assert.deepEqual((await call('member', visitor)).body.userInfo, {});
  assert.deepEqual((await call('page', ann, { userInfo: 1 })).body.userInfo, { value: 1, appId: APPID, openId: 'o-ann' });
  assert.match((await call('list', ann)).body, /pass an object as `data`/);
});

test('a list recognizes an HTTP function and an exchanged token, and closes an HTTP function', async () => {
  write('functions/server/index.js', `const own = {};
    ${UNMARKED.replace('exports', 'own').replace('  const body', `const exchange = new URL('/auth/v1/token/clientCredential?env=prod', JSON.parse(TCB_CONTEXT_CNFG).URL);
      headers.authorization = 'Bearer ' + (await (await fetch(exchange, { method: 'POST', headers })).json()).access_token;
      const body`)};
    require('http').createServer(async (request, response) => response.end(String(await own.main()))).listen(9000)`);
  const { stderr } = await declare({ ...LISTS, paid: [...LISTS.paid, 'server', 'unmarked'] }, '--only', 'paid', '--only', 'server');
  assert.match(stderr, /`callers` of `paid` widen to admit server, unmarked/);
  assert.deepEqual([(await call('unmarked', ann)).body, (await post('/http/prod/server/open')).body], [200, 200]);
  await cluster.cli('policy', 'set', 'callers.paid=@wechat', 'callers.server=@none');
  assert.equal((await post('/v1/cloudrun/server/?env=prod', KEY)).body, 403);
  for (const route of ['/http/prod/server/open', '/v1/cloudrun/server/', '/v1/functions/server']) assert.equal((await post(route, ann)).status, 403, route);
});

test('a user who supplies `functionName` closes nothing, and an earlier order gets its notice', async () => {
  const order = { body: 'tea', outTradeNo: 'no-coupon', totalFee: 990, spbillCreateIp: '127.0.0.1', envId: 'prod', functionName: 'coupon' };
  assert.match((await call('checkout', ann, { order })).body.message, /"coupon": \{"callers": \["@wechat"\]\}/);
  assert.equal((await call('coupon', ann)).body, 2);

  await cluster.cli('policy', 'unset', 'callers.settle');
  await cluster.cli('policy', 'set', 'callers.handing=@none');
  await wechat.pay.send(wechat.pay.requestPayment(payments.handing));
  await retry(async () => assert.deepEqual((await doctor()).named('callers_missing'), ['settle']));
  assert.match((await doctor()).notes, /no `callers` keep users out: bySource, byStatus, checkout, settle, support;/);
});

test('a list outlasts a rollback, a deploy without it and a restore', async () => {
  for (const name of ['paid', 'receiver']) assert.match((await cluster.attempt(['policy', 'unset', `callers.${name}`])).stderr, /cannot lose its `callers`/);
  assert.match((await declare({})).stderr, /`paid` declares no `callers`, and keeps its list @wechat/);
  await cluster.cli('fn', 'rollback', 'server');
  await cluster.cli('backup', 'restore', ...REPOSITORY, '--access', 'backup', '--yes');
  const listed = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json'));
  assert.deepEqual(['paid', 'server', 'page'].map((name) => listed.find((row) => row.function === name).callers), ['@wechat', '@none', null]);
  assert.equal((await post('/http/prod/server/open')).status, 403);
});

async function deployListed(name, source, callers) {
  write(`functions/${name}/index.js`, source);
  const { status, stderr } = await declare({ [name]: callers }, '--only', name);
  assert.equal(status, 0, stderr);
}

test('a rollback or a restore does not open a callback to the users of its successor', async () => {
  await deployListed('billed', "exports.main = async () => 'paid'", ['@wechat']);
  await cluster.cli('backup', 'create', ...REPOSITORY);
  await deployListed('billed', "exports.main = async () => process.env.TCB_SOURCE === 'wx_paycallback' ? 'paid' : 'listed'", ['@users', '@wechat']);
  const send = async () => (await call('billed', ann, { outTradeNo: 'no-1' })).body;
  assert.equal(await send(), 'listed');
  // The deploy has listed the users only once the code that checks them was live.
  const audit = JSON.parse(await cluster.cli('audit', '--env', 'prod', '-o', 'json'));
  const steps = audit.filter(({ target, detail }) => target === 'billed' || detail.includes('callers.billed'));
  assert.deepEqual(steps.map(({ action, detail }) => /callers\.billed=([@\w,]+)/.exec(detail)?.[1] ?? action), [
    '@wechat', 'function.deploy', 'function.deploy', '@users,@wechat',
  ]);
  assert.match(await warningsOf('fn', 'rollback', 'billed'), /change setting callers from @users,@wechat to @wechat/);
  assert.match((await send()).message, /has returned to version 1/);
  await cluster.cli('fn', 'rollback', 'billed', '--to', '2');
  assert.equal(await send(), 'listed');
  await cluster.cli('backup', 'restore', ...REPOSITORY, '--yes');
  assert.match((await send()).message, /has returned to version 1/);
});

test("the advice about a callback's helper is to keep it closed", async () => {
  await deployListed('topUp', ECHO, ['billed']);
  // Doctor lists only the most frequent refusals.
  for (let time = 0; time < 5; time++) assert.equal((await call('topUp', ann)).status, 403);
  const { spans } = (await post('/yunbase.v1.Traces/ListFailedRequests', KEY, { env: 'prod', limit: 10 })).body;
  assert.deepEqual([...new Set(spans.filter(({ subject }) => subject === 'topUp').map(({ fix }) => fix))], ['keep_closed']);
  const { notes } = await doctor();
  assert.match(notes, /Functions that should stay closed.*(\n {4}.*)*\n {4}topUp/);
  assert.doesNotMatch(notes, /callers\.topUp|"topUp"/);
});
