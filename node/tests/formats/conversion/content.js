'use strict';
// The environments that release 0.6.0 wrote for the tests of the conversion. They have the same functions, orders and push route,
// and differ in their policies.

const SDK = "const cloud = require('wx-server-sdk');\ncloud.init();\n";
const ACCEPTS = 'exports.main = async ({ outTradeNo }) => ({ errcode: 0, outTradeNo });';

/** @param {string} name */
const handingTo = (name) => `${SDK}exports.main = async ({ outTradeNo }) => (await cloud.callFunction({ name: '${name}', data: { outTradeNo } })).result;`;

/** @param {string} name */
const ownCheckout = (name) => `exports.main = async (event) => {
  if (event.resultCode === 'SUCCESS') return { errcode: 0 };
  if (event.action === 'list') return 'listed';
  if (event.action !== 'buy') throw new Error('no such action');
  ${SDK}
  return cloud.cloudPay.unifiedOrder({ body: 'tea', outTradeNo: event.number, totalFee: 100, functionName: '${name}' });
};`;

/** The source of each function. @type {Record<string, string>} */
const FUNCTIONS = {
  // It names two callbacks, and is none itself.
  checkout: `${SDK}exports.main = ({ action, number }) => action === 'buy'
    ? cloud.cloudPay.unifiedOrder({ body: 'tea', outTradeNo: number, totalFee: 100, functionName: 'paid' })
    : cloud.cloudPay.refund({ outTradeNo: number, outRefundNo: number, totalFee: 100, refundFee: 100, functionName: 'refunded' });`,
  // A separate callback, its helper, and the helper of that one.
  paid: handingTo('settle'),
  settle: handingTo('ticket'),
  ticket: `${SDK}exports.main = async ({ outTradeNo }) => {
    await cloud.database().collection('tickets').doc(outTradeNo).set({ data: { isPaid: true } });
    return { errcode: 0 };
  };`,
  // Code names this callback, but no order does.
  refunded: `${SDK}exports.main = async ({ outTradeNo }) => {
    await cloud.database().collection('orders').doc(outTradeNo).update({ data: { state: 'refunded' } });
    return { errcode: 0 };
  };`,
  // Only orders name these. The last three have a rule or a list.
  byNumber: ACCEPTS,
  ruled: ACCEPTS,
  barred: ACCEPTS,
  declared: ACCEPTS,
  // A callback that also serves users, and whose log has a user's call.
  byStatus: "exports.main = async (event) => event.resultCode === 'SUCCESS' ? { errcode: 0 } : event.action === 'list' && 'listed';",
  // Two checkouts that are their own callbacks. A user has called the first. The second has a key's call and a user's failed one.
  shop: ownCheckout('shop'),
  kiosk: ownCheckout('kiosk'),
  // The push handler.
  receiver: 'exports.main = async ({ Content }) => console.log(`pushed ${Content}`);',
  // Users call these, and WeChat does not.
  page: "exports.main = async () => 'listed';",
  relay: `exports.main = async (event) => {
    const { to, ...data } = event.body ? JSON.parse(event.body) : event;
    const called = require('@cloudbase/node-sdk').init().callFunction({ name: to, data });
    return { outcome: await called.then(() => 'served', ({ code }) => code) };
  };`,
};

/** The callbacks that have an open order, whose number is `order-NAME`. */
const ORDERED = ['paid', 'byNumber', 'ruled', 'barred', 'declared', 'byStatus', 'shop', 'kiosk'];
const DOCUMENTS = ORDERED.map((name) => ({ _id: `order-${name}`, state: 'open' })).sort((one, other) => (one._id < other._id ? -1 : 1));

/** Every environment has these overrides. The list of `relay` lets forged events reach the functions that it calls. */
const OVERRIDES = {
  'callers.declared': '@wechat,checkout',
  'callers.relay': '@users:any-event',
  'invoke.barred': 'false',
  'invoke.relay': 'true',
  'invoke.ruled': "auth.loginType == 'WECHAT'",
};
/** The lists of a project at 0.6. A conversion would add those of `refunded` and `ticket`. */
const DECLARATIONS = {
  compatibility: '0.6',
  ...Object.fromEntries(['paid', 'byNumber', 'ruled', 'barred', 'kiosk', 'receiver'].map((name) => [`callers.${name}`, '@wechat'])),
  'callers.byStatus': '@users,@wechat',
  'callers.settle': 'paid',
  'callers.shop': '@users,@wechat',
};

/** The switches that 0.6.0 had, and later releases do not. */
const DELETED_SWITCHES = ['hold_connections', 'infer_csv_types', 'prefix_redirects', 'strict_callbacks'];

/** It is deleted, and so it is in no backup. */
const DELETED_ENV = 'deleted';
const OVERRIDES_MAX = 512;
const FILLING = Array.from({ length: OVERRIDES_MAX - Object.keys(OVERRIDES).length }, (_, number) => [`invoke.absent${number}`, 'false']);

/** @type {Record<string, {preset: string, overrides: Record<string, string>}>} */
const POLICIES = {
  'none-open': { preset: 'open', overrides: { strict_callbacks: 'true', prefix_redirects: 'true', infer_csv_types: 'true' } },
  'none-production': { preset: 'production', overrides: { shared_workers: 'true', 'env.result_bytes': '1048576', hold_connections: 'true' } },
  'v05-open': { preset: 'open', overrides: { compatibility: '0.5', strict_callbacks: 'false', hold_connections: 'false' } },
  'v05-production': { preset: 'production', overrides: { compatibility: '0.5', auto_indexes: 'false', prefix_redirects: 'false' } },
  'v06-open': { preset: 'open', overrides: DECLARATIONS },
  'v06-production': { preset: 'production', overrides: { ...DECLARATIONS, auto_indexes: 'false', hold_connections: 'false', infer_csv_types: 'true' } },
  [DELETED_ENV]: { preset: 'production', overrides: Object.fromEntries(FILLING) },
};
const LIVE_ENVS = Object.keys(POLICIES).filter((env) => env !== DELETED_ENV);

module.exports = { DELETED_ENV, DELETED_SWITCHES, DOCUMENTS, FUNCTIONS, LIVE_ENVS, ORDERED, OVERRIDES, POLICIES };
