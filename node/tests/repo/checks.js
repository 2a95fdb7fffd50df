'use strict';
// Checks of Markdown pages. They understand the syntax that the manual uses: `#` headings, fenced code blocks, and
// tables whose rows begin with `|`.

const fs = require('node:fs');
const path = require('node:path');

/**
 * @typedef {{ line: number, level: number, anchor: string, idAbove: string | undefined }} Heading
 * @typedef {{ line: number, cellsPerRow: number[] }} Table
 * @typedef {{ line: number, lines: string[] }} CodeBlock `lines` begins with the opening fence.
 * @typedef {{ line: number, target: string }} Link
 * @typedef {{ headings: Heading[], tables: Table[], blocks: CodeBlock[], links: Link[], anchors: Set<string> }} Page
 */

const CODE_SPAN = /(?<![`\\])(`+)(?!`)(?:(?!\n\n)[^])+?(?<!`)\1(?!`)/g;
const STRING_OR_COMMENT = /(["'`])(?:\\.|(?!\1)[^\\])*\1|(?<=^|\s)(#|\/\/+) .*/g;
/** An inline link or image, the definition of a reference link, or an HTML attribute. */
const LINK = /\]\(\s*<?([^\s)>]+)|^\[(?!\^)[^\]\n]+\]: +<?([^\s>]+)|\s(?:href|src)="([^"]+)"/gm;
const ABSOLUTE_URL = /^([a-z][a-z0-9+.-]*:|\/\/)/i;

/**
 * Returns the anchor that GitHub gives to a heading.
 * @param {string} title
 * @param {Heading[]} earlier
 */
function anchorOf(title, earlier) {
  const base = title.replace(/\]\([^)]*\)/g, '').toLowerCase().replace(/[^\p{L}\p{M}\p{N}_ -]/gu, '').replaceAll(' ', '-');
  let anchor = base;
  for (let n = 1; earlier.some((heading) => heading.anchor === anchor); n++) anchor = `${base}-${n}`;
  return anchor;
}

/**
 * Separates the code blocks of a file from its prose, where they leave empty lines.
 * @param {string} file
 */
function readBlocks(file) {
  /** @type {CodeBlock[]} */
  const blocks = [];
  let open = '';
  const prose = fs.readFileSync(file, 'utf8').split('\n').map((text, index) => {
    const [, fence, language] = /^\s*(`{3,}|~{3,})([^`]*)$/.exec(text) ?? [];
    if (!open) {
      if (!fence) return text;
      open = fence;
      blocks.push({ line: index + 1, lines: [] });
    } else if (fence?.startsWith(open) && !language.trim()) {
      open = '';
    }
    blocks[blocks.length - 1].lines.push(text);
    return '';
  });
  if (open) throw new Error(`${file}:${blocks[blocks.length - 1].line}: the code block is not closed`);
  return { blocks, prose };
}

/**
 * @param {string} file
 * @returns {Page}
 */
function readPage(file) {
  const { blocks, prose } = readBlocks(file);
  /** @type {Page} */
  const page = { headings: [], tables: [], blocks, links: [], anchors: new Set() };
  const isRow = (text = '') => text.trimStart().startsWith('|');

  for (const [index, text] of prose.entries()) {
    const line = index + 1;
    const heading = /^(#{1,6}) +(.*?)\s*$/.exec(text);
    if (heading) {
      const anchor = anchorOf(heading[2], page.headings);
      const idAbove = prose[index - 1] === '' ? /^<a id="([^"]+)"><\/a>$/.exec(prose[index - 2] ?? '')?.[1] : undefined;
      page.headings.push({ line, level: heading[1].length, anchor, idAbove });
      page.anchors.add(anchor);
    } else if (isRow(text)) {
      if (!isRow(prose[index - 1])) page.tables.push({ line, cellsPerRow: [] });
      page.tables[page.tables.length - 1].cellsPerRow.push(text.trim().split(/(?<!\\)\|(?!$)/).length - 1);
    }
  }

  const text = prose.join('\n').replace(CODE_SPAN, (span) => span.replace(/./g, ' '));
  for (const [, id] of text.matchAll(/<a id="([^"]+)"/g)) page.anchors.add(id);
  for (const link of text.matchAll(LINK)) {
    page.links.push({ line: text.slice(0, link.index).split('\n').length, target: link[1] ?? link[2] ?? link[3] });
  }
  return page;
}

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
