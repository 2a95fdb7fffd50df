'use strict';
// From the request id in a client's error to its cause; calls and scripts as a chosen user.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createServer } = require('node:http');
const { dirname } = require('node:path');
const { before, test } = require('node:test');
const { BINARY, runSync } = require('../lib/processes');
const { retry } = require('../lib/wait');
const { cli, createCollection, createEnv, deploy, env, launch, newName, urls } = require('../clients/mini-program/client-harness');
const { addOperator } = require('./operators');

const trace = async (id, ...flags) => (await cli('trace', id, ...flags))[0];
const outline = ({ spans }) => spans.map(({ action, target, code }) => [action, target, code].filter(Boolean).join(' '));
const errorOf = (promise) => promise.then(() => assert.fail('the call succeeded'), (error) => error);
const SDK = 'const cloud = require("wx-server-sdk"); cloud.init()';
let phone;
let openid;

before(async () => {
  await createEnv();
  await cli('db', 'collection', 'create', 'orders');
  await deploy({
    who: `(event) => { ${SDK}; return { openid: cloud.getWXContext().OPENID, n: event.n }; }`,
    inner: `async () => { ${SDK}; return (await cloud.database().collection('orders').count()).total; }`,
    pay: `async () => { ${SDK};
      await cloud.callFunction({ name: 'inner' });
      await cloud.uploadFile({ cloudPath: 'receipt.txt', fileContent: Buffer.from('a') });
      await cloud.openapi.wxacode.get({ path: 'a' }).catch(() => {});
      console.log('charging');
      await cloud.database().collection('payments').add({ data: {} }).catch(() => {});
      throw new Error('no stock');
    }`,
  });
  phone = launch();
  ({ openid } = (await phone.cloud.callFunction({ name: 'who' })).result);
});

test("a function's error leads to its caller, its stack and each call that it made", async () => {
  const error = await errorOf(phone.cloud.callFunction({ name: 'pay', data: { order: '订单' } }));
  assert.doesNotMatch(error.errMsg, /index\.js/);
  const found = await trace(error.requestID);
  assert.deepEqual(outline(found).map((line) => line.replace(/ -?\d+$/, ' NUMBER')), [
    'function pay FUNCTION_INVOCATION_FAILED',
    'function inner',
    'database.calculateDocument orders',
    'storage.getUploadMetadata receipt.txt',
    'wx.openApi wxacode.get NUMBER',
    'database.insertDocument payments DATABASE_COLLECTION_NOT_EXIST',
  ]);
  const [call, inner, count] = found.spans;
  assert.deepEqual([call.caller_kind, call.openid, call.login_type, call.event], ['user', openid, 'WECHAT', '{"order":"订单"}']);
  assert.deepEqual([inner.parent_id, inner.result, count.parent_id], [call.call_id, '0', inner.call_id]);
  assert.ok(count.took_us > 0 && count.took_us < inner.took_us && inner.took_us < call.took_us);
  assert.match(found.spans.at(-1).fix, /yunbase db collection create payments --env \S+$/);
  const [output, stack] = found.calls[0].lines.slice(-2);
  assert.equal(output.text, 'charging');
  assert.match(stack.text, /^Error: no stock\n +at .*index\.js:7:13/);
  assert.deepEqual(outline(await trace(count.request_id)), outline(found));
  assert.deepEqual((await cli('fn', 'logs', '--request-id', error.requestID)).map((entry) => entry.function), ['pay']);
});

