'use strict';
// Schedules the worker's own callbacks, so that they are not taken for work of a function.

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

// A function may replace the globals, for example with fake timers.
const { queueMicrotask } = globalThis;
const { nextTick } = process;

let isOwn = false;
/** How often `nextTick` has been called. */
let ticks = 0;
/** @type {Array<() => void>} */
let waiting = [];

/** Runs `body` as the worker's own code. @template T @param {() => T} body @returns {T} */
function withoutTracking(body) {
  isOwn = true;
  try {
    return calls.within(undefined, body);
  } finally {
    isOwn = false;
  }
}

/** Promises and ticks can schedule each other. Both queues are empty after a round that added only its own tick. @param {number} seen */
function awaitEnd(seen) {
  const look = () => {
    if (ticks !== seen + 1) return awaitEnd(ticks);
    const due = waiting;
    waiting = [];
    for (const callback of due) callback();
  };
  queueMicrotask(() => nextTick(look));
}

/** Calls `callback` once all code that can continue without an event has done so. @param {() => void} callback */
function afterTurn(callback) {
  if (waiting.push(callback) === 1) calls.within(undefined, () => awaitEnd(NaN));
}

module.exports = { afterTurn, countTick: () => void (ticks += 1), isOwn: () => isOwn, withoutTracking };
