// The tables of `sweep.sh`. The page gets the means and the queries that lose; the printed report has every query.
'use strict';

const { integer, list, paragraphs, table } = require('../report/markdown');

/** @typedef {import('../report/results').Run} Run */

/** A query is slow if it takes more than this time, and more than twice MongoDB's. */
const SLOW_MS = 5;

/** @param {number} value */
const figure = (value) => (Math.abs(value) >= 100 ? integer(value) : value.toFixed(Math.abs(value) >= 10 ? 1 : 2));
/** @type {(ours: number, theirs: number) => string} */
const pair = (ours, theirs) => `${figure(ours)} / ${figure(theirs)}${theirs > 0 ? ` (${figure(ours / theirs)})` : ''}`;
/** @param {Run} run */
const cell = (run) => (run.first_failure ? 'failed' : pair(run.ours, run.theirs));
/** @param {number[]} ratios */
const geometricMean = (ratios) => (ratios.length ? Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length).toFixed(2) : '');
/** @param {Run} run */
const isSlow = (run) => run.ours > SLOW_MS && run.ours > 2 * run.theirs;
/** @param {Run} run */
const title = (run) => (run.id ? `\`${run.id}\`: ${run.work}` : run.work[0].toUpperCase() + run.work.slice(1));
/** @type {(head: string[], rows: (string | number)[][]) => string} */
const tableIfAny = (head, rows) => (rows.length ? table(head, rows) : '');

/** @type {[string, (timed: Run[], all: Run[]) => string | number][]} */
const TOTALS = [
  ['Queries and updates', (_, all) => all.length],
  ['Wrong or failed', (timed, all) => all.length - timed.length],
  ["Geometric mean of our time over MongoDB's", (timed) => geometricMean(timed.map((run) => run.ours / run.theirs))],
  ['The same for the first run of each', (timed) => geometricMean(timed.map((run) => run.first_ours / run.first_theirs))],
  ['Slower than MongoDB', (timed) => timed.filter((run) => run.ours > run.theirs).length],
  [`Above ${SLOW_MS} ms and twice MongoDB's time`, (timed) => timed.filter(isSlow).map((run) => `\`${run.id}\``).join(', ') || 'none'],
];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const sizes = [...new Set(results.all.map((run) => run.orders).filter(Boolean))];
  const heads = sizes.map((orders) => `${integer(orders)} orders`);
  /** @type {(head: string, runs: Run[], isShown?: (run: Run) => boolean, show?: (run: Run) => string) => string} */
  const bySize = (head, runs, isShown = () => true, show = cell) => tableIfAny([head, ...heads], [...Map.groupBy(runs, title)]
    .filter(([, row]) => row.some(isShown))
    .map(([name, row]) => [name, ...sizes.map((orders) => row.filter((run) => run.orders === orders).map(show).join())]));

  const queries = results.runs('query');
  const totals = tableIfAny(['', ...heads], (queries.length ? TOTALS : []).map(([name, total]) => [name, ...sizes.map((orders) => {
    const all = results.runs('query', { orders });
    return total(all.filter((run) => !run.first_failure), all);
  })]));
  const rest = paragraphs(
    bySize('Work: yunbase / MongoDB (ratio)', results.runs('work')),
    tableIfAny(['On new folders', 'yunbase / MongoDB (ratio)'], results.runs('large').map((run) => [title(run), cell(run)])),
    tableIfAny(['Operation', 'Among', 'ms: many / few (ratio)'], [...Map.groupBy(results.runs('growth'), title)].filter(([, row]) => row.length === 2)
      .map(([name, [few, many]]) => [name, `${integer(many.size)} / ${integer(few.size)} ${few.things}`, pair(many.ms, few.ms)])),
    tableIfAny(['Without a change', 'ms: yunbase / `find` (ratio)'], results.runs('unchanged').map((run) => [run.work, cell(run)])),
    list([
      ...results.runs('idle').map((run) => `in a cluster of ${run.nodes}, an idle node takes ${(100 * run.share).toFixed(1)}% of a core.`),
      ...results.all.filter((run) => run.first_failure).map((run) => `${title(run)} failed: ${run.first_failure}`),
    ]),
  );
  /** @param {Run} run */
  const withFirst = (run) => (run.first_failure ? cell(run) : `${cell(run)}; first ${pair(run.first_ours, run.first_theirs)}`);
  const losing = bySize('Slower queries, ms: yunbase / MongoDB (ratio)', queries, (run) => !(run.ours <= run.theirs));
  return {
    printed: paragraphs(bySize('Query, ms: yunbase / MongoDB (ratio)', queries, undefined, withFirst), totals, rest),
    rows: [],
    sections: { sweep: paragraphs(results.caption().replace(/, in runs of \S+ s/, ''), totals, losing, rest) },
  };
}

module.exports = { report };
