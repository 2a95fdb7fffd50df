// The functions, what customers do with them, and the checks of their answers.
'use strict';

const { writeFunction } = require('../busy-day/project');
const { random } = require('../load/shop');
const { OPEN_EVERY, OPEN_SPAN, numberOf } = require('./data');

/**
 * @typedef {import('./shop').GrownShop} Shop
 * @typedef {import('../load/shop').User & {position: number}} Caller
 * @typedef {import('../busy-day/phones').Phones} Phones
 * @typedef {{code?: string, message?: string, name?: string, retries: number, slowestMs: number}} Outcome Only a failure has a code.
 * @typedef {(shop: Shop, phones: Phones, dueMs: number, turn: number) => Promise<Outcome>} Visit
 */

const WRONG_ANSWER = 'wrong answer';
/** The orders in one write of the loader. A call may see them before the loader knows that they are stored. */
const BATCH = 200;
const JOINED = 10;

const BODIES = {
  user: "const { data: result } = await db.collection('users').where({ openid: caller }).get();",
  newest: "const { data: result } = await db.collection('orders').where({ openid: caller }).orderBy('createdAt', 'desc').limit(20).get();",
  update: "const { stats: result } = await db.collection('orders').where({ number: event.number }).update({ data: { reminders: db.command.inc(1) } });",
  count: "const { total: result } = await db.collection('orders').where({ status: 'open' }).count();",
  join: `const { list: result } = await db.collection('orders').aggregate().match({ status: 'open' }).limit(${JOINED})
    .lookup({ from: 'users', localField: 'openid', foreignField: 'openid', as: 'users' }).end();`,
  checkout: `const result = await cloud.cloudPay.unifiedOrder({
    body: 'goods', outTradeNo: event.number, totalFee: event.amount, spbillCreateIp: '127.0.0.1', envId: cloud.getWXContext().ENV, functionName: 'paid',
  });`,
  paid: `await db.collection('receipts').doc(event.outTradeNo).set({ data: { amount: event.totalFee, ms: Date.now() } });
  return { errcode: 0 };`,
};

const SHARES = { user: 10, newest: 10, update: 4, count: 1, join: 1 };
const MIX = Object.entries(SHARES).flatMap(([name, share]) => Array(share).fill(name));
/** Coprime to the length of the mix, so that it spreads the functions evenly. */
const MIX_STRIDE = 7;
const PURCHASE = ['user', 'newest', 'update', 'newest'];

/** @param {number} orders */
const openAt = (orders) => Math.min(orders, OPEN_SPAN) / OPEN_EVERY;

/**
 * The frequent answers are searched, which costs less than parsing them. `loaded` is the number of orders when the call began.
 * @type {Record<string, (text: string, user: Caller, shop: Shop, loaded: number) => boolean>}
 */
const CHECKS = {
  user: (text, user) => text.includes(`"openid":"${user.openid}"`) && text.indexOf('"_id"') === text.lastIndexOf('"_id"'),
  newest(text, { position }, shop, loaded) {
    const found = text.match(/(?<="number":")NO\d+/g)?.join() ?? '';
    const certain = shop.data.numbersOf(position, loaded).join();
    return found === certain || (found.endsWith(certain) && shop.data.numbersOf(position, shop.loaded + BATCH).join().endsWith(found));
  },
  update: (text) => /"updated":1\b/.test(text),
  count(text, _, shop, loaded) {
    const [{ result }, pending] = [JSON.parse(text), loaded < shop.orders ? BATCH : 0];
    return result >= openAt(loaded) - openAt(pending) && result <= openAt(shop.loaded + pending);
  },
  join(text) {
    /** @type {any[]} */
    const orders = JSON.parse(text).result;
    return orders?.length === JOINED && orders.every(({ status, openid, users }) => status === 'open' && users?.length === 1 && users[0].openid === openid);
  },
};

/** @param {string} folder */
function writeApp(folder) {
  for (const [name, body] of Object.entries(BODIES)) writeFunction(folder, name, body);
}

/**
 * Calls functions in turn, until one fails.
 * @param {Shop} shop
 * @param {Phones} phones
 * @param {number} dueMs
 * @param {string[]} names
 * @returns {Promise<Outcome>}
 */
async function callAll(shop, phones, dueMs, names, user = shop.callers[random(shop.callers.length)]) {
  let [retries, slowestMs, began] = [0, 0, dueMs];
  for (const name of names) {
    const { loaded } = shop;
    const { body, code, message, requests } = await phones.call({ name, user, event: name === 'update' ? { number: numberOf(random(loaded)) } : {} });
    const ended = performance.now();
    retries += Math.max(0, requests - 1);
    slowestMs = Math.max(slowestMs, ended - began);
    began = ended;
    if (!body) return { code, message: `${name}: ${message}`, retries, slowestMs };
    const text = body.toString('latin1');
    if (!text.includes(`"answered":"${user.openid} ${name} `) || !CHECKS[name](text, user, shop, loaded)) {
      return { code: WRONG_ANSWER, message: `${name} of ${user.openid}: ${text}`, retries, slowestMs };
    }
  }
  return { name: names.join(), retries, slowestMs };
}

/** @type {Visit} */
const browse = (shop, phones, dueMs, turn) => callAll(shop, phones, dueMs, [MIX[turn * MIX_STRIDE % MIX.length]]);
/** @type {Visit} */
const purchase = (shop, phones, dueMs) => callAll(shop, phones, dueMs, PURCHASE);

module.exports = { BATCH, PURCHASE, WRONG_ANSWER, browse, callAll, purchase, writeApp };
