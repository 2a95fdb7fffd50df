// The tables of the rows of `rows.js`.
'use strict';

const { integer, paragraphs, table } = require('../report/markdown');
const { cpuUs, errors, mean, ratio, ratioWithRounds } = require('../report/results');
const { CLIENTS, ROWS } = require('./rows');

/**
 * @typedef {import('../report/results').Run} Run
 * @typedef {{work: string, yunbase: Run[], previous: Run[], peer: Run[], failed: number[]}} Measured
 * @typedef {[heading: string, cell: (row: Measured) => string, needs?: 'previous' | 'peer']} Column
 */

const SIDES = /** @type {const} */ (['yunbase', 'previous', 'peer']);
const CPU = 'server_cpu_us_per_op';

/** @type {(row: Measured, other: 'previous' | 'peer') => import('../report/results').Pair} */
const pair = (row, other) => ({ work: row.work, ours: row.yunbase, theirs: row[other] });
/** @type {(show: (runs: Run[]) => string) => (row: Measured) => string} */
const each = (show) => (row) => SIDES.filter((side) => row[side].length).map((side) => show(row[side])).join(' / ');

/** @type {Column} */
const CPU_TIMES = ['CPU per request, µs', each((runs) => integer(cpuUs(runs)))];
/** @type {Column} */
const FAILED = ['Failed', ({ failed }) => failed.map(integer).join(' / ')];

/** @type {Column[]} */
const SATURATED = [
  ['Requests/s', each((runs) => integer(mean(runs, 'ops_per_s')))],
  ["Rate ÷ the peer's (rounds)", (row) => ratioWithRounds(pair(row, 'peer')), 'peer'],
  CPU_TIMES,
  ["CPU ÷ the previous release's (rounds)", (row) => ratioWithRounds(pair(row, 'previous'), CPU), 'previous'],
  FAILED,
];

/** @type {Column[]} */
const STEADY = [
  ...['p50', 'p99'].flatMap((name) => /** @type {Column[]} */ ([
    [`${name}, ms`, each((runs) => (mean(runs, `${name}_us`) / 1000).toFixed(2))],
    [`${name} ÷ the peer's`, (row) => ratio(pair(row, 'peer'), `${name}_us`).toFixed(2), 'peer'],
  ])),
  CPU_TIMES,
  FAILED,
];

/**
 * @param {import('../report/results').Results} results
 * @param {number} nodes
 * @param {boolean} isSteady
 */
function section(results, nodes, isSteady) {
  /** @type {Measured[]} */
  const rows = ROWS.filter((row) => Boolean(row.isSteady) === isSteady).map(({ row, work }) => {
    /** @param {string} name */
    const runs = (name) => results.runs(name, { row, nodes });
    const failed = SIDES.filter((side) => runs(side).length).map((side) => errors(runs(side), runs(`${side}_warmup`), runs(`${side}_stored`)));
    return { work, yunbase: runs('yunbase'), previous: runs('previous'), peer: runs('peer'), failed };
  }).filter(({ yunbase }) => yunbase.length);
  if (!rows.length) return '';
  const columns = (isSteady ? STEADY : SATURATED).filter(([, , needs]) => !needs || rows[0][needs].length);
  const [{ rate, calls }] = rows[0].yunbase;
  const load = isSteady ? `${integer(calls)} calls at ${integer(rate)} a second` : `${CLIENTS} clients`;
  return paragraphs(
    `**${nodes === 1 ? 'One node' : 'Three nodes'}, ${load}**`,
    table(['Work', ...columns.map(([heading]) => heading)], rows.map((row) => [row.work, ...columns.map(([, cell]) => cell(row))])),
  );
}

/**
 * @param {import('../report/results').Results} results
 * @returns {string} Empty if none of the rows ran.
 */
function requestTables(results) {
  const [ours, previous] = [results.note('yunbase_build'), results.note('previous_build')];
  if (!ours) return '';
  const others = [previous && 'previous release', results.runs('peer').some((run) => run.row) && 'peer'].filter(Boolean);
  const caption = [
    `Measured with ${results.note('version')} and \`${ours.settings}\`, on ${integer(ours.orders)} orders, in runs of ${results.note('seconds')} s.`,
    previous && `The previous release is ${previous.version}, with \`${previous.settings}\`.`,
    others.length && `Figures are yunbase / ${others.join(' / ')}.`,
  ].filter(Boolean).join(' ');
  return paragraphs(caption, ...[false, true].flatMap((isSteady) => [1, 3].map((nodes) => section(results, nodes, isSteady))));
}

module.exports = { requestTables };
