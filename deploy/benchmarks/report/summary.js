// The summary table: one row for each comparison, with its target.
'use strict';

const { integer, table } = require('./markdown');
const { cpuUs, errors, mean, ratio, ratioWithRounds } = require('./results');

/**
 * @typedef {object} Row
 * @property {string} group The heading above the row.
 * @property {string} work
 * @property {string[]} cells yunbase, the peer, their ratio, and the CPU of both.
 * @property {number} errors
 * @property {{text: string, met: boolean}[]} targets
 * @property {{ratio: number, target?: number}} [bar] Only ratios of rates are charted.
 */

const OPERATIONS = { field: 'ops_per_s', divisor: 1, suffix: '/s' };
const MEBIBYTES = { field: 'bytes_per_s', divisor: 2 ** 20, suffix: ' MiB/s' };

/**
 * @param {string} group
 * @param {import('./results').Pair} pair
 * @param {{rate?: number, cpu?: number}} target The least ratio of rates and the greatest ratio of CPU times.
 * @returns {Row}
 */
function comparison(group, pair, { rate, cpu }, { field, divisor, suffix } = OPERATIONS) {
  const sides = [pair.ours, pair.theirs];
  const rates = sides.map((runs) => integer(mean(runs, field) / divisor) + suffix);
  const cells = [...rates, ratioWithRounds(pair, field), sides.map(cpuUs).map(integer).join(' / ')];
  const bar = { ratio: ratio(pair, field), target: rate };
  const targets = [];
  if (rate) targets.push({ text: `≥ ${rate}×`, met: bar.ratio >= rate });
  if (cpu) targets.push({ text: `CPU ≤ ${cpu}×`, met: cpuUs(pair.ours) <= cpu * cpuUs(pair.theirs) });
  return { group, work: pair.work, cells, errors: errors(...sides), targets, bar };
}

/** @param {Row} row */
function verdict(row) {
  if (row.errors) return `invalid: ${row.errors} failed`;
  return row.targets.map(({ text, met }) => `${text} ${met ? 'met' : 'missed'}`).join('; ');
}

/** @param {Row[]} rows */
function summaryTable(rows) {
  const head = ['Work', 'yunbase', 'Peer', 'Ratio (rounds)', 'Server CPU, µs: yunbase / peer', 'Target'];
  return table(head, rows.flatMap((row, at) => {
    const cells = [row.work, ...row.cells, verdict(row)];
    return row.group === rows[at - 1]?.group ? [cells] : [[`**${row.group}**`, ...head.slice(1).fill('')], cells];
  }));
}

module.exports = { MEBIBYTES, OPERATIONS, comparison, summaryTable };
