'use strict';
// Generates data.tar.gz, repository.tar.gz, yunbase.recovery and expected.json in the same way as ../release-0.5.0/write.js, whose
// contents they include.
//
// The committed files were written by version 0.6.0 (commit 9cb3c138). They stand for data that users already have, so this
// script refuses to overwrite them.

const path = require('node:path');
const { FUTURE_ENV } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { createCollection, deploy, file, write } = require('../release-0.2.0/write');
const previous = require('../release-0.5.0/write');
const { DECLARATIONS, MISTAKE, PRICES, VERSIONS } = require('./content');

async function writeHistory() {
  const collection = 'prices';
  await createCollection(FUTURE_ENV, collection, PRICES);
  await execute({ update: { collection, filter: {}, update: { $set: MISTAKE }, multi: true } }, FUTURE_ENV);
  await execute({ update: { collection, filter: { _id: 'tea' }, update: { $inc: { left: -1 } } } }, FUTURE_ENV);
  await execute({ remove: { collection, filter: { _id: 'cup' } } }, FUTURE_ENV);
  return { operations: (await rpc('History/ListOperations', { env: FUTURE_ENV, collection })).operations };
}

async function writeVersions() {
  for (const version of VERSIONS) {
    await deploy('dice', `exports.main = async () => '${version}';`, {}, FUTURE_ENV);
    await cli('site', 'deploy', path.dirname(file('menu/index.html', version)), '--env', FUTURE_ENV);
    if (version !== 'rolled back') continue;
    await cli('fn', 'rollback', 'dice', '--env', FUTURE_ENV);
    await cli('site', 'rollback', '--env', FUTURE_ENV);
  }
}

/** @param {string} destination @param {Record<string, string>} [switches] */
function additions(destination, switches) {
  const earlier = previous.additions(destination, switches);
  const expiring = async () => ({ ...await earlier.expiring(), ...await writeHistory() });
  const lasting = async () => {
    await writeVersions();
    await cli('policy', 'set', ...Object.entries(DECLARATIONS).map((setting) => setting.join('=')), '--env', FUTURE_ENV);
    return earlier.lasting();
  };
  return { ...earlier, expiring, lasting };
}

if (require.main === module) write(__dirname, additions(__dirname));

module.exports = { additions };
