// The data of the profiled build's queries: orders of 10,000 users in 200 shops over one year, with ids that grow with time.
'use strict';

const fs = require('node:fs');
const { BSON } = require('./driver');

const USERS = 10_000;
const SHOPS = 200;
const END_USER_ORDERS = 5;
const DAY_MS = 86_400_000;
const STATUSES = [...Array(14).fill('done'), 'paid', 'paid', 'sent', 'sent', 'new', 'cancelled'];
const WORDS = 'amber birch cedar delta ember flint grove harbor island jasper lumen meadow ocean prairie quartz river'.split(' ');

/** @typedef {Record<string, Record<string, 1 | '2dsphere'>[]>} Indexes The keys of the indexes of each collection. */

/** @type {Indexes} */
const INDEXES = {
  orders: [{ status: 1, createdAt: 1 }, { shopId: 1, createdAt: 1 }, { createdAt: 1 }, { userId: 1 }, { orderNo: 1 }],
  users: [{ userId: 1 }],
  shops: [],
};

/** @param {number} days Since the first order. */
const day = (days) => new Date(Date.UTC(2024, 0, 1) + Math.floor(days * DAY_MS));

/** @param {number} position */
const orderNo = (position) => `NO${String(position).padStart(10, '0')}`;

/** Returns a function that draws the same integers below its limits in every run. */
function seededRandom() {
  let state = 30;
  return (/** @type {number} */ limit) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}

/**
 * Returns a function that makes the order at each position, when it is called with the positions in turn.
 * @param {number} count
 * @param {string} endUser The `_openid` of the user who owns five orders, spread over the year.
 */
function orderMaker(count, endUser) {
  const random = seededRandom();
  const word = () => WORDS[random(WORDS.length)];
  const owned = new Set(Array.from({ length: END_USER_ORDERS }, (_, n) => Math.floor(((n + 0.5) * count) / END_USER_ORDERS)));
  return (/** @type {number} */ position) => {
    const userId = random(USERS);
    const createdAt = day((365 * position) / count);
    return {
      _id: createdAt.getTime().toString(16).padStart(16, '0') + position.toString(16).padStart(16, '0'),
      _openid: owned.has(position) ? endUser : `openid-${String(userId).padStart(21, '0')}`,
      orderNo: orderNo(position),
      userId,
      userName: `user ${userId}`,
      shopId: random(SHOPS),
      status: STATUSES[random(STATUSES.length)],
      amount: random(100_000),
      createdAt,
      note: `${word()} ${word()} ${word()}`,
      items: [{ sku: random(20_000), count: 1 + random(3) }, { sku: random(20_000), count: 1 }],
    };
  };
}

/**
 * @param {string} file
 * @param {number} count
 * @param {(position: number) => object} make
 */
function writeBson(file, count, make) {
  const descriptor = fs.openSync(file, 'w');
  for (let first = 0; first < count; first += 1000) {
    const batch = Array.from({ length: Math.min(1000, count - first) }, (_, n) => BSON.serialize(make(first + n)));
    fs.writeFileSync(descriptor, Buffer.concat(batch));
  }
  fs.closeSync(descriptor);
}

/**
 * Writes a `.bson` file for each collection.
 * @param {string} folder
 * @param {number} orders
 * @param {string} endUser
 */
function writeDump(folder, orders, endUser) {
  fs.mkdirSync(folder);
  writeBson(`${folder}/orders.bson`, orders, orderMaker(orders, endUser));
  writeBson(`${folder}/users.bson`, USERS, (n) => ({ _id: n, userId: n, name: `user ${n}`, level: n % 7 }));
  writeBson(`${folder}/shops.bson`, SHOPS, (n) => ({ _id: n, name: `shop ${n}` }));
}

module.exports = { INDEXES, day, orderNo, seededRandom, writeBson, writeDump };
