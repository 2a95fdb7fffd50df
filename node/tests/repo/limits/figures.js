'use strict';
// Gives the figures of the page of limits the values of the constants that `sources.txt` names. The page chooses the words and units.
// As a program, it rewrites the page in both languages.

const fs = require('node:fs');
const path = require('node:path');
const { evaluate } = require('./constants');

const ROOT = path.join(__dirname, '../../../..');
const PAGES = ['docs/reference/limits.md', 'docs/zh-CN/reference/limits.md'];
const SOURCES = 'node/tests/repo/limits/sources.txt';

/** @type {Record<string, number>} In bytes, milliseconds or items. */
const UNITS = {
  KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40, million: 1e6, 万: 1e4, 亿: 1e8,
  s: 1000, minute: 60_000, hour: 3_600_000, day: 86_400_000, 秒: 1000, 分钟: 60_000, 小时: 3_600_000, 天: 86_400_000,
};
const NUMBER = String.raw`\d+(?:,\d{3})*(?:\.\d+)?`;
/** Code and the targets of links are matched only to skip them. The start of a range has the unit of its end. */
const FIGURE = new RegExp(
  String.raw`\`[^\`]*\`|\]\([^)]*\)|(?<![\w/.])(${NUMBER})(?=(?: (?:to|到) ${NUMBER})? (?:idle |unused )?(${Object.keys(UNITS).join('|')})s?(?![a-z])|)`, 'g');

/** @param {string} file */
const readFile = (file) => fs.readFileSync(path.join(ROOT, file), 'utf8');

/**
 * Returns the values of the figures by the name of their row. A figure without a constant is `undefined`.
 * @param {typeof readFile} read
 */
function readValues(read) {
  const entries = read(SOURCES).replace(/^#.*/gm, '').trim().split(/\n+(?=\S)/).map((entry) => entry.split('\n  '));
  return new Map(entries.map(([name, ...lines]) => [name, lines.flatMap((line) => {
    const [expressions, file] = line.split(': ').reverse();
    try {
      return expressions.split(', ').map((expression) => (expression === '-' ? undefined : evaluate(read(file), expression)));
    } catch (cause) {
      throw new Error(`correct "${name}" in ${SOURCES}: ${file}: ${cause}`, { cause });
    }
  })]));
}

/** Splits a page before each row of a table and each paragraph. @param {string} page */
const partsOf = (page) => page.split(/(?<=\n)(?=\|)|(?<=\n\n)/);

/** @param {string} part */
const figuresOf = (part) => [...part.matchAll(FIGURE)].filter(([, number]) => number);

/** @param {string} part */
function nameOf(part) {
  const name = part.startsWith('|') ? part.split('|')[1] : part.slice(0, figuresOf(part)[0].index);
  return name.replace(/\[(.*?)\]\(.*?\)/g, '$1').trim();
}

/**
 * @param {string} part
 * @param {(number | undefined)[]} values
 */
function fill(part, values) {
  const count = figuresOf(part).length;
  if (count !== values.length) throw new Error(`${SOURCES} must have ${count} sources for this, but has ${values.length}: ${part.trim()}`);
  let index = 0;
  return part.replace(FIGURE, (match, number, unit) => {
    const value = number ? values[index++] : undefined;
    if (value === undefined) return match;
    const scale = UNITS[unit] ?? 1;
    if ((value * 100) % scale !== 0) throw new Error(`${value} needs a smaller unit than ${unit}: ${part.trim()}`);
    return (value / scale).toLocaleString('en-US');
  });
}

/** Returns each page's path, and its text with the figures of the code. */
function currentPages(read = readFile) {
  const values = readValues(read);
  const hasFigures = (/** @type {string} */ part) => figuresOf(part).length > 0;
  const names = partsOf(read(PAGES[0])).filter(hasFigures).map(nameOf);
  const stale = [...values.keys()].find((name) => names.filter((one) => one === name).length !== 1);
  if (stale) throw new Error(`${SOURCES} has "${stale}", which must name exactly one row of ${PAGES[0]}`);
  return PAGES.map((page) => {
    const parts = partsOf(read(page));
    if (parts.filter(hasFigures).length !== names.length) throw new Error(`${page} must have figures in the same rows and paragraphs as ${PAGES[0]}`);
    let index = 0;
    return { page, text: parts.map((part) => (hasFigures(part) ? fill(part, values.get(names[index++]) ?? []) : part)).join('') };
  });
}

if (require.main === module) for (const { page, text } of currentPages()) fs.writeFileSync(path.join(ROOT, page), text);

module.exports = { currentPages, readFile };
