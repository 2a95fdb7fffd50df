// The tables of `grown-shop.sh`. A row that was interrupted shows what it had measured.
'use strict';

const { integer, list, paragraphs, table } = require('../report/markdown');

/** @typedef {import('../report/results').Run} Run */

/** @type {(part: number, whole?: number) => string} */
const percent = (part, whole = 1) => (whole ? `${integer(100 * part / whole)}%` : '-');
/** @param {number | null} value */
const ms = (value) => (value === null ? '-' : value < 100 ? value.toFixed(1) : integer(value));
/** @type {(value: number | null, base: number | null) => string} */
const times = (value, base) => `${value !== null && base ? (value / base).toFixed(2) : '-'} times`;
/** @param {Run} run */
const failures = (run) => Object.entries(run.failures).map(([kind, { count }]) => `${integer(count)} \`${kind}\``).join(', ') || '0';

/** @param {Run} run */
const generator = (run) => `The generator took ${percent(run.cpu.generator)} of the cores.`;

/**
 * @param {Run} run
 * @param {import('../report/results').Results} results
 */
function excess(run, results) {
  const { work, timely_per_s, notices, row } = run;
  const most = Math.max(...['step', 'mix', 'overload'].flatMap((name) => results.runs(name, { row })).map((load) => load.timely_per_s));
  return `${work}: timely, ${integer(timely_per_s)} a second, ${percent(timely_per_s, most)} of the most at any load. ${generator(run)} `
    + `Of ${notices.sent} payment notices, ${notices.refused} were refused and ${notices.delivered} delivered, the slowest in ${integer(notices.slowest_ms)} ms.`;
}

/** @param {Run[]} loads Of one row, with the highest last. */
function purchases(loads) {
  const last = loads[loads.length - 1];
  /** @param {string} field */
  const share = (field) => `${integer(last[field])} a second, ${percent(last[field], Math.max(...loads.map((run) => run[field])))} of the most at any load`;
  return `${last.work}: finished, ${share('served_per_s')}; timely, ${share('timely_per_s')}. ${generator(last)}`;
}

/** @type {Record<string, (run: Run, results: import('../report/results').Results) => string | false>} In the order of the table. */
const FINDINGS = {
  growth: (run) => `the shop grew to ${integer(run.loaded)} orders in ${integer(run.seconds)} s and got ${run.indexes.length} automatic indexes. `
    + `${integer(run.errors)} calls and ${run.loader_errors} writes of the loader failed.`,
  automatic: () => false,
  declared: (run, results) => `the p99 with automatic indexes is ${times(results.runs('automatic')[0].p99_ms, run.p99_ms)} that with declared ones.`,
  imported: (run) => `on ${integer(run.orders)} imported orders without indexes, ${run.errors ? `the last call failed after ${integer(run.last_failure_s)} s.` : 'no call failed.'}`
    + (run.has_recovered ? '' : ' **The run ended before the node had recovered.**'),
  highest: () => false,
  burst: (run) => `of a burst of ${integer(run.visits)} calls, ${integer(run.errors)} failed and ${integer(run.timely)} were timely.`,
  mix: () => false,
  overload: excess,
  purchases: (run, results) => run.is_overload && purchases(results.runs('purchases', { row: run.row })),
  sale: () => false,
  calm: () => false,
  drill: (run, results) => `during ${run.has_ended ? 'all' : 'the first'} ${integer(run.seconds)} s of a drill of ${integer(run.orders)} orders, the median is `
    + `${times(run.p50_ms, results.runs('calm')[0].p50_ms)} that before it, and ${ms(run.worst_p50_ms)} ms in the worst 5 s.`,
  drilled: () => false,
};

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const runs = Object.keys(FINDINGS).flatMap((name) => results.runs(name));
  const head = ['Work', 'Seconds', 'Offered/s', 'Timely/s', 'Failed', 'Retries', 'p50 / p99, ms', 'CPU: nodes / generator / other', "Generator's p99 delay, ms"];
  const rows = runs.map((run) => [
    run.work, ...[run.seconds, run.rate, run.timely_per_s].map(integer), failures(run), integer(run.retries), `${ms(run.p50_ms)} / ${ms(run.p99_ms)}`,
    [run.cpu.nodes, run.cpu.generator, run.cpu.other].map((share) => percent(share)).join(' / '), ms(run.delay_p99_ms),
  ]);
  const text = paragraphs(table(head, rows), list(runs.flatMap((run) => FINDINGS[run.name](run, results) || [])));
  const caption = `Measured with ${[...new Set(runs.map((run) => run.version))].join(' and ')}.`;
  return { printed: text, rows: [], sections: { 'grown-shop': paragraphs(caption, text) } };
}

module.exports = { report };
