'use strict';
// The waits of ../lib. One that passed too early would disable assertions in every suite.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { retry, until } = require('../lib/wait');

const BRIEFLY = { timeoutMs: 0 };
const fail = () => assert.fail('not yet');
const inTurn = (...steps) => async () => steps.shift()();

test('until needs a truthy value', async () => {
  assert.equal(await until(inTurn(fail, () => false, () => undefined, () => 7)), 7);
  await assert.rejects(until(() => undefined, BRIEFLY), /still undefined after 0 ms/);
  await assert.rejects(until(inTurn(fail, () => true), { failOnError: true }), /not yet/);
});

test('retry needs a call that does not throw, and refuses a condition', async () => {
  assert.equal(await retry(inTurn(fail, () => 0)), 0);
  await assert.rejects(retry(fail, BRIEFLY), /not yet/);
  for (const holds of [false, true]) await assert.rejects(retry(() => holds), /use until/);
});
