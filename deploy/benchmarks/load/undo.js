// Overwrites goods and undoes that while users order, and prints each run as a line of JSON.
'use strict';

const { execFile } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { promisify } = require('node:util');
const { offer } = require('../busy-day/arrivals');
const { Yunbase } = require('../query-benchmark/yunbase');
const { parseOptions } = require('./compare');
const { awaitIdle, memoryMib } = require('./cpu');
const { random } = require('./shop');
const { signInUsers } = require('./users');

const [PRICE, STOCK] = [10, 50_000];
const INSERT_DOCUMENTS = 500;
/** The load runs in slices, so that it can end with the undo. */
const SLICE_SECONDS = 2;
const BUY = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
exports.main = async ({ good }) => {
  await db.collection('goods').doc(good).update({ data: { stock: db.command.inc(-1) } });
  await db.collection('orders').add({ data: { good } });
  return 'ordered';
};`;

const options = parseOptions(['dev', 'yunbase', 'work', 'rate', 'documents']);
const yunbase = new Yunbase(options.dev);
/** @param {number} n */
const idOf = (n) => `good-${String(n).padStart(8, '0')}`;

/** Runs a command, and returns the values that it printed. @type {(...words: string[]) => Promise<any[]>} */
async function cli(...words) {
  const { stdout } = await promisify(execFile)(options.yunbase, [...words, '--target', options.dev, '-o', 'jsonl'], { maxBuffer: 1 << 28 });
  return stdout.split('\n').filter(Boolean).map((line) => JSON.parse(line));
}

/** @param {() => Promise<unknown>} work */
async function secondsOf(work) {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

/** @param {number} count */
async function openShop(count) {
  for (const collection of ['goods', 'orders']) await yunbase.execute({ createCollection: { collection } });
  for (let first = 0; first < count; first += INSERT_DOCUMENTS) {
    const good = (/** @type {unknown} */ _, /** @type {number} */ n) => ({ _id: idOf(first + n), price: PRICE, stock: STOCK, text: randomBytes(480).toString('hex') });
    await yunbase.execute({ insert: { collection: 'goods', documents: Array.from({ length: Math.min(INSERT_DOCUMENTS, count - first) }, good) } });
  }
  fs.mkdirSync(`${options.work}/functions/buy`, { recursive: true });
  fs.writeFileSync(`${options.work}/functions/buy/index.js`, BUY);
  await promisify(execFile)(options.yunbase, ['deploy', `${options.work}/functions`, '--target', options.dev]);
}

/** @param {import('../busy-day/phones').Call} call */
async function call({ name, user, event }) {
  try {
    const request = { method: 'POST', headers: { authorization: `Bearer ${user.token}`, 'content-type': 'application/json' }, body: JSON.stringify(event) };
    const response = await fetch(`${yunbase.dev.http[random(yunbase.dev.http.length)]}/v1/functions/${name}`, request);
    const body = Buffer.from(await response.arrayBuffer());
    return response.ok ? { body, requests: 1 } : { code: `HTTP ${response.status}`, message: String(body), requests: 1 };
  } catch (error) {
    return { code: 'no response', message: String(error), requests: 1 };
  }
}

/** Overwrites the first `goods` goods, and undoes that. @param {number} goods @param {() => void} beforeUndo */
async function mistakeAndUndo(goods, beforeUndo) {
  const filter = JSON.stringify({ _id: { $lt: idOf(goods) } });
  const mistake_s = await secondsOf(() => cli('db', 'update', 'goods', filter, '{"$set": {"price": 1, "stock": 999999}}', '--many', '--timeout', '600'));
  const [{ operation }] = await cli('db', 'history', 'goods', '--field', 'price', '--origin', 'key');
  const memory = () => yunbase.pids.map((pid) => memoryMib([pid]));
  beforeUndo();
  const before = memory();
  let grown_mib = 0;
  const sampler = setInterval(() => (grown_mib = Math.max(grown_mib, ...memory().map((mib, at) => mib - before[at]))), 500);
  const undo_s = await secondsOf(() => cli('db', 'undo', 'goods', '--operation', operation, '--counter', 'stock', '--yes')).finally(() => clearInterval(sampler));
  const history_ms = 1000 * (await secondsOf(() => cli('db', 'history', 'goods', idOf(0))));
  return { goods, mistake_s, undo_s, grown_mib, history_ms };
}

/** The goods whose price is wrong, or whose stock does not match their orders. */
async function wrongGoods() {
  const sold = new Map();
  for (const { good } of await cli('db', 'find', 'orders', '--limit', '0')) sold.set(good, (sold.get(good) ?? 0) + 1);
  const goods = await cli('db', 'find', 'goods', '--project', '{"text": 0}', '--limit', '0');
  return goods.filter(({ _id, price, stock }) => price !== PRICE || stock !== STOCK - (sold.get(_id) ?? 0)).length;
}

async function main() {
  const [count, rate] = [options.documents, options.rate].map(Number);
  const users = await signInUsers(yunbase, 100);
  await openShop(count);
  await awaitIdle(yunbase.pids);
  const next = () => ({ name: 'buy', user: users[random(users.length)], event: { good: idOf(random(count)) }, isCorrect: (/** @type {Buffer} */ body) => body.includes('ordered') });
  await offer({ call }, { rate: rate / 4, seconds: 8, next });
  for (const goods of [Math.ceil(count / 10), count]) {
    const slices = [offer({ call }, { rate, seconds: SLICE_SECONDS, next })];
    const load = setInterval(() => slices.push(offer({ call }, { rate, seconds: SLICE_SECONDS, next })), 1000 * SLICE_SECONDS);
    let firstOfUndo = 0;
    const run = await mistakeAndUndo(goods, () => (firstOfUndo = slices.length)).finally(() => clearInterval(load));
    const done = await Promise.all(slices);
    const [calls, errors] = ['calls', 'errors'].map((name) => done.reduce((sum, slice) => sum + slice[name], 0));
    const wrong_goods = await wrongGoods();
    const first_failure = wrong_goods ? 'wrong goods' : done.flatMap(({ failures }) => Object.values(failures))[0]?.example;
    const [mistake_p99_us, undo_p99_us] = [done.slice(0, firstOfUndo), done.slice(firstOfUndo)].map((part) => Math.max(0, ...part.map(({ p99_us }) => p99_us)));
    console.log(JSON.stringify({ name: 'undo', ...run, calls, errors, mistake_p99_us, undo_p99_us, wrong_goods, first_failure }));
  }
}

main().then(() => process.exit(), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
