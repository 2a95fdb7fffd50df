import { expect, test } from 'vitest';
import { intervalOf, secondsOf } from './interval';

test.each([
  [604_800, '7', 'days'],
  [129_600, '36', 'hours'],
  [60, '1', 'minutes'],
  [90, '90', 'seconds'],
] as const)('%d seconds are edited without rounding', (seconds, amount, unit) => {
  expect(intervalOf(seconds)).toEqual({ amount, unit });
  expect(secondsOf({ amount, unit })).toBe(seconds);
});

test.each(['', '0', '-1', '1.5', '1e3', '50000'])('"%s" days are refused', (amount) => {
  expect(secondsOf({ amount, unit: 'days' })).toBeUndefined();
});
