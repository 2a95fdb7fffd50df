// Loads several servers in turn, and prints each run as a line of JSON.
'use strict';

const { parseArgs } = require('node:util');
const { load } = require('./generator');

/** @typedef {[import('./generator').Servers, () => import('./generator').Exchange]} Side */

/** @param {string[]} names The options other than those that `compare` reads. */
function parseOptions(names) {
  const all = ['seconds', 'warmup-seconds', 'rounds', ...names];
  const { values } = parseArgs({ options: Object.fromEntries(all.map((name) => [name, { type: 'string' }])) });
  return /** @type {Record<string, string>} */ (values);
}

/**
 * @param {Record<string, Side>} sides
 * @param {{clients: number} & Record<string, string | number>} labels Printed with each run.
 * @param {Record<string, string | number>} options
 * @param {(side: string) => Promise<void>} [settle] Called before each measurement.
 */
async function compare(sides, labels, options, settle) {
  for (const [name, side] of Object.entries(sides)) {
    const run = await load(...side, labels.clients, Number(options['warmup-seconds']));
    if (run.errors) console.log(JSON.stringify({ name: `${name}_warmup`, ...labels, ...run }));
  }
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const [name, side] of Object.entries(sides)) {
      await settle?.(name);
      console.log(JSON.stringify({ name, ...labels, ...await load(...side, labels.clients, Number(options.seconds)) }));
    }
  }
}

module.exports = { compare, parseOptions };
