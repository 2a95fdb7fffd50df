'use strict';
/*
 * The rule on undefined conditions. Every SDK drops them, so a function that was written for WeChat users
 * would serve the documents of all users to a caller without an OPENID.
 *
 * In such a call, every undefined condition throws. With the variable `OPENID_OPTIONAL`, only one on an openid field does.
 * One on a unionid field throws in any call.
 */
const threads = require('node:worker_threads');
const { callerOfVariables, followCalls, followRequests } = require('./caller');
const children = require('./children');
const { applyRule } = require('./conditions');
const { find } = require('./intrinsics');
const { LACKS, isOnOpenid, isOnUnionid, refusal, report } = require('./refusals');

/** @typedef {import('./caller').Caller & {isUnknown?: boolean}} Caller */

/** Threads and child processes inherit the declaration under this name, because a function may give them other variables. */
const INHERITED = 'YUNBASE_OPENID_OPTIONAL';
/** @type {Caller} Threads and code outside calls may work for anybody. */
const UNKNOWN = { call: {}, isUnknown: true };

/** @type {() => Caller} */
let currentCaller;

const isDeclared = () => (process.env.OPENID_OPTIONAL ?? process.env[INHERITED] ?? threads.getEnvironmentData(INHERITED)) === 'true';

/** @param {Caller} caller */
function lackOf(caller) {
  if (caller.isPrivileged) return LACKS.user;
  if (caller.isUnknown) return LACKS.knownCaller;
  if (caller.call.hasHiddenId) return LACKS.idInEvent;
  return caller.openid ? LACKS.unionid : LACKS.openid;
}

/** @type {import('./conditions').Rule} */
function rule(dropped) {
  const caller = currentCaller();
  const onId = find(dropped, (one) => isOnUnionid(one) || (!caller.openid && isOnOpenid(one)));
  const refused = onId ?? (caller.openid || isDeclared() ? undefined : dropped[0]);
  if (!refused) return caller.withoutNotice ? refusal(dropped[0], LACKS.notice) : undefined;
  if (!onId) report(caller.call);
  throw refusal(refused, lackOf(caller), !onId);
}

/** @param {() => Caller | undefined} caller */
function start(caller) {
  currentCaller = () => caller() ?? UNKNOWN;
  threads.setEnvironmentData(INHERITED, String(isDeclared()));
  applyRule(rule);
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
const startForThread = () => start(() => ({ ...UNKNOWN, withoutNotice: callerOfVariables({}, process.env).withoutNotice }));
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
