'use strict';
/*
 * Connections, intervals, child processes and threads outlive the call that created them, and their callbacks run in its context.
 * A later call that uses them, such as through a connection pool, would see the identity of the first call in its own callbacks.
 * So these callbacks pass through a guard. Promises need none: each continuation runs in the context of the code that waits.
 */
const { ChildProcess } = require('node:child_process');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');
const timers = require('node:timers');
const { Worker } = require('node:worker_threads');

/** @typedef {(callback: Function, self: unknown, values: unknown[]) => any} Guard Calls a function in a context that is safe. */

/**
 * @param {{emit(name: any, ...values: any[]): boolean}} prototype
 * @param {Guard} guard
 * @param {(emitter: any, name: unknown) => boolean} isShared
 */
function guardEvents(prototype, guard, isShared) {
  const inherited = Object.getPrototypeOf(prototype);
  prototype.emit = function emit(...values) {
    return isShared(this, values[0]) ? guard(inherited.emit, this, values) : Reflect.apply(inherited.emit, this, values);
  };
}

/** @param {Guard} guard */
function start(guard) {
  /** The end of a child's pipes completes `exec`, whose callback belongs to the call that started it. */
  const pipes = new WeakSet();
  guardEvents(ChildProcess.prototype, guard, (child, name) => {
    if (name === 'spawn') for (const pipe of child.stdio) if (pipe) pipes.add(pipe);
    return name === 'message';
  });
  guardEvents(Worker.prototype, guard, (_, name) => name === 'message');
  // An HTTP agent gives a socket to one request at a time, and switches its context.
  guardEvents(Socket.prototype, guard, (socket, name) => !socket._httpMessage && (name === 'data' || !pipes.has(socket)));

  const original = timers.setInterval;
  /** @type {(callback: any, ...rest: any[]) => NodeJS.Timeout} */
  const setInterval = (callback, ...rest) => {
    /** @type {(this: unknown, ...values: unknown[]) => void} */
    const guarded = function guarded(...values) {
      guard(callback, this, values);
    };
    return original(typeof callback === 'function' ? guarded : callback, ...rest);
  };
  for (const owner of [timers, globalThis]) Object.assign(owner, { setInterval });
  syncBuiltinESMExports();
}

module.exports = { start };
