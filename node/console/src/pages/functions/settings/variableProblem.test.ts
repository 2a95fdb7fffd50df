import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { variableProblem } from './variableProblem';

test('a name of a variable says what is wrong with it', () => {
  const problems = { API_KEY: undefined, '1A': 'form', 'A-B': 'form', '': 'form', TCB_ENV: 'reserved', DB: 'taken' };
  for (const [name, problem] of Object.entries(problems)) expect([name, variableProblem(name, ['DB'])]).toEqual([name, problem]);
});

test('the reserved names are those of the cluster', () => {
  const source = readFileSync(new URL('../../../../../services/functions/src/config.rs', import.meta.url), 'utf8');
  const lists = source.match(/^const RESERVED_\w+: .* = \[[^\]]*\]/gm)?.join() ?? '';
  const names = [...lists.matchAll(/"(\w+)"/g)].map(([, name = '']) => name);
  expect(names.length).toBeGreaterThan(10);
  expect(names.filter((name) => variableProblem(name, []) !== 'reserved')).toEqual([]);
  expect(['WX_APPID', 'WX_APP_SECRET'].filter((name) => variableProblem(name, []))).toEqual([]);
});
