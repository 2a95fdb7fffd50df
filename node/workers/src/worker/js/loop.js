'use strict';
// Schedules the worker's own callbacks, so that they are not taken for work of a function.

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

// A function may replace the globals, for example with fake timers.
const { queueMicrotask } = globalThis;
const { nextTick } = process;

let isOwn = false;
/** How often `nextTick` has been called since the last round ended. */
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

/** Promises and ticks can schedule each other. Both queues are empty after a round that added only its own tick. */
function endRound() {
  const isQuiet = ticks === 1;
  ticks = 0;
  if (!isQuiet) return startRound();
  const due = waiting;
  waiting = [];
  for (const callback of due) callback();
}

const afterPromises = () => nextTick(endRound);
const startRound = () => queueMicrotask(afterPromises);

/** Calls `callback` once all code that can continue without an event has done so. @param {() => void} callback */
function afterTurn(callback) {
  if (waiting.push(callback) === 1) calls.within(undefined, startRound);
}

module.exports = { afterTurn, countTick: () => void (ticks += 1), isOwn: () => isOwn, withoutTracking };
