'use strict';
// Compares the shop's books with what has happened at WeChat Pay.

const assert = require('node:assert/strict');
const { until } = require('../../lib/wait');
const { read } = require('../../backups/state/table');
const { FEN } = require('./app');
const { POLL, cartOf } = require('./owner');

/** @typedef {import('./store').Store} Store */

/** @type {<T>(values: T[]) => T[]} */
const repeated = (values) => values.filter((value, at) => values.indexOf(value) < at);

/**
 * The refunds that WeChat Pay has been asked for. It makes up to three of an order, because each is for a third.
 * @param {Store} store
 * @returns {{outRefundNo: string, outTradeNo: string}[]}
 */
function refundsOf({ outside }) {
  const requests = outside.wechat.requests.filter(({ method, path }) => method === 'POST' && path.endsWith('/refunds')).map(({ body }) => JSON.parse(String(body)));
  return [...new Map(requests.map((request) => [request.out_refund_no, { outRefundNo: request.out_refund_no, outTradeNo: request.out_trade_no }])).values()];
}

/**
 * Lists what is wrong for good, and what a delivery or a trigger may still put right.
 * @param {Store} store
 */
async function findErrors(store) {
  const { site, owner, payments } = store;
  // The lists come first, so that what has left them is in the documents.
  const [notices, letters] = await Promise.all([owner.notices(), store.rpc('DeadLetters/ListDeadLetters', { env: site.env })]);
  const [orders, [wallet], [points], sweeps] = await Promise.all(['orders', 'wallets', 'points', 'sweeps'].map((name) => read(store, name)));
  const wrong = [
    ...repeated(orders.map(({ _id }) => cartOf(_id))).map((cart) => `cart ${cart} has two orders`),
    ...repeated(sweeps.map(({ time }) => time)).map((time) => `the timer ran twice for ${time}`),
    ...repeated(refundsOf(store).map(({ outTradeNo }) => outTradeNo)).map((number) => `${number} is refunded twice`),
  ];
  const missing = [];
  for (const { number, isLost } of payments) {
    const [order, fen = 0, granted = 0] = [orders.find(({ _id }) => _id === number), wallet.by[number], points.by[number]];
    if (fen > FEN) wrong.push(`${number} is credited ${fen / FEN} times`);
    if (granted > 1) wrong.push(`${number} has got its points ${granted} times`);
    if (isLost || notices.some((notice) => notice.number === number && notice.isHeld)) continue;
    if (order?.cancelled) wrong.push(`${number} is paid, and was cancelled`);
    if (fen === 0) missing.push(`${number} is not credited`);
    if (!order?.paid) missing.push(`${number} is not marked as paid`);
    if (granted === 0 && !JSON.stringify(letters).includes(number)) missing.push(`${number} has no points`);
  }
  if (wallet.fen !== Object.values(wallet.by).reduce((sum, fen) => sum + fen, 0)) wrong.push(`the wallet does not add up: ${JSON.stringify(wallet)}`);
  return { wrong, missing };
}

/**
 * Waits until each payment is in the books, held, or lost with the end of the backup. Nothing may be in them twice.
 * @param {Store} store
 */
async function audit(store) {
  /** @type {Awaited<ReturnType<typeof findErrors>> | undefined} */
  let errors;
  await until(async () => {
    errors = await findErrors(store);
    return errors.wrong.length > 0 || errors.missing.length === 0;
  }, { intervalMs: POLL.intervalMs }).catch((error) => assert.ifError(errors ? null : error));
  assert.deepEqual(errors, { wrong: [], missing: [] });
}

module.exports = { audit, refundsOf };
