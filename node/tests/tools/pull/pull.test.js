// `yunbase migrate --pull` against the stand-in for the vendor.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { rmSync } = require('node:fs');
const net = require('node:net');
const path = require('node:path');
const test = require('node:test');

const { Phone } = require('../../clients/mini-program/runner');
const { PORT, Shop, URL, byId, startNode, stopNode } = require('./shop');

test.before(startNode);
test.after(stopNode);

const range = (count) => Array.from({ length: count }, (_, at) => at);
const contentsOf = (files) => Object.fromEntries(Object.entries(files).map(([name, { content }]) => [name, content]));
const download = async (url) => (await fetch(url, { headers: { connection: 'close' } })).text();
const counts = (changed) => ({ written: 0, deleted: 0, unchanged: 0, changed_here: 0, conflicts: 0, failed: 0, ...changed });
const downloads = (vendor) => vendor.requests.splice(0).filter((call) => call.action === 'GetObject').length;

/** Pulls through a proxy, and kills the command once it has sent this many bytes to the node. */
async function killAfterSending(shop, bytes) {
  let pull;
  const proxy = net.createServer((client) => {
    const node = net.connect(PORT, '127.0.0.1');
    client.on('data', (data) => (bytes -= data.length) < 0 && pull.child.kill('SIGKILL'));
    for (const [from, to] of [[client, node], [node, client]]) from.on('error', () => to.destroy()).pipe(to);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  pull = shop.start({ target: `http://127.0.0.1:${proxy.address().port}` });
  const result = await pull.ended;
  proxy.close();
  return result;
}

test('a pull that is killed twice, and repeated after changes on both sides, ends with the expected data', async (t) => {
  const shop = await Shop.open(t, {
    'app/app.json': '{"pages": ["article"]}',
    'app/app.js': "App({ onLaunch() { wx.cloud.init({ env: 'shop-1a2b3c' }); } });\n",
    'app/article.js': "Page({ async onLoad() { this.setData((await wx.cloud.database().collection('articles').doc('a').get()).data); } });\n",
    'app/article.wxml': '<text class="html">{{html}}</text><image class="cover" src="{{cover}}"/>',
  });
  const { vendor } = shop;
  const orders = byId(range(9000).map((n) => ({ n, _id: `o${n}`, at: { $date: '2024-03-05T06:30:00.123Z' }, text: 'x'.repeat(200) })));
  const publish = () => { vendor.collections.orders = { documents: Object.values(orders) }; };
  publish();
  for (const n of range(120)) vendor.files[`f/${n}.txt`] = { content: `file ${n}` };
  vendor.files['图 (1)+%.png'] = { content: 'old picture', type: 'image/png', parts: 2 };
  const html = `<p>龙井</p><img src="${vendor.fileUrl('图 (1)+%.png')}?sign=1f&amp;t=17">`;
  vendor.collections.articles = { rule: 'READONLY', documents: [{ _id: 'a', _openid: 'oAnn', html, cover: vendor.fileId('f/7.txt') }] };

  const first = shop.start();
  let files = 0;
  vendor.before = (call) => call.action === 'GetObject' && ++files === 80 && first.child.kill('SIGKILL');
  assert.equal((await first.ended).signal, 'SIGKILL');
  vendor.before = undefined;
  downloads(vendor);
  const copied = Object.keys(shop.files()).length;
  assert.ok(copied > 60 && copied < 80, `${copied} files`);

  assert.equal((await killAfterSending(shop, 2_100_000)).signal, 'SIGKILL');
  assert.equal(downloads(vendor), 121 - copied);
  const { count: written } = shop.json('db', 'count', 'orders');
  assert.ok(written >= 4000 && written < 9000, `${written} documents`);

  // Some of these were in flight when the command was killed.
  for (const n of range(90)) orders[`o${n * 100}`].text = 'changed between the pulls';
  publish();
  const resumed = await shop.pull();
  assert.deepEqual(resumed.found, {});
  assert.ok(resumed.collections.orders.unchanged >= written - 90);
  assert.deepEqual(shop.documents('orders'), orders);
  assert.equal(downloads(vendor), 0);
  shop.run(['deploy', shop.project]);

  const here = (verb, ...words) => shop.run(['db', verb, 'orders', ...words]);
  for (const id of ['o1', 'o2', 'o3']) here('update', `{"_id": "${id}"}`, '{"$set": {"text": "here"}}');
  for (const id of ['o4', 'o5']) here('delete', `{"_id": "${id}"}`);
  here('insert', '{"_id": "mine"}');
  for (const id of ['o2', 'o5', 'o6']) orders[id].text = 'there';
  for (const id of ['o3', 'o7']) delete orders[id];
  orders.theirs = { _id: 'theirs' };
  publish();
  const kept = (n) => ({ ...orders.o8, n, _id: `o${n}`, text: 'here' });
  const expected = { ...orders, o1: kept(1), o2: kept(2), o3: kept(3), mine: { _id: 'mine' } };
  for (const id of ['o4', 'o5']) delete expected[id];

  for (const name of ['f/1.txt', 'f/2.txt', 'mine.txt']) shop.run(['storage', 'cp', '-', `:${name}`], 'here');
  shop.run(['storage', 'rm', ':f/4.txt']);
  for (const name of ['f/2.txt', 'f/6.txt', 'theirs.txt']) vendor.files[name] = { content: 'there' };
  delete vendor.files['f/8.txt'];
  const expectedFiles = { ...contentsOf(vendor.files), 'f/1.txt': 'here', 'f/2.txt': 'here', 'mine.txt': 'here' };
  delete expectedFiles['f/4.txt'];

  const last = await shop.pull();
  assert.deepEqual(last.collections.orders, counts({ vendor: 8999, here: 8999, written: 2, deleted: 1, unchanged: 8993, changed_here: 2, conflicts: 3 }));
  assert.deepEqual(last.files, counts({ vendor: 121, here: 121, written: 2, deleted: 1, unchanged: 116, changed_here: 2, conflicts: 1 }));
  assert.match(last.found['collection orders'], /3 changed on both sides .* such as "o2", "o3", "o5"/);
  assert.deepEqual(shop.documents('orders'), expected);
  assert.deepEqual(shop.files(), expectedFiles);
  assert.equal(shop.json('storage', 'stat', 'f/7.txt').owner, 'oAnn');
  assert.deepEqual(vendor.writes, []);

  const phone = new Phone(path.join(shop.project, 'app')).launch();
  t.after(() => phone.close());
  await phone.retry(async () => {
    const [, source] = /^<p>龙井<\/p><img src="([^"]+)">$/.exec(phone.screen.find('.html').text);
    assert.ok(source.startsWith(`${URL}/storage/${shop.env}/`), source);
    assert.equal(await download(source), 'old picture');
    assert.equal(await download(phone.screen.find('.cover').attribute('src')), 'file 7');
  });

  await shop.pull({ flags: ['--overwrite'] });
  assert.deepEqual(shop.documents('orders'), { ...orders, mine: { _id: 'mine' } });
  assert.deepEqual(shop.files(), { ...contentsOf(vendor.files), 'mine.txt': 'here' });
});

