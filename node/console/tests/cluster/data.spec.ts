import { readFile } from 'node:fs/promises';
import type { Download, Page } from '@playwright/test';
import type { BsonDocument } from '../../src/api/types.ts';
import { addOperator, apiOf, type Call, newName } from '../api.ts';
import { expect, expectAccessible, prefer, signIn, test } from '../console.ts';
import { write } from '../editor.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb';
const int = (value: number) => ({ $numberInt: String(value) });

/** A new collection with these documents. */
async function collectionOf(call: Call, documents: BsonDocument[]): Promise<string> {
  const collection = newName('c');
  await call('Data/Execute', { env, createCollection: { collection } });
  if (documents.length) await call('Data/Execute', { env, insert: { collection, documents } });
  return collection;
}

async function find(call: Call, collection: string, filter: BsonDocument = {}): Promise<BsonDocument[]> {
  const { found, failure } = await call('Data/Execute', { env, find: { collection, filter } });
  if (failure) throw new Error(failure.message);
  return found?.documents ?? [];
}

const tasks = (count: number): BsonDocument[] =>
  Array.from({ length: count }, (_, at) => ({
    _id: `t${String(at).padStart(4, '0')}`,
    title: `Task ${at}`,
    n: int(at),
    done: at % 2 === 0,
  }));

const grid = (page: Page) => page.getByRole('grid', { name: 'Documents' });
const cell = (page: Page, text: string) => grid(page).getByRole('gridcell', { name: text, exact: true }).first();
const panel = (page: Page, id: string) => page.getByRole('complementary', { name: id, exact: true });
const contentOf = async (file: Download) => readFile(await file.path(), 'utf8');

