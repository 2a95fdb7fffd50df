// The tables of `thumbnails.sh`.
'use strict';

const { integer, paragraphs } = require('../report/markdown');
const { latencyTable } = require('../report/results');
const { comparison, summaryTable } = require('../report/summary');

/**
 * @param {import('../report/results').Results} results
 * @returns {import('../report/results').Report}
 */
function report(results) {
  const pair = results.pair('Cached thumbnail, 32 clients', {});
  const rows = [comparison('Thumbnail vs. a file of the same size', pair)];
  const [ours, theirs] = ['yunbase', 'peer'].map((side) => Number(results.note(`${side}_render_ms`)));
  const details = paragraphs(
    `A new thumbnail of a photograph of ${integer(results.note('source_bytes'))} bytes takes ${integer(ours)} ms, and ${integer(theirs)} ms with sharp: ${(ours / theirs).toFixed(2)} times as long.`,
    latencyTable('File', [pair]),
  );
  return { printed: paragraphs(summaryTable(rows), details), rows, sections: { thumbnails: paragraphs(results.caption(), details) } };
}

module.exports = { report };
