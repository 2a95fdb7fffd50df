// The users and orders. Each follows from its position, so answers can be checked without a copy of the data.
'use strict';

const { createHash } = require('node:crypto');
const { id, order } = require('../load/shop');

const ORDERS_PER_USER = 10;
const CALLERS_MAX = 3000;
const OPEN_EVERY = 20;
/** Only this many of the newest orders can be open. */
const OPEN_SPAN = 1000 * OPEN_EVERY;
const FIRST_ORDER_MS = Date.UTC(2024, 0, 1);

/** What an owner who knows the queries would declare. */
const INDEXES = [
  { collection: 'users', name: 'by_openid', fields: [{ path: 'openid' }] },
  { collection: 'orders', name: 'newest', fields: [{ path: 'openid' }, { path: 'createdAt', descending: true }] },
  { collection: 'orders', name: 'by_number', fields: [{ path: 'number' }] },
  { collection: 'orders', name: 'by_status', fields: [{ path: 'status' }] },
];

/** @param {number} n */
const numberOf = (n) => `NO${1e9 + n}`;
/** @param {number} user */
const digest = (user) => createHash('sha512').update(`user ${user}`).digest();

/** The first users are the callers. Their orders are spread evenly over the collection. */
class Data {
  /** @param {number} orders The final number. */
  constructor(orders) {
    this.users = orders / ORDERS_PER_USER;
    this.callers = Math.min(CALLERS_MAX, this.users / 2);
    this.stride = Math.floor(this.users / this.callers);
    /** @type {string[]} */
    this.openids = new Array(this.users);
  }

  /** @param {number} user */
  openid(user) {
    return (this.openids[user] ??= `o${digest(user).toString('base64url', 16, 36)}`);
  }

  /** @param {number} orders */
  usersAt(orders) {
    return Math.min(this.users, this.callers + Math.ceil(orders / ORDERS_PER_USER));
  }

  /** @param {number} n */
  user(n) {
    return { _id: digest(n).toString('hex', 0, 16), openid: this.openid(n), name: `user ${n}`, level: n % 7, address: order(n).address };
  }

  /**
   * @param {number} n
   * @param {number} orders The size of the collection once it is stored.
   */
  order(n, orders) {
    const caller = (n % this.users) / this.stride;
    const owner = Number.isInteger(caller) && caller < this.callers ? caller : this.callers + Math.floor(n / ORDERS_PER_USER) % (this.users - this.callers);
    const { status, amount, address, items } = order(n);
    const [isOpen, createdAt] = [n % OPEN_EVERY === 0 && n >= orders - OPEN_SPAN, new Date(FIRST_ORDER_MS + n * 30_000)];
    return { _id: id(n), number: numberOf(n), openid: this.openid(owner), createdAt, status: isOpen ? 'open' : status, amount, address, items };
  }

  /**
   * The numbers of a caller's orders among the first `orders`, newest first.
   * @param {number} caller
   * @param {number} orders
   */
  numbersOf(caller, orders) {
    const numbers = [];
    for (let n = caller * this.stride; n < orders; n += this.users) numbers.push(numberOf(n));
    return numbers.reverse();
  }
}

module.exports = { Data, INDEXES, OPEN_EVERY, OPEN_SPAN, numberOf };
