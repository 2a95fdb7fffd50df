'use strict';
// Which queries cause an automatic index, whose index it is, and what backups keep of it.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { launch, nodeSdk, registerMiniProgram } = require('../lib/clients');
const { scratch } = require('../lib/programs');
const { until } = require('../lib/wait');
const { watching } = require('../clients/mini-program/client-phone');
const { IndexingSite } = require('./indexing');

const site = new IndexingSite(28600);
site.variables.YUNBASE_BACKUP_REPO = path.join(scratch, 'repository');
const goodsOfNewUser = () => launch(site).wx.cloud.database().collection('goods');

/** Wastes several times the cost of an index, which must not be built. */
async function causesNothing(collection, field) {
  for (let n = 0; n < 20; n++) await site.query(collection, { [field]: 7 });
  await sleep(750);
  assert.equal(await site.indexOn(collection, field), undefined);
}

before(async () => {
  await site.bootstrap();
  await Promise.all([site.fill('orders', 1200), site.fill('goods', 1200), site.fill('few', 5), registerMiniProgram(site)]);
  await site.cli('rules', 'set', 'goods', 'readonly');
});

test('with the setting off, an index is only suggested', async () => {
  await site.cli('policy', 'set', 'auto_indexes=false');
  await causesNothing('orders', 'a');
  const { queries } = await site.rpc('QueryAdvice/ListAdvisedQueries', { env: site.env });
  assert.deepEqual(queries.flatMap(({ suggestedIndexes }) => suggestedIndexes), [{ collection: 'orders', keys: '{"a":1}' }]);
});

test('finds, updates, removals and joins each cause an index', async () => {
  await site.cli('policy', 'unset', 'auto_indexes');
  const db = nodeSdk(site).database();
  const orders = db.collection('orders');
  const cases = [
    ['a', /^find \{"a":"\?"\}$/, () => orders.where({ a: 7 }).get()],
    ['b', /^update /, () => orders.where({ b: 7 }).update({ paid: true })],
    ['c', /^remove /, () => orders.where({ c: -1 }).remove()],
    ['d', /^aggregate .*\$lookup/, () => db.collection('few').aggregate().lookup({ from: 'orders', localField: 'a', foreignField: 'd', as: 'orders' }).end()],
  ];
  await Promise.all(cases.map(async ([field, cause, query]) => {
    const index = await site.cause('orders', field, query);
    assert.match(index.cause, cause);
    assert.equal(index.requester, undefined);
  }));
  const created = async () => (await site.rpc('Insight/Events')).events.filter(({ kind }) => kind === 'index_created');
  await until(async () => (await created()).length === cases.length);
  assert.deepEqual((await created()).map(({ detail }) => detail).sort(), cases.map(([field]) => `orders.auto_${field}_1`));
});

test("a user's watch causes an index, which becomes the app's when others use it", async () => {
  const [goods, ...others] = Array.from({ length: 3 }, goodsOfNewUser);
  let value = 0;
  const { requester } = await site.cause('goods', 'a', async () => {
    const watch = watching(goods.where({ a: --value }));
    await watch.shows();
    await watch.close();
  });
  assert.ok(requester);
  await until(async () => (await site.indexOn('goods', 'a')).state === 'ready');
  await until(async () => {
    await Promise.all(others.map((other) => other.where({ a: 7 }).get()));
    const index = await site.indexOn('goods', 'a');
    return index.lastUsedAt && !index.requester;
  }, { intervalMs: 250 });
});

test('a restore has the indexes ready, and a dropped one stays dropped', async () => {
  await site.cli('db', 'index', 'drop', 'orders', 'auto_d_1');
  await site.cli('backup', 'create');
  assert.equal((await site.value('backup', 'drill')).compared_with_live, true);
  await site.cli('backup', 'restore', '--yes');
  assert.deepEqual((await site.automatic('orders')).map(({ name, state }) => `${name} ${state}`).sort(), [...'abc'].map((field) => `auto_${field}_1 ready`));
  await causesNothing('orders', 'd');
  await site.cause('orders', 'e');
});

test('turning the setting off keeps the indexes', async () => {
  await site.cli('policy', 'set', 'auto_indexes=false');
  await causesNothing('orders', 'f');
  assert.equal((await site.automatic('orders')).length, 4);
});
