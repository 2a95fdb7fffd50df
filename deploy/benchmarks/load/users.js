// WeChat users, and the parts of their requests that the Mini Program client (`client/js/src`) adds.
'use strict';

const { randomUUID } = require('node:crypto');
const { signIn } = require('./shop');

/**
 * @typedef {import('../query-benchmark/yunbase').Yunbase} Yunbase
 * @typedef {import('./shop').User} User
 */

/** Under the `production` policy, this many users may send each node 50,000 requests a second. */
const MANY_USERS = 1000;
const SIGN_INS_AT_ONCE = 32;

/**
 * @param {Yunbase} yunbase
 * @param {number} count
 * @param {typeof signIn} signInOne
 */
async function signInUsers(yunbase, count, signInOne = signIn) {
  /** @type {User[]} */
  const users = [];
  while (users.length < count) {
    const length = Math.min(SIGN_INS_AT_ONCE, count - users.length);
    users.push(...await Promise.all(Array.from({ length }, (_, at) => signInOne(yunbase, users.length + at))));
  }
  return users;
}

const writeHeaders = () => `idempotency-key: ${randomUUID().replaceAll('-', '')}\r\n`;
/** @param {User} user */
const callHeaders = ({ token }) => `authorization: Bearer ${token}\r\nx-yunbase-attempt: 1\r\n${writeHeaders()}`;

/**
 * The result of `getTempFileURL`.
 * @param {Yunbase} yunbase
 * @param {User} user
 * @param {string} path
 * @returns {Promise<string>}
 */
async function fileUrl(yunbase, { token }, path) {
  const { env } = yunbase.dev;
  const request = { action: 'storage.batchGetDownloadUrl', env, access_token: token, file_list: [{ fileid: `cloud://${env}.${env}/${path}` }] };
  const [file] = (await yunbase.request('/web', '', request)).data.download_list;
  if (!file.tempFileURL) throw new Error(`${path} has no URL: ${JSON.stringify(file)}`);
  return file.tempFileURL;
}

module.exports = { MANY_USERS, callHeaders, fileUrl, signInUsers, writeHeaders };
