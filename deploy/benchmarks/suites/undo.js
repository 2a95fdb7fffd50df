// The table of `undo.sh`.
'use strict';

const { integer, paragraphs, table } = require('../report/markdown');
const { errors, ratioWithRounds } = require('../report/results');

const HEAD = ['Goods', 'Mistake, s', 'Undo, s', 'Ratio', 'More memory, MiB', 'Failed calls', 'Worst p99, ms', 'Wrong goods', "A good's history, ms"];
const WRITES_HEAD = ['Workload', 'Rate, with ÷ without a history', 'Server CPU per operation, with ÷ without', 'Failed'];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const rows = results.runs('undo').map((run) => [
    integer(run.goods), run.mistake_s.toFixed(1), run.undo_s.toFixed(1), (run.undo_s / run.mistake_s).toFixed(1), integer(run.grown_mib),
    `${run.errors} of ${integer(run.calls)}`, integer(run.p99_us / 1000), run.wrong_goods, integer(run.history_ms),
  ]);
  const pairs = ['insert', 'ycsb-f'].map((workload) => results.pair(workload, { workload })).filter(({ ours }) => ours.length);
  const writes = pairs.map((pair) => [`\`${pair.work}\``, ratioWithRounds(pair), ratioWithRounds(pair, 'server_cpu_us_per_op'), errors(pair.ours, pair.theirs)]);
  const text = paragraphs(results.caption(), table(HEAD, rows), writes.length ? table(WRITES_HEAD, writes) : '');
  return { printed: text, rows: [], sections: { undo: text } };
}

module.exports = { report };
