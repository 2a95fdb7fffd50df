'use strict';
// WeChat's server API for cloud development, called by the unmodified wechatpy.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const path = require('node:path');
const { before, test } = require('node:test');
const { promisify } = require('node:util');
const { retry } = require('../../lib/wait');
const { startStandIn } = require('../../wechat/stand-in');
const { cleanups, cli, createEnv, deploy, env, newName, request, secretFile, urls, write } = require('./harness');

const cwd = write({ '价目 表.csv': '_id,price\n01,3\n2,4.5\n' });
let token;
let turn = 0;

/** Calls a method of `client.cloud` at the next node. */
async function cloud(method, ...members) {
  const words = [`${urls[turn++ % urls.length]}/`, token, method, JSON.stringify([env, ...members])];
  const options = { cwd, env: { PATH: process.env.PATH, LC_ALL: 'C.UTF-8', PYTHONPATH: process.env.YUNBASE_WECHATPY_DIR } };
  const { stdout } = await promisify(execFile)('python3', ['-S', '-B', path.join(__dirname, 'wechatpy_calls.py'), ...words], options);
  const { result, errcode, errmsg } = JSON.parse(stdout);
  if (errcode !== undefined) throw Object.assign(new Error(errmsg), { errcode });
  return result;
}

const post = async (route, body) => (await request(`${urls[0]}${route}`, { method: 'POST', body: JSON.stringify(body) })).json;
const found = async (query) => (await cloud('db_query', query)).data.map((text) => JSON.parse(text));

before(async () => {
  await createEnv();
  const [key] = await cli('key', 'create', '--env', env);
  token = `${key.secret_id}.${key.secret_key}`;
});

test('documents', async () => {
  await cloud('db_add_collection', 'goods');
  const goods = 'db.collection("goods")';
  assert.deepEqual(await cloud('db_add', `${goods}.add({data: [{_id: 'a', name: '茶', price: 12.5, at: new Date("2026-01-02T03:04:05Z")}, {_id: "b", price: -1, tags: []},]})`), ['a', 'b']);
  assert.equal((await cloud('db_add', `${goods}.add({data: ${JSON.stringify(Array(11).fill({ price: 100 }))}})`)).length, 11);
  const page = await cloud('db_query', `${goods}.skip(1).get()`);
  assert.deepEqual([page.data.length, page.pager], [10, { Offset: 1, Limit: 10, Total: 13 }]);
  assert.deepEqual(await found(`const { lt } = db.command // cheap\n${goods}.where({price: lt(20)}).field({price: true}).orderBy('price', 'asc').get()`),
    [{ _id: 'b', price: -1 }, { _id: 'a', price: 12.5 }]);
  assert.equal(await cloud('db_count', `${goods}.where(_.or([{name: db.RegExp({regexp: '茶'})}, {price: _.gt(50).and(_.lt(200))}])).count()`), 12);
  assert.equal(await cloud('db_count', `${goods}.where({at: _.gt(new Date("2026-01-01T00:00:00+08:00"))}).count()`), 1);
  const counts = ({ matched, modified, id }) => [matched, modified, id];
  assert.deepEqual(counts(await cloud('db_update', `${goods}.doc('b').update({data: {price: _.inc(3), tags: _.push(['x']), size: {w: 1}}})`)), [1, 1, '']);
  assert.deepEqual(await found(`${goods}.doc('b').get()`), [{ _id: 'b', price: 2, tags: ['x'], size: { w: 1 } }]);
  assert.deepEqual(counts(await cloud('db_update', `${goods}.doc('n').set({data: {price: 0}})`)), [0, 0, 'n']);
  const sums = await cloud('db_aggregate', `const $ = db.command.aggregate\n${goods}.aggregate().match({price: _.lt(20)}).group({_id: null, sum: $.sum('$price')}).end()`);
  assert.deepEqual(sums.map((text) => JSON.parse(text)), [{ _id: null, sum: { $numberDouble: '14.5' } }]);
  assert.equal(await cloud('db_delete', `${goods}.where({price: 100}).remove()`), 11);
  await assert.rejects(cloud('db_query', `${goods}.where({}).remove()`), { errcode: 40097 });
  await assert.rejects(cloud('db_query', `${goods}.where({a: (() => 1)()}).get()`), { errcode: -605101, message: /line 1, column 36/ });
  await assert.rejects(cloud('db_query', 'db.collection("absent").get()'), { errcode: -502005 });
  assert.equal(await cloud('db_count', `${goods}.count()`), 3);
});

test('indexes and collections', async () => {
  await cloud('db_add_collection', 'orders');
  await cloud('db_update_index', 'orders', [{ name: 'by_no', unique: true, keys: [{ name: 'no', direction: '-1' }] }]);
  await cloud('db_add', 'db.collection("orders").add({data: {no: 1}})');
  await assert.rejects(cloud('db_add', 'db.collection("orders").add({data: {no: 1}})'), /by_no/);
  const { collections, pager } = await cloud('db_get_collection', 1, 1);
  assert.deepEqual([collections.map(({ name, count, index_count }) => [name, count, index_count]), pager.Total], [[['orders', 1, 2]], 2]);
  await cloud('db_delete_collection', 'orders');
  assert.equal((await cloud('db_get_collection')).pager.Total, 1);
});

