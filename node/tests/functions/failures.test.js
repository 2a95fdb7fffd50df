'use strict';
// Work that fails without a caller is reported and can be repeated, and a rollback says what it changes.

const assert = require('node:assert/strict');
const { rmSync } = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 23850;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`, { alert_delay_s: 1 });
const CHINESE = { LANG: 'zh_CN.UTF-8' };

const json = async (...words) => JSON.parse(await cluster.cli(...words, '-o', 'json'));
const attempt = (...words) => cluster.attempt(words);
const doctor = async () => (await attempt('doctor')).stdout;
const soon = (check) => retry(check, { intervalMs: 300 });
const fires = (pattern) => soon(async () => assert.match(await cluster.cli('alert', 'firing'), pattern));
const ends = (pattern) => soon(async () => assert.doesNotMatch(await cluster.cli('alert', 'firing'), pattern));

/** Deploys a project that has only this function. */
async function deploy(name, source, { triggers = [], ...entry } = {}, ...flags) {
  rmSync(path.join(scratch, 'project/functions'), { recursive: true, force: true });
  write(`project/functions/${name}/index.js`, source);
  write(`project/functions/${name}/config.json`, JSON.stringify({ triggers }));
  write('project/cloudbaserc.json', JSON.stringify({ functionRoot: 'functions', functions: [{ name, timeout: 60, ...entry }] }));
  const result = await attempt('deploy', path.join(scratch, 'project'), ...flags);
  assert.equal(result.status, 0, result.stderr);
  return result.stderr;
}

before(() => cluster.bootstrap());

test('dead letters are reported, listed, retried in order and discarded', async () => {
  const triggers = [{ name: 'ordered', type: 'change', collection: 'orders', retries: 1 }];
  await cluster.cli('db', 'collection', 'create', 'orders');
  await deploy('ship', `exports.main = async ({ DocumentId, Operation }) => {
    if (DocumentId === 'bad' && Operation === 'insert') throw new Error('no address');
    console.log('shipped', DocumentId);
  };`, { triggers });
  await deploy('ship', 'exports.main = async () => { throw new Error("broken") }', { triggers });
  await cluster.cli('db', 'insert', 'orders', '[{"_id": "good"}, {"_id": "bad"}]');
  await cluster.cli('db', 'update', 'orders', '{"_id": "bad"}', '{"$set": {"n": 1}}');
  await soon(async () => assert.equal((await json('fn', 'dead-letters')).length, 3));
  await cluster.cli('fn', 'rollback', 'ship');

  const good = (await json('fn', 'dead-letters', 'ship')).find(({ document }) => document === 'good');
  assert.deepEqual([good.collection, good.operation, good.attempts, good.event.Document], ['orders', 'insert', 2, { _id: 'good' }]);
  assert.match(good.error, /broken/);
  assert.match(await doctor(), /left changes unhandled \(3\)[^]*yunbase fn dead-letters --env prod/);
  await fires(/dead_letters/);

  assert.equal((await json('fn', 'dead-letters', '--retry', 'all', '--dry-run')).would, 'retry dead letters (3)');
  const retried = await attempt('fn', 'dead-letters', '--retry', 'all');
  assert.deepEqual([retried.status, JSON.parse(retried.stdout)], [1, { retried: 1, left: 2 }]);
  assert.match(retried.stderr, /no address[^]*an earlier change of its document/);
  await soon(async () => assert.deepEqual((await cluster.cli('fn', 'logs', 'ship')).match(/shipped \w+/g), ['shipped good']));
  const left = await json('fn', 'dead-letters');
  assert.deepEqual(left.map(({ operation, attempts }) => [operation, attempts]), [['insert', 3], ['update', 2]]);

  assert.equal((await attempt('fn', 'dead-letters', '--retry', good.id)).status, 4);
  assert.deepEqual(await json('fn', 'dead-letters', '--retry', left[1].id), { retried: 1, left: 0 });
  assert.equal((await attempt('fn', 'dead-letters', '--discard', 'all')).status, 6);
  assert.deepEqual(await json('fn', 'dead-letters', '--discard', 'all', '--yes'), { discarded: 1 });
  assert.doesNotMatch(await doctor(), /unhandled/);
  await ends(/dead_letters/);
  assert.match(await cluster.cli('audit', '--env', 'prod', '--action', 'function'), /function\.discard_dead_letters/);
});

test('a trigger that loses its collection is named', async () => {
  assert.doesNotMatch(await doctor(), /trigger `ordered`/);
  assert.match((await attempt('db', 'collection', 'drop', 'orders', '--yes')).stderr, /trigger `ordered` of function `ship` follows the name orders/);
  assert.match(await doctor(), /trigger `ordered` of function `ship` follows the collection `orders`, which does not exist/);
  await cluster.cli('fn', 'delete', 'ship', '--yes');
});

test('a unique index that cannot be built shows a duplicate, and reaches doctor and the alerts', async () => {
  const users = Array.from({ length: 1201 }, (_, number) => JSON.stringify({ _id: `u${1000 + number}`, phone: number % 1200 }));
  await cluster.cli('db', 'import', 'users', write('users.jsonl', users.join('\n')));
  await cluster.cli('db', 'index', 'create', 'users', 'phone', '--unique');
  await fires(/index_failed/);
  assert.match(await doctor(), /index `phone_1` of collection `users` could not be built/);
  await cluster.cli('db', 'index', 'drop', 'users', 'phone_1');
  assert.doesNotMatch(await doctor(), /could not be built/);
  await ends(/index_failed/);

  const waited = await attempt('db', 'index', 'create', 'users', 'phone', '--unique', '--wait');
  assert.equal(waited.status, 5);
  assert.match(waited.stderr, /the key \[0\], such as "u1000" and "u2200"; drop it/);

  await cluster.cli('db', 'collection', 'create', 'few');
  await cluster.cli('db', 'insert', 'few', '[{"_id": "a", "phone": 1}, {"_id": "b"}, {"_id": "c"}]');
  const missing = await attempt('db', 'index', 'create', 'few', 'phone', '--unique');
  assert.equal(missing.status, 5);
  assert.match(missing.stderr, /the key \[null\], such as "b" and "c"; a missing `phone` .*--sparse/);
  const sparse = await attempt('db', 'index', 'create', 'few', 'phone', '--unique', '--sparse');
  assert.deepEqual([sparse.status, sparse.stderr], [0, '']);
});

test('a second rollback returns to the good version, and names its timer and the variable that stays', async () => {
  const daily = [{ name: 'daily', type: 'timer', config: '0 0 9 * * * *' }];
  const source = (text) => `exports.main = async () => '${text} ' + process.env.DISCOUNT`;
  await deploy('remind', source('good'), { triggers: daily, envVariables: { DISCOUNT: '0.9' } });
  await deploy('remind', source('bad'), { envVariables: { DISCOUNT: '0.09' } });

  const plan = await json('fn', 'rollback', 'remind', '--dry-run');
  assert.deepEqual(plan.changes.map(({ kind, name }) => `${kind} ${name}`), ['code ', 'timer daily']);
  assert.deepEqual(plan.kept_variables, [{ kind: 'variable', name: 'DISCOUNT', live: '', target: '' }]);
  assert.match((await cluster.attempt(['fn', 'rollback', 'remind', '--dry-run'], CHINESE)).stderr, /添加定时触发器 daily[^]*不同：DISCOUNT；/);
  const { stderr } = await attempt('fn', 'rollback', 'remind');
  assert.match(stderr, /add timer daily .*0 0 9[^]*last live: DISCOUNT;/);
  assert.doesNotMatch(stderr, /0\.0?9/);
  await cluster.cli('fn', 'config', 'remind', '--set', 'DISCOUNT=0.9');

  await deploy('remind', source('worse'));
  assert.equal((await json('fn', 'rollback', 'remind')).version, 1);
  assert.match(await cluster.cli('fn', 'invoke', 'remind'), /good 0\.9"/);
  assert.equal((await attempt('fn', 'rollback', 'remind', '--dry-run')).status, 4);
});

test('a function that has left the project stops a deploy while it has a timer, unless it is declared as that of another', async () => {
  const [source, refusal] = ['exports.main = async () => 1', /keep running: `remind` \(daily\)[^]*yunbase fn delete NAME --env prod/];
  const triggers = [{ name: 'daily', type: 'timer', config: '0 0 9 * * * *' }];
  await assert.rejects(deploy('renamed', source), refusal);
  await assert.rejects(deploy('renamed', source, { triggers }, '--only', 'renamed'), refusal);
  assert.doesNotMatch(await cluster.cli('fn', 'list'), /renamed/);
  await deploy('renamed', source, {}, '--only', 'renamed');
  write('project/yunbase.json', JSON.stringify({ otherFunctions: ['remind'] }));
  await deploy('renamed', source);
});

test('timers that are off in an environment in use reach the alerts and doctor', async () => {
  await cluster.cli('policy', 'set', 'timers=false');
  await fires(/timers_off/);
  assert.match(await doctor(), /timers do not run/);
  await cluster.cli('policy', 'set', 'timers=true');
  await ends(/timers_off/);
});

test('a second rollback of a site returns to the good version, and names its files', async () => {
  const publish = (text) => cluster.cli('site', 'deploy', path.dirname(write('site/index.html', text)));
  await publish('good');
  for (const text of ['bad', 'worse']) {
    await publish(text);
    const { version, changes } = await json('site', 'rollback');
    assert.deepEqual([version, changes.map(({ name }) => name)], [1, ['index.html']]);
  }
});
