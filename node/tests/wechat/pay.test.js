'use strict';
// `cloudPay` against the stand-in, from functions that use the real wx-server-sdk, on three nodes.

const test = require('node:test');
const assert = require('node:assert/strict');
const { nodes, run, status } = require('../js/own-cluster')({ portOffset: 750 });
const harness = require('../functions/harness');
const { APPID, RELAYS, setUp } = require('./fixture');

const { call, db, dev, eventually, rows } = harness;
/** Covers an election and the takeover of a call that was running on the dead node. */
const PATIENCE_MS = 90_000;

let wechat, cli, file, ann, mchId;

function setMerchant(changes) {
  const all = { ...wechat.pay.credentials, ...changes };
  return cli('pay', 'set', all.mchId, '--private-key-file', file('key.pem', all.privateKey), '--certificate-serial', all.certificateSerial,
    '--api-v3-key-file', file('v3', all.apiV3Key), '--public-key-file', file('pub.pem', all.publicKey), '--public-key-id', all.publicKeyId);
}

test.before(async () => {
  const fixture = await setUp(harness, []);
  ({ wechat, cli, file } = fixture);
  ({ mchId } = wechat.pay.credentials);
  ann = await fixture.signIn('o-ann');
  await Promise.all([setMerchant(), ...['notices', 'refusals'].map((name) => db().createCollection(name))]);
});
test.after(() => wechat.close());

let numbers = 0;
const newNumber = () => `no-${String(++numbers).padStart(6, '0')}`;
const cloudPay = (name, argument, relay = 'relay4') => call(relay, { method: `cloudPay.${name}`, argument: { subMchId: mchId, ...argument } }, { token: ann, node: dev.http[0] });
const order = (outTradeNo, changes, relay = 'relay4') => cloudPay('unifiedOrder', {
  body: '茶', outTradeNo, totalFee: 990, spbillCreateIp: '127.0.0.1', envId: dev.env, functionName: relay, ...changes,
}, relay);
const assertMembers = (actual, expected) => assert.deepEqual(actual, { ...actual, ...expected });
const received = async (outTradeNo, database = db()) => (await database.collection('notices').where({ 'event.outTradeNo': outTradeNo }).get()).data;
const undelivered = () => rows('auth', 'wechat', 'notices');
const soon = (check) => eventually(1, check, PATIENCE_MS);

/** Pays an order that its function refuses, and returns its number and its notice, which is not sent yet. */
async function payRefusedOrder() {
  const outTradeNo = newNumber();
  await db().collection('refusals').add({ outTradeNo });
  return { outTradeNo, notice: wechat.pay.requestPayment((await order(outTradeNo)).payment) };
}

for (const [relay, version] of Object.entries(RELAYS)) {
  test(`WX02: wx-server-sdk ${version}: an order is paid, notified and refunded`, async () => {
    const [outTradeNo, outRefundNo] = [newNumber(), newNumber()];
    const placed = await order(outTradeNo, { attach: 'table 4' }, relay);
    assertMembers(placed, { errCode: 0, returnCode: 'SUCCESS', returnMsg: 'OK', resultCode: 'SUCCESS', subMchId: mchId });
    assert.equal(placed.payment.package, `prepay_id=${placed.prepayId}`);
    assert.equal((await cloudPay('queryOrder', { outTradeNo }, relay)).tradeState, 'NOTPAY');

    const notice = wechat.pay.requestPayment(placed.payment);
    const transactionId = notice.resource.transaction_id;
    for (const node of dev.http) assert.equal(await wechat.pay.send({ ...notice, url: node + new URL(notice.url).pathname }), 204);
    await soon(async () => assert.equal((await received(outTradeNo)).length, 1));
    const paid = { returnCode: 'SUCCESS', resultCode: 'SUCCESS', outTradeNo, transactionId, totalFee: 990, cashFee: 990, subOpenid: 'o-ann' };
    assertMembers((await received(outTradeNo))[0].event, {
      ...paid, attach: 'table 4', timeEnd: '20260304050607', subAppid: APPID, userInfo: { appId: APPID, openId: 'o-ann' },
    });
    assertMembers(await cloudPay('queryOrder', { transactionId }, relay), { ...paid, tradeState: 'SUCCESS' });

    const refund = await cloudPay('refund', { outTradeNo, outRefundNo, totalFee: 990, refundFee: 500, functionName: relay }, relay);
    assertMembers(refund, { resultCode: 'SUCCESS', outRefundNo, transactionId, refundFee: 500 });
    assert.equal((await cloudPay('queryRefund', { outRefundNo }, relay)).refundStatus_0, 'PROCESSING');
    assert.equal(await wechat.pay.send(wechat.pay.completeRefund(outRefundNo)), 204);
    await soon(async () => {
      const refunds = (await received(outTradeNo)).filter(({ event }) => event.outRefundNo);
      assertMembers(refunds[0].event, { outRefundNo, refundId: refund.refundId, refundFee: 500, refundStatus: 'SUCCESS' });
    });
    await soon(() => assert.deepEqual(undelivered(), []));
    assert.equal((await received(outTradeNo)).length, 2);
  });
}

