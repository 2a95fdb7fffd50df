'use strict';
// The field names and errors of the rule on undefined conditions.
const { at } = require('./intrinsics');

/** @typedef {import('./conditions').Dropped} Dropped */

/** @type {(name: string) => any} The module that it loads has no types. */
const load = require;

const DECLARE = ', or for reads set the variable OPENID_OPTIONAL to true';
/** What a call lacks, and the remedy. */
const LACKS = {
  openid: 'no OPENID, so test for that first, or admit only WeChat users to the function',
  unionid: 'no UNIONID, so test for that first',
  idInEvent: 'no OPENID in its event, so send objects as the event and as its `userInfo`',
  id: 'no value for that id, so test for that first',
  user: 'no user; to run the function as a user, use `yunbase fn invoke --as USER`',
  knownCaller: 'no OPENID in a thread or outside its handler',
};

/** @type {(dropped: Dropped) => boolean} */
const isOnOpenid = ({ path }) => path.some((name) => /open_?ids?$/i.test(name));

/** @type {(dropped: Dropped) => boolean} */
const isOnUnionid = ({ path }) => path.some((name) => /union_?ids?$/i.test(name));

/** @type {(dropped: Dropped) => boolean} In the list of `_.in`, the SDKs send null, which matches no document's own `_id`. */
const isOnDocumentId = ({ path, parents }) => path.some((name) => /(^|\.)_id$/.test(name)) && !(path.join() === '_id' && at(parents, -2)?.operator === 'in');

/** @type {(dropped: Dropped) => boolean} */
const isOnId = (dropped) => isOnOpenid(dropped) || isOnUnionid(dropped) || isOnDocumentId(dropped);

/** @type {(dropped: Dropped, consequence: string, more?: string) => Error} */
function refusal({ path }, consequence, more = '') {
  const field = path.join('.');
  const name = /^[a-z_]\w*$/i.test(field) ? field : `'${field || 'field'}'`;
  const omission = `if the condition is an optional filter, omit it when it has no value, as in \`{ ...(value !== undefined && { ${name}: value }) }\``;
  const message = `${field ? `the condition on \`${field}\`` : 'a condition'} is undefined, ${consequence}; ${omission}${more}`;
  return Object.assign(new Error(message), { code: 'INVALID_PARAM' });
}

/**
 * @param {Dropped} dropped
 * @param {string} lack
 * @param {boolean} [isDeclarable] Whether `OPENID_OPTIONAL` would allow the condition.
 */
const readRefusal = (dropped, lack, isDeclarable) =>
  refusal(dropped, `and would match the documents of all users; this call has ${lack}`, isDeclarable ? DECLARE : '');

/** @param {Dropped} dropped */
const writeRefusal = (dropped) => refusal(dropped, 'so the write would change more than it names; test for the value first');

/** @type {(call: import('./caller').Notes) => void} Tells the node, for `doctor`, that `OPENID_OPTIONAL` would allow a refused condition. */
function report(call) {
  // Only the calls of a worker's main thread have an id, and only that thread may load its channel.
  if (call.id === undefined || call.hasReportedCondition) return;
  call.hasReportedCondition = true;
  const frames = load('./frames');
  frames.send(frames.UNDEFINED_CONDITION, call.id, '');
}

module.exports = { LACKS, isOnId, isOnOpenid, isOnUnionid, readRefusal, report, writeRefusal };
