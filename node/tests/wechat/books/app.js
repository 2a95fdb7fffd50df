'use strict';
// The shop's functions. None of them is safe to repeat, and none uses a transaction.

const FEN = 900;

const MARK = "const { stats } = await db.collection('orders').where({ _id: outTradeNo }).update({ data: { paid: true, paidAt: db.serverDate() } });";
const CREDIT = "await db.collection('wallets').doc('ann').update({ data: { fen: _.inc(totalFee), ['by.' + outTradeNo]: _.inc(totalFee) } });";
/** The two writes of each kind of callback. @type {Record<string, string[]>} */
const CALLBACKS = {
  marksFirst: [MARK, `if (stats.updated) ${CREDIT}`],
  creditsFirst: [CREDIT, MARK],
  nested: [MARK, "if (stats.updated) await cloud.callFunction({ name: 'credit', data: { outTradeNo, totalFee } });"],
};

/**
 * @param {string} callback A key of `CALLBACKS`.
 * @returns {Record<string, {main: string, triggers?: object[]}>}
 */
const functionsOf = (callback) => ({
  checkout: {
    main: `async ({ cart }) => {
      const outTradeNo = 'order-' + cart + '-' + require('node:crypto').randomBytes(4).toString('hex');
      await step('checkout.begin');
      await db.collection('orders').add({ data: { _id: outTradeNo, cart, paid: false } });
      await step('checkout.stored');
      const { payment } = await cloud.cloudPay.unifiedOrder({ body: 'credit', outTradeNo, totalFee: ${FEN}, functionName: 'paid' });
      await step('checkout.end');
      return { payment };
    }`,
  },
  paid: {
    main: `async ({ outTradeNo, totalFee }) => {
      await step('paid.begin');
      ${CALLBACKS[callback].join("\nawait step('paid.middle');\n")}
      await step('paid.end');
      return { errcode: 0 };
    }`,
  },
  credit: { main: `async ({ outTradeNo, totalFee }) => { ${CREDIT} }` },
  points: {
    triggers: [{ name: 'paid', type: 'change', collection: 'orders', kinds: ['update'], filter: { paid: true } }],
    main: `async ({ Before, DocumentId }) => {
      if (Before.paid) return;
      await step('points.begin');
      await db.collection('points').doc('ann').update({ data: { ['by.' + DocumentId]: _.inc(1) } });
      await step('points.end');
    }`,
  },
  refund: {
    main: `async ({ outTradeNo, query }) => {
      if (query) return cloud.cloudPay.queryRefund({ outRefundNo: query });
      if ((await db.collection('refunds').where({ outTradeNo }).count()).total) return { resultCode: 'SUCCESS' };
      const outRefundNo = require('node:crypto').randomBytes(16).toString('hex');
      await step('refund.begin');
      const result = await cloud.cloudPay.refund({ outTradeNo, outRefundNo, totalFee: ${FEN}, refundFee: ${FEN / 3} });
      await step('refund.sent');
      if (result.resultCode === 'SUCCESS') await db.collection('refunds').add({ data: { outTradeNo, outRefundNo } });
      await step('refund.end');
      return result;
    }`,
  },
  // The test tells it which carts are overdue, and from which due time, so that no order depends on the machine's speed.
  cancel: {
    triggers: [{ name: 'overdue', type: 'timer', config: '* * * * * * *' }],
    main: `async ({ Time }) => {
      const overdue = await step('clock');
      if (!overdue || Date.parse(Time) < overdue.since) return;
      await step('cancel.begin');
      await db.collection('orders').where({ paid: false, cart: _.lte(overdue.cart) }).update({ data: { cancelled: true } });
      await db.collection('sweeps').add({ data: { time: Time } });
      await step('cancel.end');
    }`,
  },
});

module.exports = { FEN, functionsOf };
