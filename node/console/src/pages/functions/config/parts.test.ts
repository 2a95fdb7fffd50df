import { expect, test } from 'vitest';
import type { FunctionConfig, TimerTrigger } from '@/api/types';
import { limitsPart, partText, pathPart, triggerPart } from './parts';

const timer = (name: string, cron: string): TimerTrigger => ({
  name,
  cron,
  timeZone: 'UTC',
  missed: 'once',
  message: '',
  nextMs: [Date.now()],
});
const config: FunctionConfig = {
  handler: 'index.main',
  timeoutS: 5,
  memoryMib: 256,
  concurrency: 1,
  timers: [timer('a', '1'), timer('b', '2')],
  changes: [],
  httpPaths: ['/x', '/y'],
  allowedHosts: [],
  repeatable: false,
};

test('a trigger is replaced, renamed, added and removed in its place', () => {
  const part = triggerPart('timers', 'a');
  const names = (value: TimerTrigger | undefined) => part.put(config, value).timers.map((one) => `${one.name}${one.cron}`);
  expect(names(timer('c', '3'))).toEqual(['c3', 'b2']);
  expect(names(undefined)).toEqual(['b2']);
  expect(
    triggerPart('timers', 'new')
      .put(config, timer('new', '4'))
      .timers.map(({ name }) => name),
  ).toEqual(['a', 'b', 'new']);
  expect(part.of(config)?.cron).toBe('1');
});

test('next runs do not count as a change', () => {
  expect(partText(timer('a', '1'))).toBe(partText({ ...timer('a', '1'), nextMs: [] }));
  expect(partText(timer('a', '1'))).not.toBe(partText(timer('a', '2')));
});

test('paths and limits leave the rest alone', () => {
  expect(pathPart('/x').put(config, '/z')).toEqual({ ...config, httpPaths: ['/y', '/z'] });
  expect(pathPart('/x').put(config, undefined).httpPaths).toEqual(['/y']);
  const limits = limitsPart.of(config);
  expect(limitsPart.put(config, limits && { ...limits, timeoutS: 9 })).toEqual({ ...config, timeoutS: 9 });
});
