// A project written for the vendor's cloud is migrated with its exported data and files, deployed, and shown on a phone.
'use strict';

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { BINARY, assertSuccess, runSync } = require('../../lib/processes');

const { Phone } = require('./runner');
const { OLD, PROJECT } = require('./vendor-project');

const scratch = mkdtempSync(path.join(os.tmpdir(), 'yunbase-migrate-'));
const clusterDir = path.join(scratch, 'cluster');
const target = ['--target', clusterDir];
const port = Number(process.env.YUNBASE_TEST_PORT || 17600) + 1400;
const url = `http://127.0.0.1:${port}`;

const run = (words, env) => runSync(BINARY, words, { cwd: scratch, env: { ...process.env, LC_ALL: 'C', ...env } });
const yunbase = (...words) => assertSuccess(run(words), words).stdout;
const json = (...words) => JSON.parse(yunbase(...words, '-o', 'json'));

function folder(files) {
  const root = mkdtempSync(path.join(scratch, 'folder-'));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    writeFileSync(path.join(root, name), content);
  }
  return root;
}

function contents(root) {
  const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map((entry) => path.join(entry.parentPath, entry.name));
  return Object.fromEntries(paths.map((file) => [path.relative(root, file), readFileSync(file, 'utf8')]));
}

const TEAS = [
  { _id: 't1', _openid: 'oAnn', name: '龙井', picture: `${OLD}/users/ann.png`, added: { $date: '2024-03-05T06:30:00.123Z' }, tags: [{ k: 1 }] },
  { _id: 't2', name: '普洱' },
];
const FILES = { '图片/logo 1.png': 'logo', '12.png': 'twelve', 'users/ann.png': 'ann' };

test.before(() => yunbase('dev', '--dir', clusterDir, '--port', String(port), '--ephemeral', '--detach'));
test.after(() => {
  run(['dev', 'stop', '--dir', clusterDir]);
  rmSync(scratch, { recursive: true, force: true });
});

test('a dry run changes nothing, and its diff is what a real run does', () => {
  const [project, patched] = [folder(PROJECT), folder(PROJECT)];
  const words = ['migrate', project, '--url', 'https://a.example.com', '--url', 'https://b.example.com:8443/'];
  const printed = yunbase(...words, '--dry-run');
  assert.deepEqual(contents(project), PROJECT);
  assert.match(printed, /\d\. Run this service yourself.*\n +miniprogram\/pages\/index\/index\.js:4\n/);
  assert.match(printed, /Money and access:\n +1\. The project does not contain the rules.*\n(.*\n){8} +teas: \S+:\d+ → "READONLY" \[teas-\w{6}\] or "PRIVATE"/);
  assert.doesNotMatch(printed, /--env NAME/);
  assert.match(printed, /socket +wss:\/\/a\.example\.com;wss:\/\/b\.example\.com:8443/);
  assert.doesNotMatch(printed, /不校验合法域名/);
  const applied = spawnSync('git', ['apply', '-'], { cwd: patched, input: printed, encoding: 'utf8' });
  assert.equal(applied.status, 0, applied.stderr);

  assert.deepEqual(json(...words).domains.uploadFile, ['https://a.example.com', 'https://b.example.com:8443']);
  const { 'miniprogram/wx-cloud.js': client, 'miniprogram/wx-cloud.wxs': viewModule, ...rest } = contents(project);
  assert.deepEqual(rest, contents(patched));
  assert.match(client + viewModule, /^\/\*! yunbase/);
  assert.deepEqual(JSON.parse(rest['yunbase.json']), { aliases: ['shop-1a2b3c'], httpPaths: 'relative', functionTimeout: 60, preset: 'production', policy: { compatibility: '0.6', access_without_rules: false, invoke_default: "auth.loginType == 'WECHAT'" }, collections: { teas: {} } });
  assert.deepEqual(json(...words).changes, []);
});

