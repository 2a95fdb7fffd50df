'use strict';
// The requests that write.js and the test both send.

const client = require('../client');
const { rpc } = require('../release-0.2.0/operator');
const { APP } = require('../release-0.3.0/content');

/** @typedef {{env: string, token: string}} User */

/** The events that functions/access.test.js forges, by name. @type {Record<string, object>} */
const EVENTS = {
  number: { outTradeNo: 'order-paid' },
  notice: { resultCode: 'SUCCESS', outTradeNo: 'order-paid', nonceStr: 'a'.repeat(32) },
  status: { resultCode: 'SUCCESS' },
  refund: { outTradeNo: 'order-paid', refundStatus: 'requested' },
  message: { MsgType: 'text' },
};

/** Signs a WeChat user in. The stand-in must be running. @param {string} env @returns {Promise<User>} */
async function signIn(env) {
  const code = { provider_id: APP.appid, provider_code: 'o-ann', provider_params: { provider_code_type: 'open_id', appid: APP.appid } };
  const { provider_token } = await client.auth(env, 'provider/token', code);
  return { env, token: (await client.auth(env, 'signin/with/provider', { provider_token })).access_token };
}

/** @type {(user: User, name: string, event: object) => Promise<any>} */
const call = ({ env, token }, name, event) => client.rest(token, `/v1/functions/${name}?env=${env}`, event);

/**
 * The ways in which an event reaches a function. Each resolves to `served` or to the code of an error.
 * @type {Record<string, (user: User, to: string, event: object) => Promise<string>>}
 */
const ENTRIES = {
  direct: (user, to, event) => call(user, to, event).then(() => 'served', ({ code }) => code),
  relayed: async (user, to, event) => (await call(user, 'relay', { to, ...event })).outcome,
  stranger: async ({ env }, to, event) => (await client.rest(undefined, `/http/${env}/relay`, { to, ...event })).outcome,
};

/**
 * Sends events to a function, and returns the names of those that are refused.
 * @param {User} user
 * @param {string} way A function and one of ENTRIES, such as `paid direct`.
 * @param {string[]} events Keys of EVENTS.
 */
async function refusedEvents(user, way, events) {
  const [to, entry] = way.split(' ');
  const refused = [];
  for (const name of events) if (await ENTRIES[entry](user, to, EVENTS[name]) === 'PERMISSION_DENIED') refused.push(name);
  return refused;
}

/** The open orders of an environment. @param {string} env @returns {Promise<string[]>} */
const openOrders = async (env) => (await rpc('Payments/ListPayOrders', { env })).orders.map((/** @type {any} */ { number }) => number).sort();

module.exports = { ENTRIES, EVENTS, call, openOrders, refusedEvents, signIn };
