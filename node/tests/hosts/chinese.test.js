// `doctor` and the report of `migrate` under a Chinese locale.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const test = require('node:test');

const { checks } = require('../../console/src/i18n/zh/doctor.json');
const { Cluster } = require('../internet/cluster');
const { scratch, succeed, write } = require('../internet/programs');
const { BINARY } = require('../lib/processes');
const { retry } = require('../lib/wait');

const NODE = path.join(__dirname, '../..');
const PORT = 28940;
const CHINESE = { LANG: 'zh_CN.UTF-8' };
const HAN = /\p{Script=Han}/u;

/** What `text` quotes as code, and its numbers. @param {string} text */
const specifics = (text) => [...text.matchAll(/`([^`]+)`|\b(\d+)\b/g)].map(([, code, number]) => code ?? number);

/** The checks that a Rust file reports. Where it passes the name on, every name that is no key or argument counts. @param {string} file */
function checksIn(file) {
  const [source] = fs.readFileSync(path.join(NODE, file), 'utf8').split('#[cfg(test)]\nmod tests');
  const direct = source.matchAll(/(?:\b(?:Issue|Lack)::new\(|\bcheck:)\s*"(\w+)"/g);
  const passesOn = /\bIssue::new\(\s*[^\s"]/.test(source) || /^commands\/cli\/src\/doctor\//.test(file);
  const listed = passesOn ? source.matchAll(/(?<!\w\()"([a-z]+(?:_[a-z]+)+)"(?!:)/g) : [];
  return [...direct, ...listed].map(([, name]) => name);
}

test('every check in the code and in the manual has a Chinese text', () => {
  const files = ['src', 'functions/src', 'commands', 'common', 'protocols', 'services'].flatMap((folder) =>
    fs.readdirSync(path.join(NODE, folder), { recursive: true, encoding: 'utf8' }).map((file) => `${folder}/${file}`));
  const coded = files.filter((file) => /(?<!_test|tests)\.rs$/.test(file)).flatMap(checksIn);
  const [, section] = fs.readFileSync(path.join(NODE, '../docs/monitoring.md'), 'utf8').split(/^## Doctor$/m);
  const documented = section.split(/^## /m)[0].match(/^\| `[^|]+/gm)?.flatMap(specifics).filter((name) => !name.endsWith('*')) ?? [];
  const translated = Object.entries(checks).filter(([, { problem, fix }]) => HAN.test(problem) && HAN.test(fix)).map(([name]) => name);
  assert.deepEqual([...coded, ...documented].filter((name) => !translated.includes(name)), []);
  assert.deepEqual(translated.filter((name) => !coded.includes(name)), [], 'the search of the code misses these');
});

test('doctor speaks Chinese and keeps every command and number, and its JSON stays as it is', async () => {
  const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);
  await cluster.bootstrap({ bootstrap_preset: 'open' });
  await retry(async () => assert.match((await cluster.attempt(['doctor'])).stdout, /no_https/));

  const json = await cluster.attempt(['doctor', '-o', 'json'], CHINESE);
  assert.doesNotMatch(json.stdout + json.stderr, HAN);
  // The free space of a full disk changes between the runs.
  const findings = JSON.parse(json.stdout).filter((/** @type {any} */ { check }) => !check.startsWith('disk_'));
  const { status, stdout, stderr } = await cluster.attempt(['doctor', '-o', 'table'], CHINESE);
  assert.deepEqual([json.status, status], [1, 1]);
  assert.match(stderr, /^发现 \d+ 个问题$/m);
  assert.match(stdout, /^环境 prod：任何人都可以匿名登录\n {2}处理：.*\n {2}命令：yunbase policy preset production --env prod$/m);
  assert.match(stdout, /^节点 1：客户端连接未使用 HTTPS.*\n {2}处理：.*\n\n/m);
  for (const line of stdout.split('\n').filter(Boolean)) assert.match(line, HAN);
  for (const { problem, fix } of findings) {
    for (const part of specifics(`${problem} ${fix}`)) assert.ok(stdout.includes(part), `${part} in ${stdout}`);
  }
  const overridden = await cluster.attempt(['doctor', '-o', 'table'], { ...CHINESE, LC_ALL: 'C' });
  assert.match(overridden.stdout, /^environment prod: anybody can sign in anonymously$/m);
});

test('the report of migrate has the same lines and specifics in Chinese, and its JSON stays as it is', async () => {
  for (const [file, content] of Object.entries({
    'project.config.json': '{"appid": "wx0123", "miniprogramRoot": "app/", "cloudfunctionRoot": "functions/"}',
    'app/app.json': '{"plugins": {"map": {}}}',
    'app/app.js': "wx.cloud.init()\nwx.cloud.database().collection('goods').orderBy('a', 'acs').get()\nwx.cloud.callFunction({ name: 'lost' })\nwx.cloud.callContainer({})",
    'app/gbk.js': Uint8Array.of(0xd6, 0xd0),
    'functions/pay/index.js': "exports.main = () => cloud.cloudPay.unifiedOrder({ functionName: 'paid', key: process.env.MCH_KEY })",
    'functions/paid/index.js': 'exports.main = () => {}',
  })) write(`商店/${file}`, content);
  const migrate = (/** @type {NodeJS.ProcessEnv} */ env, /** @type {string[]} */ ...flags) =>
    succeed(BINARY, ['migrate', path.join(scratch, '商店'), '--url', 'https://api.example.com', ...flags], { env });
  assert.equal(await migrate(CHINESE, '--dry-run', '-o', 'json'), await migrate({}, '--dry-run', '-o', 'json'));
  assert.match(await migrate(CHINESE), /^已改动：\n {2}新建 /m);

  const [english, chinese] = [await migrate({}), await migrate(CHINESE)];
  assert.equal(chinese.split('\n').length, english.split('\n').length);
  for (const part of specifics(english)) assert.ok(chinese.includes(part), `${part} in ${chinese}`);
  for (const line of chinese.split('\n').filter((text) => /^\S|^ {2}\*/.test(text))) assert.match(line, HAN);
  assert.doesNotMatch(chinese, /\b(the|is|and|of)\b/);
  assert.match(chinese, /^ {2}\* 项目中没有该云函数；.*\n {6}lost：app\/app\.js:4$/m);
  assert.match(chinese, /已跳过：该文件不是 UTF-8 编码/);
});
