'use strict';
// A damaged folder repository: what a restore still brings back, what a prune leaves, and who reports it.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site, filesIn } = require('../lib/operator');

const site = new Site(24450, { groups: 2, alert_delay_s: 1 });
const folder = path.join(scratch, 'repository');
const backup = (...words) => ['backup', ...words, '--repo', folder];
const insert = (_id) => site.cli('db', 'insert', 'orders', JSON.stringify({ _id }));
const fileOf = ({ id }, name) => path.join(folder, 'environments/prod/backups', id, name);
const largest = () => filesIn(path.join(folder, 'environments/prod/objects')).sort((a, b) => fs.statSync(b).size - fs.statSync(a).size);
/** A second call repairs the file. */
const flip = (file) => fs.writeFileSync(file, fs.readFileSync(file).map((byte, at) => (at === 30 ? byte ^ 1 : byte)));
const state = async () => (await site.value('backup', 'schedule', 'show')).environments[0];
const backups = [];

before(async () => {
  await site.bootstrap();
  for (const name of ['orders', 'texts']) await site.cli('db', 'collection', 'create', name);
  await site.cli('db', 'index', 'create', 'orders', 'n', '--wait');
  await site.cli('rules', 'set', 'orders', 'readonly');
  await site.cli('db', 'insert', 'texts', JSON.stringify({ text: randomBytes(20000).toString('hex') }));
  for (const [name, content] of [['picture', randomBytes(100000)], ['note', 'intact']]) await site.cli('storage', 'cp', write(name, content), `:${name}`);
  for (const id of ['a', 'b', 'c']) {
    await insert(id);
    backups.push(await site.value(...backup('create')));
  }
});

test('a drill compares a scratch copy with the backup and the live data, and leaves nothing', async () => {
  await insert('d');
  const { passed, documents, content_bytes: bytes, compared_with_live: isLive } = await site.value(...backup('drill'));
  assert.deepEqual([passed, documents, bytes, isLive], [true, backups[2].documents, 100006, true]);
  assert.deepEqual((await site.rows('env', 'list')).map(({ environment }) => environment), ['prod']);
  assert.deepEqual(await site.findings(/backup|restore/), ['backup_schedule']);
  await until(async () => (await site.metric('backup_scheduled')) === 0);
});

test('a damaged block or page costs only what it holds, and the failed restore can be cancelled', async () => {
  largest().slice(0, 2).forEach(flip);
  await site.refuses(backup('restore', '--yes'), 1, /backup cancel --env prod[^]*--skip-damaged/);
  await site.refuses(backup('drill'), 1, /content of `picture`/);
  assert.deepEqual(await site.findings(/drill|restore/), ['restore_unfinished', 'backup_drill_failed']);
  await until(async () => (await site.metric('backup_drill_failed')) === 1);
  await retry(async () => assert.match(await site.cli('alert', 'firing'), /drill_failed/));
  await site.refuses(['env', 'move', 'prod', '--group', '2'], 5, /being restored/);
  await site.cli('backup', 'cancel');
  await site.cli('env', 'move', 'prod', '--group', '2');
  await site.refuses(['backup', 'cancel'], 4, /no unfinished restore/);
  assert.deepEqual(await site.ids('orders'), ['a', 'b', 'c', 'd']);

  await site.refuses(backup('restore', '--as', 'copy', '--skip-damaged', '--yes'), 1, /(?=.*content of `picture`)(?=.*1 documents of `texts`)/);
  assert.deepEqual([await site.ids('orders', 'copy'), await site.ids('texts', 'copy')], [['a', 'b', 'c'], []]);
  assert.equal(String(await site.download('note', 'copy')), 'intact');
  largest().slice(0, 2).forEach(flip);
  await site.cli(...backup('drill'));
  assert.deepEqual(await site.findings(/drill|restore/), []);
});

