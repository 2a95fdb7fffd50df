// Markdown tables, and the generated sections of a page.
'use strict';

/**
 * @param {string[]} head
 * @param {(string | number)[][]} rows
 */
function table(head, rows) {
  const [first, ...rest] = [head, ...rows].map((cells) => `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|`);
  return [first, `|${'---|'.repeat(head.length)}`, ...rest].join('\n');
}

/** @param {string[]} blocks Empty ones are omitted. */
const paragraphs = (...blocks) => blocks.filter(Boolean).join('\n\n');
/** @param {string[]} lines */
const list = (lines) => lines.map((line) => `* ${line[0].toUpperCase()}${line.slice(1)}`).join('\n');
/** @param {number} value */
const integer = (value) => Math.round(value).toLocaleString('en-US');

/** @param {string} name */
const markers = (name) => [`<!-- benchmark:${name} -->`, `<!-- /benchmark:${name} -->`];
/** @type {(page: string, name: string) => boolean} One marker is enough, so that `replaceSection` reports the missing one. */
const hasSection = (page, name) => markers(name).some((marker) => page.includes(marker));

/**
 * Replaces the text between the markers of a section.
 * @param {string} page
 * @param {string} name
 * @param {string} text
 */
function replaceSection(page, name, text) {
  const [open, close] = markers(name);
  const [start, end] = [page.indexOf(open), page.indexOf(close)];
  if (start < 0 || end < start || page.lastIndexOf(open) !== start) throw new Error(`the page needs one ${open}, followed by ${close}`);
  return paragraphs(page.slice(0, start) + open, text, page.slice(end));
}

module.exports = { hasSection, integer, list, paragraphs, replaceSection, table };
