'use strict';
// Reads matrix.txt.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');

/**
 * @typedef {object} Row
 * @property {string} name An entry, and after a comma the case that the row is about.
 * @property {string} entry
 * @property {Record<string, string>} cells By caller, without those that are not asked.
 * @property {string} reason
 */

const lines = fs.readFileSync(path.join(__dirname, 'matrix.txt'), 'utf8').split('\n').filter((line) => line && !line.startsWith('#'));
/** @param {string} line */
const split = (line) => [line.split('  ')[0], ...line.slice(line.indexOf('  ')).trim().split(/ +/)];
const [, ...CALLERS] = split(lines[0]);

/** @type {Row[]} */
const rows = lines.flatMap((line) => {
  const [name, ...words] = split(line);
  if (name.startsWith('==')) {
    assert.deepEqual(words, CALLERS, `the columns of "${name}" differ from those of the first section`);
    return [];
  }
  const cells = words.splice(0, CALLERS.length);
  assert.match(cells.join(''), new RegExp(`^[Y0-]([Y0-]{${CALLERS.length - 1}}|\\.{${CALLERS.length - 1}})$`), `the row "${name}" is malformed`);
  const asked = CALLERS.map((caller, at) => [caller, cells[at]]).filter(([, cell]) => cell !== '.');
  return { name, entry: name.split(',')[0], cells: Object.fromEntries(asked), reason: words.join(' ') };
});

module.exports = { rows };
