// The tables of `functions.sh`.
'use strict';

const { paragraphs, table } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

/**
 * @param {import('../report/results').Results} results
 * @param {{clients?: number}} filter
 */
function invokeTable(results, filter) {
  const rows = [1, 3].flatMap((nodes) => results.runs(`invoke_${nodes}`, filter)
    .map((run) => [nodes, run.clients, Math.round(run.ops_per_s), run.p50_us, run.p99_us, run.errors]));
  return table(['nodes', 'connections', 'calls/s', 'p50, µs', 'p99, µs', 'errors'], rows);
}

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pairs = [results.pair('Warm calls, one node', { nodes: 1 }), results.pair('Warm calls, three nodes', { nodes: 3 })];
  const rows = pairs.map((pair) => comparison('Functions vs. bare Node.js', pair));
  const latencies = latencyTable('Node.js', pairs);
  const hostile = results.note('hostile') ?? '';
  return {
    printed: paragraphs(invokeTable(results, {}), hostile, summaryTable(rows), latencies),
    rows,
    sections: {
      functions: paragraphs(results.caption(), latencies, 'On one connection, with `yunbase bench invoke`:', invokeTable(results, { clients: 1 })),
      hostile: hostile && paragraphs(`Measured with ${results.note('version')}, without \`shared_workers\`.`, hostile),
    },
  };
}

module.exports = { report };
