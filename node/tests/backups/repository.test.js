'use strict';
// Backups that the command line takes: what they contain, what they cost, and what a damaged repository does.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site, filesIn } = require('../lib/operator');

const site = new Site(19500);
const folder = path.join(scratch, 'repository');
const repo = ['--repo', folder];
const COUNT = 20000;
const [small, large] = [randomBytes(100), randomBytes(9 << 20)];
const objects = () => filesIn(path.join(folder, 'environments/prod/objects'));
const restore = (...words) => ['backup', 'restore', ...repo, ...words];
const count = async (collection, env = 'prod') => (await site.value('db', 'count', collection, '--env', env)).count;
const environments = async () => (await site.rows('env', 'list')).map(({ environment }) => environment);

async function definition(collection, env) {
  const { indexes, access, validator } = await site.value('db', 'collection', 'stats', collection, '--env', env);
  return { access, validator, indexes: indexes.map((index) => ({ ...index, usedCount: 0, sizeEstimate: 0 })) };
}

before(async () => {
  await site.bootstrap();
  const lines = Array.from({ length: COUNT }, (_, n) => JSON.stringify({ _id: `o${n}`, n, text: `confidential ${n}` }));
  await site.cli('db', 'import', 'orders', write('orders.jsonl', lines.join('\n')));
  await site.cli('db', 'index', 'create', 'orders', 'n:-1', '--unique', '--wait');
  await site.cli('rules', 'set', 'orders', 'readonly');
  // The existing documents do not satisfy it, and must be restored all the same.
  await site.cli('db', 'collection', 'validator', 'orders', '{"required": ["paid"]}', '--level', 'warn');
  await site.cli('db', 'collection', 'create', 'empty');
  for (const [name, content] of Object.entries({ small, large, none: '' })) await site.cli('storage', 'cp', write(name, content), `:${name}`);
});

let first;
test('a backup is encrypted, and the next one stores only what changed', async () => {
  first = await site.value('backup', 'create', ...repo);
  assert.ok(first.documents >= COUNT + 3);
  for (const file of filesIn(folder)) assert.ok(!fs.readFileSync(file).includes('confidential'), file);

  const before = new Set(objects());
  await site.cli('db', 'update', 'orders', '{"_id": "o7"}', '{"$set": {"paid": true}}');
  await site.cli('backup', 'create', ...repo);
  const added = objects().filter((file) => !before.has(file));
  assert.ok(added.length >= 1 && added.length <= 2, `the changed page, and perhaps the audit log: ${added}`);
  assert.deepEqual((await site.rows('backup', 'verify', ...repo)).map(({ intact }) => intact), [true, true]);
});

test('a restore shows its plan, and needs confirmation', async () => {
  await site.refuses(restore('--as', 'copy'), 6, /create environment copy[^]*create +orders \(20000 documents[^]*--yes/);
  assert.equal((await site.value(...restore('--as', 'copy', '--dry-run'))).created, true);
  await site.refuses(restore('--at', '2001-01-01T00:00:00Z', '--yes'), 4, new RegExp(`nearest restorable moment is ${first.from}`));
  await site.refuses(restore('--at', '2001-01-01 00:00'), 2, /with its zone/);
  await site.refuses(restore('--yes'), 3, /password does not open/, { YUNBASE_BACKUP_PASSWORD: 'another password' });
  await site.refuses(restore('--collection', 'absent', '--yes'), 4, /had no collection `absent`/);
  assert.deepEqual(await environments(), ['prod']);
});

test('a damaged or incomplete repository changes nothing, and the restore resumes after its repair', async () => {
  const largest = objects().sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0];
  const intact = fs.readFileSync(largest);
  fs.writeFileSync(largest, intact.map((byte, at) => (at === 1000 ? byte ^ 1 : byte)));
  await site.refuses(['backup', 'verify', ...repo], 1, /objects\/.* is corrupt/);
  await site.cli('db', 'collection', 'create', 'newer');
  await site.refuses(restore('--yes'), 1, /repository is damaged: .* is corrupt/);
  assert.equal(await count('newer'), 0);
  fs.rmSync(largest);
  await site.refuses(restore('--as', 'copy', '--yes'), 1, /repository is damaged: .* is missing/);
  assert.deepEqual(await environments(), ['prod']);

  fs.writeFileSync(largest, intact);
  await site.cli(...restore('--as', 'copy', '--yes'));
  assert.deepEqual(await site.documents('orders', 'copy'), await site.documents('orders'));
  assert.deepEqual(await definition('orders', 'copy'), await definition('orders', 'prod'));
  assert.equal(await count('empty', 'copy'), 0);
  for (const [name, content] of Object.entries({ small, large, none: Buffer.alloc(0) })) assert.ok(content.equals(await site.download(name, 'copy')), name);
});

test('of two restores that overlap, one completes', async () => {
  const outcomes = await Promise.all([1, 2].map(() => site.attempt(restore('--as', 'copy', '--yes'))));
  assert.ok(outcomes.some(({ status }) => status === 0), JSON.stringify(outcomes));
  for (const { status, stderr } of outcomes) if (status !== 0) assert.match(stderr, /another restore of environment `copy` has begun/);
  assert.deepEqual(await site.documents('orders', 'copy'), await site.documents('orders'));
});

