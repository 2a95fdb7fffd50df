// The access tokens of `server.js`: JSON Web Tokens, signed with HS256.
'use strict';

const { createHmac, timingSafeEqual } = require('node:crypto');

const LIFE_S = 24 * 3600;

/** @param {object} value */
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
/** @type {(key: string, signed: string) => Buffer} */
const signatureOf = (key, signed) => createHmac('sha256', key).update(signed).digest();

/**
 * @param {string} key
 * @param {string} openid
 */
function issueToken(key, openid) {
  const signed = `${encode({ alg: 'HS256', typ: 'JWT' })}.${encode({ openid, exp: Math.floor(Date.now() / 1000) + LIFE_S })}`;
  return `${signed}.${signatureOf(key, signed).toString('base64url')}`;
}

/**
 * Throws unless the token is valid.
 * @param {string} key
 * @param {string} token
 * @returns {string}
 */
function openidOf(key, token) {
  const [header, claims, signature = ''] = token.split('.');
  const [given, expected] = [Buffer.from(signature, 'base64url'), signatureOf(key, `${header}.${claims}`)];
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) throw new Error('the signature of the token is wrong');
  const { openid, exp } = JSON.parse(Buffer.from(claims, 'base64url').toString());
  if (exp * 1000 < Date.now()) throw new Error('the token has expired');
  return openid;
}

module.exports = { issueToken, openidOf };
