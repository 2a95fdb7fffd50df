'use strict';
// Tells a refusal for lack of permission from a success, and both from any other failure, in all of the node's protocols.

const assert = require('node:assert/strict');

/** @typedef {import('./client').Caller} Caller */
/** @typedef {import('./client').Reply} Reply */

/**
 * The request of one row of the matrix.
 * @typedef {object} Request
 * @property {(caller: Caller, prepared: any) => Promise<Reply>} send
 * @property {() => Promise<unknown>} [prepare] Creates what the request acts on, again after each success.
 * @property {(prepared: any) => Promise<unknown>} [undo] Runs after each success.
 * @property {RegExp} [shows] What a success contains and no other reply may.
 * @property {RegExp} [fails] The error that counts as a success, because it arises only after authorization.
 * @property {RegExp} [refusal] How this entry refuses, if not with one of the usual statuses and codes.
 * @property {string} [control] For a row that admits no caller: the row with the same request and a valid proof or setting.
 * @property {(prepared: any) => Promise<unknown>} [revoke] For a row that admits no caller: ends a grant that has just worked.
 * @property {boolean} [last] Whether the request invalidates the credentials of other rows.
 */

/** The codes of refusals in protocols whose HTTP status is always 200. */
const REFUSALS = new Set([
  'permission_denied', 'unauthenticated',
  'ACTION_FORBIDDEN', 'CHECK_LOGIN_FAILED', 'COLLECTION_PERMISSION_DENIED', 'DATABASE_PERMISSION_DENIED', 'INVALID_ACCESS_TOKEN',
  'INVALID_CREDENTIALS', 'PERMISSION_DENIED', 'SIGN_PARAM_INVALID', 'STORAGE_EXCEED_AUTHORITY',
  // WeChat's numbers for an invalid and a missing access token.
  40014, 41001,
]);

/** The error code in a body: its own, or that of the one file or operation that it reports on. @param {any} json */
function codeOf(json) {
  const { download_list, delete_list, copy_list, authority_list, file_list } = json?.data ?? json ?? {};
  const [item] = (Array.isArray(json) ? json : download_list ?? delete_list ?? copy_list ?? authority_list ?? file_list) ?? [];
  const code = (json?.message && json.code) || json?.errcode || json?.failure?.code || item?.code || item?.status;
  return code === 'SUCCESS' ? undefined : code;
}

/** @param {Reply} reply */
const succeeded = ({ status, json }) => status < 400 && !codeOf(json);

/**
 * The cell of the matrix that a reply amounts to, or a description of the reply if it fits none.
 * @param {Request} request
 * @param {Reply} reply
 */
function cellOf({ shows, fails, refusal }, reply) {
  const { status, text, json } = reply;
  const isSuccess = succeeded(reply) && !refusal?.test(text);
  if (isSuccess) return !shows || shows.test(text) ? 'Y' : '0';
  if (shows?.test(text)) return 'an error that contains the protected content';
  if (fails?.test(text)) return 'Y';
  const isRefusal = status === 401 || status === 403 || REFUSALS.has(codeOf(json)) || refusal?.test(text);
  return isRefusal ? '-' : 'an error that is not about permission';
}

/** The body of a request that must succeed. @type {(sent: Promise<Reply>) => Promise<any>} */
async function must(sent) {
  const reply = await sent;
  assert.ok(succeeded(reply), `${reply.status} ${reply.text}`);
  return reply.json;
}

module.exports = { cellOf, must, succeeded };
