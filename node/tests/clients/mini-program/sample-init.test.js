// The options and refusals of `yunbase init`.
'use strict';

const assert = require('node:assert/strict');
const { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { BINARY, jsonLines, runSync } = require('../../lib/processes');

let cwd;
test.beforeEach(() => void (cwd = mkdtempSync(path.join(os.tmpdir(), 'yunbase-init-'))));
test.afterEach(() => rmSync(cwd, { recursive: true }));

const init = (...words) => runSync(BINARY, ['init', ...words], { cwd });
const read = (name) => readFileSync(path.join(cwd, name), 'utf8');
const listed = ({ stdout }) => jsonLines(stdout).map(({ file }) => file);
const filesIn = (folder) => readdirSync(folder, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile()).map((entry) => path.relative(folder, path.join(entry.parentPath, entry.name))).sort();

test('the defaults suit a development cluster, and a dry run lists the same files', () => {
  const planned = init('--dry-run');
  assert.deepEqual(readdirSync(cwd), []);
  const created = init();
  assert.equal(created.status, 0, created.stderr);
  assert.deepEqual(filesIn(cwd), listed(created));
  assert.deepEqual(listed(planned), listed(created));
  assert.match(created.stderr, /steps:\n {2}yunbase dev --detach\nThen/);
  assert.ok(read('miniprogram/app.js').startsWith("require('./wx-cloud.js').install({ url: 'http://127.0.0.1:7600' });"));
  assert.equal(JSON.parse(read('project.config.json')).setting.urlCheck, false);
  assert.deepEqual(JSON.parse(read('yunbase.json')).policy, { compatibility: '0.6', access_without_rules: false, invoke_default: "auth.loginType == 'WECHAT'" });
  assert.doesNotMatch(read('yunbase.json'), /concurrency|"files"/);
  assert.ok(JSON.parse(read(JSON.parse(read('yunbase.json')).$schema)).properties.collections);
  assert.match(read('.gitignore'), /^\.yunbase\/$/m);
});

test('the options reach the project and the next steps', () => {
  const { stderr } = init("Ann's app", '--url', 'https://api.example.com/', '--env', 'prod', '--appid', 'wx0123456789abcdef');
  assert.match(read("Ann's app/miniprogram/app.js"), /url: 'https:\/\/api\.example\.com' .*env: 'prod'/s);
  assert.equal(JSON.parse(read("Ann's app/project.config.json")).appid, 'wx0123456789abcdef');
  assert.ok(stderr.includes("cd 'Ann'\\''s app'\n"), stderr);
  assert.match(stderr, /yunbase deploy --target https:\/\/api\.example\.com --env prod\n/);
  assert.match(init('local', '--url', 'http://127.0.0.1:8000,http://127.0.0.1:8010').stderr, /dev --detach --port 8000 --nodes 3\n/);
});

test('--tests writes only the test module, and replaces an older one', () => {
  const files = listed(init('--tests', '--dry-run'));
  assert.deepEqual(readdirSync(cwd), []);
  assert.ok(files.includes('tests/yunbase/index.js') && files.every((file) => file.startsWith('tests/yunbase/')), files.join());
  init('--tests');
  const current = read('tests/yunbase/index.js');
  writeFileSync(path.join(cwd, 'tests/yunbase/index.js'), 'older');
  assert.equal(init('--tests').status, 0);
  assert.equal(read('tests/yunbase/index.js'), current);
  assert.deepEqual(filesIn(cwd), files.toSorted());
});

test('nothing is written if a file is in the way', () => {
  for (const name of ['yunbase.json', 'miniprogram']) {
    const folder = path.join(cwd, `with-${name}`);
    mkdirSync(folder);
    writeFileSync(path.join(folder, name), 'mine');
    const { status, stderr } = init(folder);
    assert.equal(status, 5);
    assert.ok(stderr.includes(`${path.join(folder, name)} already exists`), stderr);
    assert.deepEqual(readdirSync(folder), [name]);
    assert.equal(read(`with-${name}/${name}`), 'mine');
  }
});

test('invalid options are refused by name', () => {
  const urls = ['example.com', 'ftp://example.com', 'https://', 'https://example.com/api', 'https://example.com:99999', "https://a'b"];
  for (const [option, value] of [...urls.map((url) => ['--url', url]), ['--appid', 'wx12'], ['--env', "a'b"]]) {
    const { status, stderr } = init(option, value);
    assert.equal(status, 2, value);
    assert.ok(stderr.includes(option), stderr);
  }
  assert.deepEqual(readdirSync(cwd), []);
});
