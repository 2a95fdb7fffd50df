'use strict';
// Money does not go back with a restore or an undo. The tests run in order on one shop, whose callback credits a wallet.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { retry, until } = require('../../lib/wait');
const { startOutside } = require('./outside');
const { PRELUDE, Shop } = require('./shop');

const FEN = 5000;
const CHECKOUT = `${PRELUDE}exports.main = async ({ method, request }) => {
  if (method === 'unifiedOrder') await db.collection('orders').doc(request.outTradeNo).set({ data: { paid: false } });
  const result = await cloud.cloudPay[method](method === 'refund' ? request : { functionName: 'paid', ...request });
  if (request.crashes) process.exit(1);
  if (result.refundId) await db.collection('refunds').add({ data: { number: result.outRefundNo } });
  return result;
};`;
const PAID = `${PRELUDE}exports.main = async ({ outTradeNo, totalFee }) => {
  const { stats } = await db.collection('orders').where({ _id: outTradeNo, paid: false }).update({ data: { paid: true } });
  if (stats.updated) await db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(totalFee) } });
  return { errcode: 0 };
};`;
/** Settles an open booking, and then does what the number of its order says. */
const SETTLED = `${PRELUDE}exports.main = async ({ outTradeNo, totalFee }) => {
  await db.collection('bookings').where({ _id: outTradeNo, state: 'open' }).update({ data: { state: 'paid' } });
  while (outTradeNo === 'parked' && !(await db.collection('goods').where({ _id: 'go' }).count()).total) await new Promise((resolve) => setTimeout(resolve, 50));
  if (/^(nested|parked|crashed)/.test(outTradeNo)) await cloud.callFunction({ name: 'credit', data: { totalFee } });
  if (outTradeNo === 'crashed') process.exit(1);
  return { errcode: 0 };
};`;
const CREDIT = `${PRELUDE}exports.main = ({ totalFee = 1 }) => db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(totalFee) } });`;
const FUNCTIONS = {
  checkout: { source: CHECKOUT },
  paid: { source: PAID },
  settled: { source: SETTLED, timeout: 60 },
  credit: { source: CREDIT, triggers: [{ name: 'bonus', type: 'change', collection: 'bookings', filter: { _id: 'triggered', state: 'paid' } }] },
};

const shop = new Shop(Shop.site(26800));
const { site } = shop;
let ann;

const cloudPay = (method, request) => shop.request('/v1/functions/checkout', { method, request }, ann.access_token);
const order = async (outTradeNo, functionName) => (await cloudPay('unifiedOrder', { body: 'credit', outTradeNo, totalFee: FEN, functionName })).payment;
const refund = (outRefundNo, more) => cloudPay('refund', { outTradeNo: 'credit', outRefundNo, totalFee: FEN, refundFee: 2000, ...more });
const sent = () => shop.outside.wechat.requests.filter(({ path }) => path.endsWith('/refunds')).length;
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

async function deliverUndone() {
  await site.cli('wechat', 'notices', '--retry', 'undone');
  await delivered();
}

/** Opens a booking, and returns a function that pays for it and waits for the callback. */
async function book(number) {
  await site.cli('db', 'insert', 'bookings', JSON.stringify({ _id: number, state: 'open' }));
  const payment = await order(number, 'settled');
  return (ends = delivered) => notify(payment).then(ends);
}

const stateOf = async (number) => (await site.documents('bookings')).find(({ _id }) => _id === number).state;
/** The command that undoes the newest operation of a collection. */
const undoOf = async (collection) => ['db', 'undo', collection, '--operation', (await site.rows('db', 'history', collection))[0].operation, '--triggers', 'skip', '--yes'];

/** Waits until the only notice is held for inspection, and discards it. */
async function discardHeld(reason) {
  await retry(async () => assert.deepEqual((await notices()).map(({ abandoned }) => abandoned), [true]));
  const [{ id, last_error: error }] = await notices();
  assert.match(error, reason);
  await site.refuses(['wechat', 'notices', '--retry', 'undone'], 4, /no notice is held because of a restore/);
  await site.cli('wechat', 'notices', '--discard', id);
}

before(async () => {
  await site.bootstrap();
  shop.outside = await startOutside();
  shop.outside.wechat.pay.refundIntervalMs = 0;
  for (const name of ['orders', 'wallets', 'bookings', 'refunds', 'goods']) await site.cli('db', 'collection', 'create', name);
  await site.cli('db', 'insert', 'wallets', '{"_id": "ann", "fen": 0}');
  await Promise.all([shop.connectWechat(), site.deploy(FUNCTIONS)]);
  await site.cli('policy', 'set', 'callers.paid=@wechat', 'callers.settled=@wechat', 'callers.credit=settled');
  ann = await shop.signIn('o-ann');
});

test('the restore of one collection is refused if a callback has written to it and to another', async () => {
  const payment = await order('credit');
  const at = await backUp();
  await notify(payment);
  await delivered();
  const refused = (collection, reason) => site.refuses(['backup', 'restore', '--at', at, '--collection', collection, '--yes'], 6, reason);
  for (const collection of ['orders', 'wallets']) await refused(collection, /payment notices \(1: \S+credit\) would lose only a part.*whole environment.*a copy/);
  assert.doesNotMatch(await restore(at, '--collection', 'goods'), /notices/);
  assert.deepEqual([await notices(), await wallet()], [[], FEN]);
  // Its history now begins after the payment.
  await refused('goods', /may have written both to this collection and to others/);

  const later = await backUp();
  await restore(at);
  // The writes of the held notice return with the later moment.
  await restore(later);
  assert.deepEqual([await notices(), await wallet()], [[], FEN]);
  await restore(at);
  await deliverUndone();
  assert.equal(await wallet(), FEN);
});

