'use strict';
// Causes automatic indexes and observes them.

const assert = require('node:assert/strict');
const { write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');

/** @typedef {{name: string, state: string, cause: string, requester?: string, lastUsedAt?: unknown}} AutomaticIndex */

class IndexingSite extends Site {
  /**
   * Calls the JSON API as the owner.
   * @param {string} method
   * @param {object} [request]
   * @param {string} [url]
   * @returns {Promise<any>}
   */
  async rpc(method, request, url = this.url) {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${this.secretId}.${this.secretKey}`, connection: 'close' };
    const response = await fetch(`${url}/yunbase.v1.${method}`, { method: 'POST', headers, body: JSON.stringify(request ?? {}) });
    const body = JSON.parse(await response.text());
    assert.ok(response.ok && !body.failure, JSON.stringify(body));
    return body;
  }

  /** Imports documents whose fields `a` to `h` all have the document's number. @param {string} collection @param {number} count */
  fill(collection, count) {
    const rows = Array.from({ length: count }, (_, n) => JSON.stringify(Object.fromEntries(['_id', ...'abcdefgh'].map((field) => [field, n]))));
    return this.cli('db', 'import', collection, write(`${collection}.jsonl`, rows.join('\n')));
  }

  /** @param {string} collection @param {object} filter @param {string} [url] */
  query(collection, filter, url) {
    return this.rpc('Data/Execute', { env: this.env, count: { collection, filter } }, url);
  }

  /**
   * @param {string} collection
   * @param {string} [env]
   * @returns {Promise<AutomaticIndex[]>}
   */
  async automatic(collection, env = this.env) {
    return (await this.value('db', 'collection', 'stats', collection, '--env', env)).automaticIndexes ?? [];
  }

  /** The automatic index on one field. @param {string} collection @param {string} field */
  async indexOn(collection, field) {
    return (await this.automatic(collection)).find(({ name }) => name === `auto_${field}_1`);
  }

  /**
   * Repeats a query until the index on `field` exists, and returns that index.
   * @param {string} collection
   * @param {string} field
   * @param {() => Promise<unknown>} [query]
   */
  cause(collection, field, query = () => this.query(collection, { [field]: 7 })) {
    return until(async () => {
      await query();
      return this.indexOn(collection, field);
    }, { failOnError: true, description: `an index on ${collection}.${field}` });
  }
}

module.exports = { IndexingSite };
