'use strict';
// The commands that deploy/test calls, each with the options of the run: list, budget, run PART and summary.
// Results are kept in the folder YUNBASE_TEST_RUN. A row that has passed there is not run again.

const fs = require('node:fs');
const path = require('node:path');
const { parseArgs } = require('node:util');
const plan = require('./plan');
const { count, excerpt, summarize } = require('./results');
const { execute, isIsolated, limitSeconds, schedule } = require('./slots');

/** @typedef {import('./plan').Row} Row */
/** @typedef {import('./results').Result} Result */

const { values: options, positionals: [command, part] } = parseArgs({
  allowPositionals: true,
  options: {
    changed: { type: 'boolean' },
    full: { type: 'boolean' },
    'keep-going': { type: 'boolean' },
    only: { type: 'string', multiple: true },
    record: { type: 'boolean' },
    whole: { type: 'string', multiple: true },
  },
});
const { YUNBASE_TEST_RUN: folder = '', YUNBASE_TEST_BUILD: build = '' } = process.env;
const resultsFile = path.join(folder, 'results.jsonl');

/** @param {string} item */
const logOf = (item) => path.join(folder, `${item.replace(/[^\w.-]+/g, '-')}.log`);

/** @returns {Map<string, Result>} The latest result of each row. */
function readResults() {
  const lines = fs.existsSync(resultsFile) ? fs.readFileSync(resultsFile, 'utf8').split('\n').slice(0, -1) : [];
  return new Map(lines.map((line) => JSON.parse(line)).map((result) => [result.item, result]));
}

/** @type {(rows: Row[]) => Promise<boolean>} Whether the run may go on. */
async function run(rows) {
  const earlier = readResults();
  const interruption = new AbortController();
  const { signal } = interruption;
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interruption.abort());
  if (!isIsolated) console.error("running one row at a time on this machine's network: creating namespaces needs root");
  let isStopped = false;
  await schedule(rows.filter((row) => earlier.get(row.item)?.failed !== 0), async (row) => {
    if (isStopped || signal.aborted) return;
    const log = logOf(row.item);
    fs.writeFileSync(log, '');
    const { status, seconds } = await execute(row, { log, limit: limitSeconds(row, Boolean(options.full)), signal });
    if (signal.aborted) return;
    const counts = count(row, status, fs.readFileSync(log, 'utf8'));
    fs.appendFileSync(resultsFile, `${JSON.stringify({ item: row.item, ...counts, seconds, build })}\n`);
    const verdict = counts.failed > 0 ? 'FAIL' : counts.passed > 0 ? 'ok  ' : 'skip';
    console.log(`${verdict} ${seconds.toFixed(0).padStart(4)} s  ${row.item}`);
    isStopped ||= counts.failed > 0 && !options['keep-going'];
  });
  return !isStopped && !signal.aborted;
}

/** @type {(rows: Row[], selected: Row[]) => boolean} Whether every selected row has passed. */
function summary(rows, selected) {
  const results = readResults();
  for (const { item, failed } of results.values()) {
    if (failed > 0) console.log(`\nfailed: ${item}; its output is in ${logOf(item)}\n${excerpt(fs.readFileSync(logOf(item), 'utf8'))}\n`);
  }
  if (options.record) plan.record([...results.values()].filter((result) => result.failed === 0 && result.passed > 0));
  const { lines, failed } = summarize(rows, selected, results, build);
  console.log(fs.readFileSync(path.join(folder, 'times'), 'utf8') + lines.join('\n'));
  return failed === 0;
}

/** @returns {Promise<boolean>} */
async function main() {
  const rows = plan.read();
  const selected = plan.select(rows, options);
  if (command === 'run') return run(selected.filter((row) => row.part === part));
  if (command === 'summary') return summary(rows, selected);
  if (command === 'budget') console.log(`the gate's budget: ${plan.budget(rows).map((one) => `${one.part} ${one.used} of ${one.limit} s`).join(', ')}`);
  else console.log(selected.map((row) => [row.item, row.step, row.part].join('\t')).join('\n'));
  return true;
}

main().catch((error) => console.error(`error: ${error.message}`)).then((hasSucceeded) => {
  process.exitCode = hasSucceeded ? 0 : 1;
});
