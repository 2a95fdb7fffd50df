'use strict';
// Reads who is calling from the variables of a call or the headers of a request, for the rule on undefined conditions.
const { AsyncLocalStorage } = require('node:async_hooks');
const http = require('node:http');
const { includes } = require('./intrinsics');

/**
 * @typedef {object} Notes What is noted for one call.
 * @property {number} [id]
 * @property {boolean} [hasReportedCondition]
 * @property {boolean} [hasHiddenId] A WeChat user's event cannot hold her id. She counts as a user without an OPENID.
 */

/**
 * @typedef {object} Caller
 * @property {Notes} call
 * @property {string} [openid]
 * @property {boolean} [isPrivileged] An administrator or the node itself, to whom a refusal gives other advice.
 */

/** @type {(name: string) => any} This module has no types. */
const load = require;

/**
 * The caller that the node has described in variables.
 * @param {Notes} call
 * @param {Record<string, string | undefined>} identity
 * @returns {Caller}
 */
function callerOfVariables(call, identity) {
  if (call.hasHiddenId) return { call };
  return { call, openid: identity.WX_OPENID, isPrivileged: Boolean(identity.YUNBASE_PRIVILEGED_CALL) };
}

/** @returns {() => Caller | undefined} Gives the caller of the worker's running call. */
function followCalls() {
  // Loading it replaces `process.env`, which only a worker needs.
  const calls = load('./calls');
  return () => {
    const call = calls.current();
    return call?.identity && callerOfVariables(call, calls.identityOf(call));
  };
}

/**
 * The caller that the node has described in the headers of a request.
 * @param {http.IncomingHttpHeaders} headers
 * @returns {Caller}
 */
function callerOfHeaders(headers) {
  const caller = { call: {}, openid: headers['x-wx-openid']?.toString() };
  try {
    const { uid, source } = JSON.parse(Buffer.from(String(headers['x-cloudbase-context']), 'base64').toString());
    return { ...caller, isPrivileged: uid === undefined && !includes(['wx_http', 'wx_unknown'], source) };
  } catch {
    return caller;
  }
}

/** @returns {() => Caller | undefined} Gives the caller of an HTTP function's running request. */
function followRequests() {
  /** @type {AsyncLocalStorage<Caller>} */
  const storage = new AsyncLocalStorage();
  /** @type {WeakMap<object, Caller>} A server may emit one request again. */
  const callers = new WeakMap();
  const { emit } = http.Server.prototype;
  /** @type {(this: http.Server, name: string, ...values: any[]) => boolean} */
  http.Server.prototype.emit = function emitForCaller(name, ...values) {
    const deliver = () => Reflect.apply(emit, this, [name, ...values]);
    if (name !== 'request' && name !== 'upgrade') return deliver();
    const [request] = values;
    const caller = callers.get(request) ?? callerOfHeaders({ ...request.headers });
    callers.set(request, caller);
    // The events of the body, and of an upgraded connection, come from the socket, which knows no request.
    for (const emitter of values.slice(0, name === 'request' ? 1 : 2)) {
      const own = emitter.emit;
      emitter.emit = (/** @type {unknown[]} */ ...event) => storage.run(caller, Reflect.apply, own, emitter, event);
    }
    return storage.run(caller, deliver);
  };
  return () => storage.getStore();
}

module.exports = { followCalls, followRequests };
