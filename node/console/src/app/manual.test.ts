import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ERROR_SECTIONS, GUIDES } from './manual';

const read = (name: string) => readFileSync(new URL(`../../../../docs/${name}.md`, import.meta.url), 'utf8');

test('each page links to a page that the manual has', () => {
  for (const name of Object.values(GUIDES)) expect(read(name)).toMatch(/^# /);
});

test('each error links to a section that names it', () => {
  const sections = read('reference/errors').split('\n## ');
  for (const [anchor, reasons] of Object.entries(ERROR_SECTIONS)) {
    const section = sections.find((text) => text.startsWith(`${anchor}\n`));
    for (const reason of reasons) expect(section, anchor).toContain(`\`${reason}\``);
  }
});
