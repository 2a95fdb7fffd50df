// The users and orders of a shop, and how they are loaded into yunbase and MongoDB.
'use strict';

const { execFileSync } = require('node:child_process');
const { writeBson } = require('../query-benchmark/data');
const { MongoClient } = require('../query-benchmark/driver');
const { Yunbase } = require('../query-benchmark/yunbase');
const { awaitIdle } = require('./cpu');

/** @typedef {{openid: string, token: string}} User */

/** Enough that none of them reaches a quota of the `production` policy. */
const USERS = 400;
const ORDERS_PER_USER = 50;
const PAGE = 20;
const FIRST_ORDER_MS = Date.UTC(2026, 0, 1);

/** @param {number} position */
const id = (position) => position.toString(16).padStart(32, '0');
/** @param {number} limit */
const random = (limit) => Math.floor(Math.random() * limit);

/**
 * An order without `_id` and `_openid`; about 450 bytes with them.
 * @param {number} n
 */
const order = (n) => ({
  createdAt: n,
  status: ['paid', 'sent', 'done'][n % 3],
  amount: n % 9973,
  address: { city: `city ${n % 300}`, street: `${n % 977} Long Street, Building ${n % 31}`, phone: String(13_800_000_000 + n) },
  items: [1, 2, 3].map((k) => ({ sku: (n * k) % 20_011, name: `product ${(n * k) % 20_011}`, count: k, price: (n * k) % 499 })),
});

/**
 * Uses the development sign-in, which stands in for WeChat.
 * @param {Yunbase} yunbase
 * @param {number} n
 * @returns {Promise<User>}
 */
async function signIn(yunbase, n) {
  // New users are limited by address, so they arrive from many, as through a proxy.
  const headers = { 'x-device-id': `user${n}`, 'x-forwarded-for': `198.18.${n % 16}.${1 + n % 251}` };
  /** @type {(route: string, body: object) => Promise<any>} */
  const post = (route, body) => yunbase.request(`/auth/v1/${route}`, '', { client_id: yunbase.dev.env, ...body }, headers);
  const { provider_token } = await post('provider/token', { provider_id: 'touristappid', provider_code: 'code', development: true });
  const token = (await post('signin/with/provider', { provider_token })).access_token;
  return { token, openid: JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString()).openid };
}

/**
 * The users take turns to order.
 * @param {{openid: string}[]} users
 * @param {number} n
 */
const storedOrder = (users, n) => ({ _id: id(n), _openid: users[n % users.length].openid, ...order(n), createdAt: new Date(FIRST_ORDER_MS + n * 1000) });

/**
 * Writes the orders of all users into a BSON file.
 * @param {string} file
 * @param {{openid: string}[]} users
 */
function writeOrders(file, users) {
  writeBson(file, users.length * ORDERS_PER_USER, (n) => storedOrder(users, n));
}

/**
 * Loads the orders of a BSON file into MongoDB and reads them into its cache.
 * @param {Record<string, string>} options
 * @param {string} file
 * @returns {Promise<number>} The port of the primary.
 */
async function loadMongoDb({ uri, mongorestore }, file) {
  execFileSync(mongorestore, ['--quiet', '--uri', uri, '--db', 'shop', '--collection', 'orders', file]);
  const client = new MongoClient(uri);
  try {
    const database = client.db('shop');
    await database.collection('orders').createIndex({ _openid: 1, createdAt: -1 });
    await database.collection('orders').countDocuments({ amount: -1 });
    return Number((await database.command({ hello: 1 })).primary.split(':')[1]);
  } finally {
    await client.close();
  }
}

/**
 * Loads the orders of a BSON file into yunbase and reads them into the cache of each node.
 * @param {Yunbase} yunbase
 * @param {string} program
 * @param {string} file
 */
async function loadYunbase(yunbase, program, file) {
  const [collection, fields] = ['orders', [{ path: '_openid' }, { path: 'createdAt', descending: true }]];
  await yunbase.execute({ createCollection: { collection } });
  await yunbase.execute({ createIndex: { collection, name: 'newest', fields } });
  execFileSync(program, ['db', 'import', collection, file, '--target', yunbase.folder], { stdio: 'pipe' });
  await awaitIdle(yunbase.pids);
  for (const node of yunbase.pids.keys()) await new Yunbase(yunbase.folder, node).run({ op: 'count', filter: { amount: -1 } });
}

module.exports = { ORDERS_PER_USER, PAGE, USERS, id, loadMongoDb, loadYunbase, order, random, signIn, storedOrder, writeOrders };