test('files, imports and exports', async () => {
  assert.equal(await cloud('upload_file', '价目 表.csv'), 204);
  const fileid = (await post(`/tcb/uploadfile?access_token=${token}`, { env, path: '价目 表.csv' })).file_id;
  const [link] = await cloud('download_files', [{ fileid, max_age: 60 }]);
  assert.deepEqual([link.status, (await request(link.download_url)).text], [0, '_id,price\n01,3\n2,4.5\n']);
  const finished = async (job) => {
    let state;
    await retry(async () => assert.notEqual((state = await cloud('db_query_migrate_info', job)).status, 'loading'));
    return state;
  };
  const outcomes = [];
  for (const mode of [1, 1, 2]) {
    const { status, record_success } = await finished(await cloud('db_import', 'goods', '价目 表.csv', 2, mode));
    outcomes.push([status, record_success]);
  }
  assert.deepEqual(outcomes, [['success', 2], ['fail', 0], ['success', 2]]);
  const { file_url } = await finished(await cloud('db_export', 'out.json', 1, 'db.collection("goods").where({_id: _.in(["01", "2"])}).get()'));
  assert.deepEqual((await (await fetch(file_url)).text()).trim().split('\n').map((line) => JSON.parse(line)), [{ _id: '01', price: 3 }, { _id: '2', price: 4.5 }]);
  assert.equal((await request(file_url.split('?')[0])).status, 403);
  assert.deepEqual(await cloud('delete_files', [fileid]), [{ fileid, status: 0, errmsg: 'ok' }]);
  assert.equal((await cloud('download_files', [{ fileid, max_age: 60 }]))[0].status, -503003);
});

test('values as back ends write them, and dates as in a function', async () => {
  await cloud('db_add_collection', 'typed');
  const send = async (method, query) => {
    const body = `{\n"env": "${env}", "query": "db.collection(\\"typed\\")\r\n\t${query}"\n}`;
    const { json } = await request(`${urls[0]}/tcb/${method}?access_token=${token}`, { method: 'POST', body });
    assert.equal(json.errcode, 0, json.errmsg);
    return json.data?.map((text) => JSON.parse(text));
  };
  const times = ["'Fri May 01 2020 08:30:00 GMT+0800'", '1588293000000.0', "'2020-05-01 08:30:00'", "'2020/05/01'", '2020,4,1']
    .map((given) => `new Date(${given}).getTime()`).join(',\n');
  await send('databaseadd', `.add({data: {_id: 'a', times: [${times}]}})`);
  assert.deepEqual(await send('databasequery', '.skip(0.0).limit(1.0).get()'),
    [{ _id: 'a', times: [1588293000000, 1588293000000, 1588321800000, 1588291200000, 1588291200000] }]);
  assert.equal((await send('databaseaggregate', '.aggregate().skip(0.0).limit(1.0).end()')).length, 1);
});

test('an import reports its notes beside its first error, and takes its options as text', async () => {
  await cloud('db_add_collection', 'prices');
  await cli('storage', 'cp', path.join(write({ 'prices.csv': '_id,price\na,12.5\nb,n/a\nc,8\n' }), 'prices.csv'), ':prices.csv');
  const members = { env, collection_name: 'prices', file_path: 'prices.csv', file_type: '2', conflict_mode: '1', stop_on_error: 'false' };
  for (const [stored, message] of [[3, /^note: .*"price".*n\/a/], [0, /^row 1: .*\nnote: .*"price"/]]) {
    const { job_id } = await post(`/tcb/databasemigrateimport?access_token=${token}`, members);
    await retry(async () => {
      const job = await post(`/tcb/databasemigratequeryinfo?access_token=${token}`, { env, job_id: String(job_id) });
      assert.deepEqual([job.status, job.record_success, job.record_fail], ['success', stored, 3 - stored]);
      assert.match(job.err_msg, message);
    });
  }
});

test('CSV that is not declared stays text, `file_type` 2 infers types, and the notes name the command for their options', async () => {
  await cloud('db_add_collection', 'stock');
  await cli('storage', 'cp', path.join(write({ 'stock.csv': '_id;size\n1;1.10\n' }), 'stock.csv'), ':stock.csv');
  const send = (method, members) => post(`/tcb/${method}?access_token=${token}`, { env, ...members });
  const imports = async (file_type, size, notes) => {
    const { job_id } = await send('databasemigrateimport', { collection_name: 'stock', file_path: 'stock.csv', file_type, conflict_mode: 2 });
    await retry(async () => assert.match((await send('databasemigratequeryinfo', { job_id })).err_msg, notes));
    assert.deepEqual((await send('databasequery', { query: 'db.collection("stock").get()' })).data, [JSON.stringify({ _id: '1', size })]);
  };
  for (const undeclared of [undefined, 1]) await imports(undeclared, '1.10', /imported as CSV.*--separator.*`yunbase db import`/s);
  await imports(2, 1.1, /^note: the separator.*--separator.*`yunbase db import`/s);
});

