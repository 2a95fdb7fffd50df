// Runs a shape on the two databases in turn, and compares the answers of every round.
'use strict';

const { BSON } = require('../query-benchmark/driver');
const { isCorrect } = require('./answers');
const { median, rounds, timed } = require('./measure');

/** @typedef {import('../query-benchmark/shapes').Query} Query */

/** The most documents that are read back after a write. */
const CHECKED_MAX = 1000;

/**
 * @param {import('./main').Sides} sides
 * @param {Query} query
 * @returns {Promise<number[]>} The time of each side.
 */
async function compare({ yunbase, mongodb }, query) {
  const ours = await timed(() => yunbase.run(query).catch((/** @type {Error} */ error) => error));
  const theirs = await timed(() => mongodb.run(query));
  if (ours.answer instanceof Error) throw ours.answer;
  if (!await isCorrect(query, BSON.EJSON.deserialize(ours.answer), theirs.answer, (other) => mongodb.run(other))) {
    const [our, their] = [ours, theirs].map(({ answer }) => BSON.EJSON.stringify(answer).slice(0, 300));
    throw new Error(`different answers: yunbase ${our}, MongoDB ${their}`);
  }
  return [ours.ms, theirs.ms];
}

/**
 * Also compares the documents that a write has changed.
 * @param {import('./main').Sides} sides
 * @param {Query} query
 */
async function compareWrite(sides, query) {
  /** @type {Query} */
  const read = { op: 'find', collection: query.collection, filter: query.filter, limit: CHECKED_MAX };
  /** @type {{_id: unknown}[]} */
  const matched = await sides.mongodb.run({ ...read, projection: { _id: 1 } });
  const times = await compare(sides, query);
  await compare(sides, { ...read, filter: { _id: { $in: matched.map(({ _id }) => _id) } } });
  return times;
}

/**
 * @param {import('./main').Sides} sides
 * @param {import('./shapes').Shape} shape
 */
async function measureShape(sides, [work, queryOf]) {
  /** @type {number[][]} */
  const times = [];
  try {
    for (const round of rounds()) {
      const query = queryOf(round);
      // Not in the first round, because the check would fill MongoDB's cache.
      times.push(await (round === 1 && ['update', 'remove'].includes(query.op) ? compareWrite : compare)(sides, query));
    }
  } catch (error) {
    return { work, first_failure: /** @type {Error} */ (error).message };
  }
  const [ours, theirs] = [0, 1].map((side) => median(times.slice(1).map((pair) => pair[side])));
  const plan = ours > 2 * theirs ? await sides.yunbase.explain(queryOf(times.length)) : undefined;
  return { work, ours, theirs, first_ours: times[0][0], first_theirs: times[0][1], plan };
}

module.exports = { compare, measureShape };