test('a missing head is reported, and stops every prune', async () => {
  const aside = (one) => path.join(scratch, one.id);
  fs.renameSync(fileOf(backups[2], 'head'), aside(backups[2]));
  await site.refuses(backup('restore', '--as', 'copy', '--yes'), 6, /nothing was restored: .*head` is missing.*--skip-damaged .* --at/);
  await site.cli(...backup('restore', '--as', 'copy', '--at', backups[1].from, '--yes'));
  assert.deepEqual(await site.ids('orders', 'copy'), ['a', 'b']);
  await site.cli(...backup('restore', '--as', 'copy', '--skip-damaged', '--yes'));
  assert.deepEqual(await site.ids('orders', 'copy'), ['a', 'b', 'c']);
  await site.refuses(backup('drill'), 1, /head` is missing/);
  for (const one of backups.slice(0, 2)) {
    fs.renameSync(fileOf(one, 'head'), aside(one));
    const files = filesIn(folder);
    await site.refuses(backup('prune', '--keep', '1s'), 6, /nothing of environment `prod` was deleted.*head` is missing/);
    assert.deepEqual(filesIn(folder), files);
  }
  for (const one of backups) fs.renameSync(aside(one), fileOf(one, 'head'));
});

test('a corrupt head of an old backup hides nothing else', async () => {
  flip(fileOf(backups[0], 'head'));
  for (const words of [['list'], ['restore', '--as', 'copy', '--yes'], ['prune', '--keep', '1s']]) await site.refuses(backup(...words), 0, /warning: .*head` is corrupt/);
  flip(fileOf(backups[0], 'head'));
  assert.deepEqual((await site.rows(...backup('verify'))).map(({ id, intact }) => [id, intact]), [[backups[0].id, true], [backups[2].id, true]]);
  await site.refuses(backup('delete', backups[0].id), 6, /--yes/);
  await site.refuses(backup('delete', '..', '--yes'), 4, /has no backup/);
  await site.cli(...backup('delete', backups[0].id, '--yes'));
  assert.deepEqual((await site.rows(...backup('verify'))).map(({ intact }) => intact), [true]);
});

test('a schedule runs drills, and a lost segment costs only its changes', async () => {
  await site.refuses(backup('schedule', 'set', '--drill-every', '5s'), 2, /expected 60s/);
  fs.rmSync(folder, { recursive: true });
  await site.cli(...backup('schedule', 'set', '--drill-every', '1h'));
  await retry(async () => assert.deepEqual(await site.findings(/backup/), ['backup_uncovered']));
  assert.equal((await state()).drill_error, null);
  for (const id of ['lost', 'next']) {
    await insert(id);
    await site.archived('--repo', folder);
  }
  fs.rmSync(filesIn(fileOf(await site.value(...backup('list')), 'log')).sort().at(-2));
  await site.refuses(backup('restore', '--as', 'copy', '--skip-damaged', '--yes'), 1, /lacks the first changes after/);
  assert.deepEqual(await site.ids('orders', 'copy'), ['a', 'b', 'c', 'd', 'next']);
});

test('after a failed drill, the schedule replaces its backup', async () => {
  await site.refuses(backup('drill'), 1, /lacks a segment/);
  await retry(() => site.cli(...backup('restore', '--as', 'copy', '--yes')));
  assert.deepEqual(await site.ids('orders', 'copy'), await site.ids('orders'));
});

test('an emptied repository is reported, is not written to, and is continued when it is back', async () => {
  fs.renameSync(folder, `${folder}-gone`);
  fs.mkdirSync(folder);
  await retry(async () => assert.match((await state()).error, /has lost its file `config`/));
  assert.equal((await state()).until, null);
  await insert('waiting');
  const age = await site.metric('backup_age_seconds');
  await sleep(2000);
  assert.ok((await site.metric('backup_age_seconds')) >= age + 1);
  assert.deepEqual(await site.findings(/failing|repository/), ['backup_failing', 'backup_repository']);
  assert.deepEqual(filesIn(folder).filter((file) => !file.endsWith('head')), []);
  fs.rmSync(folder, { recursive: true });
  fs.renameSync(`${folder}-gone`, folder);
  await until(async () => (await state()).error === null);
  assert.equal((await site.rows(...backup('list'))).length, 2);
});

test('a failing drill backs off and keeps its alert across a restart, and drills follow --full-at', async () => {
  const HOUR_MS = 3_600_000;
  const pauseHours = async () => {
    const { drilled, next_drill: next } = await state();
    return (Date.parse(next) - Date.parse(drilled)) / HOUR_MS;
  };
  await site.cli(...backup('schedule', 'set', '--drill-every', '7d'));
  await site.cli(...backup('drill'));
  assert.equal(await pauseHours(), 7 * 24);
  const [picture] = largest();
  flip(picture);
  for (const hours of [1, 4]) {
    await site.refuses(backup('drill'), 1, /content of `picture`/);
    assert.equal(await pauseHours(), hours);
  }
  await site.nodes[0].server.kill();
  await site.restart(site.nodes[0]);
  assert.equal(await pauseHours(), 4);
  await retry(async () => assert.match(await site.cli('alert', 'firing'), /drill_failed/));

  const night = new Date(Date.now() + 12 * HOUR_MS).toISOString().slice(0, 16);
  await site.cli(...backup('schedule', 'set', '--drill-every', '7d', '--full-at', `${night.slice(11)}Z`));
  assert.equal(Date.parse((await state()).next_drill), Date.parse(`${night}Z`));
  flip(picture);
  await site.cli(...backup('drill'));
  assert.equal(Date.parse((await state()).next_drill), Date.parse(`${night}Z`) + 6 * 24 * HOUR_MS);
});

test('drills and their time of day end only on request', async () => {
  assert.equal((await site.value(...backup('schedule', 'set'))).drill_every_s, 7 * 24 * 3600);
  await site.refuses(backup('schedule', 'set', '--drill-every', 'off', '--full-at', 'any'), 0, /--drill-every: 7d → off\n.*--full-at: \S+ → any/);
  await site.cli('backup', 'schedule', 'remove');
});
