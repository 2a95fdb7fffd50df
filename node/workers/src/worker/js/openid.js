'use strict';
/*
 * The rule on undefined conditions. Every SDK drops them, so a query by a missing value would reach the documents of all users.
 *
 * One throws in every write (`queries.js`), and on an id in every read. Any other is an optional filter, unless the call has no OPENID:
 * then it may stand for that, and throws too, except with the variable `OPENID_OPTIONAL`.
 */
const threads = require('node:worker_threads');
const { followCalls, followRequests } = require('./caller');
const children = require('./children');
const { find } = require('./intrinsics');
const jsSdk = require('./js-sdk');
const queries = require('./queries');
const { LACKS, isOnId, isOnOpenid, isOnUnionid, readRefusal, report } = require('./refusals');

/** @typedef {import('./caller').Caller & {isUnknown?: boolean}} Caller */

/** Threads and child processes inherit the declaration under this name, because a function may give them other variables. */
const INHERITED = 'YUNBASE_OPENID_OPTIONAL';
/** @type {Caller} Threads and code outside calls may work for anybody. */
const UNKNOWN = { call: {}, isUnknown: true };

/** @type {() => Caller} */
let currentCaller;

const isDeclared = () => (process.env.OPENID_OPTIONAL ?? process.env[INHERITED] ?? threads.getEnvironmentData(INHERITED)) === 'true';

/** Why a call has no OPENID. @param {Caller} caller */
function lackOf(caller) {
  if (caller.isPrivileged) return LACKS.user;
  if (caller.isUnknown) return LACKS.knownCaller;
  return caller.call.hasHiddenId ? LACKS.idInEvent : LACKS.openid;
}

/** Throws unless a read may drop these conditions. @param {import('./conditions').Dropped[]} dropped */
function checkRead(dropped) {
  const caller = currentCaller();
  const onId = find(dropped, isOnId);
  if (onId) {
    if (!caller.openid && (isOnOpenid(onId) || isOnUnionid(onId))) throw readRefusal(onId, lackOf(caller));
    throw readRefusal(onId, isOnUnionid(onId) ? LACKS.unionid : LACKS.id);
  }
  if (caller.openid || isDeclared()) return;
  report(caller.call);
  throw readRefusal(dropped[0], lackOf(caller), true);
}

/** @param {() => Caller | undefined} caller */
function start(caller) {
  currentCaller = () => caller() ?? UNKNOWN;
  threads.setEnvironmentData(INHERITED, String(isDeclared()));
  queries.start(checkRead);
  jsSdk.start();
  children.setVariables(variablesForChild);
}

/**
 * A child process has the caller of the code that starts it.
 * @param {Record<string, string | undefined>} own The variables that it has been given.
 * @returns {Record<string, string>}
 */
function variablesForChild(own) {
  // Such a process of an HTTP function may serve requests, and runs `server-node.js`.
  if (own.YUNBASE_SERVER) return {};
  const caller = currentCaller();
  return {
    NODE_OPTIONS: `--require=${JSON.stringify(`${__dirname}/child.js`)} ${own.NODE_OPTIONS ?? ''}`,
    YUNBASE_CALLER: JSON.stringify({ ...caller, call: { hasHiddenId: caller.call.hasHiddenId } }),
    [INHERITED]: String(isDeclared()),
  };
}

// Each thread calls one of these four functions, before any code of a function.
const startForCalls = () => start(followCalls());
const startForRequests = () => start(followRequests());
const startForThread = () => start(() => UNKNOWN);
function startForChild() {
  const caller = JSON.parse(process.env.YUNBASE_CALLER ?? 'null');
  start(() => caller);
}

/** @param {string} text The JSON of the current call's event. @returns {unknown} */
function parseEvent(text) {
  const event = JSON.parse(text);
  if (typeof event === 'object' && event !== null && !Array.isArray(event)) return event;
  const { call, openid } = currentCaller();
  if (openid) call.hasHiddenId = true;
  return event;
}

module.exports = { parseEvent, startForCalls, startForChild, startForRequests, startForThread };
