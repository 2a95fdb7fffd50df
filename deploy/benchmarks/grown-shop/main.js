// Runs one row of the suite `grown-shop`, in network and PID namespaces whose end stops the nodes.
'use strict';

const fs = require('node:fs');
const { startStandIn } = require('../../../node/tests/wechat/stand-in');
const { APP } = require('../endurance/shop');
const { parseOptions } = require('../load/compare');
const { buildOf } = require('../report/build');
const { drill } = require('./drill');
const { growth, imported } = require('./indexes');
const { excess, highest, overload, purchases } = require('./overload');
const { sale } = require('./sale');
const { prepare, startCopy } = require('./shop');

/**
 * @typedef {object} Context
 * @property {import('./shop').GrownShop} shop Running, with its data but without its app.
 * @property {import('../endurance/customers').WeChat} wechat
 * @property {number} rate 0 if the row must find it.
 * @property {number} seconds
 * @property {(name: string, run: object) => void} save The first call replaces the row's earlier result.
 *
 * @typedef {(context: Context) => Promise<void>} Row
 */

/** @type {Record<string, [Row, Record<string, string>]>} With their default options. `loaded` is the number of orders at the start. */
const ROWS = {
  growth: [growth, { orders: '2000000', seconds: '1800', rate: '100', indexes: 'none', loaded: '200' }],
  imported: [imported, { orders: '2000000', seconds: '300', rate: '100', indexes: 'none' }],
  overload: [overload, { orders: '200000', seconds: '20', rate: '0' }],
  highest: [highest, { orders: '200000', seconds: '20', rate: '0' }],
  excess: [excess, { orders: '200000', seconds: '20', rate: '0' }],
  purchases: [purchases, { orders: '200000', seconds: '20', rate: '0' }],
  sale: [sale, { orders: '200000', seconds: '5', rate: '200' }],
  drill: [drill, { orders: '20000', seconds: '90', rate: '100', nodes: '3' }],
};

async function main() {
  const given = parseOptions(['row', 'yunbase', 'port', 'work', 'dev', 'out', 'kept', 'orders', 'rate', 'prepare']);
  const [run, defaults] = ROWS[given.row];
  /** @type {Record<string, string>} */
  const options = { nodes: '1', indexes: 'declared', ...defaults, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value)) };
  options.loaded ??= options.orders;
  if (options.prepare) return prepare(options);

  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  const shop = await startCopy(options);
  const logs = shop.nodes().map(({ dir }) => `${dir}/node.log`);
  process.on('exit', () => logs.forEach((log, at) => fs.copyFileSync(log, `${options.out}/node${at + 1}.log`)));
  const labels = { row: options.row, orders: shop.orders, ...buildOf(options.yunbase) };
  let lines = '';
  /** @type {Context['save']} */
  const save = (name, result) => fs.writeFileSync(`${options.out}/result.jsonl`, (lines += `${JSON.stringify({ name, ...labels, ...result })}\n`));
  await run({ shop, wechat, rate: Number(options.rate), seconds: Number(options.seconds), save });
}

main().then(() => process.exit(), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
