import type { Page } from '@playwright/test';
import { history } from '../history.ts';
import type { View } from './index.ts';

const view = (name: string, path: string, prepare?: View['prepare']): View => ({
  name: `history-${name}`,
  path: `{env}/data/todos/${path}`,
  answers: history,
  ...(prepare ? { prepare } : {}),
});

async function preview(page: Page): Promise<void> {
  await page.getByRole('row', { name: /1,200/ }).getByRole('button').click();
  await page.getByRole('dialog').getByRole('table').waitFor();
}

export const views: View[] = [
  view('operations', 'history'),
  view('no-match', 'history?origin=function:pay&field=price'),
  view('document', 'documents/00000003', async (page) => {
    await page.getByRole('radio', { name: /^(History|历史)$/ }).check();
    await page.getByRole('button', { name: /^(Show earlier changes|显示更早的更改)$/ }).click();
  }),
  view('period', 'history?origin=function:order', (page) =>
    page.getByRole('button', { name: /^(Undo a period|按时间段撤销)/ }).click(),
  ),
  view('preview', 'history', preview),
  view('result', 'history', async (page) => {
    await preview(page);
    await page.getByRole('radio', { name: /^(Skip triggers|跳过触发器)$/ }).check();
    await page.getByRole('button', { name: /1,198/ }).click();
    await page.getByRole('button', { name: /^(Resolve conflicts|处理冲突)$/ }).waitFor();
  }),
];
