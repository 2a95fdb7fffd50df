// The table of `connections.sh`.
'use strict';

const { integer, paragraphs, table } = require('../report/markdown');
const { errors, latency, mean, ratioWithRounds } = require('../report/results');

const CPU = 'worker_cpu_us_per_call';
const HEAD = ['Work', 'Calls/s', "Workers' CPU per call, on / off, µs", 'Ratio (by round)', 'On: p50 / p99, ms', 'Off: p50 / p99, ms', 'Failed, on / off'];

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const rows = [...new Set(results.runs('on').map(({ work }) => work))].map((work) => {
    const [on, off] = ['on', 'off'].map((name) => results.runs(name, { work }));
    return [
      work, on[0].rate, `${integer(mean(on, CPU))} / ${integer(mean(off, CPU))}`, ratioWithRounds({ work, ours: on, theirs: off }, CPU),
      latency(on, 1), latency(off, 1), `${errors(on)} / ${errors(off)} of ${integer(on.length * mean(on, 'calls'))}`,
    ];
  });
  const text = paragraphs(results.caption(), table(HEAD, rows));
  return { printed: text, rows: [], sections: { connections: text } };
}

module.exports = { report };
