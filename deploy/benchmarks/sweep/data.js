// The shop: a year of orders whose ids grow with time, and their buyers, goods and stores.
'use strict';

const fs = require('node:fs');
const { day, orderNo, seededRandom, writeBson } = require('../query-benchmark/data');

const [GOODS, STORES, CATEGORIES, CITIES] = [5000, 200, 40, 300];
const ORDERS_PER_USER = 50;
const STATUSES = [...Array(14).fill('done'), 'paid', 'paid', 'sent', 'sent', 'new', 'cancelled'];
const WORDS = 'amber birch cedar delta ember flint grove harbor island jasper lumen meadow ocean prairie quartz river'.split(' ');

/** @type {import('../query-benchmark/data').Indexes} Each collection also has an index on `_openid`. */
const INDEXES = {
  orders: [{ _openid: 1, createdAt: 1 }, { status: 1, createdAt: 1 }, { createdAt: 1 }, { 'items.sku': 1 }],
  users: [],
  goods: [],
  stores: [{ location: '2dsphere' }],
};

/** @param {number} n */
const openid = (n) => `o${(Math.imul(n + 1, 2654435761) >>> 0).toString(36).padStart(27, 'x')}`;
/** @param {number} n */
const orderId = (n) => n.toString(16).padStart(32, '0');
/** @param {number} n */
const sku = (n) => `sku-${n}`;

/**
 * Returns the size of each collection, and a function that makes its documents when it is called with their positions in turn.
 * @param {number} orders
 * @returns {Record<string, [count: number, make: (n: number) => object]>}
 */
function collections(orders) {
  const random = seededRandom();
  const users = orders / ORDERS_PER_USER;
  const words = () => [0, 1, 2].map(() => WORDS[random(WORDS.length)]).join(' ');
  // A few goods sell far more often than the rest.
  const item = () => ({ sku: sku(Math.floor(GOODS * (random(1e6) / 1e6) ** 2)), name: words(), count: 1 + random(3), price: 100 + random(20_000) });
  return {
    orders: [orders, (n) => {
      const user = random(users);
      return {
        _id: orderId(n), _openid: openid(user), orderNo: orderNo(n), buyer: `user ${user}`, storeId: random(STORES),
        status: STATUSES[random(STATUSES.length)], delivery: random(3), deleted: random(50) === 0, amount: random(100_000),
        createdAt: day((365 * n) / orders), note: words(),
        address: { city: `city ${user % CITIES}`, street: `${user % 977} Long Street`, phone: String(13_800_000_000 + user) },
        items: Array.from({ length: 1 + random(3) }, item),
      };
    }],
    users: [users, (n) => ({ _id: `user-${n}`, _openid: openid(n), name: `user ${n}`, member: random(10) === 0, balance: random(10_000), seenAt: day(random(365)) })],
    goods: [GOODS, (n) => ({
      _id: sku(n), name: words(), storeId: n % STORES, category: random(CATEGORIES), rank: n, price: 100 + random(20_000), stock: 1000,
      featured: random(2) === 0, deleted: random(50) === 0, picture: `cloud://demo.demo/goods/${n}.jpg`,
    })],
    stores: [STORES, (n) => ({
      _id: n, code: `store-${n}`, name: words(), owner: `user-${n}`, open: n % 10 !== 9,
      location: { type: 'Point', coordinates: [116 + random(1e6) / 1e6, 39 + random(1e6) / 1e6] },
    })],
  };
}

/**
 * Writes a `.bson` file for each collection.
 * @param {string} folder
 * @param {ReturnType<typeof collections>} contents
 */
function writeDump(folder, contents) {
  fs.mkdirSync(folder);
  for (const [name, [count, make]] of Object.entries(contents)) writeBson(`${folder}/${name}.bson`, count, make);
}

module.exports = { INDEXES, ORDERS_PER_USER, WORDS, collections, openid, orderId, sku, writeDump };