test('an import that has failed is continued by the next job, or by the command line, and stores no row twice', async () => {
  await cloud('db_add_collection', 'visits');
  const file = path.join(write({ 'visits.json': '{"n":1}\n{"n":1}\n{"n":}\n{"n":2}\n' }), 'visits.json');
  await cli('storage', 'cp', file, ':visits.json');
  const send = (method, members) => post(`/tcb/${method}?access_token=${token}`, { env, ...members });
  const numbers = async () => (await found('db.collection("visits").get()')).map(({ n }) => n);
  for (let attempt = 0; attempt < 2; attempt++) {
    const { job_id } = await send('databasemigrateimport', { collection_name: 'visits', file_path: 'visits.json' });
    await retry(async () => assert.match((await send('databasemigratequeryinfo', { job_id })).err_msg, /^row 3: /));
    assert.deepEqual(await numbers(), [1, 1]);
  }
  await assert.rejects(cli('db', 'import', 'visits', file), /1 rows were rejected/);
  assert.deepEqual(await numbers(), [1, 1, 2]);
});

test('a collection that has a form is not dropped', async () => {
  await cloud('db_add_collection', 'menu');
  await cli('form', 'set', 'menu', '--field', 'name:text');
  const drop = () => post(`/tcb/databasecollectiondelete?access_token=${token}`, { env, collection_name: 'menu' });
  assert.match((await drop()).errmsg, /because it has a form/);
  await cli('form', 'remove', 'menu');
  assert.equal((await drop()).errcode, 0);
});

test('functions', async () => {
  await deploy({ echo: '(event) => ({ name: event.name, source: require("wx-server-sdk").getWXContext().SOURCE })', broken: '() => { throw new Error("no stock"); }' });
  assert.deepEqual(await cloud('invoke_cloud_function', 'echo', { name: '茶' }), { name: '茶', source: 'wx_http' });
  await assert.rejects(cloud('invoke_cloud_function', 'broken', {}), { errcode: -504002, message: /no stock/ });
  await assert.rejects(cloud('invoke_cloud_function', 'absent', {}), { errcode: -501000 });
});

test('only a secret key of the environment, or its AppSecret, gives access', async () => {
  const count = async (given, inEnv = env) => (await post(`/tcb/databasecount?access_token=${given}`, { env: inEnv, query: 'db.collection("goods").count()' })).errcode;
  const other = newName();
  await createEnv(other);
  const [{ key: publishable }] = await cli('key', 'create', '--publishable', '--env', env);
  assert.deepEqual([await count(token), await count(''), await count(`${token}0`), await count(publishable)], [0, 41001, 40014, 40014]);
  assert.notEqual(await count(token, other), 0);
  assert.equal((await post(`/tcb/getqcloudtoken?access_token=${token}`, {})).errcode, 48001);

  const wechat = await startStandIn({ apps: { wx1: 'secret' } });
  cleanups.push(wechat.close);
  const setSecret = (secret) => cli('auth', 'wechat', 'set', 'wx1', '--secret-file', secretFile(secret), '--base-url', wechat.url);
  await setSecret('secret');
  const base = `/wechat/api/${env}`;
  const issue = async (secret) => (await request(`${urls[0]}${base}/cgi-bin/token?grant_type=client_credential&appid=wx1&secret=${secret}`)).json;
  assert.equal((await issue('secret')).errcode, 48001);
  await cli('policy', 'set', 'appsecret_access=true');
  await retry(async () => assert.equal((await issue('wrong')).errcode, 40125));
  const { access_token } = await issue('secret');
  assert.equal(await count(access_token), 0);
  await cli('auth', 'wechat', 'set', 'wx1', '--secret-file', secretFile('secret'), '--base-url', wechat.url, '--env', other);
  await cli('policy', 'set', 'appsecret_access=true', '--env', other);
  assert.equal(await count(access_token, other), 40014);
  const [repo, copy] = [['--repo', write({}), '--password-file', secretFile('a long backup password')], newName()];
  await cli('backup', 'create', ...repo, '--env', env);
  await cli('backup', 'restore', ...repo, '--env', env, '--as', copy, '--yes');
  await retry(async () => {
    const { json } = await request(`${urls[0]}/wechat/api/${copy}/cgi-bin/token?grant_type=client_credential&appid=wx1&secret=secret`);
    assert.equal(json.errcode, 48001);
  });
  assert.equal((await post(`${base}/wxa/business/getuserphonenumber?access_token=${access_token}`, { code: 'c' })).phone_info.phoneNumber, '13800000000');
  await setSecret('changed');
  await retry(async () => assert.equal(await count(access_token), 40014));
});
