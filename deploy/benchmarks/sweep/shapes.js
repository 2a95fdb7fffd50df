// The queries and updates of the sweep, by the public project whose shapes they have. ../suites/sweep.sh says how they
// were chosen. Do not remove or change one because it is slow.
'use strict';

const { day, orderNo } = require('../query-benchmark/data');
const { ORDERS_PER_USER, WORDS, openid, orderId, sku } = require('./data');

/**
 * @typedef {import('../query-benchmark/shapes').Query} Query
 * @typedef {[work: string, queryOf: (round: number) => Query]} Shape Each round asks for other values.
 */

/** @type {(collection: string, filter: object, options?: Partial<Query>) => Query} The server SDK asks for 100 documents by default. */
const find = (collection, filter, options) => ({ op: 'find', collection, filter, limit: 100, ...options });
/** @type {(filter: object, limit: number, skip?: number) => Query} */
const newest = (filter, limit, skip) => find('orders', filter, { sort: { createdAt: -1 }, limit, skip });
/** @type {(collection: string, filter: object) => Query} */
const count = (collection, filter) => ({ op: 'count', collection, filter });
/** @type {(collection: string, ...pipeline: object[]) => Query} */
const aggregate = (collection, ...pipeline) => ({ op: 'aggregate', collection, pipeline });
/** @type {(collection: string, filter: object, update: object) => Query} */
const update = (collection, filter, update) => ({ op: 'update', collection, filter, update });
/** @type {(collection: string, _id: unknown, change: object) => Query} */
const updateOne = (collection, _id, change) => ({ ...update(collection, { _id }, change), multi: false });
/** @type {(filter: object) => Query} */
const remove = (filter) => ({ op: 'remove', collection: 'orders', filter });
/** @type {(from: string, localField: string, foreignField: string, as: string) => object} */
const lookup = (from, localField, foreignField, as) => ({ $lookup: { from, localField, foreignField, as } });
/** @param {string} names */
const fields = (names, value = 1) => Object.fromEntries(names.split(' ').map((name) => [name, value]));
/** @type {(from: number, days: number) => object} */
const during = (from, days) => ({ $gte: day(from), $lt: day(from + days) });
/** @param {number} length @param {(n: number) => unknown} make */
const several = (length, make) => Array.from({ length }, (_, n) => make(n));

/** What `db.serverDate()` becomes. */
const STAMP = { $currentDate: { updatedAt: true } };
const SUM = { $sum: '$amount' };
const DAY = { $dateToString: { date: '$createdAt', format: '%Y-%m-%d' } };
const LINES = { $push: { number: '$orderNo', amount: '$amount', status: '$status', store: '$storeId', at: '$createdAt', note: '$note' } };
const CARD = fields('orderNo buyer storeId amount note createdAt');

/**
 * @param {number} orders
 * @returns {Record<string, Shape[]>}
 */
