// Returns the caller's newest orders.
'use strict';

/** @type {(name: string) => any} The node provides the package. */
const load = require;
const cloud = load('wx-server-sdk');

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const orders = cloud.database().collection('orders');

exports.main = async () => {
  const { OPENID } = cloud.getWXContext();
  const { data } = await orders.where({ _openid: OPENID }).orderBy('createdAt', 'desc').limit(20).get();
  return data;
};