test('failed requests of pages are listed on every node, with the rule and the fix', async () => {
  const shared = await createCollection();
  await cli('rules', 'set', shared, 'custom', '--rule', '{"read": "doc.isPublic == true"}');
  await cli('rules', 'set', '_sys.files', 'adminonly');
  await cli('policy', 'set', 'invoke.inner=false');
  const [a, b, c] = urls.map(() => launch());
  const errors = [];
  for (const attempt of [
    () => a.db.collection(shared).get(),
    () => b.db.collection('absent').get(),
    () => c.cloud.callFunction({ name: 'absent' }),
    () => a.cloud.callFunction({ name: 'inner' }),
    () => b.db.collection('orders').where({ at: b._.geoNear({ geometry: b.db.Geo.Point(1, 2) }) }).get(),
  ]) errors.unshift(await errorOf(attempt()));
  const listed = await cli('trace', '--limit', '5');
  assert.deepEqual(listed.map((span) => span.request_id), errors.map((error) => error.requestID));
  assert.deepEqual(listed.map((span) => span.fix.split(': ')[1]), [
    'yunbase db index create orders FIELD...',
    'yunbase policy set invoke.inner=RULE',
    'yunbase deploy --only absent',
    'yunbase db collection create absent',
    `yunbase rules set ${shared} MODE`,
  ].map((command) => `${command} --env ${env}`));
  const [denied] = (await trace(errors.at(-1).requestID)).spans;
  assert.deepEqual(JSON.parse(denied.rules), { mode: 'CUSTOM', rule: { read: 'doc.isPublic == true' } });

  const signIn = await fetch(`${urls[1]}/auth/v1/signin?client_id=${env}`, { method: 'POST', body: '{"username":"nobody","password":"secret-1"}' });
  const found = await trace((await signIn.json()).request_id);
  assert.deepEqual(outline(found), ['auth /auth/v1/signin invalid_username_or_password']);
  assert.doesNotMatch(JSON.stringify(found), /secret-1/);
});

test('a trace stays in its environment, and the policy decides what it keeps', async () => {
  const call = async () => (await phone.cloud.callFunction({ name: 'who', data: { n: 7 } })).requestID;
  const first = await call();
  assert.equal(JSON.parse((await trace(first)).spans[0].result).n, 7);
  const other = newName();
  await createEnv(other);
  await assert.rejects(trace(first, '--env', other), { code: 4 });

  await cli('policy', 'set', 'trace_payloads=false');
  const second = await call();
  assert.equal((await trace(first)).spans[0].event, undefined);
  await cli('policy', 'unset', 'trace_payloads');
  assert.equal((await trace(second)).spans[0].event, undefined);

  await cli('policy', 'set', 'traces=false');
  const third = await call();
  await retry(async () => {
    const { spans, calls } = await trace(third);
    assert.deepEqual([spans, calls.map((entry) => entry.function)], [[], ['who']]);
  });
  await cli('policy', 'unset', 'traces');
});

test('an administrator acts as a user under that user\'s rules, and the audit log says so', async () => {
  const notes = await createCollection();
  await phone.db.collection(notes).add({ data: { _id: 'mine', n: 1 } });
  await cli('db', 'insert', notes, '[{"_id": "a", "n": 1}, {"_id": "b", "n": 1}]');
  const run = (calls, ...flags) => cli('db', 'run', `db.collection("${notes}").${calls}`, ...flags);
  assert.deepEqual(await cli('fn', 'invoke', 'who', '--as', openid, '-d', '{"n": 1}'), [{ openid, n: 1 }]);
  await assert.rejects(cli('fn', 'invoke', 'inner', '--as', openid), /invoke\.inner/);
  await assert.rejects(cli('fn', 'invoke', 'who', '--as', 'nobody'), { code: 4, message: /no user has .* `nobody`/ });
  assert.deepEqual(await run('field({n: true}).get()', '--as', openid), [{ _id: 'mine', n: 1 }]);
  assert.deepEqual(await run('where({n: 1}).update({data: {n: 2}})', '--as', openid), [{ matched: 1, changed: 1, ids: [] }]);

  const entries = (await cli('audit', '--env', env)).filter((entry) => entry.action === 'user.impersonate');
  assert.deepEqual(entries.map((entry) => entry.detail).sort(), ['call inner', 'call who', `count ${notes}`, `get ${notes}`, `update ${notes}`]);
  assert.equal((await cli('user', 'sessions', '--id', entries[0].target)).length, 1);

  const change = 'where({n: 1}).update({data: {n: _.inc(5)}})';
  assert.deepEqual(await run(change, '--dry-run'), [{ would: 'update', documents_at_most: 2 }]);
  await assert.rejects(run(change), /touches up to 2 documents; add --yes/);
  await assert.rejects(run('where({n: (() => 1)()}).remove()', '--yes'), /cannot parse the script: line 1/);
  assert.deepEqual(await run('where({n: 1}).count()'), [{ count: 2 }]);
  assert.deepEqual(await run(change, '--yes'), [{ matched: 2, changed: 2, ids: [] }]);
  assert.deepEqual(await run('add({data: {_id: "c"}})'), [{ matched: 0, changed: 1, ids: ['c'] }]);
});

