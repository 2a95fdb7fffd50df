'use strict';
// A phone that buys in one environment, and WeChat Pay, which repeats each notice until a node has acknowledged it.

const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { APPID } = require('../../../../deploy/benchmarks/faults/shop');
const { PRELUDE } = require('../../backups/state/shop');
const { createWx } = require('../../clients/mini-program/wx');
const { until } = require('../../lib/wait');

/** Keeps the purchases from taking all CPU time from the nodes. */
const PAUSE_MS = 1000;

/** @param {string} callback */
const orderFor = (callback) => `cloud.cloudPay.unifiedOrder({ body: 'tea', outTradeNo: event.number, totalFee: 100, functionName: '${callback}' })`;
const RECORD = "db.collection('payments').doc(event.outTradeNo).set({ data: { isPaid: true } }).then(() => ({ errcode: 0 }))";

/** A checkout with a separate callback, and one that is its own. */
const FUNCTIONS = {
  checkout: `${PRELUDE}exports.main = (event) => ${orderFor('paid')};`,
  paid: `${PRELUDE}exports.main = (event) => ${RECORD};`,
  shop: `${PRELUDE}exports.main = (event) => event.resultCode === 'SUCCESS' ? ${RECORD} : ${orderFor('shop')};`,
};

class Buyer {
  /** The numbers of all orders. @type {string[]} */
  numbers = [];
  /** What `wx.requestPayment` takes for each open order, the oldest first. @type {Record<string, string>[]} */
  #open = [];

  /**
   * @param {string} env
   * @param {{url: string, loadClient: Function, pay: import('../../wechat/stand-in/pay').Pay}} outside
   */
  constructor(env, { url, loadClient, pay }) {
    this.env = env;
    this.pay = pay;
    /** @type {any} */
    this.wx = createWx({ appid: APPID, loginCode: () => 'o-buyer' });
    /** @type {{exports: any}} */
    const client = { exports: {} };
    loadClient(client, client.exports, this.wx, console);
    client.exports.install({ url });
    this.wx.cloud.init({ env });
  }

  /** @type {(name: string, data: object) => Promise<any>} */
  call = (name, data) => this.wx.cloud.callFunction({ name, data });

  /** Places an order through each checkout, and leaves them open. */
  async order() {
    for (const name of ['checkout', 'shop']) {
      const number = `${this.env}-${name}-${this.numbers.length}`;
      const { result } = await this.call(name, { number });
      assert.ok(result.payment, JSON.stringify(result));
      this.numbers.push(number);
      this.#open.push(result.payment);
    }
  }

  /** Pays the open orders, except the oldest `kept`. */
  async settle(kept = 0) {
    for (const payment of this.#open.splice(kept)) {
      const notice = this.pay.requestPayment(payment);
      await until(async () => await this.pay.send(notice) === 204, { intervalMs: 500 });
    }
  }

  /** Orders and pays until `end`. The orders that are open now stay open. @param {AbortSignal} end */
  async buy(end) {
    for (const kept = this.#open.length; !end.aborted; await sleep(PAUSE_MS)) {
      await this.settle(kept);
      await this.order();
    }
  }
}

module.exports = { Buyer, FUNCTIONS };
