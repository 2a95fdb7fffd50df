// The five requests, as the Mini Program client sends them (`client/js/src/database/query.ts` and `functions.ts`), and their checks.
'use strict';

const { ORDERS_PER_USER, PAGE, id, random, storedOrder } = require('../load/shop');
const { listCheck } = require('./answers');

/**
 * @typedef {import('../busy-day/arrivals').CheckedCall} CheckedCall Its `event` is the body of the request.
 * @typedef {import('./rows').Row['request']} Request
 */

const NEWEST = { query: { _openid: '{openid}' }, order: [{ field: 'createdAt', direction: 'desc' }], offset: 0, limit: PAGE };
const PAID = /^\{"updated":1,"payment":"[\w-]+"\}$/;

/**
 * `next` makes a request for a random order, from its owner.
 * @param {Request} name
 * @param {import('./sides').Side} side
 */
function requestsOf(name, { env, users }) {
  const lists = listCheck(id, (position) => storedOrder(users, position));
  /** @returns {CheckedCall} */
  const next = () => {
    const position = random(users.length * ORDERS_PER_USER);
    const [owner, user] = [position % users.length, users[position % users.length]];
    /** @param {Buffer} body */
    const listsNewest = (body) => lists(body, Array.from({ length: PAGE }, (_, age) => owner + (ORDERS_PER_USER - 1 - age) * users.length));
    /** @param {object} parameters */
    const read = (parameters) => ({ action: 'database.getDocument', env, access_token: user.token, collectionName: 'orders', ...parameters });
    switch (name) {
      case 'get':
        return { name, user, event: read({ query: { _id: id(position) }, limit: 1 }), isCorrect: (body) => lists(body, [position]) };
      case 'list':
        return { name, user, event: read(NEWEST), isCorrect: listsNewest };
      case 'pay':
        return { name, user, event: { order: id(position) }, isCorrect: (body) => PAID.test(body.toString()) };
      default:
        return { name, user, event: {}, isCorrect: listsNewest };
    }
  };
  return { route: name === 'get' || name === 'list' ? '/web' : `/v1/functions/${name}`, next };
}

module.exports = { requestsOf };