/** The entries of the list of refusals whose subject matches, as lines. */
async function refusalsOf(operator, pattern) {
  const { refusals } = await operator.call('Traces/ListRefusals', { env });
  return refusals.filter(({ subject }) => pattern.test(subject)).map(({ fix, subject, count, caution }) => `${fix} ${subject} ${count} ${caution}`.trim());
}

test('doctor lists the refusals of all nodes until they are fixed, and never offers to open a payment callback', async () => {
  const developer = await addOperator(`developer@${env}`);
  const doctor = (LC_ALL) => runSync(BINARY, ['doctor', '-o', 'table', '--target', dirname(process.env.YUNBASE_DEV_JSON)], { env: { ...process.env, LC_ALL } });
  await deploy({
    'r-order': `() => { ${SDK}; return cloud.cloudPay.unifiedOrder({ functionName: 'r-paid' }); }`,
    'r-paid': `async (event) => { ${SDK}; await cloud.database().collection('orders').doc(event.outTradeNo).update({ data: { paid: true } }); return { errcode: 0 }; }`,
  });
  await deploy({ 'r-hook': '() => 1' }, { triggers: [{ type: 'http', path: '/hook' }] });
  await cli('db', 'collection', 'create', 'r-goods');
  await cli('rules', 'set', 'r-goods', 'adminonly');
  await cli('rules', 'set', '_sys.files', 'private');
  await cli('policy', 'preset', 'production');
  await cli('policy', 'set', 'callers.r-paid=@wechat', 'invoke.r-order=false');

  for (const { db } of urls.map(() => launch())) await errorOf(db.collection('r-likes').get());
  await new Promise((onError) => phone.db.collection('r-goods').where({}).watch({ onChange() {}, onError }));
  await errorOf(phone.db.collection('r-goods').get());
  await errorOf(phone.db.collection('run `this` now').get());
  await phone.cloud.getTempFileURL({ fileList: [`cloud://${env}.bucket/receipt.txt`] });
  await fetch(`${urls[1]}/http/${env}/hook`);
  for (const name of ['r-new', 'r-order']) await errorOf(phone.cloud.callFunction({ name }));
  const forged = await errorOf(phone.cloud.callFunction({ name: 'r-paid' }));
  const listed = () => refusalsOf(developer, /^(r-|_sys|$)/);
  assert.deepEqual(await listed(), [
    'create_collection r-likes 3 created_closed',
    'create_collection  1',
    'deploy_function r-new 1',
    'change_rules r-goods 2 closed_collection',
    'change_file_rules _sys.files 1',
    'change_invoke_rule r-order 1 closed_function',
    'change_invoke_rule r-hook 1 anonymous',
    'keep_closed r-paid 1',
  ]);
  const [english, chinese] = [doctor('C'), doctor('zh_CN.UTF-8')];
  assert.ok(english.stdout.includes(`fix: create the collection: yunbase db collection create r-likes --env ${env}`), english.stdout);
  assert.ok(chinese.stdout.includes(`处理：请检查名称，或部署该云函数：yunbase deploy --only r-new --env ${env}`), chinese.stdout);
  assert.doesNotMatch(english.stdout + JSON.stringify(await trace(forged.requestID)), /invoke\.r-paid=|`this`/);

  await cli('db', 'collection', 'create', 'r-likes');
  await deploy({ 'r-new': '() => 1' });
  for (const name of ['r-goods', '_sys.files']) await cli('rules', 'set', name, 'adminwrite');
  await cli('policy', 'set', "invoke.r-order=auth.loginType == 'WECHAT'", 'invoke.r-hook=true');
  await errorOf(phone.db.collection('r-goods').add({ data: {} }));
  assert.deepEqual(await listed(), ['create_collection  1', 'change_rules r-goods 1 write', 'keep_closed r-paid 1']);
  await cli('db', 'collection', 'drop', 'r-likes', '--yes');
  assert.equal((await listed())[0], 'create_collection r-likes 3 dropped');
});