test('a collection is created, renamed and dropped', async ({ page }) => {
  // There is another one, so the list is not empty at the end.
  await collectionOf(await apiOf(), []);
  const [name, other] = [newName('c'), `${newName('c')} ${HOSTILE}`];
  await signIn(page);
  await page.goto(`${env}/data`);
  await page.getByRole('button', { name: 'New collection' }).click();
  await page.getByRole('dialog').getByLabel('Name').fill(name);
  await expectAccessible(page);
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(new RegExp(`/data/${name}$`));
  await expect(page.getByText('No documents yet')).toBeVisible();
  await expectAccessible(page);

  await page.getByRole('button', { name: `Actions for ${name}` }).click();
  await page.getByRole('menuitem', { name: 'Rename' }).click();
  await page.getByRole('dialog').getByLabel('Name').fill(other);
  await page.keyboard.press('Enter');
  await expect(page.getByRole('heading', { level: 1 })).toContainText('<img src=x onerror=alert(1)>');
  await page.getByRole('link', { name: 'Data', exact: true }).last().click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Data');
  await page.getByRole('searchbox').fill(other.slice(0, 12));
  await expect(page.getByRole('link', { name: other.slice(0, 30) })).toBeVisible();
  await expectAccessible(page);

  await page.getByRole('button', { name: /^Actions for c-/ }).click();
  await page.getByRole('menuitem', { name: 'Drop' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('0 documents');
  await question.getByRole('textbox').fill(other);
  await question.getByRole('button', { name: 'Drop' }).click();
  await expect(page.getByText('No matching collections')).toBeVisible();
});

test('a document is added, changed in each way, duplicated, removed and brought back', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, [{ _id: 'a', title: HOSTILE, n: int(1), deep: { list: ['x', 'y'] } }]);
  await signIn(page);
  await page.goto(`${env}/data/${collection}`);
  await expect(page.locator('[data-point="U+202E"]').first()).toBeVisible();

  await page.keyboard.press('n');
  await write(page, 'Document as JSON', '{ "_id": "b", "title": "second", "n": 2 }');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await expect(panel(page, 'b')).toContainText('second');
  await page.keyboard.press('Escape');
  await expect(panel(page, 'b')).toHaveCount(0);

  await cell(page, 'second').dblclick();
  await page.getByRole('textbox', { name: 'title' }).fill('2nd');
  await page.keyboard.press('Enter');
  await expect(cell(page, '2nd')).toBeVisible();
  await expect.poll(() => find(call, collection, { _id: 'b' })).toEqual([{ _id: 'b', title: '2nd', n: int(2) }]);

  await page.getByRole('link', { name: 'a', exact: true }).click();
  const open = panel(page, 'a');
  await open.getByRole('button', { name: 'Edit deep.list.0' }).click();
  await open.getByRole('textbox', { name: 'deep.list.0' }).fill('z');
  await open.getByRole('button', { name: 'Save' }).click();
  await expect.poll(async () => (await find(call, collection, { _id: 'a' }))[0]?.deep).toEqual({ list: ['z', 'y'] });
  await expectAccessible(page);

  await open.getByRole('radio', { name: 'JSON' }).check();
  await write(page, 'Document as JSON', '{ "_id": "a", "n": 1.0 }');
  await page.keyboard.press('Control+s');
  await expect.poll(() => find(call, collection, { _id: 'a' })).toEqual([{ _id: 'a', n: { $numberDouble: '1.0' } }]);

  await open.getByRole('button', { name: 'Actions', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Duplicate' }).click();
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await expect.poll(async () => (await find(call, collection)).length).toBe(3);

  await page.goto(`${env}/data/${collection}/documents/b`);
  await panel(page, 'b').getByRole('button', { name: 'Actions', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await expect(panel(page, 'b')).toHaveCount(0);
  expect(await find(call, collection, { _id: 'b' })).toEqual([]);
  await page.getByRole('button', { name: 'Undo' }).click();
  await expect(cell(page, '2nd')).toBeVisible();
});

test('two people who change the same document see both versions', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, [{ _id: 'a', title: 'first', n: int(1) }]);
  const other = (fields: BsonDocument) =>
    call('Data/Execute', { env, update: { collection, filter: { _id: 'a' }, update: { $set: fields } } });
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents/a`);
  await panel(page, 'a').getByRole('radio', { name: 'JSON' }).check();
  await write(page, 'Document as JSON', '{ "_id": "a", "title": "mine", "n": 1 }');
  await other({ n: int(2) });
  await page.keyboard.press('Control+s');
  const dialog = page.getByRole('dialog', { name: 'Edit conflict' });
  await expect(dialog.locator('.cm-content')).toHaveCount(2);
  await expectAccessible(page);
  await dialog.getByRole('button', { name: 'Keep editing' }).click();
  await write(page, 'Document as JSON', '{ "_id": "a", "title": "mine", "n": 2 }');
  await page.keyboard.press('Control+s');
  await expect.poll(() => find(call, collection)).toEqual([{ _id: 'a', title: 'mine', n: int(2) }]);

  // Another field of the same document is no conflict. The editor takes Escape for itself while it looks for completions.
  await expect(async () => {
    await page.keyboard.press('Escape');
    await expect(panel(page, 'a')).toHaveCount(0, { timeout: 500 });
  }).toPass();
  await cell(page, 'mine').dblclick();
  await other({ n: int(3) });
  await page.getByRole('textbox', { name: 'title' }).fill('both');
  await page.keyboard.press('Enter');
  await expect.poll(() => find(call, collection)).toEqual([{ _id: 'a', title: 'both', n: int(3) }]);
});

test('documents are filtered, sorted, and columns arranged', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, tasks(300));
  await signIn(page);
  await page.goto(`${env}/data/${collection}`);
  await expect(page.getByText('300 documents')).toBeVisible();
  await page.getByRole('button', { name: 'Filter builder' }).click();
  await page.getByRole('combobox', { name: 'Field' }).fill('n');
  await page.getByRole('option', { name: /^n\b/ }).click();
  await page.getByRole('combobox', { name: 'Operator' }).selectOption('less than');
  await expect(page.getByRole('combobox', { name: 'Value type' })).toHaveValue('number');
  await page.getByRole('textbox', { name: 'Value' }).fill('5');
  await page.getByRole('button', { name: 'Apply' }).click();
  await expect(page.getByText('5 documents')).toBeVisible();
  await grid(page).getByRole('button', { name: 'n', exact: true }).click();
  await grid(page).getByRole('button', { name: 'n', exact: true }).click();
  await expect(grid(page).getByRole('row').nth(1)).toContainText('Task 4');
  await expectAccessible(page);

  // Whoever gets the link sees the same.
  await page.reload();
  await expect(page.getByRole('searchbox', { name: 'Filter' })).toHaveValue('{ "n": { "$lt": 5 } }');
  await expect(grid(page).getByRole('row').nth(1)).toContainText('Task 4');

  await page.getByRole('button', { name: 'Columns' }).click();
  await page.getByRole('checkbox', { name: 'done' }).uncheck();
  await page.getByRole('button', { name: 'Move n up' }).click();
  await page.keyboard.press('Escape');
  await expect(grid(page).getByRole('columnheader', { name: /^done/ })).toHaveCount(0);
  await expect(grid(page).getByRole('columnheader').nth(2)).toHaveText(/^n/);

  await page.getByRole('searchbox', { name: 'Filter' }).fill('t0007');
  await page.keyboard.press('Enter');
  await expect(page.getByText('1 document', { exact: true })).toBeVisible();
  await page.getByRole('button', { name: 'Explain' }).click();
  await expect(page.getByRole('complementary', { name: 'Explain' })).toBeVisible();
});

test('what is chosen is exported and removed', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, tasks(900));
  await signIn(page);
  await page.goto(`${env}/data/${collection}?${new URLSearchParams({ filter: '{ "done": true }' })}`);
  await expect(page.getByText('450 documents')).toBeVisible();

  await cell(page, 'Task 4').click();
  await page.keyboard.press('Space');
  await page.keyboard.press('Shift+ArrowDown');
  await expect(page.getByText('2 selected')).toBeVisible();
  let saving = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Export' }).click();
  await page.getByLabel('Format').selectOption('CSV for programs');
  await expectAccessible(page);
  await page.getByRole('dialog').getByRole('button', { name: 'Export' }).click();
  expect(await contentOf(await saving)).toBe('_id,title,n,done\nt0004,Task 4,4,true\nt0006,Task 6,6,true\n');

  await page.getByRole('button', { name: 'Delete' }).click();
  let question = page.getByRole('alertdialog');
  await expect(question).toContainText('2 documents');
  await question.getByRole('textbox').fill(collection);
  await question.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Deleted 2 documents')).toBeVisible();
  await expect(page.getByText('448 documents')).toBeVisible();

  await page.getByRole('checkbox', { name: 'Select all' }).click();
  saving = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Export' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Export' }).click();
  expect((await contentOf(await saving)).split('\n')).toHaveLength(449);
  await page.getByRole('button', { name: 'Delete' }).click();
  question = page.getByRole('alertdialog');
  await expect(question).toContainText('448 documents');
  await expect(question).toContainText('{ "done": true }');
  await question.getByRole('textbox').fill(collection);
  await question.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('No documents match this filter')).toBeVisible();
  expect(await find(call, collection, { done: true })).toEqual([]);
  expect((await find(call, collection, {})).length).toBe(450);
});

test('a file is imported, and rows with errors are told', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, [{ _id: 'r1', title: 'stays', kept: true }]);
  const rows = Array.from({ length: 1_500 }, (_, at) => JSON.stringify({ _id: `r${at}`, title: `Row ${at}`, n: at }));
  rows[700] = '{ "broken": ';
  await signIn(page);
  await page.goto(`${env}/data/${collection}`);
  await page.getByRole('button', { name: 'Import' }).click();
  await page
    .locator('input[type=file]')
    .setInputFiles({ name: 'rows.jsonl', mimeType: 'application/json', buffer: Buffer.from(rows.join('\n')) });
  const dialog = page.getByRole('dialog', { name: `Import into ${collection}` });
  await expect(dialog).toContainText('Row 0');
  await dialog.getByLabel('If the _id already exists').selectOption('Merge into the existing document');
  await expectAccessible(page);
  await dialog.getByRole('button', { name: 'Import' }).click();
  await expect(page.getByText('Imported 1,499, skipped 0, 1 with errors.')).toBeVisible();
  await expect(page.getByText('1,499 documents')).toBeVisible();
  expect(await find(call, collection, { _id: 'r1' })).toEqual([{ _id: 'r1', title: 'Row 1', kept: true, n: int(1) }]);
  const saving = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download failed rows' }).click();
  expect(JSON.parse(await contentOf(await saving))).toMatchObject({ row: 701, text: rows[700]?.trim() });
});

test('documents in Chinese', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, tasks(3));
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/data/${collection}`);
  await expect(page.getByText('3 个文档')).toBeVisible();
  await page.getByRole('button', { name: '条件编辑器' }).click();
  await page.getByRole('combobox', { name: '字段' }).fill('title');
  await page.getByRole('option', { name: /^title/ }).click();
  await page.getByRole('combobox', { name: '运算符' }).selectOption('开头是');
  await page.getByRole('textbox', { name: '值' }).fill('Task 2');
  await page.getByRole('button', { name: '应用' }).click();
  await expect(page.getByText('1 个文档')).toBeVisible();
  await page.getByRole('link', { name: 't0002' }).click();
  await expect(page.getByRole('complementary', { name: 't0002' })).toContainText('Task 2');
  await expectAccessible(page);
});

test('a viewer sees what there is and changes nothing', async ({ page }) => {
  const call = await apiOf();
  const collection = await collectionOf(call, tasks(3));
  await signIn(page, await addOperator(call, 'viewer'));
  await page.goto(`${env}/data`);
  await page.getByRole('searchbox').fill(collection);
  const row = page.getByRole('row', { name: new RegExp(collection) });
  await expect(row.getByRole('cell', { name: '3', exact: true })).toBeVisible();
  await expect(page.getByRole('button', { name: 'New collection' })).toHaveAttribute('aria-disabled', 'true');
  await page.getByRole('button', { name: `Actions for ${collection}` }).click();
  await expect(page.getByRole('menuitem', { name: /^Drop/ })).toHaveAttribute('aria-disabled', 'true');
  await page.keyboard.press('Escape');
  await page.getByRole('link', { name: collection }).click();
  await expect(page.getByRole('tab', { name: /^Indexes/ })).toHaveAttribute('aria-selected', 'true');
  await page.getByRole('tab', { name: /^Documents/ }).click();
  await expect(page.getByText('You do not have permission to read documents, files and logs.')).toBeVisible();
  await expectAccessible(page);
});
