'use strict';
// What the owner sees of missing and automatic indexes in `doctor`, `db explain`, `db index` and `deploy`.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const path = require('node:path');
const { before, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { until } = require('../lib/wait');

const PORT = 23760;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);
const ODD_FIELD = '-it\'s "a"; `b` 名';
const NEWEST = ['orders', '{"openid":"u7"}', '--sort', '{"createdAt":-1}', '--limit', '5'];
const NAME = 'auto_openid_1_createdAt_-1';
const CREATE = `yunbase db index create orders openid createdAt:-1 --env ${cluster.env}`;

const commandsIn = ({ stderr }) => stderr.match(/yunbase db index create .*/g) ?? [];
const doctor = () => cluster.attempt(['doctor']);
const table = () => cluster.attempt(['db', 'index', 'list', 'orders', '-o', 'table']);
const indexes = async () => JSON.parse(await cluster.cli('db', 'index', 'list', 'orders', '-o', 'json'));
const automatic = async () => (await indexes()).filter((index) => index.automatic);

/** Runs a printed command with the arguments that a shell makes of it. */
function paste(command) {
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
  return cluster.cli(...words.trim().split('\n').slice(1), '--wait');
}

before(async () => {
  await cluster.bootstrap();
  await cluster.cli('policy', 'set', 'auto_indexes=false');
  const orders = Array.from({ length: 2000 }, (_, at) => JSON.stringify({ openid: `u${at % 200}`, createdAt: at, [ODD_FIELD]: at }));
  write('orders.jsonl', orders.join('\n'));
  await cluster.cli('db', 'import', 'orders', path.join(scratch, 'orders.jsonl'));
});

test('with the setting off, doctor and explain print commands that work', async () => {
  const earlier = await doctor();
  await cluster.cli('db', 'find', 'orders', JSON.stringify({ [ODD_FIELD]: 7 }));
  const advised = await doctor();
  assert.match(advised.stderr, /policy set auto_indexes=true/);
  assert.equal(advised.stdout, earlier.stdout);
  await paste(commandsIn(advised)[0]);
  assert.deepEqual((await indexes())[0].fields, [{ path: ODD_FIELD, direction: 1 }]);

  await cluster.cli('db', 'find', ...NEWEST);
  assert.deepEqual(commandsIn(await doctor()), [CREATE]);
  assert.deepEqual(commandsIn(await cluster.attempt(['db', 'explain', ...NEWEST, '-o', 'table'])), [CREATE]);
  assert.deepEqual(await automatic(), []);
});

test('with the setting on, the same index is built and listed, and a deploy leaves it alone', async () => {
  write('project/yunbase.json', JSON.stringify({ policy: { auto_indexes: true }, collections: { orders: { indexes: [] } } }));
  const deploy = () => cluster.cli('deploy', path.join(scratch, 'project'));
  await deploy();
  await until(async () => {
    await cluster.cli('db', 'find', ...NEWEST);
    return (await automatic())[0]?.usedCount > 0;
  });
  assert.doesNotMatch(await deploy(), /auto_openid/);
  const [index] = await automatic();
  assert.deepEqual([index.name, index.cause], [NAME, 'find {"openid":"?"} sort {"createdAt":-1}']);
  assert.match((await table()).stdout, /caused by +find .*-1}\nstate +ready\nsize +[\d.]+ KiB\nuses +[1-9]/);
  assert.deepEqual(commandsIn(await doctor()), []);
});

test('a dropped index is no longer recommended, and declaring it brings it back', async () => {
  const dropped = await cluster.attempt(['db', 'index', 'drop', 'orders', NAME]);
  assert.deepEqual(JSON.parse(dropped.stdout), { dropped: NAME });
  assert.match(dropped.stderr, /stays dropped/);
  await cluster.cli('db', 'find', ...NEWEST);
  assert.deepEqual([await automatic(), commandsIn(await doctor()), commandsIn(await table())], [[], [], [CREATE]]);
  await paste(commandsIn(dropped)[0]);
  assert.equal(JSON.parse(await cluster.cli('db', 'explain', ...NEWEST)).index, 'openid_1_createdAt_-1');
  assert.deepEqual(commandsIn(await table()), []);
});
