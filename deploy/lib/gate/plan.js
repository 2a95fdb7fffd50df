'use strict';
// The test plan, node/tests/plan.tsv: its rows, their selection and the time budget. Nothing here reads a clock, git or the cache.

const fs = require('node:fs');
const path = require('node:path');

/**
 * @typedef {object} Row
 * @property {string} item
 * @property {string} tier
 * @property {string} needs
 * @property {number} seconds
 * @property {boolean} isRecorded Otherwise `seconds` is an estimate, and `tests` is 1.
 * @property {number} tests
 * @property {string} step
 * @property {string} part
 * @property {string} [file] From the root of the repository.
 */
/** @typedef {{full?: boolean, changed?: boolean, only?: string[], whole?: string[]}} Selection */

const ROOT = path.join(__dirname, '../../..');
const PLAN = 'node/tests/plan.tsv';
/** How many rows run at a time. Two keep two cores busy. */
const SLOTS = 2;
/** The recorded seconds that the gate may spend on each part. Never raise one: make a test cheaper, or move it to the full tier. */
const BUDGET_SECONDS = { source: 120, rust: 360, chaos: 120, system: 780, console: 120 };
/** The steps of the parts other than `system`. */
const STEPS = {
  source: ['dependencies', 'formatting', 'lints', 'client-source', 'console-source', 'console-dist', 'reports', 'repo'],
  rust: ['warnings', 'doctests', 'rust'],
  chaos: ['simulation', 'chaos'],
  console: ['console-parts', 'console-pages'],
};
/** The step of any other item is its first word. */
const STEP_OF_FOLDER = {
  'chaos-': 'chaos',
  'client/editor/': 'tools',
  'clients/mini-program/compiler/': 'compiler',
  'deploy/benchmarks/report/': 'reports',
  'deploy/install/': 'packages',
  'node/console/tests/cluster/': 'console-pages',
  'node/console/tests/parts/': 'console-parts',
};
const ROW = /^(\S+)\s+(gate|full)\s+(own|cluster|root|exclusive)\s+([1-9]\d*)(?:\s+\d+\s+(\d+))?\s*$/;

/** @type {(item: string) => string | undefined} */
function fileOf(item) {
  const name = item.replace(/^(latest-sdks|shared-workers):/, '');
  if (name.includes(':') || !name.includes('/')) return undefined;
  return /^(client|deploy|node)\//.test(name) ? name : `node/tests/${name}`;
}

/** @type {(text: string) => Row[]} */
function parse(text) {
  /** @type {Row[]} */
  const rows = [];
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, item, tier, needs, seconds, tests] = ROW.exec(line) ?? [];
    const place = `${PLAN}:${index + 1}`;
    if (!item) throw new Error(`${place}: expected "ITEM gate|full own|cluster|root|exclusive SECONDS [CPU TESTS]" with 1 second or more, found "${line}"`);
    if (rows.some((row) => row.item === item)) throw new Error(`${place}: ${item} has two rows; remove one`);
    const step = Object.entries(STEP_OF_FOLDER).find(([folder]) => item.startsWith(folder))?.[1] ?? item.split(/[:/]/)[0];
    const part = Object.entries(STEPS).find(([, steps]) => steps.includes(step))?.[0] ?? 'system';
    rows.push({ item, tier, needs, seconds: Number(seconds), isRecorded: Boolean(tests), tests: Number(tests ?? 1), step, part, file: fileOf(item) });
  }
  return rows;
}

const readText = () => fs.readFileSync(path.join(ROOT, PLAN), 'utf8');
const read = () => parse(readText());

/**
 * The rows of some steps, items, files, folders or parts. A folder excludes its subfolders. A Rust binary includes its tests that have rows of their own.
 * @type {(rows: Row[], names: string[]) => Row[]}
 */
const named = (rows, names) => names.flatMap((name) => {
  const wanted = path.normalize(name).replace(/\/$/, '');
  const found = rows.filter(({ step, item, file }) => [step, item, item.split('@')[0], ...(file ? [file, path.dirname(file), path.dirname(item)] : [])].includes(wanted));
  if (found.length === 0) found.push(...rows.filter((row) => row.part === name));
  if (found.length > 0) return found;
  if (name.includes('/')) throw new Error(`${name} has no row; add one to ${PLAN}`);
  const steps = [...new Set(rows.map((row) => row.step))];
  throw new Error(`unknown step ${name}; the steps are: ${steps.join(' ')}`);
});

/** @type {(rows: Row[], selection: Selection) => Row[]} */
function select(rows, { full, changed, only = [], whole = [] }) {
  const added = named(rows, [...only, ...whole]);
  if (changed) return rows.filter((row) => /^(formatting|warnings|rust:[\w-]+(::bin\/[\w-]+)?)$/.test(row.item));
  return rows.filter((row) => added.includes(row) || (only.length === 0 && (full || row.tier === 'gate')));
}

/** @type {(rows: Row[]) => Row[]} Long rows start first, so that none runs alone at the end. */
const longestFirst = (rows) => [...rows].sort((one, other) => other.seconds - one.seconds);

/** @type {(rows: Row[]) => number} How long the rows of one part take at their recorded times. */
function plannedSeconds(rows) {
  const slots = Array(SLOTS).fill(0);
  let alone = 0;
  for (const { needs, seconds } of longestFirst(rows)) {
    if (needs === 'exclusive') alone += seconds;
    else slots[slots.indexOf(Math.min(...slots))] += seconds;
  }
  return Math.max(...slots) + alone;
}

/** @type {(rows: Row[]) => {part: string, used: number, limit: number}[]} The gate's seconds in each part. */
const budget = (rows) => Object.entries(BUDGET_SECONDS).map(([part, limit]) => (
  { part, limit, used: plannedSeconds(rows.filter((row) => row.part === part && row.tier === 'gate')) }
));

/**
 * Writes measured figures into the plan, and keeps its order and comments.
 * @param {{item: string, seconds: number, cpuSeconds: number, passed: number, skipped: number}[]} results
 */
function record(results) {
  const lines = readText().split('\n').map((line) => {
    const [item, tier, needs] = line.split(/\s+/);
    const result = results.find((one) => one.item === item);
    if (!result) return line;
    return [item, tier, needs, Math.max(1, Math.round(result.seconds)), Math.round(result.cpuSeconds), result.passed + result.skipped].join('\t');
  });
  fs.writeFileSync(path.join(ROOT, PLAN), lines.join('\n'));
}

module.exports = { PLAN, ROOT, SLOTS, budget, longestFirst, named, parse, read, record, select };
