import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import words from '@/i18n/en/doctor.json';
import production from './production.json';

const SOURCE = new URL('../../../../', import.meta.url);

test('every check that the server names has a text', () => {
  const checks = globSync(['{.,functions}/src/**/*.rs', '{commands,common,protocols,services}/*/src/**/*.rs'], { cwd: SOURCE })
    .filter((file) => !/(_test|tests)\.rs$/.test(file))
    .flatMap((file) => [...readFileSync(new URL(file, SOURCE), 'utf8').matchAll(/(?:Issue|Lack)::new\(\s*"(\w+)"/g)])
    .map(([, check = '']) => check);
  expect(checks.length).toBeGreaterThan(20);
  expect([...checks, ...production].filter((check) => !Object.hasOwn(words.checks, check))).toEqual([]);
});
