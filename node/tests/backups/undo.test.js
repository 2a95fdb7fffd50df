// History and undo on three nodes, from the command line: who wrote what, and an undo that keeps the sales and pays nobody twice.
'use strict';

const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const { call, cli, deploy, dev, folderOf, refusal, rows } = require('../functions/harness');
const { retry } = require('../lib/wait');

const SDK = "const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV }); const db = cloud.database(); const _ = db.command;";
const FUNCTIONS = {
  sell: `${SDK} exports.main = async ({ good }) => {
    await db.collection('goods').doc(good).update({ data: { stock: _.inc(-1) } });
    await db.runTransaction((transaction) => transaction.collection('goods').doc(good).update({ data: { sold: _.inc(1) } }));
    await db.collection('sales').add({ data: { good } });
  };`,
  credit: {
    source: `${SDK} exports.main = ({ DocumentId }) => db.collection('credits').add({ data: { order: DocumentId } });`,
    triggers: [{ name: 'paid', type: 'change', collection: 'orders', kinds: ['update'], filter: { state: 'paid' } }],
  },
};
const GOODS = 1200;

const json = (...words) => JSON.parse(cli(...words, '-o', 'json'));
const find = (collection, filter = {}) => rows('db', 'find', collection, JSON.stringify(filter), '--limit', '0');
const updateAll = (collection, fields) => cli('db', 'update', collection, '{}', JSON.stringify({ $set: fields }), '--many');
const newest = (collection, ...flags) => rows('db', 'history', collection, ...flags)[0];

test.before(() => {
  for (const name of ['sales', 'orders', 'credits', 'addresses', 'seats', 'album']) cli('db', 'collection', 'create', name);
  deploy(FUNCTIONS);
  const file = path.join(folderOf({}), 'goods.jsonl');
  writeFileSync(file, Array.from({ length: GOODS }, (_, n) => `${JSON.stringify({ _id: `g${n}`, price: 10, stock: 50 })}\n`).join(''));
  cli('db', 'import', 'goods', file);
});

test('an import is one operation, and so is a call on any node', async () => {
  const [imported, ...others] = rows('db', 'history', 'goods');
  assert.deepEqual([imported.inserted, imported.origin, others], [GOODS, `key:${dev.secretId}`, []]);
  for (const node of dev.http) await call('sell', { good: 'g1' }, { node });
  const calls = rows('db', 'history', 'goods', '--origin', 'function');
  assert.deepEqual(calls.map(({ origin, updated, fields }) => [origin, updated, fields]), dev.http.map(() => ['function:sell', 2, ['stock', 'sold']]));
  const [change] = rows('db', 'history', 'goods', 'g1');
  assert.deepEqual([change.operation, change.before, change.after], [calls[0].operation, { sold: 2 }, { sold: 3 }]);
  assert.match(refusal('db', 'undo', 'goods', '--operation', calls[0].operation).stderr, /also changed sales[^]*add --yes/);
});

test('a wrong price and stock are undone, and a later sale stays', async () => {
  updateAll('goods', { price: 1, stock: 999 });
  await call('sell', { good: 'g7' });
  const mistake = newest('goods', '--field', 'price');
  assert.equal(mistake.updated, GOODS);
  const undo = ['db', 'undo', 'goods', '--operation', mistake.operation];
  const preview = json(...undo, '--dry-run');
  assert.deepEqual([preview.reverted, preview.conflicting], [GOODS - 1, [{ _id: 'g7', reason: 'changed', field: 'stock', before: 50, written: 999, current: 998 }]]);
  assert.equal(find('goods', { price: 1 }).length, GOODS);

  assert.equal(refusal(...undo, '--yes').status, 5);
  assert.deepEqual(find('goods', { price: 1 }).map(({ _id }) => _id), ['g7']);
  assert.match(refusal(...undo, '--counter', 'stok', '--overwrite', '--yes').stderr, /check the spelling/);
  const { reverted, unchanged, operation } = json(...undo, '--counter', 'stock', '--yes');
  assert.deepEqual([reverted, unchanged], [1, GOODS - 1]);
  assert.deepEqual(find('goods', { stock: { $ne: 50 } }), [{ _id: 'g1', price: 10, stock: 47, sold: 3 }, { _id: 'g7', price: 10, stock: 49, sold: 1 }]);
  assert.deepEqual([newest('goods').operation, newest('goods').origin], [operation, 'undo']);
  assert.match(cli('audit', '--env', dev.env, '--action', 'data.undo'), new RegExp(`undo ${operation} wrote 1 documents`));
});

