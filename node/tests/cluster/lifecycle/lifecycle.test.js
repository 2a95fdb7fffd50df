'use strict';
// The seeds that every test run replays. search.js runs others.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { generate } = require('./generator');
const { verify } = require('./runner');
const { shrink } = require('./shrinker');
const { KINDS, possible } = require('./steps');

const SHRINK_SECONDS = 30;
/** Release 0.2.0 failed at the end of each `reaches`. After a change to the generator, choose seeds that still reach it. */
const SEEDS = [
  { seed: 793, name: 'a new environment does not get the rules of a purged one', reaches: /purgeEnv createEnv createEnv .* signInAnonymously/ },
  { seed: 1902, name: 'the backup follows a disk rollback', reaches: /awaitSchedule rollBackDisk write awaitSchedule restoreCopy/ },
  { seed: 968, name: 'a restore does not bring back revoked credentials', reaches: /backUp deleteTicketKey disableUser restoreInPlace .* purgeEnv .* restoreCopy/ },
];
/** The kinds of each sequence's steps, with the arguments that differ from `ARGUMENTS`. Ids count from 1. */
const SEQUENCES = {
  'an undeleted environment has its documents and sessions': ['createEnv', 'createCollection', 'signInAnonymously', 'write', 'deleteEnv', 'undoDelete'],
  'a prune keeps the backup that reaches furthest, although that of a clone began later': ['createEnv', 'setSchedule', 'runClone', 'prune'],
  'a restore has the writes from during and after a wrong clock': [
    'createEnv', 'createCollection', 'setSchedule', 'awaitSchedule', 'writeWithWrongClock', 'write', 'awaitSchedule', 'restoreCopy', { kind: 'restoreInPlace', moment: 7 },
  ],
  'payments, forms and an erasure outlast a restore, and the function does not': [
    'createEnv', 'createCollection', 'signInAnonymously', 'writeAsUser', 'deployFunction', 'setForm', 'backUp',
    'deployFunction', 'takePayment', 'removeForm', 'renameCollection', 'eraseUser', 'deleteFunction', 'restoreCopy', 'restoreInPlace',
  ],
  'a restore of the timeline that a disk rollback has lost brings back its payments': [
    'createEnv', 'deployFunction', 'takePayment', 'saveDisk', 'takePayment', 'backUp', 'rollBackDisk', 'takePayment', 'restoreInPlace',
  ],
};
const ARGUMENTS = { env: 'shop', collection: 'pay', to: 'notes', document: 'a', file: 'a.txt', token: 3 };
const stepsOf = (sequence) => sequence.map((one, at) => {
  const step = { ...ARGUMENTS, ...(one === 'restoreCopy' && { target: 'copy' }), ...(one.kind ? one : { kind: one }) };
  return { id: at + 1, kind: step.kind, ...Object.fromEntries(KINDS[step.kind].takes.map((name) => [name, step[name]])) };
});
const kindsOf = (steps) => steps.map(({ kind }) => kind);

test('the seeds reach their situations, and every kind of step', () => {
  for (const { seed, reaches } of SEEDS) assert.match(kindsOf(generate(seed)).join(' '), reaches);
  const sequences = Object.values(SEQUENCES).map(stepsOf);
  assert.deepEqual(sequences.map(possible), sequences);
  assert.deepEqual(new Set([...SEEDS.map(({ seed }) => generate(seed)), ...sequences].flatMap(kindsOf)), new Set(Object.keys(KINDS)));
});

test('a sequence shrinks to the failing step and those that it needs', async () => {
  const failAtPurge = async (steps) => {
    const length = kindsOf(steps).indexOf('purgeEnv') + 1;
    return length > 0 ? { steps: steps.slice(0, length), check: 'purge' } : undefined;
  };
  const { steps } = await shrink(await failAtPurge(generate(SEEDS[0].seed)), failAtPurge, Infinity);
  assert.deepEqual(kindsOf(steps), ['createEnv', 'deleteEnv', 'purgeEnv']);
});

for (const { seed, name } of SEEDS) test(`seed ${seed}: ${name}`, () => verify(generate(seed), SHRINK_SECONDS));

for (const [name, sequence] of Object.entries(SEQUENCES)) test(name, () => verify(stepsOf(sequence), 0));