test('a blocked connection is listed even if the function catches its error', async (t) => {
  const developer = await addOperator(`developer@${env}`);
  for (const isShared of [false, true]) {
    const server = createServer((_, response) => response.end()).listen(0, '127.0.0.2');
    t.after(() => server.close());
    await once(server, 'listening');
    const host = `127.0.0.2:${server.address().port}`;
    await cli('policy', 'set', `shared_workers=${isShared}`);
    for (const [allowed, fix] of [['localhost', 'allow_host'], [host, 'keep_blocked']]) {
      await deploy({ fetcher: `() => fetch('http://${host}').catch((error) => error.cause.code)` }, { allowedHosts: [allowed] });
      assert.equal((await phone.cloud.callFunction({ name: 'fetcher' })).result, 'EACCES');
      assert.deepEqual(await refusalsOf(developer, new RegExp(host)), [`${fix} ${host} 1`]);
    }
  }
});

test('a viewer reads no traces and runs no scripts', async () => {
  const name = newName();
  const [{ password }] = await cli('operator', 'add', name, '--role', `viewer@${env}`);
  const post = (route, body, token) => fetch(`${urls[0]}/${route}`, {
    method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` },
  });
  const { access_token } = await (await post('operators/v1/sign-in', { name, password })).json();
  for (const [method, members] of [
    ['Traces/GetTrace', { requestId: 'a' }],
    ['Traces/ListFailedRequests', {}],
    ['Trials/RunScript', { script: 'db.collection("orders").count()' }],
    ['Trials/RunScript', { script: 'db.collection("orders").get()', user: openid }],
    ['Trials/CallAsUser', { function: 'who', user: openid }],
  ]) {
    assert.equal((await post(`yunbase.v1.${method}`, { env, ...members }, access_token)).status, 403, method);
  }
  await cli('operator', 'remove', name);
});

test('a function that times out in scans names the index in its log and trace, and not to its user', async () => {
  const sales = await createCollection();
  await deploy({
    fill: `async () => { ${SDK};
      for (let i = 0; i < 30; i++) await cloud.database().collection('${sales}').add({ data: Array.from({ length: 1000 }, (_, at) => ({ buyer: i, at })) });
    }`,
  }, { timeout: 60 });
  await phone.cloud.callFunction({ name: 'fill' });
  const scan = `async ({ times, transport }) => { ${SDK};
    process.env.DATABASE_TRANSPORT = transport;
    for (let i = 0; i < times; i++) await cloud.database().collection('${sales}').where({ buyer: -1 }).orderBy('at', 'desc').get();
  }`;
  await deploy({ scan, hang: '() => new Promise((resolve) => setTimeout(resolve, 60000))' }, { timeout: 3 });
  const remedy = new RegExp(`scans collection .* \`yunbase db index create ${sales} buyer at:-1 --env ${env}\`$`);
  for (const [transport, isShared] of [['direct', false], ['direct', true], ['http', true]]) {
    await cli('policy', 'set', `shared_workers=${isShared}`);
    await retry(() => phone.cloud.callFunction({ name: 'scan', data: { transport, times: 1 } }));
    const error = await errorOf(phone.cloud.callFunction({ name: 'scan', data: { transport, times: 1e9 } }));
    assert.match(error.errMsg, /because of a slow database query/);
    assert.doesNotMatch(error.errMsg, new RegExp(`${sales}|buyer|raise`));
    await retry(async () => {
      const { spans, calls } = await trace(error.requestID);
      assert.match(spans[0].message, remedy);
      assert.match(calls[0].message, remedy);
    });
  }
  assert.match((await errorOf(phone.cloud.callFunction({ name: 'hang' }))).errMsg, /raise its timeout/);
  await cli('db', 'index', 'create', sales, 'buyer', 'at:-1', '--wait');
  await phone.cloud.callFunction({ name: 'scan', data: { times: 10 } });
});
