// The row `overload` and its parts: the highest rate, a burst, and what remains of that rate when three times as much is offered.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { PURCHASE, purchase } = require('./app');
const { offer } = require('./load');
const { checkDelivery, placeOrders, sendNotices } = require('./notices');

/** @typedef {import('./main').Context} Context */

const OVERLOAD = 3;
const PURCHASE_LOADS = [0.7, 1, 1.5, OVERLOAD];
const [FIRST_RATE, RATE_MIN, RATE_GROWTH] = [400, 10, 1.5];
/** The search ends when a rate that failed is within this factor of one that passed. */
const PRECISION = 1.06;
const STEP_SECONDS = 4;
/** Without this limit, a queue would hide the excess of a short step. */
const P99_MS_MAX = 500;
/** The share of a step's rate that must be answered during its second half. */
const ANSWERED_MIN = 0.95;
const MIX_LOADS = [1, 1.5];
/** A node's overload ends 5 s after its last refusal. */
const OVERLOAD_ENDS_MS = 5000;

/** @param {Context} context */
async function findHighest({ shop, seconds, save }) {
  /** @param {number} rate */
  const step = async (rate) => {
    const run = await offer(shop, { work: 'Step', rate, seconds: Math.min(STEP_SECONDS, seconds), retries: false, abandons: true });
    save('step', run);
    if (run.errors === 0 && Number(run.p99_ms) <= P99_MS_MAX && run.timely_per_s >= ANSWERED_MIN * rate) return run;
    await shop.settle();
  };
  let [best, passed, failed] = [{}, 0, Infinity];
  for (let rate = FIRST_RATE; failed / passed > PRECISION;) {
    if (rate < RATE_MIN) throw new Error(`no rate down to ${RATE_MIN} calls a second was served in time; stop other programs, or pass --rate`);
    // A failure must repeat, because one stall would understate the rate and so flatter every share of it.
    const run = await step(rate) ?? await step(rate);
    if (run) [best, passed] = [run, rate];
    else failed = rate;
    rate = failed === Infinity ? rate * RATE_GROWTH : passed ? Math.sqrt(passed * failed) : rate / 2;
  }
  save('highest', { ...best, work: 'The highest rate' });
  return Math.round(passed);
}

/**
 * Opens the shop, and returns its highest rate.
 * @param {Context} context
 */
async function begin(context) {
  const { shop, wechat, rate } = context;
  await shop.open(wechat);
  // The code of the functions is still being optimized after the first round.
  for (let round = 0; round < 2; round++) await shop.warmUp(rate ? rate * PURCHASE_LOADS[0] : FIRST_RATE);
  return rate || findHighest(context);
}

/**
 * @param {Context} context
 * @param {number} highest
 */
async function offerPurchases({ shop, seconds, save }, highest) {
  for (const load of PURCHASE_LOADS) {
    await shop.settle();
    const [work, rate, is_overload] = [`Purchases at ${load} times the highest rate`, load * highest / PURCHASE.length, load === OVERLOAD];
    save('purchases', { ...await offer(shop, { work, rate, seconds: is_overload ? seconds : seconds / 2, visit: purchase, abandons: true }), is_overload });
  }
}

/**
 * Offers the calls of one second at once. Nothing is retried, so a refusal is a failure.
 * @param {Context} context
 * @param {number} highest
 */
async function offerBurst({ shop, save }, highest) {
  await Promise.all([shop.settle(), sleep(OVERLOAD_ENDS_MS)]);
  save('burst', await offer(shop, { work: 'A second of the highest rate, at once', rate: highest, seconds: 1, spreadMs: 0, retries: false }));
}

/**
 * Returns the highest rate.
 * @param {Context} context
 */
async function offerExcess(context) {
  const { shop, wechat, seconds, save } = context;
  // The first use of `fetch`, which sends the notices, would stall the generator.
  await (await fetch(`${shop.url}/healthz`)).arrayBuffer();
  const highest = await begin(context);
  await offerBurst(context, highest);
  for (const load of MIX_LOADS) {
    await shop.settle();
    save('mix', await offer(shop, { work: `${load} times the highest rate`, rate: load * highest, seconds: seconds / 2, abandons: true }));
  }
  for (const remembers of [true, false]) {
    await shop.settle();
    const orders = await placeOrders(shop, seconds);
    const work = `${OVERLOAD} times the highest rate${remembers ? '' : ', with the client of 0.6.0'}`;
    const [run, sent] = await Promise.all([offer(shop, { work, rate: OVERLOAD * highest, seconds, remembers, abandons: true }), sendNotices(wechat, orders)]);
    save('overload', { ...run, notices: await checkDelivery(shop, sent) });
  }
  return highest;
}

/** @type {import('./main').Row} */
const overload = async (context) => offerPurchases(context, await offerExcess(context));
/** @type {import('./main').Row} */
const search = async (context) => offerBurst(context, await begin(context));
/** @type {import('./main').Row} */
const excess = async (context) => void await offerExcess(context);
/** @type {import('./main').Row} */
const purchases = async (context) => offerPurchases(context, await begin(context));

module.exports = { excess, highest: search, overload, purchases };
