// The tables of `http.sh`.
'use strict';

const { integer, paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');
const { requestTables } = require('../requests/report');

const WORKLOADS = ['Get by id', "A user's newest 20", 'Update one', 'Insert one'];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const rows = [];
  const pairs = [];
  for (const orders of new Set(results.runs('yunbase').flatMap((run) => run.orders ?? []))) {
    for (const workload of WORKLOADS) {
      const pair = results.pair(workload, { workload, orders });
      rows.push(comparison(`HTTP vs. MongoDB, ${integer(orders)} orders`, pair));
      pairs.push({ ...pair, work: `${workload}, ${integer(orders)} orders` });
    }
  }
  const requests = requestTables(results);
  if (!rows.length) return { printed: requests, rows, sections: { 'http-requests': requests } };
  const latencies = latencyTable('MongoDB', pairs);
  const sections = { http: paragraphs(results.caption(), latencies), 'http-requests': requests };
  return { printed: paragraphs(summaryTable(rows), latencies, requests), rows, sections };
}

module.exports = { report };