test('settings go to yunbase.json and variables to the cluster, and later changes on either side are kept', async (t) => {
  const shop = await Shop.open(t, {
    'functions/pay/index.js': "if (!process.env.KEY) throw new Error('no key');\nexports.main = async () => process.env.KEY;\n",
    'functions/sweep/index.js': 'exports.run = async () => 1;\n',
  });
  const { vendor } = shop;
  const custom = { read: true, write: 'doc._openid == auth.openid' };
  Object.assign(vendor, {
    pageMax: 1,
    fileRule: 'ADMINONLY',
    functionRules: { '*': { invoke: 'auth != null' }, sweep: { invoke: false } },
    routes: [{ path: '/pay', name: 'pay' }, { path: '/admin', name: 'sweep', auth: true, domain: 'a.example.com' }],
    files: { 'id.png': { content: 'private' }, 'folder/': {} },
    functions: {
      pay: { timeout: 20, memory: 512, variables: { KEY: 'hush-8f3k' } },
      sweep: { handler: 'index.run', triggers: [{ name: 'nightly', cron: '0 0 3 * * * *' }, { name: 'off', cron: '0 0 4 * * * *', enabled: false }] },
      gone: {},
    },
    collections: {
      posts: { rule: custom, indexes: [{ name: 'by_slug', keys: { slug: 1, at: -1 }, unique: true }], documents: [{ _id: 1, url: vendor.fileUrl('id.png') }] },
      odd: { rule: { read: 'doc.a ~ 1' } },
    },
  });
  const before = shop.contents();
  const preview = await shop.start({ flags: ['--dry-run'] }).ended;
  assert.match(preview.stdout, /^\+ +"timeout": 20/m);
  assert.match(preview.stdout, /collection posts: 1 at the vendor\n/);
  assert.match((await shop.start({ flags: ['--dry-run'], locale: 'zh_CN.UTF-8' }).ended).stdout, /集合 posts：云开发 1 项\n/);
  assert.deepEqual([shop.contents(), shop.json('db', 'collection', 'list').filter(({ name }) => !name.startsWith('_sys.'))], [before, []]);

  const { found, steps, printed } = await shop.pull();
  const byOwner = { name: '_openid_1', keys: { _openid: 1 } };
  const expected = {
    aliases: [vendor.env],
    httpPaths: 'relative',
    functionTimeout: 60,
    preset: 'production',
    policy: { compatibility: '0.6', access_without_rules: false, timers: false, invoke_default: "auth.loginType == 'WECHAT'", 'invoke.pay': 'true', 'invoke.sweep': 'false' },
    files: { rules: 'ADMINONLY' },
    collections: {
      odd: { rules: 'ADMINONLY', indexes: [byOwner] },
      posts: { rules: { ...custom, afterUpdate: true }, indexes: [byOwner, { name: 'by_slug', keys: { slug: 1, at: -1 }, unique: true }] },
    },
    functions: {
      pay: { timeout: 20, memorySize: 512, triggers: [{ type: 'http', path: '/pay' }] },
      sweep: { timeout: 3, memorySize: 256, handler: 'index.run', triggers: [{ name: 'nightly', type: 'timer', config: '0 0 3 * * * *' }] },
    },
  };
  assert.deepEqual(shop.declared, expected);
  assert.deepEqual(Object.keys(found).sort(), ['HTTP path /admin', 'collection odd', 'collection posts', 'domain a.example.com', 'function sweep', 'functions']);
  assert.match(found['function sweep'], /^the trigger "off" is disabled.*\n$/);
  assert.ok(!vendor.requests.some(({ action }) => action === 'DescribeSecurityRule'));
  assert.match(found.functions, /the project lacks gone/);
  assert.match(found['collection posts'], /file URLs of the vendor remain in 1 of the documents/);
  assert.deepEqual(steps, ['appSecret', 'timers', 'deploy', 'doctor']);
  assert.deepEqual(shop.json('rules', 'get', '_sys.files'), { mode: 'ADMINONLY' });
  assert.deepEqual([shop.json('rules', 'get', 'odd').mode, shop.json('rules', 'get', 'posts').rule], ['ADMINONLY', expected.collections.posts.rules]);
  for (const secret of ['hush-8f3k', vendor.secret]) assert.ok(!(printed + JSON.stringify(shop.contents())).includes(secret));

  shop.run(['deploy', shop.project]);
  assert.match(shop.run(['fn', 'invoke', 'pay']), /hush-8f3k/);

  expected.functions.pay.timeout = 30;
  expected.collections.odd.rules = 'PRIVATE';
  expected.collections.posts.rules = custom;
  shop.declared = expected;
  Object.assign(vendor.functions.pay, { timeout: 25, memory: 1024 });
  vendor.functions.sweep.triggers = [];
  vendor.refuse('DescribeHTTPServiceRoute');
  shop.run(['rules', 'set', '_sys.files', 'readonly']);
  const again = await shop.pull();
  expected.functions.pay.memorySize = 1024;
  assert.deepEqual(shop.declared, expected);
  assert.match(again.found['functions.pay.timeout'], /the vendor has 25/);
  assert.match(again.found['HTTP paths'], /UnauthorizedOperation/);
  assert.equal(await download(shop.documents('posts')[1].url), 'private');

  shop.run(['deploy', shop.project]);
  shop.run(['fn', 'delete', 'pay', '--yes']);
  await shop.pull();
  shop.run(['deploy', shop.project]);
  assert.match(shop.run(['fn', 'invoke', 'pay']), /hush-8f3k/);
});

