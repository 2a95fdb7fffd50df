'use strict';
// An undo, a crash or a restore amid a callback neither loses nor repeats a payment or a refund. The tests run in order on one shop.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { succeed, write } = require('../../lib/programs');
const { retry, until } = require('../../lib/wait');
const { FEN, moneyShop } = require('./money-shop');
const { PRELUDE } = require('./shop');

/** Settles an open booking, and then does what the number of its order says. */
const SETTLED = `${PRELUDE}exports.main = async ({ outTradeNo, totalFee }) => {
  await db.collection('bookings').where({ _id: Number(outTradeNo.split('-id')[1]) || outTradeNo, state: 'open' }).update({ data: { state: 'paid' } });
  while (outTradeNo.startsWith('parked') && !(await db.collection('goods').where({ _id: outTradeNo }).count()).total) await new Promise((resolve) => setTimeout(resolve, 50));
  if (/^(nested|parked|crashed)/.test(outTradeNo)) await cloud.callFunction({ name: 'credit', data: { totalFee } });
  if (outTradeNo === 'crashed') process.exit(1);
  return { errcode: 0 };
};`;
/** Reads a booking whose `_id` has nothing in common with its event, and skips one that is paid. */
const CAREFUL = `${PRELUDE}exports.main = async ({ totalFee }) => {
  const booking = db.collection('bookings').doc('seat');
  if ((await booking.get()).data.state === 'paid') return { errcode: 0 };
  await booking.update({ data: { state: 'paid' } });
  await db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(totalFee) } });
  return { errcode: 0 };
};`;
const CREDIT = `${PRELUDE}exports.main = ({ totalFee = 1 }) => db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(totalFee) } });`;
/** Fails before its write, and so is retried, until there is a certain document. */
const LATE = `${PRELUDE}exports.main = async () => {
  if (!(await db.collection('goods').where({ _id: 'ready' }).count()).total) throw new Error('not yet');
  await db.collection('wallets').doc('ann').update({ data: { fen: db.command.inc(1) } });
};`;
/** Has `checkout` make its request, and may crash afterwards. */
const OUTER = `${PRELUDE}exports.main = async ({ data, crashes }) => {
  const { result } = await cloud.callFunction({ name: 'checkout', data });
  if (crashes) process.exit(1);
  return result;
};`;
/** An HTTP function that refunds, itself or through `checkout`, and may fail afterwards. Its process survives that. */
const SERVER = `${PRELUDE}require('http').createServer(async (incoming, response) => {
  const { request, isNested, fails } = await require('stream/consumers').json(incoming);
  const result = await (isNested ? cloud.callFunction({ name: 'checkout', data: { method: 'refund', request } }) : cloud.cloudPay.refund(request));
  response.writeHead(fails ? 500 : 200).end(JSON.stringify(result));
}).listen(process.env.PORT || 9000);`;
const FUNCTIONS = {
  outer: { source: OUTER },
  late: { source: LATE, triggers: [{ name: 'late', type: 'change', collection: 'bookings', filter: { _id: 'waiting', state: 'paid' }, retries: 100 }] },
  careful: { source: CAREFUL },
  settled: { source: SETTLED, timeout: 60 },
  credit: { source: CREDIT, triggers: [{ name: 'bonus', type: 'change', collection: 'bookings', filter: { _id: { $in: ['triggered', 'triggered-missed'] }, state: 'paid' } }] },
};

const { site, cloudPay, order, refund, sent, notify, notices, delivered, deliverUndone, wallet, backUp, restore }
  = moneyShop(26640, FUNCTIONS, ['callers.careful=@wechat', 'callers.settled=@wechat', 'callers.credit=settled']);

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

test('a refund whose record is undone is not paid again under a new number', async () => {
  await notify(await order('credit'));
  await delivered();
  await refund('undone-1');
  await site.cli(...await undoOf('refunds'), '--remove-inserted');
  const before = sent();
  assert.match((await refund('undone-2')).errCodeDes, /`undone-1` of 2000 fen .* was made.* undo/);
  assert.equal(sent(), before);
});

