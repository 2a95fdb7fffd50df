// MongoDB's side of `documents.sh`: runs a workload of `yunbase bench` through the official driver, and prints the same fields.
'use strict';

const { hash, randomBytes, randomInt } = require('node:crypto');
const { MongoClient } = require('../query-benchmark/driver');
const { parseOptions } = require('./compare');
const { cpuUs } = require('./cpu');

const VALUE_BYTES = 1024;
const UPSERTS = 100;
const FILL_DOCUMENTS = 1000;
const DURABLE = { w: 'majority', journal: true };

const options = parseOptions(['workload', 'clients', 'records', 'uri', 'pids']);
const [clients, records] = [Number(options.clients), Number(options.records)];
const mongo = new MongoClient(options.uri, { writeConcern: DURABLE, maxPoolSize: clients });
const collection = mongo.db('bench').collection('documents');

const keys = Array.from({ length: 2 * records }, (_, number) => hash('md5', String(number)));
const values = Array.from({ length: 64 }, () => randomBytes(VALUE_BYTES).toString('base64').slice(0, VALUE_BYTES));
const value = () => values[randomInt(values.length)];

/** One operation of each workload, in a client's session. @type {Record<string, (session: any) => Promise<unknown>>} */
const WORKLOADS = {
  'sdk-txn': (session) => {
    const [from, amount] = [randomInt(records), randomInt(1, 100)];
    const to = (from + randomInt(1, records)) % records;
    return session.withTransaction(async () => {
      for (const [number, change] of [[from, -amount], [to, amount]]) {
        const filter = { _id: keys[number] };
        const { money = 0 } = await collection.findOne(filter, { session });
        await collection.updateOne(filter, { $set: { money: money + change } }, { session });
      }
    }, { readConcern: { level: 'snapshot' }, writeConcern: DURABLE });
  },

  'bulk-upsert': (session) => {
    const upsert = () => ({ updateOne: { filter: { _id: keys[randomInt(keys.length)] }, update: { $set: { value: value() } }, upsert: true } });
    return collection.bulkWrite(Array.from({ length: UPSERTS }, upsert), { ordered: false, session });
  },
};

/**
 * Runs each client's operations one after the other. A failed operation ends the program.
 * @param {number} seconds
 * @returns {Promise<Float64Array>} The latencies in microseconds, in ascending order.
 */
async function load(seconds) {
  const until = performance.now() + seconds * 1000;
  const latencies = /** @type {number[]} */ ([]);
  /** @param {unknown} session */
  const client = async (session) => {
    for (let began = performance.now(); began < until; began = performance.now()) {
      await WORKLOADS[options.workload](session);
      latencies.push(1000 * (performance.now() - began));
    }
  };
  await Promise.all(Array.from({ length: clients }, () => mongo.withSession(client)));
  return Float64Array.from(latencies).sort();
}

async function main() {
  for (let first = 0; first < records; first += FILL_DOCUMENTS) {
    await collection.insertMany(keys.slice(first, Math.min(first + FILL_DOCUMENTS, records)).map((_id) => ({ _id, value: value() })));
  }
  await load(Number(options['warmup-seconds']));
  const pids = options.pids.split(' ');
  const [before, began] = [cpuUs(pids), performance.now()];
  const latencies = await load(Number(options.seconds));
  const [tookMs, usedUs, ops] = [performance.now() - began, cpuUs(pids) - before, latencies.length];
  const [p50_us, p99_us] = [0.5, 0.99].map((share) => latencies[Math.floor(ops * share)]);
  const rates = { ops_per_s: (ops * 1000) / tookMs, server_cpu_us_per_op: usedUs / ops };
  console.log(JSON.stringify({ workload: options.workload, clients, ops, errors: 0, ...rates, p50_us, p99_us }));
  await collection.drop();
}

main().finally(() => mongo.close());
