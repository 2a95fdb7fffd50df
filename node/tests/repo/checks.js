'use strict';
// Checks of Markdown pages: their links, their translations and their blocks of results.

const fs = require('node:fs');
const path = require('node:path');
const { readBlocks, readPage } = require('../lib/pages');

/** @typedef {import('../lib/pages').Page} Page */

const STRING_OR_COMMENT = /(["'`])(?:\\.|(?!\1)[^\\])*\1|(?<=^|\s)(#|\/\/+) .*/g;
const ABSOLUTE_URL = /^([a-z][a-z0-9+.-]*:|\/\/)/i;

/**
 * Reduces a `#` or `//` comment to its marker. A marker needs a space after it, so `#!/bin/sh` and `#[test]` are code.
 * @param {string} line
 */
function withoutCommentText(line) {
  return line.replace(STRING_OR_COMMENT, (match, quote, marker) => (quote ? match : marker));
}

/**
 * Lists the differences in structure between a translation and its English page.
 * @param {string} file The path of the translation.
 * @param {string} original The path of the English page.
 * @returns {string[]}
 */
function translationProblems(file, original) {
  if (!fs.existsSync(original)) return ['the English page does not exist'];
  const chinese = readPage(file);
  const english = readPage(original);
  /** @type {string[]} */
  const problems = [];

  /**
   * @template {{ line: number }} T
   * @param {string} kind
   * @param {(page: Page) => T[]} select
   * @param {(actual: T, expected: T, index: number) => string | undefined} difference
   */
  function compare(kind, select, difference) {
    const [actual, expected] = [select(chinese), select(english)];
    if (actual.length !== expected.length) {
      problems.push(`${kind}: ${actual.length}, but ${expected.length} in English`);
      return;
    }
    for (const [index, item] of actual.entries()) {
      const problem = difference(item, expected[index], index);
      if (problem) problems.push(`line ${item.line}: ${problem}`);
    }
  }

  compare('headings', (page) => page.headings, (actual, { level, anchor }, index) => {
    if (actual.level !== level) return `heading of level ${actual.level}, but ${level} in English`;
    if (index > 0 && actual.idAbove !== anchor) return `put <a id="${anchor}"></a> and a blank line above the heading`;
  });
  compare('tables', (page) => page.tables, ({ cellsPerRow: actual }, { cellsPerRow: expected }) => {
    if (actual.length !== expected.length) return `table of ${actual.length} lines, but ${expected.length} in English`;
    const row = actual.findIndex((cells, index) => cells !== expected[index]);
    if (row >= 0) return `cells in line ${row + 1} of the table: ${actual[row]}, but ${expected[row]} in English`;
  });
  compare('code blocks', (page) => page.blocks, ({ lines: actual }, { lines: expected }) => {
    if (actual.length !== expected.length) return `code block of ${actual.length} lines, but ${expected.length} in English`;
    const isChineseOutput = (/** @type {string} */ line) => expected[0] === '```text' && /\p{Script=Han}/u.test(line);
    const at = actual.findIndex((line, index) => !isChineseOutput(line) && withoutCommentText(line) !== withoutCommentText(expected[index]));
    if (at >= 0) return `code block has ${JSON.stringify(actual[at])}, but ${JSON.stringify(expected[at])} in English`;
  });
  return problems;
}

/**
 * Lists the relative links of a page that lead nowhere. Absolute URLs are not fetched.
 * @param {string} file
 * @returns {string[]}
 */
function linkProblems(file) {
  return readPage(file).links.flatMap(({ line, target }) => {
    if (ABSOLUTE_URL.test(target)) return [];
    const [name, anchor] = target.split('#').map(decodeURIComponent);
    const linked = name ? path.join(path.dirname(file), name) : file;
    if (!fs.existsSync(linked)) return [`line ${line}: no such file: ${target}`];
    if (anchor && linked.endsWith('.md') && !readPage(linked).anchors.has(anchor)) return [`line ${line}: no such anchor: ${target}`];
    return [];
  });
}

/**
 * Lists the blocks for benchmark results that are empty or not closed.
 * @param {string} file
 * @returns {string[]}
 */
function resultProblems(file) {
  const { prose } = readBlocks(file);
  return prose.flatMap((text, index) => {
    const [open, name] = /^<!-- benchmark:(\S+) -->/.exec(text) ?? [];
    if (!open) return [];
    const [results, after] = prose.slice(index).join('\n').slice(open.length).split(`<!-- /benchmark:${name} -->`);
    if (after === undefined) return [`line ${index + 1}: the block ${name} is not closed`];
    return results.trim() ? [] : [`line ${index + 1}: the block ${name} is empty; publish its results or delete it`];
  });
}

module.exports = { linkProblems, resultProblems, translationProblems };
