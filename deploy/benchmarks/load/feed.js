// MongoDB's side of `yunbase bench feed`: a change stream through the official driver. It prints the same fields.
'use strict';

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { MongoClient } = require('../query-benchmark/driver');
const { parseOptions } = require('./compare');
const { cpuUs } = require('./cpu');

const VALUE_BYTES = 1024;
/** As in `node/commands/bench/src/feed.rs`. */
const CATCH_UP_CHANGES_MAX = Math.floor((64 << 20) / (VALUE_BYTES + 200));
const FILL_DOCUMENTS = 200;

const options = parseOptions(['clients', 'records', 'uri', 'pids']);
const clients = Number(options.clients);
const mongo = new MongoClient(options.uri, { writeConcern: { w: 'majority', journal: true }, maxPoolSize: clients + 1 });
const value = randomBytes(VALUE_BYTES).toString('base64').slice(0, VALUE_BYTES);

/**
 * Opens a change stream on the server, which the driver does only at the first read.
 * @param {any} collection
 */
async function open(collection) {
  const stream = collection.watch();
  assert.equal(await stream.tryNext(), null);
  return stream;
}

/**
 * Measures the changes that one reader receives while the clients insert.
 * @param {any} collection
 */
async function follow(collection) {
  const stream = await open(collection);
  const from = performance.now() + 1000 * Number(options['warmup-seconds']);
  const until = from + 1000 * Number(options.seconds);
  const latencies = /** @type {number[]} */ ([]);
  let missing = 0;

  const read = async () => {
    for await (const { fullDocument: { sentMs } } of stream) {
      if (sentMs === undefined) break;
      missing--;
      const now = performance.now();
      if (now >= from && now < until) latencies.push(1000 * (now - sentMs));
    }
  };
  const insert = async () => {
    for (; performance.now() < until; missing++) await collection.insertOne({ sentMs: performance.now(), value });
  };
  const write = async () => {
    await Promise.all(Array.from({ length: clients }, insert));
    await collection.insertOne({ _id: 'last' });
  };
  /** @param {number} time */
  const cpuAt = async (time) => {
    await sleep(Math.max(0, time - performance.now()));
    return cpuUs(options.pids.split(' '));
  };
  const [before, after] = await Promise.all([cpuAt(from), cpuAt(until), read(), write()]);
  assert.equal(missing, 0, 'the stream must have one change for each insert');

  const [ops, sorted] = [latencies.length, Float64Array.from(latencies).sort()];
  const [p50_us, p99_us] = [0.5, 0.99].map((share) => sorted[Math.floor(ops * share)]);
  return { ops, ops_per_s: ops / Number(options.seconds), server_cpu_us_per_op: (after - before) / ops, p50_us, p99_us };
}

/**
 * Writes documents while no stream is open, and returns how many changes a second a resumed stream reads.
 * @param {any} collection
 */
async function catchUp(collection) {
  const count = Math.min(Number(options.records), CATCH_UP_CHANGES_MAX);
  const idle = await open(collection);
  const { resumeToken } = idle;
  await idle.close();
  for (let written = 0; written < count; written += FILL_DOCUMENTS) {
    await collection.insertMany(Array.from({ length: Math.min(FILL_DOCUMENTS, count - written) }, () => ({ value })));
  }
  const began = performance.now();
  const stream = collection.watch([], { resumeAfter: resumeToken });
  for (let read = 0; read < count; read++) await stream.next();
  const tookMs = performance.now() - began;
  await stream.close();
  return (count * 1000) / tookMs;
}

async function main() {
  const collection = await mongo.db('bench').createCollection('feed');
  const followed = await follow(collection);
  console.log(JSON.stringify({ workload: 'feed', clients, errors: 0, ...followed, catch_up_per_s: await catchUp(collection) }));
  await collection.drop();
}

main().finally(() => mongo.close());
