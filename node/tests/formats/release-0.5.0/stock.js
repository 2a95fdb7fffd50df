'use strict';
// The requests about the collection `stock` that write.js and checks.js both send.

const { FUTURE_ENV } = require('../release-0.2.0/content');
const { cli, execute } = require('../release-0.2.0/operator');

/** @type {(operation: string, members?: object) => Promise<any>} */
const onStock = (operation, members) => execute({ [operation]: { collection: 'stock', ...members } }, FUTURE_ENV);

/** @type {() => Promise<{name: string, state: string, cause: string}[]>} */
const automaticIndexes = async () => (await cli('db', 'collection', 'stats', 'stock', '--env', FUTURE_ENV)).automaticIndexes ?? [];

module.exports = { automaticIndexes, onStock };
