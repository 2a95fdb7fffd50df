// The tables of `import.sh`.
'use strict';

const { integer, paragraphs, table } = require('../report/markdown');

const HEAD = ['Work', 'Documents/s', 'CPU of the nodes, µs/document', 'CPU of commands, µs/document'];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const documents = results.note('documents');
  /** @type {(what: string, run: import('../report/results').Run) => string[]} */
  const cells = (what, run) => [
    what, integer(documents / run.seconds), ...[run.nodes_ms * 1e3, (run.user_s + run.system_s) * 1e6].map((us) => (us / documents).toFixed(1)),
  ];
  const printed = table(HEAD, results.runs('import').flatMap((run, round) => {
    const [alone, busy, written] = ['index', 'busy_index', 'written'].map((name) => results.runs(name)[round]);
    const rate = Math.floor(written.value / busy.seconds);
    return [cells('Import', run), cells('Index build alone', alone), cells(`Index build beside 8 writers, who insert ${integer(rate)}/s`, busy)];
  }));
  const caption = `Measured with ${results.note('version')} and ${integer(documents)} documents.`;
  return { printed, rows: [], sections: { import: paragraphs(caption, printed) } };
}

module.exports = { report };
