import type { Page } from '@playwright/test';
import { dataTools, pipeline } from '../dataTools.ts';
import type { View } from './index.ts';

const view = (name: string, path: string, prepare?: View['prepare']): View => ({
  name: `data-tools-${name}`,
  path: `{env}/data/todos/${path}`,
  answers: dataTools,
  ...(prepare ? { prepare } : {}),
});

const press = (name: RegExp) => (page: Page) => page.getByRole('button', { name }).first().click();

export const views: View[] = [
  view('indexes', 'indexes'),
  view('new-index', 'indexes', async (page) => {
    await press(/^(New index|新建索引)$/)(page);
    await page.getByRole('checkbox').nth(2).check();
    await page.getByRole('checkbox').nth(3).check();
  }),
  view('text-index', 'indexes', async (page) => {
    await press(/^(New index|新建索引)$/)(page);
    await page.getByRole('dialog').locator('select').first().selectOption('text');
  }),
  view('needed-index', `indexes?${new URLSearchParams({ fields: '{"done":1,"due":-1,"priority":1}' })}`),
  view('drop-automatic-index', 'indexes', press(/auto_tags/)),
  view('drop-index', 'indexes', press(/done_1_due_-1/)),
  view(
    'explain',
    `documents?${new URLSearchParams({ filter: '{ "priority": 2 }', sort: '{ "due": -1 }' })}`,
    press(/^(Explain|执行计划)$/),
  ),
  view('aggregation-empty', 'aggregation'),
  view('aggregation', `aggregation?${pipeline}`),
  view('aggregation-cost', `aggregation?${pipeline}`, async (page) => {
    await page.getByRole('radio', { name: /^(Cost|开销)$/ }).press('Space');
    await press(/^(Run|运行)$/)(page);
    await page.getByRole('button', { name: /^(Run|运行)$/ }).scrollIntoViewIfNeeded();
    await page.mouse.wheel(0, 2000);
  }),
  view('aggregation-code', `aggregation?${pipeline}`, press(/^(Export code|导出代码)$/)),
  view('rules', 'rules'),
  view('rules-mistake', 'rules', async (page) => {
    await page.getByRole('textbox').first().fill('doc._openid = auth.openid');
    await page.getByRole('alert').scrollIntoViewIfNeeded();
  }),
  view('playground', 'rules?as=ann&action=update', async (page) => {
    await press(/^(Run test|测试)$/)(page);
    await page
      .getByRole('status')
      .getByText(/^(Denied|拒绝)$/)
      .scrollIntoViewIfNeeded();
  }),
  view('rules-review', 'rules', async (page) => {
    await page.getByRole('radio').nth(1).check();
    await press(/^(Save|保存)$/)(page);
  }),
  view('watch', 'watch', async (page) => {
    await page.getByRole('log').last().locator('time').first().waitFor();
  }),
];
