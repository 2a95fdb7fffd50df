// What the customers do, and the ledger of what they were told.
'use strict';

const { randomBytes } = require('node:crypto');
const { byRank, offer } = require('../busy-day/arrivals');
const { Phones } = require('../busy-day/phones');
const { rankedNames } = require('../busy-day/project');
const { PAGE, random } = require('../load/shop');
const { Yunbase } = require('../query-benchmark/yunbase');
const { Device } = require('./device');
const { CANCEL_AFTER_MS } = require('./project');
const { ORDER_PREFIX, STOCK, hash, signIn } = require('./shop');

/**
 * @typedef {Awaited<ReturnType<typeof import('../../../node/tests/wechat/stand-in').startStandIn>>} WeChat
 * @typedef {import('../load/shop').User} User
 */

/** The kinds of 100 calls. */
const MIX = Object.entries({ list: 82, order: 6, wait: 4, nested: 3, upload: 2, watch: 2, signIn: 1 }).flatMap(([kind, share]) => Array(share).fill(kind));
/** Coprime to 100, so that it spreads the kinds evenly. */
const MIX_STRIDE = 37;
/** Each sign-in replaces the oldest session, so a session lasts 400 s at any rate. */
const SESSIONS_PER_RATE = 4;
const RATE_PER_DEVICE = 5;
const [UNPAID_EVERY, NOTICE_LOST_EVERY, NOTICE_REPEATED_EVERY, UPLOAD_KEPT_EVERY] = [5, 7, 3, 10];
const UPLOAD_BYTES = 100_000;
/** One pixel. Decoders ignore the random bytes that an upload has after it. */
const PNG = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');

/** @type {(isCorrect: boolean, answer: unknown) => void} */
const check = (isCorrect, answer) => {
  if (!isCorrect) throw Object.assign(new Error(JSON.stringify(answer)), { isWrong: true });
};

class Customers {
  /** @type {User[]} */
  users = [];
  /** @type {Record<string, {calls: number, errors: number}>} */
  kinds = Object.fromEntries(MIX.map((kind) => [kind, { calls: 0, errors: 0 }]));
  turn = 0;
  item = byRank(Object.keys(STOCK));

  /**
   * @param {import('./shop').OpenShop} shop
   * @param {WeChat} wechat
   */
  constructor(shop, wechat) {
    /** @type {string[]} */
    const urls = shop.dev.http;
    this.shop = shop;
    this.wechat = wechat;
    this.rate = Number(shop.options.rate);
    this.lister = byRank(rankedNames(Number(shop.options.functions)));
    this.phones = new Phones(urls.map((url) => Number(new URL(url).port)));
    this.nodes = urls.map((_, at) => new Yunbase(shop.folder, at));
    this.devices = Array.from({ length: Math.max(urls.length, this.rate / RATE_PER_DEVICE) },
      (_, n) => new Device(urls.map((_, at) => urls[(n + at) % urls.length]), shop.dev.env, `o-device-${n}`));
    /** @type {import('./balance').Ledger} */
    this.ledger = { imported: shop.orders, stock: STOCK, orders: {}, payments: {}, files: {} };
  }

  async enter() {
    for (let n = 0; n < SESSIONS_PER_RATE * this.rate; n++) await this.signIn(n);
  }

  /** @param {number} n */
  async signIn(n) {
    const openid = this.shop.owner(random(this.shop.users));
    /** @param {number} at */
    const attempt = (at) => signIn(this.nodes[at % this.nodes.length], openid, n);
    this.users[n % (SESSIONS_PER_RATE * this.rate)] = { openid, token: await attempt(n).catch(() => attempt(n + 1)) };
  }

  /**
   * @param {string} name
   * @param {User} user
   */
  async invoke(name, user, event = {}) {
    const { body, code, message } = await this.phones.call({ name, user, event });
    if (!body) throw Object.assign(new Error(message), { code });
    const answer = JSON.parse(body.toString());
    check(answer.answered === `${user.openid} ${name} none`, answer);
    return answer.result;
  }

  /**
   * @param {number} n
   * @param {User} user
   */
  async order(n, user) {
    const [number, began, { pay }] = [ORDER_PREFIX + n, performance.now(), this.wechat];
    const order = { item: this.item(), count: 1 + random(3), amount: 1 + random(50_000) };
    this.ledger.orders[number] = { ...order, _openid: user.openid, isAcknowledged: false };
    const { payment } = await this.invoke('order', user, { number, ...order });
    this.ledger.orders[number].isAcknowledged = true;
    if (n % UNPAID_EVERY === 0 || performance.now() - began >= CANCEL_AFTER_MS) return;
    const notice = pay.requestPayment(payment);
    this.ledger.payments[notice.resource.out_trade_no] = { amount: notice.resource.amount.total, transaction: notice.resource.transaction_id };
    const copies = n % NOTICE_LOST_EVERY === 0 ? 0 : n % NOTICE_REPEATED_EVERY === 0 ? 2 : 1;
    // The cluster must look up a payment whose notice does not arrive.
    for (let copy = 0; copy < copies; copy++) pay.send(notice).catch(() => {});
  }

  /**
   * @param {string} kind
   * @param {number} n The number of earlier calls of this kind.
   * @param {User} user
   */
  async act(kind, n, user) {
    const device = this.devices[random(this.devices.length)];
    /** @param {{_openid: string}[]} orders */
    const checkPage = (orders) => check(orders?.length === PAGE && orders.every(({ _openid }) => _openid === user.openid), orders);
    switch (kind) {
      case 'list': return checkPage(await this.invoke(this.lister(), user));
      case 'nested': return checkPage((await this.invoke(kind, user)).result);
      case 'order': return this.order(n, user);
      case 'signIn': return this.signIn(n);
      case 'watch': {
        const item = this.item();
        const documents = await device.glance(item);
        return check(documents.length === 1 && documents[0]._id === item, documents);
      }
      case 'upload': {
        const [name, content, isKept] = [`${n}.png`, Buffer.concat([PNG, randomBytes(UPLOAD_BYTES)]), n % UPLOAD_KEPT_EVERY === 0];
        const id = await device.upload(`${isKept ? 'kept' : 'temporary'}/${name}`, content);
        if (!isKept) return check(content.equals(await device.take(id)), `${id} has other content`);
        this.ledger.files[name] = hash(content);
        return check((await device.thumbnail(id)).includes('WEBP'), `the thumbnail of ${id} is not WebP`);
      }
      default: return this.invoke(kind, user);
    }
  }

  /**
   * The reply has an empty body for a success, and the answer as its body if that was wrong.
   * @param {import('../busy-day/phones').Call} call
   */
  async call({ name, user }) {
    try {
      await this.act(name, this.kinds[name].calls++, user);
      return { body: Buffer.alloc(0), requests: 1 };
    } catch (/** @type {any} */ error) {
      this.kinds[name].errors++;
      if (error.isWrong) return { body: Buffer.from(String(error)), requests: 1 };
      return { code: `${name}: ${error.code ?? error.errCode ?? 'error'}`, message: error.errMsg ?? error.message, requests: 1 };
    }
  }

  /** @param {number} seconds */
  visit(seconds) {
    this.wechat.requests.length = 0;
    /** @returns {import('../busy-day/arrivals').CheckedCall} */
    const next = () => ({ name: MIX[this.turn++ * MIX_STRIDE % MIX.length], user: this.users[random(this.users.length)], event: {}, isCorrect: (body) => body.length === 0 });
    return offer(this, { rate: this.rate, seconds, next });
  }
}

exports.Customers = Customers;
