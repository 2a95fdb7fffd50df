// Reads an order, updates it, and records a payment.
'use strict';

/** @type {(name: string) => any} The node provides the package. */
const load = require;
const cloud = load('wx-server-sdk');

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();

/** @param {{order: string}} event */
exports.main = async (event) => {
  const { OPENID } = cloud.getWXContext();
  const order = db.collection('orders').doc(event.order);
  const { data } = await order.get();
  if (data._openid !== OPENID) throw new Error('the order belongs to another user');
  const { stats } = await order.update({ data: { amount: db.command.inc(1) } });
  const { _id } = await db.collection('payments').add({ data: { _openid: OPENID, order: event.order, amount: data.amount, at: new Date() } });
  return { updated: stats.updated, payment: _id };
};
