// A file gives the same documents through the CLI and through the console.
import { readFile, writeFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import type { BsonDocument } from '../../src/api/types.ts';
import { addOperator, apiOf, type Call, newName } from '../api.ts';
import { runCommands } from '../cli.ts';
import { expect, expectAccessible, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { CASES } from '../importCases.ts';

const env = cluster?.env ?? '';
const target = `--target ${cluster?.http[0]} --env ${env}`;

async function newCollection(call: Call): Promise<string> {
  const collection = newName('c');
  await call('Data/Execute', { env, createCollection: { collection } });
  return collection;
}

async function expectStored(call: Call, collection: string, expected: object[]) {
  const projection = expected.some((document) => '_id' in document) ? {} : { _id: 0 };
  const { found } = await call('Data/Execute', { env, find: { collection, projection } });
  const stored: BsonDocument[] = found?.documents ?? [];
  expect(stored).toHaveLength(expected.length);
  expect(stored).toEqual(expect.arrayContaining(expected));
}

async function choose(page: Page, collection: string, path: string) {
  await page.goto(`${env}/data/${collection}`);
  await page
    .getByRole('button', { name: /^(Import|导入)$/ })
    .first()
    .click();
  await page.locator('input[type=file]').setInputFiles(path);
  return page.getByRole('dialog');
}

test.beforeEach(({ allowed }) => {
  allowed.push(/400.*Transfer\/ReadFile/);
});

for (const { name, content, flags = {}, documents = [], refusal, note } of CASES) {
  test(name, async ({ page }, info) => {
    const call = await apiOf();
    const [byCli, byConsole] = [await newCollection(call), await newCollection(call)];
    await writeFile(info.outputPath(name), content);
    const words = Object.entries(flags).map(([flag, value]) => (value === true ? `--${flag}` : `--${flag}=${value}`));
    const command = `yunbase db import ${byCli} ${name} ${words.join(' ')} ${target} 2>said`;
    await runCommands(info.outputPath(), {}, refusal ? `if ${command}; then exit 1; fi` : command);
    expect(await readFile(info.outputPath('said'), 'utf8')).toContain(refusal ?? note ?? 'reading');
    await expectStored(call, byCli, documents);

    await signIn(page);
    const dialog = await choose(page, byConsole, info.outputPath(name));
    if (words.length) await dialog.getByText('Reading options').click();
    for (const [flag, value] of Object.entries(flags)) {
      if (value === true) await dialog.getByText(`(--${flag})`).click();
      else await dialog.getByLabel(`(--${flag})`).fill(value);
    }
    if (refusal) return expect(dialog.getByRole('alert')).toContainText(refusal);
    if (note) await expect(dialog).toContainText(note);
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await expect(page.getByText(`Imported ${documents.length}, skipped 0, 0 with errors.`)).toBeVisible();
    await expectStored(call, byConsole, documents);
  });
}

test('a row that does not fit a chosen type is reported, in Chinese too', async ({ page }, info) => {
  const call = await apiOf();
  const collection = await newCollection(call);
  await writeFile(info.outputPath('people.csv'), 'name;points\nann;12\nbob;many\n');
  await prefer(page, { language: 'zh' });
  await signIn(page);
  const dialog = await choose(page, collection, info.outputPath('people.csv'));
  await dialog.getByRole('combobox', { name: 'points 的类型' }).selectOption('int');
  const reason = '字段“points”的值“many”不是有效的 int。';
  await expect(dialog).toContainText(reason);
  await expectAccessible(page);
  await dialog.getByRole('button', { name: '导入', exact: true }).click();
  await expect(page.getByText('已导入 1 行，跳过 0 行，出错 1 行。')).toBeVisible();
  await expectStored(call, collection, [{ name: 'ann', points: { $numberInt: '12' } }]);
  const saving = page.waitForEvent('download');
  await page.getByRole('button', { name: '保存出错的行' }).click();
  expect(JSON.parse(await readFile(await (await saving).path(), 'utf8'))).toMatchObject({ row: 2, line: 3, reason });
});

for (const format of ['excel', 'xlsx']) {
  test(`an export as ${format} has all fields and imports again`, async ({ page }, info) => {
    const call = await apiOf();
    const [collection, copy] = [await newCollection(call), await newCollection(call)];
    const documents = [
      { _id: 'a', sum: '=7*6', tel: '+8613900000011', who: '@王芳', mood: '-.-', owed: { $numberInt: '-8' } },
      { _id: 'b', rare: '只有这里有' },
    ];
    await call('Data/Execute', { env, insert: { collection, documents } });
    await signIn(page);
    await page.goto(`${env}/data/${collection}`);
    await expect(page.getByText('2 documents')).toBeVisible();
    await page.getByRole('button', { name: 'Export' }).click();
    await page.getByLabel('Format').selectOption(format);
    const saving = page.waitForEvent('download');
    await page.getByRole('dialog').getByRole('button', { name: 'Export' }).click();
    const name = (await saving).suggestedFilename();
    await (await saving).saveAs(info.outputPath(name));
    const { entries = [] } = await call('Audit/ReadAudit', { env, action: 'data.export' });
    expect(entries.filter((entry) => entry.target === collection)).toHaveLength(2);
    const commands = [
      `yunbase db import ${copy} ${name} --types owed:int ${target}`,
      `yunbase db export ${collection} -f cli.csv ${target}`,
    ];
    await runCommands(info.outputPath(), {}, commands.join('\n'));
    await expectStored(call, copy, documents);
    const csv = "\ufeff_id,sum,tel,who,mood,owed,rare\na,'=7*6,'+8613900000011,'@王芳,'-.-,-8,\nb,,,,,,只有这里有\n";
    expect(await readFile(info.outputPath(format === 'excel' ? name : 'cli.csv'), 'utf8')).toBe(csv);
  });
}

for (const policy of ['merge', 'replace']) {
  test(`an edited export keeps its types with ${policy}`, async ({ page }, info) => {
    const call = await apiOf();
    const collection = await newCollection(call);
    const item = (price: string) => ({
      _id: { $numberInt: '1' },
      price: { $numberDouble: price },
      stock: { $numberLong: '5' },
      at: { $date: { $numberLong: '1709620200123' } },
      on: true,
      pics: ['x'],
      code: '007',
      none: null,
    });
    await call('Data/Execute', { env, insert: { collection, documents: [item('12.5')] } });
    await runCommands(info.outputPath(), {}, `yunbase db export ${collection} -f a.csv ${target}`);
    const path = info.outputPath('a.csv');
    await writeFile(path, (await readFile(path, 'utf8')).replace('12.5', '13.5').replace('007', '7'));
    await signIn(page);
    const dialog = await choose(page, collection, path);
    await dialog.getByRole('combobox').filter({ hasText: 'Merge into' }).selectOption(policy);
    await expect(dialog.getByRole('alert')).toContainText('column "code" has "7" for the stored "007"');
    await dialog.getByText('Reading options').click();
    await dialog.getByLabel('(--reformatted)').selectOption('keep');
    await expect(dialog.getByRole('alert')).toContainText('would change "price"');
    await dialog.getByText('(--ignore-base)').click();
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await expect(page.getByText('Imported 1, skipped 0, 0 with errors.')).toBeVisible();
    await expectStored(call, collection, [item('13.5')]);
  });
}

test('a merge keeps the other fields of an object', async ({ page }, info) => {
  const call = await apiOf();
  const collection = await newCollection(call);
  const items = (a: object, b: object | null) => [
    { _id: 'a', s: { kept: 'k', ...a } },
    { _id: 'b', s: b },
  ];
  await call('Data/Execute', { env, insert: { collection, documents: items({}, null) } });
  const path = info.outputPath('a.csv');
  await writeFile(path, '_id,s.h,s.w\na,x,y\nb,x,y\n');
  await signIn(page);
  const dialog = await choose(page, collection, path);
  await dialog.getByRole('combobox').filter({ hasText: 'Merge into' }).selectOption('merge');
  await dialog.getByText('(--ignore-base)').click();
  await expect(dialog).toContainText('s.h: 2, s.w: 2');
  await dialog.getByRole('button', { name: 'Import', exact: true }).click();
  await expect(page.getByText('Imported 2, skipped 0, 0 with errors.')).toBeVisible();
  await expectStored(call, collection, items({ h: 'x', w: 'y' }, { h: 'x', w: 'y' }));
});

test('a workbook keeps later sales, and CSV overwrites them only on request', async ({ page }, info) => {
  const call = await apiOf();
  const collection = await newCollection(call);
  const tea = (stock: number) => ({ _id: 'a', stock: { $numberInt: String(stock) } });
  const sell = () => call('Data/Execute', { env, update: { collection, filter: { _id: 'a' }, update: { $inc: { stock: -1 } } } });
  const merge = async (name: string) => {
    const dialog = await choose(page, collection, info.outputPath(name));
    await dialog.getByRole('combobox').filter({ hasText: 'Merge into' }).selectOption('merge');
    if (name.endsWith('.csv')) {
      await expect(dialog.getByRole('alert')).toContainText('would change "stock"');
      await dialog.getByText('(--ignore-base)').click();
    }
    await expect(dialog).toContainText(/stock: 1|since the export are kept/);
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
  };
  await call('Data/Execute', { env, insert: { collection, documents: [tea(50)] } });
  await signIn(page);
  await page.goto(`${env}/data/${collection}`);
  await expect(page.getByText('1 document')).toBeVisible();
  await page.getByRole('button', { name: 'Export' }).click();
  await page.getByLabel('Format').selectOption('xlsx');
  const exporting = page.waitForEvent('download');
  await page.getByRole('dialog').getByRole('button', { name: 'Export' }).click();
  await (await exporting).saveAs(info.outputPath('a.xlsx'));
  await sell();
  await merge('a.xlsx');
  await expect(page.getByText('Imported 0, skipped 1, 0 with errors.')).toBeVisible();
  await expectStored(call, collection, [tea(49)]);

  await writeFile(info.outputPath('a.csv'), '_id,stock\na,100\n');
  await page.route('**/yunbase.v1.Data/Execute', async (route) => {
    if (route.request().postData()?.includes('"update"')) await sell();
    await route.continue();
  });
  await merge('a.csv');
  await expect(page.getByText('Imported 1, skipped 0, 0 with errors.')).toBeVisible();
  await expectStored(call, collection, [tea(100)]);
});

test('repeating an interrupted import stores no row twice', async ({ page }, info) => {
  const call = await apiOf();
  const collection = await newCollection(call);
  await writeFile(info.outputPath('a.csv'), 'n\na\nb\n');
  const start = async () => {
    const dialog = await choose(page, collection, info.outputPath('a.csv'));
    await expect(dialog).toContainText('UTF-8');
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
  };
  await signIn(page);
  // The rows are stored, but the page is left before it gets the response.
  let isStored = false;
  await page.route('**/yunbase.v1.Data/Execute', async (route) => {
    if (route.request().postData()?.includes('"insert"')) isStored = (await route.fetch()).ok();
    else await route.continue();
  });
  await start();
  await expect.poll(() => isStored).toBe(true);
  page.on('dialog', (question) => question.accept());
  await page.goto(`${cluster?.http[0]}/healthz`);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await start();
  await expect(page.getByText('Imported 0, skipped 2, 0 with errors.')).toBeVisible();
  await expectStored(call, collection, [{ n: 'a' }, { n: 'b' }]);
});

test('a table is not compared with a system collection', async ({ request }) => {
  const { username, password } = await addOperator(await apiOf(), 'developer');
  const base = `${cluster?.http[0]}/yunbase.v1`;
  const signedIn = await request.post(`${base}.Operators/SignIn`, { data: { name: username, password } });
  const headers = { authorization: `Bearer ${((await signedIn.json()) as { accessToken: string }).accessToken}` };
  const params = { env, options: JSON.stringify({ collection: '_sys.users', conflict: 'merge' }) };
  const response = await request.post(`${base}.Transfer/ReadFile`, { data: '_id,n\na,1\n', headers, params });
  expect(await response.text()).toContain('reserved for the system');
});

test('the conversion endpoints need a role that may use the data', async ({ request }) => {
  const { username, password } = await addOperator(await apiOf(), 'viewer');
  const base = `${cluster?.http[0]}/yunbase.v1`;
  const signedIn = await request.post(`${base}.Operators/SignIn`, { data: { name: username, password } });
  const headers = { authorization: `Bearer ${((await signedIn.json()) as { accessToken: string }).accessToken}` };
  for (const method of ['ReadFile', 'WriteFile']) {
    const url = `${base}.Transfer/${method}?env=${env}`;
    expect((await request.post(url, { data: '{}' })).status()).toBe(401);
    expect((await request.post(url, { data: '{}', headers })).status()).toBe(403);
  }
});

test('a corrected file of the same name gets a new preview', async ({ page }, info) => {
  const path = info.outputPath('rows.jsonl');
  await writeFile(path, '{"name": "mistyped"}');
  await signIn(page);
  const dialog = await choose(page, await newCollection(await apiOf()), path);
  await expect(dialog).toContainText('mistyped');
  // A browser reports no change if the input still holds the chosen path.
  await expect(page.locator('input[type=file]')).toHaveValue('');
  await writeFile(path, '{"name": "corrected"}');
  await page.locator('input[type=file]').setInputFiles(path);
  await expect(dialog).toContainText('corrected');
});
