'use strict';
// What the files of release 0.6.0 hold besides the contents of 0.5.0. All of it is in FUTURE_ENV.

const DECLARATIONS = {
  compatibility: '0.6',
  'callers.cashier': '@wechat',
  'callers.goods': '@wechat',
  'callers.receiver': '@wechat,dice',
};

/** The collection `prices` before its history's other operations: a mistake that set `fen` and `left`, a sale of one tea, and the removal of the cup. */
const PRICES = [{ _id: 'cup', fen: 900, left: 5 }, { _id: 'tea', fen: 1500, left: 50 }];
const MISTAKE = { fen: 1, left: 999 };

/** The function `dice` and the site each get three versions. The second was rolled back, so the third replaced the first. */
const VERSIONS = ['first', 'rolled back', 'third'];

module.exports = { DECLARATIONS, MISTAKE, PRICES, VERSIONS };
