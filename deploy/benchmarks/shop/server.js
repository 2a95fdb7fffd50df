// The functions of this folder as one plain Node.js server on MongoDB. It trusts the caller's `x-openid` header.
// Usage: server.js PORT MONGODB_URI
'use strict';

const http = require('node:http');
const { MongoClient } = require('../query-benchmark/driver');

const options = { readConcern: { level: 'majority' }, writeConcern: { w: 'majority', journal: true } };
const db = new MongoClient(process.argv[3], options).db('shop');
const [orders, payments] = [db.collection('orders'), db.collection('payments')];

/** @type {Record<string, (openid: string, event: {order: string}) => Promise<object>>} */
const ROUTES = {
  '/v1/functions/newest': (openid) => orders.find({ _openid: openid }).sort({ createdAt: -1 }).limit(20).toArray(),

  async '/v1/functions/pay'(openid, event) {
    const data = await orders.findOne({ _id: event.order });
    if (data._openid !== openid) throw new Error('the order belongs to another user');
    const { modifiedCount } = await orders.updateOne({ _id: event.order }, { $inc: { amount: 1 } });
    const { insertedId } = await payments.insertOne({ _openid: openid, order: event.order, amount: data.amount, at: new Date() });
    return { updated: modifiedCount, payment: insertedId };
  },
};

http.createServer((request, response) => {
  let body = '';
  request.setEncoding('utf8').on('data', (text) => (body += text)).on('end', async () => {
    const result = await ROUTES[String(request.url)](String(request.headers['x-openid']), JSON.parse(body)).catch(String);
    response.setHeader('content-type', 'application/json').end(JSON.stringify(result));
  });
}).listen(Number(process.argv[2]), '127.0.0.1');
