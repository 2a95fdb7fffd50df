import type { Page } from '@playwright/test';
import type { Request, Response } from '../../src/api/types.ts';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { documentAnswers, HOSTILE, todo } from '../documents.ts';
import { replaceText } from '../editor.ts';
import { asOperator, fake } from '../fake.ts';
import { scrollThrough } from '../work.ts';

/** Opens the data page; tells of every request to the database. */
async function open(
  page: Page,
  path = 'todos',
  override: (request: Request) => Partial<Response> | undefined = () => undefined,
): Promise<Request[]> {
  const asked: Request[] = [];
  await fake(
    page,
    documentAnswers((request) => {
      asked.push(request);
      return override(request);
    }),
  );
  await asOperator(page);
  await page.goto(`demo/data/${path}`);
  return asked;
}

const grid = (page: Page) => page.getByRole('grid', { name: 'Documents' });
const cell = (page: Page, text: string) => grid(page).getByRole('gridcell', { name: text, exact: true }).first();

for (const theme of ['light', 'dark'] as const) {
  test(`documents are accessible when it is ${theme}`, async ({ page }) => {
    await prefer(page, { theme });
    await open(page, 'todos/documents/00000003');
    await expect(cell(page, 'Call the bank')).toBeVisible();
    await expect(page.getByRole('complementary', { name: '00000003' })).toContainText('address');
    await page.getByRole('button', { name: 'Filter builder' }).click();
    await expectAccessible(page);
  });
}

test('documents fit on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await open(page);
  await expect(grid(page)).toBeVisible();
  await expectFits(page);
  await page.getByRole('button', { name: 'Filter builder' }).click();
  await expectFits(page);
});

test('a million documents scroll @speed', async ({ page }) => {
  const asked = await open(page);
  await expect(cell(page, 'Call the bank')).toBeVisible();
  await scrollThrough(page, '[role=grid]');
  await expect(grid(page).locator('[aria-busy]')).toHaveCount(0);

  await grid(page).focus();
  await page.keyboard.press('Control+End');
  await page.keyboard.press('Home');
  await expect(cell(page, String(todo(999_999)._id))).toBeVisible();
  expect(asked.at(-1)?.find).toMatchObject({ sort: { _id: -1 }, skip: 0 });
});

test('the builder and the text say the same', async ({ page }) => {
  const asked = await open(page);
  const text = page.getByRole('searchbox', { name: 'Filter' });
  await page.getByRole('button', { name: 'Filter builder' }).click();
  await page.getByRole('combobox', { name: 'Field' }).fill('priority');
  await page.getByRole('option', { name: /^priority/ }).click();
  await page.getByRole('combobox', { name: 'Operator' }).selectOption('at least');
  await page.getByRole('textbox', { name: 'Value' }).fill('3');
  await expect(text).toHaveValue('{ "priority": { "$gte": 3 } }');
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/filter=/);
  await expect
    .poll(() => asked.at(-1)?.find?.filter ?? asked.at(-1)?.count?.filter)
    .toEqual({
      priority: { $gte: { $numberInt: '3' } },
    });

  await text.fill("{ done: false, title: 'x' }");
  await expect(page.getByRole('combobox', { name: 'Field' })).toHaveCount(2);
  await expect(page.getByRole('textbox', { name: 'Value' })).toHaveValue('x');
  await text.fill('{ "tags": { "$elemMatch": { "a": 1 } } }');
  await expect(page.getByRole('note')).toContainText('tags: { "$elemMatch": { "a": 1 } }');
});

test('a cell that somebody else has changed is compared', async ({ page }) => {
  const { _id } = todo(2);
  const theirs = { ...todo(2), title: 'Call them now' };
  let isTheirs = true;
  const asked = await open(page, 'todos', ({ update, find }) => {
    if (find?.filter?._id === _id) return { found: { documents: [theirs], next: '' } };
    if (!update || !isTheirs) return undefined;
    isTheirs = false;
    return { updated: { matched: 0, modified: 0 } };
  });
  await cell(page, 'Call the bank').dblclick();
  await page.getByRole('textbox', { name: 'title' }).fill('Call the bank again');
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog', { name: 'Edit conflict' });
  await expect(dialog).toContainText('Call them now');
  await expect(dialog).toContainText('Call the bank again');
  await dialog.getByRole('button', { name: 'Overwrite' }).click();
  await expect(dialog).toHaveCount(0);
  await expect(cell(page, 'Call the bank again')).toBeVisible();
  const updates = asked.flatMap(({ update }) => update?.filter ?? []);
  expect(updates).toEqual([
    { _id, title: { $eq: 'Call the bank' } },
    { _id, title: { $eq: 'Call them now' } },
  ]);
});

