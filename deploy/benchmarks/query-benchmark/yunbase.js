// The yunbase side of the benchmark: the JSON API for the administrator, and the browser SDK's REST API for the end user.
'use strict';

const { execFile } = require('node:child_process');
const fs = require('node:fs');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { BSON } = require('./driver');

/** @typedef {import('./shapes').Query} Query */

const ORDERS_ROUTE = '/v1/database/instances/(default)/databases/(default)/collections/orders/documents';

class Yunbase {
  /**
   * @param {string} folder The folder of a development cluster.
   * @param {number} node The position of the node that receives the requests.
   */
  constructor(folder, node = 0) {
    this.folder = folder;
    this.dev = JSON.parse(fs.readFileSync(`${folder}/dev.json`, 'utf8'));
    this.url = this.dev.http[node];
    /** @type {number[]} */
    this.pids = this.dev.nodes.map((/** @type {{pid: number}} */ { pid }) => pid);
    this.agent = new http.Agent({ keepAlive: true });
    this.endUser = { token: '', openid: '' };
  }

  /**
   * Uses `node:http`, because `fetch` takes longer than the fastest queries.
   * @param {string} route
   * @param {string} token
   * @param {object} [body] Sent by POST; without it the request is a GET.
   * @param {Record<string, string>} [more] Further headers.
   * @returns {Promise<any>}
   */
  async request(route, token, body, more) {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...more };
    const options = { method: body ? 'POST' : 'GET', agent: this.agent, headers };
    const text = await new Promise((resolve, reject) => {
      const request = http.request(this.url + route, options, (response) => {
        /** @type {Buffer[]} */
        const chunks = [];
        response.on('data', (chunk) => chunks.push(chunk)).on('error', reject);
        response.on('end', () => resolve(Buffer.concat(chunks).toString()));
      });
      request.on('error', reject).end(body && BSON.EJSON.stringify(body));
    });
    const answer = JSON.parse(text);
    const failure = answer.failure ?? answer;
    if (failure.code ?? failure.error) throw new Error(`${failure.error ?? failure.code}: ${failure.message ?? text}`);
    return answer;
  }

  /** @param {object} operation */
  execute(operation) {
    return this.request('/yunbase.v1.Data/Execute', `${this.dev.secretId}.${this.dev.secretKey}`, { env: this.dev.env, ...operation });
  }

  async signIn() {
    const session = await this.request(`/auth/v1/signin/anonymously?client_id=${this.dev.env}`, '', {});
    this.endUser = { token: session.access_token, openid: session.sub };
  }

  /**
   * Runs a command of the binary under test on this cluster, and returns its output.
   * @param {string[]} words
   */
  async cli(...words) {
    const { stdout } = await promisify(execFile)(String(process.env.YUNBASE_BIN), [...words, '--target', this.folder], { maxBuffer: Infinity });
    return stdout;
  }

  /**
   * @param {string} collection
   * @param {string} file
   */
  importFile(collection, file) {
    return this.cli('db', 'import', collection, file);
  }

  /**
   * Updates or removes many documents with the command, because one request could reach its time limit.
   * @param {Query} query
   */
  runBulk({ op, collection = 'orders', filter, update }) {
    const documents = [filter, update].filter(Boolean).map((document) => BSON.EJSON.stringify(document));
    return this.cli('db', ...(op === 'remove' ? ['delete', '--yes'] : [op]), collection, ...documents, '--many', '--timeout', '600');
  }

  /**
   * @param {string} collection
   * @param {import('./data').Indexes[string]} keys
   */
  async createIndexes(collection, keys) {
    for (const key of keys) {
      const fields = Object.entries(key).map(([path, kind]) => ({ path, geo: kind === '2dsphere' }));
      await this.execute({ createIndex: { collection, name: Object.entries(key).flat().join('_'), fields } });
    }
    await this.awaitIndexes(collection);
  }

  /**
   * Creates the indexes first, which saves a scan of the collection for each.
   * @param {string} dump
   * @param {import('./data').Indexes} indexes
   */
  async load(dump, indexes) {
    for (const [collection, keys] of Object.entries(indexes)) {
      await this.execute({ createCollection: { collection } });
      await this.createIndexes(collection, keys);
      await this.importFile(collection, `${dump}/${collection}.bson`);
      await this.awaitIndexes(collection);
    }
  }

  /** @param {string} collection */
  async awaitIndexes(collection) {
    for (;;) {
      /** @type {any[]} */
      const indexes = (await this.execute({ listIndexes: { collection } })).described.documents;
      const failed = indexes.find((index) => index.state === 'failed');
      if (failed) throw new Error(`the index ${failed.name} of ${collection} failed: ${failed.error}`);
      if (indexes.every((index) => index.state !== 'building')) return;
      await sleep(50);
    }
  }

  /**
   * @param {Query} query
   * @returns {Promise<any>} Documents in Extended JSON, or the number counted or changed.
   */
  async run(query) {
    if (query.asEndUser) return this.runAsEndUser(query);
    const { found, counted, inserted, updated, removed } = await this.execute(operation(query));
    // The JSON form of a message omits zeros and empty lists.
    return found ? (found.documents ?? []) : Number(counted?.count ?? inserted?.ids.length ?? updated?.modified ?? removed?.removed ?? 0);
  }

  /** @param {Query} query */
  async runAsEndUser({ op, filter, sort, limit }) {
    const parameters = new URLSearchParams({ query: BSON.EJSON.stringify(filter) });
    if (op === 'count') parameters.set('count', 'true');
    if (sort) parameters.set('order', JSON.stringify(sort));
    if (limit) parameters.set('limit', String(limit));
    const answer = await this.request(`${ORDERS_ROUTE}?${parameters}`, this.endUser.token);
    return op === 'count' ? answer.total : answer.list;
  }

  /** @param {Query} query */
  async explain(query) {
    return (await this.execute({ explain: operation(query) })).described.documents[0];
  }
}

/** @param {Query} query */
function operation({ op, collection = 'orders', filter, projection, sort, skip, limit, pipeline, update, multi = true, documents }) {
  const members = {
    find: { filter, projection, sort, skip, limit },
    count: { filter },
    aggregate: { pipeline },
    insert: { documents },
    update: { filter, update, multi },
    remove: { filter, multi },
  };
  const given = Object.entries(members[op]).filter(([, value]) => value !== undefined);
  return { [op]: { collection, ...Object.fromEntries(given) } };
}

exports.Yunbase = Yunbase;