test('a refund whose call crashes before it is stored is not paid again under a new number', async () => {
  const [request, before] = [{ refundFee: 1500 }, sent()];
  await assert.rejects(refund('crashed-1', { ...request, crashes: true }, { 'idempotency-key': 'crashing' }));
  assert.match((await refund('crashed-2', request)).errCodeDes, /`crashed-1` of 1500 fen .* was made/);
  assert.equal(sent(), before + 1);
  await cloudPay('queryRefund', { outRefundNo: 'crashed-1' });
  assert.equal((await refund('crashed-2', request)).resultCode, 'SUCCESS');
});

test('nor is that of a call without a key, of its nested call, or of an HTTP function', async () => {
  await notify(await order('unkeyed'));
  await delivered();
  const before = sent();
  const request = (outRefundNo, refundFee) => ({ outTradeNo: 'unkeyed', outRefundNo, totalFee: FEN, refundFee });
  const nested = (outRefundNo, crashes) => site.attempt(['fn', 'invoke', 'outer', '-d', JSON.stringify({ data: { method: 'refund', request: request(outRefundNo, 200) }, crashes })]);
  await assert.rejects(cloudPay('refund', { ...request('unkeyed-1', 100), crashes: true }));
  assert.match((await cloudPay('refund', request('unkeyed-2', 100))).errCodeDes, /`unkeyed-1` of 100 fen .* was made/);
  // A call that has returned keeps no further refund from being sent.
  assert.equal((await nested('nested-1', false)).status, 0);
  assert.notEqual((await nested('nested-2', true)).status, 0);
  assert.match((await nested('nested-3', false)).stdout, /`nested-2` of 200 fen .* was made/);
  assert.equal(sent(), before + 3);

  write('server/scf_bootstrap', '#!/bin/sh\nexec node app.js\n');
  await site.cli('fn', 'deploy', path.dirname(write('server/app.js', SERVER)));
  const served = (outRefundNo, refundFee, more) => site.attempt(['fn', 'invoke', 'server', '-d', JSON.stringify({ request: request(outRefundNo, refundFee), ...more })]);
  for (const [name, fen, isNested] of [['served', 300, false], ['relayed', 400, true]]) {
    const earlier = sent();
    const failed = await served(`${name}-1`, fen, { isNested, fails: true });
    assert.deepEqual([failed.status !== 0, sent()], [true, earlier + 1], failed.stderr);
    assert.match((await served(`${name}-2`, fen, { isNested })).stdout, new RegExp(`${name}-1. of ${fen} fen .* was made.*HTTP function.*; query the`));
    assert.equal(sent(), earlier + 1);
    await cloudPay('queryRefund', { outRefundNo: `${name}-1` });
    await served(`${name}-2`, fen, { isNested });
    assert.equal(sent(), earlier + 2);
  }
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
  await site.refuses(await undoOf('bookings'), 6, /while their orders were changed or removed.*--filter '\{"_id":\{"\$nin":\["nested-removed"\]\}\}'.*whole environment/);
  assert.deepEqual(await notices(), []);
});

test('an undo is refused if a callback or its trigger has missed a document that has no number of the payment', async () => {
  const refuses = (undo, number) => site.refuses(undo, 6, new RegExp(`\\(1: \\S+/${number}\\) .* documents that their functions looked for`));
  const payment = await order('nested-id7', 'settled');
  await site.cli('db', 'insert', 'bookings', '{"_id": 7, "state": "open"}');
  await site.cli('db', 'delete', 'bookings', '{"_id": 7}');
  await notify(payment);
  await delivered();
  await refuses(await undoOf('bookings'), 'nested-id7');

  for (const number of ['nested-missed', 'triggered-missed']) {
    const [pay, fen] = [await book(number), await wallet()];
    await site.cli('db', 'delete', 'wallets', '{"_id": "ann"}');
    const undo = await undoOf('wallets');
    await pay();
    await retry(() => refuses([...undo, '--dry-run'], number));
    await refuses(undo, number);
    await site.cli('db', 'insert', 'wallets', JSON.stringify({ _id: 'ann', fen }));
  }
});

test('an undo holds a notice whose callback has read the mistake and skipped its work', async () => {
  await site.cli('db', 'insert', 'bookings', '{"_id": "seat", "state": "open"}');
  const [payment, fen] = [await order('skipped', 'careful'), await wallet()];
  await site.cli('db', 'update', 'bookings', '{"_id": "seat"}', '{"$set": {"state": "paid"}}');
  await notify(payment);
  await delivered();
  assert.equal((await site.value(...await undoOf('bookings'))).held_notices, 1);
  await deliverUndone();
  assert.deepEqual([await stateOf('seat'), await wallet()], ['paid', fen + FEN]);
});

