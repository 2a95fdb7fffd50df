'use strict';
// Checks what the files of release 0.6.0 hold besides the contents of 0.2.0. It extends the checks of 0.5.0.

const assert = require('node:assert/strict');
const { FUTURE_ENV } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { recoveryFileIn } = require('../release-0.4.0/recovery');
const previous = require('../release-0.5.0/checks');
const { MISTAKE, PRICES } = require('./content');

/** @typedef {import('../release-0.3.0/checks').Checks} Checks */

/** The cluster and its backups have these. @type {Checks} */
const added = {
  'a rollback of the function or the site skips the version that was rolled back': async () => {
    const plans = [
      await rpc('FunctionRollbacks/PlanFunctionRollback', { env: FUTURE_ENV, name: 'dice' }),
      await rpc('SiteRollbacks/PlanSiteRollback', { env: FUTURE_ENV }),
    ];
    assert.deepEqual(plans.map(({ live, number }) => [live, number]), [[4, 2], [3, 1]]);
  },
};

/** Backups have no history. @type {Checks} */
const history = {
  'the history has its operations, and two of them are undone': async ({ operations }) => {
    assert.deepEqual((await rpc('History/ListOperations', { env: FUTURE_ENV, collection: 'prices' })).operations, operations);
    const [removal, , mistake] = operations;
    const undo = (/** @type {string[]} */ ...words) => cli('db', 'undo', 'prices', ...words, '--yes', '--env', FUTURE_ENV);
    await undo('--operation', removal.id);
    // A key wrote the sale of the tea, so it may have been a correction.
    await assert.rejects(undo('--operation', mistake.id, '--counter', 'left'), /corrected: /);
    await undo('--operation', mistake.id, '--field', 'fen');
    const { found } = await execute({ find: { collection: 'prices', sort: { _id: 1 } } }, FUTURE_ENV);
    const prices = found.documents.map((/** @type {any} */ { _id, fen, left }) => ({ _id, fen: Number(fen.$numberInt), left: Number(left.$numberInt) }));
    assert.deepEqual(prices, [PRICES[0], { ...PRICES[1], left: MISTAKE.left - 1 }]);
  },
};

module.exports = {
  ...previous,
  backedUp: { ...previous.backedUp, ...added },
  cluster: { ...previous.cluster, ...added, ...history },
  lists: { ...previous.lists, [FUTURE_ENV]: { cashier: '@wechat', goods: '@wechat', receiver: '@wechat,dice' } },
  recoveryFile: recoveryFileIn(__dirname),
};
