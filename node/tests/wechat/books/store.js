'use strict';
// A shop that makes one sale for each scene of a plan: a checkout, a payment, a refund, and a run of the timer.

const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, write } = require('../../lib/programs');
const { until } = require('../../lib/wait');
const { startOutside } = require('../../backups/state/outside');
const { PRELUDE, Shop } = require('../../backups/state/shop');
const { read } = require('../../backups/state/table');
const { functionsOf } = require('./app');
const { audit, refundsOf } = require('./audit');
const { Owner, POLL, cartOf, isDeliverable } = require('./owner');
const { INSIDE } = require('./plan');
const { HOST, Steps } = require('./steps');

/**
 * @typedef {import('./plan').Scene} Scene
 * @typedef {import('../../lib/cluster').Node} Node
 * @typedef {{number: string, notice: import('../stand-in/pay').Notice, isLost: boolean}} Payment
 */

/** The codes after which the Mini Program client repeats a call. */
const TRANSIENT = /^(SYS_ERR|SERVER_TIMEOUT|(RESOURCE_)?UNAVAILABLE|RESOURCE_NOT_INITIAL|ACCESS_CHANGED|FUNCTION_(STATUS_ABNORMAL|EXCEED_RESOURCE_LIMIT))$/;
/** A timer that fails to wait for held notices has a due time within this. */
const TIMER_CHANCE_MS = 1300;

class Store extends Shop {
  /** @type {Payment[]} */
  payments = [];
  /** What has happened, for the report of a failure. @type {string[]} */
  story = [];
  steps = new Steps();
  #token = '';
  #cart = 0;
  /** The last cart whose customer has had her time to pay. */
  #overdueCart = 0;
  /** The last cart whose order WeChat Pay had when the last backup was taken. */
  #backedUpCart = 0;
  /** The customer's call in progress. @type {{node: Node, giveUp: AbortController, result: Promise<unknown>} | undefined} */
  #call;

  /**
   * @param {number} port
   * @param {import('./plan').Plan} plan
   */
  constructor(port, plan) {
    super(Shop.site(port));
    Object.assign(this.site.settings, { functions_allowed_networks: [`${HOST}/32`] });
    this.plan = plan;
    this.owner = new Owner(this, this.log);
  }

  /** @param {string} line */
  log = (line) => void this.story.push(`${new Date().toISOString().slice(11, 23)} ${line}`);

  async start() {
    const { site, steps, plan } = this;
    [this.outside] = await Promise.all([startOutside(), plan.nodes > 1 ? site.startThree() : site.bootstrap(), steps.listen([...INSIDE, 'clock'])]);
    this.outside.wechat.pay.refundIntervalMs = 0;
    for (const collection of ['orders', 'wallets', 'points', 'refunds', 'sweeps']) await site.cli('db', 'collection', 'create', collection);
    await site.cli('db', 'insert', 'wallets', '{"_id": "ann", "fen": 0, "by": {}}');
    await site.cli('db', 'insert', 'points', '{"_id": "ann", "by": {}}');
    await site.cli('db', 'insert', 'orders', '{"_id": "order-0", "cart": 0, "paid": false}');
    for (const [name, { main, triggers = [] }] of Object.entries(functionsOf(plan.callback))) {
      write(`app-${site.port}/${name}/index.js`, `${PRELUDE}const _ = db.command;\n${steps.source}exports.main = ${main};`);
      write(`app-${site.port}/${name}/config.json`, JSON.stringify({ timeout: 60, triggers }));
    }
    await site.cli('policy', 'set', 'callers.paid=@wechat', 'callers.credit=paid');
    await Promise.all([this.connectWechat(), site.cli('deploy', path.join(scratch, `app-${site.port}`))]);
    await this.#signIn();
    await this.owner.backUp();
  }

