'use strict';
// The settings of cloudbaserc.json are applied or reported, a trigger can move, and `--upload` runs the project's miniprogram-ci.

const test = require('node:test');
const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
// These tests create environments, and the others rely on a cluster with only one.
require('../clients/js/own-cluster')({ portOffset: 930, count: 1 });
const { newEnvironment, write } = require('./deploy-kit');
const { retry } = require('../lib/wait');

const dev = JSON.parse(fs.readFileSync(process.env.YUNBASE_DEV_JSON, 'utf8'));
const SHOWING = `exports.main = async (event, context) =>
  ({ ms: context.time_limit_in_ms, mib: context.memory_limit_in_mb, a: process.env.A, b: process.env.B, path: event.path })`;
let yunbase;
const get = (rest) => fetch(`${dev.http[0]}/http/${yunbase.env}${rest}`);

test.before(async () => {
  yunbase = await newEnvironment();
});

test('defaults, `config`, `dir` and placeholders reach the function, and the rest is reported', async () => {
  const folder = write({
    '.env': 'SHOP=for-all', '.env.local': 'SHOP=mine',
    'cloudbaserc.json': {
      version: '2.0', envId: 'cloud1-abc', region: 'ap-shanghai', functionRoot: './fns',
      functionDefaultConfig: { timeout: 30, memorySize: 128, envVariables: { A: '{{env.SHOP}}', B: 'default' } },
      functions: [
        { name: 'plain', aclRule: { invoke: false } },
        { name: 'nested', config: { timeout: 20, envVariables: { B: '{{tcb.envId}}' }, vpc: { vpcId: 'v' } } },
        { name: 'moved', dir: './src/elsewhere', handler: 'app.main' },
      ],
    },
    'fns/plain/index.js': SHOWING, 'fns/nested/index.js': SHOWING, 'src/elsewhere/app.js': SHOWING,
  });
  const { stderr } = await yunbase.ok('deploy', folder);
  const defaults = { ms: 30000, mib: 128, a: 'mine', b: 'default' };
  assert.deepEqual(await yunbase.invoke('plain'), defaults);
  assert.deepEqual(await yunbase.invoke('moved'), defaults);
  assert.deepEqual(await yunbase.invoke('nested'), { ...defaults, ms: 20000, b: yunbase.env });
  assert.deepEqual(stderr.match(/(?<=unsupported `)\w+/g).sort(), ['region', 'vpc']);
  assert.match(stderr, /invoke\.plain = false/);
  assert.match(stderr, /`cloud1-abc`.*`aliases`/);
});

test('the function plugin of CloudBase Framework is applied, and a path that needs a sign-in stays closed', async () => {
  const inputs = {
    functionRootPath: './server',
    functions: [{ name: 'report', timeout: 30, envVariables: { A: 'tea' }, triggers: [{ name: 'nightly', type: 'timer', config: '0 0 3 * * * *' }] }],
    servicePaths: { report: '/report', admin: '/admin' },
    serviceConfig: { admin: { httpPath: '/admin', httpPathEnableAuth: true } },
  };
  const plugins = { function: { use: '@cloudbase/framework-plugin-function', inputs }, web: { use: '@cloudbase/framework-plugin-website' } };
  const folder = write({ 'cloudbaserc.json': { framework: { plugins } }, 'server/report/index.js': SHOWING, 'server/admin/index.js': SHOWING });
  const { value: rows, stderr } = await yunbase.ok('deploy', folder);
  assert.equal(rows.find((row) => row.function === 'report').next_runs.length, 3);
  // A function with a timer needs a rule of its own.
  assert.equal((await (await get('/report/day')).json()).code, 'PERMISSION_DENIED');
  await yunbase.ok('policy', 'set', 'invoke.report=true');
  assert.deepEqual(await (await get('/report/day')).json(), { ms: 30000, mib: 256, a: 'tea', path: '/report/day' });
  assert.equal((await get('/admin')).status, 401);
  assert.match(stderr, /yunbase site deploy/);

  write({ 'yunbase.json': { httpPaths: 'relative' } }, folder);
  await yunbase.ok('deploy', folder);
  assert.equal((await (await get('/report/day')).json()).path, '/day');
  assert.match((await yunbase.ok('deploy', folder)).stderr, /nothing to change/);
  await yunbase.ok('fn', 'delete', 'report', '--yes');
  const claiming = (name, route) => ({ [`${name}/index.js`]: SHOWING, [`${name}/config.json`]: { path: route } });
  assert.match((await yunbase.run('deploy', write(claiming('thief', '/admin')))).stderr, /already routed to function `admin`/);
  assert.match((await yunbase.run('deploy', write({ ...claiming('one', '/x'), ...claiming('two', '/x/*') }))).stderr, /`one` and `two` both/);
});

test('functions with the same content all go live, and the rows keep their form', async () => {
  const folder = write({ 'project.config.json': { cloudfunctionRoot: 'cloud/' }, 'cloud/login/index.js': SHOWING, 'cloud/whoami/index.js': SHOWING });
  const { value: rows, stderr } = await yunbase.ok('deploy', folder);
  assert.deepEqual(rows.slice(0, 2), ['login', 'whoami'].map((name) => ({ function: name, change: 'new', version: 1, next_runs: [] })));
  for (const name of ['login', 'whoami']) assert.equal((await yunbase.invoke(name)).ms, 5000);
  const [, bytes, sent, archive] = /login: .* with (\d+) bytes; uploaded (\d+) of the archive's (\d+) bytes/.exec(stderr).map(Number);
  assert.ok(bytes === SHOWING.length && sent <= archive, stderr);
});

test('--upload is checked before the deploy, and runs miniprogram-ci after it without a shell', async () => {
  const folder = write({ 'project.config.json': { appid: 'wx0123', cloudfunctionRoot: 'cloud' }, 'cloud/shipped/index.js': SHOWING, 'a key': 'key' });
  const description = '--fix $(touch hacked); "引号"';
  const upload = (key, ...more) => yunbase.run('deploy', folder, '--upload', '--upload-version', '1.2.0',
    '--upload-description', description, '--upload-key', path.join(folder, key), ...more);
  const missing = await upload('a key');
  assert.equal(missing.status, 4);
  assert.match(missing.stderr, /npm install --save-dev miniprogram-ci/);

  const program = 'node_modules/.bin/miniprogram-ci';
  write({ [program]: '#!/bin/sh\nprintf "%s\\n" "$@" "env=$YUNBASE_ENV" > arguments; echo chatter; test ! -e fail' }, folder);
  fs.chmodSync(path.join(folder, program), 0o755);
  assert.match((await upload('no key')).stderr, /cannot read the key/);
  const app = (url, env) => write({ 'app.js': `require('./wx-cloud.js').install({ url: '${url}' });\nwx.cloud.init({ env: '${env}' });` }, folder);
  for (const [url, env, named] of [['https://staging.example.com', yunbase.env, 'https://staging.example.com'], [dev.http[0], 'demo', 'demo']]) {
    app(url, env);
    const { status, stderr } = await upload('a key');
    assert.ok(status === 5 && stderr.includes(`app.js names \`${named}\``), stderr);
  }
  app(dev.http[0], yunbase.env);
  assert.equal((await upload('a key', '--dry-run')).status, 0);
  assert.equal((await yunbase.run('fn', 'invoke', 'shipped')).status, 4);
  assert.ok(!fs.existsSync(path.join(folder, 'arguments')));

  const done = await upload('a key');
  assert.deepEqual([done.status, JSON.parse(done.stdout)[0].change], [0, 'new']);
  assert.deepEqual(fs.readFileSync(path.join(folder, 'arguments'), 'utf8').trimEnd().split('\n'), [
    'upload', '--use-project-config=true', '--appid=wx0123', '--project-type=miniProgram', `--project-path=${folder}`,
    `--private-key-path=${folder}/a key`, '--upload-version=1.2.0', `--upload-description=${description}`, 'env=',
  ]);
  assert.equal((await yunbase.run('deploy', folder, '--preview', '--upload-key', path.join(folder, 'a key'))).status, 0);
  assert.match(fs.readFileSync(path.join(folder, 'arguments'), 'utf8'), /^preview\n.*\n--qrcode-format=terminal\n[^]*--upload-version=0\.0\.0\n/);
  write({ fail: '' }, folder);
  const failed = await upload('a key');
  assert.equal(failed.status, 1);
  assert.match(failed.stderr, /the deploy succeeded, but the Mini Program was not uploaded/);
});

