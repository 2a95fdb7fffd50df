// The tables of `web.sh`.
'use strict';

const { integer, paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pair = results.pair('Express, 32 clients', {});
  const rows = [comparison('HTTP function vs. the same server', pair)];
  const [ours, theirs] = ['yunbase', 'peer'].map((side) => results.note(`${side}_first_byte_ms`).toFixed(2));
  const details = paragraphs(latencyTable('Direct', [pair]), [
    `* Median time to the first event of a stream: ${ours} ms, and ${theirs} ms directly`,
    `* ${integer(results.note('streams'))} open streams add ${integer(results.note('node_mib'))} MiB to the node, and ${integer(results.note('servers_mib'))} MiB to the function's processes`,
  ].join('\n'));
  return { printed: paragraphs(summaryTable(rows), details), rows, sections: { web: paragraphs(results.caption(), details) } };
}

module.exports = { report };