  async #signIn() {
    this.#token = (await this.signIn('o-ann')).access_token;
  }

  async close() {
    this.steps.close();
    await Promise.all(this.site.nodes.map(({ server }) => server.kill()));
    for (const name of [this.site.port, `repository-${this.site.port}`, `${this.site.port}.recovery`]) fs.rmSync(path.join(scratch, String(name)), { recursive: true, force: true });
  }

  /** @param {Scene} scene */
  async sell(scene) {
    const cart = ++this.#cart;
    /** @type {any} */
    let placed;
    await this.#phase(scene, /^(start|checkout)/, async () => (placed = await this.#callFunction('checkout', { cart })));
    if (placed.payment) {
      const notice = this.outside.wechat.pay.requestPayment(placed.payment);
      const number = notice.resource.out_trade_no;
      if (scene.fault === 'undoRemoval') await this.owner.run('db', 'delete', 'orders', JSON.stringify({ _id: number }));
      if (scene.fault === 'undoUpdate') await this.owner.run('db', 'update', 'orders', '{}', JSON.stringify({ $set: { note: cart } }), '--many');
      const payment = { number, notice, isLost: false };
      await this.#phase(scene, /^(ordered|paid\.|points)/, () => this.#notify(payment));
      const held = await this.owner.deliverHeld();
      // Holding every notice would keep the books right too.
      if (!/^(paid\.|points)/.test(scene.at) && /^(kill|pause|repeatNotice)$/.test(scene.fault)) assert.ok(!held.includes(number), `${number} is held without a reason`);
      this.#overdueCart = cart;
      if (!payment.isLost) await this.#phase(scene, /^(paid$|refund\.)/, () => this.#callFunction('refund', { outTradeNo: number }));
    }
    await this.#phase(scene, /^(refunded|cancel)/, async () => scene.at.startsWith('cancel') && this.#sweep());
    await this.#refundAgain();
    await audit(this);
  }

  /** Shows that the timer does cancel an order that nobody has paid, and audits the books once more. */
  async closeBooks() {
    await this.#sweep();
    assert.equal((await read(this, 'orders')).find(({ cart }) => cart === 0).cancelled, true);
    await audit(this);
  }

  /**
   * Does one part of a sale, with the backup and the fault of the scene if their steps belong to it.
   * @param {Scene} scene
   * @param {RegExp} names
   * @param {() => Promise<unknown>} work
   */
  async #phase(scene, names, work) {
    const act = async (/** @type {string} */ step) => {
      if (step === scene.backupAt) await this.#backUp(step);
      if (step === scene.at) await this.#strike(scene);
    };
    /** @type {(() => Promise<unknown> | undefined)[]} */
    const outcomes = [];
    for (const step of new Set([scene.backupAt ?? '', scene.at].filter((name) => names.test(name)))) {
      if (INSIDE.includes(step)) {
        /** @type {Promise<unknown> | undefined} */
        let outcome;
        // A function may reach its step while the callback that triggered it is still held.
        const earlier = [...outcomes];
        this.steps.hold(step, () => (outcome = Promise.all(earlier.map((one) => until(one, { failOnError: true }))).then(() => act(step)).then(() => true)).catch(() => {}));
        outcomes.push(() => outcome);
      } else {
        await act(step);
        if (step === scene.at) await this.#reconcile();
      }
    }
    await Promise.all([work(), ...outcomes.map((outcome) => until(outcome, { failOnError: true, description: `a function reaches ${scene.at}` }))]);
    if (INSIDE.includes(scene.at) && names.test(scene.at)) await this.#reconcile();
  }

  /** @param {string} step */
  async #backUp(step) {
    await this.owner.backUp();
    this.#backedUpCart = this.#cart - Number(['start', 'checkout.begin', 'checkout.stored'].includes(step));
  }

  /** @param {Scene} scene */
  async #strike({ fault, at, collection = '' }) {
    const { site, owner, plan } = this;
    this.log(`${fault} at ${at}`);
    switch (fault) {
      case 'kill': case 'pause': return this.#failNode(fault);
      case 'repeatNotice': return void await Promise.all(this.payments.map(({ notice }) => this.outside.wechat.pay.send(notice)));
      case 'undoRemoval': case 'undoUpdate': return owner.undo('orders', `key:${site.secretId}`);
      case 'undoCallback': return owner.undo(collection, `function:${{ points: 'points', wallets: plan.callback === 'nested' && 'credit' }[collection] || 'paid'}`);
      case 'undoRefund': return owner.undo('refunds', 'function:refund', '--remove-inserted');
      case 'restoreCollection': return owner.restore('--collection', collection);
      case 'restoreEnvironment': return owner.restore();
      default:
        for (const payment of this.payments) payment.isLost = cartOf(payment.number) > this.#backedUpCart;
        return owner.recover();
    }
  }

  /**
   * Takes the node of the held function away until the others have dealt with its work.
   * @param {string} fault
   */
  async #failNode(fault) {
    const [{ site, steps }, call] = [this, this.#call];
    const node = call?.node ?? (site.nodes.length > 1 ? await site.leader() : site.nodes[0]);
    if (fault === 'kill') await node.server.kill();
    else node.server.child.kill('SIGSTOP');
    call?.giveUp.abort();
    if (site.nodes.length > 1) {
      // A new leader runs timers only after the notices and the triggers. One arrival may have been on its way.
      const runs = steps.arrivals('clock') + 1;
      await Promise.all([call?.result, until(() => steps.arrivals('clock') > runs, POLL)]);
    }
    if (fault === 'kill') await site.restart(node);
    else node.server.child.kill('SIGCONT');
    if (site.nodes.length > 1) await until(() => site.cli('status', '--check'), POLL);
  }

  /** Gives the timer its chance to cancel paid orders, and only then delivers the held notices. */
  async #reconcile() {
    await this.#sweep();
    await this.owner.deliverHeld();
  }

  /** Lets the timer cancel overdue orders once, unless it waits for notices that the owner has to deliver. */
  async #sweep() {
    const { steps, owner } = this;
    const [since, runs] = [Date.now(), steps.arrivals('cancel.end')];
    steps.reply = { since, cart: this.#overdueCart };
    const hasRun = () => steps.arrivals('cancel.end') > runs;
    await until(async () => hasRun() || (Date.now() > since + TIMER_CHANCE_MS && (await owner.notices()).some(isDeliverable)), { ...POLL, intervalMs: 100 });
    steps.reply = null;
    this.log(hasRun() ? 'the timer has run' : 'the timer waits');
  }

  /** @param {Payment} payment */
  async #notify(payment) {
    this.payments.push(payment);
    assert.equal(await this.outside.wechat.pay.send(payment.notice), 204);
  }

  /** A clerk refunds each order of which the app shows no refund. If that is refused, the owner queries and enters the earlier one. */
  async #refundAgain() {
    const recorded = (await read(this, 'refunds')).map(({ outTradeNo }) => outTradeNo);
    for (const { number } of this.payments.filter((payment) => !payment.isLost && !recorded.includes(payment.number))) {
      const { resultCode } = await this.#callFunction('refund', { outTradeNo: number });
      const earlier = refundsOf(this).find(({ outTradeNo }) => outTradeNo === number);
      if (resultCode === 'SUCCESS') continue;
      assert.ok(earlier, `the first refund of ${number} was refused`);
      await this.#callFunction('refund', { query: earlier.outRefundNo });
      await this.owner.run('db', 'insert', 'refunds', JSON.stringify(earlier));
    }
  }

  /**
   * Calls as the Mini Program client does, with numbered attempts on one node after another, and returns the result or the error.
   * The real client would give up on a slow machine, and would not tell which node it uses.
   * @param {string} name
   * @param {object} event
   * @returns {Promise<any>}
   */
  async #callFunction(name, event) {
    const key = randomUUID();
    let attempts = 0;
    /** @type {Promise<any>} */
    const result = until(async () => {
      await sleep(attempts && POLL.intervalMs);
      const [node, giveUp] = [this.site.nodes[(this.#cart + attempts++) % this.site.nodes.length], new AbortController()];
      const headers = { authorization: `Bearer ${this.#token}`, connection: 'close', 'idempotency-key': key, 'x-yunbase-attempt': String(attempts) };
      this.#call = { node, giveUp, result };
      const response = await fetch(`http://127.0.0.1:${node.http}/v1/functions/${name}`, { method: 'POST', headers, body: JSON.stringify(event), signal: giveUp.signal });
      const body = /** @type {any} */ (await response.json());
      // A recovered cluster has other signing keys.
      if (response.status === 401) return this.#signIn();
      return !TRANSIENT.test(body.code) && body;
    }, { timeoutMs: POLL.timeoutMs });
    const body = await result.finally(() => (this.#call = undefined));
    this.log(`${name} ${JSON.stringify(event)}, attempt ${attempts}: ${body.payment ? 'placed' : body.message ?? body.errCodeDes ?? body.resultCode}`);
    return body;
  }
}

exports.Store = Store;
