// Payment notices that arrive during a load, and the check of their delivery.
'use strict';

const { randomBytes } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { Phones } = require('../busy-day/phones');
const { waitFor } = require('../endurance/shop');
const { progress } = require('./load');

/**
 * @typedef {import('./shop').GrownShop} Shop
 * @typedef {{number: string, amount: number, payment: Record<string, string>}} Order
 */

const NOTICES_PER_SECOND = 4;
/** How long WeChat Pay waits for the acknowledgement. */
const ACKNOWLEDGE_MS_MAX = 5000;
const DELIVERY_MS_MAX = 30_000;

/**
 * Places the orders before the load, so that the number of notices does not depend on which calls are admitted.
 * @param {Shop} shop
 * @param {number} seconds
 */
async function placeOrders(shop, seconds) {
  const phones = new Phones(shop.ports);
  /** @type {Order[]} */
  const orders = [];
  for (let n = 0; n < seconds * NOTICES_PER_SECOND; n++) {
    const event = { number: randomBytes(12).toString('hex'), amount: 100 + n };
    const payment = await waitFor('an order at WeChat Pay', async () => {
      const { body, message } = await phones.call({ name: 'checkout', user: shop.callers[n % shop.callers.length], event });
      if (!body?.includes('"paySign"')) throw new Error(message ?? String(body));
      return JSON.parse(body.toString()).result.payment;
    }, DELIVERY_MS_MAX);
    orders.push({ ...event, payment });
  }
  phones.close();
  return orders;
}

/**
 * Pays the orders at an even pace. Each notice is sent once, on a new connection.
 * @param {import('../endurance/customers').WeChat} wechat
 * @param {Order[]} orders
 */
function sendNotices({ pay }, orders) {
  return Promise.all(orders.map(async ({ number, amount, payment }, n) => {
    await sleep(1000 * n / NOTICES_PER_SECOND);
    const sentMs = Date.now();
    const sent = pay.send(pay.requestPayment(payment)).then((status) => (status < 300 ? '' : `HTTP ${status}`), (error) => String(error.cause ?? error));
    return { number, amount, sentMs, refusal: await Promise.race([sent, sleep(ACKNOWLEDGE_MS_MAX, 'no response in time')]) };
  }));
}

/**
 * @param {Shop} shop
 * @param {Awaited<ReturnType<typeof sendNotices>>} notices
 */
async function checkDelivery(shop, notices) {
  const refusals = notices.map(({ refusal }) => refusal).filter(Boolean);
  /** @type {number[]} */
  let delays = [];
  await waitFor('the delivery of all acknowledged notices', async () => {
    const receipts = new Map((await shop.find('receipts')).map((receipt) => [receipt._id, receipt]));
    const delivered = notices.filter(({ number, amount, refusal }) => !refusal && receipts.get(number)?.amount === amount);
    delays = delivered.map(({ number, sentMs }) => receipts.get(number).ms - sentMs);
    return delays.length + refusals.length === notices.length;
  }, DELIVERY_MS_MAX).catch((error) => {
    progress(`error: ${error.message}`);
    process.exitCode = 1;
  });
  const result = { sent: notices.length, refused: refusals.length, refusals: [...new Set(refusals)], delivered: delays.length, slowest_ms: Math.max(0, ...delays) };
  progress(`payment notices: ${JSON.stringify(result)}`);
  return result;
}

module.exports = { checkDelivery, placeOrders, sendNotices };
