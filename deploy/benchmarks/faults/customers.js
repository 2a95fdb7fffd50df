// The phones that use one entry, each with its own copy of the Mini Program client, and the record of their calls and watches.
'use strict';

const assert = require('node:assert/strict');
const { randomBytes, randomInt } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { until } = require('../../../node/tests/lib/wait');
const { createWx } = require('../../../node/tests/clients/mini-program/wx');
const { ORDER_KINDS } = require('./figures');
const { APPID, ENV } = require('./shop');

/**
 * @typedef {object} Call Times are those of `Date.now()`, to match the logs.
 * @property {string} kind
 * @property {number} number
 * @property {number} dueAt
 * @property {number} endedAt
 * @property {number} workMs How long the function waits on purpose.
 * @property {string} [openid]
 * @property {string} [error]
 * @property {string} [code] The server's code of that error.
 *
 * @typedef {{seenAt: Map<number, number>, endedAt?: number, error?: string}} Watch When it showed each order.
 * @typedef {{openid: string, wx: any, db: any}} Phone
 */

const MIX = ['order', 'read', 'upload', 'repeatable', 'read', 'sign-in', 'order', 'read', 'watch', 'repeatable'];
const PHONES = 12;
const WATCHES = 6;
/** Below the 1,000 new users that one address may create. */
const USERS = 900;
/** About as long as WeChat's server APIs take. */
const WORK_MS = 400;
const UPLOAD_BYTES = 20_000;
/** Longer than the client tries. */
const CALL_TIMEOUT_MS = 130_000;
const CATCH_UP_MS = 30_000;

let launches = 0;

class Customers {
  /** @type {Phone[]} */
  phones = [];
  /** @type {Call[]} */
  calls = [];
  /** @type {Watch[]} */
  watches = [];
  /** @type {string[]} Each request of a phone, with its outcome. */
  log = [];
  /** @type {Promise<unknown>[]} */
  #pending = [];
  /** @type {(() => unknown)[]} */
  #cleanUps = [];

  /**
   * @param {string} batch Distinguishes these orders from those of other rows and entries.
   * @param {string[]} urls
   * @param {Function} loadClient
   */
  constructor(batch, urls, loadClient) {
    this.batch = batch;
    this.urls = urls;
    this.loadClient = loadClient;
  }

