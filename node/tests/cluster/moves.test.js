'use strict';
// What is in progress continues when its environment moves to another group.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { launch, nodeSdk, registerMiniProgram } = require('../lib/clients');
const { retry } = require('../lib/wait');
const { watching } = require('../clients/mini-program/client-phone');
const { Site } = require('../lib/operator');

const site = new Site(20200, { groups: 2 });
const RECORDER = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = ({ DocumentId }) => cloud.database().collection('seen').add({ data: { order: DocumentId } });`;
let group = 1;
const move = () => site.cli('env', 'move', site.env, '--group', String((group = 3 - group)));
const insert = (collection, document) => site.cli('db', 'insert', collection, JSON.stringify(document));

before(async () => {
  await site.bootstrap();
  await registerMiniProgram(site);
  for (const name of ['notes', 'live', 'orders', 'seen', 'seats']) await site.cli('db', 'collection', 'create', name);
});

test('the watches of a Mini Program continue', async () => {
  const { wx, openid } = launch(site);
  const notes = wx.cloud.database().collection('notes');
  const own = notes.where({ _openid: openid });
  const [all, last] = [watching(own), watching(own.orderBy('_id', 'desc').limit(1))];
  await Promise.all([all.shows(), last.shows()]);
  for (const _id of ['a', 'b', 'c']) {
    await move();
    await notes.add({ data: { _id } });
    await last.shows(_id);
  }
  await all.shows('a', 'b', 'c');
  assert.deepEqual(all.snapshots.flatMap(({ docChanges }) => docChanges).map(({ dataType, docId }) => dataType + docId), ['adda', 'addb', 'addc']);
  await Promise.all([all.close(), last.close()]);
});

test('a watch of the native API continues', async () => {
  const body = Buffer.from(`\0\0\0\0\0${JSON.stringify({ env: site.env, collection: 'live' })}`);
  body.writeUInt32BE(body.length - 5, 1);
  const headers = { 'content-type': 'application/connect+json', authorization: `Bearer ${site.secretId}.${site.secretKey}` };
  const response = await fetch(`${site.url}/yunbase.v1.Data/Watch`, { method: 'POST', headers, body, signal: AbortSignal.timeout(60000) });
  for (const text of ['text1', 'text2', 'text3']) {
    await move();
    await insert('live', { text });
  }
  let received = '';
  for await (const piece of response.body) if ((received += Buffer.from(piece)).includes('text3')) break;
  assert.deepEqual(received.match(/text\d/g), ['text1', 'text2', 'text3']);
});

test('a paused trigger receives the changes of all earlier groups, once', async () => {
  await site.cli('policy', 'set', 'triggers=false');
  await site.deploy({ recorder: { source: RECORDER, triggers: [{ name: 'new', type: 'change', collection: 'orders', kinds: ['insert'] }] } });
  const expectSeen = (...ids) => retry(async () => assert.deepEqual((await site.documents('seen')).map(({ order }) => order).sort(), ids));
  for (const _id of ['a', 'b']) {
    await insert('orders', { _id });
    await move();
  }
  await site.cli('policy', 'set', 'triggers=true');
  await expectSeen('a', 'b');
  await move();
  await insert('orders', { _id: 'c' });
  await expectSeen('a', 'b', 'c');
});

test('a transaction commits, unless its query was invalidated in the old group', async () => {
  const book = async (row) => {
    const transaction = await nodeSdk(site).database().startTransaction();
    assert.deepEqual((await transaction.collection('seats').where({ row }).get()).data, []);
    await transaction.collection('seats').add({ _id: `booked${row}`, row });
    return transaction;
  };
  const [free, taken] = [await book(1), await book(2)];
  await insert('seats', { _id: 'other', row: 2 });
  await move();
  await free.commit();
  await assert.rejects(taken.commit(), { code: 'DATABASE_TRANSACTION_CONFLICT' });
  assert.deepEqual((await site.documents('seats')).map(({ _id }) => _id), ['booked1', 'other']);
});
