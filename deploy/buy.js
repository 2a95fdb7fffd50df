#!/usr/bin/env node
// Buys one item in the quickstart's shop as a WeChat user, through the Mini Program client: deploy/buy.js [CLUSTER_FOLDER]
'use strict';

const fs = require('node:fs');
const path = require('node:path');

const dir = path.resolve(process.argv[2] ?? process.env.YUNBASE_DIR ?? path.join(__dirname, '../.yunbase'));
const testModule = path.join(dir, 'shop/tests/yunbase');
const PAID_WITHIN_MS = 120_000;

async function main() {
  if (!fs.existsSync(path.join(dir, 'dev.json'))) throw new Error(`no cluster is running in ${dir}; start deploy/quickstart first`);
  const { http, env } = JSON.parse(fs.readFileSync(path.join(dir, 'dev.json'), 'utf8'));
  /** @type {typeof import('../node/commands/project/src/test_module/caller')} */
  const { createCaller } = require(path.join(testModule, 'caller'));
  /** @type {typeof import('../node/commands/project/src/test_module')} */
  const { eventually } = require(testModule);
  // The client has the addresses of all nodes, and turns to another when one does not answer.
  const { caller: buyer, close } = createCaller({ url: http, env, appid: 'touristappid', dir, settled: async () => {} }, { devUser: 'wang' });
  const { db } = buyer;
  try {
    const inStock = db.collection('goods').where({ stock: db.command.gt(0) });
    const [item] = (await inStock.orderBy('stock', 'desc').limit(1).get()).data;
    if (!item) throw new Error(`the shop has nothing in stock; add goods in the console, or stop the quickstart and delete ${dir}`);
    console.log(`chose    ${item.name}, ${item.stock} in stock`);

    const { orderId, payment, error } = await buyer.call('checkout', { itemId: item._id, address: 'Hangzhou' });
    if (error) throw new Error(`checkout refused the order: ${error}`);
    console.log(`ordered  ${orderId}`);

    await buyer.pay(payment);
    await eventually(async () => {
      const { data: order } = await db.collection('orders').doc(orderId).get();
      if (order.state !== 'paid') throw new Error(`the order ${orderId} is still ${order.state}; see 'yunbase fn logs paid --target ${dir}'`);
      console.log(`paid     ${order.fee} fen`);
    }, PAID_WITHIN_MS);
  } finally {
    close();
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
