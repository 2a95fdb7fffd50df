// The tables of `http.sh`.
'use strict';

const { integer, paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

const READ_TARGET = { rate: 2.5, cpu: 0.5 };
const WRITE_TARGET = { rate: 4 };
const END_USER_TARGET = { cpu: 1.2 };
const TARGETS = { 'Get by id': READ_TARGET, "A user's newest 20": READ_TARGET, 'Update one': WRITE_TARGET, 'Insert one': WRITE_TARGET };

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const rows = [];
  const pairs = [];
  for (const orders of new Set(results.runs('yunbase').map((run) => run.orders))) {
    for (const [workload, target] of Object.entries(TARGETS)) {
      const pair = results.pair(workload, { workload, orders });
      rows.push(comparison(`HTTP vs. MongoDB, ${integer(orders)} orders`, pair, target));
      pairs.push({ ...pair, work: `${workload}, ${integer(orders)} orders` });
    }
  }
  for (const workload of Object.keys(TARGETS)) {
    const [ours, theirs] = ['user', 'administrator'].map((name) => results.runs(name, { workload }));
    rows.push({ ...comparison('End user vs. administrator', { work: workload, ours, theirs }, END_USER_TARGET), bar: undefined });
  }
  const latencies = latencyTable('MongoDB', pairs);
  return { printed: paragraphs(summaryTable(rows), latencies), rows, sections: { http: paragraphs(results.caption(), latencies) } };
}

module.exports = { report };
