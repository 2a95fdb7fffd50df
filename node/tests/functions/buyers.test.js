'use strict';
// A flash sale through a function with wx-server-sdk, on a cluster of its own. With YUNBASE_TEST_FULL, 1,000 buyers want 100 items.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { nodes, run, status } = require('../clients/js/own-cluster')({ portOffset: 1470 });
const { call, db, deploy, eventually, newName, pause, together } = require('./harness');

const [BUYERS, STOCK, AT_ONCE] = process.env.YUNBASE_TEST_FULL ? [1000, 100, 30] : [60, 24, 6];

test.before(async () => {
  for (const name of ['goods', 'orders']) await db().createCollection(name);
  deploy({ buy: { source: readFileSync(require.resolve('./project/cloudfunctions/buy/index.js'), 'utf8'), timeout: 20 } });
  // A transaction in a process that competes with starting ones can be slower than any turn.
  await db().collection('goods').doc('none').set({ stock: 0 });
  await together(AT_ONCE * 2, AT_ONCE, (buyer) => call('buy', { goodsId: 'none', buyer }));
});

async function offer() {
  const goodsId = newName();
  await db().collection('goods').doc(goodsId).set({ stock: STOCK });
  return goodsId;
}

/** The orders of an item that must be sold out, each of another buyer. */
async function ordersOf(goodsId) {
  assert.equal((await db().collection('goods').doc(goodsId).get()).data[0].stock, 0);
  const { data } = await db().collection('orders').where({ goodsId }).limit(1000).get();
  assert.deepEqual([data.length, new Set(data.map(({ buyer }) => buyer)).size], [STOCK, STOCK]);
  return data.map(({ _id }) => _id).sort();
}

test('TX08: exactly the stock is sold, and every other buyer is told that it is sold out', async () => {
  const goodsId = await offer();
  const confirmed = [];
  await together(BUYERS, AT_ONCE, async (buyer) => {
    const { success, reason, orderId } = await call('buy', { goodsId, buyer });
    if (success) confirmed.push(orderId);
    else assert.equal(reason, 'sold out');
  });
  assert.deepEqual(confirmed.sort(), await ordersOf(goodsId));
});

test('TX08: nothing is oversold and no confirmed order is lost when the leader dies during the sale', async () => {
  const goodsId = await offer();
  const { leader } = status().groups.find(({ environments }) => environments.length > 0);
  const confirmed = [];
  let isSoldOut = false;
  await together(BUYERS * 10, AT_ONCE, async (buyer) => {
    if (isSoldOut && buyer >= BUYERS) return;
    // A call that the failure interrupts may or may not have bought.
    const result = await call('buy', { goodsId, buyer }).catch(() => pause(100));
    isSoldOut ||= result?.reason === 'sold out';
    if (result?.success && confirmed.push(result.orderId) === 10) process.kill(nodes().find(({ id }) => id === leader).pid, 'SIGKILL');
  });
  run('restart-node', String(leader));
  await eventually(3, async () => {
    const orders = await ordersOf(goodsId);
    assert.deepEqual(confirmed.filter((id) => !orders.includes(id)), []);
  }, 30000);
});