test('refusals are results with FAIL, and missing configuration is an error', async () => {
  const outTradeNo = newNumber();
  const failed = (errCodeDes) => ({ returnCode: 'SUCCESS', resultCode: 'FAIL', errCodeDes });
  assertMembers(await cloudPay('queryOrder', { outTradeNo }), failed('no such order'));
  await order(outTradeNo);
  assert.equal((await cloudPay('closeOrder', { outTradeNo })).resultCode, 'SUCCESS');
  assert.equal((await cloudPay('queryOrder', { outTradeNo })).tradeState, 'CLOSED');
  assertMembers(await order(outTradeNo), failed('the order number is in use'));
  assertMembers(await order(newNumber(), { totalFee: 19.9 * 100 }), {
    returnCode: 'FAIL', returnMsg: '`totalFee` must be a positive whole number of fen, not `1989.9999999999998`',
  });
  assert.match((await cloudPay('queryRefund', { outTradeNo })).returnMsg, /`outRefundNo` is required/);
  assert.match((await cloudPay('downloadBill', {})).message, /`cloudPay.downloadBill` is not supported/);
  assert.match((await order(newNumber(), { subMchId: '7' })).message, /yunbase auth wechat pay set 7/);

  assert.match((await order(newNumber(), { envId: 'cloud1-old' })).message, /yunbase env alias add cloud1-old/);
  await harness.cliAside('env', 'alias', 'add', 'cloud1-old', '--env', dev.env);
  await soon(async () => assert.equal((await order(newNumber(), { envId: 'cloud1-old' })).resultCode, 'SUCCESS'));
});

test('both sides verify signatures', async (t) => {
  t.after(() => setMerchant());
  wechat.pay.forgeResponses = true;
  const forged = await order(newNumber());
  wechat.pay.forgeResponses = false;
  assert.match(forged.message, /signature does not match/);
  await setMerchant({ certificateSerial: 'AB12' });
  assertMembers(await order(newNumber()), { returnCode: 'FAIL', returnMsg: 'the signature is invalid' });
});

test('forged notices are refused, and the genuine one survives a second order with its number', async () => {
  const outTradeNo = newNumber();
  const notice = wechat.pay.requestPayment((await order(outTradeNo)).payment);
  assert.equal((await order(outTradeNo, { totalFee: 5 })).resultCode, 'FAIL');
  const changed = (members) => ({ ...notice, resource: { ...notice.resource, ...members } });
  for (const forgery of [
    [notice, { foreignKey: true }], [notice, { apiV3Key: 'x'.repeat(32) }], [notice, { ageS: 600 }],
    [changed({ amount: { total: 1 } })], [changed({ mchid: '7' })], [changed({ appid: 'wx3' })], [changed({ out_trade_no: 'unknown' })],
  ]) assert.equal(await wechat.pay.send(...forgery), 401);
  assert.deepEqual([undelivered(), await received(outTradeNo)], [[], []]);
  assert.equal(await wechat.pay.send(notice), 204);
  await soon(async () => assert.equal((await received(outTradeNo))[0].event.totalFee, 990));
});

test('operators list, retry and discard a notice that its function refuses', async () => {
  const { outTradeNo, notice } = await payRefusedOrder();
  await wechat.pay.send(notice);
  await soon(async () => assert.ok((await received(outTradeNo)).length >= 2));
  const [listed] = undelivered();
  assertMembers(listed, { out_trade_no: outTradeNo, amount: 990, function: 'relay4' });
  assert.match(listed.last_error, /did not return \{errcode: 0\} but .*not now/);
  await cli('notices', '--retry', listed.id);
  await cli('notices', '--discard', listed.id);
  await wechat.pay.send(notice);
  assert.deepEqual(undelivered(), []);
  await assert.rejects(cli('notices', '--retry', listed.id), { code: 4 });
});

test('credentials are checked, never shown, and removable', async () => {
  await assert.rejects(setMerchant({ mchId: '8', apiV3Key: 'short' }), { code: 2, stderr: /it must have 32/ });
  await setMerchant({ mchId: '8' });
  const [shown, second] = rows('auth', 'wechat', 'pay', 'show');
  assert.deepEqual(Object.keys(shown), ['mch_id', 'certificate_serial', 'public_key_id', 'base_url', 'notify_url', 'updated']);
  assert.deepEqual([shown.mch_id, second.mch_id], [mchId, '8']);
  assert.match((await order(newNumber(), { subMchId: '' })).returnMsg, /has 2 merchants/);
  await cli('pay', 'remove', '8');
  await assert.rejects(cli('pay', 'remove', '8'), { code: 4 });
});

test('a notice that the leader acknowledged just before its death is delivered by the next one', async () => {
  const { outTradeNo, notice } = await payRefusedOrder();
  const { leader } = status().groups.find(({ environments }) => environments.includes(dev.env));
  const victim = nodes().find(({ id }) => id === leader);
  const survivor = nodes().find(({ id }) => id !== leader);
  assert.equal(await wechat.pay.send({ ...notice, url: `http://${victim.http}${new URL(notice.url).pathname}` }), 204);
  process.kill(victim.pid, 'SIGKILL');

  const database = harness.sdk.init(harness.options({ serviceUrl: `http://${survivor.http}/admin` })).database();
  const refusal = database.collection('refusals').where({ outTradeNo });
  await soon(async () => {
    await refusal.remove();
    assert.equal((await refusal.count()).total, 0);
  });
  await soon(async () => assert.ok((await received(outTradeNo, database)).some(({ accepted }) => accepted)));
  run('restart-node', String(victim.id));
  await soon(() => assert.deepEqual(undelivered(), []));
});
