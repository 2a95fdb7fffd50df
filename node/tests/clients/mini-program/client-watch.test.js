'use strict';
// Watches.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { until } = require('../../lib/wait');
const { cli, createCollection, createEnv, launch, watching } = require('./client-harness');

before(() => createEnv());

async function start() {
  const app = launch({ install: { devUser: 'ann' } });
  return { ...app, items: app.db.collection(await createCollection()) };
}

test('snapshots have the native shape', async () => {
  const { items, _ } = await start();
  const a = { _id: 'a', _openid: 'dev-ann', n: 1, at: new Date(5), old: 1 };
  await items.add({ data: { ...a, _openid: undefined } });
  const watch = watching(items.where({ _openid: '{openid}', n: _.lt(5) }));
  await watch.shows('a');
  const steps = [
    () => items.doc('a').update({ data: { at: new Date(6), old: _.remove() } }),
    () => items.doc('a').set({ data: { n: 2 } }),
    () => items.add({ data: { _id: 7, n: 3 } }),
    () => items.doc('a').update({ data: { n: 9 } }),
    () => items.doc(7).remove(),
  ];
  for (const [index, step] of steps.entries()) {
    await step();
    await until(() => watch.snapshots.length === index + 2);
  }
  const updated = { _id: 'a', _openid: 'dev-ann', n: 1, at: new Date(6) };
  const [replaced, added] = [{ _id: 'a', _openid: 'dev-ann', n: 2 }, { _id: 7, _openid: 'dev-ann', n: 3 }];
  const snapshot = (id, docs, dataType, queueType, doc, more) => ({ id, docs, docChanges: [{ id, dataType, queueType, docId: doc._id, doc, ...more }] });
  assert.deepEqual(watch.snapshots, [
    { ...snapshot(0, [a], 'init', 'init', a), type: 'init' },
    snapshot(1, [updated], 'update', 'update', updated, { updatedFields: { at: new Date(6) }, removedFields: ['old'] }),
    snapshot(2, [replaced], 'replace', 'update', replaced),
    snapshot(3, [replaced, added], 'add', 'enqueue', added),
    snapshot(4, [added], 'update', 'dequeue', { ...replaced, n: 9 }, { updatedFields: { n: 9 }, removedFields: [] }),
    snapshot(5, [], 'remove', 'dequeue', added),
  ]);
});

test('documents are in the order of the same query, within the limit', async () => {
  const { items } = await start();
  const values = [3, -1.5, 'b', 'B', '😀', '～', null, undefined, true, new Date(2), new Date(1), [9, -7], { p: 2 }, { p: 1 }];
  const watches = ['asc', 'desc'].map((direction) => items.orderBy('o.v', direction).orderBy('_id', 'desc').limit(12)).map((query) => [query, watching(query)]);
  for (const [, watch] of watches) await watch.shows();
  await items.add({ data: values.map((v, _id) => ({ _id, o: { v } })) });
  for (const [query, watch] of watches) await watch.shows(...(await query.get()).data.map((doc) => doc._id));
});

test('a long result arrives whole', async () => {
  const { items } = await start();
  const text = '茶😀'.repeat(20000);
  await items.add({ data: { _id: 'a', text } });
  const watch = watching(items);
  await watch.shows('a');
  assert.equal(watch.snapshots[0].docs[0].text, text);
});

test('watches share a socket, which closes with the last of them', async () => {
  const { wx, items } = await start();
  const watches = Array.from({ length: 7 }, () => watching(items.doc('a')));
  await Promise.all(watches.map((watch) => watch.shows()));
  assert.equal(wx.phone.sockets.size, 1);
  await watches[0].close();
  await items.doc('a').set({ data: {} });
  await Promise.all(watches.slice(1).map((watch) => watch.shows('a')));
  assert.equal(watches[0].snapshots.length, 1);
  await Promise.all(watches.map((watch) => watch.close()));
  await until(() => wx.phone.sockets.size === 0);
  await watching(items).shows('a');
});

test('after a lost connection each change arrives once', async () => {
  const { wx, items } = await start();
  await items.add({ data: { _id: 'a' } });
  const [all, first, unchanged] = [items, items.orderBy('_id', 'asc').limit(1), items.where({ n: 1 }).limit(1)].map(watching);
  await Promise.all([all.shows('a'), first.shows('a'), unchanged.shows()]);
  wx.phone.dropSockets();
  await items.doc('a').remove();
  await all.shows();
  await first.shows();
  wx.phone.dropSockets();
  await items.add({ data: { _id: 'b', n: 1 } });
  await Promise.all([all.shows('b'), first.shows('b'), unchanged.shows('b')]);
  const changes = all.snapshots.flatMap((snapshot) => snapshot.docChanges.map((change) => `${change.dataType} ${change.docId}`));
  assert.deepEqual(changes, ['init a', 'remove a', 'add b']);
  assert.equal(unchanged.snapshots.length, 2);
});

test('a watch survives the end of its session and an exception in onChange', async () => {
  const { wx, db, thrown } = launch({ install: { devUser: 'revoked' } });
  const items = db.collection(await createCollection());
  items.watch({ onChange: () => assert.fail('a bug in the page') });
  const watch = watching(items);
  await watch.shows();
  const user = (await cli('user', 'list')).find((one) => JSON.stringify(one).includes('dev-revoked'));
  await cli('user', 'revoke', '--id', user.uid);
  await until(() => wx.phone.logins === 2);
  await items.add({ data: { _id: 'a' } });
  await watch.shows('a');
  await until(() => thrown.length === 2);
});

test('failures reach onError with the native codes', async () => {
  const { items, db } = await start();
  const errorOf = async ({ errors }) => {
    await until(() => errors.length > 0);
    return `${errors[0].errCode} ${errors[0].errMsg}`;
  };
  assert.match(await errorOf(watching(db.collection('absent'))), /^-402002 watch:fail .*init watch fail.*absent/);
  assert.match(await errorOf(watching(items.skip(1))), /^-401002 .*skip/);
  assert.throws(() => items.watch({}), { errCode: -401003 });
  const watch = watching(items);
  await watch.shows();
  await cli('rules', 'set', items.collectionName, 'adminonly');
  assert.match(await errorOf(watch), /^-402004 /);
});
