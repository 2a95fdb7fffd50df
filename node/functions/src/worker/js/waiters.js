'use strict';
/*
 * Finds the promises that wait for the reply to a message. Counting reads and writes cannot tell a complete reply from its first part,
 * or two replies in one read from one. A driver creates a promise just before it writes, and settles it when it has the whole reply.
 *
 * The hooks are on only during calls that may use a connection.
 */
const { executionAsyncResource } = require('node:async_hooks');
const { promiseHooks } = require('node:v8');
const { afterTurn } = require('./loop');

/** @typedef {import('./holds').Call} Call */

const INITIAL_MAX = 256;

// A function may replace it.
const { nextTick } = process;

/** @type {Map<Call, object[]>} The watched calls, each with the promises that its handler created in its first turn. */
const watched = new Map();
/** @type {WeakSet<object>} */
const pending = new WeakSet();
/** @type {WeakMap<object, object>} For a tick or an immediate, the promise that was created just before it. */
const inherited = new WeakMap();
/** @type {WeakMap<object, any>} For a promise, the timer that was created just after it. */
const timers = new WeakMap();
/** @type {object | undefined} The last promise that the running callback has created, if it is pending. */
let latest;
/** @type {object[] | undefined} Set during the first turn of a call. */
let initial;
let settledCount = 0;
/** @type {Function | undefined} */
let stopHooks;

/** @type {import('node:v8').HookCallbacks} */
const hooks = {
  init(promise, parent) {
    if (parent !== undefined) return;
    latest = promise;
    if (initial === undefined || initial.length >= INITIAL_MAX) return;
    initial.push(promise);
    pending.add(promise);
  },
  before() {
    latest = undefined;
  },
  settled(promise) {
    settledCount += 1;
    pending.delete(promise);
    if (promise === latest) latest = undefined;
  },
};

/** @param {Call} call */
function watch(call) {
  if (!watched.has(call)) watched.set(call, []);
  stopHooks ??= promiseHooks.createHook(hooks);
}

/** The same, for a call whose handler is about to run. @param {Call} call */
function watchFromStart(call) {
  watch(call);
  initial = watched.get(call);
  afterTurn(() => (initial = undefined));
}

/** @param {Call | undefined} call */
function unwatch(call) {
  if (!call || !watched.delete(call) || watched.size > 0) return;
  stopHooks?.();
  [stopHooks, latest] = [undefined, undefined];
}

/** The promise that waits for what the running code sends. */
function current() {
  if (latest) pending.add(latest);
  return latest;
}

/** Whether a promise may wait for a message that a driver queued while it was connecting. @param {Call} call */
const hasQueued = (call) => (watched.get(call) ?? []).some((promise) => pending.has(promise) && !timers.has(promise));

/** The promise of a timeout that was cleared never settles. @param {object} promise */
const isWaiting = (promise) => pending.has(promise) && !timers.get(promise)?._destroyed;

/** @param {string} type @param {object} resource One that the running code has created. */
function noteResource(type, resource) {
  if (latest === undefined) return;
  if (type === 'Timeout' && !timers.has(latest)) timers.set(latest, resource);
  if (type !== 'TickObject' && type !== 'Immediate') return;
  inherited.set(resource, latest);
  pending.add(latest);
}

/** A callback is about to run. */
function noteCallback() {
  if (stopHooks === undefined) return;
  const promise = inherited.get(executionAsyncResource());
  latest = promise && pending.has(promise) ? promise : undefined;
}

/** Calls `callback` if this turn settles a promise or answers the call. @param {Call} call @param {() => void} callback */
function ifTurnSettles(call, callback) {
  const before = settledCount;
  afterTurn(() => (settledCount !== before || call.isOver) && callback());
}

/** Counts the promises that the running callback settles itself. @param {(count: number) => void} callback */
function countSettled(callback) {
  const before = settledCount;
  nextTick(() => callback(settledCount - before));
}

module.exports = { countSettled, current, hasQueued, ifTurnSettles, isWaiting, noteCallback, noteResource, unwatch, watch, watchFromStart };
