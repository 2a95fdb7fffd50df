// Writes JSON lines of 300 bytes with unordered ids, the same in every run. Usage: write-rows.js FILE COUNT
'use strict';

const fs = require('node:fs');

const LINE_BYTES = 300;
const BATCH_LINES = 10_000;
const WORDS = 'amber birch cedar delta ember flint grove harbor island jasper lumen meadow ocean prairie quartz river'.split(' ');

let state = 20240607;
/** @param {number} limit */
function random(limit) {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * limit);
}
const word = () => WORDS[random(WORDS.length)];
const hex = (value = random(2 ** 32)) => value.toString(16).padStart(8, '0');

/** @param {number} n */
function line(n) {
  const at = { $date: `2024-06-${String(1 + random(28)).padStart(2, '0')}T00:00:00Z` };
  const _id = hex() + hex() + hex() + hex(n);
  const row = { _id, n, city: word(), score: random(1e6) / 1000, active: random(2) === 1, tags: [word(), word()], at, text: '' };
  const length = LINE_BYTES - 1 - JSON.stringify(row).length;
  while (row.text.length < length) row.text += `${word()} `.slice(0, length - row.text.length);
  return `${JSON.stringify(row)}\n`;
}

const [file, count] = [fs.openSync(process.argv[2], 'w'), Number(process.argv[3])];
for (let first = 0; first < count; first += BATCH_LINES) {
  fs.writeFileSync(file, Array.from({ length: Math.min(BATCH_LINES, count - first) }, (_, n) => line(first + n)).join(''));
}
