// Loads the same orders into yunbase and MongoDB, and runs each operation on them in turn. Without --uri, there is no MongoDB.
// yunbase gets the requests of the Mini Program client, each from the owner of its order.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { writeBson } = require('../query-benchmark/data');
const { BSON } = require('../query-benchmark/driver');
const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { awaitIdle } = require('./cpu');
const { HEADERS, httpPost } = require('./generator');
const { ORDERS_PER_USER, PAGE, USERS, id, loadMongoDb, loadYunbase, order, random } = require('./shop');
const { signInUsers, writeHeaders } = require('./users');

/**
 * @typedef {import('./generator').Exchange} Exchange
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
  const newest = { query: { _openid: '{openid}' }, order: [{ field: 'createdAt', direction: 'desc' }], offset: 0, limit: PAGE };
  // Each document of an answer is a JSON string.
  const listed = (/** @type {string} */ _id) => `\\"_id\\":\\"${_id}\\"`;
  return {
    'Get by id': {
      ours: (n) => ({ request: { action: 'database.getDocument', query: { _id: id(n) }, limit: 1 }, marker: listed(id(n)) }),
      theirs: (n) => ({ request: { find: 'orders', filter: { _id: id(n) }, limit: 1, ...read }, marker: id(n) }),
    },
    "A user's newest 20": {
      ours: (n) => ({ request: { action: 'database.getDocument', ...newest }, marker: listed(lastOfPage(n)) }),
      theirs: (n) => ({ request: { find: 'orders', filter: { _openid: owner(n) }, sort: { createdAt: -1 }, limit: PAGE, ...read }, marker: lastOfPage(n) }),
    },
    'Update one': {
      ours: (n) => ({ request: { action: 'database.updateDocument', query: { _id: id(n) }, data: increment, multi: false, [HEADERS]: writeHeaders() }, marker: '"updated":1' }),
      theirs: (n) => ({ request: { update: 'orders', updates: [{ q: { _id: id(n) }, u: increment }], ...write }, marker: modified }),
    },
    'Insert one': {
      ours: (n) => ({ request: { action: 'database.addDocument', data: order(n), [HEADERS]: writeHeaders() }, marker: '"_id"' }),
      theirs: (n) => ({ request: { insert: 'orders', documents: [{ _openid: owner(n), ...order(n) }], ...write }, marker: inserted }),
    },
  };
}

async function main() {
  const options = parseOptions(['orders', 'dev', 'file', 'yunbase', 'mongorestore', 'uri', 'mongod-pids']);
  const yunbase = new Yunbase(options.dev);
  const { dev, pids } = yunbase;
  const users = await signInUsers(yunbase, Math.ceil(Number(options.orders) / ORDERS_PER_USER));
  const orders = users.length * ORDERS_PER_USER;
  if (users.length < USERS) {
    const quotas = ['requests_per_minute', 'documents_per_day'].map((name) => `user.${name}=unlimited`);
    console.error(`warning: ${users.length} users would reach their quotas; setting ${quotas.join(' and ')}`);
    execFileSync(options.yunbase, ['policy', 'set', ...quotas, '--target', options.dev], { stdio: 'pipe' });
  }
  const owner = (/** @type {number} */ n) => users[n % users.length].openid;
  const { file } = options;
  writeBson(file, orders, (n) => ({ _id: id(n), _openid: owner(n), ...order(n) }));
  const members = options.uri && { protocol: MONGODB, ports: [await loadMongoDb(options, file)], pids: options['mongod-pids'].split(' ').map(Number) };
  await loadYunbase(yunbase, options.yunbase, file);
  fs.rmSync(file);
  const nodes = { protocol: httpPost('/web'), ports: dev.http.map((/** @type {string} */ url) => Number(new URL(url).port)), pids };

  for (const [workload, { ours, theirs }] of Object.entries(operations(users.length, owner))) {
    const next = () => {
      const position = random(orders);
      const exchange = ours(position);
      Object.assign(exchange.request, { env: dev.env, collectionName: 'orders', access_token: users[position % users.length].token });
      return exchange;
    };
    await awaitIdle([...nodes.pids, ...(members ? members.pids : [])]);
    const labels = { workload, orders, clients: CLIENTS };
    await compare({ yunbase: [nodes, next], ...(members && { peer: [members, () => theirs(random(orders))] }) }, labels, options);
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