test('one collection is restored, and what it replaces can be brought back', async () => {
  await site.cli('db', 'delete', 'orders', '{"n": {"$gte": 10}}', '--many');
  await site.cli(...restore('--collection', 'orders', '--at', first.from, '--yes'));
  assert.equal(await count('orders'), COUNT);
  assert.equal((await site.value('db', 'count', 'orders', '{"paid": true}')).count, 0);
  assert.equal(await count('newer'), 0);
  await site.cli('db', 'collection', 'restore', 'orders', '--as', 'replaced');
  assert.equal(await count('replaced'), 10);
  assert.match(await site.cli('audit'), /only collection orders from prod/);
});

test('a restore in place drops newer collections, and brings back neither a revoked key nor an older audit log', async () => {
  const key = await site.value('key', 'create', '--env', 'prod');
  await site.cli('backup', 'create', ...repo);
  const id = Object.values(key).find((value) => String(value).startsWith('AKID'));
  await site.cli('key', 'delete', id);
  await site.cli('db', 'collection', 'create', 'newest');
  await site.cli('storage', 'rm', ':large');
  await site.cli(...restore('--yes'));
  await site.refuses(['db', 'count', 'newest'], 4, /does not exist/);
  assert.ok(large.equals(await site.download('large')));
  assert.ok(!(await site.cli('key', 'list')).includes(id));
  assert.match(await site.cli('audit', '--env', 'prod'), /newest/);
});

test('a prune keeps what the remaining backups need, and respects a running backup', async () => {
  await site.cli('db', 'collection', 'drop', 'orders', '--yes');
  await site.cli('backup', 'create', ...repo);
  await site.refuses(restore('--collection', 'orders', '--dry-run'), 4, /had no collection `orders` at .*; the last backup that has it ends at 20/);
  await sleep(1000);
  const [prune, before] = [['backup', 'prune', ...repo, '--keep', '1s'], objects().length];
  const lock = write('repository/environments/prod/locks/backup-other', '');
  await site.refuses(prune, 5, /locked in the repository by `backup-other`/);
  fs.utimesSync(lock, new Date(Date.now() - 3600000), new Date(Date.now() - 3600000));
  assert.equal((await site.value(...prune, '--dry-run')).deleted_backups, 3);
  assert.equal(objects().length, before);
  assert.equal((await site.value(...prune)).deleted_backups, 3);
  assert.ok(objects().length < before);
  assert.deepEqual((await site.rows('backup', 'verify', ...repo)).map(({ intact }) => intact), [true]);
});

test('a key for one environment can neither read nor write a backup', async () => {
  const [YUNBASE_SECRET_ID, YUNBASE_SECRET_KEY] = Object.values(await site.value('key', 'create', '--env', 'prod')).filter((value) => /^(AKID)?[0-9a-f]{32}$/.test(value));
  for (const words of [restore('--yes'), ['backup', 'schedule', 'show']]) await site.refuses(words, 3, /./, { YUNBASE_SECRET_ID, YUNBASE_SECRET_KEY });
});

test('a schedule of full backups takes one and reports its age', async () => {
  const scheduled = path.join(scratch, 'scheduled');
  await site.refuses(['backup', 'schedule', 'set', '--repo', 'relative'], 2, /absolute path/);
  await site.cli('backup', 'schedule', 'set', '--repo', scheduled, '--full-only', '--every', '1h');
  await retry(async () => assert.ok((await site.value('backup', 'schedule', 'show')).environments[0].until));
  await retry(async () => {
    const response = await fetch(`${site.url}/metrics`, { headers: { authorization: `Bearer ${site.metricsToken}` } });
    assert.match(await response.text(), /^yunbase_backup_age_seconds\{env="prod"\} \d+$[^]*^yunbase_backup_interval_seconds\{env="prod"\} 3600$/m);
  });
  assert.equal((await site.rows('backup', 'list', '--repo', scheduled)).length, 1);
  await site.cli('backup', 'schedule', 'remove');
  await site.refuses(['backup', 'schedule', 'show'], 4, /no backup schedule/);
});

test('a scheduled prune that meets a lock is repeated before the next full backup', async () => {
  const locked = ['--repo', path.join(scratch, 'locked')];
  const ids = async () => (await site.rows('backup', 'list', ...locked)).map(({ id }) => id).sort();
  await site.cli('backup', 'schedule', 'set', ...locked, '--full-only', '--every', '60s', '--keep', '1s');
  const lock = write('locked/environments/prod/locks/backup-other', '');
  const isPruning = () => fs.readdirSync(path.dirname(lock)).some((name) => /^prune-\w+$/.test(name));
  await until(isPruning, { timeoutMs: 180_000 });
  await until(() => !isPruning());
  const newest = (await ids()).at(-1);
  fs.rmSync(lock);
  await retry(async () => assert.deepEqual(await ids(), [newest]), { intervalMs: 1000 });
  await site.cli('backup', 'schedule', 'remove');
});
