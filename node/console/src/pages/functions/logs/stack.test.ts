import { expect, test } from 'vitest';
import type { FunctionLogEntry } from '@/api/types';
import { fileOf, frameOf, thrownAt } from './stack';

const failed = (message: string, text: string) =>
  ({ outcome: 'FUNCTIONS_EXECUTE_FAIL', message, lines: [{ level: 'error', text }] }) as FunctionLogEntry;

test.each([
  ['    at exports.main (/var/user/index.js:3:9)', { file: 'index.js', line: 3 }],
  ['    at async file:///var/user/lib/a.mjs:12:1 {', { file: 'lib/a.mjs', line: 12 }],
  ['    at /data/packages/7/index.js:4:2', { file: '/data/packages/7/index.js', line: 4 }],
  ['    at get (/var/user/node_modules/sdk/index.js:1:1)', undefined],
  ['Error: see /var/user/index.js:3:9', undefined],
])('%s', (text, frame) => expect(frameOf(text)).toEqual(frame));

test('the innermost frame is first in Node.js and last in Python', () => {
  expect(thrownAt(failed('x', 'Error: x\n    at f (/var/user/a.js:1:1)\n    at /var/user/b.js:2:1'))?.file).toBe('a.js');
  const traceback = 'Traceback:\n  File "/var/user/b.py", line 2\n  File "/var/user/a.py", line 1\nValueError: x';
  expect(thrownAt(failed('x', traceback))?.file).toBe('a.py');
});

test('an error that was only printed is not the cause of a timeout', () => {
  expect(thrownAt(failed('timed out', 'Error: x\n    at f (/var/user/a.js:1:1)'))).toBeUndefined();
});

test('an absolute path finds the file with the longest match', () => {
  const files = [{ path: 'index.js' }, { path: 'lib/index.js' }];
  expect(fileOf(files, '/data/7/lib/index.js')).toBe(files[1]);
  expect(fileOf(files, 'other/index.js')).toBeUndefined();
});
