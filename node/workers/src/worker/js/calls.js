'use strict';
/*
 * Which call is running, and whose it is.
 *
 * Client packages read who asks from `process.env`, each time anew. So the environment is a proxy: it shows the identity of the
 * call that looks, and the variables of the process behind it. `AsyncLocalStorage` tells the calls apart, also those that overlap.
 * Work that a handler did not await keeps the identity of its call until the time limit, and has none afterwards.
 */
const { AsyncLocalStorage } = require('node:async_hooks');
const { mayPause } = require('./inspection');

const { uptime } = process;
const uptimeMs = () => uptime() * 1000;

const storage = new AsyncLocalStorage();

/**
 * The calls of one evaluation of a function's modules. A process with one function has one scope. In a shared worker each instance
 * is a scope, and has `variables` of its own.
 */
function newScope(concurrency, timeoutMs, variables) {
  const scope = {
    /** The calls that have not ended. */
    open: new Set(),
    isOneAtATime: concurrency === 1,
    timeLimitMs: timeoutMs,
    /** The call that began last. With one call at a time, the scope belongs to it (`holds.js`). */
    latest: undefined,
    /** Its calls have not all had the same user. */
    hasSeveralUsers: false,
    connections: new Map(),
    variables,
    /** Requests that are in progress on the channel. */
    requests: 0,
    isEnded: false,
  };
  /** The context of code that no call has started, such as the top level of a module. */
  scope.outside = { scope };
  return scope;
}

const ownScope = newScope(1, 0);
let openCount = 0;

/** Tells how many calls there may be at once, and how long each may take. */
function start(concurrency, timeoutMs) {
  ownScope.timeLimitMs = timeoutMs;
  ownScope.isOneAtATime = concurrency === 1;
}

/** The instance of a shared worker whose code is running. */
function instance() {
  const scope = storage.getStore()?.scope;
  return scope === ownScope ? undefined : scope;
}

/** Runs `body` as code of an instance outside its calls; without one, as the worker's own code. */
const within = (scope, body) => storage.run((scope ?? ownScope).outside, body);

/** The context of the running code: a call, one of `withoutUserOf`, or a scope's `outside`. */
const context = () => storage.getStore() ?? ownScope.outside;

/** The call that is looking; `undefined` outside of calls. */
function current() {
  const context = storage.getStore() ?? ownScope.outside;
  let call = context.withoutUserOf ?? context;
  const { scope } = call;
  if (scope.isEnded) return undefined;
  // Some packages lose track of who called. With one call at a time, they get the log and the key of the latest.
  if (call === scope.outside) call = scope.isOneAtATime ? scope.latest : undefined;
  return call?.isOver && uptimeMs() >= call.until ? undefined : call;
}

/** The context of code that may be working for another call: it has the log and a key of this one, but no user. */
const withoutUserOf = (call) => (call.withoutUser ??= { scope: call.scope, withoutUserOf: call });

/** Calls a function in another context. */
function runIn(other, callback, self, values) {
  other.scope.onEnter?.();
  return other === context() ? Reflect.apply(callback, self, values) : storage.run(other, Reflect.apply, callback, self, values);
}

/** Sets the context of the callback that is about to run. */
const enter = (other) => storage.enterWith(other);

/** Names that describe the user of a call. */
const OF_USER = /^(WX_(OPENID|UNIONID|CLIENTIP|CLIENTIPV6)|TCB_(UUID|CUSTOM_USER_ID|ISANONYMOUS_USER|SOURCE_IP)|YUNBASE_PRIVILEGED_CALL)$/;

/** The node takes the user of a nested call from the key, so this has another key too. */
function withoutUser({ YUNBASE_KEY_WITHOUT_CALLER: key = '.', ...identity }) {
  const [TENCENTCLOUD_SECRETID, TENCENTCLOUD_SECRETKEY] = key.split('.');
  const kept = Object.fromEntries(Object.entries(identity).filter(([name]) => !OF_USER.test(name)));
  return { ...kept, TENCENTCLOUD_SECRETID, TENCENTCLOUD_SECRETKEY, TCB_SOURCE: 'wx_unknown' };
}

