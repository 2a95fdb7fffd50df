'use strict';
// A deploy reports what it has observed, and a setting that names something unknown gets a note.

const test = require('node:test');
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { BINARY } = require('../lib/processes');
require('../clients/js/own-cluster')({ portOffset: 4900, count: 1 });
const { newEnvironment, write } = require('./deploy-kit');

const returning = (value) => `exports.main = async () => '${value}';`;
const functionOf = (name, source) => path.join(write({ [`${name}/index.js`]: source }), name);
let yunbase;
const notes = async (...words) => (await yunbase.ok(...words)).stderr;

test.before(async () => {
  yunbase = await newEnvironment();
  await yunbase.ok('fn', 'deploy', functionOf('hello', returning('v1')));
});

test('a version that fails after a slow load does not go live', async () => {
  const slow = `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 21000); require('./missing'); ${returning('v2')}`;
  const { status, stderr } = await yunbase.run('fn', 'deploy', functionOf('hello', slow));
  assert.notEqual(status, 0);
  assert.match(stderr, /Cannot find module '\.\/missing'/);
  assert.equal(await yunbase.invoke('hello'), 'v1');
});

test('a deploy from a read-only directory succeeds with a warning', async (t) => {
  const folder = functionOf('frozen', returning('ok'));
  const chmod = (mode) => [folder, path.dirname(folder)].forEach((one) => fs.chmodSync(one, mode));
  chmod(0o555);
  t.after(() => chmod(0o755));
  const [program, ...words] = [
    ...(process.getuid() === 0 ? ['setpriv', '--bounding-set=-dac_override', '--inh-caps=-dac_override'] : []),
    BINARY, 'fn', 'deploy', folder, '--env', yunbase.env, '--target', path.dirname(process.env.YUNBASE_DEV_JSON),
  ];
  const { status, stderr } = spawnSync(program, words, { cwd: folder, encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  assert.match(stderr, /warning: .*the next deploy cannot detect/);
  assert.equal(await yunbase.invoke('frozen'), 'ok');
});

test('an invoke rule for an unknown function gets a note', async () => {
  assert.equal(await notes('policy', 'set', 'invoke.hello=false'), '');
  assert.match(await notes('policy', 'set', 'invoke.payCallbak=false'), /function `payCallbak` does not exist/);
  assert.match(await notes('policy', 'show'), /function `payCallbak` does not exist/);
  assert.equal(await notes('policy', 'unset', 'invoke.payCallbak'), '');
  assert.match(await notes('policy', 'unset', 'invoke.helo'), /`invoke\.helo` is not set/);
});

test('a deploy notes only the names that neither the project nor the environment has', async () => {
  await yunbase.ok('db', 'collection', 'create', 'live');
  const stderr = await notes('deploy', write({
    'project.config.json': { cloudfunctionRoot: 'fns' },
    'yunbase.json': { collections: { orders: {} }, policy: { 'invoke.hello': false, 'invoke.paid': false, 'invoke.payd': false } },
    'fns/paid/index.js': returning('paid'),
    'fns/paid/config.json': { triggers: ['live', 'orders', 'ordrs'].map((collection) => ({ type: 'change', collection })) },
  }));
  assert.deepEqual(stderr.match(/\w+(?=`(, which)? does not exist)/g), ['payd', 'ordrs']);
});

test('fn config and fn logs note unknown names and a reached limit', async () => {
  await yunbase.ok('fn', 'config', 'hello', '--set', 'KEY=1');
  assert.equal(await notes('fn', 'config', 'hello', '--unset', 'KEY', '--unset', 'KYE'), 'note: function `hello` has no variable or secret `KYE`\n');
  assert.match(await notes('fn', 'logs', 'helo'), /function `helo` does not exist/);
  await yunbase.invoke('hello');
  const { eventually } = require('./harness');
  await eventually(1, async () => assert.match(await notes('fn', 'logs', 'hello', '--limit', '1'), /^output reached --limit 1;/));
});