test('a counter that was corrected by hand stays as it is', () => {
  cli('db', 'insert', 'seats', '{"_id": "hall", "left": 120}');
  updateAll('seats', { left: 0 });
  const { operation } = newest('seats');
  updateAll('seats', { left: 120 });
  const { status, stderr } = refusal('db', 'undo', 'seats', '--operation', operation, '--counter', 'left', '--yes');
  assert.deepEqual([status, find('seats')], [5, [{ _id: 'hall', left: 120 }]]);
  assert.match(stderr, /corrected: /);
});

test('a listing cuts long values, and has only the new element of a large array', () => {
  const file = path.join(folderOf({}), 'album.jsonl');
  const likes = Array.from({ length: 1000 }, (_, n) => `user-${n}`);
  for (const bytes of [1_500_000, 3_000_000]) {
    writeFileSync(file, JSON.stringify({ _id: 'trip', photo: 'x'.repeat(bytes), likes }));
    cli('db', 'import', 'album', file, '--conflict', 'replace');
  }
  cli('db', 'update', 'album', '{"_id": "trip"}', '{"$push": {"likes": "mei"}}');
  const [liked, grown, added] = rows('db', 'history', 'album', 'trip');
  assert.deepEqual([liked.before, liked.after, liked.partial_arrays], [{ likes: [] }, { likes: ['mei'] }, ['likes']]);
  assert.deepEqual([grown.after, grown.cut, added.change], [{ photo: 'x'.repeat(1024) }, ['photo'], 'insert']);
  for (const { operation } of [liked, grown]) cli('db', 'undo', 'album', '--operation', operation, '--yes');
  const sizes = [{ $project: { _id: 0, likes: { $size: '$likes' }, photo: { $strLenBytes: '$photo' } } }];
  assert.deepEqual(rows('db', 'aggregate', 'album', JSON.stringify(sizes)), [{ likes: 1000, photo: 1_500_000 }]);
});

test('an undo runs a trigger only if told to, so a wallet is credited once', async () => {
  const credited = () => find('credits').map(({ order }) => order).sort();
  const pay = (_id) => cli('db', 'update', 'orders', JSON.stringify({ _id }), '{"$set": {"state": "paid"}}');
  cli('db', 'insert', 'orders', '[{"_id": "a"}, {"_id": "b"}]');
  pay('a');
  updateAll('orders', { state: 'cancelled' });
  const undo = ['db', 'undo', 'orders', '--operation', newest('orders').operation, '--yes'];
  assert.deepEqual(json(...undo, '--dry-run').trigger_runs, { 'credit/paid': 1 });
  assert.match(refusal(...undo).stderr, /--triggers run or --triggers skip/);
  cli(...undo, '--triggers', 'skip');
  assert.deepEqual(find('orders'), [{ _id: 'a', state: 'paid' }, { _id: 'b' }]);

  // Changes of one document arrive in order, so this credit comes after one that the undo would have caused.
  cli('db', 'update', 'orders', '{"_id": "a"}', '{"$set": {"state": "refunded"}}');
  cli('db', 'undo', 'orders', '--operation', newest('orders').operation, '--triggers', 'run', '--yes');
  pay('b');
  await retry(async () => assert.deepEqual(credited(), ['a', 'a', 'b']));
});

test('a removal is undone, but not that of an erased user, and not across a drop', () => {
  cli('db', 'insert', 'addresses', '[{"_id": 1, "_openid": "o-ann"}, {"_id": 2, "_openid": "o-bob"}]');
  cli('db', 'delete', 'addresses', '{}', '--many', '--yes');
  const undo = ['db', 'undo', 'addresses', '--operation', newest('addresses').operation, '--yes'];
  cli('user', 'erase', 'o-ann', '--yes');
  assert.deepEqual(rows('db', 'history', 'addresses', '{"_id": 1}'), []);
  cli('db', 'collection', 'drop', 'addresses', '--yes');
  assert.match(refusal(...undo).stderr, /db collection restore/);
  cli('db', 'collection', 'restore', 'addresses');
  cli(...undo);
  assert.deepEqual(find('addresses'), [{ _id: 2, _openid: 'o-bob' }]);
  assert.match(refusal('db', 'undo', 'addresses', '--origin', 'key', '--since', '1d', '--yes').stderr, /the period begins before the history/);
});
