// Loads the same orders into yunbase and MongoDB, and runs each operation on them in turn. Without --uri, there is no MongoDB.
'use strict';

const fs = require('node:fs');
const { writeBson } = require('../query-benchmark/data');
const { BSON } = require('../query-benchmark/driver');
const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { awaitIdle } = require('./cpu');
const { httpPost } = require('./generator');
const { ORDERS_PER_USER, PAGE, id, loadMongoDb, loadYunbase, order, random } = require('./shop');

/**
 * @typedef {import('./generator').Exchange} Exchange
 * @typedef {import('./compare').Side} Side
 * @typedef {{ours: (position: number) => Exchange, theirs: (position: number) => Exchange}} Operation
 */

const CLIENTS = 64;
const OP_MSG = 2013;

/** @type {import('./generator').Protocol} */
const MONGODB = {
  encode(request) {
    const message = Buffer.concat([Buffer.alloc(21), BSON.serialize(request)]);
    message.writeInt32LE(message.length, 0);
    message.writeInt32LE(OP_MSG, 12);
    return message;
  },
  length: (received) => (received.length < 4 ? Infinity : received.readInt32LE(0)),
};

/** @type {(field: object) => Buffer} The bytes of one BSON field. */
const bsonField = (field) => BSON.serialize(field).subarray(4, -1);

/**
 * @param {number} users
 * @param {(position: number) => string} owner
 * @returns {Record<string, Operation>} Reads come first, because they depend on the loaded data.
 */
function operations(users, owner) {
  const read = { $db: 'shop', readConcern: { level: 'majority' }, singleBatch: true };
  const write = { $db: 'shop', writeConcern: { w: 'majority', j: true } };
  const lastOfPage = (/** @type {number} */ n) => id((n % users) + (ORDERS_PER_USER - PAGE) * users);
  const [increment, modified, inserted] = [{ $inc: { amount: 1 } }, bsonField({ nModified: 1 }), bsonField({ n: 1 })];
  const newest = [{ field: 'createdAt', direction: 'desc' }];
  return {
    'Get by id': {
      ours: (n) => ({ request: { action: 'database.queryDocument', query: { _id: id(n) }, limit: 1 }, marker: id(n) }),
      theirs: (n) => ({ request: { find: 'orders', filter: { _id: id(n) }, limit: 1, ...read }, marker: id(n) }),
    },
    "A user's newest 20": {
      ours: (n) => ({ request: { action: 'database.queryDocument', query: { _openid: owner(n) }, order: newest, limit: PAGE }, marker: lastOfPage(n) }),
      theirs: (n) => ({ request: { find: 'orders', filter: { _openid: owner(n) }, sort: { createdAt: -1 }, limit: PAGE, ...read }, marker: lastOfPage(n) }),
    },
    'Update one': {
      ours: (n) => ({ request: { action: 'database.updateDocument', query: { _id: id(n) }, data: increment }, marker: '"updated":1' }),
      theirs: (n) => ({ request: { update: 'orders', updates: [{ q: { _id: id(n) }, u: increment }], ...write }, marker: modified }),
    },
    'Insert one': {
      ours: (n) => ({ request: { action: 'database.addDocument', data: { _openid: owner(n), ...order(n) } }, marker: '"_id"' }),
      theirs: (n) => ({ request: { insert: 'orders', documents: [{ _openid: owner(n), ...order(n) }], ...write }, marker: inserted }),
    },
  };
}

async function main() {
  const options = parseOptions(['orders', 'end-user', 'dev', 'file', 'yunbase', 'mongorestore', 'uri', 'mongod-pids']);
  const orders = Number(options.orders);
  const users = orders / ORDERS_PER_USER;

  const yunbase = new Yunbase(options.dev);
  await yunbase.signIn();
  const { dev, endUser, pids } = yunbase;
  const owner = (/** @type {number} */ n) => (n % users === 0 ? endUser.openid : `openid-${String(n % users).padStart(21, '0')}`);
  const { file } = options;
  writeBson(file, orders, (n) => ({ _id: id(n), _openid: owner(n), ...order(n) }));
  const members = options.uri && { protocol: MONGODB, ports: [await loadMongoDb(options, file)], pids: options['mongod-pids'].split(' ').map(Number) };
  await loadYunbase(yunbase, options.yunbase, file);
  fs.rmSync(file);
  const nodes = { protocol: httpPost('/web'), ports: dev.http.map((/** @type {string} */ url) => Number(new URL(url).port)), pids };

  const [anyOrder, ownOrder, key] = [() => random(orders), () => random(ORDERS_PER_USER) * users, `${dev.secretId}.${dev.secretKey}`];
  for (const [workload, { ours, theirs }] of Object.entries(operations(users, owner))) {
    /** @type {(token: string, choose: () => number) => Side} */
    const as = (token, choose) => [nodes, () => {
      const exchange = ours(choose());
      Object.assign(exchange.request, { env: dev.env, collectionName: 'orders', access_token: token });
      return exchange;
    }];
    await awaitIdle([...nodes.pids, ...(members ? members.pids : [])]);
    const labels = { workload, orders, clients: CLIENTS };
    await compare({ yunbase: as(key, anyOrder), ...(members && { peer: [members, () => theirs(anyOrder())] }) }, labels, options);
    if (options['end-user'] !== 'yes') continue;
    const shorter = { ...options, seconds: Number(options.seconds) / 3, 'warmup-seconds': 0 };
    await compare({ user: as(endUser.token, ownOrder), administrator: as(key, ownOrder) }, labels, shorter);
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
