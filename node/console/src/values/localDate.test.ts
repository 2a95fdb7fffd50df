import { afterEach, expect, test, vi } from 'vitest';
import { localText } from './localDate';
import { parseScalar } from './parse';

const date = (text: string) => ({ type: 'date', text }) as const;

afterEach(() => vi.unstubAllEnvs());

test("a date is shown and typed in the reader's zone", () => {
  vi.stubEnv('TZ', 'Asia/Shanghai');
  const midnight = date('2026-12-19T16:00:00.000Z');
  expect(localText(midnight, false)).toBe('2026-12-20 00:00:00+08:00');
  expect(localText(midnight, true)).toBe('2026-12-19 16:00:00+00:00');
  expect(parseScalar('date', '2026-12-20')).toEqual(midnight);
  expect(parseScalar('date', '2026-12-19 16:00', true)).toEqual(midnight);
});

test.each(['Asia/Shanghai', 'America/St_Johns', 'Europe/London'])('what is shown in %s reads back as the same date', (zone) => {
  vi.stubEnv('TZ', zone);
  // In London, the first two are both 01:30.
  const texts = ['2026-10-25T00:30:00.000Z', '2026-10-25T01:30:00.001Z', '1900-01-01T00:00:00.000Z', '9999-12-31T23:59:59.999Z'];
  for (const value of [...texts, '9223372036854775807'].map(date))
    expect(parseScalar('date', localText(value, false))).toEqual(value);
});
