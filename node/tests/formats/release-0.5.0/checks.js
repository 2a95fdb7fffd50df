'use strict';
// Checks what the files of release 0.5.0 hold besides the contents of 0.2.0. It extends the checks of 0.4.0.

const assert = require('node:assert/strict');
const { FUTURE_ENV } = require('../release-0.2.0/content');
const { rpc } = require('../release-0.2.0/operator');
const { columns } = require('../release-0.3.0/checks');
const previous = require('../release-0.4.0/checks');
const { recoveryFileIn } = require('../release-0.4.0/recovery');
const { PATCHED, STOCK, SWITCHES } = require('./content');
const { automaticIndexes, onStock } = require('./stock');

/** The cluster and its backups have these. @type {import('../release-0.3.0/checks').Checks} */
const added = {
  'the policy has its three choices': async () => {
    const policy = Object.fromEntries(columns((await rpc('Policies/GetPolicy', { env: FUTURE_ENV })).settings, 'name', 'value'));
    for (const name of /** @type {const} */ (['shared_workers', 'auto_indexes', 'env.result_bytes'])) assert.equal(policy[name], SWITCHES[name], name);
  },

  'the automatic index that was kept is ready, and finds plain values and arrays': async () => {
    assert.deepEqual(columns(await automaticIndexes(), 'name', 'state', 'cause'), [['auto_shelf_1', 'ready', 'find {"shelf":"?"}']]);
    const { found } = await onStock('find', { filter: { shelf: PATCHED.shelf } });
    assert.deepEqual(found.documents, [STOCK[7], PATCHED, STOCK.at(-1)]);
  },

  'the collection that changed between full backups has all its documents': async () => {
    const pages = await Promise.all([0, 1000].map((skip) => onStock('find', { sort: { _id: 1 }, skip, limit: 1000 })));
    assert.deepEqual(pages.flatMap(({ found }) => found.documents), STOCK.toSpliced(501, 0, PATCHED));
  },
};

module.exports = {
  ...previous,
  backedUp: { ...previous.backedUp, ...added },
  cluster: { ...previous.cluster, ...added },
  recoveryFile: recoveryFileIn(__dirname),
};