function shapes(orders) {
  /** @type {(round: number) => number} A position in the newer half, which no row removes by age. */
  const position = (round) => orders / 2 + (round * 7919) % (orders / 2);
  /** @type {(round: number, row: number) => string} Rows use different orders. */
  const order = (round, row) => orderId(position(100 * row + round));
  /** @param {number} round */
  const user = (round) => openid((round * 37) % (orders / ORDERS_PER_USER));
  /** @param {number} round */
  const phrase = (round) => `${WORDS[round % 16]} ${WORDS[(round + 5) % 16]}`;
  /** @type {(round: number, days: number) => object} */
  const own = (round, days) => ({ _openid: user(round), createdAt: during(0, days) });
  /** @type {(round: number, row: number) => object} */
  const others = (round, row) => ({ _id: { $ne: order(round, row) }, status: 'done' });

  return {
    University_O2O: [
      ['a good by its id', (r) => find('goods', { _id: sku(r) }, { limit: 1 })],
      ['close an order', (r) => updateOne('orders', order(r, 1), { $set: { status: 'cancelled' }, ...STAMP })],
      ['restock a good', (r) => updateOne('goods', sku(r), { $set: { featured: true, stock: r }, ...STAMP })],
      ['confirm an order', (r) => updateOne('orders', order(r, 2), { $set: { confirmed: true, status: 'done' }, ...STAMP })],
      ["raise a user's counter", (r) => updateOne('users', `user-${r}`, { $inc: { purchases: 1 }, ...STAMP })],
      ['mark an order as deleted', (r) => updateOne('orders', order(r, 3), { $set: { deleted: true } })],
    ],
    bakery: [
      ["count today's orders of a status", (r) => count('orders', { status: 'paid', createdAt: { $gte: day(364 + r / 1000) } })],
      ['count the members', () => count('users', { member: true })],
      ['count all goods', () => count('goods', {})],
      ['count a status and a kind of delivery', (r) => count('orders', { delivery: r % 3, status: 'sent' })],
      ['count the users seen on a day', (r) => count('users', { seenAt: during(300 + r, 1) })],
      ['remove an order', (r) => ({ ...remove({ _id: order(r, 4) }), multi: false })],
    ],
    fatbrother: [
      ["a store's last good by rank", (r) => find('goods', { storeId: r }, { sort: { rank: -1 }, limit: 1 })],
      ['feature a good', (r) => updateOne('goods', sku(100 + r), { $set: { featured: r % 2 === 0 }, ...STAMP })],
      ['edit a good', (r) => updateOne('goods', sku(200 + r), { $set: { name: phrase(r), price: r, category: 1, picture: 'none' } })],
      ['a user by openid', (r) => find('users', { _openid: user(r) }, { limit: 1 })],
      ['rename a store', (r) => updateOne('stores', r, { $set: { name: phrase(r) } })],
      ["an owner's open store", (r) => find('stores', { owner: `user-${7 * r}`, open: true }, { limit: 1 })],
    ],
    'dandan-account': [
      ['an order by its id, unless deleted', (r) => find('orders', { _id: order(r, 5), deleted: false })],
      ["a user's records", (r) => find('users', { _openid: user(r + 100) })],
      ["a user's year by month, matched after computed fields", (r) => aggregate('orders',
        {
          $addFields: {
            year: { $dateToString: { date: '$createdAt', format: '%Y' } },
            month: { $dateToString: { date: '$createdAt', format: '%m' } },
            spent: { $switch: { branches: [{ case: { $eq: ['$status', 'done'] }, then: '$amount' }], default: 0 } },
            refunded: { $switch: { branches: [{ case: { $eq: ['$status', 'cancelled'] }, then: { $multiply: ['$amount', -1] } }], default: 0 } },
          },
        },
        { $match: { _openid: user(r), year: '2024', deleted: false } },
        { $group: { _id: '$month', spent: { $sum: '$spent' }, refunded: { $sum: '$refunded' } } },
        { $project: { _id: 0, month: '$_id', spent: 1, refunded: 1, net: { $add: ['$spent', '$refunded'] } } },
        { $sort: { month: 1 } }, { $limit: 13 })],
      ['two fields of a good', (r) => find('goods', { _id: sku(300 + r) }, { projection: fields('name picture'), limit: 1 })],
      ["move a store's orders to another", (r) => update('orders', { storeId: 100 + r, deleted: false }, { $set: { storeId: 150 + r } })],
      ['20 goods by their ids', (r) => find('goods', { _id: { $in: several(20, (n) => sku(r + 97 * n)) }, deleted: false })],
    ],
    xiaoyuan_paotui: [
      ["a later page of a user's orders of a status", (r) => newest({ status: 'done', _openid: user(r + 200) }, 20, 20)],
      ["a later page of a user's orders", (r) => newest({ _openid: user(r + 300) }, 20, 20)],
      ["a user's newest orders of a status", (r) => newest({ status: 'paid', _openid: user(r + 400) }, 20)],
      ['any one store', () => find('stores', {}, { limit: 1 })],
      ['rank the buyers of 100 orders of this week', (r) => aggregate('orders',
        { $match: { createdAt: { $gt: day(358 + r / 100) } } }, { $limit: 100 },
        { $group: { _id: { user: '$_openid', name: '$buyer', city: '$address.city' }, mean: { $avg: '$amount' } } }, { $sort: { mean: 1 } })],
      ['record a delivery', (r) => updateOne('orders', order(r, 6), { $set: { deliveredAt: day(365), minutes: r, status: 'done' } })],
    ],
    wx_wine: [
      ["a store's featured goods of a category", (r) => find('goods', { storeId: r, category: r, featured: true }, { limit: 10 })],
      ['lower a stock', (r) => update('goods', { _id: sku(400 + r) }, { $inc: { stock: -1 } })],
      ["edit a user's own record", (r) => update('users', { _openid: openid(r), _id: `user-${r}` }, { $set: { name: phrase(r), phone: String(r) } })],
      ['sales by city', () => aggregate('orders', { $group: { _id: '$address.city', sum: SUM } })],
      ['stores by distance', (r) => aggregate('stores', {
        $geoNear: { near: { type: 'Point', coordinates: [116.5, 39 + r / 50] }, key: 'location', spherical: true, distanceField: 'km', distanceMultiplier: 0.001, includeLocs: 'at' },
      })],
      ['ask for an invoice', (r) => update('orders', { _id: order(r, 7) }, { $set: { invoice: true, payer: phrase(r), taxNo: String(r) } })],
    ],
    accounting: [
      ["a user's sums by store, with two conditions", (r) => aggregate('orders',
        { $match: { ...own(r + 500, 365), status: 'done', delivery: 1 } }, { $group: { _id: '$storeId', sum: SUM } })],
      ["a user's orders and sums by day", (r) => aggregate('orders',
        { $match: { ...own(r + 600, 180), status: 'done' } }, { $group: { _id: DAY, lines: LINES, sum: SUM } }, { $sort: { _id: -1 } }, { $limit: 31 })],
      ["a user's sums by status", (r) => aggregate('orders', { $match: own(r + 700, 180) }, { $group: { _id: '$status', sum: SUM } }, { $sort: { _id: 1 } })],
      ["a user's orders by day", (r) => aggregate('orders',
        { $match: own(r + 800, 180) }, { $group: { _id: DAY, lines: LINES } }, { $sort: { _id: -1 } }, { $limit: 31 })],
    ],
    'yun-team_real': [
      ['a later page of a status', (r) => newest({ status: 'paid' }, 10, 10 * (r + 1))],
      ["switch a store's notice", (r) => update('stores', { _id: 50 + r }, { $set: { notice: true } })],
      ['search six fields, newest first', (r) => newest({
        $or: ['orderNo', 'note', 'buyer', 'address.city', 'address.street', 'address.phone'].map((path) => ({ [path]: { $regex: phrase(r) } })),
      }, 10, 10)],
      ["a second page of a user's orders of a status", (r) => newest({ status: 'done', _openid: user(r + 900) }, 10, 10)],
      ['remove the orders with an id', (r) => remove({ _id: order(r, 8) })],
      ['remove the oldest day', (r) => remove({ createdAt: { $lte: day(r + 1) } })],
    ],
    'wxcloud-little-store': [
      ["edit a user's address", (r) => updateOne('users', `user-${30 + r % 10}`, {
        $set: { contact: phrase(r), phone: String(r), province: 'north', city: 'city 1', district: 'east', street: 'Long Street', door: r, preferred: true, label: 'home' },
        ...STAMP,
      })],
      ['an order by its number', (r) => find('orders', { orderNo: orderNo(position(r)) })],
      ["a user's orders with their goods", (r) => aggregate('orders',
        { $match: { _openid: user(r + 1000) } }, lookup('goods', 'items.sku', '_id', 'goods'),
        // The order of joined documents is not defined, so these take the least value and not the first.
        { $project: { ...CARD, items: 1, ...Object.fromEntries(['price', 'stock', 'featured', 'picture'].map((name) => [name, { $min: `$goods.${name}` }])) } },
        { $sort: { createdAt: -1 } })],
      ['a good with its store', (r) => aggregate('goods',
        { $match: { _id: sku(500 + r) } }, lookup('stores', 'storeId', '_id', 'stores'),
        { $project: { ...fields('name price picture category stock featured'), store: { $arrayElemAt: ['$stores', 0] } } })],
      ['20 orders by their ids', (r) => find('orders', { _id: { $in: several(20, (n) => order(r, 10 + n)) } })],
      ["mark all of a user's orders", (r) => update('orders', { _openid: user(r + 1100) }, { $set: { selected: true }, ...STAMP })],
    ],
    CampusShooting: [
      ["mark a user's orders of a status and a delivery", (r) => update('orders', { _openid: user(r + 1200), delivery: 1, status: 'sent' }, { $set: { status: 'done' } })],
      ['search the names of goods, in any case', (r) => find('goods', { name: { $regex: phrase(r).toUpperCase(), $options: 'i' } })],
      ["a page of a store's orders of a status", (r) => ({ ...newest({ storeId: r, status: 'done' }, 10, 10), projection: CARD })],
      ["a store's ten largest other orders", (r) => find('orders', { ...others(r, 30), storeId: r }, { sort: { amount: -1 }, limit: 10, projection: fields('_openid status items', 0) })],
      ['any ten other orders of a city', (r) => find('orders', { ...others(r, 31), 'address.city': `city ${r}` }, { limit: 10, projection: fields('_openid status items', 0) })],
      ['20 orders by their ids and a status', (r) => find('orders', { _id: { $in: several(20, (n) => order(r, 40 + n)) }, status: 'done' }, { projection: CARD })],
    ],
    Shared_locker: [
      ['update a store by its code', (r) => update('stores', { code: `store-${100 + r}` }, { $set: { free: true }, ...STAMP })],
      ['two fields of 100 stores', () => find('stores', {}, { projection: fields('code name') })],
      ['two fields of a store by its code', (r) => find('stores', { code: `store-${r}` }, { projection: fields('owner open') })],
      ["lower a user's balance", (r) => update('users', { _openid: user(r + 1300) }, { $inc: { balance: -5 }, ...STAMP })],
      ["a user's newest orders", (r) => newest({ _openid: user(r + 1400) }, 20)],
      ['record a refund', (r) => updateOne('orders', order(r, 9), { $set: { status: 'refunded', refundedAt: day(365), refundId: `4200${r}`, refundNo: `R${r}` }, ...STAMP })],
    ],
  };
}