test('a refund that a restore makes the app forget is named, and is not paid twice', async () => {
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

test('a copy starts without outside calls', async () => {
  const at = await backUp();
  await site.cli('env', 'create', 'staging');
  for (const env of ['copy', 'staging']) {
    assert.match(await restore(at, '--as', env), /does not know the payments and refunds.*\n.*calls no merchant.*outside_calls=true/);
    assert.equal(await outsideCalls(env), 'false');
  }
  await site.cli('policy', 'set', 'outside_calls=true', '--env', 'copy');
  assert.match(await restore(at, '--as', 'copy'), /outside_calls=false --env copy/);
  assert.deepEqual([await outsideCalls('copy'), await outsideCalls('prod')], ['true', 'true']);
});

test('a copy does not repeat a refund that only its original knows', async () => {
  const lost = { outTradeNo: 'earlier', refundFee: 1000 };
  assert.equal((await refund('only-original', lost)).resultCode, 'SUCCESS');
  const inCopy = (method, request) => site.value('fn', 'invoke', 'checkout', '--env', 'copy', '-d', JSON.stringify({ method, request }));
  const again = (outTradeNo, outRefundNo) => inCopy('refund', { ...lost, outTradeNo, outRefundNo, totalFee: FEN });
  const before = sent();
  assert.match(JSON.stringify(await again('earlier', 'again')), /was not sent, because the order already has a refund/);
  assert.equal(sent(), before);
  await again('repeated', 'first-of-its-order');
  await inCopy('queryRefund', { outRefundNo: 'only-original' });
  await again('earlier', 'further');
  assert.equal(sent(), before + 2);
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

test('a refund whose record is undone is not paid again under a new number', async () => {
  const third = { outTradeNo: 'waiting', refundFee: 1500 };
  await refund('undone-1', third);
  await site.cli(...await undoOf('refunds'), '--remove-inserted');
  const before = sent();
  assert.match((await refund('undone-2', third)).errCodeDes, /`undone-1` of 1500 fen .* was made.* undo/);
  assert.equal(sent(), before);
});

test('a refund whose call crashes before it is stored is not paid again under a new number', async () => {
  const request = { outTradeNo: 'missing', totalFee: FEN, refundFee: 1500 };
  const crashing = { method: 'refund', request: { ...request, outRefundNo: 'crashed-1', crashes: true } };
  const before = sent();
  await assert.rejects(shop.request('/v1/functions/checkout', crashing, ann.access_token, { 'idempotency-key': 'crashing' }));
  assert.match((await refund('crashed-2', request)).errCodeDes, /`crashed-1` of 1500 fen .* was made/);
  assert.equal(sent(), before + 1);
  await cloudPay('queryRefund', { outRefundNo: 'crashed-1' });
  assert.equal((await refund('crashed-2', request)).resultCode, 'SUCCESS');
});

test('an order that was paid while it was removed is credited once after the undo', async () => {
  const [payment, fen] = [await order('removed'), await wallet()];
  await site.cli('db', 'delete', 'orders', '{"_id": "removed"}');
  await notify(payment);
  await delivered();
  assert.equal((await site.value(...await undoOf('orders'))).held_notices, 1);
  await deliverUndone();
  assert.equal(await wallet(), fen + FEN);
});

test('an undo holds a notice that matched no booking, or whose write it reverts', async () => {
  const pay = await book('closed');
  await site.cli('db', 'update', 'bookings', '{}', '{"$set": {"state": "closed"}}', '--many');
  const since = new Date().toISOString();
  await pay();
  await site.cli(...await undoOf('bookings'));
  await deliverUndone();
  assert.equal(await stateOf('closed'), 'paid');

  await site.cli('db', 'undo', 'bookings', '--origin', 'function:settled', '--since', since, '--triggers', 'skip', '--yes');
  assert.equal(await stateOf('closed'), 'open');
  await site.refuses(await undoOf('bookings'), 6, /would get back the writes/);
  await deliverUndone();
  assert.equal(await stateOf('closed'), 'paid');
});

test('an undo counts the writes of nested calls and triggers', async () => {
  for (const [number, credit] of [['nested', FEN], ['triggered', 1]]) {
    const fen = await wallet();
    await (await book(number))();
    await until(async () => await wallet() === fen + credit);
    for (const collection of ['bookings', 'wallets']) {
      await site.refuses(await undoOf(collection), 6, new RegExp(`${number}\\) would lose only a part.*whole environment`));
    }
  }
  const pay = await book('nested-removed');
  await site.cli('db', 'delete', 'bookings', '{"_id": "nested-removed"}');
  await pay();
  await site.refuses(await undoOf('bookings'), 6, /while their orders were changed or removed/);
  assert.deepEqual(await notices(), []);
});

test('a callback that crashes after a write is held, not repeated', async () => {
  const fen = await wallet();
  await (await book('crashed'))(() => discardHeld(/interrupted after it had an effect/));
  assert.equal(await wallet(), fen + FEN);
});

test('a notice is held for inspection if the restored moment lies between its writes', async () => {
  await (await book('parked'))(() => until(async () => await stateOf('parked') === 'paid'));
  const at = await backUp();
  await site.cli('db', 'insert', 'goods', '{"_id": "go"}');
  await delivered();
  await restore(at);
  await discardHeld(/only a part of what its function wrote/);
});
