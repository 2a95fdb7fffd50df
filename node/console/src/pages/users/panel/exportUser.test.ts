import { expect, test } from 'vitest';
import { entryName } from './exportUser';

test('no path leads out of the archive', () => {
  const paths = ['头像/a b.png', '../../x', 'a//b', '..\\x', 'C:x', '%..'];
  expect(paths.map(entryName)).toEqual([
    'files/头像/a b.png',
    'files/%../%../x',
    'files/a/%/b',
    'files/..%5Cx',
    'files/C%3Ax',
    'files/%25..',
  ]);
});
