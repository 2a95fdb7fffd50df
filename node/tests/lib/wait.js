'use strict';
// Polling: `until` waits for a condition, and `retry` for an assertion or a request to succeed.

const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');

/** @typedef {{timeoutMs?: number, intervalMs?: number}} Timing */

/**
 * Repeats `condition` until it returns a truthy value, and returns that value.
 * An error counts as "not yet" until the timeout, unless `failOnError` is set.
 * @template T
 * @param {() => T | Promise<T>} condition
 * @param {Timing & {failOnError?: boolean, description?: string}} [options]
 * @returns {Promise<T>}
 */
async function until(condition, { timeoutMs = 60_000, intervalMs = 20, failOnError = false, description = String(condition) } = {}) {
  for (const deadline = Date.now() + timeoutMs; ; await sleep(intervalMs)) {
    let value;
    try {
      value = await condition();
    } catch (error) {
      if (failOnError || Date.now() > deadline) throw error;
      continue;
    }
    if (value) return value;
    assert.ok(Date.now() <= deadline, `still ${value} after ${timeoutMs} ms: ${description}`);
  }
}

/**
 * Repeats `action` until it does not throw, and returns its result. At the timeout, it throws the last error.
 * A boolean result is refused, because a condition would pass here whether or not it holds.
 * @template T
 * @param {() => T | Promise<T>} action
 * @param {Timing} [timing]
 * @returns {Promise<T>}
 */
async function retry(action, timing) {
  const { result } = await until(async () => ({ result: await action() }), timing);
  assert.ok(typeof result !== 'boolean', `retry was given a condition; assert it, or use until: ${action}`);
  return result;
}

module.exports = { retry, until };
