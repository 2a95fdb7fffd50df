// An owner's mistake and its undo, while the shop goes on selling.
import type { BsonDocument } from '../../src/api/types.ts';
import { apiOf, type Call, newName } from '../api.ts';
import { expect, signIn, test } from '../console.ts';
import { replaceText } from '../editor.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
/** More than the console writes in one request. */
const GOODS = 1_200;

async function addGoods(call: Call): Promise<string> {
  const collection = newName('goods');
  await call('Data/Execute', { env, createCollection: { collection } });
  const others = Array.from({ length: GOODS - 1 }, (_, at) => ({ _id: `g${at}`, price: 20 + (at % 7), stock: 8 }));
  const goods = [{ _id: 'assam', price: 12.5, stock: 50 }, ...others];
  for (const documents of [goods.slice(0, 600), goods.slice(600)]) {
    await call('Data/Execute', { env, insert: { collection, documents } });
  }
  return collection;
}

async function readAll(call: Call, collection: string): Promise<BsonDocument[]> {
  const part = async (skip: number) =>
    (await call('Data/Execute', { env, find: { collection, sort: { _id: 1 }, skip, limit: 1_000 } })).found?.documents ?? [];
  return [...(await part(0)), ...(await part(1_000))];
}

test('a wrong price is traced to its update and repaired, and a sale in between remains', async ({ page }) => {
  const call = await apiOf();
  const collection = await addGoods(call);
  const [assam, ...others] = await readAll(call, collection);
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents`);
  await expect(page.getByText('1,200 documents')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  await page.getByRole('button', { name: 'Update', exact: true }).click();
  await expect(page.getByRole('dialog')).toContainText('You can undo this on the History tab');
  await replaceText(page.getByRole('dialog').getByRole('textbox'), '{ price: 1, stock: 999 }');
  await page.getByRole('button', { name: 'Update documents' }).click();
  await expect(page.getByText('Updated 1,200 documents.')).toBeVisible();

  const cashier = newName('cashier');
  const text = `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV }); const db = cloud.database();
    exports.main = () => db.collection('${collection}').doc('assam').update({ data: { stock: db.command.inc(-2) } });`;
  const manifest = { path: 'package.json', text: '{"dependencies": {"wx-server-sdk": "^4.0.0"}}' };
  await call('Functions/DeploySource', { env, name: cashier, files: [{ path: 'index.js', text }, manifest], base: 0 });
  await call('Functions/Invoke', { env, name: cashier, event: {} });

  await page.reload();
  const row = page.getByRole('grid').getByRole('row', { name: /assam/ });
  await expect(row.getByRole('gridcell', { name: '1', exact: true })).toBeVisible();
  await row.getByRole('link', { name: 'assam' }).click();
  await page.getByRole('radio', { name: 'History' }).check();
  const changes = page.getByRole('list', { name: 'Changes of the document' }).locator('> li');
  await expect(changes).toHaveCount(3);
  await expect(changes.first()).toContainText(cashier);
  await expect(changes.nth(1).getByRole('row', { name: /price/ }).getByRole('cell')).toHaveText(['12.5', '1']);
  await page.keyboard.press('Escape');

  await page.getByRole('tab', { name: 'History' }).click();
  const operations = page.getByRole('region', { name: 'Operations' }).locator('tbody tr');
  await expect(operations).toHaveCount(4);
  await page.getByRole('combobox', { name: 'Field' }).click();
  await page.getByRole('option', { name: 'price' }).click();
  await expect(operations).toHaveCount(1);
  await expect(operations).toContainText(new RegExp(`Operator ${cluster?.operator.username}.*1,200 updated.*price.*stock`));
  await operations.getByRole('button', { name: 'Undo…' }).click();

  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('button', { name: 'Undo in 1,199 documents' })).toBeVisible();
  await expect(dialog.getByRole('row', { name: /assam/ }).getByRole('cell')).toHaveText(['assam', 'stock', '50', '999', '997']);
  await dialog.getByRole('button', { name: 'Treat “stock” as a counter' }).click();
  await dialog.getByRole('button', { name: 'Undo in 1,200 documents' }).click();
  await expect(dialog).toContainText('The undo is complete.');
  await expect(dialog.locator('dl > div')).toHaveText(['Reverted1,200']);
  await dialog.getByRole('button', { name: 'Close' }).last().click();
  await expect(operations.first()).toContainText(/Undo.*requested by Operator.*1,200 updated/);

  await page.getByRole('tab', { name: /Documents/ }).click();
  await expect(row).toContainText(/12\.5.*48/);
  expect(await readAll(call, collection)).toEqual([{ ...assam, stock: { $numberInt: '48' } }, ...others]);

  await page.goto(`${env}/access/audit`);
  await expect(page.getByRole('row').filter({ hasText: 'Undid changes to documents' }).first()).toContainText(collection);
});

test('deleted rows come back together, from the history of one of them', async ({ page }) => {
  const call = await apiOf();
  const collection = await addGoods(call);
  const before = await readAll(call, collection);
  await signIn(page);
  await page.goto(`${env}/data/${collection}/documents`);
  await expect(page.getByText('1,200 documents')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(collection);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('Deleted 1,200 documents')).toBeVisible();

  await page.goto(`${env}/data/${collection}/documents/assam`);
  const removal = page.getByRole('list', { name: 'Changes of the document' }).locator('> li').first();
  await expect(removal).toContainText(/Deleted.*12\.5/);
  await removal.getByRole('button', { name: 'Undo…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Undo in 1,200 documents' }).click();
  await expect(dialog.locator('dl > div')).toHaveText(['Brought back1,200']);
  await dialog.getByRole('button', { name: 'Close' }).last().click();
  await expect(page.getByRole('grid').getByRole('link', { name: 'g0', exact: true })).toBeVisible();
  await expect(page.getByRole('complementary').getByRole('radio', { name: 'Tree' })).toBeChecked();
  expect(await readAll(call, collection)).toEqual(before);
});
