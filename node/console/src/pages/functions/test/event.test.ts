import { expect, test } from 'vitest';
import { readEvent } from './event';

test('an event is JSON, also when it is written as code', () => {
  expect(readEvent(' ')).toEqual({});
  expect(readEvent('{"$date": 5}')).toEqual({ $date: 5 });
  const at = '1970-01-01T00:00:00.000Z';
  expect(readEvent("{ a: [1.5, 'x', null, true,], at: new Date(0) }")).toEqual({ a: [1.5, 'x', null, true], at });
  expect(() => readEvent('{ a: /x/ }')).toThrow('type');
});