/** @type {Shape[]} Queries that were once far slower than in MongoDB. They are tuned, so they are not part of the mean. */
const PLANS = [
  ['a page of orders, sorted after the join with their buyers', (r) => aggregate('orders',
    lookup('users', '_openid', '_openid', 'buyers'), { $sort: { createdAt: -1 } }, { $skip: 20 + r }, { $limit: 20 })],
  ['the last order of each user, 100 newest', () => aggregate('orders',
    { $sort: { _openid: -1, createdAt: -1 } }, { $group: { _id: '$_openid', at: { $first: '$createdAt' }, amount: { $first: '$amount' } } },
    { $sort: { at: -1 } }, { $limit: 100 })],
  ['count the orders with one good', () => count('orders', { 'items.sku': sku(0) })],
  ['count the orders with any of 300 goods', (r) => count('orders', { 'items.sku': { $in: several(300, (n) => sku(r + 16 * n + 1)) } })],
  ['20 goods with the counts of their orders', (r) => aggregate('goods', { $sort: { _id: 1 } }, { $skip: r + 1 }, { $limit: 20 },
    { $lookup: { from: 'orders', localField: '_id', foreignField: 'items.sku', pipeline: [{ $count: 'orders' }], as: 'sold' } })],
  ['any 20 orders of half a year', (r) => find('orders', { createdAt: during(120 + r, 180) }, { limit: 20 })],
  ['any 20 orders of half a year and a status', (r) => find('orders', { status: 'paid', createdAt: during(120 + r, 180) }, { limit: 20 })],
];

const REPORT = aggregate('orders', { $group: { _id: DAY, sum: SUM } });

module.exports = { PLANS, REPORT, shapes };
