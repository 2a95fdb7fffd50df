'use strict';
// The requests that write.js and checks.js both send. They go to FUTURE_ENV unless they name an environment.

const assert = require('node:assert/strict');
const path = require('node:path');
const client = require('../client');
const { FUTURE_ENV, KEY } = require('../release-0.2.0/content');
const { execute, rpc } = require('../release-0.2.0/operator');
const { APP } = require('../release-0.3.0/content');
const { send } = require('../release-0.3.0/outside');
const { BANNED_DEVICE, IDEMPOTENCY_KEY } = require('./content');

const TOKEN = client.apiKey(KEY);
/** A message of a Connect stream follows its flags and its length. */
const ENVELOPE_BYTES = 5;

/** @param {string} folder */
const workbookIn = (folder) => path.join(folder, 'workbook.xlsx');

/** @type {(collection: string, filter?: object) => Promise<any[]>} */
const find = async (collection, filter) => (await execute({ find: { collection, filter, sort: { _id: 1 } } }, FUTURE_ENV)).found.documents;

/** @type {(collection: string, _id: string, update: object, env?: string) => Promise<any>} */
const update = (collection, _id, change, env = FUTURE_ENV) => execute({ update: { collection, filter: { _id }, update: change } }, env);

/** @param {string} collection @returns {Promise<string>} */
async function revisionOf(collection) {
  const { documents } = (await execute({ listCollections: {} }, FUTURE_ENV)).described;
  const { revision } = documents.find((/** @type {any} */ { name }) => name === collection);
  return String(revision.$numberLong ?? revision);
}

/** Updates a document as a web client does, and returns the response. @type {(token: string, target: [string, string], data: object, headers?: Record<string, string>) => Promise<any>} */
const updateFromWeb = (token, [collectionName, _id], data, headers) =>
  client.rest(undefined, '/web', { action: 'database.updateDocument', env: FUTURE_ENV, access_token: token, collectionName, query: { _id }, data, merge: true }, headers);

/** Makes an attempt of the call whose idempotency key is its note. @type {(name: string, event: {note: string, hangs?: boolean}, attempt: number) => Promise<any>} */
const call = (name, event, attempt) =>
  client.rest(TOKEN, `/v1/functions/${name}?env=${FUTURE_ENV}`, event, { 'idempotency-key': event.note, 'x-yunbase-attempt': String(attempt) });

/** @type {(env: string) => Promise<any[]>} */
const delayedCalls = async (env) => (await rpc('DelayedCalls/ListDelayedCalls', { env })).calls;

const createReadOnlyKey = () => client.rpc(TOKEN, 'Cluster/CreateKey', { env: FUTURE_ENV, readOnly: true }, { 'idempotency-key': IDEMPOTENCY_KEY });

const signInFromBannedDevice = () => client.rest(undefined, `/auth/v1/signin/anonymously?client_id=${FUTURE_ENV}`, {}, { 'x-device-id': BANNED_DEVICE });

/** Needs the stand-in of WeChat. @param {string} openid @returns {Promise<{provider_token: string}>} */
async function wechatGrant(openid) {
  const code = { provider_id: APP.appid, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid: APP.appid } };
  return { provider_token: (await client.auth(FUTURE_ENV, 'provider/token', code)).provider_token };
}

/**
 * Reads a change feed until it has returned `count` changes.
 * @param {{env?: string, collection: string, after?: string}} request
 * @returns {Promise<{changes: any[], position: string}>}
 */
async function readFeed(request, count = 0) {
  const message = Buffer.from(JSON.stringify({ env: FUTURE_ENV, withBefore: true, ...request }));
  const envelope = Buffer.alloc(ENVELOPE_BYTES);
  envelope.writeUInt32BE(message.length, 1);
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/connect+json' };
  const response = await send('/yunbase.v1.Feed/Read', { method: 'POST', headers, body: Buffer.concat([envelope, message]), signal: AbortSignal.timeout(60_000) });
  const changes = [];
  let received = Buffer.alloc(0);
  for await (const piece of response.body ?? []) {
    received = Buffer.concat([received, piece]);
    while (received.length >= ENVELOPE_BYTES && received.length >= ENVELOPE_BYTES + received.readUInt32BE(1)) {
      const end = ENVELOPE_BYTES + received.readUInt32BE(1);
      const event = JSON.parse(received.toString('utf8', ENVELOPE_BYTES, end));
      received = received.subarray(end);
      if (event.error) throw new Error(`Feed/Read: ${JSON.stringify(event)}`);
      changes.push(...event.changes);
      if (changes.length >= count) return { changes, position: event.position };
    }
  }
  return assert.fail(`the feed ended after ${changes.length} of ${count} changes`);
}

module.exports = {
  TOKEN, call, createReadOnlyKey, delayedCalls, find, readFeed, revisionOf, signInFromBannedDevice, update, updateFromWeb, wechatGrant, workbookIn,
};
