// The tables of `documents.sh`.
'use strict';

const { paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

const GROUP = 'The Rust SDK vs. MongoDB and its driver';
/** @type {[workload: string, title: string, clients: number[]][]} */
const WORKLOADS = [
  ['sdk-txn', 'Transfer in a transaction', [1, 64]],
  ['bulk-upsert', 'Bulk write of 100 upserts', [1, 8]],
];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pairs = WORKLOADS.flatMap(([workload, title, counts]) =>
    counts.map((clients) => results.pair(`${title}, ${clients} client${clients > 1 ? 's' : ''}`, { workload, clients })));
  const rows = pairs.map((pair) => comparison(GROUP, pair));
  const latencies = latencyTable('MongoDB', pairs);
  return { printed: paragraphs(summaryTable(rows), latencies), rows, sections: { documents: paragraphs(results.caption(), latencies) } };
}

module.exports = { report };
