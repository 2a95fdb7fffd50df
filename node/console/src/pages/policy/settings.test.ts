import { expect, test } from 'vitest';
import type { Policy } from '@/api/types';
import { readCallers, writeCallers } from './callers';
import { inLargestUnit, invokeRule } from './settings';

const policy = (rules: Record<string, string>): Policy => ({
  preset: 'open',
  settings: Object.entries(rules).map(([name, value]) => ({ name, value, kind: 'rule', presetValue: '', overridden: true })),
});

test('the most specific invoke rule applies', () => {
  const closed = policy({ invoke_default: 'true', invoke_triggered: 'false', 'invoke.own': 'true' });
  expect(invokeRule(closed, 'own', true)?.name).toBe('invoke.own');
  expect(invokeRule(closed, 'other', true)?.name).toBe('invoke_triggered');
  expect(invokeRule(closed, 'other', false)?.name).toBe('invoke_default');
  const open = policy({ invoke_default: 'false', invoke_triggered: 'true' });
  expect(invokeRule(open, 'other', true)?.name).toBe('invoke_default');
});

test.each([
  ['@none', '@none'],
  ['@wechat,pay,users', '@wechat,pay,users'],
  ['@users,@wechat', '@users,@wechat'],
  ['@users,@users:any-event', '@users:any-event'],
])('the callers %s keep their meaning in the form', (stored, saved) => {
  expect(writeCallers(readCallers(stored))).toBe(saved);
});

test.each([
  ['0', '0', 'B'],
  ['1025', '1025', 'B'],
  ['1610612736', '1536', 'MiB'],
  ['1125899906842624', '1024', 'TiB'],
  ['18446744073709551615', '18446744073709551615', 'B'],
])('%s bytes are edited without rounding', (bytes, amount, unit) => {
  expect(inLargestUnit(bytes)).toEqual({ amount, unit });
});
