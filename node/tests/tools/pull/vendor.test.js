'use strict';
// Shows that clients written for the real vendor accept the stand-in, and that its limits and faults work.
// YUNBASE_PULL_DIR and YUNBASE_S3_DIR are the npm packages of this folder and of `../../clients/s3`, and YUNBASE_WECHATPY_DIR the Python ones.

const test = require('node:test');
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { createHash } = require('node:crypto');
const http = require('node:http');
const https = require('node:https');
const { createRequire } = require('node:module');
const net = require('node:net');
const path = require('node:path');
const readline = require('node:readline');
const { startVendor } = require('./vendor');

// manager-node reads these when it is loaded, and would send its requests to a proxy of the machine.
Object.assign(process.env, { TENCENTCLOUD: 'true', COS_SDK_PROTOCOL: 'http' });
delete process.env.http_proxy;
const CloudBase = createRequire(path.resolve(process.env.YUNBASE_PULL_DIR || __dirname, 'package.json'))('@cloudbase/manager-node');
const s3 = createRequire(path.resolve(process.env.YUNBASE_S3_DIR || path.join(__dirname, '../../clients/s3'), 'package.json'))('@aws-sdk/client-s3');

const TODOS = '{"_id":"a","due":{"$date":"2024-01-02T03:04:05.678Z"},"text":"买菜"}\n{"_id":"b","n":1.0}\n';
const ODD_PATH = "图片/a b+c&<d>%20(1)'?#.png";
const PNG = Buffer.from([0x89, 0x50, 0x4e, 0x47, 0x00, 0xff]);
const OWNER_ONLY = { read: 'doc._openid == auth.openid', write: false };

const etag = (content) => `"${createHash('md5').update(content).digest('hex')}"`;
const numbered = (count, value) => Object.fromEntries(Array.from({ length: count }, (_, at) => [`n${String(at).padStart(4, '0')}`, value]));

async function started(t, options) {
  const vendor = await startVendor({
    collections: {
      todos: {
        documents: [{ _id: 'a', due: new Date('2024-01-02T03:04:05.678Z'), text: '买菜' }, '{"_id":"b","n":1.0}'],
        rule: OWNER_ONLY,
        indexes: [{ name: 'by_due', keys: { text: 1, due: -1 }, unique: true }],
      },
      empty: { rule: 'ADMINONLY' },
    },
    files: { '图片/': {}, [ODD_PATH]: { content: PNG, type: 'image/png' }, 'big.bin': { content: () => 'abcdef', parts: 2 } },
    ...options,
  });
  t.after(() => vendor.close());
  return vendor;
}