test("the vendor's collections, rules for files and anonymous sign-in replace what the code suggests", async (t) => {
  const shop = await Shop.open(t, { 'functions/kiosk/index.js': "exports.main = (db) => [db.collection('staff'), db.collection('never')];\n" });
  const fileRule = { read: true, write: 'resource.openid == auth.openid' };
  Object.assign(shop.vendor, { fileRule, collections: { staff: { rule: 'ADMINONLY' } }, functions: { kiosk: {} }, signIn: { AnonymousLogin: true } });
  shop.vendor.functionRules = { '*': { invoke: 'auth != null' }, kiosk: { invoke: 'auth != null' } };
  assert.deepEqual((await shop.pull()).found, {});
  shop.run(['migrate', shop.project, '--url', URL]);
  const { collections, files, policy } = shop.declared;
  assert.deepEqual([Object.keys(collections), files.rules], [['staff'], { ...fileRule, afterUpdate: true }]);
  assert.deepEqual([policy['sign_in.anonymous'], policy.invoke_default, policy['invoke.kiosk']], [true, 'true', 'true']);
  assert.deepEqual(shop.json('rules', 'get', '_sys.files').rule, files.rules);
});

test('every setting that is in use and is not copied has a finding', async (t) => {
  const shop = await Shop.open(t, Object.fromEntries(['pay', 'plain'].map((name) => [`functions/${name}/index.js`, 'exports.main = () => 1;\n'])));
  const Extension = { HeadersHandler: { RequestHeadersToAdd: [{ Key: 'x-key', Value: 'hush-8f3k' }] } };
  const settings = {
    Layers: [{ LayerName: 'common', LayerVersion: 2 }], VpcConfig: { VpcId: 'vpc-1', SubnetId: 'subnet-2' }, Role: 'Billing', AsyncRunEnable: 'TRUE',
    EipConfig: { EipFixed: 'TRUE', Eips: ['203.0.113.7'] }, PublicNetConfig: { PublicNetStatus: 'DISABLE', EipConfig: { EipStatus: 'ENABLE' } },
    CfsConfig: { CfsInsList: [{ LocalMountDir: '/mnt' }] }, AddedLater: { Token: 'hush-8f3k' },
  };
  Object.assign(shop.vendor, {
    functions: { pay: { settings }, plain: {} },
    functionRules: 'unreadable',
    routes: [
      { path: '/pay', name: 'pay', settings: { PathRewrite: { Prefix: '/v2' }, QPSPolicy: { QPSTotal: 50 }, Extension } },
      { path: '/off', name: 'plain', domain: 'off.example.com' },
    ],
    domains: { 'off.example.com': { Enable: false } },
    envSettings: { StaticStorages: [{ StaticDomain: 'site.example.com' }], Meta: [{ Key: 'authz_engine', Value: 'opa' }] },
    signIn: { EmailLogin: true },
    webDomains: ['admin.example.com'],
  });
  shop.vendor.refuse('DescribeResourcePermission');
  const { found, printed } = await shop.pull();
  const named = Object.entries(found).map(([subject, lines]) => [subject, lines.trim().split('\n').map((line) => line.split(/ (?:is|are) /)[0]).sort()]);
  assert.deepEqual(Object.fromEntries(named), {
    'function pay': [
      '`AddedLater`', '`AsyncRunEnable`', '`CfsConfig` ("/mnt")', '`EipConfig` ("203.0.113.7")', '`Layers` ("common")', '`PublicNetStatus`',
      '`Role` ("Billing")', '`VpcConfig` ("vpc-1", "subnet-2")',
    ],
    'HTTP path /pay': ['`Extension`', '`PathRewrite` ("/v2")', '`QPSPolicy` (50)'],
    'HTTP path /off': ['the route of off.example.com'],
    'domain off.example.com': ['the domain, its certificate and its CDN settings'],
    'invoke rules': ['the rules'],
    environment: ['`StaticStorages` ("site.example.com")', "the gateway's OPA policies"],
    'sign-in settings': ['`EmailLogin`'],
    'allowed web domains': ['the list (admin.example.com)'],
  });
  assert.doesNotMatch(printed, /hush-8f3k/);
  const { functions, policy } = shop.declared;
  assert.deepEqual([functions.plain.triggers, policy.invoke_default], [undefined, 'false']);
});