test('only --env on the command line reaches the app', () => {
  const project = folder(PROJECT);
  const setup = () => contents(project)['miniprogram/wx-cloud-install.js'];
  assert.match(run(['migrate', project, '--url', url], { YUNBASE_ENV: 'shell' }).stdout, /不校验合法域名/);
  assert.ok(setup().includes(`install({ url: '${url}' })`));
  yunbase('migrate', project, '--url', url, '--env', 'prod');
  assert.ok(setup().includes(`install({ url: '${url}', env: 'prod' })`));
});

test('--deploy-on-upload adds the deploy to the command that DevTools runs, once', () => {
  const project = folder({ ...PROJECT, 'project.config.json': '{"miniprogramRoot": "miniprogram/", "scripts": {"beforeUpload": "npm run build"}}' });
  const words = ['migrate', project, '--url', 'https://a.example.com', '--deploy-on-upload'];
  assert.match(run(words).stderr, /requires --env/);
  yunbase(...words, '--env', 'prod');
  const { scripts } = JSON.parse(contents(project)['project.config.json']);
  assert.equal(scripts.beforeUpload, 'npm run build && yunbase deploy --target https://a.example.com --env prod');
  assert.deepEqual(json(...words, '--env', 'prod').changes, []);
});

test('bad arguments are refused before anything is written', () => {
  const project = folder(PROJECT);
  for (const [words, status, message] of [
    [['--url', 'api.example.com'], 2, /expected http:\/\/ or https:\/\//],
    [['--url', url, '--apply', 'teas-000000'], 5, /does not offer `teas-000000`.* teas-\w{6} \("PRIVATE"\)/],
    [['--url', url, '--env', "a'b"], 2, /invalid environment name/],
    [['--url', url, '--data', folder({ 'database_export-Zk3.json': '{}' }), ...target], 2, /rename each .* to COLLECTION\.json/],
    [['--url', url, '--files', folder(FILES), '--target', url, '--env', 'demo'], 3, /no credentials/],
  ]) {
    const result = run(['migrate', project, ...words]);
    assert.equal(result.status, status, result.stderr);
    assert.match(result.stderr, message);
  }
  assert.deepEqual(contents(project), PROJECT);
});

test('data and files move in once, and the old ids load in every kind of view', async (t) => {
  const project = folder(PROJECT);
  const data = folder({ 'teas.json': TEAS.map((tea) => JSON.stringify(tea, null, 2)).join('\n'), 'notes.jsonl': '{"text":"a"}\n{"text":"a"}\n' });
  const words = ['migrate', project, '--url', url, '--data', data, '--files', folder(FILES), ...target];
  const imported = (fresh) => ({
    collections: ['notes', 'teas'].map((name) => ({ name, written: fresh ? 2 : 0, skipped: fresh ? 0 : 2, rejected: 0 })),
    files: { uploaded: fresh ? 3 : 0, skipped: fresh ? 0 : 3, with_owner: 1 },
  });
  assert.deepEqual(json(...words, '--dry-run').imported, imported(true));
  assert.deepEqual(json(...words).imported, imported(true));
  assert.deepEqual(json(...words).imported, imported(false));
  assert.deepEqual(json('db', 'find', 'teas', ...target), TEAS);
  assert.equal(json('db', 'find', 'notes', ...target).length, 2);
  assert.equal(json('storage', 'stat', 'users/ann.png', ...target).owner, 'oAnn');
  assert.deepEqual(json('rules', 'get', 'notes', ...target), { mode: 'ADMINONLY' });

  const declared = JSON.parse(contents(project)['yunbase.json']);
  declared.collections.teas.rules = 'READONLY';
  declared.files = { rules: 'READONLY' };
  writeFileSync(path.join(project, 'yunbase.json'), JSON.stringify(declared));
  yunbase('deploy', project, ...target);

  const phone = new Phone(path.join(project, 'miniprogram')).launch();
  t.after(() => phone.close());
  const shows = (find, attribute, content) => phone.retry(async () => {
    const response = await fetch(find().attribute(attribute), { headers: { connection: 'close' } });
    assert.equal(await response.text(), content);
  });
  await shows(() => phone.screen.find('.literal'), 'src', 'logo');
  await shows(() => phone.screen.find('.mixed'), 'src', 'twelve');
  await shows(() => phone.screen.find('.tea', '龙井').find('image'), 'src', 'ann');
  await shows(() => phone.screen.find('.clip'), 'poster', 'ann');
  assert.equal(phone.screen.find('.tea', '普洱').find('image').attribute('src'), '/icons/none.png');
  assert.equal(phone.screen.find('.local').attribute('src'), '/icons/3.png');
  assert.equal(phone.screen.find('.own').text, 'mine');
  assert.deepEqual(phone.errors, []);
});

test('existing data is kept unless --overwrite is given, and a rejected row fails the command', () => {
  const project = folder(PROJECT);
  const migrate = (rows, file, ...flags) =>
    run(['migrate', project, '--url', url, '--data', folder({ 'stock.json': rows }), '--files', folder({ 'stock.txt': file }), ...target, ...flags]);
  const stored = () => [json('db', 'find', 'stock', ...target), yunbase('storage', 'cp', ':stock.txt', '-', ...target)];
  const first = migrate('{"_id":"cut","n":\n{"_id":"a","n":1}\n', 'first');
  assert.equal(first.status, 1);
  assert.match(first.stderr, /1 rows of .*stock\.json were rejected/);
  assert.match(migrate('{"_id":"a","n":2}', 'second').stdout, /--overwrite replaces it/);
  assert.deepEqual(stored(), [[{ _id: 'a', n: 1 }], 'first']);
  assert.equal(migrate('{"_id":"a","n":2}', 'second', '--overwrite').status, 0);
  assert.deepEqual(stored(), [[{ _id: 'a', n: 2 }], 'second']);
});

test('two apps with common functions work, each with the rules that its owner chose', async (t) => {
  const app = (name, page) => ({
    [`${name}/project.config.json`]: '{"cloudfunctionRoot": "../fns/"}',
    [`${name}/app.json`]: '{"pages": ["index"]}',
    [`${name}/app.js`]: "wx.cloud.init({ env: 'pair' });\nApp({});",
    [`${name}/index.wxml`]: '<view/>',
    [`${name}/index.js`]: `const db = wx.cloud.database();\nPage({ use(openid) { ${page} } });`,
  });
  const top = folder({
    ...app('a', "wx.cloud.callFunction({ name: 'order' }); db.collection('addresses').where({ openid }).get();"),
    ...app('b', "wx.cloud.callFunction({ name: 'ship' }); db.collection('parcels').get();"),
    'fns/order/index.js': "exports.main = () => 'ordered'; exports.list = (db) => db.collection('parcels').get();",
    'fns/ship/index.js': "exports.main = () => 'shipped';",
  });
  const env = [...target, '--env', 'pair'];
  yunbase('env', 'create', 'pair', ...target);
  for (const [name, collection, mode] of [['b', 'parcels', 'ADMINWRITE'], ['a', 'addresses', 'PRIVATE']]) {
    const words = ['migrate', path.join(top, name), '--url', url, '--env', 'pair'];
    const { edits, findings, collections } = json(...words);
    assert.deepEqual([findings, edits.filter((edit) => edit.recommended), collections.includes('parcels')], [[], [], true]);
    const { id } = edits.find((edit) => edit.path[1] === collection && edit.value === mode);
    for (const count of [1, 0]) {
      const { applied, without_rules: left } = json(...words, '--apply', id);
      assert.deepEqual([applied.length, left.map((it) => it.collection)], [count, name === 'a' ? ['parcels'] : []]);
    }
    yunbase('deploy', path.join(top, name), ...env);
  }
  yunbase('db', 'insert', 'parcels', '{"no": 1}', ...env);

  const [buyer, courier] = ['a', 'b'].map((name) => {
    const phone = new Phone(path.join(top, name)).launch();
    t.after(() => phone.close());
    return phone.wx.cloud;
  });
  const count = async (cloud, name) => (await cloud.database().collection(name).where({ openid: undefined }).get()).data.length;
  assert.equal((await buyer.callFunction({ name: 'order' })).result, 'ordered');
  assert.equal((await courier.callFunction({ name: 'ship' })).result, 'shipped');
  await buyer.database().collection('addresses').add({ data: { city: '杭州' } });
  assert.deepEqual([await count(buyer, 'addresses'), await count(courier, 'addresses'), await count(courier, 'parcels')], [1, 0, 1]);
});

test('what has no rules is closed, also a collection that a function creates, until the owner answers', async (t) => {
  const project = folder({
    'app.json': '{"pages": ["index"]}',
    'app.js': "wx.cloud.init({ env: 'closed' });\nApp({});",
    'index.js': "Page({ go() { wx.cloud.callFunction({ name: 'make' }); } });",
    'index.wxml': '<view/>',
    'cloudfunctions/make/index.js': `const cloud = require('wx-server-sdk');
      cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
      exports.main = async ({ name }) => { await cloud.database().createCollection(name); };
      exports.staff = () => cloud.database().collection('staff').get();`,
  });
  const env = [...target, '--env', 'closed'];
  yunbase('env', 'create', 'closed', ...target);
  const { edits } = json('migrate', project, '--url', url);
  yunbase('deploy', project, ...env);
  const phone = new Phone(project).launch();
  t.after(() => phone.close());
  const { cloud } = phone.wx;
  const join = (name) => cloud.database().collection(name).add({ data: {} });
  await cloud.callFunction({ name: 'make', data: { name: 'later' } });
  for (const name of ['staff', 'later']) await assert.rejects(join(name), { errCode: -502003 });
  for (const name of ['later', '_sys.files']) assert.deepEqual(json('rules', 'get', name, ...env), { mode: 'ADMINONLY' });

  yunbase('migrate', project, '--url', url, '--apply', edits.find(({ value }) => value === 'ADMINONLY').id);
  yunbase('deploy', project, ...env);
  yunbase('policy', 'set', 'access_without_rules=true', ...env);
  await phone.retry(() => join('later'));
  await assert.rejects(join('staff'), { errCode: -502003 });

  const watch = Promise.withResolvers();
  const opened = Promise.withResolvers();
  cloud.database().collection('later').watch({ onChange: opened.resolve, onError: watch.resolve });
  await opened.promise;
  yunbase('policy', 'set', 'access_without_rules=false', ...env);
  assert.match((await watch.promise).errMsg, /ADMINONLY/, 'an open watch ends with the access');
});

test('a function answers at the path that a page requests once that offer is applied', async () => {
  const project = folder({
    'app.json': '{}',
    'app.js': "wx.request({ url: 'https://old.service.tcloudbase.com/login' });",
    'cloudfunctions/login/index.js': 'exports.main = (event) => event.queryStringParameters.code;',
  });
  const { edits } = json('migrate', project, '--url', url);
  yunbase('migrate', project, '--url', url, '--apply', edits.map(({ id }) => id).join());
  yunbase('env', 'create', 'paths', ...target);
  yunbase('deploy', project, ...target, '--env', 'paths');
  const response = await fetch(`${url}/http/paths/login?code=tea`, { headers: { connection: 'close' } });
  assert.equal(await response.text(), 'tea');
});

test('a Taro project gets the client as an ES module', async () => {
  const project = folder({ 'package.json': '{"type": "module", "dependencies": {"@tarojs/taro": "4"}}', 'src/app.js': 'export default {};\n' });
  yunbase('migrate', project, '--url', url);
  const { install, fileUrl } = await import(path.join(project, 'src/wx-cloud.js'));
  assert.throws(() => install({ url: 'nonsense' }), /must be an address/);
  assert.throws(() => fileUrl('a'), /before install/);
});

test('a project without a Mini Program serves its routes and its site', async () => {
  const server = "exports.domain = 'a';\nrequire('http').createServer((request, response) => response.end(request.url)).listen(9000);\n";
  const project = folder({
    'cloudbaserc.json': JSON.stringify({ servicePaths: { hook: '/hook', plain: '/plain' }, hosting: { rewrites: [{ source: '/api/*', function: 'api' }] } }),
    'package.json': JSON.stringify({ scripts: { api: 'tcb fn deploy api --httpFn --path /api', site: 'tcb hosting deploy www' } }),
    'yunbase.json': '{ // ours\n}\n',
    'functions/api/scf_bootstrap': '#!/bin/sh\nnode index.js\n',
    'functions/api/index.js': server,
    'functions/plain/scf_bootstrap': '#!/bin/sh\nnode index.js\n',
    'functions/plain/index.js': server,
    'functions/hook/index.js': "exports.main = () => 'hooked'; exports.notes = (db) => db.collection('notes').get();",
    'www/index.html': 'home',
  });
  assert.deepEqual(json('migrate', project, '--url', url).collections, ['notes']);
  const env = [...target, '--env', 'web'];
  yunbase('env', 'create', 'web', ...target);
  yunbase('deploy', project, ...env);
  for (const script of Object.values(JSON.parse(contents(project)['package.json']).scripts)) {
    const [program, ...words] = script.split(' ');
    const { status, stderr } = runSync(BINARY, [...words, ...env], { cwd: project });
    assert.deepEqual([program, status], ['yunbase', 0], stderr);
  }
  assert.equal(json('site', 'versions', ...env)[0].files, 1);
  const get = (route) => fetch(`${url}/http/web${route}`, { headers: { connection: 'close' } });
  for (const [route, body] of [['/api/x', '/x'], ['/plain/y', '/y'], ['/hook', 'hooked']]) assert.equal(await (await get(route)).text(), body);

  yunbase('policy', 'set', 'invoke.api=false', ...env);
  assert.equal((await get('/api/x')).status, 403);
  assert.deepEqual(json('trace', ...env).map((row) => row.target), ['api']);
});

test('migrate reports what a deploy refuses, and the deploy names the remedy', () => {
  const wide = Buffer.from('\ufeffexports.main = () => 1;', 'utf16le');
  const project = folder({
    'cloudbaserc.json': '{}',
    'functions/nightly/index.js': 'exports.main = () => 1;',
    'functions/nightly/config.json': JSON.stringify({ triggers: [{ name: 'n', type: 'timer', config: '30 3 * * *' }] }),
    'functions/wide/index.js': wide,
    'functions/inner/index.js': "exports.main = require('./wide.js').main;",
    'functions/inner/wide.js': wide,
    'functions/doubt/scf_bootstrap': '#!/bin/sh\nnode index.js\n',
    'functions/doubt/index.js': 'function bundled(exports) { exports.main = () => 1; }',
  });
  const report = yunbase('migrate', project, '--url', url);
  const { status, stderr } = run(['deploy', project, '--dry-run', ...target]);
  assert.notEqual(status, 0);
  for (const text of [report, stderr]) {
    assert.match(text, /write `30 3 \* \* \*` as `0 30 3 \* \* \* \*`/);
    assert.equal(text.match(/timer `n`:/g).length, 1);
    assert.match(text, /index\.js is encoded in UTF-16; save it as UTF-8/);
  }
  assert.match(stderr, /wide\.js is not UTF-8; save it as UTF-8/);
  assert.match(stderr, /set "type": "HTTP"/);
});
