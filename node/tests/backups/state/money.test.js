'use strict';
// Money does not go back with a restore. The tests run in order on one shop, whose callback credits a wallet.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { retry, until } = require('../../lib/wait');
const { startOutside } = require('./outside');
const { PRELUDE, Shop } = require('./shop');

const FEN = 5000;
const CHECKOUT = `${PRELUDE}exports.main = async ({ method, request }) => {
  if (method === 'unifiedOrder') await db.collection('orders').doc(request.outTradeNo).set({ data: { paid: false } });
  return cloud.cloudPay[method](method === 'refund' ? request : { ...request, functionName: 'paid' });
};`;
const PAID = `${PRELUDE}exports.main = async ({ outTradeNo, totalFee }) => {
  const { stats } = await db.collection('orders').where({ _id: outTradeNo, paid: false }).update({ data: { paid: true } });
  if (stats.updated) await db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(totalFee) } });
  return { errcode: 0 };
};`;

const shop = new Shop(Shop.site(26800));
const { site } = shop;
let ann;

const cloudPay = (method, request) => shop.request('/v1/functions/checkout', { method, request }, ann.access_token);
const order = async (outTradeNo) => (await cloudPay('unifiedOrder', { body: 'credit', outTradeNo, totalFee: FEN })).payment;
const notify = async (payment) => assert.equal(await shop.outside.wechat.pay.send(shop.outside.wechat.pay.requestPayment(payment)), 204);
const notices = () => site.rows('wechat', 'notices');
const delivered = () => until(async () => (await notices()).length === 0);
const wallet = async () => (await site.documents('wallets'))[0].fen;
const backUp = async () => (await site.value('backup', 'create')).from;
const outsideCalls = async (env) => (await site.rows('policy', 'show', '--env', env)).find(({ setting }) => setting === 'outside_calls').value;

/** Returns the plan. */
async function restore(at, ...words) {
  const { status, stderr } = await site.attempt(['backup', 'restore', '--at', at, ...words, '--yes']);
  assert.equal(status, 0, stderr);
  return stderr;
}

before(async () => {
  await site.bootstrap();
  shop.outside = await startOutside();
  for (const name of ['orders', 'wallets']) await site.cli('db', 'collection', 'create', name);
  await site.cli('db', 'insert', 'wallets', '{"_id": "ann", "fen": 0}');
  await Promise.all([shop.connectWechat(), site.deploy({ checkout: { source: CHECKOUT }, paid: { source: PAID } })]);
  await site.cli('policy', 'set', 'callers.paid=@wechat');
  ann = await shop.signIn('o-ann');
});

test('after the restore of one collection, the plan and the retry say that the other writes are repeated', async () => {
  const payment = await order('credit');
  const at = await backUp();
  await notify(payment);
  await delivered();
  assert.match(await restore(at, '--collection', 'orders'), /undone only in this collection.*credit\n.*repeats what the callbacks wrote to other collections.*restore the whole environment/);
  const [{ id }] = await notices();
  for (const selected of ['undone', id]) {
    await site.refuses(['wechat', 'notices', '--retry', selected], 6, /repeats what the callback wrote to the others.*orders credit\n.*add --yes/);
    await assert.rejects(shop.rpc('Wechat/RetryPayNotice', { env: site.env, id: selected }), /nothing was delivered/);
  }
  assert.deepEqual([(await notices())[0].abandoned, await wallet()], [true, FEN]);

  await restore(at, '--collection', 'wallets');
  await site.cli('wechat', 'notices', '--retry', 'undone', '--yes');
  await delivered();
  assert.equal(await wallet(), FEN);

  // The other safe way needs no confirmation.
  await restore(at, '--collection', 'orders');
  assert.doesNotMatch(await restore(at), /repeats/);
  await site.cli('wechat', 'notices', '--retry', 'undone');
  await delivered();
  assert.equal(await wallet(), FEN);
});

test('a refund that a restore makes the app forget is named, and is not paid twice', async () => {
  const refund = (outRefundNo) => cloudPay('refund', { outTradeNo: 'credit', outRefundNo, totalFee: FEN, refundFee: 2000 });
  const sent = () => shop.outside.wechat.requests.filter(({ path }) => path.endsWith('/refunds')).length;
  const at = await backUp();
  assert.equal((await refund('refund-1')).resultCode, 'SUCCESS');
  assert.match(await restore(at), /refunds were requested after the moment.*: refund-1 \(credit: ¥20\.00\)\n/);
  assert.match((await refund('refund-2')).errCodeDes, /`refund-1` of 2000 fen .* was made.* restore/);
  assert.equal(sent(), 1);
  await cloudPay('queryRefund', { outRefundNo: 'refund-1' });
  assert.equal((await refund('refund-2')).resultCode, 'SUCCESS');
});