  /** @returns {Phone} */
  #launch() {
    const openid = `o-user-${launches++ % USERS}`;
    const wx = createWx({ appid: APPID, loginCode: () => openid });
    for (const api of ['request', 'uploadFile', 'connectSocket']) wx[api] = this.#logged(openid, wx[api]);
    /** @type {{exports: any}} */
    const client = { exports: {} };
    const warn = (/** @type {unknown} */ message) => this.log.push(`${new Date().toISOString()} ${openid} ${message}`);
    this.loadClient(client, client.exports, wx, { warn, error: warn });
    // A third of the phones begin at each node. Without a stored order, the client would choose one at random.
    this.urls = [...this.urls.slice(1), this.urls[0]];
    wx.setStorageSync(`yunbase:order:${this.urls.join(' ')}`, JSON.stringify(this.urls));
    client.exports.install({ urls: this.urls });
    wx.cloud.init({ env: ENV });
    this.#cleanUps.push(wx.phone.close);
    return { openid, wx, db: wx.cloud.database() };
  }

  /** @type {(openid: string, send: Function) => (options: any) => unknown} */
  #logged = (openid, send) => (options) => {
    const began = new Date();
    const complete = (/** @type {any} */ result) => {
      const { statusCode, errMsg, data } = result;
      const problem = statusCode >= 300 || /"code":"[A-Z]/.test(data) ? String(data).replace(/\s+/g, ' ').slice(0, 300) : '';
      this.log.push(`${began.toISOString()} ${openid} ${options.url.split('?')[0]} ${Date.now() - Number(began)} ms ${statusCode ?? errMsg} ${problem}`);
      options.complete?.(result);
    };
    return send({ ...options, complete });
  };

  /** Signs the first phones in, starts the workers of these functions, and opens the lasting watches. */
  async enter(functions = ['order']) {
    await Promise.all(Array.from({ length: PHONES }, () => this.#act('sign-in', this.#launch())));
    for (const name of functions) {
      await Promise.all(this.phones.slice(0, 3).map(({ wx }) => wx.cloud.callFunction({ name, data: { batch: 'warm-up', number: 0, workMs: 0 } })));
    }
    // In turn, so that a proxy spreads them over the nodes.
    for (const phone of this.phones.slice(0, WATCHES)) await this.#watchOrders(phone);
  }

  /** @param {Phone} phone */
  #watchOrders({ db }) {
    /** @type {Watch} */
    const watch = { seenAt: new Map() };
    this.watches.push(watch);
    return new Promise((resolve, reject) => {
      const listener = db.collection('keyed').where({ batch: this.batch }).watch({
        onChange(/** @type {{docs: {number: number}[]}} */ { docs }) {
          for (const { number } of docs) if (!watch.seenAt.has(number)) watch.seenAt.set(number, Date.now());
          resolve(undefined);
        },
        onError(/** @type {Error} */ error) {
          Object.assign(watch, { endedAt: Date.now(), error: error.message });
          reject(error);
        },
      });
      this.#cleanUps.unshift(() => listener.close());
    });
  }

  /**
   * @param {string} kind
   * @param {Phone} phone
   */
  async #act(kind, phone, number = 0, workMs = 0) {
    const { openid, wx, db } = phone;
    const item = db.collection('items').where({ _id: 'tea' });
    if (ORDER_KINDS.includes(kind)) {
      assert.deepEqual((await wx.cloud.callFunction({ name: kind, data: { batch: this.batch, number, workMs } })).result, { number, openid });
    } else if (kind === 'write') {
      await db.collection('notes').add({ data: { batch: this.batch, number } });
    } else if (kind === 'upload') {
      assert.ok((await wx.cloud.uploadFile({ cloudPath: `${this.batch}/${number}`, filePath: wx.phone.tempFile(randomBytes(UPLOAD_BYTES)) })).fileID);
    } else if (kind === 'watch') {
      /** @type {any} */
      let listener;
      const { docs } = await new Promise((onChange, onError) => (listener = item.watch({ onChange, onError }))).finally(() => void listener.close());
      assert.equal(docs.length, 1);
    } else {
      assert.equal((await item.get()).data.length, 1);
      if (kind === 'sign-in') this.phones.push(phone);
    }
  }

  /**
   * Starts a call. A sign-in is the first read of a new phone, which then stays.
   * @param {string} kind
   */
  send(kind, dueAt = Date.now(), workMs = ORDER_KINDS.includes(kind) ? WORK_MS : 0) {
    const phone = kind === 'sign-in' ? this.#launch() : this.phones[randomInt(this.phones.length)];
    /** @type {Call} */
    const call = { kind, number: this.calls.length, openid: phone.openid, dueAt, endedAt: Infinity, workMs };
    this.calls.push(call);
    const outcome = this.#act(kind, phone, call.number, workMs).catch((error) => {
      call.code = error.cause?.code;
      return `${error.errMsg ?? error.message} ${error.requestID ?? ''}`.trim();
    });
    const timeout = sleep(CALL_TIMEOUT_MS, 'the call never ended', { ref: false });
    this.#pending.push(Promise.race([outcome, timeout]).then((error) => Object.assign(call, { error, endedAt: Date.now() })));
  }

  /**
   * Sends calls until `end`, whether or not earlier ones have ended. Then waits for them, and for the watches to catch up.
   * @param {number} rate
   * @param {AbortSignal} end
   */
  async visit(rate, end, mix = MIX) {
    for (let turn = 0, dueAt = Date.now() + randomInt(1000); !end.aborted; turn++, dueAt += 1000 / rate) {
      if (dueAt > Date.now()) await sleep(dueAt - Date.now());
      this.send(mix[turn % mix.length], Math.round(dueAt));
    }
    await Promise.all(this.#pending);
    const placed = this.calls.filter(({ kind, error }) => ORDER_KINDS.includes(kind) && !error);
    await Promise.all(this.watches.map((watch) => until(() => watch.error || placed.every(({ number }) => watch.seenAt.has(number)), { timeoutMs: CATCH_UP_MS })
      .catch(() => Object.assign(watch, { endedAt: Date.now(), error: 'the watch never showed an order' }))));
  }

  leave() {
    for (const cleanUp of this.#cleanUps) cleanUp();
  }
}

exports.Customers = Customers;
