// The MongoDB side of the sweep, through the official driver.
'use strict';

const { execFile } = require('node:child_process');
const { promisify } = require('node:util');
const { MongoClient } = require('../query-benchmark/driver');

const DATABASE = 'shop';
/** More documents than any query returns, so that each is one round trip. */
const BATCH_SIZE = 1001;
/** yunbase acknowledges a write only when it is on disk. */
const writeConcern = { w: 'majority', j: true };

class MongoDb {
  /** @param {Record<string, string>} options */
  constructor(options) {
    this.options = options;
    this.pids = [Number(options['mongod-pid'])];
    this.folder = `${options.work}/mongo0`;
    this.client = new MongoClient(options.uri);
    this.database = this.client.db(DATABASE);
  }

  /**
   * @param {string} name One of MongoDB's programs.
   * @param {string[]} words
   */
  tool(name, ...words) {
    return promisify(execFile)(`${this.options.tools}/${name}`, ['--quiet', '--uri', this.options.uri, '--db', DATABASE, ...words]);
  }

  /**
   * @param {string} collection
   * @param {string} file
   */
  importFile(collection, file) {
    return this.tool('mongorestore', '--collection', collection, '--maintainInsertionOrder', file);
  }

  /**
   * @param {string} collection
   * @param {object[]} keys
   */
  async createIndexes(collection, keys) {
    if (keys.length > 0) await this.database.collection(collection).createIndexes(keys.map((key) => ({ key })));
  }

  /**
   * Builds the indexes last, which is faster in MongoDB.
   * @param {string} dump
   * @param {import('../query-benchmark/data').Indexes} indexes
   */
  async load(dump, indexes) {
    for (const [collection, keys] of Object.entries(indexes)) {
      await this.importFile(collection, `${dump}/${collection}.bson`);
      // yunbase gives every collection an index on `_openid`.
      await this.createIndexes(collection, [...keys, { _openid: 1 }]);
    }
  }

  /** @param {import('../query-benchmark/shapes').Query} query */
  runBulk(query) {
    return this.run(query);
  }

  /** Writes a checkpoint, which would otherwise fall into a later measurement. */
  flush() {
    return this.client.db('admin').command({ fsync: 1 });
  }

  /**
   * @param {import('../query-benchmark/shapes').Query} query
   * @returns {Promise<any>} Documents, or the number counted or changed.
   */
  async run({ op, collection, filter: q, projection, sort, skip, limit, pipeline, update: u, multi = true, documents }) {
    const reply = await this.database.command({
      find: { find: collection, filter: q, projection: projection ?? {}, sort: sort ?? {}, skip: skip ?? 0, limit, batchSize: BATCH_SIZE },
      count: { count: collection, query: q },
      aggregate: { aggregate: collection, pipeline, cursor: { batchSize: BATCH_SIZE } },
      insert: { insert: collection, documents, writeConcern },
      update: { update: collection, updates: [{ q, u, multi }], writeConcern },
      remove: { delete: collection, deletes: [{ q, limit: multi ? 0 : 1 }], writeConcern },
    }[op]);
    const failure = reply.writeErrors?.[0] ?? reply.writeConcernError;
    if (failure) throw new Error(`MongoDB refused a write: ${failure.errmsg}`);
    return reply.cursor?.firstBatch ?? reply.nModified ?? reply.n;
  }
}

exports.MongoDb = MongoDb;
