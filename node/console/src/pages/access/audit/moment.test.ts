import { expect, test } from 'vitest';
import { fromField, toField } from './moment';

test('a moment comes back as it went into the field', () => {
  const ms = Date.UTC(2026, 0, 31, 12, 5);
  expect(toField(ms, true)).toBe('2026-01-31T12:05');
  expect(toField(ms + 7_900, true, 'second')).toBe('2026-01-31T12:05:07');
  for (const isUtc of [true, false]) expect(fromField(toField(ms, isUtc), isUtc)).toBe(ms);
  expect(fromField('', false)).toBeUndefined();
});
