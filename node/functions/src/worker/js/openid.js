'use strict';
/*
 * Refuses a database condition on an openid field whose value is undefined, in a call that has no OPENID. Every SDK drops such a
 * condition before it sends the request, so a function that was written for WeChat users would serve the documents of all users.
 *
 * The SDK's classes are found when they construct their first object, by a member that every release of `@cloudbase/database`
 * assigns. Unlike a file name, that also finds a copy in a minified bundle.
 */
const { AsyncLocalStorage } = require('node:async_hooks');
const http = require('node:http');

/**
 * @typedef {object} Caller
 * @property {boolean} hasOpenid
 * @property {boolean} isPrivileged An administrator or the node itself, which may see the documents of all users anyway.
 */

/** For each such member, the methods of its class that take conditions. `_pipe` also takes the stages of a raw pipeline. */
const METHODS = { _fieldFilters: ['where'], _stages: ['match', 'geoNear', 'lookup', '_pipe'] };
const OPENID_FIELD = /open_?ids?$/i;
/** Stages whose undefined members are dropped conditions. */
const STAGES = /^\$?(match|geoNear|lookup)$/;

/** @type {() => Caller | undefined} `undefined` if the code runs for no known caller. */
let currentCaller = () => undefined;
let hasWarned = false;

/**
 * The name of the first openid field in a condition that is compared with `undefined`.
 * @param {unknown} value
 * @param {string | undefined} field The openid field that `value` is for.
 * @param {Set<unknown>} parents
 * @returns {string | undefined}
 */
function undefinedField(value, field, parents) {
  if (value === undefined) return field;
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || parents.has(value)) return undefined;
  // An expression has the field beside its value: `$.eq(['$_openid', OPENID])`.
  const operand = Array.isArray(value) ? value.find((one) => typeof one === 'string' && one[0] === '$' && OPENID_FIELD.test(one)) : undefined;
  parents.add(value);
  for (const [name, member] of Object.entries(value)) {
    const found = undefinedField(member, OPENID_FIELD.test(name) ? name : (operand?.slice(1) ?? field), parents);
    if (found !== undefined) return found;
  }
  parents.delete(value);
  return undefined;
}

/** @param {unknown} condition */
function check(condition) {
  const caller = currentCaller();
  const field = caller?.hasOpenid ? undefined : undefinedField(condition, undefined, new Set());
  if (field === undefined) return;
  const problem = `the condition on \`${field}\` is undefined, and would match the documents of all users`;
  if (!caller?.isPrivileged) {
    const message = `${problem}; this call has no OPENID, so test for that first, or admit only WeChat users to the function`;
    throw Object.assign(new Error(message), { code: 'INVALID_PARAM' });
  }
  if (!hasWarned) console.warn(`${problem}; if that is intended, omit the condition`);
  hasWarned = true;
}

/**
 * Guards the methods of an object's class, if it is one of the SDK's.
 * @param {object} instance
 * @param {string} member
 * @param {string[]} methods
 */
function guardClass(instance, member, methods) {
  let prototype = Object.getPrototypeOf(instance);
  while (prototype !== null && !Object.hasOwn(prototype, methods[0])) prototype = Object.getPrototypeOf(prototype);
  if (prototype === null || !Reflect.defineProperty(prototype, member, { writable: true, configurable: true })) return;
  for (const name of methods.filter((one) => typeof prototype[one] === 'function')) {
    const original = prototype[name];
    /** @param {unknown[]} values */
    prototype[name] = function guarded(...values) {
      if (name !== '_pipe') check(values[0]);
      else if (STAGES.test(String(values[0]))) check(values[1]);
      return Reflect.apply(original, this, values);
    };
  }
}

/** @param {() => Caller | undefined} caller */
function start(caller) {
  currentCaller = caller;
  for (const [member, methods] of Object.entries(METHODS)) {
    // A guarded class has the member itself, so its later objects do not come here.
    Object.defineProperty(Object.prototype, member, {
      configurable: true,
      get: () => undefined,
      set(value) {
        if (Object(this) !== this) return;
        Reflect.defineProperty(this, member, { value, writable: true, enumerable: true, configurable: true });
        guardClass(this, member, methods);
      },
    });
  }
}

/** @param {() => {identity: Record<string, string>} | undefined} currentCall */
function startForCalls(currentCall) {
  start(() => {
    const identity = currentCall()?.identity;
    return identity && { hasOpenid: Boolean(identity.WX_OPENID), isPrivileged: Boolean(identity.YUNBASE_PRIVILEGED_CALL) };
  });
}

/**
 * The caller that the node has described in the headers of a request.
 * @param {http.IncomingHttpHeaders} headers
 * @returns {Caller}
 */
function callerOf(headers) {
  const hasOpenid = Boolean(headers['x-wx-openid']);
  try {
    const { uid, source } = JSON.parse(Buffer.from(String(headers['x-cloudbase-context']), 'base64').toString());
    return { hasOpenid, isPrivileged: uid === undefined && source !== 'wx_http' };
  } catch {
    return { hasOpenid, isPrivileged: false };
  }
}

/** For an HTTP function, whose callers differ from request to request. */
function startForRequests() {
  /** @type {AsyncLocalStorage<http.IncomingMessage>} */
  const storage = new AsyncLocalStorage();
  const { emit } = http.Server.prototype;
  /** @type {(this: http.Server, name: string, ...values: any[]) => boolean} */
  http.Server.prototype.emit = function emitForCaller(name, ...values) {
    const deliver = () => Reflect.apply(emit, this, [name, ...values]);
    if (name !== 'request' && name !== 'upgrade') return deliver();
    // The events of the body, and of an upgraded connection, come from the socket, which knows no request.
    for (const emitter of values.slice(0, name === 'request' ? 1 : 2)) {
      const own = emitter.emit;
      emitter.emit = (/** @type {unknown[]} */ ...event) => storage.run(values[0], Reflect.apply, own, emitter, event);
    }
    return storage.run(values[0], deliver);
  };
  start(() => {
    const request = storage.getStore();
    return request && callerOf(request.headers);
  });
}

module.exports = { startForCalls, startForRequests };