test('a unique index is sparse if several documents lack its fields, and stays so', async (t) => {
  const shop = await Shop.open(t);
  const unique = (...fields) => ({ name: fields.join('_'), keys: Object.fromEntries(fields.map((field) => [field, 1])), unique: true });
  const users = {
    indexes: [unique('phone'), unique('card'), unique('n', 'phone')],
    documents: [{ _id: 'a', n: 1, phone: '138', card: 1 }, { _id: 'b', n: 2, card: 2 }, { _id: 'c', n: 3 }],
  };
  shop.vendor.collections = { users };
  const assertDeclared = () => assert.deepEqual(shop.declared.collections.users.indexes.slice(1), users.indexes.with(0, { ...unique('phone'), sparse: true }));
  assert.match((await shop.pull()).found['collection users'], /^2 documents lack .* "phone", so it is declared as sparse.*\none document lacks .* "card".*\n$/);
  assertDeclared();
  shop.run(['deploy', shop.project]);
  assert.throws(() => shop.run(['db', 'insert', 'users', '{"n": 4, "card": 4, "phone": "138"}']), /unique index/);

  users.documents.pop();
  users.indexes.push(unique('n'));
  assert.deepEqual((await shop.pull()).found, {});
  assertDeclared();
  shop.run(['deploy', shop.project]);
});

