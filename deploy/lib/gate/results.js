'use strict';
// Reads results from the output of nextest, cargo, `node --test`, Vitest and Playwright, and sums up a run.

/** @typedef {import('./plan').Row} Row */
/** @typedef {{passed: number, failed: number, skipped: number, cpuSeconds: number}} Counts */
/** @typedef {Counts & {item: string, seconds: number, build: string}} Result `build` identifies the source and the programs. */

/** The exit status of a row that this machine cannot run, as in Automake. */
const SKIPPED = 77;
/** The times of shorter rows vary too much to compare. */
const SLOW_SECONDS_MIN = 10;
const EXCERPT_LINES = 120;

/** @type {<T>(list: T[], value: (one: T) => number) => number} */
const sum = (list, value) => list.reduce((total, one) => total + value(one), 0);

/**
 * A row without a test runner counts as one test, and so does a runner that fails without a failed test.
 * @type {(row: Row, status: number | null, output: string) => Counts}
 */
function count(row, status, output) {
  /** @param {string[]} patterns */
  const total = (...patterns) => sum(patterns.flatMap((one) => [...output.matchAll(new RegExp(one, 'gm'))]), (match) => Number(match[1]));
  /** @param {string} word */
  const tests = (word) => total(`^(?: +Summary| +Tests|test result:) .*?(\\d+) ${word}ed`, `^# ${word} (\\d+)$`, `^ +(\\d+) ${word}ed(?: \\(.*)?$`);
  const cpuSeconds = total('^CPU seconds: ([\\d.]+)$');
  if (status === SKIPPED) return { passed: 0, failed: 0, skipped: row.tests, cpuSeconds };
  // Node.js reports a file without tests as one test that has the file's name.
  if (/^ok 1 - .*\.test\.js$/m.test(output) && !/^ +ok /m.test(output)) return { passed: 0, failed: 1, skipped: 0, cpuSeconds };
  const [passed, failed] = [tests('pass'), tests('fail') || Number(status !== 0)];
  // What nextest calls skipped belongs to other rows. The totals of Node.js omit a skipped suite.
  const skipped = (output.match(/^ *ok .* # SKIP\b/gm)?.length ?? 0) + total('^ +(\\d+) skipped$');
  return { passed: passed + failed + skipped > 0 || row.step === 'rust' ? passed : 1, failed, skipped, cpuSeconds };
}

/** @type {(output: string) => string} The lines from the first failed test on, or else the last ones. */
function excerpt(output) {
  const lines = output.trimEnd().split('\n');
  const first = lines.findIndex((line) => /^(failures:$| +Summary | *not ok \d| {2,}\d+\) )/.test(line));
  return (first < 0 ? lines.slice(-EXCERPT_LINES) : lines.slice(first, first + EXCERPT_LINES)).join('\n');
}

/**
 * The last lines of a run.
 * @param {Row[]} plan
 * @param {Row[]} selected
 * @param {Map<string, Result>} results
 * @param {string} build That of the latest attempt.
 */
function summarize(plan, selected, results, build) {
  const ran = selected.flatMap((row) => [results.get(row.item) ?? []].flat().map((result) => ({ ...result, recorded: row.seconds })));
  const pace = sum(ran, (one) => one.seconds) / sum(ran, (one) => one.recorded);
  const waiting = selected.filter((row) => !results.has(row.item));
  const others = plan.filter((row) => !selected.includes(row));
  /** @type {(title: string, rows: {item: string}[]) => string[]} */
  const list = (title, rows) => (rows.length > 0 ? [`${title}: ${rows.map((row) => row.item).join(',')}`] : []);
  /** @param {Row[]} rows */
  const size = (rows) => `${rows.every((row) => row.isRecorded) ? '' : 'at least '}${sum(rows, (row) => row.tests)} tests in ${rows.length} rows`;
  // A run that ended early never reads as a success.
  const failed = sum(ran, (one) => one.failed) || Number(waiting.length > 0);
  const lines = [
    ...list('took twice their usual share of the run', ran.filter((one) => one.seconds >= Math.max(SLOW_SECONDS_MIN, 2 * pace * one.recorded))),
    ...list('passed with an earlier binary or source', ran.filter((one) => one.build !== build && one.failed === 0)),
    ...list(`omitted ${sum(ran, (one) => one.skipped)} tests that skip themselves, as without root, micromamba or --full, in`, ran.filter((one) => one.skipped > 0)),
    ...(others.length > 0 ? [`omitted ${size(others)} that were not selected; --full runs all`] : []),
    ...(waiting.length > 0 ? [`omitted ${size(waiting)} because the run ended early; add --resume to continue it`] : []),
    ...list('failed rows', ran.filter((one) => one.failed > 0)),
    `${sum(ran, (one) => one.passed)} passed, ${failed} failed`,
  ];
  return { lines, failed };
}

module.exports = { count, excerpt, summarize };
