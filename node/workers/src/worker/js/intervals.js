'use strict';
// An interval keeps the call that started it. It loses the user to a later call that starts none, whose callbacks it may be running from a queue.

const { syncBuiltinESMExports } = require('node:module');
const timers = require('node:timers');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @type {WeakSet<object>} Intervals that end themselves. */
const polls = new WeakSet();
let isRunning = false;

function start() {
  const original = timers.setInterval;
  /** @type {(callback: any, ...rest: any[]) => NodeJS.Timeout} */
  const setInterval = (callback, ...rest) => {
    /** @type {(this: unknown, ...values: unknown[]) => void} */
    const guarded = function guarded(...values) {
      const context = calls.context();
      const { latest, isOneAtATime } = context.scope;
      const isShared = context.identity && (isOneAtATime ? !latest.hasInterval : context !== latest || context.hasOverlapped);
      isRunning = !polls.has(interval);
      try {
        calls.runIn(isShared ? calls.withoutUserOf(context) : context, callback, this, values);
      } finally {
        isRunning = false;
      }
    };
    calls.context().hasInterval = true;
    const interval = original(typeof callback === 'function' ? guarded : callback, ...rest);
    if (/\bclearInterval\b/.test(String(callback))) polls.add(interval);
    return interval;
  };
  for (const owner of [timers, globalThis]) Object.assign(owner, { setInterval });
  syncBuiltinESMExports();
}

/** Such an interval is work of its call, like a timeout. @param {object} timer */
const isPoll = (timer) => polls.has(timer);

/** Whether any other interval is running. What it sends is a heartbeat, for no call. */
const isInEndless = () => isRunning;

module.exports = { isInEndless, isPoll, start };
