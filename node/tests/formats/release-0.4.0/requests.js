'use strict';
// The requests that write.js and checks.js both send.

const { createDecipheriv } = require('node:crypto');
const client = require('../client');
const { FUTURE_ENV, KEY } = require('../release-0.2.0/content');
const { APP, PUSH } = require('../release-0.3.0/content');
const { push, send } = require('../release-0.3.0/outside');
const { CALLS, VIRTUAL_PAYMENT } = require('./content');

/** Makes all CALLS, and returns their outcomes by key. @param {string} userToken @param {number} attempt */
async function makeCalls(userToken, attempt) {
  /** @type {Record<string, {status: number, code?: string, roll?: string}>} */
  const outcomes = {};
  for (const [key, { isUser, isNumbered, fails }] of Object.entries(CALLS)) {
    const headers = {
      authorization: `Bearer ${isUser ? userToken : client.apiKey(KEY)}`,
      'content-type': 'application/json',
      'idempotency-key': key,
      ...(isNumbered && { 'x-yunbase-attempt': String(attempt) }),
    };
    const response = await send(`/v1/functions/dice?env=${FUTURE_ENV}`, { method: 'POST', headers, body: JSON.stringify({ fails }) });
    const body = JSON.parse(await response.text());
    // A later release may reword the text around a function's error.
    outcomes[key] = { status: response.status, ...(response.ok ? body : { code: body.code, roll: body.message.match(/rolled (0\.\d+)/)?.[1] }) };
  }
  return outcomes;
}

/** Pushes VIRTUAL_PAYMENT, and returns the decrypted answer. @returns {Promise<any>} */
async function pushVirtualPayment() {
  const { Encrypt } = JSON.parse(await push(FUTURE_ENV, APP.appid, VIRTUAL_PAYMENT));
  const key = Buffer.from(PUSH.aesKey, 'base64');
  const plain = createDecipheriv('aes-256-cbc', key, key.subarray(0, 16)).setAutoPadding(false).update(Encrypt, 'base64');
  return JSON.parse(plain.toString('utf8', 20, 20 + plain.readUInt32BE(16)));
}

/** Returns a new access token in FUTURE_ENV. @param {string} refresh_token @returns {Promise<string>} */
const accessToken = async (refresh_token) => (await client.auth(FUTURE_ENV, 'token', { grant_type: 'refresh_token', refresh_token })).access_token;

module.exports = { accessToken, makeCalls, pushVirtualPayment };
