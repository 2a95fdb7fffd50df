import { expect, test } from 'vitest';
import type { UndoConflict, UndoResponse } from '@/api/types';
import { decode } from '@/values/value';
import { changedFields } from './changedFields';
import { joinOrigin, splitOrigin } from './origins';
import { addPart, CONFLICTS_SHOWN, conflictCount, examined, NO_PARTS, runsTriggers, written } from './undo/tally';

const part = (some: Partial<UndoResponse>): UndoResponse => ({ ...NO_PARTS, operation: '', ...some });
const conflict = (field: string, values: UndoConflict['values']): UndoConflict => ({
  document: { _id: 'a' },
  reason: 'changed',
  field,
  values,
});

test('an update is listed by the paths of its fields, and an array as one value', () => {
  const before = decode({ size: { w: 1, gone: true }, tags: ['a'], box: { a: 1 } });
  const after = decode({ size: { w: 2 }, tags: ['a', 'b'], box: null, added: {} });
  expect(changedFields(before, after)).toEqual([
    { path: 'size.w', before: decode(1), after: decode(2) },
    { path: 'size.gone', before: decode(true), after: undefined },
    { path: 'tags', before: decode(['a']), after: decode(['a', 'b']) },
    { path: 'box', before: decode({ a: 1 }), after: decode(null) },
    { path: 'added', before: undefined, after: decode({}) },
  ]);
});

test('the name of an origin keeps its colons', () => {
  expect(splitOrigin(joinOrigin('user', 'wx:1'))).toEqual({ kind: 'user', name: 'wx:1' });
  expect(splitOrigin(joinOrigin('ttl', ''))).toEqual({ kind: 'ttl', name: '' });
});

test('parts add up, and conflicts are counted beyond those that are kept', () => {
  const many = Array.from({ length: CONFLICTS_SHOWN }, () => conflict('title', {}));
  const triggers = (runs: number) => [
    { function: 'wallet', name: 'paid', runs },
    { function: 'mail', name: 'paid', runs: 0 },
  ];
  const first = addPart(
    NO_PARTS,
    part({ reverted: 2, kept: 1, conflicts: many, triggers: triggers(0), otherCollections: ['c'] }),
  );
  const duplicate = { ...conflict('', {}), reason: 'duplicate' };
  const sum = addPart(first, part({ restored: 3, removed: 4, unchanged: 5, conflicts: [duplicate], triggers: triggers(7) }));
  expect([written(sum), conflictCount(sum), examined(sum)]).toEqual([9, CONFLICTS_SHOWN + 1, CONFLICTS_SHOWN + 16]);
  expect(sum).toMatchObject({ conflicts: many, triggers: triggers(7), otherCollections: ['c'] });
  expect([runsTriggers(first), runsTriggers(sum)]).toEqual([false, true]);
});

test('a counter is offered only for a field whose three values are numbers', () => {
  const conflicts = [
    conflict('stock', { before: { $numberInt: '50' }, written: { $numberDouble: '999.0' }, current: { $numberLong: '997' } }),
    conflict('added', { written: 1, current: 2 }),
    conflict('text', { before: '1', written: 2, current: 3 }),
    conflict('long', undefined),
  ];
  expect(addPart(NO_PARTS, part({ conflicts })).numericFields).toEqual(['stock']);
});
