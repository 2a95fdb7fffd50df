'use strict';
// What the folder of format 2 holds: one of each record that format 1 does not have.

const { apiKey, rest } = require('../client');

const ENV = 'shop';
const KEY = { secretId: 'AKIDformat2', secretKey: 'format-2-secret-key-0123456789ab' };
const ALIAS = 'cloud1-old';
const MERCHANT = '1900000109';
const PAGES = ['<h1>first</h1>', '<h1>second</h1>'];
const WECHAT = { appid: 'wx0000000000000002', secret: 'format-2-app-secret', openid: 'o-ann', unionid: 'u-ann' };

/**
 * Sends the same write with the same idempotency key each time.
 * @returns {Promise<string>} The id of the document.
 */
async function keyedInsert() {
  const body = { action: 'database.insertDocument', env: ENV, access_token: apiKey(KEY), collectionName: 'orders', data: ['{"n":1}'] };
  return (await rest(undefined, '/web', body, { 'idempotency-key': 'format-2' })).data.insertedIds[0];
}

module.exports = { ALIAS, ENV, KEY, MERCHANT, PAGES, WECHAT, keyedInsert };
