import type { Page } from '@playwright/test';
import type { Request } from '../../src/api/types.ts';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { database, dataTools, pipeline } from '../dataTools.ts';
import { asOperator, fake } from '../fake.ts';

/** Opens a tab of `todos`; tells of every request to the database. */
async function open(page: Page, path: string, role = 'owner'): Promise<Request[]> {
  const asked: Request[] = [];
  await fake(page, {
    ...dataTools,
    'Data/Execute': (request) => {
      asked.push(request);
      return database(request);
    },
  });
  await asOperator(page, role);
  await page.goto(`demo/data/todos/${path}`);
  return asked;
}

const TABS = ['indexes', `aggregation?${pipeline}`, 'rules', 'watch'];

for (const theme of ['light', 'dark'] as const) {
  test(`the tools are accessible when it is ${theme}`, async ({ page }) => {
    test.slow();
    await prefer(page, { theme });
    for (const tab of TABS) {
      await open(page, tab);
      await expect(page.getByRole('tabpanel').getByRole('status', { name: 'Loading' })).toHaveCount(0);
      await expectAccessible(page);
    }
  });
}

test('the tools fit on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  for (const tab of TABS) {
    await open(page, tab);
    await expect(page.getByRole('tabpanel').getByRole('button').first()).toBeVisible();
    await expectFits(page);
  }
});

test('an index is shown before it is made', async ({ page }) => {
  const asked = await open(page, `indexes?${new URLSearchParams({ fields: '{"done":1,"due":-1}' })}`);
  const dialog = page.getByRole('dialog', { name: 'Suggested index' });
  await expect(dialog.getByRole('combobox', { name: 'Field 2', exact: true })).toHaveValue('due');
  await dialog.getByRole('button', { name: 'Move field 2 up' }).click();
  await dialog.getByRole('checkbox', { name: /^Unique/ }).check();
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(page.getByText('Building index due_-1_done_1')).toBeVisible();
  const fields = [{ path: 'due', descending: true }, { path: 'done' }];
  expect(asked.find(({ createIndex }) => createIndex)?.createIndex).toEqual({
    collection: 'todos',
    name: 'due_-1_done_1',
    fields,
    unique: true,
  });
  await expect(page).not.toHaveURL(/fields=/);
});

test('an automatic index shows its query, use and size, and can be dropped', async ({ page }) => {
  const asked = await open(page, 'indexes');
  const name = 'auto_tags_1_due_-1';
  const row = page.getByRole('row', { name });
  await expect(row).toContainText('Built automatically for find {"tags":"?","<img src=x');
  await expect(row).toContainText(/1\.\d+\sMi?B.*18,204/);
  await expect(page.getByText('This automatic index was dropped')).toContainText('color');
  await row.getByRole('button', { name: /^Drop index/ }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('stays dropped');
  await question.getByRole('textbox').fill(name);
  await question.getByRole('button', { name: 'Drop' }).click();
  await expect.poll(() => asked.find(({ dropIndex }) => dropIndex)?.dropIndex).toEqual({ collection: 'todos', name });
});

test('stages are moved, turned off and kept in the address', async ({ page }) => {
  await open(page, `aggregation?${pipeline}`);
  const stage = (place: number) => page.getByRole('region', { name: `Stage ${place}`, exact: true });
  await expect(stage(1)).toContainText('312 documents');
  await expect(stage(4)).toContainText('This stage is disabled');
  await stage(3).getByRole('button', { name: 'Move up' }).click();
  await expect(stage(2).getByRole('combobox')).toHaveValue('$sort');
  await stage(2).getByRole('button', { name: 'Enabled' }).click();
  await stage(4).getByRole('button', { name: 'Delete' }).click();
  await expect(page).not.toHaveURL(/limit/);
  await expect(page).toHaveURL(/%24sort%22%2C%22%7B\+%5C%22count%5C%22%3A\+-1\+%7D%22%2C1%5D/);
  await page.reload();
  await expect(stage(2)).toContainText('This stage is disabled');
  await expect(stage(4)).toHaveCount(0);
});

test('rules are reviewed before they are in force', async ({ page }) => {
  const asked = await open(page, 'rules');
  await page.getByRole('radio', { name: /^Read all, write own/ }).check();
  await page.getByRole('button', { name: 'Save' }).click();
  const dialog = page.getByRole('dialog', { name: 'Review and save rules' });
  await expect(dialog.locator('.cm-content')).toHaveCount(2);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByText('Rules saved')).toBeVisible();
  expect(asked.find(({ setAccess }) => setAccess)?.setAccess).toEqual({ collection: 'todos', access: { mode: 'READONLY' } });
});

test('a refusal is taken into the playground', async ({ page }) => {
  await open(page, 'rules');
  await page.getByRole('row', { name: /ann/ }).getByRole('button', { name: 'Replay' }).click();
  await expect(page).toHaveURL(/action=delete&login=USERNAME&as=ann/);
  await expect(page.getByText('Denied', { exact: true })).toBeVisible();
  await expect(page.getByText('nothing exists at this path')).toBeVisible();
});

test('a watch shows the result and what has become of it', async ({ page }) => {
  await open(page, 'watch');
  const events = page.getByRole('log', { name: 'Events' });
  await expect(events).toContainText('5 documents match');
  await expect(events.getByText('removed', { exact: true })).toBeVisible();
  const documents = page.getByRole('log', { name: 'Current documents' });
  await expect(documents).toContainText('预约牙医');
  await expect(documents).not.toContainText('Water the plants');
});

test('a viewer sees the rules and may not change them', async ({ page }) => {
  const asked = await open(page, 'rules', 'viewer');
  await expect(page.getByRole('radio', { name: /^Custom rules/ })).toBeDisabled();
  await expect(page.getByRole('button', { name: 'Run test' })).toHaveAttribute('aria-disabled', 'true');
  expect(asked.filter(({ find }) => find)).toEqual([]);
});
