import { expect, test } from 'vitest';
import { indexName, readFields } from './indexFields';

test('fields travel in an address', () => {
  const fields = [{ path: 'b' }, { path: '1', descending: true }, { path: 'place', geo: true }];
  expect(readFields('{"b":1,"1":-1,"place":"2dsphere"}')).toEqual(fields);
  expect(indexName(fields)).toBe('b_1_1_-1_place_2dsphere');
  for (const text of ['', '{', '[]', '{}', '5']) expect(readFields(text)).toBeUndefined();
});
