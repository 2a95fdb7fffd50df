// The bytes and the CPU time of queries, at a fixed rate.
'use strict';

const http = require('node:http');
const { buffer } = require('node:stream/consumers');
const { setTimeout: sleep } = require('node:timers/promises');
const { gunzipSync } = require('node:zlib');
const { awaitIdle, cpuUs } = require('../load/cpu');
const { PAGE, id, random } = require('../load/shop');
const { FEW } = require('./shop');

/**
 * @typedef {import('./shop').Shop} Shop
 * @typedef {{query: {_openid?: string, status?: string}, count: number, encoding: string}} Variant
 */

const RATE = 200;
const PAYMENTS_AT_ONCE = 1000;

/**
 * Sends the Mini Program client's request as one of the active users, and checks the orders in the answer.
 * @param {Shop} shop
 * @param {Variant} variant
 * @returns {Promise<number>} The bytes of the response's body.
 */
async function ask(shop, { query, count, encoding }) {
  const order = [{ field: 'createdAt', direction: 'desc' }];
  const { openid, token } = shop.activeUsers[random(Math.min(shop.activeUsers.length, shop.users))];
  const body = { action: 'database.getDocument', env: shop.dev.env, access_token: token, collectionName: 'orders', query, order, offset: 0, limit: PAGE };
  const options = { method: 'POST', agent: shop.agent, headers: { 'content-type': 'application/json', 'accept-encoding': encoding } };
  /** @type {http.IncomingMessage} */
  const response = await new Promise((resolve, reject) => http.request(`${shop.url}/web`, options, resolve).on('error', reject).end(JSON.stringify(body)));
  const sent = await buffer(response);
  const text = String(response.headers['content-encoding'] === 'gzip' ? gunzipSync(sent) : sent);
  /** @type {string[]} */
  const found = JSON.parse(text).data?.list ?? [];
  const marker = query.status ? `"status":"${query.status}"` : `"_openid":"${openid}"`;
  if (found.length !== count || !found.every((one) => one.includes(marker))) throw new Error(`expected ${count} orders with ${marker}: ${text.slice(0, 300)}`);
  return sent.length;
}

/**
 * Runs the variants in turn, after one round that is not counted.
 * @param {Shop} shop
 * @param {Record<string, Variant>} variants
 */
async function alternate(shop, variants) {
  const [requests, rounds] = [RATE * Number(shop.options.seconds), Number(shop.options.rounds)];
  /** @type {Record<string, number>} */
  const run = { errors: 0 };
  /** @type {(name: string, value: number) => void} */
  const add = (name, value) => void (run[name] = (run[name] ?? 0) + value / requests / rounds);
  for (const variant of Object.values(variants)) await ask(shop, variant);
  for (let round = 0; round <= rounds; round++) {
    for (const [name, variant] of Object.entries(variants)) {
      const before = cpuUs(shop.pids);
      const outcomes = await Promise.allSettled(Array.from({ length: requests }, (_, n) => sleep(1000 * n / RATE).then(() => ask(shop, variant))));
      if (round === 0) continue;
      add(`${name}_us`, cpuUs(shop.pids) - before);
      for (const outcome of outcomes) {
        if (outcome.status === 'fulfilled') add(`${name}_bytes`, outcome.value);
        else run.errors++;
      }
    }
  }
  return run;
}

/** @param {Shop} shop */
async function list(shop) {
  await shop.withOrders();
  const newest = { query: { _openid: '{openid}' }, count: PAGE };
  return alternate(shop, { plain: { ...newest, encoding: 'identity' }, gzip: { ...newest, encoding: 'gzip' } });
}

/**
 * Compares the few orders that remain unpaid with as many of a status that no order has left.
 * @param {Shop} shop
 */
async function unpaid(shop) {
  await shop.withOrders();
  const end = shop.orders - FEW;
  for (let first = shop.firstUnpaid; first < end; first += PAYMENTS_AT_ONCE) {
    const filter = { _id: { $gte: id(first), $lt: id(Math.min(first + PAYMENTS_AT_ONCE, end)) } };
    await shop.execute({ update: { collection: 'orders', filter, update: { $set: { status: 'paid' } }, multi: true } });
  }
  // The default rule would limit the query to the user's own orders.
  await shop.cli('rules', 'set', 'orders', 'readonly');
  await awaitIdle(shop.pids);
  /** @type {(status: string) => Variant} */
  const having = (status) => ({ query: { status }, count: FEW, encoding: 'identity' });
  return alternate(shop, { fresh: having('refunded'), aged: having('unpaid') });
}

module.exports = { list, unpaid };
