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
  exports.main = async ({ order }) => order ? cloud.cloudPay.unifiedOrder({ functionName: 'paid', ...order }) : 'called'`;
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
    pay: { source: ORDERING.replace("'paid'", "'handing'") },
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

test('code senders, and push handlers and payment callbacks that accept any event, are closed to users', async () => {
  const statuses = (token) => Promise.all(['sender', 'receiver', 'paid', 'checkout'].map(async (name) => (await call(name, token)).status));
  assert.deepEqual(await statuses(ann), [200, 200, 200, 200]);
  assert.equal((await call('paid', ann, NOTICE)).status, 403, 'a notice before the first order');
  const setSender = ['auth', 'sender', 'set', 'sms', '--function', 'sender'];
  const setPush = ['auth', 'wechat', 'push', 'set', APPID, '--token-file', write('token', 'token1'), '--aes-key-file', write('aes', 'A'.repeat(43)), '--route', '*=receiver', '--route', 'text=support'];
  for (const words of [setSender, setPush]) assert.doesNotMatch(await warningsOf(...words), /forged/);
  const merchant = wechat.pay.credentials;
  await cluster.cli('auth', 'wechat', 'pay', 'set', merchant.mchId, '--private-key-file', write('key.pem', merchant.privateKey), '--certificate-serial', merchant.certificateSerial,
    '--api-v3-key-file', write('v3', merchant.apiV3Key), '--public-key-file', write('pub.pem', merchant.publicKey), '--public-key-id', merchant.publicKeyId, '--base-url', wechat.url);
  for (const name of ['paid', 'checkout']) await placeOrder(name);
  // A function that takes the notices of its own orders must stay open.
  await retry(async () => assert.deepEqual(await statuses(ann), [403, 403, 403, 200]));
  assert.deepEqual(await statuses(KEY), [200, 200, 200, 200]);
  const routed = async (to, token) => (await call('relay', token, { to, outTradeNo: 'no-1' })).body.outcome;
  assert.deepEqual([await routed('paid', ann), await routed('lookup', ann), await routed('paid', KEY)], ['PERMISSION_DENIED', 'no-1', { outTradeNo: 'no-1' }]);
  assert.equal((await call('unmarked', ann)).body, 200);
  assert.deepEqual(await openFunctions(), ['pay_callback_open checkout']);
  // Closing it would break the purchase.
  assert.match((await cluster.attempt(['doctor', '-o', 'table'])).stdout,
    /callback `checkout` .*\n {2}fix: if pages call it, .*"checkout": \{"callers": \["@users", "@wechat"\]\}/);

  await cluster.cli('policy', 'set', 'invoke_triggered=true');
  assert.match(await warningsOf(...setSender), /users can call the code sender `sender`/);
  assert.match(await warningsOf(...setPush), /users can call the push handler `receiver`/);
  assert.deepEqual(await openFunctions(), ['code_sender_open sender', 'pay_callback_open checkout', 'pay_callback_open paid', 'push_handler_open receiver']);
  await cluster.cli('policy', 'unset', 'invoke_triggered');
  await cluster.cli('policy', 'set', 'invoke.receiver=true');
  assert.deepEqual(await statuses(ann), [403, 200, 403, 200]);
});

test('an order closes only a callback that accepts any event, and doctor and `fn list` say so', async () => {
  for (const name of ['bySource', 'byStatus', 'lookup', 'byNumber']) await placeOrder(name);
  await retry(async () => assert.equal((await call('byNumber', ann)).status, 403));
  for (const name of ['bySource', 'byStatus', 'support']) assert.equal((await call(name, ann, { action: 'list' })).body, 'listed');
  // Its branch for failed payments would close that order, or all orders.
  assert.equal((await call('byStatus', ann, { outTradeNo: 'no-1' })).status, 403);
  assert.match((await call('byStatus', ann)).body.message, /condition on `no` is undefined.*no notice from WeChat/);
  assert.equal((await call('lookup', ann, { outTradeNo: 'no-1' })).body, 'no-1');
  assert.equal((await call('lookup', ann, { resultCode: 'SUCCESS' })).status, 200);
  assert.equal((await call('bySource', ann, { outTradeNo: 'no-1', refundStatus: 1 })).body, 'listed');

  const closed = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json')).filter((row) => row.closed_as);
  assert.deepEqual(closed.map((row) => `${row.function} ${row.closed_as}`), ['byNumber pay_callback', 'paid pay_callback', 'sender code_sender']);
  assert.match((await cluster.attempt(['doctor'])).stderr, /closed to users.*: byNumber, paid;/);
  await cluster.cli('policy', 'set', "invoke.checkout=auth.loginType == 'WECHAT'", "invoke.receiver=auth.uid == 'staff'");
  assert.deepEqual(await openFunctions(), ['pay_callback_open checkout', 'pay_callback_open lookup']);
});

test('a forged notice or message is refused at every entry, whatever the rule', async () => {
  await cluster.cli('policy', 'set', 'invoke.byStatus=true');
  for (const [to, event] of [['checkout', NOTICE], ['bySource', NOTICE], ['byStatus', { resultCode: 'SUCCESS' }], ['support', { MsgType: 'text' }]]) {
    assert.match((await call(to, ann, event)).body.message, /must not have the member `(resultCode|MsgType)`/);
    const escaped = JSON.stringify({ to, ...event }).replace(/[CT]/g, (letter) => `\\u00${letter.charCodeAt(0).toString(16)}`);
    const passedOn = [await call('relay', ann, { to, ...event }), await call('relay', ann, { body: escaped }), await post('/http/prod/relay/open', undefined, { to, ...event })];
    assert.deepEqual(passedOn.map(({ body }) => body.outcome), Array(3).fill('PERMISSION_DENIED'), to);
  }
  assert.equal((await post('/http/prod/byStatus/open', undefined, NOTICE)).status, 403);
  assert.equal((await invoke(ann, { function_name: 'byStatus', request_data: '{"resultCode":"SUCCESS"\r}' })).code, 'PERMISSION_DENIED');

  const trusted = [await call('relay', KEY, { to: 'byStatus', ...NOTICE }), await call('relay', ann, { to: 'byStatus', own: 'no-1' })];
  trusted.push(await call('relay', ann, { to: 'byStatus', own: 'no-1', earlier: NOTICE }));
  assert.deepEqual(trusted.map(({ body }) => body.outcome), ['paid', 'paid', 'paid']);
  assert.equal((await call('page', ann, NOTICE)).status, 200);
});

test('the indirect paths to a callback are named by doctor, and closed by `strict_callbacks`', async () => {
  await cluster.cli('policy', 'set', 'invoke.hook=true');
  const number = { outTradeNo: 'no-1' };
  await cluster.cli('policy', 'set', 'strict_callbacks=true');
  for (const name of ['handing', 'settle']) await retry(async () => assert.equal((await call(name, ann, number)).status, 403, 'before the first order'));
  await cluster.cli('policy', 'unset', 'strict_callbacks');
  await placeOrder('handing');
  const outcomes = async () => [
    (await call('hook', ann, number)).body.outcome,
    (await post('/http/prod/hook/open', undefined, NOTICE)).body.outcome,
    (await call('unmarked', ann)).body,
    (await call('checkout', ann, { ...number, refundStatus: 'requested' })).status,
    (await call('settle', ann, number)).status,
  ];
  const warnings = async () => JSON.parse((await cluster.attempt(['doctor', '-o', 'json'])).stdout)
    .filter(({ check }) => ['callback_relayed', 'pay_callee_open'].includes(check)).map(({ subject }) => subject).sort();
  await retry(async () => assert.equal((await call('settle', ann, NOTICE)).status, 403));
  assert.deepEqual(await outcomes(), ['served', 'served', 200, 200, 200]);
  await retry(async () => assert.deepEqual(await warnings(), ['hook', 'relay', 'settle', 'unmarked']));

  await cluster.cli('policy', 'set', 'strict_callbacks=true');
  await retry(async () => assert.deepEqual(await outcomes(), ['PERMISSION_DENIED', 'PERMISSION_DENIED', 403, 403, 403]));
  assert.deepEqual(await warnings(), []);
  assert.equal((await call('relay', ann, { to: 'paid', own: 'no-1', result_code: 'SUCCESS' })).body.outcome.outTradeNo, 'no-1');
  assert.equal((await call('handing', KEY, NOTICE)).body.outcome, 'served');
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

const doctor = async () => {
  const { stdout, stderr } = await cluster.attempt(['doctor', '-o', 'json']);
  return { notes: stderr, named: (name) => JSON.parse(stdout).filter(({ check }) => check === name).map(({ subject }) => subject) };
};
/** Deploys all functions with these lists, and returns the outcome of the command. */
function declare(lists, policy, ...words) {
  const functions = Object.fromEntries(Object.entries(lists).map(([name, callers]) => [name, { callers }]));
  return cluster.attempt(['deploy', path.dirname(write('functions/yunbase.json', JSON.stringify({ functionRoot: '.', policy, functions }))), ...words]);
}
const calling = (name, data) => `exports.main = async () => {
  const resultCode = 'SUCCESS', userInfo = JSON.parse('{"openId":"o-member"}');
  return require('@cloudbase/node-sdk').init().callFunction({ name: '${name}', data: ${data} }).then(({ result }) => result, ({ message }) => message);
}`;
const LISTS = {
  ...Object.fromEntries(['byNumber', 'handing', 'receiver'].map((name) => [name, ['@wechat']])),
  ...Object.fromEntries(['bySource', 'byStatus', 'checkout', 'support'].map((name) => [name, ['@wechat', '@users']])),
  paid: ['@wechat', 'balance'],
  settle: ['handing'],
  lookup: ['@users'],
};

test('a refusal of a program of 0.4.0 names the declaration with which it works', async () => {
  await cluster.deploy({ balance: { source: calling('paid', "{ resultCode, outTradeNo: 'no-1' }") }, member: { source: calling('page', '{ userInfo }') }, list: { source: calling('page', '[1]') } });
  const parcel = { action: 'return', outTradeNo: 'no-1', returnCode: 'SF123' };
  assert.equal((await call('bySource', ann, parcel)).status, 403);
  await cluster.cli('policy', 'set', 'strict_callbacks=false', 'invoke.member=true');
  assert.equal((await call('bySource', ann, parcel)).body, 'listed');
  for (const forged of [{ returnCode: 'SUCCESS' }, { returnCode: 'FAIL' }, { tradeState: 'SUCCESS' }]) {
    assert.match((await call('bySource', ann, { ...parcel, ...forged })).body.message, /list "@users:any-event" among the `callers` of `bySource`/);
  }
  assert.match((await call('balance', ann)).body, /list "balance" among the `callers` of `paid`/);
  assert.deepEqual((await call('member', visitor)).body.userInfo, {});
  const advice = ['"balance" among the `callers` of `paid`', '"member" among the `callers` of `page`', '"@users:any-event" among the `callers` of `bySource`'];
  const before = await doctor();
  assert.deepEqual(advice.filter((text) => before.notes.includes(text)), advice);
  assert.deepEqual(before.named('source_only_mentioned'), ['bySource']);
  for (const notes of [before.notes, await warningsOf('policy', 'show')]) assert.match(notes, /compatibility 0.6 would change[^]*hold_connections = true/);

  const lists = { paid: LISTS.paid, page: ['@users', 'member'], bySource: ['@wechat', '@users:any-event'], support: ['@wechat', '@users:any-event'] };
  assert.equal((await declare(lists)).status, 0);
  assert.equal((await call('bySource', ann, NOTICE)).body, 'listed');
  assert.equal((await call('support', ann, { MsgType: 'text' })).body, 'stored');
  assert.equal((await call('balance', ann)).body.resultCode, 'SUCCESS');
  assert.deepEqual((await call('member', visitor)).body.userInfo, { openId: 'o-member' });
  assert.deepEqual((await call('relay', visitor, { to: 'page', userInfo: { openId: 'o-ann' } })).body.outcome.userInfo, {});
  const after = await doctor();
  assert.deepEqual([...advice.filter((text) => after.notes.includes(text)), ...after.named('source_only_mentioned')], []);
  assert.match(await warningsOf('policy', 'unset', ...Object.keys(lists).map((name) => `callers.${name}`)), /`paid` loses its `callers`/);
});

test('compatibility 0.6 is refused until each guarded function has a list', async () => {
  const { status, stderr } = await declare({}, { compatibility: '0.6' });
  assert.equal(status, 2, stderr);
  const missing = JSON.parse(`{${stderr.match(/"\w+": \{.*\}/g)}}`);
  assert.deepEqual(Object.keys(missing), Object.keys(LISTS).sort());
  assert.deepEqual([missing.paid, missing.settle, missing.lookup].map(({ callers }) => callers), [['@wechat'], ['handing'], ['@users']]);
  await cluster.cli('backup', 'create', ...REPOSITORY);
  // Text that would have opened these functions.
  const mention = "console.log('wx_paycallback', 'wx_push', 'unifiedOrder');";
  for (const name of ['paid', 'receiver']) write(`functions/${name}/index.js`, mention + ECHO);
  assert.equal((await declare(LISTS, { compatibility: '0.6', shared_workers: false })).status, 0);
  assert.match(await cluster.cli('policy', 'show'), /"hold_connections","value":"true","source":"compatibility"/);
});

test('at 0.6, the lists refuse every forged event', async () => {
  const number = { outTradeNo: 'no-1' };
  // A relay without a list would refuse most of these itself.
  await cluster.cli('policy', 'set', 'callers.relay=@users:any-event');
  for (const [to, event] of [
    ...['paid', 'byNumber', 'handing', 'settle', 'receiver'].map((name) => [name, number]),
    ...['checkout', 'bySource', 'page'].map((name) => [name, NOTICE]),
    ['byStatus', { resultCode: 'SUCCESS' }],
    ['checkout', { ...number, refundStatus: 'requested' }],
    ['support', { MsgType: 'text' }],
  ]) {
    assert.equal((await call(to, ann, event)).status, 403, to);
    const passedOn = [await call('relay', ann, { to, ...event }), await post('/http/prod/relay/open', undefined, { to, ...event })];
    assert.deepEqual(passedOn.map(({ body }) => body.outcome), Array(2).fill('PERMISSION_DENIED'), to);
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
  const { stderr } = await declare({ ...LISTS, paid: [...LISTS.paid, 'server', 'unmarked'] }, {}, '--only', 'paid', '--only', 'server');
  assert.match(stderr, /`callers` of `paid` widen to admit server, unmarked/);
  assert.deepEqual([(await call('unmarked', ann)).body, (await post('/http/prod/server/open')).body], [200, 200]);
  await cluster.cli('policy', 'set', 'callers.paid=@wechat', 'callers.server=@none');
  assert.equal((await post('/v1/cloudrun/server/?env=prod', KEY)).body, 403);
  for (const route of ['/http/prod/server/open', '/v1/cloudrun/server/', '/v1/functions/server']) assert.equal((await post(route, ann)).status, 403, route);
});

test('at 0.6, a user who supplies `functionName` closes nothing, and an earlier order gets its notice', async () => {
  const order = { body: 'tea', outTradeNo: 'no-coupon', totalFee: 990, spbillCreateIp: '127.0.0.1', envId: 'prod', functionName: 'coupon' };
  assert.match((await call('checkout', ann, { order })).body.message, /"coupon": \{"callers": \["@wechat"\]\}/);
  assert.equal((await call('coupon', ann)).body, 2);

  await cluster.cli('policy', 'unset', 'callers.settle');
  await cluster.cli('policy', 'set', 'callers.handing=@none');
  await wechat.pay.send(wechat.pay.requestPayment(payments.handing));
  await retry(async () => assert.deepEqual((await doctor()).named('callers_missing'), ['settle']));
  assert.match((await doctor()).notes, /no `callers` keep users out: bySource, byStatus, checkout, settle, support;/);
});

test('a list outlasts a rollback, a deploy without it, a lower value and a restore', async () => {
  for (const name of ['paid', 'receiver']) assert.match((await cluster.attempt(['policy', 'unset', `callers.${name}`])).stderr, /cannot lose its `callers`/);
  assert.match((await declare({}, { compatibility: '0.5' })).stderr, /`paid` declares no `callers`, and keeps its list @wechat/);
  assert.equal((await call('page', ann, NOTICE)).status, 200);
  await cluster.cli('fn', 'rollback', 'server');
  await cluster.cli('backup', 'restore', ...REPOSITORY, '--yes');
  const listed = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json'));
  assert.deepEqual(['paid', 'server', 'page'].map((name) => listed.find((row) => row.function === name).callers), ['@wechat', '@none', null]);
  assert.equal((await post('/http/prod/server/open')).status, 403);
});
