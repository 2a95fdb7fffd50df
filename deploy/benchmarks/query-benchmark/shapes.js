// The queries that the profiled build trains on. Those of the suite `sweep` are kept out of its training.
'use strict';

const { day, orderNo } = require('./data');

/**
 * @typedef {object} Query
 * @property {'find' | 'count' | 'aggregate' | 'insert' | 'update' | 'remove'} op
 * @property {string} [collection] `orders` by default.
 * @property {object} [filter]
 * @property {object} [projection]
 * @property {object} [sort]
 * @property {number} [skip]
 * @property {number} [limit]
 * @property {object[]} [pipeline]
 * @property {object} [update]
 * @property {boolean} [multi] True by default.
 * @property {object[]} [documents]
 * @property {boolean} [asEndUser] Sent by the end user, whom the default rule restricts to their own documents.
 *
 * @typedef {object} Shape
 * @property {string} name
 * @property {Query | ((round: number) => Query)} query
 */

/** @type {(filter: object, options?: Partial<Query>) => Query} */
const find = (filter, options) => ({ op: 'find', filter, limit: 20, ...options });
/** @type {(filter: object) => Query} */
const newest = (filter) => find(filter, { sort: { createdAt: -1 } });
/** @type {(filter: object) => Query} */
const count = (filter) => ({ op: 'count', filter });
/** @type {(...pipeline: object[]) => Query} */
const aggregate = (...pipeline) => ({ op: 'aggregate', pipeline });
/** @type {(query: Query) => Query} */
const asEndUser = (query) => ({ ...query, asEndUser: true });
/** @type {(lookup: object) => Query} */
const joined = (lookup) => aggregate({ $sort: { createdAt: -1 } }, { $limit: 20 }, { $lookup: { ...lookup, as: 'joined' } });

/**
 * @param {number} orders
 * @returns {Shape[]}
 */
function shapes(orders) {
  const userOrOrder = { $or: [{ userId: 42 }, { orderNo: orderNo(orders >> 1) }] };
  const oldOrders = Array.from({ length: 1000 }, (_, n) => orderNo(2 * n));
  const doneInShop = { shopId: 7, status: 'done' };
  const dayInShanghai = { $dateToString: { date: '$createdAt', format: '%Y-%m-%d', timezone: 'Asia/Shanghai' } };
  return [
    { name: 'an end user reads their own 5 orders', query: asEndUser(find({})) },
    { name: 'an end user reads their orders, newest first', query: asEndUser(newest({})) },
    { name: 'an end user counts their orders', query: asEndUser(count({})) },
    { name: '`$or` of `userId` and `orderNo`, counted', query: count(userOrOrder) },
    { name: '`$or` of `userId` and `orderNo`, newest 20', query: newest(userOrOrder) },
    { name: '1,000 old `orderNo`s, newest 20', query: newest({ orderNo: { $in: oldOrders } }) },
    {
      name: '`createdAt` from day 300, any 20',
      query: find({ createdAt: { $gte: day(300) } }),
    },
    { name: '`shopId` and `status`, counted', query: count(doneInShop) },
    { name: '`shopId` and `status`, newest 20', query: newest(doneInShop) },
    { name: 'count of 30 days', query: count({ createdAt: { $gte: day(100), $lt: day(130) } }) },
    { name: 'count of `status $in` two', query: count({ status: { $in: ['paid', 'sent'] } }) },
    { name: '`shopId $in` three, newest 20', query: newest({ shopId: { $in: [7, 8, 9] } }) },
    { name: 'skip half, by `createdAt`', query: find({}, { sort: { createdAt: 1 }, skip: orders >> 1 }) },
    { name: '`$sample` of 10', query: aggregate({ $sample: { size: 10 } }) },
    { name: '`$group` by `status` alone', query: aggregate({ $group: { _id: '$status' } }) },
    { name: 'count of all', query: count({}) },
    { name: 'count of one `status`', query: count({ status: 'paid' }) },
    { name: 'one `status`, newest 20', query: newest({ status: 'paid' }) },
    {
      name: 'one week, 20 largest by `amount`',
      query: find({ createdAt: { $gte: day(200), $lt: day(207) } }, { sort: { amount: -1, _id: 1 } }),
    },
    {
      name: 'prefix of `orderNo`',
      query: find({ orderNo: { $regex: `^${orderNo(orders >> 1).slice(0, -2)}` } }, { limit: 100 }),
    },
    { name: '`note` contains a text, counted', query: count({ note: { $regex: 'cedar delta' } }) },
    { name: 'full scan, counted', query: count({ amount: { $lt: 1000 } }) },
    { name: 'full scan, 20 largest by `amount`', query: find({}, { sort: { amount: -1, _id: 1 } }) },
    { name: 'full scan for one `userName`, 20 largest by `amount`', query: find({ userName: 'user 42' }, { sort: { amount: -1, _id: 1 } }) },
    { name: 'sum by `shopId`', query: aggregate({ $group: { _id: '$shopId', sum: { $sum: '$amount' } } }) },
    { name: 'sum by day in a time zone', query: aggregate({ $group: { _id: dayInShanghai, sum: { $sum: '$amount' } } }) },
    { name: '`$lookup` of 20 on `_id`', query: joined({ from: 'shops', localField: 'shopId', foreignField: '_id' }) },
    { name: '`$lookup` of 20 on an index', query: joined({ from: 'users', localField: 'userId', foreignField: 'userId' }) },
    {
      name: '`$lookup` of 20 by `$expr` on an index',
      query: joined({ from: 'users', let: { user: '$userId' }, pipeline: [{ $match: { $expr: { $eq: ['$userId', '$$user'] } } }] }),
    },
    { name: '`$lookup` of 20 on an unindexed field of 10,000', query: joined({ from: 'users', localField: 'userName', foreignField: 'name' }) },
    // The writes come last, because they change the data.
    { name: 'update the orders of a shop', query: { op: 'update', filter: { shopId: 7 }, update: { $inc: { amount: 1 } } } },
    { name: 'delete the orders of a shop', query: (round) => ({ op: 'remove', filter: { shopId: 100 + round } }) },
  ];
}

module.exports = { shapes };
