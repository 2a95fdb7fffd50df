'use strict';
// After a pause, payment notices and lookups run before database triggers, and those before timers.

const test = require('node:test');
const assert = require('node:assert/strict');
require('../clients/js/own-cluster')({ portOffset: 790, count: 1 });
const harness = require('../functions/harness');
const { until } = require('../lib/wait');
const { setUp } = require('./fixture');

const { call, cliAside, db, dev, folderOf } = harness;
const ORDERS = 10;
const withOrders = (body) => `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
const orders = db.collection('orders');
exports.main = async (event) => { ${body} };`;

const paid = withOrders(`await orders.where({ _id: event.outTradeNo, state: 'unpaid' }).update({ data: { state: 'paid' } });
  return { errcode: 0 };`);
const ship = {
  source: withOrders(`await orders.doc(event.DocumentId).update({ data: { state: 'shipped' } });`),
  triggers: [{ name: 'paid', type: 'change', collection: 'orders', filter: { state: 'paid' } }],
};
const cancel = {
  source: withOrders(`await orders.where({ state: db.command.neq('shipped') }).update({ data: { state: 'cancelled' } });`),
  triggers: [{ name: 'overdue', type: 'timer', config: '* * * * * * *' }],
};

test('the timer that was held back cancels only the order that nobody has paid', async (t) => {
  const { wechat, cli, file, signIn } = await setUp(harness, []);
  t.after(() => wechat.close());
  const { mchId, privateKey, certificateSerial, apiV3Key, publicKey, publicKeyId } = wechat.pay.credentials;
  await cli('pay', 'set', mchId, '--private-key-file', file('key.pem', privateKey), '--certificate-serial', certificateSerial,
    '--api-v3-key-file', file('v3', apiV3Key), '--public-key-file', file('pub.pem', publicKey), '--public-key-id', publicKeyId);
  await db().createCollection('orders');
  await cliAside('policy', 'set', 'triggers=false', 'callers.paid=@wechat');
  await cliAside('deploy', folderOf({ paid, ship, cancel }));

  const token = await signIn('o-ann');
  for (let number = 0; number <= ORDERS; number++) {
    const outTradeNo = `order-${number}`;
    await db().collection('orders').add({ _id: outTradeNo, state: 'unpaid' });
    const argument = { subMchId: mchId, body: 'tea', outTradeNo, totalFee: 990, spbillCreateIp: '127.0.0.1', envId: dev.env, functionName: 'paid' };
    const { payment } = await call('relay4', { method: 'cloudPay.unifiedOrder', argument }, { token });
    if (number === ORDERS) break;
    const notice = wechat.pay.requestPayment(payment);
    // The first notice is lost, so only a lookup finds that payment.
    if (number > 0) assert.equal(await wechat.pay.send(notice), 204);
  }
  const open = JSON.parse((await cli('orders', '-o', 'json')).stdout);
  await cli('orders', '--look-up', open.find(({ number }) => number === 'order-0').id);

  await cliAside('policy', 'set', 'triggers=true');
  const withState = async (state) => (await db().collection('orders').where({ state }).get()).data.map(({ _id }) => _id);
  await until(async () => (await withState('cancelled')).length, { intervalMs: 200 });
  assert.deepEqual(await withState('cancelled'), [`order-${ORDERS}`]);
  assert.equal((await withState('shipped')).length, ORDERS);
});
