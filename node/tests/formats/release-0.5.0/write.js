'use strict';
// Generates data.tar.gz, repository.tar.gz, yunbase.recovery and expected.json in the same way as ../release-0.4.0/write.js, whose
// contents they include.
//
// The committed files were written by version 0.5.0 (commit b88f3770). They stand for data that users already have, so this
// script refuses to overwrite them.

const { until } = require('../../lib/wait');
const { FUTURE_ENV } = require('../release-0.2.0/content');
const { backup, cli } = require('../release-0.2.0/operator');
const { createCollection, write } = require('../release-0.2.0/write');
const previous = require('../release-0.4.0/write');
const { PATCHED, STOCK, SWITCHES } = require('./content');
const { automaticIndexes, onStock } = require('./stock');

/** @param {string} field */
const causeIndex = (field) => until(async () => {
  await onStock('find', { filter: { [field]: 'none' } });
  return (await automaticIndexes()).some(({ name, state }) => name === `auto_${field}_1` && state === 'ready');
}, { failOnError: true });

/** @param {Record<string, string>} switches */
async function writeStock(switches) {
  await cli('policy', 'set', ...Object.entries(switches).map((setting) => setting.join('=')), '--env', FUTURE_ENV);
  await createCollection(FUTURE_ENV, 'stock', STOCK.slice(0, 1000));
  await onStock('insert', { documents: STOCK.slice(1000) });
  for (const field of ['shelf', 'maker']) await causeIndex(field);
  await cli('db', 'index', 'drop', 'stock', 'auto_maker_1', '--env', FUTURE_ENV);
  await backup('create', '--env', FUTURE_ENV);
  await onStock('insert', { documents: [PATCHED] });
}

/** @param {string} destination @param {Record<string, string>} switches */
function additions(destination, switches = SWITCHES) {
  const earlier = previous.additions(destination);
  const lasting = async () => {
    const values = await earlier.lasting();
    await writeStock(switches);
    return values;
  };
  return { ...earlier, lasting };
}

if (require.main === module) write(__dirname, additions(__dirname));

module.exports = { additions };
