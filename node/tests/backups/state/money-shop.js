'use strict';
// A shop for the tests of payments when data goes back. Its callback `paid` marks an order and credits a wallet.

const assert = require('node:assert/strict');
const { before } = require('node:test');
const { until } = require('../../lib/wait');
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

/**
 * Opens the shop before the tests of a file.
 * @param {number} port
 * @param {Record<string, any>} [functions] Further ones to deploy.
 * @param {string[]} [policy] Their settings.
 */
function moneyShop(port, functions = {}, policy = []) {
  const shop = new Shop(Shop.site(port));
  const { site } = shop;
  let token = '';

  before(async () => {
    await site.bootstrap();
    shop.outside = await startOutside();
    shop.outside.wechat.pay.refundIntervalMs = 0;
    for (const name of ['orders', 'wallets', 'bookings', 'refunds', 'goods']) await site.cli('db', 'collection', 'create', name);
    await site.cli('db', 'insert', 'wallets', '{"_id": "ann", "fen": 0}');
    await Promise.all([shop.connectWechat(), site.deploy({ checkout: { source: CHECKOUT }, paid: { source: PAID }, ...functions })]);
    await site.cli('policy', 'set', 'callers.paid=@wechat', ...policy);
    token = (await shop.signIn('o-ann')).access_token;
  });

  /** @type {(method: string, request: object, headers?: Record<string, string>) => Promise<any>} */
  const cloudPay = (method, request, headers) => shop.request('/v1/functions/checkout', { method, request }, token, headers);
  const notices = () => site.rows('wechat', 'notices');
  const delivered = () => until(async () => (await notices()).length === 0);
  return {
    site,
    cloudPay,
    notices,
    delivered,
    /** @type {(outTradeNo: string, functionName?: string) => Promise<Record<string, string>>} */
    order: async (outTradeNo, functionName) => (await cloudPay('unifiedOrder', { body: 'credit', outTradeNo, totalFee: FEN, functionName })).payment,
    /** @type {(outRefundNo: string, more?: object, headers?: Record<string, string>) => Promise<any>} */
    refund: (outRefundNo, more, headers) => cloudPay('refund', { outTradeNo: 'credit', outRefundNo, totalFee: FEN, refundFee: 2000, ...more }, headers),
    /** How many requests for refunds WeChat Pay has received. */
    sent: () => shop.outside.wechat.requests.filter(({ path }) => path.endsWith('/refunds')).length,
    /** @param {Record<string, string>} payment */
    async notify(payment) {
      const { pay } = shop.outside.wechat;
      assert.equal(await pay.send(pay.requestPayment(payment)), 204);
    },
    wallet: async () => (await site.documents('wallets'))[0].fen,
    backUp: async () => (await site.value('backup', 'create')).from,
    /** Returns the plan. @param {string} at @param {string[]} words */
    async restore(at, ...words) {
      const { status, stderr } = await site.attempt(['backup', 'restore', '--at', at, ...words, '--yes']);
      assert.equal(status, 0, stderr);
      return stderr;
    },
    async deliverUndone() {
      await site.cli('wechat', 'notices', '--retry', 'undone');
      await delivered();
    },
  };
}

module.exports = { FEN, moneyShop };