test('the notice of an open order that a restore removes is held, unless the app places the order again', async () => {
  const earlier = await order('earlier');
  const at = await backUp();
  const [lost, waiting] = [await order('missing'), await order('waiting'), await order('repeated')];
  await site.cli('policy', 'set', 'triggers=false');
  for (const payment of [earlier, waiting]) await notify(payment);
  const plan = await restore(at);
  assert.match(plan, /open orders were placed after the moment.*: \S+\/missing, \S+\/repeated, \S+\/waiting\n/);
  assert.match(plan, /notices arrived after the moment.*: \S+\/earlier\n/);
  await site.cli('policy', 'set', 'triggers=true');
  for (const payment of [lost, await order('repeated')]) await notify(payment);

  await retry(async () => assert.deepEqual((await notices()).map((one) => [one.out_trade_no, one.abandoned]), [['missing', true], ['waiting', true]]));
  assert.deepEqual([await wallet(), await site.findings(/pay_und/)], [3 * FEN, ['pay_undelivered']]);
  for (const { id, out_trade_no: _id, last_error: reason } of await notices()) {
    assert.match(reason, /restore .* may have removed the order/);
    await site.cli('db', 'insert', 'orders', JSON.stringify({ _id, paid: false }));
    await site.cli('wechat', 'notices', '--retry', id);
  }
  await delivered();
  assert.equal(await wallet(), 5 * FEN);
});

test('at the newest compatibility, a copy starts without outside calls', async () => {
  const at = await backUp();
  await site.cli('env', 'create', 'staging');
  for (const env of ['copy', 'staging']) {
    assert.match(await restore(at, '--as', env), /can refund real money again.*\n.*calls no merchant.*outside_calls=true/);
    assert.equal(await outsideCalls(env), 'false');
  }
  await site.cli('policy', 'set', 'outside_calls=true', '--env', 'copy');
  assert.match(await restore(at, '--as', 'copy'), /outside_calls=false --env copy/);
  assert.deepEqual([await outsideCalls('copy'), await outsideCalls('prod')], ['true', 'true']);
});

test('a timer that keeps running during a restore cancels no paid order', async () => {
  const source = `${PRELUDE}exports.main = () => db.collection('orders').where({ paid: false, overdue: true }).update({ data: { paid: 'cancelled' } });`;
  await site.cli('policy', 'set', 'triggers=false');
  await site.deploy({ cancel: { source, triggers: [{ name: 'overdue', type: 'timer', config: '* * * * * * *' }] } });
  const [payment] = [await order('overdue-paid'), await order('overdue-unpaid')];
  await site.cli('db', 'update', 'orders', '{"_id": {"$regex": "^overdue"}}', '{"$set": {"overdue": true}}', '--many');
  const at = await backUp();
  const states = async () => (await site.documents('orders')).filter(({ overdue }) => overdue).map(({ paid }) => paid);
  const settled = () => retry(async () => assert.deepEqual(await states(), [true, 'cancelled']));
  await notify(payment);
  await site.cli('policy', 'set', 'triggers=true');
  await settled();

  assert.match(await restore(at), /timers wait until/);
  await site.cli('policy', 'set', 'triggers=true');
  // The timer would have had three due times.
  await sleep(3000);
  assert.deepEqual(await states(), [false, false]);
  await site.cli('wechat', 'notices', '--retry', 'undone');
  await settled();
});

test('a dead letter runs again after a restore has undone its retry', async () => {
  const source = `${PRELUDE}exports.main = async () => {
    if (!(await db.collection('gifts').where({ _id: 'repaired' }).count()).total) throw new Error('not yet');
    await db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(1) } });
  };`;
  await site.cli('db', 'collection', 'create', 'gifts');
  await site.deploy({ give: { source, triggers: [{ name: 'give', type: 'change', collection: 'gifts', filter: { due: true }, retries: 1 }] } });
  await site.cli('db', 'insert', 'gifts', '{"due": true}');
  await until(async () => (await site.rows('fn', 'dead-letters')).length === 1);
  await site.cli('db', 'insert', 'gifts', '{"_id": "repaired"}');
  const [at, fen] = [await backUp(), await wallet()];
  await site.cli('fn', 'dead-letters', 'give', '--retry', 'all');
  assert.equal(await wallet(), fen + 1);
  await restore(at);
  await site.cli('fn', 'dead-letters', 'give', '--retry', 'all');
  assert.equal(await wallet(), fen + 1);
});
