'use strict';
// Dropped collections and deleted environments.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { before, test } = require('node:test');
const { write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { EAGER_COLLECTION, Site, stop } = require('../lib/operator');

const site = new Site(19700, EAGER_COLLECTION);
const collection = (...words) => ['db', 'collection', ...words];
const collections = () => site.nodes[0].server.log.split('deleted unreferenced chunks').length - 1;

before(() => site.bootstrap());

test('a dropped collection comes back with its documents and indexes', async () => {
  for (const _id of ['first', 'second']) {
    await site.cli(...collection('create', 'notes'));
    await site.cli('db', 'insert', 'notes', JSON.stringify({ _id, n: 1 }));
    await site.cli('db', 'index', 'create', 'notes', 'n', '--unique');
    await site.cli(...collection('drop', 'notes', '--yes'));
  }
  assert.doesNotMatch(await site.cli(...collection('list')), /notes/);
  const [, older] = await site.rows(...collection('dropped'));
  assert.equal(new Date(older.expires) - new Date(older.dropped), 7 * 24 * 3600 * 1000);

  await site.cli(...collection('restore', 'notes'));
  assert.deepEqual(await site.documents('notes'), [{ _id: 'second', n: 1 }]);
  await site.refuses(['db', 'insert', 'notes', '{"n": 1}'], 5, /unique index/);
  await site.refuses(collection('restore', 'notes', '--id', older.id), 5, /already exists/);
  await site.refuses(collection('restore', 'notes', '--as', '_sys.users'), 2, /reserved/);
  await site.refuses(collection('purge', 'notes'), 6, /--yes/);
  await site.cli(...collection('purge', 'notes', '--yes'));
  await site.refuses(collection('restore', 'notes'), 4, /no such dropped collection/);
});

test('a deleted environment keeps its name and its files, and a restart does not create it again', async () => {
  const content = randomBytes(100000);
  await site.cli('storage', 'cp', write('file', content), ':file');
  await site.cli('env', 'create', 'other');
  await site.refuses(['env', 'delete', 'prod'], 6, /--yes/);
  await site.cli('env', 'delete', 'prod', '--yes');
  await site.refuses(['db', 'count', 'notes'], 4, /does not exist/);
  await site.refuses(['env', 'create', 'prod'], 5, /belongs to a deleted environment/);
  await stop(site.nodes[0]);
  await site.restart(site.nodes[0]);
  assert.deepEqual((await site.rows('env', 'deleted')).map(({ environment }) => environment), ['prod']);

  // Garbage that is younger than the file shows that a collection has passed it.
  for (const version of [1, 2]) await site.cli('storage', 'cp', write('garbage', `version ${version}`), ':garbage', '--env', 'other');
  await until(() => collections() === 1);
  await site.cli('env', 'restore', 'prod');
  assert.ok(content.equals(await site.download('file')));
  assert.equal((await site.documents('notes')).length, 1);
});

test('a purge frees the chunks, the keys and the name', async () => {
  await site.cli('key', 'create', '--env', 'prod');
  await site.cli(...collection('drop', 'notes', '--yes'));
  await site.refuses(['env', 'purge', 'prod', '--yes'], 4, /no deleted environment/);
  await site.cli('env', 'delete', 'prod', '--yes');
  await site.cli('env', 'purge', 'prod', '--yes');
  await site.refuses(['env', 'restore', 'prod'], 4, /no deleted environment/);
  assert.doesNotMatch(await site.cli('key', 'list'), /prod/);
  await until(() => collections() >= 2);

  await site.cli('env', 'create', 'prod');
  assert.deepEqual([await site.rows(...collection('dropped')), await site.rows('storage', 'ls')], [[], []]);
});