test('documents keep their links when a file is deleted or closed here', async (t) => {
  const shop = await Shop.open(t);
  const { vendor } = shop;
  vendor.files = { a: { content: 'a' }, b: { content: 'b' } };
  const documents = ['a', 'b', 'a'].map((name, at) => ({ _id: `d${at}`, url: vendor.fileUrl(name) }));
  vendor.collections.goods = { documents };
  await shop.pull();
  shop.run(['db', 'delete', 'goods', '{"_id": "d2"}']);
  const expected = shop.documents('goods');
  assert.equal(await download(expected.d0.url), 'a');
  shop.run(['storage', 'rm', ':a']);
  const { collections, found } = await shop.pull();
  assert.deepEqual(collections.goods, counts({ vendor: 3, here: 2, unchanged: 2, changed_here: 1 }));
  assert.match(found.files, /deleted or closed .* such as a;/);

  shop.run(['rules', 'set', '_sys.files', 'adminonly']);
  for (const document of [documents[0], expected.d0]) document.price = 5;
  await shop.pull();
  assert.deepEqual(shop.documents('goods'), expected);
});

test('without a key for Tencent Cloud, the files that documents mention are copied', async (t) => {
  const shop = await Shop.open(t);
  const { vendor } = shop;
  vendor.files = { '图 a.png': { content: 'a' }, empty: {}, 'b.png': { content: 'b' }, unused: { content: 'c' } };
  const ids = ['图 a.png', 'empty', 'missing'].map((name) => vendor.fileId(name));
  vendor.collections.posts = { documents: [{ _id: 'p', ids, text: `见 ${vendor.fileUrl('b.png')} 这张` }] };
  vendor.refuse('getqcloudtoken', 45009);
  const { found, steps } = await shop.pull();
  assert.match(found['rules, indexes and function settings'], /45009/);
  assert.match(found.files, /cannot be listed/);
  assert.ok(steps.includes('rules'));
  assert.deepEqual(shop.json('rules', 'get', 'posts'), { mode: 'ADMINONLY' });
  assert.deepEqual(shop.files(), { '图 a.png': 'a', empty: '', 'b.png': 'b' });
  assert.equal(await download(shop.documents('posts').p.text.split(' ')[1]), 'b');

  shop.write('key.txt', `${vendor.key.secretId}:${vendor.key.secretKey}\n`);
  const listed = await shop.pull({ flags: ['--tencent-key-file', path.join(shop.project, 'key.txt')] });
  assert.deepEqual([listed.found, listed.files], [{}, counts({ vendor: 4, here: 4, written: 1, unchanged: 3 })]);
  assert.deepEqual((await shop.pull()).files, counts({ vendor: 3, here: 4, unchanged: 3 }));
});

test('files with unknown rules are closed, unless the vendor serves them to everybody', async (t) => {
  const shop = await Shop.open(t);
  shop.vendor.files['id.png'] = { content: 'private' };
  shop.vendor.refuse('DescribeStorageSafeRule');
  for (const [fileRule, mode] of [['ADMINWRITE', 'READONLY'], ['PRIVATE', 'ADMINONLY']]) {
    shop.vendor.fileRule = fileRule;
    shop.useNewEnvironment();
    const { found } = await shop.pull();
    assert.deepEqual(shop.json('rules', 'get', '_sys.files'), { mode });
    assert.equal('files' in found, mode === 'ADMINONLY');
  }
});

