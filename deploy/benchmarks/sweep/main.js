// Runs one part of the suite `sweep` on servers that it has started, and prints the results as JSON lines.
// Usage: main.js --only ROWS [--omit ROW] parts | main.js --only ROWS [--omit ROW] --dev DIR --work DIR [OPTION ...] PART
'use strict';

const { parseArgs } = require('node:util');
const { Yunbase } = require('../query-benchmark/yunbase');
const { GROWTH } = require('./growth');
const { record, timed } = require('./measure');
const { MongoDb } = require('./mongodb');
const { measureShape } = require('./queries');
const { idle, unchanged } = require('./rest');
const { shapes } = require('./shapes');
const { LARGE, WORK, load } = require('./work');

/**
 * @typedef {{yunbase: Yunbase, mongodb: MongoDb, orders: number, work: string}} Sides
 * @typedef {{part: string, names: string[], run: (sides: Sides) => Promise<void>}} Row `--only` selects it by any of its names; the last is its own.
 */

/** Requests that let Node.js compile both clients before anything is measured. */
const WARM_UP_REQUESTS = 1000;

/**
 * @param {number} orders
 * @returns {Row[]}
 */
function allRows(orders) {
  const queries = Object.entries(shapes(orders)).flatMap(([project, list]) => list.map((shape, at) => {
    const id = `${project}-${at + 1}`;
    return { part: 'shop', names: ['queries', project, id], run: async (/** @type {Sides} */ sides) => record('query', { orders, id, ...await measureShape(sides, shape) }) };
  }));
  /** @type {(part: string, names: string[], run: (yunbase: Yunbase, work: string) => Promise<void>) => Row} */
  const alone = (part, names, run) => ({ part, names, run: ({ yunbase, work }) => run(yunbase, work) });
  return [
    ...queries,
    ...Object.entries(WORK).map(([name, run]) => ({ part: 'shop', names: ['work', name], run })),
    ...Object.entries(LARGE).map(([name, run]) => ({ part: name, names: ['work', 'large', name], run })),
    ...Object.entries(GROWTH).map(([name, run]) => alone('growth', ['growth', name], run)),
    alone('growth', ['unchanged'], unchanged),
    alone('idle', ['idle'], idle),
  ];
}

/** @param {Sides} sides */
async function prepare(sides) {
  await load(sides);
  for (let n = 0; n < WARM_UP_REQUESTS; n++) {
    for (const side of [sides.yunbase, sides.mongodb]) await side.run({ op: 'find', collection: 'stores', filter: {}, limit: 5 });
  }
}

async function main() {
  const names = ['only', 'omit', 'dev', 'work', 'orders', 'uri', 'tools', 'mongod-pid'];
  const { values, positionals: [part] } = parseArgs({ allowPositionals: true, options: Object.fromEntries(names.map((name) => [name, { type: 'string' }])) });
  const options = /** @type {Record<string, string>} */ (values);
  const [orders, only] = [Number(options.orders), options.only.split(',').filter(Boolean)];
  const selected = allRows(orders).filter((row) => only.length === 0 || row.names.some((name) => only.includes(name)));
  const unknown = only.find((name) => !selected.some((row) => row.names.includes(name)));
  if (unknown) throw new Error(`sweep has no row '${unknown}'; --help lists the rows`);
  const rows = selected.filter((row) => !row.names.includes(options.omit));
  if (part === 'parts') return console.log([...new Set(rows.map((row) => row.part))].join(' '));

  const mongodb = options.uri ? new MongoDb(options) : undefined;
  const sides = /** @type {Sides} */ ({ yunbase: new Yunbase(options.dev), mongodb, orders, work: options.work });
  try {
    if (part === 'shop') console.error(`loaded in ${((await timed(() => prepare(sides))).ms / 1000).toFixed(0)} s`);
    for (const { names, run } of rows.filter((row) => row.part === part)) {
      const { ms } = await timed(() => run(sides).catch((error) => record('failure', { work: names.at(-1), first_failure: error.message })));
      if (ms >= 2000) console.error(`${names.at(-1)} took ${(ms / 1000).toFixed(0)} s`);
    }
  } finally {
    await mongodb?.client.close();
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
