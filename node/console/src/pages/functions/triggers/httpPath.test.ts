import { expect, test } from 'vitest';
import { isHttpPath, prefixOf } from './httpPath';

test('a star is allowed only as the whole last segment', () => {
  expect(['/', '/*', '/api', '/api/*', '/a/b.c/*'].filter((path) => !isHttpPath(path))).toEqual([]);
  expect(['', '*', '/api*', '/*/a', '/api/**', '/api/*/*', '//*', '/../*'].filter(isHttpPath)).toEqual([]);
});

test('the star is not part of the address', () => {
  expect(['/api/*', '/api', '/*', '/'].map(prefixOf)).toEqual(['/api', '/api', '/', '/']);
});
