'use strict';
// Transactions that compete for documents: every SDK retries, sees one state of the database, and waits for its turn.

const test = require('node:test');
const assert = require('node:assert/strict');
const { _, collection, db, dev, failure, options, packages, yunbase } = require('./cluster');
const { js1, js2, js3, js3Browser } = require('./apps');

const CONFLICT = 'DATABASE_TRANSACTION_CONFLICT';
const BUYERS = process.env.YUNBASE_TEST_FULL ? 200 : 16;

const wx = (name) => packages(name).createNewInstance(options()).database();
const sdks = {
  'wx-server-sdk 2.6': () => wx('wx-server-sdk-2-6'),
  'wx-server-sdk 2.7': () => wx('wx-server-sdk-2-7'),
  'wx-server-sdk 3': () => wx('wx-server-sdk-3'),
  'wx-server-sdk 4': () => wx('wx-server-sdk'),
  'tcb-admin-node': () => packages('tcb-admin-node').init(options()).database(),
  'node-sdk 2': () => packages('node-sdk-2-11').init(options()).database(),
  'node-sdk 3': db,
  'js-sdk 1': async () => (await js1()).database(),
  'js-sdk 2': async () => (await js2()).database(),
  'js-sdk 3 in a browser': async () => (await js3Browser()).database(),
  'js-sdk 3': async () => (await js3()).database(),
};

for (const [name, connect] of Object.entries(sdks)) {
  test(`${name}: TX02: a transaction that has lost sees its snapshot, and is run again`, async () => {
    const bank = await collection([{ _id: 'a', n: 1 }, { _id: 'b', n: 1 }]);
    const seen = [];
    await (await connect()).runTransaction(async (transaction) => {
      const account = (id) => transaction.collection(bank.collectionName).doc(id);
      const read = async (id) => {
        const { data } = await account(id).get();
        return Number([data.list ?? data].flat()[0].n);
      };
      const n = await read('a');
      if (seen.length === 0) await bank().where({ n: 1 }).update({ n: 10 });
      seen.push([n, await read('b'), await read('a')]);
      await account('a').update(name.startsWith('wx') ? { data: { n: n + 1 } } : { n: n + 1 });
    });
    assert.deepEqual(seen, [[1, 1, 1], [10, 10, 10]]);
    assert.deepEqual((await bank().get()).data.map(({ n }) => n), [11, 10]);
  });
}

test('TX06: the queries of a transaction that has lost return what they would have before', async () => {
  const rows = await collection(Array.from({ length: 150 }, (unused, n) => ({ _id: `r${1000 + n}`, n, odd: n % 2 })));
  const results = async (from) => {
    const queries = [
      from().where({ n: _.lt(6) }),
      from().where({ odd: 1 }).orderBy('n', 'desc').limit(3),
      from().orderBy('n', 'asc').skip(2).limit(3),
      from().where({ _id: 'new' }),
      from().where({ _id: 'r1001' }),
    ];
    const all = [];
    for (const query of queries) all.push((await query.get()).data);
    return all;
  };
  const before = await results(rows);
  const transaction = await db().startTransaction();
  const inside = () => transaction.collection(rows.collectionName);
  await inside().where({ n: _.lt(0) }).get();
  await rows().add({ _id: 'new', n: -1, odd: 1 });
  await rows().doc('r1001').remove();
  await rows().doc('r1149').update({ n: 3 });
  await rows().doc('r1003').update({ n: 500 });
  await rows().where({ n: _.gte(0) }).update({ n: _.inc(1) });
  assert.deepEqual(await results(inside), before);
  assert.equal((await failure(transaction.commit())).code, CONFLICT);
});

