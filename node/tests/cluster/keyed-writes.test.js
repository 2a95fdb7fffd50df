'use strict';
// Whichever node receives a repeated request, it is not applied again, even if the cluster has forgotten its outcome.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { Site } = require('../lib/operator');

/** From this many outcomes on, a group forgets those that are older than five minutes. */
const OUTCOMES_KEPT = 10_000;
const WRITERS = 100;
const [RECENT_MS, FORGOTTEN_MS] = [1000, 3_600_000];

const site = new Site(27200);
const KEY = `${site.secretId}.${site.secretKey}`;

/**
 * Adds 1 to a counter, and returns the code of the failure, if any.
 * @param {string} url
 * @param {string} _id
 * @param {string} key
 * @param {number} [ageMs]
 */
async function increment(url, _id, key, ageMs) {
  const headers = { 'idempotency-key': key, ...(ageMs && { 'x-yunbase-age': String(ageMs) }) };
  const write = { action: 'database.updateDocument', env: site.env, access_token: KEY, collectionName: 'counters', query: { _id }, data: { $inc: { n: 1 } }, merge: true };
  const response = await fetch(`${url}/web`, { method: 'POST', headers, body: JSON.stringify(write) });
  return (await response.json()).code;
}

before(async () => {
  await site.startThree();
  for (const name of ['counters', 'orders']) await site.cli('db', 'collection', 'create', name);
});

test('a first attempt that a proxy sends to every node has its effects once', async () => {
  const source = `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    exports.main = async ({ key }) => (await cloud.database().collection('orders').add({ data: { key } }))._id;`;
  await site.deploy({ order: { source } });
  const order = async (url, key) => {
    const headers = { authorization: `Bearer ${KEY}`, 'idempotency-key': key, 'x-yunbase-attempt': '1' };
    return (await fetch(`${url}/v1/functions/order?env=${site.env}`, { method: 'POST', headers, body: JSON.stringify({ key }) })).json();
  };
  const answers = { together: await Promise.all(site.urls().map((url) => order(url, 'together'))), apart: [] };
  for (const url of site.urls()) answers.apart.push(await order(url, 'apart'));
  const orders = await site.documents('orders');
  assert.deepEqual(orders.map(({ key }) => key).sort(), ['apart', 'together']);
  for (const { _id, key } of orders) assert.deepEqual(answers[key], [_id, _id, _id]);
});

test('the age of a repetition reaches the leader through every node', async () => {
  await site.cli('db', 'insert', 'counters', '[{"_id": "others", "n": 0}, {"_id": "wallet", "n": 0}]');
  assert.equal(await increment(site.url, 'wallet', 'stored'), undefined);
  const leader = `http://127.0.0.1:${(await site.leader()).http}`;
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
    for (let n = writer; n < OUTCOMES_KEPT; n += WRITERS) assert.equal(await increment(leader, 'others', `other-${n}`), undefined);
  }));

  for (const url of site.urls()) {
    assert.equal(await increment(url, 'wallet', 'forgotten', FORGOTTEN_MS), 'OUTCOME_UNKNOWN', url);
    assert.equal(await increment(url, 'wallet', 'stored', FORGOTTEN_MS), undefined, url);
    // Its first attempt has not arrived.
    assert.equal(await increment(url, 'wallet', 'recent', RECENT_MS), undefined, url);
  }
  assert.deepEqual(await site.documents('counters'), [{ _id: 'others', n: OUTCOMES_KEPT }, { _id: 'wallet', n: 2 }]);
});
