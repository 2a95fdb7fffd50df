import { addOperator, apiOf, type Call, createOpenEnvironment, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb';
/** As many as one request may add, and enough to be told of: all are looked at, and none is found. */
const DOCUMENTS = 1_000;

/** An environment of its own: what others do in theirs changes nothing here. */
async function newEnvironment(call: Call): Promise<string> {
  const name = newName('home');
  await createOpenEnvironment(call, name);
  return name;
}

/** Has a query read a whole collection, whose name and fields are full of markup. */
async function addSlowQuery(call: Call, env: string): Promise<string> {
  const collection = `${newName('slow')} ${HOSTILE}`;
  const documents = Array.from({ length: DOCUMENTS }, (_, at) => ({ '<b>kind</b>': `k${at}` }));
  await call('Data/Execute', { env, createCollection: { collection } });
  const inserted = await call('Data/Execute', { env, insert: { collection, documents } });
  expect(inserted.failure).toBeUndefined();
  const found = await call('Data/Execute', { env, find: { collection, filter: { '<b>kind</b>': 'none' } } });
  expect(found.found?.documents).toEqual([]);
  return collection;
}

test('an empty environment says how to begin', async ({ page }) => {
  const env = await newEnvironment(await apiOf());
  await signIn(page);
  await page.goto(`${env}/home`);
  await expect(page.getByRole('heading', { name: 'Connect your first app' })).toBeVisible();
  await expect(page.getByText(`wx.cloud.init({ env: '${env}' })`)).toBeVisible();
  await expectAccessible(page);
  await page.getByRole('tab', { name: 'Node.js' }).click();
  await expect(page.getByText('npm install @cloudbase/node-sdk')).toBeVisible();
  await page.getByRole('button', { name: 'Add sample data' }).click();
  await expect(page.getByRole('link', { name: /^Documents 4/ })).toBeVisible();
  await expect(page.getByRole('button', { name: 'Add sample data' })).toHaveCount(0);
  await expect(page.getByText('It reads the sample data.')).toBeVisible();
});

test('the steps before going live follow what has been done, and can be hidden', async ({ page }) => {
  const call = await apiOf();
  const env = await newEnvironment(call);
  await signIn(page);
  await page.goto(`${env}/home`);
  const step = page.getByRole('listitem').filter({ hasText: 'Apply the production preset' });
  await expect(step.getByRole('img', { name: 'To do' })).toBeVisible();
  await page.getByRole('link', { name: 'Save the AppSecret' }).click();
  await expect(page.getByRole('tab', { name: 'Mini Program' })).toHaveAttribute('aria-selected', 'true');
  await call('Policies/UpdatePolicy', { env, preset: 'production' });
  await page.goto(`${env}/home`);
  await expect(step.getByRole('img', { name: 'Done' })).toBeVisible();
  await page.getByRole('button', { name: 'Hide', exact: true }).click();
  await expect(step).toHaveCount(0);
});

test('a slow query leads to the index that it needs', async ({ page }) => {
  const call = await apiOf();
  const env = await newEnvironment(call);
  const collection = await addSlowQuery(call, env);
  await signIn(page);
  await page.goto(`${env}/home`);
  const row = page.getByRole('region', { name: 'Slow queries' }).getByRole('row').filter({ hasText: '<b>kind</b>' });
  await expect(row).toContainText('<img src=x onerror=alert(1)>');
  await expect(row.locator('[data-point="U+202E"]')).toBeVisible();
  await expect(page.locator('img[src], b')).toHaveCount(0);
  await expectAccessible(page);

  await row.getByRole('button', { name: 'Create index' }).click();
  await expect(page).toHaveURL(/\/indexes\?fields=/);
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('combobox').first()).toHaveValue('<b>kind</b>');
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(dialog).toHaveCount(0);
  const listed = await call('Data/Execute', { env, listIndexes: { collection } });
  expect(JSON.stringify(listed.described?.documents)).toContain('<b>kind</b>');
});

test('a failing function leads to its logs', async ({ page }) => {
  const call = await apiOf();
  const env = await newEnvironment(call);
  const name = newName('broken');
  const text = `exports.main = async () => { throw new Error(${JSON.stringify(HOSTILE)}); };\n`;
  await call('Functions/DeploySource', { env, name, files: [{ path: 'index.js', text }] });
  // It fails, which is an answer or an error.
  await call('Functions/Invoke', { env, name }).catch(() => undefined);

  await signIn(page);
  await page.goto(`${env}/home`);
  const row = page.getByRole('region', { name: 'Failing functions' }).getByRole('row').filter({ hasText: name });
  await expect(row).toContainText('1 of 1');
  await expect(row).toContainText('FUNCTION_INVOCATION_FAILED');
  await expect(page.getByRole('list', { name: 'Events' })).toContainText(name);
  await expect(page.getByRole('list', { name: 'Recent activity' })).toContainText(name);
  await row.getByRole('link', { name }).click();
  await expect(page).toHaveURL(new RegExp(`/functions/${name}/logs$`));
});

test('the cards and lists lead to their pages', async ({ page }) => {
  await signIn(page);
  await page.goto(`${cluster?.env}/home`);
  // By key: in an empty environment the first steps may yet come above it.
  await page.getByRole('radio', { name: 'Last 24 hours' }).press('Space');
  await expect(page).toHaveURL(/home\?range=day$/);
  for (const [link, place] of [
    [/^Latency/, /\/metrics\?range=day$/],
    [/^Documents/, /\/data$/],
    [/^Files/, /\/files$/],
    [/^Saved by deduplication/, /\/cluster$/],
    [/^All collections$/, /\/data$/],
    [/^All functions$/, /\/functions$/],
    [/^Audit log$/, /\/access\/audit$/],
  ] as const) {
    await page.getByRole('main').getByRole('link', { name: link }).click();
    await expect(page).toHaveURL(place);
    await page.goBack();
    await expect(page.getByRole('heading', { level: 1, name: 'Home' })).toBeVisible();
  }
});

test('it is the same in Chinese, on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh', theme: 'dark' });
  await signIn(page);
  await page.goto(`${cluster?.env}/home`);
  await expect(page.getByRole('heading', { level: 1, name: '概览' })).toBeVisible();
  await expect(page.getByRole('link', { name: /个节点全部在线/ }).first()).toBeVisible();
  for (const name of ['请求与调用', '文档与文件', '慢查询', '出错的云函数', '事件', '操作记录']) {
    await expect(page.getByRole('heading', { name, exact: true })).toBeVisible();
  }
  await expect(page.getByRole('list', { name: '事件' })).toContainText(/节点 \d|已部署到/);
  await expectFits(page);
  await expectAccessible(page);
});

test('a viewer sees how things are, and why there is no more', async ({ page }) => {
  const call = await apiOf();
  const env = await newEnvironment(call);
  await signIn(page, await addOperator(call, 'viewer'));
  await page.goto(`${env}/home`);
  await expect(page.getByRole('link', { name: /^Requests/ })).toBeVisible();
  await expect(page.getByText(/^You do not have permission to read documents, files and logs/)).toHaveCount(2);
  await expect(page.getByRole('button', { name: 'Add sample data' })).toHaveAttribute('aria-disabled', 'true');
  await expectAccessible(page);
});
