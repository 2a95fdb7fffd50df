'use strict';
// Checks what the files of release 0.6.0 hold besides the contents of 0.2.0. It extends the checks of 0.5.0, and a check here
// replaces the one of the same name.

const assert = require('node:assert/strict');
const client = require('../client');
const { FUTURE_ENV } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { columns } = require('../release-0.3.0/checks');
const { recoveryFileIn } = require('../release-0.4.0/recovery');
const { accessToken } = require('../release-0.4.0/requests');
const previous = require('../release-0.5.0/checks');
const { SWITCHES } = require('../release-0.5.0/content');
const { DECLARATIONS, PRICES } = require('./content');

/** @typedef {import('../release-0.3.0/checks').Checks} Checks */

async function assertPolicy() {
  const policy = Object.fromEntries(columns((await rpc('Policies/GetPolicy', { env: FUTURE_ENV })).settings, 'name', 'value'));
  assert.deepEqual(policy, { ...policy, ...SWITCHES, ...DECLARATIONS });
}

/** The cluster and its backups have these. @type {Checks} */
const added = {
  'the policy has the six settings, and its compatibility': assertPolicy,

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
    for (const { id } of [removal, mistake]) await cli('db', 'undo', 'prices', '--operation', id, '--counter', 'left', '--yes', '--env', FUTURE_ENV);
    const { found } = await execute({ find: { collection: 'prices', sort: { _id: 1 } } }, FUTURE_ENV);
    const prices = found.documents.map((/** @type {any} */ { _id, fen, left }) => ({ _id, fen: Number(fen.$numberInt), left: Number(left.$numberInt) }));
    assert.deepEqual(prices, [PRICES[0], { ...PRICES[1], left: PRICES[1].left - 1 }]);
  },
};

/** @type {Checks} */
const expiring = {
  'the payment callback is closed to users': async ({ linkedUser }) => {
    await assert.rejects(client.rest(await accessToken(linkedUser.refreshToken), '/v1/functions/cashier', {}), /callers/);
  },
};

module.exports = {
  ...previous,
  assertFinalized: assertPolicy,
  backedUp: { ...previous.backedUp, ...added },
  cluster: { ...previous.cluster, ...added, ...history },
  expiring: { ...previous.expiring, ...expiring },
  recoveryFile: recoveryFileIn(__dirname),
};
