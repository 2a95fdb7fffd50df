'use strict';
// The figures of docs/reference/limits.md and of its translation are those of the code.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { currentPages, readFile } = require('./figures');

/** The lines that a rewrite would change, as they would become. */
function changedLines(read = readFile) {
  return currentPages(read).flatMap(({ page, text }) => {
    const lines = read(page).split('\n');
    return text.split('\n').filter((line, index) => line !== lines[index]);
  });
}

/** Reads the repository as if one file were edited. */
const edited = (name, pattern, replacement) => (file) => (file === name ? readFile(file).replace(pattern, replacement) : readFile(file));
const withDocumentSize = (definition) => edited('node/docdb/core/src/limits.rs', /const DOCUMENT_BYTES_MAX.*/, definition);

test('the pages have the figures of the code', () => {
  const lines = changedLines();
  assert.equal(lines.length, 0, `run \`node node/tests/repo/limits/figures.js\`, which writes:\n${lines.join('\n')}`);
});

test('a changed constant changes its figure in both languages', () => {
  const [english, chinese] = changedLines(withDocumentSize('const DOCUMENT_BYTES_MAX: usize = (2 << 30) + 512 * 1_024;'));
  assert.match(english, /^\| Document \| 2,048\.5 MiB, /);
  assert.match(chinese, /^\| 文档 \| 2,048\.5 MiB，/);
});

test('a renamed constant, a value that its unit would round, and a figure without a source are refused', () => {
  assert.throws(() => currentPages(withDocumentSize('const SIZE: usize = 1;')), /correct "Document".*DOCUMENT_BYTES_MAX has 0 definitions/);
  assert.throws(() => currentPages(withDocumentSize('const DOCUMENT_BYTES_MAX: usize = 1000;')), /1000 needs a smaller unit than MiB/);
  assert.throws(() => currentPages(edited('docs/reference/limits.md', '| Document | ', '$&7 fields; ')), /must have \d+ sources for this.*7 fields/);
});