test('an undo is not decided while a callback runs', async () => {
  for (const _id of [8, 9]) await site.cli('db', 'insert', 'bookings', JSON.stringify({ _id, state: 'open' }));
  const [payment, undos] = [await order('parked-id9', 'settled'), []];
  for (const _id of [8, 9]) {
    await site.cli('db', 'delete', 'bookings', JSON.stringify({ _id }));
    undos.push(await undoOf('bookings'));
  }
  await notify(payment);
  await retry(() => site.refuses([...undos[1], '--dry-run'], 6, /parked-id9\) have functions or triggers that are running/));
  await site.cli('db', 'insert', 'goods', '{"_id": "parked-id9"}');
  await delivered();
  await site.refuses(undos[1], 6, /parked-id9\) .* documents that their functions looked for/);
  await site.cli(...undos[0]);
  assert.deepEqual([await stateOf(8), await notices()], ['open', []]);
});

test('an undo waits for a trigger that has yet to handle the write of a notice', async () => {
  const fen = await wallet();
  await (await book('waiting'))();
  const undo = await undoOf('bookings');
  await site.refuses(undo, 6, /triggers that are running or waiting/);
  await site.cli('db', 'insert', 'goods', '{"_id": "ready"}');
  await until(async () => await wallet() === fen + 1);
  await site.refuses(undo, 6, /would lose only a part/);
});

test('a callback that crashes after a write is held, not repeated', async () => {
  const fen = await wallet();
  await (await book('crashed'))(() => discardHeld(/interrupted after it had an effect/));
  assert.equal(await wallet(), fen + FEN);
});

test('a notice is held for inspection if the restored moment lies between its writes', async () => {
  await (await book('parked'))(() => until(async () => await stateOf('parked') === 'paid'));
  const at = await backUp();
  await site.cli('db', 'insert', 'goods', '{"_id": "parked"}');
  await delivered();
  await restore(at);
  await discardHeld(/only a part of what its function wrote/);
});

test('a callback that was cut off is listed in no copy, and is delivered again once its write is undone', async () => {
  const [fen, node] = [await wallet(), site.nodes[0]];
  const listedIn = async () => JSON.parse((await site.attempt(['doctor', '-o', 'json'])).stdout).filter(({ check }) => check === 'calls_cut_off').map((one) => one.env);
  await (await book('parked-killed'))(() => until(async () => await stateOf('parked-killed') === 'paid'));
  await node.server.kill();
  await site.restart(node);
  await retry(async () => assert.match((await notices())[0].last_error, /interrupted after it had an effect/));
  await restore(await backUp(), '--as', 'copy');
  assert.deepEqual(await listedIn(), ['prod']);

  assert.equal((await site.value(...await undoOf('bookings'))).held_notices, 1);
  assert.match((await notices())[0].last_error, /an undo has taken back what its function wrote/);
  assert.deepEqual(await listedIn(), []);
  await site.cli('db', 'insert', 'goods', '{"_id": "parked-killed"}');
  await deliverUndone();
  assert.deepEqual([await stateOf('parked-killed'), await wallet()], ['paid', fen + FEN]);
});

test('a restore in place is refused once the notice of a later payment has expired', async () => {
  const [earlier, at, node] = [await order('expired-earlier'), await backUp(), site.nodes[0]];
  for (const payment of [earlier, await order('expired')]) await notify(payment);
  await delivered();
  const library = (await succeed('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD'])).trim();
  const later = { LD_PRELOAD: library, FAKETIME: '+8d', DONT_FAKE_MONOTONIC: '1' };
  await node.server.kill();
  // Without this file, the node trusts its clock and does not delay expiry.
  fs.rmSync(path.join(node.data, 'retention-clock'));
  await site.restart(node, later);
  Object.assign(site.variables, later);
  await retry(() => site.refuses(['backup', 'restore', '--at', at, '--dry-run'], 6, /notices have expired .*\(2, such as `\S+\/expired`\); restore a copy/));
  await restore(at, '--as', 'earlier');
});
