// The rows `growth` and `imported`, in which the node must find its own indexes.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { id } = require('../load/shop');
const { BATCH } = require('./app');
const { OPEN_EVERY, OPEN_SPAN } = require('./data');
const { offer, progress } = require('./load');

/** @typedef {import('./shop').GrownShop} Shop */

/** 5,000 calls at the default rate. */
const COMPARED_SECONDS = 50;
const CALM_SECONDS = 20;
const POLL_MS = 2000;
const WRITE_ATTEMPTS_MAX = 30;
/** A loader that falls behind is stopped after this multiple of its time. */
const OVERTIME = 1.25;

/** @type {(from: number, until: number) => number[]} */
const range = (from, until) => Array.from({ length: until - from }, (_, n) => from + n);

/**
 * Prints and records the changes of the automatic indexes.
 * @param {Shop} shop
 */
function watchIndexes(shop) {
  const began = performance.now();
  const changes = [{ second: 0, states: '', indexes: /** @type {object[]} */ ([]) }];
  const now = () => (performance.now() - began) / 1000;
  let busyAt = 0;
  const timer = setInterval(() => shop.automaticIndexes().then((indexes) => {
    const states = indexes.map(({ collection, name, state }) => `${collection}.${name} ${state}`).join(', ');
    if (indexes.some(({ state }) => state === 'building')) busyAt = now();
    if (states === changes[changes.length - 1].states) return;
    changes.push({ second: (busyAt = now()), states, indexes });
    progress(`automatic indexes at ${shop.loaded} orders: ${states}`);
  }, (error) => progress(`warning: cannot list the indexes: ${error.message}`)), POLL_MS);
  return { changes, calmSeconds: () => now() - busyAt, stop: () => clearInterval(timer) };
}

/**
 * Adds the remaining orders and their users at an even pace, and closes old orders by their ids.
 * @param {Shop} shop
 * @param {number} seconds
 * @returns {Promise<number>} The number of failed writes, which were repeated.
 */
async function addOrders(shop, seconds) {
  const [{ data, loaded: first }, began] = [shop, performance.now()];
  let errors = 0;
  /** @param {object} operation */
  const write = async (operation) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await shop.execute(operation);
      } catch (/** @type {any} */ error) {
        if (attempt > 1 && error.message.includes('DATABASE_DUPLICATE_WRITE')) return;
        if (attempt === WRITE_ATTEMPTS_MAX) throw error;
        errors++;
        progress(`a write of the loader failed: ${error.message}`);
        await sleep(500);
      }
    }
  };
  while (shop.loaded < shop.orders && performance.now() - began < 1000 * seconds * OVERTIME) {
    const [from, until] = [shop.loaded, shop.loaded + BATCH];
    await sleep(Math.max(0, began + 1000 * seconds * (from - first) / (shop.orders - first) - performance.now()));
    const closed = range(from - OPEN_SPAN, until - OPEN_SPAN).filter((n) => n >= 0 && n % OPEN_EVERY === 0).map(id);
    const users = range(data.usersAt(from), data.usersAt(until)).map((n) => data.user(n));
    await Promise.all([
      closed.length && write({ update: { collection: 'orders', filter: { _id: { $in: closed } }, update: { $set: { status: 'done' } }, multi: true } }),
      users.length && write({ insert: { collection: 'users', documents: users } }),
    ]);
    await write({ insert: { collection: 'orders', documents: range(from, until).map((n) => data.order(n, until)) } });
    shop.loaded = until;
  }
  return errors;
}

/** @type {import('./main').Row} */
async function growth({ shop, wechat, rate, seconds, save }) {
  await shop.open(wechat);
  const watch = watchIndexes(shop);
  let isLoaded = false;
  const [run, loader_errors] = await Promise.all([
    offer(shop, { work: 'While the orders arrive', rate, seconds: Infinity, isDone: () => isLoaded }),
    addOrders(shop, seconds).finally(() => (isLoaded = true)),
  ]);
  watch.stop();
  save('growth', { ...run, loader_errors, loaded: shop.loaded, changes: watch.changes, indexes: watch.changes.at(-1)?.indexes });

  /** @param {string} kind */
  const measure = async (kind) => {
    await shop.settle();
    const warm_up = await shop.warmUp(rate);
    save(kind, { ...await offer(shop, { work: `Then, with ${kind} indexes`, rate, seconds: Math.min(COMPARED_SECONDS, seconds) }), warm_up });
  };
  await measure('automatic');
  await shop.declareIndexes();
  await shop.settle();
  for (const { collection, name } of await shop.automaticIndexes()) {
    progress(`dropping ${collection}.${name}, which no declared index has replaced`);
    await shop.execute({ dropIndex: { collection, name } });
  }
  await measure('declared');
}

/** @type {import('./main').Row} */
async function imported({ shop, wechat, rate, seconds, save }) {
  await shop.open(wechat);
  const watch = watchIndexes(shop);
  let isCalm = false;
  const run = await offer(shop, { work: 'After an import', rate, seconds, isDone: (calm) => (isCalm = Math.min(calm, watch.calmSeconds()) >= CALM_SECONDS) });
  watch.stop();
  save('imported', { ...run, has_recovered: isCalm && run.last_failure_s < run.seconds, changes: watch.changes });
}

module.exports = { growth, imported };
