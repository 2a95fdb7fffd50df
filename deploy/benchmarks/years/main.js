// Runs the named rows on one new node, and prints each as a line of JSON.
'use strict';

const { parseArgs } = require('node:util');
const { signInUsers } = require('../load/users');
const { backup, line, segments } = require('./backups');
const { cache } = require('./cache');
const { folderMib, purge } = require('./purge');
const { list, unpaid } = require('./queries');
const { Shop } = require('./shop');

/** Their orders fit in the cache, so that reading them does not hide the cost of compression. */
const ACTIVE_USERS = 100;

async function main() {
  const names = ['yunbase', 'dev', 'work', 'orders', 'seconds', 'rounds'];
  const { values, positionals } = parseArgs({ allowPositionals: true, options: Object.fromEntries(names.map((name) => [name, { type: 'string' }])) });
  const shop = new Shop(/** @type {Record<string, string>} */ (values));
  const newMib = folderMib(shop);
  shop.activeUsers = await signInUsers(shop, ACTIVE_USERS);
  /** @type {Record<string, (shop: Shop) => Promise<object>>} */
  const rows = { list, unpaid, backup, cache, purge: () => purge(shop, newMib), line, segments };
  for (const name of positionals) {
    const text = JSON.stringify({ name, orders: shop.orders, ...await rows[name](shop) });
    console.log(text);
    console.error(text);
  }
}

main().then(() => process.exit(), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
