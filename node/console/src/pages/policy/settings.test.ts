import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Policy } from '@/api/types';
import { readCallers, writeCallers } from './callers';
import { inLargestUnit, invokeRule, RELEASE_DEFAULTS, RELEASES, releaseBehind } from './settings';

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

test("the values of compatibility and their defaults are the node's", () => {
  const source = readFileSync(new URL('../../../../common/base/src/policy.rs', import.meta.url), 'utf8');
  const releases = [...source.matchAll(/Self::(?:Unset|V\w+) => "(.+)"/g)].map(([, value]) => value);
  expect(releases.reverse()).toEqual(RELEASES);
  const defaults = [...source.matchAll(/\(\s*Compatibility::(V\w+),\s*names::(\w+)/g)].map(([, since, name]) => [since, name]);
  expect(defaults).toEqual(RELEASE_DEFAULTS.map((name) => ['V0_5', name.replace('.', '_').toUpperCase()]));
  expect(releaseBehind(policy({ compatibility: '0.6' }), 'auto_indexes')).toBe('0.6');
  expect(releaseBehind(policy({ compatibility: '0.6' }), 'sign_up')).toBeUndefined();
  expect(releaseBehind(policy({ compatibility: 'none' }), 'auto_indexes')).toBeUndefined();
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
