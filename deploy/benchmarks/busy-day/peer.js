// The app of `project.js` as one plain Node.js server on MongoDB. It trusts the caller's `x-openid` header, and exits when its
// standard input is closed. Usage: peer.js PORT MONGODB_URI [FUNCTION_WITH_SECRET ...]
'use strict';

const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const { MongoClient } = require('../query-benchmark/driver');
const { RACE_TIMEOUT_MS, UNAWAITED_MS, WAIT_MS, secretOf } = require('./project');

/** The default of 511 would drop connections of a burst. */
const BACKLOG = 4096;

const [port, uri, ...withSecret] = process.argv.slice(2);
const client = new MongoClient(uri, { readConcern: { level: 'majority' }, writeConcern: { w: 'majority', journal: true } });
const [orders, payments, items, visits] = ['orders', 'payments', 'items', 'visits'].map((name) => client.db('shop').collection(name));

/** @typedef {{item?: string, route?: string, visit?: object}} Event */

/** @param {string} caller */
const newest = (caller) => orders.find({ _openid: caller }).sort({ createdAt: -1 }).limit(20).toArray();

/** @type {Record<string, (caller: string, event: Event) => Promise<object>>} */
const BODIES = {
  async wait(caller) {
    await sleep(WAIT_MS);
    return { added: (await payments.insertOne({ _openid: caller, at: new Date() })).insertedId };
  },
  async unawaited(caller, { visit }) {
    const result = await newest(caller);
    sleep(UNAWAITED_MS).then(() => visits.insertOne({ ...visit, _openid: caller, contextOpenid: caller })).catch(console.error);
    return result;
  },
  race: (caller) => Promise.race([newest(caller), sleep(RACE_TIMEOUT_MS).then(() => Promise.reject(new Error('timed out')))]),
  nested: (caller) => call('f1', caller, {}),
  buy: (caller, { item }) => client.withSession((/** @type {any} */ session) => session.withTransaction(async () => {
    const { stock } = await items.findOne({ _id: item }, { session });
    await items.updateOne({ _id: item }, { $set: { stock: stock - 1 } }, { session });
    await payments.insertOne({ _openid: caller, item, at: new Date() }, { session });
    return { left: stock - 1 };
  })),
};

/**
 * @param {string} name
 * @param {string} caller
 * @param {Event} event
 * @returns {Promise<object>}
 */
async function call(name, caller, event) {
  if (name === 'router' && !event.route) return { result: await call(name, caller, { route: 'orders' }), answered: `${caller} router outer` };
  const result = await (BODIES[name] ?? newest)(caller, event);
  return { result, answered: `${caller} ${name} ${withSecret.includes(name) ? secretOf(name) : 'none'}` };
}

const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
  if (request.url === '/readyz') return void response.end();
  let body = '';
  request.setEncoding('utf8').on('data', (text) => (body += text)).on('end', async () => {
    const answer = await call(String(request.url).slice('/v1/functions/'.length), String(request.headers['x-openid']), JSON.parse(body)).catch((error) => {
      response.statusCode = 500;
      return { code: error.name, message: error.message };
    });
    response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
  });
});

process.stdin.on('end', () => process.exit()).resume();
client.connect().then(() => server.listen(Number(port), '127.0.0.1', BACKLOG));
