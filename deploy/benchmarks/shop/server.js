// The functions of this folder, and two reads of a page, as one plain Node.js server on MongoDB. With a key, it checks the caller's
// token. Without one, it trusts the `x-openid` header. Usage: server.js PORT MONGODB_URI [KEY]
'use strict';

const http = require('node:http');
const { MongoClient } = require('../query-benchmark/driver');
const { openidOf } = require('./token');

const [port, uri, key] = process.argv.slice(2);
const options = { readConcern: { level: 'majority' }, writeConcern: { w: 'majority', journal: true } };
const db = new MongoClient(uri, options).db('shop');
const [orders, payments] = [db.collection('orders'), db.collection('payments')];

/** @param {string} openid */
const newest = (openid) => orders.find({ _openid: openid }).sort({ createdAt: -1 }).limit(20).toArray();

/** @type {Record<string, (openid: string, event: {order: string, query: {_id?: string}}) => Promise<object>>} */
const ROUTES = {
  '/web': async (openid, { query: { _id } }) => ({ data: { list: _id ? [await orders.findOne({ _id, _openid: openid })] : await newest(openid) } }),
  '/v1/functions/newest': newest,
  '/v1/functions/nested': newest,

  async '/v1/functions/pay'(openid, event) {
    const data = await orders.findOne({ _id: event.order });
    if (data._openid !== openid) throw new Error('the order belongs to another user');
    const { modifiedCount } = await orders.updateOne({ _id: event.order }, { $inc: { amount: 1 } });
    const { insertedId } = await payments.insertOne({ _openid: openid, order: event.order, amount: data.amount, at: new Date() });
    return { updated: modifiedCount, payment: insertedId };
  },
};

/**
 * @param {http.IncomingMessage} request
 * @param {string} body
 */
async function answer({ url, headers }, body) {
  const event = JSON.parse(body);
  const openid = key ? openidOf(key, event.access_token ?? String(headers.authorization).slice('Bearer '.length)) : String(headers['x-openid']);
  return ROUTES[String(url)](openid, event);
}

http.createServer((request, response) => {
  let body = '';
  request.setEncoding('utf8').on('data', (text) => (body += text)).on('end', async () => {
    const result = await answer(request, body).catch(String);
    response.setHeader('content-type', 'application/json').end(JSON.stringify(result));
  });
}).listen(Number(port), '127.0.0.1');