test('a renamed function takes over its change trigger, and each change reaches exactly one of the two', async () => {
  const shop = await newEnvironment();
  const triggers = [{ name: 'ordered', type: 'change', collection: 'orders' }];
  const source = 'exports.main = async ({ DocumentId }) => console.log(`handled ${DocumentId}.`)';
  const project = (configs) => write(Object.fromEntries(Object.entries(configs).flatMap(([name, config]) => [[`${name}/index.js`, source], [`${name}/config.json`, config]])));
  const order = (_id) => shop.ok('db', 'insert', 'orders', JSON.stringify([{ _id }]));
  const handled = async (name) => (await shop.run('fn', 'logs', name)).stdout.match(/(?<=handled )\w+/g) ?? [];
  const expect = (name, ids) => retry(async () => assert.deepEqual(await handled(name), ids), { intervalMs: 300 });
  await shop.ok('db', 'collection', 'create', 'orders');
  await shop.ok('deploy', project({ ship: { triggers } }));
  await order('first');
  await expect('ship', ['first']);
  await shop.ok('policy', 'set', 'triggers=false');
  // Triggers notice the pause within a second.
  await sleep(2000);
  await order('waiting');
  assert.match((await shop.run('deploy', project({ deliver: { triggers } }))).stderr, /keep running: `ship` \(ordered\)[^]*keep its folder and deploy both together/);
  await shop.ok('deploy', project({ ship: { callers: [] }, deliver: { triggers } }));
  assert.match((await shop.run('fn', 'delete', 'ship', '--yes')).stderr, /`ship` has yet to handle the changes/);
  await shop.ok('policy', 'set', 'triggers=true');
  await expect('ship', ['first', 'waiting']);
  await retry(() => shop.ok('fn', 'delete', 'ship', '--yes'), { intervalMs: 300 });
  await order('last');
  await expect('deliver', ['last']);
});
