'use strict';
// What the shop's owner does on the command line. Each refusal and each held notice is answered as its message advises.

const assert = require('node:assert/strict');
const path = require('node:path');
const { scratch } = require('../../lib/programs');
const { until } = require('../../lib/wait');
const { PASSPHRASE, destroy } = require('../../backups/state/recovery-page');

/** @typedef {{id: string, number: string, isHeld: boolean, reason: string}} Notice */

const POLL = { intervalMs: 200, timeoutMs: 150_000 };
/** A node does not look up a younger order. The timer of this shop, unlike a real one, takes an order for overdue at once. */
const FIRST_LOOKUP_MS = 15_000;
const MAY_LACK_ORDER = /enter it again/;

/** The cart that an order's number names. @param {string} number */
const cartOf = (number) => Number(number.split('-')[1]);
/** A notice that may be half applied stays held, because nobody can tell the callback to do only the rest. @param {Notice} notice */
const isDeliverable = ({ isHeld, reason }) => isHeld && (MAY_LACK_ORDER.test(reason) || reason.includes('--retry undone'));

class Owner {
  /** The moment of the last backup. */
  #backupAt = '';

  /**
   * @param {import('../../backups/state/shop').Shop} shop
   * @param {(line: string) => void} log
   */
  constructor({ site, rpc }, log) {
    this.site = site;
    this.rpc = rpc;
    this.log = log;
  }

  /**
   * Runs a command that changes data, and follows the advice if it is refused.
   * @param {string[]} words
   * @returns {Promise<void>}
   */
  async run(...words) {
    const { status, stdout, stderr } = await this.site.attempt(words, { YUNBASE_RECOVERY_PASSPHRASE: PASSPHRASE });
    this.log(`yunbase ${words.join(' ')}: exit ${status}\n${stderr}`.trim());
    if (status === 0) return;
    const refusal = stderr.slice(Math.max(0, stderr.search(/^error/m)));
    const advises = (/** @type {string} */ option) => refusal.includes(option) && !words.includes(option);
    if (advises('--yes')) return this.run(...words, '--yes');
    if (advises('--triggers')) return this.run(...words, '--triggers', 'run');
    if (advises('--counter') && words.includes('wallets')) return this.run(...words, '--counter', 'fen');
    if (/whole environment/.test(refusal) && (words.includes('undo') || words.includes('--collection'))) return this.restore();
    assert.fail(`the owner cannot answer this:\n${stdout}${stderr}`);
  }

  /** The first backup also has the cluster's keys, which a recovery needs. */
  async backUp() {
    const backups = await this.site.rows('backup', 'create', ...this.#backupAt ? [] : ['--all']);
    this.#backupAt = backups.find(({ environment }) => environment === this.site.env).from;
    this.log(`backed up at ${this.#backupAt}`);
  }

  /** Restores the last backup. @param {string[]} words */
  restore(...words) {
    return this.run('backup', 'restore', '--at', this.#backupAt, ...words, '--yes');
  }

  /** Loses all servers, and brings one back from the last backup, no sooner than a shop would cancel an order of that backup. */
  async recover() {
    const [{ site }, file] = [this, path.join(scratch, `${this.site.port}.recovery`)];
    await this.run('recovery', 'save', file, '--config', site.nodes[0].config);
    await destroy(site);
    site.nodes.length = 1;
    site.variables.YUNBASE_TARGET = site.url;
    await this.run('recovery', 'restore', file, '--yes');
    await until(() => Date.now() > Date.parse(this.#backupAt) + FIRST_LOOKUP_MS, POLL);
    await site.restart(site.nodes[0]);
  }

  /**
   * Undoes the newest operation that an origin has made in a collection.
   * @param {string} collection
   * @param {string} origin
   * @param {string[]} words
   */
  async undo(collection, origin, ...words) {
    const { operation } = await until(() => this.site.value('db', 'history', collection, '--origin', origin, '--limit', '1'), POLL);
    await this.run('db', 'undo', collection, '--operation', operation, ...words, '--yes');
  }

  /** The undelivered notices. They are polled, and a request costs far less than a command. @returns {Promise<Notice[]>} */
  async notices() {
    /** @type {{notices?: Record<string, string>[]}} */
    const { notices = [] } = await this.rpc('Wechat/ListPayNotices', { env: this.site.env });
    return notices.map(({ id, outTradeNo, nextAttemptAtMs = 0, lastError = '' }) => ({ id, number: outTradeNo, isHeld: Number(nextAttemptAtMs) === 0, reason: lastError }));
  }

  /** Waits until each notice is accepted or held, and returns the held ones. */
  heldNotices() {
    return /** @type {Promise<Notice[]>} */ (until(async () => {
      const notices = await this.notices();
      return notices.every(({ isHeld }) => isHeld) && notices;
    }, POLL));
  }

  /** Delivers the held notices, after entering the orders that they say may be missing. Returns the orders of those that stay held. */
  async deliverHeld() {
    let held = await this.heldNotices();
    if (held.some(isDeliverable)) {
      const orders = await this.site.ids('orders');
      for (const { number: _id, reason } of held) {
        this.log(`held: ${_id}: ${reason}`);
        if (MAY_LACK_ORDER.test(reason) && !orders.includes(_id)) await this.run('db', 'insert', 'orders', JSON.stringify({ _id, cart: cartOf(_id), paid: false }));
      }
      if ((await this.site.value('wechat', 'pay', 'status')).undone_notices > 0) await this.run('wechat', 'notices', '--retry', 'undone');
      for (const { id } of (await this.heldNotices()).filter(isDeliverable)) await this.run('wechat', 'notices', '--retry', id);
      held = await this.heldNotices();
      assert.deepEqual(held.filter(isDeliverable), [], 'these notices are held again');
    }
    return held.map(({ number }) => number);
  }
}

module.exports = { Owner, POLL, cartOf, isDeliverable };
