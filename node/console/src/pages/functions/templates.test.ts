import { expect, test } from 'vitest';
import { TEMPLATES, templateFiles } from './templates';

const isComment = (line: string) => /^ *\/\/ /.test(line) && !line.includes('// wx.cloud.');

test.each(TEMPLATES)('the Chinese %s template has the same code and only Chinese comments', (template) => {
  const lines = (language: string) =>
    (templateFiles(template, 'f', language).find(({ path }) => path === 'index.js')?.text ?? '').split('\n');
  const code = (language: string) => lines(language).map((line) => (isComment(line) ? '//' : line));
  expect(code('zh')).toEqual(code('en'));
  expect(lines('zh').filter((line) => isComment(line) && !/\p{Script=Han}/u.test(line))).toEqual([]);
});
