import { expect, test } from 'vitest';
import type { FunctionConfig } from '@/api/types';
import { firstPreset, PRESETS, presetEvent } from './presets';

const config = {
  timers: [{ name: 'hourly', message: 'go' }],
  changes: [{ name: 'paid', collection: 'orders', kinds: ['insert'] }],
  httpPaths: ['/pay'],
} as unknown as FunctionConfig;

test('events name what calls the function', () => {
  const place = { env: 'demo', name: 'pay', nowMs: Date.UTC(2026, 0, 2, 3, 4, 5, 678) };
  const [, http, timer, change] = PRESETS.map((preset) => presetEvent(preset, { ...place, config }));
  expect(http).toMatchObject({ path: '/pay', requestContext: { envId: 'demo' } });
  expect(timer).toEqual({ Type: 'Timer', TriggerName: 'hourly', Time: '2026-01-02T03:04:05Z', Message: 'go' });
  expect(change).toMatchObject({ TriggerName: 'paid', Collection: 'orders', Operation: 'insert' });
  expect(presetEvent('http', { ...place, config: undefined })).toMatchObject({ path: '/pay' });
});

test('the first event is of the kind that calls the function', () => {
  const none = { ...config, timers: [], changes: [], httpPaths: [] };
  const { timers, changes, httpPaths } = config;
  const configs = [undefined, none, { ...none, httpPaths }, { ...none, timers }, { ...none, changes }];
  expect(configs.map(firstPreset)).toEqual(['call', 'call', 'http', 'timer', 'change']);
});

test('a path that ends in a star gives a relative event.path', () => {
  const place = { env: 'demo', name: 'api', nowMs: 0, config: { ...config, httpPaths: ['/api/*'] } };
  expect(presetEvent('http', place)).toMatchObject({ path: '/' });
});
