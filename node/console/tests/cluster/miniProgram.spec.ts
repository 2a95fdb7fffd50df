// What the console tells the developer of a Mini Program to do, done as it is shown.
import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { apiOf, createOpenEnvironment, newName } from '../api.ts';
import { runCommands } from '../cli.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { runInMiniProgram } from '../miniProgram.ts';

const env = cluster?.env ?? '';
const shown = (page: Page, text: string) => page.locator('pre', { hasText: text }).innerText();
const client = async (page: Page) => (await page.request.get('/sdk/wx-cloud.js')).text();

test('the first code reads the sample with the client that the page offers', async ({ page }) => {
  const name = newName('env');
  await signIn(page);
  await page.goto('setup');
  await page.getByLabel('Environment name').fill(name);
  await page.getByRole('button', { name: 'Continue' }).click();
  const started = page.waitForEvent('download');
  await page.getByRole('link', { name: 'Download wx-cloud.js' }).click();
  const download = await started;
  expect(download.suggestedFilename()).toBe('wx-cloud.js');
  const todos = await runInMiniProgram(await readFile(await download.path(), 'utf8'), await shown(page, 'wx.cloud.init'));
  expect(todos).toHaveLength(4);
  expect(todos).toContainEqual(expect.objectContaining({ title: 'Learn yunbase' }));

  await expect(page.getByRole('note').filter({ hasText: '不校验合法域名' })).toContainText(`cannot register ${cluster?.http[0]}`);
  await expect(page.getByRole('term')).toHaveText(
    ['request', 'socket', 'uploadFile', 'downloadFile'].map((kind) => `${kind} domain`),
  );
  await expectAccessible(page);
});

test('the commands move an existing project', async ({ page }) => {
  const name = newName('moved');
  // The commands apply the production preset, which other tests must not meet.
  const call = await apiOf();
  await createOpenEnvironment(call, name);
  await signIn(page);
  await page.goto(`${name}/settings/connect/${name}`);
  const project = {
    'project.config.json': JSON.stringify({ miniprogramRoot: 'app/', cloudfunctionRoot: 'functions/' }),
    'app/app.json': JSON.stringify({ pages: [] }),
    'app/app.js': `wx.cloud.init({ env: '${newName('cloud1')}' });
wx.cloud.callFunction({ name: '${name}' }).then(({ result }) => console.log(result), console.error);\n`,
    [`functions/${name}/index.js`]: "exports.main = async () => 'moved';\n",
  };
  const folder = test.info().outputPath('project');
  await runCommands(folder, project, await shown(page, 'yunbase migrate'));
  const read = (file: string) => readFile(`${folder}/app/${file}`, 'utf8');
  expect(await runInMiniProgram(await read('wx-cloud.js'), await read('app.js'))).toBe('moved');
  expect((await call('Policies/GetPolicy', { env: name })).preset).toBe('production');
});

test('an exported pipeline runs in a Mini Program', async ({ page }) => {
  const call = await apiOf();
  const collection = newName('people');
  await call('Data/Execute', { env, createCollection: { collection } });
  await call('Data/Execute', { env, setAccess: { collection, access: { mode: 'READONLY' } } });
  await call('Data/Execute', { env, insert: { collection, documents: [10, 20, 30].map((age) => ({ _id: `p${age}`, age })) } });
  const pipeline = [
    ['$match', '{ "age": { "$gte": 20 } }'],
    ['$group', '{ "_id": null, "years": { "$sum": "$age" } }'],
    ['$unset', '"_id"'],
  ];
  await signIn(page);
  await page.goto(`${env}/data/${collection}/aggregation?pipeline=${encodeURIComponent(JSON.stringify(pipeline))}`);
  await page.getByRole('button', { name: 'Export code' }).click();
  expect(await runInMiniProgram(await client(page), await shown(page, 'wx.cloud.init'))).toEqual([{ years: 50 }]);
});

test('别名可以添加、移除和恢复', async ({ page }) => {
  const call = await apiOf();
  const alias = newName('cloud1');
  const stored = async () => (await call('Aliases/ListAliases', { env })).aliases;
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/settings`);
  await page.getByRole('button', { name: '添加别名' }).click();
  const form = page.getByRole('dialog', { name: '添加别名' });
  await form.getByRole('textbox').fill(env);
  await expect(form).toContainText('当前环境已有这个名称');
  await form.getByRole('textbox').fill(alias);
  await form.getByRole('button', { name: '添加', exact: true }).click();
  const row = page.getByRole('row', { name: alias });
  await expect(row).toBeVisible();
  expect(await stored()).toContain(alias);
  await expectFits(page);
  await expectAccessible(page);

  await row.getByRole('button', { name: '移除别名' }).click();
  await expect(row).toHaveCount(0);
  expect(await stored()).not.toContain(alias);
  await page.getByRole('button', { name: '撤销' }).click();
  await expect(row).toBeVisible();
  expect(await stored()).toContain(alias);
});

test("the sign-in page says where a development cluster's login is", async ({ page }) => {
  await page.goto('');
  await expect(page.getByText('.yunbase/dev.json')).toBeVisible();
});
