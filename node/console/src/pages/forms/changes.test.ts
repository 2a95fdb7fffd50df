import { expect, test } from 'vitest';
import type { BsonDocument } from '@/api/types';
import { changesOf, type Edit } from './changes';
import type { Kind } from './form';

function change(kind: Kind, row: BsonDocument | undefined, edit?: Edit) {
  const fields = [{ name: 'a', label: '', kind, required: false, choices: [] }];
  const form = { env: 'demo', collection: 'c', title: '', fields, editors: [], canAdd: true, canRemove: true };
  const { values, invalid } = changesOf(form, row, new Map(edit === undefined ? [] : [['a', edit]]), true);
  return invalid.length ? 'invalid' : values.a;
}

test('numbers keep their precision and, where possible, their type', () => {
  expect(change('number', {}, '9007199254740993')).toEqual({ $numberLong: '9007199254740993' });
  expect(change('number', {}, ' ０１２ ')).toEqual({ $numberInt: '12' });
  expect(change('number', { a: { $numberLong: '1' } }, '2')).toEqual({ $numberLong: '2' });
  expect(change('number', { a: { $numberDouble: '1.5' } }, '2')).toEqual({ $numberDouble: '2' });
  expect(change('number', { a: { $numberInt: '1' } }, '2.50')).toEqual({ $numberDouble: '2.5' });
  for (const text of ['9223372036854775808', '1e999', '0x10', '12 yuan']) expect(change('number', {}, text)).toBe('invalid');
});

test('a value that is not edited, or is restored, is not sent', () => {
  expect(change('number', { a: 'free' })).toBeUndefined();
  expect(change('number', { a: 'free' }, '')).toBeUndefined();
  expect(change('date', { a: { $date: { $numberLong: '60123' } } }, '1970-01-01T00:01')).toBeUndefined();
  expect(change('boolean', {})).toBeUndefined();
  expect(change('boolean', undefined)).toBe(false);
});

test('an emptied text stays a text, and other emptied fields are removed', () => {
  expect(change('text', { a: 'tea' }, '')).toBe('');
  expect(change('number', { a: { $numberInt: '1' } }, '')).toBeNull();
  expect(change('number', { a: 'free' }, null)).toBeNull();
});

test('a date is read in the chosen zone', () => {
  expect(change('date', {}, '1970-01-01T00:01')).toEqual({ $date: { $numberLong: '60000' } });
});