/** Whether the running code may be working for an earlier user. What no call has started may run whatever any call has queued. */
function isUserInDoubt() {
  const running = context();
  return running.withoutUserOf !== undefined || (running === running.scope.outside && running.scope.hasSeveralUsers);
}

/** The variables of the current call, as the running code may see them. */
function identityOf(call) {
  if (!isUserInDoubt()) return call.identity;
  return (call.identityWithoutUser ??= withoutUser(call.identity));
}

/** Runs `body(call)` as that call. */
function run(call, body) {
  const scope = (call.scope ??= ownScope);
  call.until = uptimeMs() + scope.timeLimitMs;
  call.isFirst = scope.latest === undefined;
  // Noted now, because a function may overwrite the variables.
  call.user = `${call.identity.WX_OPENID} ${call.identity.TCB_UUID} ${call.identity.YUNBASE_PRIVILEGED_CALL}`;
  scope.hasSeveralUsers ||= !call.isFirst && scope.latest.user !== call.user;
  scope.latest = call;
  scope.open.add(call);
  call.hasOverlapped = scope.open.size > 1;
  if (scope.open.size === 2) scope.open.values().next().value.hasOverlapped = true;
  openCount += 1;
  storage.run(call, body, call);
}

/** A call has waited for an index, which does not count as its time. It may have been answered since. */
function extend(call, ms) {
  if (call === undefined) return;
  call.pausedMs += ms;
  call.until += ms;
  if (call.untilMax !== undefined) call.untilMax += ms;
}

/** The call has been answered. */
function end(call) {
  const { scope } = call;
  call.isOver = true;
  // A debugger may have used up the time that is meant for work that was not awaited.
  if (mayPause()) call.until = uptimeMs() + scope.timeLimitMs;
  if (scope.open.delete(call)) openCount -= 1;
  scope.onAnswer?.();
}

/** Names that tell who asks. Where a call has none of them, writing one must not show it to others. */
const PRIVATE = /^(WX|TCB)_/;
const isOwn = (call, name) => call !== undefined && Object.hasOwn(identityOf(call), name);

const processVariables = process.env;
const variables = () => storage.getStore()?.scope.variables ?? processVariables;

/** The proxy's target, which `inspect` shows. V8 compares the result of every trap with it, which is slow for the real variables. */
const shown = { ...processVariables };

const environment = new Proxy(shown, {
  getPrototypeOf: () => Reflect.getPrototypeOf(processVariables),
  setPrototypeOf: (_, prototype) => Reflect.setPrototypeOf(processVariables, prototype),
  preventExtensions: () => false,
  get(_, name) {
    const call = current();
    return isOwn(call, name) ? identityOf(call)[name] : variables()[name];
  },
  set(_, name, value) {
    const call = current();
    if (isOwn(call, name) || (call !== undefined && PRIVATE.test(String(name)))) {
      identityOf(call)[name] = String(value);
    } else {
      instance()?.onVariable(name, String(value));
      variables()[name] = String(value);
      if (variables() === processVariables) shown[name] = String(value);
    }
    return true;
  },
  defineProperty: (_, name, { value }) => Reflect.set(environment, name, value),
  has: (_, name) => isOwn(current(), name) || name in variables(),
  deleteProperty(_, name) {
    const call = current();
    if (isOwn(call, name)) return delete identityOf(call)[name];
    if (variables() === processVariables) delete shown[name];
    return delete variables()[name];
  },
  ownKeys() {
    const call = current();
    const names = Reflect.ownKeys(variables());
    return call === undefined ? names : [...new Set([...names, ...Object.keys(identityOf(call))])];
  },
  getOwnPropertyDescriptor(_, name) {
    const call = current();
    if (!isOwn(call, name)) return Reflect.getOwnPropertyDescriptor(variables(), name);
    return { value: identityOf(call)[name], writable: true, enumerable: true, configurable: true };
  },
});

Object.defineProperty(process, 'env', {
  enumerable: true,
  get: () => environment,
  // `process.env = {...process.env, A: 1}` would keep the identity of this call for all that follow.
  set: (values) => Object.assign(environment, values),
});

module.exports = {
  start, newScope, ownScope, instance, within, context, current, identityOf, isUserInDoubt, withoutUserOf, runIn, enter, run, extend, end, uptimeMs,
  running: () => [...ownScope.open], isIdle: () => openCount === 0,
};
