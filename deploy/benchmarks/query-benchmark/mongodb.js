// The MongoDB side of the benchmark, through the official driver.
'use strict';

const { execFile } = require('node:child_process');
const { promisify } = require('node:util');
const { INDEXES } = require('./data');
const { MongoClient } = require('./driver');

/** @typedef {import('./shapes').Query} Query */

const DATABASE = 'shop';
/** More documents than any query returns, so that each is one round trip. */
const BATCH_SIZE = 1000;

class MongoDb {
  /**
   * @param {string} port
   * @param {string} endUser
   */
  constructor(port, endUser) {
    this.uri = `mongodb://127.0.0.1:${port}/`;
    this.client = new MongoClient(this.uri);
    this.database = this.client.db(DATABASE);
    this.endUser = endUser;
  }

  /**
   * @param {string} mongorestore
   * @param {string} dump
   */
  async load(mongorestore, dump) {
    await this.client.connect();
    await promisify(execFile)(mongorestore, ['--uri', this.uri, '--db', DATABASE, '--maintainInsertionOrder', dump]);
    for (const [collection, indexes] of Object.entries(INDEXES)) {
      const keys = [...indexes, ['_openid']].map((paths) => ({ key: Object.fromEntries(paths.map((path) => [path, 1])) }));
      await this.database.collection(collection).createIndexes(keys);
    }
    await this.client.db('admin').command({ fsync: 1 });
  }

  /** @param {Query} query */
  command({ op, filter, sort, skip, limit, pipeline, update, asEndUser }) {
    const q = asEndUser ? { ...filter, _openid: this.endUser } : filter;
    return {
      find: { find: 'orders', filter: q, sort: sort ?? {}, skip: skip ?? 0, limit, batchSize: BATCH_SIZE },
      count: { count: 'orders', query: q },
      aggregate: { aggregate: 'orders', pipeline, cursor: { batchSize: BATCH_SIZE } },
      update: { update: 'orders', updates: [{ q, u: update, multi: true }] },
      remove: { delete: 'orders', deletes: [{ q, limit: 0 }] },
    }[op];
  }

  /**
   * @param {Query} query
   * @returns {Promise<any>} Documents, or the number counted or changed.
   */
  async run(query) {
    // yunbase acknowledges a write only when it is on disk.
    const durability = ['update', 'remove'].includes(query.op) ? { writeConcern: { j: true } } : {};
    const reply = await this.database.command({ ...this.command(query), ...durability });
    return reply.cursor?.firstBatch ?? reply.nModified ?? reply.n;
  }

  /**
   * @param {Query} query
   * @returns {Promise<number[]>} The keys and the documents examined.
   */
  async examined(query) {
    const plan = await this.database.command({ explain: this.command(query), verbosity: 'executionStats' });
    /** @type {any[]} A `$lookup` stage has totals of its own. */
    const parts = plan.stages?.map((/** @type {any} */ stage) => stage.$cursor?.executionStats ?? stage) ?? [plan.executionStats];
    return ['totalKeysExamined', 'totalDocsExamined'].map((name) => parts.reduce((sum, part) => sum + (part[name] ?? 0), 0));
  }
}

exports.MongoDb = MongoDb;
