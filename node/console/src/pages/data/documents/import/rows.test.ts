import { expect, test } from 'vitest';
import { decode } from '@/values/value';
import { type Row, writeOf } from './rows';

test('a preview shows the update of an edited row, and not its outdated cells', () => {
  const row: Row = { number: 1, text: '', document: decode({ _id: 'a', name: 'green', stock: 'exported' }) };
  const update = { $set: { name: 'green' } };
  expect(writeOf(row)).toEqual(row.document);
  expect(writeOf({ ...row, change: { filter: {}, update, replace: false } })).toEqual(decode({ _id: 'a', ...update }));
  expect(writeOf({ ...row, change: 'unchanged' })).toBeUndefined();
});
