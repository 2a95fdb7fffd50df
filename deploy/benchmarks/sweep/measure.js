// How the sweep times an operation and prints a result.
'use strict';

/** After its first round, an operation is repeated until it has had `ROW_MS`, within these numbers of rounds. */
const [ROUNDS_MIN, ROUNDS_MAX, ROW_MS] = [3, 25, 400];
/** One that has had this long is not repeated again, even below the minimum. */
const ROW_MS_MAX = 1500;

/** @param {number[]} values */
function median(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/**
 * @param {() => unknown} work
 * @returns {Promise<{ms: number, answer: any}>}
 */
async function timed(work) {
  const began = performance.now();
  const answer = await work();
  return { ms: performance.now() - began, answer };
}

/** Yields the numbers of the rounds of one row, of which a slow one has fewer. */
function* rounds() {
  yield 0;
  const began = performance.now();
  for (let round = 1; round <= ROUNDS_MAX && performance.now() - began < (round <= ROUNDS_MIN ? ROW_MS_MAX : ROW_MS); round++) yield round;
}

/**
 * Returns the median time of the rounds after the first.
 * @param {(round: number) => unknown} work
 */
async function medianMs(work) {
  const times = [];
  for (const round of rounds()) times.push((await timed(() => work(round))).ms);
  return median(times.slice(1));
}

/** @type {(name: string, fields: object) => void} */
const record = (name, fields) => console.log(JSON.stringify({ name, ...fields }));

module.exports = { median, medianMs, record, rounds, timed };