/** Returns a function that calls a method of wechatpy's `client.cloud`. */
function wechatpy(t, { url, appid, secret }) {
  // -S hides the packages of the machine, and -B keeps bytecode out of the folder of the pinned ones.
  const python = spawn('python3', ['-S', '-B', path.join(__dirname, 'wechatpy_calls.py'), url, appid, secret], {
    env: { ...process.env, PYTHONPATH: process.env.YUNBASE_WECHATPY_DIR }, stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.after(() => python.stdin.end());
  const lines = readline.createInterface(python.stdout)[Symbol.asyncIterator]();
  return async (...call) => {
    python.stdin.write(`${JSON.stringify(call)}\n`);
    const { value } = await lines.next();
    assert.ok(value, 'wechatpy has ended; check YUNBASE_WECHATPY_DIR');
    const { result, errcode, errmsg } = JSON.parse(value);
    if (errcode === undefined) return result;
    throw Object.assign(new Error(errmsg), { errcode });
  };
}

/** Connects to the stand-in whatever host a request names. */
const agentFor = (Agent, vendor) => Object.assign(new Agent(), { createConnection: () => net.connect(new URL(vendor.url).port, '127.0.0.1') });

function manager(vendor, key = vendor.key) {
  Object.assign(process.env, { TCB_BASE_URL: vendor.url, TCB_COS_PROXY: vendor.url });
  // No setting changes the host of `scf`.
  https.globalAgent = agentFor(https.Agent, vendor);
  return new CloudBase({ envId: vendor.env, region: vendor.region, ...key });
}

/** Returns a function that sends a command of the AWS SDK, named without `Command`. */
function aws(vendor, { secretId, secretKey, token } = vendor.key, settings) {
  const client = new s3.S3Client({
    endpoint: `http://cos.${vendor.region}.myqcloud.com`,
    region: vendor.region,
    credentials: { accessKeyId: secretId, secretAccessKey: secretKey, sessionToken: token },
    requestHandler: { httpAgent: agentFor(http.Agent, vendor) },
    defaultsMode: 'standard',
    maxAttempts: 1,
    ...settings,
  });
  return (name, input) => client.send(new s3[`${name}Command`]({ Bucket: vendor.bucket, ...input }));
}

const post = async (vendor, target, body) => (await fetch(vendor.url + target, { method: 'POST', body: JSON.stringify(body) })).json();
const stableToken = (vendor, extra) => post(vendor, '/cgi-bin/stable_token', {
  grant_type: 'client_credential', appid: vendor.appid, secret: vendor.secret, ...extra,
});
const tcb = async (vendor, name, body) => post(vendor, `/tcb/${name}?access_token=${(await stableToken(vendor)).access_token}`, { env: vendor.env, ...body });

async function temporaryKey(vendor) {
  const { secretid, secretkey, token } = await tcb(vendor, 'getqcloudtoken', { lifespan: 7200 });
  return { secretId: secretid, secretKey: secretkey, token };
}

/** Exports a collection, and returns the first status after `waiting`. */
async function exported(vendor, name) {
  const { job_id } = await tcb(vendor, 'databasemigrateexport', { file_path: name, file_type: 1, query: `db.collection('${name}').get()` });
  await tcb(vendor, 'databasemigratequeryinfo', { job_id });
  return tcb(vendor, 'databasemigratequeryinfo', { job_id });
}

const linkOf = async (vendor, file) => (await tcb(vendor, 'batchdownloadfile', { file_list: [{ fileid: vendor.fileId(file), max_age: 60 }] }))
  .file_list[0].download_url;

test('wechatpy lists collections in pages and exports one', async (t) => {
  const vendor = await started(t);
  Object.assign(vendor.collections, numbered(9, {}));
  const cloud = wechatpy(t, vendor);
  const first = await cloud('db_get_collection', vendor.env);
  assert.deepEqual(first.collections[0], { name: 'todos', count: 2, size: 200, index_count: 3, index_size: 12288 });
  assert.deepEqual([first.collections.length, first.pager], [10, { Offset: 0, Limit: 10, Total: 11 }]);
  assert.deepEqual((await cloud('db_get_collection', vendor.env, 10)).collections.map(({ name }) => name), ['n0008']);
  await assert.rejects(cloud('db_get_collection', vendor.env, 0, 1001), { errcode: 40097 });
  await assert.rejects(cloud('db_get_collection', 'other'), { errcode: -501000 });

  await assert.rejects(cloud('db_export', vendor.env, 'out', 1, 'db.collection("absent").get()'), { errcode: -502005 });
  const job = await cloud('db_export', vendor.env, 'out', 1, 'db.collection("todos").get()');
  vendor.collections.todos.documents.push({ _id: 'after the start' });
  const waiting = await cloud('db_query_migrate_info', vendor.env, job);
  assert.deepEqual([waiting.status, waiting.file_url], ['waiting', '']);
  const { status, record_success, record_fail, file_url } = await cloud('db_query_migrate_info', vendor.env, job);
  assert.deepEqual([status, record_success, record_fail], ['success', 2, 0]);
  assert.equal(await (await fetch(file_url)).text(), TODOS);
  assert.equal((await fetch(file_url, { method: 'HEAD' })).status, 403);
  vendor.advance(3600);
  assert.equal((await fetch(file_url)).status, 403);
});

test('wechatpy gets links to files, which are signed and expire', async (t) => {
  const vendor = await started(t);
  const cloud = wechatpy(t, vendor);
  const links = (ids) => cloud('download_files', vendor.env, ids.map((fileid) => ({ fileid, max_age: 600 })));
  const earlyId = vendor.fileId('big.bin').replace('-1250000000', '');
  const [image, early, absent] = await links([vendor.fileId(ODD_PATH), earlyId, vendor.fileId('absent')]);
  assert.deepEqual([image.status, early.status, early.fileid], [0, 0, earlyId]);
  assert.deepEqual(absent, { fileid: vendor.fileId('absent'), download_url: '', status: 1, errmsg: 'STORAGE_FILE_NONEXIST' });
  assert.equal((await links(Array(50).fill(earlyId))).length, 50);
  await assert.rejects(links(Array(51).fill(earlyId)), { errcode: 40097 });

  assert.deepEqual(Buffer.from(await (await fetch(image.download_url)).arrayBuffer()), PNG);
  const { headers } = await fetch(image.download_url, { method: 'HEAD' });
  assert.deepEqual(['etag', 'content-type', 'content-length'].map((name) => headers.get(name)), [etag(PNG), 'image/png', '6']);
  assert.equal((await fetch(image.download_url.replace('&t=', '&t=9'))).status, 403);
  vendor.advance(600);
  assert.equal((await fetch(image.download_url)).status, 403);
});

test('wechatpy gets ten temporary keys an hour, and renews an expired or replaced token', async (t) => {
  const vendor = await started(t);
  const cloud = wechatpy(t, vendor);
  for (let count = 0; count < 10; count++) await cloud('get_qcloud_token');
  await assert.rejects(cloud('get_qcloud_token'), { errcode: 45009 });
  vendor.advance(7200);
  vendor.requests.length = 0;
  const { secretid, secretkey, token } = await cloud('get_qcloud_token');
  await fetch(`${vendor.url}/cgi-bin/token?grant_type=client_credential&appid=${vendor.appid}&secret=${vendor.secret}`);
  await cloud('db_get_collection', vendor.env);
  assert.deepEqual(vendor.requests.map(({ action, error }) => error ?? action), [
    42001, 'token', 'getqcloudtoken', 'token', 40001, 'token', 'databasecollectionget',
  ]);
  assert.equal((await manager(vendor, { secretId: secretid, secretKey: secretkey, token }).env.getEnvInfo()).EnvInfo.EnvId, vendor.env);
});

test('wechatpy is refused with a wrong secret and from an address that is not allowed', async (t) => {
  const vendor = await started(t);
  const cloud = wechatpy(t, vendor);
  const { secret } = vendor;
  vendor.secret = 'another';
  await assert.rejects(cloud('db_get_collection', vendor.env), { errcode: 40125 });
  Object.assign(vendor, { secret, allowedAddresses: ['192.0.2.1'] });
  await assert.rejects(cloud('db_get_collection', vendor.env), { errcode: 40164, message: /^invalid ip 127\.0\.0\.1 / });
  vendor.allowedAddresses.push('127.0.0.1');
  assert.equal((await cloud('db_get_collection', vendor.env)).pager.Total, 2);
});

test('a stable token stays the same until its last minutes or a forced refresh', async (t) => {
  const vendor = await started(t);
  const errcodeWith = async (token) => (await post(vendor, `/tcb/databasecollectionget?access_token=${token}`, { env: vendor.env })).errcode;
  const { access_token: first } = await stableToken(vendor);
  await fetch(`${vendor.url}/cgi-bin/token?grant_type=client_credential&appid=${vendor.appid}&secret=${vendor.secret}`);
  assert.equal((await stableToken(vendor)).access_token, first);
  vendor.advance(6900);
  const { access_token: second } = await stableToken(vendor);
  const { access_token: third } = await stableToken(vendor, { force_refresh: true });
  assert.deepEqual(await Promise.all([first, second, third, ''].map(errcodeWith)), [0, 40001, 0, 41001]);
  assert.equal((await stableToken(vendor, { appid: 'wx0' })).errcode, 40013);
});

for (const [kind, keyOf] of Object.entries({ permanent: (vendor) => vendor.key, temporary: temporaryKey })) {
  test(`manager-node reads collections, indexes, rules and an export with a ${kind} key`, async (t) => {
    const vendor = await started(t, { region: 'ap-guangzhou', fileRule: { read: true, write: false } });
    const app = manager(vendor, await keyOf(vendor));
    const call = (Action, Param) => app.commonService().call({ Action, Param: { EnvId: vendor.env, ...Param } });
    const [{ Bucket, Region }] = (await app.env.getEnvInfo()).EnvInfo.Storages;
    assert.deepEqual([Bucket, Region], [vendor.bucket, 'ap-guangzhou']);

    const { Collections, Pager } = await app.database.listCollections();
    assert.deepEqual([Collections.map((each) => [each.CollectionName, each.Count]), Pager.Total], [[['todos', 2], ['empty', 0]], 2]);
    assert.deepEqual((await app.database.listCollections({ MgoOffset: 2 })).Collections, []);
    assert.deepEqual((await call('DescribeTables', { MgoLimit: 1, MgoOffset: 1 })).Tables.map((each) => each.TableName), ['empty']);
    const { Indexes } = await app.database.describeCollection('todos');
    assert.deepEqual(Indexes.map(({ Name, Unique }) => [Name, Unique]), [['_id_', false], ['_openid_1', false], ['by_due', true]]);
    assert.deepEqual(Indexes[2].Keys, [{ Name: 'text', Direction: '1' }, { Name: 'due', Direction: '-1' }]);
    assert.equal((await app.database.checkCollectionExists('absent')).Exists, false);

    const rule = async (...request) => call(...request).then(({ AclTag, Rule }) => [AclTag, Rule && JSON.parse(Rule)]);
    assert.deepEqual(await rule('DescribeSafeRule', { CollectionName: 'todos', WxAppId: vendor.appid }), ['CUSTOM', OWNER_ONLY]);
    assert.deepEqual(await rule('DescribeSafeRule', { CollectionName: 'empty', WxAppId: vendor.appid }), ['ADMINONLY', '']);
    assert.deepEqual(await rule('DescribeSecurityRule', { ResourceType: 'FUNCTION' }), ['CUSTOM', { '*': { invoke: 'auth != null' } }]);
    const { Data } = await app.permission.describeResourcePermission({ resourceType: 'function' });
    assert.deepEqual(JSON.parse(Data.PermissionList[0].SecurityRule), vendor.functionRules);
    assert.deepEqual(await app.storage.getStorageAcl({ withRule: true }), { acl: 'CUSTOM', rule: { read: true, write: false } });

    const { JobId } = await app.database.export('todos', { ObjectKey: 'todos.json' });
    assert.equal((await app.database.migrateStatus(JobId)).Status, 'waiting');
    assert.equal(await (await fetch((await app.database.migrateStatus(JobId)).FileUrl)).text(), TODOS);
    assert.deepEqual(new Set(vendor.requests.filter(({ service }) => service === 'tcb').map(({ key }) => key)), new Set([kind]));
  });

  test(`manager-node reads functions, routes and files with a ${kind} key`, async (t) => {
    const triggers = [{ name: 'nightly', cron: '0 0 2 * * * *' }, { name: 'off', cron: '0 * * * * * *', enabled: false }];
    const vendor = await started(t, {
      functions: { report: { timeout: 60, memory: 512, variables: { A: '1' }, triggers }, ...numbered(20, {}) },
      routes: [{ path: '/report', name: 'report', auth: true }, { path: '/', name: 'site', type: 'CBR', domain: 'shop.example' }],
    });
    const app = manager(vendor, await keyOf(vendor));
    assert.equal((await app.functions.listFunctions()).length, 20);
    const last = await app.commonService('scf').call({ Action: 'ListFunctions', Param: { Namespace: vendor.env, Offset: 20 } });
    assert.deepEqual([last.Functions.map((each) => each.FunctionName), last.TotalCount], [['n0019'], 21]);
    const { Timeout, MemorySize, Handler, Runtime, Type, Environment, Triggers } = await app.functions.getFunctionDetail('report');
    assert.deepEqual([Timeout, MemorySize, Handler, Runtime, Type], [60, 512, 'index.main', 'Nodejs18.15', 'Event']);
    assert.deepEqual(Environment, { Variables: [{ Key: 'A', Value: '1' }] });
    assert.deepEqual(Triggers.map((each) => [each.Type, each.TriggerName, each.TriggerDesc, each.Enable]), [
      ['timer', 'nightly', '{"cron":"0 0 2 * * * *"}', 1], ['timer', 'off', '{"cron":"0 * * * * * *"}', 0],
    ]);
    await assert.rejects(app.functions.getFunctionDetail('absent'), { code: 'ResourceNotFound.Function' });

    const { Domains, TotalCount } = await app.env.describeHttpServiceRoute({ EnvId: vendor.env, Limit: 1 });
    assert.deepEqual([Domains.length, Domains[0].IsDefault, TotalCount], [1, true, 2]);
    assert.deepEqual(Domains[0].Routes.map((each) => [each.Path, each.UpstreamResourceType, each.UpstreamResourceName, each.EnableAuth]), [
      ['/report', 'SCF', 'report', true],
    ]);

    vendor.pageMax = 1;
    assert.deepEqual((await app.storage.listDirectoryFiles('')).map(({ Key, Size }) => [Key, Size]), [['big.bin', '6'], ['图片/', '0'], [ODD_PATH, '6']]);
    const info = await app.storage.getFileInfo(ODD_PATH);
    assert.deepEqual([info.Type, info.ETag], ['image/png', etag(PNG)]);
  });

  test(`the AWS SDK lists and reads files with a ${kind} key`, async (t) => {
    const vendor = await started(t);
    // U+FF21 sorts after an emoji in UTF-16, and before it in UTF-8.
    Object.assign(vendor.files, numbered(1000, {}), { '😀': {}, 'Ａ': {} });
    const send = aws(vendor, await keyOf(vendor));
    const first = await send('ListObjects', { MaxKeys: 5000 });
    assert.deepEqual([first.Contents.length, first.IsTruncated, first.NextMarker], [1000, true, 'n0998']);
    assert.match(first.Contents[0].ETag, /^"[0-9a-f]{32}-2"$/);
    const second = await send('ListObjects', { Marker: first.NextMarker, MaxKeys: 3, EncodingType: 'url' });
    assert.equal(second.NextMarker, '%E5%9B%BE%E7%89%87/a%20b%2Bc%26%3Cd%3E%2520%281%29%27%3F%23.png');
    assert.deepEqual(second.Contents.map(({ Key, Size, ETag }) => [decodeURIComponent(Key), Size, ETag]), [
      ['n0999', 0, etag('')], ['图片/', 0, etag('')], [ODD_PATH, 6, etag(PNG)],
    ]);
    const third = await send('ListObjects', { Marker: ODD_PATH });
    assert.deepEqual([third.Contents.map(({ Key }) => Key), third.IsTruncated, third.NextMarker], [['Ａ', '😀'], false, undefined]);

    const image = await send('GetObject', { Key: ODD_PATH });
    assert.deepEqual([Buffer.from(await image.Body.transformToByteArray()), image.ContentType, image.ETag], [PNG, 'image/png', etag(PNG)]);
    vendor.files[ODD_PATH].content = 'changed';
    const head = await send('HeadObject', { Key: ODD_PATH });
    assert.deepEqual([head.ContentLength, head.ETag], [7, etag('changed')]);
    await assert.rejects(send('GetObject', { Key: 'absent' }), { name: 'NoSuchKey' });
    await assert.rejects(send('ListObjects', { Bucket: 'other-1250000000' }), { name: 'NoSuchBucket' });
  });
}

test('wrong and expired keys are refused', async (t) => {
  const vendor = await started(t);
  const temporary = await temporaryKey(vendor);
  const assertRefused = async (key, tencentCode, bucketCode) => {
    await assert.rejects(manager(vendor, key).env.getEnvInfo(), { code: `AuthFailure.${tencentCode}` });
    await assert.rejects(aws(vendor, key)('ListObjects'), { name: bucketCode });
  };
  await assertRefused({ ...vendor.key, secretId: 'AKIDother' }, 'SecretIdNotFound', 'InvalidAccessKeyId');
  await assertRefused({ ...vendor.key, secretKey: 'other' }, 'SignatureFailure', 'SignatureDoesNotMatch');
  await assertRefused({ ...temporary, secretKey: 'other' }, 'SignatureFailure', 'SignatureDoesNotMatch');
  await assertRefused({ ...temporary, token: undefined }, 'TokenFailure', 'InvalidAccessKeyId');
  await assert.rejects(aws(vendor, vendor.key, { systemClockOffset: 3_600_000 })('ListObjects'), { name: 'RequestTimeTooSkewed' });
  vendor.advance(7200);
  await assertRefused(temporary, 'TokenFailure', 'InvalidAccessKeyId');

  // manager-node reaches the bucket only with a key that has described the environment.
  const { storage } = manager(vendor);
  await storage.listDirectoryFiles('');
  vendor.key.secretKey = 'replaced';
  await assert.rejects(storage.listDirectoryFiles(''), { code: 'SignatureDoesNotMatch' });
});

test("Tencent's API checks parameters, the region and the rate", async (t) => {
  const vendor = await started(t);
  const app = manager(vendor, await temporaryKey(vendor));
  const call = (Action, Param) => app.commonService().call({ Action, Param: { EnvId: vendor.env, ...Param } });
  await assert.rejects(call('ListTables', {}), { code: 'MissingParameter' });
  await assert.rejects(call('ListTables', { MgoLimit: 1001 }), { code: 'InvalidParameterValue' });
  await assert.rejects(call('ListTables', { MgoLimit: 1, Offset: 0 }), { code: 'UnknownParameter' });
  await assert.rejects(call('DescribeSafeRule', { CollectionName: 'todos' }), { code: 'MissingParameter' });
  await assert.rejects(call('DescribeEnvInfo', { EnvId: 'other' }), { code: 'InvalidParameter.EnvId' });
  await assert.rejects(call('DescribeNothing'), { code: 'InvalidAction' });
  vendor.region = 'ap-guangzhou';
  await assert.rejects(app.functions.getFunctionDetail('any'), { code: 'ResourceNotFound.Namespace' });
  vendor.callsPerSecond = 1;
  const outcomes = await Promise.allSettled(Array.from({ length: 10 }, () => manager(vendor).env.describeHttpServiceRoute({ EnvId: vendor.env })));
  assert.deepEqual(new Set(outcomes.map(({ reason }) => reason?.code)), new Set([undefined, 'RequestLimitExceeded']));
});

test('writes are refused and logged', async (t) => {
  const vendor = await started(t);
  await assert.rejects(wechatpy(t, vendor)('db_add_collection', vendor.env, 'more'), { errcode: 48001 });
  await assert.rejects(manager(vendor).database.createCollection('more'), { code: 'UnauthorizedOperation' });
  await assert.rejects(aws(vendor)('DeleteObject', { Key: 'big.bin' }), { name: 'AccessDenied' });
  assert.deepEqual(vendor.writes.map(({ action }) => action), ['databasecollectionadd', 'CreateTable', 'DeleteObject']);
});

test('a test can refuse chosen calls', async (t) => {
  const vendor = await started(t);
  const send = aws(vendor, await temporaryKey(vendor));
  const allow = vendor.refuse('ListObjects', undefined, { key: 'temporary' });
  await assert.rejects(send('ListObjects'), { name: 'AccessDenied' });
  assert.equal((await aws(vendor)('ListObjects')).Contents.length, 3);
  allow();
  assert.equal((await send('ListObjects')).Contents.length, 3);

  vendor.refuse('GetObject', 'SlowDown', { subject: 'big.bin', times: 2 });
  assert.equal((await fetch(await linkOf(vendor, ODD_PATH))).status, 200);
  await assert.rejects(send('GetObject', { Key: 'big.bin' }), { name: 'SlowDown' });
  const link = await linkOf(vendor, 'big.bin');
  assert.deepEqual([(await fetch(link)).status, (await fetch(link)).status], [503, 200]);

  vendor.refuse('getqcloudtoken', 45009);
  assert.equal((await tcb(vendor, 'getqcloudtoken', { lifespan: 60 })).errcode, 45009);
  vendor.refuse('DescribeEnvInfo', { status: 502, message: 'Bad Gateway' });
  await assert.rejects(manager(vendor).env.getEnvInfo(), /<h1>Bad Gateway<\/h1>/);
});

test('a test can act before a call and in the middle of a body', async (t) => {
  const vendor = await started(t);
  const link = await linkOf(vendor, 'big.bin');
  vendor.before = async ({ subject }) => {
    await new Promise(setImmediate);
    vendor.files[subject].content = 'uvwxyz';
  };
  let resume;
  const paused = new Promise((resolve) => { resume = resolve; });
  vendor.cut('GetObject', { bytes: 2, pause: () => paused });
  const reader = (await fetch(link)).body.getReader();
  assert.equal(Buffer.from((await reader.read()).value).toString(), 'uv');
  resume();
  await assert.rejects(reader.read(), /terminated/);
  assert.equal(await (await fetch(link)).text(), 'uvwxyz');
});

test('an export can fail, lose records or be short', async (t) => {
  const vendor = await started(t);
  const outcomeWith = async (fault) => {
    vendor.collections.todos.export = fault;
    const { status, record_success, record_fail, error_msg, file_url } = await exported(vendor, 'todos');
    return [status, record_success, record_fail, file_url ? (await (await fetch(file_url)).text()).split('\n').length - 1 : error_msg];
  };
  assert.deepEqual(await outcomeWith({ error: 'timed out' }), ['fail', 0, 0, 'timed out']);
  assert.deepEqual(await outcomeWith({ recordFail: 1 }), ['success', 1, 1, 1]);
  assert.deepEqual(await outcomeWith({ omit: 1 }), ['success', 1, 0, 1]);
  assert.deepEqual(await outcomeWith({ omit: 2, recordSuccess: 2 }), ['success', 2, 0, 0]);
});

test('generated documents are made only as the client reads them', async (t) => {
  let made = 0;
  const documents = { count: 10_000_000, *[Symbol.iterator]() { while (true) yield { _id: made++, text: 'x'.repeat(1000) }; } };
  const vendor = await started(t, { collections: { many: { documents } } });
  const { record_success, file_url } = await exported(vendor, 'many');
  assert.deepEqual([record_success, made], [10_000_000, 0]);
  const reader = (await fetch(file_url)).body.getReader();
  assert.match(Buffer.from((await reader.read()).value).toString(), /^\{"_id":0,/);
  await reader.cancel();
  assert.ok(made < 100_000, `${made} documents were made`);
  Object.assign(documents, { count: 200 });
  assert.equal((await (await fetch((await exported(vendor, 'many')).file_url)).text()).split('\n').length, 201);
});
