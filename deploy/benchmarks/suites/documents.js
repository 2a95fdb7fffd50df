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
  ['feed', 'Change feed during inserts', [64]],
];
const CATCH_UP = { field: 'catch_up_per_s', divisor: 1, suffix: '/s' };

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pairs = WORKLOADS.flatMap(([workload, title, counts]) =>
    counts.map((clients) => results.pair(`${title}, ${clients} client${clients > 1 ? 's' : ''}`, { workload, clients })));
  const catchUp = comparison(GROUP, results.pair('Change feed, catching up', { workload: 'feed' }), CATCH_UP);
  // The servers' CPU is measured only during the inserts.
  const rows = [...pairs.map((pair) => comparison(GROUP, pair)), { ...catchUp, cells: catchUp.cells.with(-1, '') }];
  const latencies = latencyTable('MongoDB', pairs);
  return { printed: paragraphs(summaryTable(rows), latencies), rows, sections: { documents: paragraphs(results.caption(), latencies) } };
}

module.exports = { report };