test('text of documents is text', async ({ page }) => {
  await open(page, 'todos/documents/00000003');
  await expect(page.getByRole('complementary', { name: '00000003' }).getByText('<img src=x onerror=alert(1)>')).toBeVisible();
  await expect(grid(page).locator('[data-point="U+202E"]').first()).toBeVisible();
  await expect(page.locator('img[src]')).toHaveCount(0);
  await page.goto('demo/data');
  await page.getByRole('link', { name: HOSTILE.slice(0, 20) }).click();
  await expect(page.getByText('No documents yet')).toBeVisible();
});

test('a viewer sees collections and no documents', async ({ page }) => {
  await fake(page, documentAnswers());
  await asOperator(page, 'viewer');
  await page.goto('demo/data');
  await expect(page.getByRole('button', { name: 'New collection' })).toHaveAttribute('aria-disabled', 'true');
  await page.goto('demo/data/todos/documents');
  await expect(page.getByText('You do not have permission to read documents, files and logs.')).toBeVisible();
});

test('a bulk update asks about triggers, and says how far it came', async ({ page }) => {
  const choices: unknown[] = [];
  page.on('request', (request) => request.postData()?.includes('"multi"') && choices.push(request.headers()['yunbase-triggers']));
  const cause = { kind: 'nothing_written', parameters: { cause: 'the price is a string' } };
  const failure = {
    code: 'INVALID_PARAM',
    message: 'nothing was written',
    requestId: '',
    retry: 'NEVER',
    hint: '',
    cause,
  } as const;
  let parts = 0;
  await fake(page, {
    ...documentAnswers(({ count, find, update }) => {
      if (count) return { counted: { count: 2000 } };
      if (find?.projection)
        return { found: { documents: Array.from({ length: 2000 }, (_, at) => ({ _id: `d${at}` })), next: '' } };
      return update && (parts++ ? { failure } : { updated: { matched: 1000, modified: 1000 } });
    }),
    'Bulk/CheckWrite': () => ({ matched: 2000, modified: 2000, triggers: [{ function: 'notify', name: 'paid', runs: 51 }] }),
  });
  await asOperator(page);
  await page.goto('demo/data/todos');
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  await page.getByRole('button', { name: 'Update', exact: true }).click();
  const dialog = page.getByRole('dialog');
  const apply = dialog.getByRole('button', { name: 'Update documents' });
  await replaceText(dialog.getByRole('textbox'), '{ $mul: { price: 100 } }');
  await apply.click();
  await expect(dialog).toContainText('would run 51 times');
  await expect(apply).toHaveAttribute('aria-disabled', 'true');
  await dialog.getByRole('radio', { name: 'Skip triggers' }).check();
  await apply.click();
  await expect(page.getByText('The task stopped after changing 1,000 documents.')).toBeVisible();
  await expect(page.getByText('the price is a string')).toBeVisible();
  expect(choices.filter(Boolean)).toEqual(['skip', 'skip']);
});

test('a bulk action on more documents than can be listed is refused', async ({ page }) => {
  const asked = await open(page);
  await expect(page.getByText('1,000,000 documents')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  for (const name of ['Update', 'Delete']) {
    await page.getByRole('button', { name, exact: true }).click();
    await expect(page.getByRole('dialog', { name: 'Too many documents' })).toContainText('Narrow the filter');
    await page.keyboard.press('Escape');
  }
  expect(asked.filter(({ update, remove }) => update ?? remove)).toEqual([]);
});

test('the bar shows the filter in force, and an invalid row is refused', async ({ page }) => {
  await open(page);
  const text = page.getByRole('searchbox', { name: 'Filter' });
  await text.fill('priority > 3');
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/filter=/);
  await text.fill('');
  await expect(page).not.toHaveURL(/filter=/);
  await expect(text).toHaveValue('');

  await page.getByRole('button', { name: 'Filter builder' }).click();
  await text.fill('{ done: false, priority: 3 }');
  await page.getByRole('textbox', { name: 'Value' }).fill('many');
  await page.keyboard.press('Enter');
  await expect(page.getByText('Complete or remove condition 2.').first()).toBeVisible();
  await expect(page).not.toHaveURL(/filter=/);
});

test('a field is removed only after a question', async ({ page }) => {
  const asked = await open(page, `todos/documents/${todo(2)._id}`);
  await page.getByRole('complementary').getByText('title', { exact: true }).hover();
  await page.getByRole('button', { name: 'Remove title' }).click();
  const question = page.getByRole('dialog', { name: 'Remove title' });
  await expect(question).toContainText('Call the bank');
  expect(asked.some(({ update }) => update)).toBe(false);
  await question.getByRole('button', { name: 'Remove', exact: true }).click();
  await expect.poll(() => asked.find(({ update }) => update)?.update?.update).toEqual({ $unset: { title: '' } });
});
