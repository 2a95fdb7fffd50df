// The tables of `apps.sh`.
'use strict';

const { integer, paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

const WORKLOADS = ["A user's newest 20", 'Get, update and add'];
const GROUP = 'Functions that use the database vs. Node.js and MongoDB';

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const measured = WORKLOADS.filter((workload) => results.runs('yunbase', { workload }).length);
  const pairs = measured.flatMap((workload) =>
    [1, 32].map((clients) => results.pair(`${workload}, ${clients} client${clients > 1 ? 's' : ''}`, { workload, clients })));
  const memory = measured.map((workload) => {
    const sizes = ['yunbase', 'peer'].map((side) => `${integer(results.runs(`${side}_mib`, { workload })[0].value)} MiB`);
    return { group: GROUP, work: `${workload}, memory`, cells: [...sizes, '', ''], errors: 0 };
  });
  const rows = [...pairs.map((pair) => comparison(GROUP, pair)), ...memory];
  const latencies = latencyTable('Node.js and MongoDB', pairs);
  return { printed: paragraphs(summaryTable(rows), latencies), rows, sections: { apps: paragraphs(results.caption(), latencies) } };
}

module.exports = { report };
