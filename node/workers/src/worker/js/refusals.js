'use strict';
// The field names and errors of the rule on undefined conditions.

/** @typedef {import('./conditions').Dropped} Dropped */

/** @type {(name: string) => any} The module that it loads has no types. */
const load = require;

const DECLARE = ', or set the variable OPENID_OPTIONAL to true';
/** What a call lacks, and the remedy. */
const LACKS = {
  openid: 'no OPENID, so test for that first, or admit only WeChat users to the function',
  unionid: 'no UNIONID, so test for that first',
  idInEvent: 'no OPENID in its event, so send objects as the event and as its `userInfo`',
  notice: 'no notice from WeChat, so test SOURCE first',
  user: 'no user; to run the function as a user, use `yunbase fn invoke --as USER`',
  knownCaller: 'no OPENID in a thread or outside its handler',
};

/** @type {(dropped: Dropped) => boolean} */
const isOnOpenid = ({ path }) => path.some((name) => /open_?ids?$/i.test(name));

/** @type {(dropped: Dropped) => boolean} */
const isOnUnionid = ({ path }) => path.some((name) => /union_?ids?$/i.test(name));

/** @type {(dropped: Dropped) => string} */
const problemOf = ({ path }) => `${path.length > 0 ? `the condition on \`${path.join('.')}\`` : 'a condition'} is undefined, and would match the documents of all users`;

/**
 * @param {Dropped} dropped
 * @param {string} lack
 * @param {boolean} [isDeclarable] Whether `OPENID_OPTIONAL` would allow the condition.
 */
function refusal(dropped, lack, isDeclarable) {
  const message = `${problemOf(dropped)}; this call has ${lack}; if the condition is an optional filter, omit it when it has no value`;
  return Object.assign(new Error(isDeclarable ? message + DECLARE : message), { code: 'INVALID_PARAM' });
}

/** @type {(call: import('./caller').Notes) => void} Tells the node, for `doctor`, that `OPENID_OPTIONAL` would allow a refused condition. */
function report(call) {
  // Only the calls of a worker's main thread have an id, and only that thread may load its channel.
  if (call.id === undefined || call.hasReportedCondition) return;
  call.hasReportedCondition = true;
  const frames = load('./frames');
  frames.send(frames.UNDEFINED_CONDITION, call.id, '');
}

module.exports = { LACKS, isOnOpenid, isOnUnionid, refusal, report };
