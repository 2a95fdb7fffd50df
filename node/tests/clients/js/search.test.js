'use strict';
// Text search, pinyin order, cursors and `$merge`, as an app and an operator use them.

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const test = require('node:test');
const { BINARY, jsonLines } = require('../../lib/processes');
const { collection, db, dev, newName, yunbase, _ } = require('./cluster');

const $ = _.aggregate;

test('QC20 OP92 a text search finds Chinese and Latin words and ranks them', async () => {
  const posts = await collection([
    { _id: 'a', title: '北京全聚德烤鸭店' }, { _id: 'b', title: '北京烤鸭' }, { _id: 'c', title: '全新iPhone手机' },
  ]);
  yunbase('db', 'index', 'create', posts.collectionName, 'title', '--text', '--wait');
  const { data } = await posts().where({ $text: _.text({ search: 'IPHONE' }) }).get();
  assert.deepEqual(data.map(({ _id }) => _id), ['c']);
  const ranked = await posts().aggregate().match({ $text: _.text({ search: '北京烤鸭' }) })
    .project({ score: $.meta('textScore') }).sort({ score: -1 }).end();
  assert.deepEqual(ranked.data.map(({ _id }) => _id), ['b', 'a']);
});

test('the zh collation sorts by pinyin', async () => {
  const people = await collection(['张三', '李四', '阿明', '王五'].map((name) => ({ name })));
  const { data } = await people().where({ $collation: { locale: 'zh' } }).orderBy('name', 'asc').get();
  assert.deepEqual(data.map(({ name }) => name), ['阿明', '李四', '王五', '张三']);
});

test('an export shows one moment, and the CLI reads a large aggregation through a cursor', async () => {
  const id = (n) => String(n).padStart(5, '0');
  const accounts = await collection(Array.from({ length: 4000 }, (unused, n) => ({ _id: id(n), balance: 100, note: 'x'.repeat(400) })));
  const env = { ...process.env, YUNBASE_ENV: dev.env, YUNBASE_SECRET_ID: dev.secretId, YUNBASE_SECRET_KEY: dev.secretKey };
  for (const target of dev.http) {
    const child = spawn(BINARY, ['db', 'export', accounts.collectionName, '--target', target], { env });
    const exited = once(child, 'close');
    // The export has written the first account and now waits for its reader.
    await once(child.stdout, 'readable');
    await accounts().doc(id(0)).update({ balance: _.inc(-7) });
    await accounts().doc(id(3999)).update({ balance: _.inc(7) });
    const exported = jsonLines(Buffer.concat(await child.stdout.toArray()).toString());
    assert.deepEqual(await exited, [0, null]);
    assert.equal(exported.reduce((sum, { balance }) => sum + balance, 0), 400000);
  }
  const sorted = jsonLines(yunbase('db', 'aggregate', accounts.collectionName, '[{"$sort": {"balance": 1}}, {"$project": {"_id": 1}}]', '-o', 'jsonl'));
  assert.deepEqual([sorted.length, sorted[0]._id, sorted[3999]._id], [4000, id(0), id(3999)]);
});

test('$out and $merge write the result of a pipeline', async () => {
  const sales = await collection([{ shop: 'a', n: 1 }, { shop: 'a', n: 2 }, { shop: 'b', n: 5 }]);
  const totals = newName();
  const run = (...stages) => yunbase('db', 'aggregate', sales.collectionName, JSON.stringify(stages));
  run({ $group: { _id: '$shop', sum: { $sum: '$n' } } }, { $out: totals });
  run({ $group: { _id: '$shop', max: { $max: '$n' } } }, { $merge: totals });
  assert.deepEqual((await db().collection(totals).get()).data, [{ _id: 'a', sum: 3, max: 2 }, { _id: 'b', sum: 5, max: 5 }]);
});
