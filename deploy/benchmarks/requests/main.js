// Runs the rows of `rows.js` on one size of cluster, and prints each run as a line of JSON.
// Without --uri, there is no peer, and without --previous, no previous release.
'use strict';

const { offer } = require('../busy-day/arrivals');
const { Phones } = require('../busy-day/phones');
const { compare, parseOptions } = require('../load/compare');
const { awaitIdle, cpuUs } = require('../load/cpu');
const { HEADERS, httpPost } = require('../load/generator');
const { ORDERS_PER_USER, writeOrders } = require('../load/shop');
const { callHeaders } = require('../load/users');
const { requestsOf } = require('./requests');
const { CLIENTS, ROWS } = require('./rows');
const { openCluster, openPeer } = require('./sides');

/**
 * @typedef {import('./sides').Side} Side
 * @typedef {import('./rows').Row} Row
 */

/** Opens the connections of a round at a fixed rate. */
const LEAD_IN_SECONDS = 1;
const OPENID_LENGTH = 28;

const options = parseOptions([
  'work', 'nodes', 'only', 'orders', 'rate', 'calls', 'yunbase', 'yunbase-pids', 'previous', 'previous-pids',
  'uri', 'mongorestore', 'peer-port', 'peer-pids', 'peer-key',
]);
const nodes = Number(options.nodes);
/** @type {Record<string, Side>} */
const sides = {};

/** @param {object} run */
const print = (run) => console.log(JSON.stringify(run));

/**
 * Waits for what the last run has left to do, and names the processes of the next for a profiler.
 * @param {Row} row
 * @param {string} name
 */
async function settle({ row }, name) {
  await awaitIdle(Object.values(sides).flatMap(({ pids }) => pids));
  console.error(`measuring ${row} on ${name}, processes ${sides[name].pids.join(',')}`);
}

/**
 * Warms each side up, and then saturates them in turn.
 * @param {Row} row
 * @param {string | number} rounds
 * @returns {Promise<Record<string, {sent: number, correct: number}>>} The requests of each side, with those of the warm-up.
 */
async function saturate(row, rounds) {
  const counts = Object.fromEntries(Object.keys(sides).map((name) => [name, { sent: 0, correct: 0 }]));
  const loads = Object.entries(sides).map(([name, side]) => {
    const { route, next } = requestsOf(row.request, side);
    const exchange = () => {
      const { user, event, isCorrect } = next();
      counts[name].sent++;
      /** @param {Buffer} response */
      const marker = (response) => isCorrect(response.subarray(response.indexOf('\r\n\r\n') + 4)) && Boolean(++counts[name].correct);
      return { request: route === '/web' ? event : { ...event, [HEADERS]: callHeaders(user) }, marker };
    };
    return [name, [{ protocol: httpPost(route), ports: side.ports, pids: side.pids }, exchange]];
  });
  await compare(Object.fromEntries(loads), { row: row.row, nodes, clients: CLIENTS }, { ...options, rounds }, (name) => settle(row, name));
  return counts;
}

/**
 * Each correct answer must have stored one payment and raised one amount by 1. A call that failed may have done so.
 * @param {Row} row
 */
async function pay(row) {
  /** @type {Record<string, number>} */
  const amounts = {};
  for (const [name, side] of Object.entries(sides)) amounts[name] = await side.sum('orders', '$amount');
  for (const [name, { sent, correct }] of Object.entries(await saturate(row, options.rounds))) {
    const stored = [await sides[name].sum('payments', 1), await sides[name].sum('orders', '$amount') - amounts[name]];
    const errors = Math.max(...stored.flatMap((count) => [correct - count, count - sent]));
    const first_failure = `${correct} of ${sent} calls succeeded, but there are ${stored[0]} payments and ${stored[1]} updates`;
    if (errors > 0) print({ name: `${name}_stored`, row: row.row, nodes, errors, first_failure });
  }
}

/**
 * Divides the calls among the rounds, and prints one run for each side, so that its percentiles cover them all.
 * @param {Row} row
 */
async function offerSteadily(row) {
  // A few thousand calls would end before V8 has optimized the code.
  await saturate(row, 0);
  const [rate, rounds] = [Number(options.rate), Number(options.rounds)];
  const seconds = Math.ceil(Number(options.calls) / rounds) / rate;
  const totals = Object.keys(sides).map((name) => ({ name, calls: 0, errors: 0, usedUs: 0, latencies: [], failures: {} }));
  for (let round = 1; round <= rounds; round++) {
    for (const total of totals) {
      const { name, latencies } = total;
      const [side, phones] = [sides[name], new Phones(sides[name].ports, { retries: false })];
      const { next } = requestsOf(row.request, side);
      await settle(row, name);
      const leadIn = await offer(phones, { rate, seconds: LEAD_IN_SECONDS, next });
      const before = cpuUs(side.pids);
      const { calls, errors, failures, p50_us, p99_us } = await offer(phones, { rate, seconds, next, latencies });
      total.usedUs += cpuUs(side.pids) - before;
      phones.close();
      total.calls += calls;
      total.errors += leadIn.errors + errors;
      Object.assign(total.failures, leadIn.failures, failures);
      if (round < rounds) continue;
      const figures = { rate, calls: total.calls, errors: total.errors, p50_us, p99_us, server_cpu_us_per_op: total.usedUs / total.calls };
      print({ name, row: row.row, nodes, ...figures, ...(total.errors > 0 && { first_failure: JSON.stringify(total.failures) }) });
    }
  }
}

async function main() {
  const length = Math.ceil(Number(options.orders) / ORDERS_PER_USER);
  const openids = Array.from({ length }, (_, n) => `o${String(n).padStart(OPENID_LENGTH - 1, 'x')}`);
  const orders = `${options.work}/orders.bson`;
  writeOrders(orders, openids.map((openid) => ({ openid })));
  for (const name of ['yunbase', 'previous'].filter((name) => options[name])) {
    console.error(`preparing ${name}`);
    sides[name] = await openCluster({ program: options[name], folder: `${options.work}/${name}`, pids: options[`${name}-pids`] }, openids, orders);
    print({ name: `${name}_build`, value: { ...sides[name].build, orders: length * ORDERS_PER_USER } });
  }
  if (options.uri) sides.peer = await openPeer(options, openids, orders, sides.yunbase.env);

  for (const row of ROWS.filter(({ row }) => options.only.split(' ').includes(row))) {
    if (row.isSteady) await offerSteadily(row);
    else if (row.request === 'pay') await pay(row);
    else await saturate(row, options.rounds);
  }
}

// Idle connections would keep the process alive.
main().then(() => process.exit(), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
