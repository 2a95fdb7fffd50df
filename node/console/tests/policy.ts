// A policy as a node describes it, with settings of every kind.
import type { Policy } from '../src/api/types.ts';

const SETTINGS = [
  ['sign_in.anonymous', 'switch', 'false'],
  ['sign_in.password', 'switch', 'true'],
  ['sign_in.custom', 'switch', 'true'],
  ['sign_in.wechat', 'switch', 'true'],
  ['sign_in.code', 'switch', 'true'],
  ['sign_up', 'switch', 'false'],
  ['sign_up_by_code', 'switch', 'false'],
  ['unsigned_file_urls', 'switch', 'false'],
  ['triggers', 'switch', 'true'],
  ['invoke_default', 'rule', "auth.loginType != 'ANONYMOUS'"],
  ['invoke_triggered', 'rule', 'false'],
  ['user.file_bytes', 'bytes', '104857600'],
  ['user.calls_per_day', 'count', '20000'],
  ['env.stored_bytes', 'bytes', 'unlimited'],
  ['compatibility', 'release', '0.6'],
] as const;

export function policy(preset: string, overrides: Record<string, string> = {}): Policy {
  const fixed = SETTINGS.map(([name, kind, production]) => {
    const open = kind === 'switch' || kind === 'rule' ? 'true' : 'unlimited';
    const presetValue = preset === 'production' || kind === 'release' ? production : open;
    return { name, kind, value: overrides[name] ?? presetValue, presetValue, overridden: name in overrides };
  });
  const own = Object.entries(overrides)
    .filter(([name]) => /^(invoke|callers)\./.test(name))
    .map(([name, value]) => ({
      name,
      kind: name.startsWith('invoke.') ? 'rule' : 'callers',
      value,
      presetValue: '',
      overridden: true,
    }));
  return { preset, settings: [...fixed, ...own] };
}
