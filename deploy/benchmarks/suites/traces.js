// The tables of `traces.sh`.
'use strict';

const { paragraphs } = require('../report/markdown');
const { comparison, summaryTable } = require('../report/summary');

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pairs = ["A user's newest 20", 'Get, update and add'].map((workload) => results.pair(workload, { workload }));
  const table = summaryTable(pairs.map((pair) => comparison('With vs. without traces', pair)));
  return { printed: table, rows: [], sections: { traces: paragraphs(results.caption(), table) } };
}

module.exports = { report };
