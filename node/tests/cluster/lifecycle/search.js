'use strict';
// Runs fresh seeds, given seeds or a printed sequence.
//   --minutes N               starts fresh seeds for N minutes
//   --seed S[,S...]           replays seeds; a change to the generator or the steps changes their sequences
//   --steps FILE              replays the JSON lines that a failure printed
//   --without KIND[,KIND...]  omits these steps, to search past a known fault
//   --shrink-seconds N        time for shortening each failing sequence (180)

const assert = require('node:assert/strict');
const { randomInt } = require('node:crypto');
const fs = require('node:fs');
const { test } = require('node:test');
const { parseArgs } = require('node:util');
const { generate } = require('./generator');
const { verify } = require('./runner');
const { KINDS, possible } = require('./steps');

/** @param {string} text */
function numberOf(text) {
  assert.match(text, /^\d+(\.\d+)?$/, `expected a number, got "${text}"`);
  return Number(text);
}

/** @param {number} minutes */
function* freshSeeds(minutes) {
  const deadline = Date.now() + minutes * 60_000;
  do yield randomInt(2 ** 32);
  while (Date.now() < deadline);
}

test('lifecycle', async (context) => {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string' },
      seed: { type: 'string' },
      steps: { type: 'string' },
      without: { type: 'string' },
      'shrink-seconds': { type: 'string' },
    },
  });
  assert.equal([values.minutes, values.seed, values.steps].filter(Boolean).length, 1, 'pass one of --minutes N, --seed S and --steps FILE');
  const shrinkSeconds = numberOf(values['shrink-seconds'] ?? '180');
  const without = values.without?.split(',') ?? [];
  for (const kind of without) assert.ok(kind in KINDS, `unknown step ${kind}; the steps are ${Object.keys(KINDS).join(', ')}`);

  /** @type {(name: string, steps: import('./steps').Step[]) => Promise<void>} */
  const attempt = (name, steps) => context.test(name, () => verify(possible(steps.filter(({ kind }) => !without.includes(kind))), shrinkSeconds));
  if (values.steps) {
    const steps = fs.readFileSync(values.steps, 'utf8').trim().split('\n').map((line) => JSON.parse(line));
    assert.deepEqual(possible(steps), steps);
    return attempt(values.steps, steps);
  }
  for (const seed of values.seed?.split(',').map(numberOf) ?? freshSeeds(numberOf(values.minutes ?? ''))) await attempt(`seed ${seed}`, generate(seed));
});
