// Changing many documents, files in documents, and the hint for numbers in a CSV file.
import type { BsonDocument } from '../../src/api/types.ts';
import { apiOf, type Call, newName } from '../api.ts';
import { expect, expectAccessible, signIn, test } from '../console.ts';
import { replaceText } from '../editor.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';

async function addCollection(call: Call, documents: BsonDocument[]): Promise<string> {
  const collection = newName('goods');
  await call('Data/Execute', { env, createCollection: { collection } });
  if (documents.length) await call('Data/Execute', { env, insert: { collection, documents } });
  return collection;
}

const count = async (call: Call, collection: string, filter: BsonDocument) =>
  (await call('Data/Execute', { env, count: { collection, filter } })).counted?.count;

test('each selected document is updated once, also when the update changes the filtered field', async ({ page, allowed }) => {
  const call = await apiOf();
  const collection = await addCollection(call, [{ _id: 'a', stock: 0 }]);
  await call('Data/Execute', { env, createIndex: { collection, name: 'stock', fields: [{ path: 'stock' }] } });
  const documents = Array.from({ length: 600 }, () => ({ stock: 1 }));
  for (const _ of [1, 2]) await call('Data/Execute', { env, insert: { collection, documents } });
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents?filter=${encodeURIComponent('{"stock":{"$gt":0}}')}`);
  await expect(page.getByText('1,200 documents')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  await page.getByRole('button', { name: 'Update', exact: true }).click();
  const dialog = page.getByRole('dialog', { name: 'Update 1,200 documents' });
  const apply = dialog.getByRole('button', { name: 'Update documents' });
  await replaceText(dialog.getByRole('textbox'), '{ $inc: { stock: 1 }, sold: true }');
  await expect(apply).toHaveAttribute('aria-disabled', 'true');
  // A document of the last part cannot take the update.
  allowed.push(/400.*Bulk\/CheckWrite/);
  const last = { collection, filter: { stock: 1 }, sort: { _id: -1 } };
  await call('Data/Execute', { env, update: { ...last, update: { $set: { note: '12.5' } } } });
  await replaceText(dialog.getByRole('textbox'), '{ $inc: { stock: 1, note: 1 } }');
  await apply.click();
  await expect(dialog.getByText('nothing was written: cannot change the document with _id')).toBeVisible();
  expect(await count(call, collection, { stock: 1 })).toBe(1200);
  await replaceText(dialog.getByRole('textbox'), '{ $inc: { stock: 1 } }');
  await apply.click();
  await expect(page.getByText('Updated 1,200 documents.')).toBeVisible();
  expect(await count(call, collection, { stock: 2 })).toBe(1200);

  await page.goto(`${env}/data/${collection}/documents?filter=${encodeURIComponent('{"stock":0}')}`);
  await page.getByRole('gridcell', { name: 'Select row 1' }).click();
  await page.getByRole('button', { name: 'Update', exact: true }).click();
  await replaceText(page.getByRole('dialog').getByRole('textbox'), "{ state: 'sold out' }");
  await page.getByRole('button', { name: 'Update documents' }).click();
  await expect(page.getByText('Updated 1 document.')).toBeVisible();
  expect(await count(call, collection, { stock: 0, state: 'sold out' })).toBe(1);
});

test('a file is picked for a field, which then has a thumbnail', async ({ page }) => {
  const call = await apiOf();
  const folder = newName('0-covers');
  const content = (await page.screenshot()).toString('base64');
  await call('Storage/Put', { env, file: { path: `${folder}/茶.png`, contentType: 'image/png' }, content });
  const collection = await addCollection(call, [{ _id: 'tea', cover: '' }]);
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents`);
  await page.getByRole('link', { name: 'tea' }).click();
  await page.getByRole('listitem').filter({ hasText: 'cover' }).hover();
  await page.getByRole('button', { name: 'Edit cover' }).click();
  await page.getByRole('button', { name: 'Choose a stored file' }).click();
  await page.getByRole('button', { name: folder }).click();
  await expectAccessible(page);
  await page.getByRole('button', { name: '茶.png' }).click();
  await page.getByRole('button', { name: 'Save', exact: true }).click();
  const link = page.getByRole('grid').getByRole('link', { name: 'Open the file' });
  await expect(link.locator('img')).toHaveJSProperty('naturalWidth', 128);
  expect(await count(call, collection, { cover: `cloud://${env}.${env}/${folder}/茶.png` })).toBe(1);
  await link.click();
  await expect(page).toHaveURL(new RegExp(`/files/${folder}\\?open=`));
});

test('the import points out prices that would be stored as strings', async ({ page }) => {
  const collection = await addCollection(await apiOf(), []);
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents`);
  await page.getByRole('button', { name: 'Import', exact: true }).first().click();
  const buffer = Buffer.from('name,price,code\ntea,6,007\ncake,12.5,008\n');
  await page.locator('input[type=file]').setInputFiles({ name: 'goods.csv', mimeType: 'text/csv', buffer });
  const hint = page.getByRole('note').filter({ hasText: 'look like numbers' });
  await expect(hint).toContainText('by value: price.');
  await hint.getByRole('button', { name: 'Detect numbers' }).click();
  await expect(hint).toHaveCount(0);
  await expect(page.getByRole('combobox', { name: /price/ })).toHaveValue('number');
});
