'use strict';
/*
 * Which call is running, and whose it is.
 *
 * Client packages read who asks from `process.env`, each time anew. So the environment is a proxy: it shows the identity of the
 * call that looks, and the variables of the process behind it. `AsyncLocalStorage` tells the calls apart, also those that overlap.
 * Work that a handler did not await keeps the identity of its call until the time limit, and has none afterwards.
 */
const { AsyncLocalStorage } = require('node:async_hooks');

const { uptime } = process;
const uptimeMs = () => uptime() * 1000;

const storage = new AsyncLocalStorage();
/** The calls that have not ended. */
const open = new Set();
let isOneAtATime = true;
let timeLimitMs = 0;
/** The call that was answered last, as long as no other has run since. */
let alone;
/** The context of code that may be working for any call. */
const NOBODY = { isOver: true, until: 0 };

/** Tells how many calls there may be at once, and how long each may take. */
function start(concurrency, timeoutMs) {
  timeLimitMs = timeoutMs;
  isOneAtATime = concurrency === 1;
}

/** The call that is looking; `undefined` outside of calls. */
function current() {
  // Some packages lose track of who called. With one call at a time there is no doubt.
  const call = storage.getStore() ?? (isOneAtATime ? (open.values().next().value ?? alone) : undefined);
  return call?.isOver && uptimeMs() >= call.until ? undefined : call;
}

/** Calls a function that a later call may have registered: it gets the identity of an answered call only if there was none. */
function guard(callback, self, values) {
  const call = storage.getStore();
  if (!call?.isOver || call === alone || call === NOBODY) return Reflect.apply(callback, self, values);
  return storage.run(NOBODY, Reflect.apply, callback, self, values);
}

/** Runs `body(call)` as that call. */
function run(call, body) {
  call.until = uptimeMs() + timeLimitMs;
  alone = undefined;
  open.add(call);
  storage.run(call, body, call);
}

/** The call has been answered. */
function end(call) {
  call.isOver = true;
  open.delete(call);
  if (open.size === 0 && isOneAtATime) alone = call;
}

/** Names that tell who asks. Where a call has none of them, writing one must not show it to others. */
const PRIVATE = /^(WX|TCB)_/;
const isOwn = (call, name) => call !== undefined && Object.hasOwn(call.identity, name);

const environment = new Proxy(process.env, {
  get(variables, name) {
    const call = current();
    return isOwn(call, name) ? call.identity[name] : variables[name];
  },
  set(variables, name, value) {
    const call = current();
    if (isOwn(call, name) || (call !== undefined && PRIVATE.test(String(name)))) call.identity[name] = String(value);
    else variables[name] = value;
    return true;
  },
  has: (variables, name) => isOwn(current(), name) || name in variables,
  deleteProperty(variables, name) {
    const call = current();
    return isOwn(call, name) ? delete call.identity[name] : delete variables[name];
  },
  ownKeys(variables) {
    const call = current();
    const names = Reflect.ownKeys(variables);
    return call === undefined ? names : [...new Set([...names, ...Object.keys(call.identity)])];
  },
  getOwnPropertyDescriptor(variables, name) {
    const call = current();
    if (!isOwn(call, name)) return Reflect.getOwnPropertyDescriptor(variables, name);
    return { value: call.identity[name], writable: true, enumerable: true, configurable: true };
  },
});

Object.defineProperty(process, 'env', {
  enumerable: true,
  get: () => environment,
  // `process.env = {...process.env, A: 1}` would keep the identity of this call for all that follow.
  set: (values) => Object.assign(environment, values),
});

module.exports = { start, current, guard, run, end, running: () => [...open], isIdle: () => open.size === 0 };