for (const isAffected of [false, true]) {
  test(`after many writes that ${isAffected ? 'include' : 'exclude'} what it has read, a transaction still sees one state`, async () => {
    const rows = await collection([{ _id: 'a', n: 0 }, { _id: 'b', n: 0 }]);
    const transaction = await db().startTransaction();
    const read = async (id) => (await transaction.collection(rows.collectionName).doc(id).get()).data.n;
    await read('a');
    if (isAffected) await rows().doc('a').update({ n: 1 });
    await Promise.all(Array.from({ length: 80 }, () => rows().doc('b').update({ n: _.inc(1) })));
    assert.equal(await read('b'), isAffected ? 0 : 80);
    if (isAffected) assert.equal((await failure(transaction.commit())).code, CONFLICT);
    else await transaction.commit();
  });
}

test('a step that cannot see the snapshot has a conflict, and so has the commit', async () => {
  const rows = await collection([{ _id: 'a' }]);
  const transaction = await db().startTransaction();
  const inside = transaction.collection(rows.collectionName);
  await inside.doc('a').get();
  yunbase('db', 'collection', 'drop', rows.collectionName, '--yes');
  await db().createCollection(rows.collectionName);
  assert.equal((await failure(inside.doc('a').get())).code, CONFLICT);
  assert.equal((await failure(transaction.commit())).code, CONFLICT);
});

/** Runs one `runTransaction` of wx-server-sdk for each buyer, all at once and through all nodes, with the default retries. */
function rush(shop, buy) {
  const nodes = dev.http.map(() => wx('wx-server-sdk'));
  const run = (unused, buyer) => nodes[buyer % nodes.length].runTransaction((transaction) => buy(transaction.collection(shop.collectionName), buyer));
  return Promise.all(Array.from({ length: BUYERS }, run));
}

test('TX08: all buyers of one item succeed or find it sold out, although each reads its account first', async () => {
  const stock = BUYERS * 3 / 4;
  const accounts = Array.from({ length: BUYERS }, (unused, buyer) => ({ _id: `u${buyer}`, bought: 0 }));
  const shop = await collection([{ _id: 'item', sku: 7, stock }, ...accounts]);
  const bought = await rush(shop, async (inside, buyer) => {
    const { data: account } = await inside.doc(`u${buyer}`).get();
    const item = buyer % 2 ? (await inside.doc('item').get()).data : (await inside.where({ sku: 7 }).get()).data[0];
    if (item.stock === 0) return false;
    await inside.doc('item').update({ data: { stock: item.stock - 1 } });
    await inside.doc(account._id).update({ data: { bought: account.bought + 1 } });
    return true;
  });
  assert.equal(bought.filter(Boolean).length, stock);
  assert.equal((await shop().where({ bought: 1 }).count()).total, stock);
  assert.equal((await shop().doc('item').get()).data[0].stock, 0);
});

test('TX08: all buyers of two items succeed, in whichever order they read them', async () => {
  const shop = await collection([{ _id: 'a', sold: 0 }, { _id: 'b', sold: 0 }]);
  await rush(shop, async (inside, buyer) => {
    for (const id of buyer % 2 ? 'ab' : 'ba') {
      const { data } = await inside.doc(id).get();
      await inside.doc(id).update({ data: { sold: data.sold + 1 } });
    }
  });
  assert.deepEqual((await shop().get()).data.map(({ sold }) => sold), [BUYERS, BUYERS]);
});

test('transactions that are abandoned or rolled back do not block the others', async () => {
  const shop = await collection([{ _id: 'item', n: 0 }]);
  const item = (transaction) => transaction.collection(shop.collectionName).doc('item');
  const lost = await db().startTransaction();
  await item(lost).update({ n: -1 });
  await shop().doc('item').update({ n: 1 });
  assert.equal((await failure(lost.commit())).code, CONFLICT);
  await Promise.all(Array.from({ length: 20 }, async (unused, number) => {
    const transaction = await db().startTransaction();
    assert.equal((await item(transaction).get()).data.n, 1);
    if (number < 5) await transaction.rollback();
  }));
  await db().runTransaction((transaction) => item(transaction).update({ n: _.inc(1) }));
  assert.equal((await shop().doc('item').get()).data[0].n, 2);
});
