'use strict';
// Two of three nodes are lost for good, and the survivor becomes a new cluster.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');

const site = new Site(19750, { groups: 2 });
const content = randomBytes(300000);
const repo = ['--repo', path.join(scratch, 'repository')];
let survivor;
let lost;
const recover = (...words) => ['cluster', 'recover', '--data-dir', survivor.data, ...words];

before(async () => {
  await site.startThree();
  await site.cli('db', 'collection', 'create', 'notes');
  await site.cli('db', 'insert', 'notes', '{"_id": "before"}');
  await site.cli('storage', 'cp', write('file', content), ':file');
  await site.cli('backup', 'schedule', 'set', ...repo);
  await site.archived(...repo);
  // Both wait until every node has everything.
  await site.cli('cluster', 'digest');
  await retry(() => site.cli('storage', 'verify'));
  lost = site.nodes.splice(0, 2);
  [survivor] = site.nodes;
  site.variables.YUNBASE_TARGET = site.urls()[0];
});

test('status names the command, which refuses while a node runs', async () => {
  await site.refuses(recover('--yes'), 5, /in use by another yunbase process/);
  await site.refuses(['cluster', 'recover', '--data-dir', scratch], 4, /not the data folder of a node/);
  await lost[0].server.kill();
  await survivor.server.kill();
  await site.refuses(recover('--yes'), 6, /node 2 accepts connections/);
  await site.restart(survivor);
  await lost[1].server.kill();
  await retry(async () => assert.match((await site.attempt(['status', '-o', 'json'])).stdout, /no quorum .*yunbase cluster recover/));
  await survivor.server.kill();
});

test('it says what may be lost before it changes anything', async () => {
  await site.refuses(recover(), 6, /Removed for good: 1, 2[^]*prod: writes after 20[^]*The backups in .*repository may have these writes[^]*--yes/);
  const { removed, groups } = await site.value(...recover('--dry-run'));
  assert.deepEqual([removed, groups.flatMap(({ environments }) => environments)], [[1, 2], ['prod']]);
});

test('the survivor serves its data, and shuts the old members out', async () => {
  await site.cli(...recover('--yes'));
  await site.restart(survivor);
  await site.cli('db', 'insert', 'notes', '{"_id": "after"}');
  for (const log of await Promise.all(lost.map((node) => site.startRefused(node)))) assert.match(log, /was removed from its cluster/);
  assert.deepEqual(await site.documents('notes'), [{ _id: 'after' }, { _id: 'before' }]);
});

test('the backups from before the recovery stay as a timeline of their own', async () => {
  const [{ timeline }] = await site.rows('backup', 'list', ...repo);
  await site.archived(...repo);
  assert.deepEqual(await site.findings(/timeline/), ['backup_timeline']);
  await site.refuses(['backup', 'restore', ...repo], 6, new RegExp(`other timelines may have writes .*${timeline}`));
  await site.cli('backup', 'restore', ...repo, '--timeline', timeline, '--as', 'earlier', '--yes');
  assert.deepEqual(await site.ids('notes', 'earlier'), ['before']);
});

test('two joins give a healthy cluster that survives the loss of the survivor', async () => {
  site.port += 30;
  await site.grow();
  await retry(() => site.cli('storage', 'verify'));
  await site.cli('cluster', 'digest');
  await survivor.server.kill();
  site.variables.YUNBASE_TARGET = site.urls()[1];
  assert.equal((await site.documents('notes')).length, 2);
  assert.ok(content.equals(await site.download('file')));
});
