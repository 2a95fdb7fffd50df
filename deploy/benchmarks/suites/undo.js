// The table of `undo.sh`.
'use strict';

const { integer, paragraphs, table } = require('../report/markdown');

const HEAD = ['Goods', 'Mistake, s', 'Undo, s', 'Ratio', 'More memory, MiB', 'Failed calls', 'Worst p99 of 2 s, mistake / undo, ms', 'Wrong goods', "A good's history, ms"];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const rows = results.runs('undo').map((run) => [
    integer(run.goods), run.mistake_s.toFixed(1), run.undo_s.toFixed(1), (run.undo_s / run.mistake_s).toFixed(1), integer(run.grown_mib),
    `${run.errors} of ${integer(run.calls)}`, [run.mistake_p99_us, run.undo_p99_us].map((us) => integer(us / 1000)).join(' / '), run.wrong_goods, integer(run.history_ms),
  ]);
  const text = paragraphs(results.caption(), table(HEAD, rows));
  return { printed: text, rows: [], sections: { undo: text } };
}

module.exports = { report };
