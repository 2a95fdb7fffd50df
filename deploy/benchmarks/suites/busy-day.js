// The tables of `busy-day.sh`.
'use strict';

const { ROWS } = require('../busy-day/rows');
const { integer, list, paragraphs, table } = require('../report/markdown');

/** @typedef {import('../report/results').Run} Run */

/** @type {Record<string, string>} */
const MODES = { shared: 'with `shared_workers`', processes: 'without `shared_workers`' };

/** @param {Run} run */
function failed({ errors, calls, warmup_errors: before }) {
  return (errors ? `${integer(errors)} of ${integer(calls)}` : '0') + (before ? ` (${integer(before)} in the warm-up)` : '');
}

/** @param {Run} run */
const p99 = ({ p99_us }) => (p99_us === null ? 'none' : p99_us < 10_000 ? (p99_us / 1000).toFixed(1) : integer(p99_us / 1000));
/** @param {Run} run */
const served = ({ served_per_s, highest_rate }) => (highest_rate ? `${integer(served_per_s)}/s (${integer((100 * served_per_s) / highest_rate)}%)` : 'none');

/**
 * @param {Run[]} sides yunbase, and the peer if it ran.
 * @param {(run: Run) => string} show
 * @param {string} [field] Adds the ratio of this field.
 */
function both(sides, show, field) {
  const [ours, theirs] = sides.map((run) => field && run[field]);
  return sides.map(show).join(' / ') + (ours && theirs ? ` (${(ours / theirs).toFixed(2)})` : '');
}

/**
 * @param {import('../report/results').Results} results
 * @param {number} nodes
 * @param {string} mode
 */
function section(results, nodes, mode) {
  const measured = ROWS.flatMap(({ row, work, kind }) => results.runs('yunbase', { nodes, mode, row })
    .map((ours) => ({ work, kind, sides: [ours, ...results.runs('peer', { nodes, row })] })));
  if (!measured.length) return '';
  /** @param {Run[]} sides */
  const memory = (sides) => both(sides, (run) => integer(run.peak_mib), 'peak_mib');
  const rows = measured.filter(({ kind }) => kind !== 'capacity').map(({ work, sides }) =>
    [work, integer(sides[0].rate), integer(sides[0].calls), both(sides, failed), both(sides, (run) => integer(run.retried)), both(sides, p99, 'p99_us'), memory(sides)]);
  const capacity = measured.filter(({ kind }) => kind === 'capacity').flatMap(({ work, sides }) => [
    `highest rate without a failure, ${work}: ${both(sides, (run) => `${integer(run.highest_rate)}/s`, 'highest_rate')}`,
    `served at three times that rate: ${both(sides, served)}`,
    `peak memory at these rates, MiB: ${memory(sides)}`,
  ]);
  return paragraphs(
    `**${nodes === 1 ? 'One node' : 'Three nodes'}, ${MODES[mode]}**`,
    rows.length ? table(['Work', 'Calls/s', 'Calls', 'Failed', 'Retried', 'p99, ms', 'Peak memory, MiB'], rows) : '',
    list(capacity),
  );
}

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const functions = results.note('functions');
  const legend = [
    `Measured with ${results.note('version')}.`,
    results.runs('peer').length ? 'Figures are yunbase / peer, with their ratio in parentheses.' : '',
    functions < 100 ? `No row called more than ${functions} functions.` : '',
  ].filter(Boolean).join(' ');
  /** @param {string[]} modes */
  const tables = (modes) => paragraphs(...[1, 3].flatMap((nodes) => modes.map((mode) => section(results, nodes, mode))));
  // The page shows the mode that `yunbase setup` turns on.
  const shared = tables(['shared']);
  const failures = results.all.flatMap(({ name, nodes, mode, row, failures = {} }) =>
    Object.entries(failures).map(([code, { count, example }]) => `row ${row}, ${mode ?? name}, cluster of ${nodes}: ${count} × ${code}: ${example}`));
  const printed = paragraphs(legend, tables(Object.keys(MODES)), list(failures));
  return { printed, rows: [], sections: { 'busy-day': shared && paragraphs(legend, shared) } };
}

module.exports = { report };
