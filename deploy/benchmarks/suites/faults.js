// The tables of `faults.sh`.
'use strict';

const { ROWS } = require('../faults/faults');
const { missesOf } = require('../faults/figures');
const { integer, list, paragraphs, table } = require('../report/markdown');

/**
 * @typedef {import('../faults/trial').Result} Result
 * @typedef {Result['entries'][string]} Figures
 */

/** @type {(values: unknown[], separator: string) => string} */
const distinct = (values, separator) => [...new Set(values)].join(separator);
/** @type {(values: unknown[]) => string} One value stands for all if they are equal. */
const each = (values) => (new Set(values).size === 1 ? String(values[0]) : values.join(', '));

/** @param {Result} result */
function phoneCells({ entries }) {
  const all = Object.values(entries);
  const counts = (/** @type {keyof Figures} */ field) => each(all.map((figures) => figures[field]));
  const cells = all.map(({ failed, failed_late, call_wait_s, watch_wait_s }) => `${failed ? `**${failed}** (${failed_late})` : 0} / ${call_wait_s.toFixed(1)} / ${watch_wait_s.toFixed(1)}`);
  return [counts('calls'), ...cells, counts('cut_off'), counts('failed_repeatable'), counts('lost'), counts('twice_plain'), counts('twice_keyed'), counts('misdated')];
}

/** @param {import('../faults/trial').Readiness} changes */
function readiness(changes) {
  const failure = changes.find(({ status }) => status === 503) ?? changes.find(({ status }) => status !== 200);
  if (!failure) return '200';
  return `${failure.status || 'silent'} at ${Math.round(failure.at_s)} s${changes.at(-1)?.status === 200 ? ' and 200 again' : ''}`;
}

/** @param {Result} result */
function ownerCells({ nodes, alerts }) {
  const firsts = alerts.filter(({ kind }, at) => alerts.findIndex((alert) => alert.kind === kind) === at);
  return [
    each(nodes.map(({ readyz }) => readiness(readyz))),
    each(nodes.map(({ check }) => check?.status ?? '-')),
    (nodes.at(-1)?.check?.text ?? '').split(/[;\n]|(?<=\)):/)[0],
    each(nodes.map(({ can_stop }) => can_stop?.status ?? '')),
    firsts.map(({ kind, at_s }) => `\`${kind}\` at ${Math.max(0, Math.round(at_s))} s`).join(', ') || 'none',
  ];
}

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const runs = ROWS.flatMap((row) => results.runs(row.id).map((run) => ({ row, run: /** @type {Result & Record<string, any>} */ (run) })));
  const finished = runs.filter(({ run }) => !run.error);
  const values = (/** @type {string} */ field) => runs.map(({ run }) => run[field]);
  const builds = new Set(values('build')).size;
  const orders = finished.flatMap(({ run }) => Object.values(run.entries)).reduce((sum, figures) => sum + figures.orders, 0);
  const misses = runs.flatMap(({ row, run }) => {
    const missed = run.error ? `did not finish: ${run.error.split('\n')[0]}` : missesOf(row, run).join('; ');
    return missed ? `${row.title}, ${row.role}: ${missed}.` : [];
  });
  const text = paragraphs(
    `Measured with ${distinct(values('version'), ' and ')}${builds > 1 ? ` (${builds} builds)` : ''}, at ${distinct(values('rate'), ' or ')} calls a second `
      + `through each entry, with faults of ${distinct(values('seconds'), ' or ')} s. ${integer(orders)} orders were acknowledged.`,
    table(['Fault', 'Node', 'Calls', '`urls`', 'nginx', 'Caddy', 'Cut off after a write', 'Failed: `repeatable`', 'Lost', 'Twice: `add`', 'Twice: request id', 'Misdated'],
      finished.map(({ row, run }) => [row.title, row.role, ...phoneCells(run)])),
    table(['Fault', 'Node', '`/readyz`', '`status --check`', 'Its first finding on the third node', '`can-stop`', 'Alerts'],
      finished.map(({ row, run }) => [row.title, row.role === 'all' ? 'all' : `${row.role} (${run.nodes[0].id})`, ...ownerCells(run)])),
    misses.length ? paragraphs('These rows miss a target:', list(misses)) : 'These rows meet all targets.',
  );
  return { printed: text, rows: [], sections: { faults: text } };
}

module.exports = { report };
