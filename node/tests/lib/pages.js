'use strict';
// Reads Markdown pages and their examples. It understands the syntax that the manual uses: `#` headings, fenced code blocks, and
// tables whose rows begin with `|`.

const fs = require('node:fs');
const path = require('node:path');

/**
 * @typedef {{ line: number, level: number, anchor: string, idAbove: string | undefined }} Heading
 * @typedef {{ line: number, cellsPerRow: number[] }} Table
 * @typedef {{ line: number, lines: string[] }} CodeBlock `lines` begins with the opening fence.
 * @typedef {{ line: number, target: string }} Link
 * @typedef {{ headings: Heading[], tables: Table[], blocks: CodeBlock[], links: Link[], anchors: Set<string> }} Page
 * @typedef {{ kind: string, text: string, file: string | undefined }} Example `file` is named just before the block, as in "`app.js`:".
 */

const DOCS = path.join(__dirname, '../../../docs');
const CODE_SPAN = /(?<![`\\])(`+)(?!`)(?:(?!\n\n)[^])+?(?<!`)\1(?!`)/g;
/** An inline link or image, the definition of a reference link, or an HTML attribute. */
const LINK = /\]\(\s*<?([^\s)>]+)|^\[(?!\^)[^\]\n]+\]: +<?([^\s>]+)|\s(?:href|src)="([^"]+)"/gm;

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
 * Returns the code blocks of a page, or of one section with its subsections.
 * @param {string} place As in a link from `docs/README.md`, such as `guides/files.md#uploading-images-and-other-files`.
 * @returns {Example[]}
 */
function examplesOf(place) {
  const [name, anchor] = place.split('#');
  const file = path.join(DOCS, name);
  const { headings, blocks } = readPage(file);
  const heading = anchor ? headings.find((one) => (one.idAbove ?? one.anchor) === anchor) : headings[0];
  if (!heading) throw new Error(`the manual has no section ${place}`);
  const end = headings.find(({ line, level }) => line > heading.line && level <= heading.level)?.line ?? Infinity;
  const text = fs.readFileSync(file, 'utf8').split('\n');
  return blocks.filter(({ line }) => line > heading.line && line < end).map(({ line, lines }) => ({
    kind: lines[0].replace(/^[\s`~]+/, ''),
    text: lines.slice(1, -1).join('\n'),
    file: /`([^`]+)`[:：]$/.exec(text[line - 3])?.[1],
  }));
}

/** The texts of those blocks. @param {string} place */
const codeOf = (place) => examplesOf(place).map(({ text }) => text);

/**
 * Returns the pattern for output that a page shows. A line of `...` matches any lines. Elsewhere, `...` matches a part of one line.
 * @param {string} shown
 */
function patternOf(shown) {
  const lines = shown.split('\n').map((line) => (line.trim() === '...' ? '(?:[^\\n]*\\n)*' : `${line.split('...').map(RegExp.escape).join('.+')}\\n`));
  return new RegExp(`^${lines.join('')}$`);
}

module.exports = { DOCS, codeOf, examplesOf, patternOf, readBlocks, readPage };