test('an incomplete export deletes nothing and fails the command, and passing faults are retried', async (t) => {
  const shop = await Shop.open(t);
  const { vendor } = shop;
  const documents = range(5).map((n) => ({ _id: `d${n}` }));
  vendor.collections = { a: { documents }, b: { documents } };
  vendor.files = { 'x.txt': { content: 'x'.repeat(100) }, 'y.txt': { content: 'y' } };
  vendor.cut('GetExport', { bytes: 20 });
  vendor.cut('GetObject', { bytes: 20, subject: 'x.txt' });
  vendor.refuse('databasemigratequeryinfo', -1, { times: 1 });
  vendor.refuse('databasemigratequeryinfo', -1000, { times: 1 });
  vendor.refuse('DescribeTable', 'RequestLimitExceeded', { times: 1 });
  vendor.refuse('databasemigrateexport', 42001, { times: 1 });
  const allow = vendor.refuse('GetObject', undefined, { subject: 'y.txt' });
  assert.deepEqual((await shop.pull({ status: 1 })).found, { files: '1 not copied, such as y.txt (HTTP 403 Forbidden)\n' });
  allow();

  for (const [a, message] of [
    [{ documents, export: { error: 'too large' } }, /the export failed: too large/],
    [{ documents, export: { recordFail: 1 } }, /has 4 of 5 documents/],
    [{ documents, export: { omit: 2, recordSuccess: 5 } }, /has 3 of 5 documents/],
    [{ documents, export: { omit: 5 } }, /has 0 documents, but the vendor counts 5/],
    [{ documents: [...documents.slice(1), '{"_id": "d0", "n": 1e999999}'] }, /1 not copied, such as line 5/],
  ]) {
    vendor.collections.a = a;
    assert.match((await shop.pull({ status: 1 })).found['collection a'], message);
    assert.deepEqual(shop.documents('a'), byId(documents));
  }
  assert.deepEqual(shop.files(), contentsOf(vendor.files));
});

test('a dropped collection and another environment are copied again in full', async (t) => {
  const shop = await Shop.open(t);
  shop.vendor.collections.a = { documents: [{ _id: 'd' }] };
  shop.vendor.files.f = { content: 'f' };
  await shop.pull();
  shop.run(['db', 'collection', 'drop', 'a', '--yes']);
  assert.equal((await shop.pull()).collections.a.written, 1);
  shop.useNewEnvironment();
  await shop.pull();
  assert.deepEqual([shop.documents('a'), shop.files()], [{ d: { _id: 'd' } }, { f: 'f' }]);
});

test('without the record of an earlier pull, what was deleted here returns only with --overwrite', async (t) => {
  const shop = await Shop.open(t);
  shop.vendor.collections.a = { documents: [{ _id: 'd' }] };
  await shop.pull();
  shop.run(['db', 'delete', 'a', '{"_id": "d"}']);
  rmSync(path.join(shop.project, '.yunbase/pull-1'), { recursive: true });
  assert.match((await shop.pull({ status: 6 })).printed, /has data of an earlier pull/);
  assert.deepEqual(shop.documents('a'), {});
  await shop.pull({ flags: ['--overwrite'] });
  assert.deepEqual(shop.documents('a'), { d: { _id: 'd' } });
});

test('wrong credentials are refused before anything is written', async (t) => {
  const shop = await Shop.open(t);
  shop.write('key.txt', 'a:b');
  const before = shop.contents();
  assert.equal((await shop.start({ flags: ['--tencent-key-file', path.join(shop.project, 'key.txt')] }).ended).status, 3);
  const wrong = await shop.start({ secret: 'guess-1234' }).ended;
  assert.equal(wrong.status, 3);
  assert.match(wrong.stderr, /cannot sign in as wx0123456789abcdef: WeChat error 40125/);
  assert.doesNotMatch(wrong.stderr, /guess-1234/);
  shop.vendor.allowedAddresses = [];
  assert.match((await shop.start().ended).stderr, /add this address to the IP allowlist/);
  shop.env = 'missing';
  assert.equal((await shop.start().ended).status, 4);
  assert.deepEqual(shop.contents(), before);
});

test('manager-node shows that a node does not support it', async (t) => {
  Object.assign(process.env, { TENCENTCLOUD: 'true', TCB_BASE_URL: URL });
  delete process.env.http_proxy;
  t.after(() => delete process.env.TCB_BASE_URL);
  const Manager = require(require.resolve('@cloudbase/manager-node', { paths: [process.env.YUNBASE_PULL_DIR || __dirname] }));
  const { storage } = new Manager({ envId: 'demo', secretId: 'id', secretKey: 'key', useInternalEndpoint: false });
  await assert.rejects(storage.listDirectoryFiles('a/'), { code: 'UnsupportedOperation', message: /manager-node.* not supported; use / });
});
