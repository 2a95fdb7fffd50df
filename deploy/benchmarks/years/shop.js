// The node under test and its data, which is loaded when the first row needs it.
'use strict';

const { execFile } = require('node:child_process');
const { createHash, randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { promisify } = require('node:util');
const { awaitIdle } = require('../load/cpu');
const { ORDERS_PER_USER, id, order } = require('../load/shop');
const { writeBson } = require('../query-benchmark/data');
const { Yunbase } = require('../query-benchmark/yunbase');

/** The orders that a query by status finds. */
const FEW = 5;
const UNPAID_MAX = 100_000;
const ORDERS_PER_PICTURE = 10;
const PICTURE_BYTES = 1000;
const FIRST_ORDER_MS = Date.UTC(2024, 0, 1);

/** @type {(text: string, length: number) => string} Text that does not compress, as real ids do not. */
const digest = (text, length) => createHash('sha256').update(text).digest('base64url').slice(0, length);

class Shop extends Yunbase {
  /** @type {Promise<void> | undefined} */
  #orders;
  /** @type {Promise<void> | undefined} */
  #pictures;
  /** @type {import('../load/shop').User[]} The first owners of orders, if they sign in before the orders are loaded. */
  activeUsers = [];
  /** Whether `withOrders` calls `indexOrders`. */
  isIndexed = true;

  /** @param {Record<string, string>} options */
  constructor(options) {
    super(options.dev);
    this.options = options;
    this.orders = Number(options.orders);
    this.users = this.orders / ORDERS_PER_USER;
    this.pictures = this.orders / ORDERS_PER_PICTURE;
    /** The newest orders are unpaid. */
    this.firstUnpaid = this.orders - Math.min(UNPAID_MAX, this.orders / 2) - FEW;
  }

  /** @param {string[]} words */
  cli(...words) {
    return this.cliUntil(undefined, words);
  }

  /**
   * @param {AbortSignal | undefined} signal Ends the command.
   * @param {string[]} words
   */
  async cliUntil(signal, words) {
    const { stdout } = await promisify(execFile)(this.options.yunbase, [...words, '--target', this.folder], { maxBuffer: Infinity, signal });
    return stdout;
  }

  /**
   * @param {string} name
   * @param {number} bytes
   */
  async store(name, bytes) {
    fs.writeFileSync(`${this.options.work}/${name}`, randomBytes(bytes));
    await this.cli('storage', 'cp', `${this.options.work}/${name}`, `:${name}`);
  }

  /** @param {number} n The position of an order. */
  owner(n) {
    return this.activeUsers[n % this.users]?.openid ?? digest(`user ${n % this.users}`, 28);
  }

  /**
   * An order of about 720 bytes.
   * @param {number} n
   */
  order(n) {
    const createdAt = new Date(FIRST_ORDER_MS + n * 30_000);
    const status = n < FEW ? 'refunded' : n < this.firstUnpaid ? 'done' : 'unpaid';
    const payment = { number: `4200${createdAt.getTime()}${String(n).padStart(11, '0')}`, nonce: digest(`payment ${n}`, 16), method: 'wechat' };
    const { items, ...rest } = order(n);
    const pictured = items.map((item) => ({ ...item, picture: `cloud://demo.demo/pictures/${item.sku}.jpg` }));
    return { _id: id(n), _openid: this.owner(n), ...rest, createdAt, status, payment, items: pictured };
  }

  withOrders() {
    return (this.#orders ??= this.#loadOrders());
  }

  withPictures() {
    return (this.#pictures ??= this.#loadPictures());
  }

  async indexOrders() {
    for (const path of ['_openid', 'status']) {
      await this.execute({ createIndex: { collection: 'orders', name: `by${path}`, fields: [{ path }, { path: 'createdAt' }] } });
    }
    await this.awaitIndexes('orders');
  }

  async #loadOrders() {
    const [collection, file] = ['orders', `${this.options.work}/orders.bson`];
    writeBson(file, this.orders, (n) => this.order(n));
    await this.execute({ createCollection: { collection } });
    if (this.isIndexed) await this.indexOrders();
    await this.cli('db', 'import', collection, file);
    fs.rmSync(file);
    await awaitIdle(this.pids);
  }

  async #loadPictures() {
    const folder = `${this.options.work}/pictures`;
    fs.mkdirSync(folder);
    for (let n = 0; n < this.pictures; n++) fs.writeFileSync(`${folder}/${n}.jpg`, randomBytes(PICTURE_BYTES));
    await this.cli('storage', 'cp', '--recursive', '--jobs', '64', folder, ':pictures/');
    fs.rmSync(folder, { recursive: true });
  }
}

exports.FEW = FEW;
exports.Shop = Shop;
