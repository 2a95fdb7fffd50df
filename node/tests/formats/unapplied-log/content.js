'use strict';
// The writes that the folder has only in its Raft log. They were committed at feature level 1, and have other results at level 5.

const client = require('../client');
const { ENV, KEY } = require('../format-2/content');

/** @type {(operation: object) => Promise<any>} */
const execute = (operation) => client.execute(client.apiKey(KEY), ENV, operation);
/** @type {(...args: string[]) => Promise<any>} */
const cli = (...args) => client.cli(KEY, ENV, ...args);

/** @param {string} collection */
async function writeTo(collection) {
  await execute({ createCollection: { collection } });
  await execute({ insert: { collection, documents: ['上海', '重庆'].map((city) => ({ _id: city, city, product: 'iPhone15' })) } });
  await execute({ update: { collection, filter: { $collation: { locale: 'zh' } }, sort: { city: 1 }, update: { $push: { marks: 'first' } } } });
  await cli('db', 'index', 'create', collection, 'product', '--text', '--wait');
}

/** What the writes have made of a collection. @param {string} collection */
async function resultsIn(collection) {
  /** @type {(filter: object) => Promise<any[]>} */
  const find = async (filter) => (await execute({ find: { collection, filter } })).found.documents;
  const { operations } = await client.rpc(client.apiKey(KEY), 'History/ListOperations', { env: ENV, collection });
  return {
    marked: (await find({ marks: 'first' })).map(({ city, marks }) => [city, ...marks]),
    foundByLetters: (await find({ $text: { $search: 'iphone' } })).length,
    operations: operations.length,
  };
}

module.exports = { cli, resultsIn, writeTo };
