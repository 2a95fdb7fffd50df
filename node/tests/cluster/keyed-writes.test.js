'use strict';
// A repeated write whose outcome the cluster may have forgotten is refused, whichever node receives it.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Site } = require('../lib/operator');

/** From this many outcomes on, a group forgets those that are older than five minutes. */
const OUTCOMES_KEPT = 10_000;
const WRITERS = 100;
const [RECENT_MS, FORGOTTEN_MS] = [1000, 3_600_000];

const site = new Site(27200);

/**
 * Adds 1 to a counter, and returns the code of the failure, if any.
 * @param {string} url
 * @param {string} _id
 * @param {string} key
 * @param {number} [ageMs]
 */
async function increment(url, _id, key, ageMs) {
  const headers = { authorization: `Bearer ${site.secretId}.${site.secretKey}`, 'idempotency-key': key, ...(ageMs && { 'x-yunbase-age': String(ageMs) }) };
  const write = { action: 'database.modifyDocument', envName: site.env, collectionName: 'counters', query: JSON.stringify({ _id }), data: '{"$inc": {"n": 1}}', merge: true };
  const response = await fetch(`${url}/admin`, { method: 'POST', headers, body: JSON.stringify(write) });
  return (await response.json()).code;
}

test('the age of a repetition reaches the leader through every node', async () => {
  await site.startThree();
  await site.cli('db', 'collection', 'create', 'counters');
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
