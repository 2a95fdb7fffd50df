'use strict';
// A function that places an order slowly and records each of its steps, for the tests of stops and failovers.

const { codeOf } = require('../lib/pages');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');

/** @typedef {import('../lib/cluster').Node} Node */

const PRELUDE = `const cloud = require('wx-server-sdk');
cloud.init();
const step = (key, name) => cloud.database().collection('steps').add({ data: { key, name } });
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
`;

/** It waits until the key `before` has a step, records its first, and then waits for the key `after` and for `ms`. */
const ORDER = `${PRELUDE}
async function passed(key) {
  while (key && (await cloud.database().collection('steps').where({ key }).count()).total === 0) await sleep(200);
}
exports.main = async ({ before, after, ms = 0, isAwaited = true, parent }, { request_id: key }) => {
  if (parent) return step(parent, 'nested');
  await passed(before);
  await step(key, 'began');
  await passed(after);
  const rest = sleep(ms).then(() => Promise.all([
    step(key, 'ended'),
    cloud.callFunction({ name: 'order', data: { parent: key } }),
    cloud.uploadFile({ cloudPath: key.replace(/\\W/g, '-') + '-' + Date.now(), fileContent: Buffer.from('receipt') }),
  ])).then(() => step(key, 'uploaded'));
  if (isAwaited) await rest;
  return key;
};`;

/** The steps of a call that ran once. */
const ONCE = ['began', 'ended', 'nested', 'uploaded'];

/** The manual's function that places an order once. */
const [PLACE_ONCE] = codeOf('guides/functions.md#placing-an-order-once');

class Shop extends Site {
  get authorization() {
    return `Bearer ${this.secretId}.${this.secretKey}`;
  }

  /**
   * Returns the result or the error of a call. Without `attempt` it has no idempotency key, like a call of an official SDK.
   * @param {Node} node
   * @param {string} key
   * @param {{name?: string, attempt?: number, before?: string, after?: string, parent?: string, ms?: number, isAwaited?: boolean}} [options]
   * @returns {Promise<any>}
   */
  async call(node, key, { name = 'order', attempt, ...event } = {}) {
    /** @type {Record<string, string>} */
    const ids = attempt ? { 'idempotency-key': key, 'x-yunbase-attempt': String(attempt) } : { 'x-request-id': key };
    const headers = { authorization: this.authorization, connection: 'close', ...ids };
    const response = await fetch(`http://127.0.0.1:${node.http}/v1/functions/${name}?env=${this.env}`, { method: 'POST', headers, body: JSON.stringify(event) });
    return response.json();
  }

  /** The names of the recorded steps of each call, sorted. @param {string[]} keys */
  async steps(...keys) {
    const all = await this.documents('steps');
    return keys.map((key) => all.filter((step) => step.key === key).map(({ name }) => name).sort());
  }

  /** Waits until these calls have begun. @param {string[]} keys */
  begun(...keys) {
    return until(async () => (await this.steps(...keys)).every((names) => names.length > 0));
  }
}

module.exports = { ONCE, ORDER, PLACE_ONCE, PRELUDE, Shop };
